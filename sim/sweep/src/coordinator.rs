//! A sweep from beginning to end: hands runs to a pool, tells them in seed order, and keeps what is
//! needed to repeat the failing ones.
//!
//! What it writes is a function of [`RunInfo`] alone, times apart: any number of jobs, any number
//! of interruptions and resumptions, the same bytes.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use synod_check::verdict::HARNESS;
use synod_reports::line::ResultLine;
use synod_reports::summary::{Cost, Failure, Summary};
use synod_reports::tally::Tally;

use crate::cost::{cpu_of_all, peak_rss_of_this};
use crate::folder::{Folder, RunInfo};
use crate::job::Report;
use crate::order::Reorder;
use crate::pool::{Broken, Place, Pool};
use crate::repeats::{self, Repeats, Waiting};
use crate::results::Placed;
use crate::roster::Roster;
use crate::settings::{Item, Keep};
use crate::spent::{SAVE_INTERVAL, Spent};

/// How a sweep is made; none of this changes its results, [`Self::time`] apart, which ends them
/// sooner.
pub struct Conduct<'a> {
    /// How many workers.
    pub jobs: usize,
    /// Hand out no new runs after this long.
    pub time: Option<Duration>,
    /// A run that takes longer than this does not end.
    pub hang_after: Duration,
    /// Set by Ctrl-C.
    pub interrupted: &'a AtomicBool,
    /// The places of the runs that an earlier, interrupted sweep of the same [`RunInfo`] made.
    pub known: BTreeSet<u64>,
    /// Their results, in order.
    pub results: Box<dyn Iterator<Item = Placed> + 'a>,
    /// What those runs cost. A CPU time of 0 means unknown, and is estimated from the new runs.
    pub known_cost: Cost,
}

/// Told of a sweep as it goes.
pub trait Audience {
    /// A run's line, in seed order.
    fn line(&mut self, line: &ResultLine);

    /// So many runs are done, in whatever order; `failed` of them failed.
    fn progress(&mut self, done: u64, failed: u64);
}

/// What a sweep gave.
#[derive(Debug)]
pub struct Outcome {
    /// The totals.
    pub summary: Summary,
    /// Something about the harness that failed, in words.
    pub broken: Vec<String>,
    /// The first thing that could not be written into the folder, in words: it does not hold all
    /// results.
    pub unwritten: Option<String>,
    /// A failing run came out otherwise when it was repeated for its reproducer.
    pub repeated_otherwise: Vec<Failure>,
}

