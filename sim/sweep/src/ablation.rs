//! Determines which checks and fault kinds are needed to detect an injected bug.
//!
//! Each detection is re-run with each check alone, without each check, and without each fault kind.

use std::collections::BTreeSet;

use synod_check::checkers::filter::CheckFilter;
use synod_core::run::is_check_enabled;
use synod_reports::ablation::{Ablation, AblationCounts};
use synod_reports::line::ResultLine;

use crate::batch::{BatchRunner, Detection, failed_a_check, lacks_fault_kind};
use crate::pool::HarnessError;
use crate::settings::{Settings, Target};

/// The maximum number of detections that are studied per bug.
const MAX_DETECTIONS: usize = 10;

/// Studies the first [`MAX_DETECTIONS`] detections in `found`.
///
/// # Errors
/// Fails if the harness itself fails.
pub(super) fn ablate(
    settings: &Settings,
    trials: &BatchRunner<'_>,
    found: &[Detection],
) -> Result<Ablation, HarnessError> {
    let found = &found[..found.len().min(MAX_DETECTIONS)];
    let targets: Vec<Target> = found.iter().map(|one| one.target.clone()).collect();
    let mut ablation = Ablation {
        detections: found.len() as u64,
        ..Ablation::default()
    };
    by_check(settings, trials, found, &targets, &mut ablation)?;
    by_fault(settings, trials, found, &mut ablation)?;
    Ok(ablation)
}

/// Re-runs the detections with each check alone, and with all other checks.
///
/// A detection needs a check if the other checks together miss it. That is either the check that
/// reported the failure, or the audit in whose fork the failure occurred.
fn by_check(
    settings: &Settings,
    trials: &BatchRunner<'_>,
    found: &[Detection],
    targets: &[Target],
    ablation: &mut Ablation,
) -> Result<(), HarnessError> {
    let checks = settings.checks.unwrap_or_default();
    let enabled: Vec<&str> = synod_core::run::checks()
        .filter(|check| is_check_enabled(check, checks, &settings.only))
        .collect();
    for check in enabled.iter().copied() {
        let mut part = AblationCounts::default();
        let alone = Settings {
            only: CheckFilter::only([check]),
            ..settings.clone()
        };
        // Compare the check's name, because a panic fails a run under any filter.
        let made_by = |line: &ResultLine| line.record.check.as_deref() == Some(check);
        let lines = trials.collect_results(&alone, targets)?;
        part.present = lines
            .iter()
            .filter(|line| failed_a_check(line) && made_by(line))
            .count() as u64;
        if enabled.len() == 1 {
            part.needed = found.len() as u64;
        } else {
            let others = enabled.iter().copied().filter(|other| *other != check);
            let without = Settings {
                only: CheckFilter::only(others),
                ..settings.clone()
            };
            let lines = trials.collect_results(&without, targets)?;
            part.needed = lines.iter().filter(|line| !failed_a_check(line)).count() as u64;
        }
        ablation.checks.insert(check.to_owned(), part);
    }
    Ok(())
}

/// Re-runs the detections without each fault kind.
///
/// A detection needs the kind if the run then passes. It also needs the kind if the run then fails
/// even without the bug, as when a script waits for the fault's effect.
fn by_fault(
    settings: &Settings,
    trials: &BatchRunner<'_>,
    found: &[Detection],
    ablation: &mut Ablation,
) -> Result<(), HarnessError> {
    let kinds: BTreeSet<&str> = found
        .iter()
        .flat_map(|one| one.line.planned.iter().map(String::as_str))
        .filter(|key| !synod_reports::FaultEntry::is_key(key))
        .collect();
    for kind in kinds {
        let targets: Vec<Target> = found
            .iter()
            .filter(|one| one.line.planned.iter().any(|planned| planned == kind))
            .map(|one| one.target.clone())
            .collect();
        let without = Settings {
            without: vec![kind.to_owned()],
            ..settings.clone()
        };
        let without_bug = Settings {
            bug: None,
            ..without.clone()
        };
        let with_bug = trials.collect_results(&without, &targets)?;
        let baseline = trials.collect_results(&without_bug, &targets)?;
        let mut part = AblationCounts::default();
        for (with_bug, baseline) in with_bug.iter().zip(&baseline) {
            if lacks_fault_kind(with_bug, kind) {
                part.present += 1;
                part.needed += u64::from(!failed_a_check(with_bug) || failed_a_check(baseline));
            }
        }
        if part.present > 0 {
            ablation.faults.insert(kind.to_owned(), part);
        }
    }
    Ok(())
}
