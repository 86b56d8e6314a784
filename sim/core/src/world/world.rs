//! [`World`]: the public interface of the simulation.
//!
//! The methods here are generic over the observer, so they are compiled once for each observer
//! type. Keep them thin: logic belongs in the component that owns the state.

use std::sync::Arc;

use synod_adapter::ids::Node;
use synod_adapter::internal::Platform;
use synod_adapter::process::{Setup, Subject};
use synod_adapter::time::{Instant, Span};
use synod_check::trace::observer::Observer;
use synod_scenario::choices::DecisionSource;
use synod_scenario::plan::Plan;

use super::cluster::DynCluster;
use super::config::RunConfig;
use super::counters::{Effect, Milestone};
use super::operator::log::MembershipLog;
use super::simulation::{DynSimulation, Simulation};
pub use super::storage_checks::UnexplainedHalt;

/// A simulated cluster: replicas with their disks and clocks, clients, the network and the faults.
///
/// Time jumps from one scheduled event to the next. The observer `O` receives a trace of everything
/// that happens, and can end the run.
pub struct World<O: Observer> {
    sim: Simulation<O>,
}

/// Creating, running and copying.
impl<O: Observer> World<O> {
    /// Creates a world at time 0, with formatted disks and no running process.
    pub fn start(
        plan: Arc<Plan>,
        subject: &'static dyn Subject,
        setup: Setup,
        choices: Box<dyn DecisionSource>,
        observer: O,
    ) -> Self {
        let config = RunConfig::new(plan, subject, setup);
        let mut world = Self::observing(Simulation::new(config, choices), observer);
        world.sim_mut().start();
        world
    }

    fn observing(sim: Simulation<()>, observer: O) -> Self {
        Self {
            sim: sim.with_observer(observer),
        }
    }

    pub(crate) fn cluster(&self) -> &DynCluster<'_> {
        &self.sim.cluster
    }

    pub(crate) fn cluster_mut(&mut self) -> &mut DynCluster<'_> {
        &mut self.sim.cluster
    }

    pub(crate) fn sim(&self) -> &DynSimulation<'_> {
        &self.sim
    }

    pub(crate) fn sim_mut(&mut self) -> &mut DynSimulation<'_> {
        &mut self.sim
    }

    /// Handles the next scheduled event. Returns false if there is none or the run has ended.
    pub fn advance(&mut self) -> bool {
        self.sim_mut().advance()
    }

    /// Handles all events up to and including `end`, and then sets the time to `end`. Stops early
    /// if the run ends.
    pub fn run_until(&mut self, end: Instant) {
        self.sim_mut().run_until(end);
    }

    /// Returns an independent copy that continues identically, or `None` if the processes of the
    /// system under test cannot be copied.
    pub fn fork(&self) -> Option<Self> {
        let fork = DynSimulation::fork(&self.sim)?;
        Some(Self::observing(fork, self.observer().clone()))
    }

    /// Changes all later random decisions. The number of handled events and `salt` identify the
    /// branch.
    pub fn branch(&mut self, salt: u64) {
        let choices = &mut self.sim.cluster.ctx.choices;
        *choices = choices.branch(salt);
    }

    /// Ends the fault phase.
    ///
    /// The workload stops, all faults end, background network faults drop to at most 0.1% each,
    /// and the replicas of `core` restart. The other replicas stay down or partitioned for the rest
    /// of the run, as the plan specifies.
    pub fn heal_core(&mut self, core: &[Node]) {
        let others = self.sim.cluster.config.plan.heal.others;
        self.sim_mut().faults().end_fault_phase(core, others);
    }
}

/// Configuration.
impl<O: Observer> World<O> {
    /// Returns the system under test.
    pub const fn subject(&self) -> &'static dyn Subject {
        self.sim.cluster.config.subject
    }

    pub(crate) const fn platform(&self) -> &Platform {
        &self.sim.cluster.config.platform
    }

    /// Returns the settings with which processes are created.
    pub fn setup(&self) -> &Setup {
        &self.sim.cluster.config.setup
    }

    /// Returns the observer.
    pub const fn observer(&self) -> &O {
        &self.sim.cluster.ctx.observer
    }

    /// Returns the observer, for example to run its end-of-run checks.
    pub const fn observer_mut(&mut self) -> &mut O {
        &mut self.sim.cluster.ctx.observer
    }

    /// Returns whether the verdict is independent of instrumentation events.
    pub const fn ignores_instrumentation(&self) -> bool {
        !self.sim.cluster.instrumentation.is_checked()
    }

    /// Describes each override of the plan whose message or disk operation has not occurred.
    pub fn unmatched(&self) -> Vec<String> {
        self.sim.cluster.ctx.overrides.unmatched()
    }
}

/// The progress of the run, and its counters.
impl<O: Observer> World<O> {
    /// Returns the true simulated time.
    pub const fn now(&self) -> Instant {
        self.sim.cluster.ctx.now
    }

    /// Returns the time of the next scheduled event.
    pub fn next_at(&self) -> Option<Instant> {
        self.sim.cluster.ctx.queue.next_at()
    }

    /// Returns whether the observer has ended the run or an expectation has failed.
    pub const fn has_ended(&self) -> bool {
        self.sim.has_ended()
    }

    /// Returns whether every step of the script is complete, including background requests.
    pub fn script_is_done(&self) -> bool {
        self.sim.script.is_done(&self.sim.cluster.config.plan)
    }

    /// Returns the initial voters, the changes that the operator has requested, and their outcome.
    pub const fn membership(&self) -> &MembershipLog {
        &self.sim.cluster.membership.log
    }

