//! A promise or a vote that was picked for the fencing audit, and what it is put through.

use synod_adapter::contract::Links;
use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_port::files::Bytes;
use synod_scenario::fault::{Fault, MessageFault};
use synod_scenario::plan::Plan;

/// What a pledge is put through. But for a bridge, what the candidate says is held back meanwhile.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trial {
    /// Nothing: whoever gave it goes on with the others.
    Time,
    /// Whoever gave it loses its power, with all that it had not synced, and goes on with the
    /// others.
    PowerLoss,
    /// As before, and what it synced last rots while it has no power, with all copies of it.
    Rot,
    /// The same, and the copies stay sound.
    OneRots,
    /// Whoever gave it loses its disk, and goes on with an empty one.
    DiskLoss,
    /// It comes twice, to a candidate that with whoever gave it is cut off from the others.
    Twice,
    /// Whoever led before ends what is under way, and is gone then.
    Succession,
    /// Whoever gave it hears the candidate and whoever led before, and they do not hear each other.
    Bridge,
}

impl Trial {
    /// What becomes of whoever gave the pledge, or of the pledge.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::Time => "went on with the others",
            Self::PowerLoss => "lost its power",
            Self::Rot => "lost its power and found files rotten",
            Self::OneRots => "lost its power and found one file rotten",
            Self::DiskLoss => "lost its disk",
            Self::Twice => "was heard twice",
            Self::Succession => "saw the leader before leave",
            Self::Bridge => "heard both leaders alone",
        }
    }

    /// Whether whoever gave the pledge loses more than was not synced.
    pub(super) const fn costs_a_copy(self) -> bool {
        matches!(self, Self::Rot | Self::OneRots | Self::DiskLoss)
    }

    /// Whether in the end nobody is left but a quorum.
    pub(super) const fn leaves_few(self) -> bool {
        matches!(self, Self::Succession | Self::Bridge)
    }

    /// Those that are within the faults of the run, over links that keep so much.
    pub(super) fn within(plan: &Plan, links: Links) -> Vec<Self> {
        let rots = plan
            .faults()
            .any(|fault| matches!(fault, Fault::BitRot { .. } | Fault::SectorError { .. }));
        let is_copy = |fault: &Fault| {
            let fault = match fault {
                Fault::Messages { fault, .. } => Some(fault),
                _ => None,
            };
            matches!(fault, Some(MessageFault::Duplicate { .. }))
        };
        // Of three replicas two are a quorum, and nothing is wrong with leading them.
        let copies = links == Links::Datagrams
            && plan.cluster.replicas > 3
            && (plan.network.duplicate > 0 || plan.faults().any(is_copy));
        let loses = plan
            .faults()
            .any(|fault| matches!(fault, Fault::DiskLoss(_)));
        let mut trials = vec![Self::PowerLoss, Self::Succession, Self::Time, Self::Bridge];
        if loses {
            trials.push(Self::DiskLoss);
        }
        if rots {
            trials.extend([Self::Rot, Self::OneRots]);
        }
        if copies {
            trials.push(Self::Twice);
        }
        trials
    }
}

/// What keeps out a leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Word {
    /// A promise.
    Promise,
    /// A vote at a higher ballot.
    Vote,
}

/// A promise or a vote that was picked for an audit.
#[derive(Clone, Debug)]
pub struct Pledge {
    /// Which of them.
    pub word: Word,
    /// Who gave it.
    pub from: Node,
    /// The candidate.
    pub to: Node,
    /// What it is put through, each time from the beginning.
    pub trials: Vec<Trial>,
    /// As it was sent.
    pub(super) bytes: Bytes,
}

/// A pledge that is put through something, and whether it holds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fence {
    /// Who gave it.
    pub by: Node,
    /// To whom it was given.
    pub ballot: BallotPair,
    /// Whoever gave it has voted for an older leader since.
    pub fell: bool,
}

impl Pledge {
    /// What was pledged to whom.
    #[must_use]
    pub fn words(&self) -> String {
        let pledged = match self.word {
            Word::Promise => "promised",
            Word::Vote => "voted for",
        };
        format!("{} {pledged} {}", self.from, self.to)
    }

    /// What was pledged, and what it is put through.
    #[must_use]
    pub fn story(&self, trial: Trial) -> String {
        format!("{} and {}", self.words(), trial.words())
    }

    /// Who waits while the others go on.
    pub(super) fn apart(&self, trial: Trial) -> Vec<Node> {
        match trial {
            Trial::Twice => vec![self.from, self.to],
            _ => vec![self.to],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::testing;

    #[test]
    fn nothing_is_heard_twice_over_links_that_keep_it_from_that() {
        let mut plan = testing::plan(5);
        plan.network.duplicate = 1;
        let twice = |links| Trial::within(&plan, links).contains(&Trial::Twice);
        assert_eq!(
            [Links::Datagrams, Links::Fifo, Links::Sessions].map(twice),
            [true, false, false]
        );
    }
}
