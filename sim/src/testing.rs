//! Runs scenarios from `cargo test`. Most tests use the [`test!`](crate::test) macro.

use std::ops::Range;

pub use synod_cli::testing::Tested;
#[doc(hidden)]
pub use synod_cli::testing::allow_fresh_process;
pub use synod_sweep::settings::CheckScope;

/// The options of a test's runs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings {
    /// The engine's name. If `None`, the scenario's choice or the default applies.
    pub subject: Option<String>,
    /// The bug to inject.
    pub bug: Option<String>,
    /// The overrides of scenario keys, each as `KEY=VALUE`.
    pub set: Vec<String>,
    /// The checks that run, as with `--checks`. If `None`, all of them.
    pub judges: Option<CheckScope>,
}

impl Settings {
    fn into_sweep(self) -> synod_sweep::settings::Settings {
        synod_sweep::settings::Settings {
            subject: self.subject,
            bug: self.bug,
            set: self.set,
            checks: self.judges,
            ..Default::default()
        }
    }
}

/// Asserts that `scenario` passes with each of `seeds`.
///
/// `scenario` is a name in the library, or a path that ends in `.toml` and is relative to `folder`.
///
/// # Panics
/// Panics with the failure summary of the first run that does not pass. Also panics if the scenario
/// cannot be loaded or `seeds` is empty.
#[track_caller]
pub fn passes(folder: &str, scenario: &str, seeds: Range<u64>, settings: Settings) {
    synod_cli::testing::passes(folder, scenario, seeds, settings.into_sweep());
}

/// Asserts that the default suite passes with each of `seeds`.
///
/// # Panics
/// Shrinks the first run that does not pass, writes its reproducer below `folder`, and panics with its
/// failure summary. Also panics if the suite cannot be loaded or `seeds` is empty.
#[track_caller]
pub fn suite_passes(folder: &str, seeds: Range<u64>, settings: Settings) {
    synod_cli::testing::suite_passes(folder, seeds, settings.into_sweep());
}
