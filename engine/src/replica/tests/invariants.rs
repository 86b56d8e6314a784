//! Tests that violate each invariant between the roles on purpose.

use super::*;
use crate::ids::SessionId;
use crate::roles::proposer::{MAX_WINDOW_SPAN, QueuedCommand};

const CHOSEN: Slot = Slot(0);

/// Applies `act` to a consistent leader, and checks the invariants before and after.
fn check_after(act: impl FnOnce(&mut TestReplica)) {
    let (mut replica, _) = leader(None, Slot(0));
    replica.core.learner.lead(BALLOT, &mut replica.core.probe);
    replica.assert_invariants();
    replica.assert_deadlines_bounded(NOW);
    act(&mut replica);
    replica.assert_invariants();
    replica.assert_deadlines_bounded(NOW);
}

fn check_core(act: impl FnOnce(&mut Core<FullProbe>)) {
    check_after(|replica| act(&mut replica.core));
}

/// Makes both the elector and the proposer step down.
fn step_down_both(core: &mut Core<FullProbe>) {
    core.elector.step_down(NOW, &mut core.probe);
    core.proposer.resign(&mut core.probe);
}

/// Returns a registration for the proposer's queue.
const fn command() -> QueuedCommand {
    QueuedCommand {
        from: ClientAddr(1),
        id: RequestId::Nonce(1),
        operation: None,
        since: NOW,
    }
}

#[test]
#[should_panic(expected = "contract ProposerMatchesElectionState")]
fn leader_with_an_idle_proposer_fails_an_assertion() {
    check_core(|core| drop(core.proposer.resign(&mut core.probe)));
}

#[test]
#[should_panic(expected = "contract PromiseIsKept")]
fn forgetting_a_durable_promise_fails_an_assertion() {
    check_core(|core| core.acceptor = Acceptor::default());
}

#[test]
#[should_panic(expected = "contract FollowedBallotIsNotBelowPromise")]
fn following_a_ballot_below_the_promise_fails_an_assertion() {
    check_core(|core| promise(core, BALLOT.next_for(NodeId(1))));
}

#[test]
#[should_panic(expected = "contract LeadsUnderADurablePromise")]
fn leading_without_a_durable_promise_fails_an_assertion() {
    check_core(|core| core.outbox = Outbox::default());
}

#[test]
#[should_panic(expected = "contract WindowIsBounded")]
fn overfull_window_fails_an_assertion() {
    check_core(|core| {
        core.config.window = 0;
        let (value, probe) = (Value::noop(), &mut core.probe);
        core.proposer.start(Slot(0), value, NOW, probe);
    });
}

#[test]
#[should_panic(expected = "contract WindowSpanIsBounded")]
fn window_that_spans_too_many_slots_fails_an_assertion() {
    check_core(|core| {
        for slot in [0, MAX_WINDOW_SPAN].map(Slot) {
            let (value, probe) = (Value::noop(), &mut core.probe);
            core.proposer.start(slot, value, NOW, probe);
        }
    });
}

#[test]
#[should_panic(expected = "contract PrepareCoversUncommittedSlots")]
fn prepare_that_skips_an_uncommitted_slot_fails_an_assertion() {
    check_core(|core| {
        let next = BALLOT.next_for(NodeId(0));
        let probe = &mut core.probe;
        core.acceptor.on_prepare(next, probe);
        core.elector.campaign(next, NOW, probe);
        core.proposer.start_phase1(next, Slot(1), NOW);
    });
}

#[test]
#[should_panic(expected = "contract CommittedSlotsLeaveWindow")]
fn committed_slot_in_the_window_fails_an_assertion() {
    check_core(|core| {
        let (value, probe) = (Value::noop(), &mut core.probe);
        core.proposer.start(CHOSEN, value, NOW, probe);
        core.learner.resume(CHOSEN.next(), probe);
    });
}

#[test]
#[should_panic(expected = "contract NoRequestIsForgotten")]
fn pending_request_that_is_neither_queued_nor_in_flight_fails_an_assertion() {
    check_after(|replica| {
        let key = RequestKey::of(RequestId::Nonce(1), ClientAddr(1));
        replica.commands.insert(key, ClientAddr(1), BALLOT);
        replica.heartbeat(NOW, &mut Effects::default());
    });
}

#[test]
#[should_panic(expected = "contract AcksAreForProposals")]
fn acknowledgement_without_a_proposal_fails_an_assertion() {
    check_core(|core| {
        let probe = &mut core.probe;
        core.learner
            .on_ack(NodeId(1), BALLOT, Slot(0), core.members.quorum(), probe);
    });
}

#[test]
#[should_panic(expected = "contract ChosenPrefixIsApplied")]
fn unapplied_chosen_slot_fails_an_assertion() {
    check_core(|core| {
        let (value, probe) = (Value::noop(), &mut core.probe);
        core.learner.choose(CHOSEN, value, probe);
        core.proposer.on_chosen(CHOSEN, NOW);
    });
}

#[test]
#[should_panic(expected = "contract CommittedAcceptsAreDropped")]
fn accept_kept_for_a_committed_slot_fails_an_assertion() {
    check_core(|core| {
        let (value, probe) = (Value::noop(), &mut core.probe);
        core.acceptor
            .store_accept(BALLOT, CHOSEN, value, Lsn(0), probe);
        core.learner.resume(CHOSEN.next(), probe);
        core.proposer.on_chosen(CHOSEN, NOW);
    });
}

#[test]
#[should_panic(expected = "contract CompactedSlotsAreInSnapshot")]
fn compaction_without_a_snapshot_fails_an_assertion() {
    check_core(|core| core.chosen_log.restart(Slot(3)));
}

