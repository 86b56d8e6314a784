//! Stores the bytes received so far of a peer's snapshot, so that the transfer can resume after a
//! restart. The parent module specifies the format.
//!
//! Safety does not depend on the file. Missing or corrupt bytes are fetched again, and the file is
//! removed if a write fails or the disk budget needs its space.

use synod_assert::{Limit, limit};
use synod_port::files::{DiskOk, DiskOp, FileName, OpId};

use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::disk::{Disk, DiskResult, Progress, Script};
use crate::log::identity::Identity;
use crate::log::sector::{self, MAX_GROUP_SECTORS, PAYLOAD_BYTES, Sector, u64_at};
use crate::log::segment::numbered_name;
use crate::log::snapshot_file::{is_full_read, read_bytes};
use crate::log::snapshot_files::write;
use crate::snapshot::{SnapshotChunk, SnapshotId};

pub(crate) const PREFIX: &str = "part-";
/// The bit that distinguishes this file's number from a segment's or a snapshot's in sector
/// checksums.
/// Fixed: it is part of a stored format.
const POSITION_TAG: u64 = 1 << 62;

/// At half of this many bytes that are buffered for a slow disk, the download pauses. At five times as many, which leaves
/// room for its window, the file is abandoned.
const MAX_BUFFERED_BYTES: Limit<usize> = limit!(
    "download-buffer-bytes",
    if cfg!(test) { 1_500 } else { 1 << 22 },
    256..=8192
);

/// Maintains the `part-` file of at most one snapshot transfer.
#[derive(Clone, Debug)]
pub(crate) struct PartialSnapshot {
    identity: Identity,
    /// The number of the next file.
    number: u64,
    /// The current file and its number.
    file: Option<(u64, FileState)>,
    /// The first slot that is not in the newest durable snapshot.
    durable: Slot,
}

#[derive(Clone, Debug)]
enum FileState {
    /// An earlier boot's file is being read: the position after its valid sectors so far, and the
    /// running read.
    Reading(Option<Appender>, OpId),
    /// Received chunks are appended to the file.
    Appending(Appender),
}

#[derive(Clone, Debug)]
struct Appender {
    snapshot: SnapshotId,
    /// The next sector to write.
    sector: u32,
    /// The number of snapshot bytes that are written or buffered.
    length: u64,
    /// The bytes that are buffered until the running write has completed.
    buffer: Vec<u8>,
    script: Option<Script>,
}

impl PartialSnapshot {
    /// Starts without a file. `number` must be above the number of every existing file.
    pub(crate) const fn new(identity: Identity, number: u64) -> Self {
        Self {
            identity,
            number,
            file: None,
            durable: Slot(0),
        }
    }

    /// Starts to read file `number`, which an earlier boot left.
    pub(crate) fn read(&mut self, number: u64, disk: &mut Disk<'_>) {
        let op = disk.submit(read_op(number, 0));
        self.file = Some((number, FileState::Reading(None, op)));
    }

    /// Appends a received chunk. The first chunk of a snapshot replaces the current file, unless
    /// that file is still being read and so may hold the same snapshot.
    pub(crate) fn append(&mut self, part: &SnapshotChunk, disk: &mut Disk<'_>) {
        if part.at == 0 && !matches!(self.file, Some((_, FileState::Reading(..)))) {
            self.remove(disk);
            let growing = Appender {
                snapshot: part.of,
                sector: 0,
                length: 0,
                buffer: Vec::new(),
                script: None,
            };
            self.file = Some((self.number, FileState::Appending(growing)));
            self.number += 1;
        }
        if let Some((_, FileState::Appending(growing))) = &mut self.file
            && (growing.snapshot, growing.length) == (part.of, part.at)
        {
            growing.length += part.bytes.len() as u64;
            growing.buffer.extend_from_slice(&part.bytes);
            self.write(disk);
        }
        if matches!(&self.file, Some((_, FileState::Appending(growing))) if MAX_BUFFERED_BYTES.is_exceeded_by(growing.buffer.len() / 5))
        {
            self.remove(disk);
        }
    }

