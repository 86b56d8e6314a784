//! Replaces several faults by one.
//!
//! Some failures build up slowly, for example with every election. Each of many faults is then
//! needed, although none is significant, and one long fault or the loss of one message kind may
//! have the same effect. Likewise, two faults of the same kind can often be merged into one that
//! covers the targets and the period of both.

use std::collections::BTreeSet;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::plan::{Plan, TimedFault, Verb};

use crate::shrink::search::ShrinkSearch;

/// A plan with at most this many faults is short enough.
const SHORT_ENOUGH_FAULTS: usize = 5;

impl ShrinkSearch<'_> {
    /// If the plan has many faults, tries to replace them all by one that lasts until the heal.
    pub(super) fn replace_all_faults(&mut self) {
        if self.best.faults().count() <= SHORT_ENOUGH_FAULTS {
            return;
        }
        let kinds = self.case.repro_writer.message_kinds();
        self.take(replace_all_faults(&self.best, &kinds));
    }

    /// Tries to merge pairs of faults of the same kind.
    pub(super) fn merge_faults(&mut self) {
        self.descend(|plan, _| merge_faults(plan));
    }
}

/// Returns plans with a single fault: one of each kind in `plan`, and then the loss of all
/// messages of each of `kinds`.
fn replace_all_faults(plan: &Plan, kinds: &[&str]) -> Vec<Plan> {
    let mut present: Vec<&Fault> = Vec::new();
    for fault in plan.faults() {
        if !present.iter().any(|other| other.kind() == fault.kind()) {
            present.push(fault);
        }
    }
    let lose = |kind: &&str| Fault::new("lose").with("kind", vec![(*kind).to_owned()]);
    let losses = kinds.iter().map(lose);
    let times = plan.nemesis.iter().map(|timed| timed.at);
    let at = times.min().unwrap_or(Instant(0)).min(plan.heal.at);
    let one = |fault| {
        let mut left = plan.clone();
        left.setup.clear();
        left.script
            .retain(|step| !matches!(step.verb, Verb::Inject { .. }));
        left.nemesis = vec![TimedFault {
            number: FaultNumber(1),
            at,
            hold: (plan.heal.at - at).max(Span(1)),
            fault,
        }];
        left
    };
    present
        .into_iter()
        .cloned()
        .chain(losses)
        .map(one)
        .collect()
}

/// Returns plans in which two faults of the same kind are merged.
fn merge_faults(plan: &Plan) -> Vec<Plan> {
    let count = plan.nemesis.len();
    let pairs = (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other)));
    pairs
        .filter_map(|(one, other)| {
            let mut left = plan.clone();
            let other = left.nemesis.remove(other);
            left.nemesis[one] = merged(&left.nemesis[one], &other)?;
            Some(left)
        })
        .collect()
}

/// Merges two faults into one that spans both. Returns `None` if they are incompatible.
fn merged(one: &TimedFault, other: &TimedFault) -> Option<TimedFault> {
    let fault = if one.fault == other.fault {
        one.fault.clone()
    } else {
        union_of_message_faults(&one.fault, &other.fault)?
    };
    let at = one.at.min(other.at);
    let end = (one.at + one.hold).max(other.at + other.hold);
    Some(TimedFault {
        number: one.number,
        at,
        hold: end - at,
        fault,
    })
}

/// Returns a fault on the messages of both, if they are message faults that differ in nothing else.
fn union_of_message_faults(one: &Fault, other: &Fault) -> Option<Fault> {
    let kinds = |fault: &Fault| fault.spec.get::<Option<Vec<String>>>("kind");
    let kinds = union_of_kinds(&kinds(one)?, &kinds(other)?);
    let ends = |key| union_of_targets(&one.spec.get(key), &other.spec.get(key));
    let [one, other] = [one, other].map(|fault| {
        fault
            .clone()
            .with("from", ends("from"))
            .with("to", ends("to"))
            .with("kind", kinds.clone())
            .with("nth", None::<u32>)
    });
    (one == other && one.when.is_none()).then_some(one)
}

