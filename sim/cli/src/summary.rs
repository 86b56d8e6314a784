//! The terminal output at the end of `sweep` and `merge`: the summary, and the commands that reproduce
//! each failure.

use std::iter::repeat;
use std::path::Path;

use anstyle::{AnsiColor, Style};
use synod_reports::aliases::run_name;
use synod_reports::junit::ReplayCommand;
use synod_reports::record::Verdict;
use synod_reports::summary::Summary;
use synod_reports::table::count;
use synod_reports::tally::EXPECTED_FAILURE;
use synod_reports::text;
use synod_reports::verdict::{Status, SweepVerdict};
use synod_sweep::result_folder::{
    HTML_REPORT_FILE, RunInfo, SHRUNK_FILE, SHRUNK_REPORT_FILE, failure_folder,
};
use synod_sweep::results::results;
use synod_sweep::shrink_failures::ShrinkOutcome;
use synod_sweep::{PARTLY_SHRUNK_FILE, duplicates, host_files};

use crate::options::GlobalOptions;
use crate::run_selector::flags_for;
use crate::terminal::{
    own_command, print, print_stderr, print_styled, program_of_sweep, reproducer_arguments,
    shell_quote,
};

/// The number of never-combined fault pairs that `-v` lists. `index.html` shows all of them.
const PAIRS_SHOWN: usize = 12;

/// The number of excused runs that are listed without `-v`.
const EXCUSES_SHOWN: usize = 3;

/// Prints the verdict and the failures, and with `-v` also the totals and coverage.
pub(super) fn print_verdict(
    summary: &Summary,
    verdict: &SweepVerdict,
    title: &str,
    global: &GlobalOptions,
) {
    let text = text::render(summary, verdict, title);
    let (first, rest) = text.split_once('\n').unwrap_or((&text, ""));
    print_styled(style(verdict.status()), first);
    print(rest);
    if global.verbose > 0 {
        print(&text::totals(summary));
        for line in text::coverage(&summary.coverage, PAIRS_SHOWN) {
            print(&format!("  {line}\n"));
        }
    }
}

/// Prints the lost data of the excused runs in the result folder `path`.
pub(super) fn print_excuses(
    summary: &Summary,
    info: &RunInfo,
    path: &Path,
    global: &GlobalOptions,
) {
    let total = usize::try_from(summary.verdicts.excused).unwrap_or(usize::MAX);
    let shown = if global.verbose > 0 {
        total
    } else {
        total.min(EXCUSES_SHOWN)
    };
    let lines = results(path, info)
        .into_iter()
        .flatten()
        .map_while(Result::ok);
    let excused = lines
        .map(|(_, line)| line.record)
        .filter(|run| run.verdict == Verdict::Excused);
    for run in excused.take(shown) {
        print(&format!(
            "  excused: {}\n    {}\n",
            run_name(&run.scenario, run.seed),
            run.message.unwrap_or_default()
        ));
    }
    if shown < total {
        print(&format!(
            "  excused: {} more, which -v lists\n",
            total - shown
        ));
    }
}

const fn style(status: Status) -> Style {
    let colour = match status {
        Status::Passed => AnsiColor::Green,
        Status::Broken | Status::Nondeterministic | Status::Failed => AnsiColor::Red,
        _ => AnsiColor::Yellow,
    };
    colour.on_default().bold()
}

/// Returns the parts of the commands that replay the failures of the sweep in the folder `path`.
pub fn replay_commands(info: &RunInfo, path: &Path) -> ReplayCommand {
    let once = info.once.iter().map(|(name, _)| name);
    let scenarios = info.scenarios.iter().chain(once);
    ReplayCommand {
        program: program_of_sweep(path).unwrap_or_else(own_command),
        folder: shell_quote(&path.to_string_lossy()),
        scenarios: scenarios
            .map(|name| (name.clone(), shell_quote(&info.settings.argument_for(name))))
            .collect(),
        options: flags_for(&info.settings),
    }
}

