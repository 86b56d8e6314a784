//! A fault in effect, with its targets resolved.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_scenario::fault::{Fault, LinkFault};

use crate::world::counters::Effect;
use crate::world::fault_counts::{FaultCounts, Lifetime, Site};
use crate::world::scheduled_event::Port;

/// A fault in effect. Its roles were resolved to replicas and links when it started.
#[derive(Clone, Debug)]
pub(crate) struct ActiveFault {
    pub number: FaultNumber,
    pub fault: Fault,
    /// The replicas whose process, disk or clock the fault affects.
    pub nodes: Vec<Node>,
    /// The senders of a link fault or a message fault.
    pub from: Vec<Port>,
    /// The receivers of a link fault or a message fault.
    pub to: Vec<Port>,
    /// The links that a partition cuts.
    pub cuts: Vec<(Port, Port)>,
    /// Whether the trigger of a [`Fault::Before`] has fired, so that the fault is about to start.
    pub has_fired: bool,
}

impl ActiveFault {
    /// Creates a fault on `nodes` that affects no links yet.
    pub const fn new(number: FaultNumber, fault: Fault, nodes: Vec<Node>) -> Self {
        Self {
            number,
            fault,
            nodes,
            from: Vec::new(),
            to: Vec::new(),
            cuts: Vec::new(),
            has_fired: false,
        }
    }

    /// Registers the replicas or links on which later effects are credited to this fault.
    pub fn open_scopes(&self, counts: &mut FaultCounts) {
        let replicas = || self.nodes.iter().copied().map(Site::Replica).collect();
        let links = || {
            let from = self.from.iter();
            let links = from.flat_map(|from| self.to.iter().map(|to| Site::Link(*from, *to)));
            links.collect()
        };
        let (effect, sites) = match self.fault.split_files().0 {
            Fault::Partition(_) => {
                let cuts = self.cuts.iter().map(|(from, to)| Site::Link(*from, *to));
                (Effect::Partition, cuts.collect())
            }
            Fault::Links { fault, .. } => match fault {
                LinkFault::Clog => (Effect::Clog, links()),
                LinkFault::Slow(Span(0)) => return,
                LinkFault::Slow(_) => (Effect::SlowLink, links()),
            },
            Fault::SlowCpu { by: Span(0), .. }
            | Fault::SlowDisk { by: Span(0), .. }
            | Fault::ClockJump { by: 0, .. } => return,
            Fault::Pause(_) | Fault::Suspend(_) => (Effect::Pause, replicas()),
            Fault::SlowCpu { .. } => (Effect::SlowCpu, replicas()),
            Fault::SlowDisk { .. } => (Effect::SlowDisk, replicas()),
            Fault::LateWrites { .. } => (Effect::LateWrites, replicas()),
            Fault::DiskFull(_) => (Effect::DiskFull, replicas()),
            Fault::DiskStall(_) => (Effect::DiskStall, replicas()),
            Fault::ClockDrift { .. } => (Effect::ClockDrift, replicas()),
            Fault::ClockJump { .. } => return self.await_effect(Effect::ClockJump, counts),
            Fault::MisdirectedWrite(_) => {
                return self.await_effect(Effect::MisdirectedWrite, counts);
            }
            Fault::Messages { .. }
            | Fault::Kill { .. }
            | Fault::PowerLoss { .. }
            | Fault::Campaign(_)
            | Fault::Snapshot(_)
            | Fault::Reconfigure(_)
            | Fault::Replace(_)
            | Fault::Upgrade(_)
            | Fault::Rollback(_)
            | Fault::RaiseVersion(_)
            | Fault::Transfer(_)
            | Fault::Reformat(_)
            | Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::BitRot { .. }
            | Fault::SectorError { .. }
            | Fault::DiskLoss(_)
            | Fault::Diverge(_)
            | Fault::Burst(_)
            | Fault::OnFiles(..)
            | Fault::Before(..) => return,
        };
        counts.open(self.number, effect, sites, Lifetime::Fault);
    }

    /// Credits this fault with the next occurrence of `effect` on each of its replicas.
    fn await_effect(&self, effect: Effect, counts: &mut FaultCounts) {
        for node in &self.nodes {
            let sites = vec![Site::Replica(*node)];
            counts.open(self.number, effect, sites, Lifetime::FirstEffect);
        }
    }
}
