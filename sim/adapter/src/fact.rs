//! Instrumentation events that a replica reports about itself.

use synod_port::files::FileName;

/// Returns the hash by which checkers compare log values across disks, [`Fact`]s and messages.
#[must_use]
pub fn value_hash(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

/// A ballot as (round, node).
pub type BallotPair = (u64, u8);

/// The number of rounds in an *era*. An engine may number its rounds `era * ROUNDS_PER_ERA + round`,
/// to order the ballots of successive configurations. Such a ballot is displayed as
/// `era.round.replica`, such as `2.7.r1`. Nothing else depends on this number.
pub const ROUNDS_PER_ERA: u64 = 10_000_000_000;

/// An instrumentation event: a step that a replica reports about itself, for the checkers.
///
/// The simulator collects these with [`Process::facts`](crate::Process::facts). An engine that
/// reports none skips the checks that need them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fact {
    /// Recovery from disk has finished.
    Recovered {
        /// The promised ballot that the replica recovered.
        promised: BallotPair,
        /// The replica knows that all slots below this one are chosen.
        chosen_below: u64,
        /// Whether recovery truncated a torn write at the end of the log.
        torn: bool,
    },
    /// The replica raised its promised ballot in memory. The promise may not be durable yet.
    Promised(BallotPair),
    /// The replica accepted a value in memory (phase 2b). The accept may not be durable yet.
    Voted {
        /// The slot.
        slot: u64,
        /// The ballot.
        ballot: BallotPair,
        /// The [`value_hash`] of the value.
        value: u64,
    },
    /// The replica started phase 1 with this ballot.
    Campaigned(BallotPair),
    /// The replica became leader with this ballot.
    Led(BallotPair),
    /// The replica stopped leading with this ballot.
    SteppedDown(BallotPair),
    /// The replica learned that a value is chosen.
    Chosen {
        /// The slot.
        slot: u64,
        /// The [`value_hash`] of the value.
        value: u64,
    },
    /// The replica's commit index advanced. Unlike [`Fact::Chosen`], this does not name the values.
    ///
    /// Once a replica has reported this event, it must report each slot as committed before
    /// applying it, also after a restart.
    Decided {
        /// The first slot that is not known to be committed.
        below: u64,
    },
    /// The replica applied a slot. Any [`Fact::Executed`] of the slot must come before this event.
    Applied {
        /// The slot.
        slot: u64,
        /// The [`value_hash`] of the value.
        value: u64,
        /// A digest of the state machine after the slot was applied.
        state: u64,
    },
    /// The replica restored its state from a snapshot: its own at boot, or a peer's.
    Installed {
        /// The snapshot covers all slots below this one.
        below: u64,
        /// A digest of the restored state machine.
        state: u64,
    },
    /// The replica's newest snapshot is corrupt, so it recovered from the previous snapshot.
    FellBack,
    /// An interrupted snapshot transfer continued, from another peer or after a restart.
    Resumed,
    /// The replica found corruption in this file before needing the data, and will replace the
    /// file.
    FoundDamage(FileName),
    /// The replica's log is corrupt and may have lost accepts, so a repair begins. Until
    /// [`Fact::Repaired`], the replica cannot vouch for the values that it accepted.
    ///
    /// If the replica crashes before [`Fact::Repaired`], the repair counts as complete only if a
    /// snapshot became durable during it.
    Repairs {
        /// Whether the log shows that all lost accepts were in chosen slots. If so, the replica's
        /// promises still report every other accept.
        is_chosen: bool,
    },
    /// The repair is complete, and the replica counts towards quorums again.
    ///
    /// The replica has learned all slots below `below`, and no lost accept in a later slot can have
    /// helped to choose a value. The evidence is either the replica's own log, or a leader whose
    /// ballot is above the lost accepts and whose phase 1 found no accept in those later slots.
    Repaired {
        /// The ballot of that leader. The round is 0 if the evidence is the replica's own log.
        ballot: BallotPair,
        /// The first slot after those in which a lost accept could matter.
        below: u64,
    },
    /// The replica executed a client operation, instead of answering from its reply cache.
    Executed {
        /// The slot.
        slot: u64,
        /// The index in the slot's batch.
        index: u16,
        /// The session.
        session: u64,
        /// The request's sequence number in the session.
        sequence: u64,
    },
}
