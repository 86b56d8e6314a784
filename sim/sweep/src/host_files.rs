//! The manifest of the host's files that a server's runs have looked up, and the bundle of their contents.
//!
//! A result folder has the manifest of all its runs. Each failure has a copy, which a merge leaves as it is,
//! because shards may have other system files. The bundle has each content once, under its hash.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_adapter::internal::{HostDifference, HostManifest, Runner};
use synod_reports::summary::FORMAT;

use crate::folder_error::FolderError;
use crate::outputs::OutputFolder;
use crate::result_folder::parse_versioned;
use crate::{Invocation, bounded_read, build, worker_news};

/// The name of a [`StoredManifest`].
pub const MANIFEST_FILE: &str = "host-files.json";
/// The name of the folder with a bundle's contents.
pub const BUNDLE_FOLDER: &str = "bundle";
/// The most names in a message.
const NAMES_MAX: usize = 10;

/// A manifest, with the build of Synod that made the runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredManifest {
    format: u32,
    version: String,
    commit: String,
    sources: String,
    /// The [build identity](build::identity), as the reproducers have it.
    pub build: String,
    /// The files.
    #[serde(flatten)]
    pub manifest: HostManifest,
}

impl StoredManifest {
    fn of_this_build() -> Self {
        Self {
            format: FORMAT,
            version: build::VERSION.to_owned(),
            commit: build::info().commit.to_owned(),
            sources: build::info().source_hash.to_owned(),
            build: build::identity().to_owned(),
            manifest: HostManifest::default(),
        }
    }

    /// Reads the manifest in `folder`, if it has one.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid, or has another format version.
    pub fn read(folder: &Path) -> Result<Option<Self>, FolderError> {
        let file = folder.join(MANIFEST_FILE);
        match bounded_read::document(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(FolderError::Io(file, error)),
            Ok(text) => parse_versioned(&text).map_err(|error| FolderError::Format(file, error)),
        }
    }

    pub(crate) fn write(&self, folder: &OutputFolder) -> io::Result<()> {
        folder.write(MANIFEST_FILE, serde_json::to_string_pretty(self)? + "\n")
    }

    /// Names the build of Synod that made the runs, as `--version` does, unless it is this one.
    pub fn other_synod(&self) -> Option<String> {
        let Self {
            version,
            commit,
            sources,
            ..
        } = self;
        (sources != build::info().source_hash)
            .then(|| format!("synod {version} (commit {commit}, sources {sources})"))
    }

    /// Returns how the files of `runner` differ from these.
    pub fn differences(&self, runner: &dyn Runner) -> Vec<HostDifference> {
        let now = runner.probe_host_files(&self.manifest);
        now.map_or_else(Vec::new, |now| self.manifest.differences(&now))
    }
}

/// Returns whether `folder` has the manifest of runs with other files than those of this host.
pub(crate) fn is_from_other_host(folder: &Path) -> bool {
    let stored = StoredManifest::read(folder).ok().flatten();
    let pair = stored.zip(Invocation::of_catalog().runner());
    pair.is_some_and(|(stored, runner)| {
        stored.differences(&*runner).iter().any(|it| !it.is_listing)
    })
}

/// The names in which two parts of one sweep differ.
pub struct Mismatch {
    /// The server's files, which forbid joining the parts.
    pub of_server: Option<String>,
    /// The system files.
    pub of_system: Option<String>,
}

