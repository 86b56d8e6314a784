//! Tests of taking, serialising and fetching snapshots.

use super::*;

/// Returns 10 of the 100 bytes of a snapshot of the slots below `below`.
fn chunk(below: u64, at: u64) -> Message {
    Message::SnapshotPart {
        below: Slot(below),
        length: 100,
        sum: 0,
        at,
        bytes: [0; 10].into(),
    }
}

#[test]
fn corruption_triggers_a_snapshot_once_enough_is_applied() {
    let (mut replica, mut fx) = replica(None);
    let saved = |replica: &mut Replica<_, _>, fx: &mut Effects| {
        let below = fx.snapshot.take()?.below;
        replica.on_saved(NOW, below, fx);
        Some(below.0)
    };
    replica.on_corruption(Slot(2), &mut fx);
    assert_eq!(
        saved(&mut replica, &mut fx),
        Some(0),
        "no slot is applied yet"
    );
    for (slot, expected) in [(0, None), (1, Some(2)), (2, None)] {
        replica.learn(NOW, Slot(slot), Value::noop(), &mut fx);
        replica.apply_chosen(NOW, &mut fx);
        assert_eq!(saved(&mut replica, &mut fx), expected, "slot {slot}");
    }
}

#[test]
fn snapshot_for_corruption_waits_for_the_snapshot_in_progress() {
    let (mut replica, mut fx) = replica(None);
    replica.on_corruption(Slot(0), &mut fx);
    replica.on_corruption(Slot(1), &mut fx);
    for slot in 0..2 {
        replica.learn(NOW, Slot(slot), Value::noop(), &mut fx);
        replica.apply_chosen(NOW, &mut fx);
    }
    for expected in [0, 2] {
        let snapshot = fx.snapshot.take().expect("a snapshot is being saved");
        assert_eq!(snapshot.below, Slot(expected));
        replica.on_saved(NOW, snapshot.below, &mut fx);
    }
    assert_eq!(fx.snapshot, None);
}

#[test]
fn snapshot_already_being_saved_does_not_replace_corrupt_data() {
    let (mut replica, mut fx) = replica(None);
    replica.on_snapshot(&mut fx);
    fx.snapshot.take().expect("a snapshot was requested");
    replica.on_corruption(Slot(0), &mut fx);
    assert_eq!(fx.snapshot, None);
    replica.on_saved(NOW, Slot(0), &mut fx);
    assert!(
        fx.snapshot.is_some(),
        "the first snapshot may depend on the corrupt segment"
    );
}

#[test]
fn large_state_is_serialised_in_consecutive_steps() {
    let (mut replica, mut fx) = replica(None);
    let mut state = KeyValue::new();
    for key in 0..300u16 {
        let (key, value) = (&key.to_le_bytes()[..], &b""[..]);
        let put = encoded(Operation::Put { key, value });
        state.apply(CommandPosition::default(), &put, &mut Vec::new());
    }
    replica.executor = Executor::new(state, 256, 0);
    replica.core.config.message_bytes = 1;
    replica.on_snapshot(&mut fx);
    let mut steps = 0;
    while fx.snapshot.is_none() {
        assert!(replica.snapshots.is_writing() && !replica.snapshots.is_saving());
        assert_eq!(
            replica.deadline(),
            Some(Mono(0)),
            "the next step is due at once"
        );
        replica.on_snapshot(&mut fx);
        replica.on_deadline(CLOCKS, &mut fx);
        steps += 1;
    }
    assert!(steps > 3 && replica.snapshots.is_saving());
    assert!(replica.deadline() > Some(Mono(0)));
}

#[test]
fn no_snapshot_is_due_when_both_limits_are_zero() {
    let (mut replica, _) = replica(None);
    let config = &mut replica.core.config;
    (config.snapshot_slots, config.snapshot_bytes) = (0, 0);
    assert!(!replica.count_for_snapshot(&Value([1].into())));
}

