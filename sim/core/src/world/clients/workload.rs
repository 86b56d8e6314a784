//! The content of the workload: the operation, the key and the value of each request.
//!
//! If the workload mixes appends with other writes, a third of the keys (`a0`, `a1`, ...) take only
//! appends and reads. The other keys are `k0`, `k1`, ... Every written value is unique in the run:
//! `p3.17` is value number 17, written by process 3. Appended values end in `;`, so that none is a
//! substring of another.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use synod_scenario::plan::ExpectedValue;

use synod_linearizability::history::operation::{Action, Call, FILLER, Text};
use synod_scenario::choices::{DecisionSource, PPM_CERTAIN, StreamKey, Topic};
use synod_scenario::plan::{Plan, Verb, Workload};

/// The keys of a run.
#[derive(Clone, Debug)]
pub struct Keys {
    /// Values of puts and compare-and-sets are padded to this many bytes.
    value_size: usize,
    /// All keys, in this order: the plain keys, the append-only keys, the cold keys, the keys that only the script
    /// uses, and the key that liveness checks write.
    pub names: Arc<[Text]>,
    /// The index of each key in `names`.
    indexes: Arc<BTreeMap<Text, usize>>,
    /// The number of plain keys, which take every operation except appends.
    plain: usize,
    /// The number of append-only keys.
    appended: usize,
}

/// A random operation that has no value yet.
#[derive(Clone, Copy, Debug)]
pub struct OperationTemplate {
    /// The index into [`Keys::names`].
    pub key: usize,
    pub(crate) kind: Kind,
    /// Whether the first attempt goes to two replicas at once.
    pub duplicate: bool,
    /// Whether the client gives up right after the first attempt.
    pub abandon: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Get,
    Put,
    Append,
    Cas,
    Delete,
}

impl From<&Plan> for Keys {
    /// Returns the keys of a plan.
    fn from(plan: &Plan) -> Self {
        let (mix, keys) = (plan.workload.mix, usize::from(plan.workload.keys));
        let has_other_writes = mix.put + mix.cas + mix.delete > 0;
        let appended = match (mix.append > 0, has_other_writes) {
            (false, _) => 0,
            (true, false) => keys,
            (true, true) if keys < 2 => 0,
            (true, true) => (keys / 3).max(1),
        };
        let plain = keys - appended;
        let value_size = plan.workload.value_size as usize;
        let mut names: Vec<Text> = (0..plain).map(|key| text(&format!("k{key}"))).collect();
        names.extend((0..appended).map(|key| text(&format!("a{key}"))));
        let preloads = plan.faults().filter(|fault| fault.kind() == "preload");
        let cold = preloads
            .filter_map(|fault| fault.spec.get::<Option<u32>>("cold-keys"))
            .max();
        names.extend((0..cold.unwrap_or(0)).map(|key| text(&format!("cold{key}"))));
        let mut indexes = BTreeMap::from_iter(names.iter().cloned().zip(0..));
        for step in &plan.script {
            let key = match &step.verb {
                Verb::Invoke { call, .. } => &call.key,
                Verb::Expect {
                    what: synod_scenario::plan::Expectation::Value(ExpectedValue { key, .. }),
                    ..
                } => key,
                _ => continue,
            };
            if !indexes.contains_key(key) {
                indexes.insert(key.clone(), names.len());
                names.push(key.clone());
            }
        }
        let mut progress = "progress".to_owned();
        while indexes.contains_key(progress.as_bytes()) {
            progress.push('+');
        }
        indexes.insert(text(&progress), names.len());
        names.push(text(&progress));
        Self {
            value_size,
            names: names.into(),
            indexes: Arc::new(indexes),
            plain,
            appended,
        }
    }
}

impl Keys {
    pub(crate) const fn of_workload(&self) -> Range<usize> {
        0..self.plain + self.appended
    }

    /// Returns the first `count` of the keys that only a `preload` writes.
    pub(crate) const fn cold(&self, count: u32) -> Range<usize> {
        self.of_workload().end..self.of_workload().end + count as usize
    }

