//! Builds the sectors of the engine's files without the engine, for the tests of the reader and of
//! the checkers.

use super::*;

/// Parses a file name.
pub fn name(name: &str) -> FileName {
    FileName::new(name).expect("a valid file name")
}

/// Encodes an accept record.
pub fn accept_record(slot: u64, ballot: (u64, u8), value: &[u8]) -> Vec<u8> {
    let length = u32::try_from(ACCEPT_HEADER_BYTES + value.len())
        .expect("the record is short")
        .to_le_bytes();
    [
        &length[..],
        &[ACCEPT_RECORD],
        &slot.to_le_bytes(),
        &ballot.0.to_le_bytes(),
        &[ballot.1],
        value,
    ]
    .concat()
}

/// Encodes a group of records as (index, sector) pairs, starting at sector `first`.
pub fn group(segment: u64, first: u32, group: u64, records: &[Vec<u8>]) -> Vec<(u32, Vec<u8>)> {
    let payload = records.concat();
    let count = payload.len().div_ceil(SECTOR - at::PAYLOAD);
    let chunks = payload.chunks(SECTOR - at::PAYLOAD).enumerate();
    chunks
        .map(|(part, chunk)| {
            let index = first + u32::try_from(part).expect("the group is short");
            let mut sector = vec![0; SECTOR];
            sector[4..12].copy_from_slice(&group.to_le_bytes());
            sector[20..22].copy_from_slice(
                &u16::try_from(part)
                    .expect("the group is short")
                    .to_le_bytes(),
            );
            sector[22..24].copy_from_slice(
                &u16::try_from(count)
                    .expect("the group is short")
                    .to_le_bytes(),
            );
            sector[24..26].copy_from_slice(
                &u16::try_from(chunk.len())
                    .expect("a chunk fits in a sector")
                    .to_le_bytes(),
            );
            sector[28..28 + chunk.len()].copy_from_slice(chunk);
            let sum = crc32_iscsi(
                &[
                    &segment.to_le_bytes()[..],
                    &index.to_le_bytes(),
                    &sector[4..],
                ]
                .concat(),
            );
            sector[..4].copy_from_slice(&sum.to_le_bytes());
            (index, sector)
        })
        .collect()
}

/// Encodes the only sector of a promise file.
pub fn promise(generation: u64, ballot: (u64, u8)) -> Vec<(u32, Vec<u8>)> {
    let mut sector = vec![0; SECTOR];
    sector[4..8].copy_from_slice(PROMISE_MAGIC);
    sector[16..24].copy_from_slice(&generation.to_le_bytes());
    sector[32..40].copy_from_slice(&ballot.0.to_le_bytes());
    sector[48] = ballot.1;
    let sum = crc32_iscsi(&sector[4..]);
    sector[..4].copy_from_slice(&sum.to_le_bytes());
    vec![(0, sector)]
}

/// Borrows sectors in the form that [`StorageReader::synced`] takes.
pub fn borrowed(sectors: &[(u32, Vec<u8>)]) -> Vec<(u32, &[u8])> {
    sectors
        .iter()
        .map(|(index, sector)| (*index, sector.as_slice()))
        .collect()
}
