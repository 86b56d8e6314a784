//! Compares the configuration that a replica reports with the one that the log determines.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::membership::Configuration;

use super::epochs::Epochs;
use crate::checkers::signal::{Finding, PackedBallot};

/// The epoch and the applied index that a replica has reported in its current boot.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct ReportedEpoch {
    epoch: u64,
    /// The first slot that is not applied.
    applied: u64,
    /// The end of the committed prefix that recovery found. Recovery may apply that prefix without
    /// reporting each slot.
    recovered: u64,
}

impl ReportedEpoch {
    pub(super) fn on_fact(&mut self, fact: &Fact) {
        match *fact {
            Fact::Applied { slot, .. } => self.applied = slot.saturating_add(1),
            Fact::Installed { below, .. } => self.applied = below,
            Fact::Recovered { chosen_below, .. } => self.recovered = chosen_below,
            _ => {}
        }
    }

    /// Checks that a configuration which `node` has adopted is the chosen one of its epoch.
    pub(super) fn on_adopted(
        &mut self,
        epochs: &Epochs,
        node: Node,
        (adopted, first_slot): (&Configuration, u64),
    ) -> Finding {
        let number = adopted.epoch;
        self.epoch = number;
        let Some(epoch) = epochs.get(number) else {
            return Err(format!(
                "{node} adopted epoch {number}, but no quorum has chosen all slots up to the stop \
                 that begins that epoch"
            ));
        };
        if !has_same_members(adopted, &epoch.configuration) {
            return Err(format!(
                "{node} adopted epoch {number} with other members than the log has chosen"
            ));
        }
        // A replica reports the first epoch only when something other than its members changes.
        if number > 0 && first_slot != epoch.first_slot {
            return Err(format!(
                "{node} began epoch {number} at slot {first_slot}, but the chosen stop makes it \
                 begin at slot {}",
                epoch.first_slot
            ));
        }
        Ok(())
    }

    /// Checks, between two steps, that `node` is in the epoch of its applied state.
    pub(super) fn check_follows_state(&self, epochs: &Epochs, node: Node) -> Finding {
        let least = epochs.number_at(self.applied);
        let most = epochs.number_at(self.applied.max(self.recovered));
        if (least..=most).contains(&self.epoch) {
            return Ok(());
        }
        Err(format!(
            "{node} is in epoch {} after applying the log up to slot {}, but that log leads to \
             epoch {least}",
            self.epoch,
            self.applied.saturating_sub(1)
        ))
    }

    /// Checks that `node` may be a candidate at `ballot`.
    pub(super) fn check_campaign(
        &self,
        epochs: &Epochs,
        node: Node,
        ballot: PackedBallot,
    ) -> Finding {
        epochs.check_has_begun(ballot, format_args!("{node} campaigned"))?;
        let number = epochs.number_of(ballot);
        if !epochs.is_voter(node, ballot) {
            return Err(format!(
                "{node} campaigned at ballot {ballot}, but it is not a voter of epoch {number}"
            ));
        }
        // The facts of a step precede its other events, so `epoch` is never ahead of the campaign.
        if number < self.epoch {
            return Err(format!(
                "{node} campaigned at ballot {ballot} of epoch {number}, although it had already \
                 adopted epoch {}",
                self.epoch
            ));
        }
        Ok(())
    }
}

/// Returns whether two configurations have the same voters and the same learners.
pub fn has_same_members(one: &Configuration, other: &Configuration) -> bool {
    one.voters == other.voters && one.learners == other.learners
}
