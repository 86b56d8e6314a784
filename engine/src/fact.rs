//! Instrumentation events, which a replica reports to checkers through its probe. They never affect
//! a message, a file or a decision.

use synod_port::files::FileName;

use crate::command::Value;
use crate::ids::{Ballot, CommandPosition, Sequence, SessionId, Slot};

/// An instrumentation event: a protocol step that the replica reports having taken.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fact {
    /// Recovery at startup has read the promise and the log.
    Recovered {
        /// The recovered promise.
        promised: Ballot,
        /// The recovered commit index: the first slot that is not known to be chosen.
        chosen_below: Slot,
        /// Whether an incomplete write was cut from the end of the log.
        torn: bool,
    },
    /// The promise was raised to this ballot. It is not durable yet.
    Promised(Ballot),
    /// The acceptor accepted a value (phase 2b). The accept is not durable yet.
    Voted {
        /// The slot.
        slot: Slot,
        /// The ballot.
        ballot: Ballot,
        /// The value.
        value: Value,
    },
    /// The replica became a candidate at this ballot.
    Campaigned(Ballot),
    /// The replica completed phase 1 and leads at this ballot.
    Led(Ballot),
    /// The replica stopped leading at this ballot.
    SteppedDown(Ballot),
    /// The replica learned that a value is chosen.
    Chosen {
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
    },
    /// The replica applied a slot.
    Applied {
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
        /// A digest of the replicated state after the slot.
        state: u64,
    },
    /// The replica loaded a snapshot: its own at startup, or a peer's.
    Installed {
        /// The first slot that the snapshot does not cover.
        below: Slot,
        /// A digest of the state in the snapshot.
        state: u64,
    },
    /// The newest snapshot is corrupt, so recovery used an older snapshot.
    FellBack,
    /// A snapshot download continued from another peer, or after a restart.
    Resumed,
    /// Scrubbing found this file corrupt before it was needed. The file will be replaced.
    FoundDamage(FileName),
    /// The log is corrupt and accepts may be lost. The replica stays out of quorums until it is
    /// repaired.
    Repairs {
        /// Whether the log shows that all lost records were in committed slots, so that catch-up
        /// suffices.
        is_chosen: bool,
    },
    /// The repair has ended, and the replica takes part in quorums again. It has applied every slot
    /// in which a lost accept could matter, according to either a leader with a higher ballot or
    /// the log.
    Repaired {
        /// The ballot of that leader, or [`Ballot::ZERO`] if the bound came from the log.
        ballot: Ballot,
        /// The end of the slots in which a lost accept could matter.
        below: Slot,
    },
    /// The state machine executed an operation. A reply from the session's cache does not count.
    Executed {
        /// The position of the command in the log.
        place: CommandPosition,
        /// The session.
        session: SessionId,
        /// The sequence number of the request.
        sequence: Sequence,
    },
}
