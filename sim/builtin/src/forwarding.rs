//! The Paxos engine behind its own client, as in `synod-kv`. This puts the client's logic under test.
//!
//! A simulated client talks to one replica, whose [`ClientCore`] takes each operation to the leader.
//! The client's result decides the reply:
//!
//! | result | reply | the checkers then require that the operation |
//! |---|---|---|
//! | an answer | `Done` | took effect exactly once |
//! | failed | [`Refusal::Never`] | never takes effect |
//! | unknown | [`Refusal::SessionGone`] | takes effect at most once |
//!
//! A simulated session stands for a RESP connection, so no other replica or boot knows it.
//!
//! A call that times out although the cluster is healthy fails the `contract` check.

mod health;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use synod_adapter::Capabilities;
use synod_adapter::assert::{collector, knob};
use synod_adapter::assumptions::{Clocks, Links};
use synod_adapter::event::Event;
use synod_adapter::fact::{Fact, value_hash};
use synod_adapter::ids::{Client, Node};
use synod_adapter::internal::{DiskFacts, MemoryOp, Platform};
use synod_adapter::kit::client_codec::{PlainCodec, Request, reply, request};
use synod_adapter::membership::{CommandResult, Deployment, MemberStatus};
use synod_adapter::process::{
    BugInfo, ClientCodec, ClientReply, Input, Now, Output, ProbeLevel, Process, Refusal, Session,
    Setup, Subject,
};
use synod_adapter::settings::{EngineSettings, SubjectOption};
use synod_engine::client::{
    Answer, Call, CallError, Cause, ClientAction, ClientCore, ClientOptions,
};
use synod_engine::codec::request::decode_reply;
use synod_engine::ids::{ClusterId, NodeId, Slot};
use synod_engine::message::{Outcome, Reply};
use synod_engine::read::Freshness;
use synod_engine::time::{Mono, Span};
use synod_linearizability::history::operation::Action;
use synod_port::files::{Bytes, FileName};

use self::health::HealthMonitor;
use crate::no_space::NO_SPACE;
use crate::paxos::application::APPLICATION;
use crate::paxos::client_codec::{decode, encode};
use crate::paxos::merged::OperationMerger;
use crate::paxos::{self, HostKind, Synod, policies, prepared, versions};

// The first byte of a message between replicas.
const ENGINE: u8 = 0;
const REQUEST: u8 = 1;
const REPLY: u8 = 2;
/// An epoch and its voters, which a node announces to its clients.
const MEMBERS: u8 = 3;

/// The client's timeout, in maximum election timeouts. It is short, so that calls do time out.
const CALL_TIMEOUTS: u64 = 3;
/// The engine's connection from the replica's own client.
const LOCAL: Client = Client(0);

const MERGE: SubjectOption = SubjectOption {
    name: "merge-ms",
    values: &["none", "2", "30"],
    doc: "The milliseconds for which a replica collects calls, so that its client can merge them.",
};

/// The Paxos engine and its client library as a system under test.
pub struct Forwarding;

