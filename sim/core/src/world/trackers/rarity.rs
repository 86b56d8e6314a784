//! Tells which disk operations and log lines are rare within a run.

use std::collections::BTreeMap;

use synod_adapter::internal::{default_runner, template};
use synod_adapter::subdirectories::is_directory_sync;
use synod_adapter::{DiskOp, Output};

use crate::world::digest::Digest;

/// An output is rare until the run has had it this often.
const COMMON_FROM: u8 = 2;
/// The most distinct outputs that are counted. No further ones are rare.
const SIGNATURES_MAX: usize = 10_000;

#[derive(Clone, Default)]
pub(crate) struct RarityTracker {
    counts: BTreeMap<u64, u8>,
}

impl RarityTracker {
    pub fn record(&mut self, output: &Output) {
        if let Some(signature) = signature(output).filter(|_| self.counts.len() < SIGNATURES_MAX) {
            let count = self.counts.entry(signature).or_default();
            *count = count.saturating_add(1);
        }
    }

    pub fn is_rare(&self, output: &Output) -> bool {
        self.counts.len() < SIGNATURES_MAX
            && signature(output)
                .is_some_and(|signature| self.counts.get(&signature) < Some(&COMMON_FROM))
    }
}

/// Returns a hash that similar log lines, or similar changes of a disk, share.
fn signature(output: &Output) -> Option<u64> {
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
    let real = default_runner().and_then(|runner| runner.real_name(*file));
    Some(hash(&format!(
        "{kind} {}",
        real.as_deref().unwrap_or(file.as_str())
    )))
}
