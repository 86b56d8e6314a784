//! Undoes changes to a [`Keyspace`]. A clone would cost two pointers for every 64 keys.

use super::{Keyspace, Metadata, group_of};

/// The bytes of old entries since the last mark, from which a clone of the keyspace is cheaper.
const MAX_COPIED_BYTES: usize = 256 << 10;
/// The bytes that each old entry counts besides its key and its value.
const ENTRY_BYTES: usize = 64;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Journal {
    steps: Vec<Undo>,
    copied_bytes: usize,
    /// Whether there is a clone since the last mark, so that further changes need no record.
    has_clone: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Undo {
    Entry {
        key: Vec<u8>,
        old: Option<(Vec<u8>, Metadata)>,
        /// The last removal in the key's group.
        removal: u64,
    },
    All(Box<Keyspace>),
}

/// A state to which a keyspace can return.
#[derive(Clone, Copy)]
pub(in crate::store) struct Mark {
    steps: usize,
    /// The revision, the number of ticks and the clock.
    counters: [u64; 3],
}

impl Keyspace {
    /// Records all changes from here to [`Self::end_journal`].
    pub(in crate::store) fn mark(&mut self) -> Mark {
        let journal = self.journal.get_or_insert_default();
        (journal.copied_bytes, journal.has_clone) = (0, false);
        let counters = self
            .counters
            .as_ref()
            .map(|it| [it.revision, it.ticks, it.clock_millis]);
        Mark {
            steps: journal.steps.len(),
            counters: counters.unwrap_or_default(),
        }
    }

    /// Undoes the changes since `mark`, which makes all later marks invalid.
    pub(in crate::store) fn roll_back(&mut self, mark: Mark) {
        let mut steps = self.journal.take().unwrap_or_default().steps;
        for step in steps.drain(mark.steps..).rev() {
            match step {
                Undo::Entry { key, old, removal } => {
                    self.replace(
                        &key,
                        old.as_ref()
                            .map(|(value, metadata)| (&value[..], *metadata)),
                    );
                    self.counters
                        .iter_mut()
                        .for_each(|it| it.removals[group_of(&key)] = removal);
                }
                Undo::All(old) => *self = *old,
            }
        }
        if let Some(it) = &mut self.counters {
            [it.revision, it.ticks, it.clock_millis] = mark.counters;
        }
        self.journal = Some(Journal {
            steps,
            ..Journal::default()
        });
    }

    pub(in crate::store) fn end_journal(&mut self) {
        self.journal = None;
    }

    /// Precedes every change of `key`.
    #[inline]
    pub(super) fn note_change(&mut self, key: &[u8]) {
        let Some(journal) = self.journal.as_mut().filter(|it| !it.has_clone) else {
            return;
        };
        let old = self.entries.entry(key);
        journal.copied_bytes += ENTRY_BYTES + key.len() + old.map_or(0, |it| it.value.len());
        if journal.copied_bytes > MAX_COPIED_BYTES {
            return self.note_all();
        }
        journal.steps.push(Undo::Entry {
            key: key.to_vec(),
            old: old.map(|it| (it.value.to_vec(), Metadata::decode(it.metadata))),
            removal: self
                .counters
                .as_ref()
                .map_or(0, |it| it.removals[group_of(key)]),
        });
    }

    /// Precedes a change of any number of keys.
    pub(super) fn note_all(&mut self) {
        if let Some(mut journal) = self.journal.take_if(|it| !it.has_clone) {
            journal.steps.push(Undo::All(Box::new(self.clone())));
            journal.has_clone = true;
            self.journal = Some(journal);
        }
    }
}
