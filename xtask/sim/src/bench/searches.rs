//! `bench-searches`: times the linearizability checker on histories that are hard for at least one
//! search. Runs the full checker, each search alone, and the textbook search as a baseline.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use synod_linearizability::checker::benchmark_histories::{BenchmarkHistory, all};
use synod_linearizability::checker::breadth_first::{Remember, SearchResult, search};
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::{KeyIndex, Verdict, check};
use synod_linearizability::checker::depth_first::depth_first;
use synod_linearizability::checker::partition::{Partition, ValueRenumbering};
use synod_linearizability::checker::reference_search::reference_search;
use synod_linearizability::checker::register::RegisterMachine;
use synod_linearizability::history::jsonl;
use synod_linearizability::history::recorded::RecordedHistory;
use synod_sweep::bench::single_thread::timed;

/// Prints the timings for each history whose name contains `only`, and returns an error for a wrong
/// verdict. Given a `folder`, writes the histories there as `good-NAME.jsonl` or `bad-NAME.jsonl`.
pub fn run(only: &str, folder: Option<&Path>) -> Result<()> {
    for known in all() {
        if !known.name.contains(only) {
            continue;
        }
        match folder {
            Some(folder) => write(folder, &known)?,
            None => measure(&known)?,
        }
    }
    Ok(())
}

fn write(folder: &Path, known: &BenchmarkHistory) -> Result<()> {
    let verdict = if known.linearizable { "good" } else { "bad" };
    let file = folder.join(format!("{verdict}-{}.jsonl", known.name));
    fs::File::create(&file)
        .and_then(|out| jsonl::write(&known.history, std::io::BufWriter::new(out)))
        .with_context(|| file.display().to_string())
}

fn measure(known: &BenchmarkHistory) -> Result<()> {
    let history = &known.history;
    let (report, seconds) = fastest_of_five(&mut || check(history, Budget::default()));
    let verdict = match report.verdict {
        Verdict::Linearizable => Some(true),
        Verdict::NotLinearizable { .. } => Some(false),
        Verdict::Unknown { .. } => None,
    };
    println!(
        "{:24} {} {seconds:9.3} s {verdict:?} {:?}",
        known.name, known.linearizable, report.methods
    );
    let time_search = |name: &str, search: &mut dyn FnMut(&Partition<'_>) -> Option<bool>| {
        let (found, seconds) = fastest_of_five(&mut || check_each_key(history, search));
        println!("{:>24} {seconds:15.3} s {found:?}", name);
        found.is_none_or(|found| found == known.linearizable)
    };
    let verdict_of = |ending: SearchResult| match ending {
        SearchResult::Linearizable { .. } => Some(true),
        SearchResult::Stuck { .. } => Some(false),
        SearchResult::Exhausted(_) => None,
    };
    let budget = Budget::default();
    let is_correct = [
        time_search("breadth", &mut |partition| {
            let mut machine = RegisterMachine::new(partition);
            let Partition { steps, events, .. } = partition;
            verdict_of(search(
                &mut machine,
                steps,
                events,
                Remember::Verdict,
                budget,
            ))
        }),
        time_search("depth", &mut |partition| {
            let mut machine = RegisterMachine::new(partition);
            verdict_of(depth_first(
                &mut machine,
                &partition.steps,
                &partition.events,
                budget,
            ))
        }),
        time_search("plain", &mut |partition| {
            let mut machine = RegisterMachine::new(partition);
            reference_search(&mut machine, &partition.steps, budget).ok()
        }),
    ];
    if is_correct.contains(&false) || verdict.is_some_and(|verdict| verdict != known.linearizable) {
        bail!("{}: a verdict is wrong", known.name);
    }
    Ok(())
}

/// Returns the result of `work` and its lowest time in seconds. Repeats only work that takes at
/// most half a second, because the first measurement includes page faults for new memory.
fn fastest_of_five<T>(work: &mut dyn FnMut() -> T) -> (T, f64) {
    let (result, mut seconds) = timed(&mut *work);
    for _ in 0..4 {
        if seconds > 0.5 {
            break;
        }
        seconds = seconds.min(timed(&mut *work).1);
    }
    (result, seconds)
}

/// Runs `search` on each key. Returns `Some(false)` at the first key that is not linearizable, and
/// otherwise `None` if any key is undecided.
fn check_each_key(
    history: &RecordedHistory,
    search: &mut dyn FnMut(&Partition<'_>) -> Option<bool>,
) -> Option<bool> {
    let by_key = KeyIndex::new(history);
    let mut renumber = ValueRenumbering::default();
    let mut all = Some(true);
    for key in (0u32..).take(history.keys.len()) {
        match search(&by_key.partition(history, key, &mut renumber)) {
            Some(true) => {}
            Some(false) => return Some(false),
            None => all = None,
        }
    }
    all
}
