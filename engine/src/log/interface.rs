//! [`Log`], the interface through which the store uses either kind of log.

use synod_port::files::{FileName, OpId};

use crate::effects::LogRewrite;
use crate::ids::{Ballot, DiskTag, Lsn, NodeId, Slot};
use crate::log::boot_ledger::BootLedger;
use crate::log::disk::{Disk, DiskResult};
use crate::log::file_log::FileLog;
use crate::log::ring::RingLog;
use crate::log::scrub_target::ScrubTarget;
use crate::log::snapshot_files::{LogPosition, SnapshotFiles};
use crate::log::store::{Compaction, StoreEvent};
use crate::probe::Probe;
use crate::record::Record;
use crate::time::{Mono, Now, Span};

/// An event that a log reports after a completion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogEvent {
    /// The recovered records and promise, and this boot's incarnation, are durable.
    Opened,
    /// Part of the work of opening the log is done.
    Opening,
    /// All records of this boot up to and including this one are durable.
    Durable(Lsn),
    /// A promise of this ballot is durable.
    PromiseDurable(Ballot),
}

impl LogEvent {
    /// Returns the event for the node, which hears of the opening only when the store is ready.
    pub(crate) const fn for_node(self) -> Option<StoreEvent> {
        match self {
            Self::Opened | Self::Opening => None,
            Self::Durable(lsn) => Some(StoreEvent::Durable(lsn)),
            Self::PromiseDurable(ballot) => Some(StoreEvent::PromiseDurable(ballot)),
        }
    }
}

/// How a log handles one of its files that the scrubber found corrupt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Remedy {
    /// The file is no longer in use.
    None,
    /// The log writes a replacement by itself.
    Replacement,
    /// Only a snapshot makes the file unnecessary.
    Snapshot,
}

/// Declares [`Log`], and implements it for [`AnyLog`] by forwarding each method.
macro_rules! log_interface {
    ($($(#[$doc:meta])* fn $name:ident($self:ident: $receiver:ty $(, $arg:ident: $type:ty)*) $(-> $result:ty)?;)+) => {
        /// The durable records and promise of one boot. Snapshots are not part of a log.
        pub(crate) trait Log {
            $($(#[$doc])* fn $name($self: $receiver $(, $arg: $type)*) $(-> $result)?;)+
        }

        impl Log for AnyLog {
            $(#[inline] fn $name($self: $receiver $(, $arg: $type)*) $(-> $result)? {
                match $self {
                    Self::Files(log) => log.$name($($arg),*),
                    Self::Ring(log) => log.$name($($arg),*),
                }
            })+
        }
    };
}

/// The log that a node was formatted with.
#[derive(Clone, Debug)]
pub(crate) enum AnyLog {
    Files(Box<FileLog>),
    Ring(Box<RingLog>),
}

log_interface! {
    /// Appends records, oldest first.
    fn append(self: &mut Self, records: impl Iterator<Item = Record>, disk: &mut Disk<'_>, probe: &mut impl Probe);
    /// Notes that the next records supersede the earlier ones for their slots.
    fn begin_rewrite(self: &mut Self, rewritten: LogRewrite);
    /// Makes a promise durable. Returns the durable promise if it is already that high.
    fn promise(self: &mut Self, ballot: Ballot, disk: &mut Disk<'_>, probe: &mut impl Probe) -> Option<Ballot>;
    /// Returns the disk by which this node knows the founder at `node`.
    fn founder_disk(self: &Self, node: NodeId) -> Option<DiskTag>;
    /// Stores the disk of a founder, unless one is known.
    fn remember_founder(self: &mut Self, node: NodeId, tag: DiskTag, disk: &mut Disk<'_>, probe: &mut impl Probe);
    /// Replaces the boot ledger that is stored with the promise.
    fn save_boots(self: &mut Self, boots: &BootLedger, disk: &mut Disk<'_>, probe: &mut impl Probe);
    /// Sets the lease length that is stored with the next promise.
    fn set_lease(self: &mut Self, lease: Span);

    /// Handles a completion. Ignores the operations of other components, unless the disk is full.
    fn on_disk(self: &mut Self, now: Now, op: OpId, result: &DiskResult, disk: &mut Disk<'_>, probe: &mut impl Probe) -> Option<LogEvent>;
    /// Runs the retries and reads that are due.
    fn on_deadline(self: &mut Self, now: Now, disk: &mut Disk<'_>, probe: &mut impl Probe);
    /// Returns the time at which [`on_deadline`](Self::on_deadline) must next be called.
    fn deadline(self: &Self) -> Option<Mono>;
    /// Manages the log's space, and returns an event that no single completion reports.
    fn poll(self: &mut Self, snapshots: &mut SnapshotFiles, compaction: Compaction, disk: &mut Disk<'_>, probe: &mut impl Probe) -> Option<StoreEvent>;
    /// Receives the size of the replica's open slots, in answer to [`StoreEvent::MeasureOpenSlots`].
    fn on_open_bytes(self: &mut Self, bytes: u64, snapshots: &SnapshotFiles);
    /// Whether the disk is so full that optional files must not be written.
    fn is_disk_full(self: &Self) -> bool;

    /// Returns where replay must start after a snapshot of the slots below `below`.
    fn replay_start(self: &Self, below: Slot, probe: &mut impl Probe) -> LogPosition;
    /// Returns the position of the oldest record that is kept.
    fn start(self: &Self) -> Option<LogPosition>;
    /// Discards the records before `base`, which durable snapshots have made unnecessary.
    fn trim(self: &mut Self, base: LogPosition, disk: &mut Disk<'_>);
    /// Makes the provisional log of a repair permanent, now that a durable snapshot refers to it.
    fn confirm(self: &mut Self, disk: &mut Disk<'_>, probe: &mut impl Probe);
    /// Whether no later boot can return to the log that a repair has replaced.
    fn is_confirmed(self: &Self) -> bool;

    /// Returns the files that the store's scrubber must verify: `others`, and those of the log.
    fn scrub_targets(self: &Self, others: impl Iterator<Item = ScrubTarget>) -> Vec<ScrubTarget>;
    /// Starts to replace one of the log's files that the scrubber found corrupt.
    fn on_corrupt(self: &mut Self, target: &ScrubTarget, disk: &mut Disk<'_>, probe: &mut impl Probe) -> Remedy;
    /// Returns the slot that a snapshot must reach to make `file` unnecessary, or `None` while the
    /// log still writes to that file.
    fn covering_slot(self: &Self, file: FileName) -> Option<Slot>;

    /// Whether all requested records and promises are durable.
    fn is_idle(self: &Self) -> bool;
    /// Returns the log's files that exist or may exist.
    fn files(self: &Self) -> Vec<FileName>;
    /// Returns the approximate memory held by the log's buffers, in bytes.
    fn accounted_bytes(self: &Self) -> u64;
    /// Asserts the invariants that hold between steps.
    fn check_invariants(self: &Self, probe: &impl Probe);
}
