//! Compares this host with the one on which a server's reproducer was recorded.

use std::path::{Path, PathBuf};

use synod_adapter::internal::HostDifference;
use synod_sweep::Invocation;
use synod_sweep::host_files::{self, MANIFEST_FILE, StoredManifest};
use synod_sweep::result_folder::REPRO_FILE;
use synod_sweep::source::ReproMetadata;

use crate::terminal::{CommandError, warn};

/// The most files that are listed without `-v`.
const SHOWN_MAX: usize = 20;

/// Returns the folder of the file `reproducer`, which has its manifest.
pub(crate) fn folder_of(reproducer: &str) -> PathBuf {
    let folder = Path::new(reproducer)
        .parent()
        .filter(|it| *it != Path::new(""));
    folder.unwrap_or(".".as_ref()).to_owned()
}

/// Fails if `--bundle` was given for an engine that has no files to bundle.
pub(crate) fn check_bundle_option(
    invocation: &Invocation,
    is_given: bool,
) -> Result<(), CommandError> {
    if is_given && !invocation.runner().is_some_and(|it| it.is_server()) {
        return Err(CommandError::usage("--bundle needs --server"));
    }
    Ok(())
}

/// What the manifest beside a reproducer says about this host.
pub(crate) struct HostComparison {
    /// `None` if there is no such manifest.
    pub differences: Option<Vec<HostDifference>>,
    /// The build of Synod that made the reproducer, unless it is this one.
    other_synod: Option<String>,
    has_unused_bundle: bool,
    /// Whether the manifest was written with the reproducer. A shrunk one may be from another host.
    is_own: bool,
}

impl HostComparison {
    /// Returns `None` unless the engine is a server.
    pub fn new(invocation: &Invocation, reproducer: &str, origin: &ReproMetadata) -> Option<Self> {
        let runner = invocation.runner().filter(|it| it.is_server())?;
        let folder = runner
            .bundle()
            .map_or_else(|| folder_of(reproducer), Path::to_owned);
        let stored = StoredManifest::read(&folder).inspect_err(|it| warn(&it.to_string()));
        let stored = stored.ok().flatten().filter(|it| it.build == origin.build);
        Some(Self {
            is_own: Path::new(reproducer).ends_with(REPRO_FILE),
            differences: stored.as_ref().map(|it| it.differences(&*runner)),
            other_synod: stored.as_ref().and_then(StoredManifest::other_synod),
            has_unused_bundle: stored.is_some()
                && runner.bundle().is_none()
                && host_files::find_bundle(&folder).is_some(),
        })
    }

    /// Returns whether the manifest shows that this host has the reproducer's files.
    pub fn is_equal(&self) -> bool {
        self.is_own && self.differences.as_ref().is_some_and(Vec::is_empty)
    }

    /// Returns whether a failure can have gone without a change to the server. `is_same_build` says that
    /// Synod and the server's programs are the reproducer's.
    pub fn may_hide_failure(&self, is_same_build: bool) -> bool {
        let differences = self.differences.as_deref().unwrap_or_default();
        !differences.iter().any(|it| it.is_of_server) && (is_same_build || self.has_other_system())
    }

    /// Returns whether a system file differs.
    pub fn has_other_system(&self) -> bool {
        let mut differences = self.differences.iter().flatten();
        differences.any(|it| !it.is_of_server && !it.is_listing)
    }

    /// Explains why a replay may differ from the reproducer's run. `again` is the command of the replay.
    pub fn describe(&self, again: &str, is_verbose: bool) -> String {
        let Some(differences) = &self.differences else {
            return format!(
                "The reproducer has no valid {MANIFEST_FILE} of its run beside it, so the files that differ are unknown.\n"
            );
        };
        let mut text = String::new();
        if let Some(synod) = &self.other_synod {
            text += &format!("The reproducer's digest needs {synod}.\n");
        }
        if !differences.is_empty() {
            text += "These differ from the reproducer's run:\n";
        }
        let shown = if is_verbose { usize::MAX } else { SHOWN_MAX };
        for difference in differences.iter().take(shown) {
            let owner = if difference.is_of_server {
                "server"
            } else {
                "system"
            };
            let part = if difference.is_listing {
                " (its entries)"
            } else {
                ""
            };
            text += &format!("  {owner}  {}{part}\n", difference.name);
        }
        if differences.len() > shown {
            text += &format!("  and {} more, which -v lists\n", differences.len() - shown);
        }
        if self.has_unused_bundle && !differences.is_empty() {
            text += &format!(
                "If you trust its bundle, run those programs with: {again} --from-bundle\n"
            );
        }
        text
    }
}
