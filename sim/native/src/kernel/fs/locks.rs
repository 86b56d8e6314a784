//! The advisory locks on one file.

use std::ops::Range;

use crate::kernel::descriptors::OpenFileId;
use crate::kernel::tasks::ProcessId;

pub(crate) const WHOLE_FILE: Range<u64> = 0..u64::MAX;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockOwner {
    /// `F_SETLK`.
    Process(ProcessId),
    /// `F_OFD_SETLK`.
    OpenFile(OpenFileId),
    /// `flock`, which does not interact with the other two.
    Flock(OpenFileId),
}

#[derive(Clone)]
pub(crate) struct Lock {
    pub owner: LockOwner,
    pub bytes: Range<u64>,
    pub is_exclusive: bool,
}

/// Invariant: no two locks [conflict](Self::conflict), and those of one owner do not overlap.
#[derive(Clone, Default)]
pub(crate) struct Locks(Vec<Lock>);

impl Locks {
    pub fn conflict(&self, wanted: &Lock) -> Option<&Lock> {
        let is_flock = |lock: &Lock| matches!(lock.owner, LockOwner::Flock(_));
        self.0.iter().find(|held| {
            held.owner != wanted.owner
                && is_flock(held) == is_flock(wanted)
                && (held.is_exclusive || wanted.is_exclusive)
                && held.bytes.start.max(wanted.bytes.start) < held.bytes.end.min(wanted.bytes.end)
        })
    }

    /// Takes `wanted` in place of its owner's locks on those bytes. Returns false if it conflicts.
    pub fn try_take(&mut self, wanted: Lock) -> bool {
        let is_free = self.conflict(&wanted).is_none();
        if is_free {
            self.unlock(wanted.owner, &wanted.bytes);
            self.0.push(wanted);
        }
        is_free
    }

    /// Can split a lock: without `4..6`, a lock on `0..10` becomes `0..4` and `6..10`.
    pub fn unlock(&mut self, owner: LockOwner, range: &Range<u64>) {
        for held in Vec::from_iter(self.0.extract_if(.., |it| it.owner == owner)) {
            let Range { start, end } = held.bytes;
            let parts = [start..end.min(range.start), start.max(range.end)..end].into_iter();
            self.0.extend(
                parts
                    .filter(|it| !it.is_empty())
                    .map(|bytes| Lock { bytes, ..held }),
            );
        }
    }

    pub fn release(&mut self, owner: LockOwner) {
        self.unlock(owner, &WHOLE_FILE);
    }
}
