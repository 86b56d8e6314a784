//! The pages of a promise: an acceptor builds them, and a candidate requests them one at a time.

use crate::outbox::AfterPromise;
use crate::replica::prelude::*;

impl<P: Probe> Core<P> {
    /// Asks the disk to make the promise of `ballot` durable, and queues `then` until it is.
    pub fn persist_promise(&mut self, ballot: Ballot, then: AfterPromise, fx: &mut Effects) {
        self.outbox.after_promise(ballot, then, &mut self.probe);
        fx.promise = Some(ballot);
    }

    /// Builds a promise page of about `bytes` bytes with the chosen values and accepts from slot
    /// `from` on. Also returns the first slot of the next page, if there is more.
    pub fn promise_page(&mut self, from: Slot, bytes: u64) -> (Vec<Vote>, Option<Slot>) {
        let promised = self.promised();
        let below = self.chosen_below();
        let mut left = bytes;
        let mut page: Vec<Vote> = Vec::new();
        let first = self.bug_truncated_prefix_read_as_empty(from);
        let chosen = (first.0..below.0).map(Slot).filter_map(|slot| {
            let value = self.chosen_log.get(slot)?.clone();
            Some(Vote {
                slot,
                ballot: Ballot::ZERO,
                value,
                chosen: true,
            })
        });
        let accepts = self.acceptor.accepts_from(from.max(below));
        let open = accepts.map(|(slot, cast)| {
            let chosen = self.learner.unreleased(slot);
            Vote {
                slot,
                ballot: cast.ballot,
                value: chosen.unwrap_or(&cast.value).clone(),
                chosen: chosen.is_some(),
            }
        });
        let mut next = None;
        for vote in chosen.chain(open) {
            let size = vote.value.0.len() as u64 + 32;
            if !page.is_empty() && size > left {
                next = Some(vote.slot);
                break;
            }
            left = left.saturating_sub(size);
            page.push(vote);
        }
        let next = self.bug_promise_page_skips_boundary(next);
        let within = |vote: &Vote| vote.chosen || vote.ballot <= promised;
        contract!(
            self.probe,
            OneBVotesWithinPromise,
            page.iter().all(within),
            "a promise for ballot {promised} reports an accept at a higher ballot"
        );
        self.bug_promise_omits_votes_in_flight(&mut page);
        self.bug_promise_reports_promised_as_accepted(&mut page);
        (page, next)
    }

    /// Tells phase 1 that catch-up has advanced the commit index, so promises can skip those slots.
    pub fn on_caught_up(&mut self, now: Mono, fx: &mut Effects) {
        if self.proposer.on_caught_up(now) {
            self.elector.on_progress(now, true, &mut self.probe);
            self.request_promise_pages(now, fx);
        }
    }

    /// Requests the next page of each promise that is not waiting for catch-up.
    pub fn request_promise_pages(&mut self, now: Mono, fx: &mut Effects) {
        let ElectionState::Campaigning(ballot) = self.elector.state() else {
            return;
        };
        let (known, heard) = (self.chosen_below(), self.chosen_log.target());
        let known = self.flip_to_target(Bug::PagesSkipWhatIsFetched, known);
        for (peer, from) in self.proposer.next_pages(now, known, heard) {
            self.elector.on_progress(now, from < heard, &mut self.probe);
            fx.send(peer, Message::Prepare { ballot, from });
        }
    }

    /// Retransmits the prepares that are overdue.
    pub fn retransmit_prepares(&mut self, now: Mono, fx: &mut Effects) {
        if let Phase::Recovering(recovery) = self.proposer.phase() {
            let (ballot, peers) = (recovery.ballot, self.members.peers());
            for (peer, from) in self.proposer.overdue_prepares(now, peers, &mut self.probe) {
                fx.send(peer, Message::Prepare { ballot, from });
            }
        }
    }
}
