//! Compares the checkers with exhaustive searches on seeded random histories.

use std::collections::BTreeMap;

use synod_adapter::ids::Client;
use synod_adapter::workload::OperationSource;

use super::queue::MessageCounts;
use super::stream::{Anomaly, Delivery, StreamHistory};

const WRITES: u64 = 4;
const POSITIONS: u64 = 5;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Step {
    Invoke(usize),
    Acknowledge(usize),
    Deliver(Delivery<()>),
}

fn deliver(write: usize, from: u64, position: u64) -> Step {
    Step::Deliver(Delivery {
        write,
        from: from.into(),
        position: position.into(),
        source: (),
    })
}

fn check(steps: impl IntoIterator<Item = Step>) -> Result<(), Anomaly<()>> {
    let mut history = StreamHistory::new(0, false);
    for step in steps {
        match step {
            Step::Invoke(_) => history.invoke(),
            Step::Acknowledge(write) => history.acknowledge(write),
            Step::Deliver(delivery) => history.deliver(delivery)?,
        }
    }
    history.check_real_time()
}

/// Returns whether a stream with these positions of the writes explains `steps`. Writes that no consumer
/// reads may share a position, because the checker does not count the room in a hole.
fn explains(positions: &[Option<u64>], steps: &[Step]) -> bool {
    steps.iter().enumerate().all(|(time, step)| {
        let precedes_later_writes = |write: usize| {
            let is_after =
                |later: usize| positions[later].is_none() || positions[later] >= positions[write];
            positions[write].is_some()
                && (0..positions.len())
                    .filter(|it| steps[time..].contains(&Step::Invoke(*it)))
                    .all(is_after)
        };
        match *step {
            Step::Invoke(_) => true,
            Step::Acknowledge(write) => precedes_later_writes(write),
            Step::Deliver(it) => {
                let read = positions
                    .iter()
                    .flatten()
                    .filter(|at| (it.from..=it.position).contains(&u128::from(**at)));
                positions[it.write].map(u128::from) == Some(it.position)
                    && read.count() == 1
                    && precedes_later_writes(it.write)
            }
        }
    })
}

fn can_explain(positions: &[Option<u64>], steps: &[Step]) -> bool {
    if !steps.contains(&Step::Invoke(positions.len())) {
        return explains(positions, steps);
    }
    (0..=POSITIONS)
        .map(Some)
        .chain([None])
        .any(|next| can_explain(&[positions, &[next]].concat(), steps))
}

fn draw(seed: u64) -> Vec<Step> {
    let mut source = OperationSource::new(seed, 0, Client(0), None);
    let (mut steps, mut writes) = (vec![Step::Invoke(0)], vec![0]);
    for _ in 0..source.range(3..11) {
        let write = *source.pick(&writes);
        match source.range(0..8) {
            0..3 if (writes.len() as u64) < WRITES => {
                steps.push(Step::Invoke(writes.len()));
                writes.push(writes.len());
            }
            0..5 => steps.push(Step::Acknowledge(write)),
            _ => {
                let position = if source.range(0..3) == 0 {
                    source.range(0..POSITIONS)
                } else {
                    write as u64
                };
                let from = (position + 1).saturating_sub(source.range(0..25).div_ceil(8));
                steps.push(deliver(write, from, position));
            }
        }
    }
    steps
}

#[test]
fn a_stream_passes_exactly_if_some_order_explains_it() {
    let mut verdicts = BTreeMap::<_, u32>::new();
    for steps in (0..6000).map(draw) {
        let verdict = check(steps.clone());
        assert_eq!(
            verdict.is_ok(),
            can_explain(&[], &steps),
            "{verdict:?} for {steps:?}"
        );
        *verdicts
            .entry(
                verdict
                    .err()
                    .map(|it| format!("{:?}", std::mem::discriminant(&it))),
            )
            .or_default() += 1;
    }
    assert_eq!(
        verdicts.values().filter(|count| **count >= 20).count(),
        7,
        "{verdicts:?}"
    );
}

#[test]
fn an_unseen_write_must_be_unacknowledged_or_compacted() {
    use Step::{Acknowledge, Invoke};
    assert_eq!(check([Invoke(0), Invoke(1), deliver(1, 0, 5)]), Ok(()));
    assert_eq!(
        check([Invoke(0), Acknowledge(0), Invoke(1), deliver(1, 3, 5)]),
        Ok(())
    );
    let lost = check([Invoke(0), Acknowledge(0), Invoke(1), deliver(1, 0, 5)]);
    assert!(matches!(lost, Err(Anomaly::Lost(_, 0))), "{lost:?}");
}

/// Returns the fewest lost and then duplicated messages, over all ways to assign each delivery to an enqueue.
fn best_assignment(counts: MessageCounts, assigned: &[u32]) -> Option<(usize, usize)> {
    if assigned.len() < counts.delivered as usize {
        return (0..counts.sent)
            .filter_map(|next| best_assignment(counts, &[assigned, &[next]].concat()))
            .min();
    }
    let reached = |below: u32| (0..below).filter(|it| assigned.contains(it)).count();
    Some((
        counts.confirmed as usize - reached(counts.confirmed),
        assigned.len() - reached(counts.sent),
    ))
}

#[test]
fn the_counts_of_a_queue_are_those_of_the_best_assignment() {
    for seed in 0..300 {
        let mut source = OperationSource::new(seed, 0, Client(0), None);
        let [sent, confirmed, delivered] = [(); 3].map(|()| *source.pick(&[0, 1, 2, 3, 4]));
        let counts = MessageCounts {
            sent,
            confirmed: sent.min(confirmed),
            delivered,
        };
        let found = (counts.unexpected() == 0)
            .then_some((counts.lost() as usize, counts.duplicated() as usize));
        assert_eq!(found, best_assignment(counts, &[]), "{counts:?}");
    }
}

#[test]
#[ignore = "a benchmark: run it with --release and --nocapture"]
#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it measures real time"
)]
fn long_streams() {
    for events in [100_000, 1_000_000, 100_000, 1_000_000] {
        let start = std::time::Instant::now();
        let steps = (0..events).flat_map(|write| {
            [
                Step::Invoke(write),
                Step::Acknowledge(write),
                deliver(write, 2 * write as u64, 2 * write as u64 + 1),
            ]
        });
        assert_eq!(check(steps), Ok(()));
        println!("{events} events: {:?}", start.elapsed());
    }
}
