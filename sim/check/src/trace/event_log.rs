//! The event log of a run: a human-readable [`Line`] and a typed [`EventRecord`] for each event.
//!
//! The text of a line is for people and may change. Programs use [`Line::about`] and the record.

use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::ops::ControlFlow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::internal::FileNames;
use synod_adapter::process::{FactLevel, Reader, Subject};
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::Call;
use synod_reports::aliases::COUNTERS;
use synod_reports::escape::escape_controls;
use synod_reports::table::{count, grouped};

use crate::trace::engine_line::EngineLine;
use crate::trace::event::{Event, Outcome, Stamp};
use crate::trace::event_record::{EventKind, EventRecord};
use crate::trace::fault::FaultStage;
use crate::trace::names::{OperationNames, value_labels};
use crate::trace::observer::Observer;
use crate::trace::packed_log::{BLOCK_LINES, EventLog, LogEntry};
use crate::trace::pretty::{Pretty, message_fault_cause, unnamed_value};
use crate::trace::replica_summary::{ReplicaSummaries, ReplicaSummary};
use crate::trace::tags::{LineTags, NOTE};

/// The verbosity level from which a line is shown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogDepth {
    /// Actions of replicas and clients, and faults (`-v`).
    Story,
    /// Also every message and every write that becomes durable (`-vv`).
    Wire,
}

/// One line of the event log. It is displayed as virtual seconds, `#` and the event number, and
/// text.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Line {
    /// The verbosity level from which the line is shown.
    pub depth: LogDepth,
    /// The virtual time of the event.
    pub time: Instant,
    /// The event's number, which the client history uses as its `time`.
    pub number: u64,
    /// The tags for filtering.
    pub about: LineTags,
    /// The new state of the replica, if the event changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<ReplicaState>,
    /// The description of the event.
    pub text: String,
}

/// The displayed state of one replica.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplicaState {
    /// The replica's name, such as `r1`.
    pub node: String,
    /// The values, in the order of [`STATE_FIELDS`](crate::trace::replica_summary::STATE_FIELDS).
    pub aspects: [String; 7],
}

impl Line {
    /// Returns whether the text contains `word` as a whole word, such as the written value `p2.117`
    /// or the log position `32.0`.
    pub fn mentions(&self, word: &str) -> bool {
        let mut words = self.text.split([' ', ';', ',', ':', '(', ')']);
        words.any(|candidate| candidate == word)
    }

    /// Returns whether the line is a replica's own log output. Such output may contain wall-clock
    /// times or addresses, so it must be ignored when two event logs are compared.
    pub fn is_note(&self) -> bool {
        self.about.kind.as_deref() == Some(NOTE)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{} {}", self.time, self.number, self.text)
    }
}

/// The size limit of a file with an event log. Of a longer log, the file has the end.
pub const FILE_BYTES_MAX: usize = 256 << 20;

/// The `kind` tag of the line that stands for the omitted start of a log.
const OMITTED: &str = "omitted";

/// Formats the lines up to verbosity `depth` for a file, one per line of text.
pub fn text_of(log: &EventLog, depth: LogDepth) -> String {
    end_of(log, FILE_BYTES_MAX, &|line| text_line(line, depth)).0
}

/// Formats `line` with a line end, or returns an empty string if it is not shown at verbosity `depth`.
pub fn text_line(line: &Line, depth: LogDepth) -> String {
    if line.depth <= depth {
        escape_controls(&format!("{line}\n")).into_owned()
    } else {
        String::new()
    }
}

/// Formats `line` as JSON, with a line end.
pub fn json_line(line: &Line) -> String {
    serde_json::to_string(line).expect("a line can be serialized") + "\n"
}

