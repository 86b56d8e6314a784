//! The algorithms one after another: the cheapest that can decide does.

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

/// Which algorithm decided.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Method {
    /// The log's own order.
    Witness = 0,
    /// Zones of unique values.
    Zones = 1,
    /// The breadth-first search.
    Search = 2,
    /// The depth-first search.
    Depth = 3,
    /// The unique values of a set or a queue, or a value that nobody made.
    Unique = 4,
}

impl Method {
    /// Their names, by number.
    pub const NAMES: [&str; 5] = ["witness", "zones", "search", "depth", "unique"];
}

/// What became of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judged {
    /// The answer.
    pub answer: Answer,
    /// Who gave it.
    pub method: Method,
    /// Why the log's order is no linearization, where no operation without a place can be the reason. That is
    /// a finding of its own.
    pub log: Option<Refuted>,
    /// How many steps repair and the searches took.
    pub steps: u64,
    /// Whether what zones found was found by a search over those values as well.
    pub certified: bool,
}

/// An answer for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// There is a linearization.
    Linearizable,
    /// There is none, because of these operations if they are known.
    NotLinearizable(Option<Contradiction>),
    /// The budget did not suffice.
    Unknown(Exhausted),
}

/// Tries the log's order if any of it is known, then zones, then the search.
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

/// Whether the log's order is a witness, as it is or repaired; if not, what is certainly wrong with it. And the steps
/// that its repair took.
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
    // Machines are cheap to make and large to keep.
    let mut machine = InTurn::new(RegisterMachine::new(partition), partition);
    // What has no place may explain a reply, also in ways that repair does not try; a read only by its turn.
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
                "zones give an order that is one, but for turns, which they do not know"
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
            assert_ne!(certified, Some(false), "{contradiction:?} is none");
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
                assert_ne!(certified, Some(false), "{contradiction:?} is none");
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

/// Lets both searches decide. Where processes take turns at one time, `judge` looks for an order in
/// one way in which that can have happened before: there it is found far sooner.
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
                assert_eq!(replayed, Ok(()), "the search gives an order that is one");
            }
            Answer::Linearizable
        }
        Ending::Stuck { .. } => Answer::NotLinearizable(None),
        Ending::Exhausted(reason) => Answer::Unknown(reason),
    };
    Judged {
        answer,
        method: match found.part {
            Part::Breadth => Method::Search,
            Part::Depth => Method::Depth,
        },
        log: None,
        steps: spent + found.steps,
        certified: false,
    }
}
