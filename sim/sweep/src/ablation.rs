//! Which checks and which faults the detections of a bug need: each is made again with one check
//! alone, and with one kind of fault left out.

use std::collections::BTreeSet;

use synod_check::checkers::jury::Jury;
use synod_core::run::judges;
use synod_reports::ablation::{Ablation, Part};
use synod_reports::line::ResultLine;

use crate::pool::Broken;
use crate::settings::{Settings, Target};
use crate::trials::{Detection, Trials, fails, is_without};

/// Of a bug's detections so many are looked into, at most.
const TRIALS: usize = 10;

/// Looks into the first of these detections.
///
/// # Errors
/// When the harness itself fails.
pub(super) fn ablate(
    settings: &Settings,
    trials: &mut Trials<'_, '_>,
    found: &[Detection],
) -> Result<Ablation, Broken> {
    let found = &found[..found.len().min(TRIALS)];
    let targets: Vec<Target> = found.iter().map(|one| one.target.clone()).collect();
    let mut ablation = Ablation {
        detections: found.len() as u64,
        ..Ablation::default()
    };
    by_check(settings, trials, found, &targets, &mut ablation)?;
    by_fault(settings, trials, found, &mut ablation)?;
    Ok(ablation)
}

/// Each check judges alone, and is left out. A detection needs the check without which all others together
/// do not make it: the one that made it, or an audit in whose fork that one did.
fn by_check(
    settings: &Settings,
    trials: &mut Trials<'_, '_>,
    found: &[Detection],
    targets: &[Target],
    ablation: &mut Ablation,
) -> Result<(), Broken> {
    let checks = settings.judges.unwrap_or_default().checks();
    let judging: Vec<&str> = synod_core::run::checks()
        .filter(|check| judges(check, checks, &settings.only))
        .collect();
    for check in judging.iter().copied() {
        let mut part = Part::default();
        let alone = Settings {
            only: Jury::only([check]),
            ..settings.clone()
        };
        // A panic ends a run as well, whoever judges.
        let made_by = |line: &ResultLine| line.record.check.as_deref() == Some(check);
        let lines = trials.lines(&alone, targets)?;
        part.present = lines
            .iter()
            .filter(|line| fails(line) && made_by(line))
            .count() as u64;
        if judging.len() == 1 {
            part.needed = found.len() as u64;
        } else {
            let others = judging.iter().copied().filter(|other| *other != check);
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

/// Each kind of fault is left out. A detection needs it when the run then passes, or fails without
/// the bug as well, like a script that waits for what the fault does.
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
        let honest = Settings {
            bug: None,
            ..without.clone()
        };
        let still = trials.lines(&without, &targets)?;
        let anyway = trials.lines(&honest, &targets)?;
        let mut part = Part::default();
        for (still, anyway) in still.iter().zip(&anyway) {
            if is_without(still, kind) {
                part.present += 1;
                part.needed += u64::from(!fails(still) || fails(anyway));
            }
        }
        if part.present > 0 {
            ablation.faults.insert(kind.to_owned(), part);
        }
    }
    Ok(())
}
