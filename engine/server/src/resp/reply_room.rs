//! Reserves the memory for a reply before its call starts, so that clients that do not read cannot exhaust it.
//!
//! A read first runs with a small limit on its reply, which needs no reservation. If the reply is larger, the read
//! reserves more and runs again. A write cannot run again, so one that may return values always reserves first.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use synod_host::{Answer, Call, CallError, Cause, Client};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::store::{Operation, REPLY_TOO_LONG, limited_read};

/// The limits with which a read runs in turn: for a pipeline of small values, for a pipeline, and for any reply.
const READ_LIMITS: [u32; 3] = [288 << 10, 1536 << 10, 9472 << 10];
/// The room of all large replies. Each is copied several times on its way to the outbox.
const LARGE_BYTES: usize = 32 << 20;
/// The number of writes with values that may run, or wait for their clients. Each counts as one pipeline's reply.
const WRITES: usize = 128;
/// The longest wait for room, as for any call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The room for the replies of one port that are on their way to an outbox, or in a full one.
pub(crate) struct ReplyRoom {
    large_bytes: Semaphore,
    writes: Semaphore,
    /// Whether every node can limit a read, which it can from cluster version 4 on.
    pub limits_reads: AtomicBool,
}

/// The room of one connection's reply.
#[derive(Default)]
pub(super) struct ReservedRoom<'a> {
    permits: Option<SemaphorePermit<'a>>,
    /// The length of the last read's reply, which the next one is likely to have.
    read_bytes: usize,
}

impl ReservedRoom<'_> {
    pub(super) fn release(&mut self) {
        self.permits = None;
    }
}

impl Default for ReplyRoom {
    fn default() -> Self {
        Self {
            large_bytes: Semaphore::new(LARGE_BYTES),
            writes: Semaphore::new(WRITES),
            limits_reads: AtomicBool::new(false),
        }
    }
}

async fn acquire(semaphore: &Semaphore, count: u32) -> Result<SemaphorePermit<'_>, CallError> {
    let permits = tokio::time::timeout(TIMEOUT, semaphore.acquire_many(count)).await;
    let permits = permits.ok().and_then(Result::ok);
    permits.ok_or(CallError::Failed(Cause::TimedOut))
}

impl ReplyRoom {
    /// Makes `call`, which has `commands`, once `room` covers its reply.
    pub(super) async fn call<'a>(
        &'a self,
        client: &Client,
        (call, commands): (Call, &Operation),
        room: &mut ReservedRoom<'a>,
    ) -> Result<Answer, CallError> {
        match &call {
            _ if !commands.returns_values() => {}
            Call::Write(_) => room.permits = Some(acquire(&self.writes, 1).await?),
            _ if self.limits_reads.load(Relaxed) => return self.read(client, &call, room).await,
            _ => {}
        }
        client.call(call).await
    }

    async fn read<'a>(
        &'a self,
        client: &Client,
        call: &Call,
        room: &mut ReservedRoom<'a>,
    ) -> Result<Answer, CallError> {
        let [small, .., largest] = READ_LIMITS;
        let expected = room.read_bytes;
        for limit in READ_LIMITS
            .into_iter()
            .filter(|it| *it as usize >= expected || *it == largest)
        {
            room.release();
            if limit > small {
                room.permits = Some(acquire(&self.large_bytes, limit).await?);
            }
            let answer = client.call(limited_read(call.operation(), limit)).await?;
            if *answer.result != *REPLY_TOO_LONG {
                room.read_bytes = answer.result.len();
                return Ok(answer);
            }
        }
        Err(CallError::Failed(Cause::TooLarge))
    }

    /// Extends the `room` of a write to a reply of `bytes`. Returns whether that was possible at once.
    pub(super) fn extend<'a>(&'a self, room: &mut ReservedRoom<'a>, bytes: usize) -> bool {
        let is_write = |it: &SemaphorePermit<'_>| std::ptr::eq(it.semaphore(), &self.writes);
        if bytes <= READ_LIMITS[1] as usize || !room.permits.as_ref().is_some_and(is_write) {
            return true;
        }
        room.permits = self.large_bytes.try_acquire_many(bytes as u32).ok();
        room.permits.is_some()
    }
}
