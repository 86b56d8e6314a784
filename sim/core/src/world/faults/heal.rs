//! Ending many faults at once: a `heal` step of the script, and the end of the fault phase.

use synod_adapter::ids::{FaultNumber, Node};
use synod_check::trace::fault::{FaultIdentity, FaultStage};
use synod_scenario::fault::NonCoreFault;
use synod_scenario::plan::HealScope;

use super::FaultInjector;
use crate::world::audit_state::outage::format_nodes;
use crate::world::config::OutsiderFault;
use crate::world::machine::CrashMode;
use crate::world::nemesis::{HEAL_RESTART, RunPhase};
use crate::world::operator::outage;
use crate::world::scheduled_event::Port;

/// The cap on each background network fault rate after the fault phase, in parts per million.
const HEALED_FAULT_RATE_PPM: u32 = 1000;

impl FaultInjector<'_, '_> {
    /// Ends the faults in `scope`. [`HealScope::All`] also restarts and resumes all replicas.
    pub fn heal(&mut self, scope: HealScope) {
        for machine in self.cluster.machines.iter_mut() {
            if scope == HealScope::All {
                machine.pending_crashes.clear();
            }
            if scope != HealScope::Network {
                machine.disk.set_misdirecting(None);
            }
        }
        for number in self.cluster.nemesis.ended_by(scope) {
            self.end_fault(number);
        }
        if scope == HealScope::All {
            for node in self.cluster.config.replicas() {
                if self.cluster.machines[node].stopping.is_some() {
                    self.cluster.lifecycle().stop_process(node, HEAL_RESTART);
                }
                self.cluster.resume(node);
                let machine = &mut self.cluster.machines[node];
                machine.comes_back = self.cluster.nemesis.is_healed() && machine.runs();
                self.cluster.boot(node, HEAL_RESTART);
            }
        }
    }

    /// Ends all faults and restarts the `core`. The other replicas keep the fault `others`.
    pub fn end_fault_phase(&mut self, core: &[Node], others: NonCoreFault) {
        if self.cluster.config.follows_membership || core != self.cluster.config.plan.heal.core {
            let heal = FaultIdentity::new("healed", FaultNumber::NONE, core.iter().copied());
            let core = format_nodes(core);
            let detail = format_args!("healed phase, whose core is {core},");
            self.cluster
                .ctx
                .emit_fault(FaultStage::Begins, &heal, detail);
        }
        self.cluster.nemesis.phase = RunPhase::Healed;
        self.cluster.clients.stop();
        // A late `campaign` would be a fault in the healed phase.
        for machine in self.cluster.machines.iter_mut() {
            machine.commands.clear();
        }
        let mut outsiders: Vec<Node> = self.cluster.config.replicas().collect();
        outsiders.retain(|node| !core.contains(node));
        let others = self.cluster.config.outsider_fault(others);
        for node in &outsiders {
            match others {
                OutsiderFault::Isolated => self.cluster.machines[*node].banished = true,
                OutsiderFault::Planned(NonCoreFault::Gone) => {
                    self.cluster.machines[*node].pending_crashes.clear();
                    self.cluster.machines[*node].banished = true;
                    self.cluster
                        .lifecycle()
                        .crash_without_fault(*node, CrashMode::Kill);
                }
                OutsiderFault::Planned(_) => {}
            }
        }
        self.heal(HealScope::All);
        self.cluster
            .network
            .limit_background_faults(HEALED_FAULT_RATE_PPM);
        self.cluster.ctx.choices.calm();
        let outsiders = Port::of_replicas(&outsiders);
        for outsider in &outsiders {
            let links = self.links_to_cut(*outsider, &outsiders, others);
            self.cluster.network.cut(&links);
        }
        self.cluster.connections().on_connectivity_change();
        outage::watch(self.cluster);
    }

    /// Returns the links of `outsider`, a replica outside the core, that stay cut after the heal.
    fn links_to_cut(
        &self,
        outsider: Port,
        outsiders: &[Port],
        fault: OutsiderFault,
    ) -> Vec<(Port, Port)> {
        let OutsiderFault::Planned(fault) = fault else {
            let network = &self.cluster.network;
            return [network.links_to(outsider), network.links_from(outsider)].concat();
        };
        match fault {
            NonCoreFault::Gone => Vec::new(),
            NonCoreFault::Deaf => self.cluster.network.links_to(outsider),
            NonCoreFault::Mute => self.cluster.network.links_from(outsider),
            NonCoreFault::Chained => {
                let replicas = self.cluster.ctx.replicas;
                let mut following = (1..replicas).map(|step| Port((outsider.0 + step) % replicas));
                let neighbour = following.find(|port| !outsiders.contains(port));
                // Links to clients stay up, because the outsider may become leader.
                let is_cut = |port: Port| port.0 < replicas && Some(port) != neighbour;
                let mut links = self.cluster.network.links_to(outsider);
                links.extend(self.cluster.network.links_from(outsider));
                links.retain(|(from, to)| is_cut(*from) && is_cut(*to));
                links
            }
        }
    }
}
