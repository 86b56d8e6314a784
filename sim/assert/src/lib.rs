//! Assertions for code that runs in the Synod simulator, under the names that
//! [Antithesis](https://antithesis.com/docs/properties_assertions/assertions/) gives them.
//!
//! | macro | property |
//! |---|---|
//! | [`always!`] | The condition is true whenever it is evaluated. Otherwise the run fails. A sweep lists one that no run reached. |
//! | [`sometimes!`] | The condition is true at least once in a sweep. Otherwise the sweep lists it. |
//! | [`unreachable!`] | The line is never reached. Otherwise the run fails. |
//!
//! ```
//! fn advance(commit_index: &mut u64, to: u64) {
//!     synod_assert::always!(to >= *commit_index, "commit index grows", "{commit_index} to {to}");
//!     synod_assert::sometimes!(to > *commit_index + 1, "several entries commit at once");
//!     *commit_index = to;
//! }
//! # advance(&mut 0, 2);
//! ```
//!
//! No assertion panics. Without the feature `simulation`, which only the simulator enables, the
//! arguments are type-checked but not evaluated, and no code remains. A condition must therefore have
//! no side effects.
//!
//! [`knob!`] and [`limit!`] declare numbers that are constant in production, and that a simulation draws.

#[cfg(feature = "simulation")]
pub mod collector;
#[cfg(feature = "simulation")]
#[doc(hidden)]
pub mod internal;
mod limit;

pub use limit::Limit;

/// Asserts that `condition` is true whenever this line is reached.
///
/// The name is a string literal that identifies the property. Further arguments, as for [`format!`],
/// describe a violation.
#[macro_export]
macro_rules! always {
    ($condition:expr, $name:literal $(, $($details:tt)*)?) => {
        $crate::record!(Always, $condition, $crate::marked!("always", $name), $($($details)*)?)
    };
}

/// Asserts that `condition` is true at this line in at least one run.
///
/// A scenario can require that by `name`, or start a fault when the condition is true.
#[macro_export]
macro_rules! sometimes {
    ($condition:expr, $name:literal $(,)?) => {
        $crate::record!(Sometimes, $condition, $crate::marked!($name),)
    };
}

/// Asserts that this line is never reached. Unlike [`std::unreachable!`], it returns.
///
/// The arguments are those of [`always!`], without the condition.
#[macro_export]
macro_rules! unreachable {
    ($name:literal $(, $($details:tt)*)?) => {
        $crate::record!(Unreachable, false, $name, $($($details)*)?)
    };
}

/// Surrounds the name of an assertion with the bytes by which `collector` finds it in a program.
#[doc(hidden)]
#[macro_export]
macro_rules! marked {
    ($name:literal) => {
        $crate::marked!("sometimes", $name)
    };
    ($kind:literal, $name:literal) => {
        ::core::concat!("\u{1}synod-", $kind, "\u{2}", $name, "\u{3}")
    };
}

#[cfg(feature = "simulation")]
#[doc(hidden)]
#[macro_export]
macro_rules! record {
    ($kind:ident, $condition:expr, $name:expr,) => {
        $crate::record!($kind, $condition, $name, "")
    };
    ($kind:ident, $condition:expr, $name:expr, $($details:tt)+) => {
        $crate::collector::record($crate::collector::Kind::$kind, $name, $condition, || {
            ::std::format!($($details)+)
        })
    };
}

#[cfg(not(feature = "simulation"))]
#[doc(hidden)]
#[macro_export]
macro_rules! record {
    ($kind:ident, $condition:expr, $name:expr, $($($details:tt)+)?) => {
        if false {
            let _: bool = $condition;
            $(let _ = ::core::format_args!($($details)+);)?
        }
    };
}
