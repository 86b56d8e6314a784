//! The fault budget, the core and the audited quorums of a run whose membership can change.
//!
//! All three follow the configurations that *still matter*: the newest complete one, every later
//! one, and every requested one that can still be chosen
//! ([`MembershipLog::possible`](crate::world::operator::log::MembershipLog::possible)). Neither
//! instrumentation events nor checks affect that list, so they cannot affect the digest.

pub(super) mod excuses;

use synod_adapter::assumptions::majorities;
use synod_adapter::data_loss::{DataLoss, StoredFile};
use synod_adapter::ids::Node;
use synod_adapter::membership::Member;
use synod_adapter::process::Setup;

use super::config::RunConfig;
use super::injected_faults::RequiredAvailability;
use super::lost_data::LostData;
use super::machine::Machines;
use super::operator::monitor::MembershipMonitor;
use super::quorums::{JointQuorums, MachineSet};
use super::storage_checks::StorageChecks;

/// A read-only view that tells which replicas the cluster can spare, and which it can rely on.
pub(crate) struct Budget<'a> {
    pub config: &'a RunConfig,
    pub machines: &'a Machines,
    pub membership: &'a MembershipMonitor,
    pub storage_checks: &'a StorageChecks,
}

impl Budget<'_> {
    /// Returns the minimal quorums of n `voters`: those that the engine declares for n replicas.
    pub fn quorums_of(&self, voters: &[Member]) -> Vec<Vec<Member>> {
        if self.config.needs_every_voter {
            return vec![voters.to_vec()];
        }
        let replicas = u8::try_from(voters.len()).expect("at most 9 replicas");
        let setup = Setup {
            replicas,
            ..Setup::clone(&self.config.setup)
        };
        let mut quorums = self.config.subject.quorums(&setup);
        if quorums.is_empty() {
            quorums = majorities(replicas);
        }
        let voter = |position: &Node| voters.get(usize::from(position.0)).copied();
        let members = |quorum: &Vec<Node>| quorum.iter().map(voter).collect();
        quorums.iter().filter_map(members).collect()
    }

    /// Returns the quorums, of the configurations that still matter, whose members all satisfy
    /// `is_usable`.
    pub fn joint_quorums(&self, is_usable: impl Fn(Member) -> bool) -> JointQuorums {
        let of_configuration = |voters: &[Member]| {
            let usable = voters.iter().filter(|voter| is_usable(**voter));
            let usable: MachineSet = usable.map(|voter| voter.node).collect();
            let machine = |voter: &Member| usable.contains(voter.node).then_some(voter.node);
            let machines = |quorum: &Vec<Member>| quorum.iter().map(machine).collect();
            self.quorums_of(voters)
                .iter()
                .filter_map(machines)
                .collect()
        };
        let configurations = self.membership.log.possible().map(of_configuration);
        JointQuorums::new(self.config.plan.cluster.replicas, configurations.collect())
    }

    /// Returns whether the disk of `member` is in a machine that has not been powered off.
    pub fn is_present(&self, member: Member) -> bool {
        self.membership.log.holds(member) && !self.membership.log.is_shut_down(member.node)
    }

    /// Returns whether `node` counts against the fault budget: its disk is corrupt, is about to be, or
    /// has lost data for good. This reads the disk, because audits affect when the record is updated.
    pub fn is_victim(&self, node: Node) -> bool {
        let (injected, disk) = (&self.storage_checks.injected, &self.machines[node].disk);
        injected.is_victim(node)
            && (injected.permanent_loss(node).is_some()
                || disk.misdirecting().is_some()
                || !disk.corruptions_in_use(self.config.file_names).is_empty())
    }

    /// Returns whether `member` is present and not a victim.
    pub fn is_intact(&self, member: Member) -> bool {
        self.is_present(member) && !self.is_victim(member.node)
    }

    /// Returns whether every configuration in which `node` votes has an intact quorum without it.
    pub fn can_spare_disk(&self, node: Node) -> bool {
        let is_affected = |voter: &Member| voter.node == node && self.is_present(*voter);
        let remains = |voter: &Member| voter.node != node && self.is_intact(*voter);
        self.membership.log.possible().all(|voters| {
            !voters.iter().any(is_affected)
                || self
                    .quorums_of(voters)
                    .iter()
                    .any(|quorum| quorum.iter().all(remains))
        })
    }

    /// Returns the data that `node` has lost and not repaired.
    pub fn lost_data(&self, node: Node) -> Option<LostData> {
        let (injected, machine) = (&self.storage_checks.injected, &self.machines[node]);
        let permanent = injected.permanent_loss(node);
        if permanent.is_some() || !injected.has_damage(node) {
            return permanent;
        }
        let files = machine.disk.stored_files();
        if !files.iter().any(StoredFile::is_corrupt) {
            return None;
        }
        let Some(reader) = self.config.subject.reader() else {
            return Some(LostData::in_files(node, DataLoss::UNKNOWN, &files));
        };
        // The next boot reads the unsynced writes too, unless a power loss undoes them.
        let (unsynced, deployment) = (
            machine.disk.unsynced_files(),
            self.config.deployment(machine.version),
        );
        let losses = unsynced.iter().chain([&files]);
        let losses = losses.filter_map(|files| reader.data_loss(files, &deployment));
        let worst = losses.max_by_key(|loss| match loss {
            DataLoss::Accepts { last_epoch } => *last_epoch,
            _ => u64::MAX,
        });
        Some(LostData::in_files(node, worst?, &files))
    }

    /// Returns whether a diverged replica is in every quorum of a configuration that still matters. No
    /// engine can then tell which state is right.
    pub fn needs_diverged_voter(&self) -> bool {
        let injected = &self.storage_checks.injected;
        let agreeing = || self.joint_quorums(|member| !injected.has_diverged(member.node));
        injected.has_divergence() && !agreeing().is_sufficient(self.config.replicas().collect())
    }

    /// Returns the replicas to heal now.
    ///
    /// They are the fewest that include a quorum of every configuration that still matters, because
    /// some liveness bugs disappear with every further replica. The plan's core breaks ties, or is
    /// healed in full if the membership is fixed or it is more than a majority of the machines. If some
    /// configuration has no intact quorum, every machine is healed, so that the heal withholds no data.
    pub fn choose_core(&self) -> Vec<Node> {
        let planned = &self.config.plan.heal.core;
        let is_fixed = !self.config.follows_membership;
        let is_on = |node: &Node| !self.membership.log.is_shut_down(*node);
        if !self.config.may_heal_partly() {
            return self.config.replicas().filter(is_on).collect();
        }
        // The plan of any other engine has such a core from the start.
        let has_quorum =
            || !self.config.platform.lists_tolerated_faults || self.has_intact_quorums(planned);
        if is_fixed && !planned.iter().any(|node| self.is_victim(*node)) && has_quorum() {
            return planned.clone();
        }
        let preferred: MachineSet = planned.iter().copied().filter(is_on).collect();
        let is_large = planned.len() > self.machines.count() / 2 + 1;
        let required = if is_fixed || is_large || planned.len() == self.machines.count() {
            preferred
        } else {
            MachineSet::default()
        };

        self.joint_quorums(|member| self.is_intact(member))
            .smallest_set(required, preferred)
            .unwrap_or_else(|| self.config.replicas().filter(is_on).collect())
            .nodes()
            .collect()
    }

    /// Returns whether the intact replicas among `nodes` include a quorum of every configuration
    /// that still matters.
    pub fn has_intact_quorums(&self, nodes: &[Node]) -> bool {
        let intact = self.joint_quorums(|member| self.is_intact(member));
        intact.is_sufficient(nodes.iter().copied().collect())
    }

    /// Returns whether `node` must catch up after the heal: it holds a member of the latest
    /// configuration, and has lost nothing that lets it halt.
    pub fn must_converge(&self, node: Node) -> bool {
        let member = self.membership.log.latest().member_at(node);
        member.is_some_and(|member| self.is_present(member))
            && !self.lost_data(node).is_some_and(|lost| lost.permits_halt())
    }

    /// Returns the sets of machines that the last-quorum audit runs on their own. They include sets
    /// that would be quorums if a wiped machine still held its member.
    pub fn audited_quorums(&self) -> Vec<Vec<Node>> {
        let declared = self.config.quorums_after_outage();
        if declared.is_empty() || !self.config.follows_membership {
            return declared;
        }
        let present = self.joint_quorums(|member| self.is_present(member));
        let addresses = self.joint_quorums(|it| !self.membership.log.is_shut_down(it.node));
        let mut sets: Vec<_> = present.minimal_sets().collect();
        sets.extend(addresses.minimal_sets());
        sets.sort_unstable();
        sets.dedup();
        sets.iter().map(|set| set.nodes().collect()).collect()
    }

    /// Returns the guarantee that `nodes` must give when all other replicas are down.
    pub fn required_availability(&self, nodes: &[Node]) -> RequiredAvailability {
        let by_corruption = self.storage_checks.injected.required_availability(nodes);
        let has_members = || {
            let present = self.joint_quorums(|member| self.is_present(member));
            present.is_sufficient(nodes.iter().copied().collect())
        };
        if self.config.follows_membership && !has_members() {
            by_corruption.min(RequiredAvailability::Truth)
        } else {
            by_corruption
        }
    }
}
