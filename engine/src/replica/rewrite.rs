//! What is open is written into the log once more, so that the segments before it may go (as in the cleaning
//! of Rosenblum and Ousterhout, *The Design and Implementation of a Log-Structured File System*, 1992).
//!
//! Each ballot casts the open votes anew. While nothing is chosen no snapshot is due, and none would help: the
//! log has to stay from its first open vote on. So once enough is overruled, all that is open goes to the log's
//! end, and when it is durable there a snapshot is taken that needs nothing before it.

use super::Replica;
use crate::bugs::Bug;
use crate::effects::{Effects, Rewritten};
use crate::ids::{Lsn, Slot};
use crate::probe::Probe;
use crate::record::Record;
use crate::state_machine::StateMachine;

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// Appends all that counts of the slots that are not applied. Says which record is the last, if there is any.
    pub(super) fn rewrite(&mut self, fx: &mut Effects) -> Option<Lsn> {
        // In the order in which they were cast. Those in chosen slots too: promises tell of a slot by its vote.
        let mut votes: Vec<_> = self.acceptor.votes_from(Slot(0)).collect();
        votes.sort_by_key(|(_, cast)| cast.ballot);
        let votes = votes.into_iter().map(|(slot, cast)| Record::Vote {
            slot,
            ballot: cast.ballot,
            value: cast.value.clone(),
        });
        let waiting = self.learner.all_ahead();
        let waiting = waiting.map(|(slot, value)| Record::Learned {
            slot,
            value: value.clone(),
        });
        self.overruled.rewritten = 0;
        let mut last = None;
        for record in votes.chain(waiting) {
            if let Record::Vote { value, .. } | Record::Learned { value, .. } = &record {
                self.overruled.rewritten += value.0.len() as u64;
            }
            last = Some(self.outbox.append());
            fx.records.push(record);
        }
        last
    }

    /// Much of the log is of no use: sees to a snapshot that does without it. The second one clears it away.
    pub(crate) fn clean(&mut self, fx: &mut Effects) {
        if self.lost.is_some() || self.overruled.last.is_some() {
            return;
        }
        self.overruled.forget();
        self.overruled.last = self.rewrite(fx);
        let from = self.executor.applied_below();
        match self.overruled.last {
            Some(last) => fx.rewritten = Some(Rewritten { from, last }),
            None => self.take_snapshot(fx),
        }
    }

    /// More of the log is durable: goes on with cleaning it, or begins when that is due.
    pub(super) fn clean_when_due(&mut self, fx: &mut Effects) {
        let overruled = &mut self.overruled;
        overruled.on_durable(self.config.block_bytes);
        // On a full disk the store decides, once it knows that the copy fits.
        let is_due =
            overruled.is_too_much(self.config.segment_bytes) && self.low_space_since.is_none();
        let outbox = &self.outbox;
        if overruled
            .last
            .take_if(|last| outbox.has_record(*last))
            .is_some()
        {
            self.take_snapshot(fx);
        } else if self.probe.flip(Bug::OverruledVotesPileUp, is_due, false) {
            self.clean(fx);
        }
    }
}
