//! Formatting, starting and stopping a node.

use std::path::Path;
use std::sync::{Arc, mpsc as std_mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use synod_engine::config::Config;
use synod_engine::key_value::KeyValue;
use synod_engine::node::Node;
use synod_engine::notification::Notification;
use synod_engine::options::Options;
use synod_engine::probe::Probe;
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::Span;
use synod_port::files::FileName;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};

use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::client::{Client, ClientSettings};
use crate::cluster::{Cluster, Secret};
use crate::data_dir::{DataDir, Manifest};
use crate::disk::{DiskThreads, Files};
use crate::error::HostError;
use crate::founding;
use crate::log_storage::LogStorage;
use crate::names::{Address, ClusterName, MemberName, NodeName};
use crate::net::envelope::OVERHEAD_BYTES;
use crate::net::handshake::Gate;
use crate::net::{OutputBudget, Tcp, Transport};
use crate::node::{
    Command, EventLoop, Inbound, Inboxes, LocalTransport, NotificationHook, WatchdogTimes, twin,
};
use crate::status::NodeStatus;

/// The chunks of frames that may wait for the event loop, from peers and separately from clients.
/// Beyond that, the node stops reading and TCP slows the senders down.
const QUEUED_CHUNKS: usize = 128;
/// The stack of the state machine's thread: the usual size for a main thread, on which a sweep runs it.
const STACK_BYTES: usize = 8 << 20;

/// The reason why a node stopped without an error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Exit {
    /// The application stopped the node.
    Stopped,
    /// The node is no longer a member, and the cluster no longer needs its data.
    Removed,
}

/// A running node. Dropping it stops the node at once, which is as safe as a crash.
#[derive(Debug)]
pub struct Host {
    handle: HostHandle,
    thread: Option<JoinHandle<Result<Exit, HostError>>>,
}

impl Host {
    /// Creates the data directory of the founder `node`. `dir` must be missing or empty.
    ///
    /// Never format a founder a second time, because it would forget its promises. Replace it with
    /// a [new member](Self::format_new_member).
    ///
    /// # Errors
    /// If `node` is not a founder, or `dir` has files or cannot be written.
    pub fn format(
        dir: impl AsRef<Path>,
        cluster: &Cluster,
        node: NodeName,
    ) -> Result<(), HostError> {
        Self::format_with(dir, cluster, node, LogStorage::Files)
    }

    /// Like [`format`](Self::format), with a choice of log. Members may differ in it.
    ///
    /// # Errors
    /// As for `format`, and if `dir` cannot provide the requested [`Flush`](crate::Flush).
    pub fn format_with(
        dir: impl AsRef<Path>,
        cluster: &Cluster,
        node: NodeName,
        log: LogStorage,
    ) -> Result<(), HostError> {
        let mut manifest = Manifest::of_founder(cluster, node)?;
        manifest.flush = log.flush();
        let mut files = Node::<KeyValue, ()>::format_on(&manifest.config(), log.medium());
        files.extend(FileName::new(founding::FILE).map(|name| (name, Vec::new())));
        DataDir::create(dir.as_ref())?.format(&manifest, files)
    }

    /// Creates the data directory of a node that [`Admin`](crate::Admin) will add to the cluster.
    /// Its name may be that of the member which it replaces.
    ///
    /// # Errors
    /// If `dir` has files or cannot be written.
    pub fn format_new_member(
        dir: impl AsRef<Path>,
        cluster: &Cluster,
        node: NodeName,
        address: Address,
    ) -> Result<(), HostError> {
        Self::format_new_member_with(dir, cluster, node, address, LogStorage::Files)
    }

    /// Like [`format_new_member`](Self::format_new_member), with a choice of log.
    ///
    /// # Errors
    /// As for `format_new_member`, and if `dir` cannot provide the requested [`Flush`](crate::Flush).
    pub fn format_new_member_with(
        dir: impl AsRef<Path>,
        cluster: &Cluster,
        node: NodeName,
        address: Address,
        log: LogStorage,
    ) -> Result<(), HostError> {
        let mut manifest = Manifest::new(cluster, node, address)?;
        manifest.flush = log.flush();
        let files = Node::<KeyValue, ()>::format_new_member_on(&manifest.config(), log.medium());
        DataDir::create(dir.as_ref())?.format(&manifest, files)
    }

