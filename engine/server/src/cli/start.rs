//! `start`: runs one node with its RESP and HTTP ports, until a signal or a halt.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytesize::ByteSize;
use clap::value_parser;
use nix::sys::signal::{SigSet, Signal};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use synod_engine::drift::DriftBound;
use synod_engine::io::Halt;
use synod_engine::node::Node;
use synod_engine::notification::Notification;
use synod_engine::probe::Probe;
use synod_engine::time::Span;
use synod_host::net::{Listener, Tcp, Tls, Transport};
use synod_host::{
    Address, Exit, HostBuilder, HostError, HostHandle, MAX_CLOCK_DRIFT_PPM, Manifest, Secret,
    offline,
};
use tokio::sync::Notify;

use super::Result;
use super::output::Output;
use super::target::warn_if_public;
use crate::resp::{Discovery, RespServer};
use crate::store::{Store, TimedStore};
use crate::{memory, metrics, upkeep};

/// The descriptors that a node needs besides those of its clients: files, peers, handshakes, and
/// connections that are being refused.
const RESERVED_DESCRIPTORS: u64 = 512;
/// How long a node that shuts down waits for the commands that it has read. Each of them
/// ends within this time, also during an election.
const DRAIN: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The data directory, from `format` or `restore`
    #[arg(long, env = "SYNOD_KV_DIR")]
    dir: PathBuf,
    /// The address for RESP clients
    #[arg(
        long,
        env = "SYNOD_KV_RESP",
        default_value = "127.0.0.1:6380",
        value_name = "HOST:PORT"
    )]
    resp: Address,
    /// The RESP address that clients get through Sentinel discovery [default: that of --resp, with
    /// the host of the node's own address in place of 0.0.0.0]
    #[arg(long, env = "SYNOD_KV_ADVERTISE_RESP", value_parser = reachable, value_name = "HOST:PORT")]
    advertise_resp: Option<Address>,
    /// The name for which clients ask in Sentinel discovery
    #[arg(
        long,
        env = "SYNOD_KV_SENTINEL_NAME",
        default_value = "mymaster",
        value_name = "NAME"
    )]
    sentinel_name: String,
    /// The address for peers, native clients and operators [default: the node's own address]
    #[arg(long, env = "SYNOD_KV_LISTEN", value_name = "HOST:PORT")]
    listen: Option<Address>,
    /// The address for /metrics and /ready, over plain HTTP [default: none]
    #[arg(long, env = "SYNOD_KV_METRICS", value_name = "HOST:PORT")]
    metrics: Option<Address>,
    /// The most RESP connections, and separately the most native clients
    #[arg(long, default_value_t = 1024, value_parser = value_parser!(u32).range(1..=1_000_000), value_name = "N")]
    max_connections: u32,
    /// Refuse to grow the state beyond this size, such as 2GiB; 0 turns the quota off. The leader's
    /// setting applies [default: a quarter of the memory that the process may use]
    #[arg(long, env = "SYNOD_KV_QUOTA", value_name = "SIZE")]
    quota: Option<ByteSize>,
    /// The most disk space for the node's files, such as 10GiB, and at least 1MiB. The state can take from a third
    /// to nearly half of it. Give all nodes the same [default: as much as the node needs, until the disk is full]
    #[arg(long, env = "SYNOD_KV_DISK_BUDGET", value_name = "SIZE", value_parser = disk_budget)]
    disk_budget: Option<ByteSize>,
    /// Exit at once when standard input closes
    #[arg(long, hide = true)]
    exit_with_stdin: bool,
    #[command(flatten, next_help_heading = "Security")]
    security: Security,
    #[command(flatten, next_help_heading = "Tuning")]
    tuning: Tuning,
}

fn disk_budget(text: &str) -> Result<ByteSize> {
    let size: ByteSize = text.parse()?;
    (size >= ByteSize::mib(1))
        .then_some(size)
        .ok_or_else(|| "it must be at least 1MiB".into())
}

#[derive(clap::Args)]
struct Security {
    /// The PEM file of the trusted certificate authorities
    #[arg(long, env = "SYNOD_KV_TLS_CA", requires_all = ["tls_cert", "tls_key"], value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// The PEM file of the node's certificate
    #[arg(
        long,
        env = "SYNOD_KV_TLS_CERT",
        requires = "tls_ca",
        value_name = "FILE"
    )]
    tls_cert: Option<PathBuf>,
    /// The PEM file of the node's private key
    #[arg(
        long,
        env = "SYNOD_KV_TLS_KEY",
        requires = "tls_ca",
        value_name = "FILE"
    )]
    tls_key: Option<PathBuf>,
    /// A file with the password of RESP and native clients
    #[arg(long, env = "SYNOD_KV_PASSWORD_FILE", value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Listen on non-loopback addresses without TLS or without a password
    #[arg(long)]
    insecure: bool,
    /// Serve --metrics on a non-loopback address. The metrics have no keys or values
    #[arg(long)]
    insecure_metrics: bool,
}