/// Formats as many of the last lines of `log` as fit into `bytes_max`. If others are left out, the text starts
/// with a line that says so, whose sentence is returned too.
pub fn end_of(
    log: &EventLog,
    bytes_max: usize,
    format: &dyn Fn(&Line) -> String,
) -> (String, Option<String>) {
    /// More than the line about the omission takes.
    const RESERVED: usize = 500;
    // The text is collected from its end: lines first, and then blocks of them.
    let (mut blocks, mut lines) = (Vec::new(), Vec::new());
    let in_order = |parts: &mut Vec<String>| {
        parts.reverse();
        std::mem::take(parts).concat()
    };
    let (mut bytes, mut omission) = (RESERVED, None);
    for (later, line) in log.iter().rev().enumerate() {
        let mut text = format(&line);
        bytes += text.len();
        if bytes > bytes_max {
            let sentence = format!(
                "the {} lines of the event log up to #{} are left out, to keep the file within {} MiB; \
                 `trace` prints all lines if it has no `--out`",
                grouped((log.len() - later) as u64),
                line.number,
                bytes_max >> 20
            );
            text = format(&Line {
                depth: LogDepth::Story,
                about: LineTags {
                    kind: Some(OMITTED.to_owned()),
                    ..LineTags::default()
                },
                state: None,
                text: omission.insert(sentence).clone(),
                ..line
            });
        }
        lines.push(text);
        if omission.is_some() {
            break;
        } else if lines.len() == BLOCK_LINES {
            blocks.push(in_order(&mut lines));
        }
    }
    blocks.push(in_order(&mut lines));
    (in_order(&mut blocks), omission)
}

/// An observer that builds the event log.
#[derive(Clone)]
pub struct EventLogRecorder {
    reader: Option<&'static dyn Reader>,
    names: OperationNames,
    packed: EventLog,
    /// The lines after those of `packed`. They wait a little, because a value gets its name only when a
    /// replica applies it.
    recent: Vec<LogEntry>,
    /// The hash of each value in a recent line, with that line's index.
    hashes: Vec<(usize, u64)>,
    /// The `hashes` that had no name when their line was packed, by block.
    unnamed: Vec<Arc<[(usize, u64)]>>,
    /// The files of the next [`Event::Effect`], from the events that precede it.
    next_files: Vec<String>,
    /// The files whose changes each replica's next power loss interrupts.
    unfinished_writes: BTreeMap<Node, Vec<String>>,
    /// The consumer of the next [`Event::Effect`], from the event that precedes it.
    next_consumer: Option<u16>,
    /// The latest operation of each process, and its request.
    calls: BTreeMap<u32, (Call, (u64, u64))>,
    summaries: ReplicaSummaries,
    file_names: FileNames,
    /// The last logged state of each replica.
    logged_states: BTreeMap<Node, ReplicaSummary>,
    /// The system under test, if it does not report campaigns and leadership. Both are then
    /// inferred from its messages.
    uninstrumented: Option<&'static dyn Subject>,
    /// For each replica, the last ballots at which its messages showed it as candidate and as
    /// leader.
    roles: BTreeMap<Node, [Option<BallotPair>; 2]>,
}

impl EventLogRecorder {
    /// Creates an empty event log. Without a `subject`, messages are shown only by their length.
    pub fn new(subject: Option<&'static dyn Subject>) -> Self {
        Self {
            reader: subject.and_then(|subject| subject.reader()),
            names: OperationNames::new(subject),
            packed: EventLog::new(),
            recent: Vec::new(),
            hashes: Vec::new(),
            unnamed: Vec::new(),
            next_files: Vec::new(),
            unfinished_writes: BTreeMap::new(),
            next_consumer: None,
            calls: BTreeMap::new(),
            summaries: subject.map(ReplicaSummaries::of).unwrap_or_default(),
            file_names: subject.map(FileNames::of).unwrap_or_default(),
            logged_states: BTreeMap::new(),
            uninstrumented: subject.filter(|subject| subject.tells_facts() != FactLevel::All),
            roles: BTreeMap::new(),
        }
    }

    /// Returns the event log, and one line per replica with its final state.
    pub fn finish(mut self) -> (EventLog, Vec<String>) {
        for (block, hashes) in self.unnamed.iter().enumerate() {
            if hashes.iter().any(|it| self.names.value(it.1).is_some()) {
                let names = &self.names;
                self.packed
                    .edit_block(block, |entries| _ = name_values(entries, hashes, names));
            }
        }
        name_values(&mut self.recent, &self.hashes, &self.names);
        self.packed.append(&self.recent);
        if self.uninstrumented.is_some() {
            self.summaries.mark_roles_inferred();
        }
        (self.packed, self.summaries.lines())
    }