    /// Handles a completion. Returns the next snapshot bytes in an earlier boot's file.
    pub(crate) fn on_disk(
        &mut self,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) -> Option<SnapshotChunk> {
        match self.file.as_mut()? {
            (number, FileState::Reading(position, running)) if *running == op => {
                let (number, position) = (*number, position.take());
                return self.on_read(number, position, result, disk);
            }
            (_, FileState::Reading(..)) => {}
            (_, FileState::Appending(growing)) => {
                match growing.script.as_mut()?.on_disk(op, result, disk)? {
                    Progress::Step(_) => {}
                    Progress::Failed(_) => self.remove(disk),
                    Progress::Done => {
                        growing.script = None;
                        self.write(disk);
                    }
                }
            }
        }
        None
    }

    /// Decodes a read of file `number`, which continues from `position`. Reads on until the file
    /// ends or has a corrupt or stale sector, and appends from there.
    fn on_read(
        &mut self,
        number: u64,
        position: Option<Appender>,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) -> Option<SnapshotChunk> {
        let start = match (result, position) {
            (Ok(DiskOk::Data(bytes)), Some(position)) => Some((position, &bytes[..], bytes.len())),
            (Ok(DiskOk::Data(bytes)), None) => {
                bytes.split_at_checked(SECTOR).and_then(|(header, rest)| {
                    Some((
                        Appender::after_header(&self.identity, header)?,
                        rest,
                        bytes.len(),
                    ))
                })
            }
            _ => None,
        };
        let Some((mut position, sectors, read)) =
            start.filter(|(position, ..)| position.snapshot.below > self.durable)
        else {
            self.remove(disk);
            return None;
        };
        let (of, at, first) = (position.snapshot, position.length, position.sector);
        let found = position.skip_valid(number, sectors);
        if position.length == 0 {
            self.remove(disk);
            return None;
        }
        let is_all_valid = (position.sector - first) as usize * SECTOR == sectors.len();
        let state = if is_all_valid && is_full_read(read) {
            let op = disk.submit(read_op(number, position.sector));
            FileState::Reading(Some(position), op)
        } else {
            FileState::Appending(position)
        };
        self.file = Some((number, state));
        let bytes = (!found.is_empty()).then(|| found.into())?;
        Some(SnapshotChunk { of, at, bytes })
    }

    /// Notes that a snapshot of the slots below `below` is durable, and removes the file if that
    /// makes it obsolete.
    pub(crate) fn on_snapshot_durable(&mut self, below: Slot, disk: &mut Disk<'_>) {
        self.durable = below;
        if let Some((_, FileState::Appending(growing))) = &self.file
            && growing.snapshot.below <= below
        {
            self.remove(disk);
        }
    }

    /// Returns the file that exists or is being created.
    pub(crate) fn file(&self) -> Option<FileName> {
        self.file
            .as_ref()
            .map(|(number, _)| numbered_name(PREFIX, *number))
    }

    /// Returns the number of buffered bytes.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        match &self.file {
            Some((_, FileState::Appending(growing))) => growing.buffer.len() as u64,
            Some((_, FileState::Reading(..))) | None => 0,
        }
    }

    /// Whether so many bytes wait for the disk that no more should be requested.
    pub(crate) fn is_behind(&self) -> bool {
        MAX_BUFFERED_BYTES.is_exceeded_by(2 * self.accounted_bytes() as usize)
    }

    fn write(&mut self, disk: &mut Disk<'_>) {
        let Some((number, FileState::Appending(growing))) = &mut self.file else {
            return;
        };
        if growing.script.is_some() || growing.buffer.is_empty() {
            return;
        }
        let (file, is_new) = (numbered_name(PREFIX, *number), growing.sector == 0);
        let data = growing.sectors(&self.identity, *number);
        // A further block and a name may be needed.
        let bytes = (data.len() + 9 * SECTOR) as u64;
        if disk.pool().is_some_and(|it| it.spare_bytes() < bytes) {
            return self.remove(disk);
        }
        let sectors =
            u32::try_from(data.len() / SECTOR).expect("a snapshot has less than 2^40 bytes");
        let written = [write(file, growing.sector, data), DiskOp::Sync(file)];
        growing.sector += sectors;
        let ops = if is_new {
            let create = std::iter::once(DiskOp::Create(file));
            create.chain(written).chain([DiskOp::SyncDir]).collect()
        } else {
            written.to_vec()
        };
        growing.script = Some(Script::start(ops, disk));
    }

    /// Removes the file and discards the buffered bytes.
    pub(crate) fn remove(&mut self, disk: &mut Disk<'_>) {
        match self.file.take() {
            Some((number, FileState::Appending(growing))) if growing.script.is_some() => {
                let script = growing.script.expect("the match guard checked it");
                disk.abandon(&script, [numbered_name(PREFIX, number)]);
            }
            Some((number, _)) => disk.remove(numbered_name(PREFIX, number)),
            None => {}
        }
    }
}