impl Subject for Forwarding {
    fn name(&self) -> &'static str {
        "forwarding"
    }

    fn files(&self) -> &'static [&'static str] {
        Synod.files()
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Synod.format(setup, node)
    }

    fn format_founder(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        Synod.format_founder(setup, node, deployment)
    }

    fn format_new_member(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        Synod.format_new_member(setup, node, deployment)
    }

    fn check_founders(&self, founders: &[Node]) -> Result<(), String> {
        Synod.check_founders(founders)
    }

    fn versions(&self) -> RangeInclusive<u32> {
        Synod.versions()
    }

    fn declared_platform(&self) -> Platform {
        Platform {
            has_client_library: true,
            ..Synod.declared_platform()
        }
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        self.make_deployed(setup, node, &paxos::default_deployment(setup))
    }

    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Box<dyn Process> {
        let mut options = ClientOptions::default();
        options.attempt_timeout = Span(setup.knobs.election_timeout.1.0);
        options.timeout = Span(CALL_TIMEOUTS * options.attempt_timeout.0);
        options.max_sessions = knob!("client-sessions", options.max_sessions, 1..=2, per_replica);
        let members = (0..setup.replicas).map(NodeId).collect();
        let merge_delay = setup
            .option(MERGE.name)
            .and_then(|it| it.parse().ok())
            .map(Span::from_millis);
        let merger = merge_delay.map(|_| Arc::new(OperationMerger) as _);
        let front = FrontEnd {
            node,
            cluster: ClusterId(setup.cluster),
            client: ClientCore::with_merger(options, members, NodeId(node.0), merger),
            merge_delay: merge_delay.unwrap_or(Span(0)),
            collected: None,
            health: HealthMonitor::new(options.timeout),
            checks_contracts: setup.probe == ProbeLevel::Full,
            is_active: setup.option(APPLICATION.name) == Some("active"),
            epoch: 0,
            announced: BTreeMap::new(),
            position: Slot(0),
            stops: false,
            connecting: BTreeSet::new(),
            connects_hang: knob!("connects-hang", 0, 1..=1, per_replica) == 1,
            lost_replies: knob!("lost-replies-mask", 0, 1..=0xffff_ffff, per_replica) & 0x5555_5555,
            boot: 0,
            is_ready: false,
            connections: BTreeMap::new(),
            last_connection: LOCAL,
            sessions: BTreeSet::new(),
            replies: BTreeMap::new(),
            local_requests: VecDeque::new(),
        };
        // The reports of situations can trigger faults, so they must not depend on the instrumentation level.
        let probe = if setup.probe.emits_facts() {
            setup.probe
        } else {
            ProbeLevel::Facts
        };
        let setup = &Setup {
            probe,
            ..setup.clone()
        };
        let mut deployment = deployment.clone();
        if front.is_active {
            deployment.version = versions::with_upgrade(versions::NEWEST_UPGRADED);
        }
        Box::new(Replica {
            engine: paxos::make(setup, node, &deployment, HostKind::Server),
            front,
        })
    }

    fn settings(&self) -> &'static [SubjectOption] {
        &[
            MERGE,
            APPLICATION,
            prepared::WRITES,
            policies::PRIORITIES,
            policies::VETO,
            policies::PEER_WINDOW,
        ]
    }

    fn bugs(&self) -> Vec<BugInfo> {
        Synod.bugs()
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &PlainCodec::WITH_SESSIONS
    }

    fn clocks_for(&self, settings: &EngineSettings) -> Clocks {
        Synod.clocks_for(settings)
    }

    fn links(&self) -> Links {
        Links::Sessions
    }

    fn disk_failures_borne(&self) -> u32 {
        Synod.disk_failures_borne()
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.campaigns_when_asked = true;
        it.stops_when_asked = true;
        it.reads_wall_clock = false;
        it.snapshots_when_asked = true;
        it.has_leases = true;
        it.has_persistent_memory_log = true;
        it.reconfigures = true;
        it.has_learners = true;
        it.transfers_leadership = true;
        it
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Synod.leads(from, bytes.strip_prefix(&[ENGINE])?)
    }

    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Synod.campaigns(from, bytes.strip_prefix(&[ENGINE])?)
    }
}

/// A simulated client's request: its client, its session and its sequence number.
type Tag = (Client, Session, u64);

#[derive(Clone, Copy)]
enum Caller {
    Client(Tag),
    /// A weak read of the application, which must see the log up to this position.
    Application(Slot),
}

#[derive(Clone)]
struct FrontEnd {
    node: Node,
    cluster: ClusterId,
    client: ClientCore<Caller>,
    merge_delay: Span,
    /// The calls that wait to be merged, and the time at which they are submitted.
    collected: Option<(Mono, Vec<(Call, Caller)>)>,
    health: HealthMonitor,
    checks_contracts: bool,
    /// Whether the application makes calls of its own.
    is_active: bool,
    /// Whether the application stops the client after its next calls.
    stops: bool,
    /// Whether an attempt to connect to an unreachable peer hangs, instead of failing at once.
    connects_hang: bool,
    /// The peers to which such an attempt hangs.
    connecting: BTreeSet<Node>,
    /// One bit for each of the next results of writes, lowest first. If it is set, the host drops the reply, as
    /// it does when a queue is full. No two neighbours are set.
    lost_replies: u32,
    /// The epoch of the client's members.
    epoch: u64,
    /// The last epoch that each connected peer was told of.
    announced: BTreeMap<Node, u64>,
    /// The highest position of an answer so far.
    position: Slot,
    /// A random number that identifies this boot.
    boot: u64,
    is_ready: bool,
    /// The engine's connection from the client of each connected peer. None is used twice.
    connections: BTreeMap<Node, Client>,
    last_connection: Client,
    sessions: BTreeSet<Session>,
    /// The requests of simulated clients, whose links may duplicate them, and their replies.
    replies: BTreeMap<Tag, Option<Output>>,
    local_requests: VecDeque<Bytes>,
}

