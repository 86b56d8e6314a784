//! The operator's interface to a node: membership and the cluster version.

use synod_port::files::FileName;

use super::Node;
use crate::config::Config;
use crate::effects::Effects;
use crate::ids::Incarnation;
use crate::io::Sink;
use crate::log::{LogMedium, store};
use crate::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MachineVersion, MemberId, Membership,
    MembershipChange, Standing,
};
use crate::probe::Probe;
use crate::replica::Replica;
use crate::streaming::StreamingStateMachine;
use crate::time::Now;

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Returns the initial files of a member that will join an existing cluster. The host writes
    /// them like those of [`format`](Self::format).
    ///
    /// `config` is that of the founders, apart from `node`, which may be any id below 63 that no
    /// running member uses. The member draws its [identity](Self::member_id) from the entropy of its
    /// first boot, and takes part in no ballot until [`reconfigure`](Self::reconfigure) adds it. Create
    /// its node with [`with_options`](Self::with_options).
    #[must_use]
    pub fn format_new_member(config: &Config) -> Vec<(FileName, Vec<u8>)> {
        Self::format_new_member_on(config, LogMedium::Files)
    }

    /// Like [`format`](Self::format), with the log on `medium`.
    #[must_use]
    pub fn format_on(config: &Config, medium: LogMedium) -> Vec<(FileName, Vec<u8>)> {
        store::format_as(config, Incarnation(0), medium)
    }

    /// Like [`format_new_member`](Self::format_new_member), with the log on `medium`.
    #[must_use]
    pub fn format_new_member_on(config: &Config, medium: LogMedium) -> Vec<(FileName, Vec<u8>)> {
        store::format_as(config, Incarnation::NEW_MEMBER, medium)
    }

    /// Returns this node's identity, or `None` until recovery has finished.
    #[must_use]
    pub fn member_id(&self) -> Option<MemberId> {
        self.replica.as_ref().map(Replica::member_id)
    }

    /// Returns the membership that this node has applied, or `None` until recovery has finished.
    #[must_use]
    pub fn membership(&self) -> Option<&Membership> {
        self.replica.as_ref().map(Replica::membership)
    }

    /// Returns this node's relation to its cluster, or `None` until recovery has finished.
    #[must_use]
    pub fn standing(&self) -> Option<Standing> {
        self.replica.as_ref().map(Replica::standing)
    }

    /// Returns the progress of the latest change that this node knows of, or `None` until recovery
    /// has finished: `Proposed` at a leader with an undecided membership change, and otherwise
    /// `Chosen` or `Complete` for the applied [membership](Self::membership).
    #[must_use]
    pub fn change_progress(&self) -> Option<ChangeProgress> {
        self.replica.as_ref().map(Replica::change_progress)
    }

    /// Changes the cluster's members to those of `change`, and appends the resulting outputs to
    /// `out`.
    ///
    /// The call is idempotent. Repeat it at the leader until it returns
    /// [`ChangeProgress::Complete`]. The leader first lets new voters catch up, and raises a
    /// cluster at version 1 to version 2. A later call with another change replaces one that
    /// is not proposed yet. To cancel earlier changes, request the current members: that also starts a
    /// new epoch.
    ///
    /// # Errors
    /// If the change is invalid, names another epoch, or would leave the cluster without a quorum,
    /// or if this node is not the leader.
    pub fn reconfigure(
        &mut self,
        now: Now,
        change: &MembershipChange,
        out: &mut impl Sink,
    ) -> Result<ChangeProgress, ChangeError> {
        self.operate(now, out, |replica, fx| replica.reconfigure(now, change, fx))
            .unwrap_or(Err(ChangeError::NotReady))
    }

    /// Raises the cluster version to this node's [`max_version`](crate::options::Options::max_version),
    /// one version at a time, and appends the resulting outputs to `out`. After that, no member can
    /// be rolled back to a build without this version.
    ///
    /// The call is idempotent. Repeat it at the leader until it returns
    /// [`ChangeProgress::Complete`].
    ///
    /// # Errors
    /// If a member is down or runs an older build, or if this node is not the leader.
    pub fn raise_version(
        &mut self,
        now: Now,
        out: &mut impl Sink,
    ) -> Result<ChangeProgress, ChangeError> {
        self.operate(now, out, |replica, fx| replica.raise_version(now, fx))
            .unwrap_or(Err(ChangeError::NotReady))
    }

    /// Like [`raise_version`](Self::raise_version), but stops at `version`. Members can still be
    /// rolled back to any build that has it.
    ///
    /// # Errors
    /// If a member is down or runs a build without `version`, or if this node is not the leader.
    pub fn raise_version_to(
        &mut self,
        now: Now,
        version: ClusterVersion,
        out: &mut impl Sink,
    ) -> Result<ChangeProgress, ChangeError> {
        self.operate(now, out, |replica, fx| {
            replica.raise_version_to(now, version, fx)
        })
        .unwrap_or(Err(ChangeError::NotReady))
    }

    /// Raises the machine version to `version`, one version at a time, and appends the resulting outputs
    /// to `out`. The cluster version first rises to 3. After that, no member can be rolled back to a
    /// build without `version`.
    ///
    /// The call is idempotent. Repeat it at the leader until it returns
    /// [`ChangeProgress::Complete`].
    ///
    /// # Errors
    /// If a member is down or runs a build without `version`, or if this node is not the leader.
    pub fn raise_machine_version(
        &mut self,
        now: Now,
        version: MachineVersion,
        out: &mut impl Sink,
    ) -> Result<ChangeProgress, ChangeError> {
        self.operate(now, out, |replica, fx| {
            replica.raise_machine_version(now, version, fx)
        })
        .unwrap_or(Err(ChangeError::NotReady))
    }

    /// Runs an operator's command as one step. Returns `None` if the node is not running.
    pub(super) fn operate<T>(
        &mut self,
        now: Now,
        out: &mut impl Sink,
        command: impl FnOnce(&mut Replica<M, P, M::Checkpoint>, &mut Effects) -> T,
    ) -> Option<T> {
        let is_running = self.halted.is_none() && self.halting.is_none();
        let replica = self.replica.as_mut().filter(|_| is_running)?;
        let result = command(replica, &mut self.effects);
        self.flush(now, out);
        Some(result)
    }
}
