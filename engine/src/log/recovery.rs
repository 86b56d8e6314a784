//! Reads a node's files at boot, several at a time and with retries. [`Recovery::evaluate`] then
//! evaluates their content.
//!
//! Snapshots are verified piece by piece and not kept. The state in the newest one is passed to the
//! caller as it is read. If that file turns out to be unusable, the newest intact one is read again
//! for its state.

use std::collections::{BTreeMap, VecDeque};

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskOk, DiskOp, FileName, OpId};

pub use self::redundancy::RedundancyLoss;
use self::ring_reads::{RingFile, RingRange};
use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::contract;
use crate::ids::{NodeId, Slot};
use crate::io::{Halt, Unsupported};
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, DiskResult, Progress, Script};
use crate::log::identity::Identity;
use crate::log::promise::{PromiseCopy, generation_in};
use crate::log::replay::{REPAIR_GROUP_GAP, Replayed, undecodable_record};
use crate::log::ring::{self, RecoveredRing};
use crate::log::segment::{SegmentHeader, log_name, number_in, numbered_name};
use crate::log::snapshot_file::{ScanError, SnapshotFile, SnapshotScan, is_full_read, read_bytes};
use crate::log::{partial_snapshot, pool, snapshot_files};
use crate::membership::MAX_NODES;
use crate::probe::Probe;
use crate::record::logged_commit_index;
use crate::snapshot::StateBytes;
use crate::time::{Mono, Now};

/// The prefix of the file that keeps a node halted after it found two values chosen in one slot.
/// The slot's number follows the prefix.
pub(crate) const HALT_PREFIX: &str = "halt-";
/// The prefix of the file that keeps an old copy halted. The id of the peer that refused it follows.
pub(crate) const REFUSED_PREFIX: &str = "refused-";
/// The maximum number of concurrent reads.
const MAX_CONCURRENT_READS: Limit<usize> = limit!("recovery-reads", 16, 1..=4);
/// The number of attempts for each read. With backoff they span just over one second.
/// Fixed: it sets the documented outage that a recovery outlasts.
const ATTEMPTS: u32 = 12;
/// A file counts as corrupt once it has been unreadable for this many rounds of attempts, each
/// followed by a successful test of the disk. The resulting repair leaves the old files unchanged
/// until it ends, and keeps retrying the file.
/// Fixed: it sets the documented outage that a recovery outlasts.
const ROUNDS: u32 = 2;

/// The result of recovery.
#[derive(Clone, Debug)]
pub(crate) struct RecoveredFiles {
    /// The highest intact promise, with the highest number in any file name as its generation, and the highest
    /// incarnation in any copy.
    pub promise: PromiseCopy,
    /// All promise files.
    pub promise_files: Vec<FileName>,
    /// Those of them that a crash has left before their promise was reported. They are safe to remove.
    pub unreported_promises: Vec<FileName>,
    pub log: Replayed,
    /// Set if the log is a ring. `log` then has only the records, and whether the tail was torn.
    pub ring: Option<Box<RecoveredRing>>,
    /// The intact snapshots, oldest first.
    pub snapshots: Vec<SnapshotFile>,
    /// Segments of unfinished boots and repairs. They can be removed once all names are durable.
    pub superseded_segments: Vec<FileName>,
    /// Files to remove once this boot's first segment and promise pair are durable.
    pub obsolete_files: Vec<FileName>,
    /// The files of a corrupt log, and unusable snapshots while fewer than two are intact. They
    /// stay until a new snapshot is durable, so that the next boot still detects the corruption.
    pub corrupt_files: Vec<FileName>,
    /// The corruption that forces a repair with a new log, if any.
    pub lost: Option<Halt>,
    /// Whether every lost record was for a chosen slot. If so, `log` has the salvaged records. If
    /// not, it has none.
    pub lost_is_chosen: bool,
    /// Keeps retrying the files whose read errors caused `lost`.
    pub reread: Option<Box<Recovery>>,
    /// The number of the newest `part-` file.
    pub part: Option<u64>,
    /// One more than the highest number of any file other than a promise copy.
    pub number: u64,
}

impl RecoveredFiles {
    /// Whether a boot can continue from a state with the slots below `below`: the log is intact,
    /// and has every value from the newest snapshot up to that state.
    pub(crate) fn fits_state(&self, below: Slot, probe: &mut impl Probe) -> bool {
        let start = self.snapshots.last().map_or(Slot(0), |it| it.id.below);
        let is_logged = below <= logged_commit_index(&self.log.records).max(start);
        self.lost.is_none()
            && below >= start
            && probe.flip(Bug::ApplyBeforeLogDurable, is_logged, true)
    }