    /// Returns the operation that creates `key`.
    pub(crate) const fn first_write(&self, key: usize) -> OperationTemplate {
        let kind = if key < self.plain || key >= self.of_workload().end {
            Kind::Put
        } else {
            Kind::Append
        };
        OperationTemplate {
            key,
            kind,
            duplicate: false,
            abandon: false,
        }
    }

    /// Returns the first key that takes the same operations as `key`.
    pub(crate) const fn hot_key(&self, key: usize) -> usize {
        if key < self.plain { 0 } else { self.plain }
    }

    /// Completes `drawn` with a unique value. A compare-and-set expects `last_seen`.
    pub fn call(
        &self,
        drawn: OperationTemplate,
        process: u32,
        number: u32,
        last_seen: Option<&Text>,
    ) -> Call {
        let action = match drawn.kind {
            Kind::Get => Action::Get,
            Kind::Put => Action::Put(self.value(process, number)),
            Kind::Append => Action::Append(text(&format!("p{process}.{number};"))),
            Kind::Cas => Action::Cas {
                expected: last_seen.cloned(),
                new: self.value(process, number),
            },
            Kind::Delete => Action::Delete,
        };
        Call {
            key: self.names[drawn.key].clone(),
            action,
        }
    }

    /// Returns a value that is unique in the run.
    fn value(&self, process: u32, number: u32) -> Text {
        let mut value = format!("p{process}.{number}").into_bytes();
        value.resize(self.value_size.max(value.len()), FILLER);
        value.into()
    }

    /// Returns a write for a liveness check. It has its own key, so that it does not overwrite the
    /// values that audits read.
    pub fn write(&self, process: u32, number: u32) -> Call {
        let key = self
            .names
            .last()
            .expect("the progress key always exists")
            .clone();
        Call {
            key,
            action: Action::Put(text(&format!("p{process}.{number}"))),
        }
    }

    pub(crate) fn index(&self, key: &Text) -> Option<usize> {
        self.indexes.get(key).copied()
    }
}

/// Draws the next operation of `client`, or returns `None` if there are no keys or no weights.
///
/// Each decision draws exactly once, so that no decision shifts the random stream of another.
pub fn draw_operation(
    keys: &Keys,
    workload: &Workload,
    client: u16,
    choices: &mut dyn DecisionSource,
) -> Option<OperationTemplate> {
    let mix = workload.mix;
    let weights = [
        (Kind::Get, mix.get),
        (Kind::Put, mix.put),
        (Kind::Append, mix.append),
        (Kind::Cas, mix.cas),
        (Kind::Delete, mix.delete),
    ];
    let total: u64 = weights.iter().map(|(_, weight)| u64::from(*weight)).sum();
    if total == 0 || keys.plain + keys.appended == 0 {
        return None;
    }
    let mut ticket = choices.draw(StreamKey::of(Topic::Operation, client), total);
    let mut kind = Kind::Get;
    for (candidate, weight) in weights {
        if ticket < u64::from(weight) {
            kind = candidate;
            break;
        }
        ticket -= u64::from(weight);
    }
    let word = choices.draw(StreamKey::of(Topic::Key, client), 1 << 32);
    let hot = (u64::from(workload.hot) << 32) / u64::from(PPM_CERTAIN);
    // A draw below `hot` picks the first key of the range, and the rest are uniform.
    let pick = |first: usize, count: usize| {
        let scaled = word.saturating_sub(hot) * count as u64;
        let offset = scaled.checked_div((1 << 32) - hot).unwrap_or(0);
        first + usize::try_from(offset).expect("the offset is less than the count")
    };
    let key = match kind {
        Kind::Append if keys.appended > 0 => pick(keys.plain, keys.appended),
        Kind::Get => pick(0, keys.plain + keys.appended),
        _ => pick(0, keys.plain.max(1)),
    };
    if kind == Kind::Append && keys.appended == 0 {
        kind = Kind::Put;
    }
    let [duplicate, abandon] = [
        (Topic::Double, workload.duplicate),
        (Topic::Abandon, workload.abandon),
    ]
    .map(|(topic, ppm)| {
        choices.draw(StreamKey::of(topic, client), u64::from(PPM_CERTAIN)) < u64::from(ppm)
    });
    Some(OperationTemplate {
        key,
        kind,
        duplicate,
        abandon,
    })
}

