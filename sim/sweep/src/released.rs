//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub(crate) mod paths;
pub(crate) mod plan_source;
mod scenarios;
mod shrinking;
pub(crate) mod wrappers;

use std::io;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::time::Duration;

use synod_forward::{forward, modules};
use synod_reports::line::ResultLine;
use synod_reports::record::RunRecord;
use synod_reports::tally::Tally;
use synod_scenario::plan::Plan;

use crate::internal::shrink::repro_file::ReproFile;
use crate::job::JobReport;
use crate::pool::HarnessError;
use crate::result_folder::ResultFolder;
use crate::settings::{Job, Settings, Target};
use crate::shrink::trial_runner::{Candidate, Hit};
use crate::worker_process::{LossReason, Received};

modules! {
    mod build => crate::build::{VERSION, identity};
    mod explain {
        mod bake_in => crate::explain::checkpoints::{
            RERUNS as FUTURES, RerunCheckpoint as Moment, branched,
            failure_rate_by_checkpoint as bake_in, first_branch_point as first_moment,
            jumps as leaps,
        };
        mod blame => crate::explain::blame::{Blame, FailureSource as Who, blame};
        mod causes => crate::explain::causes::{
            EntryEffect as Cause, RerunCounts as Share, failure_rate as share,
            test_entries as causes,
        };
        mod neighbour => crate::explain::divergence::{
            Divergence as Parting, closest_passing_run as nearest,
        };
        mod provenance => crate::explain::provenance::{of_slot, slots_of_key};
    }
    mod page {
        mod explained => crate::page::counterexample::{explanation, fate, key};
        mod history => crate::page::history::{of_history};
        mod rows => crate::page::rows::{NameInterner as Names, RowCollector as Rows, at, state};
        mod run => crate::page::run::{
            REPORT_ROWS_MAX as ROWS, find_counterexample as why, of_run, parse_history as read_back,
        };
        mod spans => crate::page::spans::{spans};
    }
    mod shrink {
        mod decisions {}
        mod amounts => crate::internal::shrink::amounts::{Amount, AmountUnit as Kind};
        mod brief {
            use crate::internal::shrink::repro_file::{ReproFile as Brief, SettingPath as Place};
            use crate::released::shrinking::{ReproWriter as Scribe};
        }
        mod case => crate::shrink::trial_runner::{
            Candidate, ExpectationContext as Ground, Hit, TargetFailure as Goal,
            TrialRunner as Case, WorkDone as Spent,
        };
        mod edits => crate::shrink::edits::{
            entry_count as pieces, fewer_clients, fewer_operations, fewer_replicas, healed_at,
            move_faults_to_nemesis as apart, numbered_by_position as numbered_by_place,
            shorter_gaps as sooner, shorter_scripts, simpler_settings,
            with_default_strategy as by_the_seed, without, without_hold as lasting,
        };
        mod faults => crate::released::shrinking::{fault_mut, simpler_faults, target_mut as whose};
        mod labels => crate::internal::shrink::labels::{NEEDED};
        mod search => crate::shrink::search::{
            ShrinkSearch as Search, Shrunk, round_trip_and_run as written, shrink,
        };
    }
    mod subject {
        mod bug_card => crate::injectable_bugs::{bugs, unknown_bug_message as unknown};
    }
    mod sweep {
        mod applying => crate::applicability::{
            scenarios_for_other_engines as of_others, why_inapplicable as lacking,
        };
        mod bench {
            mod alone => crate::bench::single_thread::{
                BenchmarkSizes as Work, IdleChecking as Watched, full_run_message_rate as runs,
                idle_speed as idle, kernel_message_rate as kernel, measure_all as figures,
                seconds_per_copy as copying, timed as seconds_of,
            };
            mod mix => crate::bench::default_suite::{fault_kind_shares as kinds, measure};
        }
        mod calendar {
            use crate::known_failures::{today as date};
            use crate::retention::{is_run_id, run_id};
            use crate::seeds::{days_since_epoch as days};
        }
        mod child => crate::worker_process::{
            LossReason as Death, RETAIN_MEMORY_ENV as KEEPS_MEMORY, Received as Heard,
            WorkerProcess as Child,
        };
        mod coordinator => crate::coordinator::{
            ExecutionOptions as Conduct, ProgressListener as Audience, SweepResult as Outcome,
            sweep,
        };
        mod cost => crate::resource_usage::{
            cpu_time_with_children as cpu_of_all, own_cpu_time as cpu_of_this,
            own_peak_rss as peak_rss_of_this, process_cpu_time as cpu_of,
        };
        mod file => crate::atomic_file::{write_atomically as put};
        mod folder => crate::result_folder::{
            HTML_REPORT_FILE as PAGE, JUNIT_FILE as JUNIT, REPRO_FILE as REPRO,
            RESULTS_FILE as RESULTS, RESUMED_RESULTS_FILE as BESIDE, RUN_INFO_FILE as RUN,
            ResultFolder as Folder, RunInfo, SHRUNK_FILE as SHRUNK, failure_folder as of_failure,
            ignore_not_found as remove, is_folder_conflict as is_refused, link_latest,
            lock_folder as hold, read_cost, read_info, read_summary, repro_path,
        };
        mod golden => crate::golden::{PATH, SEEDS, digests};
        mod hunt => crate::hunt::{HuntOptions as Plan, hunt};
        mod job => crate::job::{
            JobReport as Report, execute, repro_metadata as origin_of, run_spec as spec_of,
        };
        mod known => crate::known_failures::{misspelt_checks, misspelt_scenarios as misspelt, read};
        mod lost => crate::lost_run::{HUNG_STEP_PREFIX as ENDLESS, line};
        mod memory => crate::memory_limit::{
            ADDRESS_SPACE_BYTES as ADDRESS_SPACE, is_allocation_failure as is_refusal, limit,
        };
        mod merge => crate::merge::{Error, merge};
        mod old => crate::retention::{prune, resolve_latest as past_latest};
        mod order => crate::reorder::{ReorderBuffer as Reorder};
        mod pool => crate::pool::{Executor as Place, HarnessError as Broken, WorkerPool as Pool};
        mod repeats => crate::reruns::{FailureReruns as Repeats, RerunQueue as Waiting, next};
        mod results => crate::results::{
            IndexedResult as Placed, MergedResults as Joined, ResultsReader as Lines, results,
        };
        mod roster => crate::run_index::{RunIndex as Roster};
        mod seeds => crate::seeds::{Seeds, SeedsArgument, Shard};
        mod settings => crate::settings::{
            Artifacts as Keep, BEYOND_CONTRACT, CheckScope as Judges, Job as Item, Settings, Target,
        };
        mod shelf => crate::scenario_source::{
            check_library, check_subject, check_unchanged, open, repro_section as repro_of, select,
            subject_name,
        };
        mod shrinking => crate::shrink_failures::{
            SHRUNK_FAILURES_MAX as MOST, ShrinkOutcome as Became,
            remove_surplus_shrunk_files as keep_first, shrink_failures,
        };
        mod smaller => crate::shrink_job::{
            ShrinkResult as Smaller, shrink_run as smaller, trial_runner_for as case_of,
        };
        mod source {
            use crate::source::{
                LoadedPlan as Planned, PlanSource as Source, ReproMetadata as Origin, Selection,
                fault_has_target as finds_its_aim, ineffective_fault_kinds as out_of_reach,
                planned_fault_kinds as planned, remove_fault_kind as leave_out,
                sweep_requirements as demand,
            };
            use synod_core::run::final_verdict::{required_failure as expected};
        }
        mod trials => crate::batch::{
            BatchRunner as Trials, Detection, failed_a_check as fails,
            lacks_fault_kind as is_without,
        };
        mod tryout => crate::evaluation::{
            DetectedBug as Caught, Evaluation as Tryout, EvaluationOptions as Plan,
            FailedRun as Failed, FaultEffect as Felt, MissedBug as Missed, evaluate as tryout,
        };
        mod worker => crate::worker::{
            LOG_STEPS_ENV as AFTER_A_DEATH, PROTOCOL_PREFIX as MARK, WorkerMessage as Said, work,
            work_from,
        };
    }
}

