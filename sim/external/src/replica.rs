//! One boot of a replica: turns each input into a line for the child, and its lines into outputs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use serde::Serialize;
use serde_json::value::RawValue;
use synod_adapter::internal::feed::ConsumerReply;
use synod_adapter::kit::client_codec;
use synod_adapter::membership::OperatorCommand;
use synod_adapter::workload::report_write;
use synod_adapter::{Client, Input, LogEvent, Node, Now, OpId, Output, Process, Setup};

use crate::child::Child;
use crate::child_error::ProtocolError;
use crate::clients::{Reply, Request};
use crate::engine::Declared;
use crate::events::{Event, PendingEvents};
use crate::handshake::Storage;
use crate::peer_messages::{self, Role};
use crate::protocol::{Command, Envelope, Notice, ReplicaLine, SIMULATOR, Settings, parse_body};
use crate::records::{Change, RecordStore};
use crate::transcript::{self, Line};
use crate::workload;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shutdown {
    NotAsked,
    Asked,
    Done,
}

/// A replica whose logic runs in a child process.
pub(crate) struct Replica {
    engine: &'static Declared,
    setup: Setup,
    node: Node,
    name: String,
    entropy: [u8; 32],
    /// `None` before `init`, during a step, and after the child has failed.
    child: Option<Child>,
    /// Present only with `records` storage.
    records: Option<RecordStore>,
    events: PendingEvents,
    assertion_names: BTreeSet<&'static str>,
    deadline: Option<u64>,
    /// The time of the running step, if that handles `timer`.
    timer_at: Option<u64>,
    is_ready: bool,
    shutdown: Shutdown,
    /// The number of steps whose outcome the injected bug has changed.
    bug_triggers: u64,
    /// The line for the child. It is kept to save an allocation per step.
    line: Vec<u8>,
}

impl Replica {
    pub fn new(engine: &'static Declared, setup: &Setup, node: Node) -> Self {
        Self {
            engine,
            setup: setup.clone(),
            node,
            name: node.to_string(),
            entropy: [0; 32],
            child: None,
            records: (engine.handshake.storage == Storage::Records).then(RecordStore::recover),
            events: PendingEvents::default(),
            assertion_names: BTreeSet::new(),
            deadline: None,
            timer_at: None,
            is_ready: false,
            shutdown: Shutdown::NotAsked,
            bug_triggers: 0,
            line: Vec::new(),
        }
    }

    /// Gets a child, and sends it `init`.
    fn init(&mut self, now: Now, out: &mut Vec<Output>) {
        let child = self.engine.pool.take();
        self.child = Some(child.unwrap_or_else(|error| error.end_run(self.node)));
        let (setup, no_files) = (&self.setup, BTreeMap::new());
        let (shortest, longest) = setup.knobs.election_timeout;
        let options = self.engine.handshake.options.iter();
        let init = Notice::Init {
            msg_id: 1,
            node_id: &self.name,
            node_ids: (0..setup.replicas).map(|it| Node(it).to_string()).collect(),
            entropy: self.entropy.map(|byte| format!("{byte:02x}")).concat(),
            election_timeout: [shortest.0, longest.0],
            heartbeat: setup.knobs.heartbeat.0,
            settings: Settings {
                batch: setup.knobs.batch,
                window: setup.knobs.window,
                snapshot: setup.knobs.snapshot,
            },
            options: options
                .map(|(name, values)| (&name[..], setup.option(name).unwrap_or(&values[0])))
                .collect(),
            bug: setup.bug.as_deref(),
            files: self.records.as_ref().map_or(&no_files, RecordStore::files),
        };
        Envelope::new(SIMULATOR, &self.name, now, init).write(&mut self.line);
        let recovers_in_init = self.engine.handshake.storage != Storage::Files;
        // The events of `init` describe the recovered state, so they precede `Ready`.
        if recovers_in_init && self.engine.handshake.events.is_empty() {
            self.report_ready(out);
        }
        self.events.is_durable = true;
        self.exchange(out);
        if recovers_in_init {
            self.report_ready(out);
        }
    }

    /// Runs a step of the child with this input. Inputs before `init` and after `exit` are dropped.
    fn send(&mut self, src: &str, now: Now, body: impl Serialize, out: &mut Vec<Output>) {
        if self.shutdown == Shutdown::Done {
            return self.deadline = None;
        }
        Envelope::new(src, &self.name, now, body).write(&mut self.line);
        self.exchange(out);
    }

