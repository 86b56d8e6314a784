//! The requests with which a fork of the last-quorum audit tests its quorum.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;

use crate::world::simulation::DynSimulation;

/// The result of reading every key from one quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum QuorumReadResult {
    /// Every key was read.
    All,
    /// Some reads timed out. Holds a description of each replica that is down or behind.
    TooFew(Vec<String>),
    /// The observer ended the run.
    Ended,
    /// The fork used up the event budget of a whole run, or met a livelock that would.
    OutOfEvents,
}

impl DynSimulation<'_> {
    /// Has the client of [`Self::read_all_keys`] write once, and runs until the write succeeds or `timeout` passes.
    pub fn write_once(&mut self, timeout: Span) -> QuorumReadResult {
        self.start_audit_write(timeout);
        self.await_success(1, timeout)
    }

    /// Has a fresh client read every key, and runs until the reads succeed or `timeout` passes.
    pub fn read_all_keys(&mut self, timeout: Span) -> QuorumReadResult {
        let requests = self.start_full_read(timeout);
        self.await_success(requests, timeout)
    }

    /// Runs until the `requests` of this round have succeeded, and retries them until their deadline.
    pub fn await_success(&mut self, requests: usize, timeout: Span) -> QuorumReadResult {
        let mut end = self.cluster.ctx.now + timeout;
        loop {
            if self.client_checks.succeeded() == requests {
                return QuorumReadResult::All;
            }
            if self.client_checks.unsuccessful() > 0 && self.cluster.ctx.now < end {
                self.retry_check_requests(end - self.cluster.ctx.now);
                continue;
            }
            if !self.cluster.ctx.has_event_by(end) {
                end += timeout;
                if self.extend_reads(end) {
                    continue;
                }
                let mut quorum: Vec<Node> = self.cluster.config.replicas().collect();
                quorum.retain(|node| !self.cluster.machines[*node].banished);
                let committed = self.cluster.instrumentation.committed;
                let mut lagging = self
                    .cluster
                    .inspector()
                    .describe_lagging(&quorum, committed);
                lagging.extend(self.cluster.consumers.drain_symptom.clone());
                return QuorumReadResult::TooFew(lagging);
            }
            if self.is_exhausted() {
                return QuorumReadResult::OutOfEvents;
            }
            if !self.advance_audit() {
                return QuorumReadResult::Ended;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::world::World;
    use crate::world::testing::{plan, world, world_of};
    use synod_adapter::ids::Node;
    use synod_adapter::process::ProbeLevel;
    use synod_adapter::time::Instant;
    use synod_builtin::paxos::Synod;

    #[test]
    fn a_write_after_a_second_outage_needs_a_whole_quorum() {
        let mut world = world_of(&Synod, plan(3), ());
        world.run_until(Instant(1_000_000_000));
        let (quorum, within) = ([Node(0), Node(2)], super::Span::from_secs(3));
        let mut first = world.after_power_loss(&quorum, ());
        assert_eq!(
            first.sim_mut().read_all_keys(within),
            super::QuorumReadResult::All
        );
        let writes = |nodes: &[Node]| {
            first
                .after_power_loss(nodes, ())
                .sim_mut()
                .write_once(within)
        };
        assert_eq!(writes(&quorum), super::QuorumReadResult::All);
        assert!(matches!(
            writes(&quorum[1..]),
            super::QuorumReadResult::TooFew(_)
        ));
    }

    #[test]
    fn fork_reads_many_keys_with_few_repetitions() {
        let mut plan = plan(3);
        plan.workload.keys = 3_000;
        let mut world = world_of(&Synod, plan, ());
        world.run_until(Instant(1_000_000_000));
        let mut fork = world.after_power_loss(&[Node(0), Node(2)], ());
        let read = fork.sim_mut().read_all_keys(super::Span::from_secs(3));
        assert_eq!(read, super::QuorumReadResult::All);
        assert!(fork.operations() < 3_300, "{}", fork.operations());
    }

    #[test]
    fn only_a_probe_independent_engine_is_audited_without_its_probe() {
        let probe = |world: World<()>| {
            let fork = world.fork_with_outage(&[Node(0)], ());
            assert!(fork.ignores_instrumentation());
            fork.setup().probe
        };
        assert_eq!(probe(world(plan(3), ())), ProbeLevel::Full);
        assert_eq!(probe(world_of(&Synod, plan(3), ())), ProbeLevel::Nothing);
    }
}
