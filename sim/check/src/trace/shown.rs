//! How ballots, hashes and facts are written for people.

use std::fmt::{self, Formatter};

use synod_adapter::fact::{BallotPair, Fact};

use crate::trace::event::Fate;

/// How a thing of the trace is written for people. A ballot is `round.replica`, a hash its first
/// half.
pub struct Shown<T>(pub T);

impl fmt::Display for Shown<BallotPair> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0.0, synod_adapter::ids::Node(self.0.1))
    }
}

impl fmt::Display for Shown<u64> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0 >> 32)
    }
}

impl fmt::Display for Shown<Fate> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            Fate::Lost => "is lost",
            Fate::Waits => "waits",
            Fate::Late => "takes longer",
            Fate::Again => "comes again",
            Fate::Damaged => "comes damaged",
            Fate::Overtaken => "comes behind a later one",
            Fate::Told => "goes as it is told",
        })
    }
}

impl fmt::Display for Shown<&Fact> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self.0 {
            Fact::Recovered {
                promised,
                chosen_below,
                torn,
            } => {
                let tail = if torn { ", its torn tail cut" } else { "" };
                write!(
                    f,
                    "comes back with promise {}, chosen below slot {chosen_below}{tail}",
                    Shown(promised)
                )
            }
            Fact::Promised(ballot) => write!(f, "promises {}", Shown(ballot)),
            Fact::Voted {
                slot,
                ballot,
                value,
            } => write!(
                f,
                "votes in slot {slot} at {} for {}",
                Shown(ballot),
                Shown(value)
            ),
            Fact::Campaigned(ballot) => write!(f, "campaigns at {}", Shown(ballot)),
            Fact::Led(ballot) => write!(f, "leads at {}", Shown(ballot)),
            Fact::SteppedDown(ballot) => write!(f, "leads no more at {}", Shown(ballot)),
            Fact::Chosen { slot, value } => write!(f, "knows that slot {slot} is {}", Shown(value)),
            Fact::Decided { below } => write!(f, "knows that all slots below {below} are decided"),
            Fact::Applied { slot, value, state } => write!(
                f,
                "applies slot {slot}, {}, and is in state {}",
                Shown(value),
                Shown(state)
            ),
            Fact::Installed { below, state } => write!(
                f,
                "goes on from a snapshot of all slots below {below}, in state {}",
                Shown(state)
            ),
            Fact::FellBack => write!(
                f,
                "comes back from its older snapshot, for the newest is damaged"
            ),
            Fact::Resumed => write!(f, "goes on with a snapshot of which it had a part"),
            Fact::FoundDamage(file) => write!(f, "finds {file} damaged, and replaces it"),
            Fact::Repairs { is_chosen } => write!(
                f,
                "has a damaged log, and votes for nothing until {}",
                if is_chosen {
                    "it has learned again what was chosen"
                } else {
                    "it is repaired"
                }
            ),
            Fact::Repaired {
                ballot: (0, _),
                below,
            } => write!(
                f,
                "is repaired: it knows all slots below {below}, and what its log lost was in those"
            ),
            Fact::Repaired { ballot, below } => write!(
                f,
                "is repaired: {} was told of nothing from slot {below} on",
                Shown(ballot)
            ),
            Fact::Executed {
                slot,
                index,
                session,
                sequence,
            } => {
                write!(
                    f,
                    "executes request {sequence} of session {session} at {slot}.{index}"
                )
            }
        }
    }
}
