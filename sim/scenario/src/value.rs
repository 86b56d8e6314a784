//! Values that vary by seed: ranges (`"a..b"`), picks (`{ pick = [..] }`, whose options may be
//! ranges) and distributions of times. This module parses them; `plan` draws from them.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::choices::Strategy;
use crate::fault::{
    CrashTiming, DiskTriggerOp, FaultBudget, NonCoreFault, ReleaseEvent, UnsyncedSurvival,
};
use crate::units::{Diagnostic, Time, Unit, check_unit_bounds, parse, show};

/// A quantity, a range of quantities, or a pick of quantities and ranges.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ranged<U> {
    /// Inclusive ranges. There is at least one, and none is empty.
    options: Vec<(i64, i64)>,
    unit: PhantomData<U>,
}

impl<U: Unit> Ranged<U> {
    /// Creates a fixed value.
    pub fn fixed(value: i64) -> Self {
        Self::between(value, value)
    }

    /// Returns the values from `low` to `high`, or the nearest value in that range if there is none.
    pub fn within(&self, low: i64, high: i64) -> Self {
        let options = self
            .options
            .iter()
            .map(|it| (it.0.max(low), it.1.min(high)));
        let options: Vec<_> = options.filter(|(first, last)| first <= last).collect();
        if options.is_empty() {
            return Self::fixed(self.min().max(low).min(high));
        }
        Self {
            options,
            unit: PhantomData,
        }
    }

    /// Creates the inclusive range from `low` to `high`.
    pub fn between(low: i64, high: i64) -> Self {
        Self {
            options: vec![(low, high.max(low))],
            unit: PhantomData,
        }
    }

    /// Returns the inclusive ranges to pick from.
    pub fn options(&self) -> &[(i64, i64)] {
        &self.options
    }

    /// Adds an inclusive range to pick from.
    pub(crate) fn add_option(&mut self, low: i64, high: i64) {
        self.options.push((low, high));
    }

    /// Returns the same numbers in another unit.
    pub(super) fn cast<V>(&self) -> Ranged<V> {
        Ranged {
            options: self.options.clone(),
            unit: PhantomData,
        }
    }

    /// Maps both ends of each range through a monotonic function.
    pub(super) fn map(&self, map: impl Fn(i64) -> i64) -> Self {
        let ranges = self.options.iter();
        Self {
            options: ranges.map(|(low, high)| (map(*low), map(*high))).collect(),
            unit: PhantomData,
        }
    }

    /// Returns the smallest value that can be drawn.
    pub fn min(&self) -> i64 {
        self.options
            .iter()
            .map(|(low, _)| *low)
            .min()
            .expect("a value has at least one option")
    }

    /// Returns the largest value that can be drawn.
    pub fn max(&self) -> i64 {
        self.options
            .iter()
            .map(|(_, high)| *high)
            .max()
            .expect("a value has at least one option")
    }

    /// Returns the mean of the drawn values.
    pub fn mean(&self) -> i64 {
        let twice = self
            .options
            .iter()
            .map(|(low, high)| i128::from(*low) + i128::from(*high));
        let mean = twice.sum::<i128>() / (2 * self.options.len() as i128);
        i64::try_from(mean).expect("the mean of i64 values fits in an i64")
    }

    /// Parses `"a"` or `"a..b"`.
    ///
    /// # Errors
    /// Fails if an end is not a valid quantity or the range is empty.
    pub fn parse(text: &str) -> Result<Self, Diagnostic> {
        let (low, high) = match text.split_once("..") {
            Some((low, high)) => (
                parse::<U>(low)?,
                parse::<U>(high.strip_prefix('=').unwrap_or(high))?,
            ),
            None => (parse::<U>(text)?, parse::<U>(text)?),
        };
        if low > high {
            let help = format!(
                "the smaller end comes first: \"{}..{}\"",
                show::<U>(high),
                show::<U>(low)
            );
            return Err(Diagnostic::new(
                format!("the range `{text}` is empty"),
                "the start is above the end",
                help,
            ));
        }
        Ok(Self::between(low, high))
    }
}

