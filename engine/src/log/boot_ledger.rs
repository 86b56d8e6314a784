//! The disk's own boots and the latest boot of each peer, as they are stored with the promise.
//!
//! The ledger uses bytes that earlier versions ignore. They clear its counts when they write the
//! promise, so a rollback leaves an empty ledger and never an outdated one.

use std::ops::Range;

use crate::boots::{Boot, BootHistory, BootId, MAX_BOOTS, Progress};
use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_ballot, put_u8, put_u32, put_u64};
use crate::ids::{Incarnation, NodeId, Slot};
use crate::log::founder_disks::FounderDisks;
use crate::membership::MAX_NODES;

/// The most peers whose boots are stored.
const MAX_PEERS: usize = 8;
const END_BYTES: usize = 6;
const PROGRESS_BYTES: usize = 9 + END_BYTES;
const PEER_BYTES: usize = 1 + 8 + 4 + PROGRESS_BYTES;
/// The two counts and the longest history.
const HISTORY_BYTES: usize = 2 + MAX_BOOTS * 8 + (MAX_BOOTS - 1) * PROGRESS_BYTES;
const BYTES: usize = HISTORY_BYTES + MAX_PEERS * PEER_BYTES;

/// An encoded ledger. The [parent module](super#the-boot-ledger) specifies the format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BootLedger([u8; BYTES]);

/// Returns the parts of a promise copy that hold the ledger, in a cluster with so many `founders`.
fn ranges(founders: u8) -> [Range<usize>; 2] {
    [96..128, FounderDisks::end(founders)..504]
}

/// Returns the parts of a ledger that fit in those ranges, each with its place there.
fn parts(founders: u8) -> [(Range<usize>, Range<usize>); 2] {
    let mut end = 0;
    ranges(founders).map(|range| {
        let (start, length) = (end, range.len().min(BYTES - end));
        end += length;
        (start..end, range.start..range.start + length)
    })
}

impl BootLedger {
    pub(crate) const EMPTY: Self = Self([0; BYTES]);

    /// Encodes `history`, and as many of the first `peers` as fit.
    pub(crate) fn new(history: &BootHistory, peers: &[(NodeId, Boot)], founders: u8) -> Self {
        let room = ranges(founders).iter().map(Range::len).sum::<usize>() - HISTORY_BYTES;
        let peers = &peers[..peers.len().min(MAX_PEERS).min(room / PEER_BYTES)];
        let mut out = Vec::with_capacity(BYTES);
        for count in [history.past.len() + 1, peers.len()] {
            put_u8(&mut out, u8::try_from(count).expect("both are bounded"));
        }
        let put_id = |out: &mut Vec<u8>, id: BootId| {
            put_u32(out, id.incarnation.boots());
            put_u32(out, id.nonce);
        };
        put_id(&mut out, history.current.id);
        for boot in &history.past {
            put_id(&mut out, boot.id);
            put_progress(&mut out, boot.progress);
        }
        // The format has the entries of each address in reverse order.
        for (node, boot) in peers.iter().rev() {
            put_u8(&mut out, node.0);
            put_u64(&mut out, boot.id.incarnation.0);
            put_u32(&mut out, boot.id.nonce);
            put_progress(&mut out, boot.progress);
        }
        let mut ledger = Self::EMPTY;
        ledger.0[..out.len()].copy_from_slice(&out);
        ledger
    }

    /// Returns the history and the peers' boots, if the boot `writer` wrote this ledger.
    pub(crate) fn decode(&self, writer: Incarnation) -> Option<(BootHistory, Vec<(NodeId, Boot)>)> {
        let decoded = get(&mut Reader::new(&self.0), writer).ok();
        decoded.filter(|(history, _)| history.current.id.incarnation == writer)
    }

    pub(crate) fn put(&self, sector: &mut [u8], founders: u8) {
        for (own, stored) in parts(founders) {
            sector[stored].copy_from_slice(&self.0[own]);
        }
    }

