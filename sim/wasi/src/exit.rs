//! Tells a guest that gives up on a disk error from one that crashes for another reason.

use std::collections::VecDeque;

/// The status with which Go's runtime exits after a panic or a fatal error.
const GO_PANIC_STATUS: u32 = 2;
/// The texts of `EIO` and `ENOSPC` in Go and wasi-libc.
const DISK_ERRORS: [&str; 2] = ["I/O error", "No space left on device"];
/// The nanoseconds that a guest may wait between a disk error and an exit that does not quote it.
const SHUTDOWN_NS_MAX: u64 = 1_000_000_000;
const TAIL_BYTES_MAX: usize = 1 << 20;

/// The end of the guest's standard error in one boot.
#[derive(Default)]
pub struct StderrTail(VecDeque<u8>);

impl StderrTail {
    pub fn push(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
        self.0.drain(..self.0.len().saturating_sub(TAIL_BYTES_MAX));
    }

    /// Returns the message of the Go panic that caused an exit with `status`, or else the last line.
    pub fn exit_message(mut self, status: u32) -> String {
        let text = String::from_utf8_lossy(self.0.make_contiguous());
        let lines: Vec<&str> = text.trim_end().lines().collect();
        let is_heading =
            |line: &&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
        let heading = lines
            .iter()
            .rposition(is_heading)
            .filter(|_| status == GO_PANIC_STATUS);
        let rest = &lines[heading.unwrap_or(lines.len().saturating_sub(1))..];
        let paragraph = rest.split(|line| line.is_empty()).next();
        paragraph.unwrap_or_default().join(" ")
    }
}

/// Whether an exit is the reaction to a disk error, since which the guest has waited `idle_ns`.
///
/// Go programs commonly panic with the error of a failed write. Any other panic is a bug, often in
/// the code that handles that error.
pub fn reacts_to_disk_error(status: u32, message: &str, idle_ns: u64) -> bool {
    DISK_ERRORS.iter().any(|error| message.contains(error))
        || status != GO_PANIC_STATUS && idle_ns <= SHUTDOWN_NS_MAX
}