forward! {
    impl crate::explain::blame::FailureSource {
        const fn words(self) -> &'static str => description;
    }
    impl crate::internal::shrink::amounts::Amount {
        fn less(&self) -> Vec<i64> => smaller_values;
        fn more(&self) -> Vec<i64> => larger_values;
        fn rounder(&self) -> Vec<i64> => rounder_values;
        fn shown(&self, value: i64) -> String => format;
    }
    impl shrinking::ReproWriter {
        fn of(self, record: &RunRecord) -> Self => with_outcome;
        fn settled(&self, plan: &Plan) -> Option<Plan> => round_trip;
        fn brief(&self, plan: &Plan) -> ReproFile => minimal_file;
    }
    impl ReproFile {
        fn decisions(&self) -> usize => entry_line_count;
        fn with_idle(&self, block: &Range<usize>) -> Self => with_block_disabled;
    }
    impl crate::shrink::trial_runner::TrialRunner<'_> {
        fn is_over(&self) -> bool => should_stop;
        fn meets(&self, plan: &Plan, record: &RunRecord) -> bool => reproduces;
        fn stands_on(&mut self, plan: &Plan, record: &RunRecord) => set_original;
        fn knows(&mut self, plan: &Plan) => mark_tried;
        fn left_out(&self, plan: &Plan, record: &RunRecord) -> Option<String> => unhealed_replicas;
        fn first(&mut self, candidates: &[Candidate]) -> Option<Hit> => first_failing;
        fn all(&mut self, plans: &[Plan]) -> Vec<Option<RunRecord>> => run_all;
        fn anew(&mut self, candidate: &Candidate) -> Option<(Plan, RunRecord)> => run_uncached;
    }
    impl crate::shrink::search::ShrinkSearch<'_> {
        fn whole(&mut self) -> bool => run_passes;
    }
    impl crate::worker_process::WorkerProcess {
        fn hand<'i>(&mut self, items: impl Iterator<Item = &'i Job>) => send_jobs;
        fn hear(&self) -> Received => receive;
        fn begins(&mut self) => restart_timers;
        fn last_words(&mut self) -> LossReason => reap;
        fn overdue(&self, most: Duration) -> Option<LossReason> => check_time_limit;
        fn finish(&mut self) => shut_down;
    }
    impl ResultFolder {
        fn of_failure(&self, fingerprint: &str) -> PathBuf => failure_folder;
        fn came_otherwise(&mut self, lines: &[ResultLine]) -> io::Result<()>
            => mark_nondeterministic;
        fn keep_failure(&self, fingerprint: &str, report: &JobReport) -> io::Result<()>
            => save_failure;
    }
    impl crate::result_folder::RunInfo {
        fn given_in(&self, folder: &Path) -> Option<&str> => scenario_overlapping;
    }
    impl<'a, T> crate::reorder::ReorderBuffer<'a, T> {
        fn knowing(known: impl Iterator<Item = (u64, T)> + 'a) -> Self => with_known;
        fn into_rest(self) -> impl Iterator<Item = T> => into_remaining;
    }
    impl<'a> crate::reruns::FailureReruns<'a> {
        fn ask(&mut self, tally: &Tally) => request_new;
        fn ask_again(&mut self, tally: &Tally) -> bool => request_unfinished;
        const fn is_one(report: &JobReport) -> bool => is_rerun;
        fn take(&mut self, tally: &Tally, folder: &ResultFolder, report: &JobReport)
            -> io::Result<()> => save;
    }
    impl<'a> crate::run_index::RunIndex<'a> {
        fn number(self, place: u64) -> u64 => global_index;
        fn place(self, line: &ResultLine) -> Option<u64> => index_of;
        fn repeat(self, scenario: &str, seed: u64) -> Target => rerun_target;
    }
    impl crate::seeds::Shard {
        const fn takes(self, number: u64) -> bool => contains;
    }
    impl crate::settings::CheckScope {
        fn named(name: &str) -> Result<Self, String> => from_name;
    }
    impl Settings {
        fn named(&self, scenario: &str) -> String => argument_for;
    }
    impl crate::source::Selection {
        fn of_any_seed(self) -> Result<Vec<String>, String> => into_scenario_names;
    }
    impl crate::batch::BatchRunner<'_, '_> {
        fn make(
            &mut self,
            settings: &Settings,
            targets: impl Iterator<Item = Target> + Clone + Send,
            sink: &mut dyn FnMut(Target, ResultLine, u64) -> ControlFlow<()>,
        ) -> Result<(), HarnessError> => for_each_result;
        fn lines(&mut self, settings: &Settings, targets: &[Target])
            -> Result<Vec<ResultLine>, HarnessError> => collect_results;
    }
    impl crate::evaluation::Evaluation {
        fn unfelt(&self) -> Vec<&str> => ineffective_faults;
        fn unreached(&self) -> Vec<&str> => unreached_milestones;
    }
}
