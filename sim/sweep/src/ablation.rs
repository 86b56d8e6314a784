//! Determines which checks and fault kinds are needed to detect an injected bug.
//!
//! Each detection is re-run with each check alone, without each check, and without each fault kind.

use std::collections::BTreeSet;

use synod_check::checkers::jury::Jury;
use synod_core::run::judges;
use synod_reports::ablation::{Ablation, Part};
use synod_reports::line::ResultLine;

use crate::pool::Broken;
use crate::settings::{Settings, Target};
use crate::trials::{Detection, Trials, fails, is_without};

/// The maximum number of detections that are studied per bug.
const MAX_DETECTIONS: usize = 10;

/// Studies the first [`MAX_DETECTIONS`] detections in `found`.
///
/// # Errors
/// Fails if the harness itself fails.
pub(super) fn ablate(
    settings: &Settings,
    trials: &mut Trials<'_, '_>,
    found: &[Detection],
) -> Result<Ablation, Broken> {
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
    trials: &mut Trials<'_, '_>,
    found: &[Detection],
    targets: &[Target],
    ablation: &mut Ablation,
) -> Result<(), Broken> {
    let checks = settings.judges.unwrap_or_default().checks();
    let enabled: Vec<&str> = synod_core::run::checks()
        .filter(|check| judges(check, checks, &settings.only))
        .collect();
    for check in enabled.iter().copied() {
        let mut part = Part::default();
        let alone = Settings {
            only: Jury::only([check]),
            ..settings.clone()
        };
        // Compare the check's name, because a panic fails a run under any filter.
        let made_by = |line: &ResultLine| line.record.check.as_deref() == Some(check);
        let lines = trials.lines(&alone, targets)?;
        part.present = lines
            .iter()
            .filter(|line| fails(line) && made_by(line))
            .count() as u64;
        if enabled.len() == 1 {
            part.needed = found.len() as u64;
        } else {
            let others = enabled.iter().copied().filter(|other| *other != check);
            let without = Settings {
                only: Jury::only(others),
                ..settings.clone()
            };
            let lines = trials.lines(&without, targets)?;
            part.needed = lines.iter().filter(|line| !fails(line)).count() as u64;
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
    trials: &mut Trials<'_, '_>,
    found: &[Detection],
    ablation: &mut Ablation,
) -> Result<(), Broken> {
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
        let with_bug = trials.lines(&without, &targets)?;
        let baseline = trials.lines(&without_bug, &targets)?;
        let mut part = Part::default();
        for (with_bug, baseline) in with_bug.iter().zip(&baseline) {
            if is_without(with_bug, kind) {
                part.present += 1;
                part.needed += u64::from(!fails(with_bug) || fails(baseline));
            }
        }
        if part.present > 0 {
            ablation.faults.insert(kind.to_owned(), part);
        }
    }
    Ok(())
}
