//! Decides whether the emulated kernel may have caused a program's exit, and lists the evidence.
//!
//! The words of the log play no part. A refusal is harmless once the server is seen to outlive it, and so is
//! one that a crash handler meets.

use std::collections::BTreeSet;

use crate::kernel::Kernel;
use crate::kernel::crashes::{Crash, HANDLER_TIME};
use crate::kernel::gaps::Gap;
use crate::kernel::memory::SECOND;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::server_log::ServerLog;

/// A server that runs this long after it was first refused a request has a fallback.
const SURVIVAL_TIME: u64 = SECOND;
/// The latest gaps that are listed.
const LISTED_MAX: usize = 20;

/// Gaps that a server has outlived.
#[derive(Default)]
pub(crate) struct HarmlessGaps(BTreeSet<String>);

impl HarmlessGaps {
    pub fn add(&mut self, kernel: &Kernel, process: ProcessId) {
        self.0.extend(
            kernel
                .gaps
                .of(process)
                .iter()
                .map(|(_, gap)| Self::key(gap)),
        );
    }

    pub fn contains(&self, gap: &Gap) -> bool {
        self.0.contains(&Self::key(gap))
    }

    /// The path of a temporary file has other digits in each boot.
    fn key(gap: &Gap) -> String {
        let text = gap.to_string();
        let (start, path) = text.split_at(text.find('/').unwrap_or(text.len()));
        start.to_owned() + &path.replace(|character: char| character.is_ascii_digit(), "")
    }
}

/// Returns the crash with which the exit of `process` has begun.
pub(crate) fn crash(kernel: &Kernel, process: ProcessId) -> Option<Crash> {
    kernel
        .crashes
        .first(process, kernel.now().saturating_sub(HANDLER_TIME))
}

/// Returns the refusals, latest first, that `process` has not outlived in this boot. After an error of the
/// disk, there are none, because that explains the exit.
pub(crate) fn suspects(kernel: &Kernel, process: ProcessId) -> impl Iterator<Item = &Gap> {
    let end = crash(kernel, process).map_or(kernel.now(), |it| it.time);
    let recent = kernel
        .gaps
        .of(process)
        .into_iter()
        .rev()
        .filter(move |(time, _)| (*time..time + SURVIVAL_TIME).contains(&end));
    recent
        .map(|(_, gap)| gap)
        .filter(|gap| matches!(gap, Gap::Refused(..)) && !kernel.fs.disk.has_failed)
}

/// Returns a line for each gap that `process` has met, and one for the last error in its `log`.
pub(crate) fn evidence(kernel: &Kernel, process: ProcessId, log: &ServerLog) -> Vec<String> {
    let gaps = kernel.gaps.of(process);
    let omitted = gaps.len().saturating_sub(LISTED_MAX);
    let mut lines = Vec::from_iter(
        (omitted > 0).then(|| format!("{omitted} earlier gaps of the emulated kernel are omitted")),
    );
    lines.extend(gaps[omitted..].iter().map(|(_, gap)| gap.to_string()));
    lines.extend(
        crash(kernel, process)
            .filter(Crash::is_fault)
            .map(|it| format!("it crashed with {it}")),
    );
    lines.extend(
        log.earlier_error()
            .map(|line| format!("an earlier error line is: {line}")),
    );
    if kernel.tasks.exit_of(process) == Some(Exit::Status(127)) {
        lines.push(
            "status 127 means that a shell did not find a program; list it in `programs`"
                .to_owned(),
        );
    }
    lines
}

/// Returns an excerpt of `log`, and the [`evidence`].
pub(crate) fn report(kernel: &Kernel, process: ProcessId, log: &ServerLog) -> String {
    evidence(kernel, process, log)
        .iter()
        .fold(log.excerpt(), |text, line| text + "\n  note: " + line)
}
