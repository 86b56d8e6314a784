//! The [`PlanSource`] trait, whose released methods have the released plan in their signatures.
//!
//! A sweep calls only their three open counterparts. A program's source gets those as defaults, and our own
//! sources get the released methods from `released_methods!`.

use std::collections::BTreeMap;

use synod_adapter::ids::FaultNumber;
use synod_check::checkers::filter::CheckFilter;
use synod_core::run::{RunDetails, RunOutcome, RunSpec};
use synod_scenario::internal::{View, frozen};
use synod_scenario::plan::{EntryDraw, Plan};

use crate::settings::{CheckScope, Target};
use crate::source::ReproMetadata;

mod open {
    pub use crate::internal::source::{LoadedPlan, Purpose};
    pub use synod_core::internal::run::RunSpec;
    pub use synod_scenario::internal::plan::Plan;
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug)]]
    struct LoadedPlan {
        plan => Plan, subject: Option<String>, bug: Option<String>, only: CheckFilter,
        judges: Option<CheckScope>, origin: Option<ReproMetadata>,
    }
}

/// Builds and runs the plans of a sweep. Errors are messages for the user.
pub trait PlanSource {
    /// Returns the scenario name under which results list `target`.
    ///
    /// # Errors
    /// Fails if the scenario does not exist or cannot be loaded.
    fn scenario(&mut self, target: &Target) -> Result<String, String>;

    /// Returns the plan of `target`.
    ///
    /// # Errors
    /// Fails as [`Self::scenario`] does, or if no plan can be generated.
    fn plan(&mut self, target: &Target) -> Result<LoadedPlan, String>;

    /// Serializes a plan as a reproducer file.
    fn pin(&self, plan: &Plan, origin: &ReproMetadata) -> String;

    /// Runs a plan and returns its raw verdict.
    fn run(&mut self, spec: &RunSpec) -> RunOutcome {
        synod_core::run::run(spec)
    }

    /// As [`run`](Self::run), and stores in `effects` how often each fault of the plan took effect.
    /// A source that has [`entry_draws`](Self::entry_draws) must override this.
    fn run_counting(
        &mut self,
        spec: &RunSpec,
        _effects: &mut BTreeMap<FaultNumber, u64>,
    ) -> RunOutcome {
        self.run(spec)
    }

    /// As [`run_counting`](Self::run_counting), with all [`RunDetails`] that the source can supply.
    fn run_in_detail(&mut self, spec: &RunSpec, details: &mut RunDetails) -> RunOutcome {
        self.run_counting(spec, &mut details.effects)
    }

    /// The steps and nemesis faults whose effects are counted separately when `subject` runs
    /// `target`. By default effects are counted per kind of fault only.
    fn entry_draws(&mut self, _target: &Target, _subject: &str) -> Vec<EntryDraw> {
        Vec::new()
    }

    /// Returns the weights of the default suite by scenario name, if the source has loaded it.
    #[doc(hidden)]
    fn suite_weights(&self) -> Vec<u32> {
        Vec::new()
    }

    /// Returns whether `target` draws its settings, which then count towards the sweep's coverage.
    fn is_adaptive(&mut self, _target: &Target) -> bool {
        false
    }

    /// Returns the purpose of the scenario of a `plan` that this source has loaded.
    #[doc(hidden)]
    fn purpose(&self, _plan: &open::Plan) -> Option<open::Purpose> {
        None
    }

    /// The open counterpart of [`plan`](Self::plan).
    #[doc(hidden)]
    fn load_plan(&mut self, target: &Target) -> Result<open::LoadedPlan, String> {
        self.plan(target).to_open()
    }

    /// The open counterpart of [`pin`](Self::pin).
    #[doc(hidden)]
    fn write_reproducer(&self, plan: &open::Plan, origin: &ReproMetadata) -> String {
        self.pin(&View::from_open(plan), origin)
    }

    /// The open counterpart of [`run_in_detail`](Self::run_in_detail).
    #[doc(hidden)]
    fn run_plan(&mut self, spec: &open::RunSpec, details: &mut RunDetails) -> RunOutcome {
        self.run_in_detail(&View::from_open(spec), details)
    }
}

/// Defines the released methods of a [`PlanSource`] that defines all three open ones.
#[doc(hidden)]
#[macro_export]
macro_rules! __internal_released_methods {
    () => {
        fn plan(&mut self, target: &Target) -> Result<$crate::source::LoadedPlan, String> {
            synod_scenario::internal::View::from_open(&self.load_plan(target))
        }

        fn pin(&self, plan: &synod_scenario::plan::Plan, origin: &ReproMetadata) -> String {
            self.write_reproducer(&synod_scenario::internal::View::to_open(plan), origin)
        }

        fn run(&mut self, spec: &synod_core::run::RunSpec) -> RunOutcome {
            self.run_in_detail(spec, &mut RunDetails::default())
        }

        fn run_counting(
            &mut self,
            spec: &synod_core::run::RunSpec,
            effects: &mut std::collections::BTreeMap<synod_adapter::ids::FaultNumber, u64>,
        ) -> RunOutcome {
            let mut details = RunDetails::default();
            let outcome = self.run_in_detail(spec, &mut details);
            *effects = details.effects;
            outcome
        }

        fn run_in_detail(
            &mut self,
            spec: &synod_core::run::RunSpec,
            details: &mut RunDetails,
        ) -> RunOutcome {
            self.run_plan(&synod_scenario::internal::View::to_open(spec), details)
        }
    };
}
