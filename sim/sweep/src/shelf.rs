//! The one place that joins the sweep to scenarios and subjects.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use synod_adapter::catalog::{self, default_subject};
use synod_adapter::ids::FaultNumber;
use synod_adapter::process::Subject;
use synod_check::checkers::jury::Jury;
use synod_core::glossary::names;
use synod_core::run::{RunOutcome, RunSpec, checks, run_counting};
use synod_reports::record::NO_DIGEST;
use synod_scenario::embedded;
use synod_scenario::form::Repro;
use synod_scenario::layers;
use synod_scenario::library::{Library, Located, cell_of, located, resolve_with_warnings};
use synod_scenario::load::load_all;
use synod_scenario::mix::Mix;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::{draw, entry_draws};
use synod_scenario::plan::pin;
use synod_scenario::plan::{EntryDraw, Plan};
use synod_scenario::problem::LoadError;
use xxhash_rust::xxh3::xxh3_64;

use crate::applying::{lacking, of_others};
use crate::bug_card::{bugs, unknown};
use crate::settings::{Judges, Settings, Target};
use crate::source::{Origin, Planned, Selection, Source, demand};

/// The scenarios of a sweep, read once.
struct Shelf {
    /// None until it is asked for.
    mix: Option<Mix>,
    /// Those that were named, by name.
    named: BTreeMap<String, Scenario>,
    /// The reproducer that was asked for last.
    repro: Option<(String, Scenario)>,
    settings: Settings,
}

/// The source of these settings. The mix is read when it is first asked for.
///
/// # Errors
/// When a scenario that is named cannot be read, or a subject or bug is unknown.
pub fn open(settings: &Settings) -> Result<Box<dyn Source>, String> {
    check_names(settings)?;
    let named = named(settings)?;
    check_hashes(settings, &named)?;
    let named = named
        .into_iter()
        .map(|scenario| (scenario.name.clone(), scenario))
        .collect();
    Ok(Box::new(Shelf {
        mix: None,
        named,
        repro: None,
        settings: settings.clone(),
    }))
}

/// The scenarios that these settings select.
///
/// # Errors
/// When one cannot be read.
pub fn select(settings: &Settings) -> Result<Selection, String> {
    check_names(settings)?;
    let scenarios = if settings.scenarios.is_empty() {
        mix(settings)?.scenarios().to_vec()
    } else {
        named(settings)?
    };
    let mut selection = Selection::default();
    for scenario in scenarios {
        if let Some(subject) = scenario.subject.as_deref().or(scenario
            .repro
            .as_ref()
            .and_then(|repro| repro.subject.as_deref()))
            && settings.subject.is_none()
        {
            check_subject(subject).map_err(|message| format!("{}: {message}", scenario.name))?;
        }
        selection.demands.insert(
            scenario.name.clone(),
            demand(
                &draw(&scenario, 0),
                subject_of(settings, &scenario),
                &settings.only,
                settings.judges.unwrap_or_default().checks(),
            ),
        );
        selection
            .hashes
            .insert(scenario.name.clone(), hash(&scenario));
        match &scenario.repro {
            Some(repro) => selection.once.push((scenario.name.clone(), repro.seed)),
            None => selection.names.push(scenario.name.clone()),
        }
    }
    Ok(selection)
}

/// The files that the scenarios of these settings are read from, including the files that they
/// extend. A scenario that does not load is left out: [`open`] and [`select`] report it.
pub fn input_files(settings: &Settings) -> Vec<PathBuf> {
    let mut files = BTreeSet::new();
    if settings.scenarios.is_empty() {
        files.extend(Library::standard(&names()).iter().flat_map(Library::files));
    }
    for argument in &settings.scenarios {
        let found = located(argument, &settings.set, &names()).unwrap_or_default();
        files.extend(found.into_iter().map(|(file, _)| file));
    }
    files.iter().flat_map(|file| layers::files(file)).collect()
}

/// The warnings of the scenarios that `settings` select, one line each, without repeats. A scenario
/// that does not load has none: [`select`] reports its errors.
pub fn warnings(settings: &Settings) -> Vec<String> {
    let names = names();
    let mut found = Vec::new();
    for argument in &settings.scenarios {
        found.extend(resolve_with_warnings(argument, &settings.set, &names).unwrap_or_default());
    }
    if settings.scenarios.is_empty()
        && let (Ok(library), Ok(mix)) = (Library::standard(&names), mix(settings))
    {
        for scenario in mix.scenarios() {
            found.extend(
                library
                    .load(&scenario.name, &settings.set)
                    .unwrap_or_default(),
            );
        }
    }
    let mut seen = BTreeSet::new();
    let warnings = found.iter().flat_map(|loaded| &loaded.warnings);
    let lines = warnings.map(ToString::to_string);
    lines.filter(|line| seen.insert(line.clone())).collect()
}

