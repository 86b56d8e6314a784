//! The last-quorum audit: could each minimal quorum, from its durable storage alone, serve every
//! acknowledged write?
//!
//! The audit forks the run. In the fork, all replicas lose power and all unsynced data, and all
//! disk, clock and network faults end. Only the quorum stays up, on a perfect network, and a fresh
//! client reads every key. The fork starts new processes, so the audit also works for an engine
//! whose processes cannot be copied.
//!
//! Under black-box checks, the quorum that lags most then loses power a second time. It must serve the
//! reads again, and commit a write, which needs every one of its replicas.

use std::ops::ControlFlow;

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_check::ALWAYS;
use synod_check::checkers::fails_without_cluster;
use synod_check::checkers::filter::LAST_QUORUM_AUDIT;
use synod_check::panics::catch_panic;
use synod_check::reason::FailureReason;
use synod_check::trace::event::{Event, Stamp};
use synod_check::trace::observer::Observer;
use synod_check::verdict::{RunFailure, TestOracle};
use synod_reports::record::Verdict;

use super::{Audits, check_fork, found_in_fork};
use crate::run::audit::requests::QuorumReadResult;
use crate::run::rules::StepResult;
use crate::run::server_notes::{StallAfter, explain_stall};
use crate::world::World;
use crate::world::audit_state::outage::{describe_survivors, format_nodes};
use crate::world::drawn_limits::recovery_allowance;
use crate::world::injected_faults::RequiredAvailability;
use crate::world::trackers::Trackers;

synod_check::reasons! {
    quorum_wrong_result(outage: Cause, members: Detail, check: Check, cause: Cause) =
        "after {outage} on all replicas, the quorum {members} on its own returned a wrong result \
         ({check}): {cause}";
    quorum_unverified(members: Detail, outage: Cause, check: Check, cause: Cause) =
        "the results of the quorum {members} after {outage} could not be verified ({check}): \
         {cause}";
    quorum_out_of_events(members: Detail) =
        "the audit of the quorum {members} used up the run's event budget before it had read \
         every key";
    quorum_stalled(
        outage: Cause, members: Detail, requests: Cause, within: Context, symptoms: Cause
    ) =
        "after {outage} on all replicas, the quorum {members} on its own did not answer \
         {requests} within {within}: {symptoms}";
    quorum_livelock(outage: Cause, members: Detail, livelock: Cause) =
        "after {outage} on all replicas, the quorum {members} on its own is in a livelock: {livelock}";
    old_copy_voted(node: Replica, members: Detail) =
        "{node} started from an old copy of its disk and was not refused: the quorum {members} on its own \
         answered every read";
    one_outage() = "a power loss";
    two_outages() = "two power losses";
    all_reads() = "every read";
    all_reads_and_a_write() = "every read and a write";
    quorum_is_ready() = "all its replicas are up and report that they are ready";
}

/// The time that an audited quorum has to answer, in maximum election timeouts.
const AUDIT_TIMEOUT_ELECTIONS: u64 = 20;

const OUTAGE: &str = "all replicas lost power";

/// A power loss of all replicas in a last-quorum audit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outage {
    First,
    /// The loss after a quorum has answered the reads that follow the first.
    Second,
}

/// Passes on only the engine's assertions, for a fork in which any answer is wrong.
#[derive(Clone)]
struct AssertionFilter<A>(A);

impl<A: Observer> Observer for AssertionFilter<A> {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Assertion { .. } => self.0.on(stamp, event),
            _ => ControlFlow::Continue(()),
        }
    }
}

fn found_after_outage(violation: RunFailure) -> RunFailure {
    found_in_fork(violation, OUTAGE)
}

/// Runs the recoveries of `fork`, reads every key and then writes once.
fn serve_after_second_outage<O: Observer>(fork: &mut World<O>, within: Span) -> QuorumReadResult {
    fork.run_recoveries();
    match fork.sim_mut().read_all_keys(within) {
        QuorumReadResult::All => fork.sim_mut().write_once(within),
        unanswered => unanswered,
    }
}

