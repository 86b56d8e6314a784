//! Sockets within one machine: those of unix(7), and netlink's, whose peer is the kernel.

use std::collections::VecDeque;

use nix::errno::Errno::{
    self, EAGAIN, ECONNREFUSED, ECONNRESET, EINVAL, EISCONN, ENOTCONN, EPERM, EPIPE, EPROTOTYPE,
};

use super::QUEUE_MAX;
use super::options::Options;
use crate::kernel::call::require;
use crate::kernel::descriptors::OpenFileId;
use crate::kernel::fs::inode::InodeId;
use crate::kernel::readiness::{ERROR, HANG_UP, READ_HANG_UP, READABLE, WRITABLE, Wakeups, when};
use crate::kernel::table::{Id, Table};
use crate::kernel::tasks::ProcessId;

pub(crate) type LocalSocketId = Id<LocalSocket>;

/// The part of the buffer that a message takes besides its data.
const MESSAGE_OVERHEAD: usize = 576;

#[derive(Clone)]
pub(crate) struct Message {
    pub bytes: Vec<u8>,
    /// The sender's `sockaddr`, which is empty if it is not bound.
    pub from: Vec<u8>,
    pub sender: ProcessId,
    /// The message holds a reference to each.
    pub files: Vec<OpenFileId>,
}

/// The other end of a connection, which may have been closed since.
#[derive(Clone)]
pub(crate) struct Peer {
    pub socket: LocalSocketId,
    pub name: Vec<u8>,
    pub process: ProcessId,
}

#[derive(Clone)]
pub(crate) struct LocalSocket {
    pub family: i32,
    /// A `SOCK_` constant.
    pub kind: i32,
    /// A `NETLINK_` constant, or 0.
    pub protocol: i32,
    /// The `sockaddr`, which is empty until the socket is bound.
    pub name: Vec<u8>,
    /// The file that `bind` has created.
    pub inode: Option<InodeId>,
    /// Whether the name is that of a listener.
    pub is_accepted: bool,
    pub owner: ProcessId,
    pub peer: Option<Peer>,
    /// The connections that wait for `accept`, if the socket listens.
    pub backlog: Option<VecDeque<LocalSocketId>>,
    pub messages: VecDeque<Message>,
    is_read_shut: bool,
    is_write_shut: bool,
    pub error: Option<Errno>,
    pub options: Options,
    pub wakeups: Wakeups,
}

impl LocalSocket {
    pub fn new(family: i32, kind: i32, owner: ProcessId) -> Self {
        Self {
            family,
            kind,
            protocol: 0,
            name: Vec::new(),
            inode: None,
            is_accepted: false,
            owner,
            peer: None,
            backlog: None,
            messages: VecDeque::new(),
            is_read_shut: false,
            is_write_shut: false,
            error: None,
            options: Options::default(),
            wakeups: Wakeups::default(),
        }
    }

    pub const fn needs_connection(&self) -> bool {
        matches!(self.kind, libc::SOCK_STREAM | libc::SOCK_SEQPACKET)
    }

    pub fn capacity(&self) -> usize {
        self.options.int(libc::SOL_SOCKET, libc::SO_SNDBUF) as usize
    }

    /// Returns the bytes that `FIONREAD` reports.
    pub fn unread(&self) -> usize {
        let count = if self.needs_connection() {
            usize::MAX
        } else {
            1
        };
        self.messages
            .iter()
            .take(count)
            .map(|message| message.bytes.len())
            .sum()
    }

    pub fn push(&mut self, message: Message) {
        self.messages.push_back(message);
        self.wakeups.readers += 1;
    }

    const fn shut(&mut self, reading: bool, writing: bool) {
        self.is_read_shut |= reading;
        self.is_write_shut |= writing;
        self.wakeups.all += 1;
    }
}

#[derive(Clone, Default)]
pub(crate) struct LocalSockets(pub Table<LocalSocket>);

impl LocalSockets {
    pub fn set_peer(&mut self, id: LocalSocketId, socket: LocalSocketId) {
        self.0[id].peer = Some(Peer {
            socket,
            name: self.0[socket].name.clone(),
            process: self.0[socket].owner,
        });
    }

    pub fn connect(&mut self, id: LocalSocketId, mut target: LocalSocketId) -> nix::Result<()> {
        let (socket, listener) = (&self.0[id], &self.0[target]);
        require(socket.kind == listener.kind, EPROTOTYPE)?;
        if socket.needs_connection() {
            let backlog = listener
                .backlog
                .as_ref()
                .filter(|_| !listener.is_read_shut)
                .ok_or(ECONNREFUSED)?;
            require(backlog.len() < QUEUE_MAX, EAGAIN)?;
            require(socket.peer.is_none(), EISCONN)?;
            require(socket.backlog.is_none(), EINVAL)?;
            let accepted = LocalSocket {
                name: listener.name.clone(),
                is_accepted: true,
                options: listener.options.clone(),
                ..LocalSocket::new(libc::AF_UNIX, socket.kind, listener.owner)
            };
            let accepted = self.0.add(accepted);
            self.0[target]
                .backlog
                .get_or_insert_default()
                .push_back(accepted);
            self.0[target].wakeups.readers += 1;
            self.set_peer(accepted, id);
            target = accepted;
        }
        self.set_peer(id, target);
        Ok(())
    }

