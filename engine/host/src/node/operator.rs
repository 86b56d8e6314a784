//! Runs an operator's requests on the engine's node.

use std::io;

use synod_engine::ids::Slot;
use synod_engine::internal::first_machine_version;
use synod_engine::io::Input;
use synod_engine::leadership::TransferError;
use synod_engine::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MachineVersion, MembershipChange,
};
use synod_engine::node::Node;
use synod_engine::probe::Probe;
use synod_engine::status::{PeerHealth, Role, Status};
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::{Mono, Now, Span};

use super::address_book;
use super::event_loop::Router;
use super::readiness::{NotReadyReason, Readiness};
use crate::admin::protocol::{AdminReply, AdminRequest, Change};
use crate::data_dir::Manifest;
use crate::names::{ClusterName, NodeName};
use crate::status::NodeStatus;

/// How long after its first election a new cluster keeps clients waiting for its machine version.
const FOUNDING_DELAY: Span = Span::from_millis(2000);

/// Appends the next piece of a state, and returns whether another follows.
type SavePiece = Box<dyn FnMut(&mut Vec<u8>) -> io::Result<bool> + Send>;

/// A checkpoint of the state machine, which another task can serialise.
pub(crate) struct StateStream {
    pub applied_index: Slot,
    pub digest: u64,
    pub machine_version: MachineVersion,
    pub save: SavePiece,
}

impl StateStream {
    pub(super) fn of<M: StreamingStateMachine<Checkpoint: Send + 'static> + 'static, P: Probe>(
        node: &Node<M, P>,
    ) -> Option<Self> {
        let (applied_index, machine) = node.applied_state()?;
        let (mut checkpoint, mut pieces) = (machine.checkpoint(), 0..);
        let save = move |out: &mut Vec<u8>| {
            let mut piece = Vec::new();
            let has_more = M::save(&mut checkpoint, pieces.next().unwrap_or(0), &mut piece);
            out.append(&mut piece);
            M::save_error(&checkpoint).map_or(Ok(has_more), |error| Err(io::Error::other(error)))
        };
        let stream = Self {
            applied_index,
            digest: machine.digest(),
            machine_version: node.membership()?.machine_version,
            save: Box::new(save),
        };
        machine.io_error().is_none().then_some(stream)
    }
}

/// The state that operators' requests and the node's own upkeep need.
pub(super) struct Operator {
    cluster: ClusterName,
    /// See [`Manifest::version`].
    own_version: ClusterVersion,
    /// The machine version to which this node raises the cluster by itself.
    own_machine_version: MachineVersion,
    /// Set while clients wait for that raise. Its deadline is set once a leader is known.
    client_delay: Option<Mono>,
    is_resigned: bool,
    was_removed: bool,
    readiness: Readiness,
}

impl Operator {
    pub(super) fn new(manifest: &Manifest, own_machine_version: MachineVersion) -> Self {
        Self {
            cluster: manifest.cluster.id,
            own_version: ClusterVersion(manifest.version).min(ClusterVersion::LATEST),
            own_machine_version,
            client_delay: None,
            is_resigned: false,
            was_removed: false,
            readiness: Readiness::default(),
        }
    }

    /// Makes clients wait if the cluster may be about to start at a later machine version.
    pub(super) fn on_recovered<M: StreamingStateMachine, P: Probe>(&mut self, node: &Node<M, P>) {
        let is_empty = node
            .applied_state()
            .is_some_and(|(applied, _)| applied == Slot(0));
        let raises = self.own_machine_version > MachineVersion::FIRST;
        self.client_delay = (is_empty && raises).then_some(Mono(u64::MAX));
    }

    /// Whether requests must wait, so that the first ones do not run under older rules.
    pub(super) const fn delays_clients(&self) -> bool {
        self.client_delay.is_some()
    }

    /// Raises the versions of a new cluster, once all founders answer.
    pub(super) fn tick<M: StreamingStateMachine, P: Probe>(
        &mut self,
        node: &mut Node<M, P>,
        now: Now,
        out: &mut Router,
    ) {
        let is_due = node.membership().is_some_and(|it| {
            it.version < self.own_version || it.machine_version < self.own_machine_version
        });
        self.client_delay.take_if(|end| !is_due || *end <= now.mono);
        let Some(status) = is_due.then(|| node.status(now)).flatten() else {
            return;
        };
        if let Some(end) = self
            .client_delay
            .as_mut()
            .filter(|_| status.leader.is_some())
        {
            *end = (now.mono + FOUNDING_DELAY).min(*end);
        }
        let peers = || status.peers.iter();
        if status.role != Role::Leader || peers().any(|it| it.health != PeerHealth::Healthy) {
            return;
        }
        // A raise that keeps being refused would hide the refusal of an operator's change.
        let version = peers()
            .filter_map(|it| it.max_version)
            .fold(self.own_version, Ord::min);
        // A founder that first starts after an upgrade cannot tell by itself that the cluster is old.
        let oldest = *node.machine().machine_versions().start();
        let supported = peers()
            .map(|it| {
                first_machine_version(it)
                    .max(oldest)
                    .min(it.max_machine_version)
            })
            .fold(self.own_machine_version, Ord::min);
        let _ = match supported > status.membership.machine_version {
            true => node.raise_machine_version(now, supported, out),
            false => node.raise_version_to(now, version, out),
        };
    }

