//! Tests of exactly-once execution, the reply cache, eviction and snapshots.

use std::collections::VecDeque;

use super::*;
use crate::codec::wire::Reader;
use crate::dice::Dice;
use crate::ids::{ClientAddr, Incarnation, NodeId, Origin};
use crate::key_value::{KeyValue, Operation, Returned};
use crate::probe::Full;
use crate::time::Span;

const fn register(client: u64) -> Command<'static> {
    Command::Register {
        nonce: 1,
        origin: Origin {
            node: NodeId(0),
            incarnation: Incarnation(0),
            client: ClientAddr(client),
        },
    }
}

struct Bench {
    executor: Executor<KeyValue>,
    slot: u64,
}

impl Bench {
    fn new(sessions: usize) -> Self {
        Self {
            executor: Executor::new(KeyValue::new(), sessions, 0),
            slot: 0,
        }
    }

    fn run(&mut self, command: Command<'_>) -> Outcome {
        let (slot, mut probe) = (Slot(self.slot), Full::default());
        self.slot += 1;
        self.executor.enter(slot, Mono(0), &mut probe);
        let place = Place { slot, index: 0 };
        let ended = self.executor.apply(place, command, &mut probe);
        self.executor.outcome(ended)
    }

    /// Registers a new client and returns its session.
    fn register(&mut self) -> SessionId {
        self.register_for(self.slot)
    }

    fn register_for(&mut self, client: u64) -> SessionId {
        match self.run(register(client)) {
            Outcome::Registered(session) => session,
            other => panic!("{other:?}"),
        }
    }

    fn append(
        &mut self,
        session: SessionId,
        sequence: u64,
        answered_below: u64,
        suffix: &[u8],
    ) -> Outcome {
        let (sequence, answered_below) = (Sequence(sequence), Sequence(answered_below));
        let mut operation = Vec::new();
        Operation::Append {
            key: b"line",
            suffix,
        }
        .encode(&mut operation);
        self.run(Command::Apply {
            session,
            sequence,
            answered_below,
            operation: &operation,
        })
    }

