//! openraft as a [`ReplicatedLog`]. After each input, its tasks run until all of them are blocked.
//! `known.toml` has fingerprints of panics in this file, which cover their text and line numbers.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::executor::LocalPool;
use openraft::{AsyncRuntime, Config, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::{adapter::kit::host::CommandOutcome, prelude::*};
use tokio::sync::oneshot;

use crate::bugs::{self, FORGETS_COMMITTED, KEEPS_OLDER_SNAPSHOT};
use crate::events;
use crate::executor::Runtime;
use crate::network::{IDS, Message, Network};
use crate::rpc::{self, handle};
use crate::runtime::{Simulated, waking_in_order};
use crate::store::{Store, StoreOptions};
use crate::version::{self, Raft};

pub const COMPACTION: SubjectOption = SubjectOption {
    name: "compaction",
    values: &["keeps-tail", "whole-log"],
    doc: "Whether the log keeps the last 8 entries that a snapshot covers, or none of them.",
};

pub const SNAPSHOTS: SubjectOption = SubjectOption {
    name: "snapshots",
    values: &["instant", "slow"],
    doc: "With `slow`, each boot draws how long it takes to build a snapshot, up to the maximum \
          election timeout. Entries are applied in the meantime.",
};

/// The result of a command, as `client_write` returns it. It is never sent to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub struct Applied {
    #[serde(skip)]
    pub outcome: Option<CommandOutcome>,
}

/// A request to the kit's state machine. Requests are served in order.
pub enum MachineOp {
    /// Applies these entries, each with its index, and returns the results. A no-op is empty.
    Apply(Vec<(u64, Vec<u8>)>, oneshot::Sender<Vec<Applied>>),
    /// Replaces the state with a snapshot that covers all entries below the index.
    Restore(u64, ByteBuf),
    /// Returns the serialised state.
    Serialize(oneshot::Sender<Vec<u8>>),
}

pub struct Log {
    id: u64,
    runtime: Rc<Runtime>,
    pool: LocalPool,
    raft: Raft,
    store: Store,
    network: Network,
    /// The results of `client_write` that have not been sent to clients yet.
    written: Rc<RefCell<Vec<CommandOutcome>>>,
    /// The confirmed reads, as (read id, read index). The read index is exclusive.
    reads: Rc<RefCell<Vec<(u64, u64)>>>,
}

impl Log {
    /// Spawns a background task on this replica's executor.
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.runtime.within(|| drop(Simulated::spawn(task)));
    }

    /// Fails with a redirect to the leader, if known, unless this replica is the leader.
    fn require_leader(&self) -> Result<(), Refusal> {
        match version::leader(&self.raft) {
            Some(leader) if leader == self.id => Ok(()),
            leader => Err(Refusal::Retry(leader.and_then(|leader| IDS.node(leader)))),
        }
    }
}

/// Runs openraft's tasks and serves their state machine requests until all tasks are blocked.
fn run(runtime: &Rc<Runtime>, pool: &mut LocalPool, store: &Store, host: &mut Host) {
    runtime.within(|| {
        loop {
            pool.run_until_stalled();
            let machine_ops = store.machine_ops();
            if machine_ops.is_empty() {
                break;
            }
            for op in machine_ops {
                match op {
                    MachineOp::Apply(commands, reply) => {
                        let execute = |(index, command): (u64, Vec<u8>)| {
                            assert!(index == host.applied(), "not the next entry");
                            let outcome = host.execute(&command);
                            Applied { outcome }
                        };
                        // The requesting task may have ended.
                        drop(reply.send(commands.into_iter().map(execute).collect()));
                    }
                    MachineOp::Restore(applied, bytes) => {
                        let state = ReplicatedState::read(&bytes).expect("the snapshot is intact");
                        host.restore(applied, state);
                    }
                    MachineOp::Serialize(reply) => drop(reply.send(host.machine().bytes())),
                }
            }
        }
    });
}

