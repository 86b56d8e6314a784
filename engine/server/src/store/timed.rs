//! A [`Store`] together with its node's [`Timekeeper`].
//!
//! The store's clock stands still between ticks, and there are none without a quorum or on a full disk.
//! Reads and scripts run only on the leader, so they add the time since the last tick. Any other write cannot, so its sender
//! first [commits a tick](crate::refresh_clock) that it gets from the leader with [`TICK_REQUEST`].
//!
//! Each tick carries the reading of its node's clock. A node that restarts finds its own ticks in the log, and so
//! counts its downtime, unless the machine has restarted too.

use std::hash::{BuildHasher, DefaultHasher, Hash, Hasher, RandomState};
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_engine::ids::CommandPosition;
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::state_machine::StateMachine;
use synod_host::Call;

use super::operation::commands_of;
use super::{Command, Operation, Response, Store, Tick, Timekeeper, preparation};

/// A read whose `Value` is an operation that ends with a tick for the present time. It returns `Nil` if
/// no key has a time to live. For a plain [`Store`], and so for release 0.1.2, it is malformed.
pub(crate) const TICK_REQUEST: &[u8] = b"\xfftick";
/// The start of a read that is followed by a limit on its result (u32), and by an operation.
const LIMITED_READ: u8 = 0xfe;
/// The result of such a read if its responses would be longer.
pub(crate) const REPLY_TOO_LONG: &[u8] = &[LIMITED_READ];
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
    /// Identifies the node and the origin of `now`. Each tick of this timekeeper follows a read of a key that
    /// consists of this and the reading, whichever node sends the tick.
    id: [u8; 8],
    /// The first reading of this process.
    started: Duration,
    /// Whether the last own tick is from an earlier process.
    has_downtime: AtomicBool,
}

/// Returns a read of `operation` that returns [`REPLY_TOO_LONG`] in place of more than `limit` bytes of values.
pub(crate) fn limited_read(operation: &[u8], limit: u32) -> Call {
    Call::Read(
        [&[LIMITED_READ], &limit.to_le_bytes()[..], operation]
            .concat()
            .into(),
    )
}

impl Default for TimedStore {
    fn default() -> Self {
        Self::new(RandomState::new().hash_one(()), raw_clock)
    }
}

impl TimedStore {
    /// Creates the store of the node with this lasting `identity`.
    pub(crate) fn of_node(identity: impl Hash) -> Self {
        // Without a time namespace, all processes of one boot of Linux share the clock.
        let Ok(boot) = std::fs::read("/proc/sys/kernel/random/boot_id") else {
            return Self::default();
        };
        let mut hasher = DefaultHasher::new();
        (
            identity,
            boot,
            std::fs::read("/proc/self/timens_offsets").ok(),
        )
            .hash(&mut hasher);
        Self::new(hasher.finish(), raw_clock)
    }

    pub(super) fn new(id: u64, now: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        Self {
            store: Store::default(),
            clock: Arc::new(NodeClock {
                started: now(),
                now: Box::new(now),
                timekeeper: Mutex::new(Timekeeper::new(MAX_DRIFT_PPM)),
                id: id.to_le_bytes(),
                has_downtime: AtomicBool::new(false),
            }),
        }
    }

    /// Whether the next tick of this node would count the time for which it was down.
    pub(crate) fn has_downtime(&self) -> bool {
        self.clock.has_downtime.load(Relaxed)
    }

    /// [Polls](Timekeeper::poll) the timekeeper. Returns an operation that ends with the tick that is due.
    pub(crate) fn poll(&self) -> Option<Operation> {
        let (state, now) = (self.store.clock()?, (self.clock.now)());
        let tick = self.timekeeper().poll(state, now);
        tick.map(|tick| self.signed((tick, now)))
    }

    /// Returns a tick for the present time and that time, if any key has a time to live.
    fn measure(&self) -> Option<(Tick, Duration)> {
        if self.store.count_expiring_keys() == 0 {
            return None;
        }
        let (state, now) = (self.store.clock()?, (self.clock.now)());
        Some((self.timekeeper().measure(state, now)?, now))
    }

    fn signed(&self, (tick, now): (Tick, Duration)) -> Operation {
        let key = [self.clock.id, (now.as_nanos() as u64).to_le_bytes()].concat();
        let mut operation = Operation::of(&Command::Exists { keys: vec![&key] });
        operation.push(&Command::Tick(tick));
        operation
    }

    /// Returns the reading in an operation that this node has [signed](Self::signed).
    fn own_reading(&self, operation: &[u8]) -> Option<Duration> {
        let Command::Exists { keys } = commands_of(operation).next()? else {
            return None;
        };
        let nanos = keys
            .first()?
            .strip_prefix(&self.clock.id)?
            .try_into()
            .ok()?;
        Some(Duration::from_nanos(u64::from_le_bytes(nanos)))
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
        let (before, may_start) = (
            self.store.keyspace.ticks(),
            self.store.keyspace.has_unstarted(),
        );
        self.store.apply(place, operation, result);
        let has_ticked = self.store.keyspace.ticks() > before;
        let Some(state) = has_ticked.then(|| self.store.clock()).flatten() else {
            return;
        };
        match self.own_reading(operation) {
            Some(local) => {
                self.timekeeper().on_own_tick(state, local);
                (self.clock.has_downtime).store(local < self.clock.started, Relaxed);
            }
            None if may_start => self.clock.has_downtime.store(false, Relaxed),
            None => self.timekeeper().on_applied_after(before),
        }
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        if operation != TICK_REQUEST {
            let limited = operation.strip_prefix(&[LIMITED_READ]);
            let read = match limited.and_then(<[u8]>::split_first_chunk) {
                Some((limit, operation)) => (operation, Some(u32::from_le_bytes(*limit) as usize)),
                None => (operation, None),
            };
            let start = result.len();
            if !(self.store).read_at(|| self.measure().map(|it| it.0.millis), read, result) {
                result.truncate(start);
                result.extend(REPLY_TOO_LONG);
            }
            return;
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
        let clock_millis = self.measure().map(|it| it.0.millis);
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
