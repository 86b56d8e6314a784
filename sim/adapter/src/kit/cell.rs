//! Durable bytes for engines that have no files of their own. They are saved as a whole, or more is
//! added behind them, which costs what is added.
//!
//! Each save and each addition is a file: written under another name, synced, and renamed into
//! place. So whatever the disk loses it is there whole or not at all, and one that does not fit its
//! checksum is damaged and not torn, which the end of one long file could not tell. An addition
//! belongs to the save before it, and those of an earlier one mean nothing.
//!
//! It notices damage, and mends none; only a last addition whose file is gone is not missed. It asks the
//! disk for one thing at a time, and takes every failure for an end: the host halts and boots again.

use std::collections::VecDeque;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::kit::frame::{Packed, SEAL_BYTES, pack, sealed, unpack, unsealed};
use crate::process::Output;

/// How the names of its files begin: of those that count, and of one that is being written.
pub const FILES: [&str; 2] = ["cell", "next"];

/// What an ended disk operation means.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Told {
    /// There is more to do.
    Nothing,
    /// These bytes were read, and what was added to them. They are saved once more: an earlier boot
    /// may have written them, and their sync failed.
    Read(Vec<u8>),
    /// What was read or given last is durable.
    Saved,
    /// The process has to end.
    Halt(Output),
}

/// The cell.
#[derive(Clone, Debug, Default)]
pub struct Cell {
    /// What the disk is to do after the thing that is under way.
    queue: VecDeque<DiskOp>,
    busy: bool,
    operations: u64,
    /// What this boot has read so far; none once that is over.
    found: Option<Vec<(Place, Vec<u8>)>>,
    last: Place,
    /// The number of the save that this boot began with.
    boot_number: u64,
    /// The bytes that were saved, and those that were added since.
    saved: usize,
    added: usize,
}

/// Which save, and which addition to it: from 1 on, and 0 is the save.
type Place = [u64; 2];

/// A cell with more additions than these is long.
const ADDITIONS_MAX: u64 = 32;

impl Cell {
    /// The file of a new disk.
    #[must_use]
    pub fn format(bytes: &[u8]) -> (FileName, Vec<u8>) {
        (name(0), written([0, 0], bytes))
    }

    /// Begins a boot.
    pub fn boot(&mut self) {
        self.found = Some(Vec::new());
        self.queue.push_back(DiskOp::List);
    }

    /// A boot counter, from [`Told::Read`] on: greater than that of every earlier boot which came to [`Told::Saved`],
    /// unless the disk was lost. It skips numbers.
    #[must_use]
    pub const fn boot_number(&self) -> u64 {
        self.boot_number
    }