#[test]
#[should_panic(expected = "contract DueSnapshotIsTaken")]
fn skipping_a_due_snapshot_fails_an_assertion() {
    let (mut replica, mut fx) = leader(Some(Bug::LeaderTakesNoSnapshots), Slot(0));
    replica.core.config.snapshot_slots = 1;
    let probe = &mut replica.core.probe;
    replica.core.learner.choose(Slot(0), Value::noop(), probe);
    replica.apply_chosen(NOW, &mut fx);
}

/// Returns a replica that is saving its own snapshot.
fn saving() -> (TestReplica, Effects) {
    let (mut replica, mut fx) = replica(None);
    replica.start_snapshot(&mut fx);
    (replica, fx)
}

#[test]
#[should_panic(expected = "contract LocalSnapshotIsNotInterrupted")]
fn replacing_a_snapshot_in_progress_fails_an_assertion() {
    let (mut replica, mut fx) = saving();
    replica.start_snapshot(&mut fx);
}

#[test]
#[should_panic(expected = "contract NoInstallDuringSnapshotWrite")]
fn installing_during_a_snapshot_write_fails_an_assertion() {
    let (mut replica, mut fx) = saving();
    replica.install_snapshot(
        NOW,
        Snapshot::new(Slot(9), Vec::new()).id(),
        replica.executor.clone(),
        &mut fx,
    );
}

#[test]
fn starting_from_a_snapshot_ahead_of_the_log_is_logged() {
    let first = |records: Vec<Record>| {
        let (mut source, mut fx) = replica(None);
        (0..9).for_each(|slot| source.learn(NOW, Slot(slot), Value::noop(), &mut fx));
        source.apply_chosen(NOW, &mut fx);
        let snapshot = Some(source.executor.save(&mut source.core.probe));
        let recovered = Recovered {
            snapshot,
            records,
            ..Recovered::default()
        };
        booted(None, recovered).1.records.first().cloned()
    };
    let slot = Slot(9);
    assert_eq!(first(Vec::new()), Some(Record::Installed { slot }));
    let end = slot;
    assert_eq!(first(vec![Record::ChosenBelow { slot, end }]), None);
    assert_eq!(first(vec![Record::Installed { slot }]), None);
}

#[test]
fn snapshot_logs_its_commit_index() {
    let (mut replica, mut fx) = replica(None);
    (0..3).for_each(|slot| replica.learn(NOW, Slot(slot), Value::noop(), &mut fx));
    replica.apply_chosen(NOW, &mut fx);
    replica.on_snapshot(&mut fx);
    let slot = fx.snapshot.expect("a snapshot was requested").below;
    let last = fx.records.last();
    assert_eq!(last, Some(&Record::ChosenBelow { slot, end: slot }));
}

#[test]
fn duplicate_chunk_triggers_no_request() {
    let (mut replica, mut fx) = replica(None);
    let mut asked = |from, at| {
        fx.sends.clear();
        replica.on_message(CLOCKS, NodeId(from), chunk(9, at), &mut fx);
        let ask = |at| Message::FetchSnapshot { below: Slot(9), at };
        fx.sends
            .pop()
            .map(|(_, sent)| (0..=100).find(|at| ask(*at) == sent))
    };
    // A chunk is used whichever peer sends it, since the source may have changed.
    assert_eq!(asked(2, 0), Some(Some(10)));
    assert_eq!(asked(2, 0), None, "a duplicate");
    assert_eq!(asked(1, 10), Some(Some(30)), "the window has grown");
    assert_eq!(asked(2, 10), None);
}

