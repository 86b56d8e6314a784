//! `dev`: formats and supervises a local cluster.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use synod_engine::ids::NodeId;
use synod_engine::membership::{ClusterVersion, MAX_NODES};
use synod_host::{Admin, AdminSettings, Cluster, Host, HostBuilder, HostError, Manifest, NodeName};

use super::Result;
use super::output::Output;
use super::target::CLUSTER_FILE;

const FOUNDERS: u16 = 3;
/// The distance from a node's RESP port to its own port, and from there to its HTTP port.
const PORT_OFFSET: u16 = 10_000;
const POLL: Duration = Duration::from_millis(20);
/// How long to wait for the nodes of a `dev` that was just killed to exit.
const UNLOCK: Duration = Duration::from_secs(1);
/// How long to wait for all nodes to catch up, once there is a leader.
const CATCH_UP: Duration = Duration::from_secs(5);

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The folder for the cluster file, the data directories and the logs. An existing cluster in
    /// it is reopened
    #[arg(long)]
    dir: PathBuf,
    /// The RESP port of r1. The other nodes take the next ones
    #[arg(long, default_value_t = 6380, value_parser = clap::value_parser!(u16).range(1..=65_533))]
    port: u16,
}

/// A child process that runs a node. It exits when its standard input closes.
struct LocalNode {
    name: NodeName,
    process: Child,
    log: PathBuf,
    /// The arguments that start the node.
    arguments: Vec<String>,
}

impl Arguments {
    pub(super) fn run(self, output: Output) -> Result {
        let (signal, signalled) = mpsc::channel();
        ctrlc::set_handler(move || _ = signal.send(()))?;
        let (cluster, manifests) = self.open()?;
        let mut nodes = manifests
            .iter()
            .map(|it| self.spawn(it.node))
            .collect::<Result<Vec<_>>>()?;
        let mut started = Vec::new();
        for node in &mut nodes {
            started.push(node.wait_until_started()?);
        }
        let line = |node: &Value| {
            let text = |field: &str| node[field].as_str().unwrap_or_default().to_owned();
            format!(
                "{}  pid {}  RESP {}  metrics http://{}/metrics",
                text("member"),
                node["pid"],
                text("resp"),
                text("metrics")
            )
        };
        let lines: Vec<_> = started.iter().map(line).collect();

        let mut settings = AdminSettings::of(&cluster);
        settings.seeds = manifests
            .into_iter()
            .map(|manifest| manifest.address)
            .collect();
        settings.timeout = Duration::from_secs(30);
        wait_until_ready(Admin::new(settings)?)?;
        output.print(
            &format!("{}\nready", lines.join("\n")),
            &json!({ "cluster": cluster.id, "nodes": started, "ready": true }),
        );

        while signalled.recv_timeout(POLL).is_err() {
            nodes.retain_mut(LocalNode::is_running);
            if nodes.is_empty() {
                return Err("all nodes have exited".into());
            }
        }
        Ok(())
    }

