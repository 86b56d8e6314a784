//! A replicated key-value store around an engine that puts commands into one order and knows no
//! clients, as most crates of consensus are. What is left for an adapter is the engine itself:
//! a [`ReplicatedLog`]. Requests and answers, retries, reads, the disk, and what has to wait for it
//! are here, and [`Served`](crate::kit::served::Served) is the subject.

use std::ops::RangeInclusive;

use synod_linearizability::history::operation::{Action, Call};
use synod_port::files::FileName;
use xxhash_rust::xxh3::xxh3_64;

use crate::contract::{Clocks, Links, majorities};
use crate::fact::Fact;
use crate::ids::REPLICAS_MAX;
use crate::ids::{Client, Node};
use crate::kit::bugs::{MESSAGES_BEFORE_SYNC, READS_ASK_NOBODY};
use crate::kit::cell::{Cell, Told};
use crate::kit::dialect::{Request, reply, request};
use crate::kit::frame::unsealed;
use crate::kit::host::{Host, Leaves, Read, label_of};
use crate::kit::machine::Proposal;
use crate::kit::voters;
use crate::process::{Answer, Card, Input, Now, Output, Process, Refusal, Setup};
use crate::settings::OwnSetting;

/// The engine's side. After each call [`settle`](Self::settle) follows, and
/// [`store`](Self::store) when the disk is free.
pub trait ReplicatedLog: Sized + 'static {
    /// Its name on the command line.
    const NAME: &'static str;

    /// What its messages are called. Those that do what the library has a name for want to have that
    /// name, so that its faults hit them: `accept`, `accepted`, `prepare`, `promise`, `canvass`,
    /// `heartbeat`, `heartbeat-reply`, `catch-up`, `catch-up-reply`, `resign`.
    const KINDS: &'static [&'static str];

    /// What it relies on of the links between its replicas.
    const LINKS: Links = Links::Datagrams;

    /// What it relies on of the clocks that its ticks are counted by. Where their drift is bounded no
    /// tick is lost: after a pause all that are due come before anything else. Otherwise one does.
    const CLOCKS: Clocks = Clocks::ANY;

    /// The clusters that it runs in, by the number of replicas.
    const REPLICAS: RangeInclusive<u8> = 1..=REPLICAS_MAX;

    /// The settings that it alone has.
    const SETTINGS: &'static [OwnSetting] = &[];

    /// The bugs that can be planted in it, beside those of every service.
    const BUGS: &'static [Card] = &[];

    /// Whether it tries to lead [when it is asked](Self::on_campaign).
    const CAMPAIGNS_WHEN_ASKED: bool = false;

    /// As [`Subject::patience`](crate::process::Subject::patience).
    const PATIENCE: u32 = 1;

    /// As [`Subject::has_leader`](crate::process::Subject::has_leader).
    const HAS_LEADER: bool = true;

    /// As [`Subject::catches_up_from_peers`](crate::process::Subject::catches_up_from_peers).
    const CATCHES_UP_FROM_PEERS: bool = false;

    /// As [`Subject::quorums`](crate::process::Subject::quorums), while the voters do not change.
    fn quorums(setup: &Setup) -> Vec<Vec<Node>> {
        majorities(setup.replicas)
    }

    /// A replica that has not booted yet; others than this service only where a setting makes another
    /// type of engine.
    fn make(setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Service::<Self>::new(setup, node))
    }

    /// So many ticks pass between two heartbeats of the scenario. Where they are fine, the election
    /// timeouts of two replicas are seldom equal.
    const TICKS: u64 = 6;

    /// What a new replica has stored.
    fn format(_: &Setup) -> Vec<u8> {
        Vec::new()
    }

    /// Comes back from what was stored: that of [`format`](Self::format) or the last whole, and all
    /// that was added since, one behind the other.
    fn start(start: &Start, stored: &[u8], host: &mut Host) -> Self;

    /// A tick has passed. Ticks of different replicas are not in phase.
    fn tick(&mut self, _: &mut Host) {}

    /// A message of a peer, whole.
    fn on_message(&mut self, from: Node, bytes: &[u8]);

    /// A session with a peer begins, if the engine's links have such. What waits for the disk since
    /// the last one leaves in this one.
    fn on_connected(&mut self, _peer: Node) {}

    /// That session has ended, perhaps some time ago.
    fn on_disconnected(&mut self, _peer: Node) {}

    /// An operator wants this replica to lead. That counts as a fault that took effect when the step has any output:
    /// an engine that will try later says so in a [note](Host::note).
    fn on_campaign(&mut self, _: &mut Host) {}

    /// An operator wants these replicas to vote, and the others to learn: see [`voters`]. It is dropped where
    /// that cannot be done now.
    fn on_voters(&mut self, _voters: &[Node]) {}

    /// A command that a client waits for.
    ///
    /// # Errors
    /// When it does not go into the log by this attempt, and who may do better.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal>;

    /// A client reads, and waits for [`Host::may_read`] with this number, which no read of
    /// another boot or replica has. `None`: the engine has no reads, and what reads is a command too.
    ///
    /// # Errors
    /// As for a command.
    fn on_read(&mut self, _read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
        None
    }

    /// Hands over all that the engine wants sent and done by now.
    fn settle(&mut self, host: &mut Host);

    /// What is to be stored: everything when `whole`, and otherwise what is new since the last call,
    /// to be added. None when nothing is new.
    fn store(&mut self, whole: bool) -> Option<Vec<u8>>;

    /// What the last call of [`store`](Self::store) gave is on the disk.
    fn on_stored(&mut self) {}

    /// A copy that goes on independently; none when the engine cannot be copied.
    fn fork(&self) -> Option<Self> {
        None
    }
}

