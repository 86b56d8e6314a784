//! The operator of an engine whose replicas report their configuration.

use synod_adapter::time::Span;

use super::Procedure;
use super::commands::CommandSender;
use super::membership::MemberChanges;
use super::versions::Upgrades;
use crate::world::cluster::DynCluster;

#[derive(Debug)]
pub(super) struct ReportedOperator;

impl Procedure for ReportedOperator {
    fn copy(&self) -> Box<dyn Procedure> {
        Box::new(Self)
    }

    /// While a goal is not reached, polls again after one to three heartbeat intervals.
    fn on_poll(
        &mut self,
        cluster: &mut DynCluster<'_>,
        members: &mut MemberChanges,
        upgrades: &mut Upgrades,
    ) {
        if let Some(goal) = &members.goal
            && cluster.membership.results.checked() > 0
        {
            CommandSender::new(cluster, goal.fault).confirm_outdated_members();
        }
        let for_version = upgrades.pursue_version(cluster);
        let for_members = members.pursue_goal(cluster, upgrades);
        if let Some(fault) = for_version.or(for_members) {
            let heartbeat = cluster.config.plan.cluster.knobs.heartbeat;
            let extra = CommandSender::new(cluster, fault).draw(2 * heartbeat.0 + 1);
            cluster.schedule_poll(heartbeat + Span(extra));
        }
    }
}
