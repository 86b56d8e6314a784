//! Bands: intervals in which a subject, such as the voters or a replica's lease, has one value.
//!
//! A band is stored as a [`Span`] with a reserved name, because a new field in [`Page`] or a new
//! [`SpanKind`] would break existing code. `app/bands.js` reads the same format.

use crate::page::model::{EventPosition, Page, Span, SpanKind};

const PREFIX: &str = "band: ";

impl Page {
    /// Adds a band to the row `subject`, which must not contain a colon.
    pub fn add_band(&mut self, subject: &str, value: &str, from: EventPosition, to: EventPosition) {
        self.spans.push(Span {
            sort: SpanKind::Fault,
            name: format!("{PREFIX}{subject}: {value}"),
            from,
            to,
            lanes: Vec::new(),
        });
    }
}

impl Span {
    /// Returns the subject and the value, if the span is a band and not a fault.
    pub fn band(&self) -> Option<(&str, &str)> {
        self.name.strip_prefix(PREFIX)?.split_once(": ")
    }
}
