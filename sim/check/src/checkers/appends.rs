//! The black-box part of the `exactly-once` check, for keys that see only appends and reads.
//!
//! A *tag* is the byte string of one append. Every value that is read must consist of appended
//! tags, each at most as often as it was appended. It must contain every tag whose append was
//! acknowledged before the read began, and none whose append definitely failed.
//!
//! **Needs:** nothing (black-box).
//!
//! **Exceptions:** A value can be split into tags only if no tag is a prefix of another. A key that
//! breaks this rule, or sees any other kind of operation, is left to the linearizability check.
//!
//! If a value extends the previously read one, only the suffix is parsed, so a read usually costs
//! time in proportion to its new tags.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::rc::Rc;

use synod_adapter::workload::OpaqueCall;
use synod_linearizability::history::operation::{Action, Call, Return, Text};

use crate::checkers::signal::CheckResult;
use crate::cow_vec::CowMap;
use crate::trace::event::Outcome;

crate::reasons! {
    read_duplicate_append(key: Key, tag: Detail, read: Number, appended: Number) =
        "a read of key {key} returned \"{tag}\" more often than it was appended ({read} read, \
         {appended} appended)";
    read_misses_append(key: Key, tag: Detail) =
        "a read of key {key} did not return \"{tag}\", although that append was acknowledged \
         before the read began";
    read_unknown_bytes(key: Key) = "a read of key {key} returned bytes that no client appended";
}

/// The counters of one tag.
#[derive(Clone, Copy, Default, Debug)]
struct TagCounts {
    /// The number of appends of this tag that may have taken effect.
    appended: u32,
    /// The number of occurrences in the last value read. Valid only if `reading` equals that of the
    /// key.
    seen: u32,
    /// The parse generation in which `seen` was counted.
    generation: u64,
}

/// The state of a key that has seen only appends and reads.
#[derive(Clone, Default, Debug)]
struct KeyState {
    tags: CowMap<Text, TagCounts>,
    /// Tags in the order of their acknowledgement.
    acknowledged: CowMap<usize, Text>,
    /// The last value that was read.
    value: Text,
    /// The length of the prefix of `acknowledged` that is known to be in `value`.
    confirmed: usize,
    /// The parse generation. It increases when a read does not extend `value`, which resets all
    /// counts.
    generation: u64,
}

/// A pending operation.
#[derive(Clone, Debug)]
enum PendingOperation {
    Append {
        key: Text,
        tag: Text,
    },
    /// A read, with the number of appends that were acknowledged before it was invoked.
    Get {
        key: Text,
        acknowledged: usize,
    },
}

/// Checks that every append takes effect exactly once.
#[derive(Clone, Default, Debug)]
pub struct AppendChecker {
    /// The state of each key, or `None` if the key is no longer checked.
    keys: BTreeMap<Text, Option<Rc<KeyState>>>,
    /// By process.
    pending: BTreeMap<u32, PendingOperation>,
    /// The operations with an unknown outcome, for which a late reply may still arrive.
    unknown: BTreeMap<u32, PendingOperation>,
    checked: u64,
}

impl AppendChecker {
    /// Returns the number of reads checked so far.
    pub const fn checked(&self) -> u64 {
        self.checked
    }

    /// Records an invocation.
    pub fn invoked(&mut self, process: u32, call: &Call) {
        if OpaqueCall::of(call).is_some() {
            return;
        }
        if !self.keys.contains_key(&call.key) {
            self.keys.insert(call.key.clone(), Some(Rc::default()));
        }
        let Some(Some(known)) = self.keys.get_mut(&call.key) else {
            return;
        };
        let key = call.key.clone();
        let operation = match &call.action {
            Action::Get => PendingOperation::Get {
                key,
                acknowledged: known.acknowledged.len(),
            },
            Action::Append(tag) if Rc::make_mut(known).append(tag) => PendingOperation::Append {
                key,
                tag: tag.clone(),
            },
            Action::Append(_) | Action::Put(_) | Action::Cas { .. } | Action::Delete => {
                self.keys.insert(key, None);
                return;
            }
        };
        self.pending.insert(process, operation);
    }

    /// Records a completion, and checks the value if the operation is a read.
    ///
    /// # Errors
    /// Fails if the value has an unknown, duplicate or missing tag.
    pub(super) fn check_reply(&mut self, process: u32, outcome: &Outcome) -> CheckResult {
        let Some(open) = self.pending.remove(&process) else {
            return Ok(());
        };
        if *outcome == Outcome::Unknown {
            self.unknown.insert(process, open);
            return Ok(());
        }
        self.complete(open, outcome)
    }

