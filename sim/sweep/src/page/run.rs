//! Builds the HTML report of a simulated run.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::ids::{Client, Endpoint, Node};
use synod_check::checkers::filter::RECOVERY_TIME;
use synod_check::reason::Involved;
use synod_check::trace::event::Stamp;
use synod_check::trace::replica_summary::STATE_FIELDS;
use synod_check::trace::spacetime::{Row, RowKind, SpacetimeRecorder};
use synod_core::run::RunOutcome;
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::explanation::{Explanation, explain_on, text};
use synod_linearizability::checker::models::check_model;
use synod_linearizability::history::input::{BuiltinModel, Format, read};
use synod_linearizability::history::recorded::{RecordedHistory, RecordedOperation};
use synod_reports::aliases::{CHECKS, run_name};
use synod_reports::latency::{LatencyHistogram, LatencyPercentiles};
use synod_reports::page::model::{
    EventPosition, Lane, LaneKind, Operation, OperationOutcome, Page, Span, SpanKind,
    UndeliveredFate, Window,
};
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::table::grouped;

use crate::build;
use crate::page::rows::{RowCollector, at, state};
use crate::page::spans::spans_of;
use crate::page::{counterexample, log_text, omitted_reads, own_operations, stall, transition};

/// The number of messages and other events that fit into an HTML report.
pub const REPORT_ROWS_MAX: usize = 24_000;
/// The maximum number of operations shown.
const OPERATIONS_MAX: usize = 4_000;
/// The budget of the counterexample search. Exhausting it does not affect the verdict.
const BUDGET: Budget = Budget {
    steps: 20_000_000,
    bytes: 128 << 20,
};

/// Builds the report of a run, with at most `rows_max` messages and other events. Returns `None` if
/// the run has not recorded its rows.
pub(crate) fn of_run(outcome: &RunOutcome, rows_max: usize) -> Option<Page> {
    let (record, seen) = (&outcome.record, outcome.spacetime.as_deref()?);
    let involved = &outcome.trace.involved(record);
    let failed = record.verdict.is_failure();
    let lines = outcome.history.as_deref();
    let history = lines.and_then(parse_history);
    let failing = history.as_ref().filter(|_| failed);
    let why = failing.and_then(|history| counterexample_for(involved, history));
    let end = at(seen.last());
    let mut operations = operations(seen, history.as_ref());
    match (lines, &history) {
        (Some(lines), Some(history)) => omitted_reads::label(&mut operations, history, lines),
        (Some(lines), None) => own_operations::label(&mut operations, lines),
        (None, _) => {}
    }
    let stuck = why.as_ref().and_then(|why| {
        let found = operations.iter().find(|one| one.id == why.operation);
        found.and_then(|one| one.ret)
    });
    let rows = seen.span_rows().iter().chain(seen.rows());
    let mut page = Page {
        title: run_name(&record.scenario, record.seed),
        verdict: record.verdict.name().to_owned(),
        failed,
        check: record
            .check
            .as_deref()
            .map(|it| CHECKS.shown(it).to_owned()),
        message: record.message.clone(),
        figures: figures(record, seen),
        end,
        violation: failed.then(|| stuck.or_else(|| named_event(seen, involved)).unwrap_or(end)),
        spans: spans_of(rows, &|row| seen.fault(row).cloned(), end),
        aspects: STATE_FIELDS.map(str::to_owned).to_vec(),
        waits: waits(record, history.as_ref(), &operations),
        ..Page::default()
    };
    page.spans.extend(seen.copies().iter().map(|copy| {
        Span {
            sort: SpanKind::Copy,
            name: if copy.is_audit {
                "an audit's copy of the run"
            } else {
                "a copy of the run with added faults"
            }
            .to_owned(),
            from: at(copy.stamp),
            to: end,
            lanes: Vec::new(),
        }
    }));
    for band in seen.bands() {
        let (from, to) = (at(band.from), band.to.map_or(end, at));
        page.add_band(&band.subject.to_string(), &band.value, from, to);
    }
    if record.verdict == Verdict::Liveness && stuck.is_none() {
        let stall = if record.check.as_deref() == Some(RECOVERY_TIME) {
            stall::slowest_write(&operations)
        } else {
            stall::find(seen.rows(), &operations, involved, end)
        };
        if let Some(stall) = stall {
            page.set_stall(stall.at, stall.description);
        }
    }
    let clients: BTreeSet<Client> = seen.rows().filter_map(client_of).collect();
    let clients: Vec<Client> = clients.into_iter().collect();
    page.lanes = lanes(seen.replicas(), &clients);
    add_window(&mut page, seen, &clients, rows_max);
    add_operations(&mut page, operations, seen, &clients);
    log_text::add_to(&mut page, &outcome.event_log);
    if let (Some(history), Some(why)) = (&history, &why) {
        page.explanation = Some(counterexample::explanation(history, why));
        transition::add_to(&mut page, history, why);
        note_non_linearizable(&mut page, history, why);
    }
    Some(page)
}

