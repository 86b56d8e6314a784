//! The port: what the simulator and a subject (a consensus engine under test) say to each other. It
//! is bytes and files.
//!
//! A subject's replica is a [`Process`]: a pure state machine that is stepped with an [`Input`] and
//! fills [`Output`]s. What ships is what is simulated: codec, checksums, log layout and recovery
//! are on the subject's side of this line.

mod reader;

use std::ops::RangeInclusive;

use synod_linearizability::history::operation::{Action, Call, Return};
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::contract::{Clocks, Disks, Links, majorities};
use crate::fact::Fact;
use crate::ids::REPLICAS_MAX;
use crate::ids::{Client, Node};
use crate::settings::Knobs;
use crate::settings::OwnSetting;

pub use reader::{Acknowledged, Claim, Description, Durable, MediaReader, Promise, Reader, Report};

/// How the panic begins that ends a run at once when the subject asks for what no host can do.
pub const MISUSE: &str = "port: ";

/// The identity of every simulated cluster.
pub const CLUSTER: u64 = 0x53_796e_6f64;

/// The node's own clocks in nanoseconds, sampled before the step; a pause may fall between the two.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// The monotonic clock; it restarts at every boot.
    pub mono: u64,
    /// The wall clock, since the Unix epoch; it may jump both ways.
    pub wall: u64,
}

/// What happens to a process. Others may come: a subject ignores what it does not know.
#[derive(Debug)]
#[non_exhaustive]
pub enum Input<'a> {
    /// The process has started. Always the first input of a boot.
    Boot {
        /// Randomness for this boot; the only one that the process ever gets.
        entropy: [u8; 32],
    },
    /// Bytes from a peer, perhaps damaged on the way.
    Message {
        /// The peer.
        from: Node,
        /// The bytes.
        bytes: &'a Bytes,
    },
    /// Bytes from a client, perhaps damaged on the way.
    Request {
        /// The client.
        from: Client,
        /// The bytes.
        bytes: &'a Bytes,
    },
    /// A session with a peer begins; a subject whose links are [`Links::Sessions`] hears of that.
    Connected {
        /// The peer.
        peer: Node,
        /// The session's number: the first of the two is 1, and each is higher than the last.
        session: u64,
    },
    /// The session with a peer has ended: what was sent last may not have come.
    Disconnected {
        /// The peer.
        peer: Node,
        /// The session's number.
        session: u64,
    },
    /// An operator wants this replica to lead; only a subject that
    /// [campaigns when it is asked](Subject::campaigns_when_asked) hears of that.
    Campaign,
    /// An operator wants a snapshot of this replica; only a subject that
    /// [takes them when it is asked](Subject::snapshots_when_asked) hears of that.
    Snapshot,
    /// The deadline that the process asked for has been reached.
    Deadline,
    /// A disk operation of this boot has ended.
    Disk {
        /// Which one.
        op: OpId,
        /// How.
        result: Result<DiskOk, DiskError>,
    },
}

/// What a process wants done, in order. A kill may fall between any two.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// Send bytes to a peer.
    Send {
        /// The peer.
        to: Node,
        /// The bytes.
        bytes: Bytes,
    },
    /// Send bytes to a client.
    Reply {
        /// The client.
        to: Client,
        /// The bytes.
        bytes: Bytes,
    },
    /// Do something to the disk.
    Disk {
        /// Comes back with the completion.
        op: OpId,
        /// What to do.
        what: DiskOp,
    },
    /// Recovery is over; the process takes part.
    Ready,
    /// Something to be read in the story of the run, in its place and time: what an engine would log.
    /// It changes nothing.
    Note(String),
    /// The process stops by its own will and is not stepped again in this boot.
    Halt {
        /// Why, for people.
        reason: String,
        /// The subject says that its disk no longer tells what it promised: it must not come back.
        damaged: bool,
    },
}

/// A replica of a subject.
pub trait Process {
    /// Takes one input and appends what is to be done. Never blocks, never reads anything but its
    /// arguments.
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>);

    /// When the process wants to be woken, on its own monotonic clock.
    fn deadline(&self) -> Option<u64>;

    /// A copy that goes on independently, or none when the subject cannot: then the prefix is run
    /// again.
    fn fork(&self) -> Option<Box<dyn Process>>;

    /// Moves the facts since the last call into `into`, in order. Subjects without facts leave it
    /// empty.
    fn facts(&mut self, _into: &mut Vec<Fact>) {}

    /// What the planted bug did in this boot: (reached, triggered).
    fn bug(&self) -> (u64, u64) {
        (0, 0)
    }

    /// The files of its disk that it has a use for, and perhaps some that are not there; none when it does
    /// not say. Any other that is there when nothing is under way on the disk is left behind, unless it
    /// heard of a failed operation within the last second.
    fn known_files(&self) -> Option<Vec<FileName>> {
        None
    }

    /// The bytes of memory that this replica accounts for, roughly.
    fn accounted_bytes(&self) -> u64 {
        0
    }
}

