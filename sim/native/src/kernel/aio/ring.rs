//! The ring of events that an AIO context shares with its program.
//!
//! libaio reads the header to skip a call when the ring is empty, and fio and Seastar take events out of the
//! ring without any call. The kernel reaches the ring through its file, so a program may move or unmap it.
//!
//! | offset | field |
//! |---|---|
//! | 0 | The index of the context in its address space. |
//! | 4 | The number of slots. |
//! | 8 | The head: the next slot to read. The program may advance it. |
//! | 12 | The tail: the next slot to fill. |
//! | 16 | A magic number, two sets of feature bits, and the length of this header. |
//! | 32 | The slots. |

use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::rc::Rc;

use crate::error::RunnerError;
use crate::kernel::hardware::{Hardware, MemoryFileId};
use crate::kernel::memory::{PAGE, Record};

pub(crate) const EVENT_BYTES: u64 = 32;
const HEADER_BYTES: u64 = 32;
const HEAD: u64 = 8;
const TAIL: u64 = 12;
const MAGIC: u32 = 0xa10a_10a1;
const COMPATIBLE_FEATURES: u32 = 1;
/// Linux hands out free slots in this many batches per CPU.
const BATCHES: u64 = 4;

/// An `io_event`.
pub(crate) struct Event(Record);

impl Event {
    pub fn new([data, control_block]: [u64; 2], result: nix::Result<u64>) -> Self {
        let result = result.unwrap_or_else(|error| -(error as i64) as u64);
        Self(Record::new().words(&[data, control_block, result, 0]))
    }
}

/// Invariant: `tail < slots`. The head is in the program's memory, and may have any value.
#[derive(Clone)]
pub(crate) struct Ring {
    pub memory: MemoryFileId,
    pub index: u32,
    pub slots: u64,
    tail: u64,
    /// The requests that have got a slot, and not yet filled it.
    promised: u64,
}

impl Ring {
    /// Creates a ring of the size that Linux chooses for `events` on one CPU.
    pub fn new(hardware: &Hardware, index: u32, events: u64) -> Result<Self, RunnerError> {
        let wanted = 2 * events.max(BATCHES) + 2;
        let bytes = (HEADER_BYTES + wanted * EVENT_BYTES).next_multiple_of(PAGE);
        let slots = (bytes - HEADER_BYTES) / EVENT_BYTES;
        let header = Record::new().ints(&[index, slots as u32, 0, 0]).ints(&[
            MAGIC,
            COMPATIBLE_FEATURES,
            0,
            HEADER_BYTES as u32,
        ]);
        let file = hardware.platform.memory_file()?;
        file.set_len(bytes)?;
        file.write_all_at(&header, 0)?;
        Ok(Self {
            memory: hardware.files.borrow_mut().add(Rc::new(file)),
            index,
            slots,
            tail: 0,
            promised: 0,
        })
    }

    pub fn free(self, hardware: &Hardware) {
        hardware.files.borrow_mut().remove(&self.memory);
    }

    pub const fn bytes(&self) -> u64 {
        Self::offset_of(self.slots)
    }

    const fn offset_of(slot: u64) -> u64 {
        HEADER_BYTES + slot * EVENT_BYTES
    }

    /// Returns the [object](crate::kernel::platform::SharedRegion::object) of a mapping of this ring.
    pub fn object(&self, hardware: &Hardware) -> io::Result<u64> {
        Ok(hardware.file(self.memory).metadata()?.ino())
    }

    /// Returns the head, and the number of unread events.
    fn unread(&self, hardware: &Hardware) -> io::Result<(u64, u64)> {
        let mut bytes = [0; 4];
        hardware.file(self.memory).read_exact_at(&mut bytes, HEAD)?;
        let head = u64::from(u32::from_le_bytes(bytes)) % self.slots;
        Ok((head, (self.tail + self.slots - head) % self.slots))
    }

    /// Returns whether another request can get a slot.
    pub fn has_room(&self, hardware: &Hardware) -> io::Result<bool> {
        // One slot stays empty, so that a full ring differs from an empty one.
        let usable = (self.slots - 1) / BATCHES * BATCHES;
        Ok(self.promised + self.unread(hardware)?.1 < usable)
    }

    /// Keeps a slot for a later [`push`](Self::push).
    pub const fn promise(&mut self) {
        self.promised += 1;
    }

    pub fn push(&mut self, hardware: &Hardware, event: &Event) -> io::Result<()> {
        assert!(self.promised > 0, "an event has no slot");
        self.promised -= 1;
        let file = hardware.file(self.memory);
        file.write_all_at(&event.0, Self::offset_of(self.tail))?;
        self.tail = (self.tail + 1) % self.slots;
        file.write_all_at(&(self.tail as u32).to_le_bytes(), TAIL)
    }

    /// Returns the bytes of the oldest unread events, at most `limit`.
    pub fn peek(&self, hardware: &Hardware, limit: u64) -> io::Result<Vec<u8>> {
        let (file, (head, unread)) = (hardware.file(self.memory), self.unread(hardware)?);
        let count = unread.min(limit);
        let mut bytes = vec![0; (count * EVENT_BYTES) as usize];
        let before_wrap = count.min(self.slots - head) * EVENT_BYTES;
        let (first, second) = bytes.split_at_mut(before_wrap as usize);
        file.read_exact_at(first, Self::offset_of(head))?;
        file.read_exact_at(second, Self::offset_of(0))?;
        Ok(bytes)
    }

    /// Frees the slots of the oldest `count` events.
    pub fn consume(&self, hardware: &Hardware, count: u64) -> io::Result<()> {
        let head = (self.unread(hardware)?.0 + count) % self.slots;
        let file = hardware.file(self.memory);
        file.write_all_at(&(head as u32).to_le_bytes(), HEAD)
    }
}
