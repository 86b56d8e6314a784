//! Unit tests of the replica. Most assertions have a test that violates them on purpose.

use super::desk::{Key, Read};
use super::lost::Lost;
use super::serve::READ_BYTES;
use super::*;
use crate::bugs::Bug;
use crate::command::Value;
use crate::effects::To;
use crate::ids::{ClusterId, Place};
use crate::io::Halt;
use crate::key_value::{KeyValue, Operation};
use crate::message::{Outcome, RequestId};
use crate::outbox::AfterPromise;
use crate::probe::Full;
use crate::record::Record;
use crate::roles::executor::Ending;
use crate::snapshot::Snapshot;
use crate::time::{Span, Wall};

mod bugs;
mod lemmas;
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

fn replica(bug: Option<Bug>) -> (Replica<KeyValue, Full>, Effects) {
    booted(bug, Recovered::default())
}

fn booted(bug: Option<Bug>, recovered: Recovered) -> (Replica<KeyValue, Full>, Effects) {
    let (config, mut fx) = (Config::new(ClusterId(1), NodeId(0), 3), Effects::default());
    let replica = Replica::new(
        config,
        [7; 32],
        recovered,
        KeyValue::default(),
        Full::new(bug),
        CLOCKS,
        &mut fx,
    );
    (replica, fx)
}

/// Returns a leader at `BALLOT` whose phase 1 recovered the slots below `recovered_end`.
fn leader(bug: Option<Bug>, recovered_end: Slot) -> (Replica<KeyValue, Full>, Effects) {
    let (mut replica, fx) = replica(bug);
    replica.outbox = Outbox::new(BALLOT);
    replica.acceptor.on_prepare(BALLOT, &mut replica.probe);
    replica.elector.campaign(BALLOT, NOW, &mut replica.probe);
    replica.elector.lead(BALLOT, NOW, &mut replica.probe);
    replica.proposer.usurp(BALLOT, recovered_end);
    (replica, fx)
}

#[test]
#[should_panic(expected = "contract CatchUpReplyIsBounded")]
fn a_page_of_votes_beside_what_is_chosen_breaks_a_contract() {
    let (mut replica, mut fx) = replica(Some(Bug::RepairFromUndecidedCopy));
    replica.config.message_bytes = 1;
    replica.acceptor.on_prepare(BALLOT, &mut replica.probe);
    let (acceptor, librarian) = (&mut replica.acceptor, &mut replica.librarian);
    let value = || Value([0].into());
    librarian.push(Slot(0), value(), &mut replica.probe);
    acceptor.cast(BALLOT, Slot(1), value(), Lsn(1), &mut replica.probe);
    replica.on_catch_up(NodeId(1), Slot(0), &mut fx);
}

#[test]
fn a_window_is_sent_again_to_who_has_answered_a_heartbeat_behind_it() {
    let sent_again = |bug| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        replica.led = Some(BALLOT);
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
        let to = |peer| fx.sends.iter().filter(move |(to, _)| *to == To::One(peer));
        [1, 2].map(|peer| to(NodeId(peer)).count())
    };
    assert_eq!(sent_again(None), [3, 1]);
    assert_eq!(sent_again(Some(Bug::OverdueIsLost)), [3, 3]);
}

#[test]
fn who_gets_values_and_no_heartbeat_answers_before_its_disk_does() {
    let answers = |bug, lost| {
        let (mut replica, mut fx) = replica(bug);
        replica.lost = lost;
        let leader = BALLOT.next_for(NodeId(1));
        replica.acceptor.on_prepare(leader, &mut replica.probe);
        replica.outbox = Outbox::new(leader);
        let answered = |ms: &u64| {
            let (now, value) = (NOW + Span::from_millis(*ms), Value([1].into()));
            replica.on_accept(now, leader.node, leader, Slot(*ms), value, Slot(0), &mut fx);
            let is_sign = |message| matches!(message, Message::HeartbeatReply { round: 0, .. });
            fx.sends.drain(..).any(|(_, message)| is_sign(message))
        };
        let values = (0..10_000).step_by(50);
        values.filter(answered).collect::<Vec<_>>()
    };
    let until_the_disk_hangs: Vec<_> = (100..=4_900).step_by(100).collect();
    assert_eq!(answers(None, None), until_the_disk_hangs);
    assert_eq!(answers(Some(Bug::SilentUntilSynced), None), []);
    // A replica that cannot accept must not keep the leader in office.
    let lost = Lost {
        at_most: BALLOT,
        bound: None,
        rewritten: Lsn(0),
    };
    assert_eq!(answers(None, Some(lost)), []);
}

