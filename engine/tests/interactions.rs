//! Golden transcripts of replica behaviour, in the style of etcd-io/raft's `testdata`.
//!
//! Each file in `interactions/` is a list of commands, each followed by its indented output.
//! `UPDATE_TRANSCRIPTS=1 cargo test -p synod-engine --test interactions` regenerates the output.
//! Review the diff before you commit it.
//!
//! | command | effect |
//! |---|---|
//! | `cluster N [led] [NAME=VALUE]...` | Boots N nodes. With `led`, also elects a leader. |
//! | `wait MS` | Advances the clock and fires the expired timers. |
//! | `sync NODE...` | Makes the nodes' writes durable. |
//! | `deliver` | Delivers the messages now in flight. |
//! | `settle` | Syncs all nodes and delivers messages until none is left. |
//! | `drop [to NODE]`, `drop from NODE` | Drops messages in flight. |
//! | `crash NODE`, `boot NODE` | Stops a node, or starts it from its durable state. |
//! | `damage NODE` | Corrupts a node's log. |
//! | `register NODE NONCE` | Opens a session. |
//! | `apply NODE SESSION SEQUENCE TEXT` | Appends TEXT to the state. |
//! | `read NODE NONCE` | Reads the state. |

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::path::Path;

use synod_engine::config::Config;
use synod_engine::effects::{Destination, Effects};
use synod_engine::ids::{
    Ballot, ClientAddr, ClusterId, CommandPosition, Lsn, NodeId, Sequence, SessionId,
};
use synod_engine::io::Halt;
use synod_engine::message::{Message, Outcome, Reply, Request, RequestId};
use synod_engine::probe::FullProbe;
use synod_engine::record::Record;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::snapshot::Snapshot;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::{Mono, Now, Span, Wall};
use synod_port::files::Bytes;

/// A state machine that concatenates all operations.
#[derive(Clone, Default)]
struct Concat(Vec<u8>);

impl StateMachine for Concat {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        self.0.extend_from_slice(operation);
        result.extend_from_slice(&self.0);
    }

    fn read(&self, _: &[u8], result: &mut Vec<u8>) {
        result.extend_from_slice(&self.0);
    }

    fn digest(&self) -> u64 {
        self.0.iter().fold(0, |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(u64::from(*byte))
        })
    }

    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        out.extend_from_slice(&self.0);
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Some(Self(bytes.to_vec()))
    }
}

struct Host {
    config: Config,
    replica: Option<Replica<Concat, FullProbe>>,
    fx: Effects,
    written: Vec<Record>,
    promised: Option<Ballot>,
    saving: Option<Snapshot>,
    durable: Recovered,
    /// The number of records in `written` that are durable.
    synced: usize,
}

struct TestCluster {
    now: Mono,
    hosts: Vec<Host>,
    wire: VecDeque<(NodeId, NodeId, Message)>,
    out: String,
}

impl TestCluster {
    fn new() -> Self {
        Self {
            now: Mono(0),
            hosts: Vec::new(),
            wire: VecDeque::new(),
            out: String::new(),
        }
    }

    fn now(&self) -> Now {
        Now {
            mono: self.now,
            wall: Wall(0),
        }
    }

