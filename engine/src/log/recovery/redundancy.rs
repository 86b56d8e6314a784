//! Finds the redundant copies that a boot had to do without.

use synod_port::files::FileName;

use super::{ReadTarget, RecoveredFiles, Recovery};
use crate::log::promise::{PromiseCopy, generation_in, pair};
use crate::log::segment::numbered_name;
use crate::log::snapshot_files;

/// A redundant copy that a node lacks. It can boot, but one more fault may force a repair or a halt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RedundancyLoss {
    /// A copy of the promise is missing. A boot writes a new pair.
    #[error("the file {0} is missing")]
    Missing(FileName),
    /// A copy of the promise, a snapshot or a redundant part of a ring is corrupt or unreadable. The
    /// node replaces the file.
    #[error("the file {0} is corrupt")]
    Corrupt(FileName),
    /// This snapshot is the only usable one. That need not be a fault: the files do not record
    /// whether another one should exist.
    #[error(
        "{0} is the only usable snapshot; a second one is missing, was removed on a full disk, or has not been taken yet"
    )]
    OnlySnapshot(FileName),
}

impl Recovery {
    /// Returns the copies that were not available for the result `found`.
    pub(crate) fn redundancy_losses(&self, found: &RecoveredFiles) -> Vec<RedundancyLoss> {
        let unread = self.unread.iter().filter_map(|target| match target {
            ReadTarget::Snapshot(number, _) => Some(numbered_name(snapshot_files::PREFIX, *number)),
            _ => None,
        });
        let corrupt = self.corrupt_snapshots.iter().copied().chain(unread);
        let mut losses: Vec<_> = corrupt.map(RedundancyLoss::Corrupt).collect();
        // No snapshot can have preceded number 1.
        if let ([only], []) = (&found.snapshots[..], &losses[..])
            && only.number > 1
            && found.lost.is_none()
        {
            losses.push(RedundancyLoss::OnlySnapshot(only.name()));
        }
        let ring = found.ring.as_ref();
        let ring = ring.filter(|it| !it.is_usable && found.lost.is_none());
        losses.extend(ring.map(|ring| RedundancyLoss::Corrupt(ring.state.file())));
        losses.extend(self.lost_promise_copy());
        losses
    }

    /// Returns the files behind the oldest complete pair with the `highest` promise. A promise is reported only once
    /// all older pairs are gone.
    pub(super) fn unreported_promises(&self, highest: &PromiseCopy) -> Vec<FileName> {
        let current = self
            .copies
            .iter()
            .filter(|it| it.promised == highest.promised);
        let generations: Vec<_> = current.map(|it| it.generation).collect();
        let is_complete = |one: &&u64| generations.iter().filter(|it| it == one).count() == 2;
        let oldest = generations.iter().filter(is_complete).min();
        let is_newer = |file: &FileName| oldest.is_some_and(|it| generation_in(*file) > Some(*it));
        self.promises.iter().copied().filter(is_newer).collect()
    }

    /// A crash may leave incomplete pairs, but always a complete one too, because a pair is removed
    /// only once its successor is durable.
    fn lost_promise_copy(&self) -> Option<RedundancyLoss> {
        let generations = self.copies.iter().map(|copy| copy.generation);
        let lost_of = |generation| {
            let mut files = pair(generation).into_iter();
            files.find(|file| !self.intact_promises.contains(file))
        };
        if generations.clone().any(|it| lost_of(it).is_none()) {
            return None;
        }
        let file = lost_of(generations.max()?)?;
        Some(if self.promises.contains(&file) {
            RedundancyLoss::Corrupt(file)
        } else {
            RedundancyLoss::Missing(file)
        })
    }
}
