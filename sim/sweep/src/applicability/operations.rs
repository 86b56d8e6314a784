//! Decides whether a system under test can take the operations of a script.

use synod_adapter::process::Subject;
use synod_adapter::workload::OpaqueCall;
use synod_linearizability::history::operation::Action;
use synod_scenario::model::{Condition, Scenario, Verb};

use super::is_built_in;

/// Returns why the first step that `subject` cannot take does not apply.
pub(super) fn unsupported(subject: &dyn Subject, scenario: &Scenario) -> Option<String> {
    let is_built_in = is_built_in(scenario);
    let has_transactions = subject
        .workload()
        .is_some_and(|it| it.transactions().is_some());
    let (workload, name) = (scenario.workload.as_ref(), subject.name());
    if workload.is_some_and(|it| it.statements.is_some()) && !has_transactions {
        return Some(format!(
            "`workload.statements` needs transactions, which `{name}` does not have"
        ));
    }
    let clients = workload.and_then(|it| it.clients.as_ref());
    let is_sequential = clients.is_some_and(|it| it.get_ref().max() < 2);
    if has_transactions && is_built_in && scenario.weight > 0 && is_sequential {
        return Some(format!(
            "it has one client, so the transactions of `{name}` never overlap"
        ));
    }
    scenario.steps.iter().find_map(|step| {
        let problem = problem_of(subject, &step.verb, is_built_in)?;
        Some(format!("line {} {problem}", step.line))
    })
}

/// Returns the error of the first operation that the workload of `subject` cannot parse.
pub(crate) fn first_parse_error(subject: &dyn Subject, scenario: &Scenario) -> Option<String> {
    scenario.steps.iter().find_map(|step| {
        let problem = parse_error(subject, &step.verb)?;
        Some(format!("line {} {problem}", step.line))
    })
}

fn parse_error(subject: &dyn Subject, verb: &Verb) -> Option<String> {
    let Verb::Invoke(invoke) = verb else {
        return None;
    };
    let OpaqueCall::Script(kind, text) = OpaqueCall::of(&invoke.call)? else {
        return None;
    };
    let problem = subject.workload()?.parse(kind, text).err()?;
    let (kind, name) = (kind.name(), subject.name());
    Some(format!(
        "invokes `{text}`, which is not a {kind} of `{name}`: {problem}"
    ))
}

fn problem_of(subject: &dyn Subject, verb: &Verb, is_built_in: bool) -> Option<String> {
    let name = subject.name();
    let uses_store = || {
        format!(
            "uses the key-value store, but `{name}` has its own operations; invoke those with \
             op = \"write\" or op = \"read\""
        )
    };
    let invoke = match (verb, subject.workload()) {
        (Verb::Invoke(invoke), _) => invoke,
        (Verb::Expect(expect), Some(_)) if matches!(expect.what, Condition::Value(..)) => {
            return Some(uses_store());
        }
        // Its timing and its sizes assume the operations of the key-value store.
        (Verb::Expect(_), Some(_)) if is_built_in => {
            return Some(format!(
                "has an expectation, which need not hold for the workload of `{name}`"
            ));
        }
        (Verb::Expect(expect), None) => {
            let reads = matches!(expect.what, Condition::ReadsWithin(_));
            return (reads && !subject.dialect().offers(&Action::Get))
                .then(|| format!("expects reads, which `{name}` does not support"));
        }
        _ => return None,
    };
    match (OpaqueCall::of(&invoke.call), subject.workload()) {
        (Some(OpaqueCall::Script(..)), Some(_)) => parse_error(subject, verb),
        (Some(_), _) => Some(format!(
            "invokes an operation of a workload, but `{name}` has none; for the key-value store, use \
             `put` and `get`"
        )),
        (None, Some(_)) => Some(uses_store()),
        (None, None) if !subject.dialect().offers(&invoke.call.action) => Some(format!(
            "invokes an operation that `{name}` does not support"
        )),
        (None, None) => (is_built_in && !subject.deduplicates())
            .then(|| format!("may need to be retried, but `{name}` does not deduplicate requests")),
    }
}