fn text(text: &str) -> Text {
    Arc::from(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::testing;
    use synod_scenario::choices::SeededSource;
    use synod_scenario::plan::{Expectation, OperationMix, Step, When};

    #[test]
    fn a_third_of_the_keys_take_appends_only() {
        let mut plan = testing::plan(3);
        plan.workload.keys = 6;
        plan.workload.mix = OperationMix {
            get: 4,
            put: 3,
            append: 2,
            cas: 1,
            delete: 1,
        };
        let keys = Keys::from(&plan);
        assert_eq!((keys.plain, keys.appended), (4, 2));
        let mut choices = SeededSource::new(1);
        let mut seen = [0; 6];
        for _ in 0..2000 {
            let drawn = draw_operation(&keys, &plan.workload, 0, &mut choices)
                .expect("the mix has weights");
            seen[drawn.key] += 1;
            match drawn.kind {
                Kind::Append => assert!(drawn.key >= 4),
                Kind::Get => {}
                _ => assert!(drawn.key < 4),
            }
        }
        assert!(seen.iter().all(|count| *count > 100), "{seen:?}");
    }

    #[test]
    fn progress_key_differs_from_the_keys_of_the_script() {
        let mut plan = testing::plan(3);
        let last = |plan: &Plan| Keys::from(plan).names.last().cloned();
        assert_eq!(last(&plan), Some(text("progress")));
        let read = |key| Step {
            when: When::Next,
            verb: Verb::Expect {
                what: Expectation::Value(ExpectedValue {
                    key: text(key),
                    is: None,
                }),
                within: None,
                throughout: None,
            },
            line: 0,
        };
        plan.script = vec![read("progress+"), read("progress")];
        assert_eq!(last(&plan), Some(text("progress++")));
    }

    #[test]
    fn hot_key_gets_its_share_and_the_rest_is_uniform() {
        let mut plan = testing::plan(3);
        plan.workload.keys = 4;
        plan.workload.mix = OperationMix {
            put: 1,
            ..OperationMix::default()
        };
        for (hot, expected) in [
            (0, [500, 500, 500, 500]),
            (600_000, [1400, 200, 200, 200]),
            (PPM_CERTAIN, [2000, 0, 0, 0]),
        ] {
            plan.workload.hot = hot;
            let (keys, mut choices) = (Keys::from(&plan), SeededSource::new(1));
            let mut seen = [0_usize; 4];
            for _ in 0..2000 {
                let drawn = draw_operation(&keys, &plan.workload, 0, &mut choices);
                seen[drawn.expect("the mix has weights").key] += 1;
            }
            let close = |(seen, expected): (&usize, usize)| seen.abs_diff(expected) < 90;
            assert!(seen.iter().zip(expected).all(close), "{hot}: {seen:?}");
        }
    }

    #[test]
    fn appended_value_is_not_a_substring_of_another() {
        let plan = testing::plan(3);
        let keys = Keys::from(&plan);
        let drawn = OperationTemplate {
            key: 0,
            kind: Kind::Append,
            duplicate: false,
            abandon: false,
        };
        let tag = |process, number| match keys.call(drawn, process, number, None).action {
            Action::Append(tag) => {
                String::from_utf8(tag.to_vec()).expect("appended values are UTF-8")
            }
            _ => unreachable!("the operation is an append"),
        };
        assert_eq!(tag(3, 1), "p3.1;");
        assert!(!tag(3, 17).contains(&tag(3, 1)) && !tag(13, 1).contains(&tag(3, 1)));
    }
}
