//! Loads the scenarios that a command selects.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use synod_adapter::catalog::{self, default_subject};
use synod_core::known_names::names;
use synod_reports::aliases::SCENARIOS;
use synod_scenario::default_suite::{DefaultSuite, EXCLUDED_FOLDERS};
use synod_scenario::library::{Library, resolve, split_cell};
use synod_scenario::load::Loaded;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw_without_random_faults;
use synod_scenario::{conflict_warning, extends};

use super::{
    OnDemandSuite, ScenarioSource, SourceError, check_names, find_subject, subject_of, warnings_of,
    why_skipped,
};
use crate::applicability::{first_parse_error, fit, scenarios_for_other_engines};
use crate::fault_reach::sweep_requirements;
use crate::settings::Settings;
use crate::source::{PlanSource, Selection};

/// The scenarios that some [`Settings`] select, each parsed once.
#[derive(Debug)]
pub struct SelectedScenarios {
    settings: Settings,
    /// The scenarios of each argument, including those that do not apply.
    by_argument: Vec<Vec<Loaded>>,
    /// The named scenarios that apply, in argument order and without duplicates.
    named: Vec<Loaded>,
    /// The names of the other scenarios of the arguments.
    inapplicable: Vec<String>,
    /// The default suite, once it is loaded.
    suite: Option<DefaultSuite>,
}

impl SelectedScenarios {
    /// Loads the named scenarios, or the default suite if none is named.
    ///
    /// # Errors
    /// Fails if a scenario is invalid, if no scenario of an argument applies to the system under
    /// test, or if that system, the bug or a check is unknown.
    pub fn load(settings: &Settings) -> Result<Self, SourceError> {
        let mut selected = Self::named(settings)?;
        selected.load_suite()?;
        for Loaded { scenario, .. } in selected.all().filter(|_| settings.subject.is_none()) {
            let recorded = scenario.repro.as_ref().and_then(|it| it.subject.as_ref());
            if let Some(name) = scenario.subject.as_ref().or(recorded) {
                find_subject(Some(name)).map_err(|error| {
                    SourceError::InScenario(scenario.name.clone(), error.into())
                })?;
            }
        }
        Ok(selected)
    }

    /// Loads only the named scenarios.
    pub(super) fn named(settings: &Settings) -> Result<Self, SourceError> {
        check_names(settings)?;
        let mut selected = Self::empty(settings);
        for argument in &settings.scenarios {
            selected.add_argument(argument)?;
        }
        Ok(selected)
    }

    /// As [`named`](Self::named), but omits the arguments that fail.
    pub(super) fn valid_named(settings: &Settings) -> Self {
        let mut selected = Self::empty(settings);
        for argument in &settings.scenarios {
            _ = selected.add_argument(argument);
        }
        selected
    }

    fn empty(settings: &Settings) -> Self {
        Self {
            settings: settings.clone(),
            by_argument: Vec::new(),
            named: Vec::new(),
            inapplicable: Vec::new(),
            suite: None,
        }
    }

    /// Adds the scenarios of `argument` that apply. It is an error if none does.
    fn add_argument(&mut self, argument: &str) -> Result<(), SourceError> {
        let settings = &self.settings;
        let mut found = resolve(argument, &settings.set, &names())?;
        for loaded in &mut found {
            fit_to_subject(settings, &mut loaded.scenario);
        }
        self.by_argument.push(found.clone());
        // Filter only folders. Naming a file selects every cell of its matrix.
        if found.iter().any(|loaded| loaded.file != found[0].file) {
            let asked = settings.subject.as_deref();
            let scenarios = found.iter().map(|loaded| &loaded.scenario);
            let others = scenarios_for_other_engines(asked, default_subject(), scenarios);
            found.retain(|loaded| !others.contains(&loaded.scenario.name));
        }
        let (mut any_applies, mut first_reason) = (false, None);
        for loaded in found {
            // A mistyped operation must not let a sweep of its folder pass.
            let subject = subject_of(settings, &loaded.scenario);
            if let Some(error) = subject.and_then(|it| first_parse_error(it, &loaded.scenario)) {
                let name = &loaded.scenario.name;
                return Err(SourceError::Inapplicable(format!("{name}: {error}")));
            }
            match why_skipped(settings, &loaded.scenario) {
                Some(why) => {
                    first_reason.get_or_insert(why);
                    self.inapplicable.push(loaded.scenario.name);
                }
                None => {
                    any_applies = true;
                    self.named.extend(with_unique_name(&self.named, loaded));
                }
            }
        }
        match first_reason {
            Some(why) if !any_applies => Err(SourceError::Inapplicable(why)),
            _ => Ok(()),
        }
    }

