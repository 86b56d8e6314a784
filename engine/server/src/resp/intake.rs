//! Reads a RESP connection, also while its client is behind with its replies.
//!
//! Many clients write a whole pipeline before they read, and repeat it if the connection closes. A
//! full outbox must therefore neither block such a client for good nor close its connection. Once
//! both sides are stuck, the connection *sheds*: it answers every further command with an error,
//! which takes only a counter. It cannot resume, because a shed command may have been a `MULTI`.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use synod_host::net::Outbox;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::{Instant, sleep, sleep_until};

use super::error::MAX_COMMAND_BYTES;
use super::request::parse;

/// The room that a read gets at least.
pub(super) const READ_BYTES: usize = 16 << 10;
/// The input that may wait while the outbox is full.
const READ_AHEAD_BYTES: usize = 1 << 20;
/// How long a client may read nothing, with a full outbox and that much input, before its commands
/// are shed. This is below the socket timeout of common clients, such as the 5 s of redis-py 8.
const STUCK: Duration = Duration::from_secs(2);
/// The silence after which a connection that sheds is closed, once all replies are written.
const QUIET: Duration = Duration::from_millis(500);
const SHED_REPLY: &[u8] =
    b"-ERR too many unread replies; this command and all later ones were not executed\r\n";

/// The input of one connection.
pub(super) struct ConnectionReader<'a, R> {
    /// The bytes that the session has not taken yet.
    pub bytes: BytesMut,
    reader: R,
    outbox: &'a Outbox,
    /// Counts the bytes that were read.
    received: &'a AtomicU64,
    shed: Option<ShedCommands>,
    /// Whether the input has ended, or cannot be split into commands any further.
    has_ended: bool,
}

#[derive(Default)]
struct ShedCommands {
    unanswered: usize,
    /// The start of the next command.
    incomplete: BytesMut,
}

impl<'a, R: AsyncRead + Unpin> ConnectionReader<'a, R> {
    pub(super) fn new(reader: R, outbox: &'a Outbox, received: &'a AtomicU64) -> Self {
        Self {
            bytes: BytesMut::new(),
            reader,
            outbox,
            received,
            shed: None,
            has_ended: false,
        }
    }

    pub(super) const fn is_shedding(&self) -> bool {
        self.shed.is_some()
    }

    /// Reads more input. Returns `false` if there is none. It is safe to cancel.
    pub(super) async fn read(&mut self) -> bool {
        if self.bytes.is_empty() && self.bytes.capacity() > 4 * READ_BYTES {
            self.bytes = BytesMut::new();
        }
        self.bytes.reserve(READ_BYTES);
        let count = self.reader.read_buf(&mut self.bytes).await.unwrap_or(0);
        self.received.fetch_add(count as u64, Relaxed);
        self.has_ended |= count == 0;
        self.shed_input();
        count > 0
    }

    /// Waits until the outbox has room, and starts to shed if the client is stuck meanwhile.
    pub(super) async fn wait_for_room(&mut self) {
        let outbox = self.outbox;
        while outbox.is_full() {
            let (written, until) = (outbox.written_bytes(), Instant::now() + STUCK);
            loop {
                let may_read = !self.has_ended && self.bytes.len() < READ_AHEAD_BYTES;
                tokio::select! {
                    biased;
                    () = outbox.room() => return,
                    () = sleep_until(until) => break,
                    _ = self.read(), if may_read => {}
                }
            }
            if outbox.is_full()
                && outbox.written_bytes() == written
                && self.bytes.len() >= READ_AHEAD_BYTES
            {
                self.shed.get_or_insert_default();
                self.shed_input();
            }
        }
    }

    /// Answers the shed commands, until the client has taken all replies and sends nothing more.
    pub(super) async fn answer_shed_commands(&mut self) {
        let outbox = self.outbox;
        while let Some(shed) = &mut self.shed {
            while shed.unanswered > 0 && !outbox.is_full() {
                let count = shed.unanswered.min(1024);
                outbox.push(|out| out.extend(SHED_REPLY.repeat(count)));
                shed.unanswered -= count;
            }
            let (has_unanswered, may_read) = (shed.unanswered > 0, !self.has_ended);
            tokio::select! {
                biased;
                () = outbox.room(), if has_unanswered => {}
                _ = self.read(), if may_read => {}
                () = sleep(QUIET) => {
                    if !has_unanswered && outbox.is_empty() {
                        return;
                    }
                }
            }
        }
    }

    /// If the connection sheds, replaces the input by the number of its commands.
    fn shed_input(&mut self) {
        let Some(shed) = &mut self.shed else {
            return;
        };
        shed.incomplete.extend_from_slice(&self.bytes.split());
        let (mut used, mut words) = (0, Vec::new());
        loop {
            match parse(&shed.incomplete[used..], MAX_COMMAND_BYTES, &mut words) {
                Ok(Some(length)) => used += length,
                Ok(None) => break,
                Err(_) => {
                    self.has_ended = true;
                    break;
                }
            }
            shed.unanswered += usize::from(!words.is_empty());
        }
        shed.incomplete.advance(used);
    }
}
