//! The injected bugs of the ring.
//!
//! Unless its [`Bug`] is injected, a hook has no effect: it returns the correct value that it was
//! given, or nothing.

use synod_port::memory::LINE_BYTES;

use super::layout::{SWITCH_OFFSET, Switch};
use super::replay::{RingHead, RingImage};
use super::state::RingState;
use crate::bugs::Bug;
use crate::probe::Probe;

const UNALIGNED_OFFSET: u64 = SWITCH_OFFSET + 4;

/// Moves the switch half a word further.
pub(super) fn unaligned_switch(offset: u64, probe: &mut impl Probe) -> u64 {
    if probe.flip(Bug::PmemUnalignedSwitch, false, true) {
        UNALIGNED_OFFSET
    } else {
        offset
    }
}

/// Reads the switch from where [`unaligned_switch`] puts it, unless the file is new.
pub(super) fn read_unaligned_switch(
    image: RingImage<'_>,
    aligned: Option<Switch>,
    probe: &mut impl Probe,
) -> Option<Switch> {
    if probe.flip(Bug::PmemUnalignedSwitch, false, aligned.is_none()) {
        Switch::decode(image.number, image.slice(UNALIGNED_OFFSET..LINE_BYTES))
    } else {
        aligned
    }
}

/// Omits the last line from the flush of `length` bytes of a batch, unless it is the only one.
pub(super) fn flush_one_line_short(length: u64, probe: &mut impl Probe) -> u64 {
    if probe.flip(Bug::PmemFlushOneLineShort, false, length > LINE_BYTES) {
        length - LINE_BYTES
    } else {
        length
    }
}

/// Appends the batches beyond the end that have a valid checksum, whatever their lap.
pub(super) fn accept_stale_lap(
    image: RingImage<'_>,
    head: &RingHead,
    state: &mut RingState,
    probe: &mut impl Probe,
) {
    let limit = head.header.tail + head.header.capacity;
    loop {
        let stale = || {
            let batch = image.batch_at(&head.header, state.end, limit);
            let batch = batch.filter(|it| it.is_intact && it.position < state.end)?;
            Some((batch.records().ok()?, batch.bytes))
        };
        if !probe.flip_with(Bug::PmemStaleLapAccepted, false, || stale().is_some()) {
            return;
        }
        if let Some((records, bytes)) = stale() {
            state.push(records.into(), bytes);
        }
    }
}
