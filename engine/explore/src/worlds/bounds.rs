//! The configuration of a model-checking run: its bounds, checks and state-space reductions.

use std::fmt;

use synod_engine::bugs::Bug;

/// The limits of a world. Counts are totals over all replicas unless stated otherwise. Message
/// loss, duplication and reordering are unbounded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The number of replicas: 3 or 5.
    pub nodes: u8,
    /// The number of campaigns, and so of ballots. It also limits the round of a ballot.
    pub campaigns: u8,
    /// The number of client commands. Each takes one slot.
    pub asks: u8,
    /// The number of client commands that any one replica receives.
    pub asks_each: u8,
    /// The number of client reads.
    pub reads: u8,
    /// The number of heartbeats, not counting each new leader's first.
    pub beats: u8,
    /// The number of restarts.
    pub restarts: u8,
    /// The number of those restarts that find a corrupt log.
    pub damages: u8,
    /// The number of slots that a leader keeps in flight.
    pub window: u64,
    /// The limit on the accepts or values in one message, in bytes. With 1, each gets its own page.
    pub message_bytes: u32,
}

impl Bounds {
    /// Returns bounds with no reads, extra heartbeats or restarts, a window of 4 slots, and
    /// messages large enough to avoid paging.
    #[must_use]
    pub const fn new(nodes: u8, campaigns: u8, asks: u8) -> Self {
        Self {
            nodes,
            campaigns,
            asks,
            asks_each: asks,
            reads: 0,
            beats: 0,
            restarts: 0,
            damages: 0,
            window: 4,
            message_bytes: 1 << 16,
        }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            nodes,
            campaigns,
            asks,
            asks_each,
            reads,
            beats,
            restarts,
            damages,
            window,
            message_bytes,
        } = self;
        write!(
            f,
            "{nodes} replicas, {campaigns} campaigns, {asks} commands ({asks_each} per replica), \
             {reads} reads, {beats} heartbeats, {restarts} restarts ({damages} with a corrupt \
             log), window {window}, {message_bytes} bytes per message"
        )
    }
}

/// A predefined world.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// The name by which `--world` selects the world.
    pub name: &'static str,
    /// The limits.
    pub bounds: Bounds,
    /// Whether an exhaustive search fits into the default memory limit.
    pub ends: bool,
}

/// The predefined worlds. The exhaustible worlds of three replicas take under ten CPU minutes in
/// total, and so does `five`. The others are searched as deeply as time and memory allow.
pub const WORLDS: [World; 10] = [
    // Three ballots, and two competing values for one slot.
    World {
        name: "duel",
        bounds: Bounds {
            asks_each: 1,
            ..Bounds::new(3, 3, 2)
        },
        ends: true,
    },
    // Three slots in flight, and a leader change.
    World {
        name: "slots",
        bounds: Bounds::new(3, 2, 3),
        ends: true,
    },
    // Two slots, one accept per promise page, a leader change, and a heartbeat that carries the
    // commit index.
    World {
        name: "pages",
        bounds: Bounds {
            beats: 1,
            message_bytes: 1,
            ..Bounds::new(3, 2, 2)
        },
        ends: true,
    },
    // A crash, a leader change, and two competing values for one slot.
    World {
        name: "restart",
        bounds: Bounds {
            asks_each: 1,
            restarts: 1,
            ..Bounds::new(3, 2, 2)
        },
        ends: true,
    },
    // Two crashes and a leader change.
    World {
        name: "deaths",
        bounds: Bounds {
            restarts: 2,
            ..Bounds::new(3, 2, 1)
        },
        ends: true,
    },
    // A corrupt log, a leader change, and two competing values for one slot.
    World {
        name: "damage",
        bounds: Bounds {
            asks_each: 1,
            restarts: 1,
            damages: 1,
            ..Bounds::new(3, 2, 2)
        },
        ends: true,
    },
    // A corrupt log and a third leader, whose quorum may include the repaired replica.
    World {
        name: "repair",
        bounds: Bounds {
            restarts: 1,
            damages: 1,
            ..Bounds::new(3, 3, 1)
        },
        ends: false,
    },
    // A read and a leader change.
    World {
        name: "read",
        bounds: Bounds {
            reads: 1,
            ..Bounds::new(3, 2, 1)
        },
        ends: true,
    },
    // Five replicas, a leader change, and two competing values for one slot.
    World {
        name: "five",
        bounds: Bounds {
            asks_each: 1,
            ..Bounds::new(5, 2, 2)
        },
        ends: true,
    },
    // Like `five`, with three ballots.
    World {
        name: "deep",
        bounds: Bounds {
            asks_each: 1,
            ..Bounds::new(5, 3, 2)
        },
        ends: false,
    },
];