/// How much a run looks into the subject.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ProbeLevel {
    /// Nothing: the code that ships.
    Nothing,
    /// The planted bug, no contracts, no facts.
    BugsOnly,
    /// Facts, and no contracts.
    Facts,
    /// Contracts and facts.
    #[default]
    Full,
}

impl ProbeLevel {
    /// Whether facts are told.
    #[must_use]
    pub const fn tells_facts(self) -> bool {
        matches!(self, Self::Facts | Self::Full)
    }
}

/// Which facts a subject tells.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Facts {
    /// None.
    #[default]
    Nothing,
    /// What it applied, the snapshots that it went on from, its own too, and if it likes how far it
    /// knows the log to be decided.
    Applied,
    /// All that there are.
    All,
}

/// What is known of a bug that can be planted in a subject: for `synod bugs`, `--bug` and `hunt`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Card {
    /// Its name on the command line.
    pub name: &'static str,
    /// The part of the protocol that it sits in.
    pub component: &'static str,
    /// What it leads to.
    pub class: &'static str,
    /// How hard it is to find: `easy`, `medium` or `hard`.
    pub difficulty: &'static str,
    /// What it does.
    pub behaviour: &'static str,
    /// Where such a bug was seen.
    pub source: &'static str,
}

/// What a subject needs to know to make its replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setup {
    /// The cluster's identity; messages and files of others are refused.
    pub cluster: u64,
    /// How many replicas.
    pub replicas: u8,
    /// The settings of the scenario.
    pub knobs: Knobs,
    /// The planted bug, by name.
    pub bug: Option<String>,
    /// How much to look into it.
    pub probe: ProbeLevel,
}

impl Setup {
    /// What a replica is started with that has run before, if that is another configuration.
    pub fn after_restart(&self) -> Option<Self> {
        let segment = self.knobs.segment_after_restart;
        let mut other = (segment > 0 && segment != self.knobs.segment).then(|| self.clone())?;
        other.knobs.segment = segment;
        Some(other)
    }

    /// What a scenario says of one of the engine's [own settings](Subject::settings); none: the usual.
    #[must_use]
    pub fn own(&self, setting: &str) -> Option<&str> {
        self.knobs.own.get(setting).map(String::as_str)
    }
}

/// A consensus engine under test.
pub trait Subject: Sync {
    /// Its name on the command line.
    fn name(&self) -> &'static str;

    /// The files of a new replica's disk, durable before its first boot.
    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)>;

    /// How the names of the files on its disks begin; none when it does not say. A fault that is
    /// aimed at other files would hit nothing.
    fn files(&self) -> &'static [&'static str] {
        &[]
    }

    /// A replica that has not booted yet.
    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process>;

    /// The bugs that can be planted in it: [`Setup::bug`] has the name of one, and
    /// [`Process::bug`] counts what it does, which a hunt asks for.
    fn bugs(&self) -> Vec<Card> {
        Vec::new()
    }

    /// The settings that it alone has: scenarios set them in `[subject]`, and `Setup::own` tells.
    fn settings(&self) -> &'static [OwnSetting] {
        &[]
    }

    /// What its clients say and hear.
    fn dialect(&self) -> &'static dyn Dialect;

    /// What it relies on of the links between its replicas.
    fn links(&self) -> Links {
        Links::Datagrams
    }

    /// What it relies on of the disks of its replicas.
    fn disks(&self) -> Disks {
        Disks::ANY
    }

    /// What it relies on of the clocks of its replicas.
    fn clocks(&self) -> Clocks {
        Clocks::ANY
    }

    /// The clusters that it runs in, by the number of replicas, of 1 to [`REPLICAS_MAX`]. Scenarios with
    /// others do not apply to it.
    fn replicas(&self) -> RangeInclusive<u8> {
        1..=REPLICAS_MAX
    }

    /// The least sets of replicas that answer for everything when nobody else is left: `last-quorum-audit`
    /// leaves each of them alone. A core that has none of them in it is made larger until it has, and damage
    /// to who is taken in excuses a stall. None: it has no such sets, and the core is the scenario's.
    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        majorities(setup.replicas)
    }

    /// How many times as long as usual it may need for what has a bound in time: the first answer
    /// after the heal, progress, and the answers of a quorum that was left alone (20 times the
    /// longest election timeout). At least 1.
    fn patience(&self) -> u32 {
        1
    }

    /// So many operations of its disk may fail in one boot before a replica halts, unless something is
    /// damaged: who halts sooner gives up too easily.
    fn disk_failures_borne(&self) -> u32 {
        0
    }

    /// Whether one of its replicas leads. Where none does, each that runs is as good as a leader:
    /// what a scenario expects of leaders holds, milestones of leaders are not asked for, and a
    /// fault that hits the leader hits the replica that answered a client last.
    fn has_leader(&self) -> bool {
        true
    }

    /// Whether a replica that has no link to the leader catches up from others. If not, as in Raft, one of the
    /// core may stay behind while a replica at the end of a chain leads.
    fn catches_up_from_peers(&self) -> bool {
        false
    }

    /// Whether a replica tries to lead when it gets [`Input::Campaign`]. Scenarios can say `campaign`
    /// then.
    fn campaigns_when_asked(&self) -> bool {
        false
    }

    /// Whether a replica takes a snapshot when it gets [`Input::Snapshot`], unless nothing has happened since
    /// the last one. Scenarios can say `snapshot` then.
    fn snapshots_when_asked(&self) -> bool {
        false
    }

    /// Which facts of a replicated log it tells. What it does not tell is not judged, and milestones that
    /// are seen in facts are asked of a subject alone that tells all.
    fn tells_facts(&self) -> Facts {
        Facts::Nothing
    }

    /// Whether a session of up to 256 requests is gone only once more than `Knobs::sessions` were opened.
    /// Then a client that is told so before was told wrong.
    fn keeps_sessions(&self) -> bool {
        false
    }

    /// Whether a replica behaves the same at every [`ProbeLevel`]. Audits then run without the probe, which is
    /// faster.
    fn is_probe_independent(&self) -> bool {
        false
    }

    /// Whether the wall clock can change anything that it does. Where it cannot, jumps of it do not
    /// count as faults that took effect, and none is asked for.
    fn reads_wall_clock(&self) -> bool {
        true
    }

    /// Reads its messages and its media for the checkers, by code of its own; none when the subject
    /// does not offer that.
    fn reader(&self) -> Option<&'static dyn Reader> {
        None
    }

    /// Whether its reader shows what is on its media.
    fn shows_media(&self) -> bool {
        self.reader().is_some_and(|reader| reader.media().is_some())
    }

    /// Whether this message between replicas shows that its sender leads, and at which rank: among
    /// leaders the highest rank is the latest to win. Asked for every message, so it should look at
    /// few bytes. Roles in scenarios rest on this and not on facts, because a run must not depend
    /// on how closely it is watched.
    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        let description = self.reader()?.describe(bytes)?;
        description
            .ballot
            .filter(|ballot| description.kind == "heartbeat" && ballot.1 == from.0)
    }

    /// Whether this message between replicas asks the others to let its sender lead, and at which
    /// rank. Asked for every message, as [`Subject::leads`] is.
    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        let description = self.reader()?.describe(bytes)?;
        description
            .ballot
            .filter(|ballot| description.kind == "prepare" && ballot.1 == from.0)
    }
}

