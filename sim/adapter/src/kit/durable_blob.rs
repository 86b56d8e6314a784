//! A crash-safe byte string, for engines that have no file format of their own.
//!
//! The blob can be replaced (a save) or appended to. An append writes only the new bytes.
//!
//! Each save and each append is a separate file, which is written under a temporary name, synced
//! and renamed into place. After a crash, a file is therefore complete or absent, and a checksum
//! mismatch always means corruption. In a single long file, it could also be a torn write. Each
//! append records the save that it extends, and appends to older saves are ignored.
//!
//! The blob detects corruption and missing files, except for the loss of the last append's file. It
//! repairs nothing. It keeps one disk operation in flight, and halts the process on any I/O error.

use std::collections::VecDeque;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::kit::frame::{CHECKSUM_BYTES, Packed, pack, strip_checksum, unpack, with_checksum};
use crate::process::Output;

/// The file name prefixes of a blob: for complete files, and for the temporary file.
pub const FILE_PREFIXES: [&str; 2] = ["cell", "next"];

/// The effect of a completed disk operation on a [`DurableBlob`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BlobEvent {
    /// The current read or write is still in progress.
    Nothing,
    /// Recovery has read this content, including all appends.
    ///
    /// The blob now saves the content again, because an earlier boot may have written it without a
    /// successful fsync. [`BlobEvent::Saved`] follows.
    Read(Vec<u8>),
    /// The recovered content, or the last save or append, is now durable.
    Saved,
    /// The process must emit this [`Output::Halt`].
    Halt(Output),
}

/// A durable byte string that owns all files on a replica's disk.
///
/// Call [`boot`](Self::boot) on [`Input::Boot`](crate::Input::Boot), [`on_disk`](Self::on_disk) on
/// every [`Input::Disk`](crate::Input::Disk), and [`pump`](Self::pump) at the end of every step.
#[derive(Clone, Debug, Default)]
pub struct DurableBlob {
    /// The disk operations that have not been submitted yet.
    queue: VecDeque<DiskOp>,
    busy: bool,
    last_op_id: u64,
    /// The files that recovery has read so far. `None` outside recovery.
    recovered_files: Option<Vec<(FilePosition, Vec<u8>)>>,
    last_position: FilePosition,
    /// The number of the save that this boot's recovery wrote.
    boot_number: u64,
    /// The size in bytes of the last save. `added` is the total size of the appends since.
    saved_bytes: usize,
    appended_bytes: usize,
}

/// The position of a file as [save number, append number]. Append number 0 is the save itself.
type FilePosition = [u64; 2];

/// The number of appends at which [`DurableBlob::needs_rewrite`] asks for a save.
const APPENDS_MAX: u64 = 32;

impl DurableBlob {
    /// Returns the initial file of a blob with this content, for
    /// [`Subject::format`](crate::Subject::format).
    #[must_use]
    pub fn format(bytes: &[u8]) -> (FileName, Vec<u8>) {
        (file_name(0), encode_file([0, 0], bytes))
    }

    /// Starts recovery, which yields [`BlobEvent::Read`] and then [`BlobEvent::Saved`].
    pub fn boot(&mut self) {
        self.recovered_files = Some(Vec::new());
        self.queue.push_back(DiskOp::List);
    }

    /// Returns a boot counter, which is valid from [`BlobEvent::Read`] on.
    ///
    /// The value exceeds that of every earlier boot that reached [`BlobEvent::Saved`], unless the disk
    /// was lost. Values are not consecutive.
    #[must_use]
    pub const fn boot_number(&self) -> u64 {
        self.boot_number
    }

