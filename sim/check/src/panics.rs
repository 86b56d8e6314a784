//! Catches a panic with its source location, without printing to standard error.
//!
//! A panic outside [`catch_panic`] goes to the previously installed panic hook.

use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::Once;

use synod_adapter::internal::ExitReport;
use synod_reports::fingerprint::{CauseKind, FailureCause};

/// A panic that was caught.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CaughtPanic {
    /// The panic message.
    pub message: String,
    /// The source location, as `file:line` with forward slashes.
    pub place: Option<String>,
    /// The crash of a child process that the panic stands for.
    pub exit: Option<Box<ExitReport>>,
}

thread_local! {
    /// `Some` while this thread is inside `catch_panic`. The inner value is the location of the last
    /// panic.
    static CATCHING: RefCell<Option<Option<String>>> = const { RefCell::new(None) };
}

impl CaughtPanic {
    /// Returns the cause with this panic's site and `message`.
    pub(crate) fn cause(&self, message: &str) -> FailureCause {
        FailureCause {
            site: self.place.clone(),
            ..FailureCause::new(CauseKind::Panic, message)
        }
    }
}

impl std::fmt::Display for CaughtPanic {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.place {
            Some(place) => write!(f, "{} ({place})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Calls `run` and catches its panic. After a panic, state that `run` was changing may be
/// inconsistent.
///
/// # Errors
/// Returns the panic's message and location.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let catches = CATCHING.with_borrow_mut(|catching| {
                let place = catching.as_mut()?;
                *place = info
                    .location()
                    .map(|at| format!("{}:{}", at.file().replace('\\', "/"), at.line()));
                Some(())
            });
            if catches.is_none() {
                previous_hook(info);
            }
        }));
    });
    let outer = CATCHING.replace(Some(None));
    let result = catch_unwind(AssertUnwindSafe(run));
    let place = CATCHING.replace(outer).flatten();
    result.map_err(|panic| {
        let message = panic
            .downcast_ref::<&str>()
            .map(ToString::to_string)
            .or_else(|| panic.downcast_ref::<String>().cloned());
        let exit = panic.downcast::<ExitReport>().ok();
        let message = message.or_else(|| Some(exit.as_ref()?.reason.clone()));
        CaughtPanic {
            message: message.unwrap_or_else(|| "a panic without a message".to_owned()),
            place,
            exit,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_and_location_are_caught() {
        let result =
            catch_panic(|| assert_eq!(1, 1 + usize::from(std::hint::black_box(true)), "numbers"));
        let caught = result.expect_err("the assertion fails");
        assert!(
            caught.message.contains("numbers")
                && caught
                    .place
                    .is_some_and(|place| place.contains("panics.rs"))
        );
        assert!(catch_panic(|| 7).is_ok_and(|value| value == 7));
    }
}
