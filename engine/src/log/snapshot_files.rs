//! Snapshot files, whose format the parent module specifies.
//!
//! A snapshot is written under a `new-` name, one group of sectors at a time, then synced and
//! renamed to `snap-`. It is durable once the directory is synced. The two newest snapshots are
//! kept, so that the older one and the log after it can replace a corrupt newer one.

use std::sync::Arc;

use synod_port::files::{DiskOp, FileName, OpId};

use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::contract;
use crate::ids::Slot;
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, DiskResult, Progress, Script};
use crate::log::identity::Identity;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::sector::{self, Sector, u64_at};
use crate::log::segment::{UnknownFormat, number_in, numbered_name};
use crate::probe::Probe;
use crate::snapshot::Snapshot;
use crate::time::{Mono, Now};

/// The bit that distinguishes a snapshot's number from a segment's in sector checksums.
pub(crate) const POSITION_TAG: u64 = 1 << 63;
/// The number of sectors in a group, which is the unit of writing. Small in tests.
const GROUP_SECTORS: u32 = if cfg!(test) { 3 } else { 256 };
/// The bytes of state in a full group.
const GROUP_BYTES: usize = GROUP_SECTORS as usize * sector::PAYLOAD_BYTES;
/// The number of groups (4 MiB) between two fsyncs. A single fsync of a large snapshot would stall
/// the log's fsyncs.
const GROUPS_PER_FSYNC: u32 = if cfg!(test) { 2 } else { 32 };
/// The number of snapshots to keep. The log is not compacted until this many exist.
pub(crate) const RETAINED_SNAPSHOTS: usize = 2;

pub(crate) const PREFIX: &str = "snap-";
pub(crate) const TEMPORARY_PREFIX: &str = "new-";

/// The position in the log at which replay starts after a snapshot.
///
/// An assertion prints the `Debug` form, so the names of the type and its fields affect failure
/// fingerprints.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct LogPosition {
    /// The first segment that is needed.
    pub segment: u64,
    /// The first group of that segment.
    pub group: u64,
}

/// The content of a snapshot file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SnapshotFile {
    pub number: u64,
    pub base: LogPosition,
    pub snapshot: Snapshot,
}

impl SnapshotFile {
    /// Encodes the file's header sector.
    fn header(&self, identity: &Identity) -> Vec<u8> {
        let mut out = vec![0; SECTOR];
        out[4..8].copy_from_slice(sector::SNAPSHOT_MAGIC);
        let numbers = [
            self.snapshot.state.len() as u64,
            self.number,
            self.snapshot.below.0,
            self.base.segment,
            self.base.group,
        ];
        for (field, number) in out[8..48].chunks_exact_mut(8).zip(numbers) {
            field.copy_from_slice(&number.to_le_bytes());
        }
        identity.put(&mut out);
        sector::write_checksum(&mut out);
        out
    }

    /// Returns the number of groups that the state occupies.
    fn groups(&self) -> u32 {
        let groups = self.snapshot.state.len().div_ceil(GROUP_BYTES);
        u32::try_from(groups).expect("a snapshot has less than 2^40 bytes")
    }

    /// Appends the sectors of the group with index `group`, counted from 0.
    fn put_group(&self, group: u32, out: &mut Vec<u8>) {
        let piece = self.snapshot.state.chunks(GROUP_BYTES).nth(group as usize);
        let (place, first) = (POSITION_TAG | self.number, 1 + group * GROUP_SECTORS);
        let (synced, group) = (u64::from(group), u64::from(group) + 1);
        let piece = piece.unwrap_or_default();
        sector::put_group(out, place, first, group, synced, piece);
    }

    /// Decodes snapshot file `number`. Returns `None` if it is corrupt, and an error if it has an
    /// unknown format.
    pub(crate) fn read(
        number: u64,
        bytes: &[u8],
    ) -> Option<Result<(Identity, Self), UnknownFormat>> {
        let (header, rest) = bytes.split_at_checked(SECTOR)?;
        if !sector::has_valid_checksum(header) {
            return None;
        }
        if &header[4..8] != sector::SNAPSHOT_MAGIC {
            return sector::has_unknown_magic(header).then_some(Err(UnknownFormat));
        }
        let mut state = Vec::with_capacity(rest.len());
        for (index, sector) in (1..).zip(rest.chunks(SECTOR)) {
            let Sector::Valid(_, piece) = Sector::read(POSITION_TAG | number, index, sector) else {
                return None;
            };
            state.extend_from_slice(piece);
        }
        let filed = Self {
            number: u64_at(header, 16),
            base: LogPosition {
                segment: u64_at(header, 32),
                group: u64_at(header, 40),
            },
            snapshot: Snapshot::new(Slot(u64_at(header, 24)), state),
        };
        let whole = filed.snapshot.state.len() as u64 == u64_at(header, 8);
        (whole && filed.number == number).then(|| Ok((Identity::read(header), filed)))
    }
}

