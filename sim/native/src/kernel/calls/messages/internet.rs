//! Sends and receives on TCP and UDP sockets.

use std::net::IpAddr;

use libc::{IPPROTO_IP as IP, IPPROTO_IPV6 as IPV6};
use nix::errno::Errno::{EAGAIN, EDESTADDRREQ, EINVAL, EMSGSIZE, ENETUNREACH, EOPNOTSUPP};

use super::{Arrival, ControlMessage, Envelope, Source};
use crate::kernel::Kernel;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::gaps::Gap;
use crate::kernel::memory::Record;
use crate::kernel::net::address::as_ipv6;
use crate::kernel::net::options::Options;
use crate::kernel::net::socket::Protocol;
use crate::kernel::net::{Datagram, SocketId};

/// One in this many writes to a TCP socket is split into two segments, so that reads can be partial.
const SPLIT_ONE_IN: usize = 32;

/// Sends a datagram or the next part of a stream, and returns its length.
pub(super) fn send(
    kernel: &mut Kernel,
    call: &Call,
    id: SocketId,
    source: &Source,
    envelope: &Envelope,
) -> Outcome<usize> {
    if kernel.net[id].protocol == Protocol::Udp {
        return send_datagram(kernel, call, id, source, envelope);
    }
    let mut bytes = source.next(call, kernel.net[id].room()?)?;
    let length = bytes.len();
    let rest = bytes.split_off(if kernel.draw(SPLIT_ONE_IN) == 0 {
        kernel.draw(length)
    } else {
        length
    });
    kernel.net.write(id, bytes);
    kernel.net.write(id, rest);
    Ok(length)
}

fn send_datagram(
    kernel: &mut Kernel,
    call: &Call,
    id: SocketId,
    source: &Source,
    envelope: &Envelope,
) -> Outcome<usize> {
    let socket = &kernel.net[id];
    let to = if envelope.name.is_empty() {
        socket.remote.ok_or(EDESTADDRREQ)?
    } else {
        socket.family.decode(&envelope.name)?
    };
    require(to.port() != 0, EINVAL)?;
    require(
        source.length() <= if to.is_ipv4() { 65_507 } else { 65_527 },
        EMSGSIZE,
    )?;
    if to.ip().is_multicast() || matches!(to.ip(), IpAddr::V4(ip) if ip.octets()[3] == 255) {
        return kernel.refuse(call, "a broadcast or multicast", ENETUNREACH);
    }
    if envelope.flags & libc::MSG_MORE != 0 {
        return kernel.refuse(call, "`MSG_MORE` for a datagram", EOPNOTSUPP);
    }
    let mut datagram = Datagram {
        bytes: source.next(call, usize::MAX)?,
        hop_limit: socket.options.int(IPV6, libc::IPV6_UNICAST_HOPS) as u8,
        traffic_class: socket.options.int(IPV6, libc::IPV6_TCLASS) as u8,
    };
    for ControlMessage { level, kind, data } in &envelope.control {
        let field = match (*level, *kind) {
            (IPV6, libc::IPV6_HOPLIMIT) => &mut datagram.hop_limit,
            (IPV6, libc::IPV6_TCLASS) => &mut datagram.traffic_class,
            _ => {
                kernel.note_gap(
                    call,
                    Gap::Ignored(format!("the control message {kind} at level {level}")),
                );
                continue;
            }
        };
        match data[..].try_into().map(i32::from_le_bytes) {
            Ok(-1) => {}
            Ok(value @ 0..=255) => *field = value as u8,
            _ => return Err(EINVAL.into()),
        }
    }
    kernel.net.send_datagram(id, to, datagram)?;
    Ok(source.length())
}

pub(super) fn receive(
    kernel: &mut Kernel,
    id: SocketId,
    limit: usize,
    peeks: bool,
) -> nix::Result<Arrival> {
    let socket = &mut kernel.net[id];
    if socket.protocol == Protocol::Tcp {
        let bytes = if peeks {
            socket.peek(limit)?
        } else {
            kernel.net.read(id, limit)?
        };
        return Ok(Arrival {
            can_continue: !bytes.is_empty(),
            bytes,
            ..Arrival::default()
        });
    }
    socket.error.take().map_or(Ok(()), Err)?;
    let next = if peeks {
        socket.datagrams.front().cloned()
    } else {
        socket.datagrams.pop_front()
    };
    let Some((from, to, datagram)) = next else {
        return require(socket.is_read_shut, EAGAIN).map(|()| Arrival::default());
    };
    Ok(Arrival {
        from: socket.family.encode(from),
        control: control_of(&socket.options, to.ip(), &datagram),
        bytes: datagram.bytes,
        ..Arrival::default()
    })
}

/// Returns the control messages that `options` ask for.
fn control_of(options: &Options, to: IpAddr, datagram: &Datagram) -> Vec<ControlMessage> {
    let (mut messages, interface) = (Vec::new(), if to.is_loopback() { 1 } else { 2 });
    let mut offer = |level: i32, option: i32, kind: i32, data: Record| {
        messages.extend(options.has(level, option).then(|| ControlMessage {
            level,
            kind,
            data: data.to_vec(),
        }));
    };
    offer(
        IPV6,
        libc::IPV6_RECVPKTINFO,
        libc::IPV6_PKTINFO,
        Record::new()
            .bytes(&as_ipv6(to).octets())
            .ints(&[interface]),
    );
    if let IpAddr::V4(to) = to {
        offer(
            IP,
            libc::IP_PKTINFO,
            libc::IP_PKTINFO,
            Record::new()
                .ints(&[interface])
                .bytes(&to.octets().repeat(2)),
        );
    } else {
        offer(
            IPV6,
            libc::IPV6_RECVHOPLIMIT,
            libc::IPV6_HOPLIMIT,
            Record::new().ints(&[datagram.hop_limit.into()]),
        );
        offer(
            IPV6,
            libc::IPV6_RECVTCLASS,
            libc::IPV6_TCLASS,
            Record::new().ints(&[datagram.traffic_class.into()]),
        );
    }
    messages
}
