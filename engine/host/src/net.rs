//! Connections: the [`Transport`] trait, TCP with optional TLS, and the handshake.
//!
//! # Protocol
//!
//! A connection carries frames: a length (u32, little-endian) and that many bytes. Each node has one
//! port for peers, clients and operators. The handshake is:
//!
//! | from | frame |
//! |---|---|
//! | the node | A random challenge, in JSON. |
//! | the caller | Its protocol versions, cluster id and role, in JSON. A peer adds its member id and its address. |
//! | the caller | An HMAC-SHA256 of both frames, under the cluster secret or the clients' password. |
//! | the node | Its member id and the members' addresses, or a [`Refusal`], in JSON. |
//!
//! After that, a peer sends the engine's frames and receives nothing, so two nodes have one
//! connection in each direction. Only TLS protects the frames after the handshake.

mod accept;
pub(crate) mod envelope;
pub(crate) mod frames;
pub(crate) mod handshake;
mod outbox;
mod tcp;
mod tls;
mod transport;

pub use accept::accept_forever;
pub use handshake::{ConnectError, Refusal};
pub use outbox::{Outbox, OutputBudget};
pub use tcp::Tcp;
pub use tls::Tls;
pub use transport::{BoxFuture, Incoming, Listener, Stream, Target, Transport};