/// Returns the first event that the failure cites, such as a wrong delivery or a lost message's write.
fn named_event(seen: &SpacetimeRecorder, involved: &Involved) -> Option<EventPosition> {
    let number = *involved.details.cited_events.first()?;
    seen.rows()
        .find(|row| row.stamp.number == number)
        .map(|row| at(row.stamp))
}

/// Parses the history that a run recorded. Returns `None` if it is malformed.
pub fn parse_history(lines: &str) -> Option<RecordedHistory> {
    read(lines.as_bytes(), Format::Synod, BuiltinModel::KeyValue).ok()
}

/// Returns the operations of `history` that contradict each other, if `failure` is about a history.
pub fn counterexample_for(failure: &Involved, history: &RecordedHistory) -> Option<Explanation> {
    let named = key_in(failure, history).and_then(|key| explain_on(history, key, BUDGET));
    named.or_else(|| check_model(history, BuiltinModel::KeyValue, BUDGET).1)
}

/// Returns the key that `failure` is about. Other keys may be non-linearizable too, so the report must
/// explain this one.
fn key_in(failure: &Involved, history: &RecordedHistory) -> Option<u32> {
    let is_involved = |key: String| match &failure.key {
        Some(involved) => *involved == key,
        None => failure
            .texts
            .iter()
            .any(|text| text.contains(&format!(" key {key} "))),
    };
    let is_named = |operation: &&RecordedOperation| {
        counterexample::key(history, operation).is_some_and(is_involved)
    };
    let mut operations = history.operations.iter();
    operations.find(is_named).map(|operation| operation.key)
}

fn lanes(replicas: u8, clients: &[Client]) -> Vec<Lane> {
    let replicas = (0..replicas).map(|node| Lane {
        name: Node(node).to_string(),
        sort: LaneKind::Replica,
    });
    let clients = clients.iter().map(|client| Lane {
        name: client.to_string(),
        sort: LaneKind::Client,
    });
    replicas.chain(clients).collect()
}

fn client_of(row: &Row) -> Option<Client> {
    match row.what {
        RowKind::Invoked(_, client)
        | RowKind::Sent {
            from: Endpoint::Client(client),
            ..
        }
        | RowKind::Sent {
            to: Endpoint::Client(client),
            ..
        } => Some(client),
        _ => None,
    }
}

fn lane_of(replicas: u8, clients: &[Client], end: Endpoint) -> u16 {
    let place = match end {
        Endpoint::Node(node) => usize::from(node.0),
        Endpoint::Client(client) => {
            usize::from(replicas) + clients.binary_search(&client).unwrap_or_else(|place| place)
        }
    };
    u16::try_from(place).unwrap_or(u16::MAX)
}

