//! The history of a run whose operations are not those of the key-value store.

use synod_adapter::workload::DynWorkload;

use super::model_history::ModelHistory;
use super::transaction_history::TransactionHistory;
use crate::checkers::filter::ISOLATION;
use crate::trace::event::{Event, Stamp};
use crate::verdict::RunFailure;
use crate::verdict::linearizability::LINEARIZABILITY;

#[derive(Clone, Debug)]
pub(crate) enum OwnHistory {
    Model(ModelHistory),
    Transactions(TransactionHistory),
}

impl OwnHistory {
    /// Returns an empty history, or `None` if no check applies to that of `workload`.
    pub fn new(workload: &'static dyn DynWorkload, has_machine: bool) -> Option<Self> {
        match workload.transactions() {
            Some(it) => Some(Self::Transactions(TransactionHistory::new(it.level))),
            None => ModelHistory::new(workload, has_machine).map(Self::Model),
        }
    }

    /// Returns a copy for an audit, unless another check covers the audit's reads.
    pub fn for_audit(&self) -> Option<Self> {
        match self {
            Self::Model(history) => history.for_audit().map(Self::Model),
            Self::Transactions(_) => Some(self.clone()),
        }
    }

    pub fn on(&mut self, stamp: Stamp, event: &Event<'_>) {
        match (self, event) {
            (Self::Model(history), Event::Machine { event, .. }) => {
                history.on_machine_event(stamp, event);
            }
            (Self::Model(history), _) => history.on(stamp, event),
            (Self::Transactions(history), _) => history.on(stamp, event),
        }
    }

    /// Returns the name of the check.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Model(_) => LINEARIZABILITY,
            Self::Transactions(_) => ISOLATION,
        }
    }

    /// Returns the number of operations that test the check.
    pub fn comparisons(&self) -> u64 {
        match self {
            Self::Model(history) => history.len() as u64,
            Self::Transactions(history) => history.overlaps(),
        }
    }

    /// Returns the failure or the inconclusive result, if the history does not pass.
    pub fn check(&self) -> Option<RunFailure> {
        match self {
            Self::Model(history) => history.check(),
            Self::Transactions(history) => history.check(),
        }
    }
}
