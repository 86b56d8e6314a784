//! A fault that acts when it ends, and certainly lasts until the heal.

use toml::Spanned;

use crate::fault_template::FaultTemplate;
use crate::form::{FileForm, Maybe};
use crate::kinds::Trait;
use crate::plan::HealScope;
use crate::problem::Problem;
use crate::step_form::StepForm;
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
        let faults = step.faults.iter().filter(acts_at_end);
        let rest = &file.step[index + 1..];
        late.extend(faults.filter(|_| lasts_until_heal(start, end, rest, heal)));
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
            let faults = entry.faults.iter().filter(acts_at_end);
            late.extend(faults.filter(|_| lasts_until_heal(0, Some(end), &file.step, heal)));
        }
    }
    for fault in late {
        let (name, place) = (fault.get_ref().name(), fault.span());
        let title = format!("`{name}` lasts until the heal");
        let help = "it acts when it ends: give it a `hold` that expires before `heal.at`";
        warnings.push(Problem::at(place, title, "no effect", help));
    }
}

fn acts_at_end(fault: &&Spanned<FaultTemplate>) -> bool {
    fault.get_ref().has(Trait::ActsAtEnd)
}

/// Returns whether the heal comes first for a fault that expires at `end` or later, if at all. The
/// heal waits for `steps`, which begin at `start`.
fn lasts_until_heal(start: i64, end: Option<i64>, steps: &[Spanned<StepForm>], heal: i64) -> bool {
    let mut script_end = start;
    for step in steps.iter().map(Spanned::get_ref) {
        let ends_it = step
            .heal
            .as_ref()
            .is_some_and(|it| *it.get_ref() == HealScope::All);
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
