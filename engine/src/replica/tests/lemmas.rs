//! Tests that violate each invariant between the roles on purpose.

use super::*;
use crate::ids::{Sequence, SessionId};
use crate::roles::proposer::{Queued, REACH_MAX};

const CHOSEN: Slot = Slot(0);

/// Applies `act` to a consistent leader, and checks the invariants before and after.
fn broken(act: impl FnOnce(&mut Replica<KeyValue, Full>)) {
    let (mut replica, _) = leader(None, Slot(0));
    replica.outbox = Outbox::new(BALLOT);
    replica.learner.lead(BALLOT, &mut replica.probe);
    replica.holds_together();
    replica.wakes_in_time(NOW);
    act(&mut replica);
    replica.holds_together();
    replica.wakes_in_time(NOW);
}

/// Makes both the elector and the proposer step down.
fn give_up(replica: &mut Replica<KeyValue, Full>) {
    replica.elector.step_down(NOW, &mut replica.probe);
    replica.proposer.resign(&mut replica.probe);
}

/// Returns a registration for the proposer's queue.
const fn command() -> Queued {
    Queued {
        from: ClientAddr(1),
        id: RequestId::Nonce(1),
        operation: None,
        since: NOW,
    }
}

#[test]
#[should_panic(expected = "contract ProposerMatchesElectionState")]
fn a_leader_whose_proposer_has_resigned_breaks_a_contract() {
    broken(|replica| drop(replica.proposer.resign(&mut replica.probe)));
}

#[test]
#[should_panic(expected = "contract PromiseIsKept")]
fn a_promise_that_is_durable_and_forgotten_breaks_a_contract() {
    broken(|replica| replica.acceptor = Acceptor::default());
}

#[test]
#[should_panic(expected = "contract FollowedBallotIsNotBelowPromise")]
fn a_leader_that_is_followed_after_a_promise_to_another_breaks_a_contract() {
    broken(|replica| {
        let next = BALLOT.next_for(NodeId(1));
        replica.acceptor.on_prepare(next, &mut replica.probe);
    });
}

#[test]
#[should_panic(expected = "contract LeadsUnderADurablePromise")]
fn a_leader_whose_promise_is_not_durable_breaks_a_contract() {
    broken(|replica| replica.outbox = Outbox::default());
}

#[test]
#[should_panic(expected = "contract WindowIsBounded")]
fn more_on_its_way_than_the_window_has_places_for_breaks_a_contract() {
    broken(|replica| {
        replica.config.window = 0;
        let (value, probe) = (Value::noop(), &mut replica.probe);
        replica.proposer.start(Slot(0), value, NOW, probe);
    });
}

#[test]
#[should_panic(expected = "contract WindowSpanIsBounded")]
fn a_leader_that_runs_away_from_an_open_slot_breaks_a_contract() {
    broken(|replica| {
        for slot in [0, REACH_MAX].map(Slot) {
            let (value, probe) = (Value::noop(), &mut replica.probe);
            replica.proposer.start(slot, value, NOW, probe);
        }
    });
}

#[test]
#[should_panic(expected = "contract PrepareCoversUncommittedSlots")]
fn a_candidate_that_leaves_out_an_open_slot_breaks_a_contract() {
    broken(|replica| {
        let next = BALLOT.next_for(NodeId(0));
        let probe = &mut replica.probe;
        replica.acceptor.on_prepare(next, probe);
        replica.elector.campaign(next, NOW, probe);
        replica.proposer.recover(next, Slot(1), NOW);
    });
}

#[test]
#[should_panic(expected = "contract CommittedSlotsLeaveWindow")]
fn a_chosen_slot_that_keeps_its_place_breaks_a_contract() {
    broken(|replica| {
        let (value, probe) = (Value::noop(), &mut replica.probe);
        replica.proposer.start(CHOSEN, value, NOW, probe);
        replica.learner.resume(CHOSEN.next(), probe);
    });
}

