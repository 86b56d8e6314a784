//! Resolves a sweep's scenario arguments, and implements [`PlanSource`] for the loaded scenarios.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_adapter::catalog::{self, default_subject};
use synod_adapter::process::Subject;
use synod_check::checkers::filter::CheckFilter;
use synod_core::known_names::names;
use synod_core::run::checks;
use synod_reports::FaultEntry;
use synod_reports::aliases::SCENARIOS;
use synod_reports::record::NO_DIGEST;
use synod_scenario::embedded;
use synod_scenario::form::Repro;
use synod_scenario::load::{Loaded, load_all};
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::{draw, entry_draws};
use synod_scenario::plan::{EffectKey, EntryDraw, Plan, reproducer};
use synod_scenario::problem::{Problem, Warning};
use synod_scenario::units::Diagnostic;

use crate::applicability::{is_built_in, why_inapplicable};
use crate::injectable_bugs::bugs;
use crate::invocation::Invocation;
use crate::settings::{CheckScope, Settings, Target};
use crate::source::{LoadedPlan, PlanSource, Purpose, ReproMetadata, Selection};

mod error;
mod on_demand;
mod selected;

pub use error::SourceError;
use on_demand::OnDemandSuite;
pub use selected::SelectedScenarios;

/// The scenarios of a sweep, each loaded once.
struct ScenarioSource {
    scenarios: SelectedScenarios,
    on_demand: Option<OnDemandSuite>,
    /// The path and content of the most recently used reproducer.
    repro: Option<(String, Scenario)>,
    /// By the scenario name of each loaded plan.
    purposes: BTreeMap<String, Purpose>,
    settings: Settings,
}

/// Opens the source of plans for `settings`. The default suite is loaded on first use.
///
/// # Errors
/// Fails if a named scenario is invalid or does not match [`Settings::hashes`], or if the system
/// under test, the bug or a check is unknown.
pub fn open(settings: &Settings) -> Result<Box<dyn PlanSource>, SourceError> {
    SelectedScenarios::named(settings)?.into_source(settings)
}

/// As [`open`], given the [`PlanSource::suite_weights`] of the coordinator.
pub(crate) fn open_with_weights(
    settings: &Settings,
    weights: &[u32],
) -> Result<Box<dyn PlanSource>, SourceError> {
    let suite = OnDemandSuite::new(settings, weights);
    SelectedScenarios::named(settings)?.into_source_with(settings, suite)
}

/// Returns the scenarios that `settings` select.
///
/// # Errors
/// Fails if a scenario is invalid, or if the system under test, the bug or a check is unknown.
pub fn select(settings: &Settings) -> Result<Selection, SourceError> {
    Ok(SelectedScenarios::load(settings)?.selection())
}

/// Returns the files of the selected scenarios, including the files that they extend. A scenario
/// that does not load is omitted: [`open`] and [`select`] report it.
pub fn input_files(settings: &Settings) -> Vec<PathBuf> {
    SelectedScenarios::valid_named(settings).input_files()
}

/// Returns the warnings of the selected scenarios, one line each, without duplicates. A scenario
/// that does not load has no warnings: [`select`] reports its errors.
pub fn warnings(settings: &Settings) -> Vec<String> {
    let mut scenarios = SelectedScenarios::valid_named(settings);
    _ = scenarios.load_suite();
    scenarios.warnings()
}

/// Returns the warnings of one scenario, including those that depend on its system under test.
pub fn warnings_of(settings: &Settings, loaded: &Loaded) -> Vec<Warning> {
    warnings_with(settings, loaded, |subject| {
        why_inapplicable(subject, None, &loaded.scenario)
    })
}

fn warnings_with(
    settings: &Settings,
    loaded: &Loaded,
    why_inapplicable: impl Fn(&dyn Subject) -> Option<String>,
) -> Vec<Warning> {
    let (scenario, mut warnings) = (&loaded.scenario, loaded.warnings.clone());
    // Such a scenario has faults for every size of cluster, and the user cannot edit it.
    if scenario.adaptive
        && is_built_in(scenario)
        && settings
            .set
            .iter()
            .any(|it| it.starts_with("cluster.replicas"))
    {
        warnings.retain(Warning::is_about_set_argument);
    }
    let Some(subject) = subject_of(settings, scenario) else {
        return warnings;
    };
    // A scenario that was written for another engine is not expected to fit.
    let author = scenario
        .subject
        .as_deref()
        .or(embedded::subject().filter(|_| is_built_in(scenario)));
    if author.is_some_and(|name| name != subject.name()) {
        return warnings;
    }
    match why_inapplicable(subject) {
        Some(reason) => warnings.push(inapplicable_warning(loaded, reason)),
        None => warnings.extend(loaded.warnings_for(subject)),
    }
    warnings
}

/// Returns the warning that a sweep refuses or skips `loaded` for `reason`.
pub fn inapplicable_warning(loaded: &Loaded, reason: String) -> Warning {
    let help = "a sweep does not run this scenario: change it, or select another engine";
    let wrong = Diagnostic::new(reason, "skipped", help);
    loaded.warning(Problem { wrong, place: None })
}