/// What a boot begins with.
#[derive(Clone, Debug)]
pub struct Start {
    /// The cluster, and the scenario's settings.
    pub setup: Setup,
    /// Who boots.
    pub node: Node,
    /// Greater than that of every earlier boot which took part, unless the disk was lost.
    pub boot: u64,
    /// The only randomness of the boot.
    pub entropy: [u8; 32],
    /// The scenario's shortest election timeout, at least 1, and the end of the longest, in ticks.
    pub timeouts: (u64, u64),
}

impl Start {
    /// An election timeout, in ticks: in one boot the same for the same number.
    #[must_use]
    pub fn timeout(&self, number: u64) -> u64 {
        let (shortest, end) = self.timeouts;
        shortest + self.dice(number) % (end - shortest)
    }

    /// A checksum is as good as dice: of two replicas that tied once, the next draws are unlike.
    fn dice(&self, number: u64) -> u64 {
        let mut drawn = [0; 40];
        drawn[..32].copy_from_slice(&self.entropy);
        drawn[32..].copy_from_slice(&number.to_le_bytes());
        xxh3_64(&drawn)
    }

    /// Whom an operator wants for voters at the tick of this time, if anybody.
    fn voters(&self, now: u64) -> Option<Vec<Node>> {
        let dice = voters::change(&self.setup).then(|| self.dice(now))?;
        voters::asked(dice, self.timeouts.1, self.setup.replicas)
    }
}

/// So many reads wait at once; the oldest is forgotten, and its client asks again.
const READS_MAX: usize = 256;

/// A replica: the engine, the state that its log makes, and what waits for the disk.
pub struct Service<L> {
    start: Start,
    cell: Cell,
    /// None before the disk was read.
    log: Option<L>,
    is_ready: bool,
    /// The time between two ticks, and when the next is due, in nanoseconds.
    tick: u64,
    next_tick: u64,
    /// Of this boot; the low byte is the replica, and the first one is drawn: none comes twice.
    last_proposal: u64,
    host: Host,
}

impl<L: ReplicatedLog> Service<L> {
    /// The file of a new replica's disk.
    #[must_use]
    pub fn format(setup: &Setup) -> (FileName, Vec<u8>) {
        Cell::format(&L::format(setup))
    }

    /// A replica that has not booted yet.
    #[must_use]
    pub fn new(setup: &Setup, node: Node) -> Self {
        let tick = (setup.knobs.heartbeat.0 / L::TICKS).max(1);
        let (shortest, longest) = setup.knobs.election_timeout;
        let shortest = (shortest.0 / tick).max(1);
        Self {
            start: Start {
                setup: setup.clone(),
                node,
                boot: 0,
                entropy: [0; 32],
                timeouts: (shortest, (longest.0 / tick).max(shortest) + 1),
            },
            cell: Cell::default(),
            log: None,
            is_ready: false,
            tick,
            next_tick: 0,
            last_proposal: 0,
            host: Host {
                kinds: L::KINDS,
                bug: setup.bug.clone(),
                is_watched: setup.probe.tells_facts(),
                in_order: L::LINKS != Links::Datagrams,
                ..Host::default()
            },
        }
    }

