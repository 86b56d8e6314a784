//! Tests of the proposer alone: phase 1, the window, batches and assertions.

use super::*;
use crate::bugs::Bug;
use crate::command::Value;
use crate::ids::{Ballot, ClientAddr, ClusterId, Sequence, Slot};
use crate::message::{RequestId, Vote};
use crate::probe::FullProbe;
use crate::quorum::Quorum;
use crate::tests::ballot;

const BALLOT: Ballot = ballot(3, 0);

fn proposer() -> Proposer {
    let mut config = Config::new(ClusterId(1), NodeId(0), 3);
    config.window = 2;
    config.batch_count = 2;
    Proposer::new(&config, Incarnation(1))
}

fn leader() -> Proposer {
    let mut proposer = proposer();
    proposer.lead_without_phase1(BALLOT, Slot(0));
    proposer
}

fn three() -> Quorum {
    Quorum::majority(3)
}

fn vote(slot: u64, round: u64, text: &str) -> Vote {
    Vote {
        slot: Slot(slot),
        ballot: ballot(round, 1),
        value: Value(text.as_bytes().into()),
        chosen: false,
    }
}

fn register(nonce: u64) -> QueuedCommand {
    QueuedCommand {
        from: ClientAddr(0),
        id: RequestId::Nonce(nonce),
        operation: None,
        since: Mono(0),
    }
}

#[test]
fn phase_1_takes_the_highest_accept_and_fills_gaps() {
    let (mut proposer, mut probe) = (proposer(), FullProbe::default());
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    let mut hear = |node, from, votes, next| {
        let from = Slot(from);
        let page = PromisePage { from, votes, next };
        proposer.on_promise(Mono(0), NodeId(node), BALLOT, page, &three(), &mut probe)
    };
    let first = hear(1, 0, vec![vote(0, 2, "old"), vote(2, 1, "x")], None);
    let again = hear(1, 0, vec![], None);
    let page = hear(2, 0, vec![vote(0, 1, "older")], Some(Slot(2)));
    assert_eq!(first, PromiseProgress::Nothing);
    assert_eq!(again, PromiseProgress::Nothing);
    assert_eq!(page, PromiseProgress::More);
    let last = hear(2, 2, vec![vote(2, 2, "y")], None);
    assert_eq!(last, PromiseProgress::Complete);
    let plan: Vec<_> = proposer
        .finish_phase1(Slot(0), &three(), &mut probe)
        .into_iter()
        .map(|vote| String::from_utf8_lossy(&vote.value.0).into_owned())
        .collect();
    assert_eq!(plan, ["old", "", "y"]);
    assert_eq!(proposer.next(), Some(Slot(3)));
}

#[test]
fn unacknowledged_accepts_back_off() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    let usual = proposer.resend.0;
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    let mut sent = Vec::new();
    while sent.len() < 7 {
        let now = proposer.deadline().expect("a proposal is in flight");
        assert_eq!(proposer.overdue(now, &mut probe).len(), 1);
        sent.push(now.0 / usual);
    }
    assert_eq!(sent, [1, 2, 4, 8, 16, 32, 64]);
}

#[test]
fn unanswered_prepares_back_off() {
    let (mut proposer, mut probe) = (proposer(), FullProbe::default());
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    let mut asked = vec![Mono(0)];
    while asked.len() < 9 {
        let now = proposer.deadline().expect("phase 1 is in progress");
        let peers = [NodeId(1)].into_iter();
        assert_eq!(proposer.overdue_prepares(now, peers, &mut probe).len(), 1);
        asked.push(now);
    }
    let waits: Vec<u64> = asked.windows(2).map(|pair| (pair[1] - pair[0]).0).collect();
    assert!(waits.is_sorted() && waits[7] == 8 * waits[0], "{waits:?}");
}