#[test]
#[should_panic(expected = "contract OnlyLeaderQueuesReads")]
fn read_queued_on_a_follower_fails_an_assertion() {
    check_after(|replica| {
        step_down_both(&mut replica.core);
        replica.reads.force(&[], Slot(0), [0; 3]);
    });
}

#[test]
#[should_panic(expected = "contract ReadyReadsAreAnswered")]
fn unanswered_ready_read_fails_an_assertion() {
    check_after(|replica| replica.reads.force(&[], Slot(0), [0; 3]));
}

#[test]
#[should_panic(expected = "contract DeadlinesAreBounded")]
fn distant_heartbeat_deadline_fails_an_assertion() {
    check_after(|replica| replica.reads = LeaderReads::new(Mono(u64::MAX)));
}

#[test]
#[should_panic(expected = "contract OnlyLeaderQueuesCommands")]
fn command_queued_on_a_follower_fails_an_assertion() {
    check_core(|core| {
        step_down_both(core);
        core.proposer.enqueue(command()).unwrap();
    });
}

#[test]
#[should_panic(expected = "contract CommandQueueIsBounded")]
fn overfull_command_queue_fails_an_assertion() {
    check_core(|core| {
        core.config.queue = 0;
        core.proposer.enqueue(command()).unwrap();
    });
}

#[test]
#[should_panic(expected = "contract WaitingReadsAreBounded")]
fn overfull_read_queue_fails_an_assertion() {
    check_after(|replica| {
        replica.core.config.queue = 0;
        replica.reads.force(&[], Slot(9), [0; 3]);
    });
}

#[test]
#[should_panic(expected = "contract DiskBacklogIsBounded")]
fn overfull_disk_backlog_fails_an_assertion() {
    let mut core = replica(None).0.core;
    for _ in 0..core.backlog_max() + 2 {
        core.outbox.append();
    }
    core.assert_backlog_bounded(1);
}

#[test]
#[should_panic(expected = "contract ReadsWaitForALaterRound")]
fn read_that_relies_on_an_earlier_round_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadIndexAfterConfirm), Slot(0));
    replica.reads.start_round(NOW, &mut replica.core);
    read(&mut replica, 1, &[], &mut fx);
}

#[test]
#[should_panic(expected = "contract ReadsAreConfirmedByAQuorum")]
fn counting_a_heartbeat_reply_twice_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::ReadConfirmedByOnePeerTwice), Slot(0));
    replica.reads.start_round(NOW, &mut replica.core);
    for _ in 0..2 {
        replica.count_heartbeat_ack(NodeId(1), 1, &mut fx);
    }
}

#[test]
#[should_panic(expected = "contract OverruledLeaderStepsDown")]
fn leading_after_another_value_is_chosen_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::OverruledLeaderGoesOn), Slot(0));
    let (mine, other) = (Value::noop(), Value([1].into()));
    let probe = &mut replica.core.probe;
    replica.core.proposer.start(Slot(0), mine, NOW, probe);
    replica.learn(NOW, Slot(0), other, &mut fx);
}

#[test]
#[should_panic(expected = "contract RepairingReplicaDoesNotLead")]
fn leading_during_a_repair_fails_an_assertion() {
    check_after(|replica| replica.repair = Repair::of(BALLOT));
}

#[test]
#[should_panic(expected = "contract OldPendingRequestsAreDropped")]
fn pending_requests_from_three_ballots_fails_an_assertion() {
    check_after(|replica| {
        for round in 2..5 {
            let (client, ballot) = (ClientAddr(round), Ballot { round, ..BALLOT });
            let key = RequestKey::of(RequestId::Nonce(1), client);
            replica.commands.insert(key, client, ballot);
        }
        replica
            .commands
            .assert_no_request_lost(BALLOT, &replica.core);
    });
}

#[test]
#[should_panic(expected = "contract NextSlotIsNotChosen")]
fn next_slot_below_a_chosen_slot_fails_an_assertion() {
    check_core(|core| {
        let (value, probe) = (Value::noop(), &mut core.probe);
        core.learner.choose(Slot(5), value, probe);
    });
}

#[test]
#[should_panic(expected = "contract NoReadMissesItsRound")]
fn read_left_in_an_unconfirmed_round_fails_an_assertion() {
    check_after(|replica| {
        replica.reads.force(&[], Slot(9), [3, 5, 2]);
        replica.heartbeat(NOW, &mut Effects::default());
    });
}

#[test]
#[should_panic(expected = "contract InstalledSnapshotIsNewer")]
fn installing_a_stale_snapshot_fails_an_assertion() {
    check_after(|replica| {
        let state = replica.executor.clone();
        replica.install_snapshot(
            NOW,
            state.save(&mut ()).id(),
            state,
            &mut Effects::default(),
        );
    });
}

#[test]
#[should_panic(expected = "contract LaggingReplicaCatchesUp")]
fn lagging_without_a_catch_up_request_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::LeaderBelowTruncationStays), Slot(0));
    replica.core.on_peer_commit_index(Slot(1), NodeId(1));
    replica.request_catch_up(NOW, &mut fx);
}

#[test]
#[should_panic(expected = "contract GoneSessionWasRegistered")]
fn reporting_a_future_session_as_gone_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::UnknownSessionIsGone), Slot(0));
    let write = write_request(SessionId::at(first_in(Slot(5))), 0, &[]);
    replica.on_request(CLOCKS, ClientAddr(1), write, &mut fx);
}
