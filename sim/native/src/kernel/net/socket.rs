//! The state of one TCP or UDP socket.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};

use nix::errno::Errno::{self, EAGAIN, ECONNREFUSED, ECONNRESET, ENOTCONN, EPIPE};

use super::address::Family;
use super::options::Options;
use super::{Datagram, SocketId};
use crate::kernel::readiness::{ERROR, HANG_UP, READ_HANG_UP, READABLE, WRITABLE, Wakeups, when};

/// The most bytes that a socket has been sent, and has not read.
pub(crate) const WINDOW: usize = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    New,
    Listening,
    Connecting,
    Connected,
    /// The connection was refused or reset, or both sides have finished.
    Closed,
}

/// Invariants:
/// - A UDP socket stays `New`, and only a listening socket has a `backlog`.
/// - A socket that [has a connection](Self::has_connection) has a `remote`.
/// - No write exceeds `credit`, which the reader returns once it has read a quarter of its `window`.
///   After sending 1 MiB, a writer thus waits until its peer has read 256 KiB.
#[derive(Clone)]
pub(crate) struct Socket {
    pub family: Family,
    pub protocol: Protocol,
    pub state: State,
    /// The port is 0 until the socket is bound.
    pub local: SocketAddr,
    /// The address from `bind`. A connection makes `local` more specific.
    pub bound_to: IpAddr,
    pub remote: Option<SocketAddr>,
    /// Whether `connect` has yet to report the result of its attempt.
    pub owes_connect_result: bool,
    /// The connections that wait for `accept`.
    pub backlog: VecDeque<SocketId>,
    pub bytes: VecDeque<u8>,
    /// Each with its source and its destination.
    pub datagrams: VecDeque<(SocketAddr, SocketAddr, Datagram)>,
    /// The bytes that may be sent before the peer opens its window again.
    pub credit: usize,
    /// The `window` of the peer.
    pub peer_window: usize,
    /// The most unread bytes that the peer may send.
    pub window: usize,
    /// The bytes that were read since this socket last opened its window.
    pub consumed: usize,
    pub peer_has_finished: bool,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
    /// The error that the next call reports.
    pub error: Option<Errno>,
    pub options: Options,
    /// The position in its session of the last segment that needs an acknowledgement.
    pub last_sent: u64,
    /// The time of the last segment from the peer.
    pub heard_at: u64,
    pub wakeups: Wakeups,
}

impl Socket {
    pub fn new(family: Family, protocol: Protocol) -> Self {
        Self {
            family,
            protocol,
            state: State::New,
            local: SocketAddr::new(family.unspecified(), 0),
            bound_to: family.unspecified(),
            remote: None,
            owes_connect_result: false,
            backlog: VecDeque::new(),
            bytes: VecDeque::new(),
            datagrams: VecDeque::new(),
            credit: WINDOW,
            peer_window: WINDOW,
            window: WINDOW,
            consumed: 0,
            peer_has_finished: false,
            is_read_shut: false,
            is_write_shut: false,
            error: None,
            options: Options::default(),
            last_sent: 0,
            heard_at: 0,
            wakeups: Wakeups::default(),
        }
    }

    pub fn is_ipv6_only(&self) -> bool {
        self.options.has(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY)
    }

    /// Returns whether the socket is bound to `address`, or to its port on every interface.
    pub fn is_bound_to(&self, address: SocketAddr) -> bool {
        let has_family = || {
            self.local.is_ipv4() == address.is_ipv4() || address.is_ipv4() && !self.is_ipv6_only()
        };
        self.local == address
            || self.local.port() == address.port()
                && self.local.ip().is_unspecified()
                && has_family()
    }

    pub const fn has_connection(&self) -> bool {
        matches!(self.state, State::Connecting | State::Connected)
    }

    /// Returns the state as numbered in `<netinet/tcp.h>`.
    pub const fn linux_state(&self) -> u8 {
        match self.state {
            State::Connected if self.peer_has_finished => 8,
            State::Connected if self.is_write_shut => 5,
            State::Connected => 1,
            State::New if matches!(self.protocol, Protocol::Udp) && self.remote.is_some() => 1,
            State::Connecting => 2,
            State::New | State::Closed => 7,
            State::Listening => 10,
        }
    }

    pub fn events(&self) -> u32 {
        let error = when(self.error.is_some(), ERROR);
        match (self.protocol, self.state) {
            (Protocol::Udp, _) => {
                error | WRITABLE | when(!self.datagrams.is_empty() || self.is_read_shut, READABLE)
            }
            (_, State::New) => WRITABLE | HANG_UP,
            (_, State::Listening) => when(!self.backlog.is_empty(), READABLE),
            (_, State::Connecting) => 0,
            (_, State::Connected | State::Closed) => {
                error
                    | when(!self.bytes.is_empty(), READABLE)
                    | when(self.is_read_shut, READABLE | READ_HANG_UP)
                    | when(self.is_write_shut || self.sendable() > 0, WRITABLE)
                    | when(self.is_read_shut && self.is_write_shut, HANG_UP)
            }
        }
    }

    /// Returns up to `limit` bytes of the stream without consuming them, or none at its end.
    ///
    /// Data comes before an error: after `ab` and a reset, reads give `ab`, `ECONNRESET`, and then the end.
    pub fn peek(&mut self, limit: usize) -> nix::Result<Vec<u8>> {
        if !self.bytes.is_empty() || self.peer_has_finished {
            let count = limit.min(self.bytes.len());
            return Ok(self.bytes.make_contiguous()[..count].to_vec());
        }
        match self.error.take() {
            Some(error) => Err(error),
            None if self.is_read_shut => Ok(Vec::new()),
            None if self.has_connection() => Err(EAGAIN),
            None => Err(ENOTCONN),
        }
    }

    /// Returns the part of the credit that `SO_SNDBUF` allows. The peer's buffer then holds a quarter of its window.
    pub fn sendable(&self) -> usize {
        let limit = self
            .options
            .send_buffer()
            .map_or(usize::MAX, |bytes| bytes + self.peer_window / 4);
        self.credit
            .saturating_sub(self.peer_window.saturating_sub(limit))
    }

    /// Returns how many bytes the stream takes now.
    pub fn room(&mut self) -> nix::Result<usize> {
        match self.error.take() {
            Some(error) => Err(error),
            None if self.is_write_shut || !self.has_connection() => Err(EPIPE),
            None if self.state == State::Connecting || self.sendable() == 0 => Err(EAGAIN),
            None => Ok(self.sendable()),
        }
    }

    /// Returns whether the connection is open, has nothing to read, and has room for `length` bytes.
    pub fn takes_request(&mut self, length: usize) -> bool {
        self.state == State::Connected && self.peek(1) == Err(EAGAIN) && self.credit >= length
    }

    pub const fn on_reset(&mut self) {
        self.error = Some(match self.state {
            State::Connecting => ECONNREFUSED,
            _ if self.peer_has_finished => EPIPE,
            _ => ECONNRESET,
        });
        self.end();
    }

    pub const fn end(&mut self) {
        (self.state, self.is_read_shut, self.is_write_shut) = (State::Closed, true, true);
        self.wakeups.all += 1;
    }

    /// Wakes the waiters after one direction was shut down.
    pub fn on_shutdown(&mut self) {
        self.wakeups.all += 1;
        if self.peer_has_finished && self.is_write_shut {
            self.end();
        }
    }
}
