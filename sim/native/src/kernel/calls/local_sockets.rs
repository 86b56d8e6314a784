//! The names and the messages of Unix and netlink sockets.

use libc::SOL_SOCKET;
use nix::errno::Errno::{
    EADDRINUSE, ECONNREFUSED, EINVAL, EISCONN, EMSGSIZE, ENOENT, ENOTCONN, EOPNOTSUPP, EPERM,
};

use super::messages::{Arrival, ControlMessage, Envelope};
use super::transfers::Source;
use crate::kernel::arguments::Fd;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::descriptors::OpenFileId;
use crate::kernel::fs::inode::{Inode, Kind};
use crate::kernel::fs::lookup::{self, Intent};
use crate::kernel::fs::names;
use crate::kernel::memory::Record;
use crate::kernel::net::local::{LocalSocketId, Message};
use crate::kernel::net::netlink;
use crate::kernel::platform::USER;
use crate::kernel::tasks::ProcessId;
use crate::kernel::{Kernel, text};

const UNIX: &[u8] = &(libc::AF_UNIX as u16).to_le_bytes();
/// `SCM_MAX_FD`.
const FILES_MAX: usize = 253;

/// Returns `name`, or what stands for it while a socket is not bound.
pub(super) fn shown(family: i32, name: &[u8]) -> Vec<u8> {
    match (name, family) {
        ([], libc::AF_UNIX) => UNIX.to_vec(),
        ([], _) => netlink::name_of(0),
        _ => name.to_vec(),
    }
}

/// Returns the path in a `sockaddr_un`, unless the name is abstract or empty.
fn path_in(name: &[u8]) -> nix::Result<Option<&[u8]>> {
    require(name.len() <= size_of::<libc::sockaddr_un>(), EINVAL)?;
    Ok(name
        .strip_prefix(UNIX)
        .ok_or(EINVAL)?
        .split(|byte| *byte == 0)
        .next()
        .filter(|path| !path.is_empty()))
}

fn bound_to(kernel: &Kernel, name: &[u8]) -> Option<LocalSocketId> {
    kernel
        .local_sockets
        .0
        .find(|socket| socket.name == name && !socket.is_accepted)
}

/// Returns the process id as a netlink port, or another number if that is taken.
fn netlink_name(kernel: &Kernel, call: &Call, id: LocalSocketId) -> Vec<u8> {
    Some(netlink::name_of(call.process.0))
        .filter(|name| bound_to(kernel, name).is_none())
        .unwrap_or_else(|| netlink::name_of(!id.0 as u32))
}

pub(super) fn bind(
    kernel: &mut Kernel,
    call: &mut Call,
    id: LocalSocketId,
    name: &[u8],
) -> Outcome<()> {
    require(kernel.local_sockets.0[id].name.is_empty(), EINVAL)?;
    kernel.local_sockets.0[id].name = if kernel.local_sockets.0[id].family == libc::AF_NETLINK {
        if name.get(4..8).ok_or(EINVAL)? == [0; 4] {
            netlink_name(kernel, call, id)
        } else {
            name.to_vec()
        }
    } else if let Some(path) = path_in(name)? {
        let place = lookup::resolve(kernel, call, Fd::CWD, &text::decode(path), Intent::Change)?;
        require(place.inode.is_none(), EADDRINUSE)?;
        kernel.local_sockets.0[id].inode = Some(names::create(
            kernel,
            call,
            &place,
            Inode::new(Kind::Socket, 0o777),
        )?);
        [UNIX, path, b"\0"].concat()
    } else if name == UNIX {
        [UNIX, format!("\0{:05x}", id.0).as_bytes()].concat()
    } else {
        require(bound_to(kernel, name).is_none(), EADDRINUSE)?;
        name.to_vec()
    };
    Ok(())
}

/// Returns the Unix socket that is bound to `name`.
pub(super) fn find(kernel: &mut Kernel, call: &Call, name: &[u8]) -> Outcome<LocalSocketId> {
    let Some(path) = path_in(name)? else {
        require(name != UNIX, EINVAL)?;
        return Ok(bound_to(kernel, name).ok_or(ECONNREFUSED)?);
    };
    let inode = lookup::resolve(kernel, call, Fd::CWD, &text::decode(path), Intent::Follow)?
        .inode
        .ok_or(ENOENT)?;
    kernel.fs.tree[inode].permits(libc::W_OK)?;
    Ok(kernel
        .local_sockets
        .0
        .find(|socket| socket.inode == Some(inode))
        .ok_or(ECONNREFUSED)?)
}

