//! The interest list of an epoll instance.

use super::arguments::Fd;
use super::descriptors::OpenFileId;
use super::readiness::{Wakeups, when};

const EDGE_TRIGGERED: u32 = libc::EPOLLET as u32;
const ONE_SHOT: u32 = libc::EPOLLONESHOT as u32;

#[derive(Clone, Copy)]
pub(crate) struct Watch {
    pub descriptor: Fd,
    pub file: OpenFileId,
    /// The events and flags. It is 0 once a one-shot watch has been reported.
    pub interest: u32,
    pub data: u64,
    /// The file's wakeups when the watch was last examined.
    pub seen: Option<u64>,
}

impl Watch {
    /// Returns the events to report for a file with this readiness.
    ///
    /// An edge is a wakeup, not a change of readiness: a second write to a pipe that nobody has read is
    /// reported again.
    pub fn pending(&self, (events, wakeups): (u32, Wakeups)) -> u32 {
        let is_new = self.seen != Some(wakeups.concerning(self.interest));
        when(
            is_new || self.interest & EDGE_TRIGGERED == 0,
            events & self.interest,
        )
    }
}

#[derive(Clone, Default)]
pub(crate) struct Epoll {
    pub watches: Vec<Watch>,
}

impl Epoll {
    /// Takes the events and the data of up to `limit` watches. The next call starts with the watches
    /// that this one did not reach, so that none starves.
    pub fn take(
        &mut self,
        limit: usize,
        readiness_of: impl Fn(OpenFileId) -> (u32, Wakeups),
    ) -> Vec<(u32, u64)> {
        let (mut found, mut examined) = (Vec::new(), 0);
        while found.len() < limit
            && let Some(watch) = self.watches.get_mut(examined)
        {
            examined += 1;
            let readiness = readiness_of(watch.file);
            let events = watch.pending(readiness);
            watch.seen = Some(readiness.1.concerning(watch.interest));
            if events != 0 {
                found.push((events, watch.data));
                watch.interest = when(watch.interest & ONE_SHOT == 0, watch.interest);
            }
        }
        self.watches.rotate_left(examined);
        found
    }
}
