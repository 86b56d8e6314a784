//! Collections of scenarios: a folder of TOML files, or the library built into the program.

use std::path::{Path, PathBuf};

use synod_reports::aliases::SCENARIOS;

use crate::aliases::existing_file;
use crate::load::{Loaded, load_all, name_of, parse_all};
use crate::model::Scenario;
use crate::names::Names;
use crate::problem::LoadError;
use crate::value::{did_you_mean, nearest};
use crate::{embedded, matrix};

/// The folder in the current directory whose scenarios take precedence over the built-in ones.
pub const FOLDER: &str = "scenarios";

/// A collection of scenario files, which are loaded by name on demand.
#[derive(Clone, Debug)]
pub struct Library {
    /// Sorted by name.
    entries: Vec<Entry>,
    /// The names that the scenarios may refer to.
    known: Names,
    /// The library for the names that this one lacks.
    fallback: Option<Box<Self>>,
}

#[derive(Clone, Debug)]
struct Entry {
    name: String,
    origin: Origin,
}

#[derive(Clone, Debug)]
enum Origin {
    File(PathBuf),
    Binary(&'static str),
}

impl Library {
    /// Opens the scenario files below `folder`, or the built-in library if it is `None`.
    ///
    /// # Errors
    /// Fails if the folder cannot be read or has no scenario files.
    pub fn open(folder: Option<&Path>, names: &Names) -> Result<Self, LoadError> {
        let Some(folder) = folder else {
            let entries = embedded::files().iter().map(|(name, text)| Entry {
                name: (*name).to_owned(),
                origin: Origin::Binary(text),
            });
            return Ok(Self {
                entries: entries.collect(),
                known: names.clone(),
                fallback: None,
            });
        };
        let files = scenario_files(folder).map_err(|error| {
            LoadError::unreadable(
                folder.display().to_string(),
                format!("cannot read the folder: {error}"),
                "name a folder of scenarios",
            )
        })?;
        if files.is_empty() {
            return Err(LoadError::unreadable(
                folder.display().to_string(),
                "there is no scenario in this folder",
                "the name of a scenario file ends in .toml",
            ));
        }
        let entry = |(name, path)| Entry {
            name,
            origin: Origin::File(path),
        };
        let entries = files.into_iter().map(entry).collect();
        Ok(Self {
            entries,
            known: names.clone(),
            fallback: None,
        })
    }

    /// Opens the folder `scenarios` in the current directory, or the built-in library if that has no
    /// scenario. A built-in scenario loads by name in both cases.
    ///
    /// # Errors
    /// See [`Library::open`].
    pub fn standard(names: &Names) -> Result<Self, LoadError> {
        let folder = Path::new(FOLDER);
        let built_in = Self::open(None, names)?;
        if !folder.is_dir() || scenario_files(folder).is_ok_and(|files| files.is_empty()) {
            return Ok(built_in);
        }
        Ok(Self {
            fallback: Some(Box::new(built_in)),
            ..Self::open(Some(folder), names)?
        })
    }

    /// Returns whether this is the built-in library, or an exact copy of it.
    pub fn is_built_in(&self) -> bool {
        let files = embedded::files();
        let is_same = |entry: &Entry| match &entry.origin {
            Origin::Binary(_) => true,
            Origin::File(path) => std::fs::read_to_string(path)
                .is_ok_and(|text| files.iter().any(|it| it.0 == entry.name && it.1 == text)),
        };
        files.len() == self.entries.len() && self.entries.iter().all(is_same)
    }

    /// Returns the entry with the full `name`, or else those that have it without their folder.
    fn entries_named(&self, name: &str) -> Vec<&Entry> {
        let stored = SCENARIOS.stored(name);
        if let Some(exact) = self.entries.iter().find(|entry| entry.name == stored) {
            return vec![exact];
        }
        let is_short_for = |full: &str| full.rsplit('/').next() == Some(name);
        let is_short =
            |it: &&Entry| is_short_for(&it.name) || is_short_for(SCENARIOS.shown(&it.name));
        self.entries.iter().filter(is_short).collect()
    }

    /// Returns the names of the scenarios in `folder`.
    fn names_in(&self, folder: &str) -> Vec<&str> {
        let prefix = format!("{}/", folder.trim_end_matches('/'));
        let mut names = self.names();
        names.retain(|name| name.starts_with(&prefix));
        match &self.fallback {
            Some(fallback) if names.is_empty() && self.entries_named(folder).is_empty() => {
                fallback.names_in(folder)
            }
            _ => names,
        }
    }

    /// Returns the names of the scenario files, sorted.
    pub fn names(&self) -> Vec<&str> {
        self.entries
            .iter()
            .map(|entry| entry.name.as_str())
            .collect()
    }

    /// Returns the files on disk; empty for the built-in library.
    pub fn files(&self) -> Vec<PathBuf> {
        let file = |entry: &Entry| match &entry.origin {
            Origin::File(path) => Some(path.clone()),
            Origin::Binary(_) => None,
        };
        self.entries.iter().filter_map(file).collect()
    }

