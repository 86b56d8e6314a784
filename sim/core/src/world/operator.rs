//! The simulated operator, who changes the cluster's members and versions.
//!
//! Faults only set the operator's goals. The operator compares them with the configuration that
//! the replicas report, and polls the leader until the two agree. It reaches every running replica
//! regardless of network faults, and stops at the heal.

mod admin;
mod commands;
pub(super) mod goal;
pub mod log;
mod membership;
pub(super) mod monitor;
pub(super) mod result_checker;
mod settling;
pub(super) mod transfer;
mod versions;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_scenario::kinds::Operation;

use self::admin::AdminOperator;
use self::commands::CommandSender;
use self::membership::MemberChanges;
use self::versions::Upgrades;
use super::cluster::DynCluster;
use super::config::RunConfig;

/// The goals of the operator. What it knows of the cluster is in [`monitor`].
#[derive(Clone, Debug)]
pub(super) struct Operator {
    pub members: MemberChanges,
    pub upgrades: Upgrades,
    /// Pursues those goals for an unmodified server.
    pub admin: Option<AdminOperator>,
}

impl Operator {
    pub fn new(config: &RunConfig) -> Self {
        Self {
            members: MemberChanges::default(),
            upgrades: Upgrades::new(config),
            admin: config.server.map(AdminOperator::new),
        }
    }

    /// Carries out the request of the fault `number` on `nodes`. If the engine can refuse it,
    /// its outcome is tracked.
    pub fn start_fault(
        &mut self,
        cluster: &mut DynCluster<'_>,
        number: FaultNumber,
        request: &Operation,
        nodes: &[Node],
    ) {
        match request {
            Operation::Reconfigure(change) => {
                cluster.trackers.requests.register(number);
                let old = self.members.goal_or_latest(cluster, number);
                self.members.request_change(cluster, change, number);
                let new = self.members.goal_or_latest(cluster, number);
                let current = cluster.membership.log.latest();
                let requests = &mut cluster.trackers.requests;
                requests.on_goal(number, &old, &new, current);
            }
            Operation::RaiseVersion(version) => {
                cluster.trackers.requests.register(number);
                self.upgrades.request_version(cluster, *version, number);
                let current = cluster.membership.log.latest();
                let requests = &mut cluster.trackers.requests;
                requests.on_raise(number, *version, current);
            }
            Operation::RaiseToInstalledVersion => {
                let installed = |node| cluster.machines[node].version;
                if let Some(version) = cluster.config.replicas().map(installed).min() {
                    self.upgrades.request_version(cluster, version, number);
                }
            }
            Operation::Transfer => {
                cluster.trackers.requests.register(number);
                transfer::start(cluster, number, nodes);
            }
            Operation::Replace => self.members.request_replacement(cluster, nodes, number),
            Operation::Upgrade => self.upgrades.upgrade(cluster, nodes, number),
            Operation::RollBack => self.upgrades.roll_back(cluster, nodes, number),
            other => unreachable!("{other:?} is no request to the operator"),
        }
    }

    /// Takes the next step towards each goal. While one is not reached, polls again after one to
    /// three heartbeat intervals.
    pub fn on_poll(&mut self, cluster: &mut DynCluster<'_>) {
        let (next_poll, now) = (&mut cluster.membership.next_poll, cluster.ctx.now);
        if next_poll.take_if(|due| *due == now).is_none() || cluster.nemesis.is_healed() {
            return;
        }
        if let Some(admin) = &mut self.admin {
            return admin.on_poll(cluster, &mut self.members, &mut self.upgrades);
        }
        if let Some(goal) = &self.members.goal
            && cluster.membership.results.checked() > 0
        {
            CommandSender::new(cluster, goal.fault).confirm_outdated_members();
        }
        let for_version = self.upgrades.pursue_version(cluster);
        let for_members = self.members.pursue_goal(cluster, &mut self.upgrades);
        if let Some(fault) = for_version.or(for_members) {
            let heartbeat = cluster.config.plan.cluster.knobs.heartbeat;
            let extra = CommandSender::new(cluster, fault).draw(2 * heartbeat.0 + 1);
            cluster.schedule_poll(heartbeat + Span(extra));
        }
    }
}
