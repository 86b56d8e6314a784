//! The HTTP port: `/metrics` for Prometheus, and `/ready` for load balancers.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;
use synod_host::net::{Incoming, Listener, Tcp, Transport, accept_forever};
use synod_host::{Address, HostHandle, NodeStatus};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinHandle;

use crate::memory::Usage;
use crate::resp::RespServer;

const MAX_CONNECTIONS: usize = 32;
const MAX_REQUEST_BYTES: usize = 8 << 10;
/// The time for a whole exchange. Each connection has one.
const EXCHANGE: Duration = Duration::from_secs(3);

const TEXT: &str = "text/plain; charset=utf-8";
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// A running node, or `None` for one whose boot waits for disk space.
type Served = Option<(HostHandle, Arc<RespServer>)>;

/// Serves the port while a boot waits for disk space. Otherwise the port opens after the boot.
#[derive(Clone)]
pub(crate) struct BootPort(Arc<Mutex<BootState>>);

enum BootState {
    Closed(Address),
    Open(JoinHandle<()>),
    Done,
}

impl BootPort {
    pub(crate) fn new(address: Option<Address>) -> Self {
        Self(Arc::new(Mutex::new(
            address.map_or(BootState::Done, BootState::Closed),
        )))
    }

    fn state(&self) -> MutexGuard<'_, BootState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the port, unless the boot has ended. The caller must be on the node's runtime.
    pub(crate) fn open(&self) {
        let mut state = self.state();
        if let BootState::Closed(address) = &*state {
            let address = address.clone();
            *state = BootState::Open(tokio::spawn(async move {
                match Tcp::default().listen(&address).await {
                    Ok(listener) => accept(listener, None).await,
                    Err(error) => tracing::warn!("cannot listen on {address}: {error}"),
                }
            }));
        }
    }

    /// Frees the address after the boot.
    pub(crate) async fn close(&self) {
        let state = std::mem::replace(&mut *self.state(), BootState::Done);
        if let BootState::Open(task) = state {
            task.abort();
            let _ = task.await;
        }
    }
}

pub(crate) async fn accept(listener: Box<dyn Listener>, node: Served) {
    accept_forever(listener, MAX_CONNECTIONS, |incoming, permit| {
        let node = node.clone();
        async move {
            let _ = tokio::time::timeout(EXCHANGE, serve(incoming, &node)).await;
            drop(permit);
        }
    })
    .await;
}

