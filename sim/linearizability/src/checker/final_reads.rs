//! Checks the final reads of audits. Each audit forks the run and reads every key once, after all
//! other operations.
//!
//! Such a read adds only its value to the history of its key. So each (key, value) pair is checked
//! once, and the verdict is reused for other forks.

use std::collections::BTreeMap;

use crate::checker::budget::Budget;
use crate::checker::check::KeyIndex;
use crate::checker::online::{AfterCheckpoint, OnlineChecker};
use crate::checker::partition::{Partition, TimedOperation, ValueRenumbering};
use crate::checker::pipeline::{PartitionVerdict, check_partition};
use crate::history::operation::Text;
use crate::history::recorded::{LogPosition, RecordedHistory, RegisterOperation};
use crate::history::values::ABSENT;

/// Checks candidate final reads against a finished history.
pub struct FinalReadChecker {
    online: OnlineChecker,
    /// Built for the first read.
    later: Option<AfterCheckpoint>,
    /// Built for the first read that no suffix of the history proves legal: for its key if the history is long,
    /// and otherwise for all keys.
    whole: BTreeMap<Option<Text>, (RecordedHistory, KeyIndex)>,
    /// The cached verdicts, by key and value read.
    answers: BTreeMap<(Text, Option<Text>), PartitionVerdict>,
    renumber: ValueRenumbering,
}

impl FinalReadChecker {
    /// Takes a snapshot of `online`. Its pending operations count as indeterminate.
    pub fn new(online: &OnlineChecker) -> Self {
        Self {
            online: online.clone(),
            later: None,
            whole: BTreeMap::new(),
            answers: BTreeMap::new(),
            renumber: ValueRenumbering::default(),
        }
    }

    /// Checks the history of `key` followed by a read that returns `value`. `place` is the read's
    /// log position, which speeds up the check and is never trusted.
    pub fn check_read(
        &mut self,
        key: &Text,
        value: Option<&Text>,
        place: Option<LogPosition>,
        budget: Budget,
    ) -> PartitionVerdict {
        let read = (key.clone(), value.cloned());
        if let Some(answer) = self.answers.get(&read) {
            return answer.clone();
        }
        let later = (self.later).get_or_insert_with(|| self.online.after_checkpoint());
        let answer = if self.online.proves_final_read(later, key, value, place) {
            PartitionVerdict::Linearizable
        } else {
            self.check_whole_history(key, value, place, budget)
        };
        // Do not cache an unknown verdict: another fork's log position may decide it.
        if !matches!(answer, PartitionVerdict::Unknown(_)) {
            self.answers.insert(read, answer.clone());
        }
        answer
    }

