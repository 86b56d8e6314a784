//! The reserve: a file of zeros that holds disk space until the node needs it to compact its log.
//!
//! Its content is never read. It grows in the background, in smaller steps as the disk fills up, so
//! that it can test a full disk for new space without writing much.

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::config::SECTOR;
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, DiskResult};
use crate::log::segment::numbered_name;
use crate::time::Mono;

pub(crate) const PREFIX: &str = "reserve-";

/// The maximum bytes written between two fsyncs, which bounds the delay of the log's fsyncs.
const STEP_BYTES: Limit<u64> = limit!("reserve-step-bytes", 1 << 20, 4096..=32768);

/// The reserve file and its growth.
#[derive(Clone, Debug)]
pub(crate) struct Reserve {
    /// The number of the next file. No name is used twice in one boot.
    next_number: u64,
    /// The file, if it exists or is being created.
    file: Option<FileName>,
    /// The bytes that the file is known to occupy.
    held_bytes: u64,
    /// The byte offset at which the last write ended.
    written_bytes: u64,
    /// The size that the file grows to.
    target_bytes: u64,
    /// The length of the next write.
    step_bytes: u64,
    /// The data of the last write, which further writes of the same growth share.
    zeros: Bytes,
    /// The next operation, which is retried until it succeeds.
    step: Step,
    running: Option<OpId>,
    backoff: Backoff,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Create,
    /// Queries the length of an earlier boot's file.
    Measure,
    /// Writes from `held_bytes` on.
    Write,
    Sync,
}

impl Reserve {
    /// Takes over the file `found` of an earlier boot, if any. `number` must be above the number of
    /// every existing file.
    pub(crate) fn open(number: u64, found: Option<u64>) -> Self {
        Self {
            next_number: number,
            file: found.map(|number| numbered_name(PREFIX, number)),
            held_bytes: 0,
            written_bytes: 0,
            target_bytes: 0,
            step_bytes: STEP_BYTES.get(),
            zeros: Bytes::default(),
            step: found.map_or(Step::Create, |_| Step::Measure),
            running: None,
            backoff: Backoff::default(),
        }
    }

    pub(crate) const fn file(&self) -> Option<FileName> {
        self.file
    }

    pub(crate) const fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    pub(crate) const fn target_bytes(&self) -> u64 {
        self.target_bytes
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Grows the file to at least `bytes`.
    pub(crate) fn grow(&mut self, bytes: u64, disk: &mut Disk<'_>) {
        self.target_bytes = self.target_bytes.max(bytes.next_multiple_of(SECTOR as u64));
        self.submit(disk);
    }

    /// Removes the file, which gives its space back.
    pub(crate) fn release(&mut self, disk: &mut Disk<'_>) {
        if let Some(file) = self.file.take() {
            disk.remove_after(self.running.take(), file);
        }
        (self.held_bytes, self.target_bytes, self.step) = (0, 0, Step::Create);
        self.step_bytes = STEP_BYTES.get();
    }

    /// Whether `op` is the reserve's running operation.
    pub(crate) fn is_running(&self, op: OpId) -> bool {
        self.running == Some(op)
    }

    /// Handles a completion. Ignores the operations of other components.
    pub(crate) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) {
        if self.running.take_if(|running| *running == op).is_none() {
            return;
        }
        match (self.step, result) {
            // An earlier `Create` that reported an error may have taken effect.
            (Step::Create, Ok(_) | Err(DiskError::Exists)) => self.step = Step::Write,
            (Step::Measure, Ok(DiskOk::Length(length))) => {
                // A power loss may have left the last step as a hole.
                self.held_bytes = length.saturating_sub(STEP_BYTES.get());
                self.step = Step::Write;
            }
            (Step::Write, Ok(_)) => self.step = Step::Sync,
            (Step::Sync, Ok(_)) => {
                (self.held_bytes, self.step) = (self.written_bytes, Step::Write);
                self.step_bytes = STEP_BYTES.get().min(2 * self.step_bytes);
                self.backoff.reset();
                if self.held_bytes >= self.target_bytes {
                    self.zeros = Bytes::default();
                }
            }
            (Step::Write | Step::Sync, Err(DiskError::NoSpace)) => {
                let half = (self.written_bytes - self.held_bytes) / 2;
                self.step_bytes = half.max(1).next_multiple_of(SECTOR as u64);
                self.step = Step::Write;
                self.backoff.start(now);
            }
            (_, Err(DiskError::NotFound)) => {
                (self.file, self.held_bytes, self.step) = (None, 0, Step::Create);
                self.backoff.start(now);
            }
            (Step::Sync, Err(_)) => {
                self.step = Step::Write;
                self.backoff.start(now);
            }
            _ => self.backoff.start(now),
        }
        self.submit(disk);
    }

    /// Retries a failed operation if its backoff has expired.
    pub(crate) fn on_deadline(&mut self, now: Mono, disk: &mut Disk<'_>) {
        if self.backoff.take_expired(now) {
            self.submit(disk);
        }
    }

    fn submit(&mut self, disk: &mut Disk<'_>) {
        let is_busy = self.running.is_some() || self.backoff.until().is_some();
        if is_busy || self.held_bytes >= self.target_bytes {
            return;
        }
        let file = *self.file.get_or_insert_with(|| {
            self.next_number += 1;
            numbered_name(PREFIX, self.next_number - 1)
        });
        self.running = Some(disk.submit(match self.step {
            Step::Create => DiskOp::Create(file),
            Step::Measure => DiskOp::Length(file),
            Step::Write => {
                let length = STEP_BYTES
                    .cap(self.target_bytes - self.held_bytes)
                    .min(self.step_bytes);
                self.written_bytes = self.held_bytes + length;
                if self.zeros.len() as u64 != length {
                    self.zeros = std::iter::repeat_n(0, length as usize).collect();
                }
                DiskOp::Write {
                    file,
                    offset: self.held_bytes,
                    data: self.zeros.clone(),
                }
            }
            Step::Sync => DiskOp::Sync(file),
        }));
    }
}
