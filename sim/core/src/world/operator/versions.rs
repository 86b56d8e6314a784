//! Upgrades, rollbacks and raising the cluster version.
//!
//! A leader cannot know that a peer was rolled back just after it advertised a newer version. The
//! operator therefore undoes the rollbacks below a version before it sends a command that can raise
//! the cluster to it. A member that was never upgraded keeps its software, and the engine must then
//! refuse the command.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{MembershipChange, OperatorCommand, VersionedFeature};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;

use super::commands::CommandSender;
use crate::world::cluster::DynCluster;
use crate::world::config::RunConfig;
use crate::world::counters::Effect;

/// The operator's goal for the cluster version, and the software that it may install.
#[derive(Clone, Debug)]
pub(crate) struct Upgrades {
    /// The cluster version to reach, with the fault that asked for it.
    pub(super) version_goal: Option<(u32, FaultNumber)>,
    /// The oldest software that a rollback may install.
    pub oldest_safe: u32,
    /// For each machine, the newest software that it has ever had.
    pub(super) newest_installed: Vec<u32>,
}

impl Upgrades {
    pub fn new(config: &RunConfig) -> Self {
        let initial = |node| config.initial_version(node);
        Self {
            version_goal: None,
            oldest_safe: 0,
            newest_installed: config.replicas().map(initial).collect(),
        }
    }

    pub fn upgrade(
        &mut self,
        cluster: &mut DynCluster<'_>,
        nodes: &[Node],
        fault: FaultNumber,
        is_clean: bool,
    ) {
        for node in nodes {
            if is_clean && cluster.machines[*node].version != cluster.config.newest_version() {
                cluster.begin_stop(*node, fault, None);
            }
            self.upgrade_replica(cluster, *node, fault);
        }
        self.prepare_for_raise(cluster, fault);
    }

    fn upgrade_replica(&mut self, cluster: &mut DynCluster<'_>, node: Node, fault: FaultNumber) {
        let version = cluster.config.newest_version();
        self.newest_installed[usize::from(node.0)] = version;
        Self::install_software(cluster, node, version, Effect::Upgrade, fault);
    }

    /// Does nothing once the software with which the upgrade began is no longer safe.
    pub fn roll_back(&mut self, cluster: &mut DynCluster<'_>, nodes: &[Node], fault: FaultNumber) {
        let oldest = *cluster.config.subject.versions().start();
        if self.oldest_safe > cluster.config.plan.cluster.version.unwrap_or(oldest) {
            for node in nodes {
                let why = format_args!(
                    "does not roll it back, because the cluster may need its newer software"
                );
                cluster.ctx.trace(*node, "operator", why);
            }
            return;
        }
        let version = cluster
            .membership
            .log
            .latest()
            .version
            .max(self.oldest_safe);
        for node in nodes {
            let is_founder = cluster.membership.log.founders().contains(node);
            if is_founder && version < cluster.machines[*node].version {
                // Old software may overwrite the data that only the new software keeps.
                cluster.membership.view_mut(*node).remembered = 0;
                Self::install_software(cluster, *node, version, Effect::Rollback, fault);
            }
        }
    }

    /// Restarts `node` with `version`, unless it has that version. A replica that is down or stopping
    /// gets the software for its next start.
    fn install_software(
        cluster: &mut DynCluster<'_>,
        node: Node,
        version: u32,
        effect: Effect,
        fault: FaultNumber,
    ) {
        if std::mem::replace(&mut cluster.machines[node].version, version) == version {
            return;
        }
        cluster.ctx.fault_counts.credit(fault);
        let detail = format_args!("the operator installs version {version}");
        cluster.ctx.count_storage_effect(effect, node, detail);
        if cluster.machines[node].runs() && cluster.machines[node].stopping.is_none() {
            cluster.lifecycle().stop_process(node, fault);
            cluster.boot(node, fault);
        }
    }

    pub fn request_version(
        &mut self,
        cluster: &mut DynCluster<'_>,
        version: u32,
        fault: FaultNumber,
    ) {
        self.version_goal = Some((version, fault));
        self.prepare_for_raise(cluster, fault);
        cluster.schedule_poll(Span(0));
    }

    /// Asks for the wanted cluster version. Returns the fault that wants it, unless it is reached.
    pub fn pursue_version(&mut self, cluster: &mut DynCluster<'_>) -> Option<FaultNumber> {
        let current = cluster.membership.log.latest().version;
        let (version, fault) = self.version_goal.filter(|(it, _)| *it > current)?;
        CommandSender::new(cluster, fault).poll_leader(OperatorCommand::RaiseVersion(version));
        Some(fault)
    }

    /// Prepares for a membership change, which may raise the version without the consent of the
    /// members that it removes or, if it is forced, of any member.
    pub fn prepare_software_for(
        &mut self,
        cluster: &mut DynCluster<'_>,
        change: &MembershipChange,
        fault: FaultNumber,
    ) {
        let subject = cluster.config.subject;
        let version = match subject.first_version_with(VersionedFeature::MembershipChanges) {
            first if first == *subject.versions().start() => cluster.config.newest_version(),
            later => later,
        };
        self.undo_rollbacks(cluster, version, fault);
        for node in cluster.config.replicas() {
            let mut members = change.voters.iter().chain(&change.learners);
            let is_unasked = change.force || !members.any(|member| member.node == node);
            if is_unasked && cluster.machines[node].version < version {
                self.upgrade_replica(cluster, node, fault);
            }
        }
        self.undo_rollbacks(cluster, version, fault);
    }

    /// Undoes the rollbacks below the version to which the cluster can now rise.
    fn prepare_for_raise(&mut self, cluster: &mut DynCluster<'_>, fault: FaultNumber) {
        if let Some((goal, _)) = self.version_goal {
            let reachable = self.newest_installed.iter().copied().fold(goal, u32::min);
            self.undo_rollbacks(cluster, reachable, fault);
        }
    }

    fn undo_rollbacks(&mut self, cluster: &mut DynCluster<'_>, below: u32, fault: FaultNumber) {
        self.oldest_safe = self.oldest_safe.max(below);
        for node in cluster.config.replicas() {
            let had_version = self.newest_installed[usize::from(node.0)] >= below;
            if had_version && cluster.machines[node].version < below {
                self.upgrade_replica(cluster, node, fault);
            }
            if had_version && (cluster.machines[node].stopping).is_some_and(|it| it.version < below)
            {
                cluster.lifecycle().end_stop(node, &Event::Killed(node));
            }
        }
    }
}