    /// Loads the default suite if no scenario is named.
    pub(super) fn load_suite(&mut self) -> Result<(), SourceError> {
        if self.settings.scenarios.is_empty() {
            self.suite = Some(load_default_suite(&self.settings)?);
        }
        Ok(())
    }

    /// Returns the named scenarios that apply, and those of the default suite.
    pub fn all(&self) -> impl Iterator<Item = &Loaded> {
        let suite = self.suite.iter().flat_map(DefaultSuite::loaded);
        self.named.iter().chain(suite)
    }

    /// Returns the user's scenarios in the standard library that the default suite leaves out.
    pub fn own_files_left_out(&self) -> Vec<String> {
        let Ok(library) = Library::standard(&names()) else {
            return Vec::new();
        };
        let is_left_out = |name: &&str| {
            !EXCLUDED_FOLDERS
                .iter()
                .any(|folder| name.starts_with(folder))
                && synod_scenario::embedded::files()
                    .iter()
                    .all(|file| file.0 != *name)
                && self
                    .all()
                    .all(|loaded| split_cell(&loaded.scenario.name).0 != *name)
        };
        library
            .names()
            .into_iter()
            .filter(is_left_out)
            .map(str::to_owned)
            .collect()
    }

    pub(super) fn suite_weights(&self) -> Vec<u32> {
        let scenarios = self.suite.iter().flat_map(DefaultSuite::scenarios);
        let by_name = BTreeMap::from_iter(scenarios.map(|it| (&it.name, it.weight)));
        by_name.into_values().collect()
    }

    /// Returns the named scenario `name`.
    pub(super) fn find(&self, name: &str) -> Option<&Scenario> {
        let name = SCENARIOS.stored(name);
        let mut named = self.named.iter().map(|loaded| &loaded.scenario);
        named.find(|scenario| scenario.name == name)
    }

    /// Returns the scenario of the default suite that `seed` runs. If the suite is not loaded yet,
    /// loads it and compares it with `hashes`.
    pub(super) fn draw(
        &mut self,
        seed: u64,
        hashes: &BTreeMap<String, String>,
    ) -> Result<&Scenario, SourceError> {
        if self.suite.is_none() {
            let suite = load_default_suite(&self.settings)?;
            check_hashes(hashes, suite.loaded())?;
            self.suite = Some(suite);
        }
        let drawn = self.suite.as_ref().and_then(|suite| suite.scenario(seed));
        drawn.ok_or(SourceError::EmptySuite)
    }

    /// Returns the names, hashes and requirements of the scenarios.
    pub fn selection(&self) -> Selection {
        let settings = &self.settings;
        let mut selection = Selection {
            inapplicable: self.inapplicable.clone(),
            ..Selection::default()
        };
        for loaded in self.all() {
            let (scenario, name) = (&loaded.scenario, || loaded.scenario.name.clone());
            let requirements = sweep_requirements(
                &draw_without_random_faults(scenario, 0),
                subject_of(settings, scenario),
                &settings.only,
                settings.checks.unwrap_or_default(),
            );
            selection.demands.insert(name(), requirements);
            selection.hashes.insert(name(), hash_of(loaded));
            match &scenario.repro {
                Some(repro) => selection.once.push((name(), repro.seed)),
                None => selection.names.push(name()),
            }
        }
        selection
    }

    /// Returns the files of the scenarios, including the files that they extend.
    pub fn input_files(&self) -> Vec<PathBuf> {
        let named = self.by_argument.iter().flatten();
        let mut files: BTreeSet<_> = named.map(|loaded| loaded.file.clone()).collect();
        if self.settings.scenarios.is_empty() {
            files.extend(Library::standard(&names()).iter().flat_map(Library::files));
        }
        files.iter().flat_map(|file| extends::files(file)).collect()
    }

    /// Returns the warnings of the scenarios, one line each, without duplicates.
    pub fn warnings(&self) -> Vec<String> {
        let applies = |it: &Loaded| why_skipped(&self.settings, &it.scenario).is_none();
        // If no scenario of an argument applies, that is an error and not a warning.
        let named = self
            .by_argument
            .iter()
            .filter(|found| found.iter().any(applies));
        let named = named
            .flatten()
            .flat_map(|it| warnings_of(&self.settings, it));
        // The suite has only scenarios that apply.
        let suite = self.suite.iter().flat_map(DefaultSuite::loaded);
        let warnings =
            named.chain(suite.flat_map(|it| super::warnings_with(&self.settings, it, |_| None)));
        let mut seen = BTreeSet::new();
        let lines = warnings.map(|warning| warning.to_string());
        let lines = self.suite.iter().filter_map(conflict_warning).chain(lines);
        lines.filter(|line| seen.insert(line.clone())).collect()
    }

