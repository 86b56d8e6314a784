//! The files of the host on which the runs of a server depend.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The type of an entry of a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the names say it all")]
pub enum EntryKind {
    File,
    Directory,
    Link,
}

/// The entries of a directory, by name.
pub type Listing = BTreeMap<String, EntryKind>;

/// All that a program can learn about a path. An optional part is known once a program has asked for it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum PathState {
    /// Nothing has the path.
    Absent,
    /// The user may not look at it.
    Denied,
    /// A directory.
    Directory {
        /// Its entries.
        #[serde(skip_serializing_if = "Option::is_none")]
        entries: Option<Listing>,
    },
    /// A symbolic link.
    Link {
        /// Its text.
        target: String,
        /// For a file of the server, the hash of the file to which the link leads.
        #[serde(skip_serializing_if = "Option::is_none")]
        hash: Option<String>,
    },
    /// A regular file.
    File {
        /// Its length in bytes.
        size: u64,
        /// Whether anyone may execute it.
        executable: bool,
        /// The 128-bit XXH3 hash of its content, in hexadecimal.
        #[serde(skip_serializing_if = "Option::is_none")]
        hash: Option<String>,
    },
}

/// Returns whether both values are known, and differ.
fn conflict<T: PartialEq>(first: Option<T>, second: Option<T>) -> bool {
    first.zip(second).is_some_and(|(a, b)| a != b)
}

impl PathState {
    /// Returns the hash of the content that the path leads to, if it is known.
    pub fn hash(&self) -> Option<&str> {
        match self {
            Self::File { hash, .. } | Self::Link { hash, .. } => hash.as_deref(),
            _ => None,
        }
    }

    /// Returns the entries of a directory, if they are known.
    pub const fn entries(&self) -> Option<&Listing> {
        match self {
            Self::Directory { entries } => entries.as_ref(),
            _ => None,
        }
    }

    /// Returns the part that `lstat` and `readlink` show.
    #[must_use]
    pub fn status(&self) -> Self {
        match *self {
            Self::Directory { .. } => Self::Directory { entries: None },
            Self::Link { ref target, .. } => Self::Link {
                target: target.clone(),
                hash: None,
            },
            Self::File {
                size, executable, ..
            } => Self::File {
                size,
                executable,
                hash: None,
            },
            _ => self.clone(),
        }
    }

    fn differs_from(&self, other: &Self) -> bool {
        self.status() != other.status()
            || conflict(self.hash(), other.hash())
            || conflict(self.entries(), other.entries())
    }

    /// Returns whether reading the path gives other bytes. A file that became a link to its copy does not.
    fn has_other_content(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::File { size, .. }, Self::File { size: other, .. }) if size != other => true,
            (Self::File { .. }, Self::Absent) | (Self::Absent, Self::File { .. }) => true,
            _ => conflict(self.hash(), other.hash()),
        }
    }
}

/// One path of a [`HostManifest`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HostFile {
    /// What the runs have found there.
    #[serde(flatten)]
    pub state: PathState,
    /// Whether it is a file of the server. Otherwise it is a system file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub server: bool,
    /// Whether a bundle may hold its content.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub publishable: bool,
}

/// What some runs of a server have looked up on their host.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct HostManifest {
    /// The hash of the server file's text.
    pub server_file: String,
    /// The hash of the server's programs, and of the files that the server file names.
    pub identity: String,
    /// The CPU that programs see.
    pub cpu: String,
    /// The CPU that generated code sees after its first instructions, if a program has had such code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_of_generated_code: Option<String>,
    /// By the path at which the server sees them.
    pub files: BTreeMap<String, HostFile>,
}

/// A part of a [`HostManifest`] in which two hosts differ.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HostDifference {
    /// A path, or a phrase such as `the CPU`.
    pub name: String,
    /// Whether the content of the server differs.
    pub is_of_server: bool,
    /// Whether only the entries of a directory differ.
    pub is_listing: bool,
}

