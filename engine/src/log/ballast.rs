//! The ballast: a file of zeros that holds the unused part of the disk budget.
//!
//! Its content is never read. It grows in the background, in smaller steps as the disk fills up, so
//! that it can test a full disk for new space without writing much.

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskError, DiskOp, FileName, OpId};

use crate::log::backoff::Backoff;
use crate::log::disk::{DiskResult, Submitter};
use crate::log::segment::numbered_name;
use crate::time::Mono;

pub(crate) const PREFIX: &str = "reserve-";

/// The maximum bytes written between two fsyncs, which bounds the delay of the log's fsyncs.
const STEP_BYTES: Limit<u64> = limit!("reserve-step-bytes", 1 << 20, 4096..=32768);

/// The ballast's file and its changes of length.
#[derive(Clone, Debug)]
pub(super) struct Ballast {
    file: FileName,
    /// Whether the file exists, or `None` if a creation may have taken effect.
    exists: Option<bool>,
    /// The bytes that the file is known to occupy.
    held_bytes: u64,
    /// The bytes that the file may occupy, if a running or failed write has had its effect.
    extent_bytes: u64,
    /// The length to which the file must shrink.
    shrink_to: Option<u64>,
    /// The length of the next write, which is at least `block_bytes`.
    step_bytes: u64,
    block_bytes: u64,
    /// The data of the last write, which further writes share.
    zeros: Bytes,
    running: Option<(OpId, Job)>,
    backoff: Backoff,
    is_refused: bool,
    /// Whether a truncation must be durable, so that a power loss cannot take the node beyond a configured budget.
    syncs_length: bool,
}

#[derive(Clone, Copy, Debug)]
enum Job {
    Create,
    Write {
        end: u64,
    },
    /// Syncs the bytes from `start` on. Some file systems report a full disk only now.
    Sync {
        start: u64,
    },
    Truncate {
        length: u64,
    },
    SyncLength {
        length: u64,
    },
}

impl Ballast {
    /// Returns a ballast whose file does not exist.
    pub(super) fn new(block_bytes: u64, syncs_length: bool) -> Self {
        Self {
            file: numbered_name(PREFIX, 0),
            exists: Some(false),
            held_bytes: 0,
            extent_bytes: 0,
            shrink_to: None,
            step_bytes: STEP_BYTES.get(),
            block_bytes,
            zeros: Bytes::default(),
            running: None,
            backoff: Backoff::default(),
            is_refused: false,
            syncs_length,
        }
    }

    /// Takes over the file of an earlier boot.
    pub(super) const fn adopt(&mut self, file: FileName, length: u64) {
        (self.file, self.exists) = (file, Some(true));
        (self.held_bytes, self.extent_bytes) = (length, length);
    }

    /// Returns the file, if it exists or may exist.
    pub(super) fn file(&self) -> Option<FileName> {
        (self.exists != Some(false)).then_some(self.file)
    }

    pub(super) const fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    pub(super) const fn extent_bytes(&self) -> u64 {
        self.extent_bytes
    }

    /// Whether the disk has refused space, and has not granted any since.
    pub(super) const fn is_refused(&self) -> bool {
        self.is_refused
    }

    pub(super) const fn is_shrinking(&self) -> bool {
        self.shrink_to.is_some()
    }

    pub(super) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Makes the file give up `bytes` of those that it holds, or all, and whatever failed writes have added.
    pub(super) fn release(&mut self, bytes: u64) {
        self.limit_to(self.held_bytes.saturating_sub(bytes));
    }

    /// Makes the file shrink, if it may be longer than `length`.
    pub(super) fn limit_to(&mut self, length: u64) {
        if length >= self.extent_bytes {
            return;
        }
        if self.shrink_to.is_none() {
            self.backoff.reset();
        }
        self.held_bytes = self.held_bytes.min(length - length % self.block_bytes);
        self.shrink_to = Some(self.held_bytes);
    }

    /// Notes that the disk has refused space to any file.
    pub(super) const fn on_refused(&mut self) {
        (self.is_refused, self.step_bytes) = (true, self.block_bytes);
    }

