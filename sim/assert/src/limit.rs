//! Numbers that are constant in production, and that a simulation draws for each run.

/// Returns `default` in production. Some simulated runs get a value from `range` in its place.
///
/// ```
/// let piece_bytes: usize = synod_assert::knob!("piece-bytes", 128 << 10, 1..=512);
/// assert_eq!(piece_bytes, 128 << 10);
/// ```
///
/// The name consists of `a-z`, `0-9`, `-` and `_`, and is neither `chance` nor `replica-chance`. The range is a constant
/// `RangeInclusive<u64>`, and every value in it must be a correct setting. Knobs with the same name share one value, so they need the same range.
///
/// The value is the same at all replicas for the whole run. With `per_replica` as a fourth argument, it
/// may differ between replicas and between boots. Read such a knob only while a replica is created or takes a step.
///
/// ```compile_fail
/// let piece_bytes: usize = synod_assert::knob!("piece bytes", 128 << 10, 1..=512);
/// ```
#[macro_export]
macro_rules! knob {
    ($($arguments:tt)+) => {
        $crate::limit!($($arguments)+).apply()
    };
}

/// Declares a [`Limit`]: a [`knob!`] that also tells a sweep whether a run has reached it.
///
/// ```
/// use synod_assert::{Limit, limit};
///
/// const MAX_QUEUED: Limit<usize> = limit!("queued-commands", 1024, 1..=8);
///
/// assert!(!MAX_QUEUED.is_reached_by(8));
/// assert_eq!(MAX_QUEUED.cap(2000), 1024);
/// ```
#[macro_export]
macro_rules! limit {
    ($name:literal, $default:expr, $range:expr $(,)?) => {
        $crate::limit!(@declare $name, $default, $range, false)
    };
    ($name:literal, $default:expr, $range:expr, per_replica $(,)?) => {
        $crate::limit!(@declare $name, $default, $range, true)
    };
    (@declare $name:literal, $default:expr, $range:expr, $is_per_replica:literal) => {{
        const _: () = $crate::Limit::validate($name, &$range);
        $crate::Limit::new($default, $crate::declare_knob!($name, $range, $is_per_replica))
    }};
}

#[cfg(feature = "simulation")]
#[doc(hidden)]
#[macro_export]
macro_rules! declare_knob {
    ($name:literal, $range:expr, $is_per_replica:literal) => {{
        static SYNOD_KNOB: $crate::internal::Knob =
            $crate::internal::Knob::new($name, ::core::module_path!(), $range, $is_per_replica);
        $crate::internal::submit!($crate::internal::Registration(&SYNOD_KNOB));
        || &SYNOD_KNOB
    }};
}

#[cfg(not(feature = "simulation"))]
#[doc(hidden)]
#[macro_export]
macro_rules! declare_knob {
    ($($arguments:tt)+) => {
        ()
    };
}

/// A function, because a `const` cannot refer to a mutable `static`.
#[cfg(feature = "simulation")]
type Declaration = fn() -> &'static crate::internal::Knob;
#[cfg(not(feature = "simulation"))]
type Declaration = ();

/// A bound on a size or a count. [`limit!`] creates one.
#[derive(Clone, Copy, Debug)]
pub struct Limit<T> {
    default: T,
    #[cfg_attr(
        not(feature = "simulation"),
        expect(dead_code, reason = "production has only the default")
    )]
    declaration: Declaration,
}

impl<T: Copy + Ord + TryFrom<u64>> Limit<T> {
    #[doc(hidden)]
    pub const fn new(default: T, declaration: Declaration) -> Self {
        Self {
            default,
            declaration,
        }
    }

    /// Returns the value. The limit does not count as reached.
    ///
    /// # Panics
    /// Panics in a simulation if the drawn value does not fit in `T`.
    #[inline]
    pub fn get(self) -> T {
        self.read(|_| false)
    }

    /// Returns the value, and counts the limit as reached.
    #[inline]
    pub fn apply(self) -> T {
        self.read(|_| true)
    }

    /// Returns whether `amount` is at or above the limit, which then counts as reached.
    #[inline]
    pub fn is_reached_by(self, amount: T) -> bool {
        amount >= self.read(|limit| amount >= limit)
    }

    /// Returns whether `amount` is above the limit, which then counts as reached.
    #[inline]
    pub fn is_exceeded_by(self, amount: T) -> bool {
        amount > self.read(|limit| amount > limit)
    }

    /// Returns the lesser of `amount` and the limit. If that is the limit, it counts as reached.
    #[inline]
    pub fn cap(self, amount: T) -> T {
        amount.min(self.read(|limit| amount >= limit))
    }

    #[cfg(feature = "simulation")]
    #[inline]
    fn read(self, is_reached: impl FnOnce(T) -> bool) -> T {
        let knob = (self.declaration)();
        let Some(value) = knob.value() else {
            return self.default;
        };
        let Ok(value) = T::try_from(value) else {
            panic!(
                "the range of the knob `{}` does not fit in its type",
                knob.name
            );
        };
        if is_reached(value) {
            knob.mark_reached();
        }
        value
    }

    #[cfg(not(feature = "simulation"))]
    #[inline]
    fn read(self, _: impl FnOnce(T) -> bool) -> T {
        self.default
    }
}

impl Limit<u64> {
    /// Rejects, at compile time, a knob that a scenario file cannot hold.
    #[doc(hidden)]
    pub const fn validate(name: &str, range: &core::ops::RangeInclusive<u64>) {
        assert!(
            *range.start() <= *range.end(),
            "the range of a knob is empty"
        );
        assert!(
            *range.end() < 1 << 62,
            "the range of a knob must end below 2^62"
        );
        let mut rest = name.as_bytes();
        assert!(
            !matches!(rest, b"" | b"chance" | b"replica-chance"),
            "the name of a knob is empty or reserved"
        );
        while let [first, others @ ..] = rest {
            assert!(
                matches!(first, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_'),
                "the name of a knob consists of a-z, 0-9, - and _"
            );
            rest = others;
        }
    }
}