    pub(crate) fn read(sector: &[u8], founders: u8) -> Self {
        let mut ledger = Self::EMPTY;
        for (own, stored) in parts(founders) {
            ledger.0[own].copy_from_slice(&sector[stored]);
        }
        ledger
    }
}

fn put_progress(out: &mut Vec<u8>, progress: Progress) {
    put_ballot(out, progress.promised);
    out.extend_from_slice(&progress.end.0.to_le_bytes()[..END_BYTES]);
}

fn get_progress(from: &mut Reader<'_>) -> Result<Progress, Malformed> {
    let (promised, mut end) = (from.ballot()?, [0; 8]);
    end[..END_BYTES].copy_from_slice(from.take(END_BYTES)?);
    let end = Slot(u64::from_le_bytes(end));
    Ok(Progress { promised, end })
}

fn get(
    from: &mut Reader<'_>,
    writer: Incarnation,
) -> Result<(BootHistory, Vec<(NodeId, Boot)>), Malformed> {
    let (boots, peer_count) = (usize::from(from.u8()?), from.u8()?);
    if !(1..=MAX_BOOTS).contains(&boots) {
        return Err(Malformed::Range("boots"));
    }
    let get_id = |from: &mut Reader<'_>| {
        let incarnation = Incarnation(writer.0 >> 32 << 32 | u64::from(from.u32()?));
        from.u32().map(|nonce| BootId { incarnation, nonce })
    };
    let mut history = BootHistory::starting_with(get_id(from)?);
    for _ in 1..boots {
        let (id, progress) = (get_id(from)?, get_progress(from)?);
        history.past.push(Boot { id, progress });
    }
    let mut peers = Vec::new();
    for _ in 0..peer_count {
        let (node, incarnation, nonce) = (from.node()?, Incarnation(from.u64()?), from.u32()?);
        if node.0 >= MAX_NODES {
            return Err(Malformed::Range("node"));
        }
        let (id, progress) = (BootId { incarnation, nonce }, get_progress(from)?);
        peers.push((node, Boot { id, progress }));
    }
    peers.reverse();
    Ok((history, peers))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::SECTOR;
    use crate::ids::Ballot;

    fn boot(number: u8) -> Boot {
        let incarnation = Incarnation(77 << 32 | u64::from(number));
        let (nonce, end) = (u32::MAX - u32::from(number), Progress::UNKNOWN_END);
        let promised = Ballot::ZERO.next_for(NodeId(number));
        Boot {
            id: BootId { incarnation, nonce },
            progress: Progress { promised, end },
        }
    }

    #[test]
    fn full_ledger_round_trips_beside_any_number_of_founders() {
        let first = BootHistory::starting_with(boot(1).id);
        let history = (2..20)
            .map(boot)
            .fold(first, |it, boot| it.followed_by(boot.id, boot.progress));
        let peers: Vec<_> = (0..20).map(|node| (NodeId(node), boot(node))).collect();
        let writer = history.current.id.incarnation;
        for (founders, stored) in [(1, 8), (9, 8), (10, 7), (MAX_NODES, 0)] {
            let mut sector = [0; SECTOR];
            BootLedger::new(&history, &peers, founders).put(&mut sector, founders);
            let others = [&sector[..96], &sector[128..FounderDisks::end(founders)]].concat();
            assert!(others.iter().chain(&sector[504..]).all(|byte| *byte == 0));
            let ledger = BootLedger::read(&sector, founders);
            let expected = (history.clone(), peers[..stored].to_vec());
            assert_eq!(ledger.decode(writer), Some(expected));
            assert_eq!(ledger.decode(writer.next_boot(None)), None);

            // An earlier version keeps only the table of founders.
            sector[96..128].fill(0);
            sector[380..504].fill(0);
            assert_eq!(BootLedger::read(&sector, founders).decode(writer), None);
        }
    }
}
