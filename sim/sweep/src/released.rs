//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod build {
    pub use crate::build::{VERSION, identity};
}
pub mod explain {
    pub mod bake_in {
        pub use crate::explain::bake_in::{
            FUTURES, Moment, bake_in, branched, first_moment, leaps,
        };
    }
    pub mod blame {
        pub use crate::explain::blame::{Blame, Who, blame};
    }
    pub mod causes {
        pub use crate::explain::causes::{Cause, Share, causes, share};
    }
    pub mod neighbour {
        pub use crate::explain::neighbour::{Parting, nearest};
    }
    pub mod provenance {
        pub use crate::explain::provenance::{of_slot, slots_of_key};
    }
}
pub mod page {
    pub mod explained {
        pub use crate::page::explained::{explanation, fate, key};
    }
    pub mod history {
        pub use crate::page::history::of_history;
    }
    pub mod rows {
        pub use crate::page::rows::{Names, Rows, at, state};
    }
    pub mod run {
        pub use crate::page::run::{ROWS, of_run, read_back, why};
    }
    pub mod spans {
        pub use crate::page::spans::spans;
    }
}
pub mod shrink {
    pub mod decisions {}
    pub mod amounts {
        pub use crate::shrink::amounts::{Amount, Kind};
    }
    pub mod brief {
        pub use crate::shrink::brief::{Brief, Place, Scribe};
    }
    pub mod case {
        pub use crate::shrink::case::{Candidate, Case, Goal, Ground, Hit, Spent};
    }
    pub mod edits {
        pub use crate::shrink::edits::{
            apart, by_the_seed, fewer_clients, fewer_operations, fewer_replicas, healed_at,
            lasting, numbered_by_place, pieces, shorter_scripts, simpler_settings, sooner, without,
        };
    }
    pub mod faults {
        pub use crate::shrink::faults::{fault_mut, simpler_faults, whose};
    }
    pub mod labels {
        pub use crate::shrink::labels::NEEDED;
    }
    pub mod search {
        pub use crate::shrink::search::{Search, Shrunk, shrink, written};
    }
}
pub mod subject {
    pub mod bug_card {
        pub use crate::bug_card::{bugs, unknown};
    }
}
pub mod sweep {
    pub mod applying {
        pub use crate::applying::{lacking, of_others};
    }
    pub mod bench {
        pub mod alone {
            pub use crate::bench::alone::{
                Watched, Work, copying, figures, idle, kernel, runs, seconds_of,
            };
        }
        pub mod mix {
            pub use crate::bench::mix::{kinds, measure};
        }
    }
    pub mod calendar {
        pub use crate::known::today as date;
        pub use crate::old::{is_run_id, run_id};
        pub use crate::seeds::days_since_epoch as days;
    }
    pub mod child {
        pub use crate::child::{Child, Death, Heard, KEEPS_MEMORY};
    }
    pub mod coordinator {
        pub use crate::coordinator::{Audience, Conduct, Outcome, sweep};
    }
    pub mod cost {
        pub use crate::cost::{cpu_of, cpu_of_all, cpu_of_this, peak_rss_of_this};
    }
    pub mod file {
        pub use crate::file::put;
    }
    pub mod folder {
        pub use crate::folder::{
            BESIDE, Folder, JUNIT, PAGE, REPRO, RESULTS, RUN, RunInfo, SHRUNK, hold, is_refused,
            link_latest, of_failure, read_cost, read_info, read_summary, remove, repro_path,
        };
    }
    pub mod golden {
        pub use crate::golden::{PATH, SEEDS, digests};
    }
    pub mod hunt {
        pub use crate::hunt::{Plan, hunt};
    }
    pub mod job {
        pub use crate::job::{Report, execute, origin_of, spec_of};
    }
    pub mod known {
        pub use crate::known::{misspelt, misspelt_checks, read};
    }
    pub mod lost {
        pub use crate::lost::{ENDLESS, line};
    }
    pub mod memory {
        pub use crate::memory::{ADDRESS_SPACE, is_refusal, limit};
    }
    pub mod merge {
        pub use crate::merge::{Error, merge};
    }
    pub mod old {
        pub use crate::old::{past_latest, prune};
    }
    pub mod order {
        pub use crate::order::Reorder;
    }
    pub mod pool {
        pub use crate::pool::{Broken, Place, Pool};
    }
    pub mod repeats {
        pub use crate::repeats::{Repeats, Waiting, next};
    }
    pub mod results {
        pub use crate::results::{Joined, Lines, Placed, results};
    }
    pub mod roster {
        pub use crate::roster::Roster;
    }
    pub mod seeds {
        pub use crate::seeds::{Seeds, SeedsArgument, Shard};
    }
    pub mod settings {
        pub use crate::settings::{BEYOND_CONTRACT, Item, Judges, Keep, Settings, Target};
    }
    pub mod shelf {
        pub use crate::shelf::{
            check_library, check_subject, check_unchanged, open, repro_of, select, subject_name,
        };
    }
    pub mod shrinking {
        pub use crate::shrinking::{Became, MOST, keep_first, shrink_failures};
    }
    pub mod smaller {
        pub use crate::smaller::{Smaller, case_of, smaller};
    }
    pub mod source {
        pub use crate::source::{
            Origin, Planned, Selection, Source, demand, finds_its_aim, leave_out, out_of_reach,
            planned,
        };
        pub use synod_core::run::final_verdict::required_failure as expected;
    }
    pub mod trials {
        pub use crate::trials::{Detection, Trials, fails, is_without};
    }
    pub mod tryout {
        pub use crate::tryout::{Caught, Failed, Felt, Missed, Plan, Tryout, tryout};
    }
    pub mod worker {
        pub use crate::worker::{AFTER_A_DEATH, MARK, Said, work, work_from};
    }
}
