//! A reply cache that gives retried requests exactly-once semantics.
//!
//! A client numbers its requests from 0 and retries each until it has a reply. Every request also
//! carries `answered_below`, the sequence number below which the client needs no more replies.

use std::collections::BTreeMap;

use synod_linearizability::history::operation::Return;

use crate::kit::client_codec::{read_return, write_return};
use crate::kit::frame::{Packed, pack, unpack};

/// The status of a request in the reply cache.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DedupStatus {
    /// The request has not been executed.
    New,
    /// The request was executed, with this result.
    Done(Return),
    /// The request is a late duplicate whose client needs no reply. Do not execute or answer it.
    Past,
}

/// The results that clients may still ask for, by client or session id.
///
/// The cache is part of the replicated state and belongs in snapshots. A replica that loses it
/// executes retried commands twice.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplyCache {
    clients: BTreeMap<u64, ClientResults>,
}

/// The cached results of one client, by sequence number.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ClientResults {
    /// The highest `answered_below` of the client's requests.
    answered_below: u64,
    results: BTreeMap<u64, Return>,
}

impl ReplyCache {
    /// Looks up request `sequence` of `client`, after evicting that client's results below
    /// `answered_below`.
    pub fn lookup(&mut self, client: u64, sequence: u64, answered_below: u64) -> DedupStatus {
        let replies = self.clients.entry(client).or_default();
        replies.answered_below = replies.answered_below.max(answered_below);
        while let Some(oldest) = replies
            .results
            .first_entry()
            .filter(|entry| *entry.key() < replies.answered_below)
        {
            oldest.remove();
        }
        match replies.results.get(&sequence) {
            Some(result) => DedupStatus::Done(result.clone()),
            None if sequence < replies.answered_below => DedupStatus::Past,
            None => DedupStatus::New,
        }
    }

    /// Records the result of a request that was just executed.
    pub fn record(&mut self, client: u64, sequence: u64, result: Return) {
        let replies = self.clients.entry(client).or_default();
        replies.results.insert(sequence, result);
    }

    /// Appends the encoded cache to `into`, for a snapshot.
    pub fn write(&self, into: &mut Vec<u8>) {
        pack(&[self.clients.len() as u64], &[], into);
        for (client, replies) in &self.clients {
            pack(
                &[
                    *client,
                    replies.answered_below,
                    replies.results.len() as u64,
                ],
                &[],
                into,
            );
            for (sequence, result) in &replies.results {
                let mut bytes = Vec::new();
                write_return(result, &mut bytes);
                pack(&[*sequence], &[&bytes], into);
            }
        }
    }

    /// Decodes the output of [`ReplyCache::write`]. Returns the cache and the remaining bytes, or
    /// `None` if the input is malformed.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let Packed {
            words: [count],
            mut rest,
            ..
        } = unpack::<1, 0>(bytes)?;
        let mut by = BTreeMap::new();
        for _ in 0..count {
            let Packed {
                words: [client, floor, count],
                rest: mut after,
                ..
            } = unpack::<3, 0>(rest)?;
            let mut results = BTreeMap::new();
            for _ in 0..count {
                let Packed {
                    words: [sequence],
                    texts: [result],
                    rest,
                } = unpack::<1, 1>(after)?;
                results.insert(sequence, read_return(result)?);
                after = rest;
            }
            by.insert(
                client,
                ClientResults {
                    answered_below: floor,
                    results,
                },
            );
            rest = after;
        }
        Some((Self { clients: by }, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_cached_until_the_client_acknowledges_them() {
        let mut answered = ReplyCache::default();
        assert_eq!(answered.lookup(7, 0, 0), DedupStatus::New);
        answered.record(7, 0, Return::Done);
        assert_eq!(
            answered.lookup(8, 0, 0),
            DedupStatus::New,
            "clients are independent"
        );
        assert_eq!(answered.lookup(7, 0, 0), DedupStatus::Done(Return::Done));
        answered.record(7, 2, Return::Value(None));
        let mut bytes = Vec::new();
        answered.write(&mut bytes);
        assert_eq!(ReplyCache::read(&bytes), Some((answered.clone(), &[][..])));
        assert_eq!(
            answered.lookup(7, 2, 2),
            DedupStatus::Done(Return::Value(None))
        );
        assert_eq!(answered.lookup(7, 0, 0), DedupStatus::Past);
        assert_eq!(
            answered.lookup(7, 1, 1),
            DedupStatus::Past,
            "the floor only rises"
        );
        assert_eq!(answered.lookup(7, 3, 2), DedupStatus::New);
    }
}
