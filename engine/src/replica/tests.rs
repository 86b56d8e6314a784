//! Unit tests of the replica. Most assertions have a test that violates them on purpose.

use super::clients::commands::RequestKey;
use super::reads::MAX_READ_BYTES_PER_STEP;
use super::*;
use crate::ids::ClusterId;
use crate::key_value::{KeyValue, Operation};
use crate::message::{Reply, Request};
use crate::outbox::{Ack, AfterPromise, Outbox};
use crate::probe::FullProbe;
use crate::roles::acceptor::Acceptor;
use crate::roles::executor::CommandOutcome;
use crate::snapshot::Snapshot;
use crate::tests::{
    ballot, catch_up_reply, encoded, first_in, heartbeat, vote_record, write_request,
};
use crate::time::Wall;

mod bugs;
mod invariants;
mod low_space;
mod repairs;
mod rewrites;
mod snapshots;

type TestReplica = Replica<KeyValue, FullProbe>;

const BALLOT: Ballot = ballot(1, 0);
const NOW: Mono = Mono(0);
const CLOCKS: Now = Now {
    mono: NOW,
    wall: Wall(0),
};

fn replica(bug: Option<Bug>) -> (TestReplica, Effects) {
    booted(bug, Recovered::default())
}

fn booted(bug: Option<Bug>, recovered: Recovered) -> (TestReplica, Effects) {
    let (config, mut fx) = (Config::new(ClusterId(1), NodeId(0), 3), Effects::default());
    let (machine, probe) = (KeyValue::default(), FullProbe::new(bug));
    let replica = Replica::new(config, [7; 32], recovered, machine, probe, CLOCKS, &mut fx);
    (replica, fx)
}

fn booted_from(promised: Ballot, records: Vec<Record>) -> (TestReplica, Effects) {
    let recovered = Recovered {
        promised,
        records,
        ..Recovered::default()
    };
    booted(None, recovered)
}

/// Returns a leader at `BALLOT` whose phase 1 recovered the slots below `recovered_end`.
fn leader(bug: Option<Bug>, recovered_end: Slot) -> (TestReplica, Effects) {
    let (mut replica, fx) = replica(bug);
    promise_durably(&mut replica.core, BALLOT);
    let core = &mut replica.core;
    core.elector.campaign(BALLOT, NOW, &mut core.probe);
    core.elector.lead(BALLOT, NOW, &mut core.probe);
    core.proposer.lead_without_phase1(BALLOT, recovered_end);
    (replica, fx)
}

fn promise(core: &mut Core<FullProbe>, ballot: Ballot) {
    core.acceptor.on_prepare(ballot, &mut core.probe);
}

fn promise_durably(core: &mut Core<FullProbe>, ballot: Ballot) {
    promise(core, ballot);
    core.outbox = Outbox::new(ballot);
}

fn read(replica: &mut TestReplica, nonce: u64, operation: &[u8], fx: &mut Effects) {
    let operation = operation.into();
    let read = Request::Read { nonce, operation };
    replica.on_request(CLOCKS, ClientAddr(1), read, fx);
}

#[test]
#[should_panic(expected = "contract CatchUpReplyIsBounded")]
fn oversized_catch_up_reply_fails_an_assertion() {
    let (mut replica, mut fx) = replica(Some(Bug::RepairFromUndecidedCopy));
    replica.core.config.message_bytes = 1;
    promise(&mut replica.core, BALLOT);
    let (acceptor, librarian) = (&mut replica.core.acceptor, &mut replica.core.chosen_log);
    let value = || Value([0].into());
    librarian.push(Slot(0), value(), &mut replica.core.probe);
    acceptor.store_accept(BALLOT, Slot(1), value(), Lsn(1), &mut replica.core.probe);
    replica.on_catch_up(NodeId(1), Slot(0), &mut fx);
}