    /// Loads the named scenario, or the first cell of its `[matrix]`.
    ///
    /// # Errors
    /// Fails if the scenario does not exist or is invalid.
    pub fn get(&self, name: &str) -> Result<Scenario, LoadError> {
        Ok(self.load(name, &[])?.swap_remove(0).scenario)
    }

    /// Loads the scenarios of the named file, one per cell of its `[matrix]`, and applies the
    /// `--set` arguments in `sets`. The folder may be omitted from a unique name. A name with a
    /// cell suffix selects only that cell.
    ///
    /// # Errors
    /// Fails if the scenario does not exist, or if it or an entry of `sets` is invalid.
    pub fn load(&self, name: &str, sets: &[String]) -> Result<Vec<Loaded>, LoadError> {
        let (name, cell) = split_cell(name);
        let name = name.strip_suffix(".toml").unwrap_or(name);
        let entries = match (self.entries_named(name), &self.fallback) {
            (own, Some(fallback)) if own.is_empty() => fallback.entries_named(name),
            (own, _) => own,
        };
        let [entry] = entries[..] else {
            return Err(self.unknown(name));
        };
        let mut found = match &entry.origin {
            Origin::File(path) => load_all(path, sets, &self.known)?,
            Origin::Binary(text) => parse_all(&entry.name, text, sets, &self.known)?,
        };
        for Loaded { scenario, .. } in &mut found {
            scenario.name = format!("{}{}", entry.name, split_cell(&scenario.name).1);
        }
        select_cell(found, cell)
    }

    fn unknown(&self, name: &str) -> LoadError {
        let others = self.fallback.iter().flat_map(|it| &it.entries);
        let names = Vec::from_iter(
            self.entries
                .iter()
                .chain(others)
                .map(|it| SCENARIOS.shown(&it.name)),
        );
        let near = nearest(name, names.iter().copied()).or_else(|| {
            let shorts = names
                .iter()
                .map(|name| name.rsplit('/').next().unwrap_or(name));
            nearest(name.rsplit('/').next().unwrap_or(name), shorts).and_then(|short| {
                names
                    .iter()
                    .copied()
                    .find(|name| name.rsplit('/').next() == Some(short))
            })
        });
        let hint = did_you_mean(near);
        let help = match self.entries.len() {
            1 => format!("{hint}`synod scenario list` shows the only scenario"),
            count => format!("{hint}`synod scenario list` shows all {count} scenarios"),
        };
        let title = format!("there is no scenario or file named `{name}`");
        LoadError::unreadable(name, title, help)
    }
}

/// Loads the scenarios that a command-line argument names: a file, a folder, or a scenario or
/// folder of the standard library.
///
/// # Errors
/// Fails if the argument matches nothing or a scenario is invalid.
pub fn resolve(argument: &str, sets: &[String], names: &Names) -> Result<Vec<Loaded>, LoadError> {
    let path = Path::new(argument);
    if path.is_dir() {
        let library = Library::open(Some(path), names)?;
        let inner = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned())
            .filter(|name| name != FOLDER);
        let mut found = load_each(&library, &library.names(), sets)?;
        for Loaded { scenario, .. } in &mut found {
            if let Some(inner) = inner.as_ref().filter(|_| !scenario.name.contains('/')) {
                scenario.name = format!("{inner}/{}", scenario.name);
            }
        }
        return Ok(found);
    }
    let (file, cell) = split_cell(argument);
    for (file, cell) in [(argument, ""), (file, cell)] {
        let file = &existing_file(Path::new(file));
        if file.exists() {
            return select_cell(load_all(file, sets, names)?, cell);
        }
    }
    let library = Library::standard(names)?;
    let name = argument.strip_prefix("scenarios/").unwrap_or(argument);
    let inside = library.names_in(name);
    if inside.is_empty() {
        return library.load(name, sets);
    }
    load_each(&library, &inside, sets)
}

fn load_each(library: &Library, names: &[&str], sets: &[String]) -> Result<Vec<Loaded>, LoadError> {
    let found = names.iter().map(|name| library.load(name, sets));
    let found: Result<Vec<_>, _> = found.collect();
    Ok(found?.into_iter().flatten().collect())
}

/// Splits a scenario name into the file's name and the suffix of a matrix cell, which may be empty.
pub fn split_cell(name: &str) -> (&str, &str) {
    let file = name.rfind('/').map_or(0, |slash| slash + 1);
    let at = name[file..]
        .rfind(matrix::CELL_SEPARATOR)
        .map(|at| file + at);
    // An `@` that no `=` follows is part of the file's name.
    let at = at.filter(|at| name[*at..].contains('='));
    name.split_at(at.unwrap_or(name.len()))
}

/// Keeps only the scenario of `cell`, or all scenarios if `cell` is empty.
fn select_cell(mut found: Vec<Loaded>, cell: &str) -> Result<Vec<Loaded>, LoadError> {
    if cell.is_empty() {
        return Ok(found);
    }
    let known: Vec<String> = found.iter().map(|it| it.scenario.name.clone()).collect();
    found.retain(|it| split_cell(&it.scenario.name).1 == cell);
    if found.is_empty() {
        let title = format!("the matrix has no cell `{cell}`");
        let help = format!("available: {}", known.join(", "));
        return Err(LoadError::unreadable(split_cell(&known[0]).0, title, help));
    }
    Ok(found)
}

