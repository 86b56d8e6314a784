//! Golden transcripts of replica behaviour, in the style of etcd-io/raft's `testdata`.
//!
//! Each file in `interactions/` is a list of commands, each followed by its indented output.
//! `UPDATE_TRANSCRIPTS=1 cargo test --workspace --test synod_engine_interactions` regenerates the output.
//! Review the diff before you commit it. The module `operations` has further commands.
//!
//! | command | effect |
//! |---|---|
//! | `cluster N [led] [NAME=VALUE]...` | Boots N nodes. With `led`, also elects a leader. |
//! | `cluster N ... version=2` | Exchanges control messages too. By default, the nodes act as software version 1. |
//! | `cluster N ... drift=PPM lease=MS` | Declares a drift bound, and turns leases on. |
//! | `format NODE` | Boots a node on a blank disk, as a new member. |
//! | `reconfigure NODE [force] epoch=E voters=r1,r2 [learners=r3]` | Asks NODE for a membership change. |
//! | `raise NODE` | Asks NODE to raise the cluster version. |
//! | `members NODE...` | Shows the nodes' standing and membership. |
//! | `quietly COMMAND` | Runs a command, and omits the messages from its output. |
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
//! | `read NODE NONCE FRESHNESS [POSITION]` | Reads at any replica: `linearizable`, `any`, or a bound in ms. |
//! | `campaign NODE` | Asks NODE to become the leader. |

#[path = "transcript_commands/operations.rs"]
mod operations;

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::path::Path;

use synod_engine::config::Config;
use synod_engine::control::Control;
use synod_engine::drift::DriftBound;
use synod_engine::effects::{Destination, Effects};
use synod_engine::fact::Fact;
use synod_engine::ids::{
    Ballot, ClientAddr, ClusterId, CommandPosition, Incarnation, Lsn, NodeId, Sequence, SessionId,
    Slot,
};
use synod_engine::io::Halt;
use synod_engine::membership::{ClusterVersion, MemberId, MembershipChange};
use synod_engine::message::{Message, Outcome, Reply, Request, RequestId};
use synod_engine::options::Options;
use synod_engine::probe::FullProbe;
use synod_engine::read::{Freshness, ReadRequest};
use synod_engine::record::Record;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::snapshot::Snapshot;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::{Now, Span};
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

/// A message of either kind.
#[derive(Clone)]
enum Frame {
    Message(Message),
    Control(Control),
}

struct Host {
    config: Config,
    options: Options,
    replica: Option<Replica<Concat, FullProbe>>,
    fx: Effects,
    written: Vec<Record>,
    promised: Option<Ballot>,
    saving: Option<Snapshot>,
    durable: Recovered,
    /// The number of records in `written` that are durable.
    synced: usize,
}

#[derive(Default)]
struct TestCluster {
    now: Now,
    hosts: Vec<Host>,
    operations: operations::Operations,
    wire: VecDeque<(NodeId, NodeId, Frame)>,
    out: String,
}

