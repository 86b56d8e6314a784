//! Checks that healed replicas catch up although no client writes.
//!
//! The period has a fixed length, because the digest must not depend on instrumentation. The target is the
//! applied index of the leader, since a Raft leader without an entry of its own term cannot commit the
//! entries that it has inherited.

use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};
use synod_check::checkers::checker::Checker;
use synod_check::checkers::progress::ProgressChecker;
use synod_check::verdict::TestOracle;

use super::rules::StepResult;
use super::state::{Phase, Run};

synod_check::reasons! {
    no_idle_catch_up(within: Context, symptoms: Context) =
        "a healed replica did not catch up with the leader during {within} without new writes: {symptoms}";
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IdlePeriod {
    /// The first quarter, in which the cluster elects a leader.
    Settling { until: Instant, end: Instant },
    /// The rest. `target` is the leader and its applied index at the start of this part.
    CatchingUp {
        end: Instant,
        target: Option<(Node, u64)>,
    },
}

impl<J: TestOracle> Run<J> {
    pub(super) fn start_idle_catch_up(&mut self) {
        let (now, length) = (self.world.now(), self.plan.heal.progress_within);
        self.phase = Phase::IdleCatchUp(IdlePeriod::Settling {
            until: now + Span(length.0 / 4),
            end: now + length,
        });
    }

    pub(super) fn advance_idle_catch_up(&mut self, period: IdlePeriod) -> StepResult {
        let (IdlePeriod::Settling { until, .. } | IdlePeriod::CatchingUp { end: until, .. }) =
            period;
        if !self.handle_event_until(until)? {
            return Ok(());
        }
        match period {
            IdlePeriod::Settling { end, .. } => {
                let target = self.world.cluster().leader_progress();
                self.phase = Phase::IdleCatchUp(IdlePeriod::CatchingUp { end, target });
            }
            IdlePeriod::CatchingUp { target, .. } => {
                target.map_or(Ok(()), |it| self.check_idle_catch_up(it))?;
                self.start_writes();
            }
        }
        Ok(())
    }

    /// The later phases report a replica that is down, and a cluster without a stable leader.
    fn check_idle_catch_up(&mut self, (leader, slots): (Node, u64)) -> StepResult {
        let cluster = self.world.cluster();
        let mut core = self.recovery.converging_replicas(cluster);
        core.retain(|node| self.world.are_ready(&[*node]));
        let still_leads = cluster
            .leader_progress()
            .is_some_and(|it| it.0 == leader && it.1 >= slots);
        let behind = cluster.inspector().describe_lagging(&core, slots);
        if behind.is_empty() || !still_leads || !core.contains(&leader) {
            return Ok(());
        }
        let reason = no_idle_catch_up(
            self.plan.heal.progress_within.to_string(),
            behind.join("; "),
        );
        self.report_stall(ProgressChecker::NAME, vec![reason])
    }
}

#[cfg(test)]
mod tests;
