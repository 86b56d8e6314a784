//! Turns a panic in the engine into a reported violation.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs `act` and converts a panic into an error.
///
/// # Errors
/// The error of `act`, or the panic message. A failed engine assertion keeps its `contract NAME: `
/// prefix, and any other panic gets the prefix `panic: `.
pub(crate) fn catch_violation<T>(act: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| Err(panic_message(panic)))
}

fn panic_message(panic: Box<dyn Any + Send>) -> String {
    let text = match panic.downcast::<String>() {
        Ok(text) => *text,
        Err(panic) => panic
            .downcast_ref::<&str>()
            .map_or_else(String::new, |text| (*text).to_owned()),
    };
    if text.starts_with("contract ") {
        text
    } else {
        format!("panic: {text}")
    }
}