#[test]
fn votes_behind_a_missing_slot_are_looked_at_once() {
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
    let looks = replica.probe.count().reached;
    assert!(looks < 5000, "{looks} looks at 2000 votes");
}

#[test]
fn whoever_is_far_behind_is_believed_what_it_says_of_the_newest_slots() {
    let newest = Slot(2 * credible::SPAN_MAX);
    let (mut behind, mut fx) = replica(None);
    behind
        .learner
        .choose(newest, Value::noop(), &mut behind.probe);
    behind.tell_chosen(NodeId(1), newest, &mut fx);
    let (_, told) = fx.sends.pop().expect("it knows the value");
    let (mut other, _) = replica(None);
    assert!(!other.is_credible(NodeId(0), &told), "nobody is so far");
    other.learner.resume(newest, &mut other.probe);
    assert!(other.is_credible(NodeId(0), &told));
}

#[test]
fn a_leader_hands_over_when_its_disk_hangs_and_sooner_if_others_go_on_without_it() {
    let stays = |patience: u64, hangs: bool, votes: &[u8]| {
        let (mut replica, mut fx) = leader(None, Slot(0));
        replica.learner.lead(BALLOT, &mut replica.probe);
        if hangs {
            replica.record(Record::Installed { slot: Slot(0) }, &mut fx);
        }
        let later = Mono(patience * (replica.config.election_max.0 + 1));
        for mono in [NOW, later] {
            replica.elector.on_answer(NodeId(1), mono);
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
    assert!(stays(WITNESS_PATIENCE, false, &[]));
    assert!(stays(DISK_PATIENCE, true, &[1]));
    assert!(!stays(DISK_PATIENCE, true, &[1, 2]));
    assert!(!stays(WITNESS_PATIENCE, true, &[1]));
}

#[test]
fn a_second_copy_of_an_answer_asks_for_nothing() {
    let (mut replica, mut fx) = replica(None);
    for expected in [1, 0] {
        let values = vec![Value::noop()];
        replica.on_catch_up_reply(NOW, NodeId(1), Slot(0), values, Slot(9), &mut fx);
        assert_eq!(fx.sends.drain(..).count(), expected);
    }
}

#[test]
#[should_panic(expected = "contract LeaderAcceptsItsProposal")]
fn a_leader_without_a_vote_of_its_own_breaks_a_contract() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica.outbox = Outbox::default();
    replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract HeartbeatReplyMatchesBallot")]
fn an_answer_to_an_earlier_leadership_that_counts_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::AnswerOfAnyLeadership), Slot(0));
    replica.led = Some(BALLOT);
    let earlier = Ballot { round: 0, ..BALLOT };
    replica.on_heartbeat_reply(NOW, NodeId(1), earlier, 1, &mut fx);
}

#[test]
#[should_panic(expected = "contract LeaderHoldsItsPromise")]
fn a_leader_that_promised_another_breaks_a_contract() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica
        .acceptor
        .on_prepare(BALLOT.next_for(NodeId(1)), &mut replica.probe);
    replica.heartbeat(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ProposalsAboveChosen")]
fn a_chosen_slot_proposed_again_breaks_a_contract() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    replica
        .learner
        .choose(Slot(0), Value::noop(), &mut replica.probe);
    replica.propose(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract PromiseIsDurableFirst")]
fn a_promise_said_too_early_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    replica.go_on(NOW, BALLOT, AfterPromise::Campaign, &mut fx);
}

#[test]
#[should_panic(expected = "contract OneBVotesWithinPromise")]
fn a_vote_reported_above_the_promise_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    let mut lenient = Full::without_contracts(None);
    replica.acceptor.cast(
        BALLOT.next_for(NodeId(1)),
        Slot(0),
        Value::noop(),
        Lsn(0),
        &mut lenient,
    );
    replica.on_prepare(NOW, NodeId(0), BALLOT, Slot(0), &mut fx);
}

