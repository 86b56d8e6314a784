//! The raw tables of the `invoke` and `expect` steps.

use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::form::form;
use crate::plan::ExpectedOutcome;
use crate::units::Diagnostic;
use crate::value::Keyword;

form!(
    /// The table of `invoke`.
    InvokeForm {
        /// The client's name, such as `c1`.
        client: String,
        /// The operation: `get`, `put`, `append`, `cas` or `delete`, or a workload's `write` or `read`.
        op: String,
        /// The key. An operation of a user's workload has none.
        key: Option<String>,
        /// The value to put or append.
        value: Option<String>,
        /// The value that a `cas` expects. `None` expects the key to be absent.
        old: Option<String>,
        /// The value that a `cas` writes.
        new: Option<String>,
        /// The allowed outcomes.
        #[serde(default)]
        expect: AllowedOutcomes,
        /// Whether the script continues without waiting for the outcome.
        #[serde(default)]
        background: bool,
    }
);

impl Keyword for ExpectedOutcome {
    const WHAT: &'static str = "an outcome";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("ok", Self::Ok),
        ("timeout", Self::Timeout),
        ("refused", Self::Refused),
        ("mismatch", Self::Mismatch),
        ("absent", Self::Value(None)),
    ];
}

/// The allowed outcomes of an operation. An empty list allows any.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AllowedOutcomes(pub Vec<ExpectedOutcome>);

impl<'de> Deserialize<'de> for AllowedOutcomes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = AllowedOutcomes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "an outcome: \"ok\", \"timeout\", \"refused\", \"mismatch\", \"absent\", { \
                     value = \"1\" }, or a list of them",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<AllowedOutcomes, E> {
                match ExpectedOutcome::named(text) {
                    Ok(ending) => Ok(AllowedOutcomes(vec![ending])),
                    Err(_) => Err(E::invalid_value(serde::de::Unexpected::Str(text), &self)),
                }
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<AllowedOutcomes, A::Error> {
                let mut endings = Vec::new();
                while let Some(AllowedOutcomes(some)) = seq.next_element()? {
                    endings.extend(some);
                }
                Ok(AllowedOutcomes(endings))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<AllowedOutcomes, A::Error> {
                let first: Option<(String, String)> = map.next_entry()?;
                match (first, map.next_key::<String>()?) {
                    (Some((key, value)), None) if key == "value" => {
                        let value = Some(value.as_bytes().into());
                        Ok(AllowedOutcomes(vec![ExpectedOutcome::Value(value)]))
                    }
                    _ => Err(A::Error::custom(Diagnostic::new(
                        "invalid outcome",
                        "expected only the key `value`",
                        "write { value = \"1\" } for the value that a `get` must return",
                    ))),
                }
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

/// An inclusive range of slot counts; `None` means no upper bound. Unlike other ranges in a
/// scenario it is a condition, and no value is drawn from it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SlotRange(pub (u64, Option<u64>));

impl<'de> Deserialize<'de> for SlotRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl Visitor<'_> for Reader {
            type Value = SlotRange;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a range of slot counts such as \"0..3\" or \"20..all\"")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<SlotRange, E> {
                SlotRange::parse(text).map_err(E::custom)
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<SlotRange, E> {
                self.visit_str(&value.to_string())
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

impl SlotRange {
    fn parse(text: &str) -> Result<Self, Diagnostic> {
        let help = "write \"20..all\" for 20 or more, or both ends: \"0..3\"";
        let Some((low, high)) = text.split_once("..") else {
            let title = format!("`{text}` is not a range of slot counts");
            return Err(Diagnostic::new(title, "expected MIN..MAX", help));
        };
        let end = |digits: &str| {
            let known = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
            known.then(|| digits.parse().ok()).flatten()
        };
        let low: Option<u64> = end(low);
        let high = match high {
            "all" => Some(None),
            high => end(high).map(Some),
        };
        match (low, high) {
            (Some(0), Some(None)) => Err(Diagnostic::new(
                "a lag of `0..all` slots is always true",
                "matches every lag",
                help,
            )),
            (Some(low), Some(high)) if high.is_none_or(|high: u64| low <= high) => {
                Ok(Self((low, high)))
            }
            _ => {
                let title = format!("`{text}` is not a range of slot counts");
                Err(Diagnostic::new(title, "invalid range", help))
            }
        }
    }

    /// Formats a range as it is written in a scenario file.
    pub fn format_range((low, high): (u64, Option<u64>)) -> String {
        match high {
            Some(high) => format!("{low}..{high}"),
            None => format!("{low}..all"),
        }
    }
}