impl TestCluster {
    fn run(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["cluster", nodes, "led", ref settings @ ..] => {
                self.cluster(number(nodes), settings);
                self.elect();
            }
            ["cluster", nodes, ref settings @ ..] => self.cluster(number(nodes), settings),
            ["quietly", ref command @ ..] => {
                let before = self.out.len();
                self.run(&command.join(" "));
                let output = self.out.split_off(before);
                let lines = output.split_inclusive('\n');
                self.out.extend(lines.filter(|line| !line.contains(" -> ")));
            }
            ["format", node] => self.format(index(node)),
            ["reconfigure", node, ref arguments @ ..] => {
                let change = self.change(arguments);
                self.operate(node, |replica, now, fx| {
                    replica.reconfigure(now, &change, fx)
                });
            }
            ["raise", node] => self.operate(node, Replica::raise_version),
            ["members", ref nodes @ ..] => nodes.iter().for_each(|node| self.show_members(node)),
            ["wait", ms] => {
                self.now.mono =
                    self.now.mono + Span::from_millis(ms.parse().expect("milliseconds"));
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
                for (from, to, message) in std::mem::take(&mut self.wire) {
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
                self.hosts[index(node)].boot(self.now);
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
            ["read", node, nonce, freshness, ref position @ ..] => {
                let freshness = match freshness {
                    "linearizable" => Freshness::Linearizable,
                    "any" => Freshness::Any,
                    ms => Freshness::Within(Span::from_millis(number(ms).into())),
                };
                let position = Slot(position.first().map_or(0, |slot| number(slot).into()));
                let read = ReadRequest::new(number(nonce).into(), freshness, [].into());
                self.step(index(node), |replica, now, fx| {
                    replica.on_read(now, ClientAddr(0), read.at_or_after(position), fx)
                });
            }
            ["campaign", node] => self.step(index(node), Replica::on_campaign),
            _ => self.run_operation(&words),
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
            let mut options = Options::first_version();
            for setting in settings {
                let (name, value) = setting.split_once('=').expect("a setting such as window=1");
                let value: u32 = value.parse().expect("a number");
                match name {
                    "version" => options.max_version = ClusterVersion(value as u16),
                    "drift" => options.max_drift = DriftBound::from_ppm(value),
                    "lease" => options.lease = Some(Span::from_millis(value.into())),
                    "window" => config.window = value.into(),
                    "queue" => config.queue = value as usize,
                    "sessions" => config.sessions = value,
                    "message" => config.message_bytes = value,
                    "snapshot" => config.snapshot_slots = value.into(),
                    _ => panic!("no such setting: {name}"),
                }
            }
            let mut host = Host::new(config, options);
            host.boot(self.now);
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

    /// Boots a new member at the address `node`, which is in use or the next free one.
    fn format(&mut self, node: usize) {
        let Host {
            config, options, ..
        } = &self.hosts[0];
        let timeout = Span::from_millis(100 + 50 * node as u64);
        let config = Config {
            node: NodeId(node as u8),
            election_min: timeout,
            election_max: timeout,
            ..config.clone()
        };
        let mut host = Host::new(config, options.clone());
        let earlier = self.hosts.get(node).map(|old| old.durable.incarnation);
        let earlier = earlier.unwrap_or_default().max(Incarnation::NEW_MEMBER);
        host.durable.incarnation = Incarnation(earlier.0 + (1 << 32));
        host.boot(self.now);
        match self.hosts.get_mut(node) {
            Some(old) => *old = host,
            None => self.hosts.push(host),
        }
    }

    /// Parses the arguments of `reconfigure`.
    fn change(&self, arguments: &[&str]) -> MembershipChange {
        let member = |node: &str| MemberId {
            node: NodeId(index(node) as u8),
            generation: self.hosts[index(node)].durable.incarnation.generation(),
        };
        let mut change = MembershipChange::new(0, []);
        for argument in arguments {
            match argument.split_once('=') {
                Some(("epoch", epoch)) => change.expected_epoch = number(epoch).into(),
                Some(("voters", nodes)) => change.voters = nodes.split(',').map(member).collect(),
                Some(("learners", nodes)) => {
                    change.learners = nodes.split(',').map(member).collect()
                }
                None if *argument == "force" => change.force = true,
                _ => panic!("no such argument: {argument}"),
            }
        }
        change
    }

    /// Runs an operator's command at `node`, and outputs its result.
    fn operate<T: std::fmt::Debug, E: std::fmt::Display>(
        &mut self,
        node: &str,
        command: impl FnOnce(&mut Replica<Concat, FullProbe>, Now, &mut Effects) -> Result<T, E>,
    ) {
        let mut answer = String::new();
        self.step(index(node), |replica, now, fx| {
            answer = match command(replica, now, fx) {
                Ok(progress) => format!("answers {progress:?}"),
                Err(error) => format!("refuses: {error}"),
            };
        });
        self.out += &format!("  {node} {answer}\n");
    }

    fn show_members(&mut self, node: &str) {
        let replica = self.hosts[index(node)].replica.as_ref();
        let replica = replica.expect("the node is running");
        let membership = replica.membership();
        let list = |members: &[MemberId]| {
            let names: Vec<String> = members.iter().map(MemberId::to_string).collect();
            names.join(", ")
        };
        self.out += &format!(
            "  {} is {:?} in epoch {}, version {}: voters [{}], learners [{}]\n",
            replica.member_id(),
            replica.standing(),
            membership.epoch,
            membership.version,
            list(&membership.voters),
            list(&membership.learners),
        );
    }

    fn deliver(&mut self, from: NodeId, to: NodeId, frame: Frame) {
        if self.hosts[usize::from(to.0)].replica.is_some() {
            let text = match &frame {
                Frame::Message(message) => show(message),
                Frame::Control(control) => show_control(control),
            };
            self.out += &format!("  {from} -> {to} {text}\n");
            self.step(usize::from(to.0), |replica, now, fx| match frame {
                Frame::Message(message) => replica.on_message(now, from, message, fx),
                Frame::Control(control) => replica.on_control(now, from, control, fx),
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
        let host = &mut self.hosts[node];
        let me = host.config.node;
        let Some(replica) = &mut host.replica else {
            return;
        };
        act(replica, self.now, &mut host.fx);
        for fact in replica.probe_mut().drain() {
            let news = match fact {
                Fact::Led(ballot) => format!("leads at {ballot}"),
                Fact::SteppedDown(ballot) => format!("steps down from {ballot}"),
                Fact::Applied { slot, .. } => format!("applies {slot}"),
                Fact::Installed { below, .. } => format!("installs a snapshot below {below}"),
                Fact::Repaired { below, .. } => {
                    format!("completes its repair, chosen below {below}")
                }
                Fact::MembershipAdopted(next) => format!("enters era {}", next.era()),
                Fact::ChangeProposed(next) => {
                    format!("proposes era {} from slot {}", next.era(), next.first_slot)
                }
                Fact::TransferStarted(to) => format!("starts a transfer to {to}"),
                Fact::TransferTimedOut => "gives up its transfer".to_owned(),
                Fact::StateVerified(below) => format!("verifies its state below {below}"),
                Fact::StateDisputed(below) => format!("finds its state below {below} disputed"),
                Fact::StopRecovered(slot) => format!("recovers the stop in slot {slot}"),
                Fact::StopVoided(slot) => format!("voids the stop in slot {slot}"),
                Fact::Removed => "is removed".to_owned(),
                Fact::LeaseHeld { until, .. } => format!("holds a lease until {}", ms(until.0)),
                Fact::LeaseEnded => "gives up its lease".to_owned(),
                Fact::LeaseRead => "relies on its lease".to_owned(),
                Fact::PromiseWithheld(ballot) => format!("withholds its promise from {ballot}"),
                Fact::StateResumed(below) => format!("resumes its state below {below}"),
                _ => continue,
            };
            self.out += &format!("  {me} {news}\n");
        }
        self.report_operations(node);
        let host = &mut self.hosts[node];
        let Some(replica) = &mut host.replica else {
            return;
        };
        host.saving = host.fx.snapshot.take().or(host.saving.take());
        host.written.append(&mut host.fx.records);
        host.promised = host.fx.promise.take().or(host.promised);
        let peers = replica.peers();
        let messages = host
            .fx
            .sends
            .drain(..)
            .map(|(to, it)| (to, Frame::Message(it)));
        let controls = replica
            .drain_controls()
            .map(|(to, it)| (to, Frame::Control(it)));
        for (to, frame) in messages.chain(controls) {
            match to {
                Destination::One(to) => self.wire.push_back((me, to, frame)),
                Destination::Peers => self
                    .wire
                    .extend(peers.iter().map(|to| (me, to, frame.clone()))),
            }
        }
        for (_, reply) in host.fx.replies.drain(..) {
            writeln!(self.out, "  {me} replies to {}", show_reply(&reply))
                .expect("writing to a string cannot fail");
        }
    }
}

impl Host {
    fn new(config: Config, options: Options) -> Self {
        Self {
            config,
            options,
            replica: None,
            fx: Effects::default(),
            written: Vec::new(),
            promised: None,
            saving: None,
            durable: Recovered::default(),
            synced: 0,
        }
    }

    fn boot(&mut self, now: Now) {
        self.written.clear();
        self.synced = 0;
        self.promised = None;
        self.saving = None;
        let probe = FullProbe::new(None);
        let replica = Replica::with_options(
            (self.config.clone(), self.options.clone()),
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

fn show_control(control: &Control) -> String {
    match control {
        Control::TakeOver {
            ballot,
            chosen_below,
        } => format!("take-over {ballot} chosen below {chosen_below}"),
        Control::Digest {
            below,
            digest,
            wants_reply,
        } => format!(
            "digest below {below}: {}{}",
            digest.map_or("wanted".to_owned(), |digest| format!("{digest:016x}")),
            if *wants_reply { ", wants reply" } else { "" },
        ),
        Control::Hello(hello) => format!(
            "hello{} era {} established {} chosen below {}{}",
            if hello.wants_reply { "" } else { "-reply" },
            hello.era,
            hello.established,
            hello.chosen_below,
            hello.dismisses.map_or("", |_| " dismissed"),
        ),
        Control::ReadIndex(request) => format!("read-index {}", request.number),
        Control::ReadIndexReply { request, below, .. } => {
            format!("read-index-reply {} chosen below {below}", request.number)
        }
        Control::LeaseRequest(id) => format!("lease-request {} at {}", id.ballot, ms(id.sent_at.0)),
        Control::LeaseGrant { id, length } => {
            format!("lease-grant at {} for {}", ms(id.sent_at.0), ms(length.0))
        }
        Control::LeaseRelease(id) => format!("lease-release {} to {}", id.ballot, ms(id.sent_at.0)),
        other => format!("{other:?}"),
    }
}

/// Shows nanoseconds as whole milliseconds.
fn ms(nanoseconds: u64) -> String {
    format!("{}ms", nanoseconds / 1_000_000)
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
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../engine/tests/interactions");
    let mut files: Vec<_> = std::fs::read_dir(&folder)
        .expect("the transcript folder exists")
        .map(|entry| entry.expect("a readable entry").path())
        .collect();
    files.sort();
    assert!(!files.is_empty(), "no transcripts in {}", folder.display());
    for file in files {
        let old = std::fs::read_to_string(&file).expect("a readable transcript");
        let mut cluster = TestCluster::default();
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
