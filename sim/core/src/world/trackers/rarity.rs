//! Tells which disk operations and log lines are rare within a run.

use std::collections::BTreeMap;

use synod_adapter::internal::{FileNames, template};
use synod_adapter::subdirectories::is_directory_sync;
use synod_adapter::{DiskOp, Output};

use crate::world::digest::Digest;

/// An output is rare until the run has had it this often.
const COMMON_FROM: u8 = 2;
/// The most distinct outputs that are counted. No further ones are rare.
const SIGNATURES_MAX: usize = 10_000;

/// Counts similar outputs over all replicas of a run.
#[derive(Clone)]
pub(crate) struct RarityTracker {
    file_names: FileNames,
    /// The occurrences of each [`signature`]. It has at most [`SIGNATURES_MAX`] entries.
    counts: BTreeMap<u64, u8>,
}

impl RarityTracker {
    pub const fn new(file_names: FileNames) -> Self {
        Self {
            file_names,
            counts: BTreeMap::new(),
        }
    }

    pub fn record(&mut self, output: &Output) {
        if let Some(signature) =
            signature(self.file_names, output).filter(|_| self.counts.len() < SIGNATURES_MAX)
        {
            let count = self.counts.entry(signature).or_default();
            *count = count.saturating_add(1);
        }
    }

    pub fn is_rare(&self, output: &Output) -> bool {
        self.counts.len() < SIGNATURES_MAX
            && signature(self.file_names, output)
                .is_some_and(|signature| self.counts.get(&signature) < Some(&COMMON_FROM))
    }
}

/// Returns a hash that similar log lines, or similar changes of a disk, share.
fn signature(names: FileNames, output: &Output) -> Option<u64> {
    let hash = |text: &str| Digest::content(template(text).as_bytes());
    let (kind, file) = match output {
        Output::Note(line) => return Some(hash(line)),
        Output::Disk { what, .. } if !is_directory_sync(what) => match what {
            DiskOp::Create(file) => ("create", file),
            DiskOp::Write { file, .. } => ("write", file),
            DiskOp::Truncate { file, .. } => ("truncate", file),
            DiskOp::Sync(file) => ("sync", file),
            DiskOp::Rename { to, .. } => ("rename", to),
            DiskOp::Remove(file) => ("remove", file),
            DiskOp::List | DiskOp::Length(_) | DiskOp::Read { .. } | DiskOp::SyncDir => {
                return None;
            }
        },
        _ => return None,
    };
    Some(hash(&format!("{kind} {}", names.shown(*file))))
}
