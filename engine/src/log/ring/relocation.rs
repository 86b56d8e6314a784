//! Writes a ring to a new file with ordinary file operations, and retries until it is durable.

use synod_assert::{Limit, limit};
use synod_port::files::{DiskError, DiskOp, FileName, OpId};

use super::layout::TEMPORARY_PREFIX;
use super::state::RingState;
use crate::log::disk::{Disk, DiskResult, Progress, Script};
use crate::log::segment::numbered_name;

/// The maximum bytes in one write.
const WRITE_BYTES: Limit<usize> = limit!("ring-write-bytes", 4 << 20, 1024..=16384);

/// One attempt to write a new file.
#[derive(Clone, Debug)]
pub(super) struct Relocation {
    pub temporary: FileName,
    script: Script,
    /// The failed step, if the attempt can continue with it.
    retry: Option<usize>,
}

/// The state of a [`Relocation`] after one of its operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RelocationStatus {
    Running,
    /// A step has failed. Before the rename, the file is removed. A later step must be repeated.
    Failed,
    Durable,
}

impl Relocation {
    /// Starts to write `state`, whose header has the number of the new file. Every byte is written,
    /// so that no later store needs disk space.
    pub(super) fn start(state: &RingState, disk: &mut Disk<'_>) -> Self {
        let file = numbered_name(TEMPORARY_PREFIX, state.header.number);
        let image = state.image();
        let length = image.len() as u64;
        let mut ops = vec![disk.order(file, length), DiskOp::Truncate { file, length }];
        let bytes = WRITE_BYTES.cap(image.len());
        let parts = (0..).step_by(bytes).zip(image.chunks(bytes));
        ops.extend(parts.map(|(offset, data)| DiskOp::Write {
            file,
            offset,
            data: data.into(),
        }));
        let (from, to) = (file, state.file());
        ops.extend([
            DiskOp::Sync(file),
            DiskOp::Rename { from, to },
            DiskOp::SyncDir,
        ]);
        Self {
            temporary: file,
            script: Script::start(ops, disk),
            retry: None,
        }
    }

    /// Handles a completion. Ignores the operations of other components.
    pub(super) fn on_disk(
        &mut self,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) -> RelocationStatus {
        let step = match self.script.on_disk(op, result, disk) {
            None | Some(Progress::Step(_)) => return RelocationStatus::Running,
            Some(Progress::Done) => return RelocationStatus::Durable,
            Some(Progress::Failed(step)) => step,
        };
        // Once the rename may have taken effect, a boot may find the file, so it must stay.
        self.retry = match self.script.operation(step) {
            DiskOp::Rename { .. } if *result == Err(DiskError::NotFound) => Some(step + 1),
            DiskOp::Rename { .. } | DiskOp::SyncDir => Some(step),
            _ => {
                disk.remove(self.temporary);
                None
            }
        };
        RelocationStatus::Failed
    }

    /// Continues after a failure. Returns `false` if a new attempt is needed instead.
    pub(super) fn resume(&mut self, disk: &mut Disk<'_>) -> bool {
        let step = self.retry.take();
        step.inspect(|step| self.script.resume_at(*step, disk))
            .is_some()
    }
}
