//! The `operator` check: the results of commands agree with the configurations that are chosen.
//!
//! The configurations are those that replicas report. The reference model compares them with the
//! chosen log.

use synod_adapter::ids::Node;
use synod_adapter::membership::{CommandResult, Configuration, MembershipChange, OperatorCommand};
use synod_reports::fingerprint::with_note;

/// Tracks which requests may still take effect, according to the results so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResultChecker {
    /// The requests of the latest epoch that were neither refused nor cancelled.
    undecided: Vec<MembershipChange>,
    /// The replica that completed a request for the latest members without a new epoch.
    confirmed_by: Option<Node>,
    checked: u64,
    violation: Option<String>,
}

fn is_satisfied(change: &MembershipChange, by: &Configuration) -> bool {
    change.voters == by.voters && change.learners == by.learners
}

impl ResultChecker {
    /// Returns the number of results so far. It stays 0 if the engine reports none.
    pub const fn checked(&self) -> u64 {
        self.checked
    }

    /// Describes the first wrong result.
    pub fn violation(&self) -> Option<&str> {
        self.violation.as_deref()
    }

    /// Returns whether the engine's results leave it open whether a request takes effect.
    pub const fn has_undecided_request(&self) -> bool {
        self.checked > 0 && !self.undecided.is_empty()
    }

    /// Records a command that is about to be delivered in `epoch`. Returns whether this call alone
    /// lets it take effect.
    pub fn on_command(&mut self, command: &OperatorCommand, epoch: u64) -> bool {
        match command {
            OperatorCommand::Reconfigure(change)
                if change.epoch == epoch && !self.undecided.contains(change) =>
            {
                self.undecided.push(change.clone());
                true
            }
            _ => false,
        }
    }

    /// Checks the answer of `node` against the configurations that are `chosen` so far. `was_new` is
    /// the result of [`Self::on_command`].
    pub fn on_result(
        &mut self,
        (node, command, was_new): (Node, &OperatorCommand, bool),
        result: CommandResult,
        chosen: &[Configuration],
    ) {
        self.checked += 1;
        match (result, command) {
            (CommandResult::Refused, OperatorCommand::Reconfigure(change)) if was_new => {
                self.undecided.retain(|other| other != change);
            }
            (CommandResult::Complete, _) => self.on_completion(node, command, chosen),
            _ => {}
        }
    }

    fn on_completion(&mut self, node: Node, command: &OperatorCommand, chosen: &[Configuration]) {
        let Some(latest) = chosen.last() else {
            return;
        };
        let has_taken_effect = match command {
            OperatorCommand::RaiseVersion(version) => latest.version >= *version,
            OperatorCommand::Reconfigure(change) if change.epoch == latest.epoch => {
                self.undecided.clear();
                self.confirmed_by = Some(node);
                is_satisfied(change, latest)
            }
            OperatorCommand::Reconfigure(change) => chosen
                .iter()
                .any(|it| it.epoch > change.epoch && is_satisfied(change, it)),
            _ => true,
        };
        if !has_taken_effect {
            let details = format!(
                "the request is to {command}, and the cluster is at version {} in {latest}",
                latest.version
            );
            let message = format!(
                "{node} reported a request as complete, but its configuration was not chosen"
            );
            self.violation
                .get_or_insert(with_note(message, Some(details)));
        }
    }

    /// Checks the configuration of a new epoch.
    pub fn on_configuration(&mut self, chosen: &Configuration) {
        let confirmed_by = self.confirmed_by.take();
        let is_requested = self
            .undecided
            .drain(..)
            .any(|change| is_satisfied(&change, chosen));
        if is_requested || self.checked == 0 {
            return;
        }
        let reason = confirmed_by.map_or_else(
            || "no replica had admitted a request for these members".to_owned(),
            |node| format!("{node} had reported a later request to keep the members as complete"),
        );
        let message = format!("the members changed, although {reason}");
        self.violation.get_or_insert(with_note(
            message,
            Some(format!("the cluster entered {chosen}")),
        ));
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::membership::CommandResult::{Complete, InProgress, Refused};
    use synod_adapter::membership::Member;

    use super::*;

    fn configuration(epoch: u64, voter: u8) -> Configuration {
        Configuration::new(epoch, 1, vec![Member::founder(Node(voter))], Vec::new())
    }

    fn move_to(voter: u8) -> OperatorCommand {
        OperatorCommand::Reconfigure(MembershipChange::new(
            0,
            configuration(0, voter).voters,
            Vec::new(),
        ))
    }

    /// Returns the violation if the cluster moves from voter 0 to voter 1 after these calls.
    fn moving_after(calls: &[(u8, CommandResult)]) -> String {
        let mut checker = ResultChecker::default();
        for (voter, result) in calls {
            let was_new = checker.on_command(&move_to(*voter), 0);
            checker.on_result(
                (Node(0), &move_to(*voter), was_new),
                *result,
                &[configuration(0, 0)],
            );
        }
        checker.on_configuration(&configuration(1, 1));
        checker.violation.unwrap_or_default()
    }

    #[test]
    fn only_an_undecided_request_may_take_effect() {
        assert_eq!(
            moving_after(&[(1, InProgress), (1, Refused), (0, InProgress)]),
            ""
        );
        assert_eq!(
            moving_after(&[(1, InProgress), (0, Complete), (1, InProgress)]),
            ""
        );
        assert_eq!(moving_after(&[]), "", "the engine reports no results");
        assert!(moving_after(&[(1, Refused)]).contains("no replica had admitted"));
        assert!(moving_after(&[(1, InProgress), (0, Complete)]).contains("to keep the members"));
        assert!(moving_after(&[(1, Complete)]).contains("was not chosen"));
    }

    #[test]
    fn completion_needs_a_chosen_configuration() {
        let is_wrong = |command| {
            let mut checker = ResultChecker::default();
            checker.on_result(
                (Node(0), &command, false),
                Complete,
                &[configuration(0, 0), configuration(1, 1)],
            );
            checker.violation.is_some()
        };
        assert_eq!([0, 1].map(move_to).map(is_wrong), [true, false]);
        assert_eq!(
            [2, 1].map(OperatorCommand::RaiseVersion).map(is_wrong),
            [true, false]
        );
    }
}