/// Returns openraft's configuration for the scenario's timeouts.
fn config(setup: &Setup) -> Config {
    let knobs = &setup.knobs;
    let milliseconds = |time: u64| (time / 1_000_000).max(1);
    let keeps_tail = setup.option(COMPACTION.name) != Some("whole-log");
    let config = Config {
        // A third, as in openraft's defaults. 0.9 abandons an RPC after this interval.
        heartbeat_interval: milliseconds(knobs.election_timeout.0.0 / 3),
        election_timeout_min: milliseconds(knobs.election_timeout.0.0),
        election_timeout_max: milliseconds(knobs.election_timeout.1.0) + 1,
        // The time allowed to send, install and store a snapshot.
        install_snapshot_timeout: milliseconds(knobs.election_timeout.1.0 * 10),
        // Every run has snapshots, and a scenario may ask for more of them.
        snapshot_policy: SnapshotPolicy::LogsSinceLast(match knobs.snapshot {
            entries @ 1..24 => entries.into(),
            _ => 24,
        }),
        max_in_snapshot_log_to_keep: if keeps_tail { 8 } else { 0 },
        ..Config::default()
    };
    let config = version::complete_config(config, setup);
    config.validate().expect("the configuration is valid")
}

fn snapshot_build_time(start: &BootInfo) -> Duration {
    if start.setup.option(SNAPSHOTS.name) != Some("slow") {
        return Duration::ZERO;
    }
    let longest = start.setup.knobs.election_timeout.1.0;
    Duration::from_nanos(longest / 256 * u64::from(start.entropy[8]))
}

/// Describes a message to the checkers.
fn label(message: &Message) -> MessageLabel {
    let (kind, vote) = match &message.body {
        Ok(request) => request.kind_and_vote(),
        Err(response) => (response.kind(), None),
    };
    let ballot = vote.and_then(|vote| {
        let leader = vote.leader_id;
        Some((leader.term, IDS.node(leader.node_id)?))
    });
    MessageLabel { kind, ballot }
}

