//! `synod triage`: writes a bug report for each distinct failure of a sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use synod_reports::command;
use synod_reports::correlation::CorrelationTally;
use synod_reports::summary::{Failure, ResourceUsage, Summary};
use synod_reports::triage::{
    FailureEvidence, FiledIssue, Issue, SweepDescription, TrackerAction, update_for,
};
use synod_scenario::reproducer_flags;
use synod_sweep::merge::count_runs;
use synod_sweep::outputs::{OutputFolder, OutputGuard};
use synod_sweep::result_folder::{
    self, EVENT_LOG_FILES, FAILURE_SUMMARY_FILE, REPRO_FILE, RunInfo, SHRUNK_FILE, failure_folder,
    read_info, read_summary, stored_fingerprint,
};
use synod_sweep::results::results;
use synod_sweep::{Invocation, bounded_read, host_files, stored_details};

use crate::baseline::{Baseline, BaselineOption};
use crate::exit;
use crate::options::{Format, json_document};
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, print, print_stderr, program_of_sweep, shell_quote, warn};

/// The last lines of the event log that stand in for the failure summary, which releases up to 0.1.5 did not keep.
const LAST_EVENTS: usize = 40;

/// Arguments of `triage`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod triage target/synod/latest
  synod triage target/synod/latest --out issues      write one FINGERPRINT.md per failure
  synod triage target/synod/latest --format json     print each report's title, marker and body
  synod triage today --baseline yesterday            mark each failure as new, ongoing or gone
  synod triage today --filed issues.json --format jsonl

The same results always give the same text. Each report contains the marker `synod-fingerprint: \
FINGERPRINT`. With --filed, each report has an `action` that avoids duplicates: `create`, `reopen` or \
`none`.

Exit status: 0 whether or not the sweep had failures.")]
pub struct TriageArgs {
    /// The result folder of a sweep or a merge
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Write each report to a Markdown file in this folder, with its title on the first line
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    baseline: BaselineOption,
    /// The issues in your tracker, as `gh issue list --state all --json number,state,body` or GitLab's API lists them
    #[arg(long, env = "SYNOD_FILED", value_name = "FILE")]
    filed: Option<PathBuf>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
}

/// Runs `synod triage` and returns the exit status.
pub(crate) fn run(invocation: &Invocation, arguments: &TriageArgs) -> Result<u8, CommandError> {
    let info = read_info(&arguments.folder)?;
    count_runs(&arguments.folder, &info).map_err(CommandError::usage)?;
    let omissions = omissions(&info, read_summary(&arguments.folder)?);
    omissions.iter().for_each(|it| warn(it));
    let baseline = arguments.baseline.read(&info)?;
    let mut issues = issues(&arguments.folder, baseline)?;
    if let Some(file) = &arguments.filed {
        let mut filed = read_filed(file)?;
        for issue in &mut issues {
            issue.update = Some(update_for(issue, &mut filed));
        }
    }
    let inputs = result_folder::files(&arguments.folder).chain(arguments.baseline.input_files());
    let mut guard = OutputGuard::new(invocation, inputs.chain(arguments.filed.clone()));
    if let Some(out) = &arguments.out {
        let present = Vec::from_iter(issues.iter().filter(|it| it.runs > 0).cloned());
        let folder = guard.folder("--out", out, present.iter().map(file_name))?;
        write(&folder, &present).map_err(CommandError::unwritten(out))?;
    }
    match arguments.format {
        Format::Human if issues.is_empty() && omissions.is_empty() => print("nothing failed\n"),
        Format::Human => {
            for issue in &issues {
                print(&issue.to_markdown());
                let fingerprint = &issue.fingerprint;
                match issue.update.as_ref().map(|it| (it.action, it.number)) {
                    Some((TrackerAction::Reopen, Some(number))) => {
                        print_stderr(&format!("Reopen issue {number} for {fingerprint}."))
                    }
                    Some((_, Some(number))) => {
                        print_stderr(&format!("{fingerprint} is filed as issue {number}."))
                    }
                    _ => {}
                }
            }
        }
        Format::Json => print(&json_document(&issues, Format::Json)),
        Format::Jsonl => issues
            .iter()
            .for_each(|issue| print(&json_document(issue, Format::Jsonl))),
    }
    Ok(exit::PASSED)
}

/// Returns the reasons why the issues may not cover all that fails.
fn omissions(info: &RunInfo, summary: Option<Summary>) -> Vec<String> {
    let mut reasons = Vec::new();
    if summary.as_ref().is_none_or(|it| it.interrupted) {
        reasons
            .push("the sweep was interrupted or lacks shards, so failures may be missing".into());
    } else if summary.as_ref().is_some_and(|it| it.runs == 0) {
        reasons.push("the sweep has no runs".into());
    }
    let failures = summary.iter().flat_map(|it| &it.failures);
    let known = failures.filter(|it| info.is_known(it));
    reasons.extend(
        known.map(|it| format!("{} is a known failure, and gets no issue", it.fingerprint)),
    );
    reasons
}

fn file_name(issue: &Issue) -> String {
    format!("{}.md", issue.fingerprint)
}

fn write(folder: &OutputFolder, issues: &[Issue]) -> std::io::Result<()> {
    folder.create()?;
    let mut issues = issues.iter();
    issues.try_for_each(|issue| folder.write(&file_name(issue), issue.to_markdown()))
}

fn read_filed(file: &Path) -> Result<Vec<FiledIssue>, CommandError> {
    let expected =
        "expected a JSON array of issues in UTF-8, each with `number`, `state` and `body`";
    let refuse = |error: &dyn std::fmt::Display| {
        CommandError::usage(format!("--filed {}: {error}; {expected}", file.display()))
    };
    let text = bounded_read::document(file).map_err(|error| refuse(&error))?;
    serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| refuse(&error))
}

