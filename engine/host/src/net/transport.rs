//! The traits through which nodes and clients open connections.

use std::io;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::names::{Address, ClusterName, NodeName};

/// A future that a trait object can return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The party that a connection should reach.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Target {
    /// Its cluster.
    pub cluster: ClusterName,
    /// Its node, or `None` for any node of the cluster.
    pub node: Option<NodeName>,
}

impl Target {
    /// Creates a target from its fields.
    #[must_use]
    pub const fn new(cluster: ClusterName, node: Option<NodeName>) -> Self {
        Self { cluster, node }
    }
}

/// Opens reliable, ordered byte streams. [`Tcp`](super::Tcp) is the default.
///
/// Nodes and clients call the methods within a tokio runtime, and apply their own timeouts.
pub trait Transport: Send + Sync + 'static {
    /// Starts to accept connections. A node calls this once, at its start.
    fn listen<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Listener>>>;

    /// Opens a connection. If the transport can identify the other end, it must be `target`.
    fn connect<'a>(
        &'a self,
        address: &'a Address,
        target: Target,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>>;
}

/// The source of a node's incoming connections.
pub trait Listener: Send {
    /// Returns the address on which this listens.
    fn address(&self) -> Address;

    /// Waits for the next connection.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Incoming>>;
}

/// An accepted connection.
#[non_exhaustive]
pub struct Incoming {
    /// The other end, for log messages.
    pub remote: String,
    /// Completes the transport's own handshake. It runs in a task of its own, so a slow caller
    /// delays no other.
    pub stream: BoxFuture<'static, io::Result<Box<dyn Stream>>>,
}

impl Incoming {
    /// Creates a connection from its fields.
    #[must_use]
    pub fn new(remote: String, stream: BoxFuture<'static, io::Result<Box<dyn Stream>>>) -> Self {
        Self { remote, stream }
    }
}

/// An open connection.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {
    /// Whether the other end may act as the peer `target`. A transport without identities admits
    /// all, and leaves the check to the cluster secret.
    fn may_be(&self, _target: Target) -> bool {
        true
    }
}

impl Stream for tokio::io::DuplexStream {}