impl ReplicatedLog for Log {
    const NAME: &'static str = version::NAME;
    const KINDS: &'static [&'static str] = rpc::KINDS;
    const SETTINGS: &'static [SubjectOption] = version::SETTINGS;
    const BUGS: &'static [BugInfo] = bugs::ALL;
    const EVENTS: &'static [LogEventKind] = events::KINDS;
    const CAMPAIGNS_WHEN_ASKED: bool = true;
    const SNAPSHOTS_WHEN_ASKED: bool = true;
    const TRANSFERS_LEADERSHIP: bool = version::TRANSFERS_LEADERSHIP;

    fn format(setup: &Setup) -> Vec<u8> {
        Store::format(IDS.all(setup).collect())
    }

    /// Restores the latest snapshot, and runs `Raft::new` to its end.
    fn start(start: &BootInfo, stored: &[u8], host: &mut Host) -> Self {
        let config = config(&start.setup).into();
        let options = StoreOptions {
            forgets_committed: host.is_injected(&FORGETS_COMMITTED),
            keeps_any_snapshot: host.is_injected(&KEEPS_OLDER_SNAPSHOT),
            installs_apart: version::installs_apart(&start.setup),
            build_time: snapshot_build_time(start),
        };
        let id = IDS.of(start.node);
        let store = Store::read(id, stored, options);
        // What openraft writes while it starts is not durable yet, so `settle` reports that.
        store.report(host);
        if let Some((applied, bytes)) = store.snapshot() {
            let state = ReplicatedState::read(&bytes).expect("an intact snapshot");
            host.restore(applied, state);
        }
        let network = Network::new(start.entropy);
        let mut pool = LocalPool::new();
        let runtime = Runtime::new(start.entropy, pool.spawner());
        let raft = Raft::new(id, config, network.clone(), store.clone(), store.clone());
        let mut started = runtime.within(|| Simulated::spawn(raft));
        run(&runtime, &mut pool, &store, host);
        let started = started.try_recv().expect("`Raft::new` does not panic");
        let raft = started
            .expect("what its log has forgotten is in a snapshot")
            .expect("its log is intact");
        Self {
            id,
            runtime,
            pool,
            raft,
            store,
            network,
            written: Rc::default(),
            reads: Rc::default(),
        }
    }

    fn on_message(&mut self, from: Node, bytes: &[u8]) {
        let Ok(message) = bincode::deserialize::<Message>(bytes) else {
            return;
        };
        match message.body {
            Err(answer) => self.network.on_response(message.number, answer),
            Ok(rpc) => {
                let (raft, network) = (self.raft.clone(), self.network.clone());
                self.spawn(async move {
                    if let Some(answer) = handle(raft, rpc).await {
                        let (number, body) = (message.number, Err(answer));
                        network.send(from, Message { number, body });
                    }
                });
            }
        }
    }

    fn on_campaign(&mut self, _: &mut Host) {
        self.spawn(version::campaign(self.raft.clone()));
    }

    fn on_snapshot(&mut self, _: &mut Host) {
        let raft = self.raft.clone();
        self.spawn(async move { drop(raft.trigger().snapshot().await) });
    }

    fn on_transfer(&mut self, to: Node) {
        self.spawn(version::transfer(self.raft.clone(), IDS.of(to)));
    }

    /// Changes the voters through a joint configuration. Removed voters stay as learners.
    fn on_voters(&mut self, voters: &[Node]) {
        let ids: BTreeSet<u64> = voters.iter().map(|voter| IDS.of(*voter)).collect();
        let raft = self.raft.clone();
        self.spawn(async move { drop(raft.change_membership(ids, true).await) });
    }

    /// The client gets the result of `client_write`, or no reply if that call fails.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.require_leader()?;
        let (raft, written) = (self.raft.clone(), Rc::clone(&self.written));
        self.spawn(async move {
            if let Ok(response) = raft.client_write(command.into()).await {
                written.borrow_mut().extend(response.data.outcome);
            }
        });
        Ok(())
    }

    fn on_read(&mut self, read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
        if let Err(refusal) = self.require_leader() {
            return Some(Err(refusal));
        }
        let (raft, reads) = (self.raft.clone(), Rc::clone(&self.reads));
        self.spawn(async move {
            if let Some(below) = version::read_index(&raft).await {
                reads.borrow_mut().push((read, below));
            }
        });
        Some(Ok(()))
    }

    /// openraft reports a fatal error only in its metrics, so this turns it into a panic.
    fn settle(&mut self, host: &mut Host) {
        self.runtime.advance_to(host.clock());
        run(&self.runtime, &mut self.pool, &self.store, host);
        if let Some(error) = version::fatal_error(&self.raft) {
            panic!("openraft has ended: {error}");
        }
        self.store.report(host);
        if let Some(last) = self.store.log_state().last_log_id {
            events::report_membership(last, &self.raft, host);
        }
        if let Some(vote) = self.store.vote() {
            events::report_matches(self.id, &vote, &self.raft, host);
        }
        for (to, message) in self.network.out() {
            let bytes = bincode::serialize(&message).expect("serialising cannot fail");
            host.send(to, label(&message), &bytes, SendPolicy::AtOnce);
        }
        for outcome in self.written.take() {
            host.answer(&outcome, SendPolicy::AtOnce);
        }
        for (read, below) in self.reads.take() {
            host.confirm_read(read, below, SendPolicy::AtOnce);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.store.take(whole)
    }

    fn on_stored(&mut self) {
        self.runtime
            .within(|| waking_in_order(|| self.store.on_stored()));
    }

    /// openraft's default `max_payload_entries`.
    const COUNT_THRESHOLDS: &'static [u32] = &[300];
    /// openraft needs no timer to commit. This leaves room for the writes that it stores one by one.
    const MAX_STALL_HEARTBEATS: Option<u32> = Some(2);
}