/// Returns the failure summary in the folder of a `failure`, or else the end of its event log.
fn events_in(failure: &Path) -> Option<String> {
    bounded_read::document(&failure.join(FAILURE_SUMMARY_FILE))
        .ok()
        .or_else(|| {
            let log = bounded_read::document(&failure.join(EVENT_LOG_FILES[0])).ok()?;
            let lines = Vec::from_iter(log.lines());
            Some(lines[lines.len().saturating_sub(LAST_EVENTS)..].join("\n"))
        })
}

/// Drafts the issues of the sweep in `folder`. Without a `baseline`, the sweep's own comparison applies.
pub(crate) fn issues(
    folder: &Path,
    baseline: Option<Baseline>,
) -> Result<Vec<Issue>, CommandError> {
    let info = read_info(folder)?;
    let (mut tally, mut correlations) = (info.tally(), CorrelationTally::default());
    let mut formers = BTreeMap::<String, BTreeSet<String>>::new();
    for line in results(folder, &info)? {
        let (_, line) = line?;
        tally.add(&line);
        correlations.add(&line.record);
        if let Some(former) = &line.record.identity.former_fingerprint {
            formers
                .entry(line.record.fingerprint().to_owned())
                .or_default()
                .insert(former.clone());
        }
    }
    let correlations = correlations.correlations();
    let mut summary = tally.finish(&info.demands, ResourceUsage::default(), false);
    summary.baseline = match baseline {
        Some(baseline) => Some(baseline.compare(&summary)),
        None => read_summary(folder)
            .ok()
            .flatten()
            .and_then(|it| it.baseline),
    };
    let program = program_of_sweep(folder);
    let sweep = SweepDescription {
        program: program
            .as_deref()
            .or(command::installed())
            .unwrap_or(command::BUILT_IN),
        title: &info.title(),
        runs: summary.runs,
        build: &format!("synod {} (commit {})", info.version, info.commit),
        options: &flags_for(&info.settings),
        engine: info.engine(),
        tested_commit: info.origin.tested_commit.as_deref(),
        ci_run: info.origin.ci_run.as_deref(),
    };
    let draft = |found: &Failure| {
        let failure = Failure {
            fingerprint: stored_fingerprint(folder, found),
            scenario: shell_quote(&info.settings.argument_for(&found.scenario)),
            ..found.clone()
        };
        let own = failure_folder(folder, &failure.fingerprint);
        let with_flags = |name| {
            let text = bounded_read::document(&own.join(name)).ok()?;
            Some((text.clone(), reproducer_flags(&text)))
        };
        let formers = formers.get(&found.fingerprint).into_iter().flatten();
        let evidence = FailureEvidence {
            details: stored_details(folder, &failure),
            summary: events_in(&own),
            correlations: correlations
                .iter()
                .find(|it| it.fingerprint == found.fingerprint),
            shrunk: with_flags(SHRUNK_FILE),
            bundle_flags: host_files::find_bundle(&own)
                .and_then(|_| Some(with_flags(REPRO_FILE)?.1)),
            former_fingerprints: formers
                .filter(|it| **it != failure.fingerprint)
                .cloned()
                .collect(),
            status: summary.status_of(found),
        };
        Issue::of(&failure, &evidence, &sweep)
    };
    let present = summary
        .failures
        .iter()
        .filter(|it| !info.is_known(it))
        .map(draft);
    Ok(present
        .chain(summary.absent_failures().iter().map(Issue::of_absent))
        .collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_reports::line::ResultLine;
    use synod_reports::summary::ScenarioRequirements;

    use super::*;
    use synod_sweep::test_support::{Behaviour, info, read_results, sweep_into};

    #[test]
    fn each_distinct_failure_gets_a_report() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let info = info(&["a"], 0..30);
        let made = sweep_into(temp.path(), &info, Behaviour::FailEvery(9), Vec::new());
        let [failure] = &made.summary.failures[..] else {
            panic!("{:?}", made.summary.failures);
        };
        let kept = temp.path().join("failures").join(&failure.fingerprint);
        fs::write(kept.join(SHRUNK_FILE), "# small").expect("the file is writable");
        let found = issues(temp.path(), None).expect("the folder has sweep results");
        assert_eq!(found.len(), 1);
        assert!(found[0].body.contains("# small"), "{}", found[0].body);
        assert!(found[0].body.contains("4 independent seeds in 1 scenario"));
        let out = temp.path().join("issues");
        write(&OutputFolder::new(&out), &found).expect("the file is writable");
        let file = out.join(format!("{}.md", failure.fingerprint));
        let text = fs::read_to_string(file).expect("the file is readable");
        assert!(
            text.starts_with("# slot 0: two values (agreement)\n"),
            "{text}"
        );
        assert!(issues(&out, None).is_err_and(|error| error.message.contains("run.json")));
    }

    #[test]
    fn missing_expected_failure_gets_a_report() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let mut info = info(&["a"], 0..40);
        let demand = ScenarioRequirements {
            expect_failure: Some("agreement".to_owned()),
            at_least_ppm: 500_000,
            ..ScenarioRequirements::default()
        };
        info.demands.insert("a".to_owned(), demand);
        sweep_into(temp.path(), &info, Behaviour::Pass, Vec::new());
        let lines = read_results(temp.path()).expect("the folder has sweep results");
        let without = lines.into_iter().map(|line| ResultLine {
            expected: Some(false),
            ..line
        });
        sweep_into(temp.path(), &info, Behaviour::Pass, without.collect());
        let found = issues(temp.path(), None).expect("the folder has sweep results");
        assert_eq!(found.len(), 1);
        assert!(
            found[0].body.contains("in 40 runs of 40"),
            "{}",
            found[0].body
        );
    }
}