/// The table `{ pick = [..] }`.
#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Picks<T> {
    pick: Vec<T>,
}

impl<T> Picks<T> {
    pub(super) fn into_options<E: Error>(self) -> Result<Vec<T>, E> {
        if self.pick.is_empty() {
            Err(E::custom(Diagnostic::new(
                "`pick` has no options",
                "empty list",
                "write `{ pick = [..] }` with at least one value",
            )))
        } else {
            Ok(self.pick)
        }
    }
}

impl<'de, U: Unit> Deserialize<'de> for Ranged<U> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader<U>(PhantomData<U>);

        impl<'de, U: Unit> Visitor<'de> for Reader<U> {
            type Value = Ranged<U>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} such as {}", U::WHAT, U::EXAMPLE)
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                Ranged::parse(text).map_err(E::custom)
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
                let value = if U::BARE {
                    check_unit_bounds::<U>(value)
                } else {
                    parse::<U>(&value.to_string())
                };
                value.map(Ranged::fixed).map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                let picks = Picks::<Ranged<U>>::deserialize(MapAccessDeserializer::new(map))?
                    .into_options::<A::Error>()?;
                Ok(Ranged {
                    options: picks.into_iter().flat_map(|pick| pick.options).collect(),
                    unit: PhantomData,
                })
            }
        }

        deserializer.deserialize_any(Reader(PhantomData))
    }
}

/// A type whose values are written as keywords in a scenario file.
pub trait Keyword: Clone + 'static {
    /// A noun phrase for error messages, such as `a partition shape`.
    const WHAT: &'static str;
    /// Each keyword with its value.
    const WORDS: &'static [(&'static str, Self)];

    /// Returns the value of a keyword.
    ///
    /// # Errors
    /// Fails with a message that lists the keywords.
    fn named(text: &str) -> Result<Self, Diagnostic> {
        if let Some((_, word)) = Self::WORDS.iter().find(|(name, _)| *name == text) {
            return Ok(word.clone());
        }
        let names: Vec<&str> = Self::WORDS.iter().map(|(name, _)| *name).collect();
        Err(unknown_word(text, Self::WHAT, &names))
    }
}

fn unknown_word(text: &str, noun: &str, names: &[&str]) -> Diagnostic {
    let hint = suggest(text, names.iter().copied());
    Diagnostic::new(
        format!("`{text}` is not {noun}"),
        "unknown value",
        format!("{hint}allowed: {}", names.join(", ")),
    )
}

/// Returns the keyword of a value, or an empty string if it has none.
pub fn name<T: Keyword + PartialEq>(word: T) -> &'static str {
    let named = T::WORDS.iter().find(|(_, other)| *other == word);
    named.map_or("", |(name, _)| name)
}

/// Returns the name that is closest to `text` by edit distance, if any is close enough to suggest.
pub fn nearest<'a>(text: &str, mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // Compiled once, and not for each caller's iterator type.
    fn search<'a>(text: &str, names: &mut dyn Iterator<Item = &'a str>) -> Option<&'a str> {
        names
            .map(|name| (strsim::damerau_levenshtein(text, name), name))
            .filter(|(distance, name)| *distance <= 1 + name.len().min(text.len()) / 4)
            .min()
            .map(|(_, name)| name)
    }
    search(text, &mut names)
}

/// Returns the start of a help line that suggests the name closest to `text`, or an empty string.
pub(super) fn suggest<'a>(text: &str, names: impl Iterator<Item = &'a str>) -> String {
    did_you_mean(nearest(text, names))
}

/// Returns the start of a help line that suggests `name`, or an empty string.
pub(super) fn did_you_mean(name: Option<&str>) -> String {
    name.map_or(String::new(), |name| format!("did you mean `{name}`? "))
}