#[test]
fn window_is_retransmitted_to_a_peer_that_acknowledged_a_later_heartbeat() {
    let sent_again = |bug| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        replica.ballots.on_lead(BALLOT);
        replica.heartbeat(NOW, &mut fx);
        for slot in (0..3).map(Slot) {
            replica.propose(NOW, slot, Value([1].into()), &mut fx);
        }
        replica.heartbeat(NOW, &mut fx);
        let round = replica.reads.round();
        replica.on_heartbeat_reply(NOW, NodeId(1), BALLOT, round, Slot(0), &mut fx);
        replica.on_heartbeat_reply(NOW, NodeId(2), BALLOT, round - 1, Slot(0), &mut fx);
        fx.sends.clear();
        let later = NOW + replica.core.config.retransmit;
        replica.core.retransmit(later, &mut fx);
        let sent_to = |peer| fx.sends.iter().filter(|(to, _)| *to == peer).count();
        [1, 2].map(|peer| sent_to(Destination::One(NodeId(peer))))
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
        promise_durably(&mut replica.core, leader);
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
    assert_eq!(answers(None, Repair::default()), until_the_disk_hangs);
    assert_eq!(answers(Some(Bug::SilentUntilSynced), Repair::default()), []);
    // A replica that cannot accept must not keep the leader in office.
    assert_eq!(answers(None, Repair::of(BALLOT)), []);
}

#[test]
fn accepts_after_a_missing_slot_are_scanned_once() {
    // With a single ballot this bug has no effect, and its counter shows how many accepts are
    // examined.
    let (mut replica, mut fx) = replica(Some(Bug::CommitAppliesStaleBallotEntry));
    let leader = BALLOT.next_for(NodeId(1));
    promise_durably(&mut replica.core, leader);
    for slot in (1..=2000).map(Slot) {
        let value = Value([1].into());
        replica.on_accept(NOW, leader.node, leader, slot, value, slot, &mut fx);
    }
    assert_eq!(replica.core.learner.chosen_end(), Slot(2000));
    let scans = replica.core.probe.count().reached;
    assert!(scans < 5000, "{scans} scans of 2000 accepts");
}

#[test]
fn recent_slot_from_a_lagging_peer_is_valid() {
    let newest = Slot(2 * validate::MAX_SLOT_DISTANCE);
    let (mut behind, mut fx) = replica(None);
    behind.core.learner.choose(newest, Value::noop(), &mut ());
    behind.core.send_chosen(NodeId(1), newest, &mut fx);
    assert!(fx.sends.is_empty(), "the peer might reject the reply");
    // Earlier releases send it.
    let observed = catch_up_reply(newest, Value::noop(), behind.core.chosen_below());
    let (mut other, _) = replica(None);
    assert!(
        !other.is_valid_message(NodeId(0), &observed),
        "the slot is far ahead of both replicas"
    );
    other.core.learner.resume(newest, &mut other.core.probe);
    assert!(other.is_valid_message(NodeId(0), &observed));
}

#[test]
fn leader_with_a_hung_disk_resigns_sooner_if_followers_commit_without_it() {
    let stays = |patience: u64, hangs: bool, votes: &[u8]| {
        let (mut replica, mut fx) = leader(None, Slot(0));
        replica.core.learner.lead(BALLOT, &mut replica.core.probe);
        if hangs {
            let record = Record::Installed { slot: Slot(0) };
            replica.log.append(record, &mut replica.core, &mut fx);
        }
        let later = Mono(patience * (replica.core.config.election_max.0 + 1));
        for mono in [NOW, later] {
            replica.core.elector.on_peer_reply(NodeId(1), mono);
            replica.on_deadline(Now { mono, ..CLOCKS }, &mut fx);
            if mono == NOW && hangs {
                replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
                for voter in votes {
                    replica.on_accepted(NOW, NodeId(*voter), BALLOT, &[Slot(0)], &mut fx);
                }
            }
        }
        replica.core.elector.leads().is_some()
    };
    assert!(stays(HUNG_DISK_TIMEOUTS.get(), false, &[]));
    assert!(stays(SLOW_DISK_TIMEOUTS.get(), true, &[1]));
    assert!(!stays(SLOW_DISK_TIMEOUTS.get(), true, &[1, 2]));
    assert!(!stays(HUNG_DISK_TIMEOUTS.get(), true, &[1]));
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
    replica.core.outbox = Outbox::default();
    replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract HeartbeatReplyMatchesBallot")]
fn counting_a_heartbeat_reply_of_an_earlier_ballot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::AnswerOfAnyLeadership), Slot(0));
    replica.ballots.on_lead(BALLOT);
    let earlier = Ballot { round: 0, ..BALLOT };
    replica.on_heartbeat_reply(NOW, NodeId(1), earlier, 1, Slot(0), &mut fx);
}

