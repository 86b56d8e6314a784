//! A node's data directory: its lock, its manifest and its formatting.

use std::fs::{self, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::ops::Deref;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};
use synod_engine::config::Config;
use synod_engine::membership::ClusterVersion;
use synod_port::files::FileName;

use crate::cluster::{Cluster, parse_toml, to_toml};
use crate::directory::Directory;
use crate::error::HostError;
use crate::log_storage::Flush;
use crate::names::{Address, ClusterName, NodeName};

pub(crate) const MANIFEST: &str = "host.toml";

/// The content of `host.toml`, which identifies the node that a data directory belongs to.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Manifest {
    /// The node.
    pub node: NodeName,
    /// The address at which peers and clients reach the node.
    pub address: Address,
    /// The version to which this node raises the cluster by itself, if it leads. A founder has the
    /// latest version of the build that formatted it. A later member has version 2, which its
    /// addition needs anyway, so that it does not end a rolling upgrade.
    pub version: u16,
    /// How the stores to a ring become durable. `None` if the log is in files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flush: Option<Flush>,
    /// The node's cluster.
    pub cluster: Cluster,
}

impl Manifest {
    pub(crate) fn new(
        cluster: &Cluster,
        node: NodeName,
        address: Address,
    ) -> Result<Self, HostError> {
        cluster
            .validate()
            .and(address.check_reachable())
            .map_err(HostError::settings)?;
        Ok(Self {
            node,
            address,
            version: ClusterVersion::SECOND.0,
            flush: None,
            cluster: cluster.clone(),
        })
    }

    pub(crate) fn of_founder(cluster: &Cluster, node: NodeName) -> Result<Self, HostError> {
        let address = cluster.founders.get(usize::from(node.0.0));
        let address = address.ok_or(HostError::NotAFounder(node))?.clone();
        Ok(Self {
            version: ClusterVersion::LATEST.0,
            ..Self::new(cluster, node, address)?
        })
    }

    /// Reads the manifest of the data directory `dir`. The node may be running.
    ///
    /// # Errors
    /// If the directory is not formatted, or its manifest is unreadable or invalid.
    pub fn load(dir: &Path) -> Result<Self, HostError> {
        Self::read(&open(dir)?)
    }

    pub(crate) fn read(dir: &Directory) -> Result<Self, HostError> {
        let path = dir.path().join(MANIFEST);
        let text = dir
            .open_file(MANIFEST, OFlags::RDONLY)
            .and_then(io::read_to_string);
        let text = text.map_err(|cause| {
            let mut names = dir.names().into_iter().flatten();
            if cause.kind() != ErrorKind::NotFound {
                HostError::file("read", &path)(cause)
            } else if names.any(|name| name.as_encoded_bytes().starts_with(b"log-")) {
                let reason = "it is missing; copy that of another node, and correct its `node` and `address`";
                HostError::invalid(&path, reason)
            } else {
                HostError::NotFormatted(dir.path().to_owned())
            }
        })?;
        let manifest: Self = parse_toml(&path, &text)?;
        manifest
            .cluster
            .validate()
            .map_err(|reason| HostError::invalid(&path, reason))?;
        Ok(manifest)
    }

    /// Checks that the manifest describes the files whose settings are `stored`.
    ///
    /// # Errors
    /// If the node, the cluster, the number of founders or the session limit differs.
    pub fn check_matches(&self, stored: &Config) -> Result<(), HostError> {
        let describe = |it: &Config| {
            format!(
                "{} of cluster {}, with {} founders and {} sessions",
                it.node,
                ClusterName(it.cluster),
                it.nodes,
                it.sessions
            )
        };
        match (describe(&self.config()), describe(stored)) {
            (own, stored) if own == stored => Ok(()),
            (own, stored) => Err(HostError::Settings(format!(
                "the files belong to {stored}, but {MANIFEST} says {own}"
            ))),
        }
    }

    /// Returns the engine's defaults, with the settings that its files record.
    pub(crate) fn config(&self) -> Config {
        let founders = u8::try_from(self.cluster.founders.len()).unwrap_or(u8::MAX);
        Config {
            sessions: self.cluster.sessions,
            ..Config::new(self.cluster.id.0, self.node.0, founders)
        }
    }
}

/// A directory that this value has locked. The kernel releases the lock if the process dies.
#[derive(Debug)]
pub(crate) struct DataDir(Directory);

impl Deref for DataDir {
    type Target = Directory;

