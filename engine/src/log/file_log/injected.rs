//! The injected bugs of the log in files.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use synod_port::files::FileName;

use crate::bugs::Bug;
use crate::log::disk::Disk;
use crate::log::segment::GroupAlignment;
use crate::probe::Probe;

/// Drops the payload of the group above the watermark, so that the new segment voids that group
/// without holding a copy.
pub(super) fn recovered_tail_not_rewritten<P: Probe>(payload: Vec<u8>, probe: &mut P) -> Vec<u8> {
    if probe.flip(Bug::RecoveredTailNotRewritten, false, !payload.is_empty()) {
        Vec::new()
    } else {
        payload
    }
}

/// Aligns groups to sectors instead of blocks.
pub(super) fn groups_share_a_block<P: Probe>(
    grid: GroupAlignment,
    probe: &mut P,
) -> GroupAlignment {
    if probe.flip(
        Bug::GroupsShareABlock,
        false,
        grid != GroupAlignment::SECTORS,
    ) {
        GroupAlignment::SECTORS
    } else {
        grid
    }
}

/// Removes a corrupt segment of the log at once, before a snapshot has replaced it.
pub(super) fn damaged_segment_goes_first<P: Probe>(
    file: FileName,
    is_in_use: bool,
    disk: &mut Disk<'_>,
    probe: &mut P,
) {
    if probe.flip(Bug::DamagedSegmentGoesFirst, false, is_in_use) {
        disk.remove(file);
    }
}
