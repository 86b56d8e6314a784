//! The budget and the messages of the `linearizability` check, for whole runs and for audits.

use synod_linearizability::checker::budget::{Budget, Exhausted};
use synod_reports::record::Verdict;

use crate::reason::FailureReason;
use crate::verdict::RunFailure;

crate::reasons! {
    history_not_linearizable(key: Key) = "the history of key {key} is not linearizable";
    search_gave_up(key: Key, budget: Cause) =
        "the linearizability search for key {key} gave up: {budget}; to shorten it, return a log \
         position (`place`) in replies, or use fewer clients or more keys";
    pub(super) read_got_write_reply() = "a read received the reply of a write";
}

/// The name under which linearizability is reported.
pub const LINEARIZABILITY: &str = "linearizability";

/// The search budget for one history. A history that exceeds it has an unknown verdict.
pub(crate) const BUDGET: Budget = Budget {
    steps: 20_000_000,
    bytes: 192 << 20,
};

/// Returns the failure for a key that is not linearizable. `anomaly` describes why, if known.
pub(super) fn not_linearizable(key: &[u8], anomaly: Option<FailureReason>) -> RunFailure {
    let anomaly = anomaly.map(|it| {
        let text = it.to_string();
        it.with_detail(|details| &mut details.anomaly, &text)
    });
    let parts = [history_not_linearizable(key.to_vec())]
        .into_iter()
        .chain(anomaly);
    RunFailure::safety(LINEARIZABILITY, FailureReason::list(parts.collect(), ": "))
}

/// Returns the result for a key whose search exceeded the budget.
pub(super) fn budget_exceeded(key: &[u8], budget: Exhausted) -> RunFailure {
    let reason = search_gave_up(key.to_vec(), FailureReason::text(budget.to_string()));
    RunFailure::new(Verdict::Inconclusive, LINEARIZABILITY, reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_reports::fingerprint::fingerprint;

    #[test]
    fn messages_keep_their_released_fingerprints() {
        for (result, released) in [
            (
                not_linearizable(b"my key", None),
                "no order of the operations on key my key explains what its clients saw",
            ),
            (
                budget_exceeded(b"k1", Exhausted::Steps),
                "the search for an order on key k1 gave up: it took more steps than its budget \
                 allows; answers with a `place`, fewer clients or more keys make it short",
            ),
        ] {
            let check = result.check;
            assert_eq!(
                result.reason.former_fingerprint(check, None),
                fingerprint(check, released)
            );
        }
    }

    #[test]
    fn the_name_of_the_key_is_no_part_of_the_fingerprint() {
        let of = |key: &[u8]| {
            not_linearizable(key, None)
                .reason
                .fingerprint(LINEARIZABILITY)
        };
        assert_eq!(of(b"progress"), of(b"k7"));
    }
}