    fn run(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["cluster", nodes, "led", ref settings @ ..] => {
                self.cluster(number(nodes), settings);
                self.elect();
            }
            ["cluster", nodes, ref settings @ ..] => self.cluster(number(nodes), settings),
            ["wait", ms] => {
                self.now = self.now + Span::from_millis(ms.parse().expect("milliseconds"));
                for node in 0..self.hosts.len() {
                    self.step(node, |replica, now, fx| {
                        if replica
                            .deadline()
                            .is_some_and(|deadline| deadline <= now.mono)
                        {
                            replica.on_deadline(now, fx);
                        }
                    });
                }
            }
            ["sync", ref nodes @ ..] => nodes.iter().for_each(|node| self.sync(index(node))),
            ["deliver"] => {
                for _ in 0..self.wire.len() {
                    let (from, to, message) = self
                        .wire
                        .pop_front()
                        .expect("the queue has a message for each iteration");
                    self.deliver(from, to, message);
                }
            }
            ["settle"] => {
                for _ in 0..1_000 {
                    (0..self.hosts.len()).for_each(|node| self.sync(node));
                    let Some((from, to, message)) = self.wire.pop_front() else {
                        break;
                    };
                    self.deliver(from, to, message);
                }
            }
            ["drop", "to", node] => self
                .wire
                .retain(|(_, to, _)| usize::from(to.0) != index(node)),
            ["drop", "from", node] => self
                .wire
                .retain(|(from, _, _)| usize::from(from.0) != index(node)),
            ["drop"] => self.wire.clear(),
            ["crash", node] => self.hosts[index(node)].replica = None,
            ["damage", node] => {
                let durable = &mut self.hosts[index(node)].durable;
                durable.records.clear();
                let (segment, sector) = (0, 1);
                durable.lost = Some(Halt::LogDamaged { segment, sector });
            }
            ["boot", node] => {
                let now = self.now();
                self.hosts[index(node)].boot(now);
                self.step(index(node), |_, _, _| {});
            }
            ["register", node, nonce] => {
                let nonce = nonce.parse().expect("a nonce");
                self.step(index(node), |replica, now, fx| {
                    replica.on_request(now, ClientAddr(nonce), Request::Register { nonce }, fx)
                });
            }
            ["apply", node, session, sequence, operation] => {
                let (session, sequence) = (
                    SessionId(session.parse().expect("a session")),
                    Sequence(sequence.parse().expect("a sequence")),
                );
                let operation: Bytes = operation.as_bytes().into();
                let request = Request::Apply {
                    session,
                    sequence,
                    answered_below: Sequence(0),
                    operation,
                };
                self.step(index(node), |replica, now, fx| {
                    replica.on_request(now, ClientAddr(0), request, fx)
                });
            }
            ["read", node, nonce] => {
                let request = Request::Read {
                    nonce: nonce.parse().expect("a nonce"),
                    operation: [].into(),
                };
                self.step(index(node), |replica, now, fx| {
                    replica.on_request(now, ClientAddr(0), request, fx)
                });
            }
            _ => panic!("no such command: {line}"),
        }
    }

    /// Boots all nodes. `settings` override the default configuration.
    fn cluster(&mut self, nodes: u8, settings: &[&str]) {
        for node in 0..nodes {
            let mut config = Config::new(ClusterId(1), NodeId(node), nodes);
            // Fixed election timeouts that grow with the node id make elections predictable.
            config.election_min = Span::from_millis(100 + 50 * u64::from(node));
            config.election_max = config.election_min;
            config.heartbeat = Span::from_millis(50);
            for setting in settings {
                let (name, value) = setting.split_once('=').expect("a setting such as window=1");
                let value: u32 = value.parse().expect("a number");
                match name {
                    "window" => config.window = value.into(),
                    "queue" => config.queue = value as usize,
                    "sessions" => config.sessions = value,
                    "message" => config.message_bytes = value,
                    "snapshot" => config.snapshot_slots = value.into(),
                    _ => panic!("no such setting: {name}"),
                }
            }
            let mut host = Host {
                config,
                replica: None,
                fx: Effects::default(),
                written: Vec::new(),
                promised: None,
                saving: None,
                durable: Recovered::default(),
                synced: 0,
            };
            host.boot(self.now());
            self.hosts.push(host);
        }
    }

    /// Runs until a leader is elected, and outputs only the line that announces it.
    fn elect(&mut self) {
        let before = self.out.len();
        while !self.out[before..].contains(" leads at ") {
            self.run("wait 10");
            self.run("settle");
        }
        let election = self.out.split_off(before);
        let leader = election.lines().find(|line| line.contains(" leads at "));
        self.out += leader.expect("a leader was elected");
        self.out += "\n";
    }

    fn deliver(&mut self, from: NodeId, to: NodeId, message: Message) {
        if self.hosts[usize::from(to.0)].replica.is_some() {
            writeln!(self.out, "  {from} -> {to} {}", show(&message))
                .expect("writing to a string cannot fail");
            self.step(usize::from(to.0), |replica, now, fx| {
                replica.on_message(now, from, message, fx)
            });
        }
    }

    fn sync(&mut self, node: usize) {
        loop {
            let host = &mut self.hosts[node];
            let (promised, pending) = (host.promised.take(), host.written.len());
            let saved = host.saving.take();
            if promised.is_none() && saved.is_none() && pending == host.synced {
                return;
            }
            host.durable.promised = promised.unwrap_or(host.durable.promised);
            let fresh = host.written[host.synced..].to_vec();
            host.durable.records.extend(fresh);
            host.synced = pending;
            let below = saved.as_ref().map(|snapshot| snapshot.below);
            host.durable.snapshot = saved.or(host.durable.snapshot.take());
            self.step(node, |replica, now, fx| {
                if let Some(ballot) = promised {
                    replica.on_promise_durable(now, ballot, fx);
                }
                replica.on_durable(now, Lsn(pending as u64), fx);
                if let Some(below) = below {
                    replica.on_saved(now.mono, below, fx);
                }
            });
        }
    }

    fn step(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Replica<Concat, FullProbe>, Now, &mut Effects),
    ) {
        let now = self.now();
        let host = &mut self.hosts[node];
        let me = host.config.node;
        let Some(replica) = &mut host.replica else {
            return;
        };
        act(replica, now, &mut host.fx);
        for fact in replica.probe_mut().drain() {
            if let synod_engine::fact::Fact::Led(ballot) = fact {
                writeln!(self.out, "  {me} leads at {ballot}")
                    .expect("writing to a string cannot fail");
            }
            if let synod_engine::fact::Fact::SteppedDown(ballot) = fact {
                writeln!(self.out, "  {me} steps down from {ballot}")
                    .expect("writing to a string cannot fail");
            }
            if let synod_engine::fact::Fact::Applied { slot, .. } = fact {
                writeln!(self.out, "  {me} applies {slot}")
                    .expect("writing to a string cannot fail");
            }
            if let synod_engine::fact::Fact::Installed { below, .. } = fact {
                writeln!(self.out, "  {me} installs a snapshot below {below}")
                    .expect("writing to a string cannot fail");
            }
            if let synod_engine::fact::Fact::Repaired { below, .. } = fact {
                writeln!(
                    self.out,
                    "  {me} completes its repair, chosen below {below}"
                )
                .expect("writing to a string cannot fail");
            }
        }
        host.saving = host.fx.snapshot.take().or(host.saving.take());
        for record in host.fx.records.drain(..) {
            host.written.push(record);
        }
        host.promised = host.fx.promise.take().or(host.promised);
        for (to, message) in host.fx.sends.drain(..) {
            match to {
                Destination::One(to) => self.wire.push_back((me, to, message)),
                Destination::Peers => self
                    .wire
                    .extend(host.config.peers().map(|to| (me, to, message.clone()))),
            }
        }
        for (_, reply) in host.fx.replies.drain(..) {
            writeln!(self.out, "  {me} replies to {}", show_reply(&reply))
                .expect("writing to a string cannot fail");
        }
    }
}