    /// Packs the oldest block of the recent lines.
    fn pack_block(&mut self) {
        let hashes = self.hashes.extract_if(.., |(line, _)| *line < BLOCK_LINES);
        let hashes = Vec::from_iter(hashes);
        self.hashes.iter_mut().for_each(|it| it.0 -= BLOCK_LINES);
        let unnamed = name_values(&mut self.recent, &hashes, &self.names);
        self.unnamed.push(unnamed.into());
        self.packed.append(&self.recent[..BLOCK_LINES]);
        self.recent.drain(..BLOCK_LINES);
    }

    fn push(
        &mut self,
        stamp: Stamp,
        about: LineTags,
        (depth, text): (LogDepth, String),
        record: EventRecord,
    ) {
        if let Some(value) = about.value {
            self.hashes.push((self.recent.len(), value));
        }
        let line = Line {
            depth,
            time: stamp.time,
            number: stamp.number,
            about,
            state: None,
            text,
        };
        self.recent.push((line, record));
        if self.recent.len() == 2 * BLOCK_LINES {
            self.pack_block();
        }
    }

    /// Logs a campaign or a new leadership when a message from `node` first reveals it.
    fn infer_role(&mut self, stamp: Stamp, node: Node, bytes: &[u8]) {
        let Some(subject) = self.uninstrumented else {
            return;
        };
        let ballots = [subject.campaigns(node, bytes), subject.leads(node, bytes)];
        let facts = [Fact::Campaigned, Fact::Led];
        for (role, (ballot, fact)) in ballots.into_iter().zip(facts).enumerate() {
            if ballot.is_some() && self.roles.entry(node).or_default()[role] != ballot {
                self.roles.entry(node).or_default()[role] = ballot;
                let fact = &fact(super::shown_ballot::recorded(
                    subject,
                    ballot.unwrap_or_default(),
                ));
                let _ = self.on(stamp, &Event::Fact { node, fact });
            }
        }
    }

    /// Adds the state of `node` to the last line if it differs from the last logged state.
    fn log_state(&mut self, node: Node) {
        let state = self.summaries.get(node);
        if self.logged_states.insert(node, state) != Some(state)
            && let Some((line, record)) = self.recent.last_mut()
        {
            record.state = Some(Box::new(state));
            line.state = Some(ReplicaState {
                node: node.to_string(),
                aspects: self.summaries.fields(node),
            });
        }
    }

    /// Describes the outcome of the latest operation of `process`, and completes `record` with it.
    fn outcome(&self, process: u32, outcome: &Outcome, record: &mut EventRecord) -> String {
        let Some((call, request)) = self.calls.get(&process) else {
            return self.names.completion("its operation", None, outcome);
        };
        (record.request, record.values) = (Some(*request), value_labels(call));
        self.names
            .completion(&self.names.describe(call), Some(call), outcome)
    }

