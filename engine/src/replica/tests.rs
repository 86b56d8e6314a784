//! Unit tests of the replica. Most assertions have a test that violates them on purpose.

use super::pending_requests::{PendingRead, Reader, RequestKey};
use super::repair_state::RepairState;
use super::serve::MAX_READ_BYTES_PER_STEP;
use super::*;
use crate::bugs::Bug;
use crate::command::Value;
use crate::effects::Destination;
use crate::ids::{ClusterId, CommandPosition};
use crate::io::Halt;
use crate::key_value::{KeyValue, Operation};
use crate::message::{Outcome, RequestId};
use crate::outbox::AfterPromise;
use crate::probe::FullProbe;
use crate::record::Record;
use crate::roles::executor::CommandOutcome;
use crate::snapshot::Snapshot;
use crate::time::{Span, Wall};

mod bugs;
mod invariants;
mod low_space;
mod repairs;
mod rewrites;
mod snapshots;

const BALLOT: Ballot = Ballot {
    round: 1,
    node: NodeId(0),
};
const NOW: Mono = Mono(0);
const CLOCKS: Now = Now {
    mono: NOW,
    wall: Wall(0),
};

fn replica(bug: Option<Bug>) -> (Replica<KeyValue, FullProbe>, Effects) {
    booted(bug, Recovered::default())
}

fn booted(bug: Option<Bug>, recovered: Recovered) -> (Replica<KeyValue, FullProbe>, Effects) {
    let (config, mut fx) = (Config::new(ClusterId(1), NodeId(0), 3), Effects::default());
    let replica = Replica::new(
        config,
        [7; 32],
        recovered,
        KeyValue::default(),
        FullProbe::new(bug),
        CLOCKS,
        &mut fx,
    );
    (replica, fx)
}

/// Returns a leader at `BALLOT` whose phase 1 recovered the slots below `recovered_end`.
fn leader(bug: Option<Bug>, recovered_end: Slot) -> (Replica<KeyValue, FullProbe>, Effects) {
    let (mut replica, fx) = replica(bug);
    replica.outbox = Outbox::new(BALLOT);
    replica.acceptor.on_prepare(BALLOT, &mut replica.probe);
    replica.elector.campaign(BALLOT, NOW, &mut replica.probe);
    replica.elector.lead(BALLOT, NOW, &mut replica.probe);
    replica.proposer.lead_without_phase1(BALLOT, recovered_end);
    (replica, fx)
}

#[test]
#[should_panic(expected = "contract CatchUpReplyIsBounded")]
fn oversized_catch_up_reply_fails_an_assertion() {
    let (mut replica, mut fx) = replica(Some(Bug::RepairFromUndecidedCopy));
    replica.config.message_bytes = 1;
    replica.acceptor.on_prepare(BALLOT, &mut replica.probe);
    let (acceptor, librarian) = (&mut replica.acceptor, &mut replica.chosen_log);
    let value = || Value([0].into());
    librarian.push(Slot(0), value(), &mut replica.probe);
    acceptor.store_accept(BALLOT, Slot(1), value(), Lsn(1), &mut replica.probe);
    replica.on_catch_up(NodeId(1), Slot(0), &mut fx);
}

#[test]
fn window_is_retransmitted_to_a_peer_that_acknowledged_a_later_heartbeat() {
    let sent_again = |bug| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        replica.last_led = Some(BALLOT);
        replica.heartbeat(NOW, &mut fx);
        for slot in (0..3).map(Slot) {
            replica.propose(NOW, slot, Value([1].into()), &mut fx);
        }
        replica.heartbeat(NOW, &mut fx);
        let round = replica.reads.round;
        replica.on_heartbeat_reply(NOW, NodeId(1), BALLOT, round, &mut fx);
        replica.on_heartbeat_reply(NOW, NodeId(2), BALLOT, round - 1, &mut fx);
        fx.sends.clear();
        replica.retransmit(NOW + replica.config.retransmit, &mut fx);
        let to = |peer| {
            fx.sends
                .iter()
                .filter(move |(to, _)| *to == Destination::One(peer))
        };
        [1, 2].map(|peer| to(NodeId(peer)).count())
    };
    assert_eq!(sent_again(None), [3, 1]);
    assert_eq!(sent_again(Some(Bug::OverdueIsLost)), [3, 3]);
}

