//! Keeps the ballots that an engine has not stated out of reports.

use synod_adapter::Subject;
use synod_adapter::fact::BallotPair;

use super::pretty::Pretty;

/// Marks the round of a hidden ballot, which keeps its order.
const HIDDEN: u64 = 0xffff << 48;

/// Returns `ballot` as the recorders store it.
pub(super) fn recorded(subject: &dyn Subject, (round, owner): BallotPair) -> BallotPair {
    (
        if subject.declared_platform().hides_ballots {
            round | HIDDEN
        } else {
            round
        },
        owner,
    )
}

/// Returns the text of a recorded ballot, unless it is hidden.
pub fn shown_ballot(ballot: BallotPair) -> Option<String> {
    (ballot.0 < HIDDEN).then(|| Pretty(ballot).to_string())
}

/// Returns the words that follow a role, such as ` at ballot 2.r1`.
pub(super) fn at_ballot(ballot: BallotPair) -> String {
    shown_ballot(ballot)
        .map(|text| format!(" at ballot {text}"))
        .unwrap_or_default()
}
