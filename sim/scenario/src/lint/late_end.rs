//! A fault that acts when it ends, and certainly lasts until the heal.

use toml::Spanned;

use crate::internal::form::{FileForm, Maybe};
use crate::internal::kinds::Trait;
use crate::problem::Problem;
use crate::step_form::{FaultForm, HealScopeForm, StepForm};
use crate::units::Time;
use crate::value::Ranged;

pub(super) fn check(file: &FileForm, warnings: &mut Vec<Problem>) {
    let longer = file.longer.as_ref().map_or(1, |it| *it.get_ref());
    let heal = super::schedule::heal_time(file)
        .max()
        .saturating_mul(longer.into());
    let mut late = Vec::new();
    let mut start = 0_i64;
    for (index, step) in file.step.iter().map(Spanned::get_ref).enumerate() {
        start = start
            .saturating_add(least(&step.after))
            .max(least(&step.at));
        let end = step
            .hold
            .as_ref()
            .map(|it| start.saturating_add(it.get_ref().min()));
        // With a trigger, `hold` is only the time for which the fault waits.
        let faults = step
            .clone()
            .take_faults()
            .into_iter()
            .filter(|it| acts_at_end(&it.2));
        let rest = &file.step[index + 1..];
        late.extend(
            faults
                .filter(|_| step.qualifiers.is_none() && lasts_until_heal(start, end, rest, heal)),
        );
        start = start.saturating_add(least(&step.sleep));
    }
    let nemesis = file
        .nemesis
        .iter()
        .map(Spanned::get_ref)
        .map(|it| (least(&it.every), &it.fault));
    let conditions = file
        .condition
        .iter()
        .map(Spanned::get_ref)
        .map(|it| (it.every.min(), &it.fault));
    for (first, entries) in nemesis.chain(conditions) {
        for entry in entries.iter().map(Spanned::get_ref) {
            let end = first.saturating_add(least(&entry.hold));
            let faults = entry
                .clone()
                .take_faults()
                .into_iter()
                .filter(|it| acts_at_end(&it.2));
            late.extend(faults.filter(|_| {
                entry.qualifiers.is_none() && lasts_until_heal(0, Some(end), &file.step, heal)
            }));
        }
    }
    for (name, place, _) in late {
        let title = format!("`{name}` lasts until the heal");
        let help = "it acts when it ends: give it a `hold` that expires before `heal.at`";
        warnings.push(Problem::at(place, title, "no effect", help));
    }
}

const fn acts_at_end(fault: &FaultForm) -> bool {
    fault.definition().has(Trait::ActsAtEnd)
}

/// Returns whether the heal comes first for a fault that expires at `end` or later, if at all. The
/// heal waits for `steps`, which begin at `start`.
fn lasts_until_heal(start: i64, end: Option<i64>, steps: &[Spanned<StepForm>], heal: i64) -> bool {
    let mut script_end = start;
    for step in steps.iter().map(Spanned::get_ref) {
        let ends_it = step
            .heal
            .as_ref()
            .is_some_and(|it| *it.get_ref() == HealScopeForm::All);
        let waits = step.expect.is_some() || step.invoke.is_some();
        if ends_it || waits && end.is_some() {
            return false;
        }
        let begins = script_end
            .saturating_add(most(&step.after))
            .max(most(&step.at));
        script_end = begins.saturating_add(most(&step.sleep));
    }
    end.is_none_or(|end| end > heal.max(script_end))
}

fn least(time: &Maybe<Ranged<Time>>) -> i64 {
    time.as_ref().map_or(0, |it| it.get_ref().min())
}

fn most(time: &Maybe<Ranged<Time>>) -> i64 {
    time.as_ref().map_or(0, |it| it.get_ref().max())
}