#[test]
fn follower_without_heartbeats_replies_before_its_fsync() {
    let answers = |bug, lost| {
        let (mut replica, mut fx) = replica(bug);
        replica.repair = lost;
        let leader = BALLOT.next_for(NodeId(1));
        replica.acceptor.on_prepare(leader, &mut replica.probe);
        replica.outbox = Outbox::new(leader);
        let answered = |ms: &u64| {
            let (now, value) = (NOW + Span::from_millis(*ms), Value([1].into()));
            replica.on_accept(now, leader.node, leader, Slot(*ms), value, Slot(0), &mut fx);
            let is_unsolicited_reply =
                |message| matches!(message, Message::HeartbeatReply { round: 0, .. });
            fx.sends
                .drain(..)
                .any(|(_, message)| is_unsolicited_reply(message))
        };
        let values = (0..10_000).step_by(50);
        values.filter(answered).collect::<Vec<_>>()
    };
    let until_the_disk_hangs: Vec<_> = (100..=4_900).step_by(100).collect();
    assert_eq!(answers(None, None), until_the_disk_hangs);
    assert_eq!(answers(Some(Bug::SilentUntilSynced), None), []);
    // A replica that cannot accept must not keep the leader in office.
    let lost = RepairState {
        max_lost_ballot: BALLOT,
        target: None,
        last_copied_record: Lsn(0),
    };
    assert_eq!(answers(None, Some(lost)), []);
}

#[test]
fn accepts_after_a_missing_slot_are_scanned_once() {
    // With a single ballot this bug has no effect, and its counter shows how many accepts are
    // examined.
    let (mut replica, mut fx) = replica(Some(Bug::CommitAppliesStaleBallotEntry));
    let leader = BALLOT.next_for(NodeId(1));
    replica.acceptor.on_prepare(leader, &mut replica.probe);
    replica.outbox = Outbox::new(leader);
    for slot in (1..=2000).map(Slot) {
        let value = Value([1].into());
        replica.on_accept(NOW, leader.node, leader, slot, value, slot, &mut fx);
    }
    assert_eq!(replica.learner.chosen_end(), Slot(2000));
    let scans = replica.probe.count().reached;
    assert!(scans < 5000, "{scans} scans of 2000 accepts");
}

#[test]
fn recent_slot_from_a_lagging_peer_is_valid() {
    let newest = Slot(2 * validate::MAX_SLOT_DISTANCE);
    let (mut behind, mut fx) = replica(None);
    behind
        .learner
        .choose(newest, Value::noop(), &mut behind.probe);
    behind.send_chosen(NodeId(1), newest, &mut fx);
    let (_, observed) = fx.sends.pop().expect("the chosen value is sent");
    let (mut other, _) = replica(None);
    assert!(
        !other.is_valid_message(NodeId(0), &observed),
        "the slot is far ahead of both replicas"
    );
    other.learner.resume(newest, &mut other.probe);
    assert!(other.is_valid_message(NodeId(0), &observed));
}

