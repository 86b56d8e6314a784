//! Notes that keep a reader from misreading the events of a failure summary.

use std::collections::BTreeSet;

use synod_check::trace::event_log::Line;
use synod_check::trace::line_kind::LineKind;
use synod_core::world::counters::Effect;

use super::lines::{LineExt, last, positions};
use super::suspects::Suspects;

/// The maximum number of unfired triggers that are listed.
const TRIGGERS_MAX: usize = 4;

/// Returns the notes on the `selected` events, as rows of text.
pub(super) fn on_events(
    log: &[Line],
    selected: &BTreeSet<usize>,
    suspects: &Suspects,
) -> Vec<String> {
    let mut rows = Vec::new();
    let mut lines = selected.iter().map(|&position| &log[position]);
    let replica = suspects.replica.as_deref().unwrap_or_default();
    let is_fsync = |line: &Line| line.is_step_of(replica, &["sync"]);
    if suspects.mentions.is_about_durability && lines.clone().any(is_fsync) {
        rows.extend([
            "`persists` marks the end of an fsync, which covers only the writes that completed"
                .to_owned(),
            "before it was submitted. An fsync that ends after an accept may not cover it."
                .to_owned(),
        ]);
    }
    let has_failed = |line: &&Line| {
        matches!(line.kind(), LineKind::Completion { .. })
            && line.text.ends_with("fails without effect")
    };
    let observed = &suspects.mentions.values;
    let wrote_observed = |line: &&Line| observed.iter().any(|value| line.has_value(value));
    if suspects.is_about_result
        && let Some(line) = lines.find(|line| has_failed(line) && wrote_observed(line))
    {
        rows.extend([
            format!(
                "The operation that carries this value was reported as failed at #{}. A failed",
                line.number
            ),
            "operation must have no effect, so the checker treats its value as never written."
                .to_owned(),
        ]);
    }
    rows
}

/// Returns the events that armed a fault whose trigger did not fire within `log`.
pub(super) fn unfired_triggers(log: &[Line]) -> Vec<String> {
    let is_unfired = |&position: &usize| {
        let armed = &log[position];
        let LineKind::Fault { name, .. } = armed.kind() else {
            return false;
        };
        let description = armed.text.trim_end_matches("is armed");
        let is_crash = ["kill", "power-loss"].contains(&name);
        let has_fired = log[position..].iter().find_map(|line| match line.kind() {
            LineKind::Fault {
                stage: "never came",
                ..
            } => line.text.starts_with(description).then_some(false),
            LineKind::Fault {
                name: begun,
                stage: "begins",
            } => (begun == name).then_some(true),
            _ => {
                let is_target = || line.actor().is_some_and(|node| armed.mentions(node));
                (is_crash && line.is_step(&[Effect::DiedAtMoment.name()]) && is_target())
                    .then_some(true)
            }
        });
        has_fired != Some(true)
    };
    let is_armed = |line: &Line| matches!(line.kind(), LineKind::Fault { stage: "waits", .. });
    let unfired = last(TRIGGERS_MAX, positions(log, 0, is_armed).filter(is_unfired));
    unfired.iter().map(|&at| log[at].to_string()).collect()
}
