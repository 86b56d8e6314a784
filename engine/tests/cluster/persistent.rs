//! A node whose state machine persists itself, and is not `Clone`.

use std::collections::VecDeque;

use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, CommandPosition, NodeId, Sequence, SessionId};
use synod_engine::io::{Input, Output, Outputs};
use synod_engine::message::{Outcome, Request};
use synod_engine::node::Node;
use synod_engine::options::Options;
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::probe::FullProbe;
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::Now;
use synod_port::files::{Bytes, DiskOp};

use crate::directory::Directory;

/// A state and the engine's record.
type Commit = (u64, Bytes);

/// Counts its operations, and commits after every four slots.
#[derive(Default)]
struct Counter {
    count: u64,
    last_commit: Option<Commit>,
    /// The number of operations that this instance has applied.
    applied: u64,
    is_from_snapshot: bool,
}

impl StreamingStateMachine for Counter {
    type Checkpoint = u64;

    fn apply(&mut self, _: CommandPosition, _: &[u8], _: &mut Vec<u8>) {
        self.count += 1;
        self.applied += 1;
    }

    fn read(&self, _: &[u8], _: &mut Vec<u8>) {}

    fn digest(&self) -> u64 {
        self.count
    }

    fn checkpoint(&self) -> u64 {
        self.count
    }

    fn save(count: &mut u64, _: u64, out: &mut Vec<u8>) -> bool {
        out.extend(count.to_le_bytes());
        false
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], _: bool) -> Option<usize> {
        let Some(count) = bytes.first_chunk() else {
            return Some(0);
        };
        let loaded = partial.insert(Self::default());
        (loaded.count, loaded.is_from_snapshot) = (u64::from_le_bytes(*count), true);
        Some(count.len())
    }
}

impl PersistentStateMachine for Counter {
    fn recovered_record(&self) -> Option<Bytes> {
        self.last_commit.clone().map(|(_, record)| record)
    }

    fn commit(&mut self, count: u64, record: Bytes) {
        self.last_commit = Some((count, record));
    }

    fn is_committing(&self) -> bool {
        false
    }

    fn reset(&mut self) {
        *self = Self::default();
    }

    fn commit_slots(&self) -> u64 {
        4
    }
}

fn config() -> Config {
    Config::new(ClusterId(7), NodeId(0), 1)
}

/// A cluster of one.
struct Host {
    node: Node<Counter, FullProbe>,
    directory: Directory,
    now: Now,
    pending: VecDeque<Output>,
}

impl Host {
    /// Boots on these files and this commit, and makes the node the leader.
    fn boot(directory: Directory, last_commit: Option<Commit>) -> Self {
        let machine = Counter {
            count: last_commit.as_ref().map_or(0, |(count, _)| *count),
            last_commit,
            ..Counter::default()
        };
        let node = Node::persistent(config(), Options::default(), machine, FullProbe::default());
        let mut host = Self {
            node: node.expect("the settings are valid"),
            directory,
            now: Now::default(),
            pending: VecDeque::new(),
        };
        for input in [Input::Boot { entropy: [1; 32] }, Input::Campaign] {
            host.step(input);
            host.settle();
        }
        host
    }

    fn step(&mut self, input: Input<'_>) {
        let mut outputs = Outputs::new();
        self.node.step(self.now, input, &mut outputs);
        self.pending.extend(outputs);
    }

    /// Performs the outputs up to the first reply, or else all of them.
    fn next_reply(&mut self) -> Option<Outcome> {
        loop {
            match self.pending.pop_front()? {
                Output::Disk { op, what } => {
                    let result = self.directory.perform(&what);
                    self.step(Input::Disk { op, result });
                }
                Output::Reply { bytes, .. } => {
                    return Some(decode_reply(&bytes).expect("it decodes").1.outcome);
                }
                Output::Halt(halt) => panic!("{halt}"),
                Output::Send { .. } | Output::Ready => {}
            }
        }
    }

    fn settle(&mut self) {
        assert_eq!(self.next_reply(), None);
    }

    fn request(&mut self, request: &Request) -> Outcome {
        let bytes = &encode_request(&mut Vec::new(), config().cluster, request);
        let from = ClientAddr(1);
        self.step(Input::Request { from, bytes });
        self.next_reply().expect("the leader replies")
    }

    fn increment(&mut self, session: SessionId, sequence: u64) {
        let outcome = self.request(&Request::Apply {
            session,
            sequence: Sequence(sequence),
            answered_below: Sequence(0),
            operation: [0].into(),
        });
        assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
    }

    fn last_commit(&self) -> Option<Commit> {
        self.node.machine().last_commit.clone()
    }

    /// The count, the operations applied in this boot, and whether a snapshot was loaded.
    fn summary(&self) -> (u64, u64, bool) {
        let it = self.node.machine();
        (it.count, it.applied, it.is_from_snapshot)
    }
}

/// Returns a new node that has executed `count` operations in a session.
fn after(count: u64) -> (Host, SessionId) {
    let mut host = Host::boot(Directory::formatted(&config()), None);
    let Outcome::Registered(session) = host.request(&Request::Register { nonce: 1 }) else {
        panic!("the registration failed");
    };
    (0..count).for_each(|sequence| host.increment(session, sequence));
    (host, session)
}

#[test]
fn commit_waits_for_the_log() {
    let (mut host, _) = after(3);
    let is_write = |output: &Output| {
        matches!(
            output,
            Output::Disk {
                what: DiskOp::Write { .. },
                ..
            }
        )
    };
    assert!(host.pending.iter().any(is_write));
    assert_eq!(host.last_commit(), None);
    host.settle();
    assert_eq!(host.last_commit().map(|(count, _)| count), Some(3));
}

#[test]
fn boot_continues_from_the_last_commit_with_its_sessions() {
    let (mut host, session) = after(2);
    host.step(Input::Snapshot);
    (2..8).for_each(|sequence| host.increment(session, sequence));
    let mut host = Host::boot(host.directory.clone(), host.last_commit());
    assert_eq!(host.summary(), (8, 2, false));
    host.increment(session, 3);
    assert_eq!(host.summary(), (8, 2, false), "a retry is not executed");
}

#[test]
fn unusable_commit_is_replaced_by_the_snapshot_and_the_log() {
    let (mut host, session) = after(5);
    let (early_files, early_commit) = (host.directory.clone(), host.last_commit());
    host.step(Input::Snapshot);
    host.increment(session, 5);
    host.settle();
    let snapshot_files = host.directory.clone();
    (6..12).for_each(|sequence| host.increment(session, sequence));
    host.settle();
    let corrupt = host.last_commit().map(|(count, record)| {
        let mut record = record.to_vec();
        record[30] ^= 1;
        (count, record.into())
    });
    let boot = |files: &Directory, commit| Host::boot(files.clone(), commit).summary();
    for commit in [None, early_commit, corrupt] {
        assert_eq!(boot(&host.directory, commit), (12, 7, true));
    }
    // These logs end before the commit.
    assert_eq!(boot(&snapshot_files, host.last_commit()), (6, 1, true));
    assert_eq!(boot(&early_files, host.last_commit()), (5, 5, false));
}
