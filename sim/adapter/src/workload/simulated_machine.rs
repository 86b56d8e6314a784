//! The user's state machine inside a simulated replica.
//!
//! A run must be copyable, while a user's machine may be neither `Clone` nor `Send`, or may have a
//! wrong `clone`. A [`SimulatedMachine`] is therefore plain data: its last snapshot and the writes
//! since. The live machine is a cache in the thread, which a copy rebuilds at its first use.
//!
//! The simulator names the workload before each step and collects the [`MachineEvent`]s after it, so an
//! engine passes neither around.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use synod_linearizability::history::operation::Text;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::operation::RESERVED;
use super::{DynWorkload, Machine, MachineVersions, Payloads, Raise, Release, Write};
use crate::kit::frame::{Packed, pack, unpack};
use crate::process::MISUSE_PREFIX;

/// The key under which a key-value store can carry a [`SimulatedMachine::snapshot`] in its own.
pub const SNAPSHOT_KEY: &[u8] = &[RESERVED];

/// The longest state that a snapshot holds itself. See [`Payloads`].
const INLINE_STATE_BYTES_MAX: usize = 16 << 10;

/// The last cache key that was given out.
static LAST_CACHE_KEY: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static WORKLOAD: Cell<Option<&'static dyn DynWorkload>> = const { Cell::new(None) };
    static PAYLOADS: RefCell<Option<Payloads>> = const { RefCell::new(None) };
    static EVENTS: RefCell<Vec<MachineEvent>> = const { RefCell::new(Vec::new()) };
    static LIVE: RefCell<BTreeMap<u64, Machine>> = const { RefCell::new(BTreeMap::new()) };
}

/// Names the workload of the step that begins on this thread.
#[doc(hidden)]
pub fn begin_step(workload: &'static dyn DynWorkload) {
    WORKLOAD.set(Some(workload));
    EVENTS.with_borrow_mut(Vec::clear);
}

impl Payloads {
    /// Makes this the store of the step that begins on this thread.
    pub fn enter(&self) {
        PAYLOADS.set(Some(self.clone()));
    }
}

/// Returns the events of the step that has ended on this thread.
#[doc(hidden)]
#[must_use]
pub fn end_step() -> Vec<MachineEvent> {
    WORKLOAD.set(None);
    PAYLOADS.set(None);
    EVENTS.take()
}

/// Adds a [`MachineEvent::Reported`] to the current step.
#[doc(hidden)]
pub fn report_write(id: u32, result: Text) {
    report(MachineEvent::Reported { id, result });
}

/// The loading of a snapshot. Each state is named by its number of writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Restore {
    /// The state in the snapshot.
    pub at: usize,
    /// The state of the machine that loaded it.
    pub into: usize,
}

/// What the machine of a replica has done.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MachineEvent {
    /// The machine has applied a write.
    Applied {
        /// The number of writes before this one.
        count: usize,
        /// The write.
        write: Arc<Write>,
        /// Its result.
        result: Text,
        /// The machine's digest afterwards.
        digest: u64,
        /// The last snapshot that the machine has loaded.
        restore: Option<Restore>,
    },
    /// The machine has answered a read.
    #[non_exhaustive]
    Read {
        /// The number of writes in its state.
        count: usize,
        /// [`SimulatedMachine::digest`].
        history: u64,
        /// The read.
        operation: Text,
        /// Its result.
        result: Text,
        /// The machine's build.
        release: Release,
    },
    /// A machine outside this process says that it has applied a write.
    Reported {
        /// [`Write::id`].
        id: u32,
        /// The write's result.
        result: Text,
    },
    /// The machine has panicked in a write.
    Panicked {
        /// The number of writes before this one.
        count: usize,
        /// The write.
        write: Arc<Write>,
    },
    /// The machine has loaded an intact snapshot.
    Restored {
        /// The two states.
        restore: Restore,
        /// [`Machine::observed_state`] afterwards, or `None` if the machine rejected the snapshot.
        state: Option<u64>,
    },
}

/// A state that a snapshot names by its key.
#[derive(Clone, Debug)]
pub(super) enum SavedState {
    /// Bytes that may differ between two runs of a seed, and so must stay out of the run.
    Bytes(Text),
    /// A large state, which is saved and loaded only if a replica uses the snapshot.
    Deferred(SimulatedMachine),
}

/// The state machine of the run's workload, as a part of a replica's state. The default is empty.
///
/// An engine that [runs workloads](crate::Subject::runs_workloads) passes it every
/// [`OpaqueCall`](super::OpaqueCall), from within [`Process::step`](crate::Process::step).
#[derive(Debug, Default)]
pub struct SimulatedMachine {
    /// The user's bytes in the last snapshot that was loaded.
    origin: Option<(Restore, Text)>,
    since: Vec<Arc<Write>>,
    /// The last load of a [`SavedState::Deferred`], if that came after `origin`.
    reload: Option<Restore>,
    /// Whether a snapshot has exceeded [`INLINE_STATE_BYTES_MAX`].
    is_large: AtomicBool,
    release: Release,
    /// A hash of all writes, or 0 if there are none.
    history: u64,
    version: Option<u16>,
    /// The key of the live machine in `LIVE`, or 0 before the first use.
    cache_key: AtomicU64,
}