    fn deref(&self) -> &Directory {
        &self.0
    }
}

impl Drop for DataDir {
    fn drop(&mut self) {
        // A child that another thread is starting has a copy of the descriptor, which keeps the lock.
        let _ = self.handle().unlock();
    }
}

impl DataDir {
    pub(crate) fn lock(path: &Path) -> Result<Self, HostError> {
        let dir = open(path)?;
        match dir.handle().try_lock() {
            Ok(()) => Ok(Self(dir)),
            Err(TryLockError::WouldBlock) => Err(HostError::Locked(path.to_owned())),
            Err(TryLockError::Error(cause)) => Err(HostError::file("lock", path)(cause)),
        }
    }

    /// Locks an empty directory. Creates it and its parents durably, if they are missing.
    pub(crate) fn create(path: &Path) -> Result<Self, HostError> {
        let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
        let missing: Vec<_> = path.ancestors().take_while(is_missing).collect();
        let mut builder = fs::DirBuilder::new();
        builder
            .recursive(true)
            .mode(0o700)
            .create(path)
            .map_err(HostError::file("create", path))?;
        for dir in missing.into_iter().skip(1).chain([path]) {
            let parent = dir.parent().unwrap_or(dir);
            Directory::open(parent)
                .map_err(HostError::file("sync", parent))?
                .sync()?;
        }
        let dir = Self::lock(path)?;
        let names = dir.names().map_err(HostError::file("list", path))?;
        // The root of a new ext4 file system has this folder.
        if names.iter().any(|name| name != "lost+found") {
            return Err(HostError::NotEmpty(path.to_owned()));
        }
        Ok(dir)
    }

    /// Writes the engine's initial files, and then the manifest.
    pub(crate) fn format(
        &self,
        manifest: &Manifest,
        files: Vec<(FileName, Vec<u8>)>,
    ) -> Result<(), HostError> {
        if let Some(flush) = manifest.flush {
            flush.check_supported(self.path())?;
        }
        for (name, bytes) in files {
            self.write(name.as_str(), &bytes)?;
        }
        self.write_manifest(manifest)
    }

    /// Completes the directory. Without a manifest, no node starts on it.
    pub(crate) fn write_manifest(&self, manifest: &Manifest) -> Result<(), HostError> {
        self.write(
            MANIFEST,
            to_toml(&self.path().join(MANIFEST), manifest)?.as_bytes(),
        )
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), HostError> {
        let failed = HostError::file("write", &self.path().join(name));
        self.write_new(name, |file| file.write_all(bytes).map_err(failed))
    }
}

fn open(path: &Path) -> Result<Directory, HostError> {
    Directory::open(path).map_err(|cause| match cause.kind() {
        ErrorKind::NotFound => HostError::NotFormatted(path.to_owned()),
        _ => HostError::file("open", path)(cause),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str =
        "id = '00000000000000ab'\nsecret = '0123456789abcdef'\nsessions = 9\nfounders = ['a:1']\n";

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::lock(root.path()).unwrap();
        let _in_a_child = dir.handle().try_clone().unwrap();
        drop(dir);
        DataDir::lock(root.path()).unwrap();
    }

    #[test]
    fn files_of_format_1_open_and_errors_never_show_the_secret() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(MANIFEST);
        let manifest =
            format!("format = 1\nnode = 'r2'\naddress = 'b:2'\nversion = 2\n[cluster]\n{CLUSTER}");
        fs::write(&path, &manifest).unwrap();
        let config = Manifest::load(dir.path()).unwrap().config();
        assert_eq!(
            (
                config.cluster.0,
                config.node.0,
                config.nodes,
                config.sessions
            ),
            (0xab, 1, 1, 9)
        );
        for (from, to, reason) in [
            ("format = 1", "format = 2", "has format 2"),
            ("cdef'", "cdef", "line 7"),
            ("sessions", "session", "unknown field"),
            ("['a:1']", "[]", "1 to 63 founders"),
        ] {
            fs::write(&path, manifest.replace(from, to)).unwrap();
            let error = Manifest::load(dir.path()).unwrap_err().to_string();
            assert!(
                error.contains(reason) && !error.contains("6789a"),
                "{error}"
            );
        }
        fs::write(
            &path,
            format!("\u{feff}format = 1\n{CLUSTER}").replace('\n', "\r\n"),
        )
        .unwrap();
        assert_eq!(Cluster::load(&path).unwrap().sessions, 9);
    }
}
