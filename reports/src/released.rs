//! The names that items had in release 0.1.0.
//!
//! Released programs use these names, so an entry is never removed. Each `in_*` module is re-exported by
//! the module that it is named after.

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

impl crate::coverage::Coverage {
    #[doc(hidden)]
    #[inline]
    pub fn never_met(&self) -> impl Iterator<Item = (&str, &str)> {
        Self::uncovered_fault_pairs(self)
    }
}

impl crate::known::KnownFailure {
    #[doc(hidden)]
    #[inline]
    pub fn is(&self, fingerprint: &str, class: &str, scenario: &str) -> bool {
        Self::matches(self, fingerprint, class, scenario)
    }

    #[doc(hidden)]
    #[inline]
    pub fn sentence(&self) -> String {
        Self::describe(self)
    }
}

impl crate::typical_latency::TypicalLatency {
    #[doc(hidden)]
    #[inline]
    pub fn typical(&self) -> Option<[f64; 3]> {
        Self::geometric_means_ms(self)
    }
}

impl crate::correlation::CorrelationTally {
    #[doc(hidden)]
    #[inline]
    pub fn found(&self) -> Vec<crate::correlation::FailureCorrelations> {
        Self::correlations(self)
    }
}

impl crate::record::Costs {
    #[doc(hidden)]
    #[inline]
    pub fn of_an_operation(&self) -> [f64; 3] {
        Self::per_operation(self)
    }
}

impl crate::record::Deliveries {
    #[doc(hidden)]
    #[inline]
    pub fn of_initials(roles: &str) -> Self {
        Self::from_initials(roles)
    }
}

impl crate::summary::Failure {
    #[doc(hidden)]
    #[inline]
    pub fn is_among(&self, known: &[crate::known::KnownFailure], scenario: &str) -> bool {
        Self::is_known(self, known, scenario)
    }
}

impl crate::tally::Tally {
    #[doc(hidden)]
    #[inline]
    pub fn knowing(known: &[crate::known::KnownFailure]) -> Self {
        Self::with_known_failures(known)
    }

    #[doc(hidden)]
    #[inline]
    pub fn came_otherwise(&mut self, fingerprint: &str) -> Option<crate::line::ResultLine> {
        Self::record_replay_mismatch(self, fingerprint)
    }
}

impl crate::track::TrackEntry {
    #[doc(hidden)]
    #[inline]
    pub fn before<'a>(&self, lines: &'a [Self]) -> Option<&'a Self> {
        Self::baseline(self, lines)
    }
}

impl crate::latency::LatencyHistogram {
    #[doc(hidden)]
    #[inline]
    pub fn waits(&self) -> crate::latency::LatencyPercentiles {
        Self::percentiles(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn join(&mut self, other: &Self) {
        Self::merge(self, other)
    }
}