#[test]
fn leader_with_a_hung_disk_resigns_sooner_if_followers_commit_without_it() {
    let stays = |patience: u64, hangs: bool, votes: &[u8]| {
        let (mut replica, mut fx) = leader(None, Slot(0));
        replica.learner.lead(BALLOT, &mut replica.probe);
        if hangs {
            replica.append_record(Record::Installed { slot: Slot(0) }, &mut fx);
        }
        let later = Mono(patience * (replica.config.election_max.0 + 1));
        for mono in [NOW, later] {
            replica.elector.on_peer_reply(NodeId(1), mono);
            replica.on_deadline(Now { mono, ..CLOCKS }, &mut fx);
            if mono == NOW && hangs {
                replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
                for voter in votes {
                    replica.on_accepted(NOW, NodeId(*voter), BALLOT, &[Slot(0)], &mut fx);
                }
            }
        }
        replica.elector.leads().is_some()
    };
    assert!(stays(HUNG_DISK_TIMEOUTS, false, &[]));
    assert!(stays(SLOW_DISK_TIMEOUTS, true, &[1]));
    assert!(!stays(SLOW_DISK_TIMEOUTS, true, &[1, 2]));
    assert!(!stays(HUNG_DISK_TIMEOUTS, true, &[1]));
}

#[test]
fn duplicate_catch_up_reply_triggers_no_request() {
    let (mut replica, mut fx) = replica(None);
    for expected in [1, 0] {
        let values = vec![Value::noop()];
        replica.on_catch_up_reply(NOW, NodeId(1), Slot(0), values, Slot(9), &mut fx);
        assert_eq!(fx.sends.drain(..).count(), expected);
    }
}

#[test]
#[should_panic(expected = "contract LeaderAcceptsItsProposal")]
fn leader_that_does_not_accept_its_proposal_fails_an_assertion() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica.outbox = Outbox::default();
    replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract HeartbeatReplyMatchesBallot")]
fn counting_a_heartbeat_reply_of_an_earlier_ballot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::AnswerOfAnyLeadership), Slot(0));
    replica.last_led = Some(BALLOT);
    let earlier = Ballot { round: 0, ..BALLOT };
    replica.on_heartbeat_reply(NOW, NodeId(1), earlier, 1, &mut fx);
}

#[test]
#[should_panic(expected = "contract LeaderHoldsItsPromise")]
fn leading_after_a_higher_promise_fails_an_assertion() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica
        .acceptor
        .on_prepare(BALLOT.next_for(NodeId(1)), &mut replica.probe);
    replica.heartbeat(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ProposalsAboveChosen")]
fn proposal_in_a_chosen_slot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica
        .learner
        .choose(Slot(0), Value::noop(), &mut replica.probe);
    replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract PromiseIsDurableFirst")]
fn acting_before_the_promise_is_durable_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    replica.run_after_promise(NOW, BALLOT, AfterPromise::Campaign, &mut fx);
}

#[test]
#[should_panic(expected = "contract OneBVotesWithinPromise")]
fn reporting_an_accept_above_the_promise_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    let mut lenient = FullProbe::without_assertions(None);
    replica.acceptor.store_accept(
        BALLOT.next_for(NodeId(1)),
        Slot(0),
        Value::noop(),
        Lsn(0),
        &mut lenient,
    );
    replica.on_prepare(NOW, NodeId(0), BALLOT, Slot(0), &mut fx);
}

#[test]
fn repeated_prepare_gets_a_single_accept() {
    let (mut replica, mut fx) = replica(None);
    for slot in (0..4).map(Slot) {
        let value = Value([7].into());
        replica
            .acceptor
            .store_accept(Ballot::ZERO, slot, value, Lsn(1), &mut replica.probe);
    }
    let votes = |fx: &mut Effects| {
        fx.sends
            .drain(..)
            .map(|(_, message)| match message {
                Message::Promise { votes, .. } => votes.len(),
                _ => 0,
            })
            .sum::<usize>()
    };
    let mut observed = Vec::new();
    for slot in [0, 0, 0, 1, 1].map(Slot) {
        replica.on_prepare(NOW, NodeId(0), BALLOT, slot, &mut fx);
        replica.on_promise_durable(CLOCKS, BALLOT, &mut fx);
        observed.push(votes(&mut fx));
    }
    assert_eq!(observed, [4, 1, 1, 3, 1], "slots 0, 0, 0, 1, 1");
}

