//! A randomised fault test of in-memory replicas. Messages are lost, duplicated and reordered,
//! writes become durable late, and crashes lose unsynced writes.
//!
//! The test checks that all replicas apply the same value in each slot, that no request executes
//! twice, that no acknowledged request is lost, and that a read sees everything acknowledged before
//! it was invoked. Encoding and files are left to the simulator.

use std::collections::{BTreeMap, BTreeSet};

use synod_engine::bugs::Bug;
use synod_engine::command::Value;
use synod_engine::config::Config;
use synod_engine::effects::{Destination, Effects};
use synod_engine::fact::Fact;
use synod_engine::ids::{
    Ballot, ClientAddr, ClusterId, CommandPosition, Lsn, NodeId, Sequence, SessionId, Slot,
};
use synod_engine::message::{Message, Outcome, Reply, Request, RequestId};
use synod_engine::probe::FullProbe;
use synod_engine::record::Record;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::snapshot::Snapshot;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::{Now, Span};

#[derive(Clone, Default)]
struct Sum(u64);

impl StateMachine for Sum {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        self.0 = operation.iter().fold(self.0, |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(u64::from(*byte))
        });
        result.extend_from_slice(&self.0.to_le_bytes());
    }

    fn read(&self, _: &[u8], result: &mut Vec<u8>) {
        result.extend_from_slice(&self.0.to_le_bytes());
    }

    fn digest(&self) -> u64 {
        self.0
    }

    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        out.extend_from_slice(&self.0.to_le_bytes());
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Some(Self(u64::from_le_bytes(bytes.try_into().ok()?)))
    }
}

/// A client with up to eight outstanding writes, which also resends old requests.
#[derive(Default)]
struct Client {
    session: Option<SessionId>,
    /// Every request below this has a reply. `answered` holds the later requests that have one.
    answered_below: Sequence,
    answered: BTreeSet<Sequence>,
    /// The first slot beyond everything that the client has seen in a reply.
    seen: Slot,
    /// The value of `seen` when each read was invoked, indexed by nonce.
    reads: Vec<Slot>,
    sent: Vec<Request>,
}

#[derive(Default)]
struct FaultyCluster {
    rng_state: u64,
    now: Now,
    configs: Vec<Config>,
    replicas: Vec<Option<Replica<Sum, FullProbe>>>,
    durable: Vec<Recovered>,
    written: Vec<Vec<Record>>,
    synced: Vec<usize>,
    promising: Vec<Option<Ballot>>,
    saving: Vec<Option<Snapshot>>,
    installed: u64,
    wire: Vec<(NodeId, NodeId, Message)>,
    applied: BTreeMap<Slot, (Value, u64)>,
    executed: BTreeMap<(SessionId, Sequence), CommandPosition>,
    /// The expected state after each slot that changed it.
    sums: BTreeMap<Slot, Sum>,
    client: Client,
    answered: u64,
    read: u64,
    leaders: u64,
    healed: bool,
    bug: Option<Bug>,
}

impl FaultyCluster {
    fn new(seed: u64, nodes: u8, bug: Option<Bug>) -> Self {
        let configs: Vec<Config> = (0..nodes)
            .map(|node| {
                let mut config = Config::new(ClusterId(1), NodeId(node), nodes);
                (config.window, config.message_bytes) = (1 + seed % 8, 64);
                config.snapshot_slots = [0, 3, 20][(seed % 3) as usize];
                config.snapshot_bytes = [0, 0, 0, 400][(seed % 4) as usize];
                config
            })
            .collect();
        let count = usize::from(nodes);
        let mut cluster = Self {
            rng_state: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            configs,
            replicas: (0..count).map(|_| None).collect(),
            durable: vec![Recovered::default(); count],
            written: vec![Vec::new(); count],
            synced: vec![0; count],
            promising: vec![None; count],
            saving: vec![None; count],
            bug,
            ..Self::default()
        };
        (0..count).for_each(|node| cluster.boot(node));
        cluster
    }

