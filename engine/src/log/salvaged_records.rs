//! Selects the records of a corrupt log that can still be trusted.
//!
//! The content of a lost group is unknown, but the [`Record::ChosenBelow`] records around it bound
//! its slots. They are at or above the `slot` of the preceding one, since lower slots were already
//! chosen, and below the `end` of the following one. A lost record may have superseded an earlier
//! record for a slot in that range, so those earlier records are dropped.
//!
//! If the log shows that all slots in the range are chosen, the node can learn them again from any
//! peer that has them. Otherwise no record of the log is trusted.

use crate::bugs::Bug;
use crate::ids::Slot;
use crate::probe::Probe;
use crate::record::Record;

/// Receives the intact records and the losses of a log, in order.
#[derive(Default)]
pub(crate) struct SalvagedRecords {
    /// The records so far show that all slots below this one are chosen.
    chosen: Slot,
    /// Every record lost so far was for a slot below this one.
    lost_below: Slot,
    records: Vec<Record>,
}

impl SalvagedRecords {
    /// Returns the trusted records, or `None` if a lost record may have been for a slot that is not
    /// known to be chosen.
    pub(crate) fn finish(self) -> Option<Vec<Record>> {
        (self.lost_below <= self.chosen).then_some(self.records)
    }

    /// Accounts for one or more lost groups.
    pub(crate) fn on_lost_groups<P: Probe>(&mut self, probe: &mut P) {
        let chosen = self.chosen;
        self.lost_below = Slot::MAX;
        if probe.flip(Bug::OverruledVotesAreLeft, true, false) {
            self.retain_slots(|slot| slot < chosen);
        }
    }

    /// Keeps only the accepts and learned values whose slot satisfies `is_trusted`.
    fn retain_slots(&mut self, is_trusted: impl Fn(Slot) -> bool) {
        self.records.retain(|record| match record {
            Record::Vote { slot, .. } | Record::Learned { slot, .. } => is_trusted(*slot),
            Record::ChosenBelow { .. } | Record::Installed { .. } => true,
        });
    }

    /// Adds an intact record.
    pub(crate) fn take(&mut self, record: Record) {
        match &record {
            Record::Vote { .. } | Record::Learned { .. } => {}
            Record::ChosenBelow { slot, end } => {
                self.chosen = self.chosen.max(*slot);
                self.lost_below = self.lost_below.min(*end);
            }
            // Only the snapshot has the chosen values of the slots below.
            Record::Installed { slot: below } => {
                self.chosen = self.chosen.max(*below);
                self.retain_slots(|slot| slot >= *below);
            }
        }
        self.records.push(record);
    }
}