    /// Checks that the scenarios match `hashes`, which an earlier [`Selection`] recorded.
    ///
    /// # Errors
    /// Fails if a scenario was edited, added or removed.
    pub fn check_unchanged(&self, hashes: &BTreeMap<String, String>) -> Result<(), SourceError> {
        check_hashes(hashes, self.all())
    }

    /// Returns the source of plans for `settings`, which must select these scenarios.
    ///
    /// # Errors
    /// Fails if the scenarios do not match [`Settings::hashes`].
    pub fn into_source(self, settings: &Settings) -> Result<Box<dyn PlanSource>, SourceError> {
        self.into_source_with(settings, None)
    }

    pub(super) fn into_source_with(
        self,
        settings: &Settings,
        on_demand: Option<OnDemandSuite>,
    ) -> Result<Box<dyn PlanSource>, SourceError> {
        self.check_unchanged(&settings.hashes)?;
        Ok(Box::new(ScenarioSource {
            on_demand,
            scenarios: self,
            repro: None,
            purposes: BTreeMap::new(),
            settings: settings.clone(),
        }))
    }
}

pub(super) fn fit_to_subject(settings: &Settings, scenario: &mut Scenario) {
    if let Some(subject) = subject_of(settings, scenario) {
        fit(scenario, subject);
    }
}

/// Returns the content hash of a scenario, formatted as in `run.json`.
pub(super) fn hash_of(loaded: &Loaded) -> String {
    format!("{:016x}", loaded.content_hash)
}

fn check_hashes<'a>(
    was: &BTreeMap<String, String>,
    scenarios: impl Iterator<Item = &'a Loaded>,
) -> Result<(), SourceError> {
    let now: BTreeMap<_, _> = scenarios
        .map(|it| (it.scenario.name.clone(), hash_of(it)))
        .collect();
    if was.is_empty() || now.is_empty() {
        return Ok(());
    }
    let Some(name) = was
        .keys()
        .chain(now.keys())
        .find(|name| was.get(*name) != now.get(*name))
    else {
        return Ok(());
    };
    let change = match (was.get(name), now.get(name)) {
        (Some(_), Some(_)) => "edited",
        (Some(_), None) => "removed",
        _ => "added",
    };
    Err(SourceError::Changed(
        SCENARIOS.shown(name).to_owned(),
        change,
    ))
}

/// Loads the scenarios of the default suite that apply to the system under test.
fn load_default_suite(settings: &Settings) -> Result<DefaultSuite, SourceError> {
    let library = Library::standard(&names())?;
    let asked = settings.subject.as_deref();
    let load = match catalog::find(asked.unwrap_or(default_subject())) {
        Some(subject) if subject.declared_platform().uses_server_suite => DefaultSuite::for_servers,
        Some(subject) if subject.is_slow() => DefaultSuite::short,
        _ => DefaultSuite::of,
    };
    let mut mix = load(&library, &settings.set)?;
    mix.edit(|scenario| fit_to_subject(settings, scenario));
    let mut first_reason = None;
    let others = scenarios_for_other_engines(asked, default_subject(), mix.scenarios());
    mix.retain(|scenario| !others.contains(&scenario.name));
    // The default suite of a third-party harness spends no seeds on the built-in engines.
    let is_built_in = |name: &str| catalog::built_in().any(|subject| subject.name() == name);
    if !is_built_in(asked.unwrap_or(default_subject())) {
        mix.retain(|scenario| !scenario.subject.as_deref().is_some_and(is_built_in));
    }
    mix.retain(|scenario| {
        let why = why_skipped(settings, scenario);
        first_reason = first_reason.take().or(why.clone());
        why.is_none()
    });
    if mix.scenarios().is_empty() {
        return Err(first_reason.map_or(SourceError::EmptySuite, SourceError::Inapplicable));
    }
    Ok(mix)
}

/// Returns `new` with a canonical path, or `None` if `all` already contains it. If another file
/// uses the same scenario name, `new` is renamed to its path.
fn with_unique_name(all: &[Loaded], mut new: Loaded) -> Option<Loaded> {
    let canonical = new.file.canonicalize().unwrap_or_else(|_| new.file.clone());
    let cell = split_cell(&new.scenario.name).1;
    if all
        .iter()
        .any(|other| other.file == canonical && split_cell(&other.scenario.name).1 == cell)
    {
        return None;
    }
    let path = |file: &Path| format!("{}{cell}", file.with_extension("").display());
    let names = [new.scenario.name.clone(), path(&new.file), path(&canonical)];
    let is_free = |name: &String| all.iter().all(|other| other.scenario.name != *name);
    new.scenario.name = names.into_iter().find(is_free)?;
    new.file = canonical;
    Some(new)
}
