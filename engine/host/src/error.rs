//! The errors that keep a node from starting, or that stop it.

use std::io;
use std::path::{Path, PathBuf};

use synod_engine::io::Halt;
use synod_engine::offline::OfflineError;

use crate::names::{Address, MemberName, NodeName};

/// The reason why a node could not be formatted or started, or has stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HostError {
    /// An operation on a file failed, and not because the disk is faulty or full.
    #[error("cannot {action} {}: {cause}", path.display())]
    File {
        /// The operation, as a verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        cause: io::Error,
    },
    /// A file has invalid content, or a later format.
    #[error("{} is invalid: {reason}", path.display())]
    InvalidFile {
        /// The file.
        path: PathBuf,
        /// The problem.
        reason: String,
    },
    /// Another node or tool holds the lock of the data directory.
    #[error("{} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The directory is missing, or has no manifest.
    #[error(
        "{} is not a formatted data directory; format it first, and as a new member if it replaces a lost disk",
        .0.display()
    )]
    NotFormatted(PathBuf),
    /// Another program deleted or replaced this file while the node ran.
    #[error(
        "the node has halted: {} was deleted or replaced while the node ran; start the node again, \
         and replace it with a new member if that fails",
        .0.display()
    )]
    Deleted(PathBuf),
    /// The directory to format has files.
    #[error("{} is not empty, and formatting never overwrites data", .0.display())]
    NotEmpty(PathBuf),
    /// The log was to use cache-line flushes, which would not make it durable here.
    #[error(
        "cannot use {} as persistent memory: {reason}; choose the msync fallback, with `format --msync` \
         or with `flush = \"msync\"` in an existing host.toml",
        path.display()
    )]
    NoPersistentMemory {
        /// The data directory or the ring's file.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// The cluster has no founder of this name.
    #[error("{0} is not a founder of the cluster; format it as a new member")]
    NotAFounder(NodeName),
    /// The member of this data directory is running from another one.
    #[error(
        "{member} is already running at {address}, so this data directory is a clone; format an empty \
         directory as a new member instead, or stop that node before you move its directory"
    )]
    AlreadyRunning {
        /// The member.
        member: MemberName,
        /// The address at which it answered.
        address: Address,
    },
    /// A setting is invalid.
    #[error("invalid settings: {0}")]
    Settings(String),
    /// The node cannot listen on its address.
    #[error("cannot listen on {address}: {cause}")]
    Listen {
        /// The address.
        address: Address,
        /// The operating system's error.
        cause: io::Error,
    },
    /// The operating system refused a thread or a poller.
    #[error("cannot start a thread or an event loop: {0}")]
    Runtime(io::Error),
    /// The engine stopped itself.
    #[error("the node has halted: {detail}")]
    Halted {
        /// The kind of the halt.
        halt: Halt,
        /// The most specific description that the engine has.
        detail: String,
    },
    /// The files of a stopped node cannot be used.
    #[error(transparent)]
    Offline(#[from] OfflineError),
    /// The state machine or the engine panicked.
    #[error("the node's thread panicked")]
    Panicked,
}

impl HostError {
    /// Returns a function that wraps the error of `action` on `path`.
    pub(crate) fn file(
        action: &'static str,
        path: &Path,
    ) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |cause| Self::File {
            action,
            path,
            cause,
        }
    }

    pub(crate) fn settings(reason: impl ToString) -> Self {
        Self::Settings(reason.to_string())
    }

    pub(crate) fn invalid(path: &Path, reason: impl ToString) -> Self {
        Self::InvalidFile {
            path: path.to_owned(),
            reason: reason.to_string(),
        }
    }
}
