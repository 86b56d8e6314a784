//! A reply cache that gives retried requests exactly-once semantics.
//!
//! A client numbers its requests from 0 and retries each until it has a reply. Every request also
//! carries `answered_below`, the sequence number below which the client needs no more replies.

use std::collections::BTreeMap;

use synod_linearizability::history::operation::Return;

use crate::kit::dialect::{read_return, write_return};
use crate::kit::frame::{Packed, pack, unpack};

/// The status of a request in the reply cache.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Before {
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
pub struct Answered {
    by: BTreeMap<u64, Of>,
}

/// The cached results of one client, by sequence number.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Of {
    /// The highest `answered_below` of the client's requests.
    floor: u64,
    results: BTreeMap<u64, Return>,
}

impl Answered {
    /// Looks up request `sequence` of `client`, after evicting that client's results below
    /// `answered_below`.
    pub fn before(&mut self, client: u64, sequence: u64, answered_below: u64) -> Before {
        let replies = self.by.entry(client).or_default();
        replies.floor = replies.floor.max(answered_below);
        while let Some(oldest) = replies
            .results
            .first_entry()
            .filter(|entry| *entry.key() < replies.floor)
        {
            oldest.remove();
        }
        match replies.results.get(&sequence) {
            Some(result) => Before::Done(result.clone()),
            None if sequence < replies.floor => Before::Past,
            None => Before::New,
        }
    }

    /// Records the result of a request that was just executed.
    pub fn done(&mut self, client: u64, sequence: u64, result: Return) {
        let replies = self.by.entry(client).or_default();
        replies.results.insert(sequence, result);
    }

    /// Appends the encoded cache to `into`, for a snapshot.
    pub fn write(&self, into: &mut Vec<u8>) {
        pack(&[self.by.len() as u64], &[], into);
        for (client, replies) in &self.by {
            pack(
                &[*client, replies.floor, replies.results.len() as u64],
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

    /// Decodes the output of [`Answered::write`]. Returns the cache and the remaining bytes, or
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
            by.insert(client, Of { floor, results });
            rest = after;
        }
        Some((Self { by }, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_cached_until_the_client_acknowledges_them() {
        let mut answered = Answered::default();
        assert_eq!(answered.before(7, 0, 0), Before::New);
        answered.done(7, 0, Return::Done);
        assert_eq!(
            answered.before(8, 0, 0),
            Before::New,
            "clients are independent"
        );
        assert_eq!(answered.before(7, 0, 0), Before::Done(Return::Done));
        answered.done(7, 2, Return::Value(None));
        let mut bytes = Vec::new();
        answered.write(&mut bytes);
        assert_eq!(Answered::read(&bytes), Some((answered.clone(), &[][..])));
        assert_eq!(answered.before(7, 2, 2), Before::Done(Return::Value(None)));
        assert_eq!(answered.before(7, 0, 0), Before::Past);
        assert_eq!(
            answered.before(7, 1, 1),
            Before::Past,
            "the floor only rises"
        );
        assert_eq!(answered.before(7, 3, 2), Before::New);
    }
}
