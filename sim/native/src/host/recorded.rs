//! The host as a server sees it: a function of the paths in its manifest.
//!
//! The first answer about a path stands for all later runs of the process. It has no time, no owner, and of the mode
//! only the right to execute.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_adapter::internal::{HostFile, Listing, PathState};
use xxhash_rust::xxh3::Xxh3;

use super::bundle::Bundle;
use super::installations::{Installations, is_path_list};
use super::mounts::{self, Mounts};
use super::{python_cache, real};
use crate::kernel::fs::host::{Host, HostStatus, resolve};
use crate::kernel::text::to_host;
use crate::server_file::absolute_paths_in;

/// The time of every file: the start of 2020.
const FILE_TIME: i64 = 1_577_836_800;

/// A file whose content is not the one that the manifest has.
#[derive(Debug, thiserror::Error)]
enum ContentError {
    #[error("{0} has changed while Synod was running; start the command again")]
    Changed(PathBuf),
    #[error(
        "the bundle's copy of {0} is missing or damaged: {1}; download the result folder again"
    )]
    Damaged(String, PathBuf),
}

/// Passes the content of `file` to `hasher`.
pub(crate) fn feed(hasher: &mut Xxh3, file: &File) -> io::Result<()> {
    let (mut buffer, mut offset) = (vec![0; 1 << 16], 0);
    while let count @ 1.. = file.read_at(&mut buffer, offset)? {
        hasher.update(&buffer[..count]);
        offset += count as u64;
    }
    Ok(())
}

/// Returns the hash of the content of `file`, as a manifest has it.
fn hash_of(file: &File) -> io::Result<String> {
    let mut hasher = Xxh3::new();
    feed(&mut hasher, file).map(|()| format!("{:032x}", hasher.digest128()))
}

/// The files of this host, or of a bundle where that has them.
struct FileSource {
    mounts: Mounts,
    installations: Installations,
    bundle: Option<Bundle>,
    /// The paths that were asked for, and exist, but were hidden.
    hidden: BTreeSet<PathBuf>,
    /// The files of the bundle's manifest that neither the bundle nor this host has.
    omitted: BTreeSet<String>,
}

impl FileSource {
    fn hides(&mut self, path: &str) -> bool {
        let real = PathBuf::from(to_host(path));
        if self.bundled(path).is_some() || !self.installations.hides(&real) {
            return false;
        }
        if real.exists() && self.hidden.insert(real.clone()) {
            self.installations.show_copies_in(&real);
        }
        self.installations.hides(&real)
    }

    fn status(&mut self, path: &str) -> PathState {
        let bundled = self.bundle.as_ref().and_then(|it| it.status(path));
        bundled.unwrap_or_else(|| {
            let state = self.mounts.status(path);
            if state == PathState::Absent && self.bundled(path).is_some() {
                self.omitted.insert(path.to_owned());
            }
            state
        })
    }

    fn bundled(&self, path: &str) -> Option<&HostFile> {
        self.bundle.as_ref()?.manifest.files.get(path)
    }

    fn list(&mut self, directory: &str) -> io::Result<Listing> {
        let bundled = self.bundled(directory).and_then(|it| it.state.entries());
        bundled
            .cloned()
            .map_or_else(|| self.mounts.list(directory), Ok)
    }

    /// Returns the place of the content of `path`, and its hash if that is a bundle's copy.
    fn content(&mut self, path: &str) -> (PathBuf, Option<String>) {
        match self.bundle.as_ref().and_then(|it| it.content(path)) {
            Some((copy, hash)) => (copy, Some(hash.to_owned())),
            None => (self.mounts.real_path(path).unwrap_or_default(), None),
        }
    }

    fn hash(&mut self, path: &str) -> Option<String> {
        let (real, bundled) = self.content(path);
        bundled.or_else(|| hash_of(&python_cache::open(&real, FILE_TIME).ok()?).ok())
    }

