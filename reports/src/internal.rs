//! Items that only Synod's own crates use. They can change in any release.

pub mod command;
mod family;
pub mod reach;

pub use self::family::Family;
use crate::correlation::FailureCorrelations;
use crate::summary::Failure;
use crate::triage::{self, Issue, SweepDescription};

/// As [`triage::issue`], with commands that start with `program`.
#[must_use]
pub fn issue(
    program: &str,
    failure: &Failure,
    preceded: Option<&FailureCorrelations>,
    shrunk: Option<&str>,
    sweep: &SweepDescription<'_>,
) -> Issue {
    triage::draft(program, failure, preceded, shrunk, sweep)
}

/// Returns the fingerprint of those failures with `fingerprint` that meet `condition`.
#[must_use]
pub fn refined_fingerprint(fingerprint: &str, condition: &str) -> String {
    crate::fingerprint::scoped(fingerprint, condition)
}

/// Tags `message` so that it has `fingerprint`, which must be one of its check.
#[must_use]
pub fn with_fingerprint(message: &str, fingerprint: &str) -> String {
    let hash = fingerprint.rsplit('-').next().unwrap_or_default();
    format!("{message}{}{hash}]", crate::fingerprint::TAG)
}
