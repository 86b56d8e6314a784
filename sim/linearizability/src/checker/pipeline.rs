//! Checks one register by trying the algorithms from cheapest to most expensive.

use crate::checker::DEBUG_CHECKS;
use crate::checker::breadth_first::{Remember, SearchResult};
use crate::checker::budget::{Budget, Exhausted};
use crate::checker::contradiction::Contradiction;
use crate::checker::machine::Machine;
use crate::checker::partition::{LogPositions, NO_RETURN, Partition, Step};
use crate::checker::portfolio::{SearchKind, search_portfolio};
use crate::checker::program_order::ProgramOrderMachine;
use crate::checker::register::RegisterMachine;
use crate::checker::repair::repair;
use crate::checker::restriction::{confirm_by_search, refute_unique_writes};
use crate::checker::witness::{OrderViolation, log_order, replay};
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
    /// A fast path for a set, queue, counter or transactions, or the check for values that were never written.
    Unique = 4,
}

impl Method {
    /// The names of the methods, indexed by discriminant.
    pub const NAMES: [&str; 5] = ["witness", "zones", "search", "depth", "unique"];
}

/// The algorithms that a check of one partition may use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Algorithms {
    /// All but the two general searches.
    FastPaths,
    All,
}

/// The result of checking one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionReport {
    /// The verdict.
    pub answer: PartitionVerdict,
    /// The algorithm that reached the verdict.
    pub method: Method,
    /// Why the log order is not a linearization, if operations without a log position cannot be the
    /// cause. This is a bug even if the history is linearizable.
    pub log: Option<OrderViolation>,
    /// The steps spent on repairing the log order and on searching.
    pub steps: u64,
    /// Whether a search over the values involved confirmed the zone algorithm's contradiction.
    pub certified: bool,
}

impl PartitionReport {
    /// Returns a result that is not certified and does not blame the log order.
    pub(crate) fn new(answer: PartitionVerdict, method: Method, steps: u64) -> Self {
        Self {
            answer,
            method,
            log: None,
            steps,
            certified: false,
        }
    }

    /// Returns the result for a partition that [`Algorithms::FastPaths`] cannot decide.
    pub(crate) fn needs_search() -> Self {
        Self::by_search(
            PartitionVerdict::Unknown(Exhausted::Steps),
            SearchKind::Breadth,
            0,
        )
    }

    /// Returns the result for a verdict that one of the searches reached.
    pub(crate) fn by_search(answer: PartitionVerdict, part: SearchKind, steps: u64) -> Self {
        let method = match part {
            SearchKind::Breadth => Method::Search,
            SearchKind::Depth => Method::Depth,
        };
        Self::new(answer, method, steps)
    }
}

/// The verdict on one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PartitionVerdict {
    /// The partition is linearizable.
    Linearizable,
    /// The partition is not linearizable. Holds the conflicting operations, if they are known.
    NotLinearizable(Option<Contradiction>),
    /// The budget was exhausted.
    Unknown(Exhausted),
}

/// Checks a register: tries the log order if `places` gives one, then zones, then the searches.
pub fn check_partition(
    partition: &Partition<'_>,
    places: Option<LogPositions<'_>>,
    budget: Budget,
) -> PartitionReport {
    check_partition_with(partition, places, Algorithms::All, budget)
}

pub(super) fn check_partition_with(
    partition: &Partition<'_>,
    places: Option<LogPositions<'_>>,
    algorithms: Algorithms,
    budget: Budget,
) -> PartitionReport {
    let (witnessed, spent) =
        places.map_or((Err(None), 0), |it| check_log_order(partition, it, budget));
    let Err(log) = witnessed else {
        return PartitionReport::new(PartitionVerdict::Linearizable, Method::Witness, spent);
    };
    let left = budget.with_steps(budget.steps.saturating_sub(spent));
    let decided = check_without_log(partition, algorithms, left);
    PartitionReport {
        log,
        steps: spent + decided.steps,
        ..decided
    }
}