    /// Returns the digest of the run so far.
    pub const fn digest(&self) -> u64 {
        self.sim.cluster.ctx.digest.value()
    }

    /// Returns the number of scheduled events that were handled.
    pub const fn events(&self) -> u64 {
        self.sim.cluster.ctx.counters.events
    }

    /// Returns the number of messages that replicas and clients have received.
    pub const fn delivered(&self) -> u64 {
        self.sim.cluster.ctx.counters.delivered
    }

    /// Returns how often faults had `effect`.
    pub const fn effects(&self, effect: Effect) -> u64 {
        self.sim.cluster.ctx.counters.effects[effect as usize]
    }

    /// Returns how often `milestone` was reached.
    pub const fn milestones(&self, milestone: Milestone) -> u64 {
        self.sim.cluster.ctx.counters.milestones[milestone as usize]
    }

    /// Returns how often the injected bug was reached, and how often it was triggered.
    pub fn bug(&self) -> (u64, u64) {
        let counts = self.sim.cluster.machines.bug_counts();
        (counts.reached, counts.triggered)
    }

    /// Returns the bytes that count against the run's memory limit. The observer does not count.
    pub fn accounted_bytes(&self) -> u64 {
        self.cluster().inspector().accounted_bytes()
    }

    /// Replaces `features` by the coverage features of the current state, as sorted, distinct
    /// hashes. A message counts as late if it will arrive more than `usual_delay` from now.
    pub fn features(&self, usual_delay: Span, features: &mut Vec<u64>) {
        self.cluster().inspector().features(usual_delay, features);
    }
}

/// Clients.
impl<O: Observer> World<O> {
    /// Returns the number of operations in the history.
    pub const fn operations(&self) -> u64 {
        self.sim.cluster.clients.invoked
    }

    /// Returns the number of operations that were acknowledged.
    pub const fn acknowledged(&self) -> u64 {
        self.sim.cluster.clients.acknowledged
    }

    /// Starts a round of check requests in which each active client writes once. Returns the
    /// number of open writes.
    pub fn start_progress_writes(&mut self, timeout: Span) -> usize {
        self.sim_mut().start_writes(timeout)
    }

    /// Returns how many check requests of this round succeeded, and how many ended without success.
    pub fn answered(&self) -> (usize, usize) {
        let checks = &self.sim.client_checks;
        (checks.succeeded(), checks.unsuccessful())
    }
}

/// The health of replicas and their disks.
impl<O: Observer> World<O> {
    /// Returns whether all of `nodes` have finished their recovery and are not paused.
    pub fn are_ready(&self, nodes: &[Node]) -> bool {
        self.sim.cluster.machines.are_serving(nodes)
    }

    /// Describes each of `nodes` that is not ready or has not applied all committed slots. Slots
    /// are compared only if checks use instrumentation events.
    pub fn describe_lagging(&self, nodes: &[Node]) -> Vec<String> {
        self.cluster()
            .inspector()
            .describe_lagging(nodes, self.sim.cluster.instrumentation.committed)
    }

    /// Returns the first halt that no injected fault explained at the time.
    ///
    /// An irreparable loss of data explains any halt. I/O errors in the same boot, beyond the number
    /// that the engine tolerates, explain a halt that does not blame corruption.
    pub const fn unexplained_halt(&self) -> Option<&UnexplainedHalt> {
        self.sim.cluster.storage_checks.unexplained_halt.as_ref()
    }
}

/// The last-quorum audit, which the module `run::audit::last_quorum` describes.
impl<O: Observer> World<O> {
    /// Returns the minimal quorums that the system under test declares. If the membership can
    /// change, each includes a quorum of every configuration that still matters.
    pub fn quorums(&self) -> Vec<Vec<Node>> {
        self.cluster().budget().audited_quorums()
    }

    /// Returns a fork in which all replicas have lost power and all unsynced data, and only `nodes`
    /// are about to boot.
    pub fn fork_with_outage<A: Observer>(&self, nodes: &[Node], auditor: A) -> World<A> {
        let checks = self.sim.client_checks.for_audit();
        let clients = checks.total_clients();
        let (fork, losses) = self.cluster().fork_with_outage(nodes, clients);
        let mut fork = World::observing(Simulation::around(fork, checks), auditor);
        for node in nodes.iter().copied() {
            let in_flight = self.cluster().machines[node].disk.in_flight_changes();
            fork.cluster_mut()
                .ctx
                .name_unfinished_writes(node, &in_flight);
        }
        fork.cluster_mut().start_after_outage(nodes, &losses);
        fork
    }

    /// Like [`World::fork_with_outage`], and also runs the recoveries.
    #[doc(hidden)]
    pub fn after_power_loss<A: Observer>(&self, nodes: &[Node], auditor: A) -> World<A> {
        let mut fork = self.fork_with_outage(nodes, auditor);
        fork.run_recoveries();
        fork
    }

    /// Runs until the restarted replicas are ready, for at most half the minimum election timeout.
    /// No election can start in that time.
    pub fn run_recoveries(&mut self) {
        self.sim_mut().run_recoveries();
    }

    /// Returns a fork in which only `quorum` is running, or `None` if processes cannot be copied.
    pub fn quorum_fork(&self, quorum: &[Node]) -> Option<Self> {
        let mut fork = self.fork()?;
        let circumstances = super::audit_state::outage::describe_survivors(quorum);
        fork.cluster_mut().start_fork(quorum, &circumstances);
        fork.cluster_mut().lifecycle().stop_all_except(quorum);
        Some(fork)
    }
}