#[test]
#[should_panic(expected = "contract NoRequestIsForgotten")]
fn a_request_that_waits_for_nothing_breaks_a_contract() {
    broken(|replica| {
        let (id, from) = (RequestId::Nonce(1), ClientAddr(1));
        replica.desk.wait(Key::of(id, from), from, BALLOT);
        replica.heartbeat(NOW, &mut Effects::default());
    });
}

#[test]
#[should_panic(expected = "contract AcksAreForProposals")]
fn votes_for_what_nobody_proposed_break_a_contract() {
    broken(|replica| {
        let probe = &mut replica.probe;
        replica
            .learner
            .on_vote(NodeId(1), BALLOT, Slot(0), &replica.quorum, probe);
    });
}

#[test]
#[should_panic(expected = "contract ChosenPrefixIsApplied")]
fn a_chosen_value_that_is_left_lying_breaks_a_contract() {
    broken(|replica| {
        let (value, probe) = (Value::noop(), &mut replica.probe);
        replica.learner.choose(CHOSEN, value, probe);
        replica.proposer.settle(CHOSEN, NOW);
    });
}

#[test]
#[should_panic(expected = "contract CommittedAcceptsAreDropped")]
fn a_vote_that_is_kept_for_a_chosen_slot_breaks_a_contract() {
    broken(|replica| {
        let (value, probe) = (Value::noop(), &mut replica.probe);
        replica.acceptor.cast(BALLOT, CHOSEN, value, Lsn(0), probe);
        replica.learner.resume(CHOSEN.next(), probe);
        replica.proposer.settle(CHOSEN, NOW);
    });
}

#[test]
#[should_panic(expected = "contract CompactedSlotsAreInSnapshot")]
fn values_that_are_forgotten_without_a_snapshot_break_a_contract() {
    broken(|replica| replica.librarian.restart(Slot(3)));
}

#[test]
#[should_panic(expected = "contract OnlyLeaderQueuesReads")]
fn a_read_that_outlives_its_leader_breaks_a_contract() {
    broken(|replica| {
        give_up(replica);
        read_waits(replica, Slot(0));
    });
}

#[test]
#[should_panic(expected = "contract ReadyReadsAreAnswered")]
fn a_read_that_nothing_holds_up_and_nobody_answers_breaks_a_contract() {
    broken(|replica| read_waits(replica, Slot(0)));
}

#[test]
#[should_panic(expected = "contract DeadlinesAreBounded")]
fn a_leader_that_sleeps_for_ever_breaks_a_contract() {
    broken(|replica| replica.heartbeat_at = Mono(u64::MAX));
}

#[test]
#[should_panic(expected = "contract OnlyLeaderQueuesCommands")]
fn a_command_that_outlives_its_leader_breaks_a_contract() {
    broken(|replica| {
        give_up(replica);
        replica.proposer.enqueue(command()).expect("there is room");
    });
}

#[test]
#[should_panic(expected = "contract CommandQueueIsBounded")]
fn a_command_that_is_queued_without_room_breaks_a_contract() {
    broken(|replica| {
        replica.config.queue = 0;
        replica.proposer.enqueue(command()).expect("there is room");
    });
}

#[test]
#[should_panic(expected = "contract WaitingReadsAreBounded")]
fn a_read_that_waits_without_room_breaks_a_contract() {
    broken(|replica| {
        replica.config.queue = 0;
        read_waits(replica, Slot(9));
    });
}

#[test]
#[should_panic(expected = "contract DiskBacklogIsBounded")]
fn a_vote_that_a_slow_disk_has_no_room_for_breaks_a_contract() {
    let (mut replica, mut fx) = replica(None);
    for _ in 0..replica.backlog_max() + 2 {
        replica.log_chosen(Slot(0), &mut fx);
    }
    replica.had_room_for(1);
}

#[test]
#[should_panic(expected = "contract ReadsWaitForALaterRound")]
fn a_read_that_waits_for_a_round_of_before_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadIndexAfterConfirm), Slot(0));
    replica.reads.round = 1;
    let read = Request::Read {
        nonce: 1,
        operation: [].into(),
    };
    replica.serve(NOW, ClientAddr(1), read, &mut fx);
}

