//! Tests of the adapter, of the injected bugs, and of the findings in `reports/findings/`. A test
//! of a finding asserts the faulty behaviour, so it fails once the crate is fixed.

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use synod_sim::prelude::*;
use synod_sim::testing::{CheckScope, Settings};
use synod_sim::testing::{Tested, passes};

use crate::disk::Store;
use crate::log::{Command, Log};

const OMNI: LogSubject<Log<true>> = LogSubject::SUBJECT;

synod_sim::test!(
    healthy,
    "smoke/healthy-3",
    seeds = 0..2,
    subject = &OMNI,
    set = [WITHOUT_SNAPSHOTS]
);
synod_sim::test!(
    power_loss,
    "storage/power-loss-in-recovery",
    seeds = 0..3,
    subject = &OMNI,
    set = [WITHOUT_SNAPSHOTS]
);

const WITHOUT_SNAPSHOTS: &str = "subject.snapshots=off";

fn run(set: &[&str], scenario: &str, seed: u64, bug: Option<&str>) {
    let settings = Settings {
        subject: Some(Tested::name(&OMNI)),
        bug: bug.map(str::to_owned),
        set: set.iter().map(|set| (*set).to_owned()).collect(),
        ..Settings::default()
    };
    passes("", scenario, seed..seed + 1, settings);
}

#[test]
#[should_panic(expected = "exactly-once")]
fn snapshots_lose_acknowledged_writes() {
    // Use only the black-box checks, because the others would fail first.
    let settings = Settings {
        subject: Some(Tested::name(&OMNI)),
        judges: Some(CheckScope::Client),
        ..Settings::default()
    };
    let folder = env!("CARGO_MANIFEST_DIR");
    passes(folder, "found/delta-snapshot.toml", 33..34, settings);
}

#[test]
#[should_panic(expected = "safety `")]
fn messages_before_sync_is_found() {
    let bug = Some("messages-before-sync");
    run(
        &[WITHOUT_SNAPSHOTS],
        "storage/power-loss-in-recovery",
        2,
        bug,
    );
}

#[test]
#[should_panic(expected = "more often than it was appended (2 read, 1 appended)")]
fn applies_twice_is_found() {
    let bug = Some("applies-twice");
    run(&[WITHOUT_SNAPSHOTS], "safety/lossy-clients", 0, bug);
}

/// Three engines with instant message delivery, and the first of their consecutive ids.
struct Cluster(Vec<OmniPaxos<Command<true>, Store<true>>>, u64);

impl Cluster {
    fn new(first: u64) -> Self {
        let cluster = ClusterConfig {
            configuration_id: 1,
            nodes: (first..first + 3).collect(),
            flexible_quorum: None,
        };
        let build = |pid| {
            let server = ServerConfig {
                pid,
                ..ServerConfig::default()
            };
            let engine = cluster.clone().build_for_server(server, Store::default());
            engine.expect("the configuration is valid")
        };
        let mut engines = Self((first..first + 3).map(build).collect(), first);
        for _ in 0..6 {
            engines.0.iter_mut().for_each(OmniPaxos::tick);
            engines.deliver(None, false);
        }
        engines
    }

    /// Delivers messages until none is left, and returns the number of `Prepare` messages. Drops
    /// all messages to or from `cut`, and duplicates each promise if `twice` is set.
    fn deliver(&mut self, cut: Option<u64>, twice: bool) -> usize {
        let mut prepares = 0;
        loop {
            let mut messages = Vec::new();
            for engine in &mut self.0 {
                engine.take_outgoing_messages(&mut messages);
            }
            if messages.is_empty() {
                return prepares;
            }
            for message in messages {
                let (from, to) = (message.get_sender(), message.get_receiver());
                if cut == Some(from) || cut == Some(to) {
                    continue;
                }
                if let Message::SequencePaxos(paxos) = &message {
                    prepares += usize::from(matches!(paxos.msg, PaxosMsg::Prepare(_)));
                    if twice && matches!(paxos.msg, PaxosMsg::Promise(_)) {
                        self.at(to).handle_incoming(message.clone());
                    }
                }
                self.at(to).handle_incoming(message);
            }
        }
    }

    fn at(&mut self, pid: u64) -> &mut OmniPaxos<Command<true>, Store<true>> {
        &mut self.0[(pid - self.1) as usize]
    }

    fn leader(&self) -> u64 {
        self.0[0].get_current_leader().expect("a leader exists").0
    }

