//! The choice of a node's log, which is made when its data directory is formatted.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_engine::log::{LogMedium, RingSize};
use synod_mapping::{MapError, Mapping, Persistence};

use crate::error::HostError;

/// Where a node keeps its log and its promise. Snapshots are always in files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum LogStorage {
    /// Segment files that are made durable with fsync.
    #[default]
    Files,
    /// A [ring](synod_engine::log::ring) in a mapped file.
    Ring(RingSize, Flush),
}

/// The way in which the stores to a ring become durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Flush {
    /// Cache-line flushes and store fences. The data directory must be on a DAX file system, and the
    /// machine must run Linux on x86-64. This has not been run on real persistent memory.
    #[default]
    CacheLines,
    /// `msync`, on any file system. A commit takes two, so this is slower than a log in files.
    Msync,
}

impl LogStorage {
    pub(crate) const fn medium(self) -> LogMedium {
        match self {
            Self::Files => LogMedium::Files,
            Self::Ring(size, _) => LogMedium::PersistentMemory(size),
        }
    }

    pub(crate) const fn flush(self) -> Option<Flush> {
        match self {
            Self::Files => None,
            Self::Ring(_, flush) => Some(flush),
        }
    }
}

impl Flush {
    /// Maps `file`, whose path or directory is `path`.
    pub(crate) fn map(self, file: &std::fs::File, path: &Path) -> Result<Mapping, HostError> {
        let persistence = match self {
            Self::CacheLines => Persistence::CacheLines,
            Self::Msync => Persistence::Msync,
        };
        Mapping::new(file, persistence).map_err(|error| match error {
            MapError::Io(cause) => HostError::file("map", path)(cause),
            error => HostError::NoPersistentMemory {
                path: path.to_owned(),
                reason: error.to_string(),
            },
        })
    }

    /// Checks that a file in `dir` can be mapped.
    pub(crate) fn check_supported(self, dir: &Path) -> Result<(), HostError> {
        let file = tempfile::tempfile_in(dir).and_then(|file| file.set_len(4096).map(|()| file));
        self.map(&file.map_err(HostError::file("write to", dir))?, dir)
            .map(drop)
    }
}
