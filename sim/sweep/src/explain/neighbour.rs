//! The run that passes and stays with a failing one the longest, and the first thing in which they
//! differ.

use serde::Serialize;
use synod_check::trace::tale::Line;
use synod_core::run::{Recording, RunSpec, run};
use synod_reports::record::Verdict;
use synod_scenario::plan::Plan;

use crate::explain::bake_in::{Moment, branched};
use crate::explain::causes::Cause;

/// So many lines of each run are shown from where they part.
const LINES: usize = 4;
/// So many plans without something are looked at.
const PLANS: usize = 8;

/// Where a run that passes leaves the one that fails.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Parting {
    /// What is other in the run that passes.
    pub how: String,
    /// So many lines of the tales are the same.
    pub same: usize,
    /// What comes next where it fails.
    pub fails: Vec<Line>,
    /// What comes next where it passes.
    pub passes: Vec<Line>,
}

/// The nearest of the runs that pass: of the futures of the run's moments, and of the plans without
/// something.
#[must_use]
pub fn nearest(
    spec: &RunSpec,
    tale: &[Line],
    moments: &[Moment],
    causes: &[Cause],
) -> Option<Parting> {
    let late = moments
        .iter()
        .rev()
        .find_map(|moment| Some((moment, moment.passing?)));
    let future = late.map(|(moment, salt)| {
        let how = format!("other choices from #{} on", moment.number);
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
        .filter_map(|(how, plan)| parting(spec, tale, how, plan))
        .max_by_key(|parting| parting.same)
}

fn parting(spec: &RunSpec, tale: &[Line], how: String, plan: Plan) -> Option<Parting> {
    let other = run(&RunSpec {
        plan,
        record: Recording::Story,
        ..spec.clone()
    });
    if other.record.verdict != Verdict::Pass {
        return None;
    }
    Some(Parting::of(how, tale, &other.tale))
}

impl Parting {
    fn of(how: String, fails: &[Line], passes: &[Line]) -> Self {
        let told = |tale: &[Line]| -> Vec<Line> {
            let told = tale.iter().filter(|line| !line.is_note());
            told.cloned().collect()
        };
        let (fails, passes) = (told(fails), told(passes));
        let pairs = fails.iter().zip(&passes);
        let same = pairs.take_while(|(one, two)| one == two).count();
        let next = |lines: Vec<Line>| lines.into_iter().skip(same).take(LINES).collect();
        Self {
            how,
            same,
            fails: next(fails),
            passes: next(passes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::about::{About, NOTE};
    use synod_check::trace::tale::Depth;

    fn line(number: u64, kind: &str, text: &str) -> Line {
        Line {
            depth: Depth::Story,
            time: Instant(number),
            number,
            about: About {
                kind: Some(kind.to_owned()),
                ..About::default()
            },
            state: None,
            text: text.to_owned(),
        }
    }

    #[test]
    fn an_engine_that_logs_the_hour_parts_from_itself_nowhere() {
        let tale = |hour: &str, end: &str| {
            [
                line(1, "kill", "r1 is killed"),
                line(1, NOTE, hour),
                line(2, "leads", end),
            ]
        };
        let (fails, passes) = (tale("08:02", "r2 leads"), tale("08:06", "r3 leads"));
        let parting = Parting::of(String::new(), &fails, &passes);
        assert_eq!(parting.same, 1);
        assert_eq!([parting.fails, parting.passes], [&fails[2..], &passes[2..]]);
    }
}
