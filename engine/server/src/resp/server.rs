//! Accepts RESP connections, and moves bytes between their sockets, their sessions and the node.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use bytes::Buf;
use synod_host::net::{Incoming, Listener, Outbox, OutputBudget, Stream, accept_forever};
use synod_host::{Answer, Call, CallError, Cause, HostHandle, NodeStatus, Secret};
use tokio::io::{AsyncRead, AsyncWriteExt};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::discovery::Discovery;
use super::intake::{ConnectionReader, READ_BYTES};
use super::reply_room::{ReplyRoom, ReservedRoom};
use super::session::{Session, Step};
use crate::clock_refresh::SharedClockRefresh;
use crate::memory::Usage;
use crate::store::{FeatureLevel, Operation, has_script, level_of};

/// The connections beyond the limit that can be refused at the same time.
const REFUSING: usize = 64;
/// The time for the TLS handshake and for `AUTH`.
const LOGIN: Duration = Duration::from_secs(10);
/// How long a closed connection may keep sending. Closing with unread input would reset the
/// connection, and could destroy the last replies.
const LINGER: Duration = Duration::from_millis(500);
/// The seconds for which a client may neither read nor write, if its outbox is full or it was refused.
const SILENT_SECONDS: u32 = 10;
/// How long a command waits for the cluster version that it needs.
const RAISE: Duration = Duration::from_secs(1);
const NOT_READING: &str = "the client does not read its replies";

/// The counters of the RESP port.
#[derive(Debug, Default)]
pub(crate) struct RespCounters {
    pub connections: AtomicU64,
    pub commands: AtomicU64,
    pub refusals: AtomicU64,
    pub unknown_outcomes: AtomicU64,
}

/// The RESP port of one node. Its tasks run on the node's event loop.
pub(crate) struct RespServer {
    host: HostHandle,
    password: Option<Secret>,
    max_connections: u32,
    permits: Semaphore,
    budget: OutputBudget,
    pub reply_room: ReplyRoom,
    clock_refresh: SharedClockRefresh,
    draining: watch::Sender<bool>,
    pub counters: RespCounters,
    /// The level that the node has applied.
    pub level: watch::Sender<FeatureLevel>,
    discovery: Discovery,
}

impl RespServer {
    pub(crate) fn new(
        host: HostHandle,
        password: Option<Secret>,
        max_connections: u32,
        discovery: Discovery,
    ) -> Arc<Self> {
        Arc::new(Self {
            host,
            password,
            max_connections,
            permits: Semaphore::new(max_connections as usize),
            budget: OutputBudget::default(),
            reply_room: ReplyRoom::default(),
            clock_refresh: SharedClockRefresh::default(),
            draining: watch::Sender::new(false),
            counters: RespCounters::default(),
            level: watch::Sender::default(),
            discovery,
        })
    }

    pub(crate) async fn accept(self: Arc<Self>, listener: Box<dyn Listener>) {
        let permits = self.max_connections as usize + REFUSING;
        accept_forever(listener, permits, |incoming, permit| {
            let server = self.clone();
            async move {
                server.serve(incoming).await;
                drop(permit);
            }
        })
        .await;
    }

    /// Keeps the answers of [`Discovery`] current.
    pub(crate) async fn observe_node(self: Arc<Self>) {
        self.discovery.observe(self.host.clone()).await;
    }

    pub(crate) fn open_connections(&self) -> usize {
        self.max_connections as usize - self.permits.available_permits()
    }

    /// Lets each connection finish the commands that it has read, and waits until all have closed.
    pub(crate) async fn drain(&self) {
        self.draining.send_replace(true);
        let _ = self.permits.acquire_many(self.max_connections).await;
    }

