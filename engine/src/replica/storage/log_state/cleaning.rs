//! Log cleaning: copies the uncommitted slots to the end of the log, so that older segments can be
//! deleted (Rosenblum and Ousterhout, *The Design and Implementation of a Log-Structured File
//! System*, 1992).
//!
//! Each new ballot accepts the uncommitted slots again. While nothing is chosen, no snapshot is
//! due, and a snapshot would not help: the log must be kept from its first uncommitted accept on.
//! So once enough accepts are superseded, the current records are appended again. When they are
//! durable, the replica takes a snapshot that needs no earlier segment.

use super::LogState;
use crate::effects::LogRewrite;
use crate::replica::prelude::*;

impl LogState {
    /// Resets the count of superseded accepts, because a snapshot will let the old segments go.
    pub const fn on_snapshot_due(&mut self) {
        self.superseded.reset();
    }

    /// Counts an accept that was superseded before the boot. The records do not show which accepts
    /// shared a block, so each counts as a block.
    pub fn on_superseded_record(&mut self, value: &Value, block_bytes: u32) {
        self.superseded.add(value);
        self.superseded.on_durable(block_bytes);
    }

    /// Appends the current records of all unapplied slots. Returns the last record, if there are
    /// any.
    pub fn rewrite(&mut self, core: &mut Core<impl Probe>, fx: &mut Effects) -> Option<Lsn> {
        // Write the accepts in ballot order, as they were made. Include those of slots that are
        // chosen out of order, because a promise reports a slot only if the slot has an accept.
        let mut votes: Vec<_> = core.acceptor.accepts_from(Slot(0)).collect();
        votes.sort_by_key(|(_, cast)| cast.ballot);
        let votes = votes.into_iter().map(|(slot, cast)| Record::Vote {
            slot,
            ballot: cast.ballot,
            value: cast.value.clone(),
        });
        let waiting = core.learner.all_unreleased();
        let waiting = waiting.map(|(slot, value)| Record::Learned {
            slot,
            value: value.clone(),
        });
        self.superseded.rewritten_bytes = 0;
        let mut last = None;
        for record in votes.chain(waiting) {
            if let Record::Vote { value, .. } | Record::Learned { value, .. } = &record {
                self.superseded.rewritten_bytes += value.0.len() as u64;
            }
            last = Some(core.outbox.append());
            fx.records.push(record);
        }
        last
    }

    /// Starts to rewrite the slots from the applied index `from` on, unless a rewrite is in
    /// progress. Returns whether there are none, so that the snapshot is due at once.
    pub fn clean(&mut self, from: Slot, core: &mut Core<impl Probe>, fx: &mut Effects) -> bool {
        if self.superseded.last_rewritten_record.is_some() {
            return false;
        }
        return_if!(core.flip(Bug::OverruledVotesPileUp, false, true), false);
        self.superseded.reset();
        let last = self.rewrite(core, fx);
        self.superseded.last_rewritten_record = last;
        if let Some(last) = last {
            fx.rewritten = Some(LogRewrite { from, last });
        }
        last.is_none()
    }

    /// Counts an fsync. Returns whether it has completed a rewrite, whose snapshot is then due.
    pub fn take_rewritten(&mut self, core: &Core<impl Probe>) -> bool {
        self.superseded.on_durable(core.config.block_bytes);
        let is_durable = |last: &mut Lsn| core.outbox.is_record_durable(*last);
        let last = &mut self.superseded.last_rewritten_record;
        last.take_if(is_durable).is_some()
    }

    /// Whether a rewrite is due. On a full disk the store decides, once the copy fits.
    pub fn is_cleaning_due(&self, config: &Config) -> bool {
        self.superseded.exceeds_limit(config.segment_bytes) && !self.is_low_on_space()
    }
}
