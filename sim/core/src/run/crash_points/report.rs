//! The result of a crash-point search: coverage of windows, statistics and failures.

use std::collections::{BTreeMap, BTreeSet};

use synod_reports::record::RunRecord;
use synod_scenario::choices::crash_point::{CrashKind, CrashPoint};

use crate::world::io_windows::IoWindow;

/// The number of injected crashes of each kind, in the order of [`CrashKind::ALL`].
pub type CrashCounts = [u64; CrashKind::ALL.len()];

/// The coverage of one [`IoWindow`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct WindowCoverage {
    /// The number of occurrences of the window in the base runs of all passes.
    pub seen: u64,
    /// The crashes injected into the window.
    pub crashes: CrashCounts,
    /// The crashes that lead to the window, if it has occurred only in forks so far.
    pub after: Vec<CrashPoint>,
}

/// One distinct failure.
#[derive(Clone, Debug)]
pub struct CrashFailure {
    /// The crashes that cause the failure. Empty if the run fails without any.
    pub crash_points: Vec<CrashPoint>,
    /// The number of forks made when the failure was first found.
    pub forks: u64,
    /// The record of replaying the failure from the start.
    pub record: RunRecord,
    /// The number of forks that failed with the same fingerprint.
    pub count: u64,
}

/// The result of a crash-point search.
#[derive(Clone, Debug, Default)]
pub struct CrashSearchReport {
    /// The number of passes: one over the base run, and one per crash that led to a new window.
    pub walked: u64,
    /// The number of crash points tried.
    pub points: u64,
    /// The number of crash points skipped as equivalent to an earlier point.
    pub same: u64,
    /// The number of injected crashes, each in a fork of its own.
    pub forks: u64,
    /// The number of forks of each kind of crash.
    pub crashes: CrashCounts,
    /// The number of times that only a sample of the subsets of survivors was tried.
    pub sampled: u64,
    /// The number of times that subsets were taken of a non-empty set of unsynced items.
    pub loose: u64,
    /// The largest number of unsynced items at one crash point.
    pub loosest: usize,
    /// The number of crashes skipped in the pass that reached a limit. Later passes are not
    /// counted.
    pub left_out: u64,
    /// The number of inconclusive forks.
    pub undecided: u64,
    /// The checks that made at least one comparison in a fork.
    pub compared: BTreeSet<String>,
    /// The coverage of every window that occurred.
    pub windows: BTreeMap<IoWindow, WindowCoverage>,
    /// One entry per distinct failure.
    pub found: Vec<CrashFailure>,
    /// The crashes whose fork failed, but whose replay from the start ended differently.
    pub nondeterministic: Vec<CrashPoint>,
}

impl CrashSearchReport {
    pub(super) fn found(&mut self, found: CrashFailure) {
        let is_same =
            |known: &&mut CrashFailure| known.record.fingerprint() == found.record.fingerprint();
        match self.found.iter_mut().find(is_same) {
            Some(known) => known.count += 1,
            None => self.found.push(found),
        }
    }

    /// Records one occurrence of `window`, with the crashes injected into it.
    pub(super) fn record_window(&mut self, window: IoWindow, crashes: &CrashCounts, is_new: bool) {
        let coverage = self.windows.entry(window).or_default();
        coverage.seen += u64::from(is_new);
        coverage.after.clear();
        for (sum, more) in coverage.crashes.iter_mut().zip(crashes) {
            *sum += more;
        }
    }
}