/// Makes the sweep. `folder` is none when it cannot be written: the results then exist in what is
/// returned and in what the audience saw.
pub fn sweep(
    info: &RunInfo,
    conduct: Conduct<'_>,
    place_of_work: &mut Place<'_>,
    folder: Option<&mut Folder>,
    audience: &mut dyn Audience,
) -> Outcome {
    let (began, cpu_before) = (Instant::now(), cpu_of_all());
    let mut broken = Vec::new();
    let unread = RefCell::new(None);
    let read = |line: Placed| line.map_err(|error| unread.replace(Some(error))).ok();
    let mut order = Reorder::knowing(conduct.results.map_while(read));
    let (known, roster) = (conduct.known, Roster::of(info));
    let mut ledger = Ledger {
        tally: Tally::knowing(&info.known),
        folder,
        audience,
        error: None,
        max_fail: info.max_fail,
    };
    let mut seen = (known.len() as u64, 0);
    let before = conduct.known_cost;
    let mut spent = Spent {
        runs: if before.cpu_seconds > 0.0 { seen.0 } else { 0 },
        cost: before.clone(),
    };
    spent.cost.peak_rss_bytes = peak_rss_of_this().max(before.peak_rss_bytes);
    let mut next_save = began;
    let waiting = Waiting::default();
    let mut repeats = Repeats::new(roster, &waiting);
    let mut enough = ledger.drain(&mut order, &mut repeats).is_break();
    let mut places = (0..roster.size()).filter(|place| !known.contains(place));
    let mut next = || {
        repeats::next(&waiting).or_else(|| {
            places.next().map(|place| Item {
                number: place,
                target: roster.target(place),
                keep: Keep::Line,
            })
        })
    };
    let pool = Pool {
        settings: &info.settings,
        jobs: conduct.jobs,
        hang_after: conduct.hang_after,
        until: conduct.time.and_then(|time| began.checked_add(time)),
        halt: conduct.interrupted,
    };
    if !enough {
        let worked = pool.work(place_of_work, &mut next, &mut |report| {
            let cost = &mut spent.cost;
            let cpu = Duration::from_nanos(report.cpu_ns).as_secs_f64();
            cost.peak_rss_bytes = cost.peak_rss_bytes.max(report.rss);
            cost.cpu_seconds += cpu;
            cost.wall_seconds = before.wall_seconds + began.elapsed().as_secs_f64();
            *cost
                .by_scenario
                .entry(report.line.record.scenario.clone())
                .or_default() += cpu;
            if Repeats::is_one(&report) {
                ledger.keep(&mut repeats, &report);
                return ControlFlow::Continue(());
            }
            spent.runs += 1;
            if Instant::now() >= next_save {
                ledger.write(|folder| spent.save(folder.path()));
                next_save = Instant::now() + SAVE_INTERVAL;
            }
            seen.0 += 1;
            seen.1 += u64::from(report.line.record.verdict.is_failure());
            ledger.audience.progress(seen.0, seen.1);
            order.push(report.number, report.line);
            let flow = ledger.drain(&mut order, &mut repeats);
            enough = flow.is_break();
            flow
        });
        broken.extend(worked.err().map(|Broken(reason)| reason));
    }
    let interrupted = conduct.interrupted.load(Ordering::Relaxed);
    if !enough {
        // With the sweep cut short, what lies beyond a gap is kept as well: a resumed sweep fills
        // the gap.
        for line in order.into_rest() {
            ledger.add(&line);
        }
    }
    if ledger.folder.is_some() {
        let halt = AtomicBool::new(false);
        let again = Pool {
            until: None,
            halt: &halt,
            ..pool
        };
        // Those for which there was no turn.
        while repeats.ask_again(&ledger.tally) {
            let mut next = || repeats::next(&waiting);
            let worked = again.work(place_of_work, &mut next, &mut |report| {
                ledger.keep(&mut repeats, &report);
                ControlFlow::Continue(())
            });
            if let Err(Broken(reason)) = worked {
                broken.push(reason);
                break;
            }
        }
        ledger.came_otherwise(&repeats.otherwise);
    }
    let Ledger {
        tally,
        folder,
        error,
        ..
    } = ledger;
    // Unlike the sum over runs, this includes the coordinator and the start of each worker.
    if let (Some(start), Some(end)) = (cpu_before, cpu_of_all()) {
        spent.cost.cpu_seconds = before.cpu_seconds + end.saturating_sub(start).as_secs_f64();
    }
    spent.cost.wall_seconds = before.wall_seconds + began.elapsed().as_secs_f64();
    let cost = spent.extended_to(seen.0);
    let unread = unread.take();
    let is_whole = unread.is_none();
    broken.extend(unread);
    // Whoever reads the folder later must not take these results for all.
    let interrupted = interrupted || !broken.is_empty() || error.is_some();
    let mut summary = info.summary(&tally, cost, interrupted);
    for failure in &mut summary.failures {
        failure.repro = repeats.repros.get(&failure.fingerprint).cloned();
    }
    if summary
        .failures
        .iter()
        .any(|failure| failure.check == HARNESS)
    {
        broken.push("the simulator panicked; its message is among the failures".to_owned());
    }
    // What cannot be written is told once: the first thing that could not.
    let mut unwritten = error;
    // Results that cannot be read to their end, or copied whole, stay as they are: there may be more of them.
    if is_whole
        && unwritten.is_none()
        && let Some(folder) = folder
        && let Err(error) = folder.finish(&summary, &info.title())
    {
        unwritten.get_or_insert_with(|| format!("{}: {error}", folder.path().display()));
    }
    Outcome {
        summary,
        broken,
        unwritten,
        repeated_otherwise: repeats.otherwise,
    }
}

/// Takes lines in order, and spreads them.
struct Ledger<'a> {
    tally: Tally,
    folder: Option<&'a mut Folder>,
    audience: &'a mut dyn Audience,
    error: Option<String>,
    max_fail: Option<u64>,
}

