//! The knobs of this program, and their values in the current run. Only Synod's own crates use these
//! items, which can change in any release.

use std::cell::{Cell, RefCell};
use std::ops::RangeInclusive;
use std::rc::{Rc, Weak};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

pub use inventory::submit;

/// The declaration of a knob.
#[derive(Debug)]
pub struct Knob {
    pub name: &'static str,
    /// The path of the declaring module.
    pub module: &'static str,
    pub range: RangeInclusive<u64>,
    pub is_per_replica: bool,
    /// The position in [`knobs`], once that has been called.
    index: AtomicUsize,
}

/// An entry of the list that the linker collects.
pub struct Registration(pub &'static Knob);

inventory::collect!(Registration);

/// Returns all knobs that are linked into this program, sorted by name.
pub fn knobs() -> &'static [&'static Knob] {
    static KNOBS: LazyLock<Vec<&Knob>> = LazyLock::new(|| {
        let mut knobs = Vec::from_iter(inventory::iter::<Registration>().map(|it| it.0));
        knobs.sort_by_key(|knob| {
            (
                knob.name,
                knob.module,
                knob.range.clone().into_inner(),
                knob.is_per_replica,
            )
        });
        for (index, knob) in knobs.iter().enumerate() {
            knob.index.store(index, Ordering::Relaxed);
        }
        knobs
    });
    &KNOBS
}

/// The values of one knob in a run.
#[derive(Clone, Default, Debug)]
pub struct KnobSetting {
    /// The value at a replica that has none of its own.
    pub shared: Option<u64>,
    /// For each replica, the values that its boots take in turn.
    pub by_replica: Vec<Vec<u64>>,
}

/// The settings of a run, in the order of [`knobs`].
#[derive(Clone, Debug)]
pub struct KnobValues(Rc<Vec<KnobSetting>>);

thread_local! {
    /// Weak, so that code between two runs gets the defaults.
    static VALUES: RefCell<Weak<Vec<KnobSetting>>> = const { RefCell::new(Weak::new()) };
    /// Each knob that has a value sets the bit of its position, modulo 128. The others need no lookup.
    static DRAWN: Cell<u128> = const { Cell::new(0) };
    /// The replica that runs, and the number of its earlier boots.
    static REPLICA: Cell<Option<(usize, usize)>> = const { Cell::new(None) };
    static REACHED: RefCell<Vec<usize>> = const { RefCell::new(Vec::new()) };
}

/// Calls `work` with every knob at its default, for a result that outlives the current run.
pub fn with_defaults<T>(work: impl FnOnce() -> T) -> T {
    let (values, drawn) = (VALUES.take(), DRAWN.take());
    let result = work();
    VALUES.set(values);
    DRAWN.set(drawn);
    result
}

impl KnobValues {
    pub fn new(setting: impl FnMut(&'static Knob) -> KnobSetting) -> Self {
        Self(Rc::new(knobs().iter().copied().map(setting).collect()))
    }

    /// Makes these the values on this thread, until others replace them or the last clone is dropped.
    #[inline]
    pub fn activate(&self) {
        REPLICA.set(None);
        VALUES.with_borrow_mut(|active| {
            if active.as_ptr() != Rc::as_ptr(&self.0) {
                *active = Rc::downgrade(&self.0);
                let drawn = self
                    .0
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| it.shared.is_some() || !it.by_replica.is_empty());
                DRAWN.set(drawn.fold(0, |bits, (index, _)| bits | 1 << (index % 128)));
                REACHED.with_borrow_mut(Vec::clear);
            }
        });
    }

    /// Activates the values of the `boot`th start of `replica`, counted from 1.
    #[inline]
    pub fn enter(&self, replica: u8, boot: u32) {
        self.activate();
        REPLICA.set(Some((replica.into(), boot.saturating_sub(1) as usize)));
    }

    /// Reverses [`enter`](Self::enter), and passes on the position of each knob that was reached since.
    #[inline]
    pub fn leave(&self, mut on_reached: impl FnMut(usize)) {
        REPLICA.set(None);
        while let Some(index) = REACHED.with_borrow_mut(Vec::pop) {
            on_reached(index);
        }
    }
}

impl Knob {
    pub const fn new(
        name: &'static str,
        module: &'static str,
        range: RangeInclusive<u64>,
        is_per_replica: bool,
    ) -> Self {
        Self {
            name,
            module,
            range,
            is_per_replica,
            index: AtomicUsize::new(0),
        }
    }

    #[inline]
    pub(crate) fn value(&self) -> Option<u64> {
        let bit = self.index.load(Ordering::Relaxed) % 128;
        (DRAWN.get() >> bit & 1 == 1).then(|| self.look_up())?
    }

    fn look_up(&self) -> Option<u64> {
        let values = VALUES.try_with(|active| active.borrow().upgrade()).ok()??;
        let setting = &values[self.index.load(Ordering::Relaxed)];
        let own = REPLICA.get().and_then(|(replica, boots)| {
            let values = setting.by_replica.get(replica)?;
            Some(values[boots.checked_rem(values.len())?])
        });
        own.or(setting.shared)
    }

    pub(crate) fn mark_reached(&self) {
        let index = self.index.load(Ordering::Relaxed);
        REACHED.with_borrow_mut(|reached| {
            if REPLICA.get().is_some() && !reached.contains(&index) {
                reached.push(index);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Limit, limit};

    const WINDOW: Limit<u32> = limit!("window", 100, 1..=9, per_replica);

    #[test]
    fn values_follow_replicas_and_boots_and_end_with_their_run() {
        let values = KnobValues::new(|_| KnobSetting {
            shared: Some(5),
            by_replica: vec![vec![], vec![1, 2]],
        });
        assert_eq!(WINDOW.get(), 100);
        for (replica, boot, expected) in [(0, 1, 5), (1, 1, 1), (1, 2, 2), (1, 3, 1), (2, 1, 5)] {
            values.enter(replica, boot);
            assert_eq!(WINDOW.get(), expected);
        }
        drop(values);
        assert_eq!(WINDOW.get(), 100);
    }

    #[test]
    fn only_an_amount_at_the_limit_reaches_it() {
        let values = KnobValues::new(|_| KnobSetting {
            shared: Some(5),
            by_replica: vec![],
        });
        for (amount, expected) in [(4, vec![]), (5, vec!["window"])] {
            values.enter(0, 1);
            assert_eq!(WINDOW.cap(amount), amount);
            let mut reached = Vec::new();
            values.leave(|index| reached.push(knobs()[index].name));
            assert_eq!(reached, expected);
        }
    }
}
