//! The injected bugs of the node.

use crate::bugs::Bug;
use crate::codec::message::CATCH_UP_REPLY;
use crate::probe::Probe;
use crate::replica::Replica;
use crate::streaming::StreamingStateMachine;
use crate::time::Span;

/// Returns `is_intact`, except that the bug treats every catch-up reply as intact.
#[inline]
pub(super) fn frame_checksum_unverified<P: Probe>(
    is_intact: bool,
    kind: u8,
    probe: &mut P,
) -> bool {
    let is_trusted = is_intact || kind == CATCH_UP_REPLY;
    probe.flip(Bug::FrameChecksumUnverified, is_intact, is_trusted)
}

/// Forgets the lease length of earlier boots, so that only the current setting counts.
pub(super) fn restart_waits_out_new_lease(
    earlier: Option<Span>,
    probe: &mut impl Probe,
) -> Option<Span> {
    earlier.filter(|lease| !probe.flip(Bug::RestartWaitsOutNewLease, false, *lease > Span(0)))
}

/// Whether the node reports a promise as durable without writing it.
#[inline]
pub(super) fn promise_is_not_written<M: StreamingStateMachine, P: Probe>(
    replica: Option<&mut Replica<M, P, M::Checkpoint>>,
) -> bool {
    replica.is_some_and(|replica| replica.core.bug_uninitialized_member_forgets_promise())
}

/// Returns `is_other_disk`, except that some bugs admit a founder on any disk. A replica that starts
/// without its promise has also lost the tag of its disk.
pub(super) fn reformatted_founder_admitted(is_other_disk: bool, probe: &mut impl Probe) -> bool {
    [
        Bug::ReformattedFounderAdmitted,
        Bug::AmnesiacRejoinsAsVoter,
        Bug::CorruptPromiseIsFreshStart,
    ]
    .into_iter()
    .all(|bug| probe.flip(bug, is_other_disk, false))
}