/// Prints the commands that replay, view and shrink each failure, and that replay each inconclusive run,
/// to standard error.
///
/// `shrunk` holds the result of shrinking each failure, in the same order, and may be shorter.
/// Known failures and expected failures that did not occur are skipped.
pub fn print_reproduce_commands(
    summary: &Summary,
    shrunk: &[Option<ShrinkOutcome>],
    info: &RunInfo,
    path: &Path,
) {
    let again = replay_commands(info, path);
    let (program, failures) = (&again.program, &summary.failures);
    let shrunk = shrunk.iter().map(Option::as_ref).chain(repeat(None));
    let duplicates = duplicates(path, failures.iter().filter(|it| !info.is_known(it)));
    for (failure, shrunk) in failures.iter().zip(shrunk) {
        if failure.check == EXPECTED_FAILURE || info.is_known(failure) {
            continue;
        }
        let replay = match &failure.repro {
            Some(repro) => reproducer_arguments(&path.join(repro)),
            None => again.run(failure),
        };
        print_stderr(&format!("{}:", failure.fingerprint));
        if let Some(first) = duplicates.get(&failure.fingerprint) {
            print_stderr(&format!("Probably the same cause as {first}"));
        }
        print_stderr(&format!("Reproduce with: {program} replay {replay}"));
        let failure_folder = failure_folder(path, &failure.fingerprint);
        if host_files::find_bundle(&failure_folder).is_some() {
            print_stderr(&format!(
                "On another machine: {program} replay {replay} --from-bundle"
            ));
        }
        let file = failure_folder.join(SHRUNK_FILE);
        match shrunk {
            Some(Ok(smaller)) => {
                print_stderr(&format!(
                    "Shrunk to {}: {program} replay {}",
                    describe_entries(&smaller.file),
                    reproducer_arguments(&file)
                ));
            }
            Some(Err(reason)) => print_stderr(&format!("Not shrunk: {reason}")),
            None if file.is_file() => print_stderr(&format!(
                "Shrunk: {program} replay {}",
                reproducer_arguments(&file)
            )),
            None => {}
        }
        let partial = failure_folder.join(PARTLY_SHRUNK_FILE);
        let replay = match partial.is_file() {
            true => {
                print_stderr("Shrinking was interrupted, and can continue from its best result.");
                reproducer_arguments(&partial)
            }
            false => replay,
        };
        let pages = [SHRUNK_REPORT_FILE, HTML_REPORT_FILE].map(|name| failure_folder.join(name));
        if let Some(page) = pages.iter().find(|page| page.is_file()) {
            print_stderr(&format!("View: {}", page.display()));
        }
        let is_smallest = match shrunk {
            Some(Ok(smaller)) => smaller.is_done,
            Some(Err(_)) => false,
            None => file.is_file(),
        };
        if failure.class != Verdict::Lost.name() && !is_smallest {
            print_stderr(&format!("Shrink with: {program} shrink {replay}"));
        }
    }
    for inconclusive in &summary.undecided {
        print_stderr(&format!("{}:", inconclusive.fingerprint));
        print_stderr(&format!(
            "Reproduce with: {program} replay {}",
            again.run(inconclusive)
        ));
    }
}

/// Counts the entries in the text of a reproducer, as in `2 steps and 1 override`.
pub(super) fn describe_entries(file: &str) -> String {
    let headers = file.lines().filter(|line| line.starts_with("[["));
    let noun_of = |header: &str| {
        let mut nouns = ["step", "override"].into_iter();
        nouns
            .find(|noun| header[2..].starts_with(noun))
            .unwrap_or("fault")
    };
    let nouns: Vec<&str> = headers.map(noun_of).collect();
    let counts: Vec<String> = ["fault", "step", "override"]
        .into_iter()
        .filter_map(|noun| {
            let number = nouns.iter().filter(|other| **other == noun).count() as u64;
            (number > 0).then(|| count(number, noun))
        })
        .collect();
    if counts.is_empty() {
        return "settings only".to_owned();
    }
    counts.join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_sweep::test_support::{Behaviour, info, sweep_into};

    #[test]
    fn replay_arguments_include_the_options_of_the_sweep() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let mut info = info(&["a"], 3..5);
        let made = sweep_into(temp.path(), &info, Behaviour::FailEvery(2), Vec::new());
        info.settings.bug = Some("b".to_owned());
        info.settings.scenarios = vec!["my files/a.toml".to_owned()];
        let run = replay_commands(&info, temp.path()).run(&made.summary.failures[0]);
        assert_eq!(run, "'my files/a.toml' --seed 4 --bug b");
    }
}