#[test]
fn a_question_that_is_repeated_is_answered_in_short() {
    let (mut replica, mut fx) = replica(None);
    for slot in (0..4).map(Slot) {
        let value = Value([7].into());
        replica
            .acceptor
            .cast(Ballot::ZERO, slot, value, Lsn(1), &mut replica.probe);
    }
    let votes = |fx: &mut Effects| {
        fx.sends
            .drain(..)
            .map(|(_, said)| match said {
                Message::Promise { votes, .. } => votes.len(),
                _ => 0,
            })
            .sum::<usize>()
    };
    let mut told = Vec::new();
    for slot in [0, 0, 0, 1, 1].map(Slot) {
        replica.on_prepare(NOW, NodeId(0), BALLOT, slot, &mut fx);
        replica.on_promise_durable(CLOCKS, BALLOT, &mut fx);
        told.push(votes(&mut fx));
    }
    assert_eq!(told, [4, 1, 1, 3, 1], "slots 0, 0, 0, 1, 1");
}

fn acknowledges_a_vote_that_was_never_cast(promise_is_durable: bool) {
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
fn an_acknowledgement_without_a_vote_breaks_a_contract() {
    acknowledges_a_vote_that_was_never_cast(true);
}

#[test]
#[should_panic(expected = "contract AckNeedsDurablePromise")]
fn an_acknowledgement_without_a_promise_breaks_a_contract() {
    acknowledges_a_vote_that_was_never_cast(false);
}

#[test]
#[should_panic(expected = "contract LoggedChosenMonotonic")]
fn a_log_that_knows_more_than_the_learner_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    replica.logged_chosen = Slot(9);
    replica.learn(NOW, Slot(0), Value::noop(), &mut fx);
}

#[test]
#[should_panic(expected = "contract AppliedIndexMatchesCommitIndex")]
fn a_slot_that_is_skipped_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    replica.learner.resume(Slot(2), &mut replica.probe);
    replica.advance(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract ReadIndexCoversRecovery")]
fn a_read_before_recovery_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadBeforeRecoveryCommits), Slot(5));
    let read = Request::Read {
        nonce: 1,
        operation: [].into(),
    };
    replica.serve(NOW, ClientAddr(1), read, &mut fx);
}

#[test]
fn reads_that_would_wait_beyond_the_queue_are_told_to_come_back() {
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
    let told: Vec<_> = fx
        .replies
        .iter()
        .map(|(_, reply)| (reply.to, reply.outcome.clone()))
        .collect();
    assert_eq!(told, [(RequestId::Nonce(most), Outcome::Busy)]);
}

#[test]
fn one_step_answers_reads_with_so_many_bytes_and_no_more() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let (key, value) = (&b"k"[..], &vec![7; READ_BYTES][..]);
    let mut machine = KeyValue::default();
    let put = encoded(Operation::Put { key, value });
    machine.apply(Place::default(), &put, &mut Vec::new());
    replica.executor = Executor::new(machine, 4, 0);
    for _ in 0..3 {
        read_waits(&mut replica, Slot(0));
        let read = replica.reads.queue.back_mut().expect("it waits");
        read.operation = encoded(Operation::Get { key }).into();
    }
    replica.serve_reads(&mut fx);
    let busy = fx
        .replies
        .iter()
        .map(|(_, reply)| reply.outcome == Outcome::Busy);
    assert_eq!(busy.collect::<Vec<_>>(), [false, true, true]);
}

#[test]
fn a_read_that_is_as_long_as_no_command_may_be_is_refused() {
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
fn read_waits(replica: &mut Replica<KeyValue, Full>, below: Slot) {
    replica.reads.queue.push_back(Read {
        from: ClientAddr(1),
        id: RequestId::Nonce(1),
        operation: [].into(),
        below,
        round: 0,
    });
}

#[test]
#[should_panic(expected = "contract ReadSeesItsIndex")]
fn a_read_that_does_not_wait_breaks_a_contract() {
    let (mut replica, mut fx) = replica(Some(Bug::ReadIgnoresApplyLag));
    read_waits(&mut replica, Slot(1));
    replica.serve_reads(&mut fx);
}

#[test]
#[should_panic(expected = "contract ReplySentIsAllowed")]
fn a_reply_from_the_future_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    let place = Place {
        slot: Slot(5),
        index: 0,
    };
    replica.answer(
        Key::of(RequestId::Nonce(1), ClientAddr(1)),
        Ending::Done(place),
        &mut fx,
    );
}