/// Returns the times at which a candidate that lacks 100 slots requests single-slot pages from an
/// acceptor, until it reaches the uncommitted slots. Page `n` takes `page(n)` to arrive, and each
/// slot of catch-up takes `fetch`.
fn asked(page: impl Fn(usize) -> u64, fetch: u64) -> Vec<u64> {
    let mut proposer = proposer();
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    let (open, mut asked) = (Slot(100), vec![0]);
    let mut coming = (page(0), Slot(0));
    for now in (1..).map(Mono) {
        let (at, from) = coming;
        let (has_come, has_fetched) = (now.0 == at, now.0 % fetch == 0);
        if has_come {
            let (votes, next) = (vec![vote(from.0, 1, "x")], Some(from.next()));
            let page = PromisePage { from, votes, next };
            proposer.on_promise(now, NodeId(1), BALLOT, page, &three(), &mut ());
        }
        if has_fetched {
            assert_eq!(proposer.on_caught_up(now), now.0 >= page(0));
        }
        if !has_come && !has_fetched && proposer.deadline() > Some(now) {
            continue;
        }
        let known = Slot(now.0 / fetch).min(open);
        if let [(_, from)] = proposer.next_pages(now, known, open)[..] {
            assert_eq!(from, known.max(coming.1.next()));
            coming = (now.0 + page(asked.len()), from);
            asked.push(now.0);
            if from == open {
                break;
            }
        }
    }
    asked
}

#[test]
fn promise_pages_wait_while_catch_up_is_fast_enough() {
    assert_eq!(asked(|_| 10, 10), [0, 20, 60, 140, 300, 620, 1000]);
    assert_eq!(
        asked(|_| 10, 19).last(),
        Some(&1900),
        "catch-up at half the speed is enough"
    );
}

#[test]
fn late_promise_pages_do_not_cause_a_wait_for_slow_catch_up() {
    for late in [&[][..], &[0, 1], &[1], &[20, 40, 60, 80]] {
        let page = |nth| if late.contains(&nth) { 60 } else { 2 };
        let end = asked(page, 50).pop();
        assert!(end < Some(600), "{late:?}: {end:?}; catch-up takes 5,000");
    }
}

#[test]
fn waiting_page_is_not_retransmitted_and_waits_at_most_an_election_timeout() {
    let mut proposer = proposer();
    let (patience, now) = (
        proposer.max_catch_up_wait,
        Mono(9 * proposer.max_catch_up_wait.0),
    );
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    let (from, votes, next) = (Slot(0), vec![vote(0, 1, "x")], Some(Slot(1)));
    let page = PromisePage { from, votes, next };
    proposer.on_promise(now, NodeId(1), BALLOT, page, &three(), &mut ());
    proposer.on_caught_up(now);
    let again = proposer.overdue_prepares(Mono(9 * now.0), (1..3).map(NodeId), &mut ());
    assert_eq!(again, [(NodeId(2), Slot(0))]);
    assert_eq!(proposer.deadline(), Some(now + patience));
}

#[test]
fn slow_promise_delays_retransmission_in_both_phases() {
    let (mut proposer, mut probe) = (proposer(), FullProbe::default());
    let usual = proposer.resend.0;
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    let mut hear = |proposer: &mut Proposer, now, node, from, next: Option<u64>| {
        let votes = vec![vote(from, 1, "x")];
        let (from, next) = (Slot(from), next.map(Slot));
        let page = PromisePage { from, votes, next };
        proposer.on_promise(Mono(now), NodeId(node), BALLOT, page, &three(), &mut probe)
    };
    // The short reply to a repeated prepare arrives first.
    hear(&mut proposer, 3 * usual, 1, 0, Some(1));
    proposer.next_pages(Mono(3 * usual), Slot(0), Slot(0));
    assert_eq!(
        proposer.deadline(),
        Some(Mono(usual)),
        "the retry is already due"
    );
    let peers = || [NodeId(1), NodeId(2)].into_iter();
    let again = proposer.overdue_prepares(Mono(3 * usual), peers(), &mut ());
    assert_eq!(
        again,
        [(NodeId(2), Slot(0))],
        "the slow peer gets more time"
    );
    assert_eq!(proposer.deadline(), Some(Mono(9 * usual)));
    let whole = hear(&mut proposer, 4 * usual, 1, 0, None);
    assert_eq!(
        whole,
        PromiseProgress::Nothing,
        "one promise is not a quorum"
    );
    assert_eq!(
        hear(&mut proposer, 4 * usual, 2, 0, None),
        PromiseProgress::Complete
    );
    proposer.finish_phase1(Slot(0), &three(), &mut ());
    proposer.start(Slot(1), Value::noop(), Mono(0), &mut ());
    assert_eq!(proposer.deadline(), Some(Mono(8 * usual)));
}

