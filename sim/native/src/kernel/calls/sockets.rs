//! Calls that create, name, connect and shut down sockets.

use nix::errno::Errno::{
    self, EAFNOSUPPORT, EAGAIN, EALREADY, ECONNABORTED, EINPROGRESS, EINVAL, EISCONN, ENOTCONN,
    ENOTSOCK, EOPNOTSUPP, EPERM, EPROTONOSUPPORT, ESOCKTNOSUPPORT,
};

use super::descriptors::{OPEN_FLAGS, open_pair};
use super::local_sockets;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, require};
use crate::kernel::descriptors::Object;
use crate::kernel::net::SocketId;
use crate::kernel::net::address::Family;
use crate::kernel::net::local::{LocalSocket, LocalSocketId};
use crate::kernel::net::options::Options;
use crate::kernel::net::socket::{Protocol, Socket, State};

/// An optional buffer for a result, and the address of its length.
pub(super) type SizedBuffer = [Address; 2];

#[derive(Clone, Copy)]
pub(super) enum Endpoint {
    Internet(SocketId),
    Local(LocalSocketId),
}

impl Endpoint {
    pub fn of(kernel: &mut Kernel, call: &mut Call, fd: Fd) -> Outcome<Self> {
        let file = kernel.pin(call, fd)?;
        match kernel.files[file].object {
            Object::Socket(id) => Ok(Self::Internet(id)),
            Object::LocalSocket(id) => Ok(Self::Local(id)),
            _ => Err(ENOTSOCK.into()),
        }
    }

    pub fn options(self, kernel: &mut Kernel) -> &mut Options {
        match self {
            Self::Internet(id) => &mut kernel.net[id].options,
            Self::Local(id) => &mut kernel.local_sockets.0[id].options,
        }
    }

    /// Returns a wait in place of an `error` that means "not yet", unless the socket does not block or the
    /// time in its option `timeout` has passed.
    pub fn wait_or(
        self,
        kernel: &mut Kernel,
        call: &mut Call,
        timeout: i32,
        flags: i32,
        error: Errno,
    ) -> Stop {
        let blocks = flags & libc::MSG_DONTWAIT == 0
            && call
                .file
                .is_some_and(|file| !kernel.files[file].has(libc::O_NONBLOCK));
        if !blocks || !matches!(error, EAGAIN | EINPROGRESS | EALREADY) {
            return error.into();
        }
        call.wait(kernel.now(), self.options(kernel).timeout(timeout))
            .err()
            .unwrap_or(error.into())
    }

    fn open(self, kernel: &mut Kernel, call: &Call, flags: i32) -> Outcome {
        let object = match self {
            Self::Internet(id) => Object::Socket(id),
            Self::Local(id) => Object::LocalSocket(id),
        };
        kernel.open(call, object, flags & OPEN_FLAGS | libc::O_RDWR)
    }

    fn peer_name(self, kernel: &Kernel) -> Option<Vec<u8>> {
        match self {
            Self::Internet(id) => Some(kernel.net[id].family.encode(kernel.net[id].remote?)),
            Self::Local(id) => {
                let socket = &kernel.local_sockets.0[id];
                Some(local_sockets::shown(
                    socket.family,
                    &socket.peer.as_ref()?.name,
                ))
            }
        }
    }
}

/// Reads a `sockaddr`.
pub(super) fn read_name(call: &Call, address: Address, length: u32) -> nix::Result<Vec<u8>> {
    require(
        length as usize <= size_of::<libc::sockaddr_storage>(),
        EINVAL,
    )?;
    call.memory.bytes(address, length.into())
}

/// Writes as much of `name` as fits, and its whole length.
pub(super) fn write_name(call: &Call, [buffer, length]: SizedBuffer, name: &[u8]) -> Outcome {
    if buffer.is_null() {
        return Ok(0);
    }
    call.output(
        buffer,
        &name[..name.len().min(call.memory.int(length)? as usize)],
    )?;
    call.output(length, &(name.len() as u32).to_le_bytes())
}

fn add_unix(kernel: &mut Kernel, call: &Call, kind: i32) -> nix::Result<LocalSocketId> {
    require(
        matches!(
            kind,
            libc::SOCK_STREAM | libc::SOCK_DGRAM | libc::SOCK_SEQPACKET
        ),
        ESOCKTNOSUPPORT,
    )?;
    Ok(kernel
        .local_sockets
        .0
        .add(LocalSocket::new(libc::AF_UNIX, kind, call.process)))
}

