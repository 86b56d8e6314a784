//! `synod triage`: writes a bug report for each distinct failure of a sweep.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_reports::command;
use synod_reports::correlation::CorrelationTally;
use synod_reports::summary::{Failure, ResourceUsage};
use synod_reports::triage::{Issue, SweepDescription, issue};
use synod_sweep::outputs::{OutputFolder, OutputGuard};
use synod_sweep::result_folder::{
    self, SHRUNK_FILE, failure_folder, read_info, stored_fingerprint,
};
use synod_sweep::results::results;
use synod_sweep::{Invocation, bounded_read, stored_details};

use crate::exit;
use crate::options::{Format, json_document};
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, print, program_of_sweep, shell_quote};

/// Arguments of `triage`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod triage target/synod/latest
  synod triage target/synod/latest --out issues      write one FINGERPRINT.md per failure
  synod triage target/synod/latest --format json     print each report's title, marker and body

The same results always give the same text. Each report contains the marker `synod-fingerprint: \
FINGERPRINT`. To avoid duplicates, search your issue tracker for the marker before you file a \
report.

Exit status: 0 whether or not the sweep had failures.")]
pub struct TriageArgs {
    /// The result folder of a sweep or a merge
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Write each report to a Markdown file in this folder, with its title on the first line
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR")]
    out: Option<PathBuf>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
}

/// Runs `synod triage` and returns the exit status.
pub(crate) fn run(invocation: &Invocation, arguments: &TriageArgs) -> Result<u8, CommandError> {
    let issues = issues(&arguments.folder)?;
    let mut guard = OutputGuard::new(invocation, result_folder::files(&arguments.folder));
    if let Some(out) = &arguments.out {
        let folder = guard.folder("--out", out, issues.iter().map(file_name))?;
        write(&folder, &issues).map_err(CommandError::unwritten(out))?;
    }
    match arguments.format {
        Format::Human if issues.is_empty() => print("nothing failed\n"),
        Format::Human => {
            for issue in &issues {
                print(&issue.to_markdown());
            }
        }
        Format::Json => print(&json_document(&issues, Format::Json)),
        Format::Jsonl => issues
            .iter()
            .for_each(|issue| print(&json_document(issue, Format::Jsonl))),
    }
    Ok(exit::PASSED)
}

fn file_name(issue: &Issue) -> String {
    format!("{}.md", issue.fingerprint)
}

fn write(folder: &OutputFolder, issues: &[Issue]) -> std::io::Result<()> {
    folder.create()?;
    let mut issues = issues.iter();
    issues.try_for_each(|issue| folder.write(&file_name(issue), issue.to_markdown()))
}

pub(crate) fn issues(folder: &Path) -> Result<Vec<Issue>, CommandError> {
    let info = read_info(folder)?;
    let (mut tally, mut precedes) = (info.tally(), CorrelationTally::default());
    for line in results(folder, &info)? {
        let (_, line) = line?;
        tally.add(&line);
        precedes.add(&line.record);
    }
    let preceded = precedes.correlations();
    let summary = tally.finish(&info.demands, ResourceUsage::default(), false);
    let build = format!(
        "synod {}, commit {}, sources {}",
        info.version, info.commit, info.build
    );
    let sweep = SweepDescription {
        title: &info.title(),
        runs: summary.runs,
        build: &build,
        options: &flags_for(&info.settings),
    };
    let program = program_of_sweep(folder);
    let program = program
        .as_deref()
        .or(command::installed())
        .unwrap_or(command::BUILT_IN);
    let failures = summary.failures.iter();
    let found = failures.filter(|failure| !info.is_known(failure));
    Ok(found
        .map(|failure| {
            let name = &failure.fingerprint;
            let fingerprint = stored_fingerprint(folder, failure);
            let shrunk = failure_folder(folder, &fingerprint).join(SHRUNK_FILE);
            let shrunk = bounded_read::document(&shrunk).ok();
            let preceded = preceded.iter().find(|entry| entry.fingerprint == *name);
            let failure = Failure {
                fingerprint,
                scenario: shell_quote(&info.settings.argument_for(&failure.scenario)),
                ..failure.clone()
            };
            let details = stored_details(folder, &failure);
            let flags = shrunk.as_deref().map(synod_scenario::reproducer_flags);
            issue(
                program,
                &failure,
                &details,
                preceded,
                shrunk.as_deref().zip(flags.as_deref()),
                &sweep,
            )
        })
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
        let found = issues(temp.path()).expect("the folder has sweep results");
        assert_eq!(found.len(), 1);
        assert!(found[0].body.contains("# small"), "{}", found[0].body);
        assert!(found[0].body.contains("4 independent seeds in 1 scenario"));
        let out = temp.path().join("issues");
        write(&OutputFolder::new(&out), &found).expect("the file is writable");
        let file = out.join(format!("{}.md", failure.fingerprint));
        let text = fs::read_to_string(file).expect("the file is readable");
        assert!(
            text.starts_with("# agreement: slot 0: two values\n"),
            "{text}"
        );
        assert!(issues(&out).is_err_and(|error| error.message.contains("run.json")));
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
        let found = issues(temp.path()).expect("the folder has sweep results");
        assert_eq!(found.len(), 1);
        assert!(
            found[0].body.contains("in 40 runs of 40"),
            "{}",
            found[0].body
        );
    }
}