impl Appender {
    /// Returns the position after `header`, if that is the intact header of this node's file.
    fn after_header(identity: &Identity, header: &[u8]) -> Option<Self> {
        let is_sound =
            sector::has_valid_checksum(header) && &header[4..8] == sector::PARTIAL_SNAPSHOT_MAGIC;
        if !is_sound || Identity::read(header) != *identity {
            return None;
        }
        Some(Self {
            snapshot: SnapshotId {
                below: Slot(u64_at(header, 16)),
                length: u64_at(header, 24),
                sum: u32::try_from(u64_at(header, 32)).ok()?,
            },
            sector: 1,
            length: 0,
            buffer: Vec::new(),
            script: None,
        })
    }

    /// Advances over the next `sectors` of file `number` up to the first corrupt or stale one, and
    /// returns the snapshot bytes in them.
    fn skip_valid(&mut self, number: u64, sectors: &[u8]) -> Vec<u8> {
        let mut found = Vec::new();
        for bytes in sectors.chunks(SECTOR) {
            let Sector::Valid(head, piece) =
                Sector::read(POSITION_TAG | number, self.sector, bytes)
            else {
                break;
            };
            if head.group - 1 + u64::from(head.index) * PAYLOAD_BYTES as u64 != self.length {
                break;
            }
            found.extend_from_slice(piece);
            self.length += piece.len() as u64;
            self.sector += 1;
        }
        found
    }

    /// Drains the buffer and encodes it as the next sectors of the file.
    fn sectors(&mut self, identity: &Identity, number: u64) -> Vec<u8> {
        let mut out = Vec::new();
        if self.sector == 0 {
            out.resize(SECTOR, 0);
            out[4..8].copy_from_slice(sector::PARTIAL_SNAPSHOT_MAGIC);
            let numbers = [
                self.snapshot.below.0,
                self.snapshot.length,
                self.snapshot.sum.into(),
            ];
            for (field, number) in out[16..40].as_chunks_mut().0.iter_mut().zip(numbers) {
                *field = number.to_le_bytes();
            }
            identity.put(&mut out);
            sector::write_checksum(&mut out);
        }
        let bytes = std::mem::take(&mut self.buffer);
        let mut at = self.length - bytes.len() as u64 + 1;
        for piece in bytes.chunks(MAX_GROUP_SECTORS as usize * PAYLOAD_BYTES) {
            let first =
                u32::try_from(out.len() / SECTOR).expect("the buffer has less than 2^40 bytes");
            sector::put_group(
                &mut out,
                POSITION_TAG | number,
                self.sector + first,
                at,
                0,
                piece,
            );
            at += piece.len() as u64;
        }
        out
    }
}

