//! Which operations on an open file would not block.

use super::descriptors::{CounterKind, Object, OpenFileId};
use super::tasks::ThreadId;
use super::{Kernel, signals};

pub(super) const READABLE: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub(super) const WRITABLE: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
pub(super) const ERROR: u32 = libc::EPOLLERR as u32;
pub(super) const HANG_UP: u32 = libc::EPOLLHUP as u32;
pub(super) const READ_HANG_UP: u32 = libc::EPOLLRDHUP as u32;

/// How often an object has woken its waiters. Edge-triggered epoll reports an object again only after
/// a wakeup that concerns it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Wakeups {
    pub readers: u64,
    pub writers: u64,
    pub all: u64,
}

impl Wakeups {
    /// Returns the number of wakeups of a waiter for `events`.
    pub fn concerning(self, events: u32) -> u64 {
        let count = |kind: u32, wakeups: u64| if events & kind == 0 { 0 } else { wakeups };
        self.all + count(READABLE, self.readers) + count(WRITABLE, self.writers)
    }
}

/// Returns `events` if `condition` holds, and otherwise none.
pub(super) const fn when(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}

/// Returns the `poll` events that `file` has for `thread`.
pub(super) fn of(kernel: &Kernel, thread: ThreadId, file: OpenFileId) -> (u32, Wakeups) {
    match &kernel.files[file].object {
        Object::Socket(id) => {
            let socket = &kernel.net[*id];
            (socket.events(), socket.wakeups)
        }
        Object::LocalSocket(id) => (
            kernel.local_sockets.events(*id),
            kernel.local_sockets.0[*id].wakeups,
        ),
        Object::Pipe(pipe) => kernel.pipes[*pipe].readiness(kernel.files[file].flags),
        Object::Signals(mask) => {
            let readers = kernel.tasks[kernel.tasks[thread].process].signals_received;
            (
                when(signals::pending_mask(kernel, thread) & mask != 0, READABLE),
                Wakeups {
                    readers,
                    ..Wakeups::default()
                },
            )
        }
        Object::Process(id) => {
            let has_ended = !kernel.tasks.processes.contains_key(id);
            (
                when(has_ended, READABLE),
                Wakeups {
                    readers: has_ended.into(),
                    ..Wakeups::default()
                },
            )
        }
        Object::Counter(counter) => {
            let has_room =
                !matches!(counter.kind, CounterKind::Timer { .. }) && counter.value < u64::MAX - 1;
            (
                when(counter.value > 0, READABLE) | when(has_room, WRITABLE),
                counter.wakeups,
            )
        }
        Object::Epoll(epoll) => {
            let (mut events, mut wakeups) = (0, Wakeups::default());
            for watch in &epoll.watches {
                let readiness = of(kernel, thread, watch.file);
                events |= when(watch.pending(readiness) != 0, READABLE);
                wakeups.readers += 1 + readiness.1.concerning(watch.interest);
            }
            (events, wakeups)
        }
        _ => (READABLE | WRITABLE, Wakeups::default()),
    }
}
