//! Turns a failure of the second-fault audit into a plan that has the copy's faults.
//!
//! Those faults have exact times, and almost any earlier change moves the step that they must follow. The plan is
//! therefore shrunk first, while the audit repeats the same trial after each step of the same kind.

use std::collections::BTreeSet;

use synod_core::run::SecondFaults;
use synod_reports::record::RunRecord;
use synod_scenario::plan::Plan;

use crate::shrink::search::{ShrinkError, ShrinkSearch, round_trip_and_run};
use crate::shrink::trial_runner::TrialRunner;

/// Returns a plan that fails like `plan` without the audit, and its result. Turns the audit off in `case`.
///
/// # Errors
/// Fails as [`round_trip_and_run`] does.
pub(super) fn without_audit<'a>(
    mut case: TrialRunner<'a>,
    plan: &Plan,
) -> Result<(TrialRunner<'a>, Plan, RunRecord), ShrinkError> {
    case.spec.second_faults = SecondFaults::Off;
    let error = match round_trip_and_run(&case, plan) {
        Ok((plan, record)) => return Ok((case, plan, record)),
        Err(error) => error,
    };
    case.spec.second_faults = SecondFaults::Sampled;
    let found = case.trial(plan).exposure.ok_or(error)?;
    let repeated = SecondFaults::Repeated(found.choice);
    case.spec.second_faults = repeated;
    let smaller = smaller_plans(&mut case, plan);
    for plan in smaller.iter().rev() {
        case.spec.second_faults = repeated;
        let exposure = case.trial(plan).exposure;
        case.spec.second_faults = SecondFaults::Off;
        let exposed = exposure.as_ref().map_or(plan, |it| &it.plan);
        if let Ok((plan, record)) = round_trip_and_run(&case, exposed) {
            return Ok((case, plan, record));
        }
    }
    case.spec.second_faults = SecondFaults::Off;
    round_trip_and_run(&case, &found.plan).map(|(plan, record)| (case, plan, record))
}

/// Spends half of the budget, and returns each improvement on `plan` in order.
fn smaller_plans(case: &mut TrialRunner<'_>, plan: &Plan) -> Vec<Plan> {
    let mut smaller = Vec::new();
    // A copy's own failure may differ from that of its replay, in which the other audits take part.
    let Ok((best, record)) = round_trip_and_run(case, plan) else {
        return smaller;
    };
    case.set_original(&best, &record);
    let mut search = ShrinkSearch {
        case: TrialRunner {
            spec: case.spec.clone(),
            goal: case.goal.clone(),
            repro_writer: case.repro_writer.clone(),
            budget: case.budget / 2,
            ground: None,
            tried: BTreeSet::new(),
            ..*case
        },
        best,
        record,
        silent: false,
        told: &mut |plan, _| smaller.push(plan.clone()),
    };
    search.large_cuts();
    search.structure();
    search.try_other_seeds();
    case.spent = search.case.spent;
    smaller
}
