//! A simulated operator that requests membership changes.
//!
//! The set of replicas is fixed. The operator repeatedly asks for a random subset to be voters, and
//! for the rest to be learners. The subset may be a single replica, or disjoint from the current
//! voters. The request may go to any replica, leader or not.
//!
//! Only the full set of replicas is then certain to be a quorum, and [`LogSubject`] declares that.
//!
//! [`LogSubject`]: crate::kit::log_subject::LogSubject

use crate::ids::Node;
use crate::process::Setup;
use crate::settings::SubjectOption;

/// The option that enables the operator. List it in [`SETTINGS`](crate::ReplicatedLog::SETTINGS) if
/// the engine implements [`on_voters`](crate::ReplicatedLog::on_voters).
pub const VOTERS: SubjectOption = SubjectOption {
    name: "voters",
    values: &["all", "changing"],
    doc: "With `all`, every replica is a voter. With `changing`, each replica is asked for a random \
          new set of voters about once per maximum election timeout.",
};

/// Returns whether the run has membership changes.
pub(super) fn is_enabled(setup: &Setup) -> bool {
    setup.option(VOTERS.name) == Some("changing")
}

/// Derives the operator's request for one tick from a random number. Returns a non-empty set of
/// voters with probability 1 / `ticks`.
pub(super) fn requested_voters(random: u64, ticks: u64, replicas: u8) -> Option<Vec<Node>> {
    let set = 1 + random / ticks % ((1 << replicas) - 1);
    let voters = (0..replicas).filter(|node| set & 1 << node != 0);
    random
        .is_multiple_of(ticks)
        .then(|| voters.map(Node).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_non_empty_set_of_voters_is_requested() {
        let requests: Vec<Vec<Node>> = (0..70)
            .filter_map(|random| requested_voters(random, 10, 3))
            .collect();
        let sets: BTreeSet<_> = requests.iter().filter(|set| !set.is_empty()).collect();
        assert_eq!((requests.len(), sets.len()), (7, 7));
    }
}
