//! Optional decoders of an engine's messages and files, for the checkers and the event log.

use synod_port::files::FileName;

use crate::data_loss::{DataLoss, StoredFile};
use crate::membership::{Configuration, Deployment};
use crate::process::MISUSE_PREFIX;

/// A decoded summary of a message between replicas.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MessageInfo {
    /// The kind of message, such as `accept`.
    pub kind: &'static str,
    /// The sender's ballot as (round, node), if the message has one.
    pub ballot: Option<(u64, u8)>,
    /// The first slot that the message refers to, if any.
    pub slot: Option<u64>,
    /// The protocol statement that the message makes.
    pub claim: Claim,
}

/// The protocol statement that a message makes. Checkers verify that it is backed by the sender's
/// disk, or by earlier messages, at the time of sending.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Claim {
    /// The message makes no statement that is checked.
    #[default]
    Nothing,
    /// A promise with the sender's earlier accepts (phase 1b).
    Promise(Promise),
    /// The sender accepted values at this ballot in these slots (phase 2b).
    Votes((u64, u8), Vec<u64>),
    /// The sender proposes a value (phase 2a). This depends on the promises that were sent to it,
    /// and not on its own disk.
    Proposal {
        /// The ballot as (round, node).
        ballot: (u64, u8),
        /// The slot.
        slot: u64,
        /// The [`value_hash`](crate::fact::value_hash) of the value.
        value: u64,
    },
}

/// A promise message (phase 1b). A large promise is sent in chunks that each cover a slot range.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Promise {
    /// The promised ballot as (round, node), where the node is the candidate.
    pub ballot: (u64, u8),
    /// The first slot that this chunk covers.
    pub from: u64,
    /// The first slot of the next chunk, or `None` if this chunk covers all slots from `from` on.
    pub next: Option<u64>,
    /// The accepted values, in slot order. Leaving out a covered slot states that the sender never
    /// accepted a value there.
    pub reports: Vec<PromiseEntry>,
}

/// The entry of a promise for one slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PromiseEntry {
    /// The slot.
    pub slot: u64,
    /// The highest ballot at which the sender accepted a value, as (round, node). Ignored if
    /// `chosen` is true.
    pub ballot: (u64, u8),
    /// The [`value_hash`](crate::fact::value_hash) of the value.
    pub value: u64,
    /// Whether the sender knows that the value is chosen.
    pub chosen: bool,
}

/// A log value that changes the membership, as in Stoppable Paxos (Lamport, Malkhi and Zhou,
/// MSR-TR-2008-192).
///
/// A stop that is chosen in epoch `e`, and that names epoch `e + 1`, ends epoch `e`. The next epoch
/// starts at the following slot. A stop that names any other epoch is an ordinary value.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Stop {
    /// The [`value_hash`](crate::fact::value_hash) of the value.
    pub value: u64,
    /// The configuration of the next epoch.
    pub next: Configuration,
}

impl Stop {
    /// Creates the stop whose value has this hash.
    #[must_use]
    pub const fn new(value: u64, next: Configuration) -> Self {
        Self { value, next }
    }
}

/// The log position that a reply to a client acknowledges.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledgement {
    /// A session was opened.
    Registered {
        /// The slot of the command that opened the session.
        slot: u64,
    },
    /// An operation took effect.
    Done {
        /// The operation's session.
        session: u64,
        /// The operation's sequence number in the session.
        sequence: u64,
        /// The slot that holds the operation.
        slot: u64,
        /// The operation's index in the slot's batch.
        index: u16,
        /// The [`value_hash`](crate::fact::value_hash) of the encoded result.
        result: u64,
    },
    /// A read was served without going through the log.
    Read {
        /// The read observed exactly the slots below this one.
        below: u64,
    },
}

