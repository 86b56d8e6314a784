//! The bytes that wait to be written to one connection.

use std::io;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;

/// The bytes at which an outbox is full.
const FULL_BYTES: usize = 32 << 20;
/// The same while its budget is used up. It is also the most memory that an idle outbox keeps.
const SMALL_BYTES: usize = 256 << 10;
/// The bytes of a budget.
const BUDGET_BYTES: usize = 256 << 20;
/// How long the other end may read nothing while there are bytes to write.
const STALL: Duration = Duration::from_secs(5);

/// Counts the bytes of several outboxes. Above 256 MiB, each is full at 256 KiB.
#[derive(Clone, Debug, Default)]
pub struct OutputBudget(Arc<AtomicUsize>);

impl OutputBudget {
    /// Whether the outboxes hold 256 MiB.
    #[must_use]
    pub fn is_used_up(&self) -> bool {
        self.0.load(Relaxed) >= BUDGET_BYTES
    }
}

/// A buffer that any task fills, and that one task writes to a connection. All that is pushed
/// during one write goes out with the next, which batches system calls under load.
///
/// An outbox is full at 32 MiB. A producer then drops its output, or waits for [`room`](Self::room).
#[derive(Debug, Default)]
pub struct Outbox {
    state: Mutex<State>,
    budget: OutputBudget,
    filled: Notify,
    drained: Notify,
}

#[derive(Debug, Default)]
struct State {
    queued: Vec<u8>,
    /// The length of `queued`, plus the bytes that are being written.
    unwritten: usize,
    /// The bytes that count in the budget. A buffer takes its memory until all of it is written.
    held: usize,
    /// The bytes that the connection has taken.
    written: u64,
    is_closed: bool,
}

impl Outbox {
    /// Creates an outbox that shares `budget` with others.
    #[must_use]
    pub fn new(budget: OutputBudget) -> Self {
        Self {
            state: Mutex::default(),
            budget,
            filled: Notify::new(),
            drained: Notify::new(),
        }
    }

    /// Queues the bytes that `write` appends, even if the outbox is full. Does nothing once it is
    /// closed.
    pub fn push(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state();
        if state.is_closed {
            return;
        }
        let before = state.queued.len();
        write(&mut state.queued);
        let added = state.queued.len() - before;
        state.unwritten += added;
        state.held += added;
        self.budget.0.fetch_add(added, Relaxed);
        if before == 0 {
            self.filled.notify_one();
        }
    }

    /// Whether producers should hold back.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let is_tight = self.budget.is_used_up();
        self.state().unwritten >= if is_tight { SMALL_BYTES } else { FULL_BYTES }
    }

    /// Whether all bytes are written.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.state().unwritten == 0
    }

    /// Returns the number of bytes that the connection has taken so far.
    #[must_use]
    pub fn written_bytes(&self) -> u64 {
        self.state().written
    }

    /// Waits until the outbox is not full. At most one task may wait.
    pub async fn room(&self) {
        while self.is_full() {
            self.drained.notified().await;
        }
    }

    /// Makes [`write_to`](Self::write_to) return after the queued bytes.
    pub fn close(&self) {
        self.state().is_closed = true;
        self.filled.notify_one();
    }

    /// Writes to `writer` until the outbox is closed and empty, and then shuts the writer down.
    ///
    /// # Errors
    /// If a write fails. The kind is `TimedOut` if the other end has read nothing for 5 s.
    pub async fn write_to(&self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        self.write(writer, Some(STALL)).await
    }

    /// Like [`write_to`](Self::write_to), but waits for the other end without a limit.
    ///
    /// # Errors
    /// If a write fails.
    pub async fn write_without_timeout(
        &self,
        writer: &mut (impl AsyncWrite + Unpin),
    ) -> io::Result<()> {
        self.write(writer, None).await
    }

    async fn write(
        &self,
        writer: &mut (impl AsyncWrite + Unpin),
        stall: Option<Duration>,
    ) -> io::Result<()> {
        let mut bytes = Vec::new();
        while self.has_bytes().await {
            std::mem::swap(&mut bytes, &mut self.state().queued);
            let mut rest = &bytes[..];
            while !rest.is_empty() {
                let count = unless_stalled(stall, writer.write(rest)).await?;
                rest = rest
                    .get(count..)
                    .filter(|_| count > 0)
                    .ok_or(io::ErrorKind::WriteZero)?;
                self.release(count, if rest.is_empty() { bytes.len() } else { 0 });
            }
            unless_stalled(stall, writer.flush()).await?;
            bytes.clear();
            bytes.shrink_to(SMALL_BYTES);
        }
        unless_stalled(stall, writer.shutdown()).await
    }

    /// Waits until there are bytes, or returns `false` if there will be no more.
    pub(crate) async fn has_bytes(&self) -> bool {
        loop {
            {
                let state = self.state();
                if !state.queued.is_empty() || state.is_closed {
                    return !state.queued.is_empty();
                }
            }
            self.filled.notified().await;
        }
    }

    /// Drops all bytes. No write may be in progress.
    pub(crate) fn clear(&self) {
        let mut state = self.state();
        (state.queued, state.unwritten) = (Vec::new(), 0);
        self.budget
            .0
            .fetch_sub(std::mem::take(&mut state.held), Relaxed);
    }

    fn release(&self, count: usize, freed: usize) {
        let mut state = self.state();
        state.unwritten -= count;
        state.held -= freed;
        state.written += count as u64;
        drop(state);
        self.budget.0.fetch_sub(freed, Relaxed);
        self.drained.notify_one();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Outbox {
    fn drop(&mut self) {
        self.clear();
    }
}

async fn unless_stalled<T>(
    stall: Option<Duration>,
    operation: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let Some(stall) = stall else {
        return operation.await;
    };
    let stalled = |_| {
        io::Error::new(
            io::ErrorKind::TimedOut,
            "the other end has read nothing for 5 s",
        )
    };
    tokio::time::timeout(stall, operation)
        .await
        .map_err(stalled)?
}
