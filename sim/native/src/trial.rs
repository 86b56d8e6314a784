//! Observes a run without faults for signs of a mistake in the server file.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::internal::Observation;
use synod_adapter::server::{TaskOutcome, TrialReport};
use synod_adapter::{DiskOp, Output};

use crate::server_file::{FaultClass, ServerFile};
use crate::step::Response;

/// The most exchanges, and the most unrecognised replies, that are kept.
const LINES_MAX: usize = 16;

#[derive(Default)]
pub(crate) struct Trial {
    exchanges: Vec<String>,
    pub unrecognised: BTreeSet<String>,
    /// The longest such observation, which most likely has events at another pointer.
    without_events: String,
    has_written: bool,
    has_led: bool,
    /// For each command that has failed since its last success, the most detailed failure.
    failed_commands: BTreeMap<String, String>,
    successful_commands: BTreeSet<String>,
    /// Whether a lock was granted, once a request for one has been answered.
    has_locked: Option<bool>,
}

impl Trial {
    pub fn add(&mut self, response: &Response) {
        let is_write = |output: &Output| {
            matches!(
                output,
                Output::Disk {
                    what: DiskOp::Write { .. },
                    ..
                }
            )
        };
        self.has_written |= !response.stores.is_empty() || response.outputs.iter().any(is_write);
        self.has_led |= response.new_term.is_some();
        for observation in &response.observations {
            match observation {
                Observation::Exchange(line) if self.exchanges.len() < LINES_MAX => {
                    self.exchanges.push(line.clone())
                }
                Observation::UnrecognisedReply(reply) if self.unrecognised.len() < LINES_MAX => {
                    self.unrecognised.insert(reply.clone());
                }
                Observation::NoEvents(text) if text.len() > self.without_events.len() => {
                    self.without_events.clone_from(text)
                }
                Observation::LockReply(outcome) => {
                    self.has_locked = self
                        .has_locked
                        .max(Some(*outcome == Some(TaskOutcome::Done)))
                }
                Observation::CommandEnded(key, Ok(())) => {
                    self.failed_commands.remove(key);
                    self.successful_commands.insert(key.clone());
                }
                Observation::CommandEnded(key, Err(failure)) => {
                    let earlier = self.failed_commands.entry(key.clone()).or_default();
                    if earlier.len() < failure.len() {
                        earlier.clone_from(failure);
                    }
                }
                _ => {}
            }
        }
    }

    pub fn report(self, file: &ServerFile) -> TrialReport {
        let mut report = TrialReport::default();
        report.exchanges = self.exchanges;
        report.exchanges.extend(
            self.unrecognised
                .iter()
                .map(|reply| format!("unrecognised: {reply}")),
        );
        if !self.without_events.is_empty() {
            report.exchanges.push(format!(
                "the pointers `events`, `position` and `value` find no event in: {}",
                self.without_events
            ));
        }
        let restarts = file
            .tolerates
            .iter()
            .any(|it| matches!(it, FaultClass::Kill | FaultClass::PowerLoss));
        if restarts && !self.has_written {
            report.warnings.push(
                "the server wrote nothing to {data}, and no other folder survives a restart"
                    .to_owned(),
            );
        }
        if file.leader.is_some() && !self.has_led {
            report.warnings.push(
                "no log line matched `leader.leads`, so faults may miss the leader".to_owned(),
            );
        }
        if self.has_locked == Some(false) {
            report.warnings.push("`client.lock.acquire` never succeeded without faults, so `mutual-exclusion` may check nothing".to_owned());
        }
        for (key, failure) in self.failed_commands {
            // A maintenance command may work only at the leader, or only once.
            if key.starts_with("maintenance.") && self.successful_commands.contains(&key) {
                continue;
            }
            report.has_broken_command |= !self.successful_commands.contains(&key);
            report.warnings.push(format!(
                "`{key}` fails without faults, at once or when it is repeated. It {failure}"
            ));
        }
        report
    }
}
