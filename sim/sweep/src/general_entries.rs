//! Finds the known failures that would excuse a stall of any cause.

use synod_check::checkers::filter::{CLOSING_AUDIT, RECOVERY_TIME};
use synod_reports::known::KnownFailure;
use synod_reports::record::Verdict;
use synod_reports::summary::Failure;

/// The checks that only report stalls.
const STALL_CHECKS: [&str; 4] = ["progress", "stability", RECOVERY_TIME, CLOSING_AUDIT];

/// The usual stalls of an audit that also reports wrong results: all replicas are ready, or one has not recovered.
const AUDIT_STALLS: [&str; 2] = ["last-quorum-audit-4b96eb24", "last-quorum-audit-a8233b4e"];

/// Returns a warning for each entry that has only the fingerprint of a stall. For one that matches none of
/// `failures`, the fingerprint decides.
pub fn general_entries(known: &[KnownFailure], failures: &[Failure]) -> Vec<String> {
    let is_stall = |fingerprint: &&str| {
        let mut failures = failures.iter();
        let former = |it: &Failure| it.identity.former_fingerprint.as_deref() == Some(*fingerprint);
        match failures.find(|it| it.fingerprint == *fingerprint || former(it)) {
            Some(failure) => {
                failure.class == Verdict::Liveness.name() && failure.identity.cause.is_none()
            }
            None => {
                let (check, _) = fingerprint.rsplit_once('-').unwrap_or_default();
                STALL_CHECKS.contains(&check) || AUDIT_STALLS.contains(fingerprint)
            }
        }
    };
    let warning = |fingerprint| {
        format!(
            "the known failure {fingerprint} is too general: stalls with other causes can have the same fingerprint. \
             Limit it with `log`, `message` or `scenarios`"
        )
    };
    let unlimited = known
        .iter()
        .filter(|it| it.scenarios.is_empty() && it.pattern.is_none());
    unlimited
        .flat_map(KnownFailure::listed)
        .filter(is_stall)
        .map(warning)
        .collect()
}
