//! The store's state during a repair. Nothing is irreversible until the repair's snapshot is
//! durable.
//!
//! The new log is provisional, and the promise keeps describing the old log. After a crash, the
//! next boot discards the new log and evaluates the old one again. A transient read error therefore
//! loses nothing, and salvaged records survive any number of crashes.

use synod_port::files::OpId;

use crate::ids::Slot;
use crate::io::Halt;
use crate::log::disk::{Disk, DiskResult};
use crate::log::promise::{PromiseWriter, SyncedEnd};
use crate::log::recovery::{RecoveredFiles, Recovery};
use crate::probe::Probe;
use crate::snapshot::StateBytes;
use crate::time::{Mono, Now};

/// The phase of a repair.
#[derive(Clone, Debug)]
pub(super) enum Repair {
    /// The snapshot is not durable yet.
    Provisional {
        /// The end of the old log, as recorded in the promise.
        old_end: SyncedEnd,
        /// Retries the files that could not be read at boot.
        reread: Option<Box<Recovery>>,
    },
    /// The snapshot is durable. The node accepts again once the promise describes the new log.
    /// Otherwise the loss of the snapshot's file could bring back the old log, without the new
    /// accepts.
    Confirming {
        /// The first slot that is not in the snapshot.
        below: Slot,
        /// The end of the new log.
        new_end: SyncedEnd,
    },
}

impl Repair {
    /// Returns the end of the old log, which the promise must keep while the new log is
    /// provisional.
    pub(super) const fn old_end(&self) -> Option<SyncedEnd> {
        match self {
            Self::Provisional { old_end, .. } => Some(*old_end),
            Self::Confirming { .. } => None,
        }
    }

    /// Returns the first slot that is not in the repair's snapshot, once the repair is complete.
    pub(super) fn completed(&self, keeper: &PromiseWriter) -> Option<Slot> {
        match self {
            Self::Confirming { below, new_end } if keeper.has_recorded(*new_end) => Some(*below),
            _ => None,
        }
    }

    /// Returns the recovery that retries the unreadable files, if there is one.
    pub(super) fn reread(&mut self) -> Option<&mut Recovery> {
        match self {
            Self::Provisional { reread, .. } => reread.as_deref_mut(),
            Self::Confirming { .. } => None,
        }
    }

    /// Returns the time at which the unreadable files are retried.
    pub(super) fn deadline(&self) -> Option<Mono> {
        match self {
            Self::Provisional { reread, .. } => reread.as_ref()?.deadline(),
            Self::Confirming { .. } => None,
        }
    }

    /// Handles the completion of a retried read. Returns the old log once it can be trusted.
    pub(super) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &DiskResult,
        loaded: &mut Option<StateBytes>,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Result<RecoveredFiles, Halt>> {
        let Self::Provisional { reread, .. } = self else {
            return None;
        };
        let verdict = reread
            .as_mut()?
            .on_disk(now, op, result.clone(), loaded, disk, probe)?;
        let mut found = match verdict {
            Ok(found) => found,
            Err(halt) => return Some(Err(halt)),
        };
        *reread = found.reread.take();
        (found.lost.is_none() || found.lost_is_chosen).then_some(Ok(found))
    }
}
