//! A local cluster of three `synod-kv` processes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use crate::Result;
use crate::process::{Daemon, output, retry};

pub const NODES: usize = 3;
/// The flags with which a short run crosses many snapshots.
pub const FREQUENT_SNAPSHOTS: &str = "--snapshot-slots 512";

pub struct Cluster {
    /// The build that runs commands, and that [`start_node`](Self::start_node) starts.
    pub program: PathBuf,
    pub folder: PathBuf,
    /// The first of the 100 ports that a task may use.
    pub first_port: u16,
    /// The flags of `start`, besides the directory and the address.
    flags: &'static str,
    nodes: [Option<Daemon>; NODES],
}

impl Cluster {
    pub fn start(
        program: &Path,
        folder: &Path,
        first_port: u16,
        flags: &'static str,
    ) -> Result<Self> {
        let mut cluster = Self {
            program: resolve(program)?,
            folder: folder.to_owned(),
            first_port,
            flags,
            nodes: Default::default(),
        };
        let addresses = [10, 11, 12].map(|offset| format!("127.0.0.1:{}", first_port + offset));
        cluster.run(&format!("init {}", addresses.join(" ")))?;
        for node in 0..NODES {
            cluster.run(&format!("format --node r{0} --dir r{0}", node + 1))?;
            cluster.start_node(node)?;
        }
        cluster.leader()?;
        Ok(cluster)
    }

    pub const fn resp_port(&self, node: usize) -> u16 {
        self.first_port + node as u16
    }

    pub fn start_node(&mut self, node: usize) -> Result {
        let (name, port) = (node + 1, self.resp_port(node));
        let log = self.folder.join(format!("r{name}.log"));
        let log = File::options().create(true).append(true).open(log)?;
        let arguments = format!("start --dir r{name} --resp 127.0.0.1:{port} {}", self.flags);
        self.nodes[node] = Some(Daemon::spawn(
            self.command(&arguments)
                .stdout(log.try_clone()?)
                .stderr(log),
        )?);
        Ok(())
    }

    /// Sends SIGKILL to all these nodes, and then waits for them. Each must have been running.
    pub fn kill(&mut self, nodes: &[usize]) -> Result {
        let daemons = nodes.iter().map(|node| self.take(*node));
        let mut daemons = daemons.collect::<Result<Vec<_>>>()?;
        Ok(daemons.iter_mut().try_for_each(|daemon| daemon.0.kill())?)
    }

    /// Sends SIGTERM to the node, which must exit successfully.
    pub fn terminate(&mut self, node: usize) -> Result {
        self.take(node)?.terminate()
    }

    fn take(&mut self, node: usize) -> Result<Daemon> {
        let mut daemon = self.nodes[node].take().ok_or("the node is stopped")?;
        match daemon.0.try_wait()? {
            None => Ok(daemon),
            Some(status) => Err(format!("r{} has ended by itself: {status}", node + 1).into()),
        }
    }

    pub fn pid(&self, node: usize) -> Result<u32> {
        Ok(self.nodes[node]
            .as_ref()
            .ok_or("the node is stopped")?
            .0
            .id())
    }

    pub fn dir(&self, node: usize) -> PathBuf {
        self.folder.join(format!("r{}", node + 1))
    }

    pub fn run(&self, arguments: &str) -> Result<Value> {
        Ok(serde_json::from_str(&output(
            &mut self.command(arguments),
        )?)?)
    }

    /// Waits until all nodes are ready, and returns the index of the leader.
    pub fn leader(&self) -> Result<usize> {
        retry(|| {
            let statuses = self.statuses()?;
            let is_ready = statuses
                .iter()
                .all(|it| it["ready"] == true && it["version"] != 1);
            let leader = statuses.iter().position(|it| it["role"] == "leader");
            Ok(leader
                .filter(|_| is_ready)
                .ok_or("the cluster is not ready")?)
        })
    }

    /// Returns the fsyncs and the written bytes of all nodes so far, with their preallocation.
    pub fn disk_totals(&self) -> Result<[f64; 2]> {
        let statuses = self.statuses()?;
        let sum = |name: &str| {
            statuses
                .iter()
                .filter_map(|it| it["counters"][name].as_f64())
                .sum::<f64>()
        };
        Ok([
            sum("syncs"),
            sum("bytes_written") + sum("bytes_preallocated"),
        ])
    }

    /// Stops an idle cluster, and checks that the files of all nodes give the same state.
    pub fn compare_digests(&mut self) -> Result {
        let applied = retry(|| {
            let statuses = self.statuses()?;
            let applied = &statuses[0]["applied_index"];
            let is_level = statuses.iter().all(|it| it["applied_index"] == *applied);
            Ok(applied
                .as_u64()
                .filter(|_| is_level)
                .ok_or("a node stays behind")?)
        })?;
        // A node may apply a slot before it has written it.
        std::thread::sleep(Duration::from_secs(1));
        self.kill(&[0, 1, 2])?;
        let inspect = |flags: &str| -> Result<Vec<Value>> {
            (1..=NODES)
                .map(|name| self.run(&format!("inspect r{name} {flags}")))
                .collect()
        };
        let snapshots = inspect("")?
            .into_iter()
            .filter_map(|it| it["snapshot_index"].as_u64());
        let slot = snapshots.fold(applied, u64::max);
        let reports = inspect(&format!("--up-to {slot}"))?;
        let digests: Vec<_> = reports
            .iter()
            .filter_map(|it| it["digest"].as_str())
            .collect();
        if digests.len() < NODES || digests.iter().any(|digest| *digest != digests[0]) {
            return Err(format!("the digests below slot {slot} differ: {digests:?}").into());
        }
        println!("all nodes have digest {} below slot {slot}", digests[0]);
        Ok(())
    }

    pub fn statuses(&self) -> Result<Vec<Value>> {
        let status = self.run("status")?;
        Ok((0..NODES)
            .map(|node| status["nodes"][node]["status"].clone())
            .collect())
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.program);
        command
            .current_dir(&self.folder)
            .env("SYNOD_KV_CLUSTER", "cluster.toml");
        command
            .args(arguments.split_whitespace())
            .args(["--format", "json"]);
        command
    }
}

/// Returns the absolute path of a build, because the nodes run in the cluster's folder.
pub fn resolve(program: &Path) -> Result<PathBuf> {
    let resolved = program.canonicalize();
    Ok(resolved.map_err(|error| format!("cannot find {}: {error}", program.display()))?)
}