struct Replica {
    engine: Box<dyn Process>,
    front: FrontEnd,
}

/// Tells the simulator of a situation that this adapter hides from it. `sometimes!` would be listed in every harness.
fn report(situation: &'static str) {
    collector::record(collector::Kind::Sometimes, situation, true, String::new);
}

impl Replica {
    /// Consumes the engine's events, which name its own sessions and not those of the simulated clients.
    fn report_situations(&mut self) {
        let (mut facts, mut events) = (Vec::new(), Vec::new());
        self.engine.facts(&mut facts);
        self.engine.events(&mut events);
        if self.front.is_ready
            && facts
                .iter()
                .any(|fact| matches!(fact, Fact::Installed { .. }))
        {
            report("snapshot-install");
        }
        if events.iter().any(|event| matches!(event, Event::LeaseRead)) {
            report("lease-read");
        }
    }

    /// Tells the client of `peer` of a new epoch, as the host does. Its own engine may be removed, and never learn of it.
    fn announce_members(&mut self, peer: Node, out: &mut Vec<Output>) {
        let announced = self.front.announced.entry(peer).or_default();
        if let Some(status) = self.engine.membership()
            && status.configuration.epoch > *announced
        {
            *announced = status.configuration.epoch;
            out.push(send(peer, MEMBERS, &encode_members(&status)));
        }
    }

    fn step_engine(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let mut outputs = Vec::new();
        self.engine.step(now, input, &mut outputs);
        self.report_situations();
        let front = &mut self.front;
        for output in outputs {
            match output {
                Output::Send { to, bytes } => out.push(send(to, ENGINE, &bytes)),
                Output::Reply { to: LOCAL, bytes } => {
                    let is_read = || {
                        matches!(
                            decode_reply(&bytes),
                            Ok((
                                _,
                                Reply {
                                    outcome: Outcome::Read { .. },
                                    ..
                                }
                            ))
                        )
                    };
                    if self.engine.is_leader() == Some(false) && is_read() {
                        report("replica-read");
                    }
                    front.on_reply(now, front.node, &bytes);
                }
                Output::Reply { to, bytes } => {
                    let peer = front
                        .connections
                        .iter()
                        .find(|(_, connection)| **connection == to);
                    out.extend(peer.map(|(peer, _)| send(*peer, REPLY, &bytes)));
                }
                Output::Ready => {
                    front.is_ready = true;
                    front.client.on_connected(NodeId(front.node.0));
                    out.push(Output::Ready);
                }
                other => out.push(other),
            }
        }
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let front = &mut self.front;
        front.health.on_step(Mono(now.mono));
        if !front.connecting.is_empty() {
            front.health.disturb(Mono(now.mono));
        }
        match input {
            Input::Request { from, bytes } => {
                if let Some(status) = self.engine.membership() {
                    front.on_members(&encode_members(&status));
                }
                front.on_request(now, from, bytes, out);
            }
            Input::Connected { peer, .. } => {
                front.last_connection.0 = front.last_connection.0.saturating_add(1);
                front.connections.insert(peer, front.last_connection);
                front.connecting.remove(&peer);
                front.announced.remove(&peer);
                front.client.on_connected(NodeId(peer.0));
            }
            Input::Disconnected { peer, .. } => {
                front.connections.remove(&peer);
                front.client.on_disconnected(Mono(now.mono), NodeId(peer.0));
            }
            Input::Message { from, bytes } => {
                match (bytes.split_first(), front.connections.get(&from)) {
                    (Some((&ENGINE, rest)), _) => self.step_engine(
                        now,
                        Input::Message {
                            from,
                            bytes: &rest.into(),
                        },
                        out,
                    ),
                    (Some((&REQUEST, rest)), Some(&client)) => {
                        self.announce_members(from, out);
                        self.step_engine(
                            now,
                            Input::Request {
                                from: client,
                                bytes: &rest.into(),
                            },
                            out,
                        );
                    }
                    (Some((&MEMBERS, rest)), _) => front.on_members(rest),
                    (Some((&REPLY, rest)), _) => front.on_reply(now, from, rest),
                    _ => {}
                }
            }
            Input::Boot { entropy } => {
                front.boot = value_hash(&entropy);
                self.step_engine(now, input, out);
            }
            input => self.step_engine(now, input, out),
        }
        self.front.poll(now, out);
        while let Some(bytes) = self.front.local_requests.pop_front() {
            self.step_engine(
                now,
                Input::Request {
                    from: LOCAL,
                    bytes: &bytes,
                },
                out,
            );
            self.front.poll(now, out);
        }
        // A process must not act after it has halted.
        if let Some(halt) = out
            .iter()
            .position(|output| matches!(output, Output::Halt { .. }))
        {
            out.truncate(halt + 1);
        }
    }

