//! Recovers the typed trace of a [`JobReport`], for released functions that take only a report.

use synod_check::trace::event_log::Line;
use synod_check::trace::event_record::TypedTrace;
use synod_core::internal::run::{Recording, RunDetails, RunSpec, run_in_detail};
use synod_core::known_names::names;
use synod_reports::record::RunRecord;
use synod_scenario::internal::load::parse;

use crate::internal::job::{JobReport, run_spec};
use crate::internal::scenario_source::loaded_plan;
use crate::settings::Settings;

/// Returns the typed trace of the report's run, by running its reproducer again. A
/// line that this run does not repeat gets an empty record.
#[must_use]
pub fn typed_trace(report: &JobReport) -> TypedTrace {
    let (lines, mut trace) = repeat(report).unwrap_or_default();
    let records = std::mem::take(&mut trace.events);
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
    trace.events = report.tale.iter().map(record_of).collect();
    trace
}

/// Returns the inputs of the run that a reproducer of `record` describes.
pub(crate) fn spec_of_reproducer(text: &str, record: &RunRecord) -> Option<RunSpec> {
    let scenario = parse("reproducer", text, &[], &names()).ok()?;
    // Shrinking may have changed the seed.
    let seed = scenario.repro.as_ref().map_or(record.seed, |it| it.seed);
    let plan = loaded_plan(&scenario, record.scenario.clone(), seed).ok()?;
    Some(run_spec(&Settings::default(), plan).0)
}

fn repeat(report: &JobReport) -> Option<(Vec<Line>, TypedTrace)> {
    let text = report.repro.as_ref().filter(|_| !report.tale.is_empty())?;
    let record = &report.line.record;
    let mut spec = spec_of_reproducer(text, record)?;
    spec.record = Recording::Story;
    let mut details = RunDetails::default();
    let outcome = run_in_detail(&spec, &mut details);
    (details.trace.failure).take_if(|_| outcome.record.check != record.check);
    Some((outcome.tale, details.trace))
}
