//! Items that only Synod's own crates use. They can change in any release.

pub mod command;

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