impl Ledger<'_> {
    /// Takes the lines whose turn it is, and asks for repeats of what fails. Breaks at the failing
    /// run that is one too many; what comes after it does not count.
    fn drain(
        &mut self,
        order: &mut Reorder<'_, ResultLine>,
        repeats: &mut Repeats<'_>,
    ) -> ControlFlow<()> {
        let mut flow = ControlFlow::Continue(());
        while flow.is_continue()
            && let Some(line) = order.pop()
        {
            self.add(&line);
            if self
                .max_fail
                .is_some_and(|most| self.tally.failed() >= most)
            {
                flow = ControlFlow::Break(());
            }
        }
        self.write(Folder::flush);
        if self.folder.is_some() {
            repeats.ask(&self.tally);
        }
        flow
    }

    /// Keeps a repeat.
    fn keep(&mut self, repeats: &mut Repeats<'_>, report: &Report) {
        if let Some(folder) = self.folder.as_deref_mut()
            && let Err(error) = repeats.take(&self.tally, folder, report)
        {
            self.error
                .get_or_insert_with(|| format!("{}: {error}", folder.path().display()));
        }
    }

    /// What repeats showed stands in the lines of the runs as well, of which totals are made.
    fn came_otherwise(&mut self, failures: &[Failure]) {
        let of = |failure: &Failure| self.tally.came_otherwise(&failure.fingerprint);
        let lines: Vec<ResultLine> = failures.iter().filter_map(of).collect();
        if !lines.is_empty() {
            self.write(|folder| folder.came_otherwise(&lines));
        }
    }

    fn add(&mut self, line: &ResultLine) {
        self.tally.add(line);
        self.audience.line(line);
        self.write(|folder| folder.add(line));
    }

    fn write(&mut self, action: impl FnOnce(&mut Folder) -> std::io::Result<()>) {
        if let Some(folder) = self.folder.as_deref_mut()
            && self.error.is_none()
            && let Err(error) = action(folder)
        {
            self.error = Some(format!("{}: {error}", folder.path().display()));
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_reports::summary::Ending;

    use super::*;
    use crate::fake::{Behaviour, Fake, Silence, conduct, info, read_results, sweep_into};
    use crate::lost;
    use crate::merge::merge;
    use crate::seeds::Seeds;

    fn run(
        info: &RunInfo,
        behaviour: Behaviour,
        known: Vec<ResultLine>,
    ) -> (Outcome, tempfile::TempDir) {
        let path = tempfile::tempdir().expect("a folder");
        (sweep_into(path.path(), info, behaviour, known), path)
    }

    fn results(folder: &tempfile::TempDir) -> String {
        std::fs::read_to_string(folder.path().join("results.jsonl")).expect("reads")
    }

    #[test]
    fn a_resumed_sweep_writes_the_same_bytes() {
        let info = info(&["a", "b"], Seeds { start: 0, end: 20 }, None, None);
        let (whole, whole_folder) = run(&info, Behaviour::FailEvery(7), Vec::new());
        let known: Vec<ResultLine> = results(&whole_folder)
            .lines()
            .enumerate()
            .filter(|(number, _)| number % 3 != 1)
            .map(|(_, line)| ResultLine::from_json(line).expect("reads"))
            .collect();
        let (resumed, resumed_folder) = run(&info, Behaviour::FailEvery(7), known);
        assert_eq!(results(&whole_folder), results(&resumed_folder));
        assert_eq!(
            (whole.summary.runs, &whole.summary.digest),
            (40, &resumed.summary.digest)
        );
    }

    #[test]
    fn it_ends_at_the_failing_run_that_is_one_too_many() {
        let (outcome, folder) = run(
            &info(
                &[],
                Seeds {
                    start: 1,
                    end: 1000,
                },
                None,
                Some(2),
            ),
            Behaviour::FailEvery(10),
            Vec::new(),
        );
        assert_eq!(
            (outcome.summary.runs, outcome.summary.verdicts.safety),
            (20, 2)
        );
        assert_eq!(results(&folder).lines().count(), 20);
    }

    #[test]
    fn each_failure_is_kept_once() {
        let (outcome, folder) = run(
            &info(&[], Seeds { start: 0, end: 30 }, None, None),
            Behaviour::FailEvery(10),
            Vec::new(),
        );
        let [failure] = outcome.summary.failures.as_slice() else {
            panic!("{:?}", outcome.summary.failures)
        };
        assert_eq!((failure.count, failure.seed), (3, 0));
        let repro = folder
            .path()
            .join(failure.repro.as_deref().expect("was written"));
        assert!(
            std::fs::read_to_string(&repro)
                .expect("reads")
                .starts_with("# smoke/mix-0 0 ")
        );
        assert_eq!(
            std::fs::read_to_string(repro.with_file_name("tale.txt")).expect("reads"),
            "0.000000 #0 it began\n"
        );
        assert!(repro.with_file_name("history.jsonl").exists());
        assert!(outcome.repeated_otherwise.is_empty() && outcome.broken.is_empty());
    }

    #[test]
    fn a_failing_run_that_comes_out_otherwise_is_told_of_though_its_digest_is_the_same() {
        let info = info(&[], Seeds { start: 0, end: 5 }, None, None);
        let (honest, folder) = run(&info, Behaviour::FailEvery(10), Vec::new());
        assert!(honest.repeated_otherwise.is_empty());
        let text = results(&folder);
        let mut first =
            ResultLine::from_json(text.lines().next().expect("has one")).expect("reads");
        first.record.audits += 1;
        let (outcome, folder) = run(&info, Behaviour::FailEvery(10), vec![first]);
        assert_eq!(outcome.repeated_otherwise.len(), 1);
        assert_eq!(outcome.summary.digest, honest.summary.digest);
        // Whoever reads the folder later knows it as well.
        assert_eq!(outcome.summary.determinism.mismatched, 1);
        let (_, merged) =
            merge(&[folder.path().to_owned()], &folder.path().join("merged")).expect("it is one");
        assert_eq!(merged.determinism, outcome.summary.determinism);
        assert_eq!(merged.ending(), Ending::Nondeterministic);
    }

    /// Sweeps in a place where no worker can be started, with some results from before.
    fn broken(path: &std::path::Path) -> Outcome {
        let info = info(&[], Seeds { start: 0, end: 9 }, None, None);
        let (_, before) = run(&info, Behaviour::Pass, Vec::new());
        let mut known = read_results(before.path()).expect("reads");
        known.truncate(3);
        sweep(
            &info,
            conduct(&info, &AtomicBool::new(false), known),
            &mut Place::Children("/nowhere/synod".into(), Vec::new()),
            Some(&mut Folder::create(path, &info).expect("writes")),
            &mut Silence,
        )
    }

    #[test]
    fn results_of_a_broken_sweep_are_not_taken_for_all() {
        let place = tempfile::tempdir().expect("a folder");
        let shard = place.path().join("shard");
        let outcome = broken(&shard);
        assert_eq!((outcome.broken.len(), outcome.summary.runs), (1, 3));
        let (_, merged) = merge(&[shard], &place.path().join("merged")).expect("it is one");
        assert_eq!((merged.runs, merged.ending()), (3, Ending::Interrupted));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn nor_are_those_that_found_no_space() {
        let place = tempfile::tempdir().expect("a folder");
        let results = place.path().join("results.jsonl");
        std::os::unix::fs::symlink("/dev/full", results).expect("a link");
        let info = info(&[], Seeds { start: 0, end: 9 }, None, None);
        let outcome = sweep_into(place.path(), &info, Behaviour::Pass, Vec::new());
        assert!(outcome.unwritten.is_some() && outcome.summary.interrupted);
    }

    #[test]
    fn a_failure_is_written_down_while_the_sweep_goes_on() {
        /// Looks into the folder at each line.
        struct Looks<'a>(&'a std::path::Path, Vec<(u64, usize)>);
        impl Audience for Looks<'_> {
            fn line(&mut self, line: &ResultLine) {
                let kept = std::fs::read_dir(self.0.join("failures")).map_or(0, |folders| {
                    let repro = |folder: std::io::Result<std::fs::DirEntry>| {
                        folder.expect("reads").path().join("repro.toml").exists()
                    };
                    folders.map(repro).filter(|there| *there).count()
                });
                self.1.push((line.record.seed, kept));
            }
            fn progress(&mut self, _: u64, _: u64) {}
        }
        let path = tempfile::tempdir().expect("a folder");
        let info = info(&[], Seeds { start: 1, end: 6 }, None, None);
        let mut looks = Looks(path.path(), Vec::new());
        sweep(
            &info,
            conduct(&info, &AtomicBool::new(false), Vec::new()),
            &mut Place::Here(&mut Fake::new(Behaviour::FailEvery(3))),
            Some(&mut Folder::create(path.path(), &info).expect("writes")),
            &mut looks,
        );
        assert_eq!(looks.1, [(1, 0), (2, 0), (3, 0), (4, 1), (5, 1)]);
    }

    #[test]
    fn an_interrupted_sweep_keeps_what_it_has() {
        let info = info(&[], Seeds { start: 0, end: 30 }, None, None);
        let interrupted = AtomicBool::new(true);
        let known = vec![lost::line(
            "x",
            7,
            synod_check::verdict::CRASH,
            String::new(),
        )];
        let outcome = sweep(
            &info,
            conduct(&info, &interrupted, known),
            &mut Place::Here(&mut Fake::new(Behaviour::Pass)),
            None,
            &mut Silence,
        );
        assert!(outcome.summary.interrupted);
        assert_eq!(outcome.summary.runs, 1);
    }
}
