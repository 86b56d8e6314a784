//! Renders a [`Page`] in Chrome's JSON trace format, which `ui.perfetto.dev` opens: a track per
//! replica and client, a flow from each send to each delivery, and tracks for leaders and faults.
//!
//! Perfetto's importer sets two rules. Flow ids must be integers. Slices on one track must not
//! overlap, and a flow attaches to the slice that encloses its timestamp. A replica often has
//! several events at one virtual instant, so `Layout` spreads those `STEP_NS` apart. The exact
//! time of each event is in `args.time_ns`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::page::model::{
    EventPosition, Message, Page, ReportEvent, Span, SpanKind, UndeliveredFate,
};
use crate::table::grouped;

/// The trace process whose threads are the replicas and clients.
const LANES_PID: u32 = 1;
/// The trace process for leaderships, faults and downtimes.
const SPANS_PID: u32 = 2;
/// The longest slice for a send or a delivery.
const SLICE_NS: u64 = 1_000;
/// The least distance between two events on one track.
const STEP_NS: u64 = 10;
/// The gap after a slice. Timestamps are floating-point microseconds, so an importer may be 1 ns
/// off for each of a slice's start, its duration and the next start.
const GAP_NS: u64 = 4;

/// Where events are drawn, in nanoseconds.
#[derive(Default)]
struct Layout {
    /// The start of each event, by lane and event number.
    starts: BTreeMap<(u16, u64), u64>,
}

impl Layout {
    /// Places each event at its own time, or later if it would otherwise be less than [`STEP_NS`]
    /// after the previous event on its track or, for a delivery, after its send.
    fn of(page: &Page) -> Self {
        let mut events = Vec::new();
        for message in &page.messages {
            events.extend(message.sent.map(|at| (at, message.from, None)));
            let send = message.sent.map(|at| (message.from, at.number));
            events.extend(message.delivered.iter().map(|at| (*at, message.to, send)));
        }
        events.extend(
            page.happenings
                .iter()
                .filter_map(|it| Some((it.at, it.lane?, None))),
        );
        events.sort_by_key(|(at, ..)| *at);
        let mut layout = Self::default();
        let mut latest = BTreeMap::new();
        for (at, lane, send) in events {
            let send = send.and_then(|send| layout.starts.get(&send));
            let after: Option<&u64> = latest.get(&lane).max(send);
            let start = after.map_or(at.time, |it| at.time.max(it.saturating_add(STEP_NS)));
            latest.insert(lane, start);
            layout.starts.insert((lane, at.number), start);
        }
        layout
    }

    fn start(&self, lane: u16, at: EventPosition) -> u64 {
        *self.starts.get(&(lane, at.number)).unwrap_or(&at.time)
    }

    /// The length of a slice that ends before the next event on its track.
    fn duration(&self, lane: u16, at: EventPosition) -> u64 {
        let mut later = self.starts.range((lane, at.number)..=(lane, u64::MAX));
        later.nth(1).map_or(SLICE_NS, |(_, next)| {
            let room = next.saturating_sub(self.start(lane, at));
            room.saturating_sub(GAP_NS).min(SLICE_NS)
        })
    }
}

/// The JSON text of the trace's events. As values, they would need twenty times the memory.
struct Events(String);

impl Events {
    fn push(&mut self, event: Value) {
        if !self.0.ends_with('[') {
            self.0.push(',');
        }
        self.0.push_str(&event.to_string());
    }
}

/// Returns a sentence about the part of the run that the trace of `page` lacks, if there is one.
pub fn omission(page: &Page) -> Option<String> {
    let window = &page.window;
    (window.before + window.behind + page.operations_left_out > 0).then(|| {
        format!(
            "the trace covers events #{} to #{}, and leaves out {} earlier events, {} later events and {} operations",
            window.from.number,
            window.to.number,
            grouped(window.before),
            grouped(window.behind),
            grouped(page.operations_left_out)
        )
    })
}

