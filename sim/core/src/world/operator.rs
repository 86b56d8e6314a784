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
pub(super) mod outage;
mod reported;
pub(super) mod result_checker;
mod settling;
pub(super) mod transfer;
mod versions;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::internal::OperatorFeedback;
use synod_adapter::server::TaskOutcome;
use synod_scenario::kinds::Operation;

use self::admin::AdminOperator;
use self::membership::MemberChanges;
use self::reported::ReportedOperator;
use self::versions::Upgrades;
use super::cluster::DynCluster;
use super::config::RunConfig;

/// A way to pursue the operator's goals.
pub(crate) trait Procedure: std::fmt::Debug {
    fn copy(&self) -> Box<dyn Procedure>;

    /// Handles the start of the plan.
    fn on_start(&self, _cluster: &mut DynCluster<'_>) {}

    /// Takes the next step towards the goals in `members` and `upgrades`.
    fn on_poll(
        &mut self,
        cluster: &mut DynCluster<'_>,
        members: &mut MemberChanges,
        upgrades: &mut Upgrades,
    );

    /// Handles the end of a task that the procedure has started.
    fn on_outcome(&mut self, _cluster: &mut DynCluster<'_>, _outcome: TaskOutcome) {}
}

impl Clone for Box<dyn Procedure> {
    fn clone(&self) -> Self {
        self.copy()
    }
}

/// The goals of the operator. What it knows of the cluster is in [`monitor`].
#[derive(Clone, Debug)]
pub(crate) struct Operator {
    pub members: MemberChanges,
    pub upgrades: Upgrades,
    pub procedure: Box<dyn Procedure>,
}

impl Operator {
    pub fn new(config: &RunConfig) -> Self {
        Self {
            members: MemberChanges::default(),
            upgrades: Upgrades::new(config),
            procedure: match config.platform.operator {
                OperatorFeedback::Reported => Box::new(ReportedOperator),
                OperatorFeedback::ExitStatus { replaces } => Box::new(AdminOperator::new(replaces)),
            },
        }
    }

    /// Carries out the request of the fault `number` on `nodes`. If the engine can refuse it,
    /// its outcome is tracked.
    pub(crate) fn start_fault(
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
            Operation::Upgrade { is_clean } => {
                self.upgrades.upgrade(cluster, nodes, number, *is_clean)
            }
            Operation::RollBack => self.upgrades.roll_back(cluster, nodes, number),
            other => unreachable!("{other:?} is no request to the operator"),
        }
    }

    /// Takes the next step towards each goal.
    pub(crate) fn on_poll(&mut self, cluster: &mut DynCluster<'_>) {
        let (next_poll, now) = (&mut cluster.membership.next_poll, cluster.ctx.now);
        if next_poll.take_if(|due| *due == now).is_none() || cluster.nemesis.is_healed() {
            return;
        }
        self.procedure
            .on_poll(cluster, &mut self.members, &mut self.upgrades);
    }
}
