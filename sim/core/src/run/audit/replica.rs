//! The replica audit: a fork in which a client asks each member on its own.
//!
//! Clients avoid a replica that hangs, so the other checks pass as long as a quorum works. A fork first shows that
//! the cluster is available. If it is not, the audit has no finding, and leaves the stall to the `progress` check.

mod fork;

use synod_adapter::internal::ReplicaDuty;
use synod_adapter::{Node, Span};
use synod_check::checkers::filter::REPLICA_AUDIT;
use synod_check::verdict::{RunFailure, TestOracle};
use synod_reports::record::Verdict;
use synod_reports::warnings::{CONSTANT_STATE, INCOMPARABLE_STATES};
use synod_scenario::fault::NonCoreFault;
use synod_scenario::plan::Plan;

use self::fork::{Finding, Occasion, ReplicaFork};
use super::{Audits, check_fork, found_in_fork};
use crate::run::rules::StepResult;
use crate::run::state::{ObservedWorld, Run};
use crate::world::simulation::DynSimulation;

synod_check::reasons! {
    slow_in_quiet_period(node: Replica, within: Context) =
        "{node} did not serve a read within {within}, although the cluster takes writes and has had no fault since \
         that replica last served a client";
    silent_after_heal(node: Replica, within: Context) =
        "{node} did not answer a read within {within}, although the healed cluster does";
    write_unanswered(node: Replica, verb: Context, feed: Context, within: Context) =
        "{node} did not {verb} a write to the {feed} within {within}, although the cluster takes writes";
    stream_unserved(node: Replica, feed: Context, within: Context) =
        "{node} did not deliver a new event of the {feed} within {within}, although another replica did";
    operation_unanswered(node: Replica, operation: Context, within: Context) =
        "{node} did not answer `{operation}` within {within}, although another replica did";
    ack_unserved(node: Replica, within: Context) =
        "{node} did not accept the ack of a message within {within}, although another replica did";
    no_convergence(within: Context, difference: Context) =
        "the healed replicas did not converge within {within}: {difference}";
}

/// The interval between two audits in a quiet period, and their bound on a read, in maximum election timeouts.
const QUIET_ELECTIONS: u64 = 2;
/// The number of forks in which that bound must be missed. One fork can have an unlucky election.
const QUIET_FORKS: u64 = 3;
/// The characters of a line that are shown around a difference.
const SHOWN_CHARACTERS: usize = 200;
const DESCRIPTION: &str = "a client reads at each replica";