    /// Whether the directory must be synced before this boot writes or removes anything. The
    /// superseded files are obsolete only because other files exist, and a repair is complete only
    /// because its snapshot exists, so those names must be durable. A boot continues in the ring
    /// that it finds, so the same holds for that name.
    pub(crate) fn needs_durable_names(&self) -> bool {
        let is_new_log = self.log.synced >= self.promise.synced.group + REPAIR_GROUP_GAP;
        is_new_log || self.ring.is_some() || !self.superseded_segments.is_empty()
    }
}

/// Lists and reads a node's files.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recovery {
    identity: Identity,
    /// The length of the first read of a segment: the configured segment length plus one byte, to
    /// detect a longer file.
    segment_bytes: u32,
    waiting: VecDeque<ReadJob>,
    running: Vec<(OpId, ReadJob)>,
    failed: Vec<ReadJob>,
    backoff: Backoff,
    segments: BTreeMap<u64, Bytes>,
    rings: BTreeMap<u64, RingFile>,
    snapshots: BTreeMap<u64, SnapshotFile>,
    /// The snapshots that are not fully read.
    scans: BTreeMap<u64, SnapshotScan>,
    /// The snapshot whose state is passed, or was last passed, to the caller.
    loading: Option<u64>,
    /// Whether the caller needs a snapshot's state.
    wants_state: bool,
    /// Snapshots that are corrupt, or that are unreadable and treated as corrupt.
    corrupt_snapshots: Vec<FileName>,
    /// The segments, snapshots and parts of rings that could not be read.
    unread: Vec<ReadTarget>,
    /// A running test of whether the disk works. An outage of the whole disk must not count as
    /// corruption, which would force a repair. The test includes an fsync, because a cache can
    /// serve reads.
    disk_test: Option<Script>,
    /// The number of rounds of attempts after which the disk passed the test.
    rounds: u32,
    /// While a repair retries the `unread` files: their number at the last evaluation.
    rereading: Option<usize>,
    /// The highest number of any snapshot file, whether or not it is intact.
    newest_snapshot: u64,
    promises: Vec<FileName>,
    copies: Vec<PromiseCopy>,
    /// The files of `copies`.
    intact_promises: Vec<FileName>,
    /// The names of the promise files that recovery could not read.
    unreadable_promises: Vec<FileName>,
    part: Option<u64>,
    /// The slot in the name of a `halt-` file, if one exists.
    halted_at: Option<Slot>,
    /// The peer in the name of a `refused-` file, if one exists. The files can still be read.
    pub(super) refused_by: Option<NodeId>,
    number: u64,
    generation: u64,
}

#[derive(Clone, Copy, Debug)]
struct ReadJob {
    target: ReadTarget,
    attempts: u32,
}

#[derive(Clone, Copy, Debug)]
enum ReadTarget {
    List,
    /// Reads a segment: its number and the maximum length in bytes.
    Segment(u64, u32),
    /// Reads a snapshot: its number and the byte offset.
    Snapshot(u64, u64),
    Promise(FileName),
    /// Queries the length of the ring with this number.
    RingLength(u64),
    Ring(RingRange),
}

impl ReadTarget {
    const fn job(self) -> ReadJob {
        ReadJob {
            target: self,
            attempts: 0,
        }
    }
}

impl Recovery {
    /// Starts by listing the directory. `sectors` is the expected length of a segment.
    pub(crate) fn start(identity: Identity, sectors: u32, disk: &mut Disk<'_>) -> Self {
        let mut recovery = Self {
            identity,
            segment_bytes: bytes_of(sectors) + 1,
            waiting: VecDeque::from([ReadTarget::List.job()]),
            wants_state: true,
            number: 1,
            ..Self::default()
        };
        recovery.submit(disk);
        recovery
    }

