//! The quorums that a cluster needs while several configurations matter at once.

use synod_adapter::ids::Node;

/// A set of machines, one bit each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct MachineSet(u16);

impl MachineSet {
    /// Returns all sets of `machines` machines.
    fn all_subsets(machines: u8) -> impl Iterator<Item = Self> {
        (0..1 << machines).map(Self)
    }

    pub const fn contains(self, node: Node) -> bool {
        self.0 >> node.0 & 1 == 1
    }

    const fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    const fn without(self, node: Node) -> Self {
        Self(self.0 & !(1 << node.0))
    }

    /// Returns the number of machines that are not in `other`.
    const fn count_outside(self, other: Self) -> u32 {
        (self.0 & !other.0).count_ones()
    }

    /// Returns the machines in ascending order.
    pub fn nodes(self) -> impl Iterator<Item = Node> {
        (0..16).map(Node).filter(move |node| self.contains(*node))
    }
}

impl FromIterator<Node> for MachineSet {
    fn from_iter<I: IntoIterator<Item = Node>>(nodes: I) -> Self {
        Self(nodes.into_iter().fold(0, |set, node| set | 1 << node.0))
    }
}

/// The minimal quorums of each of several configurations. A set of machines is *sufficient* if it
/// includes a quorum of every configuration.
#[derive(Clone, Debug)]
pub(crate) struct JointQuorums {
    machines: u8,
    configurations: Vec<Vec<MachineSet>>,
}

impl JointQuorums {
    pub const fn new(machines: u8, configurations: Vec<Vec<MachineSet>>) -> Self {
        Self {
            machines,
            configurations,
        }
    }

    pub fn is_sufficient(&self, set: MachineSet) -> bool {
        let has_quorum = |quorums: &Vec<MachineSet>| quorums.iter().any(|it| set.includes(*it));
        self.configurations.iter().all(has_quorum)
    }

    /// Returns the sufficient sets from which no machine can be removed.
    pub fn minimal_sets(&self) -> impl Iterator<Item = MachineSet> {
        let is_minimal = |set: &MachineSet| {
            let mut smaller = set.nodes().map(|node| set.without(node));
            self.is_sufficient(*set) && !smaller.any(|set| self.is_sufficient(set))
        };
        MachineSet::all_subsets(self.machines).filter(is_minimal)
    }

    /// Returns the smallest sufficient set that includes `required`. Among several, it picks the one
    /// with the fewest machines that are not `preferred`.
    pub fn smallest_set(&self, required: MachineSet, preferred: MachineSet) -> Option<MachineSet> {
        MachineSet::all_subsets(self.machines)
            .filter(|set| set.includes(required) && self.is_sufficient(*set))
            .min_by_key(|set| (set.0.count_ones(), set.count_outside(preferred)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[u8]) -> MachineSet {
        nodes.iter().copied().map(Node).collect()
    }

    /// The majorities of r1, r2, r3 and those of r3, r4, r5.
    fn overlapping() -> JointQuorums {
        let majorities = |[a, b, c]: [u8; 3]| vec![set(&[a, b]), set(&[a, c]), set(&[b, c])];
        JointQuorums::new(6, vec![majorities([0, 1, 2]), majorities([2, 3, 4])])
    }

    #[test]
    fn sufficient_set_has_a_quorum_of_each_configuration() {
        let quorums = overlapping();
        assert!(quorums.is_sufficient(set(&[0, 2, 4])));
        assert!(!quorums.is_sufficient(set(&[0, 1, 2, 5])));
        let minimal: Vec<_> = quorums.minimal_sets().collect();
        let expected: [&[u8]; 5] = [
            &[0, 2, 3],
            &[1, 2, 3],
            &[0, 2, 4],
            &[1, 2, 4],
            &[0, 1, 3, 4],
        ];
        assert_eq!(minimal, expected.map(set));
    }

    #[test]
    fn smallest_set_uses_preferred_machines_but_no_more_than_it_needs() {
        let quorums = overlapping();
        let smallest = |required, preferred| quorums.smallest_set(set(required), set(preferred));
        assert_eq!(smallest(&[], &[1, 4, 5]), Some(set(&[1, 2, 4])));
        assert_eq!(smallest(&[5], &[0, 3]), Some(set(&[0, 2, 3, 5])));
        let lost = JointQuorums::new(3, vec![Vec::new()]);
        assert_eq!(lost.smallest_set(set(&[]), set(&[])), None);
    }
}
