//! The store's clock, by which keys expire, and the [`Timekeeper`] that advances it.
//!
//! No replica reads its own clock when it applies a command. The store's clock counts milliseconds, and
//! moves only with a [`Tick`] in the log. Two rules keep a key from expiring early:
//!
//! - Between two ticks, the clock advances by at most the true time between their measurements. A
//!   timekeeper measures from a moment at which it has seen the earlier tick applied, and its tick is
//!   void if another one comes first. Time during a failover is therefore never counted twice.
//! - A time to live starts with the first tick that was measured after its command was applied. A tick
//!   that was delayed in the network therefore takes nothing from it.

use std::time::Duration;

/// The longest and the shortest time between ticks while a key has a time to live.
const TICK_INTERVAL_MILLIS: (u64, u64) = (50, 1000);
/// Within those bounds, the number of ticks in the shortest time to live.
const TICKS_PER_LIFETIME: u64 = 50;

/// The content of a [`Command::Tick`](super::Command::Tick). Only a [`Timekeeper`] creates one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tick {
    /// The number of ticks that must precede this one.
    pub(super) after: u64,
    /// The new reading of the store's clock.
    pub(super) millis: u64,
    /// The store's revision before the reading was measured.
    pub(super) revision: u64,
}

/// The facts that a [`Timekeeper`] needs, from [`Store::clock`](super::Store::clock).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClockState {
    pub(super) ticks: u64,
    pub(super) millis: u64,
    pub(super) revision: u64,
    /// Whether a time to live waits for its first tick.
    pub(super) has_unstarted: bool,
    /// The earliest reading at which a key expires.
    pub(super) next_deadline: Option<u64>,
}

impl ClockState {
    /// Whether `tick` would expire a key or start a time to live.
    pub(super) fn has_work(self, tick: Tick) -> bool {
        self.has_unstarted || self.next_deadline.is_some_and(|it| it <= tick.millis)
    }
}

/// Measures time with one node's monotonic clock, and creates the ticks that expire keys. It has no I/O.
///
/// Every node polls its timekeeper, so that a new leader can count the time since the last tick. Only the
/// leader needs to send the ticks, but any node may.
#[derive(Clone, Debug)]
pub struct Timekeeper {
    max_drift_ppm: u32,
    anchor: Option<Anchor>,
}

/// A reading of the store's clock, and a later reading of the node's.
#[derive(Clone, Copy, Debug)]
struct Anchor {
    /// The number of ticks up to which the anchor holds. No other node's tick since `millis` has started a time to live.
    ticks: u64,
    millis: u64,
    local: Duration,
}

impl Timekeeper {
    /// Creates a timekeeper whose node's clock runs fast by at most `max_drift_ppm` parts per million.
    #[must_use]
    pub const fn new(max_drift_ppm: u32) -> Self {
        Self {
            max_drift_ppm,
            anchor: None,
        }
    }

    /// Returns a tick if one is due. `state` must come from committed commands, and `now` must be read
    /// after it.
    pub fn poll(&mut self, state: ClockState, now: Duration) -> Option<Tick> {
        let tick = self.measure(state, now)?;
        let is_due = state.next_deadline.is_some_and(|deadline| {
            let (shortest, longest) = TICK_INTERVAL_MILLIS;
            let interval = deadline.saturating_sub(state.millis) / TICKS_PER_LIFETIME;
            let next_tick = state
                .millis
                .saturating_add(interval.clamp(shortest, longest));
            tick.millis >= deadline.min(next_tick)
        });
        (is_due || state.has_unstarted).then_some(tick)
    }

    /// Like [`poll`](Self::poll), whether or not a tick is due.
    pub(super) fn measure(&mut self, state: ClockState, now: Duration) -> Option<Tick> {
        let holds = |it: &Anchor| it.ticks == state.ticks && self.reading(it, now) >= state.millis;
        self.anchor = self.anchor.filter(holds);
        let anchor = *self.anchor.get_or_insert(Anchor {
            ticks: state.ticks,
            millis: state.millis,
            local: now,
        });
        Some(Tick {
            after: state.ticks,
            millis: self.reading(&anchor, now),
            revision: state.revision,
        })
    }

    /// Returns the most that the store's clock may show at the time `now` of the node's.
    fn reading(&self, anchor: &Anchor, now: Duration) -> u64 {
        let local_nanos = now.saturating_sub(anchor.local).as_nanos();
        let elapsed = local_nanos / (1_000_000 + u128::from(self.max_drift_ppm));
        (anchor.millis).saturating_add(elapsed.try_into().unwrap_or(0))
    }

    /// Notes that a tick which this node measured at `local`, perhaps in an earlier process, has led to `state`.
    pub(super) fn on_own_tick(&mut self, state: ClockState, local: Duration) {
        let (ticks, millis) = (state.ticks, state.millis);
        // The older anchor has lost no fractions of milliseconds.
        let is_same = |it: &Anchor| it.ticks + 1 == ticks && self.reading(it, local) == millis;
        let older = self.anchor.filter(is_same).map(|it| Anchor { ticks, ..it });
        self.anchor = older.or(Some(Anchor {
            ticks,
            millis,
            local,
        }));
    }

    /// Notes that the last tick from [`poll`](Self::poll) was applied. The time that its commit took
    /// then counts too. The store must not have been polled since.
    pub fn on_applied(&mut self, tick: Tick) {
        self.on_applied_after(tick.after);
    }

    /// Notes that the tick which followed the first `ticks` ticks was this timekeeper's, or has started no time to live.
    pub(super) fn on_applied_after(&mut self, ticks: u64) {
        if let Some(anchor) = self.anchor.as_mut().filter(|it| it.ticks == ticks) {
            anchor.ticks += 1;
        }
    }
}