#[test]
#[should_panic(expected = "contract LeaderHoldsItsPromise")]
fn leading_after_a_higher_promise_fails_an_assertion() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    promise(&mut replica.core, BALLOT.next_for(NodeId(1)));
    replica.heartbeat(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ProposalsAboveChosen")]
fn proposal_in_a_chosen_slot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica.core.learner.choose(Slot(0), Value::noop(), &mut ());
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
    let (acceptor, above) = (&mut replica.core.acceptor, BALLOT.next_for(NodeId(1)));
    let lenient = &mut FullProbe::without_assertions(None);
    acceptor.store_accept(above, Slot(0), Value::noop(), Lsn(0), lenient);
    replica.on_prepare(NOW, NodeId(0), BALLOT, Slot(0), &mut fx);
}

#[test]
fn repeated_prepare_gets_a_single_accept() {
    let (mut replica, mut fx) = replica(None);
    for slot in (0..4).map(Slot) {
        let (acceptor, value) = (&mut replica.core.acceptor, Value([7].into()));
        acceptor.store_accept(Ballot::ZERO, slot, value, Lsn(1), &mut ());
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
        replica.core.outbox = Outbox::new(BALLOT);
    }
    let ack = Ack {
        to: NodeId(1),
        ballot: BALLOT,
        slot: Slot(0),
    };
    replica.core.acknowledge(NOW, &[ack], &mut fx);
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
    replica.log.resume(Slot(9), Slot(0));
    replica.learn(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract AppliedIndexMatchesCommitIndex")]
fn committed_slot_that_is_not_applied_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    replica.core.learner.resume(Slot(2), &mut ());
    replica.apply_chosen(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ReadIndexCoversRecovery")]
fn read_index_below_the_recovered_slots_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadBeforeRecoveryCommits), Slot(5));
    read(&mut replica, 1, &[], &mut fx);
}

#[test]
fn read_gets_busy_when_the_queue_is_full() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let most = replica.core.config.queue as u64;
    for nonce in 0..=most {
        read(&mut replica, nonce, &[], &mut fx);
    }
    assert_eq!(replica.reads.len() as u64, most);
    let (to, outcome) = (RequestId::Nonce(most), Outcome::Busy);
    assert_eq!(fx.replies, [(ClientAddr(1), Reply { to, outcome })]);
}

#[test]
fn read_results_per_step_are_bounded_in_bytes() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let (key, value) = (&b"k"[..], &vec![7; MAX_READ_BYTES_PER_STEP.get()][..]);
    let mut machine = KeyValue::default();
    let put = encoded(Operation::Put { key, value });
    machine.apply(CommandPosition::default(), &put, &mut Vec::new());
    replica.executor = Executor::new(machine, 4, 0);
    let get = encoded(Operation::Get { key });
    for _ in 0..3 {
        replica.reads.force(&get, Slot(0), [0; 3]);
    }
    replica.serve_reads(&mut fx);
    let replies = fx.replies.iter();
    let busy = replies.map(|(_, reply)| reply.outcome == Outcome::Busy);
    assert_eq!(busy.collect::<Vec<_>>(), [false, true, true]);
}

#[test]
fn read_larger_than_a_batch_is_refused() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let operation = vec![0; replica.core.config.batch_bytes as usize + 1];
    read(&mut replica, 1, &operation, &mut fx);
    assert_eq!(fx.replies[0].1.outcome, Outcome::TooLarge);
}

#[test]
#[should_panic(expected = "contract ReadSeesItsIndex")]
fn read_before_its_index_is_applied_fails_an_assertion() {
    let (mut replica, mut fx) = replica(Some(Bug::ReadIgnoresApplyLag));
    replica.reads.force(&[], Slot(1), [0; 3]);
    replica.serve_reads(&mut fx);
}

