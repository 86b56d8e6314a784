//! The recovery audit: a fork in which all faults end now, with a random core and under load.
//!
//! A run heals once, with one core and with idle clients, and the last-quorum audit restarts every
//! replica. Idleness and restarts both rescue a replica that is stuck. This fork keeps the running
//! processes of its core, and a client writes without a pause. The core must commit a write, and
//! each intact voter that is sent a proposal must accept again.

use std::collections::BTreeSet;

use synod_adapter::ids::Node;
use synod_adapter::process::Claim;

/// The reason why the fork of a recovery audit has missed its deadline.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RecoveryStall {
    /// No write was acknowledged. The texts describe the replicas that are not serving.
    NoWrite(Vec<String>),
    /// Writes were acknowledged, but this voter took part in none.
    SilentVoter(Node),
}

/// The part that replicas have taken in phase 2 since the fork, according to their messages.
#[derive(Clone, Debug, Default)]
pub(super) struct Participation {
    asked: BTreeSet<Node>,
    active: BTreeSet<Node>,
}

impl Participation {
    pub fn on_message(&mut self, from: Node, to: Node, claim: &Claim) {
        if matches!(claim, Claim::Proposal { .. }) {
            self.asked.insert(to);
        }
        if matches!(claim, Claim::Proposal { .. } | Claim::Votes(..)) {
            self.active.insert(from);
        }
    }

    /// Returns the replicas that were sent a proposal, and have neither accepted nor proposed. There
    /// are none while no replica that was asked has answered, as with a reader that decodes only
    /// proposals.
    pub fn silent(&self) -> impl Iterator<Item = Node> {
        let shows_accepts = !self.asked.is_disjoint(&self.active);
        self.asked
            .difference(&self.active)
            .copied()
            .filter(move |_| shows_accepts)
    }
}
