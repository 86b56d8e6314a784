//! The lines of the event log for what an engine reports beyond its facts: leases, log events,
//! assertions, weak reads and refused commands.

use synod_adapter::event::Event as EngineEvent;
use synod_adapter::ids::Node;
use synod_adapter::log_event::LogEvent;

use crate::trace::event::{Event, LogOrigin, Stamp};
use crate::trace::event_log::LogDepth;
use crate::trace::names::OperationNames;
use crate::trace::pretty::Pretty;
use crate::trace::tags::{LineTags, key_text};

/// The depth, the tags and the text of a line.
pub(super) struct EngineLine {
    pub depth: LogDepth,
    pub tags: LineTags,
    pub text: String,
}

impl EngineLine {
    /// Returns the line of `event`, or `None` if it has none.
    pub fn of(stamp: Stamp, event: &Event<'_>, names: &OperationNames) -> Option<Self> {
        match *event {
            Event::Engine { node, event } => {
                let depth = match event {
                    EngineEvent::LeaseRead => LogDepth::Wire,
                    _ => LogDepth::Story,
                };
                let mut line = Self::new(depth, node, event.kind(), format!("{node} {event}"));
                line.tags.slots = event.slot().map(|slot| (slot, slot));
                Some(line)
            }
            Event::Lease {
                node,
                ballot,
                until,
                was_held,
            } => {
                let lease = format!("lease at ballot {}", Pretty(ballot));
                let (depth, text) = match (was_held, until > stamp.time) {
                    (_, false) => (LogDepth::Story, format!("{node} ends its {lease}")),
                    (false, true) => (
                        LogDepth::Story,
                        format!("{node} acquires a {lease} until {until}"),
                    ),
                    (true, true) => (
                        LogDepth::Wire,
                        format!("{node} holds its {lease} until {until}"),
                    ),
                };
                let mut line = Self::new(depth, node, "lease", text);
                line.tags.ballot = Some(ballot);
                Some(line)
            }
            Event::WeakRead(read) => {
                let mut line = Self::new(
                    LogDepth::Story,
                    read.node,
                    "weak-read",
                    read.describe(names),
                );
                line.tags.nodes.push(read.client.to_string());
                line.tags.key = key_text(&read.key);
                Some(line)
            }
            Event::CommandRefused {
                node,
                command,
                reason,
            } => {
                let reason = reason.map(|it| format!(": {it}")).unwrap_or_default();
                let text = format!("{node} refuses to {command}{reason}");
                Some(Self::new(LogDepth::Story, node, "refuses", text))
            }
            Event::LogLine {
                node,
                origin,
                event,
            } => Some(Self::of_log_event(node, origin, event)),
            Event::Assertion {
                node,
                evaluation,
                is_news: true,
            } => {
                let (name, text) = (evaluation.name, evaluation.violation.as_ref());
                let text = match text {
                    Some(_) => format!("{node} violates the assertion \"{name}\""),
                    None => format!("{node} finds \"{name}\" true for the first time"),
                };
                Some(Self::new(LogDepth::Story, node, "assertion", text))
            }
            _ => None,
        }
    }

    fn of_log_event(node: Node, origin: LogOrigin, event: LogEvent) -> Self {
        use LogEvent::{Append, Apply, Commit, Match};
        let (depth, text) = match (event, origin == LogOrigin::Step) {
            (Append { .. } | Commit(_) | Apply { .. } | Match { .. }, true) => {
                (LogDepth::Wire, format!("{node} {event}"))
            }
            (_, true) => (LogDepth::Story, format!("{node} {event}")),
            (Append { index, term, .. }, false) => (
                LogDepth::Story,
                format!("{node} recovers its log up to entry {index} of term {term}"),
            ),
            (_, false) => (LogDepth::Story, format!("{node} recovers, and {event}")),
        };
        let mut line = Self::new(depth, node, event.kind().name(), text);
        line.tags.slots = event.index().map(|index| (index, index));
        line
    }

    fn new(depth: LogDepth, node: Node, kind: &str, text: String) -> Self {
        let tags = LineTags {
            nodes: vec![node.to_string()],
            kind: Some(kind.to_owned()),
            ..LineTags::default()
        };
        Self { depth, tags, text }
    }
}
