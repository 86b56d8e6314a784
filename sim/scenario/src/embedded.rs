//! The scenarios that are built into the program.
//!
//! They are collected at link time, so that editing a scenario rebuilds only the top crate.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use synod_reports::aliases::SCENARIOS;

use crate::library::scenario_files;

#[doc(hidden)]
pub use inventory::submit;

/// The name and the text of each scenario, sorted by name.
pub type Files = &'static [(&'static str, &'static str)];

/// The built-in scenarios. A program submits one value with `inventory::submit!`.
pub struct EmbeddedLibrary {
    /// The engine that the scenarios are written for. Their triggers and file names may not apply
    /// to another engine.
    pub subject: &'static str,
    /// Returns the scenarios.
    pub files: fn() -> Files,
}

inventory::collect!(EmbeddedLibrary);

fn library() -> Option<&'static EmbeddedLibrary> {
    inventory::iter::<EmbeddedLibrary>().next()
}

/// Returns the built-in scenarios, under the [stored spelling](synod_reports::aliases) of their
/// names.
pub fn files() -> Files {
    static FILES: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
        let files = library().into_iter().flat_map(|library| (library.files)());
        let mut files = Vec::from_iter(files.map(|(name, text)| (SCENARIOS.stored(name), *text)));
        files.sort_by_key(|(name, _)| *name);
        files
    });
    &FILES
}

/// Returns the name of the engine that the built-in scenarios are written for.
pub fn subject() -> Option<&'static str> {
    library().map(|library| library.subject)
}

/// Reads the scenarios below `folder` and leaks them.
#[doc(hidden)]
pub fn read_for_tests(folder: &str) -> Files {
    let files = scenario_files(Path::new(folder)).expect("the workspace has scenarios");
    let read = |(name, path): (String, _)| {
        let text = fs::read_to_string(path).expect("a scenario is readable");
        (&*name.leak(), &*text.leak())
    };
    files.into_iter().map(read).collect::<Vec<_>>().leak()
}

/// Gives the unit tests of a crate in `sim/` the workspace's scenarios as the built-in ones.
#[doc(hidden)]
#[macro_export]
macro_rules! embed_workspace_scenarios {
    () => {
        $crate::embedded::submit! {
            $crate::embedded::EmbeddedLibrary {
                subject: "synod",
                files: || {
                    static FILES: std::sync::OnceLock<$crate::embedded::Files> = std::sync::OnceLock::new();
                    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios");
                    FILES.get_or_init(|| $crate::embedded::read_for_tests(folder))
                },
            }
        }
    };
}