pub(super) fn socket(
    kernel: &mut Kernel,
    call: &Call,
    family: i32,
    flags: i32,
    protocol: i32,
) -> Outcome {
    let (kind, version) = (
        flags & !OPEN_FLAGS,
        if family == libc::AF_INET {
            Family::V4
        } else {
            Family::V6
        },
    );
    let mut internet =
        |protocol: Protocol| Endpoint::Internet(kernel.net.add(Socket::new(version, protocol)));
    let endpoint = match (family, kind, protocol) {
        (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => {
            internet(Protocol::Tcp)
        }
        (libc::AF_INET | libc::AF_INET6, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => {
            internet(Protocol::Udp)
        }
        (libc::AF_INET | libc::AF_INET6, libc::SOCK_RAW, _) | (libc::AF_PACKET, ..) => {
            return Err(EPERM.into());
        }
        (libc::AF_UNIX, ..) => Endpoint::Local(add_unix(kernel, call, kind)?),
        (
            libc::AF_NETLINK,
            libc::SOCK_RAW | libc::SOCK_DGRAM,
            libc::NETLINK_ROUTE | libc::NETLINK_SOCK_DIAG,
        ) => {
            let mut socket = LocalSocket::new(family, kind, call.process);
            socket.protocol = protocol;
            Endpoint::Local(kernel.local_sockets.0.add(socket))
        }
        (libc::AF_INET | libc::AF_INET6 | libc::AF_NETLINK, ..) => {
            return kernel.refuse(
                call,
                format!("a socket of family {family} with protocol {protocol}"),
                EPROTONOSUPPORT,
            );
        }
        _ => return kernel.refuse(call, format!("a socket of family {family}"), EAFNOSUPPORT),
    };
    endpoint.open(kernel, call, flags)
}

pub(super) fn socketpair(
    kernel: &mut Kernel,
    call: &Call,
    family: i32,
    flags: i32,
    ends: Address,
) -> Outcome {
    require(family == libc::AF_UNIX, EOPNOTSUPP)?;
    let (one, other) = (
        add_unix(kernel, call, flags & !OPEN_FLAGS)?,
        add_unix(kernel, call, flags & !OPEN_FLAGS)?,
    );
    kernel.local_sockets.set_peer(one, other);
    kernel.local_sockets.set_peer(other, one);
    open_pair(
        kernel,
        call,
        [one, other].map(|id| (Object::LocalSocket(id), flags & OPEN_FLAGS | libc::O_RDWR)),
        ends,
    )
}

pub(super) fn bind(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    name: Address,
    length: u32,
) -> Outcome {
    match (
        Endpoint::of(kernel, call, fd)?,
        read_name(call, name, length)?,
    ) {
        (Endpoint::Internet(id), name) => {
            kernel.net.bind(id, kernel.net[id].family.decode(&name)?)?
        }
        (Endpoint::Local(id), name) => local_sockets::bind(kernel, call, id, &name)?,
    }
    Ok(0)
}

pub(super) fn listen(kernel: &mut Kernel, call: &mut Call, fd: Fd) -> Outcome {
    match Endpoint::of(kernel, call, fd)? {
        Endpoint::Internet(id) => {
            require(kernel.net[id].protocol == Protocol::Tcp, EOPNOTSUPP)?;
            kernel.net.listen(id)?;
        }
        Endpoint::Local(id) => {
            let socket = &mut kernel.local_sockets.0[id];
            require(socket.needs_connection(), EOPNOTSUPP)?;
            require(!socket.name.is_empty() && socket.peer.is_none(), EINVAL)?;
            socket.backlog.get_or_insert_default();
            socket.owner = call.process;
        }
    }
    Ok(0)
}

pub(super) fn connect(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    name: Address,
    length: u32,
) -> Outcome {
    let (endpoint, name) = (
        Endpoint::of(kernel, call, fd)?,
        read_name(call, name, length)?,
    );
    let result = match endpoint {
        Endpoint::Internet(id) => connect_internet(kernel, call, id, &name),
        // The only peer is the kernel.
        Endpoint::Local(id) if kernel.local_sockets.0[id].family == libc::AF_NETLINK => Ok(()),
        Endpoint::Local(id) => {
            let target = local_sockets::find(kernel, call, &name)?;
            kernel.local_sockets.0[id].owner = call.process;
            kernel.local_sockets.connect(id, target)
        }
    };
    result
        .map(|()| 0)
        .map_err(|error| endpoint.wait_or(kernel, call, libc::SO_SNDTIMEO, 0, error))
}

fn connect_internet(
    kernel: &mut Kernel,
    call: &Call,
    id: SocketId,
    name: &[u8],
) -> nix::Result<()> {
    let socket = &mut kernel.net[id];
    let address = socket.family.decode(name);
    match (socket.protocol, socket.state) {
        (Protocol::Udp, _) if name.starts_with(&(libc::AF_UNSPEC as u16).to_le_bytes()) => {
            socket.remote = None;
            socket.local.set_ip(socket.bound_to);
            Ok(())
        }
        (Protocol::Udp, _) => kernel.net.connect(id, address?),
        (_, State::New) => {
            kernel.net.connect(id, address?)?;
            kernel.net[id].owes_connect_result = true;
            Err(EINPROGRESS)
        }
        (_, State::Connecting) => Err(if call.is_retry { EINPROGRESS } else { EALREADY }),
        _ if !std::mem::take(&mut socket.owes_connect_result) => Err(EISCONN),
        (_, State::Closed) => {
            let old = std::mem::replace(socket, Socket::new(socket.family, Protocol::Tcp));
            (socket.options, socket.wakeups) = (old.options, old.wakeups);
            Err(old.error.unwrap_or(ECONNABORTED))
        }
        _ => Ok(()),
    }
}

pub(super) fn accept4(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    name: SizedBuffer,
    flags: i32,
) -> Outcome {
    let listener = Endpoint::of(kernel, call, fd)?;
    require(flags & !OPEN_FLAGS == 0, EINVAL)?;
    kernel.tasks[call.process].free_descriptor(Fd(0))?;
    let next = match listener {
        Endpoint::Internet(id) if kernel.net[id].protocol == Protocol::Udp => Err(EOPNOTSUPP),
        Endpoint::Internet(id) if kernel.net[id].state != State::Listening => Err(EINVAL),
        Endpoint::Internet(id) => kernel.net[id]
            .backlog
            .pop_front()
            .map(Endpoint::Internet)
            .ok_or(EAGAIN),
        Endpoint::Local(id) => kernel.local_sockets.accept(id).map(Endpoint::Local),
    };
    let accepted =
        next.map_err(|error| listener.wait_or(kernel, call, libc::SO_RCVTIMEO, 0, error))?;
    write_name(call, name, &accepted.peer_name(kernel).unwrap_or_default())?;
    accepted.open(kernel, call, flags)
}

pub(super) fn shutdown(kernel: &mut Kernel, call: &mut Call, fd: Fd, how: i32) -> Outcome {
    match Endpoint::of(kernel, call, fd)? {
        _ if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) => return Err(EINVAL.into()),
        Endpoint::Internet(id) => kernel.net.shut_down(id, how)?,
        Endpoint::Local(id) => kernel.local_sockets.shut_down(id, how),
    }
    Ok(0)
}

pub(super) fn getsockname(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffer: SizedBuffer,
) -> Outcome {
    let name = match Endpoint::of(kernel, call, fd)? {
        Endpoint::Internet(id) => kernel.net[id].family.encode(kernel.net[id].local),
        Endpoint::Local(id) => local_sockets::shown(
            kernel.local_sockets.0[id].family,
            &kernel.local_sockets.0[id].name,
        ),
    };
    write_name(call, buffer, &name)
}

pub(super) fn getpeername(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffer: SizedBuffer,
) -> Outcome {
    let endpoint = Endpoint::of(kernel, call, fd)?;
    if let Endpoint::Internet(id) = endpoint {
        require(
            kernel.net[id].protocol == Protocol::Udp || kernel.net[id].state == State::Connected,
            ENOTCONN,
        )?;
    }
    write_name(call, buffer, &endpoint.peer_name(kernel).ok_or(ENOTCONN)?)
}