    /// Adds to the `state` of `path` whose file it is.
    fn describe(&mut self, path: &str, mut state: PathState) -> HostFile {
        if let Some(bundled) = self
            .bundled(path)
            .filter(|it| it.state.status() == state.status())
            && (bundled.publishable || !matches!(state, PathState::File { .. }))
        {
            return bundled.clone();
        }
        let real = self.mounts.real_path(path).unwrap_or_default();
        let is_beside = Path::new(path).starts_with(mounts::FOLDER);
        // Elsewhere, a missing file may only be in another place on this host.
        let is_comparable = match state {
            PathState::File { .. } | PathState::Link { .. } => true,
            PathState::Absent => is_beside,
            _ => false,
        };
        let server = is_comparable && self.installations.is_of_server(&real, is_beside);
        let is_read = matches!(state, PathState::File { hash: Some(_), .. });
        if let (PathState::Link { hash, .. }, true) = (&mut state, server && real.is_file()) {
            *hash = File::open(&real).and_then(|it| hash_of(&it)).ok();
        }
        HostFile {
            state,
            server,
            publishable: is_read && self.installations.is_publishable(&real),
        }
    }
}

struct Record {
    source: FileSource,
    answers: BTreeMap<String, PathState>,
    /// The paths whose answers have grown since they were last taken.
    untaken: BTreeSet<String>,
    /// The inode, the length and the time with which each file was hashed.
    versions: BTreeMap<String, [u64; 4]>,
    programs: BTreeMap<String, Option<String>>,
}

impl Record {
    fn answer(&mut self, path: &str) -> Option<&mut PathState> {
        if !self.answers.contains_key(path) {
            if self.source.hides(path) {
                return None;
            }
            let source = &mut self.source;
            let state = source.status(path);
            if let (PathState::Link { .. }, Some(real)) = (&state, source.mounts.real_path(path)) {
                source.installations.add_link(&real);
            }
            self.answers.insert(path.to_owned(), state);
            self.untaken.insert(path.to_owned());
        }
        self.answers.get_mut(path)
    }
}

pub(crate) struct RecordedHost {
    folder: String,
    record: Mutex<Record>,
}

impl RecordedHost {
    /// Returns the host of the server file in `folder` that has this `text`.
    pub fn new(folder: &Path, text: &str, bundle: Option<Bundle>) -> Self {
        let source = FileSource {
            mounts: Mounts::new(folder, text),
            installations: Installations::new(folder),
            bundle,
            hidden: BTreeSet::new(),
            omitted: BTreeSet::new(),
        };
        Self {
            folder: source.mounts.folder(),
            record: Mutex::new(Record {
                source,
                answers: BTreeMap::new(),
                untaken: BTreeSet::new(),
                versions: BTreeMap::new(),
                programs: BTreeMap::new(),
            }),
        }
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the programs in `command` for the server's own.
    pub fn add_server_command(&self, command: &str) {
        self.record()
            .source
            .installations
            .add_server_command(command);
    }

    /// Returns the answers that are new or have grown since the last call.
    pub fn take_files(&self) -> BTreeMap<String, HostFile> {
        let record = &mut *self.record();
        let describe = |path: String| {
            let file = record.source.describe(&path, record.answers[&path].clone());
            (path, file)
        };
        std::mem::take(&mut record.untaken)
            .into_iter()
            .map(describe)
            .collect()
    }

    /// Returns what a run would find at `path`, with the parts that `earlier` has. It records nothing.
    pub fn probe(&self, path: &str, earlier: &PathState) -> HostFile {
        let source = &mut self.record().source;
        let mut state = if source.hides(path) {
            PathState::Absent
        } else {
            source.status(path)
        };
        match &mut state {
            PathState::File { hash, .. } if earlier.hash().is_some() => *hash = source.hash(path),
            PathState::Directory { entries } if earlier.entries().is_some() => {
                *entries = source.list(path).ok();
            }
            _ => {}
        }
        source.describe(path, state)
    }

    /// Opens the file at `path`, which must have this `hash`. It records nothing.
    pub fn open_unchanged(&self, path: &str, hash: &str) -> io::Result<File> {
        let (real, _) = self.record().source.content(path);
        let mut file = python_cache::open(&real, FILE_TIME)?;
        if hash_of(&file)? != hash {
            return Err(io::Error::other(ContentError::Changed(real)));
        }
        io::Seek::rewind(&mut file).map(|()| file)
    }

    /// Returns lines for an error message that name the files which programs have missed because of Synod.
    pub fn notes(&self) -> String {
        let source = &self.record().source;
        let hidden = source
            .hidden
            .iter()
            .filter(|it| source.installations.hides(it));
        let hidden = Vec::from_iter(hidden.map(|it| it.display().to_string())).join(", ");
        let omitted = Vec::from_iter(source.omitted.iter().map(String::as_str)).join(", ");
        let mut notes = String::new();
        if !hidden.is_empty() {
            notes += &format!(
                "\n  note: the server cannot see the host's {hidden:.300}; name such a path in the server file, as in `env`"
            );
        }
        if !omitted.is_empty() {
            notes += &format!(
                "\n  note: the bundle omits files that may be secrets, and this machine lacks {omitted:.300}"
            );
        }
        notes
    }
}

impl Host for RecordedHost {
    fn folder(&self) -> &str {
        &self.folder
    }