impl<J: TestOracle> Audits<'_, J> {
    /// Returns the time for which an audit waits if the run has drawn no limits.
    fn usual_audit_timeout(&self) -> Span {
        let (_, election) = self.plan.cluster.knobs.election_timeout;
        let elections = AUDIT_TIMEOUT_ELECTIONS.saturating_mul(self.rules.timeout_multiplier);
        Span(election.0.saturating_mul(elections))
    }

    fn audit_timeout(&self) -> Span {
        let allowance = recovery_allowance(self.plan, self.world.subject(), self.world.setup());
        self.usual_audit_timeout() + allowance
    }

    /// Returns the checker of a fork. It counts the acknowledgements in flight as received.
    fn auditor(&self) -> J::Auditor {
        let sent = self.world.cluster().sent();
        self.world.observer().0.auditor(&sent)
    }

    /// Checks that `quorum`, which needs the vote of the old copy in `copy`, serves no reads on its own.
    pub(crate) fn old_copy_audit(&mut self, copy: Node, quorum: &[Node]) -> StepResult {
        if !self.may_audit(LAST_QUORUM_AUDIT) {
            return Ok(());
        }
        self.log.quorum_audits += 1;
        let auditor = AssertionFilter(self.world.observer().0.auditor(&[]));
        let within = self.audit_timeout();
        let mut fork = self.world.fork_with_outage(quorum, auditor);
        let answered = self.in_fork(&mut fork, (0, 0), &describe_survivors(quorum), |fork| {
            fork.run_recoveries();
            fork.sim_mut().read_all_keys(within)
        });
        let failure = match (answered, fork.observer().0.failure()) {
            (Err(panic), _) => panic,
            (_, Some(violation)) => found_after_outage(violation),
            (Ok(QuorumReadResult::All), None) => RunFailure::safety(
                LAST_QUORUM_AUDIT,
                old_copy_voted(copy, format_nodes(quorum)),
            ),
            (Ok(_), None) => return Ok(()),
        };
        self.conclude(LAST_QUORUM_AUDIT, failure, |it| {
            it.record_quorum_audit(quorum, within, Outage::First)
        })
    }

    /// Checks that after a power loss on all replicas, each minimal quorum on its own serves all
    /// acknowledged writes. A quorum with detectable corruption may refuse to answer.
    pub(in crate::run) fn last_quorum_audit(&mut self) -> StepResult {
        if !self.may_audit(LAST_QUORUM_AUDIT) {
            return Ok(());
        }
        self.world.cluster_mut().refresh_injected_faults();
        let within = self.audit_timeout();
        let mut quorums = self.world.quorums();
        if let Some(node) = self.world.cluster_mut().audits.audited_replica.take() {
            quorums.retain(|quorum| quorum.contains(&node));
        }
        let recovered = if self.world.subject().declared_platform().is_boot_costly {
            // The audits take turns with the quorums.
            let turn = self.world.events().checked_rem(quorums.len() as u64);
            quorums = Vec::from_iter(turn.map(|turn| quorums.swap_remove(turn as usize)));
            None
        } else {
            Some(self.recover_all(within)?)
        };
        // Continue after a stalled quorum, so that a stall cannot hide another quorum's lost write.
        let mut failed = None;
        let cluster = self.world.cluster();
        let further = quorum_to_audit_further(&cluster.trackers, &quorums, self.world.events())
            .filter(|_| cluster.audits.is_targeted());
        for (index, quorum) in quorums.into_iter().enumerate() {
            let last = if further == Some(index) {
                Outage::Second
            } else {
                Outage::First
            };
            match self.audit_quorum(&quorum, recovered.as_ref(), within, last) {
                Ok(()) => {}
                Err((outage, failure)) if failure.class == Verdict::Safety => {
                    failed = Some((quorum, outage, failure));
                    // Another quorum may fail after a single outage, which is simpler.
                    if outage == Outage::First {
                        break;
                    }
                }
                Err((outage, failure)) => {
                    failed = failed.or(Some((quorum, outage, failure)));
                    // Each further quorum could take a whole event budget too.
                    if self.log.has_endless_audit {
                        break;
                    }
                }
            }
        }
        let Some((quorum, outage, failure)) = failed else {
            return Ok(());
        };
        self.conclude(LAST_QUORUM_AUDIT, failure, |it| {
            it.record_quorum_audit(&quorum, within, outage)
        })
    }

    /// Returns a fork in which all replicas have lost power and recovered.
    fn recover_all(&mut self, within: Span) -> Result<World<J::Auditor>, RunFailure> {
        let all: Vec<Node> = (0..self.plan.cluster.replicas).map(Node).collect();
        let mut recovered = self.world.fork_with_outage(&all, self.auditor());
        let result = self.in_fork(&mut recovered, (0, 0), OUTAGE, World::run_recoveries);
        // The replica that has violated an assertion may be in none of the audited quorums.
        let assertion = recovered
            .observer()
            .failure()
            .filter(|wrong| wrong.check == ALWAYS);
        if let Some(failure) = result.err().or(assertion.map(found_after_outage)) {
            self.conclude(LAST_QUORUM_AUDIT, failure, |it| {
                it.record_quorum_audit(&all, within, Outage::First)
            })?;
        }
        Ok(recovered)
    }

    /// Removes all replicas except `quorum` from a copy of `recovered`, and reads every key. If
    /// the engine cannot be copied, boots the quorum from its disks again instead. Continues up to
    /// the `last` outage, and returns a failure with the outage that it followed.
    fn audit_quorum(
        &mut self,
        quorum: &[Node],
        recovered: Option<&World<J::Auditor>>,
        within: Span,
        last: Outage,
    ) -> Result<(), (Outage, RunFailure)> {
        let within = match self.world.cluster().budget().required_availability(quorum) {
            RequiredAvailability::Nothing => return Ok(()),
            // This quorum may never answer. Waiting out the allowance for drawn limits could use up the event budget.
            RequiredAvailability::Truth => self.usual_audit_timeout(),
            RequiredAvailability::Answers => within,
        };
        self.log.quorum_audits += 1;
        let copy = recovered.and_then(|it| it.quorum_fork(quorum));
        let is_up = copy.is_some();
        let before = recovered.filter(|_| is_up).map_or((0, 0), World::bug);
        let mut fork = copy.unwrap_or_else(|| self.world.fork_with_outage(quorum, self.auditor()));
        let answered = self.in_fork(&mut fork, before, &describe_survivors(quorum), |fork| {
            if !is_up {
                fork.run_recoveries();
            }
            let answered = fork.sim_mut().read_all_keys(within);
            fork.cluster_mut().close_clients();
            answered
        });
        let continues = last == Outage::Second && matches!(answered, Ok(QuorumReadResult::All));
        self.check_quorum(quorum, &mut fork, answered, within, Outage::First)
            .map_err(|failure| (Outage::First, failure))?;
        if !continues {
            return Ok(());
        }
        let mut fork = fork.fork_with_outage(quorum, self.auditor());
        let description = format!("{} and lost power again", describe_survivors(quorum));
        let answered = self.in_fork(&mut fork, (0, 0), &description, |fork| {
            let answered = serve_after_second_outage(fork, within);
            fork.cluster_mut().close_clients();
            answered
        });
        self.check_quorum(quorum, &mut fork, answered, within, Outage::Second)
            .map_err(|failure| (Outage::Second, failure))
    }

    /// Checks what `quorum` has `answered` in `fork` after `outage`.
    fn check_quorum(
        &mut self,
        quorum: &[Node],
        fork: &mut World<J::Auditor>,
        answered: Result<QuorumReadResult, RunFailure>,
        within: Span,
        outage: Outage,
    ) -> StepResult {
        let owed = self.world.cluster().budget().required_availability(quorum);
        let (cause, requests) = match outage {
            Outage::First => (one_outage(), all_reads()),
            Outage::Second => (two_outages(), all_reads_and_a_write()),
        };
        let members = format_nodes(quorum);
        let failure = |class, reason| RunFailure::new(class, LAST_QUORUM_AUDIT, reason);
        match check_fork(fork.observer_mut(), &answered) {
            None => {}
            Some(wrong) if fails_without_cluster(wrong.check) => return Err(wrong),
            Some(wrong) if wrong.check == ALWAYS => return Err(found_after_outage(wrong)),
            Some(wrong) if wrong.class == Verdict::Safety => {
                let reason = quorum_wrong_result(cause, members, wrong.check.into(), wrong.reason);
                return Err(failure(Verdict::Safety, reason));
            }
            Some(unknown) => {
                let reason = quorum_unverified(
                    members.clone(),
                    cause.clone(),
                    unknown.check.into(),
                    unknown.reason,
                );
                self.log
                    .inconclusive
                    .get_or_insert(failure(Verdict::Inconclusive, reason));
            }
        }
        match (answered?, owed) {
            (QuorumReadResult::OutOfEvents, _) => {
                let Some(livelock) = fork.sim().livelock.found else {
                    return Err(failure(
                        Verdict::Inconclusive,
                        quorum_out_of_events(members),
                    ));
                };
                let class = match owed {
                    RequiredAvailability::Answers => Verdict::Liveness,
                    _ => Verdict::Inconclusive,
                };
                Err(failure(
                    class,
                    quorum_livelock(cause, members, livelock.reason()),
                ))
            }
            (QuorumReadResult::All, RequiredAvailability::Answers)
                if fork
                    .unexplained_halt()
                    .is_some_and(|halt| quorum.contains(&halt.node)) =>
            {
                self.rules
                    .check_cluster(fork.cluster())
                    .map_err(found_after_outage)
            }
            (QuorumReadResult::TooFew(symptoms), RequiredAvailability::Answers) => {
                let exit = fork.unexplained_halt().filter(|it| it.exit.is_some());
                let symptoms = if let Some(exit) = exit {
                    exit.to_reason(&format!("at {}, ", exit.node))
                } else if symptoms.is_empty() {
                    quorum_is_ready()
                } else {
                    FailureReason::text(symptoms.join(", "))
                };
                let reason =
                    quorum_stalled(cause, members, requests, format!("{within:#}"), symptoms);
                let stall =
                    failure(Verdict::Liveness, reason).with_note(fork.cluster().full_disks());
                Err(explain_stall(
                    stall,
                    fork.cluster(),
                    self.plan,
                    quorum,
                    StallAfter::Outage,
                ))
            }
            _ => Ok(()),
        }
    }

    /// Appends the failed audit of `quorum` to the recorded artifacts, if there are any. Audits run
    /// without recorders, so this repeats the audit.
    fn record_quorum_audit(&mut self, quorum: &[Node], within: Span, last: Outage) {
        let Some(mut recorders) = self.world.observer().1.clone() else {
            return;
        };
        let all: Vec<Node> = (0..self.plan.cluster.replicas).map(Node).collect();
        let sent = self.world.cluster().sent();
        // The audit treats acknowledgements in flight as received, so the history must too.
        for reply in &sent {
            let _ = recorders.on(reply.stamp, &reply.as_event());
        }
        let observers = || (self.auditor(), Some(recorders.clone()));
        let mut fork = self.world.fork_with_outage(&all, observers());
        // If the audit panicked, it panics again here, and the event log ends at that point.
        let _ = catch_panic(|| {
            let recovers_all = !fork.subject().declared_platform().is_boot_costly;
            let copy = recovers_all.then(|| {
                fork.run_recoveries();
                fork.quorum_fork(quorum)
            });
            if let Some(copy) = copy.flatten() {
                fork = copy;
            } else {
                fork = self.world.fork_with_outage(quorum, observers());
                fork.run_recoveries();
            }
            fork.sim_mut().read_all_keys(within);
            if last == Outage::Second {
                let recorders = fork.observer_mut().1.take();
                fork = fork.fork_with_outage(quorum, (self.auditor(), recorders));
                serve_after_second_outage(&mut fork, within);
            }
        });
        self.report_fork(&mut fork);
        fork.cluster_mut().machines.drop_poisoned_processes();
    }
}

/// Returns the index of the quorum that is audited beyond its first reads: the one
/// that lags most, and among equals a different one for each `turn`.
fn quorum_to_audit_further(trackers: &Trackers, quorums: &[Vec<Node>], turn: u64) -> Option<usize> {
    let rank = |index: &usize| {
        let lags = quorums[*index].iter().filter_map(|it| trackers.lag(*it));
        let rotation = (*index as u64 + turn) % quorums.len() as u64;
        (lags.sum::<u64>(), rotation)
    };
    (0..quorums.len()).max_by_key(rank)
}