    /// Returns whether no recovery, save or append is in progress.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        !self.busy && self.queue.is_empty()
    }

    /// Returns whether the next write should be a [`save`](Self::save) instead of an append.
    ///
    /// This is true once the appends exceed both 4 KiB and the size of the last save, which keeps
    /// write amplification near 2. It is also true after 32 appends, which bounds the number of
    /// files that recovery reads.
    #[must_use]
    pub fn needs_rewrite(&self) -> bool {
        self.appended_bytes > self.saved_bytes.max(1 << 12) || self.last_position[1] >= APPENDS_MAX
    }

    /// Starts replacing the content with `bytes`. The blob must be [idle](Self::is_idle).
    pub fn save(&mut self, bytes: &[u8]) {
        (self.saved_bytes, self.appended_bytes) = (bytes.len(), 0);
        self.write([self.last_position[0] + 1, 0], bytes);
    }

    /// Starts appending `bytes` to the content. The blob must be [idle](Self::is_idle).
    pub fn append(&mut self, bytes: &[u8]) {
        self.appended_bytes += bytes.len();
        self.write([self.last_position[0], self.last_position[1] + 1], bytes);
    }

    fn write(&mut self, place: FilePosition, bytes: &[u8]) {
        self.last_position = place;
        let write = DiskOp::Write {
            file: temporary_file_name(),
            offset: 0,
            data: encode_file(place, bytes).into(),
        };
        let rename = DiskOp::Rename {
            from: temporary_file_name(),
            to: file_name(place[1]),
        };
        let sync = DiskOp::Sync(temporary_file_name());
        let steps = [
            DiskOp::Create(temporary_file_name()),
            write,
            sync,
            rename,
            DiskOp::SyncDir,
        ];
        self.queue.extend(steps);
    }

    /// Handles the completion of the blob's disk operation.
    pub fn on_disk(&mut self, result: Result<DiskOk, DiskError>) -> BlobEvent {
        self.busy = false;
        match (result, &mut self.recovered_files) {
            (Ok(DiskOk::Names(names)), _) => {
                self.queue.extend(names.into_iter().map(|file| {
                    if file == temporary_file_name() {
                        return DiskOp::Remove(file);
                    }
                    let (offset, length) = (0, u32::MAX);
                    DiskOp::Read {
                        file,
                        offset,
                        length,
                    }
                }));
            }
            (Ok(DiskOk::Data(data)), Some(found)) => {
                let Some(Packed { words, rest, .. }) =
                    strip_checksum(&data).and_then(unpack::<2, 0>)
                else {
                    return halt("a stored file failed its checksum", true);
                };
                found.push((words, rest.to_vec()));
            }
            (Ok(_), _) => {}
            (Err(error), _) => return halt(&format!("the disk failed: {error:?}"), false),
        }
        if !self.is_idle() {
            return BlobEvent::Nothing;
        }
        let Some(mut found) = self.recovered_files.take() else {
            return BlobEvent::Saved;
        };
        found.sort_unstable();
        let saves = found.iter().filter(|(place, _)| place[1] == 0);
        let Some(save) = saves.map(|(place, _)| place[0]).next() else {
            return halt("a file is missing", true);
        };
        let mut bytes = Vec::new();
        let parts = found.into_iter().filter(|(place, _)| place[0] == save);
        for (number, (place, part)) in (0..).zip(parts) {
            if place[1] != number {
                return halt("a file is missing", true);
            }
            bytes.extend(part);
        }
        self.last_position = [save, 0];
        self.save(&bytes);
        self.boot_number = self.last_position[0];
        // Count the content as appended. Much of it may be obsolete, so a save is due soon.
        (self.saved_bytes, self.appended_bytes) = (0, bytes.len());
        BlobEvent::Read(bytes)
    }

    /// Submits the next queued disk operation, unless one is in flight.
    pub fn pump(&mut self, out: &mut Vec<Output>) {
        if self.busy {
            return;
        }
        if let Some(what) = self.queue.pop_front() {
            self.busy = true;
            self.last_op_id += 1;
            out.push(Output::Disk {
                op: OpId(self.last_op_id),
                what,
            });
        }
    }
}

fn halt(reason: &str, damaged: bool) -> BlobEvent {
    BlobEvent::Halt(Output::Halt {
        reason: reason.to_owned(),
        damaged,
    })
}

fn encode_file(place: FilePosition, bytes: &[u8]) -> Vec<u8> {
    let mut file = Vec::with_capacity(size_of::<FilePosition>() + bytes.len() + CHECKSUM_BYTES);
    pack(&place, &[], &mut file);
    file.extend_from_slice(bytes);
    with_checksum(file)
}

fn file_name(addition: u64) -> FileName {
    let number = match addition {
        0 => String::new(),
        number => format!("-{number}"),
    };
    FileName::joined(FILE_PREFIXES[0], &number).expect("the name is valid")
}