#[test]
fn small_batch_waits_behind_one_in_flight() {
    let (mut proposer, mut probe) = (proposer().with_busy_delay(Span(10)), FullProbe::default());
    (proposer.delay, proposer.batch) = (Span(0), (100, 10_000));
    proposer.lead_without_phase1(BALLOT, Slot(0));
    let command = || QueuedCommand {
        id: RequestId::Numbered(crate::ids::SessionId(1), Sequence(1)),
        operation: Some((Sequence(1), vec![0; 100].into())),
        ..register(1)
    };
    proposer.enqueue(command()).expect("the queue has room");
    let (slot, value) = proposer
        .batch(Mono(0), &mut probe)
        .expect("nothing is in flight");
    proposer.start(slot, value, Mono(0), &mut probe);

    proposer.enqueue(command()).expect("the queue has room");
    assert_eq!(proposer.batch(Mono(9), &mut probe), None);
    assert_eq!(proposer.deadline(), Some(Mono(10)));
    (0..2).for_each(|_| proposer.enqueue(command()).expect("the queue has room"));
    assert!(proposer.batch(Mono(0), &mut probe).is_some());
}

#[test]
fn batch_is_due_when_full_or_after_its_delay() {
    let (mut proposer, mut probe) = (proposer(), FullProbe::default());
    (proposer.delay, proposer.batch) = (Span(10), (4, 100));
    proposer.lead_without_phase1(BALLOT, Slot(0));
    let command = |since, length| QueuedCommand {
        since: Mono(since),
        operation: Some((Sequence(1), vec![0; length].into())),
        ..register(1)
    };
    assert!(proposer.too_large(&command(0, 69)) && !proposer.too_large(&command(0, 68)));
    proposer.enqueue(command(5, 1)).expect("the queue has room");
    assert_eq!(proposer.deadline(), Some(Mono(15)));
    assert_eq!(proposer.batch(Mono(14), &mut probe), None);
    assert!(proposer.batch(Mono(15), &mut probe).is_some());
    for _ in 0..2 {
        proposer
            .enqueue(command(20, 30))
            .expect("the queue has room");
    }
    assert!(proposer.batch(Mono(20), &mut probe).is_some());
}

#[test]
fn overtaken_proposal_is_retransmitted_early() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    let mut now = Mono(0);
    for _ in 0..5 {
        now = proposer.deadline().expect("a proposal is in flight");
        proposer.overdue(now, &mut probe);
    }
    let (later, took) = (now + Span(1), Span(3));
    proposer.start(Slot(1), Value::noop(), later, &mut probe);
    proposer.on_chosen(Slot(1), later + took);
    let again = later + took + proposer.resend;
    assert_eq!(proposer.deadline(), Some(again));
    assert_eq!(proposer.overdue(again, &mut probe).len(), 1);
}

#[test]
fn proposal_that_a_retransmission_overtakes_is_retransmitted_early() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    proposer.start(Slot(1), Value::noop(), Mono(1), &mut probe);
    let mut now = Mono(0);
    for _ in 0..10 {
        now = proposer.deadline().expect("proposals are in flight");
        proposer.overdue(now, &mut probe);
    }
    proposer.on_chosen(Slot(1), now);
    assert_eq!(proposer.deadline(), Some(now + proposer.resend));
}

#[test]
fn proposal_after_a_retransmitted_one_is_retransmitted_early() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    proposer.start(Slot(1), Value::noop(), Mono(0), &mut probe);
    let mut now = Mono(0);
    for _ in 0..10 {
        now = proposer.deadline().expect("proposals are in flight");
        proposer.overdue(now, &mut probe);
    }
    proposer.on_chosen(Slot(0), now);
    assert_eq!(proposer.deadline(), Some(now + proposer.resend));
}

