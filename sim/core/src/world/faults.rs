//! Starting and ending faults.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_check::trace::event_record::FaultStage;
use synod_scenario::fault::{Fault, FaultBudget};

use super::DynSimulation;
use crate::world::counters::Effect;
use crate::world::digest::{Digest, DigestTag};
use crate::world::disk::{CorruptionKind, CorruptionRequest};
use crate::world::machine::{Command, CrashMode, State};
use crate::world::nemesis::{ActiveFault, affects_disk_operations, is_instantaneous};
use crate::world::scheduled_event::{Port, ScheduledEvent};

impl DynSimulation<'_> {
    /// Starts the fault at `index` of `Plan::nemesis`, unless the fault phase is over.
    pub(super) fn on_scheduled_fault(&mut self, index: usize) {
        if !self.nemesis.is_healed() {
            let plan = self.config.plan.clone();
            let timed = &plan.nemesis[index];
            self.start_unscripted_fault(timed.number, &timed.fault, Some(timed.hold));
        }
    }

    /// Starts a fault outside the sequence of script steps. Its roles neither use nor change the
    /// leader that the script has named, on which the script's `others` depends.
    pub(super) fn start_unscripted_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        let named_by_script = self.trackers.leaders.named.take();
        self.start_fault(number, fault, hold);
        self.trackers.leaders.named = named_by_script;
    }

    /// Starts a fault, which ends after `hold` or else at a heal. Returns the replicas whose
    /// process, disk or clock it affects.
    pub(super) fn start_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) -> Vec<Node> {
        let target = match fault {
            Fault::Before(..) => fault.triggering_replicas(),
            _ => fault.target(),
        };
        let nodes = target.map_or_else(Vec::new, |it| self.resolve(it));
        self.start_fault_on(&nodes, number, fault, hold);
        nodes
    }

    /// Starts a fault whose target is already resolved to `nodes`.
    pub(super) fn start_fault_on(
        &mut self,
        nodes: &[Node],
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        if fault.needs_storage() && !self.config.subject.has_storage() {
            return;
        }
        let kind = Digest::content(fault.kind().as_bytes());
        self.ctx.mix_digest(DigestTag::Fault, number.0.into(), kind);
        let mut active = ActiveFault::new(number, fault.clone(), nodes.to_vec());
        self.start_network_fault(&mut active);
        for node in nodes {
            self.start_replica_fault(*node, number, fault, hold);
        }
        active.open_scopes(&mut self.ctx.fault_counts);

        let is_instantaneous = is_instantaneous(fault);
        self.nemesis.active.push(active);
        self.recompute_combined_effects(fault);
        if let Some(hold) = hold.filter(|_| !is_instantaneous) {
            self.ctx
                .schedule_after(hold, ScheduledEvent::FaultEnds(number));
        }
        if let Some(active) = self.nemesis.active.last() {
            let clocks = self.config.respected_assumptions().clocks;
            let stage = match fault {
                _ if fault.trigger().is_some() => FaultStage::Armed,
                _ if is_instantaneous => FaultStage::Injected,
                _ => FaultStage::Begins,
            };
            active.trace(&mut self.ctx, stage, clocks);
        }
        if is_instantaneous {
            self.nemesis.active.pop();
        }
        self.start_tracked_request(number, fault, nodes);
        if let Fault::Burst(burst) = fault {
            self.clients
                .start_burst(&mut self.ctx, &mut self.network, number, *burst);
        }
    }

    /// Resolves the links of a network fault, and starts the fault. Ignores other faults.
    fn start_network_fault(&mut self, active: &mut ActiveFault) {
        match &active.fault {
            Fault::Partition(partition) => {
                active.cuts = self.resolve_partition(partition);
                self.network.cut(&active.cuts);
                self.on_connectivity_change();
            }
            Fault::Links { from, to, .. } => {
                active.from = Port::of_replicas(&self.resolve(from));
                active.to = Port::of_replicas(&self.resolve(to));
            }
            Fault::Messages { aim, fault } => {
                active.from = Port::of_replicas(&self.resolve(&aim.from));
                active.to = Port::of_replicas(&self.resolve(&aim.to));
                let filters = &mut self.network.aimed;
                filters.begin(active.number, &active.from, &active.to, aim, fault);
            }
            _ => {}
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
        match fault {
            Fault::Kill { boundary, .. } => {
                self.inject_crash(node, CrashMode::Kill, boundary, number, hold);
            }
            Fault::PowerLoss { keep, boundary, .. } => {
                self.inject_crash(node, CrashMode::Power(*keep), boundary, number, hold);
            }
            Fault::Campaign(_) if self.config.subject.campaigns_when_asked() => {
                self.send_command(node, Command::Campaign(number));
            }
            Fault::Snapshot(_) if self.config.subject.snapshots_when_asked() => {
                self.send_command(node, Command::Snapshot(number));
            }
            Fault::Campaign(_) | Fault::Snapshot(_) => {}
            Fault::Pause(_) => self.pause(node, number),
            Fault::Suspend(_) => self.suspend(node, number),
            Fault::BitRot { spots, .. } => {
                let kinds: &[CorruptionKind] = match self.config.plan.budget {
                    FaultBudget::Survivable => &CorruptionKind::ROT,
                    FaultBudget::None => &CorruptionKind::DETECTABLE,
                };
                self.corrupt_disk(
                    node,
                    &CorruptionRequest { spots, kinds },
                    number,
                    Effect::BitRot,
                );
            }
            Fault::SectorError { spots, .. } => {
                let kinds = &[CorruptionKind::Unreadable];
                self.corrupt_disk(
                    node,
                    &CorruptionRequest { spots, kinds },
                    number,
                    Effect::SectorError,
                );
            }
            Fault::MisdirectedWrite(_) => self.machines[node].disk.set_misdirecting(Some(number)),
            Fault::DiskLoss(_) => self.lose_disk(node, number),
            Fault::Diverge(_) => self.diverge(node, number),
            Fault::Reformat(_) => self.reformat(node, number),
            Fault::ClockJump { by, .. } => {
                let machine = &mut self.machines[node];
                machine.jumped |= machine.clock.jump(self.ctx.now, *by);
            }
            Fault::ClockDrift { ppm, .. } => self.set_clock_drift(node, *ppm),
            // `recompute_combined_effects` applies these.
            Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_)
            | Fault::OnFiles(..)
            | Fault::SlowCpu { .. } => {}
            // `start_operator_fault` applies these.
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

    /// Ends the fault `number`, if it is still active.
    pub(super) fn end_fault(&mut self, number: FaultNumber) {
        // A fault with a trigger has one entry for each replica that has fired it.
        while let Some(ended) = self.nemesis.remove(number) {
            self.end_active_fault(&ended);
        }
    }

    fn end_active_fault(&mut self, ended: &ActiveFault) {
        let number = ended.number;
        self.ctx.fault_counts.close(number);
        self.ctx.mix_digest(DigestTag::Healed, number.0.into(), 0);
        let is_still_armed = |node: &Node| {
            let pending = &self.machines[*node].pending_crashes;
            pending.iter().any(|crash| crash.fault == number)
        };
        let is_waiting = matches!(ended.fault, Fault::Before(..));
        let never_fired =
            is_waiting || ended.fault.trigger().is_some() && ended.nodes.iter().all(is_still_armed);
        let clocks = self.config.respected_assumptions().clocks;
        let stage = if never_fired {
            FaultStage::Expired
        } else {
            FaultStage::Ends
        };
        ended.trace(&mut self.ctx, stage, clocks);
        if !ended.cuts.is_empty() {
            self.network.restore(&mut self.ctx, &ended.cuts);
            self.on_connectivity_change();
        }
        self.network.aimed.end(&mut self.ctx, number);
        self.recompute_combined_effects(&ended.fault);
        if !ended.cuts.is_empty() || matches!(ended.fault, Fault::Links { .. }) {
            self.network.aimed.on_heal(&mut self.ctx);
        }
        for node in ended.nodes.iter().filter(|_| !is_waiting) {
            self.end_replica_fault(*node, number, &ended.fault);
            self.restart_after_fault(*node, number);
        }
    }

    /// Undoes the lasting effect of `fault` on the process and the clocks of one replica.
    fn end_replica_fault(&mut self, node: Node, number: FaultNumber, fault: &Fault) {
        let machine = &mut self.machines[node];
        match fault {
            // A crash during recovery needs the boot that follows the end of its fault.
            Fault::Kill { .. } | Fault::PowerLoss { .. } => machine
                .pending_crashes
                .retain(|crash| crash.fault != number || crash.is_in_recovery()),
            Fault::Pause(_) | Fault::Suspend(_) if machine.paused_by == [number] => {
                self.resume(node);
            }
            Fault::Pause(_) | Fault::Suspend(_) => machine.paused_by.retain(|it| *it != number),
            Fault::ClockDrift { .. } => {
                let planned = self.config.plan.clocks.get(usize::from(node.0));
                let planned = planned.copied().unwrap_or_default().drift;
                self.set_clock_drift(node, self.nemesis.clock_drift(node).unwrap_or(planned));
            }
            _ => {}
        }
    }

    /// Restarts `node` if the fault `number` kept it down or it has halted without corruption,
    /// unless another fault keeps it down.
    fn restart_after_fault(&mut self, node: Node, number: FaultNumber) {
        let machine = &mut self.machines[node];
        let was_down_by_fault = machine.downed_by.contains(&number);
        machine.downed_by.retain(|other| *other != number);
        let should_restart = match machine.state {
            State::Down => was_down_by_fault,
            State::Halted { damaged } => !damaged,
            State::Up | State::Paused => false,
        };
        if should_restart && machine.downed_by.is_empty() {
            self.boot(node, number);
        } else if was_down_by_fault && !self.nemesis.is_healed() {
            self.credit_downtime(node);
        }
    }

    /// Recomputes the combined effect of all active faults in the category of `changed`.
    fn recompute_combined_effects(&mut self, changed: &Fault) {
        if matches!(changed, Fault::Links { .. }) {
            self.network
                .set_faults(&mut self.ctx, self.nemesis.link_faults());
        } else if matches!(changed, Fault::SlowCpu { .. }) {
            for node in self.config.replicas() {
                self.machines[node].step_time = self.nemesis.step_time(node);
            }
        } else if affects_disk_operations(changed) {
            for node in self.config.replicas() {
                self.recompute_disk_faults(node);
            }
        }
    }

    fn recompute_disk_faults(&mut self, node: Node) {
        let faults = self.nemesis.disk_faults(node);
        let machine = &mut self.machines[node];
        if machine.io.faults.full != faults.full {
            machine.disk.set_full(faults.full);
        }
        for op in machine.io.stalled.extract_if(.., |op| !faults.stalls(op)) {
            self.ctx.schedule_after(Span(0), ScheduledEvent::Disk(op));
        }
        machine.io.faults = faults;
    }

    fn set_clock_drift(&mut self, node: Node, ppm: i32) {
        let machine = &mut self.machines[node];
        machine.drifted |= machine.clock.drift(self.ctx.now, ppm);
        let leases = &mut self.instrumentation.leases;
        leases.on_clock_change(&mut self.ctx, node, &machine.clock);
        // The deadline now falls at a different true time.
        machine.wakeup = None;
        self.set_timer(node);
    }

    /// Tells the observer and the sessions that links were cut or restored.
    pub(super) fn on_connectivity_change(&mut self) {
        self.ctx.emit(&Event::Contacts(&self.network.contacts()));
        self.update_sessions_after_partition();
    }
}
