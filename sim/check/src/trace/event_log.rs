//! The human-readable event log of a run.
//!
//! The text of a line is for people and may change. Programs should use [`Line::about`] and
//! [`Line::kind`].

use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::process::{FactLevel, Reader, Subject};
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::Call;
use synod_port::files::DiskError;

use crate::trace::event::{Event, Outcome, Stamp};
use crate::trace::names::{OperationNames, completion, describe_call};
use crate::trace::notice::Notice;
use crate::trace::notice_line::NoticeLine;
use crate::trace::observer::Observer;
use crate::trace::pretty::{Pretty, unnamed_value};
use crate::trace::replica_summary::ReplicaSummaries;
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
    /// Returns whether the line is a replica's own log output. Such output may contain wall-clock
    /// times or addresses, so it must be ignored when two event logs are compared.
    #[must_use]
    pub fn is_note(&self) -> bool {
        self.about.kind.as_deref() == Some(NOTE)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{} {}", self.time, self.number, self.text)
    }
}

/// Formats the lines up to verbosity `depth`, one per line of text.
#[must_use]
pub fn text_of(lines: &[Line], depth: LogDepth) -> String {
    lines
        .iter()
        .filter(|line| line.depth <= depth)
        .map(|line| format!("{line}\n"))
        .collect()
}

/// An observer that builds the event log.
#[derive(Clone)]
pub struct EventLogRecorder {
    reader: Option<&'static dyn Reader>,
    names: OperationNames,
    lines: Vec<Line>,
    /// The (line index, value hash) pairs to replace with the value's operations at the end of the
    /// run.
    hashes: Vec<(usize, u64)>,
    /// The tags of the current event.
    about: LineTags,
    /// The latest operation of each process.
    calls: BTreeMap<u32, Call>,
    summaries: ReplicaSummaries,
    /// The last logged state of each replica.
    logged_states: BTreeMap<Node, [String; 7]>,
    /// The state change caused by the current event.
    state: Option<ReplicaState>,
    /// The system under test, if it does not report campaigns and leadership. Both are then
    /// inferred from its messages.
    uninstrumented: Option<&'static dyn Subject>,
    /// For each replica, the last ballots at which its messages showed it as candidate and as
    /// leader.
    roles: BTreeMap<Node, [Option<BallotPair>; 2]>,
}

impl EventLogRecorder {
    /// Creates an empty event log. Without a `subject`, messages are shown only by their length.
    #[must_use]
    pub fn new(subject: Option<&'static dyn Subject>) -> Self {
        Self {
            reader: subject.and_then(|subject| subject.reader()),
            names: OperationNames::new(subject),
            lines: Vec::new(),
            hashes: Vec::new(),
            about: LineTags::default(),
            calls: BTreeMap::new(),
            summaries: ReplicaSummaries::default(),
            logged_states: BTreeMap::new(),
            state: None,
            uninstrumented: subject.filter(|subject| subject.tells_facts() != FactLevel::All),
            roles: BTreeMap::new(),
        }
    }

    /// Returns the event log, and one line per replica with its final state.
    #[must_use]
    pub fn into_lines(mut self) -> (Vec<Line>, Vec<String>) {
        for (line, value) in self.hashes {
            if let Some(name) = self.names.value(value) {
                let text = &mut self.lines[line].text;
                *text = text.replacen(&unnamed_value(value), name, 1);
            }
        }
        if self.uninstrumented.is_some() {
            self.summaries.mark_roles_inferred();
        }
        (self.lines, self.summaries.lines())
    }

    fn push_line(&mut self, depth: LogDepth, stamp: Stamp, text: fmt::Arguments<'_>) {
        if let Some(value) = self.about.value {
            self.hashes.push((self.lines.len(), value));
        }
        self.lines.push(Line {
            depth,
            time: stamp.time,
            number: stamp.number,
            about: std::mem::take(&mut self.about),
            state: self.state.take(),
            text: text.to_string(),
        });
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
                let fact = &fact(ballot.unwrap_or_default());
                let _ = self.on(stamp, &Event::Fact { node, fact });
            }
        }
    }

    /// Describes the outcome of the latest operation of `process`.
    fn outcome_text(&self, process: u32, outcome: &Outcome) -> String {
        let operation = self.calls.get(&process).map(describe_call);
        completion(operation.as_deref().unwrap_or("its operation"), outcome)
    }

    /// Returns the state of `node` if it differs from the last logged state.
    fn changed(&mut self, node: Node) -> Option<ReplicaState> {
        let aspects = self.summaries.fields(node);
        let before = self.logged_states.insert(node, aspects.clone());
        (before.as_ref() != Some(&aspects)).then(|| ReplicaState {
            node: node.to_string(),
            aspects,
        })
    }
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
        f.debug_struct("Teller")
            .field("lines", &self.lines.len())
            .finish_non_exhaustive()
    }
}

