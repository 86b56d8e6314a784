//! Finds the known failures that would excuse a stall of any cause.

use std::path::Path;

use synod_check::checkers::filter::{CLOSING_AUDIT, RECOVERY_TIME};
use synod_reports::known::KnownFailure;
use synod_reports::record::Verdict;
use synod_reports::summary::Failure;

use crate::stored_details;

/// The checks that only report stalls.
const STALL_CHECKS: [&str; 4] = ["progress", "stability", RECOVERY_TIME, CLOSING_AUDIT];

/// The usual stalls of an audit that also reports wrong results: all replicas are ready, or one has not recovered.
const AUDIT_STALLS: [&str; 2] = ["last-quorum-audit-4b96eb24", "last-quorum-audit-a8233b4e"];

/// Returns a warning for each entry that has only the fingerprint of a stall. `failures` are those of the
/// result `folder`. For an entry that matches none, the fingerprint decides.
pub fn general_entries(known: &[KnownFailure], folder: &Path, failures: &[Failure]) -> Vec<String> {
    let is_stall =
        |fingerprint: &str| match failures.iter().find(|it| it.fingerprint == fingerprint) {
            // A server's last error is a part of the fingerprint, and names the cause.
            Some(failure) => {
                failure.class == Verdict::Liveness.name()
                    && stored_details(folder, failure).fatal_line.is_none()
            }
            None => {
                let (check, _) = fingerprint.rsplit_once('-').unwrap_or_default();
                STALL_CHECKS.contains(&check) || AUDIT_STALLS.contains(&fingerprint)
            }
        };
    let is_general = |it: &&KnownFailure| {
        it.scenarios.is_empty() && it.pattern.is_none() && is_stall(&it.fingerprint)
    };
    let warning = |it: &KnownFailure| {
        format!(
            "the known failure {} is too general: stalls with other causes can have the same fingerprint. \
         Limit it with `log`, `message` or `scenarios`",
            it.fingerprint
        )
    };
    known.iter().filter(is_general).map(warning).collect()
}
