//! The last phases of a run: the final reads (`closing-audit`), catch-up, and the final checks.

use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};
use synod_check::checkers::checker::Checker;
use synod_check::checkers::jury::{CLOSING_AUDIT, FILE_LEAK};
use synod_check::checkers::progress::Progress;
use synod_check::verdict::{self, Closing, Failure, Judge};
use synod_reports::record::Verdict;

use super::course::{Phase, Run, Step};
use crate::world::leftover::Leftovers;

/// The length of one idle period, in maximum election timeouts. A candidate that backs off, or
/// waits for promises from slow disks, campaigns again within this time.
const PATIENCE_MAX: u64 = 25;
/// The maximum number of idle periods in which the run waits for elections to stop.
const LULLS_MAX: u32 = 5;

impl<J: Judge> Run<J> {
    /// Starts the final reads: a new client reads every key. The reads are part of the history.
    pub(super) fn ask_for_every_key(&mut self) {
        let within = self.plan.heal.progress_within;
        let end = self.world.now() + within;
        self.world.observer_mut().0.enter(verdict::Phase::Closing);
        let asked = self.world.ask_for_every_key(within);
        self.phase = Phase::ReadBack { asked, end };
    }

    /// Advances the final reads, retrying any read that ended without a result.
    pub(super) fn reads(&mut self, asked: usize, end: Instant) -> Step {
        let (answered, given_up) = self.world.answered();
        if answered >= asked {
            return self.end_of_reads();
        }
        if given_up > 0 && self.world.now() < end {
            self.world.ask_again(end - self.world.now());
            return Ok(());
        }
        if self.world.next_at().is_none_or(|at| at > end) {
            let within = self.plan.heal.progress_within;
            let mut symptoms = vec![format!(
                "the healed cluster did not answer all final reads within {within}: \
                 {answered} of {asked} keys were read"
            )];
            symptoms.extend(self.world.behind(&self.plan.heal.core));
            self.stall(CLOSING_AUDIT, &symptoms)?;
            return self.end_of_reads();
        }
        self.event()
    }

    /// Fixes the digest and counters, because the remaining phases depend on instrumentation.
    fn end_of_reads(&mut self) -> Step {
        self.read_back = self.world.answered().0 as u64;
        self.world.close_clients();
        self.check()?;
        self.freeze();
        self.core = self.trusting(&self.plan.heal.core);
        let end = self.world.now() + self.plan.heal.progress_within;
        self.phase = Phase::CatchUp { end };
        Ok(())
    }

    /// Waits until each core replica is ready and has applied all committed slots.
    pub(super) fn catch_up(&mut self, end: Instant) -> Step {
        let behind = self.world.owing(&self.core);
        if behind.is_empty() {
            return self.lull(0);
        }
        if self.world.next_at().is_none_or(|at| at > end) {
            let message = format!(
                "a healed replica did not catch up within {} of the final reads: {}",
                self.plan.heal.progress_within,
                behind.join("; ")
            );
            self.stall(Progress::NAME, &[message])?;
            return self.lull(0);
        }
        self.event()
    }

    /// Ends an idle period, and starts another if a replica campaigned during it.
    ///
    /// The checkers are notified of each period, so that they can detect elections that never
    /// stop. A stable core adds no events, and none of this affects the digest.
    fn lull(&mut self, lulls: u32) -> Step {
        if lulls == LULLS_MAX {
            return self.close();
        }
        self.world.lull();
        self.check()?;
        let before = std::mem::replace(&mut self.campaigns, self.world.campaigns());
        if self.campaigns == before {
            return self.close();
        }
        let longest = self.plan.cluster.knobs.election_timeout.1;
        let until = self.world.now() + Span(longest.0.saturating_mul(PATIENCE_MAX));
        self.phase = Phase::Unrest { lulls, until };
        Ok(())
    }

    /// Advances the idle period that ends at `until`.
    pub(super) fn unrest(&mut self, lulls: u32, until: Instant) -> Step {
        if self.event_until(until)? {
            self.lull(lulls + 1)?;
        }
        Ok(())
    }

    /// Fails if a replica leaked a file. Leaked files would eventually fill the disk.
    fn no_file_is_forgotten(&mut self) -> Step {
        let Leftovers { looked, first } = self.world.leftovers();
        self.looked = looked;
        match first.filter(|_| self.jury.has(FILE_LEAK)) {
            None => Ok(()),
            Some((node, file)) => {
                let message = format!(
                    "{node} leaked {file}: it no longer uses the file, but has not removed it"
                );
                Err(Failure::new(Verdict::Safety, FILE_LEAK, message))
            }
        }
    }

    /// Ends the run and runs the final checks.
    fn close(&mut self) -> Step {
        self.phase = Phase::Over;
        let caught_up = |node: &Node| self.world.behind(&[*node]).is_empty();
        let ready: Vec<Node> = self.core.iter().copied().filter(caught_up).collect();
        match self.world.observer_mut().0.close(&ready) {
            Closing::Passed => self.no_file_is_forgotten(),
            Closing::Failed(violation) => Err(violation.into()),
            Closing::Unknown { check, message } => {
                Err(Failure::new(Verdict::Inconclusive, check, message))
            }
        }
    }
}
