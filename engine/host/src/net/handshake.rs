//! The handshake that opens every connection, on both of its sides.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::time::Duration;

use ring::hmac;
use serde::{Deserialize, Serialize};

use super::frames;
use super::transport::{Stream, Target, Transport};
use crate::cluster::Secret;
use crate::names::{Address, ClusterName, MemberName, NodeName};
use crate::random::random;

/// The lowest and the highest version of this protocol that the build speaks. The engine negotiates
/// the cluster version itself.
const VERSIONS: [u16; 2] = [1, 1];
/// The time for the whole handshake, including that of the transport.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(3);
/// The limit on a frame from a caller that has not proved anything yet.
const HELLO_BYTES: usize = 1 << 10;
/// The limit on a node's frames.
const WELCOME_BYTES: usize = 1 << 16;
const KEY_PURPOSE: &str = "handshake";

/// The reason why a node refused or closed a connection.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Refusal {
    /// The caller sent something that the protocol does not allow.
    #[error("protocol error: {0}")]
    Protocol(String),
    /// The two builds have no protocol version in common.
    #[error("the caller speaks protocol versions {caller:?}, and the node speaks {node:?}")]
    Version {
        /// The caller's lowest and highest version.
        caller: [u16; 2],
        /// The node's.
        node: [u16; 2],
    },
    /// The caller wants another cluster.
    #[error("wrong cluster id: the caller has {caller}, and the node has {node}")]
    Cluster {
        /// The caller's cluster.
        caller: ClusterName,
        /// The node's.
        node: ClusterName,
    },
    /// The peer has another number of founders, session limit or log semantics.
    #[error(
        "the two nodes differ in their number of founders, their session limit or their log semantics"
    )]
    Settings,
    /// A peer wanted another node at this address.
    #[error("the caller wants {wanted}, but this address belongs to {found}")]
    Node {
        /// The node that the peer wanted.
        wanted: NodeName,
        /// The node at this address.
        found: NodeName,
    },
    /// The caller has not proved the cluster secret or the password.
    #[error("wrong secret or password")]
    Credentials,
    /// The peer's certificate is missing, or belongs to another node.
    #[error("the caller has no certificate for {0}")]
    Certificate(NodeName),
    /// Another member has taken the peer's name.
    #[error("{0} has been replaced by another member of the same name")]
    Replaced(MemberName),
    /// The node has this many clients already.
    #[error("the node has reached its limit of {0} client connections")]
    TooManyClients(usize),
    /// The client used a session that it has not opened.
    #[error("the session belongs to another client")]
    ForeignSession,
    /// The client requests replies faster than it reads them.
    #[error("the client does not read its replies")]
    SlowClient,
}

/// The reason why a connection could not be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The node cannot be reached, or did not complete the handshake.
    #[error("cannot connect to {address}: {cause}")]
    Unreachable {
        /// The node's address.
        address: Address,
        /// The transport's error.
        cause: io::Error,
    },
    /// The node refused the caller.
    #[error("{address} refused the connection: {refusal}")]
    Refused {
        /// The node's address.
        address: Address,
        /// The node's reason.
        refusal: Refusal,
    },
    /// The settings list no address.
    #[error("no address was given")]
    NoAddress,
    /// The operating system refused a thread or a poller.
    #[error("cannot start a thread or an event loop: {0}")]
    Runtime(io::Error),
}