    /// Like [`check_reply`](Self::check_reply), for a late reply to an operation with an unknown outcome.
    ///
    /// # Errors
    /// Fails if the value has an unknown, duplicate or missing tag.
    pub(super) fn check_late_reply(&mut self, process: u32, outcome: &Outcome) -> CheckResult {
        match self.unknown.remove(&process) {
            Some(open) => self.complete(open, outcome),
            None => Ok(()),
        }
    }

    fn complete(&mut self, open: PendingOperation, outcome: &Outcome) -> CheckResult {
        match (open, outcome) {
            (PendingOperation::Append { key, tag }, Outcome::Ok { .. }) => {
                if let Some(Some(known)) = self.keys.get_mut(&key) {
                    let acknowledged = &mut Rc::make_mut(known).acknowledged;
                    acknowledged.insert_cow(acknowledged.len(), tag);
                }
            }
            (PendingOperation::Append { key, tag }, Outcome::Fail) => {
                if let Some(Some(known)) = self.keys.get_mut(&key)
                    && let Some(tag) = Rc::make_mut(known).tags.get_mut_cow(&tag)
                {
                    tag.appended = tag.appended.saturating_sub(1);
                }
            }
            (
                PendingOperation::Get { key, acknowledged },
                Outcome::Ok {
                    result: Return::Value(value),
                    ..
                },
            ) => {
                if let Some(Some(known)) = self.keys.get_mut(&key) {
                    self.checked += 1;
                    let value = value.clone().unwrap_or_default();
                    return Rc::make_mut(known).read(&key, &value, acknowledged);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl KeyState {
    /// Counts an append. Returns `false` if values can no longer be split into tags unambiguously.
    fn append(&mut self, tag: &Text) -> bool {
        if let Some(known) = self.tags.get_mut_cow(tag) {
            known.appended += 1;
            return true;
        }
        // The existing tags are prefix-free, so only the two neighbours in sort order can be a
        // prefix or an extension of the new tag.
        let before = self
            .tags
            .range::<[u8], _>((Bound::Unbounded, Bound::Excluded(&**tag)))
            .next_back();
        let after = self
            .tags
            .range::<[u8], _>((Bound::Excluded(&**tag), Bound::Unbounded))
            .next();
        if tag.is_empty()
            || before.is_some_and(|(other, _)| tag.starts_with(other))
            || after.is_some_and(|(other, _)| other.starts_with(tag))
        {
            return false;
        }
        self.tags.insert_cow(
            tag.clone(),
            TagCounts {
                appended: 1,
                ..TagCounts::default()
            },
        );
        true
    }

    /// Splits `value` into tags and checks them. The first `acknowledged` acknowledged tags must be
    /// present.
    fn read(&mut self, key: &[u8], value: &Text, acknowledged: usize) -> CheckResult {
        let mut rest = match value.strip_prefix(&*self.value) {
            Some(rest) => rest,
            None => {
                (self.generation, self.confirmed) = (self.generation + 1, 0);
                value
            }
        };
        self.value = value.clone();
        while !rest.is_empty() {
            let tag = self
                .tags
                .range::<[u8], _>((Bound::Unbounded, Bound::Included(rest)))
                .next_back();
            let Some((text, after)) =
                tag.and_then(|(text, _)| Some((text.clone(), rest.strip_prefix(&**text)?)))
            else {
                return Err(read_unknown_bytes(key.to_vec()));
            };
            rest = after;
            let tag = self.tags.get_or_default_cow(text.clone());
            tag.seen = if tag.generation == self.generation {
                tag.seen + 1
            } else {
                1
            };
            tag.generation = self.generation;
            if tag.seen > tag.appended {
                return Err(read_duplicate_append(
                    key.to_vec(),
                    String::from_utf8_lossy(&text).into(),
                    tag.seen.into(),
                    tag.appended.into(),
                ));
            }
        }
        for text in (self.confirmed..acknowledged).filter_map(|at| self.acknowledged.get(&at)) {
            if !self
                .tags
                .get(text)
                .is_some_and(|tag| tag.generation == self.generation && tag.seen > 0)
            {
                return Err(read_misses_append(
                    key.to_vec(),
                    String::from_utf8_lossy(text).into(),
                ));
            }
        }
        self.confirmed = self.confirmed.max(acknowledged);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{call_on, success, text};

    fn call(appends: &mut AppendChecker, process: u32, action: Action) {
        appends.invoked(process, &call_on("k", action));
    }

    fn ok(appends: &mut AppendChecker, process: u32, result: Return) -> CheckResult {
        appends.check_reply(process, &success(result, None))
    }

    fn append(appends: &mut AppendChecker, tag: &str) {
        call(appends, 1, Action::Append(text(tag)));
        ok(appends, 1, Return::Done).unwrap();
    }

    fn get(appends: &mut AppendChecker, value: &str) -> CheckResult {
        call(appends, 2, Action::Get);
        let value = (!value.is_empty()).then(|| text(value));
        ok(appends, 2, Return::Value(value))
    }

    #[test]
    fn duplicate_or_unknown_tag_fails() {
        let mut appends = AppendChecker::default();
        get(&mut appends, "").unwrap();
        append(&mut appends, "a1;");
        get(&mut appends, "a1;").unwrap();
        append(&mut appends, "b1;");
        append(&mut appends, "a10;");
        get(&mut appends, "a1;b1;a10;").unwrap();
        assert_eq!(appends.checked(), 3);
        let error = get(&mut appends.clone(), "a1;b1;a10;b1;").unwrap_err();
        assert_eq!(
            error,
            "a read of key k returned \"b1;\" more often than it was appended (2 read, 1 appended)"
        );
        let error = get(&mut appends.clone(), "b1;b1;a1;a10;").unwrap_err();
        assert!(error.to_string().contains("\"b1;\" more often"), "{error}");
        let error = get(&mut appends, "a1;b1;a10;x").unwrap_err();
        assert!(
            error.to_string().contains("bytes that no client appended"),
            "{error}"
        );
    }

    #[test]
    fn an_acknowledged_tag_is_never_missing_from_a_later_read() {
        let mut appends = AppendChecker::default();
        append(&mut appends, "a1;");
        call(&mut appends, 3, Action::Get);
        append(&mut appends, "b1;");
        get(&mut appends.clone(), "").unwrap_err();
        assert_eq!(
            get(&mut appends.clone(), "a1;").unwrap_err().to_string(),
            "a read of key k did not return \"b1;\", although that append was acknowledged before \
             the read began"
        );
        get(&mut appends, "a1;b1;").unwrap();
        ok(&mut appends.clone(), 3, Return::Value(Some(text("a1;")))).unwrap();
        ok(&mut appends, 3, Return::Value(Some(text("b1;")))).unwrap_err();
    }

    #[test]
    fn unknown_append_may_be_read_but_failed_append_must_not() {
        let mut appends = AppendChecker::default();
        call(&mut appends, 1, Action::Append(text("a;")));
        appends.check_reply(1, &Outcome::Unknown).unwrap();
        get(&mut appends, "").unwrap();
        get(&mut appends, "a;").unwrap();
        call(&mut appends, 3, Action::Append(text("b;")));
        appends.check_reply(3, &Outcome::Fail).unwrap();
        get(&mut appends, "a;b;").unwrap_err();
    }

    #[test]
    fn late_reply_counts_as_an_acknowledgement() {
        let done = |result| success(result, None);
        let mut appends = AppendChecker::default();
        call(&mut appends, 1, Action::Append(text("a;")));
        appends.check_reply(1, &Outcome::Unknown).unwrap();
        call(&mut appends, 3, Action::Get);
        appends.check_reply(3, &Outcome::Unknown).unwrap();
        get(&mut appends, "").unwrap();
        appends.check_late_reply(1, &done(Return::Done)).unwrap();
        get(&mut appends.clone(), "").unwrap_err();
        get(&mut appends.clone(), "a;").unwrap();
        let read = |value: &str| done(Return::Value(Some(text(value))));
        appends.clone().check_late_reply(3, &read("a;")).unwrap();
        appends.clone().check_late_reply(3, &read("")).unwrap();
        appends
            .clone()
            .check_late_reply(3, &read("b;"))
            .unwrap_err();
        appends.check_late_reply(1, &done(Return::Done)).unwrap();
    }

    #[test]
    fn tag_appended_twice_may_be_read_twice() {
        let mut appends = AppendChecker::default();
        append(&mut appends, "a;");
        append(&mut appends, "a;");
        get(&mut appends, "a;a;").unwrap();
        get(&mut appends, "a;a;a;").unwrap_err();
    }

    #[test]
    fn key_with_other_operations_or_ambiguous_tags_is_skipped() {
        for spoil in [
            Action::Put(text("x")),
            Action::Delete,
            Action::Cas {
                expected: None,
                new: text("x"),
            },
            Action::Append(text("a")),
            Action::Append(text("")),
        ] {
            let mut appends = AppendChecker::default();
            append(&mut appends, "a;");
            call(&mut appends, 3, spoil);
            ok(&mut appends, 3, Return::Done).unwrap();
            append(&mut appends, "c;");
            get(&mut appends, "a;a;a;").unwrap();
            assert_eq!(appends.checked(), 0);
        }
    }
}
