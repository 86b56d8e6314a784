//! Benchmarks complete [`Node`]s, including message encoding and the log, on in-memory files.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, NodeId};
use synod_engine::io::{Input, Output, Outputs};
use synod_engine::key_value::KeyValue;
use synod_engine::node::Node;
use synod_engine::time::{Mono, Now, Wall};
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::clients::Clients;
use crate::{Counts, NODES, Workload};

/// An in-memory directory without injected faults.
#[derive(Default)]
struct Files(BTreeMap<FileName, Vec<u8>>);

impl Files {
    fn perform(&mut self, op: DiskOp) -> Result<DiskOk, DiskError> {
        let file = |name| self.0.get(&name).ok_or(DiskError::NotFound);
        let size = |n: u64| usize::try_from(n).expect("an offset fits in a usize");
        match op {
            DiskOp::List => return Ok(DiskOk::Names(self.0.keys().copied().collect())),
            DiskOp::Length(name) => return Ok(DiskOk::Length(file(name)?.len() as u64)),
            DiskOp::Read {
                file: name,
                offset,
                length,
            } => {
                let bytes = file(name)?;
                let start = size(offset).min(bytes.len());
                let end = (start + size(length.into())).min(bytes.len());
                return Ok(DiskOk::Data(Arc::from(&bytes[start..end])));
            }
            DiskOp::Create(name) => {
                self.0.insert(name, Vec::new());
            }
            DiskOp::Write {
                file: name,
                offset,
                data,
            } => {
                let bytes = self.0.get_mut(&name).ok_or(DiskError::NotFound)?;
                let start = size(offset);
                bytes.resize(bytes.len().max(start), 0);
                let (inside, beyond) = data.split_at(data.len().min(bytes.len() - start));
                bytes[start..][..inside.len()].copy_from_slice(inside);
                bytes.extend_from_slice(beyond);
            }
            DiskOp::Truncate { file: name, length } => self
                .0
                .get_mut(&name)
                .ok_or(DiskError::NotFound)?
                .resize(size(length), 0),
            DiskOp::Rename { from, to } => {
                let bytes = self.0.remove(&from).ok_or(DiskError::NotFound)?;
                self.0.insert(to, bytes);
            }
            DiskOp::Remove(name) => {
                self.0.remove(&name).ok_or(DiskError::NotFound)?;
            }
            DiskOp::Sync(_) | DiskOp::SyncDir => {}
        }
        Ok(DiskOk::Done)
    }
}

struct Host {
    node: Node<KeyValue, ()>,
    files: Files,
    /// The disk operations submitted in the current round.
    ops: Vec<(OpId, DiskOp)>,
}

impl Host {
    fn formatted(config: Config) -> Self {
        let files = Node::<KeyValue, ()>::format(&config);
        Self::with(config, Files(files.into_iter().collect()))
    }

    fn with(config: Config, files: Files) -> Self {
        Self {
            node: Node::new(config, KeyValue::new(), ()),
            files,
            ops: Vec::new(),
        }
    }
}

struct Cluster {
    hosts: Vec<Host>,
    now: Now,
    wire: VecDeque<(NodeId, NodeId, Bytes)>,
    requests: VecDeque<(ClientAddr, Bytes)>,
    clients: Clients,
    counts: Counts,
    /// This and the following fields are scratch buffers, reused to avoid allocation.
    ops: Vec<(OpId, DiskOp)>,
    outputs: Outputs,
    buffer: Vec<u8>,
}

/// Elects the first node and runs the workload to completion.
///
/// # Panics
/// If the cluster becomes idle before every command has a reply.
pub fn run(workload: &Workload) -> Counts {
    let hosts = (0..NODES).map(|node| Host::formatted(workload.config(NodeId(node))));
    Cluster::booted(hosts.collect(), workload).serve(workload)
}

/// The files of a one-node cluster that takes no snapshots, so that its log holds every command.
pub struct Log {
    config: Config,
    files: Files,
}

impl Log {
    /// Builds the log by running [`Workload::saturating`] with this many commands.
    pub fn of(commands: u64) -> Self {
        let workload = Workload::saturating(commands);
        let config = Config {
            nodes: 1,
            snapshot_slots: 0,
            snapshot_bytes: 0,
            ..workload.config(NodeId(0))
        };
        let mut cluster = Cluster::booted(vec![Host::formatted(config.clone())], &workload);
        cluster.serve(&workload);
        let files = cluster.hosts.swap_remove(0).files;
        Self { config, files }
    }