fn credentials_of(process: ProcessId) -> Vec<u8> {
    Record::new().ints(&[process.0, USER, USER]).to_vec()
}

fn files_in(kernel: &Kernel, call: &Call, envelope: &Envelope) -> nix::Result<Vec<OpenFileId>> {
    let mut files = Vec::new();
    for message in envelope
        .control
        .iter()
        .filter(|message| message.level == SOL_SOCKET)
    {
        match message.kind {
            libc::SCM_RIGHTS => {
                for number in message.data.as_chunks().0 {
                    files.push(kernel.file_of(call, Fd(i32::from_le_bytes(*number)))?);
                }
            }
            libc::SCM_CREDENTIALS => require(message.data == credentials_of(call.process), EPERM)?,
            _ => return Err(EINVAL),
        }
    }
    require(files.len() <= FILES_MAX, EINVAL).map(|()| files)
}

/// Sends a message or the next part of a stream, and returns its length.
pub(super) fn send(
    kernel: &mut Kernel,
    call: &Call,
    id: LocalSocketId,
    source: &Source,
    envelope: &Envelope,
) -> Outcome<usize> {
    let socket = &kernel.local_sockets.0[id];
    let (is_stream, from) = (socket.kind == libc::SOCK_STREAM, socket.name.clone());
    require(is_stream || source.length() <= socket.capacity(), EMSGSIZE)?;
    let target = match (&socket.peer, &envelope.name[..]) {
        _ if socket.family == libc::AF_NETLINK => {
            return ask_kernel(kernel, call, id, &source.next(call, usize::MAX)?);
        }
        (peer, [_, ..]) if is_stream => {
            return Err(if peer.is_some() { EISCONN } else { EOPNOTSUPP }.into());
        }
        (_, name @ [_, ..]) if !socket.needs_connection() => find(kernel, call, name)?,
        (peer, _) => peer.as_ref().ok_or(ENOTCONN)?.socket,
    };
    let files = if call.transferred == 0 {
        files_in(kernel, call, envelope)?
    } else {
        Vec::new()
    };
    let room = kernel.local_sockets.room(id, target)?;
    // Like Linux, this may exceed the buffer by one message, so that a small write is not split.
    let bytes = source.next(
        call,
        if is_stream {
            room.max(libc::PIPE_BUF)
        } else {
            usize::MAX
        },
    )?;
    let length = bytes.len();
    if length > 0 || !is_stream {
        files
            .iter()
            .for_each(|file| kernel.files[*file].references += 1);
        kernel.local_sockets.0[target].push(Message {
            bytes,
            from,
            sender: call.process,
            files,
        });
    }
    Ok(length)
}

fn ask_kernel(
    kernel: &mut Kernel,
    call: &Call,
    id: LocalSocketId,
    request: &[u8],
) -> Outcome<usize> {
    if kernel.local_sockets.0[id].name.is_empty() {
        kernel.local_sockets.0[id].name = netlink_name(kernel, call, id);
    }
    kernel.local_sockets.room(id, id)?;
    let Some(bytes) = netlink::answer(kernel, &kernel.local_sockets.0[id], request) else {
        return kernel.refuse(
            call,
            "a netlink request other than a dump of links, addresses, routes, or TCP or UDP sockets",
            EOPNOTSUPP,
        );
    };
    kernel.local_sockets.0[id].push(Message {
        bytes,
        from: netlink::name_of(0),
        sender: ProcessId(0),
        files: Vec::new(),
    });
    Ok(request.len())
}

pub(super) fn receive(
    kernel: &mut Kernel,
    id: LocalSocketId,
    limit: usize,
    peeks: bool,
) -> nix::Result<Arrival> {
    let Some(Message {
        bytes,
        from,
        sender,
        files,
    }) = kernel.local_sockets.peek(id, limit)?
    else {
        return Ok(Arrival::default());
    };
    if peeks {
        files
            .iter()
            .for_each(|file| kernel.files[*file].references += 1);
    } else {
        kernel.local_sockets.consume(id, bytes.len());
    }
    let socket = &kernel.local_sockets.0[id];
    let credentials = socket
        .options
        .has(SOL_SOCKET, libc::SO_PASSCRED)
        .then(|| ControlMessage {
            level: SOL_SOCKET,
            kind: libc::SCM_CREDENTIALS,
            data: credentials_of(sender),
        });
    Ok(Arrival {
        can_continue: socket.kind == libc::SOCK_STREAM && files.is_empty(),
        bytes,
        from,
        control: Vec::from_iter(credentials),
        files,
    })
}