    fn on_boot(&mut self, entropy: [u8; 32]) {
        self.start.entropy = entropy;
        let [a, b, c, d, e, f, ..] = entropy;
        self.last_proposal = u64::from_le_bytes([self.start.node.0, a, b, c, d, e, f, 0]);
        self.host.last_read = self.last_proposal;
        self.cell.boot();
    }

    /// The disk was read.
    fn begin(&mut self, now: u64, stored: &[u8]) {
        let [.., a, b] = self.start.entropy;
        let phase = u64::from(u16::from_le_bytes([a, b]));
        self.next_tick = now + ((self.tick * phase) >> 16) + 1;
        self.start.boot = self.cell.boot_number();
        self.log = Some(L::start(&self.start, stored, &mut self.host));
    }

    fn on_tick(&mut self, now: u64) {
        let log = self.log.as_mut().expect("who is ready has read its disk");
        log.tick(&mut self.host);
        if let Some(voters) = self.start.voters(now) {
            log.on_voters(&voters);
        }
        self.next_tick = now + self.tick;
    }

    fn on_request(&mut self, client: Client, bytes: &[u8]) {
        // Damaged bytes are nobody's request.
        let Some(Request::Call(session, sequence, answered_below, call)) = request(bytes) else {
            return;
        };
        if let Err(refusal) = self.ask(client, sequence, answered_below, call) {
            let answer = Answer::refused(session, sequence, refusal);
            self.host.now.push(reply(client, &answer));
        }
    }

    fn ask(
        &mut self,
        client: Client,
        sequence: u64,
        below: u64,
        call: Call,
    ) -> Result<(), Refusal> {
        let log = self.log.as_mut().filter(|_| self.is_ready);
        let log = log.ok_or(Refusal::Retry(None))?;
        let host = &mut self.host;
        if call.action == Action::Get {
            host.last_read += 1 << 8;
            let number = host.last_read;
            let read = Read {
                client,
                sequence,
                key: call.key.clone(),
                below: None,
            };
            // The engine may answer at once.
            host.reads.insert(number, read);
            let taken = if host.plants(&READS_ASK_NOBODY) {
                host.may_read(number, 0, Leaves::AtOnce);
                Some(Ok(()))
            } else {
                log.on_read(number, host)
            };
            if taken == Some(Ok(())) {
                if host.reads.len() > READS_MAX {
                    host.reads.pop_first();
                }
                return Ok(());
            }
            host.reads.remove(&number);
            taken.transpose()?;
        }
        self.last_proposal += 1 << 8;
        let proposal = Proposal {
            number: self.last_proposal,
            client,
            sequence,
            answered_below: below,
            call,
        };
        log.propose(proposal.bytes())?;
        // What has its answer from another replica is not asked here any more.
        host.asked
            .retain(|_, (who, number)| *who != client || *number >= below);
        host.asked.insert(self.last_proposal, (client, sequence));
        Ok(())
    }

    /// Lets out what may leave, and has the disk store what is new.
    fn settle(&mut self, out: &mut Vec<Output>) {
        let host = &mut self.host;
        if let Some(log) = self.log.as_mut().filter(|_| self.is_ready) {
            log.settle(host);
            host.read();
            if self.cell.is_idle() {
                let whole = self.cell.is_long();
                match log.store(whole) {
                    Some(bytes) if whole => self.cell.save(&bytes),
                    Some(bytes) => self.cell.add(&bytes),
                    None => {}
                }
                host.cover();
            }
            // Nothing was new, and nothing rests on the disk.
            if self.cell.is_idle() {
                host.release();
            } else if host.is_planted(&MESSAGES_BEFORE_SYNC) {
                host.covered.append(&mut host.waiting);
                host.triggered += u64::from(!host.covered.is_empty());
                host.now.append(&mut host.covered);
            }
        }
        out.append(&mut host.now);
        self.cell.pump(out);
    }
}

