//! The members that the operator wants the cluster to have.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{Configuration, Member};

/// The machines that should be voters and learners. The operator works towards one goal at a time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Goal {
    /// In ascending order, like `learners`.
    pub voters: Vec<Node>,
    pub learners: Vec<Node>,
    pub force: bool,
    /// Whether removed machines are powered off.
    pub shut_down: bool,
    /// The fault that set the goal.
    pub fault: FaultNumber,
}

/// The keys of a `reconfigure` fault, with their roles resolved.
#[derive(Clone, Debug, Default)]
pub(crate) struct GoalEdit {
    pub voters: Option<Vec<Node>>,
    pub learners: Option<Vec<Node>>,
    pub add: Vec<Node>,
    pub remove: Vec<Node>,
}

/// Returns the machines of `members`.
pub(crate) fn nodes_of(members: &[Member]) -> Vec<Node> {
    members.iter().map(|member| member.node).collect()
}

impl Goal {
    /// Returns the goal of keeping the machines of `configuration`.
    pub fn keeping(configuration: &Configuration, fault: FaultNumber) -> Self {
        Self {
            voters: nodes_of(&configuration.voters),
            learners: nodes_of(&configuration.learners),
            force: false,
            shut_down: false,
            fault,
        }
    }

    pub fn contains(&self, node: Node) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }

    /// Returns this goal after `edit`, or `None` if no voter would remain. If keys overlap, `remove`
    /// takes precedence over `voters` and `add`, and those over `learners`.
    pub fn edited(mut self, edit: GoalEdit) -> Option<Self> {
        if let Some(learners) = &edit.learners {
            self.voters.retain(|node| !learners.contains(node));
        }
        if let Some(voters) = edit.voters {
            (self.voters, self.learners) = (voters, Vec::new());
        }
        self.voters.extend(edit.add);
        self.learners = edit.learners.unwrap_or(self.learners);
        self.learners.retain(|node| !self.voters.contains(node));
        for nodes in [&mut self.voters, &mut self.learners] {
            nodes.retain(|node| !edit.remove.contains(node));
            nodes.sort_unstable();
            nodes.dedup();
        }
        (!self.voters.is_empty()).then_some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(numbers: &[u8]) -> Vec<Node> {
        numbers.iter().copied().map(Node).collect()
    }

    /// Applies `edit` to the voters 0, 1 and 2 with the learner 3.
    fn after(edit: GoalEdit) -> Option<[Vec<Node>; 2]> {
        let members = |numbers| nodes(numbers).into_iter().map(Member::founder).collect();
        let configuration = Configuration::new(0, 1, members(&[0, 1, 2]), members(&[3]));
        let goal = Goal::keeping(&configuration, FaultNumber(1)).edited(edit)?;
        Some([goal.voters, goal.learners])
    }

    #[test]
    fn new_voters_replace_all_members() {
        let edit = GoalEdit {
            voters: Some(nodes(&[4])),
            ..GoalEdit::default()
        };
        assert_eq!(after(edit), Some([nodes(&[4]), nodes(&[])]));
    }

    #[test]
    fn add_promotes_and_learners_demotes() {
        let edit = GoalEdit {
            add: nodes(&[3]),
            ..GoalEdit::default()
        };
        assert_eq!(after(edit), Some([nodes(&[0, 1, 2, 3]), nodes(&[])]));
        let edit = GoalEdit {
            learners: Some(nodes(&[0, 1])),
            add: nodes(&[1]),
            ..GoalEdit::default()
        };
        assert_eq!(after(edit), Some([nodes(&[1, 2]), nodes(&[0])]));
    }

    #[test]
    fn the_last_voter_is_not_removed() {
        let edit = GoalEdit {
            remove: nodes(&[0, 1, 2]),
            ..GoalEdit::default()
        };
        assert_eq!(after(edit), None);
    }
}
