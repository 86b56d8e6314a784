//! The interface through which a fault acts on the simulated world.

use std::fmt::Arguments;
use std::sync::Arc;

use synod_adapter::data_loss::StoredFile;
use synod_adapter::ids::Node;
use synod_adapter::reads::ReadMode;
use synod_adapter::time::Span;

use crate::fault::{
    Burst, CrashTiming, LinkFault, MessageFault, MessageFilter, Partition, Reconfiguration,
    ReplicaTarget, SectorSelection, UnsyncedSurvival,
};

/// The world, as one injection of a fault sees it. The simulator implements this trait.
pub trait FaultHost {
    /// Returns the replicas that the fault's `replicas` key selected when the fault started.
    fn targets(&self) -> Vec<Node>;

    /// Requests `operation`, which is performed once the caller returns, and counts its effects under
    /// its own counter. The end of the fault undoes an operation that lasts, and restarts the replicas
    /// that it took down.
    fn apply(&mut self, operation: Operation);

    /// Runs `action` when the fault ends, unless the fault phase is over by then.
    fn at_end(&mut self, action: Deferred);

    /// Returns the durable contents of the disk of `node`.
    fn read_disk(&self, node: Node) -> Vec<StoredFile>;

    /// Draws a number below `bound`. Each fault has its own stream for each replica and name.
    fn draw(&mut self, node: Node, stream: &str, bound: u64) -> u64;

    /// Counts an effect under the name of the fault's kind, and logs it.
    fn count(&mut self, node: Node, detail: Arguments<'_>);
}

/// An action that runs later. Copies of a run share it.
pub type Deferred = Arc<dyn Fn(&mut dyn FaultHost) + Send + Sync>;

/// A mechanism of the simulated world. One that names no replicas acts on [`FaultHost::targets`].
/// One that destroys data spares the replicas that the fault budget needs.
#[derive(Clone, Debug)]
#[expect(
    missing_docs,
    reason = "each kind documents the operations that it uses"
)]
pub enum Operation {
    Cut(Partition),
    /// Affects the links from the first replicas to the second.
    ImpairLinks(ReplicaTarget, ReplicaTarget, LinkFault),
    FilterMessages(MessageFilter, MessageFault),
    /// Delays matching messages by less than the span, with this probability in parts per million.
    Jitter(MessageFilter, u32, Span),
    Kill(CrashTiming),
    /// Asks for a clean stop, with this grace period or the default.
    Stop(Option<Span>),
    Reboot(UnsyncedSurvival),
    CutPower(CrashTiming, UnsyncedSurvival),
    Pause {
        stops_clocks: bool,
    },
    SlowCpu(Span),
    Campaign,
    Snapshot,
    Reconfigure(Reconfiguration),
    Replace,
    Upgrade {
        is_clean: bool,
    },
    RollBack,
    RaiseVersion(u32),
    Transfer,
    /// Affects the operations on the files whose name has this prefix.
    ImpairDisk(DiskImpairment, String),
    Corrupt(SectorSelection),
    MakeUnreadable(SectorSelection),
    MisdirectWrite,
    EraseDisk,
    Diverge,
    Reformat,
    /// Takes a replica down and replaces its files, which counts as the loss of its disk. The effect
    /// is counted as by [`FaultHost::count`], with this description.
    WriteDisk(Node, Vec<StoredFile>, String),
    /// Steps the wall clock by this many nanoseconds.
    JumpClock(i64),
    /// Sets the rate error, in parts per million.
    DriftClocks(i32),
    Burst(Burst),
    /// Sends the script's next operation to this replica only, as a read with this guarantee. A
    /// position is raised to the newest that any reply has named.
    Route(Node, Option<ReadMode>),
    /// Raises the cluster version to that of the oldest software that is installed.
    RaiseToInstalledVersion,
    /// Notes that the fault has copied the disks. Its later [`WriteDisk`](Self::WriteDisk) is skipped
    /// unless the replica's peers can tell that the copy is old.
    TrackCopy,
    /// Starts a contest for a lock with this time to live.
    Lock(Span),
    /// Ends the workload, and delays the writes after the heal.
    Quiesce,
    /// Writes each key of the workload once.
    Preload,
    /// Writes this many keys that the workload does not use, with values of this many bytes.
    PreloadCold(u32, u32),
    /// Leaves this much free space, in parts per million of the space in use.
    LimitDiskRoom(u32),
    /// Runs the maintenance command of this name, or a random one.
    Maintenance(Option<String>),
    /// Starts a last-quorum audit after each of this many fsyncs, or at once if that is 0.
    Audit(u8),
    Traffic(Burst, Traffic),
    /// As [`Quiesce`](Self::Quiesce), but the reads go on.
    QuiesceWrites,
    /// Starts a consumer of the feed at each target, if the engine has that feed.
    Consume(synod_adapter::internal::feed::Feed, ConsumerSettings),
    /// Ends all faults in effect, and restarts the replicas that are down.
    EndFaults,
}

/// The keys of a `consume` action.
#[derive(Clone, Copy, Default, Debug)]
#[expect(missing_docs, reason = "`kinds/consume.rs` documents each of them")]
pub struct ConsumerSettings {
    pub start: ConsumerStart,
    pub pause: Option<Span>,
    pub reconnect: Option<Span>,
    pub abandon_ppm: u32,
}

/// The position from which a consumer reads.
#[derive(Clone, Copy, Default, Debug)]
pub enum ConsumerStart {
    /// The first position.
    #[default]
    Beginning,
    /// That of a random event that another consumer has seen.
    Middle,
    /// The one after all such events.
    End,
}

/// The operations of a `reads` or `writes` action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Traffic {
    /// Reads that go to the replicas in turn.
    Reads,
    /// Writes of at least this many bytes.
    Writes(u32),
}

/// A lasting change to a disk's operations. Probabilities are in parts per million.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "`kinds/disk_io.rs` documents each of them")]
pub enum DiskImpairment {
    FailSyncs(u32),
    FailWrites(u32),
    FailReads(u32),
    Full,
    Slow(Span),
    Stall,
    LateWrites(Span),
    /// Takes this many bytes of the capacity.
    Occupy(u64),
}