fn acknowledge_missing_accept(promise_is_durable: bool) {
    let (mut replica, mut fx) = replica(None);
    if promise_is_durable {
        replica.outbox = Outbox::new(BALLOT);
    }
    let ack = Ack {
        to: NodeId(1),
        ballot: BALLOT,
        slot: Slot(0),
    };
    replica.acknowledge(NOW, &[ack], &mut fx);
}

#[test]
#[should_panic(expected = "contract TwoBMessageHasVote")]
fn acknowledgement_without_an_accept_fails_an_assertion() {
    acknowledge_missing_accept(true);
}

#[test]
#[should_panic(expected = "contract AckNeedsDurablePromise")]
fn acknowledgement_without_a_durable_promise_fails_an_assertion() {
    acknowledge_missing_accept(false);
}

#[test]
#[should_panic(expected = "contract LoggedChosenMonotonic")]
fn logged_commit_index_ahead_of_the_learner_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    replica.logged_chosen = Slot(9);
    replica.learn(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract AppliedIndexMatchesCommitIndex")]
fn committed_slot_that_is_not_applied_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    replica.learner.resume(Slot(2), &mut replica.probe);
    replica.apply_chosen(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ReadIndexCoversRecovery")]
fn read_index_below_the_recovered_slots_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadBeforeRecoveryCommits), Slot(5));
    let read = Request::Read {
        nonce: 1,
        operation: [].into(),
    };
    replica.serve(NOW, ClientAddr(1), read, &mut fx);
}

#[test]
fn read_gets_busy_when_the_queue_is_full() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let most = replica.config.queue as u64;
    for nonce in 0..=most {
        let operation = [].into();
        replica.serve(
            NOW,
            ClientAddr(1),
            Request::Read { nonce, operation },
            &mut fx,
        );
    }
    assert_eq!(replica.reads.queue.len() as u64, most);
    let observed: Vec<_> = fx
        .replies
        .iter()
        .map(|(_, reply)| (reply.to, reply.outcome.clone()))
        .collect();
    assert_eq!(observed, [(RequestId::Nonce(most), Outcome::Busy)]);
}

#[test]
fn read_results_per_step_are_bounded_in_bytes() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let (key, value) = (&b"k"[..], &vec![7; MAX_READ_BYTES_PER_STEP][..]);
    let mut machine = KeyValue::default();
    let put = encoded(Operation::Put { key, value });
    machine.apply(CommandPosition::default(), &put, &mut Vec::new());
    replica.executor = Executor::new(machine, 4, 0);
    for _ in 0..3 {
        read_waits(&mut replica, Slot(0));
        let read = replica.reads.queue.back_mut().expect("a read is queued");
        if let Reader::Client { operation, .. } = &mut read.reader {
            *operation = encoded(Operation::Get { key }).into();
        }
    }
    replica.serve_reads(&mut fx);
    let busy = fx
        .replies
        .iter()
        .map(|(_, reply)| reply.outcome == Outcome::Busy);
    assert_eq!(busy.collect::<Vec<_>>(), [false, true, true]);
}

#[test]
fn read_larger_than_a_batch_is_refused() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let operation = vec![0; replica.config.batch_bytes as usize + 1].into();
    replica.serve(
        NOW,
        ClientAddr(1),
        Request::Read {
            nonce: 1,
            operation,
        },
        &mut fx,
    );
    assert_eq!(fx.replies[0].1.outcome, Outcome::TooLarge);
}

fn encoded(operation: Operation<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    operation.encode(&mut bytes);
    bytes
}

/// Queues a confirmed read with the read index `below`.
fn read_waits(replica: &mut Replica<KeyValue, FullProbe>, below: Slot) {
    replica.reads.queue.push_back(PendingRead {
        reader: Reader::Client {
            from: ClientAddr(1),
            id: RequestId::Nonce(1),
            operation: [].into(),
        },
        read_index: below,
        round: 0,
    });
}

