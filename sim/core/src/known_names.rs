//! Collects the names that a scenario may refer to, each from the module that defines it.

use synod_adapter::catalog::{self, default_subject};
use synod_adapter::process::Subject;
use synod_check::verdict::inconclusive::InconclusiveReason;
use synod_check::verdict::{CRASH, DETERMINISM, HANG, HARNESS, OUT_OF_MEMORY, PORT};
use synod_reports::record::Verdict;
use synod_reports::tally::EXPECTED_FAILURE;
use synod_scenario::names::{Names, SubjectNames};

use crate::run::checks;
use crate::world::counters::Milestone;

/// Values of a record's `check` field that do not name a check. The list omits inconclusive
/// reasons, and verdicts whose name doubles as the check name.
const NON_CHECK_CAUSES: [&str; 7] = [
    CRASH,
    DETERMINISM,
    EXPECTED_FAILURE,
    HANG,
    HARNESS,
    OUT_OF_MEMORY,
    PORT,
];

/// Returns the milestones, checks, systems under test and files that this build knows.
pub fn names() -> Names {
    let classes = Verdict::ALL.into_iter().filter(|class| class.is_failure());
    let classes = classes
        .map(Verdict::name)
        .filter(|class| checks().all(|check| check != *class));
    let mut subjects: Vec<_> = catalog::all().map(subject).collect();
    let undecided = InconclusiveReason::ALL
        .into_iter()
        .map(InconclusiveReason::name);
    subjects.sort_by_key(|subject| (subject.name != default_subject(), subject.name));
    Names {
        milestones: Milestone::ALL
            .iter()
            .map(|milestone| milestone.name())
            .collect(),
        checks: checks().collect(),
        failures: checks().chain(classes).collect(),
        endings: NON_CHECK_CAUSES.into_iter().chain(undecided).collect(),
        subjects,
        files: library_subject().map_or(&[], Subject::files),
    }
}

fn subject(subject: &dyn Subject) -> SubjectNames {
    SubjectNames {
        name: subject.name(),
        messages: subject.reader().map_or(&[], |reader| reader.kinds()),
        files: subject.files(),
        bugs: subject.bugs().iter().map(|card| card.name).collect(),
        own: subject.settings(),
    }
}

/// Returns the engine that the built-in scenarios are written for.
pub fn library_subject() -> Option<&'static dyn Subject> {
    catalog::find(synod_scenario::embedded::subject()?)
}
