//! openraft as a replicated log: its tasks run whenever something has happened, until none of them
//! can go on.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use futures::executor::LocalPool;
use openraft::{AsyncRuntime, Config, Raft, Snapshot, SnapshotPolicy};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;
use synod_sim::adapter::kit::host::Outcome;

use crate::network::{Answer, IDS, Message, Network, Question};
use crate::runtime::{Simulated, World};
use crate::store::{Store, Told, Types, Ways, Wish};

const COMMITTED: OwnSetting = OwnSetting {
    name: "committed",
    values: &["saved", "forgotten"],
    doc: "Whether `save_committed`, which is optional, saves anything.",
};

const SNAPSHOTS: OwnSetting = OwnSetting {
    name: "snapshots",
    values: &["newest", "as-they-come"],
    doc: "Whether one that was being built replaces a newer one that was installed meanwhile, as in \
          openraft-memstore 0.9.25.",
};

const INSTALLATION: OwnSetting = OwnSetting {
    name: "installation",
    values: &["apart", "with-the-log"],
    doc: "Whether a snapshot that is installed reaches the disk after what openraft has the log forget \
          for it, as two files may, or at the same moment.",
};

pub struct Log {
    id: u64,
    world: Rc<World>,
    pool: LocalPool,
    raft: Raft<Types>,
    store: Store,
    network: Network,
    /// What `client_write` has returned.
    written: Rc<RefCell<Vec<Outcome>>>,
    /// Reads that may be answered, and below which index they have to see the log.
    reads: Rc<RefCell<Vec<(u64, u64)>>>,
}

impl Log {
    /// Goes on beside all else.
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.world.within(|| drop(Simulated::spawn(task)));
    }

    /// Who else may do it, when this replica does not lead.
    fn elsewhere(&self) -> Result<(), Refusal> {
        let leader = self.raft.metrics().borrow().current_leader;
        if leader == Some(self.id) {
            return Ok(());
        }
        Err(Refusal::Retry(leader.and_then(|leader| IDS.node(leader))))
    }
}

/// openraft's tasks go on, and the machine does what they wish, until none of them can.
fn run(world: &Rc<World>, pool: &mut LocalPool, store: &Store, host: &mut Host) {
    world.within(|| {
        loop {
            pool.run_until_stalled();
            let wishes = store.wishes();
            if wishes.is_empty() {
                break;
            }
            for wish in wishes {
                match wish {
                    Wish::Apply(commands, asked) => {
                        let execute = |(index, command): (u64, ByteBuf)| {
                            assert!(index == host.applied(), "not the next entry");
                            let outcome = host.execute(&command);
                            Told { outcome }
                        };
                        // Who asked may be gone.
                        drop(asked.send(commands.into_iter().map(execute).collect()));
                    }
                    Wish::Restore(applied, state) => {
                        let machine = Machine::read(&state).expect("its message was intact");
                        host.restore(applied, machine);
                    }
                    Wish::Tell(asked) => drop(asked.send(host.machine().bytes())),
                }
            }
        }
    });
}

async fn answered(raft: Raft<Types>, question: Question) -> Option<Answer> {
    Some(match question {
        Question::Vote(request) => Answer::Vote(raft.vote(request).await.ok()?),
        Question::Append(request) => Answer::Append(raft.append_entries(request).await.ok()?),
        Question::Snapshot(vote, meta, state) => {
            let snapshot = Box::new(state);
            let taken = raft.install_full_snapshot(vote, Snapshot { meta, snapshot });
            Answer::Snapshot(taken.await.ok()?)
        }
    })
}

