//! The disk budget that the engine's manual asks for.

use synod_adapter::internal::{DataBound, DiskBudget};
use synod_adapter::process::Setup;

use super::{STATE, prepared};

/// The smallest budget that the engine takes.
const MIN_BYTES: u64 = 128 << 10;
/// The formula's constant part.
const OVERHEAD_BYTES: u64 = 96 << 10;
/// An upper bound on the framing of an entry, a cached reply, a session or a command.
const FRAMING_BYTES: u64 = 64;
/// The sessions of the checks cache this many further results.
const CHECK_REQUESTS: u64 = 4;
/// An audit reads this many keys at once.
const AUDIT_READS: u64 = 128;

/// Returns the budget for `data`, unless that exceeds `max_bytes`.
pub(super) fn for_data(setup: &Setup, data: DataBound, max_bytes: u64) -> DiskBudget {
    let replies = (data.open_requests + CHECK_REQUESTS) * (data.result_bytes + FRAMING_BYTES);
    let audited = (AUDIT_READS * data.result_bytes).min(data.entry_bytes)
        + AUDIT_READS.min(data.entries) * FRAMING_BYTES;
    let sessions = u64::from(setup.knobs.sessions).min(256) * FRAMING_BYTES;
    let state = data.entry_bytes + data.entries * FRAMING_BYTES + replies + audited + sessions;
    // A compare-and-set has two values.
    let mut command = 2 * data.value_bytes + FRAMING_BYTES;
    if setup.option(prepared::WRITES.name) == Some("prepared") {
        command = command.max(prepared::padded_bytes(data.value_bytes) + FRAMING_BYTES);
    }
    let snapshot = state + state / 14;
    // Beyond one command, the window takes at most a quarter of the room.
    let room = snapshot + (snapshot / 3).max(4 * command);
    let rings = 3 * setup.knobs.ring.map_or(0, u64::from);
    let is_persistent = setup.option(STATE.name) == Some("persistent");
    DiskBudget {
        bytes: (room * 17 / 8 + OVERHEAD_BYTES + rings)
            .min(max_bytes)
            .max(MIN_BYTES),
        // A commit writes a second file.
        other_bytes: if is_persistent { 2 * (state + 4096) } else { 0 },
    }
}
