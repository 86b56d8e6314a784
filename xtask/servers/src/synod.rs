//! A local cluster of three `synod-kv` processes with their default settings.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::Result;
use crate::process::{Daemon, output, retry};

pub const NODES: usize = 3;

pub struct Cluster {
    program: PathBuf,
    folder: PathBuf,
    pub nodes: Vec<Daemon>,
}

pub const fn resp_port(node: usize) -> u16 {
    17_000 + node as u16
}

impl Cluster {
    pub fn start(program: &Path, folder: &Path) -> Result<Self> {
        let mut cluster = Self {
            program: program.canonicalize()?,
            folder: folder.to_owned(),
            nodes: Vec::new(),
        };
        cluster.run("init 127.0.0.1:17010 127.0.0.1:17011 127.0.0.1:17012")?;
        for node in 0..NODES {
            cluster.run(&format!("format --node r{0} --dir r{0}", node + 1))?;
            cluster.nodes.push(cluster.spawn(node)?);
        }
        cluster.leader()?;
        Ok(cluster)
    }

    pub fn spawn(&self, node: usize) -> Result<Daemon> {
        Daemon::spawn(&mut self.command(&format!(
            "start --dir r{} --resp 127.0.0.1:{}",
            node + 1,
            resp_port(node)
        )))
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

    fn statuses(&self) -> Result<Vec<Value>> {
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
            .args(arguments.split(' '))
            .args(["--format", "json"]);
        command
    }
}
