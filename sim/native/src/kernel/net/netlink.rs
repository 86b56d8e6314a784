//! The network interfaces of a machine, and the dumps of rtnetlink(7) and sock_diag(7).

use std::net::{Ipv4Addr, Ipv6Addr};

use synod_adapter::Node;

use super::address::{address_of, ipv6_address_of};
use super::listing;
use super::local::LocalSocket;
use crate::kernel::Kernel;
use crate::kernel::memory::Record;

const SOCK_DIAG_BY_FAMILY: u16 = 20;

pub(crate) struct Interface {
    pub index: u32,
    pub name: &'static str,
    pub flags: i32,
    pub mtu: u32,
    /// An `ARPHRD_` constant, and the address.
    pub hardware: (u16, [u8; 6]),
    /// With the length of the prefix.
    pub ipv4: (Ipv4Addr, u8),
    pub ipv6: (Ipv6Addr, u8),
}

impl Interface {
    pub const fn netmask(&self) -> Ipv4Addr {
        Ipv4Addr::from_bits(u32::MAX << (32 - self.ipv4.1))
    }
}

pub(crate) const fn interfaces(node: Node) -> [Interface; 2] {
    let up = libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP;
    [
        Interface {
            index: 1,
            name: "lo",
            flags: up | libc::IFF_LOOPBACK,
            mtu: 65_536,
            hardware: (libc::ARPHRD_LOOPBACK, [0; 6]),
            ipv4: (Ipv4Addr::LOCALHOST, 8),
            ipv6: (Ipv6Addr::LOCALHOST, 128),
        },
        Interface {
            index: 2,
            name: "eth0",
            flags: up | libc::IFF_BROADCAST,
            mtu: 1500,
            hardware: (libc::ARPHRD_ETHER, [2, 0, 0, 0, 0, node.0 + 1]),
            ipv4: (address_of(node), 24),
            ipv6: (ipv6_address_of(node), 64),
        },
    ]
}

/// Returns the `sockaddr_nl` with this port.
pub(crate) fn name_of(port: u32) -> Vec<u8> {
    Record::new()
        .ints(&[libc::AF_NETLINK as u32, port, 0])
        .to_vec()
}

fn with_attributes(head: Record, attributes: &[(u16, &[u8])]) -> Record {
    attributes.iter().fold(head, |record, (kind, value)| {
        record
            .shorts(&[4 + value.len() as u16, *kind])
            .bytes(value)
            .align(4)
    })
}

fn link(interface: &Interface) -> Record {
    let head = Record::new().shorts(&[0, interface.hardware.0]).ints(&[
        interface.index,
        interface.flags as u32,
        0,
    ]);
    let name = format!("{}\0", interface.name);
    with_attributes(
        head,
        &[
            (libc::IFLA_IFNAME, name.as_bytes()),
            (libc::IFLA_MTU, &interface.mtu.to_le_bytes()),
            (libc::IFLA_TXQLEN, &1000_u32.to_le_bytes()),
            (libc::IFLA_ADDRESS, &interface.hardware.1),
        ],
    )
}

fn addresses(interface: &Interface) -> [Record; 2] {
    let scope = if interface.ipv4.0.is_loopback() {
        libc::RT_SCOPE_HOST
    } else {
        libc::RT_SCOPE_UNIVERSE
    };
    let head = |family: i32, prefix: u8| {
        Record::new()
            .bytes(&[family as u8, prefix, libc::IFA_F_PERMANENT as u8, scope])
            .ints(&[interface.index])
    };
    let (v4, name) = (interface.ipv4.0.octets(), format!("{}\0", interface.name));
    [
        with_attributes(
            head(libc::AF_INET, interface.ipv4.1),
            &[
                (libc::IFA_ADDRESS, &v4),
                (libc::IFA_LOCAL, &v4),
                (libc::IFA_LABEL, name.as_bytes()),
            ],
        ),
        with_attributes(
            head(libc::AF_INET6, interface.ipv6.1),
            &[(libc::IFA_ADDRESS, &interface.ipv6.0.octets())],
        ),
    ]
}

fn route(interface: &Interface) -> Record {
    let (address, prefix) = interface.ipv4;
    let head = Record::new()
        .bytes(&[
            libc::AF_INET as u8,
            prefix,
            0,
            0,
            libc::RT_TABLE_MAIN,
            libc::RTPROT_KERNEL,
            libc::RT_SCOPE_LINK,
            libc::RTN_UNICAST,
        ])
        .ints(&[0]);
    with_attributes(
        head,
        &[
            (libc::RTA_DST, &(address & interface.netmask()).octets()),
            (libc::RTA_PREFSRC, &address.octets()),
            (libc::RTA_OIF, &interface.index.to_le_bytes()),
        ],
    )
}

/// Returns the datagram that answers `request` from `socket`, if it asks for a supported dump.
pub(crate) fn answer(kernel: &Kernel, socket: &LocalSocket, request: &[u8]) -> Option<Vec<u8>> {
    let short = |at: usize| Some(u16::from_le_bytes(*request.get(at..)?.first_chunk()?));
    let (family, sequence, port, all) = (
        *request.get(16)?,
        &request[8..12],
        socket.name.get(4..8)?,
        interfaces(kernel.net.node),
    );
    let (kind, mut bodies) = match short(4)? {
        _ if i32::from(short(6)?) & libc::NLM_F_DUMP == 0 => return None,
        SOCK_DIAG_BY_FAMILY if socket.protocol == libc::NETLINK_SOCK_DIAG => (
            SOCK_DIAG_BY_FAMILY,
            listing::diagnostics(kernel, &request[16..])?,
        ),
        _ if socket.protocol != libc::NETLINK_ROUTE => return None,
        libc::RTM_GETLINK => (libc::RTM_NEWLINK, Vec::from_iter(all.iter().map(link))),
        libc::RTM_GETADDR => (
            libc::RTM_NEWADDR,
            Vec::from_iter(all.iter().flat_map(addresses)),
        ),
        libc::RTM_GETROUTE => (libc::RTM_NEWROUTE, vec![route(&all[1])]),
        _ => return None,
    };
    // A body starts with its address family.
    bodies.retain(|body| family == 0 || body[0] == 0 || body[0] == family);
    bodies.sort_by_key(|body| body[0]);
    let messages = bodies
        .iter()
        .map(|body| (kind, &body[..]))
        .chain([(libc::NLMSG_DONE as u16, &[0; 4][..])]);
    let append = |record: Record, (kind, body): (u16, &[u8])| {
        record
            .ints(&[16 + body.len() as u32])
            .shorts(&[kind, libc::NLM_F_MULTI as u16])
            .bytes(sequence)
            .bytes(port)
            .bytes(body)
    };
    Some(messages.fold(Record::new(), append).to_vec())
}
