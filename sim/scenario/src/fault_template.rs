//! A written fault of any kind: the values that a seed can draw for each of its keys.

use toml::Spanned;
use toml::de::DeValue;

use crate::deserializer::deserialize;
use crate::fault_form::{PartitionForm, WhenForm};
use crate::fault_spec::{Field, Value};
use crate::internal::fault::CrashTiming;
use crate::internal::kinds::FaultKind;
use crate::key_types::{Key, UnitInfo, ValueKind};
use crate::message_kinds::MessageKinds;
use crate::problem::Problem;
use crate::select::{ReplicaSelection, SideMember};
use crate::units::{Count, Drift, Offset, Rate, Size, Time, Unit};
use crate::value::{Choice, Ranged};

/// A fault whose values have not been drawn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultTemplate {
    pub(crate) kind: &'static FaultKind,
    /// The keys that are set or have a default, in the order in which they are drawn.
    pub(crate) keys: Vec<(&'static str, Options)>,
    pub(crate) when: Option<WhenForm>,
}

/// The possible values of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Options {
    /// Quantities in their smallest unit. Those that are not `bare` are drawn as round numbers.
    Range {
        range: Ranged<Count>,
        bare: bool,
    },
    Replicas(ReplicaSelection),
    /// Equally likely values.
    Pick(Vec<Value>),
    Partition(PartitionForm),
    /// The `boundary` of a crash, its number of crashes in recovery, and its `when`.
    CrashPoint(Choice<CrashTiming>, Ranged<Count>, Option<WhenForm>),
}

impl<U: Unit> From<&Ranged<U>> for Options {
    fn from(range: &Ranged<U>) -> Self {
        Self::Range {
            range: range.cast(),
            bare: U::BARE,
        }
    }
}

impl From<&ReplicaSelection> for Options {
    fn from(selection: &ReplicaSelection) -> Self {
        Self::Replicas(selection.clone())
    }
}

impl<T: Field> From<&Choice<T>> for Options {
    fn from(choice: &Choice<T>) -> Self {
        Self::Pick(choice.0.iter().filter_map(Field::to_value).collect())
    }
}

impl From<&MessageKinds> for Options {
    fn from(kinds: &MessageKinds) -> Self {
        Self::Pick(kinds.0.iter().cloned().map(Value::Names).collect())
    }
}

impl From<&String> for Options {
    fn from(text: &String) -> Self {
        Self::Pick(vec![Value::Text(text.clone())])
    }
}

type Toml<'i> = Spanned<DeValue<'i>>;

impl FaultTemplate {
    /// Reads a fault from a validated `value`, and supplies the defaults that its keys document.
    pub(crate) fn read(kind: &'static FaultKind, value: &Toml<'_>) -> Result<Self, Problem> {
        let mut template = Self {
            kind,
            keys: Vec::new(),
            when: None,
        };
        let table = value.get_ref().as_table();
        for key in kind.keys() {
            let short_form = (key.name == "replicas").then_some(value);
            let written = table.map_or(short_form, |table| table.get(key.name));
            match (written, key.literal_default()) {
                (Some(when), _) if key.name == "when" => template.when = Some(deserialize(when)?),
                (Some(value), _) => template.keys.push((key.name, read_key(key, value)?)),
                (None, Some(default)) => {
                    let default = DeValue::parse(&default).expect("a literal default is TOML");
                    template.keys.push((key.name, read_key(key, &default)?));
                }
                (None, None) if key.required => {
                    return Err(Problem::from_message(&format!(
                        "missing field `{}`",
                        key.name
                    )));
                }
                (None, None) => {}
            }
        }
        Ok(template)
    }

    pub(crate) fn options(&self, key: &str) -> Option<&Options> {
        let entry = self.keys.iter().find(|(name, _)| *name == key);
        entry.map(|(_, options)| options)
    }

    /// Returns whether some seeds draw `value` for a flag or a word.
    pub(crate) fn may_be(&self, key: &str, value: &impl Field) -> bool {
        let options = (self.options(key), value.to_value());
        matches!(options, (Some(Options::Pick(all)), Some(value)) if all.contains(&value))
    }

