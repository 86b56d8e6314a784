//! Checks one register by trying the algorithms from cheapest to most expensive.

use crate::checker::budget::{Budget, Exhausted};
use crate::checker::contradiction::Contradiction;
use crate::checker::machine::Machine;
use crate::checker::partition::{OPEN, Partition, Places, Step};
use crate::checker::portfolio::{Part, both};
use crate::checker::register::RegisterMachine;
use crate::checker::repair::repair;
use crate::checker::restriction::{certified, refuted};
use crate::checker::search::Ending;
use crate::checker::turns::InTurn;
use crate::checker::witness::{Refuted, log_order, replay};
use crate::checker::zones::{Zones, zones};

/// The algorithm that reached a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Method {
    /// A replay of the log order.
    Witness = 0,
    /// The zone algorithm for unique writes.
    Zones = 1,
    /// The breadth-first search.
    Search = 2,
    /// The depth-first search.
    Depth = 3,
    /// A fast path for a set, queue or counter, or the check for values that were never written.
    Unique = 4,
}

impl Method {
    /// The names of the methods, indexed by discriminant.
    pub const NAMES: [&str; 5] = ["witness", "zones", "search", "depth", "unique"];
}

/// The result of checking one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judged {
    /// The verdict.
    pub answer: Answer,
    /// The algorithm that reached the verdict.
    pub method: Method,
    /// Why the log order is not a linearization, if operations without a log position cannot be the
    /// cause. This is a bug even if the history is linearizable.
    pub log: Option<Refuted>,
    /// The steps spent on repairing the log order and on searching.
    pub steps: u64,
    /// Whether a search over the values involved confirmed the zone algorithm's contradiction.
    pub certified: bool,
}

impl Judged {
    /// Returns the result for a verdict that one of the searches reached.
    pub(crate) fn by_search(answer: Answer, part: Part, steps: u64) -> Self {
        let method = match part {
            Part::Breadth => Method::Search,
            Part::Depth => Method::Depth,
        };
        Self {
            answer,
            method,
            log: None,
            steps,
            certified: false,
        }
    }
}

/// The verdict on one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The partition is linearizable.
    Linearizable,
    /// The partition is not linearizable. Holds the conflicting operations, if they are known.
    NotLinearizable(Option<Contradiction>),
    /// The budget was exhausted.
    Unknown(Exhausted),
}

/// Checks a register: tries the log order if `places` gives one, then zones, then the searches.
pub fn judge(partition: &Partition<'_>, places: Option<Places<'_>>, budget: Budget) -> Judged {
    let (witnessed, spent) = places.map_or((Err(None), 0), |it| by_the_log(partition, it, budget));
    let Err(log) = witnessed else {
        return Judged {
            answer: Answer::Linearizable,
            method: Method::Witness,
            log: None,
            steps: spent,
            certified: false,
        };
    };
    let left = Budget {
        steps: budget.steps.saturating_sub(spent),
        ..budget
    };
    let judged = without_the_log(partition, left);
    Judged {
        log,
        steps: spent + judged.steps,
        ..judged
    }
}

/// Returns `Ok` if the log order, repaired if necessary, is a linearization. The error holds the
/// reason if the log order is certainly wrong. Also returns the steps spent on repair.
fn by_the_log(
    partition: &Partition<'_>,
    places: Places<'_>,
    budget: Budget,
) -> (Result<(), Option<Refuted>>, u64) {
    let steps = &partition.steps;
    let order = log_order(steps, places);
    if order.is_empty() && steps.iter().any(|step| step.ret != OPEN) {
        return (Err(None), 0);
    }
    // A machine is cheap to build but large, so each stage builds its own.
    let mut machine = InTurn::new(RegisterMachine::new(partition), partition);
    // An operation without a log position may explain a reply, even in ways that `repair` does not
    // try. A read can do so only through a program-order constraint.
    let may_explain = |step: &Step, reply: u32| {
        step.call < steps[reply as usize].ret
            && places(step.id).is_none()
            && !(step.only_reads() && partition.turns.is_empty())
    };
    match replay(&mut machine, steps, &order) {
        Err(Refuted::Missing { .. }) => {}
        Err(Refuted::Reply { operation }) if steps.iter().any(|it| may_explain(it, operation)) => {}
        certain => return (certain.map_err(Some), 0),
    }
    let (repaired, spent) = repair(&mut machine, steps, &order, budget);
    let is_witness = repaired.is_some_and(|order| replay(&mut machine, steps, &order).is_ok());
    (is_witness.then_some(()).ok_or(None), spent)
}

fn without_the_log(partition: &Partition<'_>, budget: Budget) -> Judged {
    let by_zones = zones(partition);
    let mut machine = InTurn::new(RegisterMachine::new(partition), partition);
    match by_zones {
        Zones::Order(order) => {
            let replayed = replay(&mut machine, &partition.steps, &order);
            debug_assert!(
                replayed.is_ok() || !partition.turns.is_empty(),
                "the zone order must be a linearization unless it violates program order"
            );
            if replayed.is_ok() {
                return Judged {
                    answer: Answer::Linearizable,
                    method: Method::Zones,
                    log: None,
                    steps: 0,
                    certified: false,
                };
            }
        }
        Zones::Contradiction(contradiction) => {
            let certified = certified(partition, &contradiction, budget);
            assert_ne!(
                certified,
                Some(false),
                "a search disproved {contradiction:?}"
            );
            return Judged {
                answer: Answer::NotLinearizable(Some(contradiction)),
                method: Method::Zones,
                log: None,
                steps: 0,
                certified: certified == Some(true),
            };
        }
        Zones::Inapplicable => {
            if let Some(contradiction) = refuted(partition) {
                let certified = certified(partition, &contradiction, budget);
                assert_ne!(
                    certified,
                    Some(false),
                    "a search disproved {contradiction:?}"
                );
                return Judged {
                    answer: Answer::NotLinearizable(Some(contradiction)),
                    method: Method::Zones,
                    log: None,
                    steps: 0,
                    certified: certified == Some(true),
                };
            }
        }
    }
    searched(&mut machine, partition, budget, without_the_log)
}

/// Decides a partition with both searches. If it has program-order constraints, first calls `judge`
/// with half the steps on the stricter [`Partition::told_apart`], where an order is found much
/// faster.
pub(super) fn searched<K: Machine>(
    machine: &mut K,
    partition: &Partition<'_>,
    mut budget: Budget,
    judge: impl FnOnce(&Partition<'_>, Budget) -> Judged,
) -> Judged {
    let mut spent = 0;
    if let Some(apart) = partition.told_apart() {
        let half = Budget {
            steps: budget.steps / 2,
            ..budget
        };
        let judged = judge(&apart, half);
        if judged.answer == Answer::Linearizable {
            return judged;
        }
        spent = judged.steps;
        budget.steps = budget.steps.saturating_sub(spent);
    }
    let found = both(machine, &partition.steps, &partition.events, budget);
    let answer = match found.ending {
        Ending::Linearizable { order } => {
            if found.part == Part::Depth {
                machine.stop_pruning();
                let replayed = replay(machine, &partition.steps, &order);
                assert_eq!(replayed, Ok(()), "the search returned an invalid order");
            }
            Answer::Linearizable
        }
        Ending::Stuck { .. } => Answer::NotLinearizable(None),
        Ending::Exhausted(reason) => Answer::Unknown(reason),
    };
    Judged::by_search(answer, found.part, spent + found.steps)
}