impl SimulatedMachine {
    /// Returns an empty machine of this build.
    #[doc(hidden)]
    #[must_use]
    pub fn of_release(release: Release) -> Self {
        let mut machine = Self::default();
        machine.release = release;
        machine
    }

    /// Returns the machine's build.
    #[doc(hidden)]
    #[must_use]
    pub const fn release(&self) -> Release {
        self.release
    }

    /// Applies the raises that `select` returns. Does nothing in a run without a workload.
    #[doc(hidden)]
    pub fn apply_raises(&mut self, select: impl FnOnce(MachineVersions) -> Vec<Raise>) {
        for raise in WORKLOAD
            .get()
            .map(MachineVersions::of)
            .map(select)
            .unwrap_or_default()
        {
            self.apply_entry(Write::of_raise(raise));
        }
    }

    /// Applies the write `id` at a log position, and returns its result.
    pub fn apply(&mut self, id: u32, position: (u64, u16), operation: &[u8]) -> Text {
        shorten(self.apply_entry(Write {
            version: self.version,
            bytes: Payloads::expand(operation),
            ..Write::new(id, position, &[])
        }))
    }

    fn apply_entry(&mut self, write: Write) -> Text {
        let write = Arc::new(write);
        let apply = |machine: &mut Machine| (Text::from(machine.apply(&write)), machine.digest());
        let applied = catch_unwind(AssertUnwindSafe(|| self.with_live(apply)));
        let (result, digest) = applied.unwrap_or_else(|panic| {
            let (count, write) = (self.count(), write.clone());
            report(MachineEvent::Panicked { count, write });
            resume_unwind(panic)
        });
        report(MachineEvent::Applied {
            count: self.count(),
            write: write.clone(),
            result: result.clone(),
            digest,
            restore: self.last_restore(),
        });
        self.history = write.extend_history(self.history);
        self.since.push(write);
        result
    }

    /// Returns the result of a read.
    #[must_use]
    pub fn read(&self, operation: &[u8]) -> Text {
        let operation = Payloads::expand(operation);
        let result = Text::from(self.with_live(|machine| machine.read(&operation)));
        report(MachineEvent::Read {
            count: self.count(),
            history: self.history,
            operation,
            result: result.clone(),
            release: self.release,
        });
        shorten(result)
    }

    fn last_restore(&self) -> Option<Restore> {
        self.reload
            .or(self.origin.as_ref().map(|(restore, _)| *restore))
    }

    /// Notes a raise of the cluster version, which the user's machine learns before its next write.
    /// A [`snapshot`](Self::snapshot) does not hold it, so the engine repeats the call after a load.
    pub const fn raise_version(&mut self, version: u16) {
        self.version = Some(version);
    }

    /// Returns whether a write cannot grow the state.
    #[must_use]
    pub fn frees_space(&self, operation: &[u8]) -> bool {
        self.with_live(|machine| machine.frees_space(&Payloads::expand(operation)))
    }

    /// Returns the number of writes in the state.
    #[must_use]
    pub fn count(&self) -> usize {
        self.origin.as_ref().map_or(0, |(restore, _)| restore.at) + self.since.len()
    }

