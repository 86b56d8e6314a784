//! Calls that configure and describe sockets and network interfaces.

use std::net::{Ipv4Addr, SocketAddr};

use libc::SOL_SOCKET;
use nix::errno::Errno::{ENODEV, ENOPROTOOPT, ENOTTY, EOPNOTSUPP};

use super::sockets::{Endpoint, SizedBuffer};
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::gaps::Gap;
use crate::kernel::memory::Record;
use crate::kernel::net::address::Family;
use crate::kernel::net::netlink::{Interface, interfaces};
use crate::kernel::net::options::Options;
use crate::kernel::net::socket::{Protocol, State};
use crate::kernel::platform::USER;

const OPTION_MAX: u32 = 256;
const TCP_INFO_BYTES: u64 = 232;

/// Returns the family, the type and the protocol of a socket that has options at `level`.
fn identify(kernel: &Kernel, endpoint: Endpoint, level: i32) -> nix::Result<[i32; 3]> {
    match endpoint {
        Endpoint::Local(id) => {
            let socket = &kernel.local_sockets.0[id];
            require(
                level == SOL_SOCKET || socket.family == libc::AF_NETLINK,
                EOPNOTSUPP,
            )?;
            Ok([socket.family, socket.kind, socket.protocol])
        }
        Endpoint::Internet(id) => {
            let socket = &kernel.net[id];
            let (kind, protocol) = match socket.protocol {
                Protocol::Tcp => (libc::SOCK_STREAM, libc::IPPROTO_TCP),
                Protocol::Udp => (libc::SOCK_DGRAM, libc::IPPROTO_UDP),
            };
            require(
                [SOL_SOCKET, libc::IPPROTO_IP, protocol].contains(&level)
                    || (level, socket.family) == (libc::IPPROTO_IPV6, Family::V6),
                ENOPROTOOPT,
            )?;
            Ok([socket.family as i32, kind, protocol])
        }
    }
}

fn note_ignored(kernel: &mut Kernel, call: &Call, (level, name): (i32, i32)) {
    kernel.note_gap(
        call,
        Gap::Ignored(format!("the socket option {name} at level {level}")),
    );
}

pub(super) fn getsockopt(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    (level, name): (i32, i32),
    [buffer, length]: SizedBuffer,
) -> Outcome {
    let endpoint = Endpoint::of(kernel, call, fd)?;
    let [family, kind, protocol] = identify(kernel, endpoint, level)?;
    let (error, listens, peer) = match endpoint {
        Endpoint::Internet(id) => {
            let socket = &mut kernel.net[id];
            (&mut socket.error, socket.state == State::Listening, None)
        }
        Endpoint::Local(id) => {
            let socket = &mut kernel.local_sockets.0[id];
            (
                &mut socket.error,
                socket.backlog.is_some(),
                socket.peer.as_ref(),
            )
        }
    };
    let int = |value: i32| value.to_le_bytes().to_vec();
    let mut value = match (level, name, endpoint) {
        (SOL_SOCKET, libc::SO_ERROR, _) => int(error.take().map_or(0, |error| error as i32)),
        (SOL_SOCKET, libc::SO_DOMAIN, _) => int(family),
        (SOL_SOCKET, libc::SO_TYPE, _) => int(kind),
        (SOL_SOCKET, libc::SO_PROTOCOL, _) => int(protocol),
        (SOL_SOCKET, libc::SO_ACCEPTCONN, _) => int(listens.into()),
        (SOL_SOCKET, libc::SO_PEERCRED, _) => Record::new()
            .ints(&peer.map_or([0, u32::MAX, u32::MAX], |peer| [peer.process.0, USER, USER]))
            .to_vec(),
        (libc::IPPROTO_TCP, libc::TCP_INFO, Endpoint::Internet(id)) => Record::new()
            .bytes(&[kernel.net[id].linux_state()])
            .pad_to(TCP_INFO_BYTES)
            .to_vec(),
        _ => endpoint
            .options(kernel)
            .get(level, name)
            .unwrap_or_else(|| {
                note_ignored(kernel, call, (level, name));
                vec![0; OPTION_MAX as usize]
            }),
    };
    value.truncate(call.memory.int(length)? as usize);
    call.output(buffer, &value)?;
    call.output(length, &int(value.len() as i32))
}

pub(super) fn setsockopt(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    (level, name): (i32, i32),
    value: Address,
    length: u32,
) -> Outcome {
    let endpoint = Endpoint::of(kernel, call, fd)?;
    identify(kernel, endpoint, level)?;
    endpoint.options(kernel).set(
        level,
        name,
        &call.memory.bytes(value, length.min(OPTION_MAX).into())?,
    )?;
    if !Options::is_known(level, name) {
        note_ignored(kernel, call, (level, name));
    }
    Ok(0)
}

/// Answers a request of netdevice(7).
pub(super) fn describe_interface(
    kernel: &mut Kernel,
    call: &Call,
    request: u32,
    argument: Address,
) -> Outcome {
    const REQUEST_BYTES: usize = size_of::<libc::ifreq>();
    let all = interfaces(kernel.net.node);
    let name = |interface: &Interface| Record::new().bytes(interface.name.as_bytes()).pad_to(16);
    let address = |address: Ipv4Addr| Family::V4.encode(SocketAddr::from((address, 0)));
    let named = call.memory.string(argument).and_then(|name| {
        all.iter()
            .find(|interface| interface.name == name)
            .ok_or(ENODEV)
    });
    let value = match request.into() {
        libc::SIOCGIFCONF => {
            let [size, buffer] = call.memory.words(argument)?;
            let fitting = all.iter().take(if buffer == 0 {
                all.len()
            } else {
                size as u32 as usize / REQUEST_BYTES
            });
            let list = fitting.fold(Record::new(), |list, interface| {
                list.bytes(&name(interface))
                    .bytes(&address(interface.ipv4.0))
                    .align(REQUEST_BYTES as u64)
            });
            call.optional_output(Address(buffer), &list)?;
            return call.output(argument, &(list.len() as u32).to_le_bytes());
        }
        libc::SIOCGIFNAME => {
            let index = call.memory.int(argument + 16)?;
            return call.output(
                argument,
                &name(
                    all.iter()
                        .find(|interface| interface.index == index)
                        .ok_or(ENODEV)?,
                ),
            );
        }
        libc::SIOCGIFINDEX => named?.index.to_le_bytes().into(),
        libc::SIOCGIFFLAGS => (named?.flags as u16).to_le_bytes().into(),
        libc::SIOCGIFMTU => named?.mtu.to_le_bytes().into(),
        libc::SIOCGIFADDR => address(named?.ipv4.0),
        libc::SIOCGIFNETMASK => address(named?.netmask()),
        libc::SIOCGIFBRDADDR => address(named?.ipv4.0 | !named?.netmask()),
        libc::SIOCGIFHWADDR => Record::new()
            .shorts(&[named?.hardware.0])
            .bytes(&named?.hardware.1)
            .to_vec(),
        _ => return kernel.refuse(call, format!("request {request:#x} of `ioctl`"), ENOTTY),
    };
    call.output(argument + 16, &value)
}