    fn deadline(&self) -> Option<u64> {
        let client = self.front.client.deadline().map(|mono| mono.0);
        let collected = self.front.collected.as_ref().map(|(due, _)| due.0);
        client
            .into_iter()
            .chain(collected)
            .chain(self.engine.deadline())
            .min()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(Self {
            engine: self.engine.fork()?,
            front: self.front.clone(),
        }))
    }

    fn has_exited(&self) -> bool {
        self.engine.has_exited()
    }

    fn space_limited_by(&self) -> Option<Node> {
        self.engine.space_limited_by()
    }

    fn disk_facts(&mut self, now: Now, input: &Input<'_>) -> Option<&mut Option<DiskFacts>> {
        self.engine.disk_facts(now, input)
    }

    fn memory_ops(&mut self, into: &mut Vec<MemoryOp>) {
        self.engine.memory_ops(into);
    }

    fn membership(&self) -> Option<MemberStatus> {
        self.engine.membership()
    }

    fn has_membership(&self, known: &MemberStatus) -> bool {
        self.engine.has_membership(known)
    }

    fn has_halted_for_version(&self) -> Option<bool> {
        self.engine.has_halted_for_version()
    }

    fn command_result(&self) -> Option<CommandResult> {
        self.engine.command_result()
    }

    fn refusal_reason(&self) -> Option<String> {
        self.engine.refusal_reason()
    }

    fn bug(&self) -> (u64, u64) {
        self.engine.bug()
    }

    fn is_leader(&self) -> Option<bool> {
        self.engine.is_leader()
    }
}

impl FrontEnd {
    fn on_request(&mut self, now: Now, from: Client, bytes: &[u8], out: &mut Vec<Output>) {
        let (session, sequence, call) = match request(bytes).filter(|_| self.is_ready) {
            None => return,
            Some(Request::Open(nonce)) => {
                let origin = [self.boot, from.0.into(), nonce].map(u64::to_le_bytes);
                let session = Session(value_hash(origin.as_flattened()) | 1);
                self.sessions.insert(session);
                return out.push(reply(from, &ClientReply::Registered { nonce, session }));
            }
            Some(Request::Call(session, sequence, _, call)) => (session, sequence, call),
        };
        let tag = (from, session, sequence);
        if !self.sessions.contains(&session) {
            return out.push(reply(
                from,
                &ClientReply::refused(session, sequence, Refusal::SessionGone),
            ));
        }
        if let Some(known) = self.replies.get(&tag) {
            return out.extend(known.clone());
        }
        self.replies.insert(tag, None);
        let mut operation = Vec::new();
        encode(&call).encode(&mut operation);
        let (operation, freshness): (Bytes, _) = (operation.into(), Freshness::Linearizable);
        let [action, bound, ..] =
            value_hash([session.0, sequence].map(u64::to_le_bytes).as_flattened()).to_le_bytes();
        let min_applied = if self.is_active && action % 2 == 0 {
            self.position
        } else {
            Slot(0)
        };
        self.stops |= self.is_active && action == 0;
        if self.is_active && call.action == Action::Get && action < 128 {
            let freshness = if bound < 128 {
                Freshness::Within(Span::from_millis(bound.into()))
            } else {
                Freshness::Any
            };
            // Its callers know different positions. One may come from a client that is ahead of this one.
            let ahead = Slot(self.position.0 + u64::from(action < 32));
            for min_applied in [min_applied, ahead] {
                let read = Call::ReplicaRead {
                    operation: operation.clone(),
                    freshness,
                    min_applied,
                };
                self.collect(now, read, Caller::Application(min_applied));
            }
        }
        let call = match call.action {
            Action::Get if sequence.is_multiple_of(2) => Call::Read(operation),
            Action::Get => Call::ReplicaRead {
                operation,
                freshness,
                min_applied,
            },
            _ => Call::Write(operation),
        };
        self.collect(now, call, Caller::Client(tag));
    }

    /// Takes a list of voters, unless it is older than the known one.
    fn on_members(&mut self, bytes: &[u8]) {
        if let Some((epoch, voters)) = bytes.split_first_chunk()
            && u64::from_le_bytes(*epoch) >= self.epoch
        {
            self.epoch = u64::from_le_bytes(*epoch);
            self.client
                .set_members(voters.iter().copied().map(NodeId).collect());
        }
    }

