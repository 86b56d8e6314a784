//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod build {
    pub use crate::build::{VERSION, identity};
}
pub mod explain {
    pub mod bake_in {
        pub use crate::explain::checkpoints::{
            RERUNS as FUTURES, RerunCheckpoint as Moment, branched,
            failure_rate_by_checkpoint as bake_in, first_branch_point as first_moment,
            jumps as leaps,
        };
    }
    pub mod blame {
        pub use crate::explain::blame::{Blame, FailureSource as Who, blame};
    }
    pub mod causes {
        pub use crate::explain::causes::{
            EntryEffect as Cause, RerunCounts as Share, failure_rate as share,
            test_entries as causes,
        };
    }
    pub mod neighbour {
        pub use crate::explain::divergence::{
            Divergence as Parting, closest_passing_run as nearest,
        };
    }
    pub mod provenance {
        pub use crate::explain::provenance::{of_slot, slots_of_key};
    }
}
pub mod page {
    pub mod explained {
        pub use crate::page::counterexample::{explanation, fate, key};
    }
    pub mod history {
        pub use crate::page::history::of_history;
    }
    pub mod rows {
        pub use crate::page::rows::{NameInterner as Names, RowCollector as Rows, at, state};
    }
    pub mod run {
        pub use crate::page::run::{
            REPORT_ROWS_MAX as ROWS, find_counterexample as why, of_run, parse_history as read_back,
        };
    }
    pub mod spans {
        pub use crate::page::spans::spans;
    }
}
pub mod shrink {
    pub mod decisions {}
    pub mod amounts {
        pub use crate::shrink::amounts::{Amount, AmountUnit as Kind};
    }
    pub mod brief {
        pub use crate::shrink::repro_file::{
            ReproFile as Brief, ReproWriter as Scribe, SettingPath as Place,
        };
    }
    pub mod case {
        pub use crate::shrink::trial_runner::{
            Candidate, ExpectationContext as Ground, Hit, TargetFailure as Goal,
            TrialRunner as Case, WorkDone as Spent,
        };
    }
    pub mod edits {
        pub use crate::shrink::edits::{
            entry_count as pieces, fewer_clients, fewer_operations, fewer_replicas, healed_at,
            move_faults_to_nemesis as apart, numbered_by_position as numbered_by_place,
            shorter_gaps as sooner, shorter_scripts, simpler_settings,
            with_default_strategy as by_the_seed, without, without_hold as lasting,
        };
    }
    pub mod faults {
        pub use crate::shrink::faults::{fault_mut, simpler_faults, target_mut as whose};
    }
    pub mod labels {
        pub use crate::shrink::labels::NEEDED;
    }
    pub mod search {
        pub use crate::shrink::search::{
            ShrinkSearch as Search, Shrunk, round_trip_and_run as written, shrink,
        };
    }
}
pub mod subject {
    pub mod bug_card {
        pub use crate::injectable_bugs::{bugs, unknown_bug_message as unknown};
    }
}
pub mod sweep {
    pub mod applying {
        pub use crate::applicability::{
            scenarios_for_other_engines as of_others, why_inapplicable as lacking,
        };
    }
    pub mod bench {
        pub mod alone {
            pub use crate::bench::single_thread::{
                BenchmarkSizes as Work, IdleChecking as Watched, full_run_message_rate as runs,
                idle_speed as idle, kernel_message_rate as kernel, measure_all as figures,
                seconds_per_copy as copying, timed as seconds_of,
            };
        }
        pub mod mix {
            pub use crate::bench::default_suite::{fault_kind_shares as kinds, measure};
        }
    }
    pub mod calendar {
        pub use crate::known_failures::today as date;
        pub use crate::retention::{is_run_id, run_id};
        pub use crate::seeds::days_since_epoch as days;
    }
    pub mod child {
        pub use crate::worker_process::{
            LossReason as Death, RETAIN_MEMORY_ENV as KEEPS_MEMORY, Received as Heard,
            WorkerProcess as Child,
        };
    }
    pub mod coordinator {
        pub use crate::coordinator::{
            ExecutionOptions as Conduct, ProgressListener as Audience, SweepResult as Outcome,
            sweep,
        };
    }
    pub mod cost {
        pub use crate::resource_usage::{
            cpu_time_with_children as cpu_of_all, own_cpu_time as cpu_of_this,
            own_peak_rss as peak_rss_of_this, process_cpu_time as cpu_of,
        };
    }
    pub mod file {
        pub use crate::atomic_file::write_atomically as put;
    }
    pub mod folder {
        pub use crate::result_folder::{
            HTML_REPORT_FILE as PAGE, JUNIT_FILE as JUNIT, REPRO_FILE as REPRO,
            RESULTS_FILE as RESULTS, RESUMED_RESULTS_FILE as BESIDE, RUN_INFO_FILE as RUN,
            ResultFolder as Folder, RunInfo, SHRUNK_FILE as SHRUNK, failure_folder as of_failure,
            ignore_not_found as remove, is_folder_conflict as is_refused, link_latest,
            lock_folder as hold, read_cost, read_info, read_summary, repro_path,
        };
    }
    pub mod golden {
        pub use crate::golden::{PATH, SEEDS, digests};
    }
    pub mod hunt {
        pub use crate::hunt::{HuntOptions as Plan, hunt};
    }
    pub mod job {
        pub use crate::job::{
            JobReport as Report, execute, repro_metadata as origin_of, run_spec as spec_of,
        };
    }
    pub mod known {
        pub use crate::known_failures::{misspelt_checks, misspelt_scenarios as misspelt, read};
    }
    pub mod lost {
        pub use crate::lost_run::{HUNG_STEP_PREFIX as ENDLESS, line};
    }
    pub mod memory {
        pub use crate::memory_limit::{
            ADDRESS_SPACE_BYTES as ADDRESS_SPACE, is_allocation_failure as is_refusal, limit,
        };
    }
    pub mod merge {
        pub use crate::merge::{Error, merge};
    }
    pub mod old {
        pub use crate::retention::{prune, resolve_latest as past_latest};
    }
    pub mod order {
        pub use crate::reorder::ReorderBuffer as Reorder;
    }
    pub mod pool {
        pub use crate::pool::{Executor as Place, HarnessError as Broken, WorkerPool as Pool};
    }
    pub mod repeats {
        pub use crate::reruns::{FailureReruns as Repeats, RerunQueue as Waiting, next};
    }
    pub mod results {
        pub use crate::results::{
            IndexedResult as Placed, MergedResults as Joined, ResultsReader as Lines, results,
        };
    }
    pub mod roster {
        pub use crate::run_index::RunIndex as Roster;
    }
    pub mod seeds {
        pub use crate::seeds::{Seeds, SeedsArgument, Shard};
    }
    pub mod settings {
        pub use crate::settings::{
            Artifacts as Keep, BEYOND_CONTRACT, CheckScope as Judges, Job as Item, Settings, Target,
        };
    }
    pub mod shelf {
        pub use crate::scenario_source::{
            check_library, check_subject, check_unchanged, open, repro_section as repro_of, select,
            subject_name,
        };
    }
    pub mod shrinking {
        pub use crate::shrink_failures::{
            SHRUNK_FAILURES_MAX as MOST, ShrinkOutcome as Became,
            remove_surplus_shrunk_files as keep_first, shrink_failures,
        };
    }
    pub mod smaller {
        pub use crate::shrink_job::{
            ShrinkResult as Smaller, shrink_run as smaller, trial_runner_for as case_of,
        };
    }
    pub mod source {
        pub use crate::source::{
            LoadedPlan as Planned, PlanSource as Source, ReproMetadata as Origin, Selection,
            fault_has_target as finds_its_aim, ineffective_fault_kinds as out_of_reach,
            planned_fault_kinds as planned, remove_fault_kind as leave_out,
            sweep_requirements as demand,
        };
        pub use synod_core::run::final_verdict::required_failure as expected;
    }
    pub mod trials {
        pub use crate::batch::{
            BatchRunner as Trials, Detection, failed_a_check as fails,
            lacks_fault_kind as is_without,
        };
    }
    pub mod tryout {
        pub use crate::evaluation::{
            DetectedBug as Caught, Evaluation as Tryout, EvaluationOptions as Plan,
            FailedRun as Failed, FaultEffect as Felt, MissedBug as Missed, evaluate as tryout,
        };
    }
    pub mod worker {
        pub use crate::worker::{
            LOG_STEPS_ENV as AFTER_A_DEATH, PROTOCOL_PREFIX as MARK, WorkerMessage as Said, work,
            work_from,
        };
    }
}

