//! What a subject may show of its messages and its media, for checkers and stories.

use synod_port::files::FileName;

use crate::process::MISUSE;

/// What a message commits its sender to, for checkers, and what a person would call it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Description {
    /// The message's kind, `accept` and the like.
    pub kind: &'static str,
    /// The sender's ballot as (round, node), if the message has one.
    pub ballot: Option<(u64, u8)>,
    /// The first slot that it is about.
    pub slot: Option<u64>,
    /// What the sender claims to have made durable.
    pub claim: Claim,
}

/// What a message rests on: what must be on the sender's media, or have been sent, before it leaves.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Claim {
    /// Nothing.
    #[default]
    Nothing,
    /// A promise, with what was voted for before it.
    Promise(Promise),
    /// Votes at this ballot in these slots.
    Votes((u64, u8), Vec<u64>),
    /// Nothing on the media: a value is proposed, and rests on promises that were sent.
    Proposal {
        /// At this ballot, as (round, node).
        ballot: (u64, u8),
        /// In this slot.
        slot: u64,
        /// A hash of the value's bytes (`trace::event::value_hash`).
        value: u64,
    },
}

/// One page of a promise, as it is sent.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Promise {
    /// What was promised, as (round, node); the node is the candidate.
    pub ballot: (u64, u8),
    /// The first slot that the page is about.
    pub from: u64,
    /// The first slot that a later page is about; none: this page is about all slots from `from`
    /// on.
    pub next: Option<u64>,
    /// What it reports, in order of the slots. It says of every other slot of the page that its
    /// sender never voted there.
    pub reports: Vec<Report>,
}

/// What a promise says of one slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Report {
    /// The slot.
    pub slot: u64,
    /// The highest ballot at which the sender voted, as (round, node). Means nothing beside a value
    /// that is chosen.
    pub ballot: (u64, u8),
    /// A hash of the value's bytes (`trace::event::value_hash`).
    pub value: u64,
    /// The sender knows that this value is chosen.
    pub chosen: bool,
}

/// What a reply to a client acknowledges.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledged {
    /// A session is open, by this slot.
    Registered {
        /// The slot that ordered the registration.
        slot: u64,
    },
    /// An operation took effect.
    Done {
        /// Its session.
        session: u64,
        /// Its number in the session.
        sequence: u64,
        /// The slot that ordered it.
        slot: u64,
        /// Its index in the slot's batch.
        index: u16,
        /// A hash of the result's bytes (`trace::event::value_hash`).
        result: u64,
    },
    /// A read saw all slots below this one.
    Read {
        /// The first slot that it does not see.
        below: u64,
    },
}

/// Reads the subject's bytes with code that shares nothing with the subject. Each of these is an offer
/// of its own, and what is not offered is not judged:
///
/// - names ([`Reader::describe`], [`Reader::kinds`], [`Reader::kind`]): stories and pages name
///   messages, and faults can be aimed at a kind of them;
/// - media ([`Reader::media`]): what a disk holds, without which `ghost` has facts alone, for steps that
///   wait for a lag and for faults that know what is precious;
/// - claims with media ([`Reader::claim`]): what a message rests on, for `before-durable`, `promises`
///   and `proposals`. Without media there is nothing to hold a claim against;
/// - replies ([`Reader::acknowledged`]): where a request was executed, for `exactly-once`, and with
///   media for `durability`.
pub trait Reader: Sync {
    /// Describes a message between replicas; none when it is damaged.
    fn describe(&self, _bytes: &[u8]) -> Option<Description> {
        None
    }

    /// All kinds of messages between replicas. None, when the subject does not offer this.
    fn kinds(&self) -> &'static [&'static str] {
        &[]
    }

    /// Which of [`Reader::kinds`] a message is of, as cheaply as possible: asked for every message
    /// that is delivered. It may be damaged.
    fn kind(&self, _bytes: &[u8]) -> Option<usize> {
        None
    }

    /// The name of a message's kind; none when it has none. Of [`Reader::kinds`], if there are any.
    fn kind_of(&self, bytes: &[u8]) -> Option<&'static str> {
        match self.kinds() {
            [] => self.describe(bytes).map(|description| description.kind),
            kinds => self.known_kind(bytes).map(|kind| kinds[kind]),
        }
    }

    /// [`Reader::kind`], which has to be one of [`Reader::kinds`].
    fn known_kind(&self, bytes: &[u8]) -> Option<usize> {
        let kind = self.kind(bytes)?;
        let kinds = self.kinds().len();
        assert!(
            kind < kinds,
            "{MISUSE}the reader says that a message is of kind {kind} of {kinds}, from 0"
        );
        Some(kind)
    }

    /// Only the claim of a message, as cheaply as possible: asked for every message that is sent.
    fn claim(&self, _bytes: &[u8]) -> Claim {
        Claim::Nothing
    }

    /// Whether a message is a promise, as cheaply as possible: asked for every message that arrives.
    fn is_promise(&self, bytes: &[u8]) -> bool {
        matches!(self.claim(bytes), Claim::Promise(_))
    }

    /// What a reply to a client acknowledges, as cheaply as possible; none for refusals, and when
    /// the subject does not offer this.
    fn acknowledged(&self, _bytes: &[u8]) -> Option<Acknowledged> {
        None
    }

    /// Starts a reading of one node's media; none when the subject does not offer this.
    fn media(&self) -> Option<Box<dyn MediaReader>> {
        None
    }
}

/// Follows what is on one node's media, sync by sync.
pub trait MediaReader {
    /// These sectors of the file have become durable, in order of their index, by a sync, though it
    /// may have failed, or because they survived a power loss unsynced. `file` is its durable or
    /// intended name.
    fn synced(&mut self, file: FileName, sectors: &[(u32, &[u8])], found: &mut Vec<Durable>);

    /// A sync of the directory succeeded, or one that writes names too: it durably holds exactly these
    /// names now. A reader that is never told takes every name for durable.
    fn named(&mut self, _names: &[FileName], _found: &mut Vec<Durable>) {}

    /// A process starts on these files. What has no durable name by now may be gone, and a file
    /// that is created under its name is another one.
    fn booted(&mut self) {}

    /// The power failed. The next call of [`named`](Self::named) lists the names that survived. A name that was
    /// removed and used again since the last directory sync may then refer to either file.
    fn power_lost(&mut self) {}

    /// A copy.
    fn fork(&self) -> Box<dyn MediaReader>;
}

impl Clone for Box<dyn MediaReader> {
    fn clone(&self) -> Self {
        self.fork()
    }
}

/// Something that a node's media holds from now on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Durable {
    /// A promise of at least this ballot, in as many copies as count.
    Promise((u64, u8)),
    /// A vote.
    Vote {
        /// The slot.
        slot: u64,
        /// The ballot as (round, node).
        ballot: (u64, u8),
        /// A hash of the value's bytes (`trace::event::value_hash`).
        value: u64,
    },
    /// A snapshot of all slots below this one: what is chosen in each of them, in the state that it led to.
    Snapshot {
        /// The first slot that is not in it.
        below: u64,
    },
    /// What is chosen in a slot, which others told, whatever the node voted for there. No vote: it
    /// makes nothing chosen.
    Learned {
        /// The slot.
        slot: u64,
        /// A hash of the value's bytes (`trace::event::value_hash`).
        value: u64,
    },
}

#[cfg(test)]
mod tests;
