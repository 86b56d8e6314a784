//! Checks a history of transactions against an isolation level.
//!
//! The transactions read and either append to lists or write registers, as in Elle's workloads (Kingsbury and
//! Alvaro, VLDB 2020). Each value must be written to its key only once, so that a read names its writers.
//!
//! 1. `versions` finds the writer of each read, the known order of each key's writes, and the anomalies of single reads.
//! 2. `dependencies` builds the graph of Adya's thesis (1999). `visibility` adds the edges of read atomic and causal
//!    consistency (Biswas and Enea, OOPSLA 2019).
//! 3. `cycle` finds a short cycle.
//! 4. Without one, `search` looks for an order of the remaining writes that keeps the graph acyclic.
//!
//! A verdict is therefore exact, unless the budget runs out.

mod anomaly;
mod cycle;
mod dependencies;
mod graph;
mod level;
mod search;
#[cfg(test)]
mod tests;
mod text;
mod transactions;
mod versions;
mod visibility;

pub use anomaly::{Anomaly, Dependency, DependencyKind, ReadAnomaly};
pub use level::{Guarantee, Level, Ordering};
pub use text::Narrator;
pub use transactions::{Step, StepKind, Transactions, Workload};

use crate::checker::budget::{Budget, Exhausted};
use crate::history::recorded::RecordedHistory;
use versions::Versions;

/// Stands for a missing index.
const NONE: u32 = u32::MAX;

/// The result of [`check`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IsolationVerdict {
    /// The history satisfies the level.
    Valid,
    /// The history violates the level. The list has one example of each kind of anomaly that was found.
    Invalid(Vec<Anomaly>),
    /// No anomaly was found within the budget.
    Exhausted(Exhausted),
    /// No anomaly was found, but the read with this index among the steps has several possible writers.
    Ambiguous(u32),
}

/// The steps that a check may still take.
struct Meter(u64);

impl Meter {
    fn spend(&mut self, steps: usize) -> Result<(), Exhausted> {
        self.0 = self.0.checked_sub(steps as u64).ok_or(Exhausted::Steps)?;
        Ok(())
    }
}

/// Checks `history`, whose operations have the steps in `transactions`, against `level`.
#[must_use]
pub fn check(
    history: &RecordedHistory,
    transactions: &Transactions,
    level: Level,
    budget: Budget,
) -> IsolationVerdict {
    let (versions, mut anomalies) = Versions::new(history, transactions, level.guarantee);
    match find_cycle(&versions, level, budget, anomalies.is_empty()) {
        Ok(cycle) => anomalies.extend(cycle),
        Err(reason) if anomalies.is_empty() => return IsolationVerdict::Exhausted(reason),
        Err(_) => {}
    }
    match versions.ambiguous_read {
        _ if !anomalies.is_empty() => IsolationVerdict::Invalid(anomalies),
        Some(read) => IsolationVerdict::Ambiguous(read),
        None => IsolationVerdict::Valid,
    }
}

fn find_cycle(
    versions: &Versions<'_>,
    level: Level,
    budget: Budget,
    may_search: bool,
) -> Result<Option<Anomaly>, Exhausted> {
    let (mut graph, meter) = (
        dependencies::graph(versions, level),
        &mut Meter(budget.steps),
    );
    let mut order = graph.topological_order(versions.history);
    if let Some(acyclic) = order
        .as_ref()
        .filter(|_| level.guarantee.constrains_visibility())
    {
        visibility::add_edges(
            &mut graph,
            versions,
            level.guarantee,
            acyclic,
            (meter, budget.bytes),
        )?;
        order = graph.topological_order(versions.history);
    }
    match order {
        None => Ok(Some(Anomaly::Cycle(cycle::shortest(&graph)))),
        Some(order) if may_search && level.guarantee.orders_overwrites() => {
            search::refute(graph, versions, &order, meter)
        }
        Some(_) => Ok(None),
    }
}