impl crate::explain::blame::FailureSource {
    #[doc(hidden)]
    #[inline]
    pub const fn words(self) -> &'static str {
        Self::description(self)
    }
}

impl crate::shrink::amounts::Amount {
    #[doc(hidden)]
    #[inline]
    pub fn less(&self) -> Vec<i64> {
        Self::smaller_values(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn more(&self) -> Vec<i64> {
        Self::larger_values(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn rounder(&self) -> Vec<i64> {
        Self::rounder_values(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn shown(&self, value: i64) -> String {
        Self::format(self, value)
    }
}

impl crate::shrink::repro_file::ReproWriter {
    #[doc(hidden)]
    #[inline]
    pub fn of(self, record: &synod_reports::record::RunRecord) -> Self {
        Self::with_outcome(self, record)
    }

    #[doc(hidden)]
    #[inline]
    pub fn settled(&self, plan: &synod_scenario::plan::Plan) -> Option<synod_scenario::plan::Plan> {
        Self::round_trip(self, plan)
    }

    #[doc(hidden)]
    #[inline]
    pub fn brief(&self, plan: &synod_scenario::plan::Plan) -> crate::shrink::repro_file::ReproFile {
        Self::minimal_file(self, plan)
    }
}

impl crate::shrink::repro_file::ReproFile {
    #[doc(hidden)]
    #[inline]
    pub fn decisions(&self) -> usize {
        Self::entry_line_count(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn with_idle(&self, block: &std::ops::Range<usize>) -> Self {
        Self::with_block_disabled(self, block)
    }
}

impl crate::shrink::trial_runner::TrialRunner<'_> {
    #[doc(hidden)]
    #[inline]
    pub fn is_over(&self) -> bool {
        Self::should_stop(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn meets(
        &self,
        plan: &synod_scenario::plan::Plan,
        record: &synod_reports::record::RunRecord,
    ) -> bool {
        Self::reproduces(self, plan, record)
    }

    #[doc(hidden)]
    #[inline]
    pub fn stands_on(
        &mut self,
        plan: &synod_scenario::plan::Plan,
        record: &synod_reports::record::RunRecord,
    ) {
        Self::set_original(self, plan, record)
    }

    #[doc(hidden)]
    #[inline]
    pub fn knows(&mut self, plan: &synod_scenario::plan::Plan) {
        Self::mark_tried(self, plan)
    }

    #[doc(hidden)]
    #[inline]
    pub fn left_out(
        &self,
        plan: &synod_scenario::plan::Plan,
        record: &synod_reports::record::RunRecord,
    ) -> Option<String> {
        Self::unhealed_replicas(self, plan, record)
    }

    #[doc(hidden)]
    #[inline]
    pub fn first(
        &mut self,
        candidates: &[crate::shrink::trial_runner::Candidate],
    ) -> Option<crate::shrink::trial_runner::Hit> {
        Self::first_failing(self, candidates)
    }

    #[doc(hidden)]
    #[inline]
    pub fn all(
        &mut self,
        plans: &[synod_scenario::plan::Plan],
    ) -> Vec<Option<synod_reports::record::RunRecord>> {
        Self::run_all(self, plans)
    }

    #[doc(hidden)]
    #[inline]
    pub fn anew(
        &mut self,
        candidate: &crate::shrink::trial_runner::Candidate,
    ) -> Option<(synod_scenario::plan::Plan, synod_reports::record::RunRecord)> {
        Self::run_uncached(self, candidate)
    }
}

impl crate::shrink::search::ShrinkSearch<'_> {
    #[doc(hidden)]
    #[inline]
    pub fn whole(&mut self) -> bool {
        Self::run_passes(self)
    }
}

impl crate::worker_process::WorkerProcess {
    #[doc(hidden)]
    #[inline]
    pub fn hand<'i>(&mut self, items: impl Iterator<Item = &'i crate::settings::Job>) {
        Self::send_jobs(self, items)
    }

    #[doc(hidden)]
    #[inline]
    pub fn hear(&self) -> crate::worker_process::Received {
        Self::receive(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn begins(&mut self) {
        Self::restart_timers(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn last_words(&mut self) -> crate::worker_process::LossReason {
        Self::reap(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn overdue(&self, most: std::time::Duration) -> Option<crate::worker_process::LossReason> {
        Self::check_time_limit(self, most)
    }

    #[doc(hidden)]
    #[inline]
    pub fn finish(&mut self) {
        Self::shut_down(self)
    }
}

impl crate::result_folder::ResultFolder {
    #[doc(hidden)]
    #[inline]
    pub fn of_failure(&self, fingerprint: &str) -> std::path::PathBuf {
        Self::failure_folder(self, fingerprint)
    }

    #[doc(hidden)]
    #[inline]
    pub fn came_otherwise(
        &mut self,
        lines: &[synod_reports::line::ResultLine],
    ) -> std::io::Result<()> {
        Self::mark_nondeterministic(self, lines)
    }

    #[doc(hidden)]
    #[inline]
    pub fn keep_failure(
        &self,
        fingerprint: &str,
        report: &crate::job::JobReport,
    ) -> std::io::Result<()> {
        Self::save_failure(self, fingerprint, report)
    }
}

impl crate::result_folder::RunInfo {
    #[doc(hidden)]
    #[inline]
    pub fn given_in(&self, folder: &std::path::Path) -> Option<&str> {
        Self::scenario_overlapping(self, folder)
    }
}

impl<'a, T> crate::reorder::ReorderBuffer<'a, T> {
    #[doc(hidden)]
    #[inline]
    pub fn knowing(known: impl Iterator<Item = (u64, T)> + 'a) -> Self {
        Self::with_known(known)
    }

    #[doc(hidden)]
    #[inline]
    pub fn into_rest(self) -> impl Iterator<Item = T> {
        Self::into_remaining(self)
    }
}

impl<'a> crate::reruns::FailureReruns<'a> {
    #[doc(hidden)]
    #[inline]
    pub fn ask(&mut self, tally: &synod_reports::tally::Tally) {
        Self::request_new(self, tally)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask_again(&mut self, tally: &synod_reports::tally::Tally) -> bool {
        Self::request_unfinished(self, tally)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_one(report: &crate::job::JobReport) -> bool {
        Self::is_rerun(report)
    }

    #[doc(hidden)]
    #[inline]
    pub fn take(
        &mut self,
        tally: &synod_reports::tally::Tally,
        folder: &crate::result_folder::ResultFolder,
        report: &crate::job::JobReport,
    ) -> std::io::Result<()> {
        Self::save(self, tally, folder, report)
    }
}

impl<'a> crate::run_index::RunIndex<'a> {
    #[doc(hidden)]
    #[inline]
    pub fn number(self, place: u64) -> u64 {
        Self::global_index(self, place)
    }

    #[doc(hidden)]
    #[inline]
    pub fn place(self, line: &synod_reports::line::ResultLine) -> Option<u64> {
        Self::index_of(self, line)
    }

    #[doc(hidden)]
    #[inline]
    pub fn repeat(self, scenario: &str, seed: u64) -> crate::settings::Target {
        Self::rerun_target(self, scenario, seed)
    }
}

impl crate::seeds::Shard {
    #[doc(hidden)]
    #[inline]
    pub const fn takes(self, number: u64) -> bool {
        Self::contains(self, number)
    }
}

impl crate::settings::CheckScope {
    #[doc(hidden)]
    #[inline]
    pub fn named(name: &str) -> Result<Self, String> {
        Self::from_name(name)
    }
}

impl crate::settings::Settings {
    #[doc(hidden)]
    #[inline]
    pub fn named(&self, scenario: &str) -> String {
        Self::argument_for(self, scenario)
    }
}

impl crate::source::Selection {
    #[doc(hidden)]
    #[inline]
    pub fn of_any_seed(self) -> Result<Vec<String>, String> {
        Self::into_scenario_names(self)
    }
}

impl crate::batch::BatchRunner<'_, '_> {
    #[doc(hidden)]
    #[inline]
    pub fn make(
        &mut self,
        settings: &crate::settings::Settings,
        targets: impl Iterator<Item = crate::settings::Target> + Clone + Send,
        sink: &mut dyn FnMut(
            crate::settings::Target,
            synod_reports::line::ResultLine,
            u64,
        ) -> std::ops::ControlFlow<()>,
    ) -> Result<(), crate::pool::HarnessError> {
        Self::for_each_result(self, settings, targets, sink)
    }

    #[doc(hidden)]
    #[inline]
    pub fn lines(
        &mut self,
        settings: &crate::settings::Settings,
        targets: &[crate::settings::Target],
    ) -> Result<Vec<synod_reports::line::ResultLine>, crate::pool::HarnessError> {
        Self::collect_results(self, settings, targets)
    }
}

impl crate::evaluation::Evaluation {
    #[doc(hidden)]
    #[inline]
    pub fn unfelt(&self) -> Vec<&str> {
        Self::ineffective_faults(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn unreached(&self) -> Vec<&str> {
        Self::unreached_milestones(self)
    }
}
