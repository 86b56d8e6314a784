//! A pipe or an open FIFO, as in pipe(7).

use std::collections::VecDeque;

use nix::errno::Errno::{EAGAIN, EPIPE};

use super::fs::inode::InodeId;
use super::readiness::{ERROR, HANG_UP, READABLE, WRITABLE, Wakeups, when};
use super::table::Id;

pub(crate) type PipeId = Id<Pipe>;

pub(super) const READER: usize = 0;
pub(super) const WRITER: usize = 1;

/// Invariants:
/// - `ends` counts open files, not descriptors, and the ends that the runner holds. A FIFO that is opened
///   with `O_RDWR` counts as both. The pipe is freed at `[0, 0]`.
/// - A program's writes keep `bytes` within `capacity`. The runner's input can exceed it.
#[derive(Clone)]
pub(crate) struct Pipe {
    pub bytes: VecDeque<u8>,
    pub capacity: usize,
    /// The numbers of open readers and writers.
    pub ends: [u32; 2],
    /// The same, including those that have closed.
    pub opened: [u64; 2],
    /// The FIFO, which the pipe keeps open.
    pub inode: Option<InodeId>,
    wakeups: Wakeups,
}

/// Returns whether a file with `flags` is a reader, and whether it is a writer.
const fn roles(flags: i32) -> [bool; 2] {
    [flags & libc::O_WRONLY == 0, flags & libc::O_ACCMODE != 0]
}

impl Pipe {
    pub fn new(inode: Option<InodeId>) -> Self {
        Self {
            bytes: VecDeque::new(),
            capacity: 64 << 10,
            ends: [0; 2],
            opened: [0; 2],
            inode,
            wakeups: Wakeups::default(),
        }
    }

    pub fn open(&mut self, flags: i32) {
        for (end, has_role) in roles(flags).into_iter().enumerate() {
            self.ends[end] += u32::from(has_role);
            self.opened[end] += u64::from(has_role);
        }
    }

    pub fn close(&mut self, flags: i32) {
        for (end, has_role) in roles(flags).into_iter().enumerate() {
            self.ends[end] -= u32::from(has_role);
        }
        self.wakeups.all += 1;
    }

    pub fn read(&mut self, limit: usize) -> nix::Result<Vec<u8>> {
        if self.bytes.is_empty() && self.ends[WRITER] > 0 && limit > 0 {
            return Err(EAGAIN);
        }
        self.wakeups.writers += u64::from(self.is_full());
        Ok(self.bytes.drain(..limit.min(self.bytes.len())).collect())
    }

    /// Returns how many of `wanted` bytes a write can add. A write of up to `PIPE_BUF` bytes is atomic.
    ///
    /// With 100 bytes free, a write of 200 adds nothing. With 5,000 free, a write of 6,000 adds 5,000.
    pub fn room(&self, wanted: usize) -> nix::Result<usize> {
        match self.capacity.saturating_sub(self.bytes.len()) {
            _ if self.ends[READER] == 0 => Err(EPIPE),
            free if free < wanted.min(libc::PIPE_BUF) => Err(EAGAIN),
            free => Ok(free),
        }
    }

    pub fn write(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        self.wakeups.readers += 1;
    }

    pub fn readiness(&self, flags: i32) -> (u32, Wakeups) {
        let [reads, writes] = roles(flags);
        // A FIFO that has never had a writer does not hang up.
        let has_ended = self.ends[WRITER] == 0 && self.opened[WRITER] > 0;
        let of_reader = when(!self.bytes.is_empty(), READABLE) | when(has_ended, HANG_UP);
        let of_writer = when(!self.is_full(), WRITABLE) | when(self.ends[READER] == 0, ERROR);
        let wakeups = Wakeups {
            readers: self.wakeups.readers * u64::from(reads),
            writers: self.wakeups.writers * u64::from(writes),
            ..self.wakeups
        };
        (when(reads, of_reader) | when(writes, of_writer), wakeups)
    }

    fn is_full(&self) -> bool {
        self.bytes.len() + libc::PIPE_BUF > self.capacity
    }
}
