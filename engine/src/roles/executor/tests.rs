//! Tests of exactly-once execution, the reply cache, eviction and snapshots.

use std::collections::VecDeque;

use super::*;
use crate::codec::wire::Reader;
use crate::ids::{ClientAddr, Incarnation, NodeId, Origin};
use crate::key_value::{KeyValue, Operation, OperationResult};
use crate::probe::FullProbe;
use crate::rng::TimeoutRng;
use crate::tests::{encoded, first_in};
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

const fn write(session: SessionId, sequence: u64, answered: u64, operation: &[u8]) -> Command<'_> {
    Command::Apply {
        session,
        sequence: Sequence(sequence),
        answered_below: Sequence(answered),
        operation,
    }
}

const fn is_done(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Done { .. })
}

struct Fixture {
    executor: Executor<KeyValue>,
    slot: u64,
}

impl Fixture {
    fn new(sessions: usize) -> Self {
        Self {
            executor: Executor::new(KeyValue::new(), sessions, 0),
            slot: 0,
        }
    }

    fn run(&mut self, command: Command<'_>) -> Outcome {
        let (slot, mut probe) = (Slot(self.slot), FullProbe::default());
        self.slot += 1;
        self.executor.begin_slot(slot, Mono(0), &mut probe);
        let place = first_in(slot);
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
        let key = b"line";
        let operation = encoded(Operation::Append { key, suffix });
        self.run(write(session, sequence, answered_below, &operation))
    }

