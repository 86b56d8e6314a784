//! Takes the text of a page's events from the event log, which has the contents of messages and the names of values.

use std::collections::BTreeMap;

use synod_check::trace::event_record::EventKind;
use synod_check::trace::packed_log::EventLog;
use synod_reports::page::model::{Page, ReportEvent};

/// Only the messages within this many events of the centre have their content, which would treble their size.
const CONTENT_EVENTS: u64 = 2_000;
const FAILURE_KIND: &str = "failure";

pub(super) fn add_to(page: &mut Page, log: &EventLog) {
    let (first, centre) = (page.window.from.number, page.centre().number);
    let sends = page
        .messages
        .iter_mut()
        .filter(|it| it.number().abs_diff(centre) <= CONTENT_EVENTS);
    let mut sends = BTreeMap::from_iter(sends.filter_map(|it| Some((it.sent?.number, it))));
    let mut events = BTreeMap::from_iter(page.happenings.iter_mut().map(|it| (it.at.number, it)));
    let log = log.prefix(log.partition_point(&|line| line.number <= page.window.to.number));
    let mut violation = None;
    for (line, record) in log.entries().rev().take_while(|it| it.0.number >= first) {
        if line.number == centre {
            violation.get_or_insert_with(|| line.clone());
        }
        match (
            record.kind,
            sends.get_mut(&line.number),
            events.get_mut(&line.number),
        ) {
            (EventKind::Send, Some(message), _) => message.text = Some(line.text),
            (
                EventKind::Accept | EventKind::Commit(_) | EventKind::Apply | EventKind::Execution,
                _,
                Some(event),
            ) => {
                // The page names the replica itself.
                let (_, text) = line.text.split_once(' ').unwrap_or_default();
                text.clone_into(&mut event.text);
            }
            _ => {}
        }
    }
    if let Some(at) = page.violation.filter(|_| !has_event(page, centre)) {
        let kind = u16::try_from(page.kinds.len()).unwrap_or(u16::MAX);
        page.kinds.push(FAILURE_KIND.to_owned());
        let text = violation.map_or_else(|| "the check fails".to_owned(), |it| it.text);
        let index = page.happenings.partition_point(|it| it.at <= at);
        page.happenings.insert(
            index,
            ReportEvent {
                at,
                kind,
                text,
                ..ReportEvent::default()
            },
        );
    }
}

/// Returns whether the page shows the event `number`. It has no row for some kinds, such as an fsync.
fn has_event(page: &Page, number: u64) -> bool {
    let messages = page
        .messages
        .iter()
        .flat_map(|it| it.sent.iter().chain(&it.delivered));
    let operations = page
        .operations
        .iter()
        .flat_map(|it| it.ret.iter().chain([&it.call]));
    let others = page.happenings.iter().map(|it| &it.at);
    messages
        .chain(operations)
        .chain(others)
        .any(|at| at.number == number)
}
