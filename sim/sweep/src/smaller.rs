//! Sets up the shrinker for one failing run, and runs it as a worker's job.

use serde::{Deserialize, Serialize};
use synod_core::run::RunSpec;
use synod_scenario::form::Repro;

use crate::shelf::repro_of;
use crate::shrink::brief::Scribe;
use crate::shrink::case::{Case, Goal, Spent};
use crate::shrink::search::{Shrunk, shrink};
use crate::source::Origin;

/// The result of a shrink job.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Smaller {
    /// The reproducer's TOML.
    pub file: String,
    /// The number of lines of faults, steps and overrides in the file.
    pub decisions: usize,
    /// Whether the search finished before its budget ran out.
    pub is_done: bool,
}

/// Creates the [`Case`] for a run that fails with `goal`. `budget` is in events.
#[must_use]
pub fn case_of<'a>(
    spec: RunSpec,
    origin: &Origin,
    goal: Goal,
    jobs: usize,
    budget: u64,
    halt: &'a (dyn Fn() -> bool + Sync),
) -> Case<'a> {
    Case {
        goal,
        // Intermediate files describe different runs, so they must not carry the original digest.
        scribe: Scribe::new(Repro {
            digest: None,
            ..repro_of(&spec.plan, origin)
        }),
        jobs,
        budget,
        halt,
        ground: None,
        is_by_the_bug: false,
        spent: Spent::default(),
        tried: std::collections::BTreeSet::new(),
        spec,
    }
}

/// Shrinks a run on one thread, with a `budget` in events and no time limit.
///
/// # Errors
/// Fails if the run cannot be written as a reproducer that fails in the same way.
pub fn smaller(
    spec: &RunSpec,
    origin: &Origin,
    goal: Goal,
    budget: u64,
) -> Result<Smaller, String> {
    let case = case_of(spec.clone(), origin, goal, 1, budget, &|| false);
    let Shrunk {
        file,
        decisions,
        is_done,
        ..
    } = shrink(case, &spec.plan, &mut |_, _| ())?;
    Ok(Smaller {
        file,
        decisions,
        is_done,
    })
}

#[cfg(test)]
mod tests {
    use synod_reports::record::Verdict;

    use super::*;
    use synod_adapter::catalog::default_subject;
    use synod_scenario::plan::samples;

    #[test]
    fn intermediate_files_have_no_digest() {
        let plan = samples::plan(3);
        let origin = Origin {
            subject: default_subject().to_owned(),
            digest: "0123456789abcdef".to_owned(),
            ..Origin::default()
        };
        let goal = Goal {
            class: Verdict::Safety,
            check: "agreement".to_owned(),
            site: None,
        };
        let case = case_of(RunSpec::new(plan.clone()), &origin, goal, 1, 1, &|| false);
        let file = case.scribe.brief(&plan).text();
        assert!(!file.contains("digest = "), "{file}");
    }
}
