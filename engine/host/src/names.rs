//! The text forms of ids and addresses, for files, command lines and JSON.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_engine::ids::{ClusterId, NodeId};
use synod_engine::membership::{Generation, MAX_NODES, MemberId};

use crate::cluster::ClusterError;

/// Text that is not of the expected form.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{text}` is not {expected}")]
pub struct ParseError {
    text: String,
    expected: &'static str,
}

impl ParseError {
    fn new(text: &str, expected: &'static str) -> Self {
        Self {
            text: text.to_owned(),
            expected,
        }
    }
}

/// A cluster's id, written as 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ClusterName(pub ClusterId);

/// A node's id, written as `r1` to `r63`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct NodeName(pub NodeId);

/// A member's identity: `r2` for a founder, and `r2/2c0ffee1` for a later member.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct MemberName(pub MemberId);

/// A host name or an IP address, and a port. A name is resolved again for each connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Address(String);

impl MemberName {
    /// Returns the member's node.
    #[must_use]
    pub const fn node(self) -> NodeName {
        NodeName(self.0.node)
    }
}

impl Address {
    /// Returns the address as `host:port`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the port is 0, which stands for any free port.
    pub(crate) fn has_any_port(&self) -> bool {
        self.0.ends_with(":0")
    }

    /// Refuses the addresses on which a node can listen, but to which no peer can connect.
    pub(crate) fn check_reachable(&self) -> Result<(), ClusterError> {
        let is_wildcard = self
            .0
            .parse()
            .is_ok_and(|it: std::net::SocketAddr| it.ip().is_unspecified());
        if is_wildcard || self.has_any_port() {
            return Err(ClusterError::Unreachable(self.clone()));
        }
        Ok(())
    }
}

impl From<std::net::SocketAddr> for Address {
    fn from(address: std::net::SocketAddr) -> Self {
        Self(address.to_string())
    }
}

impl FromStr for ClusterName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let id = u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16);
        let id =
            id.ok_or_else(|| ParseError::new(text, "a cluster id of 16 hexadecimal digits"))?;
        Ok(Self(ClusterId(id)))
    }
}

impl FromStr for NodeName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text.strip_prefix('r').map(str::parse::<u8>) {
            Some(Ok(number @ 1..=MAX_NODES)) => Ok(Self(NodeId(number - 1))),
            _ => Err(ParseError::new(text, "a node name from r1 to r63")),
        }
    }
}

impl FromStr for MemberName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let (node, generation) = text.split_once('/').unwrap_or((text, "0"));
        let generation = u32::from_str_radix(generation, 16)
            .map_err(|_| ParseError::new(text, "a member such as r2 or r2/2c0ffee1"))?;
        let node = node.parse::<NodeName>()?.0;
        Ok(Self(MemberId {
            node,
            generation: Generation(generation),
        }))
    }
}

impl FromStr for Address {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let is_host = |host: &str| {
            let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
            (1..=253).contains(&host.len()) && host.bytes().all(is_name)
        };
        let is_valid = text.parse::<std::net::SocketAddr>().is_ok()
            || (text.rsplit_once(':'))
                .is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok());
        if is_valid {
            Ok(Self(text.to_owned()))
        } else {
            Err(ParseError::new(text, "an address of the form HOST:PORT"))
        }
    }
}

impl Display for ClusterName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0.0)
    }
}

impl Display for NodeName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Display for MemberName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Display for Address {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

macro_rules! serde_as_text {
    ($($name:ty),*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }
    )*};
}

serde_as_text!(ClusterName, NodeName, MemberName, Address);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_bad_ones_are_refused() {
        for text in ["r1", "r63/2c0ffee1"] {
            assert_eq!(text.parse::<MemberName>().unwrap().to_string(), text);
        }
        for text in ["", "1", "r0", "r64", "r1/", "r1/x"] {
            assert!(text.parse::<MemberName>().is_err(), "{text}");
        }
        for text in ["db-1.example:7380", "10.0.0.1:1", "[::1]:7380"] {
            assert_eq!(text.parse::<Address>().unwrap().as_str(), text);
        }
        for text in [
            "",
            "host",
            ":1",
            "host:65536",
            "a b:1",
            "::1:7380",
            "http://a:1",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