#[test]
#[should_panic(expected = "contract ReplySentIsAllowed")]
fn reply_for_an_unapplied_slot_fails_an_assertion() {
    let (mut replica, mut fx) = replica(None);
    let place = first_in(Slot(5));
    let key = RequestKey::of(RequestId::Nonce(1), ClientAddr(1));
    let (commands, executor) = (&mut replica.commands, &mut replica.executor);
    let ended = CommandOutcome::Done(place);
    commands.reply_to_command(key, ended, executor, &replica.core.probe, &mut fx);
}

#[test]
fn missing_committed_slot_halts_recovery() {
    let vote = |slot| vote_record(Slot(slot), BALLOT, Value::noop());
    let halt = |slots: &[u64]| {
        let mut records: Vec<Record> = slots.iter().copied().map(vote).collect();
        records.push(Record::ChosenBelow {
            slot: Slot(3),
            end: Slot(5),
        });
        booted_from(Ballot::ZERO, records).1.halt
    };
    assert_eq!(halt(&[0, 1, 2, 4]), None);
    assert_eq!(halt(&[0, 2, 4]), Some(Halt::SlotMissing(Slot(1))));
    assert_eq!(halt(&[0, 1]), Some(Halt::SlotMissing(Slot(2))));
}

#[test]
fn recovered_values_respect_the_window() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let window = replica.core.config.window;
    let proposer = &mut replica.core.proposer;
    for slot in 0..3 * window {
        proposer.propose_again(Slot(slot), Value::noop());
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
    promise(&mut replica.core, BALLOT.next_for(NodeId(2)));
    replica.follow(NOW, NodeId(1), Ballot::ZERO.next_for(NodeId(1)), &mut fx);
}

#[test]
#[should_panic(expected = "contract NewLeaderHasNoQueuedReads")]
fn read_left_from_an_earlier_ballot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadsSurviveStepDown), Slot(0));
    read(&mut replica, 1, &[], &mut fx);
    replica.step_down(NOW, &mut fx);
    let next = BALLOT.next_for(NodeId(0));
    replica.core.elector.campaign(next, NOW, &mut ());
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
        let (mut replica, _) = replica(None);
        replica.core.config.batch_bytes = batch;
        for _ in 0..2 * replica.core.config.window {
            replica.core.outbox.append();
        }
        assert_eq!(replica.core.is_backlog_full(), behind);
    }
}

#[test]
#[should_panic(expected = "contract RepairCoversLostSlots")]
fn ending_a_repair_without_a_bound_fails_an_assertion() {
    let (mut replica, _) = replica(None);
    replica.repair = Repair::of(BALLOT);
    replica.repair.end(NOW, Slot(0), &mut replica.core);
}

#[test]
fn repair_ends_without_a_leader_once_its_bound_is_known() {
    let (mut replica, mut fx) = replica(None);
    replica.repair = Repair::of(BALLOT);
    let above = BALLOT.next_for(NodeId(1));
    let heartbeat = heartbeat(above, Slot(1));
    replica.on_message(CLOCKS, NodeId(1), heartbeat, &mut fx);
    assert!(fx.snapshot.is_none());
    let value = catch_up_reply(Slot(0), Value::noop(), Slot(1));
    replica.on_message(CLOCKS, NodeId(2), value, &mut fx);
    assert_eq!(fx.snapshot.map(|snapshot| snapshot.below), Some(Slot(1)));
}

#[test]
fn repairing_follower_stops_replying_when_its_snapshot_hangs() {
    let (mut replica, _) = replica(None);
    replica.repair = Repair::of(BALLOT);
    replica.start_snapshot(&mut Effects::default());
    let later = Mono(HUNG_DISK_TIMEOUTS.get() * (replica.core.config.election_max.0 + 1));
    let mut answers = |mono| {
        let mut fx = Effects::default();
        let heartbeat = heartbeat(BALLOT.next_for(NodeId(1)), Slot(0));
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