#[derive(clap::Args)]
struct Tuning {
    /// The shortest election timeout
    #[arg(long, default_value = "150ms", value_parser = span, value_name = "TIME")]
    election_min: Span,
    /// The longest election timeout [default: twice the shortest]
    #[arg(long, value_parser = span, value_name = "TIME")]
    election_max: Option<Span>,
    /// The interval between heartbeats [default: a third of the shortest election timeout]
    #[arg(long, value_parser = span, value_name = "TIME")]
    heartbeat: Option<Span>,
    /// Serve reads under a leader lease of this length. It assumes a clock rate within --max-drift-ppm
    #[arg(long, value_parser = span, value_name = "TIME")]
    lease: Option<Span>,
    /// The most by which this machine's clock runs fast or slow, in parts per million. It must cover
    /// the slew rate of the time daemon, or reads under a lease may be stale
    #[arg(
        long,
        requires = "lease",
        default_value_t = MAX_CLOCK_DRIFT_PPM,
        value_parser = value_parser!(u32).range(1..=i64::from(DriftBound::MAX_PPM)),
        value_name = "N"
    )]
    max_drift_ppm: u32,
    /// Take a snapshot after this many slots; 0 turns this trigger off
    #[arg(long, default_value_t = 16_384, value_name = "N")]
    snapshot_slots: u64,
    /// Take a snapshot after this many bytes of commands; 0 turns this trigger off [default: 64 MiB, or
    /// 1/32 of the memory that the process may use if that is less]
    #[arg(long, value_name = "SIZE")]
    snapshot_bytes: Option<ByteSize>,
    /// The length of a log segment, for tests. A command must fit in half of it
    #[arg(long, hide = true)]
    segment_bytes: Option<u32>,
}

impl Arguments {
    pub(super) fn run(self, probe: impl Probe + Send + 'static, output: Output) -> Result {
        // There is nothing to reload, and a logout must not stop a node. Threads inherit the mask.
        SigSet::from(Signal::SIGHUP).thread_block()?;
        if self.exit_with_stdin {
            std::thread::spawn(|| {
                let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
                std::process::exit(0);
            });
        }
        let mut builder = HostBuilder::open(&self.dir)?;
        builder.listen = self.listen.clone().unwrap_or(builder.listen);
        warn_if_public(&self.dir.join("host.toml"));
        self.tuning.apply(&mut builder);
        let transport = self
            .security
            .apply(&mut builder, &self.resp, self.metrics.as_ref())?;
        let (password, max_connections) = (
            builder.password.clone(),
            fit_descriptors(self.max_connections)?,
        );
        builder.max_clients = max_connections as usize;
        builder.stops_when_removed = false;
        builder.options.disk_budget_bytes = self.disk_budget.map(|it| it.as_u64());
        let own_address = builder.manifest().address.clone();
        let boot_port = metrics::BootPort::new(self.metrics.clone());
        let port = boot_port.clone();
        builder.on_notification(move |it| {
            if *it == Notification::SpaceLow {
                port.open();
            }
        });

        let host = builder.start_with(|config, options| {
            let store = TimedStore::of_node((config.cluster.0, config.node.0));
            Node::with_options(config, options, store, probe)
        });
        let host = host.map_err(|error| explain(error, &self.dir))?;
        let handle = host.handle().clone();
        handle.runtime().block_on(boot_port.close());
        let resp_listener = listen(&handle, &transport.with_slow_readers(), &self.resp)?;
        let http_listener = self
            .metrics
            .map(|it| listen(&handle, &Tcp::default(), &it))
            .transpose()?;
        let (resp_address, http_address) = (
            resp_listener.address(),
            http_listener.as_ref().map(|it| it.address()),
        );
        let advertised = self
            .advertise_resp
            .map_or_else(|| advertised(&self.resp, &resp_address, &own_address), Ok)?;
        let discovery = Discovery::new(self.sentinel_name, advertised);
        let resp = RespServer::new(handle.clone(), password, max_connections, discovery);
        handle.runtime().spawn(resp.clone().accept(resp_listener));
        handle.runtime().spawn(resp.clone().observe_node());
        let quota = self
            .quota
            .map_or_else(memory::default_quota_bytes, |it| it.as_u64());
        memory::check_quota(quota);
        handle
            .runtime()
            .spawn(upkeep::run(handle.clone(), resp.clone(), quota));
        if let Some(listener) = http_listener {
            handle.runtime().spawn(metrics::accept(
                listener,
                Some((handle.clone(), resp.clone())),
            ));
        }
        shut_down_on_signal_or_removal(handle.clone(), resp)?;

        let (member, address, pid) = (handle.member(), handle.listens_on(), std::process::id());
        let http = http_address
            .as_ref()
            .map(|it| format!(", metrics {it}"))
            .unwrap_or_default();
        output.print(
            &format!("{member} has started: pid {pid}, address {address}, RESP {resp_address}{http}"),
            &json!({ "member": member, "pid": pid, "address": address, "resp": resp_address, "metrics": http_address }),
        );
        match host.wait().map_err(|error| explain(error, &self.dir))? {
            Exit::Removed => tracing::info!(
                "{member} was removed from the cluster; {} can be deleted",
                self.dir.display()
            ),
            _ => tracing::info!("{member} has stopped"),
        }
        Ok(())
    }
}