#[test]
#[should_panic(expected = "contract ReadSeesItsIndex")]
fn read_before_its_index_is_applied_fails_an_assertion() {
    let (mut replica, mut fx) = replica(Some(Bug::ReadIgnoresApplyLag));
    read_waits(&mut replica, Slot(1));
    replica.serve_reads(&mut fx);
}

#[test]
#[should_panic(expected = "contract ReplySentIsAllowed")]
fn reply_for_an_unapplied_slot_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    let place = CommandPosition {
        slot: Slot(5),
        index: 0,
    };
    replica.reply_to_command(
        RequestKey::of(RequestId::Nonce(1), ClientAddr(1)),
        CommandOutcome::Done(place),
        &mut fx,
    );
}

#[test]
fn missing_committed_slot_halts_recovery() {
    let vote = |slot| Record::Vote {
        slot: Slot(slot),
        ballot: BALLOT,
        value: Value::noop(),
    };
    let halt = |slots: &[u64]| {
        let mut records: Vec<Record> = slots.iter().copied().map(vote).collect();
        records.push(Record::ChosenBelow {
            slot: Slot(3),
            end: Slot(5),
        });
        let recovered = Recovered {
            records,
            ..Recovered::default()
        };
        booted(None, recovered).1.halt
    };
    assert_eq!(halt(&[0, 1, 2, 4]), None);
    assert_eq!(halt(&[0, 2, 4]), Some(Halt::SlotMissing(Slot(1))));
    assert_eq!(halt(&[0, 1]), Some(Halt::SlotMissing(Slot(2))));
}

#[test]
fn recovered_values_respect_the_window() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let window = replica.config.window;
    for slot in 0..3 * window {
        replica.proposer.propose_again(Slot(slot), Value::noop());
    }
    replica.fill_window(NOW, &mut fx);
    let accepts = |fx: &Effects| {
        let accept = |sent: &&(Destination, Message)| matches!(sent.1, Message::Accept { .. });
        fx.sends.iter().filter(accept).count() as u64
    };
    assert_eq!(accepts(&fx), window);
    for slot in 0..window {
        replica.learn(NOW, Slot(slot), Value::noop(), &mut fx);
    }
    replica.apply_chosen(NOW, &mut fx);
    assert_eq!(accepts(&fx), 2 * window);
}

#[test]
#[should_panic(expected = "contract DeposedLeaderIsNotFollowed")]
fn following_a_deposed_leader_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    replica
        .acceptor
        .on_prepare(BALLOT.next_for(NodeId(2)), &mut replica.probe);
    let ballot = Ballot {
        node: NodeId(1),
        ..BALLOT
    };
    replica.follow(NOW, NodeId(1), ballot, &mut fx);
}

#[test]
#[should_panic(expected = "contract NewLeaderHasNoQueuedReads")]
fn read_left_from_an_earlier_ballot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadsSurviveStepDown), Slot(0));
    let operation = [].into();
    let read = Request::Read {
        nonce: 1,
        operation,
    };
    replica.serve(NOW, ClientAddr(1), read, &mut fx);
    replica.step_down(NOW, &mut fx);
    let next = BALLOT.next_for(NodeId(0));
    replica.elector.campaign(next, NOW, &mut replica.probe);
    replica.become_leader(NOW, next, &mut fx);
}

#[test]
fn pre_vote_reply_starts_catch_up() {
    let (mut replica, mut fx) = replica(None);
    let reply = Message::CanvassReply {
        ballot: BALLOT,
        granted: false,
        promised: BALLOT,
        chosen_below: Slot(3),
    };
    replica.on_message(CLOCKS, NodeId(2), reply, &mut fx);
    let request = Message::CatchUp { from: Slot(0) };
    assert_eq!(fx.sends, [(Destination::One(NodeId(2)), request)]);
}