/// Returns the position from which the log must be kept, given the replay positions of the
/// snapshots, oldest first. With fewer than [`RETAINED_SNAPSHOTS`] snapshots, the whole log is kept.
pub(crate) fn needed_from(mut bases: impl ExactSizeIterator<Item = LogPosition>) -> LogPosition {
    let enough = bases.len() >= RETAINED_SNAPSHOTS;
    bases.next().filter(|_| enough).unwrap_or_default()
}

fn file(number: u64) -> FileName {
    numbered_name(PREFIX, number)
}

/// Writes a node's snapshot files and removes the old ones.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFiles {
    identity: Identity,
    /// The number of the next snapshot file.
    number: u64,
    /// The durable snapshots, oldest first.
    retained: Vec<RetainedSnapshot>,
    pending: Option<PendingSnapshot>,
    backoff: Backoff,
}

/// The metadata of a durable snapshot.
#[derive(Clone, Copy, Debug)]
struct RetainedSnapshot {
    number: u64,
    base: LogPosition,
    /// The number of groups that the state occupies.
    groups: u64,
    /// The length of the file in bytes.
    bytes: u64,
}

impl From<&SnapshotFile> for RetainedSnapshot {
    fn from(filed: &SnapshotFile) -> Self {
        Self {
            number: filed.number,
            base: filed.base,
            groups: filed.groups().into(),
            bytes: ((1 + filed.snapshot.state.len().div_ceil(sector::PAYLOAD_BYTES)) * SECTOR)
                as u64,
        }
    }
}

/// A snapshot that is being written.
#[derive(Clone, Debug)]
struct PendingSnapshot {
    file: SnapshotFile,
    /// The number of steps started. Each group is one step, and the rename is the last.
    steps_started: u32,
    /// The current step, or `None` while backing off after a failure.
    script: Option<Script>,
}

impl PendingSnapshot {
    /// Starts the next step. Returns `false` if none is left.
    fn start_next_step(&mut self, identity: &Identity, disk: &mut Disk<'_>) -> bool {
        let (filed, step) = (&self.file, self.steps_started);
        let new = numbered_name(TEMPORARY_PREFIX, filed.number);
        let ops = if step == 0 {
            let mut data = filed.header(identity);
            filed.put_group(0, &mut data);
            vec![DiskOp::Create(new), write(new, 0, data)]
        } else if step < filed.groups() {
            let mut data = Vec::new();
            filed.put_group(step, &mut data);
            let mut ops = vec![write(new, 1 + step * GROUP_SECTORS, data)];
            if (step + 1).is_multiple_of(GROUPS_PER_FSYNC) {
                ops.push(DiskOp::Sync(new));
            }
            ops
        } else if !self.is_written() {
            let (from, to) = (new, file(filed.number));
            vec![
                DiskOp::Sync(new),
                DiskOp::Rename { from, to },
                DiskOp::SyncDir,
            ]
        } else {
            return false;
        };
        self.steps_started += 1;
        self.script = Some(Script::start(ops, disk));
        true
    }

    /// Whether all groups are written and the last step has started.
    fn is_written(&self) -> bool {
        self.steps_started > self.file.groups().max(1)
    }
}

/// Returns the operation that writes `data` at sector `sector` of `file`.
pub(crate) fn write(file: FileName, sector: u32, data: Vec<u8>) -> DiskOp {
    let (offset, data) = (u64::from(sector) * SECTOR as u64, Arc::from(data));
    DiskOp::Write { file, offset, data }
}

/// Reports that a snapshot of the slots below `below` is durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DurableSnapshot {
    pub below: Slot,
    /// The position from which the log must be kept.
    pub base: LogPosition,
}

impl SnapshotFiles {
    /// Takes over the intact snapshots that recovery `found`, oldest first. `number` must be above
    /// the number of every existing file.
    pub(crate) fn open(identity: Identity, number: u64, found: &[SnapshotFile]) -> Self {
        Self {
            identity,
            number,
            retained: found.iter().map(RetainedSnapshot::from).collect(),
            pending: None,
            backoff: Backoff::default(),
        }
    }