    /// Returns the depth and the text of `event`, and stores the details that it shows in `record`.
    /// Returns `None` if the event has an [`EngineLine`], or no line.
    fn describe(
        &mut self,
        event: &Event<'_>,
        record: &mut EventRecord,
    ) -> Option<(LogDepth, String)> {
        use LogDepth::{Story, Wire};
        Some(match *event {
            Event::Boot { node, boot: 1 } => (Story, format!("{node} starts")),
            Event::Boot { node, boot } => (Story, format!("{node} restarts (boot {boot})")),
            Event::Ready(node) => (Story, format!("{node} is ready")),
            Event::Exited(node) => (Story, format!("{node} exits")),
            Event::Killed(node) => (Story, format!("{node} is killed")),
            Event::PowerLost(node) => {
                record.unfinished_writes = self.unfinished_writes.remove(&node).unwrap_or_default();
                (Story, format!("{node} loses power"))
            }
            Event::Halted { node, reason, .. } => (Story, format!("{node} halts: {reason}")),
            Event::Noted { node, text } => (Story, format!("{node} logs: {text}")),
            Event::Paused(node) => (Story, format!("{node} is paused")),
            Event::Resumed(node) => (Story, format!("{node} is resumed")),
            Event::Session {
                node,
                peer,
                session,
                begins,
            } => {
                let change = if begins { "established" } else { "closed" };
                let text = format!("{node}: link session {session} with {peer} is {change}");
                (Story, text)
            }
            Event::DiskFailed { node, what, error } => {
                let error = Pretty(error);
                let text = format!("disk error at {node}: {what} fails: {error}");
                (Story, text)
            }
            Event::Contacts(peers) => (Wire, format!("reachable peers per replica: {peers:?}")),
            Event::Lull => {
                let text = "an observation period for leader stability begins";
                (Story, text.to_owned())
            }
            Event::Fault { stage, detail, .. } => {
                let stage = match stage {
                    FaultStage::Begins => "begins",
                    FaultStage::Ends => "ends",
                    FaultStage::Injected => "is injected",
                    FaultStage::Armed => "is armed",
                    FaultStage::Expired => "was never triggered",
                };
                (Story, format!("{detail} {stage}"))
            }
            Event::Effect { node, kind, harm } => {
                let effect = format!("{} at {node}", COUNTERS.shown(kind));
                let Some(harm) = harm else {
                    return Some((Wire, effect));
                };
                record.files = std::mem::take(&mut self.next_files);
                record.consumer = self.next_consumer.take();
                (Story, format!("{effect}: {harm}"))
            }
            Event::Fact { node, fact } => (
                Story,
                format!("{node} {}", self.describe_fact(fact, record)),
            ),
            Event::Invoked {
                process,
                call,
                client,
                request,
            } => {
                (record.request, record.values) = (Some(request), value_labels(call));
                let (call, id) = (self.names.describe(call), request_id(request));
                let text = format!("{client} invokes {call} as process {process}{id}");
                (Story, text)
            }
            Event::Returned {
                process,
                outcome,
                client,
            } => {
                let outcome = self.outcome(process, outcome, record);
                (Story, format!("{client} (process {process}): {outcome}"))
            }
            Event::Learned {
                process,
                outcome,
                client,
            } => {
                let outcome = self.outcome(process, outcome, record);
                let text = format!("{client} (process {process}): late reply, {outcome}");
                (Story, text)
            }
            Event::Reread {
                client,
                call,
                since,
                outcome,
                process,
            } => {
                let reply = format!("second reply to the read at #{}", since.number);
                let outcome =
                    self.names
                        .completion(&self.names.describe(call), Some(call), outcome);
                let text = format!("{client} (process {process}): {reply}, {outcome}");
                (Story, text)
            }
            Event::Answered {
                client,
                session,
                sequence,
                outcome,
            } => {
                record.request = Some((session, sequence));
                let (names, request) = (&self.names, (session, sequence));
                let call = names.call(client, request);
                let outcome = names.completion(&names.request(client, request), call, outcome);
                (Wire, format!("{client} handles a reply: {outcome}"))
            }
            Event::SessionGone { client, session } => (
                Story,
                format!("{client} is told unexpectedly that its session {session} expired"),
            ),
            Event::Sent { from, to, bytes } => {
                let message = self.names.decode(from, to, bytes, record);
                (Wire, format!("{from} sends to {to}: {message}"))
            }
            Event::Delivered {
                from,
                to,
                bytes,
                sent,
            } => {
                record.sent = Some(sent);
                let message = self.names.decode(from, to, bytes, record);
                (Wire, format!("{to} receives from {from}: {message}"))
            }
            Event::Befell {
                fate,
                why,
                from,
                to,
                bytes,
                ..
            } => {
                let message = self.names.decode(from, to, bytes, record);
                let (fate, cause) = (Pretty(fate), message_fault_cause(why));
                (Wire, format!("{from} to {to}: {message} {fate} {cause}"))
            }
            Event::Synced {
                node,
                file,
                sectors,
            } => {
                record.files = vec![file.to_string()];
                let sectors = match sectors.len() {
                    0 => "only the length".to_owned(),
                    sectors => count(sectors as u64, "sector"),
                };
                let file = self.file_names.shown(file);
                (Wire, format!("{node} persists {sectors} of {file}"))
            }
            Event::NamesSynced { node, names } => {
                record.files = names.iter().map(ToString::to_string).collect();
                let shown = names.iter().map(|name| self.file_names.shown(*name));
                let names = Vec::from_iter(shown).join(" ");
                (Wire, format!("{node} persists its directory: {names}"))
            }
            _ => return None,
        })
    }