    async fn serve(&self, incoming: Incoming) {
        let (remote, permit) = (incoming.remote, self.permits.try_acquire());
        let mut stream = match timeout(LOGIN, incoming.stream).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                return self.report(&remote, &format!("TLS handshake failed: {error}"));
            }
            _ => return,
        };
        if permit.is_ok() {
            stream = self.converse(stream, &remote).await;
        } else if !*self.draining.borrow() {
            self.report(
                &remote,
                &format!(
                    "the limit of {} connections is reached",
                    self.max_connections
                ),
            );
            let _ = timeout(
                LINGER,
                stream.write_all(b"-ERR max number of clients reached\r\n"),
            )
            .await;
        }
        // A node that drains exits once all permits are back, which would reset the connection.
        let _permit = permit.ok().filter(|_| *self.draining.borrow());
        let linger = async {
            stream.shutdown().await?;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _ = timeout(LINGER, linger).await;
    }

    /// Serves a connection until its last reply is written.
    async fn converse(&self, stream: Box<dyn Stream>, remote: &str) -> Box<dyn Stream> {
        let (mut reader, mut writer) = tokio::io::split(stream);
        let outbox = Outbox::new(self.budget.clone());
        let (received, is_refused) = (AtomicU64::new(0), AtomicBool::new(false));
        let answer = async {
            let mut input = ConnectionReader::new(&mut reader, &outbox, &received);
            if let Some(reason) = self.answer(&mut input, &outbox, remote).await {
                is_refused.store(true, Relaxed);
                self.report(remote, &reason);
            }
            drop(input);
            outbox.close();
            // The client may read its replies only after it has written all of its commands.
            let _ = tokio::io::copy(&mut reader, &mut tokio::io::sink()).await;
            std::future::pending().await
        };
        let silence = async {
            let (mut moved, mut seconds) = (0, 0);
            while seconds < SILENT_SECONDS {
                sleep(Duration::from_secs(1)).await;
                let before =
                    std::mem::replace(&mut moved, outbox.written_bytes() + received.load(Relaxed));
                let is_due = moved == before && (outbox.is_full() || is_refused.load(Relaxed));
                seconds = if is_due { seconds + 1 } else { 0 };
            }
        };
        tokio::select! {
            biased;
            never = answer => never,
            _ = outbox.write_without_timeout(&mut writer) => {}
            () = silence => self.report(remote, NOT_READING),
        }
        reader.unsplit(writer)
    }

    /// Reads commands and queues their replies. Returns the reason if it refuses the client.
    async fn answer(
        &self,
        input: &mut ConnectionReader<'_, impl AsyncRead + Unpin>,
        outbox: &Outbox,
        remote: &str,
    ) -> Option<String> {
        let id = self.counters.connections.fetch_add(1, Relaxed) + 1;
        let mut session = Session::new(id.cast_signed(), self.password.clone());
        let mut draining = self.draining.subscribe();
        let (mut switches, mut room) = (None, ReservedRoom::default());
        let login_by = Instant::now() + LOGIN;
        loop {
            let mut rest = &input.bytes[..];
            if session.level < FeatureLevel::MachineVersion2 {
                session.level = *self.level.borrow();
            }
            let step = session.advance(&mut rest);
            input.bytes.advance(input.bytes.len() - rest.len());
            self.counters
                .commands
                .fetch_add(std::mem::take(&mut session.commands), Relaxed);
            if !session.replies.bytes.is_empty() {
                outbox.push(|out| out.append(&mut session.replies.bytes));
                session.replies.bytes.shrink_to(READ_BYTES);
                if !session.is_authenticated() && outbox.is_full() {
                    return Some(NOT_READING.to_owned());
                }
                input.wait_for_room().await;
            }
            room.release();
            match step {
                Step::Flush => tokio::task::yield_now().await,
                Step::Call(call) => {
                    let result = self
                        .call(call, session.commands_in_flight(), &mut room)
                        .await
                        .map(|it| it.result);
                    let bytes = result.as_ref().map_or(0, |it| it.len());
                    if self.budget.is_used_up() && !self.reply_room.extend(&mut room, bytes) {
                        self.counters.unknown_outcomes.fetch_add(1, Relaxed);
                        return Some(
                            "unread replies left no memory for the reply to a write".to_owned(),
                        );
                    }
                    if result == Err(CallError::Failed(Cause::NoSpace)) {
                        session.full_voter =
                            self.host.status().await.and_then(|it| it.space_limited_by);
                    }
                    if let Err(error) = session.complete(result.as_deref().map_err(|error| *error))
                    {
                        self.counters.unknown_outcomes.fetch_add(1, Relaxed);
                        return Some(error.to_string());
                    }
                }
                Step::Sentinel(question) => {
                    self.discovery
                        .answer(&question, remote, &mut session.replies)
                }
                Step::Info { has_sections } => {
                    let (mut status, usage) =
                        (self.host.status().await?, Usage::of(&self.host).await?);
                    if !has_sections && self.discovery.has_directed(remote) {
                        "master".clone_into(&mut status.role);
                    }
                    session.replies.bulk(self.info(&status, &usage).as_bytes());
                }
                Step::Close(reason) => return reason,
                Step::Read if input.is_shedding() => {
                    input.answer_shed_commands().await;
                    return Some("its unread replies exceeded the limit".to_owned());
                }
                Step::Read => {
                    let is_anonymous = !session.is_authenticated();
                    let switch = async {
                        switches
                            .get_or_insert_with(|| self.discovery.switches.subscribe())
                            .changed()
                            .await
                    };
                    tokio::select! {
                        biased;
                        _ = draining.wait_for(|draining| *draining) => return None,
                        () = async { sleep_until(login_by).await }, if is_anonymous => {
                            return Some("the client did not authenticate within 10 s".to_owned());
                        }
                        _ = switch, if session.awaits_switch => {
                            self.discovery.publish_address(&mut session.replies);
                        }
                        has_more = input.read() => has_more.then_some(())?,
                    }
                }
            }
        }
    }

    /// Sends the operation of `call`, which has `commands`, through the node's client.
    async fn call<'a>(
        &'a self,
        call: Call,
        commands: &Operation,
        room: &mut ReservedRoom<'a>,
    ) -> Result<Answer, CallError> {
        let mut level = *self.level.borrow();
        if level < FeatureLevel::MachineVersion2 {
            // A new cluster raises its versions just after it has become ready.
            let needed = level_of(&call);
            _ = timeout(RAISE, self.level.subscribe().wait_for(|it| *it >= needed)).await;
            level = *self.level.borrow();
        }
        if commands.needs_tick()
            && !(level == FeatureLevel::MachineVersion2 && has_script(commands.as_bytes()))
        {
            self.clock_refresh.run(self.host.client(), commands).await?;
        }
        (self.reply_room)
            .call(self.host.client(), (call, commands), room)
            .await
    }

    fn info(&self, status: &NodeStatus, usage: &Usage) -> String {
        let leader = status
            .leader
            .map_or_else(String::new, |leader| leader.to_string());
        let lines = [
            "# Server".to_owned(),
            "server_name:synod-kv".to_owned(),
            format!("synod_version:{}", env!("CARGO_PKG_VERSION")),
            // Some clients need this field to choose their commands.
            "redis_version:7.0.0".to_owned(),
            "redis_mode:standalone".to_owned(),
            format!("process_id:{}", std::process::id()),
            "\r\n# Clients".to_owned(),
            format!("connected_clients:{}", self.open_connections()),
            format!("maxclients:{}", self.max_connections),
            "\r\n# Memory".to_owned(),
            format!("used_memory:{}", usage.state_bytes),
            format!("used_memory_rss:{}", usage.resident_bytes),
            format!("maxmemory:{}", usage.quota_bytes),
            "maxmemory_policy:noeviction".to_owned(),
            "\r\n# Keyspace".to_owned(),
            format!(
                "db0:keys={},expires={},avg_ttl=0",
                usage.keys, usage.expiring_keys
            ),
            "\r\n# Persistence".to_owned(),
            "loading:0".to_owned(),
            "\r\n# Stats".to_owned(),
            format!(
                "total_connections_received:{}",
                self.counters.connections.load(Relaxed)
            ),
            format!(
                "total_commands_processed:{}",
                self.counters.commands.load(Relaxed)
            ),
            "\r\n# Replication".to_owned(),
            format!("role:{}", status.role),
            format!("cluster_id:{}", status.cluster),
            format!("member:{}", status.member),
            format!("leader:{leader}"),
            format!("epoch:{}", status.epoch),
            format!("commit_index:{}", status.commit_index),
            format!("applied_index:{}\r\n", status.applied_index),
        ];
        lines.join("\r\n")
    }

    /// Counts a refusal. Logs the first 100, and then every hundredth.
    fn report(&self, remote: &str, reason: &str) {
        let count = self.counters.refusals.fetch_add(1, Relaxed);
        if count < 100 || count.is_multiple_of(100) {
            tracing::warn!("closed the RESP connection from {remote}: {reason}");
        }
    }
}
