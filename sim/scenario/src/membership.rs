//! Validates the keys that concern membership and versions.

use std::ops::Range;

use crate::constants::VERSION_MAX;
use crate::fault_form::ReconfigureForm;
use crate::form::ClusterForm;
use crate::select::ReplicaSelection;
use crate::steps::StepConverter;
use crate::units::Count;
use crate::value::Ranged;

impl StepConverter<'_> {
    /// Checks that `cluster.voters` names at least one replica, and only replicas that exist.
    pub(super) fn check_founders(&mut self, cluster: &ClusterForm) {
        if let Some(voters) = &cluster.voters {
            let nodes = ReplicaSelection::Nodes(voters.get_ref().0.clone());
            self.check_replicas_exist(&nodes, &voters.span());
        }
    }

    /// Checks that a `reconfigure` changes something, and gives each named replica one role.
    pub(super) fn check_reconfigure(&mut self, form: &ReconfigureForm, place: &Range<usize>) {
        if form.selections().next().is_none() && form.learners.is_none() {
            self.report(
                place.clone(),
                "`reconfigure` needs one of `voters`, `learners`, `add` and `remove`",
                "no change",
                "write reconfigure = { voters = [\"r1\", \"r2\", \"r3\"] }",
            );
        }
        for voters in [&form.voters, &form.add] {
            self.check_disjoint(voters.as_ref(), form.learners.as_ref(), place);
        }
        for members in [&form.add, &form.learners] {
            self.check_disjoint(members.as_ref(), form.remove.as_ref(), place);
        }
    }

    /// Checks the `voters` and `learners` of an `expect` step.
    pub(super) fn check_expected_members(
        &mut self,
        voters: Option<&ReplicaSelection>,
        learners: Option<&ReplicaSelection>,
        place: &Range<usize>,
    ) {
        if let Some(voters) = voters {
            self.check_specific(voters, place, "voters");
        }
        if let Some(learners) = learners.filter(|it| !it.is_empty_list()) {
            self.check_specific(learners, place, "learners");
        }
        self.check_disjoint(voters, learners, place);
    }

    /// Checks the value of `raise-version`.
    pub(super) fn check_raise(&mut self, version: &Ranged<Count>, place: &Range<usize>) {
        if version.min() < 1 || version.max() > VERSION_MAX {
            let title = "the cluster version is out of range";
            self.report(
                place.clone(),
                title,
                "not a version",
                "a version is 1 to 65,535",
            );
        }
    }

    /// Checks that two lists of names have no replica in common. A reproducer may have drawn one.
    fn check_disjoint(
        &mut self,
        first: Option<&ReplicaSelection>,
        second: Option<&ReplicaSelection>,
        place: &Range<usize>,
    ) {
        if let (Some(ReplicaSelection::Nodes(first)), Some(ReplicaSelection::Nodes(second))) =
            (first, second)
            && let Some(node) = first.iter().find(|node| second.contains(node))
            && !self.pinned
        {
            self.report(
                place.clone(),
                format!("`{node}` has two roles"),
                "listed twice",
                "a replica is a voter, a learner or no member: list it under one key",
            );
        }
    }
}