impl ReplicatedLog for Log {
    const NAME: &'static str = "openraft";
    #[rustfmt::skip]
    const KINDS: &'static [&'static str] = &[
        "prepare", "accept", "heartbeat", "catch-up-reply", "promise", "accepted", "snapshot-taken",
    ];
    const SETTINGS: &'static [OwnSetting] = &[COMMITTED, SNAPSHOTS, INSTALLATION, VOTERS];

    fn format(setup: &Setup) -> Vec<u8> {
        Store::format(IDS.all(setup).collect())
    }

    fn start(start: &Start, stored: &[u8], host: &mut Host) -> Self {
        let knobs = &start.setup.knobs;
        let milliseconds = |time: u64| (time / 1_000_000).max(1);
        let config = Config {
            // A third, as in its defaults. A call that takes longer than a heartbeat is given up.
            heartbeat_interval: milliseconds(knobs.election_timeout.0.0 / 3),
            election_timeout_min: milliseconds(knobs.election_timeout.0.0),
            election_timeout_max: milliseconds(knobs.election_timeout.1.0) + 1,
            // A snapshot has to be sent, installed and stored within this.
            install_snapshot_timeout: milliseconds(knobs.election_timeout.1.0 * 10),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(24),
            max_in_snapshot_log_to_keep: 8,
            ..Config::default()
        };
        let config = Arc::new(config.validate().expect("the settings are right"));
        let ways = Ways {
            forgets_committed: start.setup.own(COMMITTED.name) == Some("forgotten"),
            keeps_any_snapshot: start.setup.own(SNAPSHOTS.name) == Some("as-they-come"),
            installs_apart: start.setup.own(INSTALLATION.name) != Some("with-the-log"),
        };
        let (store, network) = (Store::read(stored, ways), Network::new(start.entropy));
        if let Some((applied, state)) = store.snapshot() {
            host.restore(applied, Machine::read(&state).expect("it is intact"));
        }
        let id = IDS.of(start.node);
        let mut pool = LocalPool::new();
        let world = World::new(start.entropy, pool.spawner());
        let raft = Raft::new(id, config, network.clone(), store.clone(), store.clone());
        let mut started = world.within(|| Simulated::spawn(raft));
        run(&world, &mut pool, &store, host);
        let started = started.try_recv().expect("it does not panic");
        let raft = started
            .expect("what its log has forgotten is in a snapshot")
            .expect("its log is intact");
        Self {
            id,
            world,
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
        match message.what {
            Err(answer) => self.network.on_answer(message.number, answer),
            Ok(question) => {
                let (raft, network) = (self.raft.clone(), self.network.clone());
                self.spawn(async move {
                    if let Some(answer) = answered(raft, question).await {
                        let (number, what) = (message.number, Err(answer));
                        network.send(from, Message { number, what });
                    }
                });
            }
        }
    }

    /// Through a joint configuration; who votes no more stays as a learner.
    fn on_voters(&mut self, voters: &[Node]) {
        let ids: BTreeSet<u64> = voters.iter().map(|voter| IDS.of(*voter)).collect();
        let raft = self.raft.clone();
        self.spawn(async move { drop(raft.change_membership(ids, true).await) });
    }

    /// The client is told what `client_write` returns, and nothing when that fails.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.elsewhere()?;
        let (raft, written) = (self.raft.clone(), Rc::clone(&self.written));
        self.spawn(async move {
            if let Ok(response) = raft.client_write(command.into()).await {
                written.borrow_mut().extend(response.data.outcome);
            }
        });
        Ok(())
    }

    fn on_read(&mut self, read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
        if let Err(refusal) = self.elsewhere() {
            return Some(Err(refusal));
        }
        let (raft, reads) = (self.raft.clone(), Rc::clone(&self.reads));
        self.spawn(async move {
            if let Ok((last, _)) = raft.get_read_log_id().await {
                let below = last.map_or(0, |last| last.index + 1);
                reads.borrow_mut().push((read, below));
            }
        });
        Some(Ok(()))
    }

    fn settle(&mut self, host: &mut Host) {
        self.world.pass(host.clock());
        run(&self.world, &mut self.pool, &self.store, host);
        if let Err(error) = &self.raft.metrics().borrow().running_state {
            panic!("openraft has ended: {error}");
        }
        for (to, message) in self.network.out() {
            let bytes = bincode::serialize(&message).expect("memory takes all");
            host.send(to, message.label(), &bytes, Leaves::AtOnce);
        }
        for outcome in self.written.take() {
            host.answer(&outcome, Leaves::AtOnce);
        }
        for (read, below) in self.reads.take() {
            host.may_read(read, below, Leaves::AtOnce);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.store.take(whole)
    }

    fn on_stored(&mut self) {
        self.world.within(|| self.store.on_stored());
    }
}