#[test]
fn stalled_download_is_retried_before_switching_snapshots() {
    let (mut replica, mut fx) = replica(None);
    replica.core.on_peer_commit_index(Slot(20), NodeId(1));
    let mut asked_for = |replica: &mut Replica<_, _>, offered, at| {
        replica.core.chosen_log.continue_with_source(NodeId(1), NOW);
        replica.on_message(CLOCKS, NodeId(1), chunk(offered, at), &mut fx);
        match fx.sends.pop() {
            Some((_, Message::FetchSnapshot { below, at })) => (below.0, at),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(asked_for(&mut replica, 9, 0), (9, 10));
    // A peer responds again and offers a newer snapshot. The replica switches only after a last
    // retry.
    for next in [(9, 10), (12, 10)] {
        while replica.downloads.next_request(Slot(0), 2) != (Message::CatchUp { from: Slot(0) }) {}
        assert_eq!(asked_for(&mut replica, 12, 0), next);
    }
}

#[test]
fn last_retry_of_a_download_asks_each_peer_once() {
    let (mut replica, mut fx) = replica(None);
    let retries = |replica: &mut TestReplica| {
        std::iter::repeat_with(|| replica.downloads.next_request(Slot(0), 2))
            .take_while(|request| matches!(request, Message::FetchSnapshot { .. }))
            .count()
    };
    replica.core.on_peer_commit_index(Slot(20), NodeId(1));
    replica.on_message(CLOCKS, NodeId(1), chunk(9, 0), &mut fx);
    assert_eq!(retries(&mut replica), 7);
    replica.on_message(CLOCKS, NodeId(1), chunk(12, 0), &mut fx);
    assert_eq!(retries(&mut replica), 1, "the sender was asked at once");
}

#[test]
fn source_with_only_an_obsolete_snapshot_is_skipped_at_once() {
    let (mut replica, mut fx) = replica(None);
    replica.learn(NOW, Slot(0), Value::noop(), &mut fx);
    replica.apply_chosen(NOW, &mut fx);
    replica.core.on_peer_commit_index(Slot(20), NodeId(1));
    replica.on_message(CLOCKS, NodeId(1), chunk(9, 0), &mut fx);
    fx.sends.clear();
    replica.on_message(CLOCKS, NodeId(1), chunk(1, 0), &mut fx);
    let request = Message::FetchSnapshot {
        below: Slot(9),
        at: 10,
    };
    assert_eq!(fx.sends, [(Destination::One(NodeId(2)), request)]);
}

#[test]
fn undecodable_snapshot_halts_the_replica() {
    let (mut replica, mut fx) = replica(None);
    let snapshot = Snapshot::new(Slot(9), vec![7; 5]);
    let part = Message::SnapshotPart {
        below: snapshot.below,
        length: 5,
        sum: snapshot.sum,
        at: 0,
        bytes: snapshot.state[..].into(),
    };
    replica.on_message(CLOCKS, NodeId(1), part, &mut fx);
    assert_eq!(fx.halt, Some(Halt::SnapshotForeign));
}

#[test]
fn request_for_compacted_slots_is_offered_the_newest_snapshot() {
    let (mut replica, mut fx) = replica(None);
    for below in [4, 8] {
        let snapshot = replica.executor.save(&mut replica.core.probe);
        let snapshot = Snapshot {
            below: Slot(below),
            ..snapshot
        };
        replica.snapshots.retain(snapshot.id(), Some(snapshot));
    }
    replica.core.chosen_log.restart(Slot(8));
    replica.on_catch_up(NodeId(1), Slot(4), &mut fx);
    let [(_, Message::SnapshotPart { below, .. })] = &fx.sends[..] else {
        panic!("{:?}", fx.sends);
    };
    assert_eq!(*below, Slot(8));
}

#[test]
fn download_is_dropped_once_catch_up_has_passed_it() {
    let (mut replica, mut fx) = replica(None);
    replica.on_message(CLOCKS, NodeId(1), chunk(2, 0), &mut fx);
    for (slot, is_needed) in [(0, true), (1, false)] {
        replica.learn(NOW, Slot(slot), Value::noop(), &mut fx);
        replica.apply_chosen(NOW, &mut fx);
        replica.pace_download(NOW, false, &mut fx);
        assert_eq!(replica.is_streaming(), is_needed, "after slot {slot}");
    }
}
