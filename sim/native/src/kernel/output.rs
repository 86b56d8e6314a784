//! Limits the standard output and standard error of a machine, which a run keeps in memory, and
//! splits them into lines.

use super::memory::SECOND;
use crate::error::RunnerError;

pub(crate) const MIB_PER_SECOND: usize = 8;
pub(crate) const MIB_PER_BOOT: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stream {
    Output,
    Error,
    /// The device for assertions.
    Assertions,
}

#[derive(Clone, Default)]
pub(crate) struct OutputMeter {
    second: u64,
    bytes_in_second: usize,
    bytes: usize,
}

impl OutputMeter {
    pub const fn count(&mut self, bytes: usize, now: u64) -> Result<(), RunnerError> {
        if self.second != now / SECOND {
            (self.second, self.bytes_in_second) = (now / SECOND, 0);
        }
        self.bytes_in_second += bytes;
        self.bytes += bytes;
        if self.bytes_in_second > MIB_PER_SECOND << 20 || self.bytes > MIB_PER_BOOT << 20 {
            return Err(RunnerError::LogLimit);
        }
        Ok(())
    }
}

/// The start of a line whose end is not written yet. It has at most `MAX` bytes; the rest is dropped.
#[derive(Clone, Default)]
pub(crate) struct LineBuffer<const MAX: usize>(Vec<u8>);

impl<const MAX: usize> LineBuffer<MAX> {
    pub fn unfinished(&self) -> &[u8] {
        &self.0
    }

    /// Adds output, and returns the lines that it completes.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<Vec<u8>> {
        let mut lines = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.0.extend(part.iter().take(MAX - self.0.len()));
            lines.extend(part.ends_with(b"\n").then(|| std::mem::take(&mut self.0)));
        }
        lines
    }
}