    pub fn accept(&mut self, id: LocalSocketId) -> nix::Result<LocalSocketId> {
        let listener = &mut self.0[id];
        listener
            .backlog
            .as_mut()
            .ok_or(EINVAL)?
            .pop_front()
            .ok_or(if listener.is_read_shut {
                EINVAL
            } else {
                EAGAIN
            })
    }

    /// Returns how many bytes `id` can send to `target` now.
    pub fn room(&self, id: LocalSocketId, target: LocalSocketId) -> nix::Result<usize> {
        let socket = &self.0[id];
        require(!socket.is_write_shut, EPIPE)?;
        let receiver = self.0.get(&target).ok_or(ECONNREFUSED)?;
        require(receiver.kind == socket.kind, EPROTOTYPE)?;
        require(
            receiver.peer.as_ref().is_none_or(|peer| peer.socket == id),
            EPERM,
        )?;
        require(!receiver.is_read_shut, EPIPE)?;
        let used: usize = receiver
            .messages
            .iter()
            .map(|message| message.bytes.len() + MESSAGE_OVERHEAD)
            .sum();
        Some(socket.capacity().saturating_sub(used))
            .filter(|room| *room > 0)
            .ok_or(EAGAIN)
    }

    /// Returns the next message, or `None` at the end. Of a stream, that is up to `limit` bytes.
    pub fn peek(&mut self, id: LocalSocketId, limit: usize) -> nix::Result<Option<Message>> {
        let socket = &mut self.0[id];
        let is_stream = socket.kind == libc::SOCK_STREAM;
        require(
            socket.peer.is_some() || !socket.needs_connection(),
            if is_stream { EINVAL } else { ENOTCONN },
        )?;
        let Some(first) = socket.messages.front() else {
            socket.error.take().map_or(Ok(()), Err)?;
            return require(socket.is_read_shut, EAGAIN).map(|()| None);
        };
        if !is_stream {
            return Ok(Some(first.clone()));
        }
        let mut joined = Message {
            bytes: Vec::new(),
            from: first.from.clone(),
            sender: first.sender,
            files: Vec::new(),
        };
        for message in &socket.messages {
            joined.bytes.extend_from_slice(
                &message.bytes[..message.bytes.len().min(limit - joined.bytes.len())],
            );
            joined.files.clone_from(&message.files);
            // A read ends with the first message that has descriptors.
            if joined.bytes.len() == limit || !joined.files.is_empty() {
                break;
            }
        }
        Ok(Some(joined))
    }

    /// Removes the `count` bytes that [`peek`](Self::peek) has returned. The caller takes over their files.
    pub fn consume(&mut self, id: LocalSocketId, mut count: usize) {
        let messages = &mut self.0[id].messages;
        while let Some(first) = messages.front_mut() {
            first.files.clear();
            count -= first.bytes.drain(..count.min(first.bytes.len())).len();
            if first.bytes.is_empty() {
                messages.pop_front();
            }
            if count == 0 {
                break;
            }
        }
        for sender in self
            .0
            .values_mut()
            .filter(|other| other.peer.as_ref().is_none_or(|peer| peer.socket == id))
        {
            sender.wakeups.writers += 1;
        }
    }

    fn other_end(&mut self, id: LocalSocketId) -> Option<&mut LocalSocket> {
        let peer = self.0[id].peer.as_ref()?.socket;
        self.0.get_mut(&peer).filter(|peer| peer.needs_connection())
    }

    pub fn shut_down(&mut self, id: LocalSocketId, how: i32) {
        let (reading, writing) = (how != libc::SHUT_WR, how != libc::SHUT_RD);
        self.0[id].shut(reading, writing);
        if let Some(peer) = self.other_end(id) {
            peer.shut(writing, reading);
        }
    }

    /// Closes a socket, and returns the files that were on their way to it.
    pub fn close(&mut self, id: LocalSocketId) -> Vec<OpenFileId> {
        self.shut_down(id, libc::SHUT_RDWR);
        let unread = std::mem::take(&mut self.0[id].messages);
        if let Some(peer) = self.other_end(id).filter(|_| !unread.is_empty()) {
            peer.error = Some(ECONNRESET);
        }
        let backlog = self
            .0
            .remove(&id)
            .and_then(|socket| socket.backlog)
            .into_iter()
            .flatten();
        unread
            .into_iter()
            .flat_map(|message| message.files)
            .chain(backlog.flat_map(|waiting| self.close(waiting)))
            .collect()
    }

    pub fn events(&self, id: LocalSocketId) -> u32 {
        let socket = &self.0[id];
        let shut = when(socket.is_read_shut, READABLE | READ_HANG_UP)
            | when(socket.is_read_shut && socket.is_write_shut, HANG_UP);
        shut | when(socket.error.is_some(), ERROR)
            | when(!socket.messages.is_empty(), READABLE)
            | match (&socket.backlog, &socket.peer) {
                (Some(backlog), _) => when(!backlog.is_empty(), READABLE),
                (_, Some(peer)) => when(self.room(id, peer.socket) != Err(EAGAIN), WRITABLE),
                _ => WRITABLE | when(socket.needs_connection(), HANG_UP),
            }
    }
}
