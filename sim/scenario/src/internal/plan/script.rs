//! Separates the steps that a scenario lists from those that only carry keys.
//!
//! The released types of a plan cannot gain fields. `cluster.learners`, `cluster.raise-version` and the
//! `replica` of an `invoke` are therefore stored as further `Verb::Inject` steps.

use super::{Step, Verb};
use crate::internal::fault::Fault;

/// The script of a plan, in the shape of its scenario file.
#[derive(Debug)]
#[non_exhaustive]
pub struct Script<'a> {
    /// The keys of `[cluster]` that prepare the run.
    pub setup: Vec<&'a Fault>,
    /// The `[[step]]` tables.
    pub steps: Vec<WrittenStep<'a>>,
}

/// One `[[step]]` table.
#[derive(Debug)]
#[non_exhaustive]
pub struct WrittenStep<'a> {
    /// The stored step that has the table's time, line and number.
    pub first: &'a Step,
    /// The action.
    pub verb: &'a Verb,
    /// The keys with which an `invoke` addresses one replica.
    pub route: Option<&'a Fault>,
}

impl<'a> Script<'a> {
    /// Groups the `stored` steps of a plan.
    #[must_use]
    pub fn of(stored: &'a [Step]) -> Self {
        let setup = Vec::from_iter(stored.iter().map_while(|it| keys_of("cluster", it)));
        let (mut rest, mut steps) = (stored[setup.len()..].iter().peekable(), Vec::new());
        while let Some(first) = rest.next() {
            let route = keys_of("invoke", first);
            let invoke =
                rest.next_if(|it| route.is_some() && matches!(it.verb, Verb::Invoke { .. }));
            steps.push(WrittenStep {
                first,
                verb: &invoke.unwrap_or(first).verb,
                route: invoke.and(route),
            });
        }
        Self { setup, steps }
    }
}

fn keys_of<'a>(table: &str, step: &'a Step) -> Option<&'a Fault> {
    match &step.verb {
        Verb::Inject { fault, .. } if fault.definition().written_in == table => Some(fault),
        _ => None,
    }
}