/// Decodes an engine's messages and files for the simulator.
///
/// Checkers trust the reader, so it should share no code with the engine. Otherwise a codec bug
/// could hide itself. Every method is optional, and a check whose input is missing is skipped.
///
/// | Implement | To enable |
/// |---|---|
/// | [`describe`](Self::describe), [`kinds`](Self::kinds), [`kind`](Self::kind) | message names in the event log and HTML report; faults that target a kind of message |
/// | [`media`](Self::media) | the full `reference-model` check, which otherwise has only instrumentation events; `lag` expectations; the `last-holder` role |
/// | [`claim`](Self::claim) and `media` | `before-durable`, `promises` and `proposals` |
/// | [`acknowledged`](Self::acknowledged) | `exactly-once` by log position; with `media`, `durability` |
/// | [`data_loss`](Self::data_loss) | `unexplained-halt` and `progress` for a replica whose corrupt data is redundant |
/// | [`epoch`](Self::epoch), [`proposed_stop`](Self::proposed_stop), [`StorageReader::stops`] and [`StorageReader::generation`] | all of the above under membership changes. An engine that changes its membership and has `media` must implement them. |
pub trait Reader: Sync {
    /// Decodes a message between replicas, or returns `None` if it is corrupt.
    ///
    /// Called to render traces, to match `[[override]]` entries, and for every message by the
    /// default [`Subject::leads`](crate::Subject::leads).
    fn describe(&self, _bytes: &[u8]) -> Option<MessageInfo> {
        None
    }

    /// Returns the content of a message between replicas as one short line, which the event log adds
    /// to the [description](Self::describe).
    fn content(&self, _bytes: &[u8]) -> Option<String> {
        None
    }

    /// Returns the names of all kinds of message between replicas, or an empty list if the reader
    /// does not classify messages.
    fn kinds(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the index of a message's kind in [`Reader::kinds`].
    ///
    /// Called for every delivered message, so it must be cheap. The bytes may be corrupt.
    fn kind(&self, _bytes: &[u8]) -> Option<usize> {
        None
    }

    /// Returns the name of a message's kind. Uses [`Reader::kinds`], or [`Reader::describe`] if
    /// that list is empty.
    fn kind_of(&self, bytes: &[u8]) -> Option<&'static str> {
        match self.kinds() {
            [] => self.describe(bytes).map(|description| description.kind),
            kinds => self.known_kind(bytes).map(|kind| kinds[kind]),
        }
    }

    /// Calls [`Reader::kind`] and validates the result.
    ///
    /// # Panics
    /// Panics if the index is out of range for [`Reader::kinds`].
    fn known_kind(&self, bytes: &[u8]) -> Option<usize> {
        let kind = self.kind(bytes)?;
        let kinds = self.kinds().len();
        assert!(
            kind < kinds,
            "{MISUSE_PREFIX}`Reader::kind` returned index {kind}, but there are only {kinds} message kinds"
        );
        Some(kind)
    }

    /// Decodes the protocol statement of a message between replicas.
    ///
    /// Called for every message that is sent, so it must be cheap.
    fn claim(&self, _bytes: &[u8]) -> Claim {
        Claim::Nothing
    }

    /// Returns the epoch to which a ballot belongs. A quorum of the ballot is a majority of that
    /// epoch's voters. A higher ballot must never have a lower epoch.
    fn epoch(&self, _ballot: (u64, u8)) -> u64 {
        0
    }

    /// Returns the [`epoch`](Self::epoch) of the ballots that `configuration` runs. It is above the
    /// configuration's own number in an engine that raises its cluster version with a [`Stop`].
    fn ballot_epoch(&self, configuration: &Configuration) -> u64 {
        configuration.epoch
    }

    /// Decodes the value that a message proposes, if the value is a stop.
    ///
    /// Called for every [`Claim::Proposal`] in a run that can change its membership.
    fn proposed_stop(&self, _bytes: &[u8]) -> Option<Stop> {
        None
    }

    /// Decodes the stops among the values that a promise reports.
    ///
    /// Called for every [`Claim::Promise`] in a run that can change its membership. An engine needs
    /// it only if a leader may accept its own stop without sending it.
    fn reported_stops(&self, _bytes: &[u8]) -> Vec<Stop> {
        Vec::new()
    }

    /// Returns whether a message is a promise.
    ///
    /// Called for every delivered message. Override it if that can be done faster than
    /// [`Reader::claim`].
    fn is_promise(&self, bytes: &[u8]) -> bool {
        matches!(self.claim(bytes), Claim::Promise(_))
    }

    /// Decodes the log position that a reply to a client acknowledges. Returns `None` for a
    /// refusal, or if the reader does not decode replies.
    ///
    /// Called for every reply that is sent, so it must be cheap.
    fn acknowledged(&self, _bytes: &[u8]) -> Option<Acknowledgement> {
        None
    }

    /// Returns a new decoder for one replica's disk, or `None` if the reader does not decode files.
    ///
    /// Called for each replica at the start of a run.
    fn media(&self) -> Option<Box<dyn StorageReader>> {
        None
    }

