//! Starting and ending faults.

pub(super) mod divergence;
mod heal;
mod reformat;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;

use synod_scenario::fault::{Fault, FaultBudget};

use super::cluster::DynCluster;
use super::counters::Effect;
use super::disk::{CorruptionKind, CorruptionRequest};
use super::machine::{Command, CrashMode, State};
use super::operator::Operator;

/// Starts and ends faults of every kind. It may step processes, so a step cannot use it.
pub(super) struct FaultInjector<'a, 'o> {
    pub cluster: &'a mut DynCluster<'o>,
    pub operator: &'a mut Operator,
}

impl FaultInjector<'_, '_> {
    /// Starts the fault at `index` of `Plan::nemesis`, unless the fault phase is over.
    pub fn on_scheduled_fault(&mut self, index: usize) {
        if !self.cluster.nemesis.is_healed() {
            let plan = self.cluster.config.plan.clone();
            let timed = &plan.nemesis[index];
            self.start_unscripted_fault(timed.number, &timed.fault, Some(timed.hold));
        }
    }

    /// Starts the faults whose trigger has fired.
    pub fn start_fired_faults(&mut self) {
        while let Some(fired) = self.cluster.nemesis.take_fired(|_| true) {
            let (number, fault) = (fired.number, fired.fault.without_trigger());
            if fired.nodes.is_empty() {
                self.start_unscripted_fault(number, fault, None);
            } else {
                self.start_fault_on(&fired.nodes, number, fault, None);
            }
        }
    }

    /// Starts a fault outside the sequence of script steps. Its roles neither use nor change the
    /// leader that the script has named, on which the script's `others` depends.
    fn start_unscripted_fault(&mut self, number: FaultNumber, fault: &Fault, hold: Option<Span>) {
        let named_by_script = self.cluster.trackers.leaders.named.take();
        self.start_fault(number, fault, hold);
        self.cluster.trackers.leaders.named = named_by_script;
    }