    /// Samples the node's progress, and returns the reason why it is not ready.
    pub(super) fn assess(
        &mut self,
        now: Now,
        status: &Status,
        out: &Router,
    ) -> Option<NotReadyReason> {
        let reaches =
            |leader| leader == status.member.node || out.peers.is_connected(NodeName(leader));
        let obstacle = self
            .readiness
            .assess(now.mono, status, status.leader.is_some_and(reaches));
        self.is_resigned
            .then_some(NotReadyReason::ShuttingDown)
            .or(obstacle)
    }

    /// Whether the node was already removed at the previous call.
    pub(super) const fn has_left(&mut self, is_removed: bool) -> bool {
        std::mem::replace(&mut self.was_removed, is_removed) && is_removed
    }

    /// Prepares the node to stop, which makes it unready. Returns whether it may stop.
    pub(super) fn resign<M: StreamingStateMachine, P: Probe>(
        &mut self,
        node: &mut Node<M, P>,
        now: Now,
        out: &mut Router,
    ) -> bool {
        self.is_resigned = true;
        node.prepare_to_stop(now, out);
        node.may_stop(now.mono)
    }

    pub(super) fn execute<M: StreamingStateMachine, P: Probe>(
        &mut self,
        node: &mut Node<M, P>,
        now: Now,
        request: AdminRequest,
        out: &mut Router,
    ) -> AdminReply {
        match request {
            AdminRequest::Status | AdminRequest::Backup => {}
            AdminRequest::Snapshot => node.step(now, Input::Snapshot, out),
            AdminRequest::Campaign => node.step(now, Input::Campaign, out),
            AdminRequest::RaiseVersion => return change_reply(node.raise_version(now, out)),
            AdminRequest::RaiseMachineVersion(version) => {
                return change_reply(node.raise_machine_version(now, MachineVersion(version), out));
            }
            AdminRequest::Transfer(target) => {
                return match node.transfer_leadership(now, target.map(|it| it.0), out) {
                    Ok(target) => AdminReply::Transferring(NodeName(target)),
                    Err(
                        error @ (TransferError::NotLeader { .. }
                        | TransferError::NotReady
                        | TransferError::AlreadyLeader
                        | TransferError::InProgress(_)
                        | TransferError::Reconfiguring),
                    ) => AdminReply::Retry(error.to_string()),
                    Err(error) => AdminReply::Refused(error.to_string()),
                };
            }
            AdminRequest::Reconfigure(change) => return reconfigure(node, now, change, out),
        }
        let Some(status) = node.status(now) else {
            return AdminReply::Retry("the node is recovering".to_owned());
        };
        let address_of = |node| out.peers.book().get(node).cloned();
        let reason = self.assess(now, &status, out).map(|it| it.to_string());
        let mut status = NodeStatus::new(self.cluster, &status, out.counters, reason, address_of);
        status.max_machine_version = node.machine().machine_versions().end().0;
        status.client_connections = out.clients.len() as u64;
        AdminReply::Status(Box::new(status))
    }
}

fn reconfigure<M: StreamingStateMachine, P: Probe>(
    node: &mut Node<M, P>,
    now: Now,
    wanted: Change,
    out: &mut Router,
) -> AdminReply {
    let mut change = MembershipChange::new(wanted.epoch, wanted.voters.iter().map(|it| it.0));
    change.learners = wanted.learners.iter().map(|it| it.0).collect();
    change.data = Some(address_book::encode(&wanted.addresses));
    change.force = wanted.force;
    if let Some(current) = node.membership().filter(|it| it.epoch == wanted.epoch) {
        let all = wanted.voters.iter().chain(&wanted.learners);
        let added = all
            .filter(|it| !current.contains(it.0))
            .filter_map(|it| Some((*it, wanted.addresses.get(&it.node())?.clone())));
        out.peers.edit_book(|book| book.propose(added.collect()));
    }
    let reply = change_reply(node.reconfigure(now, &change, out));
    if matches!(reply, AdminReply::Refused(_)) {
        out.peers.edit_book(|book| book.propose(Vec::new()));
    }
    reply
}

fn change_reply(result: Result<ChangeProgress, ChangeError>) -> AdminReply {
    match result {
        Ok(ChangeProgress::Complete) => AdminReply::Done,
        Ok(ChangeProgress::Waiting(nodes)) if !nodes.is_empty() => AdminReply::Retry(format!(
            "the leader waits for {nodes:?} to answer or to catch up"
        )),
        Ok(_) => AdminReply::Retry("the change is in progress".to_owned()),
        Err(
            error @ (ChangeError::NotLeader { .. }
            | ChangeError::NotReady
            | ChangeError::InProgress),
        ) => AdminReply::Retry(error.to_string()),
        Err(ChangeError::Unreachable(nodes)) => AdminReply::Refused(format!(
            "the leader cannot reach the new voters {nodes:?}; its log has the reason"
        )),
        Err(error) => AdminReply::Refused(error.to_string()),
    }
}
