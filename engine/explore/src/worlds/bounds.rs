//! The configuration of a model-checking run: its bounds, checks and state-space reductions.

use std::fmt;

use synod_engine::bugs::Bug;
use synod_engine::ids::NodeSet;

/// The limits of a world. Counts are totals over all replicas unless stated otherwise. Message
/// loss, duplication and reordering are unbounded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The number of replicas: 3 or 5.
    pub nodes: u8,
    /// The number of campaigns, and so of ballots. It also limits the round of a ballot.
    pub campaigns: u8,
    /// The number of client commands. Each takes one slot.
    pub commands: u8,
    /// The number of client commands that any one replica receives.
    pub commands_per_replica: u8,
    /// The number of client reads.
    pub reads: u8,
    /// The number of heartbeats, not counting each new leader's first.
    pub heartbeats: u8,
    /// The number of restarts.
    pub restarts: u8,
    /// The number of those restarts that find a corrupt log.
    pub corruptions: u8,
    /// The number of slots that a leader keeps in flight.
    pub window: u64,
    /// The limit on the accepts or values in one message, in bytes. With 1, each gets its own page.
    pub message_bytes: u32,
    /// The membership change that a leader may be asked for, if any.
    pub change: Option<Change>,
}

/// The membership change of a world. Such a world starts with its cluster version raised in slot 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Change {
    /// The number of founders. The other replicas are spare machines.
    pub founders: u8,
    /// The new voters.
    pub voters: NodeSet,
}

impl Bounds {
    /// Returns bounds with no reads, extra heartbeats or restarts, a window of 4 slots, and
    /// messages large enough to avoid paging.
    pub const fn new(nodes: u8, campaigns: u8, asks: u8) -> Self {
        Self {
            nodes,
            campaigns,
            commands: asks,
            commands_per_replica: asks,
            reads: 0,
            heartbeats: 0,
            restarts: 0,
            corruptions: 0,
            window: 4,
            message_bytes: 1 << 16,
            change: None,
        }
    }

    /// Returns the number of replicas that are voters at the start.
    pub(super) fn founders(&self) -> u8 {
        self.change.map_or(self.nodes, |change| change.founders)
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            nodes,
            campaigns,
            commands: asks,
            commands_per_replica: asks_each,
            reads,
            heartbeats: beats,
            restarts,
            corruptions: damages,
            window,
            message_bytes,
            change,
        } = self;
        write!(
            f,
            "{nodes} replicas, {campaigns} campaigns, {asks} commands ({asks_each} per replica), \
             {reads} reads, {beats} heartbeats, {restarts} restarts ({damages} with a corrupt \
             log), window {window}, {message_bytes} bytes per message"
        )?;
        match change {
            Some(Change { founders, voters }) => {
                write!(f, ", {founders} founders change to {voters:?}")
            }
            None => Ok(()),
        }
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
    pub is_exhaustible: bool,
}

/// Three founders shrink to the last of them.
const THREE_TO_ONE: Change = Change {
    founders: 3,
    voters: NodeSet(0b100),
};

/// The predefined worlds. The exhaustible worlds of three replicas take under ten CPU minutes in
/// total, and so does `five`. The others are searched as deeply as time and memory allow.
pub const WORLDS: [World; 14] = [
    // Three ballots, and two competing values for one slot.
    World {
        name: "duel",
        bounds: Bounds {
            commands_per_replica: 1,
            ..Bounds::new(3, 3, 2)
        },
        is_exhaustible: true,
    },
    // Three slots in flight, and a leader change.
    World {
        name: "slots",
        bounds: Bounds::new(3, 2, 3),
        is_exhaustible: true,
    },
    // Two slots, one accept per promise page, a leader change, and a heartbeat that carries the
    // commit index.
    World {
        name: "pages",
        bounds: Bounds {
            heartbeats: 1,
            message_bytes: 1,
            ..Bounds::new(3, 2, 2)
        },
        is_exhaustible: true,
    },
    // A crash, a leader change, and two competing values for one slot.
    World {
        name: "restart",
        bounds: Bounds {
            commands_per_replica: 1,
            restarts: 1,
            ..Bounds::new(3, 2, 2)
        },
        is_exhaustible: true,
    },
    // Two crashes and a leader change.
    World {
        name: "deaths",
        bounds: Bounds {
            restarts: 2,
            ..Bounds::new(3, 2, 1)
        },
        is_exhaustible: true,
    },
    // A corrupt log, a leader change, and two competing values for one slot.
    World {
        name: "damage",
        bounds: Bounds {
            commands_per_replica: 1,
            restarts: 1,
            corruptions: 1,
            ..Bounds::new(3, 2, 2)
        },
        is_exhaustible: true,
    },
    // A corrupt log and a third leader, whose quorum may include the repaired replica.
    World {
        name: "repair",
        bounds: Bounds {
            restarts: 1,
            corruptions: 1,
            ..Bounds::new(3, 3, 1)
        },
        is_exhaustible: false,
    },
    // A read and a leader change.
    World {
        name: "read",
        bounds: Bounds {
            reads: 1,
            ..Bounds::new(3, 2, 1)
        },
        is_exhaustible: true,
    },
    // Three voters shrink to one, whose quorum misses a quorum of the old voters.
    World {
        name: "shrink",
        bounds: Bounds {
            change: Some(THREE_TO_ONE),
            ..Bounds::new(3, 2, 1)
        },
        is_exhaustible: true,
    },
    // A second leader finds the undecided stop, and the new voter leads after it.
    World {
        name: "succession",
        bounds: Bounds {
            change: Some(THREE_TO_ONE),
            ..Bounds::new(3, 3, 0)
        },
        is_exhaustible: true,
    },
    // Two voters hand over to a new member, and a replica crashes.
    World {
        name: "move",
        bounds: Bounds {
            restarts: 1,
            change: Some(Change {
                founders: 2,
                voters: NodeSet(0b100),
            }),
            ..Bounds::new(3, 2, 1)
        },
        is_exhaustible: true,
    },
    // Like `shrink`, with enough ballots and commands for a leader to find the stop void.
    World {
        name: "void",
        bounds: Bounds {
            change: Some(THREE_TO_ONE),
            ..Bounds::new(3, 3, 2)
        },
        is_exhaustible: false,
    },
    // Five replicas, a leader change, and two competing values for one slot.
    World {
        name: "five",
        bounds: Bounds {
            commands_per_replica: 1,
            ..Bounds::new(5, 2, 2)
        },
        is_exhaustible: true,
    },
    // Like `five`, with three ballots.
    World {
        name: "deep",
        bounds: Bounds {
            commands_per_replica: 1,
            ..Bounds::new(5, 3, 2)
        },
        is_exhaustible: false,
    },
];