    /// Handles a completion. Returns the result of recovery once all files have been read.
    ///
    /// Sets `loaded` to the next bytes of a snapshot's state, if the completion had any. By the
    /// time of the result, the bytes since the last offset 0 are those of its newest snapshot.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: DiskResult,
        loaded: &mut Option<StateBytes>,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Result<RecoveredFiles, Halt>> {
        if let Some(slot) = self.halted_at {
            return Some(Err(Halt::TwoValuesChosen(slot)));
        }
        if let Some(trial) = &mut self.disk_test {
            let has_failed = match trial.on_disk(op, &result, disk)? {
                Progress::Step(_) => return None,
                Progress::Failed(_) => true,
                Progress::Done => false,
            };
            // A repair continues this recovery, and a finished test would take its completions.
            self.disk_test = None;
            if has_failed {
                disk.remove(numbered_name("tmp-", self.number - 1));
                return Some(self.evaluate(probe));
            }
            self.rounds += 1;
            if self.unreadable_means_corrupt() {
                return Some(self.evaluate(probe));
            }
            self.waiting
                .extend(self.unread.drain(..).map(ReadTarget::job));
            self.submit(disk);
            return None;
        }
        let at = self
            .running
            .iter()
            .position(|(running, _)| *running == op)?;
        let (_, job) = self.running.swap_remove(at);
        let handled = match result {
            Ok(ok) => {
                if probe.flip(Bug::GoodReadCancelsRetry, self.failed.is_empty(), true) {
                    self.backoff.reset();
                }
                self.on_read(job.target, ok, loaded, disk)
            }
            Err(_) => self.on_read_failed(now, job),
        };
        if let Err(halt) = handled {
            return Some(Err(halt));
        }
        self.submit(disk);
        contract!(
            probe,
            FailedReadIsRetried,
            self.failed.is_empty() || self.backoff.until().is_some(),
            "{} reads failed during recovery, but no retry is scheduled",
            self.failed.len()
        );
        if !self.running.is_empty()
            || !self.failed.is_empty()
            || (self.wants_state && self.load_newest(disk))
        {
            return None;
        }
        if self.unread.is_empty() {
            return Some(self.evaluate(probe));
        }
        if let Some(before) = self.rereading {
            self.reread_later(now.mono);
            return (self.unread.len() < before).then(|| self.evaluate(probe));
        }
        self.test_disk(disk);
        None
    }

    /// Verifies the snapshots without passing on any state.
    pub(crate) const fn skip_loading(&mut self) {
        self.wants_state = false;
    }

    /// Revokes [`skip_loading`](Self::skip_loading) after a result. Returns whether there is a
    /// snapshot to load, in which case another result follows.
    pub(crate) fn load_after_all(&mut self, disk: &mut Disk<'_>) -> bool {
        self.wants_state = true;
        self.load_newest(disk)
    }

    /// Reads the newest intact snapshot again, unless the caller already has its state. Returns
    /// whether it does so.
    fn load_newest(&mut self, disk: &mut Disk<'_>) -> bool {
        let newest = self.snapshots.last_entry();
        let Some(newest) = newest.filter(|newest| Some(*newest.key()) != self.loading) else {
            return false;
        };
        let number = newest.remove().number;
        self.loading = Some(number);
        self.waiting
            .push_back(ReadTarget::Snapshot(number, 0).job());
        self.submit(disk);
        true
    }

    /// Schedules another attempt at the files that could not be read. From now on,
    /// [`on_disk`](Self::on_disk) returns a new result whenever one of them becomes readable.
    pub(crate) fn reread_later(&mut self, now: Mono) {
        self.rereading = Some(self.unread.len());
        self.backoff.start(now);
    }

    /// Tests the disk: reads the promise copies that were readable or lists the directory, then writes and syncs a
    /// temporary file.
    fn test_disk(&mut self, disk: &mut Disk<'_>) {
        let file = numbered_name("tmp-", self.number);
        self.number += 1;
        let mut readable = self.promises.clone();
        readable.retain(|promise| !self.unreadable_promises.contains(promise));
        let readable = readable.into_iter().map(|file| DiskOp::Read {
            file,
            offset: 0,
            length: SECTOR as u32,
        });
        let (offset, data) = (0, vec![1; SECTOR].into());
        let ops = [
            DiskOp::Create(file),
            DiskOp::Write { file, offset, data },
            DiskOp::Sync(file),
            DiskOp::Remove(file),
        ];
        let listing = (!self.rings.is_empty()).then_some(DiskOp::List);
        let ops = readable.chain(listing).chain(ops);
        self.disk_test = Some(Script::start(ops.collect(), disk));
    }

