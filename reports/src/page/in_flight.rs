//! Marks for messages that were still in flight when a run ended, so they are not drawn as lost.
//!
//! A mark is a [`ReportEvent`] of the kind `in flight` at the message's send event. Renderers apply
//! it to the message and do not show it as an event.

use std::collections::BTreeSet;

use crate::page::model::{Page, ReportEvent};

/// The kind of a mark. `app/data.js` uses the same name.
const KIND: &str = "in flight";

impl Page {
    /// Marks the undelivered messages whose send event number is in `sent` as still in flight.
    pub fn mark_in_flight(&mut self, sent: &BTreeSet<u64>) {
        let Ok(kind) = u16::try_from(self.mark_kind().unwrap_or(self.kinds.len())) else {
            return;
        };
        let undelivered = self.messages.iter().filter(|it| it.delivered.is_empty());
        let marks: Vec<ReportEvent> = undelivered
            .filter_map(|message| message.sent.filter(|at| sent.contains(&at.number)))
            .map(|at| ReportEvent {
                at,
                kind,
                ..ReportEvent::default()
            })
            .collect();
        if !marks.is_empty() && usize::from(kind) == self.kinds.len() {
            self.kinds.push(KIND.to_owned());
        }
        self.happenings.extend(marks);
        self.happenings.sort_by_key(|happening| happening.at.number);
    }

    /// Returns the send event numbers of the messages that are marked as still in flight.
    pub fn in_flight(&self) -> BTreeSet<u64> {
        let marks = self.happenings.iter().filter(|it| self.is_mark(it));
        marks.map(|mark| mark.at.number).collect()
    }

    pub(super) fn is_mark(&self, happening: &ReportEvent) -> bool {
        let kind = self.kinds.get(usize::from(happening.kind));
        kind.is_some_and(|kind| kind == KIND)
    }

    fn mark_kind(&self) -> Option<usize> {
        self.kinds.iter().position(|kind| kind == KIND)
    }
}