impl Security {
    /// Checks the addresses against the rules, and sets the transport and the password.
    fn apply(
        &self,
        builder: &mut HostBuilder,
        resp: &Address,
        metrics: Option<&Address>,
    ) -> Result<Tcp> {
        let is_protected = self.insecure || (self.tls_ca.is_some() && self.password_file.is_some());
        if let Some(address) = [resp, &builder.listen]
            .into_iter()
            .find(|it| !is_protected && !is_loopback(it))
        {
            return Err(format!(
                "{address} is not a loopback address; pass --tls-ca, --tls-cert, --tls-key and --password-file, or --insecure"
            ).into());
        }
        if let Some(address) =
            metrics.filter(|it| !self.insecure && !self.insecure_metrics && !is_loopback(it))
        {
            return Err(format!("{address} is not a loopback address, and metrics have no TLS; pass --insecure-metrics").into());
        }
        for file in self.password_file.iter().chain(&self.tls_key) {
            warn_if_public(file);
        }
        let mut tls = None;
        if let (Some(authority), Some(certificate), Some(key)) =
            (&self.tls_ca, &self.tls_cert, &self.tls_key)
        {
            let manifest = builder.manifest();
            tls.insert(Tls::for_node(authority, certificate, key)?)
                .check_certificate(manifest.cluster.id, manifest.node)?;
        }
        let transport = Tcp::new(tls);
        builder.transport = Arc::new(transport.clone());
        builder.password = self
            .password_file
            .as_deref()
            .map(read_password)
            .transpose()?;
        Ok(transport)
    }
}

impl Tuning {
    fn apply(&self, builder: &mut HostBuilder) {
        let config = &mut builder.config;
        config.election_min = self.election_min;
        config.election_max = self.election_max.unwrap_or(self.election_min.twice());
        config.heartbeat = self.heartbeat.unwrap_or(Span(self.election_min.0 / 3));
        config.snapshot_slots = self.snapshot_slots;
        config.snapshot_bytes = self
            .snapshot_bytes
            .map_or_else(memory::default_snapshot_bytes, |it| it.as_u64());
        config.segment_bytes = self.segment_bytes.unwrap_or(config.segment_bytes);
        config.batch_bytes = config.batch_bytes.min(config.segment_bytes / 2);
        builder.options.lease = self.lease;
        builder.options.max_drift = self.lease.and(DriftBound::from_ppm(self.max_drift_ppm));
    }
}

/// Returns the port that is `bound`, with the host that was `asked` for unless that is a wildcard.
fn advertised(asked: &Address, bound: &Address, own: &Address) -> Result<Address> {
    let bound: SocketAddr = bound.as_str().parse()?;
    let named = if bound.ip().is_unspecified() {
        own
    } else {
        asked
    };
    let (host, _) = named.as_str().rsplit_once(':').unwrap_or_default();
    Ok(format!("{host}:{}", bound.port()).parse()?)
}

fn reachable(text: &str) -> Result<Address> {
    if text.ends_with(":0")
        || text
            .parse()
            .is_ok_and(|it: SocketAddr| it.ip().is_unspecified())
    {
        return Err("clients cannot connect to a wildcard address or to port 0".into());
    }
    Ok(text.parse()?)
}

fn span(text: &str) -> Result<Span> {
    Ok(Span(
        humantime::parse_duration(text)?.as_nanos().try_into()?,
    ))
}

/// A name that does not resolve counts as loopback, because listening on it fails.
fn is_loopback(address: &Address) -> bool {
    address
        .as_str()
        .to_socket_addrs()
        .into_iter()
        .flatten()
        .all(|it| it.ip().is_loopback())
}

fn read_password(path: &Path) -> Result<Secret> {
    let text = synod_host::internal::read_text(path)?;
    match text
        .trim_start_matches('\u{feff}')
        .trim_end_matches(['\r', '\n'])
    {
        "" => Err(format!("the password in {} is empty", path.display()).into()),
        password => Ok(Secret::new(password)),
    }
}