impl World {
    /// Returns the predefined world with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        WORLDS.into_iter().find(|world| world.name == name)
    }
}

/// The checks to run. Each level includes the levels before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Judges {
    /// No checks: states are only counted.
    Nobody,
    /// No two replicas commit different values in a slot, even across restarts. Every read sees
    /// all slots that were acknowledged to a client before the read was invoked.
    Agreement,
    /// The reference model: committed values are chosen, proposals are safe, and messages are true.
    Ledger,
    /// The engine's own assertions.
    Contracts,
}

/// State-space reductions. Each one merges or skips states whose behaviour other states cover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reductions {
    /// Symmetry: only the lowest-numbered replicas campaign. A replica's id matters only when
    /// ballots are compared, and a replica that never campaigns is in no ballot. So an
    /// order-preserving renaming maps any trace to one with these candidates. A replica may
    /// campaign only if a campaign remains for each lower-numbered replica that has not had one.
    pub candidates: bool,
    /// A pre-vote succeeds instantly, without messages, if a quorum has promised only lower
    /// ballots. A later success is equivalent to an instant one with delayed prepares, and a failed
    /// pre-vote has no effect. A leader steps down and starts its pre-vote in one step: in between
    /// it would only ignore messages, which could equally be lost. The grants may date from before
    /// a crash, so a replica in a pre-vote receives them whether or not it sent a request.
    pub canvass: bool,
    /// Once no restart remains, a write becomes durable in the step that issues it. Other replicas
    /// cannot tell a slow write from a delayed message. A ballot that is superseded before its
    /// promise is durable is never sent, which is equivalent to not campaigning.
    pub durable: bool,
    /// Messages that add no behaviour are not sent: a leader's resignation, which only expires a
    /// timer that may expire anyway, and heartbeat replies in a world without reads.
    pub idle: bool,
    /// Rejections and catch-up replies are delivered at once, from the sender's current state, and
    /// are not stored. A crashing replica may forget chosen values, so its possible catch-up
    /// replies are stored then. A rejection from before a crash has no more effect than a timeout.
    /// Each page of a promise is sent only once.
    pub answers: bool,
    /// A promise or an accept acknowledgement is discarded once it has no effect on its recipient.
    /// It can never have one again: it was counted, or the recipient has abandoned its ballot.
    pub spent: bool,
}

impl Reductions {
    /// Every reduction enabled.
    pub const ALL: Self = Self {
        candidates: true,
        canvass: true,
        durable: true,
        idle: true,
        answers: true,
        spent: true,
    };
    /// Every reduction disabled.
    pub const NONE: Self = Self {
        candidates: false,
        canvass: false,
        durable: false,
        idle: false,
        answers: false,
        spent: false,
    };
}

/// The configuration of one search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The limits of the world.
    pub bounds: Bounds,
    /// The checks to run.
    pub judges: Judges,
    /// The injected bug, if any.
    pub bug: Option<Bug>,
    /// The enabled reductions.
    pub reductions: Reductions,
    /// The search stops when its own estimate of its memory exceeds this many bytes.
    pub bytes_max: u64,
}

impl Plan {
    /// Returns whether writes become durable immediately once `restarts` restarts have happened.
    pub(super) const fn instant_sync(&self, restarts: u8) -> bool {
        self.reductions.durable && restarts == self.bounds.restarts
    }
}