    /// Returns the total size of the files in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.0.values().map(|file| file.len() as u64).sum()
    }

    /// Starts a node on the files, and runs it until it has replayed the log and is ready.
    ///
    /// # Panics
    /// If the node becomes idle before it is ready.
    pub fn boot(&mut self) {
        let host = Host::with(self.config.clone(), std::mem::take(&mut self.files));
        let mut cluster = Cluster::booted(vec![host], &Workload::saturating(0));
        let host = cluster.hosts.swap_remove(0);
        assert!(host.node.replica().is_some(), "the node must be ready");
        self.files = host.files;
    }
}

const CLUSTER: ClusterId = ClusterId(1);

impl Cluster {
    /// Boots the nodes and runs them until they are ready.
    fn booted(hosts: Vec<Host>, workload: &Workload) -> Self {
        let mut cluster = Self {
            hosts,
            now: Now {
                mono: Mono(1),
                wall: Wall(0),
            },
            wire: VecDeque::new(),
            requests: VecDeque::new(),
            clients: Clients::new(workload),
            counts: Counts::default(),
            ops: Vec::new(),
            outputs: Outputs::new(),
            buffer: Vec::new(),
        };
        for (node, byte) in (0..cluster.hosts.len()).zip(0..) {
            let entropy = [byte; 32];
            cluster.step(node, Input::Boot { entropy });
        }
        cluster.run_until_idle();
        cluster
    }

    /// Elects the first node and runs the workload to completion.
    fn serve(&mut self, workload: &Workload) -> Counts {
        self.step(0, Input::Campaign);
        self.run_until_idle();
        for (from, request) in self.clients.register() {
            let bytes = encode_request(&mut self.buffer, CLUSTER, &request);
            self.requests.push_back((from, bytes));
        }
        self.run_until_idle();
        self.counts.commands = self.clients.answered();
        assert_eq!(
            self.counts.commands, workload.commands,
            "every command must get a reply"
        );
        self.counts
    }

    /// Runs rounds until the cluster is idle. A round handles client requests, then messages, then
    /// disk operations.
    fn run_until_idle(&mut self) {
        while !self.wire.is_empty() || !self.requests.is_empty() || self.has_pending_io() {
            for _ in 0..self.requests.len() {
                if let Some((from, bytes)) = self.requests.pop_front() {
                    self.counts.bytes += bytes.len() as u64;
                    let bytes = &bytes;
                    self.step(0, Input::Request { from, bytes });
                }
            }
            for _ in 0..self.wire.len() {
                if let Some((from, to, bytes)) = self.wire.pop_front() {
                    self.counts.messages += 1;
                    self.counts.bytes += bytes.len() as u64;
                    let bytes = &bytes;
                    self.step(usize::from(to.0), Input::Message { from, bytes });
                }
            }
            for node in 0..self.hosts.len() {
                let mut ops = std::mem::take(&mut self.ops);
                std::mem::swap(&mut ops, &mut self.hosts[node].ops);
                for (op, what) in ops.drain(..) {
                    let syncs = matches!(what, DiskOp::Sync(_) | DiskOp::SyncDir);
                    self.counts.syncs += u64::from(syncs);
                    let result = self.hosts[node].files.perform(what);
                    self.step(node, Input::Disk { op, result });
                }
                self.ops = ops;
            }
        }
    }

    fn has_pending_io(&self) -> bool {
        self.hosts.iter().any(|host| !host.ops.is_empty())
    }

    fn step(&mut self, node: usize, input: Input<'_>) {
        let host = &mut self.hosts[node];
        host.node.step(self.now, input, &mut self.outputs);
        let from = NodeId(u8::try_from(node).expect("a node index fits in a u8"));
        for output in self.outputs.drain(..) {
            match output {
                Output::Send { to, bytes } => self.wire.push_back((from, to, bytes)),
                Output::Reply { to, bytes } => {
                    self.counts.bytes += bytes.len() as u64;
                    let (_, reply) = decode_reply(&bytes).expect("a node's reply decodes");
                    let (requests, buffer) = (&mut self.requests, &mut self.buffer);
                    self.clients.on_reply(to, &reply, |from, request| {
                        requests.push_back((from, encode_request(buffer, CLUSTER, &request)));
                    });
                }
                Output::Disk { op, what } => host.ops.push((op, what)),
                Output::Ready => {}
                Output::Halt(halt) => panic!("a node halted without a fault: {halt}"),
            }
        }
    }
}
