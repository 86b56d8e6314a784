//! The reference model's record of the promises (phase 1b messages) that were sent and received.
//!
//! A sent promise binds its sender, and a received promise justifies the candidate's proposals. A
//! promise may be split into chunks that each cover a range of slots.
//!
//! A candidate never returns to a lower ballot, so only its highest ballot is kept. An identical
//! retransmission is stored once. A retransmission may also differ from the original, if a crash
//! erased an accept that was reported but not yet durable.

use std::rc::Rc;

use synod_adapter::ids::Node;
use synod_adapter::process::{Promise, PromiseEntry};

use crate::checkers::signal::PackedBallot;

/// One chunk of a promise that was sent.
#[derive(Clone, Debug)]
pub struct PromiseChunk {
    /// The replica that sent the promise.
    pub by: Node,
    /// Whether the candidate has received the chunk in its current boot.
    pub heard: bool,
    /// The bit of the sender's disk, as in a [`Tally`](crate::checkers::tallies::Tally).
    disk: u8,
    promise: Rc<Promise>,
}

impl PromiseChunk {
    /// Returns the bit of the disk that backs the promise.
    pub(crate) const fn disk(&self) -> u8 {
        self.disk
    }

    /// Returns whether `slot` is in the chunk's range. A slot in the range without a report means
    /// that the sender has no accept there.
    pub fn covers(&self, slot: u64) -> bool {
        self.promise.from <= slot && self.promise.next.is_none_or(|next| slot < next)
    }

    /// Returns the chunk's report for `slot`.
    pub fn report(&self, slot: u64) -> Option<&PromiseEntry> {
        let reports = &self.promise.reports;
        let at = reports.binary_search_by_key(&slot, |report| report.slot);
        at.ok().map(|at| &reports[at])
    }
}

/// The promises that were sent for one candidate's highest ballot.
#[derive(Clone, Default, Debug)]
struct Campaign {
    ballot: PackedBallot,
    chunks: Vec<PromiseChunk>,
}

/// The promises that were sent, indexed by candidate.
#[derive(Clone, Debug)]
pub struct SentPromises {
    campaigns: Vec<Campaign>,
}

impl SentPromises {
    /// Creates an empty record for a cluster of `replicas` replicas.
    pub fn new(replicas: u8) -> Self {
        Self {
            campaigns: vec![Campaign::default(); usize::from(replicas)],
        }
    }

    /// Records that replica `by` sent a chunk of a promise.
    pub fn sent(&mut self, by: Node, promise: &Promise) {
        let ballot = PackedBallot::of(promise.ballot);
        let Some(campaign) = self.campaigns.get_mut(usize::from(ballot.owner().0)) else {
            return;
        };
        if campaign.ballot < ballot {
            campaign.ballot = ballot;
            campaign.chunks.clear();
        }
        let same = |page: &PromiseChunk| page.disk == by.0 && *page.promise == *promise;
        if campaign.ballot == ballot && !campaign.chunks.iter().any(same) {
            campaign.chunks.push(PromiseChunk {
                by,
                heard: false,
                disk: by.0,
                promise: Rc::new(promise.clone()),
            });
        }
    }

    /// Records that `candidate` received a chunk from replica `by`. A chunk that was corrupted in
    /// transit matches no sent chunk and is ignored.
    pub fn received(&mut self, candidate: Node, by: Node, promise: &Promise) {
        let ballot = PackedBallot::of(promise.ballot);
        if let Some(campaign) = self.campaigns.get_mut(usize::from(candidate.0))
            && campaign.ballot == ballot
        {
            for page in &mut campaign.chunks {
                page.heard |= page.by == by && *page.promise == *promise;
            }
        }
    }

    /// Marks all chunks for `candidate` as not received, because it has restarted.
    pub fn booted(&mut self, candidate: Node) {
        if let Some(campaign) = self.campaigns.get_mut(usize::from(candidate.0)) {
            for page in &mut campaign.chunks {
                page.heard = false;
            }
        }
    }

    /// Takes all promises from `node`, whose disk was erased. They replace those of the bit `to`, if
    /// there is one.
    pub fn move_promises(&mut self, node: Node, to: Option<u8>) {
        for campaign in &mut self.campaigns {
            campaign.chunks.retain_mut(|chunk| match to {
                Some(to) if chunk.disk == node.0 => {
                    chunk.disk = to;
                    true
                }
                _ => chunk.disk != node.0 && Some(chunk.disk) != to,
            });
        }
    }

    /// Returns the chunks that were sent for `ballot`. The result is empty once its candidate has
    /// been promised a higher ballot.
    pub fn of(&self, ballot: PackedBallot) -> &[PromiseChunk] {
        match self.campaigns.get(usize::from(ballot.owner().0)) {
            Some(campaign) if campaign.ballot == ballot => &campaign.chunks,
            _ => &[],
        }
    }