/// A session of a client, opaque to the simulator. 0: none yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Session(pub u64);

/// The client's side of the subject's protocol: stateless encoding and decoding.
pub trait Dialect: Sync {
    /// The bytes that open a session, or none when the subject has no sessions. The nonce is the
    /// client's own: others may use the same at the same time, and no two may get one session.
    fn register(&self, nonce: u64) -> Option<Bytes>;

    /// Whether the subject has operations of this kind. Every subject has get and put. A client is
    /// refused any other at once, before anything is sent.
    fn offers(&self, _action: &Action) -> bool {
        true
    }

    /// The bytes of a request. `sequence` numbers the session's requests from 0; all below
    /// `answered_below` have been answered.
    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes;

    /// Reads a reply; none when the bytes are damaged.
    fn reply(&self, bytes: &[u8]) -> Option<Answer>;

    /// Which request a client's bytes are, as its session and its number there, for the story alone;
    /// none when they ask for a session, and when the subject does not offer this.
    fn asked(&self, _bytes: &[u8]) -> Option<(Session, u64)> {
        None
    }
}

impl Answer {
    /// The request is done, and the subject says nothing of its place.
    #[must_use]
    pub const fn done(session: Session, sequence: u64, result: Return) -> Self {
        Self::Done {
            session,
            sequence,
            place: None,
            result,
        }
    }

    /// Not done by this replica for this attempt.
    #[must_use]
    pub const fn refused(session: Session, sequence: u64, refusal: Refusal) -> Self {
        Self::Refused {
            session,
            sequence,
            refusal,
        }
    }
}

/// A reply, as a client understands it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The session that was asked for with this nonce.
    Registered {
        /// Echo.
        nonce: u64,
        /// The session.
        session: Session,
    },
    /// The request is done.
    Done {
        /// The session of the request.
        session: Session,
        /// Its number.
        sequence: u64,
        /// The slot and the index in it that ordered it, if the subject says; a read carries the
        /// last slot that it saw, with index `u16::MAX`, or none when it saw none; one that went through
        /// the log has its own place there.
        place: Option<(u64, u16)>,
        /// The result.
        result: Return,
    },
    /// Not done by this replica for this attempt.
    Refused {
        /// The session of the request, or 0 for a registration or unknown.
        session: Session,
        /// Its number, or the registration's nonce.
        sequence: u64,
        /// What may become of it.
        refusal: Refusal,
    },
}

/// What may become of a request that a replica refuses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// Another replica may do it, or this one later; who leads, as far as the replica knows.
    Retry(Option<Node>),
    /// Nobody will ever do it: it does not fit anywhere.
    Never,
    /// The session is gone for good; the outcome of requests in it is unknown.
    SessionGone,
}