    fn line(&self) -> Vec<u8> {
        let (mut operation, mut result) = (Vec::new(), Vec::new());
        Operation::Get { key: b"line" }.encode(&mut operation);
        self.executor.machine.read(&operation, &mut result);
        match Returned::decode(&result) {
            Some(Returned::Value(Some(line))) => line.to_vec(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_request_is_executed_once_and_answered_as_the_first_time() {
    let mut bench = Bench::new(4);
    let session = bench.register();
    let first = bench.append(session, 0, 0, b"a");
    bench.append(session, 1, 0, b"b");
    assert_eq!(bench.append(session, 0, 0, b"a"), first);
    assert_eq!(bench.line(), b"ab");
    assert_eq!(
        bench.append(session, 3, 2, b"d"),
        bench.append(session, 3, 2, b"d"),
        "out of order is in order"
    );
    assert_eq!(
        bench.append(session, 0, 0, b"a"),
        Outcome::SessionGone,
        "what was acknowledged is forgotten, and never executed again"
    );
}

#[test]
fn the_idlest_session_is_known_whoever_comes_and_goes() {
    let (mut bench, mut open) = (Bench::new(5), VecDeque::new());
    let mut dice = Dice::new([3; 32]);
    for sequence in 0..5000 {
        let pick = dice.between(Span(0), Span(9)).0;
        match open.get(pick as usize) {
            // An assertion checks each eviction against all sessions.
            None => open.push_front(bench.register()),
            Some(session) => {
                bench.append(*session, sequence, sequence, b"a");
            }
        }
        open.truncate(6);
        assert!(bench.executor.idle.entries() <= 75);
    }
}

#[test]
fn the_session_idle_longest_is_evicted() {
    let mut bench = Bench::new(2);
    let (one, two) = (bench.register(), bench.register());
    bench.append(one, 0, 0, b"a");
    let three = bench.register();
    assert_eq!(bench.append(two, 0, 0, b"x"), Outcome::SessionGone);
    assert!(bench.executor.knows(one) && bench.executor.knows(three));
}

#[test]
fn whoever_asks_again_gets_the_session_that_waits_for_it() {
    let mut bench = Bench::new(2);
    let session = bench.register_for(7);
    assert_eq!(bench.register_for(7), session, "its reply was lost");
    assert!(matches!(
        bench.append(session, 0, 0, b"a"),
        Outcome::Done { .. }
    ));
    let next = bench.register_for(7);
    assert_ne!(next, session, "the first is in use");
    assert_eq!(bench.register_for(7), next);
    assert!(matches!(
        bench.append(session, 1, 1, b"b"),
        Outcome::Done { .. }
    ));
}

#[test]
#[should_panic(expected = "contract AppliedPrefixIsContiguous")]
fn a_hole_breaks_a_contract() {
    Executor::new(KeyValue::new(), 1, 0).enter(Slot(1), Mono(0), &mut Full::default());
}

#[test]
#[should_panic(expected = "contract CommandBelongsToCurrentSlot")]
fn a_command_of_another_slot_breaks_a_contract() {
    Executor::new(KeyValue::new(), 1, 0).apply(Place::default(), register(1), &mut Full::default());
}

#[test]
#[should_panic(expected = "contract ReplyInReplyCacheIsAllowed")]
fn a_reply_of_the_future_breaks_its_contract() {
    let mut bench = Bench::new(4);
    let session = bench.register();
    bench.append(session, 0, 0, b"a");
    bench.executor.applied_below = Slot(1);
    bench
        .executor
        .answered(session, Sequence(0), Slot(0), &mut Full::default());
}

/// Returns a session with two executed requests, and a probe that injects `bug`.
fn two_done(bug: Bug) -> (Bench, SessionId, Full) {
    let mut bench = Bench::new(4);
    let session = bench.register();
    bench.append(session, 1, 0, b"a");
    bench.append(session, 2, 0, b"b");
    (bench, session, Full::new(Some(bug)))
}

#[test]
#[should_panic(expected = "with the cached reply of another request, from slot 2")]
fn a_reply_to_another_request_breaks_a_contract() {
    let (bench, session, mut probe) = two_done(Bug::CachedReplyOfWrongSeq);
    let executor = &bench.executor;
    executor.answered(session, Sequence(1), Slot(0), &mut probe);
}

#[test]
#[should_panic(expected = "contract AppliedReplyMatchesRequest")]
fn a_request_that_ends_as_another_did_breaks_a_contract() {
    let (mut bench, session, mut probe) = two_done(Bug::SeqSkipCountsAsDup);
    let (slot, index) = (Slot(bench.slot), 0);
    let skipped = Command::Apply {
        session,
        sequence: Sequence(0),
        answered_below: Sequence(0),
        operation: b"c",
    };
    bench.executor.enter(slot, Mono(0), &mut probe);
    let place = Place { slot, index };
    bench.executor.apply(place, skipped, &mut probe);
}

#[test]
#[should_panic(expected = "contract SessionsAreBounded")]
fn one_session_too_many_breaks_a_contract() {
    Bench::new(0).register();
}

#[test]
#[should_panic(expected = "contract SessionIdsAreUnique")]
fn a_session_opened_twice_breaks_a_contract() {
    let mut executor = Executor::new(KeyValue::new(), 4, 0);
    executor.enter(Slot(0), Mono(0), &mut Full::default());
    for client in 0..2 {
        executor.apply(Place::default(), register(client), &mut Full::default());
    }
}

#[test]
#[should_panic(expected = "contract ExecutedOnce")]
fn a_request_executed_twice_breaks_a_contract() {
    let mut bench = Bench::new(4);
    let session = bench.register();
    let mut probe = Full::new(Some(Bug::DedupAtProposeOnly));
    bench.executor.enter(Slot(1), Mono(0), &mut probe);
    for _ in 0..2 {
        let command = Command::Apply {
            session,
            sequence: Sequence(0),
            answered_below: Sequence(0),
            operation: b"a",
        };
        bench.executor.apply(
            Place {
                slot: Slot(1),
                index: 0,
            },
            command,
            &mut probe,
        );
    }
}
#[test]
fn a_session_that_was_evicted_stays_closed_unless_the_bug_opens_it_again() {
    for (bug, closed) in [(None, true), (Some(Bug::EvictedSessionReopened), false)] {
        let (mut bench, mut probe) = (Bench::new(1), Full::without_contracts(bug));
        let (session, other) = (bench.register(), bench.register());
        assert!(!bench.executor.knows(session) && bench.executor.knows(other));
        bench.executor.enter(Slot(2), Mono(0), &mut probe);
        let place = Place {
            slot: Slot(2),
            index: 0,
        };
        let again = Command::Apply {
            session,
            sequence: Sequence(0),
            answered_below: Sequence(0),
            operation: b"a",
        };
        let ended = bench.executor.apply(place, again, &mut probe);
        assert_eq!(ended == Ending::Gone, closed);
    }
}

#[test]
fn a_session_that_is_full_goes_on_once_its_client_has_had_its_replies() {
    let mut bench = Bench::new(4);
    let session = bench.register();
    for sequence in 0..PIPELINE_MAX as u64 {
        assert!(matches!(
            bench.append(session, sequence, 0, b"a"),
            Outcome::Done { .. }
        ));
    }
    let next = PIPELINE_MAX as u64;
    assert_eq!(bench.append(session, next, 0, b"b"), Outcome::SessionGone);
    // The same request again, now acknowledging all earlier replies.
    assert!(matches!(
        bench.append(session, next, next, b"b"),
        Outcome::Done { .. }
    ));
    assert!(bench.line().ends_with(b"ab"));
}

#[test]
fn a_session_keeps_results_of_so_many_bytes() {
    let mut bench = Bench::new(4);
    let session = bench.register();
    let half = vec![b'a'; RESULTS_MAX / 2];
    bench.append(session, 0, 0, &half);
    let mut operation = Vec::new();
    Operation::Get { key: b"line" }.encode(&mut operation);
    let mut get = |sequence, answered_below| {
        bench.run(Command::Apply {
            session,
            sequence: Sequence(sequence),
            answered_below: Sequence(answered_below),
            operation: &operation,
        })
    };
    let done = |outcome| matches!(outcome, Outcome::Done { .. });
    let outcomes = [get(1, 0), get(2, 0), get(3, 0), get(3, 2)].map(done);
    assert_eq!(outcomes, [true, true, false, true]);
}

#[test]
fn what_is_saved_goes_on_as_if_nothing_had_happened() {
    let mut bench = Bench::new(3);
    let (one, other) = (bench.register(), bench.register());
    bench.append(one, 0, 0, b"a");
    bench.append(one, 3, 1, b"b");
    bench.register();
    let saved = bench.executor.save(&mut ());
    let executor = Executor::load(&saved.state, 3, 7).expect("it was saved");
    assert_eq!(executor.save(&mut ()), saved);
    assert_eq!(executor.digest(), bench.executor.digest());
    let mut loaded = Bench {
        executor,
        slot: bench.slot,
    };
    for bench in [&mut bench, &mut loaded] {
        let slot = bench.slot;
        assert!(matches!(
            bench.append(one, 3, 1, b"b"),
            Outcome::Done { place, .. } if place.slot < Slot(slot)
        ));
        assert_eq!(bench.register_for(1), other, "it waits for this client");
        bench.append(other, 0, 0, b"c");
        bench.register();
        assert_eq!(bench.line(), b"abc");
    }
    assert_eq!(bench.executor.save(&mut ()), loaded.executor.save(&mut ()));
    for length in 0..saved.state.len() - 1 {
        let cut = Executor::<KeyValue>::load(&saved.state[..length], 3, 7);
        assert!(cut.is_err() || length > 8, "{length}");
    }
}

#[test]
fn sessions_are_saved_in_order_of_their_ids() {
    let mut bench = Bench::new(20);
    let mut open: Vec<_> = (0..20).map(|_| bench.register()).collect();
    let evicted = open.remove(9);
    for session in &open {
        bench.append(*session, 0, 0, b"a");
    }
    open.push(bench.register());
    assert!(!bench.executor.knows(evicted));
    let saved = bench.executor.save(&mut ());
    let mut from = Reader::new(&saved.state[8 + 4..]);
    let mut next = || saved::session(&mut from).expect("it was saved").0;
    let found: Vec<_> = open.iter().map(|_| next()).collect();
    assert_eq!(found, open);
}

#[test]
#[should_panic(expected = "contract SessionsNeedRegistration")]
fn a_session_that_nobody_asked_for_breaks_a_contract() {
    let place = Place {
        slot: Slot(0),
        index: 0,
    };
    let mut bench = Bench::new(1);
    let id = SessionId::at(place);
    bench.executor.open(id, None, place, &mut Full::default());
}

#[test]
#[should_panic(expected = "contract LeastRecentSessionIsEvicted")]
fn an_eviction_of_another_session_than_the_idlest_breaks_a_contract() {
    let mut executor = Executor::new(KeyValue::new(), 3, 7);
    let mut probe = Full::new(Some(Bug::EvictionOrderNondeterministic));
    for slot in (0..20).map(Slot) {
        executor.enter(slot, Mono(0), &mut probe);
        executor.apply(Place { slot, index: 0 }, register(slot.0), &mut probe);
    }
}

#[test]
#[should_panic(expected = "contract RegistrationReturnsOpenSession")]
fn a_closed_session_that_is_given_out_breaks_a_contract() {
    let mut bench = Bench::new(2);
    let session = bench.register_for(7);
    bench.executor.sessions.remove(&session);
    bench.register_for(7);
}

#[test]
#[should_panic(expected = "contract SessionByteCountIsExact")]
fn a_session_that_counts_results_which_are_gone_breaks_a_contract() {
    let mut bench = Bench::new(2);
    let session = bench.register();
    let open = bench.executor.sessions.get_mut(&session);
    open.expect("it was just opened").bytes += 1;
    bench.append(session, 0, 0, b"a");
}

#[test]
fn a_state_that_is_written_down_slowly_is_of_one_moment() {
    let mut bench = Bench::new(3);
    let session = bench.register();
    let put = |bench: &mut Bench, number: u64| {
        let (key, value) = ((number % 300).to_le_bytes(), number.to_le_bytes());
        let (key, value) = (&key[..], &value[..]);
        let mut operation = Vec::new();
        Operation::Put { key, value }.encode(&mut operation);
        bench.run(Command::Apply {
            session,
            sequence: Sequence(number),
            answered_below: Sequence(number),
            operation: &operation,
        })
    };
    for number in 0..300 {
        put(&mut bench, number);
    }
    let saved = bench.executor.save(&mut ());
    let (mut frozen, mut number) = (bench.executor.freeze(&mut ()), 300);
    while !frozen.write(100) {
        put(&mut bench, number);
        number += 1;
    }
    assert!(number > 303, "it takes several steps");
    assert_eq!(*frozen.snapshot(), saved);
    assert!(!frozen.is_where(&bench.executor));
}