    /// Returns the chunks that replica `by` sent for ballots above `ballot`, each with its ballot.
    pub fn above(
        &self,
        ballot: PackedBallot,
        by: Node,
    ) -> impl Iterator<Item = (PackedBallot, &PromiseChunk)> {
        self.campaigns
            .iter()
            .filter(move |campaign| campaign.ballot > ballot)
            .flat_map(|campaign| campaign.chunks.iter().map(|page| (campaign.ballot, page)))
            .filter(move |(_, page)| page.disk == by.0)
    }

    /// Returns the approximate heap usage in bytes.
    pub fn bytes(&self) -> u64 {
        let pages = self.campaigns.iter().flat_map(|campaign| &campaign.chunks);
        pages
            .map(|page| {
                let reports = page.promise.reports.len() * size_of::<PromiseEntry>();
                (size_of::<PromiseChunk>() + size_of::<Promise>() + reports) as u64
            })
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::report;

    fn promise(ballot: (u64, u8), from: u64, next: Option<u64>, slots: &[u64]) -> Promise {
        let entry = |slot: &u64| report(*slot, (1, 0), 7);
        Promise {
            ballot,
            from,
            next,
            reports: slots.iter().map(entry).collect(),
        }
    }

    #[test]
    fn chunk_covers_only_its_slot_range() {
        let mut grants = SentPromises::new(3);
        grants.sent(Node(1), &promise((2, 0), 4, Some(9), &[5, 7]));
        let [page] = grants.of(PackedBallot::of((2, 0))) else {
            panic!("expected exactly one chunk")
        };
        assert_eq!(
            [3, 4, 8, 9].map(|slot| page.covers(slot)),
            [false, true, true, false]
        );
        assert_eq!(
            [5, 6, 7].map(|slot| page.report(slot).is_some()),
            [true, false, true]
        );
        grants.sent(Node(1), &promise((2, 0), 9, None, &[]));
        assert!(grants.of(PackedBallot::of((2, 0)))[1].covers(u64::MAX));
    }

    #[test]
    fn intact_chunk_counts_as_received_until_the_candidate_restarts() {
        let (mut grants, page) = (SentPromises::new(3), promise((2, 0), 4, None, &[5]));
        for node in 1..3 {
            grants.sent(Node(node), &page);
        }
        let heard = |grants: &SentPromises| {
            let pages = grants.of(PackedBallot::of((2, 0))).iter();
            pages.map(|page| page.heard).collect::<Vec<_>>()
        };
        grants.received(Node(1), Node(2), &page);
        grants.received(Node(0), Node(2), &promise((2, 0), 4, None, &[]));
        grants.received(Node(0), Node(2), &promise((1, 0), 4, None, &[5]));
        assert_eq!(heard(&grants), [false, false]);
        grants.received(Node(0), Node(2), &page);
        assert_eq!(heard(&grants), [false, true]);
        grants.sent(Node(2), &page);
        grants.booted(Node(2));
        assert_eq!(heard(&grants), [false, true]);
        grants.booted(Node(0));
        assert_eq!(heard(&grants), [false, false]);
    }

    #[test]
    fn duplicates_are_stored_once_and_a_higher_ballot_replaces_them() {
        let mut grants = SentPromises::new(3);
        let (low, high) = (PackedBallot::of((2, 0)), PackedBallot::of((3, 0)));
        for node in [1, 1, 2] {
            grants.sent(Node(node), &promise((2, 0), 4, None, &[5]));
        }
        assert_eq!(grants.of(low).len(), 2);
        grants.sent(Node(1), &promise((2, 0), 4, None, &[]));
        assert_eq!(
            grants.of(low).len(),
            3,
            "a chunk with other reports is not a duplicate"
        );
        grants.sent(Node(1), &promise((3, 0), 4, None, &[]));
        grants.sent(Node(2), &promise((2, 0), 4, None, &[]));
        assert_eq!((grants.of(low).len(), grants.of(high).len()), (0, 1));
        grants.sent(Node(1), &promise((2, 2), 4, None, &[]));
        let above = |ballot| grants.above(PackedBallot::of(ballot), Node(1)).count();
        assert_eq!([(2, 1), (2, 2), (3, 0)].map(above), [2, 1, 0]);
        assert_eq!(grants.above(PackedBallot::NONE, Node(2)).count(), 0);
        grants.received(Node(7), Node(1), &promise((9, 7), 4, None, &[]));
        grants.sent(Node(1), &promise((9, 7), 4, None, &[]));
        assert!(grants.of(PackedBallot::of((9, 7))).is_empty());
        assert!(grants.bytes() > 0);
    }
}