    /// Starts to write a snapshot whose replay starts at `base`. Cancels a snapshot that is still
    /// being written.
    pub(crate) fn save<P: Probe>(
        &mut self,
        snapshot: Snapshot,
        base: LogPosition,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        self.abandon(disk, probe);
        self.pending = Some(PendingSnapshot {
            file: SnapshotFile {
                number: self.number,
                base,
                snapshot,
            },
            steps_started: 0,
            script: None,
        });
        self.write(disk);
    }

    /// Handles a completion, and reports the snapshot once it is durable. Ignores the operations of
    /// other components.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<DurableSnapshot> {
        let work = self.pending.as_mut()?;
        match work.script.as_mut()?.on_disk(op, result, disk)? {
            Progress::Step(_) => return None,
            Progress::Failed(_) => {
                self.abandon(disk, probe);
                self.backoff.start(now.mono);
                injected::failed_snapshot_dropped(self, probe);
                return None;
            }
            Progress::Done if work.start_next_step(&self.identity, disk) => {
                return injected::truncate_before_snapshot_durable(work, &self.retained, probe);
            }
            Progress::Done => {}
        }
        self.backoff.reset();
        let filed = self.pending.take()?.file;
        let below = filed.snapshot.below;
        self.retained.push(RetainedSnapshot::from(&filed));
        let older = self.retained.len().saturating_sub(RETAINED_SNAPSHOTS);
        for kept in self.retained.drain(..older) {
            disk.remove(file(kept.number));
        }
        let base = needed_from(self.retained.iter().map(|kept| kept.base));
        let base = injected::log_cut_behind_newest(base, &self.retained, probe);
        Some(DurableSnapshot { below, base })
    }

    /// Whether a snapshot is being written or awaits a retry.
    pub(crate) const fn is_saving(&self) -> bool {
        self.pending.is_some()
    }

    /// Asserts the invariants that hold between steps.
    pub(crate) fn check_invariants<P: Probe>(&self, probe: &P) {
        let idle = self
            .pending
            .as_ref()
            .is_some_and(|work| work.script.is_none());
        contract!(
            probe,
            FailedSnapshotWriteIsRetried,
            !idle || self.backoff.until().is_some(),
            "a write of a snapshot failed, but no retry is scheduled"
        );
    }

    /// Returns the snapshot files that exist or may exist. A snapshot that is being written is
    /// listed under both of its names.
    pub(crate) fn files(&self) -> impl Iterator<Item = FileName> {
        let writes = self.pending.as_ref().and_then(|work| work.script.as_ref());
        let writing = writes.map(|_| self.number - 1).into_iter();
        let kept = self.retained.iter().map(|kept| kept.number);
        let temporary = writing
            .clone()
            .map(|number| numbered_name(TEMPORARY_PREFIX, number));
        kept.chain(writing).map(file).chain(temporary)
    }

    /// Returns where replay starts after the oldest snapshot.
    pub(crate) fn oldest(&self) -> Option<LogPosition> {
        self.retained.first().map(|kept| kept.base)
    }

    /// Returns the size of the newest snapshot's file in bytes, and where replay starts after it.
    /// Both are zero if there is no snapshot.
    pub(crate) fn newest(&self) -> (u64, LogPosition) {
        let newest = self.retained.last();
        newest.map_or_else(Default::default, |kept| (kept.bytes, kept.base))
    }

    /// Whether `other` is a snapshot that is older than an intact one.
    pub(crate) fn supersedes(&self, other: FileName) -> bool {
        let numbers = number_in(other, PREFIX).zip(self.retained.last());
        numbers.is_some_and(|(other, newest)| other < newest.number)
    }

    /// Cancels a snapshot that reaches beyond `slot` and awaits a retry. Returns whether there was
    /// one.
    pub(crate) fn cancel_failed_above(&mut self, slot: Slot) -> bool {
        let is_failed =
            |work: &mut PendingSnapshot| work.script.is_none() && work.file.snapshot.below > slot;
        self.pending.take_if(is_failed).is_some()
    }

    /// Removes all snapshots but the newest, and returns where replay starts after that one.
    pub(crate) fn keep_newest_only(&mut self, disk: &mut Disk<'_>) -> Option<LogPosition> {
        let older = self.retained.len().checked_sub(1)?;
        for kept in self.retained.drain(..older) {
            disk.remove(file(kept.number));
        }
        self.oldest()
    }

    /// Returns the snapshots to scrub: all durable ones.
    pub(crate) fn scrub_targets(&self) -> impl Iterator<Item = ScrubTarget> {
        self.retained.iter().map(|kept| ScrubTarget {
            file: file(kept.number),
            content: ExpectedContent::Snapshot(kept.number, 1..kept.groups + 1),
        })
    }

    /// Whether `found` is the file of a retained snapshot.
    pub(crate) fn is_retained(&self, found: FileName) -> bool {
        self.retained.iter().any(|kept| file(kept.number) == found)
    }

    /// Stops counting a corrupt snapshot as retained, so that no compaction relies on it. Returns
    /// whether it was retained.
    pub(crate) fn discard_corrupt(&mut self, damaged: FileName) -> bool {
        let had = self.retained.len();
        self.retained.retain(|kept| file(kept.number) != damaged);
        self.retained.len() < had
    }

    /// Retries a failed snapshot if its backoff has expired.
    pub(crate) fn on_deadline(&mut self, now: Now, disk: &mut Disk<'_>) {
        if self.backoff.take_expired(now.mono) {
            self.write(disk);
        }
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Returns the size of the snapshot that is being written, in bytes.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        let state = self.pending.as_ref().map(|work| &work.file.snapshot.state);
        state.map_or(0, |state| state.len() as u64)
    }

    /// Starts to write the pending snapshot to a new file.
    fn write(&mut self, disk: &mut Disk<'_>) {
        if let Some(work) = &mut self.pending {
            (work.file.number, work.steps_started) = (self.number, 0);
            self.number += 1;
            work.start_next_step(&self.identity, disk);
        }
    }

    /// Abandons the current attempt and removes its file.
    fn abandon<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.backoff.cancel();
        let script = self.pending.as_mut().and_then(|work| work.script.take());
        if let Some(script) = script
            && probe.flip(Bug::AbandonedSnapshotStays, true, false)
        {
            let number = self.number - 1;
            let files = [numbered_name(TEMPORARY_PREFIX, number), file(number)];
            disk.abandon(&script, files);
        }
    }
}