    /// Returns a digest of the sequence of writes, which is 0 if there are none.
    ///
    /// It does not depend on the user's code, so the checks of the engine that compare digests cannot
    /// blame the engine for a bug of the machine.
    #[inline]
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.history
    }

    /// Returns a snapshot of the state, or `None` if no write was applied.
    #[inline]
    #[must_use]
    pub fn snapshot(&self) -> Option<Vec<u8>> {
        (self.count() > 0).then(|| {
            let (key, state) = self.save();
            let (count, mut bytes) = (self.count() as u64, Vec::new());
            let checksum = checksum(count, self.history ^ key, &state);
            pack(&[count, self.history, key, checksum], &[], &mut bytes);
            bytes.extend(state);
            bytes
        })
    }

    /// Returns 0 and the user's bytes, or else the key of a [`SavedState`] and no bytes.
    fn save(&self) -> (u64, Vec<u8>) {
        let Some(payloads) = PAYLOADS.with_borrow(Clone::clone) else {
            return (0, self.with_live(|it| it.snapshot()));
        };
        let saved = (!self.is_large.load(Ordering::Relaxed))
            .then(|| self.with_live(|it| (it.snapshot(), it.has_canonical_snapshots())));
        let saved = saved.filter(|(state, _)| state.len() <= INLINE_STATE_BYTES_MAX);
        self.is_large.store(saved.is_none(), Ordering::Relaxed);
        let restored_at = self.last_restore().map_or(0, |it| it.at as u64);
        let source =
            [self.release as u64, restored_at, saved.is_none().into()].map(u64::to_le_bytes);
        let key = xxh3_64_with_seed(source.as_flattened(), self.history) | 1;
        match saved {
            Some((state, true)) => return (0, state),
            Some((state, false)) => payloads.keep_state(key, SavedState::Bytes(state.into())),
            None => payloads.keep_state(key, SavedState::Deferred(self.clone())),
        }
        (key, Vec::new())
    }

    /// Returns the machine that replaces this one when it loads a [`snapshot`](Self::snapshot), or
    /// `None` if that is corrupt or the user's machine rejects it.
    #[must_use]
    pub fn load(&self, snapshot: &[u8]) -> Option<Self> {
        let Packed {
            words: [count, history, key, expected],
            rest: state,
            ..
        } = unpack::<4, 0>(snapshot)?;
        if checksum(count, history ^ key, state) != expected {
            return None;
        }
        let (at, into) = (usize::try_from(count).ok()?, self.count());
        let restore = Restore { at, into };
        let state = match key {
            0 => state.into(),
            _ => match PAYLOADS.with_borrow(|it| it.as_ref()?.state(key))? {
                SavedState::Bytes(state) => state,
                SavedState::Deferred(mut machine) => {
                    (machine.reload, machine.release) = (Some(restore), self.release);
                    return Some(machine);
                }
            },
        };
        let live = self.with_live(|machine| machine.load(&state));
        report(MachineEvent::Restored {
            restore,
            state: live.as_ref().map(Machine::observed_state),
        });
        let mut loaded = Self::of_release(self.release);
        (loaded.origin, loaded.history) = (Some((restore, state)), history);
        loaded.cache(live?);
        Some(loaded)
    }

    fn with_live<T>(&self, call: impl FnOnce(&mut Machine) -> T) -> T {
        let mut machine = self.take_live().unwrap_or_else(|| self.rebuild());
        let result = call(&mut machine);
        self.cache(machine);
        result
    }

    fn take_live(&self) -> Option<Machine> {
        let key = self.cache_key.load(Ordering::Relaxed);
        if key == 0 {
            return None;
        }
        LIVE.try_with(|live| live.borrow_mut().remove(&key)).ok()?
    }

    /// Uses a new key each time, so that a machine that is left behind in another thread is never used.
    fn cache(&self, machine: Machine) {
        let key = LAST_CACHE_KEY.fetch_add(1, Ordering::Relaxed) + 1;
        self.cache_key.store(key, Ordering::Relaxed);
        LIVE.with_borrow_mut(|live| live.insert(key, machine));
    }

    fn rebuild(&self) -> Machine {
        let Some(workload) = WORKLOAD.get() else {
            panic!("{MISUSE_PREFIX}a workload's state machine was used outside `Process::step`");
        };
        let empty = || {
            let previous = (self.release == Release::Previous).then(|| Machine::previous(workload));
            previous.flatten().unwrap_or_else(|| Machine::new(workload))
        };
        let mut machine = empty();
        if let Some((_, state)) = &self.origin {
            machine = machine.load_intact(state);
        }
        let later = self.reload.map_or(0, |it| self.count() - it.at);
        let (before, after) = self.since.split_at(self.since.len() - later);
        before.iter().for_each(|it| drop(machine.apply(it)));
        if self.reload.is_some() {
            machine = empty().load_intact(&machine.snapshot());
        }
        after.iter().for_each(|it| drop(machine.apply(it)));
        machine
    }
}

impl Clone for SimulatedMachine {
    fn clone(&self) -> Self {
        Self {
            origin: self.origin.clone(),
            since: self.since.clone(),
            reload: self.reload,
            is_large: self.is_large.load(Ordering::Relaxed).into(),
            release: self.release,
            history: self.history,
            version: self.version,
            cache_key: AtomicU64::new(0),
        }
    }
}

impl PartialEq for SimulatedMachine {
    fn eq(&self, other: &Self) -> bool {
        self.history == other.history
    }
}

impl Eq for SimulatedMachine {}

impl Drop for SimulatedMachine {
    #[inline]
    fn drop(&mut self) {
        if *self.cache_key.get_mut() != 0 {
            self.take_live();
        }
    }
}

fn checksum(count: u64, history: u64, state: &[u8]) -> u64 {
    xxh3_64_with_seed(&count.to_le_bytes(), xxh3_64(state) ^ history)
}

fn shorten(result: Text) -> Text {
    PAYLOADS.with_borrow(|payloads| match payloads {
        Some(payloads) => payloads.shorten(result),
        None => result,
    })
}

fn report(event: MachineEvent) {
    EVENTS.with_borrow_mut(|events| events.push(event));
}