impl Observer for EventLogRecorder {
    fn on_notice(&mut self, stamp: Stamp, notice: &Notice<'_>) -> ControlFlow<()> {
        if let Notice::Engine { node, event } = notice
            && let EngineEvent::ConfigurationAdopted { configuration, .. } = event
            && let Some(slot) = event.slot()
        {
            self.names.on_configuration(slot, configuration);
            self.summaries.on_configuration(*node, configuration);
        }
        if let Some(line) = NoticeLine::of(stamp, notice) {
            self.about = line.tags;
            self.push_line(line.depth, stamp, format_args!("{}", line.text));
        }
        ControlFlow::Continue(())
    }

    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        use LogDepth::{Story, Wire};
        if let Event::Sent {
            from: Endpoint::Node(node),
            to: Endpoint::Node(_),
            bytes,
        } = event
        {
            self.infer_role(stamp, *node, bytes);
        }
        if let Event::Boot { node, .. } = event {
            self.roles.remove(node);
        }
        if let Event::Invoked { process, call, .. } = event {
            self.calls.insert(*process, (*call).clone());
        }
        self.names.on(event);
        self.about = LineTags::of(event, self.reader, |process| {
            self.calls.get(&process).map(|call| call.key.clone())
        });
        self.state = self.summaries.on(event).and_then(|node| self.changed(node));
        match event {
            Event::Boot { node, boot: 1 } => {
                self.push_line(Story, stamp, format_args!("{node} starts"))
            }
            Event::Boot { node, boot } => {
                self.push_line(Story, stamp, format_args!("{node} restarts (boot {boot})"))
            }
            Event::Ready(node) => self.push_line(Story, stamp, format_args!("{node} is ready")),
            Event::Killed(node) => self.push_line(Story, stamp, format_args!("{node} is killed")),
            Event::PowerLost(node) => {
                self.push_line(Story, stamp, format_args!("{node} loses power"))
            }
            Event::Halted { node, reason, .. } => {
                self.push_line(Story, stamp, format_args!("{node} halts: {reason}"))
            }
            Event::Noted { node, text } => {
                self.push_line(Story, stamp, format_args!("{node} logs: {text}"));
            }
            Event::Paused(node) => self.push_line(Story, stamp, format_args!("{node} is paused")),
            Event::Resumed(node) => self.push_line(Story, stamp, format_args!("{node} is resumed")),
            Event::Session {
                node,
                peer,
                session,
                begins,
            } => {
                let change = if *begins { "established" } else { "closed" };
                self.push_line(
                    Story,
                    stamp,
                    format_args!("{node}: link session {session} with {peer} is {change}"),
                );
            }
            Event::DiskFailed { node, what, error } => {
                let error = match error {
                    DiskError::NoSpace => "the disk is full (no space left)",
                    DiskError::Io => "I/O error",
                    DiskError::NotFound => "no such file",
                    DiskError::Exists => "the file exists",
                };
                self.push_line(
                    Story,
                    stamp,
                    format_args!("disk error at {node}: {what} fails: {error}"),
                );
            }
            Event::Contacts(contacts) => self.push_line(
                Wire,
                stamp,
                format_args!("reachable peers per replica: {contacts:?}"),
            ),
            Event::Lull => self.push_line(
                Story,
                stamp,
                format_args!("an observation period for leader stability begins"),
            ),
            Event::Fault { kind, detail } => {
                let stage = match *kind {
                    "happens" => "is injected",
                    "waits" => "is armed",
                    "never came" => "was never triggered",
                    stage => stage,
                };
                self.push_line(Story, stamp, format_args!("{detail} {stage}"));
            }
            Event::Effect {
                node,
                kind,
                harm: Some(harm),
            } => self.push_line(Story, stamp, format_args!("{kind} at {node}: {harm}")),
            Event::Effect { node, kind, .. } => {
                self.push_line(Wire, stamp, format_args!("{kind} at {node}"))
            }
            Event::Fact {
                node,
                fact:
                    Fact::Executed {
                        slot,
                        index,
                        session,
                        sequence,
                    },
            } => {
                let request = self.names.client_request(*session, *sequence);
                let id = request_id((*session, *sequence));
                self.push_line(
                    Story,
                    stamp,
                    format_args!("{node} executes {request} at log position {slot}.{index}{id}"),
                );
            }
            Event::Fact { node, fact } => {
                if let Fact::Voted { value, .. }
                | Fact::Chosen { value, .. }
                | Fact::Applied { value, .. } = fact
                {
                    self.hashes.push((self.lines.len(), *value));
                }
                self.push_line(Story, stamp, format_args!("{node} {}", Pretty(*fact)));
            }
            Event::Invoked {
                process,
                call,
                client,
                request,
            } => self.push_line(
                Story,
                stamp,
                format_args!(
                    "{client} invokes {} as process {process}{}",
                    describe_call(call),
                    request_id(*request)
                ),
            ),
            Event::Returned {
                process,
                outcome,
                client,
            } => {
                let outcome = self.outcome_text(*process, outcome);
                self.push_line(
                    Story,
                    stamp,
                    format_args!("{client} (process {process}): {outcome}"),
                );
            }
            Event::Learned {
                process,
                outcome,
                client,
            } => {
                let outcome = self.outcome_text(*process, outcome);
                self.push_line(
                    Story,
                    stamp,
                    format_args!("{client} (process {process}): late reply, {outcome}"),
                );
            }
            Event::Reread {
                client,
                call,
                since,
                outcome,
                process,
            } => self.push_line(
                Story,
                stamp,
                format_args!(
                    "{client} (process {process}): second reply to the read at #{}, {}",
                    since.number,
                    completion(&describe_call(call), outcome)
                ),
            ),
            Event::Answered {
                client,
                session,
                sequence,
                outcome,
            } => {
                let request = self.names.request(*client, (*session, *sequence));
                self.push_line(
                    Wire,
                    stamp,
                    format_args!(
                        "{client} handles a reply: {}",
                        completion(&request, outcome)
                    ),
                );
            }
            Event::SessionGone { client, session } => self.push_line(
                Story,
                stamp,
                format_args!("{client} is told unexpectedly that its session {session} expired"),
            ),
            Event::Sent { from, to, bytes } => {
                let message = self.names.message(*from, *to, bytes);
                self.push_line(Wire, stamp, format_args!("{from} sends to {to}: {message}"));
            }
            Event::Delivered { from, to, bytes } => {
                let message = self.names.message(*from, *to, bytes);
                self.push_line(
                    Wire,
                    stamp,
                    format_args!("{to} receives from {from}: {message}"),
                );
            }
            Event::Befell {
                fate,
                why,
                from,
                to,
                bytes,
            } => {
                let message = self.names.message(*from, *to, bytes);
                let fate = Pretty(*fate);
                self.push_line(
                    Wire,
                    stamp,
                    format_args!("{from} to {to}: {message} {fate}: {why}"),
                );
            }
            Event::Synced {
                node,
                file,
                sectors,
            } => {
                let count = sectors.len();
                let unit = if count == 1 { "sector" } else { "sectors" };
                self.push_line(
                    Wire,
                    stamp,
                    format_args!("{node} persists {count} {unit} of {file}"),
                );
            }
            Event::NamesSynced { node, names } => {
                let names: Vec<String> = names.iter().map(ToString::to_string).collect();
                let names = names.join(" ");
                self.push_line(
                    Wire,
                    stamp,
                    format_args!("{node} persists its directory: {names}"),
                );
            }
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::Client;
    use synod_adapter::time::Instant;
    use synod_builtin::primary_copy::PrimaryCopy;

    #[test]
    fn messages_need_a_higher_verbosity_than_instrumentation_events() {
        let mut teller = EventLogRecorder::new(None);
        let stamp = Stamp {
            time: Instant(1_500_000),
            number: 7,
        };
        let fact = Fact::Voted {
            slot: 3,
            ballot: (2, 0),
            value: 0xabcd_ef01_0000_0000,
        };
        let (from, to) = (Endpoint::Node(Node(0)), Endpoint::Client(Client(1)));
        for event in [
            Event::Fact {
                node: Node(1),
                fact: &fact,
            },
            Event::Sent {
                from,
                to,
                bytes: b"xyz",
            },
        ] {
            assert_eq!(teller.on(stamp, &event), ControlFlow::Continue(()));
        }
        let actual: Vec<(LogDepth, String)> = teller
            .into_lines()
            .0
            .into_iter()
            .map(|line| (line.depth, line.to_string()))
            .collect();
        let lines = [
            (
                LogDepth::Story,
                "0.001500 #7 r2 accepts slot 3 at ballot 2.r1: value abcdef01",
            ),
            (LogDepth::Wire, "0.001500 #7 r1 sends to c2: 3 bytes"),
        ];
        assert_eq!(actual, lines.map(|(depth, text)| (depth, text.to_owned())));
    }

    #[test]
    fn leadership_is_inferred_from_messages_without_instrumentation() {
        let mut teller = EventLogRecorder::new(Some(&PrimaryCopy));
        let heartbeat = [&b"H"[..], &3_u64.to_le_bytes()].concat();
        let [from, to] = [1, 0].map(|node| Endpoint::Node(Node(node)));
        for number in 7..9 {
            let stamp = Stamp {
                time: Instant(0),
                number,
            };
            let bytes = &heartbeat;
            let _ = teller.on(stamp, &Event::Sent { from, to, bytes });
        }
        let (lines, replicas) = teller.into_lines();
        let leads = lines.iter().filter(|line| line.depth == LogDepth::Story);
        let leads: Vec<String> = leads.map(ToString::to_string).collect();
        assert_eq!(leads, ["0.000000 #7 r2 becomes leader at ballot 3.r2"]);
        assert!(
            replicas[1].contains("last seen as leader at ballot 3.r2"),
            "{replicas:?}"
        );
    }
}
