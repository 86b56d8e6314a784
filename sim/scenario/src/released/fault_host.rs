//! The released [`FaultHost`], through which a program can apply a fault to a world of its own.

use std::fmt::Arguments;
use std::sync::Arc;

use synod_adapter::data_loss::StoredFile;
use synod_adapter::internal::feed::Feed;
use synod_adapter::reads::ReadMode;
use synod_adapter::{Node, Span};

use super::fault::Reconfiguration;
use super::targets::{MessageFilter, Partition, ReplicaTarget};
use super::trigger::CrashTiming;
use crate::fault_host::{self as open, ConsumerSettings, DiskImpairment, Traffic};
use crate::fault_spec::FaultSpec;
use crate::internal::fault::{Burst, LinkFault, MessageFault, SectorSelection, UnsyncedSurvival};
use crate::internal::{View, frozen};

pub trait FaultHost {
    fn targets(&self) -> Vec<Node>;
    fn apply(&mut self, operation: Operation);
    fn at_end(&mut self, action: Deferred);
    fn read_disk(&self, node: Node) -> Vec<StoredFile>;
    fn draw(&mut self, node: Node, stream: &str, bound: u64) -> u64;
    fn count(&mut self, node: Node, detail: Arguments<'_>);
}

pub type Deferred = Arc<dyn Fn(&mut dyn FaultHost) + Send + Sync>;

// This enum can grow, so it has a row for each open variant.
frozen! {
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    enum Operation {
        Cut(partition => Partition), ImpairLinks(from => ReplicaTarget, to => ReplicaTarget, fault: LinkFault),
        FilterMessages(filter => MessageFilter, fault: MessageFault),
        Jitter(filter => MessageFilter, ppm: u32, by: Span), Kill(timing => CrashTiming),
        Reboot(keep: UnsyncedSurvival), CutPower(timing => CrashTiming, keep: UnsyncedSurvival),
        Pause { stops_clocks: bool }, SlowCpu(by: Span), Campaign, Snapshot,
        Reconfigure(change => Reconfiguration), Replace, Upgrade, RollBack, RaiseVersion(version: u32),
        Transfer, ImpairDisk(impairment: DiskImpairment, files: String), Corrupt(sectors: SectorSelection),
        MakeUnreadable(sectors: SectorSelection), MisdirectWrite, EraseDisk, Diverge, Reformat,
        WriteDisk(node: Node, files: Vec<StoredFile>, detail: String), JumpClock(by: i64),
        DriftClocks(ppm: i32), Burst(burst: Burst), Route(node: Node, mode: Option<ReadMode>),
        RaiseToInstalledVersion, TrackCopy, Lock(ttl: Span), Quiesce, Preload,
        PreloadCold(keys: u32, bytes: u32), LimitDiskRoom(ppm: u32), Maintenance(name: Option<String>),
        Audit(syncs: u8), Traffic(burst: Burst, traffic: Traffic), QuiesceWrites,
        Consume(feed: Feed, settings: ConsumerSettings), EndFaults,
    }
}

pub(crate) type StartHook = fn(&FaultSpec, &mut dyn FaultHost);

pub(crate) const START: StartHook = |fault, host| (fault.kind.apply)(fault, &mut OpenHost(host));

struct OpenHost<'a>(&'a mut dyn FaultHost);

impl open::FaultHost for OpenHost<'_> {
    fn targets(&self) -> Vec<Node> {
        self.0.targets()
    }

    fn apply(&mut self, operation: open::Operation) {
        self.0.apply(View::from_open(&operation));
    }

    fn at_end(&mut self, action: open::Deferred) {
        self.0.at_end(Arc::new(move |it| action(&mut OpenHost(it))));
    }

    fn read_disk(&self, node: Node) -> Vec<StoredFile> {
        self.0.read_disk(node)
    }

    fn draw(&mut self, node: Node, stream: &str, bound: u64) -> u64 {
        self.0.draw(node, stream, bound)
    }

    fn count(&mut self, node: Node, detail: Arguments<'_>) {
        self.0.count(node, detail);
    }
}
