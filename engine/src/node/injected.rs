//! The injected bug of the node.

use crate::bugs::Bug;
use crate::codec::message::CATCH_UP_REPLY;
use crate::probe::Probe;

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
