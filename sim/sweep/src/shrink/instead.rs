//! One fault instead of many: where the run needs so many that taking them out one by one leaves a
//! list that nobody reads, one of them that lasts, or the loss of one kind of messages, may do as much.
//!
//! What fails slowly, a little more with every election, is the usual case: each fault is needed then,
//! and none of them matters. Where two of a kind matter, one that strikes whoever and whenever either
//! did may do as well.

use std::collections::BTreeSet;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_scenario::fault::{Aim, Fault, MessageFault, Who};
use synod_scenario::plan::{Plan, Timed, Verb};

use crate::shrink::search::Search;

/// A list of so many faults can be read.
const FEW: usize = 5;

impl Search<'_> {
    /// Tries one fault for as long as there are any, if they are many.
    pub(super) fn one_for_all(&mut self) {
        if self.best.faults().count() <= FEW {
            return;
        }
        let kinds = self.case.scribe.message_kinds();
        let candidates: Vec<_> = one_for_all(&self.best, &kinds)
            .into_iter()
            .map(Into::into)
            .collect();
        self.take(&candidates);
    }

    /// Tries one fault for two of a kind.
    pub(super) fn two_in_one(&mut self) {
        self.descend(|plan, _| two_in_one(plan));
    }
}

/// Plans with one fault instead of all: those that there are, each kind once, then the loss of all
/// messages of a kind.
fn one_for_all(plan: &Plan, kinds: &[&str]) -> Vec<Plan> {
    let mut present: Vec<&Fault> = Vec::new();
    for fault in plan.faults() {
        if !present.iter().any(|other| other.kind() == fault.kind()) {
            present.push(fault);
        }
    }
    let losses = kinds.iter().map(|kind| Fault::Messages {
        aim: Aim {
            from: Who::All,
            to: Who::All,
            kinds: vec![(*kind).to_owned()],
            nth: None,
        },
        fault: MessageFault::Lose(1_000_000),
    });
    let times = plan.nemesis.iter().map(|timed| timed.at);
    let at = times.min().unwrap_or(Instant(0)).min(plan.heal.at);
    let one = |fault| {
        let mut left = plan.clone();
        left.script
            .retain(|step| !matches!(step.verb, Verb::Inject { .. }));
        left.nemesis = vec![Timed {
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

/// Plans in which two faults of a kind are one.
fn two_in_one(plan: &Plan) -> Vec<Plan> {
    let count = plan.nemesis.len();
    let pairs = (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other)));
    pairs
        .filter_map(|(one, other)| {
            let mut left = plan.clone();
            let other = left.nemesis.remove(other);
            left.nemesis[one] = both(&left.nemesis[one], &other)?;
            Some(left)
        })
        .collect()
}

/// One fault from when the first of these begins until the last is over, if they are of a kind.
fn both(one: &Timed, other: &Timed) -> Option<Timed> {
    let fault = match (&one.fault, &other.fault) {
        (same, fault) if same == fault => fault.clone(),
        (
            Fault::Messages { aim, fault },
            Fault::Messages {
                aim: also,
                fault: same,
            },
        ) if fault == same => Fault::Messages {
            aim: Aim {
                from: either(&aim.from, &also.from),
                to: either(&aim.to, &also.to),
                kinds: kinds(&aim.kinds, &also.kinds),
                nth: None,
            },
            fault: fault.clone(),
        },
        _ => return None,
    };
    let at = one.at.min(other.at);
    let end = (one.at + one.hold).max(other.at + other.hold);
    Some(Timed {
        number: one.number,
        at,
        hold: end - at,
        fault,
    })
}

fn either(one: &Who, other: &Who) -> Who {
    match (one, other) {
        (one, other) if one == other => one.clone(),
        (Who::Nodes(some), Who::Nodes(more)) => {
            let all: BTreeSet<Node> = some.iter().chain(more).copied().collect();
            Who::Nodes(all.into_iter().collect())
        }
        _ => Who::All,
    }
}

/// None means any.
fn kinds(some: &[String], more: &[String]) -> Vec<String> {
    if some.is_empty() || more.is_empty() {
        return Vec::new();
    }
    let all: BTreeSet<&String> = some.iter().chain(more).collect();
    all.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::brief::Scribe;
    use crate::shrink::case::{Case, Goal, Spent};
    use synod_core::glossary::names;
    use synod_core::run::{RunSpec, run};
    use synod_scenario::embedded;
    use synod_scenario::form::Repro;
    use synod_scenario::load::parse;
    use synod_scenario::plan::draw::draw;
    use synod_scenario::plan::samples;

    #[test]
    fn two_of_a_kind_become_one_that_does_what_either_did() {
        let lose = |from: &[u8], kind: &str| Fault::Messages {
            aim: Aim {
                from: Who::Nodes(from.iter().copied().map(Node).collect()),
                to: Who::Leader,
                kinds: vec![kind.to_owned()],
                nth: Some(1),
            },
            fault: MessageFault::Lose(1_000_000),
        };
        let pause = Fault::Pause(Who::Leader);
        let plan = samples::with(&[
            (100, 50, pause.clone()),
            (200, 50, lose(&[0], "accept")),
            (210, 10, lose(&[2, 0], "promise")),
            (300, 50, pause.clone()),
        ]);
        let ms = |timed: &Timed| (timed.at.0 / 1_000_000, timed.hold.0 / 1_000_000);
        let plans = two_in_one(&plan);
        assert_eq!(plans.len(), 2);
        assert_eq!(
            (ms(&plans[0].nemesis[0]), &plans[0].nemesis[0].fault),
            ((100, 250), &pause)
        );
        let both = &plans[1].nemesis[1];
        assert_eq!(ms(both), (200, 50));
        let Fault::Messages { aim, .. } = &both.fault else {
            panic!("{both:?}");
        };
        assert_eq!(aim.from, Who::Nodes(vec![Node(0), Node(2)]));
        assert_eq!((&aim.to, aim.nth), (&Who::Leader, None));
        assert_eq!(aim.kinds, ["accept", "promise"]);
    }

    /// Patience grows with each election here, for ever: it takes a hundred cut-off leaders, or a lost
    /// kind of messages.
    #[test]
    fn one_loss_does_what_a_hundred_cuts_did() {
        const NAME: &str = "liveness/many-elections";
        const SEED: u64 = 77;
        let file = embedded::files().iter().find(|(name, _)| *name == NAME);
        let (_, text) = file.expect("it is in the library");
        let scenario = parse(NAME, text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let plan = draw(&scenario, SEED).without_lines();
        assert!(plan.faults().count() > 50);
        let spec = RunSpec {
            bug: Some("backoff-never-resets".to_owned()),
            ..RunSpec::new(plan.clone())
        };
        let goal = Goal::of(&run(&spec).record).expect("it fails");
        let scribe = Scribe::new(Repro {
            scenario: NAME.to_owned(),
            seed: SEED,
            ..Repro::default()
        });
        let plans = one_for_all(&plan, &scribe.message_kinds());
        for plan in &plans {
            assert_eq!(plan.faults().count(), 1);
        }
        assert_eq!(plans[0].nemesis[0].at, plan.nemesis[0].at);
        let mut case = Case {
            spec,
            goal,
            scribe,
            jobs: 1,
            budget: u64::MAX,
            halt: &|| false,
            ground: None,
            is_by_the_bug: false,
            spent: Spent::default(),
            tried: BTreeSet::new(),
        };
        let candidates: Vec<_> = plans.into_iter().map(Into::into).collect();
        let hit = case.first(&candidates).expect("one of them does");
        assert_eq!(hit.plan.nemesis[0].fault.kind(), "lose");
    }
}
