//! The keys and values, with their revisions, their expiry and their total size.

mod journal;

use std::sync::Arc;

use immutable_chunkmap::set::SetS;
use synod_engine::key_value::{Entry, KeyValue};

use self::journal::Journal;
pub(super) use self::journal::Mark;
use super::clock::{ClockState, Tick};
use super::command::Lifetime;
use super::metadata::{Expiry, Metadata};

/// The bytes that each key counts towards the size of the state, besides its own and its value's.
const KEY_OVERHEAD_BYTES: u64 = 32;
/// The same for the entry of a key in an [`ExpiryIndex`].
const EXPIRY_OVERHEAD_BYTES: u64 = 64;
/// The bytes of keys and values whose time to live one tick starts, and separately that it removes. A key
/// counts as at least [`TICK_BYTES_PER_KEY`].
const TICK_BYTES: usize = 4 << 20;
const TICK_BYTES_PER_KEY: usize = 512;
/// The number of groups of keys for which the last removal is recorded.
pub(super) const REMOVAL_GROUPS: usize = 1024;

/// Keys in the order of a number. A clone takes constant time.
type ExpiryIndex = SetS<(u64, Arc<[u8]>)>;

/// The part of a [`Keyspace`] that its entries do not determine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Counters {
    /// The number of changes to keys.
    pub revision: u64,
    pub ticks: u64,
    pub clock_millis: u64,
    /// For each group of keys, the revision at which one of them was last removed.
    pub removals: Box<[u64; REMOVAL_GROUPS]>,
}