/// Adds the messages and other events around the violation, and the replica states before them.
fn add_window(page: &mut Page, seen: &SpacetimeRecorder, clients: &[Client], rows_max: usize) {
    let replicas = seen.replicas();
    let place = |end| lane_of(replicas, clients, end);
    let shown = seen.rows().filter(|row| row.what.is_shown());
    let total = shown.clone().count();
    let centre = page.centre().number;
    let behind = shown
        .clone()
        .filter(|row| row.stamp.number > centre)
        .count();
    // A message takes two rows, so collect twice the limit. `narrow` drops the excess below.
    let most = rows_max.saturating_mul(2);
    let last = (total - behind + most / 4).min(total).max(most.min(total));
    let first = last.saturating_sub(most);
    let mut rows = RowCollector::new(&place, seen.initial_states().clone());
    let mut before = rows.portraits.clone();
    let mut late_deliveries = 0;
    for (number, row) in shown.enumerate() {
        // Without its delivery, a message that arrives after the window would be drawn as lost.
        if number >= last && rows.complete(row) {
            late_deliveries += 1;
        }
        if number < first
            && let Some(event) = row.what.as_event()
        {
            rows.portraits.on(&event);
        }
        if number == first {
            before = rows.portraits.clone();
            page.window.from = at(row.stamp);
        }
        if (first..last).contains(&number) {
            rows.on(row);
            page.window.to = at(row.stamp);
        }
    }
    page.window.before = seen.discarded() + first as u64;
    page.window.behind = (total - last - late_deliveries) as u64;
    if page.window.before == 0 {
        page.window.from = EventPosition::default();
    }
    if page.window.behind == 0 {
        page.window.to = page.end;
    }
    page.states = (0..replicas)
        .map(|node| state(before.fields(Node(node))))
        .collect();
    page.kinds = rows.kinds.all;
    page.ballots = rows.ballots.all;
    page.messages = rows.messages;
    page.happenings = rows.happenings;
    page.narrow(rows_max);
    let lost = BTreeSet::from_iter(seen.rows().filter_map(|row| match row.what {
        RowKind::Lost(sent) => Some(sent),
        _ => None,
    }));
    for message in page
        .messages
        .iter_mut()
        .filter(|it| it.delivered.is_empty())
    {
        message.fate = Some(match seen.fate_of_undelivered(message.number()) {
            UndeliveredFate::Discarded if lost.contains(&message.number()) => UndeliveredFate::Lost,
            fate => fate,
        });
    }
}

/// Returns the operations whose invocation is among the retained rows.
fn operations(seen: &SpacetimeRecorder, history: Option<&RecordedHistory>) -> Vec<Operation> {
    let mut all: Vec<Operation> = Vec::new();
    let mut open: BTreeMap<u32, usize> = BTreeMap::new();
    let mut next = seen.discarded_calls();
    for row in seen.rows() {
        match row.what {
            RowKind::Invoked(process, client) => {
                open.insert(process, all.len());
                all.push(operation(history, next, (process, client), row.stamp));
                next += 1;
            }
            RowKind::Returned(process) => {
                if let Some(one) = open.get(&process).and_then(|place| all.get_mut(*place)) {
                    one.ret = Some(at(row.stamp));
                }
            }
            // Repeated reads come last in the history, so their index must be looked up.
            RowKind::Reread(process, client, since) => {
                let id = history.and_then(|history| by_process(history, process));
                all.extend(id.map(|id| Operation {
                    ret: Some(at(row.stamp)),
                    ..operation(history, id, (process, client), since)
                }));
            }
            _ => {}
        }
    }
    all
}

/// Converts the operation with index `id` in the history, without its completion.
fn operation(
    history: Option<&RecordedHistory>,
    id: u32,
    (process, client): (u32, Client),
    call: Stamp,
) -> Operation {
    let recorded = history.and_then(|all| Some((all, all.operations.get(id as usize)?)));
    Operation {
        id,
        lane: client.0,
        process: i64::from(process),
        key: recorded.and_then(|(history, it)| counterexample::key(history, it)),
        text: recorded
            .map(|(history, it)| text::action(history, it))
            .unwrap_or_default(),
        call: at(call),
        ret: None,
        fate: recorded.map_or(OperationOutcome::Unknown, |(_, it)| {
            counterexample::fate(it)
        }),
        slot: recorded.and_then(|(_, it)| Some(it.place?.slot())),
    }
}

