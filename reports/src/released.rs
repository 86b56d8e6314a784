//! The names that items had in release 0.1.0.
//!
//! Released programs use these names, so an entry is never removed. Each `in_*` module is re-exported by
//! the module that it is named after.

use synod_forward::forward;

use crate::correlation::FailureCorrelations;
use crate::known::KnownFailure;
use crate::latency::LatencyPercentiles;
use crate::line::ResultLine;

pub mod in_root {
    pub mod certificate {
        pub use crate::ablation_tables::{markdown, text};
    }
    pub mod difference {
        pub use crate::comparison::{
            Comparison as Difference, ComparisonSide as Side, DivergentRun as Parted,
        };
    }
    pub mod figure {
        pub use crate::measurement::{Measurement as Figure, text};
    }
    pub mod pace {
        pub use crate::typical_latency::TypicalLatency as Pace;
    }
    pub mod precedes {
        pub use crate::correlation::{
            CorrelationTally as Precedes, FailureCorrelations as Preceded,
            FeatureFrequency as Thing,
        };
    }
    pub mod waits {
        pub use crate::latency::{LatencyHistogram as Collected, LatencyPercentiles as Waits};
    }
}

pub mod in_ablation {
    pub use crate::ablation::AblationCounts as Part;
}

pub mod in_coverage {
    pub use crate::coverage::{CoverageTally as Reached, StateCoverage as States};
}

pub mod in_hunt {
    pub use crate::hunt::{DetectionCounts as Share, HuntCounters as Count, HuntedBug as BugCard};
}

pub mod in_junit {
    pub use crate::junit::ReplayCommand as Again;
}

pub mod in_known {
    pub use crate::known::KnownFailure as Known;
}

pub mod in_page {
    pub mod narrow {
        pub use crate::page::size_limit::{apply, clip};
    }
}

pub mod in_page_model {
    pub use crate::page::model::{
        EventPosition as At, LaneKind as Sort, OperationOutcome as Fate, ReportEvent as Happening,
        SpanKind as SpanSort, StateChange as Change,
    };
}

pub mod in_record {
    pub use crate::record::ServiceMetrics as Service;
}

pub mod in_summary {
    pub use crate::summary::{
        CHECK_ACTIVITY_ONE_IN as CHECKS_IN, CheckActivity as Checked, FailureRateBound as Clean,
        ResourceUsage as Cost, ScenarioRequirements as Demand, SweepOutcome as Ending,
        VACUITY_RUNS_MIN as FLOOR_RUNS,
    };
}

pub mod in_tally {
    pub use crate::tally::check_and_message as said;
}

pub mod in_track {
    pub use crate::track::TrackEntry as Mark;
}

pub mod in_triage {
    pub use crate::triage::SweepDescription as Sweep;
}

forward! {
    impl crate::coverage::Coverage {
        fn never_met(&self) -> impl Iterator<Item = (&str, &str)> => uncovered_fault_pairs;
    }
    impl KnownFailure {
        fn is(&self, fingerprint: &str, class: &str, scenario: &str) -> bool => matches;
        fn sentence(&self) -> String => describe;
    }
    impl crate::typical_latency::TypicalLatency {
        fn typical(&self) -> Option<[f64; 3]> => geometric_means_ms;
    }
    impl crate::correlation::CorrelationTally {
        fn found(&self) -> Vec<FailureCorrelations> => correlations;
    }
    impl crate::record::Costs {
        fn of_an_operation(&self) -> [f64; 3] => per_operation;
    }
    impl crate::record::Deliveries {
        fn of_initials(roles: &str) -> Self => from_initials;
    }
    impl crate::summary::Failure {
        fn is_among(&self, known: &[KnownFailure], scenario: &str) -> bool => is_known;
    }
    impl crate::tally::Tally {
        fn knowing(known: &[KnownFailure]) -> Self => with_known_failures;
        fn came_otherwise(&mut self, fingerprint: &str) -> Option<ResultLine>
            => record_replay_mismatch;
    }
    impl crate::track::TrackEntry {
        fn before<'a>(&self, lines: &'a [Self]) -> Option<&'a Self> => baseline;
    }
    impl crate::latency::LatencyHistogram {
        fn waits(&self) -> LatencyPercentiles => percentiles;
        fn join(&mut self, other: &Self) => merge;
    }
}
