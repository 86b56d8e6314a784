//! The log on files. This page is the format, version 4; versions 2 and 3 are read as well.
//!
//! All integers are little-endian. Checksums are CRC-32C (Castagnoli). A sector is 512 bytes;
//! sectors are atomic, writes are not. A block is what the disk writes as one, 512 to 4,096 bytes: a
//! power loss may take what else is in a block that is being written.
//!
//! # Names
//! `log-NNNNNNNN` (decimal, from 1) is a segment. `tmp-NNNNNNNN` is a segment that is being
//! prepared; recovery removes it. `promise-a-NNNNNNNN` and `promise-b-NNNNNNNN` are the two copies
//! of the promise; the number is the incarnation's generation of the pair. `snap-NNNNNNNN` is a
//! snapshot, `new-NNNNNNNN` one that is being written; `archive` has their format. `part-NNNNNNNN` is one that a
//! peer is sending, see `fetched`. `reserve-NNNNNNNN` holds disk space with zeros, see `reserve`. `halt-NNNNNNNN` says that the node has found two values chosen in that slot: it
//! halts at each boot, until somebody who knows better removes the file.
//!
//! # Identity
//! Bytes 56..72 of the first sector of every file: cluster (u64), sessions that are kept (u32), node,
//! nodes of the cluster, and the version of what the log means (u16). A boot that is configured otherwise, or gives
//! the log another meaning, halts.
//!
//! # A segment
//! Of the configured length, or as long as the record that needs it; zeroed, synced and named before
//! use. Sector 0 is the header:
//!
//! | bytes | what |
//! |---|---|
//! | 0..4 | checksum of 4..512 |
//! | 4..8 | magic `SLG4`; `SLG2` and `SLG3` of earlier builds |
//! | 16..24 | segment number |
//! | 24..32 | first: no group below this one is in this segment |
//! | 32..40 | synced: the highest group known to be synced when this was written (0: none) |
//! | 40..48 | cut: every group above it in *lower-numbered* segments is void (u64::MAX: none) |
//! | 50..52 | sectors in the segment / 8; the file has exactly that length |
//! | 52 | sectors in a block, as a power of two: 0 to 3 |
//! | 56..72 | identity |
//! | 72..80 | previous: the segment that the log continues from (0: unknown) |
//! | 80..88 | provisional since: during a repair, the first file number of that boot (otherwise 0) |
//! | the rest | zero |
//!
//! A segment is prepared ahead; when it cuts, its first group is `first`, and the content of the
//! groups that it makes void is here, as far as it counts.
//!
//! The other sectors each belong to a group. A *group* is what one sync covers; it starts on a
//! fresh block, so that nothing is written beside what is synced. Its sectors are consecutive, and
//! group numbers increase by one across segments, from 1. A group lies in one segment.
//!
//! | bytes | what |
//! |---|---|
//! | 0..4 | checksum of 4..512, continued from the position, so a misdirected sector is bad |
//! | 4..12 | group |
//! | 12..20 | synced: the highest group known to be synced when this was written |
//! | 20..22 | index of this sector in its group, from 0 |
//! | 22..24 | sectors in the group |
//! | 24..26 | payload bytes used in this sector, at most 484 |
//! | 26..28 | zero |
//! | 28..512 | payload |
//!
//! The position is the segment number (8 bytes) and the sector's index in it (4 bytes).
//!
//! The payloads of a group's sectors, joined, are a sequence of records: length (u32, of what
//! follows), kind (u8), slot (u64), then for kind 1 (vote) ballot round (u64), ballot node (u8),
//! value bytes; kind 2 (learned) value bytes; kind 3 (chosen below) the slot (u64) from which on no record before
//! it is, which earlier builds leave out; kind 4 (installed) nothing.
//!
//! Only one group is written at a time: its write is complete before its sync is submitted, and its
//! sync before the next group is written. So at most one group is above the watermark (the maximum
//! of `synced` over all valid headers of segments and sectors that are not cut, and over the copies of the
//! promise).
//!
//! # Recovery
//! Up to the watermark every group must be there and whole: anything else is damage. Above the watermark, a
//! group with an all-zero sector is torn, and cut; one that is whole counts; any other bad sector is damage.
//! Zeros of which one byte has gone bad are zeros still: no sector that was written has so few others. Of the
//! last groups, gone with their file or zeroed in it, the log itself says nothing: the copies of the promise
//! do, as far as it was synced when they were written. Then a new segment is prepared under a `tmp-` name:
//! its header cuts at the watermark, and what counted above the watermark is written into it again. It is
//! synced, renamed to `log-`, and the directory synced, before the replica answers anything. After a failed
//! write or sync at run time the same is done with the groups whose sync is not known to have succeeded.
//!
//! A cut frees the numbers of the groups that it voids, so a lost header is never guessed. Salvage assumes the
//! strictest cut that the header can have had. A segment that is gone is noticed through `previous` in the next
//! header or through the promise, and counts as one with a lost header.
//!
//! # A promise copy
//! One sector, written in place: checksum of 4..512 (0..4), magic `SPR2` (4..8), synced: the highest group of
//! the log that was known to be synced when this was written (8..16; 0: none), generation (16..24),
//! incarnation (24..32), ballot round (32..40), write counter (40..48), ballot node (48), copy (50: 0 for a,
//! 1 for b, which only earlier builds ask for), identity (56..72), the segment that holds the group
//! `synced` (72..80; 0: unknown), zeros. A promise is durable when A was
//! written and synced, and then B. Every boot, and every failure to write or sync a copy, makes a new pair
//! with the next generation: write and sync both, sync the directory, remove all older pairs, sync the
//! directory, and only then answer anything. So any intact copy is at least as high as every promise that was
//! ever given; the highest intact one counts, and none intact is a halt. One that was written over the other
//! counts as well: the file where it should be may be intact, and of before. The copies are also written
//! anew, with the same promise, once a segment has its first synced group: from then on it is missed when it
//! is gone.
//!
//! # Damage
//! What a peer's snapshot brought counts as damaged when that snapshot is lost. Where the others are no quorum
//! without this node, it halts. Else it comes back to be repaired: with what is left of its records when all that
//! is lost was about slots that are chosen (`replay::salvage`), and with none when more may be. Its new log begins
//! 2^32 groups later, so no boot takes the two for one.
//!
//! The new log is provisional until a snapshot names it. A boot discards each segment whose `provisional since` is
//! above the number of every snapshot file, and judges the old log again. Once the snapshot is durable, the old
//! files are removed and the promise is rewritten to describe the new log; only then does the node vote again.
//!
//! A file that stays unreadable while the rest of the disk works starts a repair as well, and is retried until the
//! repair ends. An intact record that does not decode is not damage: the node halts.
//!
//! # Short lives
//! Each boot makes a segment before it may remove any that others need. The next one says all that it says, so
//! of boots that came to no end only the last one's stays: a boot that finds more syncs the directory and removes
//! them before it makes its own. One with a group stays, however little there is in it, and so does what a failed
//! write or sync leaves. Where there are more than 8 of those, a snapshot is due with each new one.
//!
//! # Forgetting
//! A snapshot names the segment and the group with which the log goes on behind it: the first segment
//! that has a vote or a value for a later slot, unless all of those are in later segments once more
//! (`replica::rewrite`). Once it is durable, the segments below that of the
//! older of the two newest snapshots are removed; as long as there is one snapshot, none is. A boot
//! begins with the newest snapshot that is whole. Where damage leaves fewer than two, another is taken at
//! once, and what is damaged stays, and says so, until that one is durable. When none is whole, and the log
//! does not begin with the first group, that is damage. So it is when the log says that a node went on from
//! a later snapshot (kind 4): what that one brought is in no log.
//!
//! While disk space is low, only the newest snapshot and the log behind it are kept (`store::space`).
//!
//! # Files of this module
//! `sector`, `segment`, `identity` and `promise` are the format; `replay` reads the log back, judges it, and tells
//! what is left of it; `recovery` reads the files, `writer` appends, `promise` also keeps the pair, `archive` the
//! snapshots, `fetched` what has come of one; `scrub` looks for damage in what is `cold`; `store` joins these;
//! `disk` and `backoff` are how they ask for operations, and how they pace attempts.

mod archive;
mod backoff;
pub(crate) mod cold;
pub(crate) mod disk;
mod fetched;
pub(crate) mod identity;
pub(crate) mod promise;
pub(crate) mod recovery;
mod replay;
mod reserve;
pub(crate) mod scrub;
pub(crate) mod sector;
pub(crate) mod segment;
pub(crate) mod store;
mod writer;

#[cfg(test)]
pub(crate) mod fake_disk;
#[cfg(test)]
mod tests;
