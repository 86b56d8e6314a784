//! The keys `sometimes`, `logs` and `rare` of a trigger.
//!
//! The released types have no field for them, so each travels in `sends`, as one kind of message `KEY:VALUE`.

use regex_lite::Regex;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::internal::fault::Trigger;
use crate::problem::Problem;

pub(crate) const KEYS: [&str; 3] = [crate::sometimes::KEY, "logs", "rare"];
pub(crate) const RARE_WORDS: &[&str] = &["disk-operation", "log-line", "ack-after-disk-error"];

/// A condition that applies to any engine, whatever its messages are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the table of `when` documents each of them")]
pub enum ObservedTrigger<'a> {
    Sometimes(&'a str),
    Logs(&'a str),
    RareDiskOperation,
    RareLogLine,
    AckAfterDiskError,
}

impl<'a> ObservedTrigger<'a> {
    /// Returns the condition of `trigger`, if it is one of these.
    #[must_use]
    pub fn of(trigger: &'a Trigger) -> Option<Self> {
        Self::parse(trigger.message_kinds().first()?)
    }

    /// Returns the condition that travels as this `kind` of message.
    #[must_use]
    pub fn parse(kind: &'a str) -> Option<Self> {
        Some(match key_and_value(kind)? {
            ("sometimes", name) => Self::Sometimes(name),
            ("logs", pattern) => Self::Logs(pattern),
            (_, "disk-operation") => Self::RareDiskOperation,
            (_, "log-line") => Self::RareLogLine,
            (_, "ack-after-disk-error") => Self::AckAfterDiskError,
            _ => return None,
        })
    }
}

pub(crate) fn key_and_value(kind: &str) -> Option<(&str, &str)> {
    kind.split_once(':').filter(|(key, _)| KEYS.contains(key))
}

/// Moves the keys to `sends`.
pub(crate) fn lower(when: &mut DeTable<'_>) -> Result<(), Problem> {
    let mut earlier = "sends";
    for key in KEYS {
        let Some(value) = when.remove(key) else {
            continue;
        };
        let (place, text) = (
            value.span(),
            crate::deserializer::deserialize::<String>(&value)?,
        );
        if key == "logs"
            && let Err(error) = Regex::new(&text)
        {
            let help = "put a backslash before a literal bracket, brace or plus sign";
            return Err(Problem::at(
                place,
                "invalid regular expression",
                error.to_string(),
                help,
            ));
        }
        let kind = Spanned::new(
            place.clone(),
            DeValue::String(format!("{key}:{text}").into()),
        );
        if when
            .insert(Spanned::new(place.clone(), "sends".into()), kind)
            .is_some()
        {
            return Err(Problem::at(
                place,
                format!("`when` has both `{earlier}` and `{key}`"),
                "several triggers",
                "remove one of them",
            ));
        }
        earlier = key;
    }
    Ok(())
}
