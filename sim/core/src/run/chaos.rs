//! The fault phase, and the last-quorum audit that it starts at sampled acknowledgements.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_check::checkers::jury::LAST_QUORUM_AUDIT;
use synod_check::checkers::roster::Violation;
use synod_check::panics::caught;
use synod_check::trace::observer::Observer;
use synod_check::verdict::undecided::Undecided;
use synod_check::verdict::{Closing, Failure, Judge};
use synod_reports::fingerprint::with_note;
use synod_reports::record::Verdict;

use super::course::{Run, Step, last_word};
use crate::world::audit::{Answered, listed, nobody_but};
use crate::world::ledger::Owed;
use crate::world::world::World;

/// The time that an audited quorum has to answer, in maximum election timeouts.
const ELECTIONS: u64 = 20;

impl<J: Judge> Run<J> {
    /// Advances the fault phase, which ends once the script is done and the heal time has come.
    pub(super) fn chaos(&mut self) -> Step {
        let heal_at = self.plan.heal.at;
        let end = self.plan.end.time.max(heal_at);
        let script_is_done = self.world.script_is_done();
        if script_is_done && self.world.now() >= heal_at {
            if self.audits == 0 && self.world.acknowledged() > 0 {
                self.last_quorum_audit()?;
            }
            self.heal();
            return Ok(());
        }
        match self.world.next_at() {
            Some(at) if at <= heal_at || (at <= end && !script_is_done) => self.event()?,
            _ if script_is_done => self.world.run_until(heal_at),
            _ => {
                let limit = Span(end.0);
                let message = format!("the script did not finish within the time limit of {limit}");
                return Err(Failure::undecided(Undecided::Time, message));
            }
        }
        if self.world.take_audit() {
            self.last_quorum_audit()?;
        }
        match self.world.take_pledge() {
            Some(pledge) => self.fencing_audit(&pledge),
            None => Ok(()),
        }
    }

    /// Checks that after a power loss on all replicas, each minimal quorum on its own serves all
    /// acknowledged writes. A quorum with detectable corruption may refuse to answer.
    pub(super) fn last_quorum_audit(&mut self) -> Step {
        if !self.jury.has(LAST_QUORUM_AUDIT) {
            return Ok(());
        }
        self.world.settle_ledger();
        let (_, election) = self.plan.cluster.knobs.election_timeout;
        let elections = ELECTIONS.saturating_mul(self.patience);
        let within = Span(election.0.saturating_mul(elections));
        let all: Vec<Node> = (0..self.plan.cluster.replicas).map(Node).collect();
        let auditor = self.world.observer().0.auditor(&self.world.sent());
        let mut recovered = self.world.without_power(&all, auditor);
        let description = "all replicas lost power";
        self.in_fork(&mut recovered, (0, 0), description, World::come_back)
            .inspect_err(|_| self.tell_of_quorum(&all, within))?;
        // Continue after a stalled quorum, so that a stall cannot hide another quorum's lost write.
        let mut failed = None;
        for quorum in self.world.quorums() {
            match self.audit_alone(&quorum, &recovered, within) {
                Ok(()) => {}
                Err(failure) if failure.class == Verdict::Safety => {
                    failed = Some((quorum, failure));
                    break;
                }
                Err(failure) => failed = failed.or(Some((quorum, failure))),
            }
        }
        let Some((quorum, failure)) = failed else {
            return Ok(());
        };
        if failure.class != Verdict::Inconclusive {
            self.tell_of_quorum(&quorum, within);
        }
        Err(failure)
    }

    /// Removes all replicas except `quorum` from a copy of `recovered`, and reads every key. If
    /// the engine cannot be copied, boots the quorum from its disks again instead.
    fn audit_alone(
        &mut self,
        quorum: &[Node],
        recovered: &World<J::Auditor>,
        within: Span,
    ) -> Step {
        let owed = self.world.owed(quorum);
        if owed == Owed::Nothing {
            return Ok(());
        }
        self.audits += 1;
        let copy = recovered.left_alone(quorum);
        let is_up = copy.is_some();
        let before = if is_up { recovered.bug() } else { (0, 0) };
        let mut fork = copy.unwrap_or_else(|| {
            let auditor = self.world.observer().0.auditor(&self.world.sent());
            self.world.without_power(quorum, auditor)
        });
        let answered = self.in_fork(&mut fork, before, &nobody_but(quorum), |fork| {
            if !is_up {
                fork.come_back();
            }
            let answered = fork.read_everything(within);
            fork.close_clients();
            answered
        });
        let members = listed(quorum);
        let failure = |class, message| Failure::new(class, LAST_QUORUM_AUDIT, message);
        match last_word(fork.observer_mut(), &answered) {
            Closing::Passed => {}
            Closing::Failed(Violation { check, message }) => {
                let message = format!(
                    "after a power loss on all replicas, the quorum {members} on its own returned \
                     a wrong result ({check}): {message}"
                );
                return Err(failure(Verdict::Safety, message));
            }
            Closing::Unknown { check, message } => {
                let message = format!(
                    "the results of the quorum {members} after a power loss could not be verified \
                     ({check}): {message}"
                );
                self.doubt
                    .get_or_insert(failure(Verdict::Inconclusive, message));
            }
        }
        match (answered?, owed) {
            (Answered::OutOfEvents, _) => {
                let message = format!(
                    "the audit of the quorum {members} used up the run's event budget before it \
                     had read every key"
                );
                Err(failure(Verdict::Inconclusive, message))
            }
            (Answered::TooFew(symptoms), Owed::Answers) => {
                let symptoms = if symptoms.is_empty() {
                    "all its replicas are up and report that they are ready".to_owned()
                } else {
                    symptoms.join(", ")
                };
                let message = format!(
                    "after a power loss on all replicas, the quorum {members} on its own did not \
                     answer every read within {within}: {symptoms}"
                );
                Err(failure(
                    Verdict::Liveness,
                    with_note(message, fork.full_disks()),
                ))
            }
            _ => Ok(()),
        }
    }

    /// Appends the failed audit of `quorum` to the recorded artifacts, if there are any. Audits run
    /// without recorders, so this repeats the audit.
    fn tell_of_quorum(&mut self, quorum: &[Node], within: Span) {
        let Some(mut recorders) = self.world.observer().1.clone() else {
            return;
        };
        let all: Vec<Node> = (0..self.plan.cluster.replicas).map(Node).collect();
        let sent = self.world.sent();
        // The audit treats acknowledgements in flight as received, so the history must too.
        for reply in &sent {
            let _ = recorders.on(reply.stamp, &reply.as_event());
        }
        let observers = || {
            (
                self.world.observer().0.auditor(&sent),
                Some(recorders.clone()),
            )
        };
        let mut fork = self.world.without_power(&all, observers());
        // If the audit panicked, it panics again here, and the event log ends at that point.
        let _ = caught(|| {
            fork.come_back();
            if let Some(copy) = fork.left_alone(quorum) {
                fork = copy;
            } else {
                fork = self.world.without_power(quorum, observers());
                fork.come_back();
            }
            fork.read_everything(within);
        });
        self.world.observer_mut().1 = fork.observer_mut().1.take();
        fork.forget_the_torn();
    }
}