impl<J: TestOracle> Audits<'_, J> {
    /// Returns whether the engine has a duty or a local state to audit.
    pub(in crate::run) fn has_replica_audit(&self) -> bool {
        let platform = self.world.platform();
        platform.replica_duty != ReplicaDuty::None
            || platform.has_digest
            || platform.has_local_reads
    }

    /// Checks that the replicas which have recovered from the last fault serve a read promptly.
    pub(in crate::run) fn audit_quiet_replicas(&mut self) -> StepResult {
        let election = self.world.cluster().config.max_election_timeout();
        let interval = Span(election.0.saturating_mul(QUIET_ELECTIONS));
        self.log.next_quiet_audit = self.world.now() + interval;
        if self.world.platform().replica_duty != ReplicaDuty::Serve || !self.world.script_is_done()
        {
            return Ok(());
        }
        let within = Span(interval.0.saturating_mul(self.rules.timeout_multiplier));
        self.replica_audit(
            fork::settled_replicas(self.world.cluster()),
            Occasion::Quiet,
            within,
        )
    }

    /// Checks that each healed member answers, and that their local states converge.
    pub(in crate::run) fn audit_healed_replicas(&mut self) -> StepResult {
        // A replica that runs outside the core can lead without a link to some members.
        let is_connected = self.plan.heal.others == NonCoreFault::Gone
            || self.recovery.healed.len() == usize::from(self.plan.cluster.replicas);
        if !self.has_replica_audit()
            || !is_connected
            || self.recovery.is_core_impaired(self.world.cluster())
        {
            return Ok(());
        }
        // Only the last audit counts. In an earlier one, consumers may undo each write to a queue.
        self.log.warnings.remove(CONSTANT_STATE);
        self.replica_audit(
            self.recovery.converging_replicas(self.world.cluster()),
            Occasion::Healed,
            self.plan.heal.progress_within,
        )
    }

    fn replica_audit(
        &mut self,
        mut nodes: Vec<Node>,
        occasion: Occasion,
        within: Span,
    ) -> StepResult {
        let injected = &self.world.cluster().storage_checks.injected;
        nodes.retain(|node| !injected.copy_lost(*node));
        if nodes.is_empty()
            || self.plan.cluster.replicas == 1
            || self.rules.is_past_corruption_budget(self.world.cluster())
            || !self.may_audit(REPLICA_AUDIT)
        {
            return Ok(());
        }
        self.log.audited_replicas += nodes.len() as u64;
        for salt in 1..=QUIET_FORKS {
            let Some(mut fork) = self.world.fork() else {
                break;
            };
            fork.branch(salt);
            match self.check_replicas(&mut fork, &nodes, occasion, within) {
                Ok(()) => break,
                Err(failure)
                    if failure.class == Verdict::Liveness
                        && occasion == Occasion::Quiet
                        && salt < QUIET_FORKS => {}
                Err(failure) => {
                    return self.conclude(REPLICA_AUDIT, failure, |it| it.report_fork(&mut fork));
                }
            }
        }
        Ok(())
    }

    fn check_replicas(
        &mut self,
        fork: &mut ObservedWorld<J>,
        nodes: &[Node],
        occasion: Occasion,
        within: Span,
    ) -> StepResult {
        let finding = self.in_fork(fork, self.world.bug(), DESCRIPTION, |fork| {
            audit_replicas(fork.sim_mut(), nodes, occasion, within)
        });
        let mut end = check_fork(&mut fork.observer_mut().0, &finding);
        let wrong = end.take_if(|failure| failure.class == Verdict::Safety);
        if let Some(violation) = wrong.or(self.rules.check_cluster(fork.cluster()).err()) {
            return Err(found_in_fork(violation, DESCRIPTION));
        }
        if let Some(unknown) = end {
            self.log
                .inconclusive
                .get_or_insert(found_in_fork(unknown, DESCRIPTION));
        }
        let (duty, within) = (self.world.platform().replica_duty, format!("{within:#}"));
        let reason = match finding? {
            None => match fork.sim().livelock.found {
                Some(livelock) => livelock.reason(),
                None => return Ok(()),
            },
            Some(Finding::Constant) => {
                self.log.warnings.insert(CONSTANT_STATE.to_owned());
                return Ok(());
            }
            Some(Finding::Incomparable) => {
                self.log.warnings.insert(INCOMPARABLE_STATES.to_owned());
                return Ok(());
            }
            Some(Finding::Silent(_))
                if duty == ReplicaDuty::ReplyIfUsual && !self.all_reply_without_faults() =>
            {
                return Ok(());
            }
            Some(Finding::Silent(node)) if occasion == Occasion::Quiet => {
                slow_in_quiet_period(node, within)
            }
            Some(Finding::Silent(node)) => silent_after_heal(node, within),
            Some(Finding::WriteUnanswered(feed, node)) => {
                let verb = if duty == ReplicaDuty::Serve {
                    "acknowledge"
                } else {
                    "answer"
                };
                write_unanswered(node, verb.to_owned(), feed.name().to_owned(), within)
            }
            Some(Finding::Unserved(feed, node)) => {
                stream_unserved(node, feed.name().to_owned(), within)
            }
            Some(Finding::Unanswered(operation, node)) => {
                operation_unanswered(node, operation.to_owned(), within)
            }
            Some(Finding::AckUnserved(node)) => ack_unserved(node, within),
            Some(Finding::Differs(part, values)) => {
                no_convergence(within, describe_difference(&part, values))
            }
        };
        Err(RunFailure::new(Verdict::Liveness, REPLICA_AUDIT, reason))
    }

    /// Returns whether every member replies at the end of a run with this plan's settings, and without its faults.
    fn all_reply_without_faults(&self) -> bool {
        let mut plan = Plan::clone(self.plan);
        (
            plan.setup,
            plan.script,
            plan.nemesis,
            plan.overrides,
            plan.branches,
            plan.crash_points,
        ) = Default::default();
        plan.heal.core = (0..plan.cluster.replicas).map(Node).collect();
        let mut control = Run::unchecked(plan, self.world.cluster());
        control.run_to_completion();
        let (nodes, within) = (
            control
                .recovery
                .converging_replicas(control.world.cluster()),
            self.plan.heal.progress_within,
        );
        !matches!(
            audit_replicas(control.world.sim_mut(), &nodes, Occasion::Healed, within),
            Some(Finding::Silent(_))
        )
    }
}

/// Audits `nodes` in the fork `sim`.
fn audit_replicas(
    sim: &mut DynSimulation<'_>,
    nodes: &[Node],
    occasion: Occasion,
    within: Span,
) -> Option<Finding> {
    sim.cluster.start_fork(nodes, DESCRIPTION);
    let finding = ReplicaFork { sim, nodes, within }.run(occasion);
    sim.cluster.close_clients();
    finding
}

/// Shows the first line in which two values of `part` differ.
fn describe_difference(part: &str, [(one, first), (other, second)]: [(Node, String); 2]) -> String {
    let [left, right] = [&first, &second].map(|value| value.split_inclusive('\n').chain([""]));
    let (first, second) = left
        .zip(right)
        .find(|(left, right)| left != right)
        .unwrap_or_default();
    let pairs = first.chars().zip(second.chars());
    let common = pairs.take_while(|(left, right)| left == right).count();
    let skipped = common.saturating_sub(SHOWN_CHARACTERS / 2);
    let is_only_newline = first.trim_end_matches('\n') == second.trim_end_matches('\n');
    let [first, second] = [first, second].map(|line| {
        let shown = String::from_iter(line.chars().skip(skipped).take(SHOWN_CHARACTERS));
        let shown = shown.replace('\n', if is_only_newline { "\\n" } else { "" });
        match (line, skipped) {
            ("", _) => "no value".to_owned(),
            (_, 0) => format!("`{shown}`"),
            _ => format!("`...{shown}`"),
        }
    });
    format!("{part} has {first} at {one}, but {second} at {other}")
}