/// Returns the system under test for `scenario`, or `None` if its name is not in the catalog.
fn subject_of(settings: &Settings, scenario: &Scenario) -> Option<&'static dyn Subject> {
    let repro = scenario
        .repro
        .as_ref()
        .and_then(|repro| repro.subject.as_deref());
    catalog::find(
        settings
            .subject
            .as_deref()
            .or(repro)
            .or(scenario.subject.as_deref())
            .unwrap_or(default_subject()),
    )
}

/// Returns the system under test for `scenario`, which `settings` must name.
///
/// # Errors
/// Fails if the scenario is invalid or not named, or if its system under test is unknown.
pub fn subject_of_scenario(
    settings: &Settings,
    scenario: &str,
) -> Result<&'static dyn Subject, SourceError> {
    SelectedScenarios::named(settings)?
        .find(scenario)
        .and_then(|scenario| subject_of(settings, scenario))
        .ok_or_else(|| SourceError::NoSubject(scenario.to_owned()))
}

/// Returns the reason why `scenario` does not apply to its system under test, if there is one.
fn why_skipped(settings: &Settings, scenario: &Scenario) -> Option<String> {
    let subject = subject_of(settings, scenario)?;
    let started = default_subject();
    if let Some(runner) = Invocation::of_catalog().runner()
        && settings.subject.is_none()
        && subject.name() != started
    {
        return Some(format!(
            "{} is written for `{}`, but {} starts `{started}`: choose one with --subject",
            SCENARIOS.shown(&scenario.name),
            subject.name(),
            runner.option()
        ));
    }
    why_inapplicable(subject, settings.bug.as_ref(), scenario)
}

impl ScenarioSource {
    fn scenario_of(&mut self, target: &Target) -> Result<&Scenario, SourceError> {
        match target {
            Target::Mix(seed) => {
                let suite = self.on_demand.as_mut();
                match suite.and_then(|it| it.scenario(*seed, &self.settings)) {
                    Some(scenario) => Ok(scenario),
                    None => self.scenarios.draw(*seed, &self.settings.hashes),
                }
            }
            Target::Scenario(name, _) => self
                .scenarios
                .find(name)
                .ok_or_else(|| SourceError::NotSelected(name.clone())),
            Target::Repro(path) => self.repro(path),
        }
    }

    fn repro(&mut self, path: &str) -> Result<&Scenario, SourceError> {
        if self.repro.as_ref().is_none_or(|known| known.0 != path) {
            let mut all = load_all(Path::new(path), &self.settings.set, &names())?;
            if all.len() > 1 {
                return Err(SourceError::Matrix(path.to_owned(), all.len()));
            }
            let scenario = all.remove(0).scenario;
            if scenario.repro.is_none() {
                return Err(SourceError::NotAReproducer(path.to_owned()));
            }
            if let Some(why) = why_skipped(&self.settings, &scenario) {
                return Err(SourceError::Inapplicable(why));
            }
            self.repro = Some((path.to_owned(), scenario));
        }
        Ok(&self.repro.as_ref().expect("the file was just loaded").1)
    }
}

impl PlanSource for ScenarioSource {
    fn scenario(&mut self, target: &Target) -> Result<String, SourceError> {
        let scenario = self.scenario_of(target)?;
        match (&scenario.repro, target) {
            (Some(repro), Target::Repro(_)) if !repro.scenario.is_empty() => {
                Ok(repro.scenario.clone())
            }
            _ => Ok(scenario.name.clone()),
        }
    }

    fn load_plan(&mut self, target: &Target) -> Result<LoadedPlan, SourceError> {
        let name = self.scenario(target)?;
        let scenario = self.scenario_of(target)?;
        let seed = match (target, &scenario.repro) {
            (Target::Repro(_), Some(repro)) => repro.seed,
            (Target::Mix(seed) | Target::Scenario(_, seed), _) => *seed,
            (Target::Repro(path), None) => return Err(SourceError::NotAReproducer(path.clone())),
        };
        let (loaded, purpose) = (loaded_plan(scenario, name.clone(), seed), scenario.into());
        self.purposes.insert(name, purpose);
        loaded
    }

    fn purpose(&self, plan: &Plan) -> Option<Purpose> {
        self.purposes.get(&plan.scenario).cloned()
    }

    fn write_reproducer(&self, plan: &Plan, origin: &ReproMetadata) -> String {
        let repro = repro_section(plan, origin);
        match self.purpose(plan) {
            Some(Purpose { title, why }) => reproducer::to_toml_titled(plan, &repro, &title, &why),
            None => reproducer::to_toml(plan, &repro),
        }
    }

    fn suite_weights(&self) -> Vec<u32> {
        self.scenarios.suite_weights()
    }

    fn is_adaptive(&mut self, target: &Target) -> bool {
        self.scenario_of(target)
            .is_ok_and(|scenario| scenario.adaptive)
    }

