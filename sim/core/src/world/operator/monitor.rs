//! Reading each replica's membership after its steps, and counting the milestones that it shows.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, MemberStatus};
use synod_adapter::process::MISUSE_PREFIX;
use synod_adapter::time::Span;

use crate::world::counters::{Effect, Milestone};
use crate::world::operator::log::DiskIdentity;
use crate::world::simulation::DynSimulation;

impl DynSimulation<'_> {
    /// Reads the status of `node` after a step, before the outputs are executed. Returns whether the
    /// step has proposed or recovered a change.
    pub(in crate::world::simulation) fn read_member_status(&mut self, node: Node) -> bool {
        let process = self.machines[node].process.as_ref();
        let status = process.and_then(|process| process.membership());
        let view = self.operator.view_mut(node);

        let Some(status) = status.filter(|status| view.status.as_ref() != Some(status)) else {
            return false;
        };
        let before = view.status.replace(status.clone());
        self.check_status(node, &status);
        if self.operator.log.disk(node) != DiskIdentity::Void {
            self.operator
                .log
                .set_disk(node, DiskIdentity::Of(status.member));
        }
        self.record_configuration(node, &status);
        let Some(before) = before else {
            return false;
        };
        if status.configuration.epoch > before.configuration.epoch {
            self.operator.view_mut(node).has_applied = true;
        }

        let has_proposed = status.is_changing && !before.is_changing;
        if has_proposed && status.configuration.epoch == self.operator.log.latest().epoch {
            self.on_leader_activity(node);
            self.operator.proposer = Some(node);
        }
        has_proposed
    }

    fn check_status(&self, node: Node, status: &MemberStatus) {
        let mut members = status.configuration.members().chain([status.member]);
        assert!(
            members.all(|member| u16::from(member.node.0) < self.ctx.replicas)
                && status.member.node == node
                && !status.configuration.voters.is_empty(),
            "{MISUSE_PREFIX}{node} reports that it is {} in {}, which does not fit a cluster of {} machines",
            status.member,
            status.configuration,
            self.ctx.replicas
        );
    }

    /// Adds the news in `status` to the log, and wakes the operator if there is any.
    fn record_configuration(&mut self, node: Node, status: &MemberStatus) {
        let (old, new) = (self.operator.log.latest().clone(), &status.configuration);
        self.operator.log.record_configuration(new);
        if new.version > old.version {
            let detail = format_args!("the cluster version is now {}", new.version);
            self.ctx
                .count_storage_effect(Effect::RaiseVersion, node, detail);
        }
        if new.epoch > old.epoch {
            self.trackers.on_configuration(new);
            self.operator.results.on_configuration(new);
            let detail = format_args!("the cluster enters {new}");
            self.ctx
                .count_storage_effect(Effect::Reconfigure, node, detail);
            self.count_kind_of_change(&old, new);
            self.operator.proposer = None;
        }
        let is_completed = status.is_complete && self.operator.log.record_completion(new.epoch);
        if is_completed {
            self.ctx.count_milestone(Milestone::ChangeCompleted);
            self.trace_operator(
                node,
                format_args!("learns that epoch {} is complete", new.epoch),
            );
        }
        if is_completed || new.epoch > old.epoch {
            self.clients.unlisted = self.operator.unlisted();
            self.schedule_poll(Span(0));
        }
    }

    fn count_kind_of_change(&mut self, old: &Configuration, new: &Configuration) {
        let leader = self
            .trackers
            .leaders
            .latest()
            .and_then(|it| old.member_at(it));
        let kinds = [
            (
                Milestone::LeaderRemoved,
                leader.is_some_and(|it| !new.voters.contains(&it)),
            ),
            (
                Milestone::LearnerPromoted,
                old.learners.iter().any(|it| new.voters.contains(it)),
            ),
            (
                Milestone::DisjointChange,
                !old.voters.iter().any(|it| new.voters.contains(it)),
            ),
        ];
        for (milestone, _) in kinds.into_iter().filter(|(_, applies)| *applies) {
            self.ctx.count_milestone(milestone);
        }
    }

    /// Updates the view of `node` once the outputs of its step are executed.
    pub(in crate::world::simulation) fn finish_observed_step(
        &mut self,
        node: Node,
        had_outputs: bool,
        has_proposed: bool,
    ) {
        let machine = &self.machines[node];
        if !machine.runs() {
            return;
        }
        let view = self.operator.view_mut(node);
        view.has_applied &= !had_outputs;
        view.has_proposed = has_proposed || (view.has_proposed && !had_outputs);
        if view.heard & !view.remembered != 0
            && machine.disk.is_idle()
            && !machine.io.failed_recently(self.ctx.now)
            && machine.version == self.config.newest_version()
        {
            view.remembered |= view.heard;
        }
    }

    /// Counts the milestones that depend on `node` starting to lead.
    pub(in crate::world::simulation) fn on_leader_activity(&mut self, node: Node) {
        let (operator, now) = (&mut self.operator, self.ctx.now);
        if operator
            .proposer
            .take_if(|proposer| *proposer != node)
            .is_some()
        {
            self.ctx
                .count_milestone(Milestone::LeaderChangedDuringChange);
        }
        if operator
            .transfer
            .take_if(|(to, until)| *to == node && now <= *until)
            .is_some()
        {
            self.ctx.count_milestone(Milestone::LeadershipTransferred);
        }
    }

    /// Notes an instrumentation event for the milestones that combine it with a membership change.
    pub(in crate::world::simulation) fn relate_to_membership(&mut self, node: Node, fact: &Fact) {
        let epoch = self.operator.log.latest().epoch;
        let view = self.operator.view_mut(node);
        match fact {
            Fact::Repairs { .. } => view.repairs_since = Some(epoch),
            Fact::Repaired { .. } if view.repairs_since.is_some_and(|since| since < epoch) => {
                self.ctx.count_milestone(Milestone::RepairedAcrossChange);
            }
            _ => {}
        }
    }
}
