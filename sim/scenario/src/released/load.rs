//! The released functions and types that load scenarios.

use std::path::{Path, PathBuf};

use synod_adapter::process::Subject;

use super::model::Scenario;
use crate::internal::{View, default_suite, facade, library, load};
use crate::names::Names;
use crate::problem::{LoadError, Problem, Warning};

facade! {
    in load {
        fn load_all(path: &Path, sets: &[String], names: &Names) => Result<Vec<Scenario>, LoadError>;
        fn load_with_warnings(path: &Path, sets: &[String], names: &Names) => Result<Vec<Loaded>, LoadError>;
        fn load_file(path: &Path, sets: &[String], names: &Names) => Result<Scenario, LoadError>;
        fn parse_all(name: &str, text: &str, sets: &[String], names: &Names) => Result<Vec<Scenario>, LoadError>;
        fn parse_with_warnings(name: &str, text: &str, sets: &[String], names: &Names)
            => Result<Vec<Loaded>, LoadError>;
        fn parse(name: &str, text: &str, sets: &[String], names: &Names) => Result<Scenario, LoadError>;
    }
    in library {
        fn resolve(argument: &str, sets: &[String], names: &Names) => Result<Vec<Scenario>, LoadError>;
        fn resolve_with_warnings(argument: &str, sets: &[String], names: &Names) => Result<Vec<Loaded>, LoadError>;
    }
}

/// A scenario with its file. A built-in scenario has its path in the project.
pub type Located = (PathBuf, Scenario);

/// As [`resolve`], and keeps each scenario's file.
///
/// # Errors
/// See [`resolve`].
pub fn resolve_with_paths(
    argument: &str,
    sets: &[String],
    names: &Names,
) -> Result<Vec<Located>, LoadError> {
    let found = resolve_with_warnings(argument, sets, names)?.into_iter();
    Ok(found.map(|loaded| (loaded.file, loaded.scenario)).collect())
}

/// A scenario with its file and its warnings.
#[derive(Clone, Debug)]
pub struct Loaded {
    pub file: PathBuf,
    pub scenario: Scenario,
    pub content_hash: u64,
    pub warnings: Vec<Warning>,
    open: load::Loaded,
}

impl View for Loaded {
    type Open = load::Loaded;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            file: open.file.clone(),
            scenario: View::from_open(&open.scenario),
            content_hash: open.content_hash,
            warnings: open.warnings.clone(),
            open: open.clone(),
        }
    }

    fn to_open(&self) -> Self::Open {
        let mut open = self.open.clone();
        (open.file, open.scenario) = (self.file.clone(), self.scenario.to_open());
        (open.content_hash, open.warnings) = (self.content_hash, self.warnings.clone());
        open
    }
}

facade! {
    impl Loaded {
        fn warnings_for(&self, subject: &dyn Subject) -> Vec<Warning>;
        fn warning(&self, problem: Problem) -> Warning;
    }
}

/// A collection of scenario files, which are loaded by name on demand.
#[derive(Clone, Debug)]
pub struct Library(library::Library);

impl View for Library {
    type Open = library::Library;

    fn from_open(open: &Self::Open) -> Self {
        Self(open.clone())
    }

    fn to_open(&self) -> Self::Open {
        self.0.clone()
    }
}

impl Library {
    facade! {
        in library::Library {
            fn open(folder: Option<&Path>, names: &Names) => Result<Self, LoadError>;
            fn standard(names: &Names) => Result<Self, LoadError>;
        }
    }

    pub fn names(&self) -> Vec<&str> {
        self.0.names()
    }
}

facade! {
    impl Library {
        fn files(&self) -> Vec<PathBuf>;
        fn get(&self, name: &str) => Result<Scenario, LoadError>;
        fn all(&self, name: &str, sets: &[String]) => Result<Vec<Scenario>, LoadError>;
        fn load(&self, name: &str, sets: &[String]) => Result<Vec<Loaded>, LoadError>;
    }
}

/// The scenarios of the default suite.
#[derive(Clone, Debug)]
pub struct DefaultSuite {
    open: default_suite::DefaultSuite,
    /// The views that the methods lend, in the order of `open`.
    scenarios: Vec<Scenario>,
    loaded: Vec<Loaded>,
}

impl View for DefaultSuite {
    type Open = default_suite::DefaultSuite;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            open: open.clone(),
            scenarios: open.scenarios().iter().map(View::from_open).collect(),
            loaded: open.loaded().map(View::from_open).collect(),
        }
    }

    fn to_open(&self) -> Self::Open {
        self.open.clone()
    }
}

impl DefaultSuite {
    facade! {
        in default_suite::DefaultSuite {
            fn of(library => &Library, sets: &[String]) => Result<Self, LoadError>;
            fn short(library => &Library, sets: &[String]) => Result<Self, LoadError>;
            fn for_servers(library => &Library, sets: &[String]) => Result<Self, LoadError>;
        }
    }

    pub fn with_hashes(&self) -> impl Iterator<Item = (&Scenario, u64)> {
        let hashes = self.loaded().map(|loaded| loaded.content_hash);
        self.scenarios.iter().zip(hashes)
    }

    pub fn loaded(&self) -> impl Iterator<Item = &Loaded> {
        self.loaded.iter()
    }

    pub fn retain(&mut self, mut wanted: impl FnMut(&Scenario) -> bool) {
        self.edit_open(|suite| suite.retain(|open| wanted(&View::from_open(open))));
    }

    pub fn edit(&mut self, mut change: impl FnMut(&mut Scenario)) {
        let change = |open: &mut _| {
            let mut scenario = Scenario::from_open(open);
            change(&mut scenario);
            *open = scenario.to_open();
        };
        self.edit_open(|suite| suite.edit(change));
    }

    pub fn scenarios(&self) -> &[Scenario] {
        &self.scenarios
    }

    pub fn draw_scenario(&self, seed: u64) -> Option<usize> {
        self.open.draw_scenario(seed)
    }

    pub fn scenario(&self, seed: u64) -> Option<&Scenario> {
        self.scenarios.get(self.draw_scenario(seed)?)
    }
}
