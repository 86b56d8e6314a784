//! Limits on the work and memory of a check. Both are counted rather than measured, so a verdict is
//! the same on every machine.

use std::fmt;

/// The limits beyond which a check gives up and reports an unknown verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The maximum number of steps. A step is one application of the specification, or 16
    /// comparisons between operations. Short trial searches of several keys may add an eighth.
    pub steps: u64,
    /// The maximum memory of the searches in bytes, including spare capacity but not the history.
    /// The two searches share this limit; if only one is running, it may use all of it.
    pub bytes: usize,
}

impl Budget {
    /// Returns this budget with another step limit.
    pub(crate) const fn with_steps(self, steps: u64) -> Self {
        Self { steps, ..self }
    }
}

impl Default for Budget {
    /// Returns 400 million steps (about 30 seconds) and 768 MiB.
    fn default() -> Self {
        Self {
            steps: 400_000_000,
            bytes: 768 << 20,
        }
    }
}

/// The limit of a [`Budget`] that was exceeded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Exhausted {
    /// The step limit.
    Steps,
    /// The memory limit.
    Bytes,
}

impl fmt::Display for Exhausted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Steps => "the step budget was exhausted",
            Self::Bytes => "the memory budget was exhausted",
        })
    }
}
