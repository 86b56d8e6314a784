//! The addresses of machines, and their form in system calls. Inside the kernel, no address is IPv4-mapped.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::errno::Errno::{EAFNOSUPPORT, EINVAL};
use synod_adapter::Node;

use crate::kernel::memory::Record;

/// `fd00::/64`, the network of the replicas.
pub(crate) const IPV6_PREFIX: u128 = 0xfd00 << 112;

/// Returns the address of a replica's machine.
pub(crate) const fn address_of(node: Node) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, node.0 + 1)
}

pub(crate) const fn ipv6_address_of(node: Node) -> Ipv6Addr {
    Ipv6Addr::from_bits(IPV6_PREFIX + node.0 as u128 + 1)
}

pub(super) fn belongs_to(address: IpAddr, node: Node) -> bool {
    address == address_of(node) || address == ipv6_address_of(node)
}

pub(crate) const fn as_ipv6(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Family {
    V4 = libc::AF_INET as isize,
    V6 = libc::AF_INET6 as isize,
}

impl Family {
    pub const fn of(address: IpAddr) -> Self {
        if address.is_ipv4() {
            Self::V4
        } else {
            Self::V6
        }
    }

    pub fn unspecified(self) -> IpAddr {
        self.pick(Ipv4Addr::UNSPECIFIED, Ipv6Addr::UNSPECIFIED)
    }

    pub fn loopback(self) -> IpAddr {
        self.pick(Ipv4Addr::LOCALHOST, Ipv6Addr::LOCALHOST)
    }

    pub fn address_of(self, node: Node) -> IpAddr {
        self.pick(address_of(node), ipv6_address_of(node))
    }

    fn pick(self, v4: Ipv4Addr, v6: Ipv6Addr) -> IpAddr {
        if self == Self::V4 {
            v4.into()
        } else {
            v6.into()
        }
    }

    /// Reads a `sockaddr` for a socket of this family.
    pub fn decode(self, name: &[u8]) -> nix::Result<SocketAddr> {
        let [family, _, high, low, a, b, c, d, ..] = *name.first_chunk::<16>().ok_or(EINVAL)?;
        let address = match (self, family.into()) {
            (_, libc::AF_INET) => IpAddr::from([a, b, c, d]),
            (Self::V6, libc::AF_INET6) => {
                IpAddr::from(*name[8..].first_chunk::<16>().ok_or(EINVAL)?)
            }
            _ => return Err(EAFNOSUPPORT),
        };
        Ok(SocketAddr::new(
            address.to_canonical(),
            u16::from_be_bytes([high, low]),
        ))
    }

    pub fn encode(self, address: SocketAddr) -> Vec<u8> {
        let head = Record::new().shorts(&[self as u16, address.port().to_be()]);
        match (self, address.ip()) {
            (Self::V4, IpAddr::V4(ip)) => head.bytes(&ip.octets()).pad_to(16).to_vec(),
            (_, ip) => head
                .ints(&[0])
                .bytes(&as_ipv6(ip).octets())
                .pad_to(28)
                .to_vec(),
        }
    }
}
