//! The voters of each ballot, for the trackers that count accepts.

use synod_adapter::fact::BallotPair;
use synod_adapter::membership::Configuration;
use synod_adapter::process::Reader;

/// The machines of each epoch's voters. Unlike the reference model, this does not tell apart the
/// members that have used one machine: it only aims faults and audits.
#[derive(Clone)]
pub(crate) struct BallotVoters {
    reader: Option<&'static dyn Reader>,
    /// One bit for each voter, indexed by epoch. Never empty.
    epochs: Vec<u16>,
}

impl BallotVoters {
    /// Creates the record of a cluster whose first voters have a bit in `founders`.
    pub fn new(founders: u16, reader: Option<&'static dyn Reader>) -> Self {
        Self {
            reader,
            epochs: vec![founders],
        }
    }

    /// Creates the record of a cluster in which all `replicas` are voters.
    #[cfg(test)]
    pub fn fixed(replicas: u8) -> Self {
        Self::new((1 << replicas) - 1, None)
    }

    /// Adds the configuration of the next epoch.
    pub fn push(&mut self, configuration: &Configuration) {
        // The epochs in between have only raised the cluster version.
        let number = self.reader.map_or(0, |it| it.ballot_epoch(configuration));
        while (self.epochs.len() as u64) < number {
            self.epochs.push(self.epochs[self.epochs.len() - 1]);
        }
        let voters = configuration.voters.iter();
        self.epochs
            .push(voters.fold(0, |all, voter| all | 1 << voter.node.0));
    }

    /// Returns one bit for each voter of `ballot`.
    #[inline]
    pub fn of(&self, ballot: BallotPair) -> u16 {
        match (&self.epochs[..], self.reader) {
            ([_, .., latest], Some(reader)) => {
                let epoch = usize::try_from(reader.epoch(ballot)).unwrap_or(usize::MAX);
                *self.epochs.get(epoch).unwrap_or(latest)
            }
            _ => self.epochs[0],
        }
    }

    /// Returns whether `nodes` has the bits of a majority of the voters of `ballot`.
    #[inline]
    pub fn is_quorum(&self, ballot: BallotPair, nodes: u16) -> bool {
        let voters = self.of(ballot);
        (nodes & voters).count_ones() > voters.count_ones() / 2
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::fact::ROUNDS_PER_ERA;
    use synod_adapter::ids::Node;
    use synod_adapter::membership::Member;
    use synod_adapter::process::Subject;
    use synod_builtin::paxos::Synod;

    use super::*;

    #[test]
    fn quorum_of_a_ballot_is_a_majority_of_its_epoch() {
        let mut voters = BallotVoters::new(0b00111, Synod.reader());
        let next = [2, 3, 4].map(|node| Member::founder(Node(node)));
        voters.push(&Configuration::new(1, 2, next.into(), Vec::new()));
        let [old, new] = [1, 2].map(|era| (era * ROUNDS_PER_ERA + 1, 2));
        assert!(voters.is_quorum(old, 0b00011) && !voters.is_quorum(old, 0b11100));
        assert!(voters.is_quorum(new, 0b11000) && !voters.is_quorum(new, 0b00111));
    }
}
