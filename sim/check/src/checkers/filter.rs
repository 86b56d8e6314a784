//! The filter that selects checks by name (`--only`), and the names of the run-level checks.
//!
//! A check that is not selected neither fails nor ends a run: the run continues past a violated
//! assertion, a stall or a failed audit. A panic still ends the run, because the replica cannot
//! continue.

use serde::{Deserialize, Serialize};
use synod_reports::aliases::CHECKS;

/// After the faults are healed, a new client can read every key within `heal.progress-within`.
pub const CLOSING_AUDIT: &str = "closing-audit";
/// The assertions inside the engine hold.
pub const CONTRACT: &str = "contract";
/// On a disk of exactly the engine's budget, no operation lacks space unless a fault has taken some.
pub const DISK_BUDGET: &str = "disk-budget";
/// Every expectation in the scenario's script is met.
pub const EXPECTATION: &str = "expectation";
/// A promise keeps fencing off older leaders when faults hit the replica that made it. Sampled
/// promises are tested in forks of the run.
pub const FENCING_AUDIT: &str = "fencing-audit";
/// No replica leaves a file on its disk that it no longer uses.
pub const FILE_LEAK: &str = "file-leak";
/// The history of transactions satisfies the isolation level that the engine promises.
pub const ISOLATION: &str = "isolation";
/// After a power loss on all replicas, each minimal quorum alone can serve every acknowledged
/// write. Sampled acknowledgements are tested in forks of the run.
pub const LAST_QUORUM_AUDIT: &str = "last-quorum-audit";
/// Every running member answers a read, and the members' local states converge. Quiet periods and the healed
/// cluster are tested in forks of the run.
pub const REPLICA_AUDIT: &str = "replica-audit";
/// No client acquires a lock that another one holds, so no lock expires early.
pub const MUTUAL_EXCLUSION: &str = "mutual-exclusion";
/// The results of the operator's commands agree with the configurations that are chosen.
pub const OPERATOR: &str = "operator";
/// After the faults are healed, every client gets its first reply within
/// `heal.first-answer-within`.
pub const RECOVERY_TIME: &str = "recovery-time";
/// Copies of the run suffer a further fault at rare moments. The other enabled checks judge them, and
/// report a failure under their own names.
pub const SECOND_FAULT_AUDIT: &str = "second-fault-audit";
/// A user's state machine is correct. This is a check of the suite, whose failures need no cluster.
pub const STATE_MACHINE: &str = "state-machine";
/// A replica halts or reports corruption only if an injected disk fault explains it.
pub const UNEXPLAINED_HALT: &str = "unexplained-halt";

/// The set of enabled checks. The default enables all checks.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CheckFilter {
    /// The enabled names, sorted. Empty means all checks.
    only: Vec<String>,
}

impl CheckFilter {
    /// Enables only the checks in `names`, or all checks if `names` is empty.
    pub fn only(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let stored = |name: String| CHECKS.stored(&name).to_owned();
        let mut only: Vec<String> = names.into_iter().map(Into::into).map(stored).collect();
        only.sort_unstable();
        only.dedup();
        Self { only }
    }

    /// Enables no check.
    pub fn none() -> Self {
        // No check has this name.
        Self::only([""])
    }

    /// Returns this filter with `excluded` disabled. `all` lists the names of all existing checks.
    pub fn without<'c>(&self, excluded: &[&str], all: impl Iterator<Item = &'c str>) -> Self {
        let left = all.filter(|check| self.is_enabled(check) && !excluded.contains(check));
        let left: Vec<&str> = left.collect();
        if left.is_empty() {
            Self::none()
        } else {
            Self::only(left)
        }
    }

    /// Returns whether the filter is unrestricted.
    pub const fn is_unrestricted(&self) -> bool {
        self.only.is_empty()
    }

    /// Returns whether the check called `name` is enabled.
    pub fn is_enabled(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|enabled| enabled == name)
    }

    /// Returns the selected names if `has_compared` is false for all of them, which makes a pass
    /// vacuous. Otherwise returns an empty slice.
    pub fn vacuous(&self, has_compared: impl Fn(&str) -> bool) -> &[String] {
        // These two checks count no comparisons in a healthy run.
        let has_run = |name| [CONTRACT, UNEXPLAINED_HALT].contains(&name) || has_compared(name);
        let names = self.only.iter().map(String::as_str);
        // This audit compares nothing itself.
        if names.filter(|it| *it != SECOND_FAULT_AUDIT).any(has_run) {
            &[]
        } else {
            &self.only
        }
    }

    /// Returns the selected names, sorted. Empty means all checks.
    pub fn selected(&self) -> &[String] {
        &self.only
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_filter_enables_all_checks() {
        let (all, two) = (
            CheckFilter::default(),
            CheckFilter::only(["prefix", "contract", "prefix"]),
        );
        assert!(all.is_unrestricted() && all.is_enabled("agreement"));
        assert!(
            two.is_enabled("prefix") && two.is_enabled("contract") && !two.is_enabled("agreement")
        );
        assert_eq!(two.selected(), ["contract", "prefix"]);
        assert!(!CheckFilter::none().is_enabled(CONTRACT));
    }
}
