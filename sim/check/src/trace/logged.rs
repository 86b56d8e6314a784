//! What an engine logs (`tracing`) while it is stepped, for the story of the run. What it logs with the crate
//! `log` comes here too where `tracing-subscriber` has its feature `tracing-log`, which is off here: an
//! adapter turns it on.

use std::cell::RefCell;
use std::fmt::{Debug, Write};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// The `tracing` target of the harness's own diagnostics, in every crate. `SYNOD_LOG` filters name it.
pub const LOG_TARGET: &str = "synod_sim";

thread_local! {
    /// What was logged on this thread since it was asked for; none: nobody will ask.
    static LINES: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// From now on what is logged on this thread is kept, or is not.
pub fn keep(whether: bool) {
    LINES.set(whether.then(Vec::new));
}

/// What was logged since the last time.
#[inline]
#[must_use]
pub fn take() -> Vec<String> {
    LINES.with_borrow_mut(|lines| lines.as_mut().map(std::mem::take).unwrap_or_default())
}

/// Keeps it.
pub struct Logged;

impl Logged {
    /// All that is not the simulator's own, from `info` on.
    #[must_use]
    pub fn wants(metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::INFO && metadata.target() != LOG_TARGET
    }
}

impl<S: Subscriber> Layer<S> for Logged {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        LINES.with_borrow_mut(|lines| {
            if let Some(lines) = lines {
                let mut text = Text::default();
                event.record(&mut text);
                lines.push(format!("{}{}", text.message, text.fields));
            }
        });
    }
}

#[derive(Default)]
struct Text {
    message: String,
    fields: String,
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a string does not fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            // Where in its sources a line of the crate `log` is from.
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
    fn what_an_engine_logs_is_kept_while_it_is_wanted() {
        let subscriber =
            tracing_subscriber::registry().with(Logged.with_filter(filter_fn(Logged::wants)));
        tracing::subscriber::with_default(subscriber, || {
            let log = || {
                tracing::info!(target: "engine", term = 3, "{} leads", "r1");
                tracing::info!(target: "log", { log.target = "engine", log.line = 7 }, "as `log` has it");
                tracing::debug!(target: "engine", "details");
                tracing::warn!(target: LOG_TARGET, "for whoever types");
            };
            log();
            assert_eq!(take(), Vec::<String>::new());
            keep(true);
            log();
            assert_eq!(take(), ["r1 leads term=3", "as `log` has it"]);
            assert_eq!(take(), Vec::<String>::new());
            keep(false);
            log();
            assert_eq!(take(), Vec::<String>::new());
        });
    }
}
