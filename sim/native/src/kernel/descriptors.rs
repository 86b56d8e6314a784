//! File descriptors, and the open files to which they refer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut};

use nix::errno::Errno::EBADF;

use super::arguments::Fd;
use super::epoll::Epoll;
use super::fs::DirectoryEntry;
use super::fs::inode::InodeId;
use super::net::SocketId;
use super::net::local::LocalSocketId;
use super::output::Stream;
use super::pipe::PipeId;
use super::readiness::Wakeups;
use super::table::{Id, Table};
use super::tasks::ProcessId;
use super::timer::Timer;

pub(crate) type OpenFileId = Id<OpenFile>;

/// An `eventfd` or a `timerfd`.
#[derive(Clone)]
pub(crate) struct Counter {
    pub kind: CounterKind,
    pub value: u64,
    pub wakeups: Wakeups,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CounterKind {
    Event,
    Semaphore,
    /// Counts the expiries of its entry in [`OpenFiles::timers`].
    Timer {
        clock: i32,
    },
}

#[derive(Clone)]
pub(crate) enum Object {
    Inode(InodeId),
    Socket(SocketId),
    LocalSocket(LocalSocketId),
    Pipe(PipeId),
    Counter(Counter),
    Epoll(Epoll),
    /// A `signalfd` with this mask.
    Signals(u64),
    /// A `pidfd`.
    Process(ProcessId),
    Input,
    Log(Stream),
}

/// An open file description, which duplicated and inherited descriptors share.
///
/// Invariant: `references` is at least 1, and counts the descriptors, the calls in progress and the
/// `SCM_RIGHTS` messages that hold the file. After `open`, `dup` and `fork`, it is 4.
#[derive(Clone)]
pub(crate) struct OpenFile {
    pub object: Object,
    /// The access mode and the status flags.
    pub flags: i32,
    /// The offset in a file, or the index in `listing`.
    pub position: u64,
    /// The entries of a directory when it was last read from its start.
    pub listing: Vec<DirectoryEntry>,
    /// The number of the inode's write-back errors that an fsync of this file need not report.
    pub seen_errors: u64,
    /// The epoll instances that have watched this file.
    pub watchers: BTreeSet<OpenFileId>,
    pub references: u32,
}

impl OpenFile {
    /// Creates a file with one reference.
    pub const fn new(object: Object, flags: i32) -> Self {
        let flags = flags
            & !(libc::O_CLOEXEC | libc::O_CREAT | libc::O_EXCL | libc::O_TRUNC | libc::O_NOCTTY);
        Self {
            object,
            flags,
            position: 0,
            listing: Vec::new(),
            seen_errors: 0,
            watchers: BTreeSet::new(),
            references: 1,
        }
    }

    pub const fn inode(&self) -> Option<InodeId> {
        match self.object {
            Object::Inode(inode) => Some(inode),
            _ => None,
        }
    }

    pub const fn has(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }

    pub const fn is_readable(&self) -> bool {
        !self.has(libc::O_WRONLY | libc::O_PATH)
    }

    pub const fn is_writable(&self) -> bool {
        self.has(libc::O_WRONLY | libc::O_RDWR)
    }
}

/// The open files of a machine.
///
/// Invariant: each key of `timers`, and each file that an epoll instance watches, is in `table`.
#[derive(Clone, Default)]
pub(crate) struct OpenFiles {
    pub table: Table<OpenFile>,
    pub timers: BTreeMap<OpenFileId, Timer>,
}

impl OpenFiles {
    /// Drops a reference, and returns the file if that was the last.
    pub fn release(&mut self, id: OpenFileId) -> Option<OpenFile> {
        let file = &mut self[id];
        assert!(file.references > 0, "open file {id:?} has no reference");
        file.references -= 1;
        if file.references > 0 {
            return None;
        }
        // As in epoll(7), a watch ends with the file and not with its descriptor: after `dup(3)` and
        // `close(3)`, the watch of 3 still reports events.
        for watcher in std::mem::take(&mut file.watchers) {
            if let Some(Object::Epoll(epoll)) =
                self.table.get_mut(&watcher).map(|file| &mut file.object)
            {
                epoll.watches.retain(|watch| watch.file != id);
            }
        }
        self.timers.remove(&id);
        self.table.remove(&id)
    }

    /// Returns whether any timer has expired.
    pub fn expire_timers(&mut self, now: u64) -> bool {
        let mut has_expired = false;
        for (id, timer) in &mut self.timers {
            if let expiries @ 1.. = timer.expire(now)
                && let Some(Object::Counter(counter)) =
                    self.table.get_mut(id).map(|file| &mut file.object)
            {
                counter.wakeups.readers += u64::from(counter.value == 0);
                counter.value += expiries;
                has_expired = true;
            }
        }
        has_expired
    }

    pub fn next_expiry(&self) -> Option<u64> {
        self.timers.values().filter_map(|timer| timer.next).min()
    }
}

impl Index<OpenFileId> for OpenFiles {
    type Output = OpenFile;

    fn index(&self, id: OpenFileId) -> &OpenFile {
        &self.table[id]
    }
}

impl IndexMut<OpenFileId> for OpenFiles {
    fn index_mut(&mut self, id: OpenFileId) -> &mut OpenFile {
        &mut self.table[id]
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Descriptor {
    pub file: OpenFileId,
    pub closes_on_exec: bool,
}

/// The descriptor table of a process. Each entry holds a reference to its file.
#[derive(Clone, Default)]
pub(crate) struct Descriptors(pub BTreeMap<Fd, Descriptor>);

impl Descriptors {
    pub fn get(&self, number: Fd) -> nix::Result<OpenFileId> {
        self.0.get(&number).map(|it| it.file).ok_or(EBADF)
    }

    /// Sets a descriptor, and returns the file to which it referred. The caller provides the new
    /// reference, and must release the old one.
    pub fn set(
        &mut self,
        number: Fd,
        file: OpenFileId,
        closes_on_exec: bool,
    ) -> Option<OpenFileId> {
        let descriptor = Descriptor {
            file,
            closes_on_exec,
        };
        self.0.insert(number, descriptor).map(|old| old.file)
    }

    /// Returns the first gap from `lowest` on. With 0, 1, 2 and 4 open, that is 3 from 0, and 5 from 4.
    pub fn first_free(&self, lowest: Fd) -> Fd {
        let taken = self
            .0
            .range(lowest..)
            .zip(lowest.0..)
            .take_while(|((number, _), next)| number.0 == *next);
        Fd(lowest.0 + taken.count() as i32)
    }

    /// Removes the descriptors that `selects` accepts, and returns their files.
    pub fn remove_if(&mut self, selects: impl Fn(Fd, &Descriptor) -> bool) -> Vec<OpenFileId> {
        let mut files = Vec::new();
        self.0.retain(|number, descriptor| {
            let is_selected = selects(*number, descriptor);
            files.extend(is_selected.then_some(descriptor.file));
            !is_selected
        });
        files
    }
}
