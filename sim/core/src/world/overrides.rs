//! Overrides, which force the fate of one message or disk operation, and the recording of random
//! decisions in the same format.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::process::Description;
use synod_scenario::choices::overrides::{
    MessageName, Operation, OperationName, Override, Passage, Treatment,
};

/// The overrides of a plan, and their progress.
#[derive(Clone)]
pub(super) struct Overrides {
    list: Arc<[Override]>,
    /// For each override, the number of matching messages or operations so far.
    seen: Vec<u32>,
    /// Present while decisions are recorded.
    kept: Option<Box<Kept>>,
}

/// The recorded decisions, and the number of occurrences of each name, which gives the next `nth`.
#[derive(Clone, Default)]
struct Kept {
    decisions: Vec<Override>,
    messages: BTreeMap<String, u32>,
    operations: BTreeMap<(Node, &'static str), u32>,
}

impl Overrides {
    pub fn new(list: &[Override]) -> Self {
        Self {
            list: list.into(),
            seen: vec![0; list.len()],
            kept: None,
        }
    }

    /// Starts to record decisions.
    pub fn keep(&mut self) {
        self.kept = Some(Box::default());
    }

    /// Returns whether decisions are recorded.
    #[inline]
    pub const fn keeps(&self) -> bool {
        self.kept.is_some()
    }

    /// Stops the recording, and returns the recorded decisions.
    pub fn take_kept(&mut self) -> Vec<Override> {
        self.kept
            .take()
            .map_or_else(Vec::new, |kept| kept.decisions)
    }

    /// Records the decisions about a message, if decisions are recorded.
    pub fn keep_passage(
        &mut self,
        (from, to): (Endpoint, Endpoint),
        description: Option<&Description>,
        passage: Passage,
    ) {
        let Some(kept) = &mut self.kept else { return };
        let name = MessageName {
            from,
            to,
            kind: description.map(|message| message.kind.to_owned()),
            slot: description.and_then(|message| message.slot),
            nth: 0,
        };
        let nth = kept.messages.entry(format!("{name:?}")).or_default();
        *nth += 1;
        let name = MessageName { nth: *nth, ..name };
        kept.decisions.push(Override::Message(name, passage));
    }

    /// Records the decisions about a disk operation, if decisions are recorded.
    #[inline]
    pub fn keep_treatment(&mut self, node: Node, operation: Operation, treatment: Treatment) {
        let Some(kept) = &mut self.kept else { return };
        let nth = kept.operations.entry((node, operation.name())).or_default();
        *nth += 1;
        let name = OperationName {
            node,
            operation,
            nth: *nth,
        };
        kept.decisions.push(Override::Disk(name, treatment));
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Counts a message, and returns the combined overrides that name it. Calls `describe` only if
    /// an override names the message's link.
    pub fn of_message(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        describe: impl FnOnce() -> Option<Description>,
    ) -> Option<Passage> {
        let mut describe = Some(describe);
        let mut described = None;
        let mut found: Option<Passage> = None;
        for (entry, seen) in self.list.iter().zip(&mut self.seen) {
            let Override::Message(name, passage) = entry else {
                continue;
            };
            if (name.from, name.to) != (from, to) {
                continue;
            }
            if let Some(describe) = describe.take() {
                described = describe();
            }
            let message = described.as_ref();
            let has_kind = |kind| message.is_some_and(|message| message.kind == kind);
            let has_slot = |slot| message.is_some_and(|message| message.slot == Some(slot));
            let matches = name.kind.as_ref().is_none_or(has_kind) && name.slot.is_none_or(has_slot);
            if is_the_one(matches, seen, name.nth) {
                found = Some(found.unwrap_or_default().and(*passage));
            }
        }
        found
    }

    /// Counts a disk operation, and returns the combined overrides that name it.
    pub fn of_operation(&mut self, node: Node, operation: Operation) -> Option<Treatment> {
        let mut found: Option<Treatment> = None;
        for (entry, seen) in self.list.iter().zip(&mut self.seen) {
            let Override::Disk(name, treatment) = entry else {
                continue;
            };
            let matches = (name.node, name.operation) == (node, operation);
            if is_the_one(matches, seen, name.nth) {
                found = Some(found.unwrap_or_default().and(*treatment));
            }
        }
        found
    }

    /// Describes each override whose message or operation has not occurred.
    pub fn unmatched(&self) -> Vec<String> {
        let progress = self.list.iter().zip(&self.seen);
        let unmatched = progress.filter(|(entry, seen)| **seen < nth(entry));
        unmatched.map(|(entry, _)| entry.to_string()).collect()
    }
}

/// Counts a match in `seen`, and returns whether it is the `nth`.
fn is_the_one(matches: bool, seen: &mut u32, nth: u32) -> bool {
    *seen = seen.saturating_add(matches.into());
    matches && *seen == nth
}

const fn nth(entry: &Override) -> u32 {
    match entry {
        Override::Message(name, _) => name.nth,
        Override::Disk(name, _) => name.nth,
    }
}