    fn exchange(&mut self, out: &mut Vec<Output>) {
        let Some(mut child) = self.child.take() else {
            return;
        };
        let (line, timeout) = (
            std::mem::take(&mut self.line),
            self.engine.pool.step_timeout,
        );
        transcript::record(|| Line::Input(line.clone()));
        if let Err(error) = child.exchange(&line, timeout, &mut |line| self.on_line(line, out)) {
            drop(child);
            error.end_run(self.node);
        }
        (self.child, self.line) = (Some(child), line);
        if let Some(store) = &mut self.records {
            store.push_events(self.events.end_step(self.node));
        }
    }

    fn on_line(
        &mut self,
        line: &[u8],
        out: &mut Vec<Output>,
    ) -> Result<ControlFlow<()>, ProtocolError> {
        transcript::record(|| Line::Output(line.to_vec()));
        let ReplicaLine { src, dest, body } = ReplicaLine::parse(line)?;
        if dest == SIMULATOR {
            return self.on_command(body, out);
        }
        if let Some(to) = self.replica_named(&dest) {
            let client = src.as_str().and_then(|src| number_after('c', src));
            let bytes = self
                .engine
                .frames
                .encode(self.node, client.map(Client), body)?;
            self.events.has_sent |= peer_messages::ballot_as(Role::Candidate, &bytes).is_none();
            if let Some((term, _)) = peer_messages::ballot_as(Role::Leader, &bytes)
                && self.engine.leads_is_event
            {
                self.events.of_step.push(LogEvent::Leader(term));
            }
            self.emit(Output::Send { to, bytes }, out);
        } else if let Some(client) = number_after('c', &dest) {
            let to = Client(client);
            let bytes = if self.engine.handshake.feeds().is_consumer(to) {
                parse_body::<ConsumerReply>(body)?;
                body.get().as_bytes().into()
            } else {
                parse_body::<Reply>(body)?.encode(|name| self.replica_named(name))?
            };
            self.emit(Output::Reply { to, bytes }, out);
        } else {
            return Err(ProtocolError::UnknownDestination);
        }
        Ok(ControlFlow::Continue(()))
    }

    fn on_command(
        &mut self,
        body: &RawValue,
        out: &mut Vec<Output>,
    ) -> Result<ControlFlow<()>, ProtocolError> {
        let storage = self.engine.handshake.storage;
        match (parse_body(body)?, &mut self.records) {
            (
                Command::Done {
                    deadline,
                    bug_triggered,
                },
                _,
            ) => {
                if deadline
                    .zip(self.timer_at.take())
                    .is_some_and(|(next, now)| next <= now)
                {
                    return Err(ProtocolError::PastDeadline);
                }
                self.deadline = deadline;
                self.bug_triggers += u64::from(bug_triggered);
                return Ok(ControlFlow::Break(()));
            }
            (Command::InitOk, _) => self.report_ready(out),
            (Command::Exit, _) if self.shutdown == Shutdown::NotAsked => {
                let reason = "the replica sent `exit` without a `stop`".to_owned();
                self.emit(
                    Output::Halt {
                        reason,
                        damaged: false,
                    },
                    out,
                );
            }
            (Command::Exit, _) => self.shutdown = Shutdown::Done,
            (Command::Halt { reason, damaged }, _) => {
                self.emit(Output::Halt { reason, damaged }, out);
            }
            (Command::Event(event), _) => self.on_event(event)?,
            (Command::Assert(assertion), _) => assertion.record(&mut self.assertion_names)?,
            (Command::Applied { id, result }, _) if self.engine.handshake.workload.is_some() => {
                report_write(id, workload::encode(result).into());
            }
            (Command::Applied { .. }, _) => {}
            _ if storage == Storage::None => {
                return Err(ProtocolError::NoStorage);
            }
            (Command::Append { file, records }, Some(store)) => {
                store.change(Change::Append(file, records));
            }
            (Command::Replace { file, records }, Some(store)) => {
                store.change(Change::Replace(file, records));
            }
            (Command::Sync, Some(store)) => {
                store.sync();
                self.events.is_durable = true;
            }
            (Command::Disk { msg_id, operation }, None) => out.push(Output::Disk {
                op: OpId(msg_id),
                what: operation.try_into()?,
            }),
            _ => return Err(ProtocolError::OtherStorage),
        }
        Ok(ControlFlow::Continue(()))
    }

