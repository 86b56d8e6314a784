//! What happens in a run, as checkers and recorders see it.

use std::fmt::Arguments;

use synod_adapter::fact::Fact;
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::{Call, Return};
use synod_port::files::{DiskError, FileName};

/// When an event happened: true time, and its number, which orders everything in the run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Stamp {
    /// Virtual time.
    pub time: Instant,
    /// The event's number in the run, from 0.
    pub number: u64,
}

/// An acknowledgement that a replica has sent, and that has not come.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sent {
    /// When this was asked; not before it was sent.
    pub stamp: Stamp,
    /// Whose operation ends with it.
    pub process: u32,
    /// The client's number.
    pub client: Client,
    /// What it says.
    pub outcome: Outcome,
}

impl Sent {
    /// The event that it is when it comes.
    #[must_use]
    pub const fn as_event(&self) -> Event<'_> {
        Event::Returned {
            process: self.process,
            client: self.client,
            outcome: &self.outcome,
        }
    }
}

/// One event.
#[derive(Clone, Debug)]
pub enum Event<'a> {
    /// A process started.
    Boot {
        /// Which.
        node: Node,
        /// How many times this node has started, from 1.
        boot: u64,
    },
    /// A process finished its recovery.
    Ready(Node),
    /// A process was killed; its completed writes stay visible.
    Killed(Node),
    /// A node lost power; unsynced sectors and names survive as any subset.
    PowerLost(Node),
    /// A process stopped by its own will.
    Halted {
        /// Which.
        node: Node,
        /// Why.
        reason: &'a str,
        /// Because its disk cannot be trusted.
        damaged: bool,
    },
    /// A process says something for whoever reads the story.
    Noted {
        /// Which.
        node: Node,
        /// What.
        text: &'a str,
    },
    /// A process is not scheduled any more.
    Paused(Node),
    /// A process is scheduled again.
    Resumed(Node),
    /// A process hears that a session with a peer has begun or ended.
    Session {
        /// Whose.
        node: Node,
        /// With whom.
        peer: Node,
        /// Its number.
        session: u64,
        /// It has begun.
        begins: bool,
    },
    /// Links between replicas were cut or mended: with how many others each one can talk, both
    /// ways.
    Contacts(&'a [u8]),
    /// Bytes left an endpoint.
    Sent {
        /// From.
        from: Endpoint,
        /// To.
        to: Endpoint,
        /// What.
        bytes: &'a [u8],
    },
    /// Bytes arrived.
    Delivered {
        /// From.
        from: Endpoint,
        /// To.
        to: Endpoint,
        /// What, perhaps damaged.
        bytes: &'a [u8],
    },
    /// These sectors are on the media now: a sync succeeded, or failed and wrote them, or they
    /// survived a power loss unsynced.
    Synced {
        /// Where.
        node: Node,
        /// The file.
        file: FileName,
        /// Sector index and content.
        sectors: &'a [(u32, &'a [u8])],
    },
    /// A sync of the directory succeeded, or the power came back, or the replica's disk was
    /// formatted: it durably holds exactly these names now.
    NamesSynced {
        /// Where.
        node: Node,
        /// All durable names, in order.
        names: &'a [FileName],
    },
    /// A disk operation failed.
    DiskFailed {
        /// Where.
        node: Node,
        /// What was asked, in a word.
        what: &'static str,
        /// How.
        error: DiskError,
    },
    /// The replica says that it did something.
    Fact {
        /// Who.
        node: Node,
        /// What.
        fact: &'a Fact,
    },
    /// A client started an operation (its first attempt).
    Invoked {
        /// The history's process: one open operation at a time.
        process: u32,
        /// The client behind it.
        client: Client,
        /// Its session, 0 where there are none, and its number there.
        request: (u64, u64),
        /// What.
        call: &'a Call,
    },
    /// A client knows how an operation ended.
    Returned {
        /// The process.
        process: u32,
        /// The client behind it.
        client: Client,
        /// How.
        outcome: &'a Outcome,
    },
    /// A client hears what became of a request: for the first time, late, or again.
    Answered {
        /// The client.
        client: Client,
        /// The session of the request, 0 where there are none.
        session: u64,
        /// Its number in the session.
        sequence: u64,
        /// What it hears: that it took effect, or that it definitely did not.
        outcome: &'a Outcome,
    },
    /// A client hears that its session is gone, and so few were opened that nothing can have pushed it out.
    SessionGone {
        /// The client.
        client: Client,
        /// The session.
        session: u64,
    },
    /// A client hears after all how an operation ended that it had given up as unknown.
    Learned {
        /// The process.
        process: u32,
        /// The client behind it.
        client: Client,
        /// How.
        outcome: &'a Outcome,
    },
    /// A client hears of a read another value than it heard first. It waits for neither, and yet each was
    /// there at some time between the read's beginning and its answer, as if it had been read twice.
    Reread {
        /// A process of its own in the history.
        process: u32,
        /// The client.
        client: Client,
        /// The read.
        call: &'a Call,
        /// When it began.
        since: Stamp,
        /// The other value.
        outcome: &'a Outcome,
    },
    /// The core has been healed for long, and nobody has failed since: said again and again, with
    /// at least two election timeouts in between.
    Lull,
    /// A message did not simply arrive.
    Befell {
        /// What became of it.
        fate: Fate,
        /// Why: a kind, as in the fault counters.
        why: &'static str,
        /// From.
        from: Endpoint,
        /// To.
        to: Endpoint,
        /// The message.
        bytes: &'a [u8],
    },
    /// A fault of the plan.
    Fault {
        /// That it `begins`, `ends`, or `happens` at once; of one at a moment, that it `waits`, or `never came`.
        kind: &'static str,
        /// What it is and where, for people.
        detail: Arguments<'a>,
    },
    /// A fault took effect on a replica.
    Effect {
        /// On which.
        node: Node,
        /// Its kind, as in the fault counters, or `sent-in-no-session`.
        kind: &'static str,
        /// What its disk has lost, or holds wrong from now on, for people.
        harm: Option<Arguments<'a>>,
    },
}

/// What becomes of a message that does not simply arrive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// It never arrives, or this copy of it does not.
    Lost,
    /// It is kept until something ends.
    Waits,
    /// It takes longer.
    Late,
    /// It comes once more.
    Again,
    /// It arrives with other bytes.
    Damaged,
    /// It arrives behind one that was sent later.
    Overtaken,
    /// It goes as an override of the scenario says.
    Told,
}

/// How an operation ended for its client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It took effect.
    Ok {
        /// The result.
        result: Return,
        /// The slot and index that ordered it; for a read, the last slot that it saw and
        /// `u16::MAX`.
        place: Option<(u64, u16)>,
    },
    /// It certainly did not take effect and never will.
    Fail,
    /// Nobody knows, for ever.
    Unknown,
}
