//! The fork of the recovery audit, which [`crate::world::recovery_audit`] describes.

use synod_adapter::ids::Node;
use synod_adapter::membership::Member;
use synod_adapter::time::Span;
use synod_scenario::fault::NonCoreFault;

use super::DynSimulation;
use crate::world::clients::client::Purpose;
use crate::world::counters::Effect;
use crate::world::digest::Digest;
use crate::world::quorums::MachineSet;
use crate::world::recovery_audit::RecoveryStall;

/// One in this many ends of a fault is audited.
const FAULT_ENDS_PER_AUDIT: u64 = 32;

/// The same if the membership can change. Replicas then depend on what their peers remember.
const FAULT_ENDS_PER_AUDIT_WITH_CHANGES: u64 = 8;

/// The most writes in one fork, which bounds its cost at any latency.
const MAX_WRITES: u64 = 4000;

impl DynSimulation<'_> {
    /// Returns a random number that depends only on the seed, the time and `purpose`, so that it
    /// survives the removal of other faults.
    fn draw_for_recovery_audit(&self, purpose: u64) -> u64 {
        let inputs = [self.config.plan.seed, self.ctx.now.0, purpose];
        Digest::content(inputs.map(u64::to_le_bytes).as_flattened())
    }

    /// Decides whether to audit now that a fault has ended.
    pub(super) fn sample_for_recovery_audit(&mut self) {
        let one_in = if self.config.follows_membership {
            FAULT_ENDS_PER_AUDIT_WITH_CHANGES
        } else {
            FAULT_ENDS_PER_AUDIT
        };
        self.audits.recovery_audit_due = self.draw_for_recovery_audit(0).is_multiple_of(one_in);
    }

    fn has_all_data(&self, member: Member) -> bool {
        self.is_present(member) && self.lost_data(member.node).is_none()
    }

    /// Draws the core of an audit: all machines, or a bare intact quorum. Returns `None` if lost data
    /// may keep the cluster from recovering.
    pub fn draw_audited_core(&self) -> Option<Vec<Node>> {
        let intact = self.joint_quorums(|member| self.has_all_data(member));
        let mut quorums: Vec<_> = intact.minimal_sets().collect();
        if quorums.is_empty()
            || self.storage_checks.injected.has_divergence()
            || self.config.subject.quorums(&self.config.setup).is_empty()
        {
            return None;
        }
        // A replica that has to boot may have lost what its peers believe that it knows.
        let boots =
            |quorum: &MachineSet| quorum.nodes().any(|node| !self.machines[node].is_serving());
        if quorums.iter().any(boots) {
            quorums.retain(boots);
        }
        let index = self.draw_for_recovery_audit(1) % (2 * quorums.len() as u64);
        Some(match quorums.get(usize::try_from(index).ok()?) {
            Some(quorum) => quorum.nodes().collect(),
            None => self
                .config
                .replicas()
                .filter(|node| !self.operator.log.is_shut_down(*node))
                .collect(),
        })
    }

    /// Heals `core` in a fresh copy of a simulation, and writes until it has recovered. Returns the
    /// stall if that takes longer than `within`.
    ///
    /// The audit ends without a result if a disk is too small, or at the run's event budget.
    pub fn recover_under_load(
        &mut self,
        core: &[Node],
        description: &str,
        within: Span,
    ) -> Option<RecoveryStall> {
        self.branch(self.fork_salt(core));
        self.ctx.emit_fork_start(description);
        self.trackers.participation = Some(Box::default());
        self.end_fault_phase(core, NonCoreFault::Gone);
        self.clients.wait_until(self.ctx.now);
        let mut intact: Vec<Member> = self.operator.log.possible().flatten().copied().collect();
        intact.retain(|voter| core.contains(&voter.node) && self.has_all_data(*voter));
        let space_errors = |sim: &Self| sim.ctx.counters.effects[Effect::DiskFull as usize];
        let (mut end, earlier_space_errors) = (self.ctx.now + within, space_errors(self));
        let mut acknowledged = self.clients.acknowledged;

        let (mut has_written, mut next_write) = (false, self.ctx.now);
        while self.ctx.now < end {
            // The first write may queue behind the requests of an overloading workload.
            if !has_written && self.clients.acknowledged > acknowledged {
                (acknowledged, end) = (self.clients.acknowledged, self.ctx.now + within);
            }
            has_written |= self.client_checks.succeeded() > 0;
            if has_written {
                self.silent_voter(&intact)?;
            }
            let is_idle = self.clients.open_for(Purpose::Progress) == 0;
            if is_idle && self.ctx.now >= next_write {
                next_write = self.ctx.now + Span(within.0.div_ceil(MAX_WRITES));
                self.start_audit_write(end - self.ctx.now);
                continue;
            }
            let until = if is_idle { next_write } else { end };
            if !self.ctx.has_event_by(until) {
                self.ctx.now = until;
            } else if !self.has_events_left()
                || !self.advance()
                || space_errors(self) > earlier_space_errors
            {
                return None;
            }
        }
        if has_written {
            return self.silent_voter(&intact).map(RecoveryStall::SilentVoter);
        }
        Some(RecoveryStall::NoWrite(self.describe_lagging(core, 0)))
    }

    /// Returns a current voter among the `intact` members that has ignored all proposals.
    fn silent_voter(&self, intact: &[Member]) -> Option<Node> {
        let voters = &self.operator.log.latest().voters;
        // A sole voter commits without sending a proposal or an accept.
        if voters.len() == 1 {
            return None;
        }
        let mut silent = self.trackers.participation.as_ref()?.silent();
        silent.find(|node| {
            voters
                .iter()
                .any(|voter| voter.node == *node && intact.contains(voter))
        })
    }
}