/// Returns `Ok` if the log order, repaired if necessary, is a linearization. The error holds the
/// reason if the log order is certainly wrong. Also returns the steps spent on repair.
fn check_log_order(
    partition: &Partition<'_>,
    places: LogPositions<'_>,
    budget: Budget,
) -> (Result<(), Option<OrderViolation>>, u64) {
    let steps = &partition.steps;
    let order = log_order(steps, places);
    if order.is_empty() && steps.iter().any(|step| step.ret != NO_RETURN) {
        return (Err(None), 0);
    }
    // A machine is cheap to build but large, so each stage builds its own.
    let mut machine = ProgramOrderMachine::new(RegisterMachine::new(partition), partition);
    // An operation without a log position may explain a reply, even in ways that `repair` does not
    // try. A read can do so only through a program-order constraint.
    let may_explain = |step: &Step, reply: u32| {
        step.call < steps[reply as usize].ret
            && places(step.id).is_none()
            && !(step.only_reads() && partition.turns.is_empty())
    };
    match replay(&mut machine, steps, &order) {
        Err(OrderViolation::Missing { .. }) => {}
        Err(OrderViolation::Reply { operation })
            if steps.iter().any(|it| may_explain(it, operation)) => {}
        certain => return (certain.map_err(Some), 0),
    }
    let (repaired, spent) = repair(&mut machine, steps, &order, budget);
    let is_witness = repaired.is_some_and(|order| replay(&mut machine, steps, &order).is_ok());
    (is_witness.then_some(()).ok_or(None), spent)
}

fn check_without_log(
    partition: &Partition<'_>,
    algorithms: Algorithms,
    budget: Budget,
) -> PartitionReport {
    let by_zones = zones(partition);
    let mut machine = ProgramOrderMachine::new(RegisterMachine::new(partition), partition);
    let contradiction = match by_zones {
        Zones::Order(order) => {
            let replayed = replay(&mut machine, &partition.steps, &order);
            assert!(
                !DEBUG_CHECKS || replayed.is_ok() || !partition.turns.is_empty(),
                "the zone order must be a linearization unless it violates program order"
            );
            if replayed.is_ok() {
                return PartitionReport::new(PartitionVerdict::Linearizable, Method::Zones, 0);
            }
            None
        }
        Zones::Contradiction(contradiction) => Some(contradiction),
        Zones::Inapplicable => refute_unique_writes(partition),
    };
    if let Some(contradiction) = contradiction {
        let certified = confirm_by_search(partition, &contradiction, budget);
        assert_ne!(
            certified,
            Some(false),
            "a search disproved {contradiction:?}"
        );
        return PartitionReport {
            answer: PartitionVerdict::NotLinearizable(Some(contradiction)),
            method: Method::Zones,
            log: None,
            steps: 0,
            certified: certified == Some(true),
        };
    }
    if algorithms == Algorithms::FastPaths {
        return PartitionReport::needs_search();
    }
    check_by_search(&mut machine, partition, budget, |strict, budget| {
        check_without_log(strict, algorithms, budget)
    })
}

/// Decides a partition with both searches. If it has program-order constraints, first calls `judge`
/// with half the steps on the stricter [`Partition::with_strict_program_order`], where an order is found much
/// faster.
pub(super) fn check_by_search<K: Machine>(
    machine: &mut K,
    partition: &Partition<'_>,
    mut budget: Budget,
    judge: impl FnOnce(&Partition<'_>, Budget) -> PartitionReport,
) -> PartitionReport {
    let mut spent = 0;
    if let Some(apart) = partition.with_strict_program_order() {
        let half = budget.with_steps(budget.steps / 2);
        let decided = judge(&apart, half);
        if decided.answer == PartitionVerdict::Linearizable {
            return decided;
        }
        spent = decided.steps;
        budget.steps = budget.steps.saturating_sub(spent);
    }
    let Partition { steps, events, .. } = partition;
    let found = search_portfolio(machine, steps, events, Remember::Verdict, budget);
    let answer = match found.ending {
        SearchResult::Linearizable { order } => {
            if found.part == SearchKind::Depth {
                machine.stop_pruning();
                let replayed = replay(machine, steps, &order);
                assert_eq!(replayed, Ok(()), "the search returned an invalid order");
            }
            PartitionVerdict::Linearizable
        }
        SearchResult::Stuck { .. } => PartitionVerdict::NotLinearizable(None),
        SearchResult::Exhausted(reason) => PartitionVerdict::Unknown(reason),
    };
    PartitionReport::by_search(answer, found.part, spent + found.steps)
}