    fn on_event(&mut self, event: Event) -> Result<(), ProtocolError> {
        let mut events = Vec::new();
        event.decode(|name| self.replica_named(name), &mut events)?;
        if let Some(kind) = events.first().map(LogEvent::kind)
            && !self.engine.events.contains(&kind)
        {
            return Err(ProtocolError::UndeclaredEvent(kind.name()));
        }
        self.events.of_step.append(&mut events);
        Ok(())
    }

    fn report_ready(&mut self, out: &mut Vec<Output>) {
        if !std::mem::replace(&mut self.is_ready, true) {
            self.emit(Output::Ready, out);
        }
    }

    fn emit(&mut self, output: Output, out: &mut Vec<Output>) {
        match &mut self.records {
            Some(store) => store.push(output),
            None => out.push(output),
        }
    }

    fn replica_named(&self, name: &str) -> Option<Node> {
        let index = u8::try_from(number_after('r', name)?).ok()?;
        (index < self.setup.replicas).then_some(Node(index))
    }
}

/// Parses a name such as `r1` or `c1`, and returns its index from 0.
fn number_after(prefix: char, name: &str) -> Option<u16> {
    name.strip_prefix(prefix)?
        .parse::<u16>()
        .ok()?
        .checked_sub(1)
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot { entropy } => {
                self.entropy = entropy;
                if self.records.is_none() {
                    self.init(now, out);
                }
            }
            Input::Message { from, bytes } => {
                if let Some(body) = peer_messages::body(bytes) {
                    let client = peer_messages::client(bytes);
                    let src = client.map_or_else(|| from.to_string(), |it| it.to_string());
                    self.send(&src, now, body, out);
                }
            }
            Input::Request { from, bytes } if self.engine.handshake.feeds().is_consumer(from) => {
                self.send(&from.to_string(), now, workload::decode(bytes), out)
            }
            Input::Request { from, bytes } => {
                if let Some(client_codec::Request::Call(_, sequence, answered_below, call)) =
                    client_codec::request(bytes)
                {
                    let request = Request::new(
                        sequence,
                        answered_below,
                        &call,
                        self.engine.handshake.feeds(),
                    );
                    self.send(&from.to_string(), now, request, out);
                }
            }
            Input::Connected { peer, .. } => {
                let peer = peer.to_string();
                self.send(SIMULATOR, now, Notice::Connected { peer }, out);
            }
            Input::Disconnected { peer, .. } => {
                let peer = peer.to_string();
                self.send(SIMULATOR, now, Notice::Disconnected { peer }, out);
            }
            Input::Campaign => self.send(SIMULATOR, now, Notice::Campaign, out),
            Input::Stop if self.child.is_none() => self.shutdown = Shutdown::Done,
            Input::Stop => {
                self.shutdown = Shutdown::Asked;
                self.send(SIMULATOR, now, Notice::Stop, out);
            }
            Input::Snapshot => self.send(SIMULATOR, now, Notice::Snapshot, out),
            Input::Operator(OperatorCommand::TransferLeadership(to)) => {
                let to = to.to_string();
                self.send(SIMULATOR, now, Notice::Transfer { to }, out);
            }
            Input::Operator(OperatorCommand::Reconfigure(change)) => {
                let voters = change.voters.iter().map(|it| it.node.to_string()).collect();
                self.send(SIMULATOR, now, Notice::Reconfigure { voters }, out);
            }
            Input::Deadline => {
                self.timer_at = Some(now.mono);
                self.send(SIMULATOR, now, Notice::Timer, out);
            }
            Input::Disk { op, result } => match &mut self.records {
                None => self.send(SIMULATOR, now, Notice::of_disk(op.0, result), out),
                Some(store) => {
                    if store.on_disk(result, out) {
                        self.init(now, out);
                    }
                }
            },
            _ => {}
        }
        if let Some(store) = &mut self.records {
            store.pump(out);
        }
    }

    fn deadline(&self) -> Option<u64> {
        self.deadline
    }

    fn has_exited(&self) -> bool {
        self.shutdown == Shutdown::Done && self.records.as_ref().is_none_or(RecordStore::is_idle)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }

    fn log_events(&mut self, into: &mut Vec<LogEvent>) {
        match &mut self.records {
            Some(store) => store.take_events(into),
            None => into.append(&mut self.events.of_step),
        }
    }

    fn bug(&self) -> (u64, u64) {
        (self.bug_triggers, self.bug_triggers)
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        if let Some(child) = self.child.take_if(|_| self.engine.handshake.resets) {
            self.engine.pool.idle().push(child);
        }
    }
}