    fn append(&mut self, proposals: std::ops::Range<u64>, cut: Option<u64>) {
        for proposal in proposals {
            let leader = self.leader();
            assert!(self.at(leader).append(command(proposal)).is_ok());
            self.deliver(cut, false);
        }
    }
}

/// See `reports/findings/omnipaxos-delta-snapshot.md`.
#[test]
fn delta_snapshot_is_merged_into_the_wrong_base() {
    let mut cluster = Cluster::new(1);
    let late = cluster.leader() % 3 + 1;
    cluster.append(0..3, None);
    cluster.append(3..5, Some(late));
    let leader = cluster.leader();
    cluster.at(late).reconnected(leader);
    cluster.deliver(None, false);
    assert_eq!(cluster.at(late).get_decided_idx(), 5);
    let log = cluster.at(late).read_decided_suffix(0);
    let [LogEntry::Snapshotted(snapshotted)] = &log.expect("entries are decided")[..] else {
        panic!("expected the log to be one snapshot");
    };
    assert_eq!(snapshotted.trimmed_idx, 5);
    let machine = snapshotted.snapshot.machine();
    // A correct snapshot would hold all five entries.
    assert_eq!(machine.get(b"k").map(|text| &text[..]), Some(&[3, 4][..]));
}

/// See `reports/findings/omnipaxos-stop-sign-counted-twice.md`.
#[test]
fn reconnection_hides_a_decided_stop_sign() {
    let mut cluster = Cluster::new(1);
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    let next = ClusterConfig {
        configuration_id: 2,
        nodes: vec![1, 2, 3],
        flexible_quorum: None,
    };
    assert!(cluster.at(leader).reconfigure(next, None).is_ok());
    cluster.deliver(None, false);
    assert!(cluster.at(follower).is_reconfigured().is_some());
    cluster.at(follower).reconnected(leader);
    cluster.deliver(None, false);
    // The correct results are index 1 and the stop sign.
    assert_eq!(cluster.at(follower).get_accepted_idx(), 2);
    assert_eq!(cluster.at(follower).is_reconfigured(), None);
}

/// See `reports/findings/omnipaxos-trim-ids.md`.
#[test]
fn trim_does_nothing_unless_ids_start_at_1() {
    for (first, trimmed) in [(1, 3), (5, 0)] {
        let mut cluster = Cluster::new(first);
        cluster.append(0..3, None);
        let leader = cluster.leader();
        assert!(cluster.at(leader).trim(None).is_ok());
        // The correct result is 3 in both cases.
        assert_eq!(cluster.at(leader).get_compacted_idx(), trimmed);
    }
}

/// See `reports/findings/omnipaxos-doubled-promise.md`.
#[test]
fn retransmitted_promise_causes_a_second_prepare_phase() {
    for twice in [false, true] {
        let mut cluster = Cluster::new(1);
        let leader = cluster.leader();
        cluster.at(leader % 3 + 1).reconnected(leader);
        // A follower resends its promise after `resend_message_tick_timeout` without a reply.
        assert_eq!(cluster.deliver(None, twice), 1);
        assert!(cluster.at(leader).append(command(0)).is_ok());
        // The correct result is 0 in both cases.
        assert_eq!(cluster.deliver(None, false), usize::from(twice));
    }
}

/// See `reports/findings/omnipaxos-ballots-one-by-one.md`.
#[test]
fn candidate_raises_its_ballot_by_one_per_round() {
    for gap in [10, 40] {
        let mut cluster = Cluster::new(1);
        let (gone, promised, behind) = (1, 2, 3);
        for round in 0..gap {
            cluster.at(2 - round % 2).try_become_leader();
            cluster.deliver(Some(behind), false);
        }
        // The lagging replica ticks first in each round.
        let mut rounds = 0;
        while cluster.at(promised).get_promise().pid == gone || rounds == 0 {
            for pid in [behind, promised] {
                cluster.at(pid).tick();
                cluster.deliver(Some(gone), false);
            }
            rounds += 1;
        }
        println!("a gap of {gap} ballots took {rounds} rounds");
        assert!(rounds >= gap, "{rounds} rounds for a gap of {gap}");
    }
}

/// Returns a command that appends the byte `number` to the key `k`.
fn command(number: u64) -> Command<true> {
    let (key, tag) = (b"k"[..].into(), number.to_le_bytes()[..1].into());
    let proposal = Proposal {
        number,
        client: Client(0),
        sequence: number,
        answered_below: 0,
        call: Call {
            key,
            action: Action::Append(tag),
        },
    };
    Command(proposal.bytes())
}
