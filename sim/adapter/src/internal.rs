//! Items that only Synod's own crates use. They can change in any release.

mod activity;
mod exit_report;
pub mod feed;
mod file_names;
mod host_manifest;
mod observation;
mod platform;
mod random_stream;
mod runner;
mod test_methods;

use std::net::TcpStream;
use std::ops::Range;

use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};
pub use synod_port::memory::MemoryOp;

pub use self::activity::{Activity, CostPart, CpuCosts, RunStatus};
pub use self::exit_report::ExitReport;
pub use self::file_names::FileNames;
pub use self::host_manifest::{
    EntryKind, HostDifference, HostFile, HostManifest, Listing, PathState,
};
pub use self::observation::{Kind as AssertionKind, MachineTask, Observation, template};
pub use self::platform::{
    DataBound, DiskBudget, OperatorFeedback, Platform, ReplicaDuty, RunLimits,
};
pub use self::random_stream::RandomStream;
pub use self::runner::{Runner, allow_step_reuse, may_reuse_steps};
pub use crate::__test_methods as test_methods;
use crate::Node;
use crate::time::Instant;

/// The part of a disk operation that [`DiskOp`] cannot express.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskDetail {
    /// A `List` returns [`FileStatus`] records as data.
    Statuses,
    /// A `Rename` keeps the old name, as a hard link.
    KeepsSource,
    /// A `Rename` also removes this name, atomically.
    Replaces(FileName),
    /// A `Sync` covers only these bytes.
    Range(Range<u64>),
    /// A `Truncate` does not shrink the file, and reserves the space up to this offset, as `fallocate` does.
    Reserves(u64),
}

/// A name on the disk, and what it refers to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileStatus {
    /// The name.
    pub name: FileName,
    /// A number that hard links share.
    pub inode: u32,
    /// The length in bytes.
    pub length: u64,
}

impl FileStatus {
    /// Returns the data for [`DiskDetail::Statuses`].
    pub fn encode(files: impl Iterator<Item = Self>) -> Bytes {
        let lines = files.map(|file| format!("{} {} {}\n", file.inode, file.length, file.name));
        String::from_iter(lines).into_bytes().into()
    }

    /// Reverses [`encode`](Self::encode).
    #[must_use]
    pub fn decode(data: &[u8]) -> Option<Vec<Self>> {
        let parse = |line: &str| {
            let mut fields = line.splitn(3, ' ');
            Some(Self {
                inode: fields.next()?.parse().ok()?,
                length: fields.next()?.parse().ok()?,
                name: FileName::new(fields.next()?)?,
            })
        };
        str::from_utf8(data).ok()?.lines().map(parse).collect()
    }
}

/// How much of a session has reached one of its ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Received {
    /// The number of the session.
    pub session: u64,
    /// The number of messages.
    pub messages: u64,
}

/// The kernel of a [`Process`](crate::Process) that is a whole machine.
pub trait OperatingSystem {
    /// Tells the runner where the next step is in its run. The step must not depend on that.
    fn announce_step(&self, activity: Activity, now: Instant);

    /// Removes the observations of the steps so far.
    fn take_observations(&mut self) -> Vec<Observation>;

    /// Queues `task`, which starts with the next step.
    fn submit(&mut self, task: MachineTask);

    /// Removes the detail of an operation of the last step.
    fn take_disk_detail(&mut self, op: OpId) -> Option<DiskDetail>;

    /// Returns what has arrived in the latest session with `peer`.
    fn received_from(&self, peer: Node) -> Option<Received>;

    /// Announces that a session ends without a reset, because `peer` has lost power after it had `received`
    /// this much.
    fn on_peer_power_loss(&mut self, peer: Node, received: Received);

    /// Starts the commands that form a new cluster. It follows the first boot of each founder.
    fn begin_startup(&mut self);

    /// Returns whether those commands have yet to succeed.
    fn is_starting(&self) -> bool;

    /// Returns whether a command runs that may keep the engine busy, such as a compaction or a snapshot.
    fn is_in_maintenance(&self) -> bool;

    /// Returns the lines in which a copy of the engine shows the stacks of its threads.
    fn thread_stacks(&self) -> Vec<String>;

    /// Returns the id and the executable of each of the engine's processes, the main one first. The id is 0
    /// if that has yet to start.
    fn processes(&self) -> Vec<(u32, String)>;

    /// Serves `process` to the gdb at `connection`, now and at each later stop. Returns once gdb continues.
    fn attach_debugger(&mut self, process: u32, connection: TcpStream);
}

/// A disk without faults whose operations complete at once.
pub trait ImmediateDisk {
    /// Returns the result of `op`.
    ///
    /// # Errors
    /// Fails if the operation is invalid, or if the disk is full.
    fn perform_now(&mut self, op: DiskOp, detail: Option<DiskDetail>) -> Result<DiskOk, DiskError>;

    /// Applies a store to a mapped file.
    fn store_now(&mut self, op: &MemoryOp);
}

/// What a host knows about its disk, without a disk operation.
#[derive(Clone, Copy, Debug)]
pub struct DiskFacts {
    /// The free space in bytes.
    pub free_bytes: u64,
    /// Whether the writes of a killed process may land after its restart.
    pub has_late_writes: bool,
}