impl<L: ReplicatedLog> Process for Service<L> {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        self.host.clock = now.mono;
        while L::CLOCKS.drift.is_some() && self.is_ready && now.mono >= self.next_tick {
            self.on_tick(self.next_tick);
        }
        match (input, self.log.as_mut().filter(|_| self.is_ready)) {
            (Input::Boot { entropy }, _) => self.on_boot(entropy),
            (Input::Request { from, bytes }, _) => self.on_request(from, bytes),
            (Input::Disk { result, .. }, log) => match self.cell.on_disk(result) {
                Told::Nothing => {}
                Told::Read(bytes) => self.begin(now.mono, &bytes),
                Told::Saved => {
                    if let Some(log) = log {
                        log.on_stored();
                        self.host.release();
                    } else {
                        self.is_ready = true;
                        out.push(Output::Ready);
                    }
                }
                Told::Halt(halt) => out.push(halt),
            },
            (Input::Message { from, bytes }, Some(log)) => {
                // Damaged bytes are nobody's message.
                if let Some((_, bytes)) = unsealed(bytes).and_then(label_of) {
                    log.on_message(from, bytes);
                }
            }
            (Input::Connected { peer, .. }, Some(log)) => log.on_connected(peer),
            (Input::Disconnected { peer, .. }, Some(log)) => log.on_disconnected(peer),
            (Input::Campaign, Some(log)) => log.on_campaign(&mut self.host),
            (Input::Deadline, Some(_)) if now.mono >= self.next_tick => self.on_tick(now.mono),
            _ => {}
        }
        self.settle(out);
    }

    fn deadline(&self) -> Option<u64> {
        self.is_ready.then_some(self.next_tick)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        let log = match &self.log {
            Some(log) => Some(log.fork()?),
            None => None,
        };
        Some(Box::new(Self {
            start: self.start.clone(),
            cell: self.cell.clone(),
            log,
            host: self.host.clone(),
            ..*self
        }))
    }

    fn facts(&mut self, into: &mut Vec<Fact>) {
        into.append(&mut self.host.facts.told);
    }

    fn bug(&self) -> (u64, u64) {
        (self.host.triggered, self.host.triggered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::dialect::Plain;
    use crate::kit::host::Leaves;
    use crate::process::{Dialect, Session};
    use synod_linearizability::history::operation::Return;
    use synod_port::files::{DiskOk, OpId};

    /// A log of one replica: a command is decided when it comes.
    #[derive(Clone, Default)]
    struct Alone {
        decided: Vec<Vec<u8>>,
        new: Vec<u8>,
        has_read: bool,
    }

    impl ReplicatedLog for Alone {
        const NAME: &'static str = "alone";
        const KINDS: &'static [&'static str] = &[];
        const CLOCKS: Clocks = Clocks {
            drift: Some(500),
            wall: None,
        };

        fn start(_: &Start, _: &[u8], _: &mut Host) -> Self {
            Self::default()
        }

        fn tick(&mut self, host: &mut Host) {
            host.note("tick".to_owned());
        }

        fn on_message(&mut self, _: Node, _: &[u8]) {}

        fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
            self.new.extend(&command);
            self.decided.push(command);
            Ok(())
        }

        fn on_read(&mut self, read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
            assert_eq!(read >> 16, 0x07_0707_0707, "it is of the boot's entropy");
            std::mem::replace(&mut self.has_read, true).then_some(Err(Refusal::Never))
        }

        fn settle(&mut self, host: &mut Host) {
            for command in self.decided.drain(..) {
                host.decided(host.applied() + 1);
                host.apply(&command, Leaves::WhenStored);
            }
        }

        fn store(&mut self, _: bool) -> Option<Vec<u8>> {
            (!self.new.is_empty()).then(|| std::mem::take(&mut self.new))
        }

        fn fork(&self) -> Option<Self> {
            Some(self.clone())
        }
    }

    struct World(Box<dyn Process>, Vec<OpId>);

    impl World {
        fn new(bug: Option<&str>) -> Self {
            let setup = Setup {
                cluster: 1,
                replicas: 1,
                knobs: crate::settings::Knobs::default(),
                bug: bug.map(str::to_owned),
                probe: crate::process::ProbeLevel::Full,
            };
            let mut world = Self(Box::new(Service::<Alone>::new(&setup, Node(0))), Vec::new());
            assert_eq!(world.step(Input::Boot { entropy: [7; 32] }), []);
            assert_eq!(
                world.disk(Ok(DiskOk::Names(vec![Service::<Alone>::format(&setup).0]))),
                []
            );
            let file = Service::<Alone>::format(&setup).1;
            assert_eq!(world.disk(Ok(DiskOk::Data(file.into()))), []);
            assert_eq!(world.until_stored(), [Output::Ready]);
            world
        }

        /// All but what the disk is to do.
        fn step(&mut self, input: Input<'_>) -> Vec<Output> {
            let mut out = Vec::new();
            self.0.step(Now::default(), input, &mut out);
            out.retain(|output| match output {
                Output::Disk { op, .. } => {
                    self.1.push(*op);
                    false
                }
                _ => true,
            });
            out
        }

        fn disk(&mut self, result: Result<DiskOk, synod_port::files::DiskError>) -> Vec<Output> {
            let op = self.1.pop().expect("the disk has something to do");
            self.step(Input::Disk { op, result })
        }

        fn until_stored(&mut self) -> Vec<Output> {
            let mut out = Vec::new();
            while !self.1.is_empty() {
                out.extend(self.disk(Ok(DiskOk::Done)));
            }
            out
        }

        fn ask(&mut self, sequence: u64, action: Action) -> Vec<Answer> {
            let key = b"k"[..].into();
            let dialect = Plain::WITHOUT_SESSIONS;
            let bytes = dialect.request(Session(0), sequence, 0, &Call { key, action });
            let from = Client(3);
            answers(self.step(Input::Request {
                from,
                bytes: &bytes,
            }))
        }
    }

    fn answers(out: Vec<Output>) -> Vec<Answer> {
        let answer = |output| match output {
            Output::Reply { bytes, .. } => Plain::WITHOUT_SESSIONS.reply(&bytes),
            _ => None,
        };
        out.into_iter().filter_map(answer).collect()
    }

    fn done(sequence: u64, slot: u64) -> Answer {
        Answer::Done {
            session: Session(0),
            sequence,
            place: Some((slot, 0)),
            result: Return::Done,
        }
    }

    fn append() -> Action {
        Action::Append(b"x"[..].into())
    }

    #[test]
    fn an_answer_waits_for_the_disk_and_a_retry_is_answered_from_memory() {
        let mut world = World::new(None);
        assert_eq!(world.ask(0, append()), []);
        // It comes while the disk works, and rests on what is stored next.
        assert_eq!(world.ask(1, append()), []);
        assert_eq!(answers(world.until_stored()), [done(0, 0), done(1, 1)]);
        assert_eq!(world.ask(1, append()), []);
        assert_eq!(answers(world.until_stored()), [done(1, 1)]);
        let mut fork = World(world.0.fork().expect("it can be copied"), Vec::new());
        for world in [&mut world, &mut fork] {
            assert_eq!(
                world.ask(2, Action::Get),
                [],
                "this engine reads through its log"
            );
            let read = answers(world.until_stored());
            let [
                Answer::Done {
                    result: Return::Value(Some(value)),
                    ..
                },
            ] = &read[..]
            else {
                panic!("{read:?}");
            };
            assert_eq!(&value[..], b"xx");
        }
        assert_eq!(world.0.bug(), (0, 0));
    }

    #[test]
    fn what_is_decided_and_applied_is_told_once_it_is_on_the_disk() {
        let mut world = World::new(None);
        let told = |world: &mut World| {
            let mut facts = Vec::new();
            world.0.facts(&mut facts);
            let slot = |fact| match fact {
                Fact::Decided { below } => (below, false),
                Fact::Applied { slot, state, .. } => (slot, state != 0),
                other => panic!("{other:?}"),
            };
            facts.into_iter().map(slot).collect::<Vec<_>>()
        };
        world.ask(0, append());
        world.ask(1, append());
        assert_eq!(told(&mut world), []);
        world.until_stored();
        assert_eq!(
            told(&mut world),
            [(1, false), (0, true), (2, false), (1, true)]
        );
        assert_eq!(told(&mut world), []);
    }

    #[test]
    fn where_drift_is_bounded_a_pause_loses_no_tick() {
        let mut world = World::new(None);
        let mono = 10 * crate::settings::Knobs::default().heartbeat.0;
        let mut out = Vec::new();
        world
            .0
            .step(Now { mono, wall: 0 }, Input::Campaign, &mut out);
        assert_eq!(out.len() as u64, 10 * Alone::TICKS);
    }

    #[test]
    fn its_bugs_do_what_they_say() {
        let mut hasty = World::new(Some("messages-before-sync"));
        assert_eq!(hasty.ask(0, append()), [done(0, 0)]);
        assert_eq!(hasty.ask(1, append()), [done(1, 1)]);
        assert_eq!(hasty.0.bug(), (2, 2));
        let mut forgetful = World::new(Some("applies-twice"));
        for place in [0, 1] {
            forgetful.ask(0, append());
            assert_eq!(answers(forgetful.until_stored()), [done(0, place)]);
        }
        assert_eq!(forgetful.0.bug(), (1, 1));
        let mut careless = World::new(Some("reads-ask-nobody"));
        careless.ask(0, append());
        // The append was answered to nobody, and is read all the same.
        assert_eq!(careless.ask(1, Action::Get).len(), 1);
        assert_eq!(careless.0.bug(), (1, 1));
    }
}
