//! The input and output types of checkers.

use synod_adapter::fact::Fact;
use synod_adapter::ids::{Client, Node};
use synod_adapter::process::{Acknowledgement, Claim, DurableRecord, FactLevel, Promise, Subject};
use synod_linearizability::history::operation::Call;

use crate::reason::FailureReason;
use crate::trace::event::{Event, Outcome};
use crate::trace::pretty::Pretty;

crate::reasons! {
    unknown_replica(node: Replica) =
        "a checker received an event for {node}, which is outside the cluster";
    read_up_to(slot: Slot) = "a read of the log up to slot {slot}";
    operation_in(position: Position) = "an operation at log position {position}";
}

/// The result of a check: `Ok`, or the reason why the property is violated.
pub type CheckResult = Result<(), FailureReason>;

/// An event of the run, decoded into protocol terms for the checkers.
#[derive(Clone, Copy, Debug)]
pub enum Signal<'a> {
    /// A replica's process started.
    Boot(Node),
    /// A replica finished recovery.
    Ready(Node),
    /// A replica lost power, whether or not its process was running. Unsynced records that survive
    /// follow as [`Durable`](Self::Durable) signals, in any order.
    PowerLost(Node),
    /// A replica reported an instrumentation event.
    Fact(Node, &'a Fact),
    /// A record became durable on a replica's disk.
    Durable(Node, &'a DurableRecord),
    /// A replica sent a peer a promise, a proposal, or an acknowledgement of accepts.
    Claim(Node, &'a Claim),
    /// The first replica received a chunk of a promise from the second. It may be corrupted.
    Heard(Node, Node, &'a Promise),
    /// A replica sent a client a successful reply.
    Acknowledged(Node, &'a Acknowledgement),
    /// A client process invoked an operation.
    Invoked(u32, &'a Call),
    /// A client process completed its operation, possibly with an unknown outcome.
    Returned(u32, &'a Outcome),
    /// A client received a reply to the request (session, sequence number). Late and duplicate
    /// replies are included.
    Answered(Client, (u64, u64), &'a Outcome),
    /// A client was told that its session expired, although the session table cannot have been
    /// full.
    SessionGone(Client, u64),
    /// A client process received a late reply to an operation that had an unknown outcome.
    Learned(u32, &'a Outcome),
    /// An observation period for leader stability began; see
    /// [`Event::Lull`](crate::trace::event::Event::Lull).
    Lull,
}

/// A set of kinds of [`Signal`]s, as a bit mask.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SignalMask(u16);

impl SignalMask {
    /// `Boot`, `Ready` and `PowerLost`.
    pub const BOOTS: Self = Self(1);
    /// `Durable`.
    pub const MEDIA: Self = Self(2);
    /// `Claim`.
    pub const CLAIMS: Self = Self(4);
    /// `Heard`.
    pub const HEARD: Self = Self(2048);
    /// `Acknowledged`.
    pub const REPLIES: Self = Self(8);
    /// `Invoked`, `Returned`, `Answered`, `SessionGone` and `Learned`.
    pub const CLIENTS: Self = Self(16);
    /// Instrumentation events about recovery, repair, promises and leadership.
    pub const BALLOTS: Self = Self(32);
    /// Instrumentation events about accepts.
    pub const VOTED: Self = Self(64);
    /// Instrumentation events about a committed value.
    pub const CHOSEN: Self = Self(128);
    /// Instrumentation events about the commit index, an applied slot, or an installed snapshot.
    pub const APPLIED: Self = Self(256);
    /// Instrumentation events about an executed request.
    pub const EXECUTED: Self = Self(512);
    /// `Lull`.
    pub const LULLS: Self = Self(1024);
    /// The events about leases, membership and the further instrumentation of an engine.
    pub const PROTOCOL: Self = Self(4096);
    /// The events that carry log events.
    pub const LOGS: Self = Self(8192);
    /// The events about the engine's own assertions.
    pub const ASSERTIONS: Self = Self(16384);
    /// The events about a user's state machine.
    pub const MACHINES: Self = Self(32768);
    /// No kind.
    pub(crate) const NOTHING: Self = Self(0);
    /// All kinds.
    pub const ALL: Self = Self(u16::MAX);

    /// The kinds that are checked when the adapter has no disk reader.
    pub const WITHOUT_MEDIA: Self =
        Self(Self::ALL.0 & !(Self::MEDIA.0 | Self::CLAIMS.0 | Self::HEARD.0));

    /// All instrumentation events.
    const FACTS: Self = Self::BALLOTS
        .union(Self::VOTED)
        .union(Self::CHOSEN)
        .union(Self::APPLIED)
        .union(Self::EXECUTED)
        .union(Self::PROTOCOL);

    /// The kinds that show the behaviour of the system under test. The simulator causes the others.
    pub const SHOWN: Self = Self(Self::ALL.0 & !(Self::BOOTS.0 | Self::LULLS.0));

    /// Returns the kinds that are available for `subject`.
    pub fn available_for(subject: &dyn Subject) -> Self {
        let facts = match subject.tells_facts() {
            FactLevel::Nothing => Self::default(),
            FactLevel::Applied => Self::APPLIED,
            FactLevel::All => Self::FACTS,
        };
        let available = if subject.shows_media() {
            Self::ALL
        } else {
            Self::WITHOUT_MEDIA
        };
        Self(available.0 & !Self::FACTS.0 | facts.0)
    }

    /// Returns the name of the missing input if none of these kinds is `available`.
    ///
    /// The names appear in result files: `media` is the disk reader, and `facts` are
    /// instrumentation events.
    pub const fn missing_in(self, available: Self) -> Option<&'static str> {
        if self.intersects(available) {
            None
        } else if !self.intersects(Self::FACTS) {
            Some("media")
        } else if available.intersects(Self::FACTS) {
            Some("facts of ballots")
        } else {
            Some("facts")
        }
    }

    /// Returns the kinds by which checkers subscribe to `event` itself. They receive any other event
    /// as a [`Signal`], or not at all.
    #[inline]
    pub const fn of_event(event: &Event<'_>) -> Self {
        match event {
            Event::ReadFeatures { .. } => Self::CLIENTS.union(Self::PROTOCOL),
            Event::FeedChecked(..) | Event::WeakRead(_) => Self::CLIENTS,
            Event::Workload { .. } | Event::Machine { .. } => Self::CLIENTS.union(Self::MACHINES),
            Event::LogFamily(_) | Event::LogReporting { .. } | Event::LogStep { .. } => Self::LOGS,
            Event::Assertion { .. } => Self::ASSERTIONS,
            Event::Engine { .. }
            | Event::Lease { .. }
            | Event::Founded(_)
            | Event::Formatted { .. }
            | Event::Reported(_) => Self::PROTOCOL,
            _ => Self::NOTHING,
        }
    }

    /// Returns the union of the two sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the intersection of the two sets.
    #[must_use]
    pub const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Returns whether the two sets intersect.
    #[inline]
    pub const fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl Signal<'_> {
    /// Returns the kind of this signal.
    #[inline]
    pub const fn kind(&self) -> SignalMask {
        match self {
            Self::Boot(_) | Self::Ready(_) | Self::PowerLost(_) => SignalMask::BOOTS,
            Self::Fact(_, fact) => match fact {
                Fact::Recovered { .. }
                | Fact::Promised(_)
                | Fact::Campaigned(_)
                | Fact::Led(_)
                | Fact::SteppedDown(_)
                | Fact::FellBack
                | Fact::Resumed
                | Fact::FoundDamage(_)
                | Fact::Repairs { .. }
                | Fact::Repaired { .. } => SignalMask::BALLOTS,
                Fact::Voted { .. } => SignalMask::VOTED,
                Fact::Chosen { .. } => SignalMask::CHOSEN,
                Fact::Decided { .. } | Fact::Applied { .. } | Fact::Installed { .. } => {
                    SignalMask::APPLIED
                }
                Fact::Executed { .. } => SignalMask::EXECUTED,
            },
            Self::Durable(..) => SignalMask::MEDIA,
            Self::Claim(..) => SignalMask::CLAIMS,
            Self::Heard(..) => SignalMask::HEARD,
            Self::Acknowledged(..) => SignalMask::REPLIES,
            Self::Invoked(..)
            | Self::Returned(..)
            | Self::Answered(..)
            | Self::SessionGone(..)
            | Self::Learned(..) => SignalMask::CLIENTS,
            Self::Lull => SignalMask::LULLS,
        }
    }
}

/// A ballot packed into a `u64` that orders like the ballot: the round in the upper 56 bits and the
/// replica in the lower 8.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct PackedBallot(u64);

impl PackedBallot {
    /// No ballot. Lower than every ballot that a leader can use.
    pub const NONE: Self = Self(0);

    /// The highest ballot.
    pub const MAX: Self = Self(u64::MAX);

    /// Packs a (round, replica) pair. Rounds from 2^56 on saturate to [`Self::MAX`].
    pub const fn of(pair: (u64, u8)) -> Self {
        if pair.0 >= 1 << 56 {
            Self(u64::MAX)
        } else {
            Self(pair.0 << 8 | pair.1 as u64)
        }
    }

    /// Returns the ballot as (round, replica).
    pub const fn pair(self) -> (u64, u8) {
        (self.0 >> 8, self.owner().0)
    }

    /// Returns the only replica that may lead at this ballot.
    pub const fn owner(self) -> Node {
        Node((self.0 & 0xff) as u8)
    }
}

impl std::fmt::Display for PackedBallot {
    /// Writes the ballot as the event log does, such as `7.r2`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.pair() {
            (round, u8::MAX) => write!(f, "{round}.r256"),
            pair => Pretty(pair).fmt(f),
        }
    }
}

/// Returns the entry of `node` in a per-replica table, or a violation if there is no such replica.
pub(crate) fn replica_entry<T>(nodes: &mut [T], node: Node) -> Result<&mut T, FailureReason> {
    nodes
        .get_mut(usize::from(node.0))
        .ok_or_else(|| unknown_replica(node))
}

/// The index in a read's log position, whose slot is the last one that the read saw.
/// Several reads may share a position.
pub(crate) const READ_INDEX: u16 = u16::MAX;

/// Describes the operation at a log position, for a violation message.
pub(crate) fn operation_at((slot, index): (u64, u16)) -> FailureReason {
    if index == READ_INDEX {
        read_up_to(slot)
    } else {
        operation_in((slot, index))
    }
}