#[test]
fn later_proposals_count_as_lost_only_after_a_later_heartbeat_reply() {
    let (mut proposer, mut probe) = (proposer(), FullProbe::default());
    let lost = |proposer: &mut Proposer, peer| {
        [0, 1, 2].map(|slot| proposer.should_retransmit(Slot(slot), NodeId(peer)))
    };
    assert_eq!(lost(&mut proposer, 1), [false; 3], "the window is empty");
    proposer.lead_without_phase1(BALLOT, Slot(0));
    for (slot, round) in [(0, 5), (1, 5), (2, 6)] {
        proposer.on_heartbeat(round);
        proposer.start(Slot(slot), Value::noop(), Mono(0), &mut probe);
    }
    proposer.on_heartbeat_reply(NodeId(1), 5);
    assert_eq!(lost(&mut proposer, 1), [true, false, false]);
    proposer.on_heartbeat_reply(NodeId(1), 6);
    proposer.on_heartbeat_reply(NodeId(1), 4);
    assert_eq!(lost(&mut proposer, 1), [true, true, false]);
    assert_eq!(lost(&mut proposer, 2), [true, false, false], "another peer");
    proposer.on_chosen(Slot(0), Mono(0));
    assert_eq!(lost(&mut proposer, 2), [false, true, false]);
    proposer.on_heartbeat(7);
    proposer.on_heartbeat_reply(NodeId(1), 7);
    assert_eq!(lost(&mut proposer, 1), [false, true, true]);
    assert_eq!(
        lost(&mut proposer, 1),
        [false, true, false],
        "a copy is in flight"
    );
    proposer.on_heartbeat_reply(NodeId(2), 7);
    assert_eq!(lost(&mut proposer, 2), [false, true, true]);
}

#[test]
fn whole_window_is_retransmitted_soon_after_a_short_outage() {
    let config = Config::new(ClusterId(1), NodeId(0), 3);
    let (mut proposer, mut probe) = (Proposer::new(&config, Incarnation(0)), FullProbe::default());
    proposer.lead_without_phase1(BALLOT, Slot(0));
    for slot in 0..8 {
        let began = Mono(Span::from_millis(slot).0);
        proposer.start(Slot(slot), Value::noop(), began, &mut probe);
    }
    let (mut sent, mut now) = (0, Mono(0));
    while sent < 16 {
        now = proposer.deadline().expect("a proposal is in flight");
        sent += proposer.overdue(now, &mut probe).len();
    }
    assert!(now < Mono(Span::from_millis(200).0), "{now:?}");
}

#[test]
fn window_and_batch_size_bound_the_commands_in_flight() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    for nonce in 0..7 {
        proposer
            .enqueue(register(nonce))
            .expect("the queue has room");
    }
    let mut started = 0;
    while let Some((slot, value)) = proposer.batch(Mono(0), &mut probe) {
        proposer.start(slot, value, Mono(0), &mut probe);
        started += 1;
    }
    assert_eq!((started, proposer.queue.len()), (2, 3));
    proposer.on_chosen(Slot(0), Mono(0));
    assert!(proposer.batch(Mono(0), &mut probe).is_some());
}

#[test]
fn leader_runs_a_bounded_distance_ahead_of_a_lost_accept() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    proposer.enqueue(register(0)).expect("the queue has room");
    for (chosen, has_room) in [(MAX_WINDOW_SPAN - 2, true), (MAX_WINDOW_SPAN - 1, false)] {
        proposer.on_chosen(Slot(chosen), Mono(0));
        assert_eq!(
            proposer.deadline() == Some(Mono(0)),
            has_room,
            "the deadline"
        );
        let mut next = proposer.clone();
        assert_eq!(next.batch(Mono(0), &mut probe).is_some(), has_room);
        next.propose_again(Slot(chosen + 1), Value::noop());
        assert_eq!(next.next_recovered().is_some(), has_room);
    }
    proposer.on_chosen(Slot(0), Mono(0));
    assert!(proposer.batch(Mono(0), &mut probe).is_some());
}

#[test]
#[should_panic(expected = "contract LeadsWithQuorumOfPromises")]
fn leading_without_a_quorum_of_promises_fails_an_assertion() {
    let mut proposer = proposer();
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    proposer.finish_phase1(Slot(0), &three(), &mut FullProbe::default());
}

/// Returns a proposer with `bug` injected, to which two peers have reported a lower and then a
/// higher accept in slot 0.
fn recovered(bug: Bug) -> (Proposer, FullProbe) {
    reported(bug, 0, [1, 2])
}

