//! Sets up the shrinker for one failing run, and runs it as a worker's job.

use serde::{Deserialize, Serialize};
use synod_adapter::Subject;
use synod_core::run::RunSpec;
use synod_scenario::form::Repro;
use synod_scenario::plan::Plan;

use crate::PARTLY_SHRUNK_FILE;
use crate::outputs::OutputFolder;
use crate::scenario_source::repro_section;
use crate::shrink::repro_file::ReproWriter;
use crate::shrink::search::{ShrinkError, Shrunk, shrink};
use crate::shrink::trial::TargetFailure;
use crate::shrink::trial_runner::{TrialRunner, WorkDone};
use crate::source::{Purpose, ReproMetadata};

/// The result of a shrink job.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShrinkResult {
    /// The reproducer's TOML.
    pub file: String,
    /// The number of lines of faults, steps and overrides in the file.
    pub decisions: usize,
    /// Whether the search finished before its budget ran out.
    pub is_done: bool,
}

/// Returns the number of events for shrinking or explaining a run of `subject`. The user's `asked`
/// budget is in events, and the command's `usual` one in millions. A slow engine gets at most one million, and a
/// server 300,000, unless the user asks for more, because the usual budget would take it hours.
pub fn event_budget(asked: Option<u64>, usual: u64, subject: &dyn Subject) -> u64 {
    let limit = if subject.declared_platform().is_boot_costly {
        300_000
    } else if subject.is_slow() {
        1_000_000
    } else {
        u64::MAX
    };
    asked.unwrap_or((usual * 1_000_000).min(limit))
}

/// Creates the [`TrialRunner`] for a run that fails with `goal`. `budget` is in events.
pub fn trial_runner_for<'a>(
    spec: RunSpec,
    origin: &ReproMetadata,
    goal: TargetFailure,
    jobs: usize,
    budget: u64,
    halt: &'a (dyn Fn() -> bool + Sync),
) -> TrialRunner<'a> {
    TrialRunner {
        goal,
        // Intermediate files describe different runs, so they must not carry the original digest.
        repro_writer: ReproWriter::new(Repro {
            digest: None,
            ..repro_section(&spec.plan, origin)
        }),
        jobs,
        budget,
        halt,
        ground: None,
        is_by_the_bug: false,
        spent: WorkDone::default(),
        tried: std::collections::BTreeSet::new(),
        spec,
    }
}

/// Shrinks a run on one thread, with a `budget` in events and no time limit. Each improvement is written
/// into the folder `progress`, and each run is preceded by a call of `announce`.
///
/// # Errors
/// Fails if the run cannot be written as a reproducer that fails in the same way.
pub(crate) fn shrink_and_save(
    spec: &RunSpec,
    origin: &ReproMetadata,
    goal: TargetFailure,
    budget: u64,
    purpose: Option<Purpose>,
    progress: Option<&OutputFolder>,
    announce: &(dyn Fn() + Sync),
) -> Result<ShrinkResult, ShrinkError> {
    let mut save = |best: &Plan, case: &TrialRunner<'_>| {
        // An error shows when the final file is written.
        let _ = progress.map(|it| {
            it.write(
                PARTLY_SHRUNK_FILE,
                case.repro_writer.minimal_file(best).text(),
            )
        });
    };
    // The search polls `halt` before each run.
    let halt = || {
        announce();
        false
    };
    let mut case = trial_runner_for(spec.clone(), origin, goal, 1, budget, &halt);
    case.repro_writer.keep_purpose(purpose);
    let Shrunk {
        file,
        decisions,
        is_done,
        ..
    } = shrink(case, &spec.plan, &mut save)?;
    Ok(ShrinkResult {
        file,
        decisions,
        is_done,
    })
}

#[cfg(test)]
mod tests {
    use synod_builtin::paxos::Synod;
    use synod_reports::record::Verdict;

    use super::*;
    use synod_adapter::catalog::default_subject;
    use synod_scenario::plan::samples;

    #[test]
    fn intermediate_files_have_no_digest() {
        let plan = samples::plan(3);
        let origin = ReproMetadata {
            subject: default_subject().to_owned(),
            digest: "0123456789abcdef".to_owned(),
            ..ReproMetadata::default()
        };
        let goal = TargetFailure {
            class: Verdict::Safety,
            check: "agreement".to_owned(),
            site: None,
        };
        let case = trial_runner_for(
            RunSpec::new(&Synod, plan.clone()),
            &origin,
            goal,
            1,
            1,
            &|| false,
        );
        let file = case.repro_writer.minimal_file(&plan).text();
        assert!(!file.contains("digest = "), "{file}");
    }
}
