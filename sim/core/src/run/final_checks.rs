//! The last phases of a run: the final reads (`closing-audit`), catch-up, and the final checks.

use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};
use synod_check::checkers::checker::Checker;
use synod_check::checkers::filter::{CLOSING_AUDIT, FILE_LEAK};
use synod_check::checkers::progress::ProgressChecker;
use synod_check::reason::FailureReason;
use synod_check::trace::event::Event;
use synod_check::verdict::{self, RunFailure, TestOracle};

use super::rules::StepResult;
use super::state::{Phase, Run};
use crate::world::leaked_files::LeakedFiles;

synod_check::reasons! {
    final_reads_stalled(within: Context, answered: Number, asked: Number) =
        "the healed cluster did not answer all final reads within {within}: {answered} of {asked} \
         keys were read";
    no_catch_up(within: Context, symptoms: Cause) =
        "a healed replica did not catch up within {within} of the final reads: {symptoms}";
    file_leaked(node: Replica, file: Detail) =
        "{node} leaked {file}: it no longer uses the file, but has not removed it";
}

/// The length of one idle period, in maximum election timeouts. A candidate that backs off, or
/// waits for promises from slow disks, campaigns again within this time.
const IDLE_PERIOD_ELECTIONS: u64 = 25;
/// The maximum number of idle periods in which the run waits for elections to stop.
const MAX_IDLE_PERIODS: u32 = 5;

impl<J: TestOracle> Run<J> {
    /// Starts the final reads: a new client reads every key. The reads are part of the history.
    pub(super) fn start_final_reads(&mut self) {
        let within = self.plan.heal.progress_within;
        let end = self.world.now() + within;
        self.world.observer_mut().0.enter(verdict::Phase::Closing);
        let asked = self.world.sim_mut().start_full_read(within);
        self.phase = Phase::FinalReads { asked, within, end };
    }

    /// Advances the final reads, retrying any read that ended without a result.
    pub(super) fn advance_final_reads(
        &mut self,
        asked: usize,
        within: Span,
        end: Instant,
    ) -> StepResult {
        let (answered, given_up) = self.world.answered();
        if answered >= asked {
            return self.finish_final_reads();
        }
        if given_up > 0 && self.world.now() < end {
            let left = end - self.world.now();
            self.world.sim_mut().retry_check_requests(left);
            return Ok(());
        }
        if self.world.next_at().is_none_or(|at| at > end) {
            let period = self.plan.heal.progress_within;
            if self.world.sim_mut().extend_reads(end + period) {
                let (within, end) = (within + period, end + period);
                self.phase = Phase::FinalReads { asked, within, end };
                return Ok(());
            }
            let mut symptoms = vec![final_reads_stalled(
                format!("{within:#}"),
                answered as u64,
                asked as u64,
            )];
            let members = self.members_among(&self.recovery.healed);
            let lagging = self.world.describe_lagging(&members);
            symptoms.extend(
                lagging
                    .into_iter()
                    .chain(self.world.cluster().consumers.drain_symptom.clone())
                    .map(FailureReason::text),
            );
            self.report_stall(CLOSING_AUDIT, symptoms)?;
            return self.finish_final_reads();
        }
        self.handle_event()
    }

    /// Returns those of `nodes` that are members, including any that has halted.
    fn members_among(&self, nodes: &[Node]) -> Vec<Node> {
        let is_member = |node: &Node| self.world.cluster().budget().must_converge(*node);
        nodes.iter().copied().filter(is_member).collect()
    }

    /// Fixes the digest and counters, because the remaining phases depend on instrumentation.
    fn finish_final_reads(&mut self) -> StepResult {
        self.recovery.keys_read = self.world.answered().0 as u64;
        self.world.cluster_mut().close_clients();
        self.check_for_failure()?;
        self.final_stats = Some(self.stats());
        self.audits().audit_healed_replicas()?;
        self.recovery.core = self.recovery.converging_replicas(self.world.cluster());
        let end = self.world.now() + self.plan.heal.progress_within;
        self.phase = Phase::CatchUp { end };
        Ok(())
    }

    /// Waits until each core replica is ready and has applied all committed slots.
    pub(super) fn advance_catch_up(&mut self, end: Instant) -> StepResult {
        // A change that was undecided at the heal may remove a replica even now.
        let cluster = self.world.cluster();
        let core = &mut self.recovery.core;
        core.retain(|node| cluster.budget().must_converge(*node));
        let behind = cluster.inspector().describe_lagging_after_heal(core);
        if behind.is_empty() {
            return self.end_idle_period(0);
        }
        if self.world.next_at().is_none_or(|at| at > end) {
            let reason = no_catch_up(
                self.plan.heal.progress_within.to_string(),
                FailureReason::text(behind.join("; ")),
            );
            self.report_stall(ProgressChecker::NAME, vec![reason])?;
            return self.end_idle_period(0);
        }
        self.handle_event()
    }

    /// Ends an idle period, and starts another if a replica campaigned during it.
    ///
    /// The checkers are notified of each period, so that they can detect elections that never
    /// stop. A stable core adds no events, and none of this affects the digest.
    fn end_idle_period(&mut self, lulls: u32) -> StepResult {
        // No leader can serve without a quorum that agrees on the state, so each may resign in turn.
        if lulls == MAX_IDLE_PERIODS || self.world.cluster().budget().needs_diverged_voter() {
            return self.run_final_checks();
        }
        self.world.cluster_mut().ctx.emit(&Event::Lull);
        self.check_for_failure()?;
        let before = std::mem::replace(
            &mut self.recovery.campaigns,
            self.world.cluster().instrumentation.campaigns,
        );
        if self.recovery.campaigns == before {
            return self.run_final_checks();
        }
        let longest = self.plan.cluster.knobs.election_timeout.1;
        let until = self.world.now() + Span(longest.0.saturating_mul(IDLE_PERIOD_ELECTIONS));
        self.phase = Phase::AwaitStableLeader { lulls, until };
        Ok(())
    }

    /// Advances the idle period that ends at `until`.
    pub(super) fn await_stable_leader(&mut self, lulls: u32, until: Instant) -> StepResult {
        if self.handle_event_until(until)? {
            self.end_idle_period(lulls + 1)?;
        }
        Ok(())
    }

    /// Fails if a replica leaked a file. Leaked files would eventually fill the disk.
    fn check_file_leaks(&mut self) -> StepResult {
        let LeakedFiles { looked, first } = self.world.cluster_mut().leaked_files();
        self.recovery.leak_inspections = looked;
        match first.filter(|_| self.rules.check_filter.is_enabled(FILE_LEAK)) {
            None => Ok(()),
            Some((node, file)) => {
                let reason = file_leaked(node, file.to_string());
                Err(RunFailure::safety(FILE_LEAK, reason))
            }
        }
    }

    /// Ends the run and runs the final checks.
    fn run_final_checks(&mut self) -> StepResult {
        self.phase = Phase::Finished;
        let mut ready = self.members_among(&self.recovery.core);
        ready.retain(|node| self.world.describe_lagging(&[*node]).is_empty());
        let failure = self.world.observer_mut().0.check_end(&ready);
        failure.map_or_else(|| self.check_file_leaks(), Err)
    }
}