mod injected;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::{Output, Outputs};
    use crate::log::disk::DiskState;
    use crate::probe::FullProbe;
    use synod_port::files::DiskOk;

    #[test]
    fn large_snapshot_bounds_the_bytes_per_fsync() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Outputs::new(), FullProbe::default());
        let mut archive = SnapshotFiles::open(Identity::EXAMPLE, 1, &[]);
        let snapshot = Snapshot::new(Slot(1), vec![1; 20 * GROUP_BYTES]);
        let mut disk = Disk::new(&mut ops, &mut out);
        archive.save(snapshot, LogPosition::default(), &mut disk, &mut probe);
        let (mut waiting, mut most) = (0, 0);
        while archive.is_saving() {
            let Output::Disk { op, what } = out.remove(0) else {
                panic!("expected only disk operations");
            };
            match what {
                DiskOp::Write { data, .. } => waiting += data.len(),
                DiskOp::Sync(_) => waiting = 0,
                _ => {}
            }
            most = most.max(waiting);
            let (done, mut disk) = (Ok(DiskOk::Done), Disk::new(&mut ops, &mut out));
            archive.on_disk(Now::default(), op, &done, &mut disk, &mut probe);
        }
        assert_eq!(
            most,
            (1 + GROUPS_PER_FSYNC * GROUP_SECTORS) as usize * SECTOR
        );
    }

    #[test]
    #[should_panic(expected = "contract FailedSnapshotWriteIsRetried")]
    fn failed_snapshot_without_a_retry_fails_an_assertion() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut archive = SnapshotFiles::open(Identity::EXAMPLE, 1, &[]);
        let snapshot = Snapshot::new(Slot(1), vec![1]);
        archive.save(snapshot, LogPosition::default(), &mut disk, &mut probe);
        archive.check_invariants(&probe);
        archive.abandon(&mut disk, &mut probe);
        archive.check_invariants(&probe);
    }

    #[test]
    fn snapshot_round_trips_and_corruption_is_detected() {
        let filed = SnapshotFile {
            number: 7,
            base: LogPosition {
                segment: 4,
                group: 30,
            },
            snapshot: Snapshot::new(Slot(99), (0..=255).cycle().take(2000).collect()),
        };
        let mut bytes = filed.header(&Identity::EXAMPLE);
        (0..filed.groups()).for_each(|group| filed.put_group(group, &mut bytes));
        assert_eq!((filed.groups(), bytes.len()), (2, 6 * SECTOR));
        assert_eq!(
            SnapshotFile::read(7, &bytes),
            Some(Ok((Identity::EXAMPLE, filed)))
        );
        assert_eq!(SnapshotFile::read(8, &bytes), None, "under another name");
        for length in 0..bytes.len() {
            assert_eq!(
                SnapshotFile::read(7, &bytes[..length]),
                None,
                "truncated to {length}"
            );
        }
        for at in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert_eq!(SnapshotFile::read(7, &bad), None, "byte {at}");
        }
    }
}