impl Host {
    fn boot(&mut self, now: Now) {
        self.written.clear();
        self.synced = 0;
        self.promised = None;
        self.saving = None;
        let probe = FullProbe::new(None);
        let replica = Replica::new(
            self.config.clone(),
            [7; 32],
            self.durable.clone(),
            Concat::default(),
            probe,
            now,
            &mut self.fx,
        );
        self.replica = Some(replica);
    }
}

fn number(word: &str) -> u8 {
    word.parse().expect("a small number")
}

fn index(word: &str) -> usize {
    let number: usize = word
        .strip_prefix('r')
        .and_then(|word| word.parse().ok())
        .expect("a node such as r1");
    number - 1
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn show(message: &Message) -> String {
    match message {
        Message::Canvass { ballot } => format!("pre-vote {ballot}"),
        Message::CanvassReply {
            ballot,
            granted,
            promised,
            chosen_below,
        } => {
            format!(
                "pre-vote-reply {ballot} {} promised {promised} chosen below {chosen_below}",
                if *granted { "yes" } else { "no" }
            )
        }
        Message::Prepare { ballot, from } => format!("prepare {ballot} from {from}"),
        Message::Promise {
            ballot,
            votes,
            next,
            chosen_below,
            ..
        } => {
            let votes: Vec<String> = votes
                .iter()
                .map(|vote| {
                    if vote.chosen {
                        format!("{} chosen", vote.slot)
                    } else {
                        format!("{}@{}", vote.slot, vote.ballot)
                    }
                })
                .collect();
            let more = next.map_or(String::new(), |next| format!(" more from {next}"));
            format!(
                "promise {ballot} [{}]{more} chosen below {chosen_below}",
                votes.join(", ")
            )
        }
        Message::Accept {
            ballot,
            slot,
            value,
            chosen_below,
        } => {
            format!(
                "accept {ballot} {slot}{} chosen below {chosen_below}",
                if value.is_noop() { " no-op" } else { "" }
            )
        }
        Message::Accepted { ballot, slots } => format!(
            "accepted {ballot} {:?}",
            slots.iter().map(|slot| slot.0).collect::<Vec<_>>()
        ),
        Message::Reject { ballot, promised } => format!("reject {ballot} promised {promised}"),
        Message::Heartbeat {
            ballot,
            round,
            chosen_below,
            ..
        } => format!("heartbeat {ballot} round {round} chosen below {chosen_below}"),
        Message::HeartbeatReply {
            ballot,
            round,
            chosen_below,
        } => {
            format!("heartbeat-reply {ballot} round {round} chosen below {chosen_below}")
        }
        Message::Resign { ballot } => format!("resign {ballot}"),
        Message::CatchUp { from } => format!("catch-up from {from}"),
        Message::FetchSnapshot { below, at } => format!("fetch-snapshot below {below} from {at}"),
        Message::SnapshotPart {
            below, length, at, ..
        } => format!("snapshot-part below {below}, {at} of {length}"),
        Message::CatchUpReply {
            from,
            values,
            chosen_below,
        } => {
            format!(
                "catch-up-reply from {from}: {} chosen below {chosen_below}",
                values.len()
            )
        }
    }
}

fn show_reply(reply: &Reply) -> String {
    let to = match reply.to {
        RequestId::Nonce(nonce) => format!("nonce {nonce}"),
        RequestId::Numbered(session, sequence) => {
            format!("session {} request {}", session.0, sequence.0)
        }
    };
    let outcome = match &reply.outcome {
        Outcome::Registered(session) => format!("session {}", session.0),
        Outcome::Done { place, result } => {
            format!("{:?} at {}.{}", text(result), place.slot, place.index)
        }
        Outcome::Read { below, result } => format!("{:?} below {below}", text(result)),
        Outcome::NotLeader { hint } => hint.map_or("not the leader".into(), |hint| {
            format!("not the leader, perhaps {hint}")
        }),
        other => format!("{other:?}"),
    };
    format!("{to}: {outcome}")
}

#[test]
fn transcripts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interactions");
    let mut files: Vec<_> = std::fs::read_dir(&folder)
        .expect("the transcript folder exists")
        .map(|entry| entry.expect("a readable entry").path())
        .collect();
    files.sort();
    assert!(!files.is_empty(), "no transcripts in {}", folder.display());
    for file in files {
        let old = std::fs::read_to_string(&file).expect("a readable transcript");
        let mut cluster = TestCluster::new();
        for line in old.lines().filter(|line| !line.starts_with("  ")) {
            writeln!(cluster.out, "{line}").expect("writing to a string cannot fail");
            if !line.is_empty() && !line.starts_with('#') {
                cluster.run(line);
            }
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "the test harness reads this variable, not the engine"
        )]
        let update = std::env::var_os("UPDATE_TRANSCRIPTS").is_some();
        if update {
            std::fs::write(&file, &cluster.out).expect("a writable transcript");
            continue;
        }
        assert_eq!(
            old,
            cluster.out,
            "the output differs from {}",
            file.display()
        );
    }
}
