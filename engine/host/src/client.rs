//! The client library: a handle, and a task that drives the engine's sans-IO client.

mod connection;
mod driver;

use std::fmt::{self, Debug, Formatter};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use driver::{Driver, Submission};
use synod_engine::client::{Answer, Call, CallError, Cause, ClientOptions, Merger};
use synod_port::files::Bytes;
use tokio::sync::{mpsc, oneshot};

use crate::cluster::{Cluster, Secret};
use crate::names::{Address, ClusterName, NodeName};
use crate::net::{ConnectError, Tcp, Transport};

/// The settings of a [`Client`].
#[derive(Clone)]
#[non_exhaustive]
pub struct ClientSettings {
    /// The cluster's id.
    pub cluster: ClusterName,
    /// The addresses of one or more nodes. The client learns the other members from them.
    pub seeds: Vec<Address>,
    /// The password, if the nodes require one.
    pub password: Option<Secret>,
    /// The transport. Default: TCP without TLS.
    pub transport: Arc<dyn Transport>,
    /// The client's name in the logs of the nodes. Default `client`.
    pub name: String,
    /// The timeouts, and the limit on sessions.
    pub options: ClientOptions,
    /// The most calls that may be pending. Further ones fail with [`Cause::Overloaded`]. Default
    /// 65,536.
    pub max_pending: usize,
    /// The state machine's rules for sending concurrent calls as one request. No call waits for
    /// another. Default: none, so each call is a request.
    pub merger: Option<Arc<dyn Merger>>,
}

impl ClientSettings {
    /// Returns the default settings for the cluster with this id.
    #[must_use]
    pub fn new(cluster: ClusterName, seeds: impl IntoIterator<Item = Address>) -> Self {
        Self {
            cluster,
            seeds: seeds.into_iter().collect(),
            password: None,
            transport: Arc::new(Tcp::default()),
            name: "client".to_owned(),
            options: ClientOptions::default(),
            max_pending: 1 << 16,
            merger: None,
        }
    }

    /// Returns the default settings with the founders as seeds. They do not include the secret.
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self::new(cluster.id, cluster.founders.iter().cloned())
    }
}

/// A client of one cluster. Clones share its connections and sessions.
///
/// The client finds the leader, and retries each call until its timeout. A write executes at most
/// once, also across failovers. Any number of calls may be in flight, and those take effect in any
/// order. To order two calls, wait for the first.
#[derive(Clone)]
pub struct Client {
    calls: mpsc::UnboundedSender<Submission>,
    /// The number of further calls that may be pending.
    room: Arc<AtomicUsize>,
}

impl Client {
    /// Connects to a seed, and runs the client on the current tokio runtime.
    ///
    /// # Errors
    /// If no seed admits the client. The error is a refusal if there was one.
    pub async fn connect(settings: ClientSettings) -> Result<Self, ConnectError> {
        let (client, driver) = Self::discover(settings).await?;
        tokio::spawn(driver.run());
        Ok(client)
    }

    /// Like [`connect`](Self::connect), but blocks, and runs the client on a thread of its own. The
    /// calls of such a client can also be awaited, on any executor.
    ///
    /// # Errors
    /// As for `connect`.
    pub fn connect_blocking(settings: ClientSettings) -> Result<Self, ConnectError> {
        let (answer, answered) = std::sync::mpsc::channel();
        let work = move || match tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
        {
            Ok(runtime) => runtime.block_on(async {
                match Self::discover(settings).await {
                    Ok((client, driver)) => {
                        drop(answer.send(Ok(client)));
                        driver.run().await;
                    }
                    Err(error) => drop(answer.send(Err(error))),
                }
            }),
            Err(error) => drop(answer.send(Err(ConnectError::Runtime(error)))),
        };
        let thread = std::thread::Builder::new().name("synod-client".to_owned());
        thread.spawn(work).map_err(ConnectError::Runtime)?;
        answered
            .recv()
            .map_err(|error| ConnectError::Runtime(std::io::Error::other(error)))?
    }

    /// Applies `operation` to the state machine, through the log.
    pub fn write(&self, operation: impl Into<Bytes>) -> PendingCall {
        self.call(Call::Write(operation.into()))
    }

    /// Runs the read-only `operation` on a state that has every acknowledged write.
    pub fn read(&self, operation: impl Into<Bytes>) -> PendingCall {
        self.call(Call::Read(operation.into()))
    }

    /// Starts any kind of call. It continues even if the result is dropped.
    pub fn call(&self, call: Call) -> PendingCall {
        let (answer, answered) = oneshot::channel();
        let is_write = matches!(call, Call::Write(_));
        let refuse =
            |answer: oneshot::Sender<_>, cause| drop(answer.send(Err(CallError::Failed(cause))));
        if self
            .room
            .try_update(Relaxed, Relaxed, |room| room.checked_sub(1))
            .is_err()
        {
            refuse(answer, Cause::Overloaded);
        } else if let Err(unsent) = self.calls.send((call, answer)) {
            self.room.fetch_add(1, Relaxed);
            refuse(unsent.0.1, Cause::Stopped);
        }
        PendingCall { answered, is_write }
    }

    /// Runs a client on the current runtime, without waiting for a connection to its first node.
    pub(crate) fn spawn_at(settings: ClientSettings, node: NodeName, address: Address) -> Self {
        let (client, driver) = Self::with_driver(settings, node, address);
        tokio::spawn(driver.run());
        client
    }

    async fn discover(settings: ClientSettings) -> Result<(Self, Driver), ConnectError> {
        let (address, welcome) = connection::discover(&settings).await?;
        let (client, mut driver) = Self::with_driver(settings, welcome.member.node(), address);
        driver.learn(welcome.members);
        Ok((client, driver))
    }

    fn with_driver(settings: ClientSettings, node: NodeName, address: Address) -> (Self, Driver) {
        let (calls, submitted) = mpsc::unbounded_channel();
        let room = Arc::new(AtomicUsize::new(settings.max_pending));
        let driver = Driver::new(settings, (node, address), submitted, room.clone());
        (Self { calls, room }, driver)
    }
}

impl Debug for Client {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

/// The result of a call that has started. Await it, or [`wait`](Self::wait) for it.
#[derive(Debug)]
#[must_use = "only the result tells whether the call took effect"]
pub struct PendingCall {
    answered: oneshot::Receiver<Result<Answer, CallError>>,
    is_write: bool,
}

impl PendingCall {
    /// Blocks until the call has ended.
    ///
    /// # Errors
    /// If the call failed, or its outcome is unknown.
    ///
    /// # Panics
    /// If it is called in an async task.
    pub fn wait(self) -> Result<Answer, CallError> {
        let stopped = self.stopped();
        self.answered.blocking_recv().unwrap_or(Err(stopped))
    }

    /// The error of a call whose runtime has ended.
    const fn stopped(&self) -> CallError {
        if self.is_write {
            CallError::Unknown(Cause::Stopped)
        } else {
            CallError::Failed(Cause::Stopped)
        }
    }
}

impl Future for PendingCall {
    type Output = Result<Answer, CallError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let stopped = self.stopped();
        Pin::new(&mut self.answered)
            .poll(context)
            .map(|result| result.unwrap_or(Err(stopped)))
    }
}