#[test]
fn a_hole_in_what_is_chosen_halts_the_boot() {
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
fn what_phase_1_brought_back_keeps_to_the_window() {
    let (mut replica, mut fx) = leader(None, Slot(0));
    let window = replica.config.window;
    for slot in 0..3 * window {
        replica.proposer.propose_again(Slot(slot), Value::noop());
    }
    replica.pump(NOW, &mut fx);
    let accepts = |fx: &Effects| {
        let accept = |sent: &&(To, Message)| matches!(sent.1, Message::Accept { .. });
        fx.sends.iter().filter(accept).count() as u64
    };
    assert_eq!(accepts(&fx), window);
    for slot in 0..window {
        replica.learn(NOW, Slot(slot), Value::noop(), &mut fx);
    }
    replica.advance(NOW, &mut fx);
    assert_eq!(accepts(&fx), 2 * window);
}

#[test]
#[should_panic(expected = "contract DeposedLeaderIsNotFollowed")]
fn a_deposed_leader_that_is_followed_breaks_a_contract() {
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
fn reads_that_outlive_a_leadership_break_a_contract() {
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
    replica.take_over(NOW, next, &mut fx);
}

#[test]
fn who_hears_no_leader_learns_from_those_that_it_canvasses() {
    let (mut replica, mut fx) = replica(None);
    let reply = Message::CanvassReply {
        ballot: BALLOT,
        granted: false,
        promised: BALLOT,
        chosen_below: Slot(3),
    };
    replica.on_message(CLOCKS, NodeId(2), reply, &mut fx);
    let question = Message::CatchUp { from: Slot(0) };
    assert_eq!(fx.sends, [(To::One(NodeId(2)), question)]);
}

#[test]
fn what_waits_for_a_disk_is_bounded_in_bytes() {
    for (batch, behind) in [(1 << 14, false), (1 << 24, true)] {
        let (mut replica, mut fx) = replica(None);
        replica.config.batch_bytes = batch;
        for _ in 0..2 * replica.config.window {
            replica.log_chosen(Slot(0), &mut fx);
        }
        assert_eq!(replica.is_behind(), behind);
    }
}

#[test]
#[should_panic(expected = "contract RepairCoversLostSlots")]
fn a_repair_that_no_leadership_ends_breaks_a_contract() {
    let (mut replica, _) = replica(None);
    replica.lost = Some(Lost {
        at_most: BALLOT,
        bound: None,
        rewritten: Lsn(0),
    });
    replica.end_repair();
}

#[test]
fn a_repair_ends_without_a_leader_once_one_has_said_what_is_missing() {
    let (mut replica, mut fx) = replica(None);
    replica.lost = Some(Lost {
        at_most: BALLOT,
        bound: None,
        rewritten: Lsn(0),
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
fn who_waits_for_the_snapshot_that_ends_its_repair_keeps_nobody_in_office_for_ever() {
    let (mut replica, _) = replica(None);
    replica.lost = Some(Lost {
        at_most: BALLOT,
        bound: None,
        rewritten: Lsn(0),
    });
    let snapshot = replica.executor.save(&mut replica.probe);
    replica.save(snapshot, &mut Effects::default());
    let later = Mono(WITNESS_PATIENCE * (replica.config.election_max.0 + 1));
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
fn a_grant_of_before_its_log_was_damaged_makes_nobody_a_candidate() {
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
fn who_is_asked_to_lead_campaigns_at_once_and_once() {
    let (mut replica, mut fx) = replica(None);
    let mut asked = || {
        replica.on_campaign(CLOCKS, &mut fx);
        fx.promise.take()
    };
    let ballot = Ballot::ZERO.next_for(NodeId(0));
    assert_eq!([asked(), asked()], [Some(ballot), None]);
    assert!(fx.sends.is_empty(), "nobody is canvassed: {:?}", fx.sends);
}
