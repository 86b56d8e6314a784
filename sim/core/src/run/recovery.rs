//! The recovery phase: checks that the healed cluster makes progress, and how quickly.

use std::sync::Arc;

use synod_adapter::time::{Instant, Span};
use synod_check::checkers::checker::Checker;
use synod_check::checkers::jury::{Jury, RECOVERY_TIME};
use synod_check::checkers::progress::Progress;
use synod_check::verdict::{self, Failure, Judge};
use synod_reports::record::Verdict;
use synod_scenario::choices::Branch;
use synod_scenario::plan::Plan;

use super::course::{Phase, Round, Run, Step};
use super::oracle;
use crate::world::world::World;

/// The number of consecutive writes that each workload client performs after the heal.
const ROUNDS: usize = 5;

/// The number of re-runs that must also recover slowly before `recovery-time` fails.
const CONFIRMATIONS: u64 = 3;

/// Returns the longest of these latencies, which are in microseconds.
fn slowest(waits: &[u64]) -> Span {
    Span(waits.iter().max().map_or(0, |wait| wait * 1000))
}

impl<J: Judge> Run<J> {
    /// Heals the core and starts the first round of writes.
    pub(super) fn heal(&mut self) {
        self.in_weather = self.world.delivered();
        self.healed_after = self.world.events();
        self.world.observer_mut().0.enter(verdict::Phase::Recovery);
        self.world.heal_core(&self.plan.heal.core);
        let end = self.world.now() + self.plan.heal.progress_within;
        self.world.wait_until(end + Span(1));
        self.begin_round(0, end);
    }

    fn begin_round(&mut self, number: usize, end: Instant) {
        self.core = self.trusting(&self.plan.heal.core);
        self.waits.round.clear();
        let begin = self.world.now();
        self.phase = Phase::Writes(Round {
            number,
            asked: self.world.ask_progress(end - begin),
            begin,
            end,
        });
    }

    /// Advances a round of writes. The round ends when every write is acknowledged, every request
    /// from the fault phase has ended, and every core replica is ready.
    ///
    /// If the run continues past the deadline, an unanswered write is recorded with the time until
    /// the deadline, unless the run is past its corruption budget.
    pub(super) fn writes(&mut self, round: Round) -> Step {
        let Round {
            number,
            asked,
            begin,
            end,
        } = round;
        let (answered, given_up) = self.world.answered();
        let waited = (self.world.now() - begin).0 / 1000;
        self.waits.round.resize(answered, waited);
        let in_flight = self.world.under_way();
        if answered == asked && in_flight == 0 && self.world.are_ready(&self.core) {
            return self.end_round(round);
        }
        if given_up > 0 && self.world.now() < end {
            self.world.ask_again(end - self.world.now());
            return Ok(());
        }
        if self.world.next_at().is_none_or(|at| at > end) {
            let write = match number {
                0 => "a write".to_owned(),
                _ => format!("write {} of {ROUNDS}", number + 1),
            };
            let within = self.plan.heal.progress_within;
            let mut symptoms = vec![format!(
                "the cluster did not recover within {within} of the heal: \
                 {answered} of {asked} clients completed {write}"
            )];
            if in_flight > 0 {
                symptoms.push(format!(
                    "{in_flight} requests that were in flight at the heal got no reply"
                ));
            }
            symptoms.extend(self.world.behind(&self.core));
            self.stall(Progress::NAME, &symptoms)?;
            if !self.is_past_budget() {
                self.waits.round.resize(asked, (end - begin).0 / 1000);
            }
            return self.end_round(round);
        }
        self.event()
    }

    fn end_round(&mut self, round: Round) -> Step {
        let mut waits = std::mem::take(&mut self.waits.round);
        if round.number == 0 {
            self.waits.first = waits;
            self.judge_first_answers()?;
        } else {
            self.waits.later.append(&mut waits);
        }
        if round.number + 1 < ROUNDS {
            self.begin_round(round.number + 1, round.end);
            return Ok(());
        }
        self.world.lull();
        self.campaigns = self.world.campaigns();
        let quiet = self.plan.cluster.knobs.election_timeout.1;
        self.phase = Phase::Quiet(self.world.now() + Span(2 * quiet.0));
        Ok(())
    }

    /// Leaves the cluster idle so that followers can catch up, then starts the final reads.
    pub(super) fn quiet(&mut self, until: Instant) -> Step {
        if self.event_until(until)? {
            self.ask_for_every_key();
        }
        Ok(())
    }

    /// Checks the latency of the first writes after the heal.
    ///
    /// One slow recovery may be bad luck, such as a lost message or duelling candidates. The check
    /// therefore fails only if recovery is also slow in every re-run that branches at the heal.
    fn judge_first_answers(&self) -> Step {
        let within = self.plan.heal.first_answer_within;
        let slow = |waits: &[u64]| waits.iter().any(|wait| wait * 1000 > within.0);
        if !self.jury.has(RECOVERY_TIME) || self.is_impaired() || !slow(&self.waits.first) {
            return Ok(());
        }
        let mut longest = vec![slowest(&self.waits.first)];
        for salt in 1..=CONFIRMATIONS {
            let waits = self.branching_at_the_heal(salt).until_first_answers()?;
            if !slow(&waits) {
                return Ok(());
            }
            longest.push(slowest(&waits));
        }
        let longest: Vec<String> = longest.iter().map(ToString::to_string).collect();
        Err(Failure::new(
            Verdict::Liveness,
            RECOVERY_TIME,
            format!(
                "recovery is too slow: the first write after the heal took {} in this run and \
                 {CONFIRMATIONS} re-runs, but `heal.first-answer-within` is {within}",
                longest.join(", ")
            ),
        ))
    }

    /// Returns this run at its start, without checks, and with a branch at the heal.
    fn branching_at_the_heal(&self, salt: u64) -> Run<()> {
        let event = self.healed_after;
        let mut plan = Plan::clone(&self.plan);
        plan.branches.retain(|branch| branch.event <= event);
        plan.branches.push(Branch { event, salt });
        let plan = Arc::new(plan);
        let mut world = World::new(
            plan.clone(),
            self.world.subject(),
            self.world.setup().clone(),
            oracle(&self.plan),
            ((), None),
        );
        if self.world.judges_without_facts() {
            world.judge_without_facts();
        }
        Run::new(plan, false, world, Jury::nobody())
    }

    /// Runs until the first round of writes ends, and returns its latencies in microseconds.
    fn until_first_answers(mut self) -> Result<Vec<u64>, Failure> {
        let is_before =
            |phase| matches!(phase, Phase::Chaos | Phase::Writes(Round { number: 0, .. }));
        while is_before(self.phase) {
            self.step()?;
        }
        Ok(self.waits.first)
    }
}

#[cfg(test)]
mod tests;
