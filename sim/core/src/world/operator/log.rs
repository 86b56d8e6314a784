//! The simulator's record of a cluster's membership.

use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member, MembershipChange};

use crate::world::config::RunConfig;

/// The identity on a machine's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskIdentity {
    /// The disk was formatted for a new member, which has not reported its identity yet.
    Pending,
    /// The disk belongs to this replica, which need not be a member.
    Of(Member),
    /// The disk was erased, or formatted again under its old identity.
    Void,
    /// The removal of the disk's member has begun, so no quorum counts it.
    Leaving,
}

/// The changes that the operator has requested, and the configurations that replicas have reported.
///
/// Requests and wiped disks are the simulator's own knowledge. Configurations come from
/// [`Process::membership`](synod_adapter::Process::membership), so they are the same at every probe
/// level. In a run without the operator, the only configuration is that of the founders.
#[derive(Clone, Debug)]
pub struct MembershipLog {
    founders: Vec<Node>,
    requests: Vec<MembershipChange>,
    /// One entry for each reported epoch, in ascending order. Never empty.
    configurations: Vec<Configuration>,
    /// The index of the newest configuration that is known to be complete.
    complete: usize,
    disks: Vec<DiskIdentity>,
    /// One bit for each machine that the operator has powered off.
    shut_down: u16,
}

impl MembershipLog {
    pub(crate) fn new(config: &RunConfig) -> Self {
        let founders = config.plan.cluster.founders();
        let voters = founders.iter().copied().map(Member::founder).collect();
        let version = match config.platform.has_admin_tasks() {
            true => config.initial_version(founders[0]),
            false => *config.subject.versions().start(),
        };
        let disk = |node| {
            if founders.contains(&node) {
                DiskIdentity::Of(Member::founder(node))
            } else {
                DiskIdentity::Pending
            }
        };
        Self {
            requests: Vec::new(),
            configurations: vec![Configuration::new(0, version, voters, Vec::new())],
            complete: 0,
            disks: config.replicas().map(disk).collect(),
            shut_down: config
                .replicas()
                .map(|it| u16::from(config.starts_off(it)) << it.0)
                .sum(),
            founders,
        }
    }

    /// Returns the initial voters, in ascending order.
    pub fn founders(&self) -> &[Node] {
        &self.founders
    }

    /// Returns every distinct change that the operator has sent, oldest first.
    pub fn requests(&self) -> &[MembershipChange] {
        &self.requests
    }

    /// Returns the configuration of each epoch so far, starting with the founders.
    pub fn configurations(&self) -> &[Configuration] {
        &self.configurations
    }

    /// Returns the newest configuration that any replica has reported.
    pub fn latest(&self) -> &Configuration {
        &self.configurations[self.configurations.len() - 1]
    }

    /// Returns whether the latest configuration is complete.
    pub const fn is_complete(&self) -> bool {
        self.complete + 1 == self.configurations.len()
    }

    /// Returns the requests that can still take effect, because they name the latest epoch.
    pub fn open_requests(&self) -> impl Iterator<Item = &MembershipChange> {
        let epoch = self.latest().epoch;
        self.requests.iter().filter(move |it| it.epoch == epoch)
    }

    /// Returns each set of voters on which the cluster may depend now or after an open request.
    pub fn possible(&self) -> impl Iterator<Item = &[Member]> {
        let needed = self.needed().iter();
        let requested = self.open_requests().map(|it| &it.voters[..]);
        needed.map(|it| &it.voters[..]).chain(requested)
    }

    /// Returns whether the disk of `member` is still in its machine. It may be corrupt.
    pub fn holds(&self, member: Member) -> bool {
        self.disk(member.node) == DiskIdentity::Of(member)
    }

    /// Returns whether `member` belongs to an earlier configuration, but not to the latest.
    pub fn is_removed(&self, member: Member) -> bool {
        !self.latest().contains(member) && self.configurations.iter().any(|it| it.contains(member))
    }

    /// Returns whether `member` belongs to the complete configuration or to a later one.
    pub fn is_needed(&self, member: Member) -> bool {
        self.needed().iter().any(|it| it.contains(member))
    }

    /// Returns the complete configuration and all later ones.
    pub(crate) fn needed(&self) -> &[Configuration] {
        &self.configurations[self.complete..]
    }

    /// Returns whether the operator has powered off `node` after its removal.
    pub(crate) const fn is_shut_down(&self, node: Node) -> bool {
        self.shut_down & 1 << node.0 != 0
    }

    pub(crate) fn disk(&self, node: Node) -> DiskIdentity {
        self.disks[usize::from(node.0)]
    }

    pub(crate) fn set_disk(&mut self, node: Node, identity: DiskIdentity) {
        self.disks[usize::from(node.0)] = identity;
    }

    pub(crate) const fn set_shut_down(&mut self, node: Node, is_off: bool) {
        self.shut_down = self.shut_down & !(1 << node.0) | (is_off as u16) << node.0;
    }

    pub(crate) fn record_request(&mut self, change: &MembershipChange) {
        self.requests.push(change.clone());
    }

    /// Records a reported configuration, if its epoch or its version is the highest so far.
    pub(crate) fn record_configuration(&mut self, reported: &Configuration) {
        let version = self.latest().version.max(reported.version);
        if reported.epoch > self.latest().epoch {
            self.configurations.push(reported.clone());
        }
        let last = self.configurations.len() - 1;
        self.configurations[last].version = version;
    }

    /// Records that the configuration of `epoch` is complete. Returns whether that is news.
    pub(crate) fn record_completion(&mut self, epoch: u64) -> bool {
        let index = self.configurations.iter().rposition(|it| it.epoch == epoch);
        let newer = index.filter(|index| *index > self.complete);
        self.complete = newer.unwrap_or(self.complete);
        newer.is_some()
    }
}
