//! The part of a run in which things break: faults, the workload and the script. At sampled
//! acknowledgements the last-quorum audit forks off.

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

/// A quorum that is left alone answers within so many of the longest election timeouts.
const ELECTIONS: u64 = 20;

impl<J: Judge> Run<J> {
    /// Faults, the workload and the script.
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
                return Err(Failure::undecided(
                    Undecided::Time,
                    "the script is not done at the end of the run's time",
                ));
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

    /// Each minimal quorum alone answers for what was acknowledged. One with a copy that can be seen
    /// to be damaged may be silent instead.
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
        let power = "all lost their power";
        self.in_fork(&mut recovered, (0, 0), power, World::come_back)
            .inspect_err(|_| self.tell_of_quorum(&all, within))?;
        // Who knows that one quorum stalls must still hear that another has lost a write.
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

    /// Of those that have recovered, nobody but this quorum is left, and every key is read.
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
        let alone = listed(quorum);
        let failure = |class, message| Failure::new(class, LAST_QUORUM_AUDIT, message);
        match last_word(fork.observer_mut(), &answered) {
            Closing::Passed => {}
            Closing::Failed(Violation { check, message }) => {
                let message = format!("{alone} alone answered wrongly ({check}): {message}");
                return Err(failure(Verdict::Safety, message));
            }
            Closing::Unknown { check, message } => {
                let message = format!(
                    "whether {alone} alone answered rightly is not known ({check}): {message}"
                );
                self.doubt
                    .get_or_insert(failure(Verdict::Inconclusive, message));
            }
        }
        match (answered?, owed) {
            (Answered::OutOfEvents, _) => {
                let message = format!("{alone} alone came to no end within a run's events");
                Err(failure(Verdict::Inconclusive, message))
            }
            (Answered::TooFew(lacks), Owed::Answers) => {
                let lacks = if lacks.is_empty() {
                    "all of them are up, and none says what it lacks".to_owned()
                } else {
                    lacks.join(", ")
                };
                let message =
                    format!("{alone} alone could not answer every read within {within}: {lacks}");
                Err(failure(
                    Verdict::Liveness,
                    with_note(message, fork.full_disks()),
                ))
            }
            _ => Ok(()),
        }
    }

    /// What this quorum did when it was left alone, as the story of the run, if there is somebody who
    /// keeps it. Nobody listens to audits that pass, so this one is made once more.
    fn tell_of_quorum(&mut self, quorum: &[Node], within: Span) {
        let Some(mut recorders) = self.world.observer().1.clone() else {
            return;
        };
        let all: Vec<Node> = (0..self.plan.cluster.replicas).map(Node).collect();
        let sent = self.world.sent();
        // What was sent counts as heard, and whoever checks the history must know of it.
        for one in &sent {
            let _ = recorders.on(one.stamp, &one.as_event());
        }
        let listens = || {
            (
                self.world.observer().0.auditor(&sent),
                Some(recorders.clone()),
            )
        };
        let mut fork = self.world.without_power(&all, listens());
        // A panic comes again, and the story ends with it.
        let _ = caught(|| {
            fork.come_back();
            if let Some(copy) = fork.left_alone(quorum) {
                fork = copy;
            } else {
                fork = self.world.without_power(quorum, listens());
                fork.come_back();
            }
            fork.read_everything(within);
        });
        self.world.observer_mut().1 = fork.observer_mut().1.take();
        fork.forget_the_torn();
    }
}
