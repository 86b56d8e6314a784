//! Queries on event log lines that the parts of the failure summary share.
//!
//! They use the tags and [`Line::kind`] where those suffice. The few that decode the text are
//! tested against the logs of real runs.

use synod_check::trace::event::MessageFate;
use synod_check::trace::event_log::{Line, LogDepth};
use synod_check::trace::line_kind::LineKind;
use synod_core::world::counters::Effect;

/// The `--kind` values of the steps by which a replica rebuilds its state.
const RECOVERY_KINDS: [&str; 7] = [
    "recovers",
    "installs",
    "falls-back",
    "resumes",
    "finds-damage",
    "repairs",
    "is-repaired",
];

/// Returns whether `name` is a replica's name, such as `r2`.
pub(super) fn is_replica(name: &str) -> bool {
    let number = name.strip_prefix('r');
    number.is_some_and(|number| number.parse::<u8>().is_ok())
}

/// Returns the last `count` items, in their original order.
pub(super) fn last(count: usize, items: impl DoubleEndedIterator<Item = usize>) -> Vec<usize> {
    let mut kept: Vec<usize> = items.rev().take(count).collect();
    kept.reverse();
    kept
}

/// Returns the positions of the lines of `log`, from position `start` on, that satisfy `wanted`.
pub(super) fn positions(
    log: &[Line],
    start: usize,
    wanted: impl Fn(&Line) -> bool,
) -> impl DoubleEndedIterator<Item = usize> {
    (start..log.len()).filter(move |&position| wanted(&log[position]))
}

/// Queries on a [`Line`].
pub(super) trait LineExt {
    /// Returns the replica or client at which the event occurred. That is the receiver for a
    /// delivery, and the sender for every other message event.
    fn actor(&self) -> Option<&str>;
    /// Returns the client that takes part in the event, if any.
    fn client(&self) -> Option<&str>;
    /// Returns the operation of an invocation, such as `put(k1, v)`.
    fn invoked(&self) -> Option<&str>;
    /// Returns whether `node` takes part in the event.
    fn involves(&self, node: &str) -> bool;
    /// Returns whether the event occurred at `node` and its `--kind` is one of `kinds`.
    fn is_step_of(&self, node: &str, kinds: &[&str]) -> bool;
    /// Returns whether the `--kind` of an event at a single replica is one of `kinds`.
    fn is_step(&self, kinds: &[&str]) -> bool;
    /// Returns whether the event concerns `slot`, possibly as one of a range.
    fn covers(&self, slot: u64) -> bool;
    /// Returns whether the event concerns a phase 1b message.
    fn is_promise_message(&self) -> bool;
    /// Returns whether the text contains the written `value`, which may be abbreviated.
    fn has_value(&self, value: &str) -> bool;
    /// Returns whether a message arrived.
    fn is_delivery(&self) -> bool;
    /// Returns whether a message was sent.
    fn is_send(&self) -> bool;
    /// Returns whether a message was lost or corrupted.
    fn is_loss(&self) -> bool;
    /// Returns whether a disk lost data or was corrupted.
    fn is_data_loss(&self) -> bool;
    /// Returns the replica's new status, such as `down`, if the event is a start or a stop.
    fn new_status(&self) -> Option<&str>;
    /// Returns whether a replica crashed, paused, restarted, lost data or rebuilt its state.
    fn is_disruption(&self) -> bool;
}

impl LineExt for Line {
    fn actor(&self) -> Option<&str> {
        let index = usize::from(self.is_delivery());
        self.about.nodes.get(index).map(String::as_str)
    }

    fn client(&self) -> Option<&str> {
        let mut names = self.about.nodes.iter().map(String::as_str);
        names.find(|name| !is_replica(name))
    }

    fn invoked(&self) -> Option<&str> {
        let LineKind::Invocation { .. } = self.kind() else {
            return None;
        };
        let (_, rest) = self.text.split_once(" invokes ")?;
        Some(rest.rsplit_once(" as process ")?.0)
    }

    fn involves(&self, node: &str) -> bool {
        self.about.nodes.iter().any(|name| name == node)
    }

    fn is_step_of(&self, node: &str, kinds: &[&str]) -> bool {
        self.is_step(kinds) && self.involves(node)
    }

    fn is_step(&self, kinds: &[&str]) -> bool {
        let kind = self.about.kind.as_deref();
        self.about.nodes.len() == 1 && kind.is_some_and(|kind| kinds.contains(&kind))
    }

    fn covers(&self, slot: u64) -> bool {
        let Some((first, last)) = self.about.slots else {
            return false;
        };
        if !(first..=last).contains(&slot) {
            return false;
        }
        // The tag of an acknowledgement is the range around its slots, and the text lists them.
        self.text.split_once("slots [").is_none_or(|(_, list)| {
            let mut numbers = list.split(|c: char| !c.is_ascii_digit());
            numbers.any(|number| number.parse() == Ok(slot))
        })
    }

    fn is_promise_message(&self) -> bool {
        self.about.nodes.len() == 2 && self.mentions("reporting")
    }

    fn has_value(&self, value: &str) -> bool {
        self.text.contains(value) && (self.mentions(value) || self.mentions(&format!("{value}..")))
    }

    fn is_delivery(&self) -> bool {
        // The subject of the sentence is the receiver.
        let subject = self.text.split(' ').next();
        matches!(&self.about.nodes[..], [_, to] if subject == Some(to))
            && self.kind() == LineKind::Message
    }

    fn is_send(&self) -> bool {
        self.kind() == LineKind::Message && !self.is_delivery()
    }

    fn is_loss(&self) -> bool {
        matches!(
            self.kind(),
            LineKind::MessageFault {
                fate: MessageFate::Lost | MessageFate::Damaged,
                ..
            }
        )
    }

    fn is_data_loss(&self) -> bool {
        let kind = self.about.kind.as_deref();
        self.depth == LogDepth::Story && kind.is_some_and(|kind| Effect::named(kind).is_some())
    }

    fn new_status(&self) -> Option<&str> {
        let state = self.state.as_ref().filter(|_| self.about.kind.is_none())?;
        Some(&state.aspects[0])
    }

    fn is_disruption(&self) -> bool {
        // "Is ready" only repeats the restart and the recovery before it.
        self.new_status().is_some() && !self.mentions("ready")
            || self.is_data_loss()
            || self.is_step(&RECOVERY_KINDS)
    }
}