    /// Returns the cluster and its nodes that have a data directory. Formats only an empty folder.
    fn open(&self) -> Result<(Cluster, Vec<Manifest>)> {
        let file = self.dir.join(CLUSTER_FILE);
        if !file.exists() {
            if fs::read_dir(&self.dir).is_ok_and(|mut entries| entries.next().is_some()) {
                return Err(format!(
                    "{} has files, but no {CLUSTER_FILE}; choose an empty folder",
                    self.dir.display()
                )
                .into());
            }
            for address in (0..FOUNDERS).map(|index| loopback(self.port + index)) {
                TcpListener::bind(address)
                    .map_err(|error| format!("cannot listen on {address}: {error}"))?;
            }
            let addresses = (0..FOUNDERS).map(|index| free_address(self.port + index, 1));
            let cluster = Cluster::generate(addresses.collect::<Result<Vec<_>>>()?)?;
            for node in cluster.founder_names() {
                Host::format(self.node_dir(node), &cluster, node)?;
            }
            cluster.save(&file)?;
        }
        let (cluster, mut manifests) = (Cluster::load(&file)?, Vec::new());
        for node in (0..MAX_NODES).map(|id| NodeName(NodeId(id))) {
            match open_when_unlocked(&self.node_dir(node)) {
                Ok(builder) => manifests.push(builder.manifest().clone()),
                Err(HostError::NotFormatted(_)) if u16::from(node.0.0) >= FOUNDERS => {}
                Err(error @ HostError::NotFormatted(_)) => {
                    tracing::warn!("{node} stays down: {error}")
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok((cluster, manifests))
    }

    fn node_dir(&self, node: NodeName) -> PathBuf {
        self.dir.join(node.to_string())
    }

    fn spawn(&self, name: NodeName) -> Result<LocalNode> {
        let port = self
            .port
            .checked_add(name.0.0.into())
            .ok_or("--port is too high")?;
        let (dir, log) = (self.node_dir(name), self.dir.join(format!("{name}.log")));
        let arguments = [
            "--resp",
            &loopback(port).to_string(),
            "--metrics",
            &free_address(port, 2)?.to_string(),
        ]
        .map(String::from);
        let log_file = File::options().create(true).append(true).open(&log);
        let is_inherited =
            |(name, _): &(OsString, OsString)| !name.as_encoded_bytes().starts_with(b"SYNOD_KV_");
        let process = Command::new(std::env::current_exe()?)
            .env_clear()
            .envs(std::env::vars_os().filter(is_inherited))
            .args(["start", "--exit-with-stdin", "--format", "json", "--dir"])
            .arg(&dir)
            .args(&arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log_file.map_err(|error| format!("cannot open {}: {error}", log.display()))?)
            .spawn()?;
        let arguments = ["--dir".to_owned(), dir.display().to_string()]
            .into_iter()
            .chain(arguments)
            .collect();
        Ok(LocalNode {
            name,
            process,
            log,
            arguments,
        })
    }
}

impl LocalNode {
    /// Returns the node's report of its ports.
    fn wait_until_started(&mut self) -> Result<Value> {
        let mut line = String::new();
        BufReader::new(self.process.stdout.take().ok_or("the node has no output")?)
            .read_line(&mut line)?;
        let report: Value = serde_json::from_str(&line).unwrap_or_default();
        if report["pid"].is_number() {
            return Ok(report);
        }
        let reason = report["error"].as_str().unwrap_or("it exited");
        Err(format!(
            "{} did not start: {reason} (its log is {})",
            self.name,
            self.log.display()
        )
        .into())
    }

    fn is_running(&mut self) -> bool {
        let Ok(Some(status)) = self.process.try_wait() else {
            return true;
        };
        let (name, log, arguments) = (self.name, self.log.display(), self.arguments.join(" "));
        tracing::warn!(
            "{name} has ended with {status}; its log is {log}. To restart it: synod-kv start {arguments}"
        );
        false
    }
}

impl Drop for LocalNode {
    fn drop(&mut self) {
        // A stopped process would not see its input close. A kill is as safe as any other exit.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn open_when_unlocked(dir: &Path) -> std::result::Result<HostBuilder, HostError> {
    let started = Instant::now();
    loop {
        match HostBuilder::open(dir) {
            Err(HostError::Locked(_)) if started.elapsed() < UNLOCK => std::thread::sleep(POLL),
            result => return result,
        }
    }
}

/// Waits for a leader, and for a while until the members have caught up and the version is raised.
fn wait_until_ready(mut admin: Admin) -> Result {
    admin.leader()?;
    let started = Instant::now();
    while started.elapsed() < CATCH_UP {
        let mut nodes = admin
            .survey()
            .into_iter()
            .filter_map(|(_, status)| status.ok());
        if nodes.all(|it| {
            it.standing == "joining"
                || (it.ready
                    && (it.version, it.machine_version)
                        == (ClusterVersion::LATEST.0, it.max_machine_version))
        }) {
            break;
        }
        std::thread::sleep(POLL);
    }
    Ok(())
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Returns the port `offsets` times [`PORT_OFFSET`] away from `port`, or any other if that is taken.
fn free_address(port: u16, offsets: u16) -> Result<SocketAddr> {
    let distance = offsets * PORT_OFFSET;
    let preferred = port
        .checked_add(distance)
        .unwrap_or_else(|| port - distance);
    let listener =
        TcpListener::bind(loopback(preferred)).or_else(|_| TcpListener::bind(loopback(0)))?;
    Ok(listener.local_addr()?)
}
