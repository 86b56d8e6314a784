//! TCP and UDP over IPv4 and IPv6.
//!
//! The segments between two machines travel in one [session](synod_adapter::Links::Sessions), which
//! delivers them in order. So there are no sequence numbers or retransmissions, and connections
//! end with their [session](sessions). Segments within a machine arrive at once.

pub mod address;
pub mod listing;
pub mod local;
pub mod netlink;
pub mod options;
pub mod sessions;
pub mod socket;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::{Index, IndexMut, Range};

use nix::errno::Errno::{
    EADDRINUSE, EADDRNOTAVAIL, ECONNREFUSED, EINVAL, ENETUNREACH, ENOTCONN, EPIPE,
};
use synod_adapter::Node;

pub(crate) use self::address::address_of;
use self::address::{Family, belongs_to};
use self::sessions::{HalfOpen, Session};
use self::socket::{Protocol, Socket, State};
use super::call::require;
use super::table::{Id, Table};

const EPHEMERAL_PORTS: Range<u16> = 32_768..61_000;
/// The most connections or datagrams that wait at a socket.
const QUEUE_MAX: usize = 4096;

pub(crate) type SocketId = Id<Socket>;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Datagram {
    pub bytes: Vec<u8>,
    pub hop_limit: u8,
    pub traffic_class: u8,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Segment {
    pub from: SocketAddr,
    pub to: SocketAddr,
    pub payload: Payload,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Payload {
    Syn,
    SynAck,
    Data(Vec<u8>),
    /// The receiver has read this many more bytes.
    Window(u32),
    Fin,
    Reset,
    Datagram(Datagram),
    /// No socket has taken a datagram.
    Unreachable,
}

/// The TCP and UDP sockets of one machine.
///
/// Invariants:
/// - Each socket in a backlog or in `half_open` is in `sockets`.
/// - `outgoing` has nothing for `node` itself. A local segment is received inside the call that sends it,
///   so a send can change its own socket: `connect` to a closed local port leaves it `Closed`.
/// - `last_port` is in [`EPHEMERAL_PORTS`].
#[derive(Clone)]
pub(crate) struct Network {
    pub node: Node,
    pub replicas: u8,
    /// The segments for other machines, oldest first.
    pub outgoing: Vec<(Node, Segment)>,
    /// Whether a socket has been bound, and so may need the other machines.
    pub is_used: bool,
    /// The monotonic time.
    pub now: u64,
    sockets: Table<Socket>,
    sessions: BTreeMap<Node, Session>,
    half_open: BTreeMap<SocketId, HalfOpen>,
    last_port: u16,
}

impl Network {
    pub fn new(node: Node, replicas: u8) -> Self {
        Self {
            node,
            replicas,
            outgoing: Vec::new(),
            is_used: false,
            now: 0,
            sockets: Table::default(),
            sessions: BTreeMap::new(),
            half_open: BTreeMap::new(),
            last_port: EPHEMERAL_PORTS.start,
        }
    }

    pub fn add(&mut self, socket: Socket) -> SocketId {
        self.sockets.add(socket)
    }

    /// Moves the first ephemeral port, so that a machine does not use the same ports in each boot.
    pub fn skip_ports(&mut self, count: u32) {
        self.last_port = EPHEMERAL_PORTS.start + (count as usize % EPHEMERAL_PORTS.len()) as u16;
    }

    /// Returns an address of each listening socket, in IPv4 if it has one.
    pub fn listeners(&self) -> impl Iterator<Item = SocketAddr> {
        self.sockets
            .values()
            .filter(|socket| socket.state == State::Listening)
            .map(|socket| {
                let loopback = SocketAddr::new(Family::V4.loopback(), socket.local.port());
                if socket.is_bound_to(loopback) {
                    loopback
                } else {
                    socket.local
                }
            })
    }

    pub fn listens_on(&self, port: u16) -> bool {
        self.listeners().any(|it| it.port() == port)
    }

    /// Returns whether a socket listens on `port`. Without one, any bound socket counts.
    pub fn serves(&self, port: Option<u16>) -> bool {
        port.map_or(self.is_used, |port| self.listens_on(port))
    }

    pub fn ports(&self) -> Vec<u16> {
        BTreeSet::from_iter(self.listeners().map(|address| address.port()))
            .into_iter()
            .collect()
    }

    fn machine_at(&self, address: IpAddr) -> Option<Node> {
        if address.is_loopback() || address.is_unspecified() {
            return Some(self.node);
        }
        (0..self.replicas)
            .map(Node)
            .find(|node| belongs_to(address, *node))
    }

    pub fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> nix::Result<()> {
        if self.machine_at(address.ip()) != Some(self.node) {
            return Err(EADDRNOTAVAIL);
        }
        if self[id].local.port() != 0 {
            return Err(EINVAL);
        }
        if address.port() == 0 {
            let mut ports = (self.last_port + 1..EPHEMERAL_PORTS.end).chain(EPHEMERAL_PORTS);
            let free =
                ports.find(|port| self.sockets.find(|it| it.local.port() == *port).is_none());
            self.last_port = free.ok_or(EADDRINUSE)?;
            address.set_port(self.last_port);
        }
        let unbound = std::mem::replace(&mut self[id].local, address);
        self.check_free(id)
            .inspect_err(|_| self[id].local = unbound)?;
        self[id].bound_to = address.ip();
        self.is_used = true;
        Ok(())
    }

    /// Checks that no other socket has the address. With `SO_REUSEADDR`, two sockets can bind one port,
    /// but only the first can listen, so `listen` checks again.
    fn check_free(&self, id: SocketId) -> nix::Result<()> {
        let socket = &self[id];
        let conflicts = |other: &Socket| {
            let both_have = |name| {
                [socket, other]
                    .iter()
                    .all(|it| it.options.has(libc::SOL_SOCKET, name))
            };
            let may_share = || {
                both_have(libc::SO_REUSEPORT)
                    || both_have(libc::SO_REUSEADDR) && other.state != State::Listening
            };
            let overlaps = other.is_bound_to(socket.local) || socket.is_bound_to(other.local);
            overlaps
                && other.protocol == socket.protocol
                && other.state != State::Closed
                && !may_share()
        };
        let is_taken = self
            .sockets
            .iter()
            .any(|(other, it)| *other != id && conflicts(it));
        if is_taken { Err(EADDRINUSE) } else { Ok(()) }
    }

    fn bind_if_unbound(&mut self, id: SocketId) -> nix::Result<()> {
        match self[id].local {
            local if local.port() == 0 => self.bind(id, local),
            _ => Ok(()),
        }
    }

    pub fn listen(&mut self, id: SocketId) -> nix::Result<()> {
        match self[id].state {
            State::Listening => return Ok(()),
            State::New => self.bind_if_unbound(id)?,
            _ => return Err(EINVAL),
        }
        self.check_free(id)?;
        self[id].state = State::Listening;
        Ok(())
    }

    /// Returns the source and the destination of the segments that a socket sends to `to`.
    fn route(&mut self, id: SocketId, mut to: SocketAddr) -> nix::Result<(SocketAddr, SocketAddr)> {
        let (machine, family) = (
            self.machine_at(to.ip()).ok_or(ENETUNREACH)?,
            Family::of(to.ip()),
        );
        require(to.is_ipv6() || !self[id].is_ipv6_only(), ENETUNREACH)?;
        self.bind_if_unbound(id)?;
        if to.ip().is_unspecified() {
            to.set_ip(family.loopback());
        }
        let mut from = self[id].local;
        if from.ip().is_unspecified() {
            from.set_ip(if to.ip().is_loopback() {
                family.loopback()
            } else {
                family.address_of(self.node)
            });
        }
        require(from.is_ipv4() == to.is_ipv4(), ENETUNREACH)?;
        require(machine == self.node || !from.ip().is_loopback(), EINVAL)?;
        Ok((from, to))
    }

    /// Starts a connection, which waits while the other machine is unreachable. For UDP, sets the peer.
    pub fn connect(&mut self, id: SocketId, to: SocketAddr) -> nix::Result<()> {
        let (from, to) = self.route(id, to)?;
        (self[id].local, self[id].remote) = (from, Some(to));
        if self[id].protocol == Protocol::Tcp {
            self[id].state = State::Connecting;
            self.send(id, Payload::Syn);
        }
        Ok(())
    }

    /// Sets the receive window of a new connection within this machine.
    pub fn set_window(&mut self, id: SocketId, bytes: usize) {
        let ends = (self[id].remote, Some(self[id].local));
        if let Some(peer) = self
            .sockets
            .find(|peer| peer.has_connection() && (Some(peer.local), peer.remote) == ends)
        {
            self[id].window = bytes;
            (self[peer].credit, self[peer].peer_window) = (bytes, bytes);
        }
    }

    /// Sends `bytes`, for which the stream must have [room](Socket::room).
    pub fn write(&mut self, id: SocketId, bytes: Vec<u8>) {
        if !bytes.is_empty() && self[id].has_connection() {
            let (length, credit) = (bytes.len(), &mut self[id].credit);
            assert!(
                length <= *credit,
                "{length} bytes exceed the credit {credit}"
            );
            *credit -= length;
            self.send(id, Payload::Data(bytes));
        }
    }

    /// Takes up to `limit` bytes of the stream, or none at its end.
    pub fn read(&mut self, id: SocketId, limit: usize) -> nix::Result<Vec<u8>> {
        let socket = &mut self[id];
        let bytes = socket.peek(limit)?;
        socket.bytes.drain(..bytes.len());
        socket.consumed += bytes.len();
        if socket.consumed >= socket.window / 4 && socket.has_connection() {
            let consumed = std::mem::take(&mut socket.consumed);
            self.send(id, Payload::Window(consumed as u32));
        }
        Ok(bytes)
    }

    pub fn send_datagram(
        &mut self,
        id: SocketId,
        to: SocketAddr,
        datagram: Datagram,
    ) -> nix::Result<()> {
        let (from, to) = self.route(id, to)?;
        self[id].error.take().map_or(Ok(()), Err)?;
        self[id].wakeups.writers += 1;
        require(!self[id].is_write_shut, EPIPE)?;
        self.transmit(from, to, Payload::Datagram(datagram));
        Ok(())
    }

    pub fn shut_down(&mut self, id: SocketId, how: i32) -> nix::Result<()> {
        let socket = &mut self[id];
        match (socket.state, socket.protocol) {
            (_, Protocol::Udp) => {
                socket.is_read_shut |= how != libc::SHUT_WR;
                socket.is_write_shut |= how != libc::SHUT_RD;
                socket.wakeups.all += 1;
                socket.remote.ok_or(ENOTCONN)?;
            }
            (State::Listening, _) if how == libc::SHUT_WR => {}
            (State::Listening | State::Connecting, _) => {
                socket.state = State::New;
                socket.wakeups.all += 1;
                self.reset_backlog(id);
            }
            (State::Connected, _) => {
                socket.is_read_shut |= how != libc::SHUT_WR;
                if how != libc::SHUT_RD && !std::mem::replace(&mut socket.is_write_shut, true) {
                    self.send(id, Payload::Fin);
                }
                self[id].on_shutdown();
            }
            (State::New | State::Closed, _) => {
                socket.wakeups.all += 1;
                return Err(ENOTCONN);
            }
        }
        Ok(())
    }

    pub fn close(&mut self, id: SocketId) {
        self.reset_backlog(id);
        let socket = &self[id];
        match socket.state {
            // As on Linux, a server that closes without reading a request resets the connection.
            State::Connected if socket.options.aborts() || !socket.bytes.is_empty() => {
                self.send(id, Payload::Reset)
            }
            State::Connected if !socket.is_write_shut => self.send(id, Payload::Fin),
            _ => {}
        }
        self.remove(id);
    }

    fn remove(&mut self, id: SocketId) {
        let removed = self.sockets.remove(&id);
        assert!(removed.is_some(), "socket {id:?} was closed twice");
        self.half_open.remove(&id);
    }

    fn reset_backlog(&mut self, listener: SocketId) {
        for id in std::mem::take(&mut self[listener].backlog) {
            self.send(id, Payload::Reset);
            self.remove(id);
        }
    }

    fn send(&mut self, id: SocketId, payload: Payload) {
        let is_retransmitted = !matches!(payload, Payload::Window(_));
        if let Some(connection) = self.half_open.get_mut(&id) {
            connection.unacknowledged_since = connection
                .unacknowledged_since
                .or(is_retransmitted.then_some(self.now));
        } else if let Some(to) = self[id].remote
            && let Some(position) = self.transmit(self[id].local, to, payload)
            && is_retransmitted
        {
            self[id].last_sent = position;
        }
    }

    /// Returns the segment's position in its session, if it has left the machine.
    fn transmit(&mut self, from: SocketAddr, to: SocketAddr, payload: Payload) -> Option<u64> {
        let (node, segment) = (self.machine_at(to.ip())?, Segment { from, to, payload });
        if node == self.node {
            self.receive(segment);
            return None;
        }
        let session = self
            .sessions
            .get_mut(&node)
            .filter(|session| session.is_open)?;
        self.outgoing.push((node, segment));
        session.sent += 1;
        Some(session.sent)
    }

    pub fn receive(&mut self, Segment { from, to, payload }: Segment) {
        let is_udp = matches!(payload, Payload::Datagram(_) | Payload::Unreachable);
        let receiver = self.sockets.find(|socket| match socket.protocol {
            Protocol::Udp => {
                is_udp
                    && socket.is_bound_to(to)
                    && socket.remote.is_none_or(|remote| remote == from)
            }
            Protocol::Tcp => {
                !is_udp
                    && socket.has_connection()
                    && (socket.local, socket.remote) == (to, Some(from))
            }
        });
        let Some(id) = receiver else {
            if payload == Payload::Syn
                && let Some(id) = self.admit(from, to)
            {
                return self.send(id, Payload::SynAck);
            }
            let answer = match payload {
                Payload::Syn | Payload::SynAck | Payload::Data(_) => Payload::Reset,
                Payload::Datagram(_) => Payload::Unreachable,
                _ => return,
            };
            self.transmit(to, from, answer);
            return;
        };
        let socket = &mut self.sockets[id];
        socket.heard_at = self.now;
        match payload {
            // The peer has closed an earlier connection, and reuses its port.
            Payload::Syn => {
                socket.on_reset();
                self.half_open.remove(&id);
                self.receive(Segment { from, to, payload });
            }
            Payload::SynAck => {
                socket.state = State::Connected;
                socket.wakeups.all += 1;
            }
            Payload::Data(_) if socket.is_read_shut && socket.is_write_shut => {
                socket.on_reset();
                self.send(id, Payload::Reset);
            }
            Payload::Data(bytes) => {
                socket.bytes.extend(bytes);
                socket.wakeups.readers += 1;
            }
            Payload::Window(bytes) => {
                socket.wakeups.writers += u64::from(socket.sendable() == 0);
                socket.credit += bytes as usize;
            }
            Payload::Fin => {
                (socket.peer_has_finished, socket.is_read_shut) = (true, true);
                socket.on_shutdown();
            }
            Payload::Reset => socket.on_reset(),
            Payload::Datagram(datagram) if socket.datagrams.len() < QUEUE_MAX => {
                socket.datagrams.push_back((from, to, datagram));
                socket.wakeups.readers += 1;
            }
            Payload::Unreachable if socket.remote.is_some() => {
                socket.error = Some(ECONNREFUSED);
                socket.wakeups.all += 1;
            }
            Payload::Datagram(_) | Payload::Unreachable => {}
        }
    }

    /// Queues a new connection at its listener, if there is one.
    fn admit(&mut self, remote: SocketAddr, local: SocketAddr) -> Option<SocketId> {
        let takes = |socket: &Socket| {
            socket.state == State::Listening
                && socket.is_bound_to(local)
                && socket.backlog.len() < QUEUE_MAX
        };
        let listener = self.sockets.find(takes)?;
        let options = self[listener].options.clone();
        let id = self.add(Socket {
            state: State::Connected,
            local,
            remote: Some(remote),
            options,
            heard_at: self.now,
            ..Socket::new(self[listener].family, Protocol::Tcp)
        });
        self[listener].backlog.push_back(id);
        self[listener].wakeups.readers += 1;
        Some(id)
    }
}

impl Index<SocketId> for Network {
    type Output = Socket;

    fn index(&self, id: SocketId) -> &Socket {
        &self.sockets[id]
    }
}

impl IndexMut<SocketId> for Network {
    fn index_mut(&mut self, id: SocketId) -> &mut Socket {
        &mut self.sockets[id]
    }
}