impl HostManifest {
    /// Returns whether it says nothing about any run.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.cpu_of_generated_code.is_none()
    }

    /// Adds what `newer` knows, which prevails where the two differ. Returns whether that has changed anything.
    pub fn absorb(&mut self, newer: Self) -> bool {
        if newer.is_empty() {
            return false;
        }
        let cpu = newer.cpu_of_generated_code;
        let mut has_changed = cpu.is_some() && cpu != self.cpu_of_generated_code;
        self.cpu_of_generated_code = cpu.or(self.cpu_of_generated_code.take());
        for (path, mut file) in newer.files {
            // Another process may have met the link that makes the file part of an installation.
            let same = self.files.get(&path).filter(|old| old.state == file.state);
            file.publishable |= same.is_some_and(|old| old.publishable);
            let is_detailed = file.state != file.state.status();
            let is_news =
                |old: &HostFile| *old != file && (is_detailed || old.state.status() != file.state);
            if self.files.get(&path).is_none_or(is_news) {
                self.files.insert(path, file);
                has_changed = true;
            }
        }
        (self.server_file, self.identity, self.cpu) =
            (newer.server_file, newer.identity, newer.cpu);
        has_changed
    }

    /// Compares the paths that both manifests have. Those of the server come first.
    pub fn differences(&self, other: &Self) -> Vec<HostDifference> {
        let generated = [self, other].map(|it| it.cpu_of_generated_code.as_ref());
        let whole = [
            (
                "the server file",
                true,
                self.server_file != other.server_file,
            ),
            ("the CPU", false, self.cpu != other.cpu),
            (
                "the CPU of generated code",
                false,
                conflict(generated[0], generated[1]),
            ),
        ];
        let whole = whole.into_iter().filter(|(.., differs)| *differs);
        let mut found = Vec::from_iter(whole.map(|(name, is_of_server, ..)| HostDifference {
            name: name.to_owned(),
            is_of_server,
            is_listing: false,
        }));
        for (path, own) in &self.files {
            if let Some(other) = other.files.get(path)
                && own.state.differs_from(&other.state)
            {
                found.push(HostDifference {
                    name: path.clone(),
                    is_of_server: own.server
                        && other.server
                        && own.state.has_other_content(&other.state),
                    is_listing: own.state.entries().and(other.state.entries()).is_some(),
                });
            }
        }
        found.sort_by_key(|it| (!it.is_of_server, it.is_listing));
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(size: u64, hash: Option<&str>) -> PathState {
        let hash = hash.map(str::to_owned);
        let executable = true;
        PathState::File {
            size,
            executable,
            hash,
        }
    }

    fn manifest(state: PathState, server: bool) -> HostManifest {
        let publishable = false;
        let file = HostFile {
            state,
            server,
            publishable,
        };
        HostManifest {
            files: [("/a".to_owned(), file)].into(),
            ..HostManifest::default()
        }
    }

    #[test]
    fn only_other_content_changes_the_server() {
        let link = |hash: &str| PathState::Link {
            target: "b".to_owned(),
            hash: Some(hash.to_owned()),
        };
        for (other, server, expected) in [
            (file(1, Some("x")), true, None),
            (file(1, None), true, None),
            (file(1, Some("y")), true, Some(true)),
            (file(2, None), true, Some(true)),
            (file(1, Some("y")), false, Some(false)),
            (link("x"), true, Some(false)),
            (link("y"), true, Some(true)),
            (PathState::Absent, true, Some(true)),
        ] {
            let found =
                manifest(file(1, Some("x")), server).differences(&manifest(other.clone(), server));
            assert_eq!(
                found.first().map(|it| it.is_of_server),
                expected,
                "{other:?}"
            );
        }
    }

    #[test]
    fn a_later_stat_keeps_the_hash() {
        let mut known = manifest(file(1, None), true);
        assert!(known.absorb(manifest(file(1, Some("x")), true)));
        assert!(!known.absorb(manifest(file(1, None), true)));
        assert_eq!(known.files["/a"].state.hash(), Some("x"));
    }
}