/// Names a scenario by all that was read of it, and by the places where, because messages tell of
/// lines.
fn hash(scenario: &Scenario) -> String {
    format!("{:016x}", xxh3_64(format!("{scenario:?}").as_bytes()))
}

/// Whether these scenarios are still what they were.
///
/// # Errors
/// When one was edited, is new, or is gone.
pub fn check_unchanged(settings: &Settings) -> Result<(), String> {
    let scenarios = if settings.scenarios.is_empty() {
        mix(settings)?.scenarios().to_vec()
    } else {
        named(settings)?
    };
    check_hashes(settings, &scenarios)
}

fn check_hashes(settings: &Settings, scenarios: &[Scenario]) -> Result<(), String> {
    let was = &settings.hashes;
    if was.is_empty() || scenarios.is_empty() {
        return Ok(());
    }
    let now: BTreeMap<String, String> = scenarios
        .iter()
        .map(|scenario| (scenario.name.clone(), hash(scenario)))
        .collect();
    let Some(name) = was
        .keys()
        .chain(now.keys())
        .find(|name| was.get(*name) != now.get(*name))
    else {
        return Ok(());
    };
    let what = match (was.get(name), now.get(name)) {
        (Some(_), Some(_)) => "was edited",
        (Some(_), None) => "is gone",
        _ => "is new",
    };
    Err(format!(
        "the scenario {name} {what} since the sweep began: its runs cannot be joined with those of \
         another; sweep anew"
    ))
}

/// The scenarios of the mix that apply to the subject.
fn mix(settings: &Settings) -> Result<Mix, String> {
    let mut mix =
        Mix::of(&Library::standard(&names()).map_err(shown)?, &settings.set).map_err(shown)?;
    let mut lacks = None;
    let asked = settings.subject.as_deref();
    let others = of_others(asked, default_subject(), mix.scenarios());
    mix.retain(|scenario| !others.contains(&scenario.name));
    mix.retain(|scenario| {
        let why = unfit(settings, scenario);
        lacks = lacks.take().or(why.clone());
        why.is_none()
    });
    match lacks {
        Some(why) if mix.scenarios().is_empty() => Err(why),
        _ => Ok(mix),
    }
}

/// The scenarios that were named, in that order, each once though a file and its folder may both be
/// named. Of a folder, those that apply to the subject, of which there is one.
fn named(settings: &Settings) -> Result<Vec<Scenario>, String> {
    let mut all: Vec<Located> = Vec::new();
    for argument in &settings.scenarios {
        let mut found = located(argument, &settings.set, &names()).map_err(shown)?;
        // The cells of one file were all named.
        if found.iter().any(|(file, _)| *file != found[0].0) {
            let asked = settings.subject.as_deref();
            let all = found.iter().map(|(_, scenario)| scenario);
            let others = of_others(asked, default_subject(), all);
            found.retain(|(_, scenario)| !others.contains(&scenario.name));
        }
        let (mut applies, mut lacks) = (false, None);
        for (file, scenario) in found {
            match unfit(settings, &scenario) {
                Some(why) => _ = lacks.get_or_insert(why),
                None => {
                    applies = true;
                    all.extend(told_apart(&all, &file, scenario));
                }
            }
        }
        if let (false, Some(why)) = (applies, lacks) {
            return Err(why);
        }
    }
    Ok(all.into_iter().map(|(_, scenario)| scenario).collect())
}

/// A scenario with its file, unless it is one of these: where another one has its name, it goes by the
/// whole path.
fn told_apart(all: &[Located], file: &Path, scenario: Scenario) -> Option<Located> {
    let own = file.canonicalize().unwrap_or_else(|_| file.to_owned());
    let cell = cell_of(&scenario.name).1;
    if all
        .iter()
        .any(|(known, other)| *known == own && cell_of(&other.name).1 == cell)
    {
        return None;
    }
    let path = |file: &Path| format!("{}{cell}", file.with_extension("").display());
    let names = [scenario.name.clone(), path(file), path(&own)];
    let is_free = |name: &String| all.iter().all(|(_, other)| other.name != *name);
    let name = names.into_iter().find(is_free)?;
    Some((own, Scenario { name, ..scenario }))
}

