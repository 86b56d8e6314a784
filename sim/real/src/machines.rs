//! The server processes and their data directories.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use rustix::process::{Pid, Signal, kill_process};
use synod_adapter::ids::Node;
use synod_adapter::settings::EngineSettings;
use synod_engine::ids::NodeId;
use synod_host::{Address, Cluster, Flush, Host, LogStorage, NodeName, RingSize};

use crate::Result;
use crate::disks::SmallDisk;

/// The program that a node runs.
#[derive(Clone)]
pub struct Server {
    pub program: PathBuf,
    pub bug: Option<String>,
}

/// The faults that are in force on a machine.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub struct Condition {
    pub is_down: bool,
    pub is_paused: bool,
    pub is_full: bool,
}

/// Where the current process of a machine listens, once it has started.
#[derive(Clone, Default)]
pub struct Upstream(Arc<Mutex<Arc<OnceLock<Address>>>>);

impl Upstream {
    pub fn get(&self) -> Option<Address> {
        lock(&self.0).get().cloned()
    }

    /// Forgets the address, and returns the place for that of the next process.
    fn reset(&self) -> Arc<OnceLock<Address>> {
        let next = Arc::new(OnceLock::new());
        *lock(&self.0) = next.clone();
        next
    }
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub const fn name(node: Node) -> NodeName {
    NodeName(NodeId(node.0))
}

/// One replica's machine.
pub struct Machine {
    node: Node,
    server: Server,
    settings: EngineSettings,
    cluster: Cluster,
    /// The address of its proxy, which is the only one that other nodes and clients know.
    pub address: Address,
    upstream: Upstream,
    dir: PathBuf,
    log: PathBuf,
    process: Option<Child>,
    disk: Option<SmallDisk>,
    condition: Condition,
    /// Whether the process has exited by itself. It is then not started again.
    pub has_exited: bool,
    /// Whether the disk was wiped, and no new member has taken the old one's place.
    pub is_lost: bool,
    pub kills: u64,
    /// The exits with an error that no fault explains.
    pub halts: Vec<String>,
}

impl Machine {
    /// Formats a founder, or else a new member. With `can_fill`, tries to give it a small disk.
    pub fn new(
        (node, address, upstream): (Node, Address, Upstream),
        (server, settings, cluster): (&Server, &EngineSettings, &Cluster),
        folder: &Path,
        can_fill: bool,
    ) -> Result<Self> {
        let root = folder.join(node.to_string());
        fs::create_dir(&root)?;
        let machine = Self {
            node,
            server: server.clone(),
            settings: settings.clone(),
            cluster: cluster.clone(),
            address,
            upstream,
            dir: root.join("data"),
            log: folder.join(format!("{node}.log")),
            process: None,
            disk: can_fill.then(|| SmallDisk::mount(&root)).flatten(),
            condition: Condition::default(),
            has_exited: false,
            is_lost: false,
            kills: 0,
            halts: Vec::new(),
        };
        if usize::from(node.0) < cluster.founders.len() {
            Host::format_with(&machine.dir, cluster, name(node), machine.log_storage()?)?;
        } else {
            machine.format_new_member()?;
        }
        Ok(machine)
    }

    fn log_storage(&self) -> Result<LogStorage> {
        Ok(match self.settings.ring {
            Some(bytes) => LogStorage::Ring(RingSize::from_bytes(bytes.into())?, Flush::Msync),
            None => LogStorage::Files,
        })
    }

    fn format_new_member(&self) -> Result {
        let (node, address, log) = (name(self.node), self.address.clone(), self.log_storage()?);
        Ok(Host::format_new_member_with(
            &self.dir,
            &self.cluster,
            node,
            address,
            log,
        )?)
    }

    pub const fn can_fill(&self) -> bool {
        self.disk.is_some()
    }

    pub const fn is_running(&self) -> bool {
        self.process.is_some() && !self.condition.is_paused
    }

    /// Kills, starts, stops or continues the process, and fills or frees the disk. Also notices an exit.
    pub fn enforce(&mut self, wanted: Condition) -> Result {
        if let Some(status) = self
            .process
            .as_mut()
            .map(Child::try_wait)
            .transpose()?
            .flatten()
        {
            (self.process, self.has_exited) = (None, true);
            self.upstream.reset();
            if !status.success() && self.dir.exists() {
                let log = fs::read_to_string(&self.log).unwrap_or_default();
                let last = log
                    .lines()
                    .rfind(|line| !line.starts_with("note:"))
                    .unwrap_or_default();
                self.halts
                    .push(format!("{} ended with {status}: {last}", self.node));
            }
        }
        if let Some(disk) = self
            .disk
            .as_ref()
            .filter(|_| wanted.is_full || self.condition.is_full)
        {
            disk.set_full(wanted.is_full)?;
        }
        let mut is_paused = self.condition.is_paused;
        if wanted.is_down {
            self.kill();
        } else if self.process.is_none() && !self.has_exited {
            self.start()?;
            is_paused = false;
        }
        if let Some(process) = self
            .process
            .as_ref()
            .filter(|_| wanted.is_paused != is_paused)
        {
            kill_process(
                Pid::from_child(process),
                if wanted.is_paused {
                    Signal::STOP
                } else {
                    Signal::CONT
                },
            )?;
        }
        self.condition = wanted;
        Ok(())
    }

    /// Kills the process and deletes its data. The next start finds no data directory, and must exit.
    pub fn wipe(&mut self) -> Result {
        self.kill();
        if self.dir.exists() {
            fs::remove_dir_all(&self.dir)?;
        }
        (self.is_lost, self.has_exited) = (true, false);
        Ok(())
    }

    /// Wipes the disk, and formats it as a new member.
    pub fn renew(&mut self) -> Result {
        self.wipe()?;
        self.format_new_member()
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            self.upstream.reset();
            let _ = process.kill();
            let _ = process.wait();
            self.kills += 1;
        }
    }

    fn start(&mut self) -> Result {
        let settings = &self.settings;
        let reads = if self.kills == 0 {
            settings.reads
        } else {
            settings.reads.after_restart()
        };
        let (min, max) = settings.election_timeout;
        let times = [
            ("election-min", Some(min)),
            ("election-max", Some(max)),
            ("heartbeat", Some(settings.heartbeat)),
            ("lease", reads.lease),
        ];
        let mut process = Command::new(&self.server.program)
            .args("start --format json --exit-with-stdin --listen 127.0.0.1:0 --resp 127.0.0.1:0 --dir".split(' '))
            .arg(&self.dir)
            .args(times.into_iter().filter_map(|(flag, span)| Some(format!("--{flag}={}ns", span?.0))))
            .arg(format!("--snapshot-slots={}", settings.snapshot))
            .arg(format!("--snapshot-bytes={}", settings.snapshot_bytes))
            // A segment then holds as many writes as in the simulator, whose blocks may be smaller.
            .arg(format!("--segment-bytes={}", settings.segment.saturating_mul(4096 / settings.block).min(8 << 20)))
            .env_clear()
            .envs(self.server.bug.iter().map(|bug| ("SYNOD_BUG", bug)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::options().create(true).append(true).open(&self.log)?)
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", self.server.program.display()))?;
        let (output, upstream) = (
            process.stdout.take().ok_or("the server has no output")?,
            self.upstream.reset(),
        );
        std::thread::spawn(move || {
            let report: serde_json::Value =
                serde_json::from_str(&BufReader::new(output).lines().next()?.ok()?).ok()?;
            upstream.set(report["address"].as_str()?.parse().ok()?).ok()
        });
        self.process = Some(process);
        Ok(())
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
    }
}
