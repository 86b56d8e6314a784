//! The scenarios that there are: a folder of TOML files, or the library that is built into the
//! binary.

use std::path::{Path, PathBuf};

use crate::embedded;
use crate::load::{Loaded, load_with_warnings, name_of, parse_with_warnings, scenarios};
use crate::matrix;
use crate::model::Scenario;
use crate::names::Names;
use crate::problem::{LoadError, Problem, Source};
use crate::value::nearest;

/// The folder that is used when it is there.
pub const FOLDER: &str = "scenarios";

/// A scenario and its file; of one that is built into the binary, the file that it was.
pub type Located = (PathBuf, Scenario);

/// Some scenarios, by name.
#[derive(Clone, Debug)]
pub struct Library {
    /// Sorted by name.
    entries: Vec<Entry>,
    /// What they may name.
    known: Names,
}

#[derive(Clone, Debug)]
struct Entry {
    name: String,
    from: From,
}

#[derive(Clone, Debug)]
enum From {
    File(PathBuf),
    Binary(&'static str),
}

impl Library {
    /// All scenario files below a folder, or those built into the binary. They may use these names.
    ///
    /// # Errors
    /// The folder cannot be read, or there is no scenario in it.
    pub fn open(folder: Option<&Path>, names: &Names) -> Result<Self, LoadError> {
        let Some(folder) = folder else {
            let entries = embedded::files().iter().map(|(name, text)| Entry {
                name: (*name).to_owned(),
                from: From::Binary(text),
            });
            return Ok(Self {
                entries: entries.collect(),
                known: names.clone(),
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
                "scenarios are files that end in .toml",
            ));
        }
        let entry = |(name, path)| Entry {
            name,
            from: From::File(path),
        };
        let entries = files.into_iter().map(entry).collect();
        Ok(Self {
            entries,
            known: names.clone(),
        })
    }

    /// The folder `scenarios` of the current directory, or the built-in library where there is
    /// none.
    ///
    /// # Errors
    /// As of [`Library::open`].
    pub fn standard(names: &Names) -> Result<Self, LoadError> {
        let folder = Path::new(FOLDER);
        Self::open(folder.is_dir().then_some(folder), names)
    }

    /// All names, sorted.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        self.entries
            .iter()
            .map(|entry| entry.name.as_str())
            .collect()
    }

    /// The files on disk; none for the built-in library.
    pub fn files(&self) -> Vec<PathBuf> {
        let file = |entry: &Entry| match &entry.from {
            From::File(path) => Some(path.clone()),
            From::Binary(_) => None,
        };
        self.entries.iter().filter_map(file).collect()
    }

    /// The scenario of this name, the first if its file has several.
    ///
    /// # Errors
    /// There is none, or it is wrong.
    pub fn get(&self, name: &str) -> Result<Scenario, LoadError> {
        self.all(name, &[]).map(|mut all| all.swap_remove(0))
    }

    /// The scenarios of the file of this name, with overrides: one, or one for each cell of its
    /// `[matrix]`. A name without its folder is enough where only one has it; with a cell's values it
    /// means that one.
    ///
    /// # Errors
    /// There is none, or it or an override is wrong.
    pub fn all(&self, name: &str, sets: &[String]) -> Result<Vec<Scenario>, LoadError> {
        self.load(name, sets).map(scenarios)
    }

    /// As [`all`](Self::all), and keeps the files and warnings.
    ///
    /// # Errors
    /// As of [`all`](Self::all).
    pub fn load(&self, name: &str, sets: &[String]) -> Result<Vec<Loaded>, LoadError> {
        let (name, cell) = cell_of(name);
        let name = name.strip_suffix(".toml").unwrap_or(name);
        let short = |entry: &&Entry| entry.name.rsplit('/').next() == Some(name);
        let mut shorts = self.entries.iter().filter(short);
        let entry = match (
            self.entries.iter().find(|entry| entry.name == name),
            shorts.next(),
            shorts.next(),
        ) {
            (Some(entry), ..) | (None, Some(entry), None) => entry,
            _ => return Err(self.unknown(name)),
        };
        let mut found = match &entry.from {
            From::File(path) => load_with_warnings(path, sets, &self.known)?,
            From::Binary(text) => parse_with_warnings(&entry.name, text, sets, &self.known)?,
        };
        for Loaded { scenario, .. } in &mut found {
            scenario.name = format!("{}{}", entry.name, cell_of(&scenario.name).1);
        }
        only(found, cell)
    }

    fn unknown(&self, name: &str) -> LoadError {
        let names = self.names();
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
        let meant = if embedded::files().iter().any(|(own, _)| *own == name) {
            format!(
                "it is one of those that are built in, which are used where there is no folder {FOLDER}/. "
            )
        } else {
            near.map_or(String::new(), |near| format!("did you mean `{near}`? "))
        };
        let help = format!("{meant}`synod scenario list` shows all {}", names.len());
        LoadError::new(
            Source::new(name, ""),
            vec![Problem::of_file(
                format!("there is no scenario `{name}`, and no such file"),
                help,
            )],
        )
    }
}

/// The scenarios that an argument of the command line means: a file, a folder, a name of the
/// library, or one of its folders.
///
/// # Errors
/// It means nothing, or something in it is wrong.
pub fn resolve(argument: &str, sets: &[String], names: &Names) -> Result<Vec<Scenario>, LoadError> {
    resolve_with_warnings(argument, sets, names).map(scenarios)
}

/// As [`resolve`], with the file of each.
///
/// # Errors
/// As of [`resolve`].
pub fn located(argument: &str, sets: &[String], names: &Names) -> Result<Vec<Located>, LoadError> {
    let found = resolve_with_warnings(argument, sets, names)?.into_iter();
    Ok(found.map(|loaded| (loaded.file, loaded.scenario)).collect())
}