impl ConnectError {
    /// Whether another attempt is unlikely to succeed without a change of the settings.
    pub(crate) fn is_lasting(&self) -> bool {
        match self {
            Self::Unreachable { cause, .. } => cause.kind() == ErrorKind::InvalidData,
            _ => true,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Challenge {
    #[serde(with = "hex")]
    challenge: [u8; 16],
}

/// A caller's introduction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Hello {
    versions: [u16; 2],
    cluster: ClusterName,
    /// The caller's name, for log messages.
    pub name: String,
    pub role: Role,
}

impl Hello {
    pub(crate) fn new(cluster: ClusterName, name: &str, role: Role) -> Self {
        let name = name.chars().take(64).collect();
        Self {
            versions: VERSIONS,
            cluster,
            name,
            role,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Role {
    Peer {
        member: MemberName,
        address: Address,
        to: NodeName,
        /// The engine's cluster id for frames between peers, which covers its fixed settings.
        settings: ClusterName,
    },
    Client,
    Admin,
}

/// The members of one epoch and their addresses.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Members {
    pub epoch: u64,
    pub addresses: BTreeMap<NodeName, Address>,
}

/// A node's answer to a caller that it admits.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Welcome {
    pub version: u16,
    pub member: MemberName,
    pub members: Members,
    /// The longest frame that the node takes from a client.
    pub max_request_bytes: usize,
}

pub(crate) type Verdict = Result<Welcome, Refusal>;

/// Opens a connection, and proves `secret` if there is one.
pub(crate) async fn dial(
    transport: &dyn Transport,
    address: &Address,
    hello: &Hello,
    secret: Option<&Secret>,
) -> Result<(Box<dyn Stream>, Welcome), ConnectError> {
    let node = match hello.role {
        Role::Peer { to, .. } => Some(to),
        Role::Client | Role::Admin => None,
    };
    let exchange = async {
        let mut stream = transport
            .connect(
                address,
                Target {
                    cluster: hello.cluster,
                    node,
                },
            )
            .await?;
        let challenge = frames::read(&mut stream, WELCOME_BYTES).await?;
        let hello = frames::json(hello);
        let signed = [&challenge[..], &hello].concat();
        let proof = secret.map(|secret| hmac::sign(&secret.key(KEY_PURPOSE), &signed));
        frames::write(
            &mut stream,
            &[&hello, proof.as_ref().map_or(&[], AsRef::as_ref)],
        )
        .await?;
        let verdict: Verdict = frames::read_json(&mut stream, WELCOME_BYTES).await?;
        io::Result::Ok((stream, verdict))
    };
    let silent = "no handshake within 3 s; the node may be recovering, expect TLS, or be another kind of server";
    let result = tokio::time::timeout(TIMEOUT, exchange).await;
    let address = address.clone();
    match result.unwrap_or_else(|_| Err(io::Error::new(ErrorKind::TimedOut, silent))) {
        Ok((stream, Ok(welcome))) => Ok((stream, welcome)),
        Ok((_, Err(refusal))) => Err(ConnectError::Refused { address, refusal }),
        Err(cause) => Err(ConnectError::Unreachable { address, cause }),
    }
}

/// The fixed facts against which a node checks its callers.
pub(crate) struct Gate {
    pub cluster: ClusterName,
    pub node: NodeName,
    pub settings: ClusterName,
    pub secret: Secret,
    /// The next or the previous secret, during a rotation.
    pub other_secret: Option<Secret>,
    pub password: Option<Secret>,
}

/// A caller that has passed the [`Gate`].
pub(crate) struct Caller {
    pub hello: Hello,
    /// The highest protocol version that both sides speak.
    pub version: u16,
    pub knows_secret: bool,
}

impl Gate {
    /// Challenges a caller, and checks its answer. The caller then waits for a [`Verdict`].
    pub(crate) async fn examine(
        &self,
        stream: &mut Box<dyn Stream>,
    ) -> io::Result<Result<Caller, Refusal>> {
        let challenge = frames::json(&Challenge {
            challenge: random(),
        });
        frames::write(stream, &[&challenge]).await?;
        let answer = async {
            let hello = frames::read(stream, HELLO_BYTES).await?;
            io::Result::Ok((hello, frames::read(stream, HELLO_BYTES).await?))
        };
        match answer.await {
            Ok((hello, proof)) => {
                Ok(self.check(&challenge, &hello, &proof, |it| stream.may_be(it)))
            }
            Err(error) if error.kind() == ErrorKind::InvalidData => Ok(Err(not_a_handshake())),
            Err(error) => Err(error),
        }
    }

    fn check(
        &self,
        challenge: &[u8],
        bytes: &[u8],
        proof: &[u8],
        may_be: impl Fn(Target) -> bool,
    ) -> Result<Caller, Refusal> {
        /// The part of a hello that no later version may change.
        #[derive(Deserialize)]
        struct Versions {
            versions: [u16; 2],
        }
        let Versions { versions } = serde_json::from_slice(bytes).map_err(|_| not_a_handshake())?;
        let version = versions[1].min(VERSIONS[1]);
        if version < versions[0].max(VERSIONS[0]) {
            return Err(Refusal::Version {
                caller: versions,
                node: VERSIONS,
            });
        }
        let hello: Hello = serde_json::from_slice(bytes).map_err(|_| not_a_handshake())?;
        if hello.cluster != self.cluster {
            return Err(Refusal::Cluster {
                caller: hello.cluster,
                node: self.cluster,
            });
        }
        let signed = [challenge, bytes].concat();
        let proves =
            |secret: &Secret| hmac::verify(&secret.key(KEY_PURPOSE), &signed, proof).is_ok();
        let knows_secret = proves(&self.secret) || self.other_secret.as_ref().is_some_and(proves);
        let is_client =
            matches!(hello.role, Role::Client) && self.password.as_ref().is_none_or(proves);
        if !knows_secret && !is_client {
            return Err(Refusal::Credentials);
        }
        if let Role::Peer {
            member,
            to,
            settings,
            ..
        } = hello.role
        {
            if to != self.node {
                return Err(Refusal::Node {
                    wanted: to,
                    found: self.node,
                });
            }
            if !may_be(Target {
                cluster: self.cluster,
                node: Some(member.node()),
            }) {
                return Err(Refusal::Certificate(member.node()));
            }
            if settings != self.settings {
                return Err(Refusal::Settings);
            }
        }
        Ok(Caller {
            hello,
            version,
            knows_secret,
        })
    }
}

fn not_a_handshake() -> Refusal {
    Refusal::Protocol("this port expects a Synod handshake, and not RESP, HTTP or TLS".to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use synod_engine::ids::ClusterId;

    use super::*;

    const CLUSTER: ClusterName = ClusterName(ClusterId(1));

    fn gate() -> Gate {
        Gate {
            cluster: CLUSTER,
            node: "r1".parse().unwrap(),
            settings: CLUSTER,
            secret: Secret::new("secret"),
            other_secret: None,
            password: Some(Secret::new("password")),
        }
    }

    fn peer(to: &str, settings: ClusterName) -> Hello {
        let (member, address) = ("r2".parse().unwrap(), "b:1".parse().unwrap());
        Hello::new(
            CLUSTER,
            "r2",
            Role::Peer {
                member,
                address,
                to: to.parse().unwrap(),
                settings,
            },
        )
    }

    fn proof(secret: &str, challenge: &[u8], hello: &[u8]) -> Vec<u8> {
        let key = Secret::new(secret).key(KEY_PURPOSE);
        hmac::sign(&key, &[challenge, hello].concat())
            .as_ref()
            .to_vec()
    }

    fn refusal(hello: &Hello, secret: &str, is_certified: bool) -> Option<Refusal> {
        let hello = frames::json(hello);
        gate()
            .check(b"c", &hello, &proof(secret, b"c", &hello), |_| is_certified)
            .err()
    }

    #[test]
    fn the_password_admits_only_clients() {
        let of = |role| Hello::new(CLUSTER, "", role);
        assert_eq!(refusal(&of(Role::Client), "password", false), None);
        assert_eq!(refusal(&of(Role::Admin), "secret", false), None);
        for (hello, secret) in [
            (of(Role::Client), "guess"),
            (of(Role::Admin), "password"),
            (peer("r1", CLUSTER), "password"),
        ] {
            let found = refusal(&hello, secret, true);
            assert_eq!(found, Some(Refusal::Credentials), "{hello:?}");
        }
    }

    #[test]
    fn a_peer_needs_the_right_version_node_certificate_and_settings() {
        let good = peer("r1", CLUSTER);
        assert_eq!(refusal(&good, "secret", true), None);
        assert!(matches!(
            refusal(&good, "secret", false),
            Some(Refusal::Certificate(_))
        ));
        assert!(matches!(
            refusal(&peer("r3", CLUSTER), "secret", true),
            Some(Refusal::Node { .. })
        ));
        let other = peer("r1", ClusterName(ClusterId(2)));
        assert_eq!(refusal(&other, "secret", true), Some(Refusal::Settings));
        let [compatible, newer] = [[1, 9], [2, 9]].map(|versions| Hello {
            versions,
            ..good.clone()
        });
        assert_eq!(refusal(&compatible, "secret", true), None);
        assert!(matches!(
            refusal(&newer, "secret", true),
            Some(Refusal::Version { .. })
        ));
    }

    proptest! {
        #[test]
        fn a_proof_fits_only_its_own_challenge_and_hello(at in any::<prop::sample::Index>(), flip in 1u8..) {
            let hello = frames::json(&peer("r1", CLUSTER));
            let proof = proof("secret", b"c", &hello);
            let mut changed = [b"c", &hello[..]].concat();
            *at.get_mut(&mut changed) ^= flip;
            prop_assert!(gate().check(&changed[..1], &changed[1..], &proof, |_| true).is_err());
        }
    }
}
