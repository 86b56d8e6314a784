//! Finds an installed Chromium or Chrome. This module never installs one.

use std::path::PathBuf;

/// The executable names to look for, in order of preference.
const NAMES: [&str; 4] = [
    "chromium",
    "chromium-browser",
    "google-chrome",
    "chrome-headless-shell",
];

/// Returns the browser named by `SYNOD_BROWSER`, or else the first of [`NAMES`] on `PATH`.
///
/// # Errors
/// If there is no browser. The message explains how to install one.
pub fn program() -> Result<PathBuf, String> {
    if let Some(named) = std::env::var_os("SYNOD_BROWSER") {
        return Ok(PathBuf::from(named));
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories: Vec<PathBuf> = std::env::split_paths(&path).collect();
    NAMES
        .iter()
        .flat_map(|name| directories.iter().map(move |dir| dir.join(name)))
        .find(|program| program.is_file())
        .ok_or_else(|| {
            format!(
                "the browser check needs Chromium or Chrome, but none of {} is on PATH\n\
                 Install one (on Debian: `apt-get install chromium`), or set \
                 SYNOD_BROWSER=/path/to/chromium",
                NAMES.join(", ")
            )
        })
}