/// As [`resolve`], and keeps the files and warnings.
///
/// # Errors
/// As of [`resolve`].
pub fn resolve_with_warnings(
    argument: &str,
    sets: &[String],
    names: &Names,
) -> Result<Vec<Loaded>, LoadError> {
    let path = Path::new(argument);
    if path.is_dir() {
        let library = Library::open(Some(path), names)?;
        let inner = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned())
            .filter(|name| name != FOLDER);
        let mut found = all(&library, &library.names(), sets)?;
        for Loaded { scenario, .. } in &mut found {
            if let Some(inner) = inner.as_ref().filter(|_| !scenario.name.contains('/')) {
                scenario.name = format!("{inner}/{}", scenario.name);
            }
        }
        return Ok(found);
    }
    let (file, cell) = cell_of(argument);
    for (file, cell) in [(argument, ""), (file, cell)] {
        let file = Path::new(file);
        if file.exists() {
            return only(load_with_warnings(file, sets, names)?, cell);
        }
    }
    let library = Library::standard(names)?;
    let name = argument.strip_prefix("scenarios/").unwrap_or(argument);
    let folder = format!("{}/", name.trim_end_matches('/'));
    let inside: Vec<&str> = library
        .names()
        .into_iter()
        .filter(|name| name.starts_with(&folder))
        .collect();
    if inside.is_empty() {
        return library.load(name, sets);
    }
    all(&library, &inside, sets)
}

/// The scenarios of all these files.
fn all(library: &Library, names: &[&str], sets: &[String]) -> Result<Vec<Loaded>, LoadError> {
    let found = names.iter().map(|name| library.load(name, sets));
    let found: Result<Vec<_>, _> = found.collect();
    Ok(found?.into_iter().flatten().collect())
}

/// The name of a scenario's file, and behind it the cell of its matrix, if it is one.
#[must_use]
pub fn cell_of(name: &str) -> (&str, &str) {
    let file = name.rfind('/').map_or(0, |slash| slash + 1);
    let at = name[file..].rfind(matrix::AT).map(|at| file + at);
    // Without a value it is a part of the file's name.
    let at = at.filter(|at| name[*at..].contains('='));
    name.split_at(at.unwrap_or(name.len()))
}

/// The scenario of this cell, or all where none is named.
fn only(mut found: Vec<Loaded>, cell: &str) -> Result<Vec<Loaded>, LoadError> {
    if cell.is_empty() {
        return Ok(found);
    }
    let known: Vec<String> = found.iter().map(|it| it.scenario.name.clone()).collect();
    found.retain(|it| cell_of(&it.scenario.name).1 == cell);
    if found.is_empty() {
        let title = format!("there is no `{cell}` in its matrix");
        let help = format!("there are: {}", known.join(", "));
        return Err(LoadError::new(
            Source::new(cell_of(&known[0]).0, ""),
            vec![Problem::of_file(title, help)],
        ));
    }
    Ok(found)
}

fn joined(path: &Path) -> String {
    path.components()
        .map(|part| part.as_os_str().to_string_lossy().into_owned())
        .collect::<Vec<_>>()
        .join("/")
}

/// The deepest folders that are looked into, so that a circle of links ends.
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
            .map_or_else(|| name_of(path), |rest| joined(&rest.with_extension("")))
    };
    let mut named: Vec<_> = paths.into_iter().map(|path| (name(&path), path)).collect();
    named.sort_by(|one, two| one.0.cmp(&two.0));
    Ok(named)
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
    fn a_name_is_found_without_its_folder_and_a_wrong_one_is_guessed() {
        let library = Library::open(None, &names()).unwrap();
        assert_eq!(library.get("weather-3").unwrap().name, "safety/weather-3");
        let error = library.get("weathr-3").unwrap_err().to_string();
        assert!(
            error.contains("did you mean `safety/weather-3`?"),
            "{error}"
        );
        assert!(Library::open(Some(Path::new("/no/such/folder")), &names()).is_err());
    }

    #[test]
    fn a_cell_of_a_matrix_goes_by_its_values() {
        let at = tempfile::tempdir().unwrap();
        let text = "format = 1\ntitle = \"t\"\nwhy = \"w\"\n[workload]\n[matrix]\ncluster.replicas = [3, 5]\n";
        std::fs::create_dir(at.path().join("a@b")).unwrap();
        let path = at.path().join("a@b/one@two.toml");
        std::fs::write(&path, text).unwrap();
        let found = |argument: &str| {
            let found = resolve(argument, &[], &names())?;
            Ok::<_, LoadError>(found.into_iter().map(|one| one.name).collect::<Vec<_>>())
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
        let wrong = found(&format!("{file}@cluster.replicas=7")).unwrap_err();
        assert!(wrong.to_string().contains(both[1]), "{wrong}");
        let library = Library::open(Some(at.path()), &names()).unwrap();
        let mix = super::super::mix::Mix::of(&library, &[]).unwrap();
        assert_eq!(mix.scenarios().len(), 2);
    }

    #[test]
    fn arguments_are_files_folders_or_names() {
        let file = folder().join("safety/weather-3.toml");
        assert_eq!(
            resolve(&file.display().to_string(), &[], &names()).unwrap()[0].name,
            "safety/weather-3"
        );
        let inside: Vec<String> = resolve(
            &folder().join("safety").display().to_string(),
            &[],
            &names(),
        )
        .unwrap()
        .into_iter()
        .map(|scenario| scenario.name)
        .collect();
        assert!(
            inside.contains(&"safety/weather-3".to_owned()),
            "{inside:?}"
        );
        assert!(resolve("no-such-thing", &[], &names()).is_err());
        assert!(resolve("no/such/file.toml", &[], &names()).is_err());
    }
}
