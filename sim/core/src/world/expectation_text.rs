//! The failure messages of script expectations.
//!
//! The fingerprint hashes these messages, so further detail belongs in the explanation that follows them.

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Outcome;
use synod_linearizability::history::operation::{Return, Text};
use synod_scenario::expectations::{describe_replicas, describe_value};
use synod_scenario::fault::ReplicaTarget;
use synod_scenario::plan::{Expectation, ExpectedOutcome};

use super::operator::log::MembershipLog;

/// The message of a failed step, in two parts.
pub(crate) struct Finding {
    /// The part that shrinking preserves, such as `expected "k" to be "1"`.
    pub expected: String,
    /// The part that may change, such as `; it is "2"`. It is empty, or starts with `; `.
    pub observed: String,
}

impl From<String> for Finding {
    fn from(expected: String) -> Self {
        let observed = String::new();
        Self { expected, observed }
    }
}

/// The state that was found when an expectation failed.
pub(crate) enum Observed<'a> {
    /// The expectation says it all.
    Nothing,
    /// The result of the last read, or `None` if the key was absent.
    Value(Option<&'a Text>),
    /// A description of each replica that is down or behind.
    Behind(Vec<String>),
    /// The number of committed slots that the replica lacks.
    Lag(u64),
    /// The number of acknowledged operations.
    Operations(u64),
    /// The most recent leader.
    Leader(Option<Node>),
    /// The operator's record of the membership.
    Membership(&'a MembershipLog),
}

/// Returns the message for an `expect` step whose condition does not hold.
pub(super) fn unmet(
    expectation: &Expectation,
    within: Option<Span>,
    throughout: Option<Span>,
    observed: &Observed<'_>,
) -> Finding {
    let period = match (within, throughout) {
        (_, Some(span)) => format!(" throughout {span}"),
        (Some(span), None) => format!(" within {span}"),
        (None, None) => String::new(),
    };
    let observed = match observed {
        Observed::Nothing => String::new(),
        Observed::Value(value) => format!("; it is {}", describe_value(*value)),
        Observed::Behind(replicas) => format!("; {}", replicas.join(", ")),
        Observed::Lag(slots) => format!("; it lacks {slots}"),
        Observed::Operations(count) => format!("; {count} were answered"),
        Observed::Leader(Some(leader)) => format!("; the most recent leader is {leader}"),
        Observed::Membership(log) => describe_membership(log),
        Observed::Leader(None) => "; no replica has been leader".to_owned(),
    };
    let expected = format!("expected {}{period}", expectation.describe());
    Finding { expected, observed }
}

/// Returns the message for an expectation whose role has selected no replica.
pub(super) fn empty_role(expectation: &Expectation) -> String {
    format!(
        "expected {}, but that role selects no replica",
        expectation.describe()
    )
}

/// Returns the message for an `invoke` step whose `replica` is a role that has selected none.
pub(super) fn no_recipient(role: &ReplicaTarget) -> String {
    format!(
        "the operation goes to {}, but that role selects no replica",
        describe_replicas(role)
    )
}

/// Returns the message for a value expectation whose last read was not answered.
pub(super) fn unread(expectation: &Expectation, was_ever_read: bool) -> Finding {
    let observed = match was_ever_read {
        true => "the last read was not answered",
        false => "no read was answered",
    };
    Finding {
        expected: format!("expected {}", expectation.describe()),
        observed: format!("; {observed}"),
    }
}

/// Returns the message for an `invoke` step whose operation had none of the expected outcomes.
pub(super) fn unexpected_outcome(client: Client, outcome: &Outcome) -> String {
    format!(
        "the operation of {client} ended as {}",
        describe_outcome(outcome)
    )
}

/// Describes the outcomes that an `invoke` step permits.
pub fn describe_permitted(outcomes: &[ExpectedOutcome]) -> String {
    let describe = |outcome: &ExpectedOutcome| match outcome {
        ExpectedOutcome::Ok => "ok".to_owned(),
        ExpectedOutcome::Value(value) => format!("ok with {}", describe_value(value.as_ref())),
        ExpectedOutcome::Timeout => "timeout".to_owned(),
        ExpectedOutcome::Refused => "refused".to_owned(),
        ExpectedOutcome::Mismatch => "a mismatch".to_owned(),
    };
    Vec::from_iter(outcomes.iter().map(describe)).join(" or ")
}

/// Describes how an operation ended.
pub fn describe_outcome(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Ok { result, .. } => match result {
            Return::Done => "ok".to_owned(),
            Return::Value(value) => format!("ok with {}", describe_value(value.as_ref())),
            Return::Mismatch(value) => {
                format!("a mismatch with {}", describe_value(value.as_ref()))
            }
        },
        Outcome::Fail => "refused".to_owned(),
        Outcome::Unknown => "timeout".to_owned(),
    }
}

fn describe_membership(log: &MembershipLog) -> String {
    let latest = log.latest();
    let remark = match latest.members().find(|member| !log.holds(*member)) {
        Some(member) => format!(", and {member} has lost its disk"),
        None if !log.is_complete() => ", and the change is not complete".to_owned(),
        None => String::new(),
    };
    format!(
        "; the cluster is at version {} in {latest}{remark}",
        latest.version
    )
}