    /// Retries the failed reads if their backoff has expired.
    pub(crate) fn on_deadline(&mut self, now: Now, disk: &mut Disk<'_>) {
        if self.backoff.take_expired(now.mono) {
            self.waiting.extend(self.failed.drain(..));
            if self.rereading.is_some() {
                self.waiting
                    .extend(self.unread.drain(..).map(ReadTarget::job));
            }
            self.submit(disk);
        }
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Returns the first intact record that this version cannot decode, in the log as read so
    /// far.
    pub(crate) fn unsupported(&self) -> Option<Unsupported> {
        let mut segments = self.segments.iter();
        let in_ring =
            |(number, file): (&u64, &RingFile)| ring::undecodable_record(*number, &file.image);
        segments
            .find_map(|(number, bytes)| undecodable_record(*number, bytes))
            .or_else(|| self.rings.iter().find_map(in_ring))
    }

    /// Returns the bytes of the log as read so far.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        let rings = self.rings.values().map(|file| file.image.len());
        let segments = self.segments.values().map(|bytes| bytes.len());
        segments.chain(rings).sum::<usize>() as u64
    }

    fn submit(&mut self, disk: &mut Disk<'_>) {
        while !MAX_CONCURRENT_READS.is_reached_by(self.running.len()) {
            let Some(job) = self.waiting.pop_front() else {
                return;
            };
            let op = disk.submit(match job.target {
                ReadTarget::List => DiskOp::List,
                ReadTarget::Segment(number, length) => DiskOp::Read {
                    file: log_name(number),
                    offset: 0,
                    length,
                },
                ReadTarget::Snapshot(number, offset) => DiskOp::Read {
                    file: numbered_name(snapshot_files::PREFIX, number),
                    offset,
                    length: read_bytes(),
                },
                // One extra byte detects a file that is too long.
                ReadTarget::Promise(file) => DiskOp::Read {
                    file,
                    offset: 0,
                    length: SECTOR as u32 + 1,
                },
                ReadTarget::RingLength(number) => DiskOp::Length(ring::file_name(number)),
                ReadTarget::Ring(range) => range.read(),
            });
            self.running.push((op, job));
        }
    }

    fn on_read_failed(&mut self, now: Now, job: ReadJob) -> Result<(), Halt> {
        let attempts = job.attempts + 1;
        match job.target {
            ReadTarget::Ring(range) if self.split_ring_read(range) => Ok(()),
            _ if attempts < ATTEMPTS && self.rereading.is_none() => {
                self.failed.push(ReadJob { attempts, ..job });
                if self.backoff.until().is_none() {
                    self.backoff.start(now.mono);
                }
                Ok(())
            }
            // The other copy may suffice.
            ReadTarget::Promise(file) => {
                self.unreadable_promises.push(file);
                Ok(())
            }
            // Another snapshot may suffice, and the segment may no longer be needed.
            ReadTarget::Snapshot(..)
            | ReadTarget::Segment(..)
            | ReadTarget::RingLength(_)
            | ReadTarget::Ring(_) => {
                self.unread.push(job.target);
                Ok(())
            }
            ReadTarget::List => Err(Halt::Unreadable),
        }
    }

    fn on_read(
        &mut self,
        target: ReadTarget,
        ok: DiskOk,
        loaded: &mut Option<StateBytes>,
        disk: &mut Disk<'_>,
    ) -> Result<(), Halt> {
        match (target, ok) {
            (ReadTarget::List, DiskOk::Names(names)) => {
                for name in names {
                    self.on_listed(name, disk);
                }
                self.loading = self.wants_state.then_some(self.newest_snapshot);
                Ok(())
            }
            (ReadTarget::Segment(number, asked), DiskOk::Data(bytes)) => {
                if let Some(length) = longer_read_length(&bytes, asked) {
                    self.waiting
                        .push_back(ReadTarget::Segment(number, length).job());
                } else {
                    self.segments.insert(number, bytes);
                }
                Ok(())
            }
            (ReadTarget::Snapshot(number, _), DiskOk::Data(bytes)) => {
                self.on_snapshot_read(number, &bytes, loaded)
            }
            (ReadTarget::Promise(file), DiskOk::Data(bytes)) => {
                match PromiseCopy::read(file, &bytes) {
                    Some(Ok(copy)) => {
                        self.identity.check_matches(copy.identity)?;
                        self.copies.push(copy);
                        self.intact_promises.push(file);
                        Ok(())
                    }
                    Some(Err(_)) => Err(Halt::Foreign),
                    None => Ok(()),
                }
            }
            (ReadTarget::RingLength(number), DiskOk::Length(length)) => {
                self.on_ring_length(number, length);
                Ok(())
            }
            (ReadTarget::Ring(range), DiskOk::Data(bytes)) => {
                self.on_ring_read(range, &bytes);
                Ok(())
            }
            _ => Err(Halt::Unreadable),
        }
    }

