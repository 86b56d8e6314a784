//! The line that a notice has in the event log.

use synod_adapter::event::Event as EngineEvent;
use synod_adapter::ids::Node;

use crate::trace::event::Stamp;
use crate::trace::event_log::LogDepth;
use crate::trace::notice::Notice;
use crate::trace::pretty::Pretty;
use crate::trace::tags::LineTags;

/// The depth, the tags and the text of a line.
pub(super) struct NoticeLine {
    pub node: Node,
    pub depth: LogDepth,
    pub tags: LineTags,
    pub text: String,
}

impl NoticeLine {
    /// Returns the line of `notice`, or `None` if it has none.
    pub fn of(stamp: Stamp, notice: &Notice<'_>) -> Option<Self> {
        match *notice {
            Notice::Engine { node, event } => {
                let depth = match event {
                    EngineEvent::LeaseRead => LogDepth::Wire,
                    _ => LogDepth::Story,
                };
                let mut line = Self::new(depth, node, event.kind(), format!("{node} {event}"));
                line.tags.slots = event.slot().map(|slot| (slot, slot));
                Some(line)
            }
            Notice::Lease {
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
            Notice::WeakRead(read) => {
                let mut line = Self::new(LogDepth::Story, read.node, "weak-read", read.to_string());
                line.tags.nodes.push(read.client.to_string());
                line.tags.key = Some(String::from_utf8_lossy(&read.key).into_owned());
                Some(line)
            }
            _ => None,
        }
    }

    fn new(depth: LogDepth, node: Node, kind: &str, text: String) -> Self {
        let tags = LineTags {
            nodes: vec![node.to_string()],
            kind: Some(kind.to_owned()),
            ..LineTags::default()
        };
        Self {
            node,
            depth,
            tags,
            text,
        }
    }
}