    /// Starts a fault, which ends after `hold` or else at a heal. Returns the replicas whose
    /// process, disk or clock it affects.
    pub fn start_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) -> Vec<Node> {
        let target = match fault {
            Fault::Before(..) => fault.triggering_replicas(),
            _ => fault.target(),
        };
        let nodes = target.map_or_else(Vec::new, |it| self.cluster.targets().resolve(it));
        self.start_fault_on(&nodes, number, fault, hold);
        nodes
    }

    /// Starts a fault whose target is already resolved to `nodes`.
    fn start_fault_on(
        &mut self,
        nodes: &[Node],
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        let Some(active) = self.cluster.environment().begin(nodes, number, fault) else {
            return;
        };
        for node in nodes {
            self.start_replica_fault(*node, number, fault, hold);
        }
        let cluster = &mut *self.cluster;
        cluster.environment().activate(active, fault, hold);
        self.operator.start_fault(cluster, number, fault, nodes);
        if let Fault::Burst(burst) = fault {
            cluster
                .clients
                .start_burst(&mut cluster.ctx, &mut cluster.network, number, *burst);
        }
    }

    /// Applies the immediate effect of `fault` on one replica.
    fn start_replica_fault(
        &mut self,
        node: Node,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        let destroys_data = matches!(
            fault,
            Fault::BitRot { .. }
                | Fault::SectorError { .. }
                | Fault::MisdirectedWrite(_)
                | Fault::DiskLoss(_)
                | Fault::Diverge(_)
        );
        if destroys_data && !self.admit_data_loss(node) {
            return;
        }
        let cluster = &mut *self.cluster;
        match fault {
            Fault::Kill { boundary, .. } => {
                let mut lifecycle = cluster.lifecycle();
                lifecycle.inject_crash(node, CrashMode::Kill, boundary, number, hold);
            }
            Fault::PowerLoss { keep, boundary, .. } => {
                let mut lifecycle = cluster.lifecycle();
                lifecycle.inject_crash(node, CrashMode::Power(*keep), boundary, number, hold);
            }
            Fault::Campaign(_) if cluster.config.subject.campaigns_when_asked() => {
                cluster.send_command(node, Command::Campaign(number));
            }
            Fault::Snapshot(_) if cluster.config.subject.snapshots_when_asked() => {
                cluster.send_command(node, Command::Snapshot(number));
            }
            Fault::Campaign(_) | Fault::Snapshot(_) => {}
            Fault::Pause(_) => cluster.lifecycle().pause(node, number),
            Fault::Suspend(_) => cluster.lifecycle().suspend(node, number),
            Fault::BitRot { spots, .. } => {
                let kinds: &[CorruptionKind] = match cluster.config.plan.budget {
                    FaultBudget::Survivable => &CorruptionKind::ROT,
                    FaultBudget::None => &CorruptionKind::DETECTABLE,
                };
                let (mut disks, request) = (cluster.disk_io(), CorruptionRequest { spots, kinds });
                disks.corrupt_disk(node, &request, number, Effect::BitRot);
            }
            Fault::SectorError { spots, .. } => {
                let kinds = &[CorruptionKind::Unreadable];
                let (mut disks, request) = (cluster.disk_io(), CorruptionRequest { spots, kinds });
                disks.corrupt_disk(node, &request, number, Effect::SectorError);
            }
            Fault::MisdirectedWrite(_) => {
                cluster.machines[node].disk.set_misdirecting(Some(number))
            }
            Fault::DiskLoss(_) => cluster.lifecycle().lose_disk(node, number),
            Fault::Diverge(_) => divergence::inject(cluster, node, number),
            Fault::Reformat(_) => reformat::inject(self, node, number),
            Fault::ClockJump { by, .. } => {
                let machine = &mut cluster.machines[node];
                machine.jumped |= machine.clock.jump(cluster.ctx.now, *by);
            }
            Fault::ClockDrift { ppm, .. } => cluster.lifecycle().set_clock_drift(node, *ppm),
            // `Environment::activate` applies these.
            Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_)
            | Fault::OnFiles(..)
            | Fault::SlowCpu { .. } => {}
            // `Operator::start_fault` applies these.
            Fault::Reconfigure(_)
            | Fault::Replace(_)
            | Fault::Upgrade(_)
            | Fault::Rollback(_)
            | Fault::RaiseVersion(_)
            | Fault::Transfer(_) => {}
            // These affect no replica, or not yet.
            Fault::Partition(_)
            | Fault::Burst(_)
            | Fault::Links { .. }
            | Fault::Messages { .. }
            | Fault::Before(..) => {}
        }
    }

    /// Returns whether a fault may destroy data on `node`, and if so makes `node` a victim. With a
    /// fixed membership, the plan has already picked its victims within the budget.
    fn admit_data_loss(&mut self, node: Node) -> bool {
        if !self.cluster.config.follows_membership {
            return true;
        }
        if self.cluster.config.plan.budget == FaultBudget::Survivable
            && !self.cluster.budget().can_spare_disk(node)
        {
            let why =
                format_args!("the next fault leaves its disk alone, because a quorum needs it");
            self.cluster.ctx.trace(node, "fault-budget", why);
            return false;
        }
        self.cluster.storage_checks.injected.record_victim(node);
        true
    }

    /// Ends the fault `number`, if it is still active.
    pub fn end_fault(&mut self, number: FaultNumber) {
        // A fault with a trigger has one entry for each replica that has fired it.
        while let Some(ended) = self.cluster.nemesis.remove(number) {
            self.cluster.environment().end(&ended);
            let is_waiting = matches!(ended.fault, Fault::Before(..));
            for node in ended.nodes.iter().filter(|_| !is_waiting) {
                self.end_replica_fault(*node, number, &ended.fault);
                self.restart_after_fault(*node, number);
            }
        }
    }

    /// Undoes the lasting effect of `fault` on the process and the clocks of one replica.
    fn end_replica_fault(&mut self, node: Node, number: FaultNumber, fault: &Fault) {
        let machine = &mut self.cluster.machines[node];
        match fault {
            // A crash during recovery needs the boot that follows the end of its fault.
            Fault::Kill { .. } | Fault::PowerLoss { .. } => machine
                .pending_crashes
                .retain(|crash| crash.fault != number || crash.is_in_recovery()),
            Fault::Pause(_) | Fault::Suspend(_) if machine.paused_by == [number] => {
                self.cluster.resume(node);
            }
            Fault::Pause(_) | Fault::Suspend(_) => machine.paused_by.retain(|it| *it != number),
            Fault::ClockDrift { .. } => {
                let planned = self.cluster.config.plan.clocks.get(usize::from(node.0));
                let planned = planned.copied().unwrap_or_default().drift;
                let ppm = self.cluster.nemesis.clock_drift(node).unwrap_or(planned);
                self.cluster.lifecycle().set_clock_drift(node, ppm);
            }
            _ => {}
        }
    }

    /// Restarts `node` if the fault `number` kept it down or it has halted without corruption,
    /// unless another fault keeps it down.
    fn restart_after_fault(&mut self, node: Node, number: FaultNumber) {
        let machine = &mut self.cluster.machines[node];
        let was_down_by_fault = machine.downed_by.contains(&number);
        machine.downed_by.retain(|other| *other != number);
        let should_restart = match machine.state {
            State::Down => was_down_by_fault,
            State::Halted { damaged } => !damaged,
            State::Up | State::Paused => false,
        };
        if should_restart && machine.downed_by.is_empty() {
            self.cluster.boot(node, number);
        } else if was_down_by_fault && !self.cluster.nemesis.is_healed() {
            self.cluster.machines[node].credit_downtime(&mut self.cluster.ctx);
        }
    }
}
