//! The part of starting and ending a fault that needs no step of a process.
//!
//! A trigger can start such a fault in the middle of a step. [`super::faults`] does the rest.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event_record::FaultStage;
use synod_scenario::fault::Fault;

use super::config::RunConfig;
use super::connections::Connections;
use super::context::Context;
use super::digest::{Digest, DigestTag};
use super::lend;
use super::machine::Machines;
use super::nemesis::{ActiveFault, Nemesis, affects_disk_operations, is_instantaneous};
use super::network::Network;
use super::operator::monitor::MembershipMonitor;
use super::scheduled_event::{Port, ScheduledEvent};
use super::storage_checks::StorageChecks;
use super::targets::Targets;
use super::trackers::Trackers;
use super::triggers::acts_on_outputs;

/// Keeps the list of active faults, and applies them to the network, the disks and the CPUs.
pub(super) struct Environment<'a, 'o> {
    pub config: &'a RunConfig,
    pub membership: &'a MembershipMonitor,
    pub machines: &'a mut Machines,
    pub network: &'a mut Network,
    pub nemesis: &'a mut Nemesis,
    pub trackers: &'a mut Trackers,
    pub storage_checks: &'a mut StorageChecks,
    pub ctx: &'a mut Context<'o>,
}

impl<'o> Environment<'_, 'o> {
    const fn targets(&mut self) -> Targets<'_> {
        lend!(self => Targets { config, machines, membership; mut trackers, storage_checks })
    }

    const fn connections(&mut self) -> Connections<'_, 'o> {
        lend!(self => Connections { config, machines; mut network, ctx })
    }

    /// Starts the faults whose trigger has just fired, if they act on outputs. Any other could end
    /// the process or give it an input, and so starts after the step.
    pub fn on_triggers_fired(&mut self) {
        while let Some(fired) = self.nemesis.take_fired(acts_on_outputs) {
            let (fault, mut nodes) = (fired.fault.without_trigger(), fired.nodes);
            // As for any unscripted fault, its roles ignore the leader that the script has named.
            let named_by_script = nodes.is_empty().then(|| self.trackers.leaders.named.take());
            if let Some(target) = fault.target().filter(|_| nodes.is_empty()) {
                nodes = self.targets().resolve(target);
            }
            if let Some(active) = self.begin(&nodes, fired.number, fault) {
                self.activate(active, fault, None);
            }
            if let Some(named) = named_by_script {
                self.trackers.leaders.named = named;
            }
        }
        if self.nemesis.active.iter().any(|active| active.has_fired) {
            self.ctx
                .schedule_after(Span(0), ScheduledEvent::TriggeredFaults);
        }
    }

    /// Begins a fault on `nodes`, unless it cannot affect the engine. The caller applies it to the
    /// replicas, and then calls [`Self::activate`].
    pub fn begin(
        &mut self,
        nodes: &[Node],
        number: FaultNumber,
        fault: &Fault,
    ) -> Option<ActiveFault> {
        if fault.needs_storage() && !self.config.subject.has_storage() {
            return None;
        }
        let kind = Digest::content(fault.kind().as_bytes());
        self.ctx.mix_digest(DigestTag::Fault, number.0.into(), kind);
        let mut active = ActiveFault::new(number, fault.clone(), nodes.to_vec());
        self.start_network_fault(&mut active);
        Some(active)
    }

    /// Traces the start of `fault`, and keeps it active for `hold` or else until a heal.
    pub fn activate(&mut self, active: ActiveFault, fault: &Fault, hold: Option<Span>) {
        let number = active.number;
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
            active.trace(self.ctx, stage, clocks);
        }
        if is_instantaneous {
            self.nemesis.active.pop();
        }
    }

    /// Resolves the links of a network fault, and starts the fault. Ignores other faults.
    fn start_network_fault(&mut self, active: &mut ActiveFault) {
        match &active.fault {
            Fault::Partition(partition) => {
                active.cuts = self.targets().resolve_partition(partition);
                self.network.cut(&active.cuts);
                self.connections().on_connectivity_change();
            }
            Fault::Links { from, to, .. } => {
                active.from = Port::of_replicas(&self.targets().resolve(from));
                active.to = Port::of_replicas(&self.targets().resolve(to));
            }
            Fault::Messages { aim, fault } => {
                active.from = Port::of_replicas(&self.targets().resolve(&aim.from));
                active.to = Port::of_replicas(&self.targets().resolve(&aim.to));
                let filters = &mut self.network.aimed;
                filters.begin(active.number, &active.from, &active.to, aim, fault);
            }
            _ => {}
        }
    }

    /// Traces the end of a fault that is no longer in the list, and restores its links and disks.
    pub fn end(&mut self, ended: &ActiveFault) {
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
        ended.trace(self.ctx, stage, clocks);
        if !ended.cuts.is_empty() {
            self.network.restore(self.ctx, &ended.cuts);
            self.connections().on_connectivity_change();
        }
        self.network.aimed.end(self.ctx, number);
        self.recompute_combined_effects(&ended.fault);
        if !ended.cuts.is_empty() || matches!(ended.fault, Fault::Links { .. }) {
            self.network.aimed.on_heal(self.ctx);
        }
    }

    /// Recomputes the combined effect of all active faults in the category of `changed`.
    fn recompute_combined_effects(&mut self, changed: &Fault) {
        if matches!(changed, Fault::Links { .. }) {
            self.network
                .set_faults(self.ctx, self.nemesis.link_faults());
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
}
