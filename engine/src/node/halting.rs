//! Persistent halts. A halt whose cause the next boot could not detect is first recorded in a
//! `halt-` or `refused-` file.

use synod_port::files::DiskOp;

use crate::ids::Slot;
use crate::io::{Halt, Input};
use crate::log::disk::{Disk, Progress, Script};
use crate::log::recovery::{HALT_PREFIX, REFUSED_PREFIX};
use crate::log::segment::numbered_name;
use crate::status::HaltCause;
use crate::time::{Mono, Span};

/// The maximum time that a halt waits for its file, since the disk may hang.
/// Fixed: a shorter wait would lose the file on a slow disk.
const WRITE_TIMEOUT: Span = Span::from_millis(1000);

/// A halt that is delayed while its file is written.
#[derive(Clone, Debug)]
pub(super) struct PendingHalt {
    halt: Halt,
    script: Script,
    /// The time at which the node halts even if the file is not durable.
    pub(super) until: Mono,
}

impl PendingHalt {
    /// Starts to write the file, with `cause` as text for the operator. Returns `None` if this kind
    /// of halt needs no file.
    pub(super) fn begin(
        halt: Halt,
        cause: Option<HaltCause>,
        now: Mono,
        disk: &mut Disk<'_>,
    ) -> Option<Self> {
        let file = match (halt, cause) {
            (Halt::TwoValuesChosen(Slot(slot)), _) => numbered_name(HALT_PREFIX, slot),
            // The next boot might reach only peers that do not know the original.
            (_, Some(HaltCause::OldCopy(peer))) => numbered_name(REFUSED_PREFIX, peer.0.into()),
            _ => return None,
        };
        // The name alone keeps the node halted, so it becomes durable first.
        let mut ops = vec![DiskOp::Create(file), DiskOp::SyncDir];
        if let Some(cause) = cause {
            let (offset, data) = (0, format!("{cause}\n").into_bytes().into());
            ops.extend([DiskOp::Write { file, offset, data }, DiskOp::Sync(file)]);
        }
        Some(Self {
            halt,
            script: Script::start(ops, disk),
            until: now + WRITE_TIMEOUT,
        })
    }

    /// Handles an input. Returns the halt once the write has finished, failed or timed out.
    pub(super) fn step(
        &mut self,
        now: Mono,
        input: Input<'_>,
        disk: &mut Disk<'_>,
    ) -> Option<Halt> {
        let is_over = match input {
            Input::Disk { op, result } if disk.on_disk(now, op, &result) => {
                let progress = self.script.on_disk(op, &result, disk);
                matches!(progress, Some(Progress::Done | Progress::Failed(_)))
            }
            _ => now >= self.until,
        };
        is_over.then_some(self.halt)
    }
}
