//! The size of the next snapshot.
//!
//! The executor knows the size of its sessions, and most state machines know their own. For any other, the
//! size is its last measurement plus the values that were applied since. Each snapshot is a measurement. If
//! the estimate holds a command back, the replica serialises a checkpoint only to count its bytes.

use crate::replica::prelude::*;

/// After a measurement, the next one waits this many times its duration.
/// Fixed: a measurement takes no simulated time.
const PAUSE_FACTOR: u64 = 3;

/// The size of a state machine that does not report it.
#[derive(Clone, Hash, Debug)]
pub(crate) struct StateSize<C> {
    /// The bytes of all values that this boot has applied.
    applied_bytes: u64,
    /// The size at the last measurement, and `applied_bytes` at its checkpoint.
    measured: (u64, u64),
    /// The length of the head of the local snapshot in progress, and `applied_bytes` at its checkpoint.
    snapshot: (u64, u64),
    measurement: Option<Measurement<C>>,
    next_measurement: Mono,
}

#[derive(Clone, Hash, Debug)]
struct Measurement<C> {
    checkpoint: C,
    piece: u64,
    bytes: u64,
    applied_bytes: u64,
    since: Mono,
}

impl<C> Default for StateSize<C> {
    fn default() -> Self {
        Self {
            applied_bytes: 0,
            measured: (0, 0),
            snapshot: (0, 0),
            measurement: None,
            next_measurement: Mono(0),
        }
    }
}

impl<C> StateSize<C> {
    pub fn on_applied(&mut self, value: &Value) {
        self.applied_bytes += value.0.len() as u64;
    }

    pub const fn on_checkpoint(&mut self, head_bytes: u64) {
        self.snapshot = (head_bytes, self.applied_bytes);
    }

    /// Notes that the local snapshot in progress has `length` bytes.
    pub const fn on_serialised(&mut self, length: u64) {
        if self.snapshot.1 >= self.measured.1 {
            self.measured = (length.saturating_sub(self.snapshot.0), self.snapshot.1);
        }
    }

    /// Notes that the state machine has been replaced by one of `bytes`.
    pub fn on_loaded(&mut self, bytes: u64) {
        (self.measured, self.measurement) = ((bytes, self.applied_bytes), None);
    }

    pub const fn is_measuring(&self) -> bool {
        self.measurement.is_some()
    }

    /// Returns the length of a snapshot of `executor`.
    pub fn of(&self, executor: &Executor<impl StreamingStateMachine>) -> u64 {
        let estimate = self.measured.0 + self.applied_bytes - self.measured.1;
        executor.head_bytes() + executor.machine().saved_bytes().unwrap_or(estimate)
    }

    /// Starts a measurement unless the size is exact. Returns whether it is.
    pub fn make_exact<M: StreamingStateMachine<Checkpoint = C>>(
        &mut self,
        now: Mono,
        machine: &M,
    ) -> bool {
        let is_exact = self.measured.1 == self.applied_bytes || machine.saved_bytes().is_some();
        if !is_exact && !self.is_measuring() && now >= self.next_measurement {
            self.measurement = Some(Measurement {
                checkpoint: machine.checkpoint(),
                piece: 0,
                bytes: 0,
                applied_bytes: self.applied_bytes,
                since: now,
            });
        }
        is_exact
    }

    /// Counts about `max_bytes` more. Returns whether that has ended a measurement.
    ///
    /// # Errors
    /// The I/O error of the state machine.
    pub fn measure<M: StreamingStateMachine<Checkpoint = C>>(
        &mut self,
        now: Mono,
        max_bytes: u64,
    ) -> Result<bool, String> {
        let Some(mut it) = self.measurement.take() else {
            return Ok(false);
        };
        let (end, mut buffer) = (it.bytes + max_bytes, Vec::new());
        while it.bytes < end {
            buffer.clear();
            let has_more = M::save(&mut it.checkpoint, it.piece, &mut buffer);
            M::save_error(&it.checkpoint).map_or(Ok(()), Err)?;
            (it.piece, it.bytes) = (it.piece + 1, it.bytes + buffer.len() as u64);
            if !has_more {
                self.measured = (it.bytes, it.applied_bytes);
                self.next_measurement = now + (now - it.since).times(PAUSE_FACTOR);
                return Ok(true);
            }
        }
        self.measurement = Some(it);
        Ok(false)
    }
}