/// Returns the index of the first operation of `process`.
fn by_process(history: &RecordedHistory, process: u32) -> Option<u32> {
    let name = |it: &RecordedOperation| history.processes.get(it.process as usize).copied();
    let mut operations = (0u32..).zip(&history.operations);
    let found = operations.find(|(_, it)| name(it) == Some(i64::from(process)))?;
    Some(found.0)
}

/// Adds the operations that overlap the window, up to the [`OPERATIONS_MAX`] nearest the violation.
fn add_operations(
    page: &mut Page,
    all: Vec<Operation>,
    seen: &SpacetimeRecorder,
    clients: &[Client],
) {
    let Window { from, to, .. } = page.window;
    let total = all.len() + seen.discarded_calls() as usize;
    let overlaps = |one: &Operation| one.call <= to && one.ret.is_none_or(|ret| ret >= from);
    let centre = page.centre().number;
    let mut chosen: Vec<Operation> = all.into_iter().filter(overlaps).collect();
    let far = |one: &Operation| one.call.number.abs_diff(centre);
    chosen.sort_by_key(far);
    chosen.truncate(OPERATIONS_MAX);
    chosen.sort_by_key(|one| one.call);
    for one in &mut chosen {
        one.lane = lane_of(seen.replicas(), clients, Endpoint::Client(Client(one.lane)));
    }
    page.operations_left_out = (total - chosen.len()) as u64;
    page.operations = chosen;
}

/// Notes in the header that the history is not linearizable, if another check failed first.
fn note_non_linearizable(page: &mut Page, history: &RecordedHistory, why: &Explanation) {
    let found = page.check.as_deref().unwrap_or_default();
    if found != "linearizability" {
        let line = text::operation_line(history, why.operation);
        let also = format!("also violated: no valid order includes {line}");
        page.figures.push(("linearizability".to_owned(), also));
    }
}