    fn draw(&mut self, below: usize) -> usize {
        self.rng_state ^= self.rng_state << 13;
        self.rng_state ^= self.rng_state >> 7;
        self.rng_state ^= self.rng_state << 17;
        usize::try_from(self.rng_state >> 20).expect("44 bits fit in a usize") % below
    }

    fn boot(&mut self, node: usize) {
        self.written[node].clear();
        self.synced[node] = 0;
        self.promising[node] = None;
        self.saving[node] = None;
        self.durable[node].incarnation.0 += 1;
        let mut fx = Effects::default();
        let mut entropy = [0; 32];
        entropy[..8].copy_from_slice(&self.rng_state.to_le_bytes());
        let probe = FullProbe::new(self.bug);
        self.replicas[node] = Some(Replica::new(
            self.configs[node].clone(),
            entropy,
            self.durable[node].clone(),
            Sum::default(),
            probe,
            self.now,
            &mut fx,
        ));
        self.effects(node, fx);
    }

    fn step(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Replica<Sum, FullProbe>, Now, &mut Effects),
    ) {
        let mut fx = Effects::default();
        let Some(replica) = &mut self.replicas[node] else {
            return;
        };
        act(replica, self.now, &mut fx);
        self.effects(node, fx);
    }

    fn effects(&mut self, node: usize, fx: Effects) {
        let me = NodeId(u8::try_from(node).expect("a node index fits in a u8"));
        if let Some(replica) = &mut self.replicas[node] {
            replica.assert_invariants();
            for fact in replica.probe_mut().drain() {
                match fact {
                    Fact::Applied { slot, value, state } => {
                        let known = self
                            .applied
                            .entry(slot)
                            .or_insert_with(|| (value.clone(), state));
                        assert!(*known == (value, state), "slot {slot} differs at {me}");
                    }
                    Fact::Executed {
                        place,
                        session,
                        sequence,
                    } => {
                        let before = self.executed.insert((session, sequence), place);
                        assert!(
                            before.is_none_or(|before| before == place),
                            "a request is executed twice: {sequence:?} at {before:?} and at {place:?}"
                        );
                        if before.is_none() {
                            let last = self.sums.last_key_value();
                            let mut sum = last.map_or(Sum(0), |(_, sum)| sum.clone());
                            sum.apply(
                                CommandPosition::default(),
                                &sequence.0.to_le_bytes(),
                                &mut Vec::new(),
                            );
                            self.sums.insert(place.slot, sum);
                        }
                    }
                    Fact::Installed { below, state } => {
                        self.installed += 1;
                        let last = self.applied.get(&Slot(below.0 - 1));
                        assert_eq!(last.map(|known| known.1), Some(state), "{below} at {me}");
                    }
                    Fact::Led(_) => self.leaders += 1,
                    _ => {}
                }
            }
        }
        assert_eq!(fx.halt, None, "{me}");
        self.written[node].extend(fx.records);
        self.saving[node] = fx.snapshot.or(self.saving[node].take());
        self.promising[node] = fx.promise.or(self.promising[node]);
        for (to, message) in fx.sends {
            match to {
                Destination::One(to) => self.wire.push((me, to, message)),
                Destination::Peers => self.wire.extend(
                    self.configs[node]
                        .peers()
                        .map(|to| (me, to, message.clone())),
                ),
            }
        }
        for (_, reply) in fx.replies {
            if self.healed || self.draw(8) > 0 {
                self.on_reply(&reply);
            }
        }
    }

    fn on_reply(&mut self, reply: &Reply) {
        let client = &mut self.client;
        match (reply.to, &reply.outcome) {
            (_, Outcome::Registered(session)) => {
                client.session = client.session.or(Some(*session));
            }
            (RequestId::Numbered(session, sequence), Outcome::Done { place, .. }) => {
                let executed = self.executed.get(&(session, sequence));
                assert!(
                    executed == Some(place),
                    "a reply reports {place:?}, but {sequence:?} was executed at {executed:?}"
                );
                client.seen = client.seen.max(place.slot.next());
                if sequence >= client.answered_below {
                    client.answered.insert(sequence);
                }
                while client.answered.remove(&client.answered_below) {
                    client.answered_below.0 += 1;
                }
                self.answered += 1;
            }
            (RequestId::Numbered(_, sequence), Outcome::SessionGone) => assert!(
                sequence < client.answered_below,
                "the session expired while {sequence:?} was outstanding"
            ),
            (RequestId::Nonce(nonce), Outcome::Read { below, result }) => {
                let required = client.reads[usize::try_from(nonce).expect("a nonce is an index")];
                assert!(
                    *below >= required,
                    "stale read: it sees {below} slots, but {required} were acknowledged earlier"
                );
                let sum = self.sums.range(..below).next_back();
                let sum = sum.map_or(0, |(_, sum)| sum.0);
                assert!(
                    **result == sum.to_le_bytes(),
                    "a read's result differs from the state after {below} slots"
                );
                client.seen = client.seen.max(*below);
                self.read += 1;
            }
            _ => {}
        }
    }

    /// Returns the client's next request: a read, a write, or a late duplicate of an earlier one.
    fn request(&mut self) -> Request {
        let (kind, ahead, back) = (self.draw(8), self.draw(8), self.draw(20));
        let client = &mut self.client;
        let Some(session) = client.session else {
            return Request::Register { nonce: 1 };
        };
        let request = match kind {
            0 if back < client.sent.len() => {
                return client.sent[client.sent.len() - 1 - back].clone();
            }
            0..3 => {
                client.reads.push(client.seen);
                Request::Read {
                    nonce: client.reads.len() as u64 - 1,
                    operation: [].into(),
                }
            }
            _ => {
                let sequence = Sequence(client.answered_below.0 + ahead as u64);
                Request::Apply {
                    session,
                    sequence,
                    answered_below: client.answered_below,
                    operation: sequence.0.to_le_bytes().into(),
                }
            }
        };
        client.sent.push(request.clone());
        request
    }

    /// Makes the pending promise durable, even if the replica has crashed since writing it.
    fn sync_promise(&mut self, node: usize) {
        if let Some(ballot) = self.promising[node].take() {
            self.durable[node].promised = ballot;
            self.step(node, |replica, now, fx| {
                replica.on_promise_durable(now, ballot, fx)
            });
        }
    }

    fn sync(&mut self, node: usize) {
        let to = self.written[node].len();
        if self.replicas[node].is_some() && to > self.synced[node] {
            let fresh = self.written[node][self.synced[node]..].to_vec();
            self.durable[node].records.extend(fresh);
            self.synced[node] = to;
            self.step(node, |replica, now, fx| {
                replica.on_durable(now, Lsn(to as u64), fx)
            });
        }
        if self.replicas[node].is_some()
            && let Some(snapshot) = self.saving[node].take()
        {
            let below = snapshot.below;
            let needed = |record: &Record| match record {
                Record::Vote { slot, .. } | Record::Learned { slot, .. } => *slot >= below,
                Record::ChosenBelow { .. } | Record::Installed { .. } => true,
            };
            self.durable[node].records.retain(needed);
            self.durable[node].snapshot = Some(snapshot);
            self.step(node, |replica, now, fx| {
                replica.on_saved(now.mono, below, fx)
            });
        }
    }

    fn tick(&mut self) {
        let nodes = self.configs.len();
        match self.draw(if self.healed { 60 } else { 64 }) {
            0..35 if !self.wire.is_empty() => {
                let index = self.draw(self.wire.len());
                let (from, to, message) = self.wire.swap_remove(index);
                let fate = if self.healed { 10 } else { self.draw(12) };
                if fate == 1 {
                    self.wire.push((from, to, message.clone()));
                }
                if fate != 0 {
                    self.step(usize::from(to.0), |replica, now, fx| {
                        replica.on_message(now, from, message, fx)
                    });
                }
            }
            0..44 => {
                let node = self.draw(nodes);
                if self.draw(2) == 0 {
                    self.sync_promise(node);
                }
                self.sync(node);
            }
            44..52 => {
                self.now.mono = self.now.mono + Span::from_millis(1 + self.draw(12) as u64);
                for node in 0..nodes {
                    self.step(node, |replica, now, fx| {
                        if replica
                            .deadline()
                            .is_some_and(|deadline| deadline <= now.mono)
                        {
                            replica.on_deadline(now, fx);
                        }
                    });
                }
            }
            52..58 => {
                let node = self.draw(nodes);
                let request = self.request();
                self.step(node, |replica, now, fx| {
                    replica.on_request(now, ClientAddr(0), request, fx)
                });
            }
            58..60 => {
                let node = self.draw(nodes);
                if self.replicas[node].is_none() {
                    self.boot(node);
                }
            }
            _ if self.draw(4) == 0 => {
                let node = self.draw(nodes);
                self.replicas[node] = None;
            }
            _ => {}
        }
        if self.wire.len() > 300 {
            self.wire.truncate(200);
        }
    }
}