impl Keyword for UnsyncedSurvival {
    const WHAT: &'static str = "a valid `keep`";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("any", Self::Any),
        ("nothing", Self::Nothing),
        ("everything", Self::Everything),
    ];
}

impl Keyword for NonCoreFault {
    const WHAT: &'static str = "a fault for the replicas outside the core";
    const WORDS: &'static [(&'static str, Self)] = &[
        (Self::Gone.name(), Self::Gone),
        (Self::Deaf.name(), Self::Deaf),
        (Self::Mute.name(), Self::Mute),
        (Self::Chained.name(), Self::Chained),
    ];
}

impl Keyword for FaultBudget {
    const WHAT: &'static str = "a fault budget";
    const WORDS: &'static [(&'static str, Self)] =
        &[("survivable", Self::Survivable), ("none", Self::None)];
}

impl Keyword for Strategy {
    const WHAT: &'static str = "a strategy";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("random", Self::Random),
        ("priorities", Self::Priorities),
        ("branching", Self::Branching),
    ];
}

impl Keyword for CrashTiming {
    const WHAT: &'static str = "a crash boundary";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("now", Self::Now),
        ("in-step", Self::InStep),
        ("in-recovery", Self::IN_RECOVERY),
    ];
}

impl Keyword for ReleaseEvent {
    const WHAT: &'static str = "an event that releases messages";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("end", Self::End),
        ("leader-changed", Self::LeaderChanged),
        ("rejoined", Self::Rejoined),
        ("campaigned", Self::Campaigned),
        ("elected", Self::Elected),
        ("healed", Self::Healed),
    ];
}

impl Keyword for DiskTriggerOp {
    const WHAT: &'static str = "a disk operation";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("create", Self::Create),
        ("write", Self::Write),
        ("sync", Self::Sync),
        ("rename", Self::Rename),
        ("remove", Self::Remove),
        ("truncate", Self::Truncate),
        ("sync-dir", Self::SyncDir),
    ];
}

impl Keyword for bool {
    const WHAT: &'static str = "true or false";
    const WORDS: &'static [(&'static str, Self)] = &[("true", true), ("false", false)];
}

/// A keyword, or a pick of keywords.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Choice<T>(pub Vec<T>);

impl<T: Default> Default for Choice<T> {
    fn default() -> Self {
        Self(vec![T::default()])
    }
}

impl<'de, T: Keyword> Deserialize<'de> for Choice<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader<T>(PhantomData<T>);

        impl<'de, T: Keyword> Visitor<'de> for Reader<T> {
            type Value = Choice<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(T::WHAT)
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                T::named(text)
                    .map(|word| Choice(vec![word]))
                    .map_err(E::custom)
            }

            fn visit_bool<E: Error>(self, value: bool) -> Result<Self::Value, E> {
                self.visit_str(if value { "true" } else { "false" })
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                let picks = Picks::<Choice<T>>::deserialize(MapAccessDeserializer::new(map))?
                    .into_options::<A::Error>()?;
                Ok(Choice(picks.into_iter().flat_map(|pick| pick.0).collect()))
            }
        }

        deserializer.deserialize_any(Reader(PhantomData))
    }
}

/// A pick of (minimum, maximum) pairs in nanoseconds. The pair itself is the setting: the plan does
/// not draw a value between its ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimeBounds(pub Vec<(i64, i64)>);

impl<'de> Deserialize<'de> for TimeBounds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Ranged::<Time>::deserialize(deserializer)?.options))
    }
}

/// A distribution of times. Each parameter is drawn once per seed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DistributionForm {
    /// A constant.
    Constant(Ranged<Time>),
    /// Uniform over an inclusive range.
    Uniform(Ranged<Time>, Ranged<Time>),
    /// Exponential, capped at a maximum.
    Exponential {
        /// The mean.
        mean: Ranged<Time>,
        /// The cap.
        max: Ranged<Time>,
    },
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct ShapeTable {
    pick: Option<Vec<Ranged<Time>>>,
    shape: Option<String>,
    value: Option<Ranged<Time>>,
    min: Option<Ranged<Time>>,
    max: Option<Ranged<Time>>,
    mean: Option<Ranged<Time>>,
}