/// Returns the operation that reads file `number` from `sector`.
fn read_op(number: u64, sector: u32) -> DiskOp {
    DiskOp::Read {
        file: numbered_name(PREFIX, number),
        offset: u64::from(sector) * SECTOR as u64,
        length: read_bytes(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::{Output, Outputs};
    use crate::log::disk::DiskState;
    use crate::log::fake_disk::FakeDisk;
    use crate::time::Mono;

    const NAME: SnapshotId = SnapshotId {
        below: Slot(9),
        length: 10_000,
        sum: 3,
    };

    struct Host {
        fetched: PartialSnapshot,
        files: FakeDisk,
        ops: DiskState,
        out: Outputs,
    }

    impl Host {
        fn new() -> Self {
            Self {
                fetched: PartialSnapshot::new(Identity::EXAMPLE, 1),
                files: FakeDisk::with(Vec::new()),
                ops: DiskState::default(),
                out: Outputs::new(),
            }
        }

        fn keep(&mut self, at: u64, bytes: &[u8]) {
            let (of, bytes) = (NAME, bytes.into());
            let mut disk = Disk::new(&mut self.ops, &mut self.out);
            self.fetched
                .append(&SnapshotChunk { of, at, bytes }, &mut disk);
        }

        /// Completes all disk operations. Returns the bytes of an earlier boot's file, if one was
        /// read.
        fn settle(&mut self) -> Option<Vec<u8>> {
            let mut found = None;
            while !self.out.is_empty() {
                let Output::Disk { op, what } = self.out.remove(0) else {
                    panic!("expected only disk operations");
                };
                let result = self.files.run(&what);
                let mut disk = Disk::new(&mut self.ops, &mut self.out);
                disk.on_disk(Mono(0), op, &result);
                let event = self.fetched.on_disk(op, &result, &mut disk);
                if let Some(SnapshotChunk { of, at, bytes }) = event {
                    let found = found.get_or_insert_with(Vec::new);
                    assert_eq!((of, at), (NAME, found.len() as u64));
                    found.extend_from_slice(&bytes);
                }
            }
            found
        }

        /// Returns the snapshot bytes that a boot recovers from a file with this content.
        fn found_in(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
            let file = numbered_name(PREFIX, 1);
            self.files = FakeDisk::with(vec![(file, bytes.to_vec())]);
            self.fetched = PartialSnapshot::new(Identity::EXAMPLE, 2);
            let mut disk = Disk::new(&mut self.ops, &mut self.out);
            self.fetched.read(1, &mut disk);
            self.settle()
        }

        fn image(&self) -> Vec<u8> {
            let files = self.files.image();
            files.first().map_or(Vec::new(), |(_, bytes)| bytes.clone())
        }
    }

    #[test]
    fn transfer_resumes_at_the_first_corrupt_sector() {
        let mut host = Host::new();
        let state: Vec<u8> = (0..=255).cycle().take(3_000).collect();
        // The second and third chunks are buffered while the first is written.
        for (at, end) in [(0, 1_000), (1_000, 1_100), (1_100, 2_000)] {
            host.keep(at as u64, &state[at..end]);
        }
        host.keep(1_100, &[0; 50]);
        host.settle();
        let image = host.image();
        assert_eq!(host.found_in(&image).as_deref(), Some(&state[..2_000]));
        for sector in 0..image.len() / SECTOR {
            let mut torn = image.clone();
            torn[sector * SECTOR + 40] ^= 1;
            let found = host.found_in(&torn).unwrap_or_default();
            assert_eq!(found, state[..found.len()]);
            // Nothing is recovered without the header and the first data sector.
            assert_eq!(!found.is_empty(), sector > 1, "sector {sector}");
            if found.is_empty() {
                assert_eq!(host.image(), []);
                continue;
            }
            // The old sectors after the corrupt one are now stale and must be ignored.
            host.keep(found.len() as u64, &state[found.len()..found.len() + 500]);
            host.settle();
            let image = host.image();
            let found = host.found_in(&image).unwrap_or_default();
            assert_eq!(found, state[..found.len()], "sector {sector}");
        }
    }

    #[test]
    fn file_is_removed_when_a_durable_snapshot_or_new_transfer_supersedes_it() {
        let mut host = Host::new();
        host.keep(0, &[1; 100]);
        host.settle();
        let below = |host: &mut Host, below| {
            let mut disk = Disk::new(&mut host.ops, &mut host.out);
            host.fetched.on_snapshot_durable(Slot(below), &mut disk);
            host.settle();
            host.files.image().len()
        };
        assert_eq!(below(&mut host, 8), 1);
        host.keep(0, &[2; 100]);
        assert_eq!(host.fetched.file(), Some(numbered_name(PREFIX, 2)));
        host.settle();
        assert_eq!(below(&mut host, 8), 1, "the new file replaces the old");
        host.keep(100, &[2; 100]);
        assert_eq!(below(&mut host, 9), 0, "removed even during a write");
    }

    #[test]
    fn buffer_stays_bounded_on_a_slow_disk() {
        let mut host = Host::new();
        let mut at = 0;
        while host.fetched.file().is_some() || at == 0 {
            assert!(
                at < 10_000,
                "{} bytes buffered",
                host.fetched.accounted_bytes()
            );
            host.keep(at, &[1; 1_000]);
            at += 1_000;
        }
        host.settle();
        assert_eq!(host.files.image().len(), 0);
    }
}
