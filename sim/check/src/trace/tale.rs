//! The tale of a run, as a person reads it: a line an event that matters, and one a message for
//! those who want to see the wire.

use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::process::{Facts, Reader, Subject};
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::Text;
use synod_port::files::DiskError;

use crate::trace::about::{About, NOTE};
use crate::trace::event::{Event, Stamp};
use crate::trace::names::{Names, asked, heard};
use crate::trace::observer::Observer;
use crate::trace::portrait::Portraits;
use crate::trace::shown::Shown;

/// How closely one has to look to see a line.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Depth {
    /// What replicas and clients do, and what is done to them.
    Story,
    /// Every message, and what became of it.
    Wire,
}

/// A line of the tale. It is shown with its virtual seconds and its event's number.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Line {
    /// How deep it lies.
    pub depth: Depth,
    /// When it was.
    pub time: Instant,
    /// The event's number: a time of the history.
    pub number: u64,
    /// What it is about.
    pub about: About,
    /// What a replica is from now on, if that has changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
    /// What happened.
    pub text: String,
}

/// What a replica is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct State {
    /// Its name.
    pub node: String,
    /// In the order of [`ASPECTS`](crate::trace::portrait::ASPECTS).
    pub aspects: [String; 7],
}

impl Line {
    /// Whether a replica noted or logged it. That may name the hour or an address, so it says nothing where
    /// two tales are compared.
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

/// The tale as text, as deep as is asked.
#[must_use]
pub fn text_of(lines: &[Line], depth: Depth) -> String {
    lines
        .iter()
        .filter(|line| line.depth <= depth)
        .map(|line| format!("{line}\n"))
        .collect()
}

/// Tells the tale.
#[derive(Clone)]
pub struct Teller {
    reader: Option<&'static dyn Reader>,
    names: Names,
    lines: Vec<Line>,
    /// Lines with the hash of a value that may get a name later.
    hashes: Vec<(usize, u64)>,
    /// What the event that is told of is about.
    about: About,
    /// The key of each operation, by process.
    keys: BTreeMap<u32, Text>,
    portraits: Portraits,
    /// As each replica was when something was last told of it.
    seen: BTreeMap<Node, [String; 7]>,
    /// What the event that is told of has changed.
    state: Option<State>,
    /// A subject whose facts do not tell who leads and campaigns: that is seen in its messages.
    mute: Option<&'static dyn Subject>,
    /// At which ballots each replica was last seen to campaign, and to lead.
    roles: BTreeMap<Node, [Option<BallotPair>; 2]>,
}

impl Teller {
    /// A teller that can name the messages of this subject.
    #[must_use]
    pub fn new(subject: Option<&'static dyn Subject>) -> Self {
        Self {
            reader: subject.and_then(|subject| subject.reader()),
            names: Names::new(subject),
            lines: Vec::new(),
            hashes: Vec::new(),
            about: About::default(),
            keys: BTreeMap::new(),
            portraits: Portraits::default(),
            seen: BTreeMap::new(),
            state: None,
            mute: subject.filter(|subject| subject.tells_facts() != Facts::All),
            roles: BTreeMap::new(),
        }
    }

    /// What was told, and a line about each replica as it is now.
    #[must_use]
    pub fn into_lines(mut self) -> (Vec<Line>, Vec<String>) {
        for (line, value) in self.hashes {
            if let Some(name) = self.names.value(value) {
                let text = &mut self.lines[line].text;
                *text = text.replacen(&Shown(value).to_string(), name, 1);
            }
        }
        if self.mute.is_some() {
            self.portraits.were_inferred();
        }
        (self.lines, self.portraits.lines())
    }

