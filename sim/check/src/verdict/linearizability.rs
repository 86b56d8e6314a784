//! The budget and the messages of the `linearizability` check, for whole runs and for audits.

use synod_linearizability::checker::budget::{Budget, Exhausted};

use crate::checkers::registry::Violation;
use crate::verdict::FinalCheck;

/// The name under which linearizability is reported.
pub const LINEARIZABILITY: &str = "linearizability";

/// The search budget for one history. A history that exceeds it has an unknown verdict.
pub(super) const BUDGET: Budget = Budget {
    steps: 20_000_000,
    bytes: 192 << 20,
};

/// Returns the failure for a key that is not linearizable. `nature` names the anomaly, if known.
pub(super) fn not_linearizable(key: &[u8], nature: Option<&str>) -> FinalCheck {
    let key = String::from_utf8_lossy(key);
    let mut message = format!("the history of key {key} is not linearizable");
    if let Some(nature) = nature {
        message += &format!(": {nature}");
    }
    FinalCheck::Failed(Violation {
        check: LINEARIZABILITY,
        message,
    })
}

/// Returns the result for a key whose search exceeded the budget.
pub(super) fn budget_exceeded(key: &[u8], reason: Exhausted) -> FinalCheck {
    let message = format!(
        "the linearizability search for key {} gave up: {reason}; to shorten it, return a log \
         position (`place`) in replies, or use fewer clients or more keys",
        String::from_utf8_lossy(key)
    );
    FinalCheck::Unknown {
        check: LINEARIZABILITY,
        message,
    }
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
            let (FinalCheck::Failed(Violation { check, message })
            | FinalCheck::Unknown { check, message }) = result
            else {
                panic!("expected a message like: {released}");
            };
            assert_eq!(fingerprint(check, &message), fingerprint(check, released));
        }
    }
}