    /// Starts the node in `dir` with the default settings. `machine` must be the empty state.
    ///
    /// # Errors
    /// See [`HostBuilder::open`] and [`HostBuilder::start`].
    pub fn start<M>(dir: impl AsRef<Path>, machine: M) -> Result<Self, HostError>
    where
        M: StreamingStateMachine<Checkpoint: Send + 'static> + Send + 'static,
    {
        HostBuilder::open(dir)?.start(machine)
    }

    /// Returns a handle, which can be cloned and sent to other threads.
    #[must_use]
    pub const fn handle(&self) -> &HostHandle {
        &self.handle
    }

    /// Returns the node's own client. See [`HostHandle::client`].
    #[must_use]
    pub const fn client(&self) -> &Client {
        &self.handle.client
    }

    /// Hands over the leadership, stops the node and unlocks its directory. This blocks.
    ///
    /// # Errors
    /// If the node had already stopped with an error.
    pub fn shut_down(self) -> Result<Exit, HostError> {
        let handle = self.handle.clone();
        self.handle.runtime.spawn(async move {
            handle.hand_over().await;
            handle.stop();
        });
        self.wait()
    }

    /// Blocks until the node has stopped and its directory is unlocked.
    ///
    /// # Errors
    /// If the engine halted, a file could not be used, or the state machine panicked.
    pub fn wait(mut self) -> Result<Exit, HostError> {
        self.join()
    }

    fn join(&mut self) -> Result<Exit, HostError> {
        match self.thread.take().map(JoinHandle::join) {
            Some(Ok(result)) => result,
            Some(Err(_)) => Err(HostError::Panicked),
            None => Ok(Exit::Stopped),
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.handle.stop();
        let _ = self.join();
    }
}

/// Access to a running node from any thread.
#[derive(Clone, Debug)]
pub struct HostHandle {
    cluster: ClusterName,
    member: MemberName,
    listens_on: Address,
    runtime: runtime::Handle,
    commands: mpsc::UnboundedSender<Command>,
    client: Client,
}

impl HostHandle {
    /// Returns the node's cluster.
    #[must_use]
    pub const fn cluster(&self) -> ClusterName {
        self.cluster
    }

    /// Returns the node's identity.
    #[must_use]
    pub const fn member(&self) -> MemberName {
        self.member
    }

    /// Returns the address on which the node listens.
    #[must_use]
    pub const fn listens_on(&self) -> &Address {
        &self.listens_on
    }

    /// Returns a client that reaches this node in memory, and forwards to the leader otherwise. It
    /// stops with the node.
    #[must_use]
    pub const fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the runtime of the node's event loop. A task on it reaches the node without a thread
    /// switch. It must never block, because heartbeats would wait.
    #[must_use]
    pub const fn runtime(&self) -> &runtime::Handle {
        &self.runtime
    }

    /// Returns the node's status, or `None` if it has stopped.
    pub async fn status(&self) -> Option<NodeStatus> {
        match self
            .ask(|answer| Command::Admin(AdminRequest::Status, answer))
            .await?
        {
            AdminReply::Status(status) => Some(*status),
            _ => None,
        }
    }

    /// Calls `read` on the event loop with the node's applied state, which may lag behind the cluster's.
    /// Returns `None` if the node has stopped, or if its state machine is no `M`.
    pub async fn read_state<M: 'static, T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Option<T> {
        let ask = |answer: oneshot::Sender<_>| {
            Command::ReadState(Box::new(|state| {
                drop(answer.send(state.downcast_ref().map(read)))
            }))
        };
        self.ask(ask).await?
    }

    /// Keeps the node from leading until its next start. If it leads, waits until it knows its successor,
    /// for up to three maximum election timeouts. Needs a tokio runtime.
    pub async fn hand_over(&self) {
        while self.ask(Command::Resign).await == Some(false) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until the cluster has removed the node and no longer needs it. Returns `false` if the
    /// node stops first, as it does unless [`HostBuilder::stops_when_removed`] is off.
    pub async fn removed(&self) -> bool {
        self.ask(Command::AwaitRemoval).await.is_some()
    }

    /// Tells the node to stop at once.
    pub fn stop(&self) {
        let _ = self.commands.send(Command::Stop);
    }

    /// Sends a command to the event loop, and returns its answer unless the loop has ended.
    pub(crate) async fn ask<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<T>) -> Command,
    ) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(command(answer)).ok()?;
        answered.await.ok()
    }
}