async fn serve(incoming: Incoming, node: &Served) -> io::Result<()> {
    let (mut stream, mut bytes) = (incoming.stream.await?, Vec::new());
    let request = loop {
        if stream.read_buf(&mut bytes).await? == 0 {
            return Ok(());
        }
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        match request.parse(&bytes) {
            Ok(httparse::Status::Complete(_)) => break request.method.zip(request.path),
            Ok(httparse::Status::Partial) if bytes.len() < MAX_REQUEST_BYTES => {}
            _ => break None,
        }
    };
    let request = request.map(|(method, path)| (method, path.split('?').next().unwrap_or(path)));
    let text = |code, body: &str| (code, TEXT, format!("{body}\n"));
    let status = match node {
        Some((host, resp)) => host.status().await.map(|status| (status, host, resp)),
        None => None,
    };
    let (code, kind, body) = match (request, status) {
        (None, _) => text("400 Bad Request", "this port speaks HTTP"),
        (Some(("GET" | "HEAD", "/metrics")), Some((status, host, resp))) => {
            let usage = Usage::of(host).await.unwrap_or_default();
            ("200 OK", OPEN_METRICS, render(&status, &usage, resp))
        }
        (Some(("GET" | "HEAD", "/ready")), Some((status, ..))) if status.ready => {
            text("200 OK", "ready")
        }
        (Some(("GET" | "HEAD", "/ready" | "/metrics")), status) => {
            let reason = status.and_then(|it| it.0.not_ready_reason);
            let otherwise = if node.is_some() {
                "stopped"
            } else {
                "low on space"
            };
            let reason = reason.as_deref().unwrap_or(otherwise);
            text("503 Service Unavailable", &format!("not ready: {reason}"))
        }
        (Some(("GET" | "HEAD", _)), _) => {
            text("404 Not Found", "the paths are /metrics and /ready")
        }
        _ => text("405 Method Not Allowed", "use GET"),
    };
    let head = format!(
        "HTTP/1.1 {code}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let body = if matches!(request, Some(("HEAD", _))) {
        ""
    } else {
        &body
    };
    stream.write_all((head + body).as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with unread input would reset the connection, and could destroy the response.
    tokio::io::copy(&mut stream, &mut tokio::io::sink())
        .await
        .map(drop)
}

fn render(status: &NodeStatus, usage: &Usage, resp: &RespServer) -> String {
    let mut registry = Registry::with_prefix("synod");
    let voters = status.members.iter().filter(|member| member.voter).count();
    let gauges = [
        ("ready", "Whether /ready succeeds", status.ready.into()),
        (
            "is_leader",
            "Whether this node leads",
            status.is_leader().into(),
        ),
        (
            "has_leader",
            "Whether this node knows a leader",
            status.leader.is_some().into(),
        ),
        (
            "repairing",
            "Whether this node repairs a corrupt log",
            status.repairing.into(),
        ),
        (
            "low_on_space",
            "Whether the state cannot grow, or this node lacks its reserved disk space",
            status.low_on_space.into(),
        ),
        (
            "lacks_reserved_space",
            "Whether this node has lost the disk space that every voter holds, or cannot get it",
            status.lacks_reserved_space.into(),
        ),
        (
            "reserved_snapshot_bytes",
            "The longest snapshot for which every voter holds disk space",
            status.reserved_snapshot_bytes,
        ),
        ("epoch", "The number of membership changes", status.epoch),
        (
            "cluster_version",
            "The cluster version",
            status.version.into(),
        ),
        (
            "machine_version",
            "The machine version",
            status.machine_version.into(),
        ),
        ("keys", "The number of keys", usage.keys),
        (
            "expiring_keys",
            "Keys that have a time to live",
            usage.expiring_keys,
        ),
        (
            "state_bytes",
            "The size of the state, as the quota counts it",
            usage.state_bytes,
        ),
        (
            "quota_bytes",
            "The size at which the state stops growing, or 0",
            usage.quota_bytes,
        ),
        (
            "resident_memory_bytes",
            "The resident memory of the process",
            usage.resident_bytes,
        ),
        ("voters", "The number of voters", voters as u64),
        (
            "commit_index",
            "The highest known commit index",
            status.commit_index,
        ),
        (
            "applied_index",
            "The first slot that is not applied",
            status.applied_index,
        ),
        (
            "snapshot_index",
            "The first slot after the newest snapshot",
            status.snapshot_index.unwrap_or(0),
        ),
        (
            "pending_requests",
            "Requests that wait for their reply",
            status.pending_requests,
        ),
        (
            "native_connections",
            "Open connections of native clients and of forwarding nodes",
            status.client_connections,
        ),
        (
            "resp_connections",
            "Open RESP connections",
            resp.open_connections() as u64,
        ),
    ];
    for (name, help, value) in gauges {
        registry.register(name, help, ConstGauge::new(u64::cast_signed(value)));
    }
    let (own, resp) = (&status.counters, &resp.counters);
    let counters = [
        (
            "requests",
            "Requests from native clients and from forwarding nodes",
            own.requests,
        ),
        ("slots_applied", "Slots applied", own.slots_applied),
        ("campaigns", "Elections started", own.campaigns),
        ("elections_won", "Elections won", own.elections_won),
        ("syncs", "Fsyncs", own.syncs),
        (
            "written_bytes",
            "Bytes written to the log and to snapshots",
            own.bytes_written,
        ),
        (
            "preallocated_bytes",
            "Bytes by which free files were lengthened",
            own.bytes_preallocated,
        ),
        (
            "disk_errors",
            "Disk operations that failed",
            own.disk_errors,
        ),
        (
            "peer_sent_bytes",
            "Bytes queued for peers",
            own.peer_bytes_sent,
        ),
        (
            "peer_dropped_frames",
            "Frames dropped because a peer's buffer was full",
            own.peer_frames_dropped,
        ),
        (
            "refusals",
            "Connections refused on the node's port",
            own.refusals,
        ),
        (
            "resp_commands",
            "RESP commands",
            resp.commands.load(Relaxed),
        ),
        (
            "resp_refusals",
            "RESP connections refused or closed",
            resp.refusals.load(Relaxed),
        ),
        (
            "resp_unknown_outcomes",
            "RESP connections closed because a write's outcome is unknown",
            resp.unknown_outcomes.load(Relaxed),
        ),
    ];
    for (name, help, value) in counters {
        registry.register(name, help, ConstCounter::new(value));
    }
    let seconds = Duration::from_nanos(own.sync_nanos).as_secs_f64();
    registry.register(
        "sync_seconds",
        "Time spent in fsyncs",
        ConstCounter::new(seconds),
    );

    let (lag, answers) = (Family::<_, Gauge>::default(), Family::<_, Gauge>::default());
    for member in status
        .members
        .iter()
        .filter(|member| member.reachable.is_some())
    {
        let labels = [("member", member.member.node().to_string())];
        answers
            .get_or_create(&labels)
            .set((member.reachable == Some(true)).into());
        if let Some(slots) = member.lag {
            lag.get_or_create(&labels).set(slots.cast_signed());
        }
    }
    registry.register(
        "member_reachable",
        "At the leader, whether a member answers heartbeats",
        answers,
    );
    registry.register(
        "member_lag_slots",
        "At the leader, the slots by which a member is behind",
        lag,
    );
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &registry)
        .expect("writing to a string succeeds");
    text
}
