//! Instrumentation events that a replica reports about itself.

use synod_port::files::FileName;

/// The hash under which values are compared across media, facts and messages.
#[must_use]
pub fn value_hash(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

/// A ballot as (round, node).
pub type BallotPair = (u64, u8);

/// What a replica claims to have done. A subject that reports nothing is checked from outside
/// alone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fact {
    /// Recovery ended.
    Recovered {
        /// The promise it came back with.
        promised: BallotPair,
        /// All slots below are known to be chosen.
        chosen_below: u64,
        /// A torn tail was cut.
        torn: bool,
    },
    /// The promise was raised in memory.
    Promised(BallotPair),
    /// A vote was cast in memory.
    Voted {
        /// The slot.
        slot: u64,
        /// The ballot.
        ballot: BallotPair,
        /// `value_hash` of the value.
        value: u64,
    },
    /// A campaign began.
    Campaigned(BallotPair),
    /// The node leads.
    Led(BallotPair),
    /// The node leads no more.
    SteppedDown(BallotPair),
    /// A value is known to be chosen.
    Chosen {
        /// The slot.
        slot: u64,
        /// `value_hash` of the value.
        value: u64,
    },
    /// All slots below are decided, whatever is in them: Raft's commit index. Who has told that
    /// once tells it from then on of each slot before applying it, and again after each boot.
    Decided {
        /// The first slot that is not known to be.
        below: u64,
    },
    /// A slot was applied. Whoever tells what is executed has told before what was executed in it.
    Applied {
        /// The slot.
        slot: u64,
        /// `value_hash` of the value.
        value: u64,
        /// A digest of the replicated state afterwards.
        state: u64,
    },
    /// The node goes on from a snapshot, its own after a boot or a peer's.
    Installed {
        /// All slots below are in it.
        below: u64,
        /// A digest of the replicated state.
        state: u64,
    },
    /// Its newest snapshot is damaged, and it comes back from the one before.
    FellBack,
    /// A snapshot that one peer began to send goes on coming from another.
    Resumed,
    /// A file of it is damaged, and will be replaced: nothing needed it yet.
    FoundDamage(FileName),
    /// Its log is damaged, and votes of it may be lost: it is no witness of what it voted for.
    ///
    /// If the replica crashes before [`Fact::Repaired`], the repair counts as complete only if a snapshot
    /// became durable during it.
    Repairs {
        /// Those were in slots that are chosen, as its log tells: it leaves out no other vote.
        is_chosen: bool,
    },
    /// It is one again, for it knows all slots below, and of the votes that may be lost none that counts was for
    /// others: so says a leadership above them, which was told of none, or its own log.
    Repaired {
        /// The ballot of that leadership; round 0 when it is the log.
        ballot: BallotPair,
        /// Where what matters of them ends.
        below: u64,
    },
    /// An operation was executed, not answered from memory.
    Executed {
        /// The slot.
        slot: u64,
        /// The index in the slot's batch.
        index: u16,
        /// The session.
        session: u64,
        /// The request's number.
        sequence: u64,
    },
}
