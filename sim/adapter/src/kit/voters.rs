//! Changes of the configuration, for an engine that has them. The replicas stay the same; again and again
//! an operator asks that some of them vote and the others only learn.
//!
//! Any of them may be asked for, one alone or none of those that vote now, and at any replica, whether it
//! leads or not. So no set of replicas short of all is sure to be a quorum, and [`Served`] declares that.
//!
//! [`Served`]: crate::kit::served::Served

use crate::ids::Node;
use crate::process::Setup;
use crate::settings::OwnSetting;

/// For the [settings](super::service::ReplicatedLog::SETTINGS) of an engine that can
/// [change who votes](super::service::ReplicatedLog::on_voters).
pub const VOTERS: OwnSetting = OwnSetting {
    name: "voters",
    values: &["all", "changing"],
    doc: "Whether all replicas vote, or an operator asks for other voters about once in a longest \
          election timeout.",
};

/// Whether there is an operator.
pub(super) fn change(setup: &Setup) -> bool {
    setup.own(VOTERS.name) == Some("changing")
}

/// What the operator asks for at a tick, by a random number: nothing, or once in so many `ticks` some of the
/// replicas, at least one.
pub(super) fn asked(dice: u64, ticks: u64, replicas: u8) -> Option<Vec<Node>> {
    let set = 1 + dice / ticks % ((1 << replicas) - 1);
    let voters = (0..replicas).filter(|node| set & 1 << node != 0);
    dice.is_multiple_of(ticks)
        .then(|| voters.map(Node).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_set_is_asked_for_but_the_empty_one() {
        let asked: Vec<Vec<Node>> = (0..70).filter_map(|dice| asked(dice, 10, 3)).collect();
        let sets: BTreeSet<_> = asked.iter().filter(|set| !set.is_empty()).collect();
        assert_eq!((asked.len(), sets.len()), (7, 7));
    }
}
