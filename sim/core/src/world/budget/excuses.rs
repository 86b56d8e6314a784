//! Decides whether lost data or a lost report of free space forces a stall, and names that loss.
//!
//! A loss is derived from the injected faults and the simulated disks. An engine's own reports can
//! only rule an excuse out.

use std::collections::BTreeSet;

use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_adapter::process::FactLevel;

use super::Budget;
use crate::world::instrumentation::Instrumentation;
use crate::world::lost_data::LostData;

/// A read-only view that finds the lost data which excuses a failure to make progress.
pub(crate) struct Excuses<'a> {
    pub budget: Budget<'a>,
    pub instrumentation: &'a Instrumentation,
}

impl Excuses<'_> {
    /// Names the lost data that leaves the `healed` replicas without a quorum of a configuration
    /// that the cluster needs, if there is such data. A configuration that was only requested does
    /// not count, because it cannot keep the current voters from choosing it.
    pub fn for_stall(&self, healed: &[Node]) -> Option<String> {
        let mut needed = self.budget.membership.log.needed().iter();
        let lost_data = needed.find_map(|configuration| self.excuse_in(configuration, healed));
        lost_data.or_else(|| self.stale_space_report(healed))
    }

    /// Names an absent voter that limits the state, if a fault had reduced a disk. Without a report of that voter, a
    /// leader knows only the smallest disk.
    fn stale_space_report(&self, healed: &[Node]) -> Option<String> {
        let machines = self.budget.machines;
        let processes = healed
            .iter()
            .filter_map(|it| machines[*it].process.as_ref());
        let mut limiting = processes.filter_map(|it| it.space_limited_by());
        let is_absent = |node: &Node| !healed.contains(node) || !self.budget.must_converge(*node);
        let was_reduced = (self.budget.config.replicas()).any(|it| machines[it].disk.was_reduced);
        let voter = limiting.find(|it| was_reduced && is_absent(it))?;
        Some(format!(
            "{voter} cannot report that its disk has space again"
        ))
    }

    fn excuse_in(&self, configuration: &Configuration, healed: &[Node]) -> Option<String> {
        let mut quorums = self.budget.quorums_of(&configuration.voters);
        let is_available = |voter: &Member| {
            healed.contains(&voter.node) || !self.budget.membership.log.holds(*voter)
        };
        quorums.retain(|quorum| quorum.iter().all(is_available));
        let mut losses = BTreeSet::new();
        let reader = self.budget.config.subject.reader();
        let epoch = reader.map_or(configuration.epoch, |it| it.ballot_epoch(configuration));
        for quorum in quorums {
            let loss = |voter: &Member| self.why_unable_to_vote(*voter, epoch);
            losses.insert(quorum.iter().find_map(loss)?.to_string());
        }
        let losses = Vec::from_iter(losses).join(", and ");
        (!losses.is_empty())
            .then(|| format!("no quorum of {configuration} can vote, because {losses}"))
    }

    fn why_unable_to_vote(&self, voter: Member, epoch: u64) -> Option<LostData> {
        let node = voter.node;
        if !self.budget.membership.log.holds(voter) {
            let is_changing =
                self.budget.config.platform.has_admin_tasks() && !self.budget.is_victim(node);
            let what = if is_changing {
                "its vote in an unfinished membership change"
            } else {
                "its disk"
            };
            return Some(LostData::irreparable(node, what, None));
        }
        let reports_repairs = self.instrumentation.is_checked()
            && self.budget.config.subject.tells_facts() == FactLevel::All;
        let votes = reports_repairs
            && self.budget.machines[node].is_serving()
            && !self.instrumentation.is_repairing(node);
        self.budget
            .lost_data(node)
            .filter(|lost| lost.permits_halt() || (lost.prevents_voting_in(epoch) && !votes))
    }
}
