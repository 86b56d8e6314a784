//! The requests of one boot that Linux would have served, and the emulated kernel has not.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use nix::errno::Errno;

use super::tasks::ProcessId;
use crate::status;

/// Further gaps are not recorded.
const GAPS_MAX: usize = 1000;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Gap {
    /// The request has failed with this error number.
    Refused(String, i32),
    /// This path in `/proc`, `/sys` or `/dev` does not exist.
    Missing(String),
    /// The setting was accepted, and has no effect.
    Ignored(String),
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Refused(request, error) => {
                format!("refused {request} ({:?})", Errno::from_raw(*error))
            }
            Self::Missing(path) => format!("has no {path}"),
            Self::Ignored(setting) => format!("ignored {setting}"),
        };
        // A path comes from the program, and can have terminal escapes.
        write!(
            f,
            "the emulated kernel {:.300}",
            text.replace(char::is_control, "?")
        )
    }
}

/// The monotonic time at which each started program, or one of its descendants, first met each gap.
#[derive(Clone, Default)]
pub(crate) struct Gaps(BTreeMap<(ProcessId, Gap), u64>);

impl Gaps {
    pub fn record(&mut self, origin: ProcessId, gap: Gap, now: u64) {
        if self.0.len() < GAPS_MAX
            && let Entry::Vacant(entry) = self.0.entry((origin, gap))
        {
            // Most programs look for many files that they do not need.
            if let (_, refused @ Gap::Refused(..)) = entry.key() {
                status::on_gap(refused);
            }
            entry.insert(now);
        }
    }

    /// Returns the gaps of `origin` with their times, oldest first.
    pub fn of(&self, origin: ProcessId) -> Vec<(u64, &Gap)> {
        let own = self.0.iter().filter(|((process, _), _)| *process == origin);
        let mut gaps = Vec::from_iter(own.map(|((_, gap), time)| (*time, gap)));
        gaps.sort();
        gaps
    }
}