/// Like [`recovered`], for accepts in `slot` at ballots of these rounds.
fn reported(bug: Bug, slot: u64, rounds: [u64; 2]) -> (Proposer, FullProbe) {
    let (mut proposer, mut probe) = (proposer(), FullProbe::new(Some(bug)));
    proposer.start_phase1(BALLOT, Slot(0), Mono(0));
    for (node, round) in (1..).zip(rounds) {
        let page = PromisePage {
            from: Slot(0),
            votes: vec![vote(slot, round, "x")],
            next: None,
        };
        proposer.on_promise(Mono(0), NodeId(node), BALLOT, page, &three(), &mut probe);
    }
    (proposer, probe)
}

#[test]
#[should_panic(
    expected = "phase 1 kept a value accepted at ballot 1.r2 for slot 0, although a promise \
                reported a value accepted at ballot 2.r2"
)]
fn keeping_a_lower_accept_fails_an_assertion() {
    recovered(Bug::Phase1PicksArbitraryValue);
}

#[test]
fn new_proposals_follow_the_slots_learned_during_phase_1() {
    let (mut proposer, mut probe) = recovered(Bug::NoAcceptRetransmit);
    let plan: Vec<_> = proposer
        .finish_phase1(Slot(3), &three(), &mut probe)
        .into_iter()
        .map(|vote| (vote.slot, vote.value.is_noop()))
        .collect();
    assert_eq!(plan, [(Slot(0), false), (Slot(1), true), (Slot(2), true)]);
    assert_eq!(proposer.next(), Some(Slot(3)));
}

#[test]
#[should_panic(expected = "contract ReportedSlotsAreProposed")]
fn omitting_a_reported_slot_fails_an_assertion() {
    let (mut proposer, mut probe) = recovered(Bug::NextSlotFromOwnLog);
    proposer.finish_phase1(Slot(0), &three(), &mut probe);
}

#[test]
#[should_panic(expected = "contract ProposesWhileLeading")]
fn proposing_as_a_follower_fails_an_assertion() {
    proposer().start(Slot(0), Value::noop(), Mono(0), &mut FullProbe::default());
}

#[test]
#[should_panic(expected = "contract NextSlotIsFree")]
fn next_slot_that_is_in_flight_fails_an_assertion() {
    let (mut proposer, mut probe) = (leader(), FullProbe::default());
    proposer.start(Slot(0), Value::noop(), Mono(0), &mut probe);
    if let Phase::Leading(lead) = &mut proposer.phase {
        lead.next = Slot(0);
    }
    proposer.batch(Mono(0), &mut probe);
}

#[test]
#[should_panic(expected = "contract OneValuePerBallotAndSlot")]
fn two_proposals_in_a_slot_fails_an_assertion() {
    let mut proposer = leader();
    for _ in 0..2 {
        proposer.start(Slot(0), Value::noop(), Mono(0), &mut FullProbe::default());
    }
}

#[test]
fn a_command_that_does_not_fit_is_in_the_next_batch() {
    let left = |bug| {
        let (mut proposer, mut probe) = (proposer(), FullProbe::without_assertions(bug));
        proposer.batch.1 = register(0).size();
        proposer.lead_without_phase1(BALLOT, Slot(0));
        for nonce in 0..2 {
            proposer
                .enqueue(register(nonce))
                .expect("the queue has room");
        }
        proposer.batch(Mono(0), &mut probe);
        proposer.queue.len()
    };
    assert_eq!((left(None), left(Some(Bug::BatchDropsOverflow))), (1, 0));
}

#[test]
#[should_panic(expected = "contract EverySlotIsProposed")]
fn leaving_a_gap_after_phase_1_fails_an_assertion() {
    let (mut proposer, mut probe) = reported(Bug::TakeoverLeavesHoles, 1, [1, 1]);
    proposer.finish_phase1(Slot(0), &three(), &mut probe);
}

#[test]
fn the_queue_is_bounded_in_bytes() {
    let config = Config {
        batch_bytes: 1 << 24,
        ..Config::new(ClusterId(1), NodeId(0), 3)
    };
    let mut proposer = Proposer::new(&config, Incarnation(1));
    let large = QueuedCommand {
        operation: Some((Sequence(0), vec![0; (1 << 20) - 32].into())),
        ..register(0)
    };
    let admitted = (0..300).filter(|_| proposer.enqueue(large.clone()).is_ok());
    assert_eq!(admitted.count(), 256);
    proposer.resign(&mut ());
    assert!(proposer.enqueue(large).is_ok());
}
