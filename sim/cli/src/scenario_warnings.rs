//! Prints the scenario warnings of a command that runs scenarios.

use synod_sweep::scenario_source;
use synod_sweep::settings::Settings;

use crate::terminal::{invocation, warn};

/// One `--set` can cause a warning in every scenario of the library.
const SHOWN_MAX: usize = 10;

/// Prints the warnings of the scenarios that `settings` select to standard error.
pub(super) fn warn_about_scenarios(settings: &Settings) {
    let warnings = scenario_source::warnings(settings);
    warnings.iter().take(SHOWN_MAX).for_each(|line| warn(line));
    if warnings.len() > SHOWN_MAX {
        warn(&format!(
            "and {} more: `{} scenario check` shows all",
            warnings.len() - SHOWN_MAX,
            invocation()
        ));
    }
}
