//! What happens in a run, as checkers and recorders see it.

use std::fmt::Arguments;

use synod_port::files::{DiskError, FileName};

use crate::history::operation::{Call, Return};
use crate::ids::{Client, Endpoint, Node};
use crate::time::Instant;

/// The hash under which values are compared across media, facts and messages.
#[must_use]
pub fn value_hash(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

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