    fn line(&self) -> Vec<u8> {
        let (mut operation, mut result) = (Vec::new(), Vec::new());
        Operation::Get { key: b"line" }.encode(&mut operation);
        self.executor.machine.read(&operation, &mut result);
        match OperationResult::decode(&result) {
            Some(OperationResult::Value(Some(line))) => line.to_vec(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn duplicate_request_gets_the_original_reply() {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    let first = fixture.append(session, 0, 0, b"a");
    fixture.append(session, 1, 0, b"b");
    assert_eq!(fixture.append(session, 0, 0, b"a"), first);
    assert_eq!(fixture.line(), b"ab");
    assert_eq!(
        fixture.append(session, 3, 2, b"d"),
        fixture.append(session, 3, 2, b"d"),
        "a request that skips a sequence number is deduplicated too"
    );
    assert_eq!(
        fixture.append(session, 0, 0, b"a"),
        Outcome::SessionGone,
        "an acknowledged request is never executed again"
    );
}

#[test]
fn eviction_order_stays_correct_and_bounded_under_random_use() {
    let (mut fixture, mut open) = (Fixture::new(5), VecDeque::new());
    let mut rng = TimeoutRng::new([3; 32]);
    for sequence in 0..5000 {
        let pick = rng.between(Span(0), Span(9)).0;
        match open.get(pick as usize) {
            // An assertion checks each eviction against all sessions.
            None => open.push_front(fixture.register()),
            Some(session) => {
                fixture.append(*session, sequence, sequence, b"a");
            }
        }
        open.truncate(6);
        assert!(fixture.executor.lru.entries() <= 75);
    }
}

#[test]
fn least_recently_used_session_is_evicted() {
    let mut fixture = Fixture::new(2);
    let (one, two) = (fixture.register(), fixture.register());
    fixture.append(one, 0, 0, b"a");
    let three = fixture.register();
    assert_eq!(fixture.append(two, 0, 0, b"x"), Outcome::SessionGone);
    assert!(fixture.executor.has_session(one) && fixture.executor.has_session(three));
}

#[test]
fn repeated_registration_returns_the_unused_session() {
    let mut fixture = Fixture::new(2);
    let session = fixture.register_for(7);
    assert_eq!(
        fixture.register_for(7),
        session,
        "a retry after a lost reply"
    );
    assert!(is_done(&fixture.append(session, 0, 0, b"a")));
    let next = fixture.register_for(7);
    assert_ne!(next, session, "the first session is in use");
    assert_eq!(fixture.register_for(7), next);
    assert!(is_done(&fixture.append(session, 1, 1, b"b")));
}

#[test]
#[should_panic(expected = "contract AppliedPrefixIsContiguous")]
fn skipping_a_slot_fails_an_assertion() {
    Executor::new(KeyValue::new(), 1, 0).begin_slot(Slot(1), Mono(0), &mut FullProbe::default());
}

#[test]
#[should_panic(expected = "contract CommandBelongsToCurrentSlot")]
fn command_of_another_slot_fails_an_assertion() {
    Executor::new(KeyValue::new(), 1, 0).apply(
        first_in(Slot(0)),
        register(1),
        &mut FullProbe::default(),
    );
}

#[test]
#[should_panic(expected = "contract ReplyInReplyCacheIsAllowed")]
fn cached_reply_of_an_unapplied_slot_fails_an_assertion() {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    fixture.append(session, 0, 0, b"a");
    fixture.executor.applied_below = Slot(1);
    fixture
        .executor
        .cached_outcome(session, Sequence(0), Slot(0), &mut FullProbe::default());
}

/// Returns a session with two executed requests, and a probe that injects `bug`.
fn two_done(bug: Bug) -> (Fixture, SessionId, FullProbe) {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    fixture.append(session, 1, 0, b"a");
    fixture.append(session, 2, 0, b"b");
    (fixture, session, FullProbe::new(Some(bug)))
}

#[test]
#[should_panic(expected = "with the cached reply of another request, from slot 2")]
fn cached_reply_of_another_request_fails_an_assertion() {
    let (fixture, session, mut probe) = two_done(Bug::CachedReplyOfWrongSeq);
    let executor = &fixture.executor;
    executor.cached_outcome(session, Sequence(1), Slot(0), &mut probe);
}

#[test]
#[should_panic(expected = "contract AppliedReplyMatchesRequest")]
fn applied_result_of_another_request_fails_an_assertion() {
    let (mut fixture, session, mut probe) = two_done(Bug::SeqSkipCountsAsDup);
    let (slot, index) = (Slot(fixture.slot), 0);
    let skipped = write(session, 0, 0, b"c");
    fixture.executor.begin_slot(slot, Mono(0), &mut probe);
    let place = CommandPosition { slot, index };
    fixture.executor.apply(place, skipped, &mut probe);
}

#[test]
#[should_panic(expected = "contract SessionsAreBounded")]
fn exceeding_the_session_limit_fails_an_assertion() {
    Fixture::new(0).register();
}

#[test]
#[should_panic(expected = "contract SessionIdsAreUnique")]
fn opening_a_session_twice_fails_an_assertion() {
    let mut executor = Executor::new(KeyValue::new(), 4, 0);
    executor.begin_slot(Slot(0), Mono(0), &mut FullProbe::default());
    for client in 0..2 {
        executor.apply(
            first_in(Slot(0)),
            register(client),
            &mut FullProbe::default(),
        );
    }
}

#[test]
#[should_panic(expected = "contract ExecutedOnce")]
fn executing_a_request_twice_fails_an_assertion() {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    let mut probe = FullProbe::new(Some(Bug::DedupAtProposeOnly));
    fixture.executor.begin_slot(Slot(1), Mono(0), &mut probe);
    for _ in 0..2 {
        let command = write(session, 0, 0, b"a");
        fixture
            .executor
            .apply(first_in(Slot(1)), command, &mut probe);
    }
}

#[test]
fn evicted_session_stays_closed_unless_the_bug_is_injected() {
    for (bug, closed) in [(None, true), (Some(Bug::EvictedSessionReopened), false)] {
        let (mut fixture, mut probe) = (Fixture::new(1), FullProbe::without_assertions(bug));
        let (session, other) = (fixture.register(), fixture.register());
        assert!(!fixture.executor.has_session(session) && fixture.executor.has_session(other));
        fixture.executor.begin_slot(Slot(2), Mono(0), &mut probe);
        let place = first_in(Slot(2));
        let again = write(session, 0, 0, b"a");
        let ended = fixture.executor.apply(place, again, &mut probe);
        assert_eq!(ended == CommandOutcome::Gone, closed);
    }
}

#[test]
fn full_session_continues_once_replies_are_acknowledged() {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    for sequence in 0..MAX_CACHED_REPLIES.get() as u64 {
        assert!(is_done(&fixture.append(session, sequence, 0, b"a")));
    }
    let next = MAX_CACHED_REPLIES.get() as u64;
    assert_eq!(fixture.append(session, next, 0, b"b"), Outcome::SessionGone);
    // The same request again, now acknowledging all earlier replies.
    assert!(is_done(&fixture.append(session, next, next, b"b")));
    assert!(fixture.line().ends_with(b"ab"));
}

#[test]
fn cached_results_are_bounded_in_bytes() {
    let mut fixture = Fixture::new(4);
    let session = fixture.register();
    let half = vec![b'a'; MAX_CACHED_BYTES.get() / 2];
    fixture.append(session, 0, 0, &half);
    let operation = encoded(Operation::Get { key: b"line" });
    let mut get = |sequence, answered_below| {
        fixture.run(write(session, sequence, answered_below, &operation))
    };

    let outcomes = [get(1, 0), get(2, 0), get(3, 0), get(3, 2)].map(|it| is_done(&it));
    assert_eq!(outcomes, [true, true, false, true]);
}

#[test]
fn loaded_executor_behaves_like_the_original() {
    let mut fixture = Fixture::new(3);
    let (one, other) = (fixture.register(), fixture.register());
    fixture.append(one, 0, 0, b"a");
    fixture.append(one, 3, 1, b"b");
    fixture.register();
    let saved = fixture.executor.save(&mut ());
    let executor = Executor::load(&saved.state, 3, 7).expect("the snapshot is valid");
    assert_eq!(executor.save(&mut ()), saved);
    assert_eq!(executor.digest(), fixture.executor.digest());
    let mut loaded = Fixture {
        executor,
        slot: fixture.slot,
    };
    for fixture in [&mut fixture, &mut loaded] {
        let slot = fixture.slot;
        assert!(matches!(
            fixture.append(one, 3, 1, b"b"),
            Outcome::Done { place, .. } if place.slot < Slot(slot)
        ));
        assert_eq!(
            fixture.register_for(1),
            other,
            "the session is still unused"
        );
        fixture.append(other, 0, 0, b"c");
        fixture.register();
        assert_eq!(fixture.line(), b"abc");
    }
    assert_eq!(
        fixture.executor.save(&mut ()),
        loaded.executor.save(&mut ())
    );
    for length in 0..saved.state.len() - 1 {
        let cut = Executor::<KeyValue>::load(&saved.state[..length], 3, 7);
        assert!(cut.is_err() || length > 8, "{length}");
    }
}

#[test]
fn sessions_are_saved_in_order_of_their_ids() {
    let mut fixture = Fixture::new(20);
    let mut open: Vec<_> = (0..20).map(|_| fixture.register()).collect();
    let evicted = open.remove(9);
    for session in &open {
        fixture.append(*session, 0, 0, b"a");
    }
    open.push(fixture.register());
    assert!(!fixture.executor.has_session(evicted));
    let saved = fixture.executor.save(&mut ());
    let mut from = Reader::new(&saved.state[8 + 4..]);
    let mut next = || {
        snapshot_format::read_session(&mut from)
            .expect("the snapshot is valid")
            .0
    };
    let found: Vec<_> = open.iter().map(|_| next()).collect();
    assert_eq!(found, open);
}

#[test]
#[should_panic(expected = "contract SessionsNeedRegistration")]
fn session_without_a_registration_fails_an_assertion() {
    let place = first_in(Slot(0));
    let mut fixture = Fixture::new(1);
    let id = SessionId::at(place);
    fixture
        .executor
        .open(id, None, place, &mut FullProbe::default());
}

#[test]
#[should_panic(expected = "contract LeastRecentSessionIsEvicted")]
fn evicting_a_recently_used_session_fails_an_assertion() {
    let mut executor = Executor::new(KeyValue::new(), 3, 7);
    let mut probe = FullProbe::new(Some(Bug::EvictionOrderNondeterministic));
    for slot in (0..20).map(Slot) {
        executor.begin_slot(slot, Mono(0), &mut probe);
        executor.apply(first_in(slot), register(slot.0), &mut probe);
    }
}

#[test]
#[should_panic(expected = "contract RegistrationReturnsOpenSession")]
fn returning_a_closed_session_fails_an_assertion() {
    let mut fixture = Fixture::new(2);
    let session = fixture.register_for(7);
    fixture.executor.sessions.remove(&session);
    fixture.register_for(7);
}

#[test]
#[should_panic(expected = "contract SessionByteCountIsExact")]
fn wrong_byte_count_of_a_session_fails_an_assertion() {
    let mut fixture = Fixture::new(2);
    let session = fixture.register();
    let open = fixture.executor.sessions.get_mut(&session);
    open.expect("the session is open").bytes += 1;
    fixture.append(session, 0, 0, b"a");
}

#[test]
fn frozen_state_is_unaffected_by_later_commands() {
    let mut fixture = Fixture::new(3);
    let session = fixture.register();
    let put = |fixture: &mut Fixture, number: u64| {
        let (key, value) = ((number % 300).to_le_bytes(), number.to_le_bytes());
        let (key, value) = (&key[..], &value[..]);
        let operation = encoded(Operation::Put { key, value });
        fixture.run(write(session, number, number, &operation))
    };
    for number in 0..300 {
        put(&mut fixture, number);
    }
    let saved = fixture.executor.save(&mut ());
    let (mut frozen, mut number) = (fixture.executor.freeze(&mut ()), 300);
    while !frozen.write(100) {
        put(&mut fixture, number);
        number += 1;
    }
    assert!(number > 303, "serialising takes several steps");
    assert_eq!(*frozen.snapshot(), saved);
    assert!(!frozen.matches(&fixture.executor));
}