#[test]
#[should_panic(expected = "contract ReadsAreConfirmedByAQuorum")]
fn a_peer_that_confirms_twice_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadConfirmedByOnePeerTwice), Slot(0));
    replica.reads.round = 1;
    for _ in 0..2 {
        replica.confirm(NodeId(1), 1, &mut fx);
    }
}

#[test]
#[should_panic(expected = "contract OverruledLeaderStepsDown")]
fn a_leader_that_is_overruled_and_goes_on_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::OverruledLeaderGoesOn), Slot(0));
    let (mine, other) = (Value::noop(), Value([1].into()));
    let probe = &mut replica.probe;
    replica.proposer.start(Slot(0), mine, NOW, probe);
    replica.learn(NOW, Slot(0), other, &mut fx);
}

#[test]
#[should_panic(expected = "contract ScratchBuffersAreEmpty")]
fn a_vote_that_is_acknowledged_and_kept_breaks_a_contract() {
    broken(|replica| {
        replica.acks.push(Ack {
            to: NodeId(1),
            ballot: BALLOT,
            slot: CHOSEN,
        });
    });
}

#[test]
#[should_panic(expected = "contract RepairingReplicaDoesNotLead")]
fn a_leader_that_has_lost_votes_breaks_a_contract() {
    broken(|replica| {
        replica.lost = Some(Lost {
            at_most: BALLOT,
            bound: None,
            rewritten: Lsn(0),
        });
    });
}

#[test]
#[should_panic(expected = "contract OldPendingRequestsAreDropped")]
fn requests_of_three_leaderships_that_wait_break_a_contract() {
    broken(|replica| {
        for round in 2..5 {
            let (client, ballot) = (ClientAddr(round), Ballot { round, ..BALLOT });
            let key = Key::of(RequestId::Nonce(1), client);
            replica.desk.wait(key, client, ballot);
        }
        replica.forgets_nobody(BALLOT);
    });
}

#[test]
#[should_panic(expected = "contract NextSlotIsNotChosen")]
fn a_leader_that_does_not_skip_what_it_learned_breaks_a_contract() {
    broken(|replica| {
        let (value, probe) = (Value::noop(), &mut replica.probe);
        replica.learner.choose(Slot(5), value, probe);
    });
}

#[test]
#[should_panic(expected = "contract NoReadMissesItsRound")]
fn a_read_whose_round_is_over_and_not_confirmed_breaks_a_contract() {
    broken(|replica| {
        read_waits(replica, Slot(9));
        let reads = &mut replica.reads;
        (reads.round, reads.confirmed) = (5, 2);
        reads.queue[0].round = 3;
        replica.heartbeat(NOW, &mut Effects::default());
    });
}

#[test]
#[should_panic(expected = "contract InstalledSnapshotIsNewer")]
fn a_snapshot_of_what_is_known_that_is_installed_breaks_a_contract() {
    broken(|replica| {
        let snapshot = replica.executor.save(&mut replica.probe);
        replica.install(NOW, &snapshot, &mut Effects::default());
    });
}

#[test]
#[should_panic(expected = "contract LaggingReplicaCatchesUp")]
fn a_replica_that_lags_and_asks_nobody_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::LeaderBelowTruncationStays), Slot(0));
    replica.librarian.hear_of(Slot(1), NodeId(1));
    replica.fetch(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract GoneSessionWasRegistered")]
fn a_session_that_is_gone_before_it_was_open_breaks_a_contract() {
    let (mut replica, mut fx) = leader(Some(Bug::UnknownSessionIsGone), Slot(0));
    let (slot, index) = (Slot(5), 0);
    let write = Request::Apply {
        session: SessionId::at(Place { slot, index }),
        sequence: Sequence(0),
        answered_below: Sequence(0),
        operation: [].into(),
    };
    replica.serve(NOW, ClientAddr(1), write, &mut fx);
}
