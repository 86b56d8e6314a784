//! Who waits for an answer: commands until they are applied, reads until a round confirms that this
//! node still leads.

use std::collections::{BTreeSet, VecDeque};

use synod_port::files::Bytes;

use crate::hash::Table;
use crate::ids::{Ballot, ClientAddr, NodeSet, SessionId, Slot};
use crate::message::RequestId;
use crate::probe::Probe;

/// Names a request among all that wait: nonces are a client's own, numbers those of a session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Key {
    pub(super) id: RequestId,
    client: ClientAddr,
}

impl Key {
    /// The key of a request of this client.
    pub(super) const fn of(id: RequestId, client: ClientAddr) -> Self {
        let client = match id {
            RequestId::Nonce(_) => client,
            RequestId::Numbered(..) => ClientAddr(0),
        };
        Self { id, client }
    }
}

/// Who waits for the reply to a command, and at which ballot it was taken in.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Desk {
    pub(super) waiting: Table<Key, (ClientAddr, Ballot)>,
}

impl Desk {
    /// The request is answered, or refused: says to whom, if anybody waits for it.
    pub(super) fn leave(&mut self, key: Key) -> Option<ClientAddr> {
        // Everybody applies commands, and clients wait at a leader alone.
        if self.waiting.is_empty() {
            return None;
        }
        self.waiting.remove(&key).map(|(from, _)| from)
    }

    /// How many were taken in at this ballot, and wait.
    pub(super) fn taken_at(&self, ballot: Ballot) -> usize {
        self.taken_in(ballot).count()
    }

    /// How many registrations were taken in at this ballot, and wait.
    pub(super) fn registrations(&self, ballot: Ballot) -> usize {
        let is_one = |id| matches!(id, RequestId::Nonce(_));
        self.taken_in(ballot).filter(|id| is_one(*id)).count()
    }

    /// The sessions of the commands that were taken in at this ballot, and wait.
    pub(super) fn sessions(&self, ballot: Ballot) -> BTreeSet<SessionId> {
        let session = |id| match id {
            RequestId::Numbered(session, _) => Some(session),
            RequestId::Nonce(_) => None,
        };
        self.taken_in(ballot).filter_map(session).collect()
    }

    fn taken_in(&self, ballot: Ballot) -> impl Iterator<Item = RequestId> {
        let waiting = self.waiting.iter();
        let taken_in = waiting.filter(move |(_, (_, taken))| *taken == ballot);
        taken_in.map(|(key, _)| key.id)
    }

    /// At how many ballots those who wait were taken in.
    pub(super) fn leaderships(&self) -> usize {
        let ballots = self.waiting.values().map(|(_, taken)| *taken);
        ballots.collect::<BTreeSet<_>>().len()
    }

    /// Forgets who was taken in before this ballot: they have long asked elsewhere.
    pub(super) fn forget_before(&mut self, ballot: Ballot) {
        self.waiting.retain(|_, (_, taken)| *taken >= ballot);
    }

    /// A client asks. Says at which ballot the request was taken in before, if it waits already.
    pub(super) fn wait(&mut self, key: Key, from: ClientAddr, ballot: Ballot) -> Option<Ballot> {
        let old = self.waiting.insert(key, (from, ballot));
        old.map(|(_, taken)| taken)
    }
}

/// A read that waits.
#[derive(Clone, Hash, Debug)]
pub(super) struct Read {
    pub(super) from: ClientAddr,
    pub(super) id: RequestId,
    pub(super) operation: Bytes,
    /// All slots below must be applied first.
    pub(super) below: Slot,
    /// This confirmation round must be answered by a quorum first.
    pub(super) round: u64,
}

/// Reads and the rounds that confirm that this node still leads.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Reads {
    pub(super) queue: VecDeque<Read>,
    /// The last round that was sent.
    pub(super) round: u64,
    /// Who answered it.
    pub(super) answers: NodeSet,
    /// The last round that a quorum answered.
    pub(super) confirmed: u64,
}

impl Reads {
    /// A new ballot: rounds go on counting, and none is confirmed.
    pub(super) fn restart(&mut self) {
        self.answers = NodeSet::default();
        self.confirmed = self.round;
        self.round += 1;
    }

    /// The round that a heartbeat carries: a new one, unless reads wait for the answers to the
    /// last.
    pub(super) fn round<P: Probe>(&mut self, probe: &mut P) -> u64 {
        let pending =
            self.confirmed < self.round && self.queue.iter().any(|read| read.round <= self.round);
        if !pending {
            self.round += 1;
            if !self.bug_read_acks_of_earlier_round(probe) {
                self.answers = NodeSet::default();
            }
        }
        self.round
    }

    /// What each read waits for.
    pub(super) fn rounds(&self) -> impl Iterator<Item = u64> {
        self.queue.iter().map(|read| read.round)
    }

    pub(super) fn drain(&mut self) -> impl Iterator<Item = Read> + use<> {
        std::mem::take(&mut self.queue).into_iter()
    }
}
