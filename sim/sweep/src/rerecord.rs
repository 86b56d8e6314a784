//! Recovers the typed events of a [`JobReport`], for released functions that take only a report.

use synod_check::trace::event_log::Line;
use synod_check::trace::event_record::EventRecord;
use synod_core::known_names::names;
use synod_core::run::{Recording, RunDetails, run_in_detail};
use synod_scenario::load::parse;

use crate::job::{JobReport, run_spec};
use crate::scenario_source::loaded_plan;
use crate::settings::Settings;

/// Returns a record for each line of the report's event log, by running its reproducer again. A
/// line that this run does not repeat gets an empty record.
#[must_use]
pub fn event_records(report: &JobReport) -> Vec<EventRecord> {
    let (lines, records) = repeat(report).unwrap_or_default();
    // An engine's own output is captured only where the process has a `tracing` layer for it.
    let mut repeated = lines.iter().zip(records).filter(|(it, _)| !it.is_note());
    let record_of = |line: &Line| {
        let next = if line.is_note() {
            None
        } else {
            repeated.next()
        };
        let same = next.filter(|(it, _)| (it.number, it.time) == (line.number, line.time));
        same.map(|(_, record)| record).unwrap_or_default()
    };
    report.tale.iter().map(record_of).collect()
}

fn repeat(report: &JobReport) -> Option<(Vec<Line>, Vec<EventRecord>)> {
    let text = report.repro.as_ref().filter(|_| !report.tale.is_empty())?;
    let record = &report.line.record;
    let scenario = parse("reproducer", text, &[], &names()).ok()?;
    let plan = loaded_plan(&scenario, record.scenario.clone(), record.seed).ok()?;
    let (mut spec, _) = run_spec(&Settings::default(), plan);
    spec.record = Recording::Story;
    let mut details = RunDetails::default();
    Some((run_in_detail(&spec, &mut details).tale, details.events))
}
