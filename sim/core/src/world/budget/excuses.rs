//! Decides whether lost data forces a halt or a stall, and names that data.
//!
//! A loss is derived from the injected faults and the simulated disks. An engine's own reports can
//! only rule an excuse out.

use std::collections::BTreeSet;

use synod_adapter::data_loss::{DataLoss, StoredFile};
use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_adapter::process::FactLevel;
use synod_check::trace::event::Event;

use super::DynSimulation;
use crate::world::lost_data::LostData;

impl DynSimulation<'_> {
    /// Returns the data that `node` has lost and not repaired.
    pub(super) fn lost_data(&self, node: Node) -> Option<LostData> {
        let (injected, machine) = (&self.storage_checks.injected, &self.machines[node]);
        let permanent = injected.permanent_loss(node);
        if permanent.is_some() || !injected.has_damage(node) {
            return permanent;
        }
        let files = machine.disk.stored_files();
        if !files.iter().any(StoredFile::is_corrupt) {
            return None;
        }
        let loss = match self.config.subject.reader() {
            Some(reader) => reader.data_loss(&files, &self.config.deployment(machine.version))?,
            None => DataLoss::UNKNOWN,
        };
        Some(LostData::in_files(node, loss, &files))
    }

    /// Checks that an injected fault forces a halt of `node`, and logs the data that it has lost.
    pub(super) fn check_halt(&mut self, node: Node, reason: &str, damaged: bool) {
        match self.lost_data(node).filter(LostData::permits_halt) {
            Some(lost) => self.ctx.emit(&Event::Effect {
                node,
                kind: "excused",
                harm: Some(format_args!("it may halt, because {lost}")),
            }),
            None => self
                .storage_checks
                .check_unforced_halt(node, reason, damaged),
        }
    }

    /// Names the lost data that leaves the `healed` replicas without a quorum of a configuration
    /// that the cluster needs, if there is such data. A configuration that was only requested does
    /// not count, because it cannot keep the current voters from choosing it.
    pub fn excuse_for_stall(&self, healed: &[Node]) -> Option<String> {
        let mut needed = self.operator.log.needed().iter();
        needed.find_map(|configuration| self.excuse_in(configuration, healed))
    }

    fn excuse_in(&self, configuration: &Configuration, healed: &[Node]) -> Option<String> {
        let mut quorums = self.quorums_of(&configuration.voters);
        let is_available =
            |voter: &Member| healed.contains(&voter.node) || !self.operator.log.holds(*voter);
        quorums.retain(|quorum| quorum.iter().all(is_available));
        let mut losses = BTreeSet::new();
        for quorum in quorums {
            let loss = |voter: &Member| self.why_unable_to_vote(*voter, configuration.epoch);
            losses.insert(quorum.iter().find_map(loss)?.to_string());
        }
        let losses = Vec::from_iter(losses).join(", and ");
        (!losses.is_empty())
            .then(|| format!("no quorum of {configuration} can vote, because {losses}"))
    }

    fn why_unable_to_vote(&self, voter: Member, epoch: u64) -> Option<LostData> {
        let node = voter.node;
        if !self.operator.log.holds(voter) {
            return Some(LostData::irreparable(node, "its disk", None));
        }
        let reports_repairs = self.instrumentation.is_checked()
            && self.config.subject.tells_facts() == FactLevel::All;
        let votes = reports_repairs
            && self.machines[node].is_serving()
            && !self.instrumentation.is_repairing(node);
        self.lost_data(node)
            .filter(|lost| lost.permits_halt() || (lost.prevents_voting_in(epoch) && !votes))
    }
}
