//! Checks the final reads of audits. Each audit forks the run and reads every key once, after all
//! other operations.
//!
//! Such a read adds only its value to the history of its key. So each (key, value) pair is checked
//! once, over the key's whole history, and the verdict is reused for other forks.

use std::collections::BTreeMap;

use crate::checker::budget::Budget;
use crate::checker::chain::{Answer, judge};
use crate::checker::check::ByKey;
use crate::checker::online::Online;
use crate::checker::partition::{Partition, Renumber, Timed};
use crate::history::operation::Text;
use crate::history::recorded::{History, Place, What};
use crate::history::values::{ABSENT, Val};

/// Checks candidate final reads against a finished history.
pub struct Aftermath {
    history: History,
    by_key: ByKey,
    /// A time later than every event in the history.
    after: u64,
    /// The cached verdicts, by key and value read.
    answers: BTreeMap<(Val, Val), Answer>,
    renumber: Renumber,
}

impl Aftermath {
    /// Takes a snapshot of `online`. Its pending operations count as indeterminate.
    #[must_use]
    pub fn of(online: &Online) -> Self {
        let history = online.history();
        let by_key = ByKey::new(&history);
        Self {
            history,
            by_key,
            after: online.latest + 1,
            answers: BTreeMap::new(),
            renumber: Renumber::default(),
        }
    }

    /// Checks the history of `key` followed by a read that returns `value`. `place` is the read's
    /// log position, which speeds up the check and is never trusted.
    pub fn judge(
        &mut self,
        key: &Text,
        value: Option<&Text>,
        place: Option<Place>,
        budget: Budget,
    ) -> Answer {
        let values = &mut self.history.values;
        let name = values.text(key);
        let value = value.map_or(ABSENT, |value| values.text(value));
        if let Some(answer) = self.answers.get(&(name, value)) {
            return answer.clone();
        }
        let answer = self.judge_anew(name, value, place, budget);
        // Do not cache an unknown verdict: another fork's log position may decide it.
        if !matches!(answer, Answer::Unknown(_)) {
            self.answers.insert((name, value), answer.clone());
        }
        answer
    }

    fn judge_anew(
        &mut self,
        name: Val,
        value: Val,
        place: Option<Place>,
        budget: Budget,
    ) -> Answer {
        let Self {
            history,
            by_key,
            after,
            renumber,
            ..
        } = self;
        let number =
            u32::try_from(history.operations.len()).expect("operations have 32-bit numbers");
        let read = Timed {
            call: *after,
            ret: *after,
            what: What::Read(value),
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
            renumber,
        );
        let places = |id: u32| {
            if id == number {
                place
            } else {
                history.operations[id as usize].place
            }
        };
        judge(&partition, Some(&places), budget).answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::check::Verdict;
    use crate::checker::generate::{Shape, generate};
    use crate::checker::online::tests::replayed;
    use crate::history::operation::{Action, Call, Return};

    /// Returns whether the whole history is linearizable with this read appended.
    fn is_linearizable_with_read(
        online: &Online,
        key: &Text,
        value: Option<&Text>,
        place: Option<Place>,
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
            let history = generate(Shape {
                keys: 3,
                appends: 20,
                swaps: 10,
                writes: 40,
                unknown,
                seed,
                ..Shape::new(120, 5)
            });
            let online = replayed(&history, Online::new());
            let mut aftermath = Aftermath::of(&online);
            let text = |value: Val| Text::from(history.values.bytes(value));
            let written =
                history
                    .operations
                    .iter()
                    .rev()
                    .filter_map(|operation| match operation.what()? {
                        What::Write(value) | What::Cas { new: value, .. } | What::Read(value) => {
                            Some((value != ABSENT).then(|| text(value)))
                        }
                        _ => None,
                    });
            let candidates: Vec<Option<Text>> = written
                .take(12)
                .chain([None, Some(Text::from(&b"never"[..]))])
                .collect();
            for key in &history.keys {
                let key = text(*key);
                for value in candidates.iter().chain(&candidates) {
                    for place in [None, Some(Place::after(1 << 20)), Some(Place::new(3, 0))] {
                        let expected =
                            is_linearizable_with_read(&online, &key, value.as_ref(), place);
                        let answer =
                            aftermath.judge(&key, value.as_ref(), place, Budget::default());
                        assert_eq!(
                            answer == Answer::Linearizable,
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
        let history = generate(Shape {
            values: Some(20),
            places: true,
            ..Shape::new(2000, 40)
        });
        let last = history.operations.iter().max_by_key(|one| one.place);
        let Some(What::Write(value) | What::Read(value)) = last.and_then(|last| last.what()) else {
            panic!("the history has only reads and writes");
        };
        let [key, value] = [history.keys[0], value].map(|it| Text::from(history.values.bytes(it)));
        let budget = Budget {
            steps: 1_000_000,
            ..Budget::default()
        };
        let mut aftermath = Aftermath::of(&replayed(&history, Online::new()));
        let answer = aftermath.judge(&key, Some(&value), None, budget);
        assert_eq!(answer, Answer::Linearizable);
    }

    #[test]
    fn untouched_key_must_read_as_absent() {
        let mut aftermath = Aftermath::of(&Online::new());
        let (key, value) = (Text::from(&b"k"[..]), Text::from(&b"v"[..]));
        assert_eq!(
            aftermath.judge(&key, None, None, Budget::default()),
            Answer::Linearizable
        );
        assert!(matches!(
            aftermath.judge(&key, Some(&value), None, Budget::default()),
            Answer::NotLinearizable(_)
        ));
    }
}