/// Counts the recorded events. The record's own figures leave out an audit's copy, which the page shows.
fn figures(record: &RunRecord, seen: &SpacetimeRecorder) -> Vec<(String, String)> {
    let (counts, end) = (seen.counts(), seen.last());
    [
        ("digest", record.digest.clone()),
        ("build", build::identity().to_owned()),
        ("simulated", format!("{} s", end.time)),
        ("events", format!("#0 to #{}", end.number)),
        ("messages delivered", grouped(counts.deliveries)),
        ("client operations", grouped(counts.operations)),
        ("faults injected", grouped(counts.faults)),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .to_vec()
}

/// Returns the latency percentiles of each kind of operation, and of the writes after the heal.
fn waits(
    record: &RunRecord,
    history: Option<&RecordedHistory>,
    operations: &[Operation],
) -> Vec<(String, LatencyPercentiles)> {
    let mut kinds: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for one in operations
        .iter()
        .filter(|one| one.fate == OperationOutcome::Ok)
    {
        let recorded = history.and_then(|history| history.operations.get(one.id as usize));
        if let (Some(recorded), Some(EventPosition { time, .. })) = (recorded, one.ret) {
            let micros = time.saturating_sub(one.call.time) / 1_000;
            kinds.entry(recorded.asked.name()).or_default().push(micros);
        }
    }
    let recovery = [
        ("first write after the heal", &record.first_answers),
        ("later writes after the heal", &record.later_answers),
    ];
    let kinds = kinds.iter().map(|(name, micros)| (*name, micros));
    kinds
        .chain(recovery)
        .filter(|(_, micros)| !micros.is_empty())
        .map(|(name, micros)| {
            let mut collected = LatencyHistogram::default();
            collected.add(micros);
            (name.to_owned(), collected.percentiles())
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_builtin::paxos::Synod;
    use synod_core::run::{Recording, RunSpec, run};
    use synod_scenario::plan::samples;

    fn storm(seed: u64, bug: Option<&str>) -> RunOutcome {
        run(&RunSpec {
            bug: bug.map(str::to_owned),
            record: Recording::Everything,
            ..RunSpec::new(&Synod, samples::storm(seed))
        })
    }

    fn page(outcome: &RunOutcome, rows: usize) -> Page {
        of_run(outcome, rows).expect("it was recorded")
    }

    #[test]
    fn report_contains_the_whole_run() {
        let outcome = storm(0, None);
        let page = page(&outcome, usize::MAX);
        assert!(!page.failed && page.violation.is_none());
        assert_eq!((page.window.before, page.window.behind), (0, 0));
        let calls = page.operations.len() as u64;
        assert!(calls >= outcome.record.client_operations, "{calls}");
        assert!(page.operations.iter().all(|one| !one.text.is_empty()));
        // The report also has the deliveries that follow the snapshot of the counters.
        let arrivals: u64 = page
            .messages
            .iter()
            .map(|it| it.delivered.len() as u64)
            .sum();
        assert!(arrivals >= outcome.record.messages_delivered, "{arrivals}");
        let backwards = page.messages.iter().find(|message| {
            let sent = message.sent.unwrap_or_default();
            message.delivered.iter().any(|arrived| *arrived < sent)
        });
        assert_eq!(backwards, None);
        let leads = |span: &&Span| span.sort == SpanKind::Leads;
        assert!(page.spans.iter().filter(leads).count() > 0);
        assert!(
            page.waits
                .iter()
                .any(|(name, waits)| name == "read" && waits.p50 > 0)
        );
    }

    #[test]
    fn report_explains_the_named_key_even_if_another_fails_earlier() {
        // Both keys lose a write, `k1` first.
        let mut lines = String::new();
        for (time, (kind, f, value)) in [
            ("invoke", "write", "1"),
            ("ok", "write", "1"),
            ("invoke", "read", "null"),
            ("ok", "read", "null"),
        ]
        .into_iter()
        .cycle()
        .take(8)
        .enumerate()
        {
            let key = if time < 4 { "k1" } else { "k10" };
            lines.push_str(&format!(
                r#"{{"process":1,"type":"{kind}","f":"{f}","key":"{key}","value":{value},"time":{time}}}"#
            ));
            lines.push('\n');
        }
        let mut outcome = storm(0, None);
        outcome.record.verdict = Verdict::Safety;
        outcome.history = Some(lines);
        for (named, operation) in [("k10", 3), ("k1", 1), ("k7", 1)] {
            outcome.record.message =
                Some(format!("the history of key {named} is not linearizable"));
            let failing = page(&outcome, 100).explanation.map(|why| why.operation);
            assert_eq!(failing, Some(operation), "{named}");
        }
    }

    #[test]
    fn window_starts_with_the_replica_states_at_that_event() {
        let outcome = storm(0, None);
        let (whole, part) = (page(&outcome, usize::MAX), page(&outcome, 500));
        assert!(part.messages.len() + part.happenings.len() <= 501);
        assert!(part.window.before > 0 && part.window.from > whole.window.from);
        let mut states = whole.states.clone();
        for one in whole
            .happenings
            .iter()
            .filter(|one| one.at < part.window.from)
        {
            let lane = one
                .lane
                .map(usize::from)
                .and_then(|lane| states.get_mut(lane));
            if let Some(state) = lane {
                synod_reports::page::size_limit::apply(state, &one.changes);
            }
        }
        assert_eq!(part.states, states);
    }

    #[test]
    fn violation_lies_inside_the_window() {
        let outcome = (0..20)
            .map(|seed| storm(seed, Some("candidate-skips-own-votes")))
            .find(|outcome| outcome.record.verdict.is_failure())
            .expect("half of the runs fail");
        let page = page(&outcome, REPORT_ROWS_MAX);
        assert!(page.failed);
        let at = page.violation.expect("a failing run has a violation");
        assert!(at <= page.end && page.window.from <= at && at <= page.window.to);
    }
}
