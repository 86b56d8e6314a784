//! The limits on the work and the growth of one operation. They are counts, so all replicas agree on them.

use super::response::CommandError;

/// The work that one operation may do. A unit is one step of matching a pattern, about 3 ns.
const OPERATION_WORK: u64 = 18 << 20;
/// The work after which a pipeline stops, so that each of its commands has most of [`OPERATION_WORK`].
const PIPELINE_WORK: u64 = 2 << 20;
/// The work of examining a key.
pub(super) const KEY_WORK: u64 = 16;
pub(super) const COPIED_BYTES_PER_WORK: u64 = 8;

/// The bytes of responses after which a pipeline stops.
pub(super) const PIPELINE_RESULT_BYTES: usize = 256 << 10;
/// The bytes of responses after which an operation returns no further values.
pub(super) const RESULT_BYTES: usize = 8 << 20;

/// The remaining allowance of the operation that is running.
#[derive(Debug, Default)]
pub(super) struct Allowance {
    work: u64,
    /// Whether the state had reached its quota when the transaction or the pipeline's command started.
    /// Otherwise that runs whole, and may exceed the quota.
    pub is_full: bool,
    /// A later reading of the store's clock than its last tick. Only the leader has one, while it prepares.
    pub clock_millis: Option<u64>,
    /// The bytes of responses for which the sender of a read has room, and whether the read has needed more.
    pub reply_limit: Option<usize>,
    pub exceeds_reply_limit: bool,
}

impl Allowance {
    pub(super) const fn spend(&mut self, work: u64) -> Result<(), CommandError> {
        self.work += work;
        match self.work {
            ..=OPERATION_WORK => Ok(()),
            _ => Err(CommandError::TooMuchWork),
        }
    }

    /// Fails if responses of `bytes` exceed the [`reply_limit`](Self::reply_limit).
    pub(super) fn check_reply(&mut self, bytes: usize) -> Result<(), CommandError> {
        self.exceeds_reply_limit |= self.reply_limit.is_some_and(|limit| bytes > limit);
        match self.exceeds_reply_limit {
            true => Err(CommandError::ReplyTooLarge),
            false => Ok(()),
        }
    }

    pub(super) const fn ends_pipeline(&self, result: &[u8]) -> bool {
        self.work >= PIPELINE_WORK || result.len() >= PIPELINE_RESULT_BYTES
    }
}

/// Fails if responses of `bytes` leave no room for a further value.
pub(super) const fn check_room(bytes: usize) -> Result<(), CommandError> {
    match bytes {
        ..RESULT_BYTES => Ok(()),
        _ => Err(CommandError::ReplyTooLarge),
    }
}
