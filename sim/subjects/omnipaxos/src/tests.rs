//! What passes, what is found in the crate, and what is planted. What is found is written up in
//! `reports/findings/`; a test of it that fails says that the crate is mended.

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use synod_sim::prelude::*;
use synod_sim::testing::{Judges, Settings};
use synod_sim::testing::{Tested, passes};

use crate::disk::Shared;
use crate::log::{Command, Log};

const OMNI: Served<Log<true>> = Served::SUBJECT;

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
fn with_snapshots_what_was_acknowledged_is_lost() {
    // Facts would tell sooner.
    let settings = Settings {
        subject: Some(Tested::name(&OMNI)),
        judges: Some(Judges::Client),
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
#[should_panic(expected = "2 times, and it was appended 1 times")]
fn applies_twice_is_found() {
    let bug = Some("applies-twice");
    run(&[WITHOUT_SNAPSHOTS], "safety/lossy-clients", 0, bug);
}

/// Engines that hear each other at once, and ids from `first` on.
struct Cluster(Vec<OmniPaxos<Command<true>, Shared<true>>>, u64);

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
            let engine = cluster.clone().build_for_server(server, Shared::default());
            engine.expect("it is valid")
        };
        let mut it = Self((first..first + 3).map(build).collect(), first);
        for _ in 0..6 {
            it.0.iter_mut().for_each(OmniPaxos::tick);
            it.deliver(None, false);
        }
        it
    }

    /// Until nobody says anything. What `cut` is sent or sends is lost; `twice`: promises are
    /// doubled. How often somebody was asked for a promise.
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

    fn at(&mut self, pid: u64) -> &mut OmniPaxos<Command<true>, Shared<true>> {
        &mut self.0[(pid - self.1) as usize]
    }

    fn leader(&self) -> u64 {
        self.0[0].get_current_leader().expect("there is one").0
    }

    fn append(&mut self, proposals: std::ops::Range<u64>, cut: Option<u64>) {
        for proposal in proposals {
            let leader = self.leader();
            assert!(self.at(leader).append(command(proposal)).is_ok());
            self.deliver(cut, false);
        }
    }
}

/// `reports/findings/omnipaxos-delta-snapshot.md`.
#[test]
fn a_delta_is_merged_into_less_than_what_was_decided() {
    let mut cluster = Cluster::new(1);
    let late = cluster.leader() % 3 + 1;
    cluster.append(0..3, None);
    cluster.append(3..5, Some(late));
    let leader = cluster.leader();
    cluster.at(late).reconnected(leader);
    cluster.deliver(None, false);
    assert_eq!(cluster.at(late).get_decided_idx(), 5);
    let log = cluster.at(late).read_decided_suffix(0);
    let [LogEntry::Snapshotted(snapshotted)] = &log.expect("all is decided")[..] else {
        panic!("a delta was sent");
    };
    assert_eq!(snapshotted.trimmed_idx, 5);
    let machine = snapshotted.snapshot.machine();
    // It should be all five.
    assert_eq!(machine.get(b"k").map(|text| &text[..]), Some(&[3, 4][..]));
}

/// `reports/findings/omnipaxos-stop-sign-counted-twice.md`.
#[test]
fn a_stop_sign_is_gone_after_a_reconnection() {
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
    // It should be 1, and the stop sign.
    assert_eq!(cluster.at(follower).get_accepted_idx(), 2);
    assert_eq!(cluster.at(follower).is_reconfigured(), None);
}

/// `reports/findings/omnipaxos-trim-ids.md`.
#[test]
fn nothing_is_ever_trimmed_when_ids_do_not_begin_at_1() {
    for (first, trimmed) in [(1, 3), (5, 0)] {
        let mut cluster = Cluster::new(first);
        cluster.append(0..3, None);
        let leader = cluster.leader();
        assert!(cluster.at(leader).trim(None).is_ok());
        // It should be 3 in both.
        assert_eq!(cluster.at(leader).get_compacted_idx(), trimmed);
    }
}

/// `reports/findings/omnipaxos-doubled-promise.md`.
#[test]
fn a_promise_that_is_sent_again_costs_a_second_prepare_phase() {
    for twice in [false, true] {
        let mut cluster = Cluster::new(1);
        let leader = cluster.leader();
        cluster.at(leader % 3 + 1).reconnected(leader);
        // A promise is sent again when no answer came within `resend_message_tick_timeout`.
        assert_eq!(cluster.deliver(None, twice), 1);
        assert!(cluster.at(leader).append(command(0)).is_ok());
        // It should be 0 in both.
        assert_eq!(cluster.deliver(None, false), usize::from(twice));
    }
}

/// `reports/findings/omnipaxos-ballots-one-by-one.md`.
#[test]
fn a_ballot_that_was_promised_is_caught_up_with_one_by_one() {
    for gap in [10, 40] {
        let mut cluster = Cluster::new(1);
        let (gone, promised, behind) = (1, 2, 3);
        for round in 0..gap {
            cluster.at(2 - round % 2).try_become_leader();
            cluster.deliver(Some(behind), false);
        }
        // Who is behind has a clock that is a little ahead.
        let mut rounds = 0;
        while cluster.at(promised).get_promise().pid == gone || rounds == 0 {
            for pid in [behind, promised] {
                cluster.at(pid).tick();
                cluster.deliver(Some(gone), false);
            }
            rounds += 1;
        }
        println!("a gap of {gap}: {rounds}");
        assert!(rounds >= gap, "{rounds} of {gap}");
    }
}

/// Appends its number to a text.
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