/// The subject that runs this scenario, if there is one of its name.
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

/// The name of the subject that runs this scenario, which was named.
///
/// # Errors
/// When it cannot be read, or there is none of its name.
pub fn subject_name(settings: &Settings, scenario: &str) -> Result<&'static str, String> {
    let named = named(settings)?;
    let scenario = named.iter().find(|known| known.name == scenario);
    scenario
        .and_then(|scenario| subject_of(settings, scenario))
        .map(Subject::name)
        .ok_or_else(|| "this scenario has no subject".to_owned())
}

/// Why this scenario does not apply to the subject that would run it.
fn unfit(settings: &Settings, scenario: &Scenario) -> Option<String> {
    lacking(
        subject_of(settings, scenario)?,
        settings.bug.as_ref(),
        scenario,
    )
}

impl Shelf {
    fn scenario_of(&mut self, target: &Target) -> Result<&Scenario, String> {
        match target {
            Target::Mix(seed) => {
                if self.mix.is_none() {
                    let mix = mix(&self.settings)?;
                    check_hashes(&self.settings, mix.scenarios())?;
                    self.mix = Some(mix);
                }
                let mix = self.mix.as_ref().expect("just read");
                mix.scenario(*seed).ok_or_else(|| {
                    "the mix is empty: no scenario outside negative/ and regressions/ has a weight"
                        .to_owned()
                })
            }
            Target::Scenario(name, _) => self
                .named
                .get(name)
                .ok_or_else(|| format!("`{name}` is none of the scenarios that were named")),
            Target::Repro(path) => self.repro(path),
        }
    }

    fn repro(&mut self, path: &str) -> Result<&Scenario, String> {
        if self.repro.as_ref().is_none_or(|known| known.0 != path) {
            let mut all = load_all(Path::new(path), &self.settings.set, &names()).map_err(shown)?;
            if all.len() > 1 {
                return Err(format!(
                    "{path} holds {} runs, one for each combination of its matrix: \
                     `synod sweep {path}` makes them all",
                    all.len()
                ));
            }
            let scenario = all.remove(0);
            if scenario.repro.is_none() {
                return Err(format!(
                    "{path} is a scenario, not a reproducer: say which seed to run, like --seed 0"
                ));
            }
            if let Some(lacks) = unfit(&self.settings, &scenario) {
                return Err(lacks);
            }
            self.repro = Some((path.to_owned(), scenario));
        }
        Ok(&self.repro.as_ref().expect("just read").1)
    }
}

impl Source for Shelf {
    fn scenario(&mut self, target: &Target) -> Result<String, String> {
        let scenario = self.scenario_of(target)?;
        match (&scenario.repro, target) {
            (Some(repro), Target::Repro(_)) if !repro.scenario.is_empty() => {
                Ok(repro.scenario.clone())
            }
            _ => Ok(scenario.name.clone()),
        }
    }

    fn plan(&mut self, target: &Target) -> Result<Planned, String> {
        let name = self.scenario(target)?;
        let scenario = self.scenario_of(target)?;
        let seed = match (target, &scenario.repro) {
            (Target::Repro(_), Some(repro)) => repro.seed,
            (Target::Mix(seed) | Target::Scenario(_, seed), _) => *seed,
            (Target::Repro(path), None) => return Err(format!("{path} is no reproducer")),
        };
        // Among others, a reproducer goes by its own name, and not by that of the scenario that it
        // came from.
        let plan = draw(scenario, seed);
        let repro = scenario.repro.as_ref();
        let is_edited = |repro: &Repro| {
            let had = repro.plan.as_ref();
            had.is_some_and(|had| *had != pin::fingerprint(&plan, repro))
        };
        let edited = repro.is_some_and(is_edited);
        let plan = Plan {
            scenario: name,
            ..plan
        };
        let subject = repro
            .and_then(|repro| repro.subject.clone())
            .or_else(|| scenario.subject.clone());
        let judges = repro.map(judges).transpose()?.flatten();
        let origin = repro.map(|repro| Origin {
            subject: subject
                .clone()
                .unwrap_or_else(|| default_subject().to_owned()),
            bug: repro.bug.clone(),
            only: jury(repro),
            judges: judges.unwrap_or_default(),
            check: repro.check.clone(),
            digest: repro.digest.clone().unwrap_or_else(|| NO_DIGEST.to_owned()),
            build: repro.build.clone().unwrap_or_default(),
            edited,
        });
        let (bug, only) = (
            repro.and_then(|repro| repro.bug.clone()),
            repro.map(jury).unwrap_or_default(),
        );
        Ok(Planned {
            plan,
            bug,
            only,
            judges,
            subject,
            origin,
        })
    }

