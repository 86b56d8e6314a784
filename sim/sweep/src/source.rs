//! The [`PlanSource`] trait, which supplies and runs a sweep's plans.

use crate::scenario_source::SourceError;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_check::checkers::filter::CheckFilter;
use synod_core::run::{CheckScope, RunOutcome, RunSpec, run};
use synod_reports::summary::ScenarioRequirements;
use synod_scenario::model::Scenario;
use synod_scenario::plan::{EntryDraw, Plan};

use crate::settings::Target;

/// Builds and runs the plans of a sweep. Errors are messages for the user.
pub trait PlanSource {
    /// Returns the scenario name under which results list `target`.
    ///
    /// # Errors
    /// Fails if the scenario does not exist or cannot be loaded.
    fn scenario(&mut self, target: &Target) -> Result<String, SourceError>;

    /// Returns the plan of `target`.
    ///
    /// # Errors
    /// Fails as [`Self::scenario`] does, or if no plan can be generated.
    fn load_plan(&mut self, target: &Target) -> Result<LoadedPlan, SourceError>;

    /// Serializes a plan as a reproducer file.
    fn write_reproducer(&self, plan: &Plan, origin: &ReproMetadata) -> String;

    /// Runs a plan and returns the raw verdict.
    fn run_plan(&mut self, spec: &RunSpec) -> RunOutcome {
        run(spec)
    }

    /// Returns the steps and nemesis faults whose effects are counted separately when `subject` runs
    /// `target`. By default effects are counted per kind of fault only.
    fn entry_draws(&mut self, _target: &Target, _subject: &str) -> Vec<EntryDraw> {
        Vec::new()
    }

    /// Returns the weights of the default suite by scenario name, if the source has loaded it.
    fn suite_weights(&self) -> Vec<u32> {
        Vec::new()
    }

    /// Returns whether `target` draws its settings, which then count towards the sweep's coverage.
    fn is_adaptive(&mut self, _target: &Target) -> bool {
        false
    }

    /// Returns the purpose of the scenario of a `plan` that this source has loaded.
    fn purpose(&self, _plan: &Plan) -> Option<Purpose> {
        None
    }
}

/// A reproducer's metadata: how the original run was configured, and how it ended.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReproMetadata {
    /// The name of the system under test.
    pub subject: String,
    /// The injected bug.
    pub bug: Option<String>,
    /// The check filter (`--only`).
    #[serde(default, skip_serializing_if = "CheckFilter::is_unrestricted")]
    pub only: CheckFilter,
    /// The check scope (`--checks`).
    #[serde(default, rename = "judges")]
    pub checks: CheckScope,
    /// The check that failed.
    pub check: Option<String>,
    /// The digest of the original run.
    pub digest: String,
    /// The identity of the build that produced the digest.
    pub build: String,
    /// Whether the plan was edited after the digest was recorded.
    #[serde(default)]
    pub edited: bool,
}

/// The `title` and `why` of a scenario, which its reproducers keep.
#[derive(Clone, Debug)]
pub struct Purpose {
    pub(crate) title: String,
    pub(crate) why: String,
}

impl From<&Scenario> for Purpose {
    fn from(scenario: &Scenario) -> Self {
        Self {
            title: scenario.title.clone(),
            why: scenario.why.clone(),
        }
    }
}

/// A plan, with the run options from its scenario file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadedPlan {
    /// The plan.
    pub plan: Plan,
    /// The system under test that the file names, or `None` for the default.
    pub subject: Option<String>,
    /// The reproducer's metadata, or `None` if the file is an ordinary scenario.
    pub origin: Option<ReproMetadata>,
}

/// The scenarios that a sweep runs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// The names of the scenarios that run once per seed, in order. For the default suite, the
    /// scenarios that a seed can select.
    pub names: Vec<String>,
    /// The name and seed of each reproducer. A reproducer runs only once.
    pub once: Vec<(String, u64)>,
    /// The scenarios of the named folders that do not apply to the engine.
    pub inapplicable: Vec<String>,
    /// Each scenario's requirements on the aggregate of its runs.
    pub demands: BTreeMap<String, ScenarioRequirements>,
    /// Each scenario's content hash, with `--set` overrides applied.
    pub hashes: BTreeMap<String, String>,
}

impl Selection {
    /// Returns the names of the scenarios, followed by those of the reproducers.
    pub fn all(&self) -> Vec<&str> {
        let once = self.once.iter().map(|(name, _)| name);
        self.names.iter().chain(once).map(String::as_str).collect()
    }

    /// Returns the scenario names, for a command that chooses its own seeds.
    ///
    /// # Errors
    /// Fails if the selection includes a reproducer, whose seed is fixed.
    pub fn into_scenario_names(self) -> Result<Vec<String>, SourceError> {
        match self.once.first() {
            None => Ok(self.names),
            Some((name, seed)) => Err(SourceError::FixedSeed(name.clone(), *seed)),
        }
    }
}
