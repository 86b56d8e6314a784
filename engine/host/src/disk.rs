//! Performs the engine's disk operations on a real file system.

mod allocation;
mod files;
mod mapped;
mod presence;
mod threads;
mod uncached;

pub(crate) use files::{DiskResult, Files};
pub(crate) use threads::{Completion, DiskThreads, is_segment};