fn union_of_targets(one: &ReplicaTarget, other: &ReplicaTarget) -> ReplicaTarget {
    match (one, other) {
        (one, other) if one == other => one.clone(),
        (ReplicaTarget::Nodes(some), ReplicaTarget::Nodes(more)) => {
            let all: BTreeSet<Node> = some.iter().chain(more).copied().collect();
            ReplicaTarget::Nodes(all.into_iter().collect())
        }
        _ => ReplicaTarget::All,
    }
}

/// Returns the union of two lists of message kinds. An empty list means every kind.
fn union_of_kinds(some: &[String], more: &[String]) -> Vec<String> {
    if some.is_empty() || more.is_empty() {
        return Vec::new();
    }
    let all: BTreeSet<&String> = some.iter().chain(more).collect();
    all.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::trial_runner::TrialRunner;
    use synod_builtin::paxos::Synod;
    use synod_core::known_names::names;
    use synod_core::run::RunSpec;
    use synod_scenario::embedded;
    use synod_scenario::form::Repro;
    use synod_scenario::load::parse;
    use synod_scenario::plan::draw::draw;
    use synod_scenario::plan::samples;

    #[test]
    fn merged_fault_covers_both_originals() {
        let lose = |from: &[u8], kind: &str| {
            Fault::new("lose")
                .with(
                    "from",
                    ReplicaTarget::Nodes(from.iter().copied().map(Node).collect()),
                )
                .with("to", ReplicaTarget::Leader)
                .with("kind", vec![kind.to_owned()])
                .with("nth", 1)
        };
        let pause = Fault::on("pause", ReplicaTarget::Leader);
        let plan = samples::with(&[
            (100, 50, pause.clone()),
            (200, 50, lose(&[0], "accept")),
            (210, 10, lose(&[2, 0], "promise")),
            (300, 50, pause.clone()),
        ]);
        let ms = |timed: &TimedFault| (timed.at.0 / 1_000_000, timed.hold.0 / 1_000_000);
        let plans = merge_faults(&plan);
        assert_eq!(plans.len(), 2);
        assert_eq!(
            (ms(&plans[0].nemesis[0]), &plans[0].nemesis[0].fault),
            ((100, 250), &pause)
        );
        let both = &plans[1].nemesis[1];
        assert_eq!(ms(both), (200, 50));
        let kinds = vec!["accept".to_owned(), "promise".to_owned()];
        let expected = lose(&[0, 2], "").with("kind", kinds);
        assert_eq!(both.fault, expected.with("nth", None::<u32>));
    }

    /// The bug lengthens the election timeout after every election. It takes either about a hundred
    /// partitions or the loss of one message kind to expose it.
    #[test]
    fn one_message_loss_replaces_many_partitions() {
        const NAME: &str = "liveness/many-elections";
        const SEED: u64 = 77;
        let file = embedded::files().iter().find(|(name, _)| *name == NAME);
        let (_, text) = file.expect("the scenario is in the library");
        let scenario = parse(NAME, text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let plan = draw(&scenario, SEED).without_lines();
        assert!(plan.faults().count() > 50);
        let spec = RunSpec {
            bug: Some("backoff-never-resets".to_owned()),
            ..RunSpec::new(&Synod, plan.clone())
        };
        let repro = Repro {
            scenario: NAME.to_owned(),
            seed: SEED,
            ..Repro::default()
        };
        let mut case = TrialRunner::of(spec, repro, u64::MAX);
        let plans = replace_all_faults(&plan, &case.repro_writer.message_kinds());
        for plan in &plans {
            assert_eq!(plan.faults().count(), 1);
        }
        assert_eq!(plans[0].nemesis[0].at, plan.nemesis[0].at);
        let candidates: Vec<_> = plans.into_iter().map(Into::into).collect();
        let hit = case
            .first_failing(&candidates)
            .expect("one candidate fails");
        assert_eq!(hit.plan.nemesis[0].fault.kind(), "lose");
    }
}
