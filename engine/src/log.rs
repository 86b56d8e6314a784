//! Durable storage: the log, the promise and snapshots.
//!
//! This page specifies the on-disk format and recovery. The format is version 5, or version 4 below
//! cluster version 4. Versions 2 and 3 are still read. A node may keep its log and its promise in a [`ring`] on persistent memory
//! instead of in files; its snapshots are the same.
//!
//! # Conventions
//!
//! - Integers are little-endian, checksums are CRC-32C (Castagnoli), and bytes that a table does
//!   not list are zero.
//! - A *sector* is 512 bytes. Writing one sector is atomic; writing several is not.
//! - A *block* is the disk's unit of writing, 512 to 4,096 bytes. A power loss during a write may
//!   destroy the other sectors of the same block.
//! - *Synced* means covered by an fsync that succeeded.
//! - A *boot* is one start of the node's process.
//!
//! # Files
//!
//! A node has one directory. `N` is a decimal number, padded with zeros to eight digits.
//!
//! | name | content |
//! |---|---|
//! | `log-N` | A log segment. Numbers start at 1. |
//! | `tmp-N` | A segment that is being prepared. Recovery removes it. |
//! | `promise-a-N`, `promise-b-N` | The two copies of the promise. `N` is the pair's generation. |
//! | `snap-N` | A snapshot. |
//! | `new-N` | A snapshot that is being written. Recovery removes it. |
//! | `part-N` | The bytes received so far of a peer's snapshot. |
//! | `reserve-N` | A free file, which holds [disk space](#disk-space). Its content is never read. |
//! | `halt-N` | Empty. The node found two different values chosen in slot `N`. |
//! | `refused-N` | The peer with node id `N` found that these files are an old copy. |
//!
//! While a `halt-` or `refused-` file exists, every boot halts.
//! Only an operator removes the file.
//!
//! ## Identity
//!
//! The first sector of every segment, promise copy and snapshot holds the node's identity:
//!
//! | bytes | content |
//! |---|---|
//! | 56..64 | cluster id |
//! | 64..68 | session limit |
//! | 68 | node id |
//! | 69 | number of founders of the cluster |
//! | 70..72 | version of the log's semantics, that is, of the result of applying its commands |
//!
//! A boot halts if any of these differs from its own configuration or build.
//!
//! # The log
//!
//! The log is a sequence of *groups*. A group is the records that one write and one fsync make
//! durable. Groups are numbered from 1, consecutively across segments. A group occupies consecutive
//! sectors of one segment and starts on a block boundary, so no write touches a block that holds
//! synced data.
//!
//! Only one group is written at a time. Its write completes before its fsync is submitted, and the
//! fsync completes before the next group is written.
//!
//! ## Segments
//!
//! A segment has the length of the free file that it takes; a boot takes the shortest that suffices. A
//! segment is prepared before use: the file is renamed to `tmp-`, given its header, synced and renamed
//! to `log-`, and then the directory is synced. The preparation overwrites any old content with zeros,
//! except for the sectors of the segment `reused_from`.
//!
//! Sector 0 is the header:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | checksum of 4..512 |
//! | 4..8 | magic `SLG4`, or `SLG5` if `reused_from` is set (`SLG2` and `SLG3` in earlier versions) |
//! | 16..24 | segment number |
//! | 24..32 | `first`: the segment holds no group below this one |
//! | 32..40 | `synced`: the highest group known to be synced at the time of writing (0: none) |
//! | 40..48 | `cut`: groups above it in *lower-numbered* segments are void (`u64::MAX`: none) |
//! | 50..52 | sectors in the segment, divided by 8; the file has exactly this length |
//! | 52 | base-2 logarithm of the sectors in a block: 0 to 3 |
//! | 56..72 | identity |
//! | 72..80 | `previous`: the segment that the log continues from (0: unknown) |
//! | 80..88 | `provisional_since`: during a repair, the first file number of that boot, else 0 |
//! | 88..96 | `reused_from`: the segment that the file held before (0: none) |
//!
//! A segment is prepared ahead of need, so its first group may be above `first`. A segment with a
//! cut is the exception: its first group is `first`, and holds the records of the voided groups
//! that are still valid.
//!
//! Every other sector is *unwritten* or belongs to a group. An unwritten sector is all zeros, or is
//! valid at the same index of the segment `reused_from`. A group's sectors are:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | checksum of the sector's position followed by 4..512 |
//! | 4..12 | group number |
//! | 12..20 | `synced`: the highest group known to be synced at the time of writing |
//! | 20..22 | index of this sector in its group, from 0 |
//! | 22..24 | number of sectors in the group |
//! | 24..26 | payload bytes used in this sector, at most 484 |
//! | 28..512 | payload |
//!
//! The position is the segment number (u64) and the sector's index in the segment (u32). A
//! misdirected write therefore fails the checksum.
//!
//! ## Records
//!
//! The concatenated payloads of a group's sectors are a sequence of
//! [`Record`](crate::record::Record)s. Each has the length of the rest of the record (u32), a kind
//! (u8), a slot (u64) and a body:
//!
//! | kind | record | body |
//! |---|---|---|
//! | 1 | `Vote`, a phase 2 accept | ballot round (u64), ballot node (u8), value |
//! | 2 | `Learned` | value |
//! | 3 | `ChosenBelow` | `end` (u64), which earlier versions omit |
//! | 4 | `Installed` | none |
//!
//! No accept or learned value that precedes a `ChosenBelow` record has a slot at or above its
//! `end`.
//!
//! # The promise
//!
//! The promise has two copies, A and B. Each is a file of one sector that is overwritten in place:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | checksum of 4..512 |
//! | 4..8 | magic `SPR2` |
//! | 8..16 | `synced`: the highest log group known to be synced at the time of writing (0: none) |
//! | 16..24 | generation |
//! | 24..32 | [incarnation](crate::ids::Incarnation) |
//! | 32..40 | ballot round |
//! | 40..48 | number of writes in this generation |
//! | 48 | ballot node |
//! | 50 | 0 in copy A, 1 in copy B; only earlier versions read it |
//! | 56..72 | identity |
//! | 72..80 | the segment that holds group `synced` (0: unknown) |
//! | 96..128 | the start of the [boot ledger](#the-boot-ledger) |
//! | 128..`F` | for each founder, 1 + the high half of its incarnation (u32; 0: never heard from) |
//! | `F`..504 | the rest of the boot ledger |
//! | 504..512 | the longest lease that the node may have granted, in nanoseconds (0: none) |
//!
//! A promise is durable once A has been written and synced, and then B.
//!
//! Every boot, and every failed write or fsync of a copy, creates a new pair with a higher
//! generation. The node writes and syncs both copies, syncs the directory, removes all older pairs
//! and syncs the directory again. Only then does it send a reply that depends on the promise. Every
//! intact copy is therefore at least as high as every promise that the node has sent. A pair that is
//! newer than a complete pair with the same ballot was never reported, so a boot first removes one
//! such pair and reuses its files.
//!
//! The copies are also rewritten, with the same ballot, when a segment gets its first synced group.
//! From then on recovery detects the loss of that segment.
//!
//! ## The boot ledger
//!
//! The ledger lets peers recognise an old copy of the files. A *progress* is a promise (round u64,
//! node u8) and one past the highest slot with a value (u48; 2^47 − 1 if the log was corrupt).
//!
//! | field | content |
//! |---|---|
//! | counts | the node's own boots (u8, at most 7; 0: no ledger) and the peers (u8, at most 8) |
//! | this boot | its number (u32) and nonce (u32) |
//! | each earlier boot, oldest first | its number, its nonce, and the progress that the next boot found |
//! | each peer's disk, voters last | its node id (u8), and its latest incarnation (u64), nonce and progress |
//!
//! The copies are rewritten when a peer has booted, and at most once in four maximum election
//! timeouts while peers make progress. Recovery takes the ledger of the latest intact copy.
//!
//! # Snapshots
//!
//! A snapshot is written under a `new-` name, synced and renamed to `snap-`. It is durable once the
//! directory is synced. Sector 0 is the header, which is written last because it has the length:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | checksum of 4..512 |
//! | 4..8 | magic `SSN2`: the file may continue after the state. In version 4, `SSN1`: it does not. |
//! | 8..16 | length of the state in bytes |
//! | 16..24 | snapshot number |
//! | 24..32 | the first slot that is not in the snapshot |
//! | 32..40 | the segment at which replay starts after this snapshot |
//! | 40..48 | the first group of that segment |
//! | 56..72 | identity |
//!
//! The state follows in the sector format of the log, in groups of 256 sectors that are numbered
//! from 1. The checksum's position has `2^63 | N` in place of a segment number.
//!
//! A `part-` file lets a snapshot transfer resume after a restart. Safety does not depend on it.
//! Its header has the checksum, the magic `SPT1`, the first slot that is not in the snapshot
//! (16..24), the snapshot's length (24..32), its CRC-32C (32..40) and the identity. The received
//! bytes follow in the sector format of the log, with `2^62 | N` in the position. A group's number
//! is one more than the offset of its first byte in the snapshot.
//!
//! # Recovery
//!
//! 1. **Promise.** The highest intact copy is the promise. If no copy is intact, the node halts. A
//!    copy that a misdirected write put in the other copy's file is valid too, because its own file
//!    may be intact but stale.
//! 2. **Snapshot.** The state starts from the newest intact snapshot, and replay starts at the
//!    segment and group that its header names. Without a snapshot, replay starts at group 1.
//! 3. **Watermark.** The *watermark* is the highest `synced` value in any promise copy, and in any
//!    valid segment header or sector that no cut voids. Because groups are written one at a time,
//!    at most one group is above the watermark.
//! 4. **Replay.** Every group up to the watermark must be present and complete; anything else is
//!    corruption. The group above the watermark is valid if it is complete. If one of its sectors
//!    is unwritten, the group is a torn write and is discarded. Any other invalid sector is
//!    corruption.
//! 5. **New segment.** The boot prepares a segment whose header cuts at the watermark, and copies
//!    the valid group above the watermark, if there is one, into it. The node answers nothing until
//!    this segment and the new promise pair are durable.
//!
//! A failed write or fsync of the log at run time leads to step 5 as well, for the group whose
//! fsync is not known to have succeeded. The old segment is never written again.
//!
//! A sector with a single non-zero byte counts as all zeros, since every written sector has more.
//!
//! The log itself cannot show that its last groups were zeroed, or lost with their file. The
//! promise copies can, for the groups that were synced when the copies were last written.
//!
//! A cut frees the numbers of the groups that it voids, so recovery never guesses a lost header.
//! Salvage (see below) assumes the strictest cut that the header can have had. A missing segment is
//! detected through `previous` in the next header or through the promise, and is treated as a
//! segment with a lost header.
//!
//! # Corruption and repair
//!
//! Besides an invalid log, these cases count as corruption:
//!
//! - No snapshot is intact, and the log does not start at group 1.
//! - An `Installed` record names a slot beyond the newest intact snapshot. The values that came
//!   with the lost snapshot are in no log. This does not apply to a *small cluster*, in which every
//!   node has accepted every chosen value: one or two founders whose promises are in the founding era.
//! - A file that recovery needs stays unreadable while the rest of the disk works. The node keeps
//!   retrying the file until the repair ends.
//!
//! An intact record that does not decode is not corruption. The node halts and leaves it in place.
//!
//! After corruption, a node of a small cluster halts. Any other node
//! starts a *repair* from its peers. If every lost record was for a slot that the log shows to be
//! chosen, the node keeps the remaining records (*salvage*). If not, it keeps none. Its new log
//! starts 2^32 groups after the old one, so no boot mistakes the two for one log.
//!
//! The new log is provisional until a snapshot refers to it. A boot discards every segment whose
//! `provisional_since` is above the number of every snapshot file, and evaluates the old log again.
//! Once the repair's snapshot is durable, the old files are removed and the promise is rewritten to
//! describe the new log. Only then does the node accept again.
//!
//! # Compaction
//!
//! A snapshot's header names the first segment that holds an accept or a learned value for a slot
//! beyond the snapshot. A segment is skipped if all such records in it have been copied to later
//! segments.
//!
//! When a snapshot becomes durable, the two newest snapshots are kept, and the segments before the
//! start of the older one are removed. With only one snapshot, no segment is removed. If corruption
//! leaves fewer than two intact snapshots, the node takes another at once. The corrupt files stay
//! until that snapshot is durable, so that the next boot still detects the corruption.
//!
//! An older snapshot that a peer is fetching is kept too, without its log, until the next boot at
//! the latest.
//!
//! ## Crash loops
//!
//! Every boot creates a segment before it may remove one that recovery depends on. A boot's segment
//! supersedes the segments of earlier boots that hold no synced group. Only the last of those is
//! needed, so a boot that finds several syncs the directory and removes the others before it
//! creates its own.
//!
//! A segment with a synced group stays, however small the group is, and so does the segment that a
//! failed write or fsync leaves behind. When more than 8 segments were started by a boot or a
//! failure, each further one makes a snapshot due.
//!
//! # Disk space
//!
//! A node holds the space for the cluster's [`Reservation`](crate::reservation::Reservation). The crate's README has
//! the formula. No file records the space in use; a boot computes it from the lengths of the files.
//!
//! The node holds all of that space as files. To *remove* a segment, ring, snapshot or promise copy is to rename it to
//! `reserve-N`, and to *create* one is to rename such a file. The content of a free file changes only after a directory
//! fsync, because a power loss could bring back its old name. `N` modulo 3 tells a boot the file's use: promise, log or
//! snapshot. A file is unlinked and replaced if an operation on it has failed, if it was mapped, or if a write of an
//! earlier boot may still reach it.
//!
//! The log leaves files free for a boot and a compaction. When it has used up the rest, the node removes its older
//! snapshot and a `part-` file. It then copies the records of the unapplied slots into the first group of a new segment,
//! and takes a snapshot that needs no earlier segment.

mod backoff;
pub(crate) mod boot_ledger;
pub(crate) mod disk;
mod file_log;
mod founder_disks;
pub(crate) mod identity;
mod interface;
mod medium;
mod open_records;
mod partial_snapshot;
pub(crate) mod pool;
pub(crate) mod promise;
pub(crate) mod recovery;
mod replay;
pub mod ring;
mod salvaged_records;
pub(crate) mod scrub;
pub(crate) mod scrub_target;
pub(crate) mod sector;
pub(crate) mod segment;
pub(crate) mod snapshot_file;
pub(crate) mod snapshot_files;
mod snapshot_reader;
pub(crate) mod store;
mod writer;

pub use medium::{LogMedium, RingSize, RingSizeError};
pub use recovery::RedundancyLoss;

/// The format in which a node writes new files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum FileFormat {
    /// A file has no old content. Release 0.1.5 reads it, so a node writes it below cluster version 4.
    #[default]
    Version4,
    /// A segment or a snapshot may keep the old content of its file.
    Version5,
}

#[cfg(test)]
pub(crate) mod fake_disk;
#[cfg(test)]
mod tests;