/// The settings of a node that has not started yet. It holds the lock of the data directory.
#[non_exhaustive]
pub struct HostBuilder {
    /// The engine's settings. They differ from [`Config::new`] in a `batch_count` of 1,024, a
    /// `batch_bytes` of 2 MiB, a `batch_delay` of one turn of the event loop, a `queue` of 16,384
    /// and a `segment_bytes` of 8 MiB. `cluster`, `node`, `nodes` and `sessions` must stay as they are.
    pub config: Config,
    /// The engine's options. `peer_window` is 256, and `busy_batch_delay` is 1 ms. `max_drift` is unset, so no answer
    /// depends on the clock; for leases, set it to [`MAX_CLOCK_DRIFT_PPM`](crate::MAX_CLOCK_DRIFT_PPM).
    pub options: Options,
    /// The address on which to listen. Default: the node's address in its manifest.
    pub listen: Address,
    /// The transport. Default: TCP without TLS.
    pub transport: Arc<dyn Transport>,
    /// The password that clients must know. Default: none, which admits every client.
    pub password: Option<Secret>,
    /// The most connections of clients that do not know the cluster secret. Default 1,024.
    pub max_clients: usize,
    /// Whether the node stops by itself once it is removed, which ends the pending calls of
    /// [its client](HostHandle::client). Default `true`. To finish those first, turn this off, wait
    /// for [`HostHandle::removed`], and then stop the node.
    pub stops_when_removed: bool,
    /// How long one call of the state machine may take before the peers treat this node as down.
    /// Until then, a leader keeps its leadership. Default 5 s.
    pub machine_timeout: Duration,
    hook: NotificationHook,
    manifest: Manifest,
    dir: DataDir,
}

