//! Captures an engine's `tracing` output during a step, for the event log.
//!
//! To capture output of the `log` crate as well, an adapter must enable the `tracing-log` feature
//! of `tracing-subscriber`.

use std::cell::RefCell;
use std::fmt::{Debug, Write};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// The `tracing` target of the harness's own diagnostics, in every crate. `SYNOD_LOG` filters name
/// it.
pub const LOG_TARGET: &str = "synod_sim";

thread_local! {
    /// The lines logged on this thread since the last `take`, or `None` while capture is off.
    static LINES: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Turns capture on or off for this thread, and discards any captured lines.
pub fn set_capture(enabled: bool) {
    LINES.set(enabled.then(Vec::new));
}

/// Removes and returns the lines captured on this thread.
#[inline]
pub fn take_captured() -> Vec<String> {
    LINES.with_borrow_mut(|lines| lines.as_mut().map(std::mem::take).unwrap_or_default())
}

/// The `tracing` layer that captures an engine's output.
pub struct LogCapture;

impl LogCapture {
    /// Returns whether to capture an event: its level is `info` or more severe, and it does not
    /// come from the harness.
    pub fn wants(metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::INFO && metadata.target() != LOG_TARGET
    }
}

impl<S: Subscriber> Layer<S> for LogCapture {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        LINES.with_borrow_mut(|lines| {
            if let Some(lines) = lines {
                let mut text = LineVisitor::default();
                event.record(&mut text);
                lines.push(format!("{}{}", text.message, text.fields));
            }
        });
    }
}

#[derive(Default)]
struct LineVisitor {
    message: String,
    fields: String,
}

impl Visit for LineVisitor {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a string does not fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            // The `log` bridge adds fields with the source location.
            name if name.starts_with("log.") => Ok(()),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::filter::filter_fn;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[test]
    fn engine_output_is_captured_only_while_enabled() {
        let subscriber = tracing_subscriber::registry()
            .with(LogCapture.with_filter(filter_fn(LogCapture::wants)));
        tracing::subscriber::with_default(subscriber, || {
            let log = || {
                tracing::info!(target: "engine", term = 3, "{} leads", "r1");
                tracing::info!(target: "log", { log.target = "engine", log.line = 7 }, "bridged");
                tracing::debug!(target: "engine", "details");
                tracing::warn!(target: LOG_TARGET, "a harness diagnostic");
            };
            log();
            assert_eq!(take_captured(), Vec::<String>::new());
            set_capture(true);
            log();
            assert_eq!(take_captured(), ["r1 leads term=3", "bridged"]);
            assert_eq!(take_captured(), Vec::<String>::new());
            set_capture(false);
            log();
            assert_eq!(take_captured(), Vec::<String>::new());
        });
    }
}
