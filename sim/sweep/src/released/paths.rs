//! The released modules whose code is in `internal`. An item that comes from there is frozen too.

synod_forward::modules! {
    mod applicability => crate::released::scenarios::{fit, scenarios_for_other_engines, why_inapplicable};
    mod bench {
        mod default_suite => crate::internal::bench::default_suite::{fault_kind_shares, measure};
        mod single_thread {
            use crate::internal::bench::single_thread::{IdleChecking, idle_speed, kernel_message_rate, timed};
            use crate::released::scenarios::{
                BenchmarkSizes, full_run_message_rate, measure_all, seconds_per_copy,
            };
        }
    }
    mod explain {
        mod blame {
            use crate::internal::explain::blame::{Blame, FailureSource};
            use crate::released::shrinking::{blame};
        }
        mod causes {
            use crate::internal::explain::causes::{RerunCounts};
            use crate::released::shrinking::{EntryEffect, failure_rate, test_entries};
        }
        mod checkpoints {
            use crate::internal::explain::checkpoints::{RERUNS, RerunCheckpoint, jumps};
            use crate::released::shrinking::{branched, failure_rate_by_checkpoint, first_branch_point};
        }
        mod divergence {
            use crate::internal::explain::divergence::{Divergence};
            use crate::released::shrinking::{closest_passing_run};
        }
        mod provenance => crate::internal::explain::provenance::{of_slot, slots_of_key};
    }
    mod job {
        use crate::internal::job::{DetailedReport, JobReport, execute, execute_in_detail};
        use crate::released::scenarios::{repro_metadata, run_spec};
    }
    mod scenario_source {
        use crate::internal::scenario_source::{
            SelectedScenarios, SourceError, check_library, check_subject, check_unchanged, input_files,
            open, select, subject_name, warnings,
        };
        use crate::released::scenarios::{inapplicable_warning, repro_section, warnings_of};
    }
    mod shrink {
        mod edits => crate::released::shrinking::{
            entry_count, fewer_clients, fewer_operations, fewer_replicas, healed_at, move_faults_to_nemesis,
            numbered_by_position, shorter_gaps, shorter_scripts, simpler_settings, with_default_strategy,
            without, without_hold,
        };
        mod search => crate::released::shrinking::{ShrinkSearch, Shrunk, round_trip_and_run, shrink};
        mod trial_runner {
            use crate::internal::shrink::trial_runner::{ExpectationContext, TargetFailure, WorkDone};
            use crate::released::shrinking::{Candidate, Hit, TrialRunner};
        }
    }
    mod shrink_job {
        use crate::internal::shrink_job::{ShrinkResult, event_budget};
        use crate::released::shrinking::{shrink_run, trial_runner_for};
    }
    mod source {
        use crate::internal::source::{ReproMetadata, Selection};
        use crate::released::plan_source::{LoadedPlan, PlanSource};
        use crate::released::scenarios::{
            fault_has_target, ineffective_fault_kinds, planned_fault_kinds, remove_fault_kind,
            sweep_requirements,
        };
    }
    mod test_support {
        use crate::internal::test_support::{
            Behaviour, NullListener, ScriptedSource, execution_options, info, read_results, sweep_into,
        };
        use crate::released::scenarios::{plan};
    }
}
