//! Compares the checker with an exhaustive search over the orders of commits, and names the classic anomalies.

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::*;
use crate::history::input::{BuiltinModel, HistoryReader, ReadOptions};
use crate::history::recorded::Outcome;
use crate::history::values::{ABSENT, ValueId};

struct Case {
    history: RecordedHistory,
    transactions: Transactions,
}

fn read(text: &str, workload: Workload) -> Case {
    let mut options = ReadOptions::new(BuiltinModel::MultiRegister);
    options.workload = Some(workload);
    let mut reader = HistoryReader::new(options);
    reader
        .read(text.as_bytes())
        .unwrap_or_else(|it| panic!("{it}\n{text}"));
    let loaded = reader.finish().unwrap();
    Case {
        history: loaded.history,
        transactions: loaded.transactions.unwrap(),
    }
}

/// Returns a history of up to five transactions. A read returns a prefix of the writes, or else those of a random subset.
fn draw(rng: &mut ChaCha8Rng, workload: Workload) -> String {
    let mut below = |bound: usize| rng.next_u32() as usize % bound;
    let (count, mut next) = (2 + below(4), 0);
    let (mut written, mut events, mut idle_at) =
        (Vec::<Vec<(usize, usize)>>::new(), Vec::new(), [0; 3]);
    for index in 0..count {
        let (mut own, mut steps) = (Vec::new(), [String::new(), String::new()]);
        let mut visible = index - below(index + 1).min(below(index + 1));
        for _ in 0..1 + below(3) {
            let key = below(2);
            if below(2) == 0 {
                next += 1;
                own.push((key, next));
                let name = if workload == Workload::Register {
                    "w"
                } else {
                    "append"
                };
                steps
                    .iter_mut()
                    .for_each(|it| *it += &format!("[:{name} {key} {next}]"));
                continue;
            }
            if below(8) == 0 {
                visible = below(index + 1);
            }
            let skipped = below(4 * count);
            let seen = (0..visible)
                .filter(|it| *it != skipped)
                .flat_map(|it| &written[it]);
            let list = Vec::from_iter(seen.chain(&own).filter(|it| it.0 == key).map(|it| it.1));
            steps[0] += &format!("[:r {key} nil]");
            steps[1] += &match (workload, list.last()) {
                (_, None) => format!("[:r {key} nil]"),
                (Workload::Register, Some(last)) => format!("[:r {key} {last}]"),
                (Workload::ListAppend, _) => format!("[:r {key} {list:?}]"),
            };
        }
        let outcome = ["fail", "info", "info"].get(below(16)).unwrap_or(&"ok");
        written.push(if *outcome == "fail" && below(2) == 0 {
            Vec::new()
        } else {
            own
        });
        let process = below(3);
        let call = idle_at[process].max(below(4 * count)) + 1;
        idle_at[process] = call + 1 + below(8);
        let name = if *outcome == "info" {
            3 + index
        } else {
            process
        };
        events.extend([
            (call, name, "invoke", steps[0].clone()),
            (idle_at[process], name, outcome, steps[1].clone()),
        ]);
    }
    events.sort_by_key(|it| it.0);
    let line = |(time, process, kind, steps)| {
        format!("{{:time {time} :process {process} :type :{kind} :f :txn :value [{steps}]}}\n")
    };
    events.into_iter().map(line).collect()
}

impl Case {
    fn check(&self, level: &str) -> IsolationVerdict {
        check(
            &self.history,
            &self.transactions,
            Level::named(level).unwrap(),
            Budget::default(),
        )
    }

    fn writes(&self, transaction: u32) -> impl Iterator<Item = (ValueId, ValueId)> {
        self.transactions.steps_of(transaction).filter_map(|it| {
            match self.transactions.steps()[it as usize] {
                Step {
                    key,
                    kind: StepKind::Write(value),
                } => Some((key, value)),
                _ => None,
            }
        })
    }

    fn precedes(&self, earlier: u32, later: u32, ordering: Ordering) -> bool {
        let [one, other] = [earlier, later].map(|it| self.history.operations[it as usize]);
        ordering == Ordering::RealTime && one.ret < other.call
            || ordering >= Ordering::Session && one.process == other.process && earlier < later
    }

    /// Whether `read` returns what follows from the writes of `visible`, and from those of its own transaction.
    fn explains(&self, read: u32, visible: &[u32]) -> bool {
        let (Some(result), steps) = (self.transactions.result(read), self.transactions.steps())
        else {
            return true;
        };
        let own = &steps[self
            .transactions
            .steps_of(self.transactions.owner(read))
            .start as usize..read as usize];
        let own = own.iter().filter_map(|it| {
            if let StepKind::Write(value) = it.kind {
                Some((it.key, value))
            } else {
                None
            }
        });
        let all = visible.iter().flat_map(|it| self.writes(*it)).chain(own);
        let list = Vec::from_iter(
            all.filter(|it| it.0 == steps[read as usize].key)
                .map(|it| it.1),
        );
        match self.transactions.workload {
            Workload::ListAppend => result == list,
            Workload::Register => result == [list.last().copied().unwrap_or(ABSENT)],
        }
    }

