//! Decides whether a system under test takes the operator's commands that a scenario needs.

use synod_adapter::process::Subject;
use synod_scenario::model::{Condition, Expect, FaultForm, Scenario, Verb};
use synod_scenario::plan::Plan;

/// Returns the first capability that `scenario` needs and `subject` lacks, as the predicate of a
/// sentence about the scenario. `plan` is any plan of the scenario.
pub(super) fn unsupported(
    subject: &dyn Subject,
    scenario: &Scenario,
    plan: &Plan,
) -> Option<String> {
    let name = subject.name();
    let has_fault = |predicate: fn(&FaultForm) -> bool| scenario.faults().any(predicate);
    let founders = plan.cluster.founders();
    let has_spares = plan.cluster.voters.is_some()
        && i64::try_from(founders.len()) != Ok(scenario.replicas().max());
    let changes_members = has_spares
        || has_fault(|it| matches!(it, FaultForm::Reconfigure(_) | FaultForm::Replace(_)));
    let has_learners = has_fault(
        |it| matches!(it, FaultForm::Reconfigure(form) if form.learners.as_ref().is_some_and(|it| !it.is_empty_list())),
    );
    let restarts_software =
        has_fault(|it| matches!(it, FaultForm::Upgrade(_) | FaultForm::Rollback(_)));
    let reformats = has_fault(|it| matches!(it, FaultForm::Reformat(_)));
    // A nemesis has other faults to draw, so only a script depends on a transfer.
    let mut verbs = scenario.steps.iter().map(|step| &step.verb);
    let transfers = scenario.repro.is_none()
        && verbs.any(|it| matches!(it, Verb::Fault(fault) if matches!(fault.unqualified(), FaultForm::Transfer(_))));
    let versions = subject.versions();
    let needs = [
        (
            changes_members,
            subject.reconfigures(),
            "membership changes",
        ),
        (has_learners, subject.has_learners(), "learners"),
        (
            restarts_software,
            versions.start() < versions.end(),
            "several software versions",
        ),
        (
            reformats,
            subject.refuses_reformatted_disks(),
            "the detection of reformatted disks",
        ),
        (
            transfers,
            subject.transfers_leadership(),
            "leadership transfers",
        ),
    ];
    if let Some((.., what)) = needs.iter().find(|(is_needed, has, _)| *is_needed && !has) {
        return Some(format!("needs {what}, which `{name}` does not support"));
    }
    let is_known = |version: &i64| u32::try_from(*version).is_ok_and(|it| versions.contains(&it));
    if let Some(version) = named_versions(scenario).find(|version| !is_known(version)) {
        let (oldest, newest) = versions.into_inner();
        return Some(format!(
            "uses version {version}, but `{name}` has versions {oldest} to {newest}"
        ));
    }
    let rule = subject.check_founders(&founders).err()?;
    Some(format!(
        "sets `cluster.voters` to replicas that `{name}` cannot start with: {rule}"
    ))
}

/// Returns the lowest and the highest value of each version that the scenario names.
fn named_versions(scenario: &Scenario) -> impl Iterator<Item = i64> {
    let initial = scenario.cluster.version.iter().map(|it| it.get_ref());
    let raised = scenario.faults().filter_map(|fault| match fault {
        FaultForm::RaiseVersion(version) => Some(version),
        _ => None,
    });
    let expected = scenario.steps.iter().filter_map(|step| match &step.verb {
        Verb::Expect(Expect {
            what: Condition::Configuration { version, .. },
            ..
        }) => version.as_ref(),
        _ => None,
    });
    initial
        .chain(raised)
        .chain(expected)
        .flat_map(|it| [it.min(), it.max()])
}
