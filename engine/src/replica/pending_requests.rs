//! Client requests that await a reply. A command waits until it is applied, and a read until a
//! heartbeat round confirms that this replica is still the leader.

use std::collections::{BTreeSet, VecDeque};

use synod_port::files::Bytes;

use crate::control::ReadIndexId;
use crate::hash::Table;
use crate::ids::{Ballot, ClientAddr, NodeId, NodeSet, SessionId, Slot};
use crate::message::RequestId;
use crate::probe::Probe;

/// Identifies a pending request. A nonce is unique per client, and a sequence number per session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct RequestKey {
    pub(super) id: RequestId,
    client: ClientAddr,
}

impl RequestKey {
    /// Returns the key of a request. `client` is part of the key only if `id` is a nonce.
    pub(super) const fn of(id: RequestId, client: ClientAddr) -> Self {
        let client = match id {
            RequestId::Nonce(_) => client,
            RequestId::Numbered(..) => ClientAddr(0),
        };
        Self { id, client }
    }
}

/// The commands that await a reply, each with its client and the ballot that admitted it.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct PendingCommands {
    pub(super) waiting: Table<RequestKey, (ClientAddr, Ballot)>,
}

impl PendingCommands {
    /// Removes a request that is being answered or refused. Returns its client if it was pending.
    pub(super) fn remove(&mut self, key: RequestKey) -> Option<ClientAddr> {
        // Fast path for followers, which apply every command but have no waiting clients.
        if self.waiting.is_empty() {
            return None;
        }
        self.waiting.remove(&key).map(|(from, _)| from)
    }

    /// The number of pending requests that were admitted at `ballot`.
    pub(super) fn count_admitted_at(&self, ballot: Ballot) -> usize {
        self.admitted_at(ballot).count()
    }

    /// The number of pending registrations that were admitted at `ballot`.
    pub(super) fn registrations(&self, ballot: Ballot) -> usize {
        let is_registration = |id| matches!(id, RequestId::Nonce(_));
        self.admitted_at(ballot)
            .filter(|id| is_registration(*id))
            .count()
    }

    /// The sessions of the pending commands that were admitted at `ballot`.
    pub(super) fn sessions(&self, ballot: Ballot) -> BTreeSet<SessionId> {
        let session = |id| match id {
            RequestId::Numbered(session, _) => Some(session),
            RequestId::Nonce(_) => None,
        };
        self.admitted_at(ballot).filter_map(session).collect()
    }

    fn admitted_at(&self, ballot: Ballot) -> impl Iterator<Item = RequestId> {
        let waiting = self.waiting.iter();
        let taken_in = waiting.filter(move |(_, (_, admitted_at))| *admitted_at == ballot);
        taken_in.map(|(key, _)| key.id)
    }

    /// The number of distinct ballots at which the pending requests were admitted.
    pub(super) fn ballot_count(&self) -> usize {
        let ballots = self.waiting.values().map(|(_, admitted_at)| *admitted_at);
        ballots.collect::<BTreeSet<_>>().len()
    }

    /// Drops the requests admitted before `ballot`. Their clients have long since retried
    /// elsewhere.
    pub(super) fn drop_admitted_before(&mut self, ballot: Ballot) {
        self.waiting
            .retain(|_, (_, admitted_at)| *admitted_at >= ballot);
    }

    /// Adds a request. If it was already pending, returns the ballot that admitted it before.
    pub(super) fn insert(
        &mut self,
        key: RequestKey,
        from: ClientAddr,
        ballot: Ballot,
    ) -> Option<Ballot> {
        let old = self.waiting.insert(key, (from, ballot));
        old.map(|(_, admitted_at)| admitted_at)
    }
}

/// The party that waits for the leader to confirm a read.
#[derive(Clone, Hash, Debug)]
pub(super) enum Reader {
    /// A client, which gets the result of its operation.
    Client {
        from: ClientAddr,
        id: RequestId,
        operation: Bytes,
    },
    /// A peer or the leader itself, which gets a read index.
    Replica { node: NodeId, request: ReadIndexId },
}

/// A pending read.
#[derive(Clone, Hash, Debug)]
pub(super) struct PendingRead {
    pub(super) reader: Reader,
    /// The read index: all earlier slots must be applied before the read is answered.
    pub(super) read_index: Slot,
    /// The heartbeat round that a quorum must acknowledge before the read is answered.
    pub(super) round: u64,
}

/// The pending reads, and the heartbeat rounds that confirm this replica's leadership for them.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct PendingReads {
    pub(super) queue: VecDeque<PendingRead>,
    /// The latest round that was sent.
    pub(super) round: u64,
    /// The replicas that have acknowledged `round`.
    pub(super) acks: NodeSet,
    /// The latest round that a quorum has acknowledged.
    pub(super) confirmed: u64,
}

impl PendingReads {
    /// Starts an unconfirmed round for a new ballot. Round numbers continue across ballots.
    pub(super) fn restart(&mut self) {
        self.acks = NodeSet::default();
        self.confirmed = self.round;
        self.round += 1;
    }

    /// Returns the round for the next heartbeat. This is a new round, unless a read still waits for
    /// the current round to be confirmed.
    pub(super) fn round<P: Probe>(&mut self, probe: &mut P) -> u64 {
        let pending =
            self.confirmed < self.round && self.queue.iter().any(|read| read.round <= self.round);
        if !pending {
            self.round += 1;
            if !self.bug_read_acks_of_earlier_round(probe) {
                self.acks = NodeSet::default();
            }
        }
        self.round
    }

    /// The round that each pending read waits for.
    pub(super) fn rounds(&self) -> impl Iterator<Item = u64> {
        self.queue.iter().map(|read| read.round)
    }

    pub(super) fn drain(&mut self) -> impl Iterator<Item = PendingRead> + use<> {
        std::mem::take(&mut self.queue).into_iter()
    }
}