    fn collect(&mut self, now: Now, call: Call, caller: Caller) {
        let due = Mono(now.mono) + self.merge_delay;
        self.collected
            .get_or_insert((due, Vec::new()))
            .1
            .push((call, caller));
    }

    fn on_reply(&mut self, now: Now, from: Node, bytes: &[u8]) {
        if let Some(Ok((_, busy))) = bytes.strip_prefix(NO_SPACE).map(decode_reply) {
            self.client
                .on_no_space(Mono(now.mono), NodeId(from.0), busy.to);
        } else if let Ok((_, reply)) = decode_reply(bytes) {
            if matches!(reply.outcome, Outcome::Done { .. }) {
                let is_lost = self.lost_replies & 1 == 1;
                self.lost_replies >>= 1;
                if is_lost {
                    return;
                }
            }
            self.health.on_reply(Mono(now.mono), &reply);
            self.client.on_reply(Mono(now.mono), NodeId(from.0), reply);
        }
    }

    fn check_timeout(&self, now: Now) {
        assert!(
            !self.checks_contracts || self.health.explains_timeout(Mono(now.mono)),
            "contract HealthyClusterServesCalls: a call of the client at {} timed out, although the leader \
             answered every request promptly",
            self.node
        );
    }

    fn poll(&mut self, now: Now, out: &mut Vec<Output>) {
        let due = self.collected.take_if(|(due, _)| due.0 <= now.mono);
        for (call, caller) in due.into_iter().flat_map(|it| it.1) {
            self.client.submit(Mono(now.mono), call, caller);
        }
        if std::mem::take(&mut self.stops) {
            self.client.stop();
        }
        while let Some(action) = self.client.poll(Mono(now.mono)) {
            match action {
                // The simulator opens connections by itself, so this one cannot be opened now.
                ClientAction::Connect(node) => {
                    self.health.disturb(Mono(now.mono));
                    if self.connects_hang {
                        self.connecting.insert(Node(node.0));
                    } else {
                        self.client.on_disconnected(Mono(now.mono), node);
                    }
                }
                ClientAction::Send { to, frame } => {
                    assert!(
                        !self.checks_contracts
                            || frame
                                .session()
                                .is_none_or(|it| self.client.uses_session(it)),
                        "contract ClientOwnsItsSessions: the client sends a write in a session that it has given up"
                    );
                    self.health.on_request(Mono(now.mono), frame.id());
                    let bytes = frame.encode(&mut Vec::new(), self.cluster);
                    if to.0 == self.node.0 {
                        self.local_requests.push_back(bytes);
                    } else {
                        out.push(send(Node(to.0), REQUEST, &bytes));
                    }
                }
                ClientAction::Complete(Caller::Application(least), result) => {
                    let position = result.map_or(least, |it| it.position);
                    assert!(
                        !self.checks_contracts || position >= least,
                        "contract ReadsReachTheirPosition: a read that needs {least:?} saw only {position:?}"
                    );
                }
                ClientAction::Complete(Caller::Client(tag), result) => {
                    if let Ok(answer) = &result {
                        self.position = self.position.max(answer.position);
                    }
                    if let Err(
                        CallError::Failed(Cause::TimedOut) | CallError::Unknown(Cause::TimedOut),
                    ) = result
                    {
                        self.check_timeout(now);
                    }
                    let output = reply(tag.0, &client_reply(tag, result));
                    self.replies.insert(tag, Some(output.clone()));
                    out.push(output);
                }
            }
        }
    }
}

fn encode_members(MemberStatus { configuration, .. }: &MemberStatus) -> Vec<u8> {
    let voters = configuration.voters.iter().map(|it| it.node.0);
    configuration
        .epoch
        .to_le_bytes()
        .into_iter()
        .chain(voters)
        .collect()
}

fn client_reply((_, session, sequence): Tag, result: Result<Answer, CallError>) -> ClientReply {
    match result.map(|answer| decode(&answer.result)) {
        Ok(Some(result)) => ClientReply::done(session, sequence, result),
        Ok(None) | Err(CallError::Failed(_)) => {
            ClientReply::refused(session, sequence, Refusal::Never)
        }
        Err(CallError::Unknown(_)) => ClientReply::refused(session, sequence, Refusal::SessionGone),
    }
}

fn send(to: Node, kind: u8, frame: &[u8]) -> Output {
    Output::Send {
        to,
        bytes: [&[kind], frame].concat().into(),
    }
}