    /// Returns the data that a replica with these files has lost, or `None` if it must recover without
    /// help, for example from a second copy. At least one of the files is corrupt.
    ///
    /// The default lets any corruption excuse a halt of the replica, and a stall of its quorums.
    fn data_loss(&self, _files: &[StoredFile], _deployment: &Deployment) -> Option<DataLoss> {
        Some(DataLoss::UNKNOWN)
    }

    /// Returns the [kind](Self::kinds) of message by which a replica tells a peer of its current
    /// boot, if the engine refuses old copies of a disk. At the newest cluster version, the peer must
    /// store the boot at once, and from then on refuse every copy that was taken before that boot. The
    /// simulator starts such a copy at most four times.
    fn boot_announcement(&self) -> Option<&'static str> {
        None
    }

    /// Returns the start of the names of the files that the engine keeps for reuse. For triggers, a rename to such a
    /// name is a removal, and a rename from one is a creation.
    #[doc(hidden)]
    fn free_file_prefix(&self) -> Option<&'static str> {
        None
    }

    /// Returns whether a message between replicas forwards a client's request. The network
    /// duplicates such a message only if the engine [deduplicates](crate::Subject::deduplicates).
    fn forwards_request(&self, _bytes: &[u8]) -> bool {
        false
    }
}

/// Tracks the protocol state that is durable on one replica's disk.
///
/// The simulator calls it whenever sectors or file names become durable. The reader appends each
/// newly durable promise, accept, learned value or snapshot to `found`.
pub trait StorageReader {
    /// Called when sectors of a file become durable: through an fsync, even a failed one, or by
    /// surviving a power loss unsynced. In a mapped file, these are the sectors in which a fence or a
    /// power loss has made words durable, with their durable content.
    ///
    /// `sectors` holds the index and content of each 512-byte sector, in ascending order. `file` is
    /// the file's current name, which may not be durable yet.
    fn synced(&mut self, file: FileName, sectors: &[(u32, &[u8])], found: &mut Vec<DurableRecord>);

    /// Called with the complete list of durable file names after a successful directory fsync, an
    /// fsync on a journaled disk, or a power loss.
    ///
    /// Until the first call, a reader should treat every name as durable.
    fn named(&mut self, _names: &[FileName], _found: &mut Vec<DurableRecord>) {}

    /// Called when a process boots on this disk. A file without a durable name may be gone by now,
    /// and a file that is later created under that name is a different file.
    fn booted(&mut self) {}

    /// Called on a power loss. The next call of [`named`](Self::named) lists the names that
    /// survived. A name that was removed and reused since the last directory fsync may then refer
    /// to either file.
    fn power_lost(&mut self) {}

    /// Moves the stops that were decoded since the last call to the given vector. A stop must be
    /// reported no later than a [`DurableRecord::Vote`] for it, and may be reported repeatedly.
    fn stops(&mut self, _into: &mut Vec<Stop>) {}

    /// Describes a durable field that is false, if one was decoded since the last call. Examples are a
    /// log's own record of its highest slot, or of how much of it is synced.
    ///
    /// The `reference-model` check fails with this text, unless the disk was corrupted or lost.
    fn take_contradiction(&mut self) -> Option<String> {
        None
    }

    /// Returns the [generation](crate::membership::Member::generation) of the member that owns the
    /// disk. Called when a replica that is not a founder becomes ready.
    fn generation(&self) -> Option<u64> {
        None
    }

    /// Returns an independent copy. Called when the run is forked.
    fn fork(&self) -> Box<dyn StorageReader>;
}

impl Clone for Box<dyn StorageReader> {
    fn clone(&self) -> Self {
        self.fork()
    }
}

/// A piece of protocol state that has become durable on a replica's disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DurableRecord {
    /// A promise of at least this ballot is durable, in every copy that the engine requires.
    Promise((u64, u8)),
    /// An accepted value (phase 2b).
    Vote {
        /// The slot.
        slot: u64,
        /// The ballot as (round, node).
        ballot: (u64, u8),
        /// The [`value_hash`](crate::fact::value_hash) of the value.
        value: u64,
    },
    /// A snapshot of the state that results from applying a prefix of the chosen values.
    Snapshot {
        /// The first slot that the snapshot does not cover.
        below: u64,
    },
    /// A chosen value that the replica learned from a peer, regardless of its own accepts in the
    /// slot. It is not an accept, so it does not count towards a quorum.
    Learned {
        /// The slot.
        slot: u64,
        /// The [`value_hash`](crate::fact::value_hash) of the value.
        value: u64,
    },
}

#[cfg(test)]
mod tests;
