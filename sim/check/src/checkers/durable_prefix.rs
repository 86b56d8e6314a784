//! The prefix of the chosen log that one replica holds on its disk.

use std::collections::BTreeSet;

use synod_adapter::ids::Node;
use synod_adapter::process::DurableRecord;

use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::tallies::Tally;

/// Finds the first chosen slot that a disk holds neither as an accept, nor as a learned value, nor
/// in a snapshot.
#[derive(Clone, Default, Debug)]
pub(super) struct DurablePrefix {
    /// The disk is known to hold all slots below this one.
    below: u64,
    /// The slots from `below` on whose chosen value the disk holds as a learned value.
    learned: BTreeSet<u64>,
}

impl DurablePrefix {
    /// Adds a record that has become durable. The reference model already tracks the accepts.
    pub fn add(&mut self, model: &ReferenceModel, record: &DurableRecord) {
        match *record {
            DurableRecord::Snapshot { below } => self.advance_to(below),
            DurableRecord::Learned { slot, value }
                if slot >= self.below && model.chosen(slot) == Some(value) =>
            {
                self.learned.insert(slot);
            }
            _ => {}
        }
    }

    /// Returns the first slot below `end` that the disk of `node` lacks.
    pub fn first_missing(&mut self, model: &ReferenceModel, node: Node, end: u64) -> Option<u64> {
        let is_held = |slot: &u64| {
            let is_copy = |tally: &Tally| {
                tally.is_accepted_by(node) && model.chosen(*slot) == Some(tally.value)
            };
            self.learned.contains(slot) || model.tallies().of(*slot).iter().any(is_copy)
        };
        let missing = (self.below..end).find(|slot| !is_held(slot));
        self.advance_to(missing.unwrap_or(end));
        missing
    }

    fn advance_to(&mut self, below: u64) {
        if below > self.below {
            self.below = below;
            self.learned = self.learned.split_off(&below);
        }
    }
}