/// Returns the trace as JSON.
pub fn perfetto(page: &Page) -> String {
    let mut events = Events(r#"{"traceEvents":["#.to_owned());
    names(page).into_iter().for_each(|it| events.push(it));
    let lane = |lane: u16| lane_name(page, lane);
    let layout = Layout::of(page);
    for message in &page.messages {
        slices(&mut events, page, &layout, message);
        flows(&mut events, page, &layout, message);
    }
    for happening @ ReportEvent { at, .. } in &page.happenings {
        let start = happening.lane.map_or(at.time, |it| layout.start(it, *at));
        events.push(json!({
            "name": happening.text, "cat": kind_name(page, happening.kind), "ph": "i",
            "s": if happening.lane.is_some() { "t" } else { "g" },
            "ts": micros(start), "pid": LANES_PID,
            "tid": track(happening.lane.unwrap_or_default()),
            "args": {"event": at.number, "time_ns": at.time, "slot": happening.slot},
        }));
    }
    for operation in &page.operations {
        let id = format!("operation-{}", operation.id);
        let tid = track(operation.lane);
        let end = operation.ret.unwrap_or(page.end);
        events.push(json!({
            "name": operation.text, "cat": "operation", "ph": "b", "id": id,
            "ts": micros(operation.call.time), "pid": LANES_PID, "tid": tid,
            "args": {"key": operation.key, "process": operation.process, "slot": operation.slot},
        }));
        events.push(json!({
            "name": operation.text, "cat": "operation", "ph": "e", "id": id,
            "ts": micros(end.time), "pid": LANES_PID, "tid": tid,
        }));
    }
    for (id, span) in (0_u64..).zip(&page.spans) {
        add_span(&mut events, id, span, &lane);
    }
    if let Some(at) = page.violation {
        events.push(json!({
            "name": page.message.as_deref().unwrap_or("violation"), "cat": "violation",
            "ph": "i", "s": "g", "ts": micros(at.time), "pid": LANES_PID, "tid": track(0),
            "args": {"event": at.number, "check": page.check},
        }));
    }
    let mut other =
        json!({"run": page.title, "verdict": page.verdict, "reproduce": page.reproduce});
    if let Some(omission) = omission(page) {
        events.push(json!({
            "name": omission, "cat": "omitted", "ph": "i", "s": "g",
            "ts": micros(page.window.from.time), "pid": LANES_PID, "tid": track(0),
        }));
        other["omitted"] = omission.into();
    }
    events.0 + &format!("],\"displayTimeUnit\":\"ns\",\"otherData\":{other}}}\n")
}

fn names(page: &Page) -> Vec<Value> {
    let process = |pid: u32, name: &str| json!({"name": "process_name", "ph": "M", "pid": pid, "args": {"name": name}});
    let lanes = (0..).zip(&page.lanes).flat_map(|(lane, it)| {
        let tid = track(lane);
        [
            json!({
                "name": "thread_name", "ph": "M", "pid": LANES_PID, "tid": tid,
                "args": {"name": it.name},
            }),
            json!({
                "name": "thread_sort_index", "ph": "M", "pid": LANES_PID, "tid": tid,
                "args": {"sort_index": tid},
            }),
        ]
    });
    [
        process(LANES_PID, &page.title),
        process(SPANS_PID, "leaders, faults and downtime"),
    ]
    .into_iter()
    .chain(lanes)
    .collect()
}

fn kind_name(page: &Page, kind: u16) -> &str {
    page.kinds.get(usize::from(kind)).map_or("", String::as_str)
}

fn lane_name(page: &Page, lane: u16) -> &str {
    page.lanes.get(usize::from(lane)).map_or("", |it| &it.name)
}

/// Adds a slice for the send of a message and one for each delivery.
fn slices(events: &mut Events, page: &Page, layout: &Layout, message: &Message) {
    let kind = kind_name(page, message.kind);
    let ballot = message.ballot.and_then(|it| page.ballots.get(it as usize));
    let mut slice = |at: EventPosition, lane: u16, name: String| {
        events.push(json!({
            "name": name, "cat": kind, "ph": "X",
            "ts": micros(layout.start(lane, at)), "dur": micros(layout.duration(lane, at)),
            "pid": LANES_PID, "tid": track(lane),
            "args": {
                "event": at.number, "time_ns": at.time, "slots": message.slots, "ballot": ballot,
            },
        }));
    };
    let [from, to] = [message.from, message.to].map(|lane| lane_name(page, lane));
    if let Some(at) = message.sent {
        let fate = match message.fate {
            None => "",
            Some(UndeliveredFate::Lost) => " (lost)",
            Some(UndeliveredFate::InFlight) => " (in flight at the end)",
            Some(UndeliveredFate::InFlightAtAudit) => " (in flight at the audit)",
            Some(UndeliveredFate::Discarded) => " (discarded)",
        };
        slice(at, message.from, format!("{kind} to {to}{fate}"));
    }
    for at in &message.delivered {
        slice(*at, message.to, format!("{kind} from {from}"));
    }
}

/// Adds a flow from the send of a message to each delivery. Its id is the delivery's event number.
fn flows(events: &mut Events, page: &Page, layout: &Layout, message: &Message) {
    let Some(sent) = message.sent else {
        return;
    };
    for delivered in &message.delivered {
        for (phase, at, lane) in [("s", sent, message.from), ("f", *delivered, message.to)] {
            events.push(json!({
                "name": kind_name(page, message.kind), "cat": "message", "ph": phase, "bp": "e",
                "id": delivered.number, "ts": micros(layout.start(lane, at)),
                "pid": LANES_PID, "tid": track(lane),
            }));
        }
    }
}

fn add_span<'a>(events: &mut Events, id: u64, span: &Span, lane: &impl Fn(u16) -> &'a str) {
    let replicas: Vec<&str> = span.lanes.iter().map(|it| lane(*it)).collect();
    let replicas = replicas.join(" ");
    let at = if span.name.is_empty() {
        String::new()
    } else {
        format!(" at {}", span.name)
    };
    let (tid, category, name) = match span.sort {
        SpanKind::Leads => (1, "leads", format!("{replicas} leads{at}")),
        SpanKind::Campaigns => (1, "campaigns", format!("{replicas} campaigns{at}")),
        SpanKind::Fault => match span.band() {
            Some((subject, value)) => (4, "band", format!("{subject}: {value}")),
            None => (2, "fault", span.name.clone()),
        },
        SpanKind::Down => (3, "down", format!("{replicas}: {}", span.name)),
        SpanKind::Copy => (2, "copy", span.name.clone()),
        SpanKind::Paused => (3, "paused", format!("{replicas} is paused")),
    };
    for (phase, at) in [("b", span.from), ("e", span.to)] {
        events.push(json!({
            "name": name, "cat": category, "ph": phase, "id": format!("span-{id}"),
            "ts": micros(at.time), "pid": SPANS_PID, "tid": tid, "args": {"event": at.number},
        }));
    }
}

