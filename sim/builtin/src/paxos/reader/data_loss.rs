//! Decides which data the corrupt sectors of a disk have destroyed.
//!
//! | corrupt | loss |
//! |---|---|
//! | every copy of the promise | irreparable |
//! | the log from the newest intact snapshot on, or a newer snapshot | accepts, unless the replica has never promised |
//! | that log, or every snapshot, at one of at most two founders | irreparable, because every quorum needs the replica |
//! | anything else | none |

use crc_fast::crc32_iscsi;
use synod_adapter::data_loss::{DataLoss, StoredFile};

use super::membership::{ERA_ROUNDS, epoch_of_round, generation_of};
use super::sectors::{SECTOR, is_own_promise, parse_decimal, u64_at};

/// The offsets of two fields in a promise file, and in the header of a ring.
const INCARNATION: usize = 24;
const ROUND: usize = 32;
/// The offset, in a snapshot's header, of the number of the segment at which replay starts.
const BASE_SEGMENT: usize = 32;

pub(super) fn assess(files: &[StoredFile], founders: usize) -> Option<DataLoss> {
    let copies = promise_copies(files);
    let Some(promise) = copies.iter().max_by_key(|copy| u64_at(copy, ROUND)) else {
        return Some(DataLoss::Irreparable("every copy of its promise"));
    };
    let round = u64_at(promise, ROUND);

    let intact = numbered(files, "snap-").filter(|(_, file)| !file.is_corrupt());
    let snapshot = intact.max_by_key(|(number, _)| *number);
    let header = snapshot.and_then(|(_, file)| intact_header(file, 0));
    let base = header.map_or(0, |header| u64_at(header, BASE_SEGMENT));
    let is_corrupt_from = |prefix, first| {
        numbered(files, prefix).any(|(number, file)| number >= first && file.is_corrupt())
    };
    let lost_log = is_corrupt_from("log-", base) || is_corrupt_from("log-pmem-", 0);
    let lost_snapshot = is_corrupt_from("snap-", snapshot.map_or(0, |(number, _)| number));

    let is_founder = generation_of(u64_at(promise, INCARNATION)) == 0;
    if founders <= 2 && is_founder && round < ERA_ROUNDS {
        let is_lost = lost_log || (lost_snapshot && snapshot.is_none());
        return is_lost.then_some(DataLoss::Irreparable("accepts that every quorum needs"));
    }
    // A snapshot from a peer, or one that ended a repair, has no log that could replace it.
    let last_epoch = epoch_of_round(round);
    ((lost_log || lost_snapshot) && round > 0).then_some(DataLoss::Accepts { last_epoch })
}

/// Returns the files whose name is `prefix` and a number, with that number.
fn numbered<'f>(
    files: &'f [StoredFile],
    prefix: &'static str,
) -> impl Iterator<Item = (u64, &'f StoredFile)> {
    files.iter().filter_map(move |file| {
        let digits = file.name.as_bytes().strip_prefix(prefix.as_bytes())?;
        Some((parse_decimal(digits)?, file))
    })
}

/// Returns the intact sectors from which a boot can tell the promise.
fn promise_copies(files: &[StoredFile]) -> Vec<&[u8]> {
    let Some((_, ring)) = numbered(files, "log-pmem-").max_by_key(|(number, _)| *number) else {
        let copies = numbered(files, "promise-a-").chain(numbered(files, "promise-b-"));
        return copies
            .filter_map(|(_, file)| {
                intact_header(file, 0).filter(|it| is_own_promise(file.name, it))
            })
            .collect();
    };
    let second_copies = (ring.content.len() / SECTOR).saturating_sub(2);
    let header = |slot: usize| {
        intact_header(ring, 1 + slot).or_else(|| intact_header(ring, second_copies + slot))
    };
    let slots = match ring.content.first() {
        Some(switch) if !ring.corrupt_sectors.contains(&0) => vec![usize::from(switch & 1)],
        // Either slot may be the active one.
        _ => vec![0, 1],
    };
    slots
        .into_iter()
        .map(header)
        .collect::<Option<_>>()
        .unwrap_or_default()
}

