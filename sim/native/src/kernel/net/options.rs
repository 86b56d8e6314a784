//! The options of a socket, as in socket(7), tcp(7), ip(7) and ipv6(7).

use std::collections::BTreeMap;

use libc::{IPPROTO_IP as IP, IPPROTO_IPV6 as IPV6, IPPROTO_TCP as TCP, SOL_SOCKET as SOCKET};
use nix::errno::Errno::EINVAL;

use crate::kernel::memory::{MICROSECOND, SECOND};

/// `net.core.wmem_default` and `wmem_max`.
const BUFFER_BYTES: i32 = 212_992;
const BUFFER_MIN: i32 = 4608;

#[derive(Clone, Copy)]
enum Shape {
    Flag,
    /// With its default.
    Int(i32),
    /// Linux doubles it.
    BufferSize,
    /// A struct of this size.
    Struct(usize),
}

/// Returns the shape of an option that is emulated, or that only tunes performance.
const fn shape_of(level: i32, name: i32) -> Option<Shape> {
    Some(match (level, name) {
        (
            SOCKET,
            libc::SO_REUSEADDR
            | libc::SO_REUSEPORT
            | libc::SO_KEEPALIVE
            | libc::SO_BROADCAST
            | libc::SO_PASSCRED
            | libc::SO_OOBINLINE
            | libc::SO_DONTROUTE,
        )
        | (TCP, libc::TCP_NODELAY | libc::TCP_CORK)
        | (IP, libc::IP_PKTINFO)
        | (
            IPV6,
            libc::IPV6_V6ONLY
            | libc::IPV6_RECVPKTINFO
            | libc::IPV6_RECVHOPLIMIT
            | libc::IPV6_RECVTCLASS,
        ) => Shape::Flag,
        (SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => Shape::BufferSize,
        (SOCKET, libc::SO_LINGER) => Shape::Struct(8),
        (SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => Shape::Struct(16),
        (SOCKET, libc::SO_PRIORITY)
        | (
            TCP,
            libc::TCP_USER_TIMEOUT
            | libc::TCP_DEFER_ACCEPT
            | libc::TCP_FASTOPEN
            | libc::TCP_FASTOPEN_CONNECT
            | libc::TCP_NOTSENT_LOWAT,
        )
        | (IP, libc::IP_TOS)
        | (IPV6, libc::IPV6_TCLASS) => Shape::Int(0),
        (TCP, libc::TCP_QUICKACK)
        | (IP, libc::IP_MTU_DISCOVER | libc::IP_MULTICAST_ALL | libc::IP_MULTICAST_TTL)
        | (IPV6, libc::IPV6_MULTICAST_HOPS | libc::IPV6_MULTICAST_ALL) => Shape::Int(1),
        (TCP, libc::TCP_KEEPIDLE) => Shape::Int(7200),
        (TCP, libc::TCP_KEEPINTVL) => Shape::Int(75),
        (TCP, libc::TCP_KEEPCNT) => Shape::Int(9),
        (TCP, libc::TCP_MAXSEG) => Shape::Int(1448),
        (IP, libc::IP_TTL) | (IPV6, libc::IPV6_UNICAST_HOPS) => Shape::Int(64),
        _ => return None,
    })
}

/// The values from `setsockopt`, by level and name.
#[derive(Clone, Default)]
pub(crate) struct Options(BTreeMap<(i32, i32), Vec<u8>>);

impl Options {
    pub const fn is_known(level: i32, name: i32) -> bool {
        shape_of(level, name).is_some()
    }

    pub fn set(&mut self, level: i32, name: i32, value: &[u8]) -> nix::Result<()> {
        let int = match (level, value) {
            (IP, &[byte]) => Ok(byte.into()),
            _ => value
                .first_chunk()
                .map(|bytes| i32::from_le_bytes(*bytes))
                .ok_or(EINVAL),
        };
        let value = match shape_of(level, name) {
            Some(Shape::Flag) => &i32::from(int? != 0).to_le_bytes(),
            Some(Shape::Int(_))
                if level == TCP
                    && (libc::TCP_KEEPIDLE..=libc::TCP_KEEPCNT).contains(&name)
                    && !(1..=32_767).contains(&int?) =>
            {
                return Err(EINVAL);
            }
            Some(Shape::Int(_)) => &int?.to_le_bytes(),
            Some(Shape::BufferSize) => {
                &(2 * int?.clamp(BUFFER_MIN / 2, BUFFER_BYTES)).to_le_bytes()
            }
            Some(Shape::Struct(size)) => value.get(..size).ok_or(EINVAL)?,
            None => value,
        };
        self.0.insert((level, name), value.to_vec());
        Ok(())
    }

    pub fn get(&self, level: i32, name: i32) -> Option<Vec<u8>> {
        self.0.get(&(level, name)).cloned().or_else(|| {
            Some(match shape_of(level, name)? {
                Shape::Flag => vec![0; 4],
                Shape::Int(default) => default.to_le_bytes().into(),
                Shape::BufferSize => BUFFER_BYTES.to_le_bytes().into(),
                Shape::Struct(size) => vec![0; size],
            })
        })
    }

    pub fn int(&self, level: i32, name: i32) -> u64 {
        let bytes = self
            .get(level, name)
            .and_then(|value| value.first_chunk().copied());
        bytes.map_or(0, u32::from_le_bytes).into()
    }

    pub fn has(&self, level: i32, name: i32) -> bool {
        self.int(level, name) != 0
    }

    /// Returns `SO_SNDBUF`, if it is set. Otherwise Linux lets the buffer grow.
    pub fn send_buffer(&self) -> Option<usize> {
        let is_set = self.0.contains_key(&(SOCKET, libc::SO_SNDBUF));
        is_set.then(|| self.int(SOCKET, libc::SO_SNDBUF) as usize)
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO`, if it is set.
    pub fn timeout(&self, name: i32) -> Option<u64> {
        let [seconds, micros] = self
            .0
            .get(&(SOCKET, name))?
            .as_chunks()
            .0
            .first_chunk()?
            .map(u64::from_le_bytes);
        Some(
            seconds
                .saturating_mul(SECOND)
                .saturating_add(micros.saturating_mul(MICROSECOND)),
        )
        .filter(|time| *time > 0)
    }

    /// Returns whether `SO_LINGER` makes `close` reset the connection.
    pub fn aborts(&self) -> bool {
        self.0
            .get(&(SOCKET, libc::SO_LINGER))
            .is_some_and(|value| value[..4] != [0; 4] && value[4..] == [0; 4])
    }
}
