//! Finds the passing run that diverges latest from a failing run, and the point of divergence.

use serde::Serialize;
use synod_check::trace::event_log::Line;
use synod_check::trace::packed_log::EventLog;
use synod_core::run::{Recording, RunSpec, run};
use synod_reports::record::Verdict;
use synod_scenario::plan::Plan;

use crate::explain::causes::EntryEffect;
use crate::explain::checkpoints::{RerunCheckpoint, branched};

/// The number of lines kept from each run after they diverge.
const LINES: usize = 4;
/// The maximum number of plans, each without one needed entry, that are compared.
const PLANS: usize = 8;

/// The point at which a passing run diverges from the failing run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Divergence {
    /// How the passing run was derived from the failing one.
    pub how: String,
    /// The number of equal lines at the start of both event logs.
    pub same: usize,
    /// The next lines of the failing run.
    pub fails: Vec<Line>,
    /// The next lines of the passing run.
    pub passes: Vec<Line>,
}

/// Returns the passing run that diverges latest. The candidates are the last passing re-run of
/// `moments`, and the plans without one needed entry of `causes`.
pub fn closest_passing_run(
    spec: &RunSpec,
    event_log: &EventLog,
    moments: &[RerunCheckpoint],
    causes: &[EntryEffect],
) -> Option<Divergence> {
    let late = moments
        .iter()
        .rev()
        .find_map(|moment| Some((moment, moment.passing?)));
    let future = late.map(|(moment, salt)| {
        let how = format!("with new random decisions from #{} on", moment.number);
        (how, branched(&spec.plan, moment.event, salt))
    });
    let without = causes
        .iter()
        .filter(|cause| cause.fails_without == Some(false))
        .take(PLANS)
        .filter_map(|cause| Some((format!("without {}", cause.what), cause.without.clone()?)));
    future
        .into_iter()
        .chain(without)
        .filter_map(|(how, plan)| parting(spec, event_log, how, plan))
        .max_by_key(|parting| parting.same)
}

fn parting(spec: &RunSpec, event_log: &EventLog, how: String, plan: Plan) -> Option<Divergence> {
    let other = run(&RunSpec {
        plan,
        record: Recording::EventLog,
        ..spec.clone()
    });
    if other.record.verdict != Verdict::Pass {
        return None;
    }
    Some(Divergence::of(how, event_log, &other.event_log))
}

impl Divergence {
    fn of(how: String, fails: &EventLog, passes: &EventLog) -> Self {
        let [mut fails, mut passes] =
            [fails, passes].map(|log| log.iter().filter(|line| !line.is_note()).peekable());
        let mut same = 0;
        while fails.next_if(|line| passes.peek() == Some(line)).is_some() {
            passes.next();
            same += 1;
        }
        Self {
            how,
            same,
            fails: fails.take(LINES).collect(),
            passes: passes.take(LINES).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::event_log::LogDepth;
    use synod_check::trace::tags::{LineTags, NOTE};

    fn line(number: u64, kind: &str, text: &str) -> Line {
        Line {
            depth: LogDepth::Story,
            time: Instant(number),
            number,
            about: LineTags {
                kind: Some(kind.to_owned()),
                ..LineTags::default()
            },
            state: None,
            text: text.to_owned(),
        }
    }

    #[test]
    fn wall_clock_time_in_log_output_is_not_a_divergence() {
        let event_log = |hour: &str, end: &str| {
            [
                line(1, "kill", "r1 is killed"),
                line(1, NOTE, hour),
                line(2, "leads", end),
            ]
        };
        let (fails, passes) = (
            event_log("08:02", "r2 leads"),
            event_log("08:06", "r3 leads"),
        );
        let logs = [fails.clone(), passes.clone()].map(EventLog::from_iter);
        let parting = Divergence::of(String::new(), &logs[0], &logs[1]);
        assert_eq!(parting.same, 1);
        assert_eq!([parting.fails, parting.passes], [&fails[2..], &passes[2..]]);
    }
}
