//! A reference model of Paxos that checks commits, proposals and the contents of messages.
//!
//! The model derives the chosen values from the accepts (phase 2b) that its caller records. A
//! ballot's quorum is a majority of the voters that the chosen change of its era names.

use synod_engine::codec::membership::decode_change;
use synod_engine::command::Value;
use synod_engine::ids::{Ballot, Era, NodeId, NodeSet, Slot};
use synod_engine::message::Message;

use crate::violation::Violation;

/// An acceptor's acceptance of a value (phase 2b).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct AcceptRecord {
    /// The slot.
    pub slot: u64,
    /// The acceptor.
    pub acceptor: NodeId,
    /// The ballot of the proposal.
    pub ballot: Ballot,
    /// A digest of the value.
    pub value: u64,
    /// Whether the accept was lost in a corrupt log. It still counts towards choosing the value,
    /// but the acceptor need not report it in a promise.
    pub lost: bool,
    /// The era that the value starts and its voters, if the value is a membership change.
    pub change: Option<(Era, NodeSet)>,
}

impl AcceptRecord {
    /// Returns the record of an accept that is not lost.
    pub fn new(slot: Slot, acceptor: NodeId, ballot: Ballot, value: &Value) -> Self {
        Self {
            slot: slot.0,
            acceptor,
            ballot,
            value: digest(&value.0),
            lost: false,
            change: decode_change(value).map(|next| (next.era(), next.voter_nodes())),
        }
    }
}

/// An era whose change is chosen.
#[derive(Clone, Copy, Debug)]
struct ChosenEra {
    /// The first slot in which a ballot of an earlier era must not choose a value. `None` for the
    /// founding era and the version raise, which no stop precedes.
    first_slot: Option<u64>,
    voters: NodeSet,
}

/// The accepts, proposals and committed values so far.
#[derive(Clone, Debug)]
pub struct ReferenceModel {
    /// The eras so far, indexed by number.
    eras: Vec<ChosenEra>,
    accepts: Vec<AcceptRecord>,
    proposed: Vec<(Ballot, u64, u64)>,
    taken: Vec<Option<u64>>,
}