/// Returns the thread id of a lane. Thread ids start at 1.
fn track(lane: u16) -> u32 {
    u32::from(lane) + 1
}

fn micros(nanos: u64) -> f64 {
    nanos as f64 / 1_000.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::model::Lane;

    #[test]
    fn delivered_message_has_two_slices_and_lost_message_has_one() {
        let at = |number: u64| EventPosition {
            number,
            time: number * 1_500,
        };
        let message = |sent, delivered: &[EventPosition]| Message {
            to: 1,
            sent: Some(at(sent)),
            delivered: delivered.to_vec(),
            ..Message::default()
        };
        let lane = |name: &str| Lane {
            name: name.to_owned(),
            ..Lane::default()
        };
        let page = Page {
            lanes: vec![lane("r1"), lane("r2")],
            kinds: vec!["accept".to_owned()],
            messages: vec![message(2, &[at(4)]), message(6, &[])],
            happenings: vec![ReportEvent {
                at: at(5),
                ..ReportEvent::default()
            }],
            ..Page::default()
        };
        let trace: Value = serde_json::from_str(&perfetto(&page)).expect("JSON");
        let events = trace["traceEvents"].as_array().expect("a list");
        let count = |phase: &str| events.iter().filter(|one| one["ph"] == phase).count();
        assert_eq!(
            ["X", "s", "f", "i", "M"].map(count),
            [3, 1, 1, 1, 6],
            "{trace:#}"
        );
        let arrival = events.iter().find(|one| one["name"] == "accept from r1");
        let arrival = arrival.expect("the message is delivered");
        assert_eq!((&arrival["ts"], &arrival["tid"]), (&json!(6.0), &json!(2)));
    }

    #[test]
    fn trace_of_a_window_says_what_it_leaves_out() {
        let mut page = Page::default();
        let omitted = |page: &Page| {
            let trace: Value = serde_json::from_str(&perfetto(page)).expect("JSON");
            trace["otherData"]["omitted"].as_str().map(str::to_owned)
        };
        assert_eq!(omitted(&page), None);
        page.window.before = 1_200;
        assert!(omitted(&page).is_some_and(|it| it.contains("1,200 earlier events")));
    }
}