fn temporary_file_name() -> FileName {
    FileName::new(FILE_PREFIXES[1]).expect("the name is valid")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    type Files = BTreeMap<FileName, Vec<u8>>;

    /// Executes the blob's disk operations until it is idle, or crashes at operation `crash_at`
    /// (from 1). A write at the crash is torn. Returns the last event and the operation count.
    fn run_disk(cell: &mut DurableBlob, files: &mut Files, crash_at: usize) -> (BlobEvent, usize) {
        let mut event = BlobEvent::Nothing;
        for done in 0.. {
            let mut out = Vec::new();
            cell.pump(&mut out);
            let Some(Output::Disk { what, .. }) = out.pop() else {
                return (event, done);
            };
            if let (true, DiskOp::Write { file, data, .. }) = (done + 1 == crash_at, &what) {
                files.insert(*file, data[..data.len() / 2].to_vec());
            }
            if done + 1 >= crash_at {
                return (event, done + 1);
            }
            event = match cell.on_disk(Ok(operate(files, what))) {
                // Keep the recovered content, and not the `Saved` that follows it.
                BlobEvent::Saved if matches!(event, BlobEvent::Read(_)) => event,
                BlobEvent::Nothing => event,
                halt @ BlobEvent::Halt(_) => return (halt, done),
                new => new,
            };
        }
        unreachable!("the loop ends only by returning")
    }

    fn operate(files: &mut Files, operation: DiskOp) -> DiskOk {
        match operation {
            DiskOp::List => return DiskOk::Names(files.keys().copied().collect()),
            DiskOp::Read { file, .. } => return DiskOk::Data(files[&file].clone().into()),
            DiskOp::Create(file) => assert_eq!(files.insert(file, Vec::new()), None),
            DiskOp::Write { file, data, .. } => {
                files.insert(file, data.to_vec());
            }
            DiskOp::Rename { from, to } => {
                let bytes = files.remove(&from).expect("the renamed file exists");
                files.insert(to, bytes);
            }
            DiskOp::Remove(file) => assert!(files.remove(&file).is_some()),
            DiskOp::Sync(_) | DiskOp::SyncDir => {}
            other => panic!("unexpected disk operation {other:?}"),
        }
        DiskOk::Done
    }

    fn boot(files: &mut Files) -> (DurableBlob, BlobEvent) {
        let mut cell = DurableBlob::default();
        cell.boot();
        let (event, _) = run_disk(&mut cell, files, usize::MAX);
        (cell, event)
    }

    /// Starts from `one`, appends `two` and `three`, saves `four` and appends `five`, and crashes
    /// at disk operation `crash_at`. Each write starts when the previous one is durable.
    ///
    /// Returns the files, the content after each started write, and whether all writes finished.
    fn write_until_crash(crash_at: usize) -> (Files, Vec<&'static [u8]>, bool) {
        let mut files = Files::from([DurableBlob::format(b"one")]);
        let (mut cell, event) = boot(&mut files);
        assert_eq!(event, BlobEvent::Read(b"one".to_vec()));
        let (mut left, mut states) = (crash_at, vec![&b"one"[..]]);
        for (whole, bytes, state) in [
            (false, &b"two"[..], &b"onetwo"[..]),
            (false, b"three", b"onetwothree"),
            (true, b"four", b"four"),
            (false, b"five", b"fourfive"),
        ] {
            states.push(state);
            if whole {
                cell.save(bytes);
            } else {
                cell.append(bytes);
            }
            let (event, done) = run_disk(&mut cell, &mut files, left);
            left -= done;
            if left == 0 {
                return (files, states, false);
            }
            assert_eq!(event, BlobEvent::Saved);
        }
        (files, states, true)
    }

    #[test]
    fn a_crash_at_any_operation_leaves_the_old_or_the_new_content() {
        for crash_at in 1.. {
            let (mut files, states, is_over) = write_until_crash(crash_at);
            let (mut cell, BlobEvent::Read(bytes)) = boot(&mut files) else {
                panic!("recovery failed after a crash at operation {crash_at}");
            };
            assert!(
                cell.boot_number() > 1,
                "{crash_at}: the first boot's number was reused"
            );
            let last = &states[states.len() - 2..];
            assert!(
                last.contains(&&bytes[..]),
                "{crash_at}: {bytes:?}, {last:?}"
            );
            // An append after recovery extends the recovered content, and no older save.
            cell.append(b"more");
            run_disk(&mut cell, &mut files, usize::MAX);
            let more = [&bytes[..], b"more"].concat();
            let (next, event) = boot(&mut files);
            assert_eq!(event, BlobEvent::Read(more), "{crash_at}");
            assert!(next.boot_number() > cell.boot_number(), "{crash_at}");
            if is_over {
                assert!(crash_at > 15, "{crash_at}");
                return;
            }
        }
    }

    #[test]
    fn corruption_is_distinguished_from_an_io_error() {
        let damaged = |files: &mut Files| match boot(files).1 {
            BlobEvent::Halt(Output::Halt { damaged, .. }) => damaged,
            _ => false,
        };
        let (files, _, _) = write_until_crash(usize::MAX);
        assert_eq!(
            files.len(),
            3,
            "expected a save, its append, and a stale append of the previous save"
        );
        for (file, bytes) in &files {
            for at in 0..bytes.len() {
                let mut flipped = files.clone();
                flipped.entry(*file).or_default()[at] ^= 1;
                assert!(damaged(&mut flipped), "{file} at {at}");
                flipped.insert(*file, bytes[..at].to_vec());
                assert!(damaged(&mut flipped), "{file} up to {at}");
            }
        }
        let mut gone = files;
        gone.remove(&file_name(0));
        assert!(damaged(&mut gone));
        let mut cell = DurableBlob::default();
        cell.boot();
        let BlobEvent::Halt(Output::Halt { damaged, .. }) = cell.on_disk(Err(DiskError::Io)) else {
            panic!("an I/O error must halt");
        };
        assert!(!damaged);
    }
}