    /// Verifies the next bytes of snapshot file `number`.
    fn on_snapshot_read(
        &mut self,
        number: u64,
        bytes: &[u8],
        loaded: &mut Option<StateBytes>,
    ) -> Result<(), Halt> {
        let scan = self.scans.remove(&number);
        let mut scan = scan.unwrap_or(SnapshotScan::new(number));
        let complete = match scan.push(bytes) {
            Ok(state) => {
                *loaded = (self.loading == Some(number)).then_some(state);
                if is_full_read(bytes.len()) && !scan.is_complete() {
                    let more = ReadTarget::Snapshot(number, scan.offset());
                    self.waiting.push_back(more.job());
                    self.scans.insert(number, scan);
                    return Ok(());
                }
                scan.finish()
            }
            Err(ScanError::UnknownFormat) => return Err(Halt::Foreign),
            Err(ScanError::Corrupt) => None,
        };
        if let Some((identity, file)) = complete {
            self.identity.check_matches(identity)?;
            self.snapshots.insert(number, file);
        } else {
            self.corrupt_snapshots
                .push(numbered_name(snapshot_files::PREFIX, number));
        }
        Ok(())
    }

    fn on_listed(&mut self, file: FileName, disk: &mut Disk<'_>) {
        let temporary = [
            "tmp-",
            snapshot_files::TEMPORARY_PREFIX,
            ring::TEMPORARY_PREFIX,
        ];
        if let Some(number) = temporary.iter().find_map(|prefix| number_in(file, prefix)) {
            self.number = self.number.max(number + 1);
            disk.remove(file);
        } else if let Some(number) = number_in(file, partial_snapshot::PREFIX) {
            self.number = self.number.max(number + 1);
            if let Some(other) = self.part {
                disk.remove(numbered_name(partial_snapshot::PREFIX, other.min(number)));
            }
            self.part = self.part.max(Some(number));
        } else if let Some(number) = number_in(file, snapshot_files::PREFIX) {
            self.number = self.number.max(number + 1);
            self.newest_snapshot = self.newest_snapshot.max(number);
            self.waiting
                .push_back(ReadTarget::Snapshot(number, 0).job());
        } else if let Some(number) = number_in(file, "log-") {
            self.number = self.number.max(number + 1);
            self.waiting
                .push_back(ReadTarget::Segment(number, self.segment_bytes).job());
        } else if let Some(number) = number_in(file, ring::PREFIX) {
            self.number = self.number.max(number + 1);
            self.rings.insert(number, RingFile::default());
            self.waiting.push_back(ReadTarget::RingLength(number).job());
        } else if let Some(number) = number_in(file, pool::PREFIX) {
            self.number = self.number.max(number + 1);
        } else if let Some(slot) = number_in(file, HALT_PREFIX) {
            self.halted_at = Some(Slot(slot));
        } else if let Some(peer) = number_in(file, REFUSED_PREFIX) {
            self.refused_by = u8::try_from(peer)
                .ok()
                .filter(|it| *it < MAX_NODES)
                .map(NodeId);
        } else if let Some(generation) = generation_in(file) {
            self.generation = self.generation.max(generation);
            self.promises.push(file);
            self.waiting.push_back(ReadTarget::Promise(file).job());
        }
    }
}

/// Returns the length with which to read a segment again, if an earlier configuration made it
/// longer than the `asked` bytes.
fn longer_read_length(bytes: &[u8], asked: u32) -> Option<u32> {
    if bytes.len() < asked as usize {
        return None;
    }
    let header = SegmentHeader::read(bytes)?.ok()?;
    Some(bytes_of(header.sectors) + 1).filter(|length| *length > asked)
}

/// Returns the length of a segment in bytes. It is below 2^28, because the header stores the number
/// of sectors, divided by 8, in 16 bits.
const fn bytes_of(sectors: u32) -> u32 {
    sectors * SECTOR as u32
}

mod evaluate;
mod evaluate_ring;
mod injected;
mod redundancy;
mod ring_reads;
