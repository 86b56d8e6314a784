//! The store's state during a repair. Nothing is irreversible until the repair's snapshot is
//! durable.
//!
//! The new log is provisional, and the files of the old log stay. After a crash, the
//! next boot discards the new log and evaluates the old one again. A transient read error therefore
//! loses nothing, and salvaged records survive any number of crashes.

use synod_port::files::OpId;

use crate::bugs::Bug;
use crate::ids::Slot;
use crate::io::Halt;
use crate::log::disk::{Disk, DiskResult};
use crate::log::recovery::{RecoveredFiles, Recovery};
use crate::probe::Probe;
use crate::snapshot::StateBytes;
use crate::time::{Mono, Now};

/// The phase of a repair.
#[derive(Clone, Debug)]
pub(super) enum Repair {
    /// The snapshot is not durable yet.
    Provisional {
        /// Retries the files that could not be read at boot.
        reread: Option<Box<Recovery>>,
    },
    /// The snapshot is durable. The node accepts again once the new log is confirmed.
    /// Otherwise the loss of the snapshot's file could bring back the old log, without the new
    /// accepts.
    Confirming {
        /// The first slot that is not in the snapshot.
        below: Slot,
    },
}

impl Repair {
    /// Returns the first slot that is not in the repair's snapshot, once that is durable.
    pub(super) const fn saved_below(&self) -> Option<Slot> {
        match self {
            Self::Provisional { .. } => None,
            Self::Confirming { below } => Some(*below),
        }
    }

    /// Returns the recovery that retries the unreadable files, if there is one.
    pub(super) fn reread(&mut self) -> Option<&mut Recovery> {
        match self {
            Self::Provisional { reread } => reread.as_deref_mut(),
            Self::Confirming { .. } => None,
        }
    }

    /// Returns the time at which the unreadable files are retried.
    pub(super) fn deadline(&self) -> Option<Mono> {
        match self {
            Self::Provisional { reread } => reread.as_ref()?.deadline(),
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
        let Self::Provisional { reread } = self else {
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
        let is_trusted = found.lost.is_none() || found.lost_is_chosen;
        probe
            .flip(Bug::RereadLogAlwaysTrusted, is_trusted, true)
            .then_some(Ok(found))
    }
}
