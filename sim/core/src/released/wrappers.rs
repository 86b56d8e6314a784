//! Released functions that Synod itself does not call. Each keeps its released path.

use crate::run::final_verdict::{FinalOutcome, Rerun, decide_in_detail};
use crate::run::{RunOutcome, RunSpec};

/// Executes `spec` with `execute`, which returns a raw verdict, and decides the final verdict.
///
/// The first call of `execute` is the run itself. With [`Rerun::Compare`], one more call checks
/// determinism, and after a mismatch two more locate the divergence.
pub fn decide(
    spec: &RunSpec,
    rerun: Rerun,
    execute: &mut dyn FnMut(&RunSpec) -> RunOutcome,
) -> FinalOutcome {
    decide_in_detail(spec, rerun, &mut |spec, _| execute(spec)).0
}
