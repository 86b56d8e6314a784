//! Human-readable formats of ballots, hashes, message faults and instrumentation events.

use std::fmt::{self, Formatter};

use super::shown_ballot::at_ballot;
use synod_adapter::fact::{BallotPair, Fact, ROUNDS_PER_ERA};
use synod_port::files::DiskError;

use crate::trace::event::MessageFate;

/// Wraps a value to display it as in the event log.
///
/// A ballot is `round.replica`, or `era.round.replica` from [`ROUNDS_PER_ERA`] rounds on. A hash is
/// its upper 32 bits in hexadecimal. A [`MessageFate`] or a [`Fact`] is the predicate of a sentence
/// about a message or a replica.
pub struct Pretty<T>(pub T);

/// Formats a log value by its hash. At the end of a run, the event log replaces this text with the
/// value's operations if they are known.
pub(super) fn unnamed_value(hash: u64) -> String {
    format!("value {}", Pretty(hash))
}

impl fmt::Display for Pretty<BallotPair> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (round, node) = (self.0.0, synod_adapter::ids::Node(self.0.1));
        match round / ROUNDS_PER_ERA {
            0 => write!(f, "{round}.{node}"),
            era => write!(f, "{era}.{}.{node}", round % ROUNDS_PER_ERA),
        }
    }
}

impl fmt::Display for Pretty<u64> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0 >> 32)
    }
}

impl fmt::Display for Pretty<MessageFate> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            MessageFate::Lost => "is dropped",
            MessageFate::Waits => "is held back",
            MessageFate::Late => "is delayed",
            MessageFate::Again => "is duplicated",
            MessageFate::Damaged => "is corrupted",
            MessageFate::Overtaken => "is reordered",
            MessageFate::Told => "is overridden",
        })
    }
}

impl fmt::Display for Pretty<DiskError> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            DiskError::NoSpace => "the disk is full (no space left)",
            DiskError::Io => "I/O error",
            DiskError::NotFound => "no such file",
            DiskError::Exists => "the file exists",
        })
    }
}

/// Says why a message was affected. `cause` is a name from the fault counters, which `--kind` takes.
pub(super) fn message_fault_cause(cause: &str) -> String {
    let agent = match cause {
        "partition" => return "by a partition".to_owned(),
        "clog" => "a clogged link",
        "slow-link" => "a slow link",
        "network.queue" => "limited bandwidth",
        "network.loss" => "random packet loss",
        "network.duplicate" | "network.corrupt" => "a random network fault",
        "reorder" => "varying latency",
        "override" => "the scenario",
        _ => "a targeted fault",
    };
    format!("by {agent} ({cause})")
}

impl fmt::Display for Pretty<&Fact> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self.0 {
            Fact::Recovered {
                promised,
                chosen_below,
                torn,
            } => {
                let tail = if torn {
                    ", after truncating a torn log tail"
                } else {
                    ""
                };
                match promised {
                    (0, _) => f.write_str("recovers with no promise")?,
                    _ => write!(f, "recovers with a promise of ballot {}", Pretty(promised))?,
                }
                match chosen_below {
                    0 => write!(f, " and no committed slots{tail}"),
                    _ => write!(f, " and the slots below {chosen_below} committed{tail}"),
                }
            }
            Fact::Promised(ballot) => write!(f, "promises ballot {}", Pretty(ballot)),
            Fact::Voted {
                slot,
                ballot,
                value,
            } => write!(
                f,
                "accepts slot {slot} at ballot {}: {}",
                Pretty(ballot),
                unnamed_value(value)
            ),
            Fact::Campaigned(ballot) => write!(f, "campaigns{}", at_ballot(ballot)),
            Fact::Led(ballot) => write!(f, "becomes leader{}", at_ballot(ballot)),
            Fact::SteppedDown(ballot) => write!(f, "steps down from ballot {}", Pretty(ballot)),
            Fact::Chosen { slot, value } => {
                write!(f, "commits slot {slot}: {}", unnamed_value(value))
            }
            Fact::Decided { below: 0 } => f.write_str("has no committed slots"),
            Fact::Decided { below } => write!(f, "commits all slots below {below}"),
            Fact::Applied { slot, value, state } => write!(
                f,
                "applies slot {slot}: {}, state digest {}",
                unnamed_value(value),
                Pretty(state)
            ),
            Fact::Installed { below, state } => write!(
                f,
                "installs a snapshot of the slots below {below}, state digest {}",
                Pretty(state)
            ),
            Fact::FellBack => write!(
                f,
                "falls back to its older snapshot because the newest is corrupt"
            ),
            Fact::Resumed => write!(f, "resumes a partial snapshot transfer"),
            Fact::FoundDamage(file) => write!(f, "finds {file} corrupt and will replace it"),
            Fact::Repairs { is_chosen } => write!(
                f,
                "finds its log corrupt and stays out of quorums until {}",
                if is_chosen {
                    "it has relearned the committed slots"
                } else {
                    "the log is repaired"
                }
            ),
            Fact::Repaired {
                ballot: (0, _),
                below,
            } => write!(
                f,
                "finishes its log repair: it has all slots below {below}, which cover every lost \
                 accept"
            ),
            Fact::Repaired { ballot, below } => write!(
                f,
                "finishes its log repair: the leader of ballot {} found no accepts from slot \
                 {below} on",
                Pretty(ballot)
            ),
            Fact::Executed {
                slot,
                index,
                session,
                sequence,
            } => {
                write!(
                    f,
                    "executes request {sequence} of session {session} at log position \
                     {slot}.{index}"
                )
            }
        }
    }
}