    fn find_program(&self, word: &str) -> Option<String> {
        let path = {
            let record = &mut *self.record();
            if let Some(known) = record.programs.get(word) {
                return known.clone();
            }
            let source = &mut record.source;
            if let Some(real) = real::find_program(word, &source.mounts.real_folder) {
                source.installations.add_program(&real);
            }
            source.mounts.program(word)
        };
        let (_, state) = resolve(&path, &|path| self.status(path).state);
        let found = matches!(
            state,
            PathState::File {
                executable: true,
                ..
            }
        )
        .then_some(path);
        self.record()
            .programs
            .insert(word.to_owned(), found.clone());
        found
    }

    fn show_paths_in(&self, text: &str) {
        let installations = &mut self.record().source.installations;
        absolute_paths_in(text).for_each(|path| installations.add_named(path));
    }

    fn status(&self, path: &str) -> HostStatus {
        let state = self
            .record()
            .answer(path)
            .map_or(PathState::Absent, |it| it.status());
        let permissions = match state {
            PathState::File {
                executable: false, ..
            } => 0o644,
            PathState::Link { .. } => 0o777,
            _ => 0o755,
        };
        HostStatus {
            state,
            permissions,
            modified: FILE_TIME,
        }
    }

    fn list(&self, directory: &str) -> io::Result<Listing> {
        let record = &mut *self.record();
        if let Some(entries) = record.answer(directory).and_then(|it| it.entries()) {
            return Ok(entries.clone());
        }
        let mut entries = record.source.list(directory)?;
        if record
            .source
            .bundled(directory)
            .is_none_or(|it| it.state.entries().is_none())
        {
            let installations = &record.source.installations;
            entries.retain(|name, _| {
                !installations.hides(to_host(&format!("{directory}/{name}")).as_ref())
            });
        }
        let listed = Some(entries.clone());
        let state = PathState::Directory { entries: listed };
        record.answers.insert(directory.to_owned(), state);
        record.untaken.insert(directory.to_owned());
        Ok(entries)
    }

    fn open(&self, path: &str) -> io::Result<File> {
        let record = &mut *self.record();
        let (real, bundled) = record.source.content(path);
        let wrong = || {
            io::Error::other(match bundled {
                Some(_) => ContentError::Damaged(path.to_owned(), real.clone()),
                None => ContentError::Changed(real.clone()),
            })
        };
        let file = python_cache::open(&real, FILE_TIME).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => wrong(),
            _ => io::Error::other(format!("cannot read {}: {error}", real.display())),
        })?;
        let it = file.metadata()?;
        let version = [
            it.ino(),
            it.len(),
            it.mtime() as u64,
            it.mtime_nsec() as u64,
        ];
        if record.versions.get(path) == Some(&version) {
            return Ok(file);
        }
        let found = hash_of(&file)?;
        let is_bundled = bundled.as_ref().is_none_or(|it| *it == found);
        match record.answer(path) {
            Some(PathState::File { size, hash, .. }) if *size == it.len() && is_bundled => {
                match hash.replace(found.clone()) {
                    None => _ = record.untaken.insert(path.to_owned()),
                    Some(old) if old == found => {}
                    old => {
                        *hash = old;
                        return Err(wrong());
                    }
                }
            }
            _ => return Err(wrong()),
        }
        record.versions.insert(path.to_owned(), version);
        if it.mode() & 0o111 != 0 {
            record.source.installations.add_executable(&real);
        }
        if path.rsplit('/').next().is_some_and(is_path_list) {
            let text = std::fs::read_to_string(&real).unwrap_or_default();
            absolute_paths_in(&text).for_each(|it| record.source.installations.add_named(it));
        }
        Ok(file)
    }

    fn real_path(&self, path: &str) -> PathBuf {
        self.record().source.content(path).0
    }
}