    fn entry_draws(&mut self, target: &Target, subject: &str) -> Vec<EntryDraw> {
        let (Target::Mix(seed) | Target::Scenario(_, seed)) = target else {
            return Vec::new();
        };
        let Ok(scenario) = self.scenario_of(target) else {
            return Vec::new();
        };
        // The built-in scenarios have triggers that only the built-in engine is sure to reach.
        let is_borrowed = scenario.subject.is_none()
            && Some(subject) != embedded::subject()
            && is_built_in(scenario);
        if is_borrowed || scenario.repro.is_some() {
            return Vec::new();
        }
        let mut draws = entry_draws(scenario, *seed);
        // A suite gives each scenario too few seeds to draw all of its faults.
        draws.retain(|it| {
            it.key != EffectKey::Undrawn
                || it.entry == FaultEntry::NEMESIS
                || matches!(target, Target::Scenario(..))
        });
        draws
    }
}

/// Draws the plan of `scenario` for `seed`, and lists it under `name`.
pub(crate) fn loaded_plan(
    scenario: &Scenario,
    name: String,
    seed: u64,
) -> Result<LoadedPlan, SourceError> {
    let plan = draw(scenario, seed);
    let repro = scenario.repro.as_ref();
    let is_edited = |repro: &Repro| {
        let recorded = repro.plan.as_ref();
        recorded.is_some_and(|recorded| *recorded != reproducer::fingerprint(&plan, repro))
    };
    let edited = repro.is_some_and(is_edited);
    // In a sweep, a reproducer is listed under its own name. In a replay, it takes the name of
    // its original scenario.
    let plan = Plan {
        scenario: name,
        ..plan
    };
    let subject = repro
        .and_then(|repro| repro.subject.clone())
        .or_else(|| scenario.subject.clone());
    let scope = repro.and_then(|repro| repro.checks.as_deref());
    let checks = scope.map(CheckScope::from_name).transpose()?;
    let origin = repro.map(|repro| ReproMetadata {
        subject: subject
            .clone()
            .unwrap_or_else(|| default_subject().to_owned()),
        bug: repro.bug.clone(),
        only: check_filter(repro),
        checks: checks.unwrap_or_default(),
        check: repro.check.clone(),
        digest: repro.digest.clone().unwrap_or_else(|| NO_DIGEST.to_owned()),
        build: repro.build.clone().unwrap_or_default(),
        edited,
    });
    Ok(LoadedPlan {
        plan,
        subject,
        origin,
    })
}

/// Returns the `[repro]` section for a reproducer of `plan`.
pub(crate) fn repro_section(plan: &Plan, origin: &ReproMetadata) -> Repro {
    Repro {
        scenario: plan.scenario.clone(),
        seed: plan.seed,
        subject: Some(origin.subject.clone()),
        bug: origin.bug.clone(),
        only: (!origin.only.is_unrestricted()).then(|| origin.only.selected().to_vec()),
        checks: (origin.checks != CheckScope::default()).then(|| origin.checks.name().to_owned()),
        check: origin.check.clone(),
        digest: (!origin.digest.is_empty()).then(|| origin.digest.clone()),
        build: Some(origin.build.clone()),
        plan: None,
        branches: None,
        crash_points: None,
    }
}

/// Returns a reproducer's check filter. A name that this build does not know enables no check.
fn check_filter(repro: &Repro) -> CheckFilter {
    CheckFilter::only(repro.only.iter().flatten())
}

fn check_names(settings: &Settings) -> Result<(), SourceError> {
    validate_check_filter(settings)?;
    let subject = settings.subject.as_deref();
    if subject.is_some() {
        find_subject(subject)?;
    }
    if let Some(bug) = &settings.bug {
        let subject = subject.unwrap_or(default_subject());
        if !bugs(subject).iter().any(|card| card.name == *bug) {
            let (subject, bug) = (subject.to_owned(), bug.clone());
            return Err(SourceError::UnknownBug { subject, bug });
        }
    }
    Ok(())
}

fn validate_check_filter(settings: &Settings) -> Result<(), SourceError> {
    let scope = settings.checks.unwrap_or_default();
    let available: Vec<&str> = checks()
        .filter(|name| synod_core::run::is_check_enabled(name, scope, &CheckFilter::default()))
        .collect();
    for name in settings.only.selected() {
        if !checks().any(|check| check == name) {
            return Err(SourceError::UnknownCheck(name.clone(), available));
        }
        if !available.contains(&name.as_str()) {
            return Err(SourceError::NotBlackBox(name.clone(), available));
        }
    }
    Ok(())
}

/// Returns the system under test that is named `name`, or without a name the program's default.
///
/// # Errors
/// Fails if the program has no such engine.
pub fn find_subject(name: Option<&str>) -> Result<&'static dyn Subject, SourceError> {
    let name = name.unwrap_or(default_subject());
    let unknown =
        || SourceError::UnknownSubject(name.into(), catalog::all().map(Subject::name).collect());
    catalog::find(name).ok_or_else(unknown)
}

#[cfg(test)]
mod tests;
