//! A [`Store`] together with its node's [`Timekeeper`].
//!
//! The store's clock stands still between ticks, and there are none without a quorum or on a full disk.
//! Reads and scripts run only on the leader, so they add the time since the last tick. Any other write cannot, so its sender
//! first [commits a tick](crate::refresh_clock) that it gets from the leader with [`TICK_REQUEST`].

use std::hash::{BuildHasher, RandomState};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_engine::ids::CommandPosition;
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::state_machine::StateMachine;

use super::{Command, Operation, Response, Store, Tick, Timekeeper, preparation};

/// A read whose `Value` is an operation that ends with a tick for the present time. It returns `Nil` if
/// no key has a time to live. For a plain [`Store`], and so for release 0.1.2, it is malformed.
pub(crate) const TICK_REQUEST: &[u8] = b"\xfftick";
/// The bound on the rate error of [`raw_clock`]. The Linux kernel assumes 500 ppm for an oscillator.
const MAX_DRIFT_PPM: u32 = 1000;

/// The state machine of a running node. Its state and the results of its writes are those of `store`.
#[derive(Clone)]
pub(crate) struct TimedStore {
    pub store: Store,
    clock: Arc<NodeClock>,
}

struct NodeClock {
    now: Box<dyn Fn() -> Duration + Send + Sync>,
    timekeeper: Mutex<Timekeeper>,
    /// A read of a random key, which precedes each tick of this timekeeper. It identifies those ticks in
    /// the log, whichever node has sent them.
    signature: Operation,
}

impl Default for TimedStore {
    fn default() -> Self {
        Self::new(raw_clock)
    }
}

impl TimedStore {
    pub(super) fn new(now: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        let key = RandomState::new().hash_one(()).to_le_bytes();
        Self {
            store: Store::default(),
            clock: Arc::new(NodeClock {
                now: Box::new(now),
                timekeeper: Mutex::new(Timekeeper::new(MAX_DRIFT_PPM)),
                signature: Operation::of(&Command::Exists { keys: vec![&key] }),
            }),
        }
    }

    /// [Polls](Timekeeper::poll) the timekeeper. Returns an operation that ends with the tick that is due.
    pub(crate) fn poll(&self) -> Option<Operation> {
        let tick = self
            .timekeeper()
            .poll(self.store.clock()?, (self.clock.now)());
        tick.map(|tick| self.signed(tick))
    }

    /// Returns a tick for the present time, if any key has a time to live.
    fn measure(&self) -> Option<Tick> {
        if self.store.count_expiring_keys() == 0 {
            return None;
        }
        self.timekeeper()
            .measure(self.store.clock()?, (self.clock.now)())
    }

    fn signed(&self, tick: Tick) -> Operation {
        let mut operation = self.clock.signature.clone();
        operation.push(&Command::Tick(tick));
        operation
    }

    fn timekeeper(&self) -> MutexGuard<'_, Timekeeper> {
        self.clock
            .timekeeper
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateMachine for TimedStore {
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        let before = self.store.keyspace.ticks();
        self.store.apply(place, operation, result);
        if self.store.keyspace.ticks() > before
            && operation.starts_with(self.clock.signature.as_bytes())
        {
            self.timekeeper().on_applied_after(before);
        }
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        if operation != TICK_REQUEST {
            let clock_millis = || self.measure().map(|tick| tick.millis);
            return self.store.read_at(clock_millis, operation, result);
        }
        match self.measure() {
            Some(tick) => Response::Value(self.signed(tick).as_bytes()).encode(result),
            None => Response::Nil.encode(result),
        }
    }

    fn digest(&self) -> u64 {
        self.store.digest()
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        self.store.save(piece, out)
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Store::load(bytes).map(|store| Self {
            store,
            ..Self::default()
        })
    }

    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        let (mut store, clock) = (partial.take().map(|it| it.store), self.clock.clone());
        let consumed = self.store.load_piece(&mut store, bytes, is_last);
        *partial = store.map(|store| Self { store, clock });
        consumed
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        self.store.raise_version(version);
    }

    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        self.store.machine_versions()
    }

    fn raise_machine_version(&mut self, version: MachineVersion) {
        self.store.raise_machine_version(version);
    }

    fn needs_preparation(&self, operation: &[u8]) -> bool {
        self.store.needs_preparation(operation)
    }

    fn prepare_batch(
        &mut self,
        operations: &[Arc<[u8]>],
        may_grow: bool,
    ) -> Vec<Option<Arc<[u8]>>> {
        let clock_millis = self.measure().map(|tick| tick.millis);
        preparation::prepare(&mut self.store, clock_millis, operations, may_grow)
    }

    fn frees_space(&self, operation: &[u8]) -> bool {
        self.store.frees_space(operation)
    }

    fn saved_bytes(&self) -> Option<u64> {
        self.store.saved_bytes()
    }

    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        self.store.max_growth(operation, earlier_bytes)
    }
}

/// Reads a clock that no time daemon steps or slews. It may stop during a suspension, which only delays
/// expiry.
#[cfg(target_os = "linux")]
fn raw_clock() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    Duration::try_from(clock_gettime(ClockId::MonotonicRaw)).unwrap_or_default()
}

/// On macOS, `Instant` is such a clock.
#[cfg(not(target_os = "linux"))]
fn raw_clock() -> Duration {
    use std::time::Instant;
    static START: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    START.elapsed()
}
