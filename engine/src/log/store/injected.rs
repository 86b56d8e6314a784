//! The injected bugs of the store.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use crate::bugs::Bug;
use crate::ids::Incarnation;
use crate::log::promise::PromiseCopy;
use crate::probe::Probe;

/// Stores the incarnation of the `recovered` promise again, instead of this boot's.
pub(super) fn incarnation_not_kept<P: Probe>(
    incarnation: Incarnation,
    recovered: &PromiseCopy,
    probe: &mut P,
) -> Incarnation {
    if probe.flip(Bug::IncarnationNotKept, true, false) {
        incarnation
    } else {
        recovered.incarnation
    }
}