/// Runs the seeds `0..seeds`. Returns the total writes, reads, leaders and installed snapshots.
fn run_seeds(seeds: u64, bug: Option<Bug>) -> [u64; 4] {
    let mut sums = [0; 4];
    for seed in 0..seeds {
        let mut cluster = FaultyCluster::new(
            seed,
            [3, 5, 1, 4][usize::try_from(seed % 4).expect("less than 4")],
            bug,
        );
        (0..6_000).for_each(|_| cluster.tick());
        cluster.healed = true;
        (0..6_000).for_each(|_| cluster.tick());
        let before = cluster.answered;
        (0..12_000).for_each(|_| cluster.tick());
        assert!(
            cluster.answered > before,
            "seed {seed}: no write completed after the faults stopped"
        );
        let counts = [
            cluster.answered,
            cluster.read,
            cluster.leaders,
            cluster.installed,
        ];
        sums.iter_mut().zip(counts).for_each(|(sum, n)| *sum += n);
    }
    sums
}

#[test]
fn replicas_agree_under_faults_and_make_progress_afterwards() {
    let [answered, read, leaders, installed] = run_seeds(150, None);
    assert!(
        leaders > 300 && answered > 3_000 && read > 1_000 && installed > 300,
        "too little coverage: {leaders} leaders, {answered} writes, {read} reads, \
         {installed} snapshots"
    );
}