    pub(crate) fn selection(&self, key: &str) -> Option<&ReplicaSelection> {
        match self.options(key)? {
            Options::Replicas(selection) => Some(selection),
            _ => None,
        }
    }

    pub(crate) fn range(&self, key: &str) -> &Ranged<Count> {
        match self.options(key) {
            Some(Options::Range { range, .. }) => range,
            _ => panic!("`{:?}` has no quantity `{key}`", self.kind),
        }
    }

    pub(crate) fn partition(&self) -> &PartitionForm {
        match self.options("partition") {
            Some(Options::Partition(form)) => form,
            _ => panic!("`{:?}` is no partition", self.kind),
        }
    }

    pub(crate) fn has_trigger(&self) -> bool {
        let crash = self.options("boundary");
        self.when.is_some() || matches!(crash, Some(Options::CrashPoint(_, _, Some(_))))
    }

    pub(crate) fn crash_point(&self) -> (&Choice<CrashTiming>, &Ranged<Count>, Option<&WhenForm>) {
        match self.options("boundary") {
            Some(Options::CrashPoint(boundary, deaths, when)) => (boundary, deaths, when.as_ref()),
            _ => panic!("`{:?}` is no crash", self.kind),
        }
    }

    /// Returns every selection of replicas, and each option of a pick. An empty list of learners
    /// selects nothing, and is left out.
    pub(crate) fn selections(&self) -> Vec<ReplicaSelection> {
        let mut all = Vec::new();
        let mut add = |it: &ReplicaSelection| it.each(&mut |option| all.push(option.clone()));
        for (key, options) in &self.keys {
            match options {
                Options::Replicas(it) if *key == "learners" && it.is_empty_list() => {}
                Options::Replicas(selection) => add(selection),
                Options::Partition(form) => {
                    for member in form.groups.iter().flatten().flatten() {
                        if let SideMember::Replicas(selection) = member {
                            add(selection);
                        }
                    }
                }
                _ => {}
            }
        }
        all
    }
}

fn read_key(key: &Key, value: &Toml<'_>) -> Result<Options, Problem> {
    Ok(match key.kind {
        ValueKind::Replicas | ValueKind::Replica | ValueKind::Order => {
            Options::Replicas(deserialize(value)?)
        }
        ValueKind::Quantity(unit) => read_quantity(unit, value)?,
        ValueKind::Flag => Options::from(&deserialize::<Choice<bool>>(value)?),
        ValueKind::Text | ValueKind::FilePrefix => Options::from(&deserialize::<String>(value)?),
        ValueKind::SomeNamed(_) => Options::from(&deserialize::<MessageKinds>(value)?),
        ValueKind::Word(words) | ValueKind::Words(words) => {
            let pick = value
                .get_ref()
                .get("pick")
                .filter(|_| key.kind.allows_pick());
            let written: Vec<String> = match pick {
                Some(options) => deserialize(options)?,
                None => vec![deserialize(value)?],
            };
            let known = written
                .iter()
                .filter_map(|it| words.iter().find(|word| *word == it));
            Options::Pick(known.copied().map(Value::Word).collect())
        }
        _ => panic!("a fault cannot have a key of the type of `{}`", key.name),
    })
}

fn read_quantity(unit: &UnitInfo, value: &Toml<'_>) -> Result<Options, Problem> {
    fn read<U: Unit>(value: &Toml<'_>) -> Result<Options, Problem> {
        Ok(Options::from(&deserialize::<Ranged<U>>(value)?))
    }
    match unit.what {
        Time::WHAT => read::<Time>(value),
        Offset::WHAT => read::<Offset>(value),
        Rate::WHAT => read::<Rate>(value),
        Drift::WHAT => read::<Drift>(value),
        Size::WHAT => read::<Size>(value),
        Count::WHAT => read::<Count>(value),
        other => panic!("a fault cannot have {other} as a key"),
    }
}
