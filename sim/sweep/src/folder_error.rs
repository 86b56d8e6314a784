//! The reasons why a result folder cannot be read or written. Each message starts with the file.

use std::io;
use std::path::PathBuf;

use synod_reports::summary::FORMAT;

/// The reason why a result folder cannot be read or written.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum FolderError {
    #[error("{0}: {1}; expected the result folder of a sweep")]
    NotAResultFolder(PathBuf, io::Error),
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    #[error("{0}: {1}")]
    Format(PathBuf, FormatError),
    /// Holds the number of the line, from 1.
    #[error("{0}:{1}: {2}")]
    Line(PathBuf, usize, LineError),
}

/// The reason why a JSON document is refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum FormatError {
    #[error("{0}: the file is damaged; start a new sweep")]
    Damaged(#[from] serde_json::Error),
    #[error("the file has format {0}, but this build reads format {FORMAT}; start a new sweep")]
    Version(u32),
}

/// The reason why a line of results is refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum LineError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("seed {1} of {0} is not a run of this sweep")]
    OtherSweep(String, u64),
    #[error("seed {1} of {0} is out of order")]
    OutOfOrder(String, u64),
}