impl ShapeTable {
    fn shape(self) -> Result<DistributionForm, Diagnostic> {
        const HELP: &str = "write \"1ms\", { shape = \"uniform\", min = \"1ms\", max = \"5ms\" } \
                            or { shape = \"exponential\", mean = \"3ms\", max = \"250ms\" }";
        let wrong = |title: &str, label: &str| Err(Diagnostic::new(title, label, HELP));
        match (self.shape.clone().as_deref(), self) {
            (
                None,
                Self {
                    pick: Some(pick),
                    value: None,
                    min: None,
                    max: None,
                    mean: None,
                    ..
                },
            ) if !pick.is_empty() => Ok(DistributionForm::Constant(Ranged {
                options: pick.into_iter().flat_map(|pick| pick.options).collect(),
                unit: PhantomData,
            })),
            (
                Some("constant"),
                Self {
                    value: Some(value),
                    pick: None,
                    min: None,
                    max: None,
                    mean: None,
                    ..
                },
            ) => Ok(DistributionForm::Constant(value)),
            (
                Some("uniform"),
                Self {
                    min: Some(min),
                    max: Some(max),
                    pick: None,
                    value: None,
                    mean: None,
                    ..
                },
            ) if min.max() <= max.min() => Ok(DistributionForm::Uniform(min, max)),
            (
                Some("exponential"),
                Self {
                    mean: Some(mean),
                    max: Some(max),
                    pick: None,
                    value: None,
                    min: None,
                    ..
                },
            ) if mean.max() <= max.min() => Ok(DistributionForm::Exponential { mean, max }),
            (Some("constant"), _) => wrong(
                "a constant distribution takes only `value`",
                "a key is missing or not allowed",
            ),
            (Some("uniform"), _) => wrong(
                "a uniform distribution takes `min` and `max`, with `min` at most `max`",
                "a key is missing or not allowed, or `min` can exceed `max`",
            ),
            (Some("exponential"), _) => wrong(
                "an exponential distribution takes `mean` and `max`, with `mean` at most `max`",
                "a key is missing or not allowed, or `mean` can exceed `max`",
            ),
            (Some(_), _) => wrong(
                "unknown distribution shape",
                "shapes: constant, uniform, exponential",
            ),
            (None, table) if table.pick.as_ref().is_some_and(Vec::is_empty) => {
                wrong("`pick` has no options", "empty list")
            }
            (None, _) => wrong("a distribution needs a `shape`", "no `shape` here"),
        }
    }
}

impl<'de> Deserialize<'de> for DistributionForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = DistributionForm;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a time or a distribution of times")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                Ranged::parse(text)
                    .map(DistributionForm::Constant)
                    .map_err(E::custom)
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
                self.visit_str(&value.to_string())
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                ShapeTable::deserialize(MapAccessDeserializer::new(map))?
                    .shape()
                    .map_err(A::Error::custom)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

/// A quantity that has a separate value for each replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PerReplica<U> {
    /// Each replica draws its own value from one range or pick.
    Each(Ranged<U>),
    /// One entry per replica, in replica order.
    List(Vec<Ranged<U>>),
}

impl<'de, U: Unit> Deserialize<'de> for PerReplica<U> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader<U>(PhantomData<U>);

        impl<'de, U: Unit> Visitor<'de> for Reader<U> {
            type Value = PerReplica<U>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(
                    f,
                    "{} such as {}, or a list with one value per replica",
                    U::WHAT,
                    U::EXAMPLE
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                Ranged::parse(text).map(PerReplica::Each).map_err(E::custom)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<Self::Value, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(seq)).map(PerReplica::List)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                Ranged::deserialize(MapAccessDeserializer::new(map)).map(PerReplica::Each)
            }
        }

        deserializer.deserialize_any(Reader(PhantomData))
    }
}
