//! Counts the engine's assertions. A `sometimes` can trigger faults.

use std::collections::BTreeMap;

use synod_adapter::assert::collector::{Evaluation, Kind};
use synod_adapter::ids::Node;

#[derive(Clone, Debug, Default)]
pub(crate) struct SometimesTracker {
    /// How often each evaluated `sometimes` has held.
    pub counts: BTreeMap<&'static str, u64>,
    /// How often each `always` has held.
    pub always_counts: BTreeMap<&'static str, u64>,
    /// The assertions that have held at a replica since its last output.
    fresh: Vec<(Node, &'static str)>,
}

impl SometimesTracker {
    /// Counts an evaluation. Returns whether it is a `sometimes` that holds for the first time.
    pub fn record(&mut self, node: Node, evaluation: &Evaluation) -> bool {
        if evaluation.kind == Kind::Always && evaluation.held > 0 {
            *self.always_counts.entry(evaluation.name).or_default() += evaluation.held;
        }
        if evaluation.kind != Kind::Sometimes {
            return false;
        }
        let count = self.counts.entry(evaluation.name).or_default();
        *count += evaluation.held;
        let is_first = *count == evaluation.held;
        if evaluation.held > 0 && !self.is_fresh(node, evaluation.name) {
            self.fresh.push((node, evaluation.name));
        }
        is_first && evaluation.held > 0
    }

    /// Gives an assertion a count, so that a sweep lists it even if no run evaluates it.
    pub fn declare(&mut self, kind: Kind, name: &'static str) {
        match kind {
            Kind::Always => _ = self.always_counts.entry(name).or_default(),
            Kind::Sometimes => _ = self.counts.entry(name).or_default(),
            _ => {}
        }
    }

    /// Returns whether `name` has held at `node` since its last output.
    pub fn is_fresh(&self, node: Node, name: &str) -> bool {
        self.fresh.iter().any(|it| it.0 == node && it.1 == name)
    }

    /// Records that `node` has had an output, or has booted.
    #[inline]
    pub fn expire(&mut self, node: Node) {
        self.fresh.retain(|(other, _)| *other != node);
    }
}