impl Mismatch {
    /// Sorts `differences`. It ignores the entries of directories, among which are a sweep's own results.
    pub fn of(differences: &[HostDifference]) -> Self {
        let list = |is_of_server| {
            let chosen = differences
                .iter()
                .filter(|it| it.is_of_server == is_of_server);
            let names = Vec::from_iter(
                chosen
                    .filter(|it| !it.is_listing)
                    .map(|it| it.name.as_str()),
            );
            let rest = match names.len().saturating_sub(NAMES_MAX) {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            (!names.is_empty()).then(|| names[..names.len().min(NAMES_MAX)].join(", ") + &rest)
        };
        Self {
            of_server: list(true),
            of_system: list(false),
        }
    }
}

/// Takes what this process and its workers have looked up since the last call.
fn take(runner: &dyn Runner) -> HostManifest {
    let mut taken = runner.take_host_files();
    taken.absorb(worker_news::take_host_files());
    taken
}

/// Where the files of some runs are recorded.
pub struct HostFileRecorder {
    /// The folder with the manifest and the bundle.
    pub folder: OutputFolder,
    /// Whether the user has asked for a bundle.
    pub has_bundle: bool,
}

impl HostFileRecorder {
    /// Adds the latest lookups to the manifest. `reproducers` lists the folders that have one. They get a copy of
    /// the manifest, and only they call for a bundle. Unless `are_new`, it is not called without news.
    ///
    /// # Errors
    /// Fails if a file cannot be written, or if one for the bundle has changed.
    pub fn record(
        &self,
        are_new: bool,
        reproducers: impl FnOnce() -> io::Result<Vec<OutputFolder>>,
    ) -> io::Result<()> {
        let runner = Invocation::of_catalog().runner();
        let Some(runner) = runner.filter(|it| it.has_host_files()) else {
            return Ok(());
        };
        let taken = take(&*runner);
        if taken.is_empty() && !are_new {
            return Ok(());
        }
        let stored = StoredManifest::read(self.folder.path()).map_err(io::Error::other)?;
        let stored = stored.filter(|it| it.build == build::identity());
        let mut stored = stored.unwrap_or_else(StoredManifest::of_this_build);
        if !stored.manifest.absorb(taken) && !are_new {
            return Ok(());
        }
        let reproducers = reproducers()?;
        if self.has_bundle && !reproducers.is_empty() {
            for (path, hash) in contents(&stored.manifest) {
                add_content(&self.folder, hash, &|| runner.open_host_file(path, hash))?;
            }
        }
        let others = reproducers
            .iter()
            .filter(|it| it.path() != self.folder.path());
        others
            .chain([&self.folder])
            .try_for_each(|it| stored.write(it))
    }
}

/// Returns the paths and the hashes of the files that a bundle holds.
fn contents(manifest: &HostManifest) -> impl Iterator<Item = (&str, &str)> {
    let files = manifest.files.iter().filter(|(_, file)| file.publishable);
    files.filter_map(|(path, file)| Some((path.as_str(), file.state.hash()?)))
}

fn add_content(
    to: &OutputFolder,
    hash: &str,
    open: &dyn Fn() -> io::Result<File>,
) -> io::Result<()> {
    let bundle = to.folder(BUNDLE_FOLDER);
    if bundle.path().join(hash).is_file() {
        return Ok(());
    }
    bundle.write_with(hash, &mut |copy| io::copy(&mut open()?, copy).map(drop))
}

/// Returns the names of the contents in the bundle of `folder`.
fn content_names(folder: &OutputFolder) -> io::Result<Vec<String>> {
    let bundle = folder.folder(BUNDLE_FOLDER);
    let mut names = bundle.names()?;
    names.retain(|name| {
        let is_file = || {
            bundle
                .path()
                .join(name)
                .symlink_metadata()
                .is_ok_and(|it| it.is_file())
        };
        name.len() == 32 && name.bytes().all(|it| it.is_ascii_hexdigit()) && is_file()
    });
    Ok(names)
}

/// Adds the bundle of the result folder `from` to that of `to`.
pub(crate) fn copy_bundle(from: &Path, to: &OutputFolder) -> io::Result<()> {
    let copy = |name: &String| {
        add_content(to, name, &|| {
            File::open(from.join(BUNDLE_FOLDER).join(name))
        })
    };
    content_names(&OutputFolder::new(from))?
        .iter()
        .try_for_each(copy)
}

/// Lists the bundle of a result folder that has lost its hidden files as Synod's.
pub(crate) fn adopt_bundle(folder: &OutputFolder) -> io::Result<()> {
    let bundle = folder.folder(BUNDLE_FOLDER);
    content_names(folder)?
        .iter()
        .try_for_each(|it| bundle.adopt(it))
}

/// Removes the manifest and the bundle of earlier runs from `folder`.
///
/// # Errors
/// Fails if a removal fails.
pub fn clear(folder: &OutputFolder) -> io::Result<()> {
    let bundle = folder.folder(BUNDLE_FOLDER);
    if bundle.has_manifest() {
        bundle.clear(content_names(folder)?.iter().map(String::as_str))?;
        bundle.remove_if_empty();
    }
    folder.remove(MANIFEST_FILE)
}

/// Returns the contents of the bundle for the manifest in `folder`, which may be that of a failure.
pub fn find_bundle(folder: &Path) -> Option<PathBuf> {
    let results = [".", "..", "../.."].map(|it| folder.join(it));
    let mut results = results
        .into_iter()
        .filter(|it| it.join(MANIFEST_FILE).is_file());
    results.find_map(|it| Some(it.join(BUNDLE_FOLDER)).filter(|it| it.is_dir()))
}