#[test]
fn disk_backlog_is_bounded_in_bytes() {
    for (batch, behind) in [(1 << 14, false), (1 << 24, true)] {
        let (mut replica, mut fx) = replica(None);
        replica.config.batch_bytes = batch;
        for _ in 0..2 * replica.config.window {
            replica.log_commit_index(Slot(0), &mut fx);
        }
        assert_eq!(replica.is_backlog_full(), behind);
    }
}

#[test]
#[should_panic(expected = "contract RepairCoversLostSlots")]
fn ending_a_repair_without_a_bound_fails_an_assertion() {
    let (mut replica, _) = replica(None);
    replica.repair = Some(RepairState {
        max_lost_ballot: BALLOT,
        target: None,
        last_copied_record: Lsn(0),
    });
    replica.end_repair(Mono(0));
}

#[test]
fn repair_ends_without_a_leader_once_its_bound_is_known() {
    let (mut replica, mut fx) = replica(None);
    replica.repair = Some(RepairState {
        max_lost_ballot: BALLOT,
        target: None,
        last_copied_record: Lsn(0),
    });
    let above = BALLOT.next_for(NodeId(1));
    let heartbeat = Message::Heartbeat {
        ballot: above,
        round: 1,
        chosen_below: Slot(1),
        reported_below: Slot(1),
    };
    replica.on_message(CLOCKS, NodeId(1), heartbeat, &mut fx);
    assert!(fx.snapshot.is_none());
    let value = Message::CatchUpReply {
        from: Slot(0),
        values: vec![Value::noop()],
        chosen_below: Slot(1),
    };
    replica.on_message(CLOCKS, NodeId(2), value, &mut fx);
    assert_eq!(fx.snapshot.map(|snapshot| snapshot.below), Some(Slot(1)));
}

#[test]
fn repairing_follower_stops_replying_when_its_snapshot_hangs() {
    let (mut replica, _) = replica(None);
    replica.repair = Some(RepairState {
        max_lost_ballot: BALLOT,
        target: None,
        last_copied_record: Lsn(0),
    });
    replica.start_snapshot(&mut Effects::default());
    let later = Mono(HUNG_DISK_TIMEOUTS * (replica.config.election_max.0 + 1));
    let mut answers = |mono| {
        let mut fx = Effects::default();
        let heartbeat = Message::Heartbeat {
            ballot: BALLOT.next_for(NodeId(1)),
            round: 1,
            chosen_below: Slot(0),
            reported_below: Slot(0),
        };
        replica.on_message(Now { mono, ..CLOCKS }, NodeId(1), heartbeat, &mut fx);
        fx.sends.len()
    };
    assert_eq!([NOW, later].map(&mut answers), [1, 0]);
}

#[test]
fn repairing_replica_ignores_a_late_pre_vote_grant() {
    let grant = |lost: Option<Halt>| {
        let recovered = Recovered {
            promised: BALLOT,
            lost,
            ..Recovered::default()
        };
        let (mut replica, mut fx) = booted(None, recovered);
        let now = Now {
            mono: Mono(u64::MAX),
            wall: Wall(0),
        };
        replica.on_deadline(now, &mut fx);
        let reply = Message::CanvassReply {
            ballot: BALLOT.next_for(NodeId(0)),
            granted: true,
            promised: BALLOT,
            chosen_below: Slot(0),
        };
        replica.on_message(now, NodeId(1), reply, &mut fx);
        fx.promise
    };
    assert_eq!(grant(None), Some(BALLOT.next_for(NodeId(0))));
    assert_eq!(grant(Some(Halt::SnapshotLost)), None);
}

#[test]
fn leadership_transfer_campaigns_once_without_a_pre_vote() {
    let (mut replica, mut fx) = replica(None);
    let mut asked = || {
        replica.on_campaign(CLOCKS, &mut fx);
        fx.promise.take()
    };
    let ballot = Ballot::ZERO.next_for(NodeId(0));
    assert_eq!([asked(), asked()], [Some(ballot), None]);
    assert!(fx.sends.is_empty(), "no pre-vote is sent: {:?}", fx.sends);
}