    fn tell(&mut self, depth: Depth, stamp: Stamp, text: fmt::Arguments<'_>) {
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

    /// Tells what a message shows for the first time of who campaigns and leads, as if that had been said.
    fn infer(&mut self, stamp: Stamp, node: Node, bytes: &[u8]) {
        let Some(subject) = self.mute else {
            return;
        };
        let shown = [subject.campaigns(node, bytes), subject.leads(node, bytes)];
        let facts = [Fact::Campaigned, Fact::Led];
        for (role, (ballot, fact)) in shown.into_iter().zip(facts).enumerate() {
            if ballot.is_some() && self.roles.entry(node).or_default()[role] != ballot {
                self.roles.entry(node).or_default()[role] = ballot;
                let fact = &fact(ballot.unwrap_or_default());
                let _ = self.on(stamp, &Event::Fact { node, fact });
            }
        }
    }

    /// What a replica is now, if that is not what it was.
    fn changed(&mut self, node: Node) -> Option<State> {
        let aspects = self.portraits.aspects(node);
        let before = self.seen.insert(node, aspects.clone());
        (before.as_ref() != Some(&aspects)).then(|| State {
            node: node.to_string(),
            aspects,
        })
    }
}

impl fmt::Debug for Teller {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Teller")
            .field("lines", &self.lines.len())
            .finish_non_exhaustive()
    }
}

impl Observer for Teller {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        use Depth::{Story, Wire};
        if let Event::Sent {
            from: Endpoint::Node(node),
            to: Endpoint::Node(_),
            bytes,
        } = event
        {
            self.infer(stamp, *node, bytes);
        }
        if let Event::Boot { node, .. } = event {
            self.roles.remove(node);
        }
        if let Event::Invoked { process, call, .. } = event {
            self.keys.insert(*process, call.key.clone());
        }
        self.names.on(event);
        self.about = About::of(event, self.reader, |process| {
            self.keys.get(&process).cloned()
        });
        self.state = self.portraits.on(event).and_then(|node| self.changed(node));
        match event {
            Event::Boot { node, boot: 1 } => self.tell(Story, stamp, format_args!("{node} starts")),
            Event::Boot { node, boot } => self.tell(
                Story,
                stamp,
                format_args!("{node} starts again, boot {boot}"),
            ),
            Event::Ready(node) => self.tell(Story, stamp, format_args!("{node} takes part")),
            Event::Killed(node) => self.tell(Story, stamp, format_args!("{node} is killed")),
            Event::PowerLost(node) => self.tell(Story, stamp, format_args!("{node} loses power")),
            Event::Halted { node, reason, .. } => {
                self.tell(Story, stamp, format_args!("{node} halts: {reason}"))
            }
            Event::Noted { node, text } => {
                self.tell(Story, stamp, format_args!("{node} notes: {text}"));
            }
            Event::Paused(node) => self.tell(Story, stamp, format_args!("{node} is paused")),
            Event::Resumed(node) => self.tell(Story, stamp, format_args!("{node} goes on")),
            Event::Session {
                node,
                peer,
                session,
                begins,
            } => {
                let what = if *begins { "begins" } else { "is over" };
                self.tell(
                    Story,
                    stamp,
                    format_args!("{node} hears: session {session} with {peer} {what}"),
                );
            }
            Event::DiskFailed { node, what, error } => {
                let error = match error {
                    DiskError::NoSpace => "the disk is full (no space left)",
                    DiskError::Io => "I/O error",
                    DiskError::NotFound => "no such file",
                    DiskError::Exists => "the file exists",
                };
                self.tell(
                    Story,
                    stamp,
                    format_args!("a {what} of {node} fails: {error}"),
                );
            }
            Event::Contacts(contacts) => self.tell(
                Wire,
                stamp,
                format_args!("replicas can talk to so many others: {contacts:?}"),
            ),
            Event::Lull => self.tell(
                Story,
                stamp,
                format_args!("the core has been well for long"),
            ),
            Event::Fault { kind, detail } => {
                self.tell(Story, stamp, format_args!("{detail} {kind}"))
            }
            Event::Effect {
                node,
                kind,
                harm: Some(harm),
            } => self.tell(Story, stamp, format_args!("{kind} at {node}: {harm}")),
            Event::Effect { node, kind, .. } => {
                self.tell(Wire, stamp, format_args!("{kind} at {node}"))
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
                let request = self.names.whose(*session, *sequence);
                self.tell(
                    Story,
                    stamp,
                    format_args!("{node} executes {request} at {slot}.{index}"),
                );
            }
            Event::Fact { node, fact } => {
                if let Fact::Voted { value, .. }
                | Fact::Chosen { value, .. }
                | Fact::Applied { value, .. } = fact
                {
                    self.hashes.push((self.lines.len(), *value));
                }
                self.tell(Story, stamp, format_args!("{node} {}", Shown(*fact)));
            }
            Event::Invoked {
                process,
                call,
                client,
                ..
            } => self.tell(
                Story,
                stamp,
                format_args!("{client} asks as {process}: {}", asked(call)),
            ),
            Event::Returned {
                process,
                outcome,
                client,
            } => self.tell(
                Story,
                stamp,
                format_args!("{client} hears as {process}: {}", heard(outcome)),
            ),
            Event::Learned {
                process,
                outcome,
                client,
            } => self.tell(
                Story,
                stamp,
                format_args!("{client} hears late as {process}: {}", heard(outcome)),
            ),
            Event::Reread {
                client,
                call,
                since,
                outcome,
                ..
            } => self.tell(
                Story,
                stamp,
                format_args!(
                    "{client} hears another answer to its {} of #{}: {}",
                    asked(call),
                    since.number,
                    heard(outcome)
                ),
            ),
            Event::Answered {
                client,
                session,
                sequence,
                outcome,
            } => {
                let request = self.names.request(*client, (*session, *sequence));
                self.tell(
                    Wire,
                    stamp,
                    format_args!("{client} is answered {request}: {}", heard(outcome)),
                );
            }
            Event::SessionGone { client, session } => self.tell(
                Story,
                stamp,
                format_args!("{client} hears that its session {session} is gone, for no reason"),
            ),
            Event::Sent { from, to, bytes } => {
                let message = self.names.message(*from, *to, bytes);
                self.tell(Wire, stamp, format_args!("{from} sends {to} {message}"));
            }
            Event::Delivered { from, to, bytes } => {
                let message = self.names.message(*from, *to, bytes);
                self.tell(Wire, stamp, format_args!("{to} gets from {from} {message}"));
            }
            Event::Befell {
                fate,
                why,
                from,
                to,
                bytes,
            } => {
                let message = self.names.message(*from, *to, bytes);
                let fate = Shown(*fate);
                self.tell(
                    Wire,
                    stamp,
                    format_args!("{from} to {to} {message} {fate}: {why}"),
                );
            }
            Event::Synced {
                node,
                file,
                sectors,
            } => self.tell(
                Wire,
                stamp,
                format_args!("{node} has synced {} sectors of {file}", sectors.len()),
            ),
            Event::NamesSynced { node, names } => {
                let names: Vec<String> = names.iter().map(ToString::to_string).collect();
                let names = names.join(" ");
                self.tell(
                    Wire,
                    stamp,
                    format_args!("{node} has synced its directory: {names}"),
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
    fn facts_are_told_in_words_and_messages_lie_deeper() {
        let mut teller = Teller::new(None);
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
        let told: Vec<(Depth, String)> = teller
            .into_lines()
            .0
            .into_iter()
            .map(|line| (line.depth, line.to_string()))
            .collect();
        let lines = [
            (
                Depth::Story,
                "0.001500 #7 r2 votes in slot 3 at 2.r1 for abcdef01",
            ),
            (Depth::Wire, "0.001500 #7 r1 sends c2 3 bytes"),
        ];
        assert_eq!(told, lines.map(|(depth, text)| (depth, text.to_owned())));
    }

    #[test]
    fn who_leads_is_seen_in_the_messages_of_a_subject_that_does_not_tell() {
        let mut teller = Teller::new(Some(&PrimaryCopy));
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
        let (tale, replicas) = teller.into_lines();
        let leads = tale.iter().filter(|line| line.depth == Depth::Story);
        let leads: Vec<String> = leads.map(ToString::to_string).collect();
        assert_eq!(leads, ["0.000000 #7 r2 leads at 3.r2"]);
        assert!(replicas[1].contains("last led at 3.r2"), "{replicas:?}");
    }
}
