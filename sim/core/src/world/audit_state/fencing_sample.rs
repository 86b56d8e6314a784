//! The promises and accepts that are sampled for the fencing audit, and the faults that test them.

use synod_adapter::assumptions::Links;
use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, Reader};
use synod_port::files::Bytes;
use synod_scenario::plan::Plan;

/// The fault with which the fencing audit tests a promise. "The acceptor" is the replica that
/// sent the promise. Except under `Bridge`, the candidate is also isolated from the old leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FencingFault {
    /// No further fault: the acceptor continues with the other replicas.
    Time,
    /// The acceptor loses power and all unsynced data, and restarts.
    PowerLoss,
    /// Like `PowerLoss`, and the file that the acceptor synced last is corrupted, as are all copies
    /// of that file.
    Rot,
    /// Like `Rot`, but the copies stay intact.
    OneRots,
    /// The acceptor restarts with an empty disk.
    DiskLoss,
    /// The promise is delivered twice, while the acceptor and the candidate are partitioned from
    /// the other replicas.
    Twice,
    /// The old leader finishes its open requests and is stopped. Only a bare quorum around the
    /// candidate remains.
    Succession,
    /// A partition separates the candidate from the old leader, and only the acceptor reaches both.
    /// Both sides take writes, and then the candidate's side is stopped.
    Bridge,
}

impl FencingFault {
    /// Describes the fault as a verb phrase whose subject is the acceptor. Failure messages embed
    /// the phrase, so it must not contain `(` or `:`.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Time => "continued with the other replicas",
            Self::PowerLoss => "restarted after a power loss",
            Self::Rot => "lost power and had all copies of a file corrupted",
            Self::OneRots => "lost power and had one file corrupted",
            Self::DiskLoss => "lost its disk",
            Self::Twice => "had that message duplicated",
            Self::Succession => "outlived the previous leader",
            Self::Bridge => "was the only replica connected to both leaders",
        }
    }

    /// Returns whether the acceptor loses synced data.
    pub(crate) const fn loses_data(self) -> bool {
        matches!(self, Self::Rot | Self::OneRots | Self::DiskLoss)
    }

    /// Returns whether only a bare quorum is running at the end.
    pub(crate) const fn leaves_few(self) -> bool {
        matches!(self, Self::Succession | Self::Bridge)
    }

    /// Returns the faults that stay within the kinds of fault in `plan` and the guarantees of
    /// `links`. The order matters, because a random draw indexes the list.
    pub(crate) fn within(plan: &Plan, links: Links) -> Vec<Self> {
        let has = |kind: &str| plan.faults().any(|fault| fault.kind() == kind);
        let mut faults = vec![Self::PowerLoss, Self::Succession, Self::Time, Self::Bridge];
        if has("disk-loss") {
            faults.push(Self::DiskLoss);
        }
        if has("bit-rot") || has("sector-error") {
            faults.extend([Self::Rot, Self::OneRots]);
        }
        let duplicates = plan.network.duplicate > 0 || has("duplicate");
        // With three replicas, the acceptor and the candidate are a legitimate quorum.
        if duplicates && links == Links::Datagrams && plan.cluster.replicas > 3 {
            faults.push(Self::Twice);
        }
        faults
    }
}

/// The kind of message that fences out older leaders.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FencingMessage {
    /// A promise (phase 1b).
    Promise,
    /// An accept (phase 2b) at a higher ballot than that of an active leader.
    Vote,
}

/// A promise or an accept that was sampled for the fencing audit.
#[derive(Clone, Debug)]
pub struct FencingSample {
    /// The kind of the message.
    pub word: FencingMessage,
    /// The acceptor that sent the message.
    pub from: Node,
    /// The candidate or leader that the message is for.
    pub to: Node,
    /// The faults to apply, each in a fork of its own.
    pub trials: Vec<FencingFault>,
    /// The message itself.
    pub(crate) bytes: Bytes,
}

impl FencingSample {
    /// Describes the message, as in `r1 promised r2`.
    pub fn description(&self) -> String {
        let verb = match self.word {
            FencingMessage::Promise => "promised",
            FencingMessage::Vote => "acknowledged an accept to",
        };
        format!("{} {verb} {}", self.from, self.to)
    }

    /// Describes the message and `fault`, for the event log and failure messages.
    pub fn fork_description(&self, fault: FencingFault) -> String {
        format!("{} and {}", self.description(), fault.description())
    }

    /// Returns the replicas that `fault` isolates from the rest of the cluster.
    pub(crate) fn isolated_replicas(&self, fault: FencingFault) -> Vec<Node> {
        match fault {
            FencingFault::Twice => vec![self.from, self.to],
            _ => vec![self.to],
        }
    }
}

/// Returns the ballot of a promise or an accept.
pub(crate) fn fenced_ballot(reader: &dyn Reader, message: &[u8]) -> Option<BallotPair> {
    match reader.claim(message) {
        Claim::Promise(promise) => Some(promise.ballot),
        Claim::Votes(ballot, _) => Some(ballot),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::testing;

    #[test]
    fn promise_is_duplicated_only_on_datagram_links() {
        let mut plan = testing::plan(5);
        plan.network.duplicate = 1;
        let twice = |links| FencingFault::within(&plan, links).contains(&FencingFault::Twice);
        assert_eq!(
            [Links::Datagrams, Links::Fifo, Links::Sessions].map(twice),
            [true, false, false]
        );
    }
}
