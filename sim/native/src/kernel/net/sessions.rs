//! What the start and the end of a session mean for the connections to that machine.
//!
//! A machine that loses power sends no reset, so its peers' connections stay half open. One ends when it
//! sends data or a keepalive probe to the restarted machine, or when those time out as tcp(7) describes.

use libc::{IPPROTO_TCP as TCP, SOL_SOCKET};
use nix::errno::Errno::ETIMEDOUT;
use synod_adapter::Node;
use synod_adapter::internal::Received;

use super::address::belongs_to;
use super::socket::{Socket, State};
use super::{Network, Payload, SocketId};
use crate::kernel::memory::{MILLISECOND, SECOND};

/// The time for which Linux retransmits, with the default `tcp_retries2`.
const RETRANSMISSION_TIME: u64 = 925 * SECOND;

/// The latest session with another machine.
#[derive(Clone, Copy, Default)]
pub(super) struct Session {
    number: u64,
    pub is_open: bool,
    pub sent: u64,
    received: u64,
    /// How many of the `sent` messages had arrived when the peer lost power.
    delivered: Option<u64>,
}

/// A connection whose other end is gone.
#[derive(Clone, Copy)]
pub(super) struct HalfOpen {
    peer: Node,
    /// The time from which the socket retransmits.
    pub unacknowledged_since: Option<u64>,
}

impl HalfOpen {
    /// Returns the time from which the socket sends segments, and that at which it gives up.
    fn probing(self, socket: &Socket) -> Option<(u64, u64)> {
        let option = |name| socket.options.int(TCP, name);
        let user_timeout =
            Some(option(libc::TCP_USER_TIMEOUT) * MILLISECOND).filter(|time| *time > 0);
        if let Some(since) = self.unacknowledged_since {
            return Some((since, since + user_timeout.unwrap_or(RETRANSMISSION_TIME)));
        }
        let (start, interval) = (
            socket.heard_at + option(libc::TCP_KEEPIDLE) * SECOND,
            option(libc::TCP_KEEPINTVL) * SECOND,
        );
        let end = user_timeout.map_or(start + option(libc::TCP_KEEPCNT) * interval, |time| {
            (socket.heard_at + time).max(start + interval)
        });
        socket
            .options
            .has(SOL_SOCKET, libc::SO_KEEPALIVE)
            .then_some((start, end))
    }
}

fn connections_to(net: &Network, peer: Node, state: State) -> Vec<SocketId> {
    net.sockets
        .ids(|socket| {
            socket.state == state && socket.remote.is_some_and(|to| belongs_to(to.ip(), peer))
        })
        .filter(|id| !net.half_open.contains_key(id))
        .collect()
}

pub(crate) fn on_opened(net: &mut Network, peer: Node, number: u64) {
    net.sessions.insert(
        peer,
        Session {
            number,
            is_open: true,
            ..Session::default()
        },
    );
    for id in connections_to(net, peer, State::Connecting) {
        net.send(id, Payload::Syn);
    }
}

pub(crate) fn on_message(net: &mut Network, peer: Node) {
    net.sessions.entry(peer).or_default().received += 1;
}

pub(crate) fn received_from(net: &Network, peer: Node) -> Option<Received> {
    let session = net.sessions.get(&peer).filter(|session| session.is_open)?;
    Some(Received {
        session: session.number,
        messages: session.received,
    })
}

pub(crate) fn on_power_loss(net: &mut Network, peer: Node, received: Received) {
    if let Some(session) = net
        .sessions
        .get_mut(&peer)
        .filter(|session| session.number == received.session)
    {
        session.delivered = Some(received.messages);
    }
}

pub(crate) fn on_closed(net: &mut Network, peer: Node) {
    let delivered = net
        .sessions
        .remove(&peer)
        .and_then(|session| session.delivered);
    for id in connections_to(net, peer, State::Connected) {
        let (socket, now) = (&mut net.sockets[id], net.now);
        let Some(delivered) = delivered else {
            socket.on_reset();
            continue;
        };
        // The peer has answered every keepalive probe so far.
        socket.heard_at =
            now - (now - socket.heard_at) % (socket.options.int(TCP, libc::TCP_KEEPIDLE) * SECOND);
        // If the peer got 7 segments of the session, a socket that sent the 8th retransmits, and one
        // whose last was the 5th stays silent. A closed window is probed like unacknowledged data.
        let unacknowledged_since =
            (socket.last_sent > delivered || socket.sendable() == 0).then_some(now);
        net.half_open.insert(
            id,
            HalfOpen {
                peer,
                unacknowledged_since,
            },
        );
    }
}

/// Returns each half-open connection that will end, with the time and whether the peer resets it.
fn endings(net: &Network) -> impl Iterator<Item = (SocketId, u64, bool)> {
    net.half_open.iter().filter_map(|(id, connection)| {
        let (start, end) = connection.probing(&net[*id])?;
        let is_reset = net
            .sessions
            .get(&connection.peer)
            .is_some_and(|session| session.is_open);
        Some((*id, if is_reset { start } else { end }, is_reset))
    })
}

pub(crate) fn next_timeout(net: &Network) -> Option<u64> {
    endings(net).map(|(_, time, _)| time).min()
}

/// Returns whether a connection has ended.
pub(crate) fn expire_timeouts(net: &mut Network, now: u64) -> bool {
    net.now = now;
    let due = Vec::from_iter(endings(net).filter(|(_, time, _)| *time <= now));
    for &(id, _, is_reset) in &due {
        net.half_open.remove(&id);
        net[id].on_reset();
        if !is_reset {
            net[id].error = Some(ETIMEDOUT);
        }
    }
    !due.is_empty()
}
