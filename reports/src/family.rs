//! The families of counts that share the `milestones` map of a record or a summary.

use std::collections::BTreeMap;

use crate::markers::{ALWAYS, LOGGED_ERROR, SOMETIMES, setting_name};
use crate::warnings::UNRECOGNISED_REPLY;

/// What an entry of `milestones` counts.
///
/// Each key has exactly one family, which its start decides: `always:a=b` is an assertion, and not a setting.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Family {
    /// One of Synod's own milestones or warnings.
    Milestone,
    /// A drawn setting, such as `cluster.replicas=5`.
    Setting,
    /// A `sometimes` assertion of the engine.
    Sometimes,
    /// An `always` assertion of the engine.
    Always,
    /// The template of an error in a server's log.
    LoggedError,
    /// A server's reply for which its server file has no rule.
    UnrecognisedReply,
    /// Output of a server that no check has seen.
    DroppedInput,
    /// A drawn knob. A run counts the steps that reached it.
    Knob,
    /// Two situations that overlapped, such as `election+full-disk`.
    Overlap,
}

/// No prefix starts with another.
const PREFIXES: [(Family, &str); 7] = [
    (Family::Sometimes, SOMETIMES),
    (Family::Always, ALWAYS),
    (Family::LoggedError, LOGGED_ERROR),
    (Family::UnrecognisedReply, UNRECOGNISED_REPLY),
    (Family::DroppedInput, "warning:dropped:"),
    (Family::Knob, "knob:"),
    (Family::Overlap, "overlap:"),
];

impl Family {
    /// Returns the family of a stored key.
    pub fn of(key: &str) -> Self {
        match PREFIXES.iter().find(|(_, prefix)| key.starts_with(prefix)) {
            Some((family, _)) => *family,
            None if setting_name(key).is_some() => Self::Setting,
            None => Self::Milestone,
        }
    }

    /// Returns the key under which `name` is stored.
    pub fn key(self, name: &str) -> String {
        let key = [self.prefix(), name].concat();
        debug_assert_eq!(Self::of(&key), self, "the key {key} has another family");
        key
    }

    /// Returns the names and the counts of this family.
    pub fn counts(self, milestones: &BTreeMap<String, u64>) -> impl Iterator<Item = (&str, u64)> {
        let own = milestones
            .iter()
            .filter(move |(key, _)| Self::of(key) == self);
        own.map(move |(key, count)| (&key[self.prefix().len()..], *count))
    }

    fn prefix(self) -> &'static str {
        let row = PREFIXES.iter().find(|(family, _)| *family == self);
        row.map_or("", |(_, prefix)| prefix)
    }
}
