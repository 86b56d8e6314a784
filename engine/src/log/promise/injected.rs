//! The injected bugs of the promise files.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use super::{CopyId, DurablePromise, PromiseWriter};
use crate::bugs::Bug;
use crate::probe::Probe;

/// Reports a promise as durable after step 0 of its update, when copy A is written but not synced.
pub(super) fn promise_before_fsync<P: Probe>(
    keeper: &PromiseWriter,
    step: usize,
    probe: &mut P,
) -> Option<DurablePromise> {
    let is_reported = step == 0 && probe.flip(Bug::PromiseBeforeFsync, false, true);
    is_reported.then_some(DurablePromise(keeper.copy.promised))
}

/// Returns whether an update skips the copy `which`. The bug skips copy B.
pub(super) fn promise_raises_one_copy<P: Probe>(which: CopyId, probe: &mut P) -> bool {
    !probe.flip(Bug::PromiseRaisesOneCopy, true, which == CopyId::A)
}

/// Reduces `copies` to copy A.
pub(super) fn redundant_copies_one_write<P: Probe>(
    copies: &'static [CopyId],
    probe: &mut P,
) -> &'static [CopyId] {
    if probe.flip(Bug::RedundantCopiesOneWrite, true, false) {
        copies
    } else {
        &[CopyId::A]
    }
}