    /// Whether nothing is being read or saved.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        !self.busy && self.queue.is_empty()
    }

    /// Whether it is time to save all of it anew: more was added than there was, so each byte is written
    /// twice or so in the long run; or a boot has many files to read.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.added > self.saved.max(1 << 12) || self.last[1] >= ADDITIONS_MAX
    }

    /// Saves these bytes in the place of all others; only when idle.
    pub fn save(&mut self, bytes: &[u8]) {
        (self.saved, self.added) = (bytes.len(), 0);
        self.write([self.last[0] + 1, 0], bytes);
    }

    /// Adds these bytes behind the others; only when idle.
    pub fn add(&mut self, bytes: &[u8]) {
        self.added += bytes.len();
        self.write([self.last[0], self.last[1] + 1], bytes);
    }

    fn write(&mut self, place: Place, bytes: &[u8]) {
        self.last = place;
        let write = DiskOp::Write {
            file: next(),
            offset: 0,
            data: written(place, bytes).into(),
        };
        let rename = DiskOp::Rename {
            from: next(),
            to: name(place[1]),
        };
        let sync = DiskOp::Sync(next());
        let steps = [DiskOp::Create(next()), write, sync, rename, DiskOp::SyncDir];
        self.queue.extend(steps);
    }

    /// A disk operation has ended.
    pub fn on_disk(&mut self, result: Result<DiskOk, DiskError>) -> Told {
        self.busy = false;
        match (result, &mut self.found) {
            (Ok(DiskOk::Names(names)), _) => {
                self.queue.extend(names.into_iter().map(|file| {
                    if file == next() {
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
                let Some(Packed { words, rest, .. }) = unsealed(&data).and_then(unpack::<2, 0>)
                else {
                    return halt("a file is damaged", true);
                };
                found.push((words, rest.to_vec()));
            }
            (Ok(_), _) => {}
            (Err(error), _) => return halt(&format!("the disk failed: {error:?}"), false),
        }
        if !self.is_idle() {
            return Told::Nothing;
        }
        let Some(mut found) = self.found.take() else {
            return Told::Saved;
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
        self.last = [save, 0];
        self.save(&bytes);
        self.boot_number = self.last[0];
        // Much of it may mean nothing any more.
        (self.saved, self.added) = (0, bytes.len());
        Told::Read(bytes)
    }

    /// Has the disk do what is next.
    pub fn pump(&mut self, out: &mut Vec<Output>) {
        if self.busy {
            return;
        }
        if let Some(what) = self.queue.pop_front() {
            self.busy = true;
            self.operations += 1;
            out.push(Output::Disk {
                op: OpId(self.operations),
                what,
            });
        }
    }
}

fn halt(reason: &str, damaged: bool) -> Told {
    Told::Halt(Output::Halt {
        reason: reason.to_owned(),
        damaged,
    })
}

fn written(place: Place, bytes: &[u8]) -> Vec<u8> {
    let mut file = Vec::with_capacity(size_of::<Place>() + bytes.len() + SEAL_BYTES);
    pack(&place, &[], &mut file);
    file.extend_from_slice(bytes);
    sealed(file)
}

fn name(addition: u64) -> FileName {
    let number = match addition {
        0 => String::new(),
        number => format!("-{number}"),
    };
    FileName::joined(FILES[0], &number).expect("a short name")
}

fn next() -> FileName {
    FileName::new(FILES[1]).expect("a short name")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    type Files = BTreeMap<FileName, Vec<u8>>;

    /// Does what the cell wants, up to so many operations, of which the last is torn if it writes. What
    /// it told last, and how many there were.
    fn work(cell: &mut Cell, files: &mut Files, most: usize) -> (Told, usize) {
        let mut told = Told::Nothing;
        for done in 0.. {
            let mut out = Vec::new();
            cell.pump(&mut out);
            let Some(Output::Disk { what, .. }) = out.pop() else {
                return (told, done);
            };
            if let (true, DiskOp::Write { file, data, .. }) = (done + 1 == most, &what) {
                files.insert(*file, data[..data.len() / 2].to_vec());
            }
            if done + 1 >= most {
                return (told, done + 1);
            }
            told = match cell.on_disk(Ok(operate(files, what))) {
                // That it saved what it read says less.
                Told::Saved if matches!(told, Told::Read(_)) => told,
                Told::Nothing => told,
                halt @ Told::Halt(_) => return (halt, done),
                new => new,
            };
        }
        unreachable!("there is no last number")
    }

    fn operate(files: &mut Files, what: DiskOp) -> DiskOk {
        match what {
            DiskOp::List => return DiskOk::Names(files.keys().copied().collect()),
            DiskOp::Read { file, .. } => return DiskOk::Data(files[&file].clone().into()),
            DiskOp::Create(file) => assert_eq!(files.insert(file, Vec::new()), None),
            DiskOp::Write { file, data, .. } => {
                files.insert(file, data.to_vec());
            }
            DiskOp::Rename { from, to } => {
                let bytes = files.remove(&from).expect("it is there");
                files.insert(to, bytes);
            }
            DiskOp::Remove(file) => assert!(files.remove(&file).is_some()),
            DiskOp::Sync(_) | DiskOp::SyncDir => {}
            other => panic!("a cell wants {other:?}"),
        }
        DiskOk::Done
    }

    fn boot(files: &mut Files) -> (Cell, Told) {
        let mut cell = Cell::default();
        cell.boot();
        let (told, _) = work(&mut cell, files, usize::MAX);
        (cell, told)
    }

    /// `one`, then `two` and `three` added, then `four` in the place of all, and `five` added. Each is
    /// begun when the one before is durable, and the process dies after so many disk operations.
    fn life(most: usize) -> (Files, Vec<&'static [u8]>, bool) {
        let mut files = Files::from([Cell::format(b"one")]);
        let (mut cell, told) = boot(&mut files);
        assert_eq!(told, Told::Read(b"one".to_vec()));
        let (mut left, mut states) = (most, vec![&b"one"[..]]);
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
                cell.add(bytes);
            }
            let (told, done) = work(&mut cell, &mut files, left);
            left -= done;
            if left == 0 {
                return (files, states, false);
            }
            assert_eq!(told, Told::Saved);
        }
        (files, states, true)
    }

    #[test]
    fn wherever_it_dies_it_has_what_was_durable_or_what_came_next() {
        for most in 1.. {
            let (mut files, states, is_over) = life(most);
            let (mut cell, Told::Read(bytes)) = boot(&mut files) else {
                panic!("after {most} operations it does not come back");
            };
            assert!(
                cell.boot_number() > 1,
                "{most}: the first boot has had that"
            );
            let last = &states[states.len() - 2..];
            assert!(last.contains(&&bytes[..]), "{most}: {bytes:?}, {last:?}");
            // What is added then belongs to what was read, and to nothing before it.
            cell.add(b"more");
            work(&mut cell, &mut files, usize::MAX);
            let more = [&bytes[..], b"more"].concat();
            let (next, told) = boot(&mut files);
            assert_eq!(told, Told::Read(more), "{most}");
            assert!(next.boot_number() > cell.boot_number(), "{most}");
            if is_over {
                assert!(most > 15, "{most}");
                return;
            }
        }
    }

    #[test]
    fn damage_is_told_from_a_failing_disk() {
        let damaged = |files: &mut Files| match boot(files).1 {
            Told::Halt(Output::Halt { damaged, .. }) => damaged,
            _ => false,
        };
        let (files, _, _) = life(usize::MAX);
        assert_eq!(
            files.len(),
            3,
            "a save, its addition, and one of the save before"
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
        gone.remove(&name(0));
        assert!(damaged(&mut gone));
        let mut cell = Cell::default();
        cell.boot();
        let Told::Halt(Output::Halt { damaged, .. }) = cell.on_disk(Err(DiskError::Io)) else {
            panic!("it goes on");
        };
        assert!(!damaged);
    }
}