    fn check_whole_history(
        &mut self,
        key: &Text,
        value: Option<&Text>,
        place: Option<LogPosition>,
        budget: Budget,
    ) -> PartitionVerdict {
        let only = self.online.is_long().then_some(key);
        let (history, by_key) = self.whole.entry(only.cloned()).or_insert_with(|| {
            let history = self
                .online
                .history_of(&|it| only.is_none_or(|only| it == only));
            let by_key = KeyIndex::new(&history);
            (history, by_key)
        });
        let name = history.values.text(key);
        let value = value.map_or(ABSENT, |value| history.values.text(value));
        let after = self.online.latest + 1;
        let number =
            u32::try_from(history.operations.len()).expect("operations have 32-bit numbers");
        let read = TimedOperation {
            call: after,
            ret: after,
            what: RegisterOperation::Read(value),
            id: number,
        };
        let key = (0u32..)
            .zip(&history.keys)
            .find(|(_, known)| **known == name)
            .map(|(key, _)| key);
        let before = key
            .map(|key| by_key.timed(history, key))
            .into_iter()
            .flatten();
        let partition = Partition::new(
            before.chain(std::iter::once(read)),
            history.initial,
            &history.values,
            &mut self.renumber,
        );
        let places = |id: u32| {
            if id == number {
                place
            } else {
                history.operations[id as usize].place
            }
        };
        check_partition(&partition, Some(&places), budget).answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::check::Verdict;
    use crate::checker::generate::{HistoryShape, generate};
    use crate::checker::online::tests::replayed;
    use crate::history::operation::{Action, Call, Return};
    use crate::history::values::ValueId;

    /// Returns whether the whole history is linearizable with this read appended.
    fn is_linearizable_with_read(
        online: &OnlineChecker,
        key: &Text,
        value: Option<&Text>,
        place: Option<LogPosition>,
    ) -> bool {
        let (mut fork, process) = (online.clone(), u64::MAX);
        fork.invoke(
            process,
            &Call {
                key: key.clone(),
                action: Action::Get,
            },
            online.latest + 1,
        );
        fork.ok(
            process,
            Return::Value(value.cloned()),
            place,
            online.latest + 2,
        );
        fork.verdict(Budget::default()).verdict == Verdict::Linearizable
    }

    #[test]
    fn final_read_gets_the_verdict_of_the_extended_history() {
        let mut answers = [0; 2];
        for seed in 0..12 {
            let unknown = if seed % 2 == 0 { 9 } else { 0 };
            let history = generate(HistoryShape {
                keys: 3,
                appends: 20,
                swaps: 10,
                writes: 40,
                unknown,
                seed,
                ..HistoryShape::new(120, 5)
            });
            let online = replayed(&history, OnlineChecker::new());
            let mut aftermath = FinalReadChecker::new(&online);
            let text = |value: ValueId| Text::from(history.values.bytes(value));
            let written = history.operations.iter().rev().filter_map(|operation| {
                match operation.register_operation()? {
                    RegisterOperation::Write(value)
                    | RegisterOperation::Cas { new: value, .. }
                    | RegisterOperation::Read(value) => {
                        Some((value != ABSENT).then(|| text(value)))
                    }
                    _ => None,
                }
            });
            let candidates: Vec<Option<Text>> = written
                .take(12)
                .chain([None, Some(Text::from(&b"never"[..]))])
                .collect();
            for key in &history.keys {
                let key = text(*key);
                for value in candidates.iter().chain(&candidates) {
                    for place in [
                        None,
                        Some(LogPosition::after(1 << 20)),
                        Some(LogPosition::new(3, 0)),
                    ] {
                        let expected =
                            is_linearizable_with_read(&online, &key, value.as_ref(), place);
                        let answer =
                            aftermath.check_read(&key, value.as_ref(), place, Budget::default());
                        assert_eq!(
                            answer == PartitionVerdict::Linearizable,
                            expected,
                            "seed {seed}, {key:?} reads {value:?} at {place:?}: {answer:?}"
                        );
                        answers[usize::from(expected)] += 1;
                    }
                }
            }
        }
        assert!(answers[0] > 300 && answers[1] > 150, "{answers:?}");
    }

    #[test]
    fn final_read_without_a_log_position_still_uses_the_log_order() {
        let history = generate(HistoryShape {
            values: Some(20),
            places: true,
            ..HistoryShape::new(2000, 40)
        });
        let last = history.operations.iter().max_by_key(|one| one.place);
        let Some(RegisterOperation::Write(value) | RegisterOperation::Read(value)) =
            last.and_then(|last| last.register_operation())
        else {
            panic!("the history has only reads and writes");
        };
        let [key, value] = [history.keys[0], value].map(|it| Text::from(history.values.bytes(it)));
        let budget = Budget::default().with_steps(1_000_000);
        let mut aftermath = FinalReadChecker::new(&replayed(&history, OnlineChecker::new()));
        let answer = aftermath.check_read(&key, Some(&value), None, budget);
        assert_eq!(answer, PartitionVerdict::Linearizable);
    }

    #[test]
    fn untouched_key_must_read_as_absent() {
        let mut aftermath = FinalReadChecker::new(&OnlineChecker::new());
        let (key, value) = (Text::from(&b"k"[..]), Text::from(&b"v"[..]));
        assert_eq!(
            aftermath.check_read(&key, None, None, Budget::default()),
            PartitionVerdict::Linearizable
        );
        assert!(matches!(
            aftermath.check_read(&key, Some(&value), None, Budget::default()),
            PartitionVerdict::NotLinearizable(_)
        ));
    }
}