    /// Returns the transactions whose registers `reader` has read, or that precede it in its process.
    fn seen_by(&self, reader: u32, all: &[u32]) -> Vec<u32> {
        let steps = self.transactions.steps_of(reader);
        let values = Vec::from_iter(
            steps
                .filter_map(|it| self.transactions.result(it))
                .flatten(),
        );
        let is_seen = |it: &u32| {
            self.precedes(*it, reader, Ordering::Session)
                || self.writes(*it).any(|it| values.contains(&&it.1))
        };
        all.iter()
            .copied()
            .filter(|it| *it != reader && is_seen(it))
            .collect()
    }

    /// Whether `next` may commit after `earlier`, by the operational definition of `level`.
    fn may_follow(&self, earlier: &[u32], next: u32, level: Level) -> bool {
        let reads = || self.transactions.steps_of(next);
        let conflicts = |other: u32| {
            self.writes(other)
                .any(|it| self.writes(next).any(|own| own.0 == it.0))
        };
        match level.guarantee {
            Guarantee::Serializable => reads().all(|it| self.explains(it, earlier)),
            Guarantee::SnapshotIsolation => {
                (0..=earlier.len())
                    .map(|it| earlier.split_at(it))
                    .any(|(snapshot, rest)| {
                        reads().all(|it| self.explains(it, snapshot))
                            && !rest.iter().any(|it| {
                                conflicts(*it) || self.precedes(*it, next, level.ordering)
                            })
                    })
            }
            Guarantee::ReadAtomic | Guarantee::Causal => {
                let mut seen = BTreeSet::from_iter(self.seen_by(next, earlier));
                for past in earlier
                    .iter()
                    .rev()
                    .filter(|_| level.guarantee == Guarantee::Causal)
                {
                    if seen.contains(past) {
                        seen.extend(self.seen_by(*past, earlier));
                    }
                }
                let visible =
                    Vec::from_iter(earlier.iter().copied().filter(|it| seen.contains(it)));
                reads().all(|it| self.explains(it, &visible))
            }
            _ => reads()
                .all(|read| (0..=earlier.len()).any(|it| self.explains(read, &earlier[..it]))),
        }
    }

    /// Whether some order of commits that starts with `order` satisfies `level`.
    fn is_valid(&self, order: &mut Vec<u32>, level: Level) -> bool {
        let all = 0..self.history.operations.len() as u32;
        let outcome = |it: u32| self.history.operations[it as usize].outcome;
        let left =
            Vec::from_iter(all.filter(|it| !order.contains(it) && outcome(*it) != Outcome::Fail));
        let required = Vec::from_iter(left.iter().filter(|it| outcome(**it) != Outcome::Unknown));
        required.is_empty()
            || left.iter().any(|next| {
                if required
                    .iter()
                    .any(|it| self.precedes(**it, *next, level.ordering))
                    || !self.may_follow(order, *next, level)
                {
                    return false;
                }
                order.push(*next);
                (self.is_valid(order, level), order.pop()).0
            })
    }
}

#[test]
fn verdicts_equal_those_of_an_exhaustive_search() {
    let (mut rng, mut counts) = (ChaCha8Rng::seed_from_u64(1), BTreeMap::<_, [u32; 2]>::new());
    for workload in [Workload::Register, Workload::ListAppend].repeat(2000) {
        let text = draw(&mut rng, workload);
        let case = read(&text, workload);
        // Below snapshot isolation, a list that ends with a transaction's own append also fixes that append's place.
        let has_reference = |it: &&Level| match workload {
            Workload::Register => it.guarantee > Guarantee::ReadUncommitted,
            Workload::ListAppend => it.guarantee.orders_overwrites(),
        };
        for level in Level::ALL.iter().filter(has_reference) {
            let (verdict, is_valid) = (
                case.check(level.name),
                case.is_valid(&mut Vec::new(), *level),
            );
            counts.entry(level.name).or_default()[usize::from(is_valid)] += 1;
            match verdict {
                IsolationVerdict::Valid if is_valid => {}
                IsolationVerdict::Invalid(all) if !is_valid => {
                    let narrator = Narrator::new(&case.history, &case.transactions);
                    for edge in all.iter().flat_map(Anomaly::cycles).flatten() {
                        assert!(
                            edge.from != edge.to && narrator.dependency(edge).contains(" < "),
                            "{text}"
                        );
                    }
                }
                verdict => panic!("{verdict:?} at {}:\n{text}", level.name),
            }
        }
        let holds = Vec::from_iter(
            Level::ALL
                .iter()
                .map(|it| (*it, case.check(it.name) == IsolationVerdict::Valid)),
        );
        for (strong, weak) in holds
            .iter()
            .flat_map(|strong| holds.iter().map(move |weak| (strong, weak)))
        {
            assert!(
                !(strong.1 && strong.0.implies(weak.0)) || weak.1,
                "{strong:?}, {weak:?}:\n{text}"
            );
        }
    }
    assert!(counts.values().flatten().all(|it| *it >= 30), "{counts:?}");
}