    /// Notes that a removal has given `bytes` back, for which the file need not wait.
    pub(super) fn on_space_freed(&mut self, bytes: u64) {
        if std::mem::take(&mut self.is_refused) {
            self.step_bytes = STEP_BYTES
                .get()
                .min(bytes - bytes % self.block_bytes)
                .max(self.block_bytes);
            self.backoff.reset();
        }
    }

    /// Starts the next operation. The file grows if it is shorter than `target` bytes.
    pub(super) fn advance(&mut self, target: u64, out: &mut Submitter<'_>) {
        if self.running.is_some() || self.backoff.until().is_some() {
            return;
        }
        let (file, offset) = (self.file, self.held_bytes);
        let (job, op) = match self.shrink_to {
            Some(length) => (Job::Truncate { length }, DiskOp::Truncate { file, length }),
            None if offset >= target => return self.zeros = Bytes::default(),
            None if self.exists != Some(true) => {
                self.exists = None;
                (Job::Create, DiskOp::Create(file))
            }
            None => {
                let length = STEP_BYTES.cap(target - offset).min(self.step_bytes);
                if self.zeros.len() as u64 != length {
                    self.zeros = std::iter::repeat_n(0, length as usize).collect();
                }
                let (end, data) = (offset + length, self.zeros.clone());
                self.extent_bytes = self.extent_bytes.max(end);
                (Job::Write { end }, DiskOp::Write { file, offset, data })
            }
        };
        self.running = Some((out.submit(op), job));
    }

    /// Handles a completion. Returns whether the operation was the ballast's.
    pub(super) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        out: &mut Submitter<'_>,
    ) -> bool {
        let Some((_, job)) = self.running.take_if(|(running, _)| *running == op) else {
            return false;
        };
        match (job, result) {
            // An earlier `Create` that reported an error may have taken effect.
            (Job::Create, Ok(_) | Err(DiskError::Exists)) => self.exists = Some(true),
            (_, Err(DiskError::NotFound)) => {
                *self = Self::new(self.block_bytes, self.syncs_length);
                self.backoff.start(now);
            }
            (Job::Truncate { length }, Ok(_)) if self.syncs_length => {
                self.running = Some((
                    out.submit(DiskOp::Sync(self.file)),
                    Job::SyncLength { length },
                ));
            }
            (Job::Truncate { length } | Job::SyncLength { length }, Ok(_)) => {
                self.extent_bytes = length;
                self.shrink_to.take_if(|wanted| *wanted >= length);
                // The space is for another file, so the next test of the disk can wait.
                if self.is_refused && self.shrink_to.is_none() {
                    self.backoff.start(now);
                }
            }
            (Job::Write { .. }, _) if self.is_shrinking() => {}
            (Job::Write { end }, Ok(_)) => {
                let start = std::mem::replace(&mut self.held_bytes, end);
                self.running = Some((out.submit(DiskOp::Sync(self.file)), Job::Sync { start }));
            }
            (Job::Sync { .. }, Ok(_)) if self.is_shrinking() => {}
            (Job::Sync { .. }, Ok(_)) => {
                (self.step_bytes, self.is_refused) =
                    (STEP_BYTES.get().min(2 * self.step_bytes), false);
                self.backoff.reset();
            }
            (Job::Write { end }, Err(DiskError::NoSpace))
                if end - self.held_bytes > self.block_bytes =>
            {
                self.step_bytes = ((end - self.held_bytes) / 2).next_multiple_of(self.block_bytes);
            }
            // Another program has shortened the file, so the truncation would lengthen it.
            (Job::Truncate { length: 1.. }, Err(DiskError::NoSpace)) => {
                self.limit_to(self.held_bytes / 2)
            }
            (_, Err(error)) => {
                if let Job::Sync { start } = job {
                    self.held_bytes = self.held_bytes.min(start);
                }
                if *error == DiskError::NoSpace {
                    self.on_refused();
                }
                self.backoff.start(now);
            }
        }
        true
    }

    /// Ends the backoff if it has expired.
    pub(super) fn on_deadline(&mut self, now: Mono) {
        self.backoff.take_expired(now);
    }
}