/// Returns the panic message of the first seed that fails with `bug` injected.
fn first_failure(bug: Bug) -> String {
    let Err(panic) = std::panic::catch_unwind(|| run_seeds(150, Some(bug))) else {
        return "no seed failed".to_owned();
    };
    *panic
        .downcast()
        .expect("every panic has a formatted message")
}

/// Each bug must fail the expected assertion. Any other panic counts as a miss.
#[test]
fn injected_bugs_fail_the_expected_assertion() {
    let bugs = [
        (
            Bug::Phase1PicksArbitraryValue,
            "contract ValIsHighestNumberedProposal",
        ),
        (
            Bug::PromiseCountedTwice,
            "contract LeadsWithQuorumOfPromises",
        ),
        (
            Bug::AcceptDoesNotRaisePromise,
            "contract AckNeedsDurablePromise",
        ),
        (Bug::ResentAcceptAckedAtOnce, "contract TwoBMessageHasVote"),
        (Bug::CommitOverHole, "contract AppliedPrefixIsContiguous"),
        (Bug::ReplyBeforeQuorum, "contract ChosenMeansQuorum"),
        (Bug::DedupAtProposeOnly, "contract ExecutedOnce"),
        (
            Bug::ReplyForgottenOneTooEarly,
            "a request is executed twice",
        ),
        (Bug::ReadIgnoresApplyLag, "contract ReadSeesItsIndex"),
        (
            Bug::ReadBeforeRecoveryCommits,
            "contract ReadIndexCoversRecovery",
        ),
        (
            Bug::ReadConfirmedByOnePeerTwice,
            "contract ReadsAreConfirmedByAQuorum",
        ),
        (Bug::ReadNamesItsIndex, "a read's result differs"),
    ];
    let results =
        bugs.map(|(bug, expected)| (bug.description().name, expected, first_failure(bug)));
    let missed = results
        .iter()
        .filter(|(_, expected, message)| !message.starts_with(expected));
    let missed: Vec<_> = missed.collect();
    assert!(missed.is_empty(), "{missed:#?}");
}