/// Returns a sector that starts with its own checksum, unless it is corrupt or unwritten.
fn intact_header(file: &StoredFile, index: usize) -> Option<&[u8]> {
    let sector = file.content.as_chunks::<SECTOR>().0.get(index)?;
    let is_corrupt = file.corrupt_sectors.contains(&u32::try_from(index).ok()?);
    (!is_corrupt && crc32_iscsi(&sector[4..]).to_le_bytes() == sector[..4]).then_some(sector)
}

#[cfg(test)]
mod tests {
    use synod_port::files::FileName;

    use super::*;

    fn header(offset: usize, value: u64) -> Vec<u8> {
        let mut sector = vec![0; SECTOR];
        // The number of each file in these tests whose number is read.
        sector[16] = 1;
        sector[offset..offset + 8].copy_from_slice(&value.to_le_bytes());
        let sum = crc32_iscsi(&sector[4..]);
        sector[..4].copy_from_slice(&sum.to_le_bytes());
        sector
    }

    fn file(name: &str, content: Vec<u8>, corrupt: &[u32]) -> StoredFile {
        StoredFile::new(
            FileName::new(name).expect("the name is valid"),
            content,
            corrupt.to_vec(),
        )
    }

    fn loss(founders: usize, round: u64, corrupt: &[&str]) -> Option<DataLoss> {
        let files = [
            ("promise-a-1", header(ROUND, round)),
            ("promise-b-1", header(ROUND, round)),
            ("snap-1", header(BASE_SEGMENT, 4)),
            ("snap-2", header(BASE_SEGMENT, 5)),
            ("log-4", vec![1; SECTOR]),
            ("log-5", vec![1; SECTOR]),
            ("state-a", vec![1; SECTOR]),
        ];
        let files = files.map(|(name, content)| {
            file(
                name,
                content,
                if corrupt.contains(&name) { &[0] } else { &[] },
            )
        });
        assess(&files, founders)
    }

    fn may_halt(loss: Option<DataLoss>) -> bool {
        matches!(loss, Some(DataLoss::Irreparable(_)))
    }

    #[test]
    fn redundant_data_is_no_loss() {
        assert_eq!(
            loss(3, 1, &["promise-a-1", "snap-1", "log-4", "state-a"]),
            None
        );
        assert!(may_halt(loss(3, 1, &["promise-a-1", "promise-b-1"])));
    }

    #[test]
    fn sole_founder_must_fall_back_to_an_intact_older_snapshot() {
        assert_eq!(loss(1, 1, &["snap-2"]), None);
        assert!(may_halt(loss(1, 1, &["snap-2", "snap-1"])));
        assert!(may_halt(loss(1, 1, &["snap-2", "log-4"])));
    }

    #[test]
    fn promise_bounds_the_lost_accepts() {
        assert_eq!(loss(3, 0, &["log-5"]), None);
        assert_eq!(
            loss(3, 3 * ERA_ROUNDS + 1, &["log-5"]),
            Some(DataLoss::Accepts { last_epoch: 2 })
        );
    }

    #[test]
    fn ring_needs_one_copy_of_each_header_that_may_be_active() {
        let (zeros, promise) = (vec![0; SECTOR], header(ROUND, 1));
        let ring = [&zeros[..], &promise, &promise, &zeros, &promise, &promise].concat();
        let halts = |corrupt| may_halt(assess(&[file("log-pmem-1", ring.clone(), corrupt)], 3));
        assert!(!halts(&[0, 1, 3, 5]));
        assert!(!halts(&[2, 5]));
        assert!(halts(&[1, 4]));
        assert!(halts(&[0, 2, 5]));
    }
}