    fn pin(&self, plan: &Plan, origin: &Origin) -> String {
        pin::to_toml(plan, &repro_of(plan, origin))
    }

    fn run_counting(
        &mut self,
        spec: &RunSpec,
        effects: &mut BTreeMap<FaultNumber, u64>,
    ) -> RunOutcome {
        run_counting(spec, effects)
    }

    fn entry_draws(&mut self, target: &Target, subject: &str) -> Vec<EntryDraw> {
        let (Target::Mix(seed) | Target::Scenario(_, seed)) = target else {
            return Vec::new();
        };
        let Ok(scenario) = self.scenario_of(target) else {
            return Vec::new();
        };
        // The built-in scenarios have triggers that only the built-in engine is sure to reach.
        let file = cell_of(&scenario.name).0;
        let is_borrowed = scenario.subject.is_none()
            && Some(subject) != embedded::subject()
            && embedded::files().iter().any(|(name, _)| *name == file);
        if is_borrowed || scenario.repro.is_some() {
            return Vec::new();
        }
        entry_draws(scenario, *seed)
    }
}

/// What a reproducer of this plan says about itself.
#[must_use]
pub fn repro_of(plan: &Plan, origin: &Origin) -> Repro {
    Repro {
        scenario: plan.scenario.clone(),
        seed: plan.seed,
        subject: Some(origin.subject.clone()),
        bug: origin.bug.clone(),
        only: (!origin.only.is_everybody()).then(|| origin.only.named().to_vec()),
        checks: (origin.judges != Judges::default()).then(|| origin.judges.name().to_owned()),
        check: origin.check.clone(),
        digest: (!origin.digest.is_empty()).then(|| origin.digest.clone()),
        build: Some(origin.build.clone()),
        plan: None,
        branches: None,
        strikes: None,
    }
}

/// Checks that every scenario of the library loads without a warning.
///
/// # Errors
/// The errors and warnings.
pub fn check_library() -> Result<(), String> {
    let library = Library::standard(&names()).map_err(shown)?;
    let wrong: Vec<String> = library
        .names()
        .into_iter()
        .flat_map(|name| match library.load(name, &[]) {
            Ok(found) => {
                let warnings = found.iter().flat_map(|loaded| &loaded.warnings);
                warnings.map(|warning| warning.render(false)).collect()
            }
            Err(error) => vec![shown(error)],
        })
        .collect();
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(wrong.join("\n"))
    }
}

/// Who judged when the reproducer was found. A name that this build does not know judges nothing.
fn jury(repro: &Repro) -> Jury {
    Jury::only(repro.only.iter().flatten())
}

/// What `--checks` said when the reproducer was found.
fn judges(repro: &Repro) -> Result<Option<Judges>, String> {
    let named = repro.checks.as_deref().map(Judges::named);
    named.transpose()
}

fn check_names(settings: &Settings) -> Result<(), String> {
    check_jury(settings)?;
    let subject = settings.subject.as_deref();
    subject.map_or(Ok(()), check_subject)?;
    if let Some(bug) = &settings.bug {
        let subject = subject.unwrap_or(default_subject());
        if !bugs(subject).iter().any(|card| card.name == *bug) {
            return Err(unknown(subject, bug));
        }
    }
    Ok(())
}

fn check_jury(settings: &Settings) -> Result<(), String> {
    let asked = settings.judges.unwrap_or_default().checks();
    let judging: Vec<&str> = checks()
        .filter(|name| synod_core::run::judges(name, asked, &Jury::default()))
        .collect();
    for name in settings.only.named() {
        if !checks().any(|check| check == name) {
            return Err(format!(
                "no check is called `{name}`; there is {}",
                judging.join(", ")
            ));
        }
        if !judging.contains(&name.as_str()) {
            return Err(format!(
                "`{name}` judges what no client sees; with --checks client there is {}",
                judging.join(", ")
            ));
        }
    }
    Ok(())
}

/// Whether there is a subject of this name.
///
/// # Errors
/// When there is none, with those that there are.
pub fn check_subject(name: &str) -> Result<(), String> {
    let names: Vec<&str> = catalog::all().map(|subject| subject.name()).collect();
    if catalog::find(name).is_some() {
        Ok(())
    } else {
        Err(format!(
            "there is no subject `{name}`; there is {}",
            names.join(", ")
        ))
    }
}

fn shown(error: LoadError) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests;