impl World {
    /// Returns the predefined world with this name.
    pub fn named(name: &str) -> Option<Self> {
        WORLDS.into_iter().find(|world| world.name == name)
    }
}

/// The checks to run. Each level includes the levels before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum CheckDepth {
    /// No checks: states are only counted.
    Unchecked,
    /// No two replicas commit different values in a slot, even across restarts. Every read sees
    /// all slots that were acknowledged to a client before the read was invoked.
    Agreement,
    /// The reference model: committed values are chosen, proposals are safe, and messages are true.
    ReferenceModel,
    /// The engine's own assertions.
    Assertions,
}

/// State-space reductions. Each one merges or skips states whose behaviour other states cover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reductions {
    /// Symmetry: only the lowest-numbered replicas campaign. A replica's id matters only when
    /// ballots are compared, and a replica that never campaigns is in no ballot. So an
    /// order-preserving renaming maps any trace to one with these candidates. A replica may
    /// campaign only if a campaign remains for each lower-numbered replica that has not had one.
    /// A membership change names replicas, so a world with a change does not use this reduction.
    pub symmetry: bool,
    /// A pre-vote succeeds instantly, without messages, if a quorum has promised only lower
    /// ballots. A later success is equivalent to an instant one with delayed prepares, and a failed
    /// pre-vote has no effect. A leader steps down and starts its pre-vote in one step: in between
    /// it would only ignore messages, which could equally be lost. The grants may date from before
    /// a crash, so a replica in a pre-vote receives them whether or not it sent a request.
    pub instant_pre_vote: bool,
    /// Once no restart remains, a write becomes durable in the step that issues it. Other replicas
    /// cannot tell a slow write from a delayed message. A ballot that is superseded before its
    /// promise is durable is never sent, which is equivalent to not campaigning.
    pub instant_sync: bool,
    /// Messages that add no behaviour are not sent: a leader's resignation, which only expires a
    /// timer that may expire anyway, and heartbeat replies in a world without reads.
    pub omit_no_ops: bool,
    /// Rejections and catch-up replies are delivered at once, from the sender's current state, and
    /// are not stored. A crashing replica may forget chosen values, so its possible catch-up
    /// replies are stored then. A rejection from before a crash has no more effect than a timeout.
    /// Each page of a promise is sent only once.
    pub instant_replies: bool,
    /// A promise or an accept acknowledgement is discarded once it has no effect on its recipient.
    /// It can never have one again: it was counted, or the recipient has abandoned its ballot.
    pub discard_obsolete: bool,
}

impl Reductions {
    /// Every reduction enabled.
    pub const ALL: Self = Self {
        symmetry: true,
        instant_pre_vote: true,
        instant_sync: true,
        omit_no_ops: true,
        instant_replies: true,
        discard_obsolete: true,
    };
    /// Every reduction disabled.
    pub const NONE: Self = Self {
        symmetry: false,
        instant_pre_vote: false,
        instant_sync: false,
        omit_no_ops: false,
        instant_replies: false,
        discard_obsolete: false,
    };
}

/// The configuration of one search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SearchConfig {
    /// The limits of the world.
    pub bounds: Bounds,
    /// The checks to run.
    pub checks: CheckDepth,
    /// The injected bug, if any.
    pub bug: Option<Bug>,
    /// The enabled reductions.
    pub reductions: Reductions,
    /// The search stops when its own estimate of its memory exceeds this many bytes.
    pub max_bytes: u64,
}

impl SearchConfig {
    /// Returns whether only the lowest-numbered replicas campaign.
    pub(super) const fn is_symmetric(&self) -> bool {
        self.reductions.symmetry && self.bounds.change.is_none()
    }

    /// Returns whether writes become durable immediately once `restarts` restarts have happened.
    pub(super) const fn instant_sync(&self, restarts: u8) -> bool {
        self.reductions.instant_sync && restarts == self.bounds.restarts
    }
}
