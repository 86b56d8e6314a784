//! Repairs of corrupt logs whose lost records are known to be in committed slots.

use super::*;

/// Returns a value that is unique to `slot`.
fn value(slot: u64) -> Value {
    Value::with_operation(&slot.to_le_bytes())
}

/// Returns a log with slots 0 to 5 accepted and 0 to 4 committed, minus the accept of slot `lost`.
fn without(lost: u64) -> Recovered {
    let vote = |slot| vote_record(Slot(slot), BALLOT, value(slot));
    let mut records: Vec<_> = (0..6).filter(|slot| *slot != lost).map(vote).collect();
    records.push(Record::ChosenBelow {
        slot: Slot(5),
        end: Slot(6),
    });
    Recovered {
        promised: BALLOT,
        records,
        lost: Some(Halt::SnapshotLost),
        lost_is_chosen: true,
        ..Recovered::default()
    }
}

/// Two of three replicas, with disks that complete at once. The third replica is down.
struct Pair {
    replicas: Vec<TestReplica>,
    effects: Vec<Effects>,
    logged: [u64; 2],
    now: Now,
}

impl Pair {
    fn boot(recovered: [Recovered; 2]) -> Self {
        let mut effects = vec![Effects::default(), Effects::default()];
        let booted = recovered.into_iter().zip(&mut effects).zip(0..);
        let replicas = booted.map(|((recovered, fx), node)| {
            let config = Config::new(ClusterId(1), NodeId(node), 3);
            let (machine, probe) = (KeyValue::default(), FullProbe::new(None));
            Replica::new(config, [7; 32], recovered, machine, probe, CLOCKS, fx)
        });
        Self {
            replicas: replicas.collect(),
            effects,
            logged: [0; 2],
            now: CLOCKS,
        }
    }

    /// Runs both replicas for `seconds`.
    fn run_for(&mut self, seconds: u64) {
        for _ in 0..100 * seconds {
            self.settle();
            self.now.mono = self.now.mono + Span::from_millis(10);
            for (replica, fx) in self.replicas.iter_mut().zip(&mut self.effects) {
                replica.on_deadline(self.now, fx);
            }
        }
    }

    /// Completes disk operations and delivers messages until none are left.
    fn settle(&mut self) {
        let now = self.now;
        let wants_more = |fx: &Effects| {
            let (sends_any, logs) = (!fx.sends.is_empty(), !fx.records.is_empty());
            sends_any || logs || fx.promise.is_some() || fx.snapshot.is_some() || fx.halt.is_some()
        };
        while let Some(node) = self.effects.iter().position(wants_more) {
            let done = std::mem::take(&mut self.effects[node]);
            let (replica, fx) = (&mut self.replicas[node], &mut self.effects[node]);
            assert_eq!(done.halt, None);
            if !done.records.is_empty() {
                self.logged[node] += done.records.len() as u64;
                replica.on_durable(now, Lsn(self.logged[node]), fx);
            }
            if let Some(ballot) = done.promise {
                replica.on_promise_durable(now, ballot, fx);
            }
            if let Some(snapshot) = done.snapshot {
                replica.on_saved(now.mono, snapshot.below, fx);
            }
            let (other, from) = (1 - node, NodeId(u8::try_from(node).unwrap()));
            for (to, message) in done.sends {
                if to == Destination::Peers || to == Destination::One(NodeId(1 - from.0)) {
                    let fx = &mut self.effects[other];
                    self.replicas[other].on_message(now, from, message, fx);
                }
            }
        }
    }
}

#[test]
fn majority_of_corrupt_replicas_repair_each_other() {
    let mut pair = Pair::boot([without(1), without(3)]);
    assert!(pair.replicas.iter().all(Replica::is_repairing));
    pair.run_for(10);
    for replica in &pair.replicas {
        assert!(!replica.repair.is_running());
        // Slot 5 was uncommitted, so the next leader must recover it.
        assert_eq!(replica.core.chosen_log.get(Slot(5)), Some(&value(5)));
    }
}

#[test]
fn surviving_uncommitted_accepts_are_copied_to_the_new_log() {
    let is_there = |bug| {
        let (_, fx) = booted(bug, without(1));
        let about = |record: &Record| matches!(record, Record::Vote { slot: Slot(5), .. });
        fx.records.iter().any(about)
    };
    assert!(is_there(None));
    assert!(!is_there(Some(Bug::OpenVotesGoWithTheLog)));
}
