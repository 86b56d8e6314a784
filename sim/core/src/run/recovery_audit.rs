//! The verdict of the [recovery audit](crate::world::recovery_audit), a part of the `progress` check.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_check::checkers::checker::Checker;
use synod_check::checkers::progress::ProgressChecker;
use synod_check::verdict::{Failure, TestOracle};
use synod_reports::fingerprint::with_note;
use synod_reports::record::Verdict;

use super::state::{Run, StepResult};
use crate::world::quorum_audit::format_nodes;
use crate::world::recovery_audit::RecoveryStall;

impl<J: TestOracle> Run<J> {
    /// Checks that `core` would recover under load if all faults ended now. It gets the time that the
    /// run itself allows for the writes and for the catch-up after its heal.
    pub(super) fn recovery_audit(&mut self, core: &[Node]) -> StepResult {
        let is_enabled = self.check_filter.is_enabled(ProgressChecker::NAME);
        let Some(mut fork) = is_enabled.then(|| self.world.fork()).flatten() else {
            return Ok(());
        };
        let within = Span(self.plan.heal.progress_within.0.saturating_mul(2));
        let description = format!("all faults ended with {} running", format_nodes(core));
        let stall = self.in_fork(&mut fork, self.world.bug(), &description, |fork| {
            fork.recover_under_load(core, &description, within)
        });
        let place = format!("in a fork where {description}");
        let result = stall.and_then(|stall| match (fork.observer().0.violation(), stall) {
            (Some(mut violation), _) => {
                // As a note, the fork leaves the violation its usual fingerprint.
                violation.message = with_note(violation.message, Some(place));
                Err(violation.into())
            }
            (None, Some(stall)) => {
                let note = self
                    .world
                    .full_disks()
                    .map(|full| format!("{full} until the fork"));
                let message = with_note(format!("{place}: {}", describe(stall, within)), note);
                Err(Failure::new(
                    Verdict::Liveness,
                    ProgressChecker::NAME,
                    message,
                ))
            }
            (None, None) => Ok(()),
        });
        if result.is_err() {
            // Report the fork's event log and history, which contain the failure.
            self.world.observer_mut().1 = fork.observer_mut().1.take();
        }
        result
    }
}

fn describe(stall: RecoveryStall, within: Span) -> String {
    match stall {
        RecoveryStall::NoWrite(mut symptoms) => {
            symptoms.insert(0, format!("no write completed within {within}"));
            symptoms.join("; ")
        }
        RecoveryStall::SilentVoter(node) => {
            format!("the intact voter {node} accepted no proposal during {within} of writes")
        }
    }
}