fn joined(path: &Path) -> String {
    path.components()
        .map(|part| part.as_os_str().to_string_lossy().into_owned())
        .collect::<Vec<_>>()
        .join("/")
}

/// The maximum depth of nested folders, which ends a cycle of symbolic links.
const DEPTH_MAX: usize = 8;

fn files(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() && depth < DEPTH_MAX {
            files(&path, depth + 1, found)?;
        } else if path
            .extension()
            .is_some_and(|extension| extension == "toml")
        {
            found.push(path);
        }
    }
    Ok(())
}

/// The name and the path of each scenario below `folder`, sorted by name.
pub(crate) fn scenario_files(folder: &Path) -> std::io::Result<Vec<(String, PathBuf)>> {
    let mut paths = Vec::new();
    files(folder, 0, &mut paths)?;
    let name = |path: &Path| {
        path.strip_prefix(folder)
            .ok()
            .filter(|rest| rest.components().count() > 1)
            .map_or_else(
                || name_of(path),
                |rest| {
                    SCENARIOS
                        .stored(&joined(&rest.with_extension("")))
                        .to_owned()
                },
            )
    };
    let mut named: Vec<_> = paths.into_iter().map(|path| (name(&path), path)).collect();
    named.sort_by(|one, two| one.0.cmp(&two.0));
    match named.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        Some([(name, one), (_, other)]) if SCENARIOS.shown(name) != name => {
            let (one, other) = (one.display(), other.display());
            let message = format!("{one} and {other} are the same scenario; remove one");
            Err(std::io::Error::other(message))
        }
        _ => Ok(named),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_names::names;

    fn folder() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
    }

    #[test]
    fn every_built_in_scenario_loads() {
        let library = Library::open(None, &names()).unwrap();
        assert!(library.names().len() >= 22);
        for name in library.names() {
            library.get(name).unwrap_or_else(|error| panic!("{error}"));
        }
    }

    #[test]
    fn short_name_resolves_and_misspelled_name_gets_a_suggestion() {
        let library = Library::open(None, &names()).unwrap();
        assert_eq!(library.get("weather-3").unwrap().name, "safety/weather-3");
        let error = library.get("mixed-falts-3").unwrap_err().to_string();
        assert!(
            error.contains("did you mean `safety/mixed-faults-3`?"),
            "{error}"
        );
        assert!(Library::open(Some(Path::new("/no/such/folder")), &names()).is_err());
    }

    #[test]
    fn matrix_cell_is_selected_by_its_name() {
        let at = tempfile::tempdir().unwrap();
        let text = "format = 1\ntitle = \"t\"\nwhy = \"w\"\n[workload]\n[matrix]\ncluster.replicas = [3, 5]\n";
        std::fs::create_dir(at.path().join("a@b")).unwrap();
        let path = at.path().join("a@b/one@two.toml");
        std::fs::write(&path, text).unwrap();
        let found = |argument: &str| {
            let found = resolve(argument, &[], &names())?;
            Ok::<_, LoadError>(
                found
                    .into_iter()
                    .map(|one| one.scenario.name)
                    .collect::<Vec<_>>(),
            )
        };
        let both = [
            "a@b/one@two@cluster.replicas=3",
            "a@b/one@two@cluster.replicas=5",
        ];
        let file = path.display().to_string();
        assert_eq!(found(&file).unwrap(), both);
        assert_eq!(
            found(&at.path().join("a@b").display().to_string()).unwrap(),
            both
        );
        assert_eq!(
            found(&format!("{file}@cluster.replicas=5")).unwrap(),
            both[1..]
        );
        let error = found(&format!("{file}@cluster.replicas=7")).unwrap_err();
        assert!(error.to_string().contains(both[1]), "{error}");
        let library = Library::open(Some(at.path()), &names()).unwrap();
        let mix = super::super::default_suite::DefaultSuite::of(&library, &[]).unwrap();
        assert_eq!(mix.scenarios().len(), 2);
    }

    #[test]
    fn arguments_are_files_folders_or_names() {
        let file = folder().join("safety/weather-3.toml");
        assert_eq!(
            resolve(&file.display().to_string(), &[], &names()).unwrap()[0]
                .scenario
                .name,
            "safety/weather-3"
        );
        let inside: Vec<String> = resolve(
            &folder().join("safety").display().to_string(),
            &[],
            &names(),
        )
        .unwrap()
        .into_iter()
        .map(|loaded| loaded.scenario.name)
        .collect();
        assert!(
            inside.contains(&"safety/weather-3".to_owned()),
            "{inside:?}"
        );
        assert!(resolve("no-such-thing", &[], &names()).is_err());
        assert!(resolve("no/such/file.toml", &[], &names()).is_err());
    }
}