/// Raises the limit on descriptors, and returns the connections per port that fit in it. Clients
/// must not be able to take the descriptors that the node needs for its files.
fn fit_descriptors(connections: u32) -> Result<u32> {
    let (limit, needed) = (
        getrlimit(Resource::Nofile),
        2 * u64::from(connections) + RESERVED_DESCRIPTORS,
    );
    if limit.current.is_some_and(|current| current < needed) {
        let current = Some(limit.maximum.map_or(needed, |maximum| maximum.min(needed)));
        let _ = setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    }
    let granted = getrlimit(Resource::Nofile)
        .current
        .unwrap_or(needed)
        .min(needed);
    match u32::try_from(granted.saturating_sub(RESERVED_DESCRIPTORS) / 2)? {
        0 => Err(format!(
            "the process may open only {granted} files; raise `ulimit -n` to {needed}"
        )
        .into()),
        fitting => {
            if fitting < connections {
                tracing::warn!(
                    "the process may open only {granted} files, so each port takes {fitting} connections"
                );
            }
            Ok(fitting)
        }
    }
}

fn listen(host: &HostHandle, transport: &Tcp, address: &Address) -> Result<Box<dyn Listener>> {
    let listener = host.runtime().block_on(transport.listen(address));
    Ok(listener.map_err(|error| format!("cannot listen on {address}: {error}"))?)
}

/// On SIGTERM, SIGINT or the node's removal, hands over the leadership, answers the commands in
/// flight, and stops.
fn shut_down_on_signal_or_removal(host: HostHandle, resp: Arc<RespServer>) -> Result {
    let (on_signal, runtime) = (Arc::new(Notify::new()), host.runtime().clone());
    let signalled = on_signal.clone();
    runtime.spawn(async move {
        tokio::select! {
            () = signalled.notified() => {}
            _ = host.removed() => {}
        }
        tracing::info!("shutting down");
        host.hand_over().await;
        let _ = tokio::time::timeout(DRAIN, resp.drain()).await;
        host.stop();
    });
    Ok(ctrlc::set_handler(move || on_signal.notify_one())?)
}

/// Adds the operator's next step to a halt.
fn explain(error: HostError, dir: &Path) -> String {
    match error {
        HostError::Halted {
            halt: Halt::Foreign | Halt::Reconfigured { .. },
            ..
        } => {
            let stored = offline::open(dir, Store::default())
                .ok()
                .map(|replica| replica.config());
            let mismatch =
                stored.and_then(|stored| Manifest::load(dir).ok()?.check_matches(&stored).err());
            mismatch.unwrap_or(error).to_string()
        }
        // The engine names its settings as fields, and this program as flags.
        HostError::Settings(reason) => ["election_min", "election_max", "heartbeat", "lease"]
            .iter()
            .fold(reason, |text, name| {
                text.replace(
                    &format!("`{name}`"),
                    &format!("--{}", name.replace('_', "-")),
                )
            }),
        HostError::Halted {
            halt: Halt::PromiseLost | Halt::LogDamaged { .. } | Halt::SnapshotLost,
            ..
        } => {
            format!(
                "{error}. If the other members are a quorum, move the directory aside, `format` a new one with \
                 --join-at, start it, and run `member replace`. Otherwise keep all directories, and `restore` \
                 a new cluster from the newest"
            )
        }
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};
    use synod_host::{Cluster, Host};

    use super::*;

    fn drift_bound(flags: &str) -> Result<Option<DriftBound>> {
        let command = Tuning::augment_args(Command::new("start").no_binary_name(true));
        let matches = command.try_get_matches_from(flags.split_whitespace())?;
        let dir = tempfile::tempdir()?;
        Host::format(&dir, &Cluster::generate(["localhost:7380"])?, "r1".parse()?)?;
        let mut builder = HostBuilder::open(&dir)?;
        Tuning::from_arg_matches(&matches)?.apply(&mut builder);
        Ok(builder.options.max_drift)
    }

    #[test]
    fn lease_allows_for_a_slewed_clock_unless_the_operator_sets_a_bound() -> Result {
        assert_eq!(drift_bound("")?, None);
        assert_eq!(drift_bound("--lease 1s")?, DriftBound::from_ppm(110_000));
        assert_eq!(
            drift_bound("--lease 1s --max-drift-ppm 2000")?,
            DriftBound::from_ppm(2000)
        );
        for refused in [
            "--max-drift-ppm 2000",
            "--lease 1s --max-drift-ppm 0",
            "--lease 1s --max-drift-ppm 500001",
        ] {
            assert!(drift_bound(refused).is_err(), "{refused}");
        }
        Ok(())
    }
}