/// Returns the 64-bit hash that identifies a value.
pub fn digest(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

impl ReferenceModel {
    /// Creates an empty model of a cluster with this many founders.
    pub fn new(founders: u8) -> Self {
        let founding = ChosenEra {
            first_slot: None,
            voters: (0..founders).map(NodeId).collect(),
        };
        Self {
            eras: vec![founding],
            accepts: Vec::new(),
            proposed: Vec::new(),
            taken: Vec::new(),
        }
    }

    fn era_of(&self, ballot: Ballot) -> Option<&ChosenEra> {
        self.eras.get(usize::try_from(ballot.era().0).ok()?)
    }

    /// Returns whether the nodes for which `counts` holds are a quorum of `ballot`.
    fn is_quorum(&self, ballot: Ballot, counts: impl Fn(&NodeId) -> bool) -> bool {
        self.era_of(ballot)
            .is_some_and(|era| era.voters.iter().filter(counts).count() > era.voters.len() / 2)
    }

    /// Returns whether a quorum has made the same accept as `cast`.
    fn has_quorum(&self, cast: &AcceptRecord) -> bool {
        let same = |other: &&AcceptRecord| {
            (other.slot, other.ballot, other.value) == (cast.slot, cast.ballot, cast.value)
        };
        let acceptors = self.accepts.iter().filter(same).map(|other| other.acceptor);
        let acceptors: NodeSet = acceptors.collect();
        self.is_quorum(cast.ballot, |node| acceptors.contains(*node))
    }

    /// Records an accept, and the eras that begin as a result.
    pub fn record_accept(&mut self, cast: AcceptRecord) {
        self.accepts.push(cast);
        while let Some(next) = cast.change.and_then(|_| self.next_era()) {
            self.eras.push(next);
        }
    }

    /// Returns the era after the last known one, if its change is chosen.
    fn next_era(&self) -> Option<ChosenEra> {
        let next = Era(self.eras.len() as u64);
        self.accepts.iter().find_map(|cast| {
            let (_, voters) = cast.change.filter(|(era, _)| *era == next)?;
            let first_slot = (next > Era(1)).then_some(cast.slot + 1);
            self.has_quorum(cast)
                .then_some(ChosenEra { first_slot, voters })
        })
    }

    /// Checks that no ballot has chosen a value behind the stop that ends its era.
    fn check_stops(&self) -> Result<(), Violation> {
        let is_behind_stop = |cast: &&AcceptRecord| {
            let next = usize::try_from(cast.ballot.era().next().0).ok();
            let end = next.and_then(|next| self.eras.get(next)?.first_slot);
            end.is_some_and(|end| cast.slot >= end) && self.has_quorum(cast)
        };
        match self.accepts.iter().find(is_behind_stop) {
            Some(cast) => Err(Violation::ChosenBehindStop(cast.ballot, cast.slot)),
            None => Ok(()),
        }
    }

    /// Records that `node` committed `value` in `slot`.
    ///
    /// # Errors
    /// If no quorum accepted the value at one ballot, a different value was committed earlier, or a
    /// value is chosen behind a stop.
    pub fn record_commit(&mut self, node: NodeId, slot: u64, value: u64) -> Result<(), Violation> {
        if !self.is_chosen(slot, Some(value)) {
            return Err(Violation::CommitWithoutQuorum(node, slot));
        }
        let at = usize::try_from(slot).unwrap_or(usize::MAX);
        if self.taken.len() <= at {
            self.taken.resize(at + 1, None);
        }
        match self.taken[at].replace(value) {
            Some(other) if other != value => Err(Violation::ConflictingCommit(node, slot)),
            _ => self.check_stops(),
        }
    }

    /// Returns whether every accept of `value` in `slot` has a ballot higher than `ballot`.
    pub fn is_accepted_only_above(&self, ballot: Ballot, slot: u64, value: u64) -> bool {
        let same = |cast: &&AcceptRecord| cast.slot == slot && cast.value == value;
        self.accepts
            .iter()
            .filter(same)
            .all(|cast| cast.ballot > ballot)
    }

    /// Returns whether a quorum accepted `value` in `slot` at one ballot. `None` matches any value.
    pub fn is_chosen(&self, slot: u64, value: Option<u64>) -> bool {
        self.accepts.iter().any(|cast| {
            cast.slot == slot
                && value.is_none_or(|value| cast.value == value)
                && self.has_quorum(cast)
        })
    }

    /// Records a proposal. `promised` returns each node's current promise.
    ///
    /// # Errors
    /// If a different value can still be chosen at a lower ballot, or was proposed at this ballot,
    /// or if the proposer is not a voter of the slot's era.
    pub fn propose(
        &mut self,
        ballot: Ballot,
        slot: u64,
        value: u64,
        promised: impl Fn(NodeId) -> Ballot,
    ) -> Result<(), Violation> {
        let before = self
            .proposed
            .iter()
            .find(|(other, at, _)| (*other, *at) == (ballot, slot));
        if let Some((_, _, before)) = before {
            return if *before == value {
                Ok(())
            } else {
                Err(Violation::ConflictingProposal(ballot, slot))
            };
        }
        self.proposed.push((ballot, slot, value));
        let is_in_era =
            |era: &ChosenEra| era.voters.contains(ballot.node) && Some(slot) >= era.first_slot;
        if !self.era_of(ballot).is_some_and(is_in_era) {
            return Err(Violation::ProposalOutsideEra(ballot, slot));
        }
        let lower =
            |cast: &&AcceptRecord| cast.slot == slot && cast.ballot < ballot && cast.value != value;
        for other in self.accepts.iter().filter(lower) {
            let can = |node: &NodeId| {
                let voted = self.accepts.iter().any(|cast| {
                    (cast.slot, cast.acceptor, cast.ballot) == (slot, *node, other.ballot)
                });
                voted || promised(*node) <= other.ballot
            };
            if self.is_quorum(other.ballot, can) {
                return Err(Violation::UnsafeProposal(ballot, slot, other.ballot));
            }
        }
        Ok(())
    }

    /// Checks that the contents of a message are true.
    ///
    /// # Errors
    /// If the message omits one of the sender's accepts, acknowledges an accept that did not
    /// happen, or reports a slot or value as chosen that is not.
    pub fn check_message(&self, sender: NodeId, message: &Message) -> Result<(), Violation> {
        match message {
            Message::Promise {
                ballot,
                from,
                votes,
                next,
                chosen_below,
            } => {
                for vote in votes.iter().filter(|vote| vote.chosen) {
                    self.check_chosen_value(sender, vote.slot.0, &vote.value.0)?;
                }
                let page = from.0..next.map_or(u64::MAX, |next| next.0);
                let is_reported = |cast: &&AcceptRecord| {
                    votes.iter().any(|vote| {
                        vote.slot.0 == cast.slot
                            && (vote.chosen
                                || vote.ballot > cast.ballot
                                || (vote.ballot == cast.ballot
                                    && digest(&vote.value.0) == cast.value))
                    })
                };
                let must_report = |cast: &&AcceptRecord| {
                    cast.acceptor == sender
                        && !cast.lost
                        && cast.ballot < *ballot
                        && page.contains(&cast.slot)
                };
                match self
                    .accepts
                    .iter()
                    .filter(must_report)
                    .find(|cast| !is_reported(cast))
                {
                    Some(cast) => Err(Violation::OmittedAccept(
                        sender,
                        *ballot,
                        cast.slot,
                        cast.ballot,
                    )),
                    None => self.check_commit_index(sender, *chosen_below),
                }
            }
            Message::Accepted { ballot, slots } => {
                let voted = |slot: &Slot| {
                    self.accepts.iter().any(|cast| {
                        (cast.slot, cast.acceptor, cast.ballot) == (slot.0, sender, *ballot)
                    })
                };
                match slots.iter().find(|slot| !voted(slot)) {
                    Some(slot) => Err(Violation::FalseAcknowledgement(sender, slot.0, *ballot)),
                    None => Ok(()),
                }
            }
            Message::Accept { chosen_below, .. }
            | Message::Heartbeat { chosen_below, .. }
            | Message::HeartbeatReply { chosen_below, .. } => {
                self.check_commit_index(sender, *chosen_below)
            }
            Message::CatchUpReply {
                from,
                values,
                chosen_below,
            } => {
                for (slot, value) in (from.0..).zip(values) {
                    self.check_chosen_value(sender, slot, &value.0)?;
                }
                self.check_commit_index(sender, *chosen_below)
            }
            _ => Ok(()),
        }
    }

    fn check_chosen_value(&self, sender: NodeId, slot: u64, value: &[u8]) -> Result<(), Violation> {
        if self.is_chosen(slot, Some(digest(value))) {
            return Ok(());
        }
        Err(Violation::FalseChosenValue(sender, slot))
    }

    fn check_commit_index(&self, sender: NodeId, below: Slot) -> Result<(), Violation> {
        match (0..below.0).find(|slot| !self.is_chosen(*slot, None)) {
            Some(slot) => Err(Violation::FalseCommitIndex(sender, slot)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ballot(round: u64, node: u8) -> Ballot {
        Ballot {
            round,
            node: NodeId(node),
        }
    }

    /// Returns a model in which three of five replicas accepted 7 in slot 0 at ballot 1.
    fn chosen() -> ReferenceModel {
        let mut ledger = ReferenceModel::new(5);
        for voter in 0..3 {
            ledger.record_accept(AcceptRecord {
                change: None,
                slot: 0,
                acceptor: NodeId(voter),
                ballot: ballot(1, 0),
                value: 7,
                lost: false,
            });
        }
        ledger
    }

    #[test]
    fn commit_without_a_quorum_is_rejected() {
        let mut ledger = chosen();
        assert_eq!(ledger.record_commit(NodeId(4), 0, 7), Ok(()));
        assert!(ledger.record_commit(NodeId(4), 0, 8).is_err());
        assert!(ledger.record_commit(NodeId(4), 1, 7).is_err());
        assert!(
            ledger.is_accepted_only_above(ballot(0, 4), 0, 7)
                && !ledger.is_accepted_only_above(ballot(1, 0), 0, 7)
        );
    }

    #[test]
    fn proposal_is_safe_only_if_no_other_value_can_be_chosen_at_a_lower_ballot() {
        let mut ledger = chosen();
        let promised = |_: NodeId| ballot(2, 0);
        assert_eq!(ledger.propose(ballot(2, 0), 0, 7, promised), Ok(()));
        assert!(ledger.propose(ballot(2, 1), 0, 8, promised).is_err());
        let mut few = ReferenceModel::new(5);
        few.accepts = chosen().accepts[..2].to_vec();
        assert_eq!(few.propose(ballot(2, 0), 0, 8, promised), Ok(()));
        assert!(
            few.propose(ballot(2, 1), 0, 8, |_| ballot(1, 0)).is_err(),
            "the other three replicas can still accept 7"
        );
    }

    #[test]
    fn omitted_accept_and_false_commit_index_are_rejected() {
        let ledger = chosen();
        let promise = |votes, next| Message::Promise {
            ballot: ballot(2, 4),
            from: Slot(0),
            votes,
            next,
            chosen_below: Slot(0),
        };
        assert!(
            ledger
                .check_message(NodeId(0), &promise(vec![], None))
                .is_err()
        );
        assert_eq!(
            ledger.check_message(NodeId(3), &promise(vec![], None)),
            Ok(())
        );
        assert_eq!(
            ledger.check_message(NodeId(0), &promise(vec![], Some(Slot(0)))),
            Ok(())
        );
        let beat = |below| Message::Heartbeat {
            ballot: ballot(1, 0),
            round: 1,
            chosen_below: Slot(below),
            reported_below: Slot(0),
        };
        assert_eq!(ledger.check_message(NodeId(0), &beat(1)), Ok(()));
        assert!(ledger.check_message(NodeId(0), &beat(2)).is_err());
    }
}