impl Default for Counters {
    fn default() -> Self {
        Self {
            revision: 0,
            ticks: 0,
            clock_millis: 0,
            removals: Box::new([0; REMOVAL_GROUPS]),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Keyspace {
    pub entries: KeyValue,
    /// `None` until cluster version 3. Until then, no entry has metadata.
    pub counters: Option<Counters>,
    size_bytes: u64,
    /// The part of `size_bytes` that the times to live take.
    expiry_bytes: u64,
    /// The keys with [`Expiry::Unstarted`], by its revision.
    unstarted: ExpiryIndex,
    /// The keys with [`Expiry::At`], by its deadline.
    deadlines: ExpiryIndex,
    /// Set while the leader tries operations that it will undo.
    journal: Option<Journal>,
}

/// A key's share of the size and of the indexes.
#[derive(Clone, Copy)]
struct Footprint {
    value_bytes: usize,
    expiry: Option<Expiry>,
}

impl Footprint {
    fn of(entry: Entry<'_>) -> Self {
        Self {
            value_bytes: entry.value.len(),
            expiry: Metadata::decode(entry.metadata).expiry,
        }
    }

    fn size_bytes(self, key: &[u8]) -> u64 {
        let indexed = self
            .expiry
            .map(|_| key.len() as u64 + EXPIRY_OVERHEAD_BYTES);
        (key.len() + self.value_bytes) as u64 + KEY_OVERHEAD_BYTES + indexed.unwrap_or(0)
    }
}

impl Keyspace {
    /// Returns the size that counts towards the quota. Replicas must agree on it, so it is not measured.
    pub(super) const fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns the size without the times to live, which the quota never refuses.
    pub(super) const fn data_bytes(&self) -> u64 {
        self.size_bytes - self.expiry_bytes
    }

    pub(super) fn count_expiring(&self) -> usize {
        self.unstarted.len() + self.deadlines.len()
    }

    pub(super) fn revision(&self) -> u64 {
        self.counters.as_ref().map_or(0, |it| it.revision)
    }

    /// Whether a time to live waits for its first tick.
    pub(super) fn has_unstarted(&self) -> bool {
        self.unstarted.len() > 0
    }

    pub(super) fn ticks(&self) -> u64 {
        self.counters.as_ref().map_or(0, |it| it.ticks)
    }

    /// Whether `key` may have changed after the revision `since`. An absent key counts as changed if
    /// any key of its group was removed.
    pub(super) fn has_changed(&self, key: &[u8], since: u64) -> bool {
        let removal = || self.counters.as_ref().map(|it| it.removals[group_of(key)]);
        let change = (self.entries.entry(key)).map(|it| Metadata::decode(it.metadata).revision);
        change.or_else(removal) > Some(since)
    }

    /// Returns the milliseconds that an entry has left as of the last tick, or `None` if it is permanent.
    pub(super) fn time_to_live(&self, entry: Entry<'_>) -> Option<u64> {
        self.time_to_live_at(entry, None)
    }

    /// Like [`Self::time_to_live`], as of a later reading of the clock if there is one.
    pub(super) fn time_to_live_at(
        &self,
        entry: Entry<'_>,
        clock_millis: Option<u64>,
    ) -> Option<u64> {
        let clock = clock_millis.max(Some(self.counters.as_ref()?.clock_millis))?;
        Some(match Metadata::decode(entry.metadata).expiry? {
            Expiry::Unstarted { millis, .. } => millis,
            Expiry::At(deadline) => deadline.saturating_sub(clock).saturating_sub(1),
        })
    }

    pub(super) fn put(&mut self, key: &[u8], value: &[u8], lifetime: Lifetime) {
        self.note_change(key);
        let (revision, mut buffer) = (self.next_revision(), Default::default());
        let (mut old, mut expiry) = (None, None);
        self.entries.put_with(key, value, |entry| {
            old = entry.map(Footprint::of);
            expiry = new_expiry(old, lifetime, revision);
            Metadata { revision, expiry }.encode(&mut buffer)
        });
        let value_bytes = value.len();
        self.account(
            key,
            old,
            Some(Footprint {
                value_bytes,
                expiry,
            }),
        );
    }

    /// Appends to the value of `key`. With an empty suffix, this changes only the lifetime.
    pub(super) fn append(&mut self, key: &[u8], suffix: &[u8], lifetime: Lifetime) {
        self.note_change(key);
        let (revision, old) = (
            self.next_revision(),
            self.entries.entry(key).map(Footprint::of),
        );
        let value_bytes = old.map_or(0, |old| old.value_bytes) + suffix.len();
        let expiry = new_expiry(old, lifetime, revision);
        self.account(
            key,
            old,
            Some(Footprint {
                value_bytes,
                expiry,
            }),
        );
        let metadata = Metadata { revision, expiry };
        (self.entries).append_with_metadata(key, suffix, metadata.encode(&mut Default::default()));
    }

    /// Removes `key`, and returns whether it was present.
    pub(super) fn remove(&mut self, key: &[u8]) -> bool {
        let Some(old) = self.entries.entry(key).map(Footprint::of) else {
            return false;
        };
        self.note_change(key);
        self.account(key, Some(old), None);
        if let Some(counters) = &mut self.counters {
            counters.revision += 1;
            counters.removals[group_of(key)] = counters.revision;
        }
        self.entries.delete(key)
    }

    /// Moves the value of `key` with its expiry, so that it expires neither sooner nor later.
    pub(super) fn rename(&mut self, key: &[u8], new_key: &[u8]) {
        let Some(entry) = self.entries.entry(key).filter(|_| key != new_key) else {
            return;
        };
        let (value, expiry) = (entry.value.to_vec(), Footprint::of(entry).expiry);
        self.remove(key);
        self.note_change(new_key);
        let revision = self.next_revision();
        self.replace(new_key, Some((&value, Metadata { revision, expiry })));
    }

    /// Removes all keys.
    pub(super) fn clear(&mut self) {
        if self.entries.count_keys() == 0 {
            return;
        }
        self.note_all();
        let revision = self.next_revision();
        let (mut counters, journal) = (self.counters.take(), self.journal.take());
        if let Some(counters) = &mut counters {
            for (position, _) in self.entries.entries_from(0) {
                counters.removals[position as usize % REMOVAL_GROUPS] = revision;
            }
        }
        *self = Self {
            counters,
            journal,
            ..Self::default()
        };
    }

    /// Sets or removes an entry, without a revision.
    fn replace(&mut self, key: &[u8], new: Option<(&[u8], Metadata)>) {
        let footprint = new.map(|(value, it)| Footprint {
            value_bytes: value.len(),
            expiry: it.expiry,
        });
        self.account(key, self.entries.entry(key).map(Footprint::of), footprint);
        match new {
            Some((value, metadata)) => {
                self.entries
                    .put_with_metadata(key, value, metadata.encode(&mut Default::default()))
            }
            None => _ = self.entries.delete(key),
        }
    }

    /// Accounts for an entry that a snapshot has put into `entries`.
    pub(super) fn account_loaded(&mut self, entry: Entry<'_>) {
        self.account(entry.key, None, Some(Footprint::of(entry)));
    }

    pub(super) fn clock(&self) -> Option<ClockState> {
        let counters = self.counters.as_ref()?;
        Some(ClockState {
            ticks: counters.ticks,
            millis: counters.clock_millis,
            revision: counters.revision,
            has_unstarted: self.has_unstarted(),
            next_deadline: first(&self.deadlines).map(|(deadline, _)| *deadline),
        })
    }

    /// Applies a tick. Returns whether it left work undone, or `None` if it is void.
    pub(super) fn tick(&mut self, tick: Tick) -> Option<bool> {
        let counters = self.counters.as_mut().filter(|it| it.ticks == tick.after)?;
        counters.ticks += 1;
        counters.clock_millis = counters.clock_millis.max(tick.millis);
        let now = counters.clock_millis;
        let (started, has_more_to_start) = self.batch(&self.unstarted, tick.revision);
        for key in started {
            self.start_time_to_live(&key, now);
        }
        let (expired, has_more_to_remove) = self.batch(&self.deadlines, now);
        for key in expired {
            self.remove(&key);
        }
        Some(has_more_to_start || has_more_to_remove)
    }

    /// Returns one tick's share of the keys whose number is at most `last`, and whether there are more.
    fn batch(&self, index: &ExpiryIndex, last: u64) -> (Vec<Arc<[u8]>>, bool) {
        let (mut keys, mut bytes) = (Vec::new(), 0);
        for (_, key) in index.into_iter().take_while(|(number, _)| *number <= last) {
            if bytes >= TICK_BYTES {
                return (keys, true);
            }
            let size = key.len() + self.entries.get(key).map_or(0, <[u8]>::len);
            bytes += size.max(TICK_BYTES_PER_KEY);
            keys.push(key.clone());
        }
        (keys, false)
    }

    /// Gives a key its deadline. This is no change that a `WATCH` sees.
    fn start_time_to_live(&mut self, key: &[u8], now: u64) {
        self.note_change(key);
        let Some(entry) = self.entries.entry(key) else {
            return;
        };
        let (old, mut metadata) = (Footprint::of(entry), Metadata::decode(entry.metadata));
        if let Some(Expiry::Unstarted { millis, .. }) = old.expiry {
            // The clock is rounded down, so it may advance by 1 ms in less than that.
            metadata.expiry = Some(Expiry::At(now.saturating_add(millis).saturating_add(1)));
            let expiry = metadata.expiry;
            self.account(key, Some(old), Some(Footprint { expiry, ..old }));
            (self.entries).append_with_metadata(key, &[], metadata.encode(&mut Default::default()));
        }
    }

    /// Takes the revision for a write. It is 0 until cluster version 3.
    fn next_revision(&mut self) -> u64 {
        self.counters.iter_mut().for_each(|it| it.revision += 1);
        self.revision()
    }

    /// Updates the size and the indexes for a change of `key` from `old` to `new`.
    fn account(&mut self, key: &[u8], old: Option<Footprint>, new: Option<Footprint>) {
        let size = |it: Option<Footprint>| it.map_or(0, |it| it.size_bytes(key));
        self.size_bytes = self.size_bytes + size(new) - size(old);
        let (old, new) = (old.and_then(|it| it.expiry), new.and_then(|it| it.expiry));
        if old == new {
            return;
        }
        let size = |it: Option<Expiry>| it.map_or(0, |_| key.len() as u64 + EXPIRY_OVERHEAD_BYTES);
        self.expiry_bytes = self.expiry_bytes + size(new) - size(old);
        let key = Arc::<[u8]>::from(key);
        if let Some((index, number)) = old.map(|expiry| self.index_of(expiry)) {
            index.remove_cow(&(number, key.clone()));
        }
        if let Some((index, number)) = new.map(|expiry| self.index_of(expiry)) {
            index.insert_cow((number, key));
        }
    }

    const fn index_of(&mut self, expiry: Expiry) -> (&mut ExpiryIndex, u64) {
        match expiry {
            Expiry::Unstarted { revision, .. } => (&mut self.unstarted, revision),
            Expiry::At(deadline) => (&mut self.deadlines, deadline),
        }
    }
}

/// Returns the expiry of a key after a write at `revision`.
fn new_expiry(old: Option<Footprint>, lifetime: Lifetime, revision: u64) -> Option<Expiry> {
    match lifetime {
        Lifetime::Unlimited => None,
        Lifetime::Unchanged => old?.expiry,
        Lifetime::Millis(millis) => Some(Expiry::Unstarted { revision, millis }),
    }
}

fn first(index: &ExpiryIndex) -> Option<&(u64, Arc<[u8]>)> {
    index.into_iter().next()
}

fn group_of(key: &[u8]) -> usize {
    KeyValue::position_of(key) as usize % REMOVAL_GROUPS
}