/// Each transaction of `text` commits after the previous one, in a process of its own. One that starts with `!` aborts.
fn sequence(text: &str) -> Case {
    let lines = text.split(';').enumerate().map(|(process, steps)| {
        let (outcome, steps) = steps
            .trim()
            .strip_prefix('!')
            .map_or(("ok", steps), |it| ("fail", it));
        format!("{process} :invoke :txn [{steps}]\n{process} :{outcome} :txn [{steps}]\n")
    });
    let workload = if text.contains(":w ") {
        Workload::Register
    } else {
        Workload::ListAppend
    };
    read(&String::from_iter(lines), workload)
}

#[test]
fn each_anomaly_has_its_name_and_its_weakest_level() {
    for (text, name, violated, satisfied) in [
        ("[:r 1 [9]]", "garbage-read", "read-uncommitted", None),
        (
            "[:append 1 1]; [:r 1 [1 1]]",
            "duplicate-elements",
            "read-uncommitted",
            None,
        ),
        (
            "[:r 1 [1]] [:append 1 1]",
            "future-read",
            "read-uncommitted",
            None,
        ),
        (
            "[:append 1 1] [:r 1 nil]",
            "internal",
            "read-uncommitted",
            None,
        ),
        (
            "[:append 1 1]; [:append 1 2]; [:r 1 [1]]; [:r 1 [2]]",
            "incompatible-order",
            "read-uncommitted",
            None,
        ),
        (
            "[:append 1 1] [:append 1 2]; [:r 1 [2]]",
            "incompatible-order",
            "read-uncommitted",
            None,
        ),
        (
            "[:append 1 1] [:append 2 1]; [:append 1 2] [:append 2 2]; [:r 1 [1 2]] [:r 2 [2 1]]",
            "G0",
            "read-uncommitted",
            None,
        ),
        (
            "![:append 1 1]; [:r 1 [1]]",
            "G1a",
            "read-committed",
            Some("strong-read-uncommitted"),
        ),
        (
            "[:w 1 1] [:w 1 2]; [:r 1 1]",
            "G1b",
            "read-committed",
            Some("strong-read-uncommitted"),
        ),
        (
            "[:w 1 1] [:r 2 1]; [:w 2 1] [:r 1 1]",
            "G1c",
            "read-committed",
            Some("strong-read-uncommitted"),
        ),
        (
            "[:w 1 1]; [:r 1 nil] [:r 1 1]",
            "internal",
            "read-atomic",
            Some("strong-read-committed"),
        ),
        (
            "[:w 1 1] [:w 2 1]; [:r 1 nil] [:r 2 1]",
            "G-single-item",
            "read-atomic",
            Some("strong-read-committed"),
        ),
        (
            "[:w 1 1]; [:r 1 1] [:w 1 2]; [:r 1 2] [:w 2 1]; [:r 2 1] [:r 1 1]",
            "cyclic-versions",
            "causal",
            Some("read-atomic"),
        ),
        (
            "[:r 1 nil] [:w 1 1]; [:r 1 nil] [:w 1 2]",
            "lost-update",
            "snapshot-isolation",
            Some("causal"),
        ),
        (
            "[:w 1 1]; [:w 2 1]; [:r 1 1] [:r 2 nil]; [:r 1 nil] [:r 2 1]",
            "G-nonadjacent-item",
            "snapshot-isolation",
            Some("causal"),
        ),
        (
            "[:r 1 nil] [:append 2 1]; [:r 2 nil] [:append 1 1]",
            "G2-item",
            "serializable",
            Some("snapshot-isolation"),
        ),
        (
            "[:w 1 1]; [:r 1 nil]",
            "G-single-item-realtime",
            "strong-snapshot-isolation",
            Some("strong-session-serializable"),
        ),
        (
            "[:w 1 1] [:w 2 1]; [:w 1 2] [:w 2 2]; [:r 1 1] [:r 2 2]",
            "G-single-item",
            "snapshot-isolation",
            Some("read-committed"),
        ),
    ] {
        let case = sequence(text);
        let IsolationVerdict::Invalid(anomalies) = case.check(violated) else {
            panic!("{text} satisfies {violated}");
        };
        assert_eq!(anomalies[0].name(), name, "{text}");
        assert!(
            satisfied.is_none_or(|it| case.check(it) == IsolationVerdict::Valid),
            "{text}"
        );
    }
}

#[test]
fn a_value_that_is_written_twice_or_a_spent_budget_gives_no_verdict() {
    let twice = sequence("[:w 1 1]; [:w 1 1]; [:r 1 1]");
    assert_eq!(twice.check("serializable"), IsolationVerdict::Ambiguous(2));
    let retried = sequence("![:w 1 1]; [:w 1 1]; [:r 1 1]");
    assert_eq!(retried.check("serializable"), IsolationVerdict::Valid);
    let budget = Budget {
        steps: 0,
        ..Budget::default()
    };
    let verdict = check(
        &retried.history,
        &retried.transactions,
        Level::STRICT_SERIALIZABLE,
        budget,
    );
    assert_eq!(verdict, IsolationVerdict::Exhausted(Exhausted::Steps));
}