impl HostBuilder {
    /// Locks the data directory `dir`, and reads its manifest.
    ///
    /// # Errors
    /// If the directory is not formatted, or another process uses it.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, HostError> {
        let dir = DataDir::lock(dir.as_ref())?;
        let manifest = Manifest::read(&dir)?;
        let mut options = Options::default();
        options.peer_window = Some(256);
        options.busy_batch_delay = Span::from_millis(1);
        Ok(Self {
            config: Config {
                batch_count: 1024,
                batch_bytes: 2 << 20,
                batch_delay: Span(1),
                queue: 16_384,
                segment_bytes: 8 << 20,
                ..manifest.config()
            },
            options,
            listen: manifest.address.clone(),
            transport: Arc::new(Tcp::default()),
            password: None,
            max_clients: 1024,
            stops_when_removed: true,
            machine_timeout: Duration::from_secs(5),
            hook: Box::new(|_| {}),
            manifest,
            dir,
        })
    }

    /// Returns the directory's manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Sets a callback for the engine's notifications. It runs on the event loop, and must not block.
    pub fn on_notification(&mut self, hook: impl FnMut(&Notification) + Send + 'static) {
        self.hook = Box::new(hook);
    }

    /// Starts the node, and blocks until it has recovered its files. `machine` must be the empty
    /// state.
    ///
    /// # Errors
    /// If a setting is invalid, the address is taken, or the node halts during recovery.
    pub fn start<M>(self, machine: M) -> Result<Host, HostError>
    where
        M: StreamingStateMachine<Checkpoint: Send + 'static> + Send + 'static,
    {
        self.start_with(|config, options| Node::with_options(config, options, machine, ()))
    }

    /// Like [`start`](Self::start), for a node that `make` creates on the node's thread. Use this
    /// with [`Node::persistent`], or with a state machine that is not `Send`.
    ///
    /// # Errors
    /// As for `start`.
    pub fn start_with<M, P, F>(self, make: F) -> Result<Host, HostError>
    where
        M: StreamingStateMachine<Checkpoint: Send + 'static> + 'static,
        P: Probe,
        F: FnOnce(Config, Options) -> Result<Node<M, P>, &'static str> + Send + 'static,
    {
        let name = self.manifest.node;
        let (started, handle) = std_mpsc::channel();
        let work = move || {
            let _span = tracing::info_span!("node", %name).entered();
            let node = make(self.config.clone(), self.options.clone());
            let node = node.map_err(|reason| HostError::Settings(reason.to_owned()))?;
            let runtime = runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(HostError::Runtime)?;
            let exit = runtime.block_on(self.run(node, &started));
            // A name lookup that hangs must not delay the exit.
            runtime.shutdown_background();
            exit
        };
        let thread = thread::Builder::new()
            .name(format!("synod-{name}"))
            .stack_size(STACK_BYTES)
            .spawn(work);
        let thread = thread.map_err(HostError::Runtime)?;
        match handle.recv() {
            Ok(handle) => Ok(Host {
                handle,
                thread: Some(thread),
            }),
            Err(_) => Err(thread
                .join()
                .ok()
                .and_then(Result::err)
                .unwrap_or(HostError::Panicked)),
        }
    }

    async fn run<M, P>(
        self,
        mut node: Node<M, P>,
        started: &std_mpsc::Sender<HostHandle>,
    ) -> Result<Exit, HostError>
    where
        M: StreamingStateMachine<Checkpoint: Send + 'static> + 'static,
        P: Probe,
    {
        let (manifest, transport) = (self.manifest, self.transport);
        // A node that listens on its own address, or on any free port, has no twin there.
        let mut twin = (manifest.address.clone(), None);
        if self.listen != manifest.address && !self.listen.has_any_port() {
            twin.1 = twin::member_at(&*transport, &manifest, &twin.0).await;
        }
        let listener = transport.listen(&self.listen).await;
        let listener = listener.map_err(|cause| HostError::Listen {
            address: self.listen,
            cause,
        })?;

        let (done, disk) = mpsc::unbounded_channel();
        let (command_sender, commands) = mpsc::unbounded_channel();
        let (peer_sender, peers) = mpsc::channel(QUEUED_CHUNKS);
        let (client_sender, clients) = mpsc::channel(QUEUED_CHUNKS);
        let max_request_bytes = self.config.batch_bytes as usize + OVERHEAD_BYTES;
        let inbound = Arc::new(Inbound {
            gate: Gate {
                cluster: manifest.cluster.id,
                node: manifest.node,
                settings: ClusterName(self.config.peer_cluster()),
                secret: manifest.cluster.secret.clone(),
                other_secret: manifest.cluster.other_secret().cloned(),
                password: self.password,
            },
            max_request_bytes,
            budget: OutputBudget::default(),
            commands: command_sender.clone(),
            peers: peer_sender,
            clients: client_sender,
        });
        let versions = node.machine().machine_versions();
        let own_version = founding::own_version(&self.dir, &manifest, versions)?;
        synod_engine::internal::set_first_machine_version(&mut node, own_version);
        let files = Files::new(self.dir).with_flush(manifest.flush.unwrap_or_default());
        let threads = DiskThreads::start(files, &done)?;
        let mut event_loop = EventLoop::new(
            node,
            (manifest.clone(), own_version),
            (
                transport.clone(),
                threads,
                Inboxes {
                    disk,
                    commands,
                    peers,
                    clients,
                },
            ),
            (self.max_clients, max_request_bytes),
            self.hook,
        );
        let member = event_loop.recover().await?;
        if let Some(former) = event_loop
            .former_address()
            .filter(|_| twin.1 != Some(member))
        {
            twin = (
                former.clone(),
                twin::member_at(&*transport, &manifest, former).await,
            );
        }
        if twin.1 == Some(member) {
            let address = twin.0;
            return Err(HostError::AlreadyRunning { member, address });
        }

        let mut settings = ClientSettings::new(manifest.cluster.id, [manifest.address.clone()]);
        settings.name = manifest.node.to_string();
        settings.password = Some(manifest.cluster.secret);
        settings.transport = Arc::new(LocalTransport {
            address: manifest.address.clone(),
            inbound: inbound.clone(),
            remote: transport,
        });
        let handle = HostHandle {
            cluster: manifest.cluster.id,
            member,
            listens_on: listener.address(),
            runtime: runtime::Handle::current(),
            commands: command_sender,
            client: Client::spawn_at(settings, manifest.node, manifest.address),
        };
        tracing::info!(
            "{member} of cluster {} listens on {}",
            handle.cluster,
            handle.listens_on
        );
        tokio::spawn(inbound.accept(listener, handle.clone()));
        let _ = started.send(handle);
        let times = WatchdogTimes {
            interval: Span(self.config.heartbeat.0.div_ceil(2)),
            limit: Span(crate::clock::nanos(self.machine_timeout)),
        };
        event_loop.run(self.stops_when_removed, times).await
    }
}
