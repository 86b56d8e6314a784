//! Log cleaning: copies the uncommitted slots to the end of the log, so that older segments can be
//! deleted (Rosenblum and Ousterhout, *The Design and Implementation of a Log-Structured File
//! System*, 1992).
//!
//! Each new ballot accepts the uncommitted slots again. While nothing is chosen, no snapshot is
//! due, and a snapshot would not help: the log must be kept from its first uncommitted accept on.
//! So once enough accepts are superseded, the current records are appended again. When they are
//! durable, the replica takes a snapshot that needs no earlier segment.

use super::Replica;
use crate::bugs::{Bug, return_if};
use crate::effects::{Effects, LogRewrite};
use crate::ids::{Lsn, Slot};
use crate::probe::Probe;
use crate::record::Record;
use crate::streaming::StreamingStateMachine;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Appends the current records of all unapplied slots. Returns the last record, if there are
    /// any.
    pub(super) fn rewrite_uncommitted(&mut self, fx: &mut Effects) -> Option<Lsn> {
        // Write the accepts in ballot order, as they were made. Include those of slots that are
        // chosen out of order, because a promise reports a slot only if the slot has an accept.
        let mut votes: Vec<_> = self.acceptor.accepts_from(Slot(0)).collect();
        votes.sort_by_key(|(_, cast)| cast.ballot);
        let votes = votes.into_iter().map(|(slot, cast)| Record::Vote {
            slot,
            ballot: cast.ballot,
            value: cast.value.clone(),
        });
        let waiting = self.learner.all_unreleased();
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
            last = Some(self.outbox.append());
            fx.records.push(record);
        }
        last
    }

    /// Rewrites the uncommitted slots and then takes a snapshot that needs no older segment. The
    /// old segments are deleted after the second such snapshot, since two snapshots are kept.
    pub(crate) fn clean_log(&mut self, fx: &mut Effects) {
        if self.repair.is_some() || self.superseded.last_rewritten_record.is_some() {
            return;
        }
        return_if!(self.probe.flip(Bug::OverruledVotesPileUp, false, true));
        self.superseded.reset();
        self.superseded.last_rewritten_record = self.rewrite_uncommitted(fx);
        let from = self.executor.applied_below();
        match self.superseded.last_rewritten_record {
            Some(last) => fx.rewritten = Some(LogRewrite { from, last }),
            None => self.take_snapshot(fx),
        }
    }

    /// After an fsync, takes the snapshot of a completed rewrite, or starts a rewrite if that is
    /// due.
    pub(super) fn clean_log_if_due(&mut self, fx: &mut Effects) {
        let overruled = &mut self.superseded;
        overruled.on_durable(self.config.block_bytes);
        // On a full disk the store decides, once it knows that the copy fits.
        let is_due =
            overruled.exceeds_limit(self.config.segment_bytes) && self.low_space_since.is_none();
        let outbox = &self.outbox;
        if overruled
            .last_rewritten_record
            .take_if(|last| outbox.is_record_durable(*last))
            .is_some()
        {
            self.take_snapshot(fx);
        } else if is_due {
            self.clean_log(fx);
        }
    }
}