    fn describe_fact(&mut self, fact: &Fact, record: &mut EventRecord) -> String {
        match *fact {
            Fact::Executed {
                slot,
                index,
                session,
                sequence,
            } => {
                record.request = Some((session, sequence));
                let request = self.names.client_request(session, sequence);
                let id = request_id((session, sequence));
                return format!("executes {request} at log position {slot}.{index}{id}");
            }
            Fact::Voted { value, .. }
            | Fact::Chosen { value, .. }
            | Fact::Applied { value, .. } => {
                self.hashes.push((self.recent.len(), value));
            }
            Fact::FoundDamage(file) => record.files = vec![file.to_string()],
            _ => {}
        }
        Pretty(fact).to_string()
    }
}

/// Replaces each of `hashes` by the operations of its value, in the entry at its index. Returns those that have
/// no name yet.
fn name_values(
    entries: &mut [LogEntry],
    hashes: &[(usize, u64)],
    names: &OperationNames,
) -> Vec<(usize, u64)> {
    let mut unnamed = Vec::new();
    for &(index, value) in hashes {
        let Some(name) = names.value(value) else {
            unnamed.push((index, value));
            continue;
        };
        let (line, record) = &mut entries[index];
        line.text = line.text.replacen(&unnamed_value(value), name, 1);
        if record.kind == EventKind::Accept {
            record.values = names.value_labels(value).to_vec();
        }
    }
    unnamed
}

/// Formats a request's number and session as a suffix, which is empty if there are no sessions.
fn request_id((session, sequence): (u64, u64)) -> String {
    if session == 0 {
        return String::new();
    }
    format!(" (request {sequence} of session {session})")
}

impl fmt::Debug for EventLogRecorder {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("EventLogRecorder").finish_non_exhaustive()
    }
}

impl Observer for EventLogRecorder {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        let mut record = EventRecord {
            kind: EventKind::of(event),
            ..EventRecord::default()
        };
        match *event {
            Event::Sent {
                from: Endpoint::Node(node),
                to: Endpoint::Node(_),
                bytes,
            } => self.infer_role(stamp, node, bytes),
            Event::Boot { node, boot } => {
                self.roles.remove(&node);
                record.boot = Some(boot);
            }
            Event::Noted { text, .. } => record.output = Some(text.to_string()),
            Event::Invoked {
                process,
                call,
                request,
                ..
            } => _ = self.calls.insert(process, (call.clone(), request)),
            Event::Engine { node, event } => {
                if let EngineEvent::ConfigurationAdopted { configuration, .. } = event
                    && let Some(slot) = event.slot()
                {
                    self.names.on_configuration(slot, configuration);
                    self.summaries.on_configuration(node, configuration);
                }
            }
            Event::Consumer(client) => self.next_consumer = Some(client.0),
            Event::FileAffected(file) => self.next_files.push(file.to_string()),
            Event::UnfinishedWrite(node, file) => {
                let files = self.unfinished_writes.entry(node).or_default();
                files.push(self.file_names.shown(file));
            }
            _ => {}
        }
        self.names.on(event);
        if let Some(description) = self.describe(event, &mut record) {
            let tags = LineTags::of(event, self.reader, |process| {
                self.calls.get(&process).map(|(call, _)| call.key.clone())
            });
            self.push(stamp, tags, description, record);
        } else if let Some(line) = EngineLine::of(stamp, event, &self.names) {
            self.push(stamp, line.tags, (line.depth, line.text), record);
        }
        if let Some(node) = self.summaries.on(event) {
            self.log_state(node);
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests;
