//! The options that filter the event log.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use clap::Args;
use synod_adapter::time::Instant;
use synod_check::trace::event_log::Line;
use synod_check::trace::event_record::{EventKind, EventRecord};
use synod_check::trace::packed_log::EventLog;
use synod_reports::aliases::{COUNTERS, MESSAGES};
use synod_scenario::units::{Time, parse};

use crate::units;

/// A filter for the event log. A line must match every option that is given.
#[derive(Args, Clone, Debug, Default)]
pub struct EventFilter {
    /// Show only events that involve this log slot
    #[arg(long, env = "SYNOD_SLOT", value_name = "N", value_parser = units::count::<u64>(..))]
    pub slot: Option<u64>,
    /// Show only operations on this key
    #[arg(long, env = "SYNOD_KEY", value_name = "KEY")]
    pub key: Option<String>,
    /// Show only events that involve this replica or client, such as r2 or c1
    #[arg(long, env = "SYNOD_NODE", value_name = "NAME")]
    pub node: Option<String>,
    /// Show only this kind of message, fault or replica action, such as accepted, pause or commits
    #[arg(long, env = "SYNOD_KIND", value_name = "KIND")]
    pub kind: Option<String>,
    /// Show only events from this time or event number on, such as 1500ms or #4711
    #[arg(long, env = "SYNOD_FROM", value_name = "TIME|#EVENT", value_parser = parse_run_point)]
    pub from: Option<RunPoint>,
    /// Show only events up to this time or event number, such as 2s or #4720
    #[arg(long, env = "SYNOD_UNTIL", value_name = "TIME|#EVENT", value_parser = parse_run_point)]
    pub until: Option<RunPoint>,
}

/// A point in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RunPoint {
    /// A virtual time.
    Time(Instant),
    /// An event number, as in the event log.
    Event(u64),
}

impl RunPoint {
    /// Returns whether this point is strictly before `line`.
    pub fn is_before(self, line: &Line) -> bool {
        match self {
            Self::Time(time) => line.time > time,
            Self::Event(number) => line.number > number,
        }
    }
}

impl Display for RunPoint {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Time(time) => write!(f, "{time} s"),
            Self::Event(number) => write!(f, "#{number}"),
        }
    }
}

/// The error for text that is not a [`RunPoint`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RunPointError {
    /// The text starts with `#`, but no number follows.
    #[error("expected an event number, such as #4711")]
    EventNumber,
    /// The text is not a time with a unit.
    #[error("expected a time with its unit, such as 1500ms, or an event number, such as #4711")]
    Time,
}

/// Parses a point in a run: a time with its unit, or `#` and an event number.
pub fn parse_run_point(text: &str) -> Result<RunPoint, RunPointError> {
    if let Some(number) = text.strip_prefix('#') {
        let number = number.parse().map_err(|_| RunPointError::EventNumber)?;
        return Ok(RunPoint::Event(number));
    }
    let time = parse::<Time>(text).map_err(|_| RunPointError::Time)?;
    let time = u64::try_from(time).map_err(|_| RunPointError::Time)?;
    Ok(RunPoint::Time(Instant(time)))
}

impl EventFilter {
    /// Returns a filter for the events that involve `slot`.
    pub fn for_slot(slot: u64) -> Self {
        Self {
            slot: Some(slot),
            ..Self::default()
        }
    }

    /// Returns a filter for the operations on `key`.
    pub fn for_key(key: &str) -> Self {
        Self {
            key: Some(key.to_owned()),
            ..Self::default()
        }
    }

    /// Returns a filter for the events that involve a replica or client.
    pub fn for_node(node: &str) -> Self {
        Self {
            node: Some(node.to_owned()),
            ..Self::default()
        }
    }

    /// Returns whether any option is set.
    pub const fn is_set(&self) -> bool {
        self.slot.is_some()
            || self.key.is_some()
            || self.node.is_some()
            || self.kind.is_some()
            || self.from.is_some()
            || self.until.is_some()
    }

    /// Returns whether `line`, whose record is `event`, matches the filter.
    pub fn matches(&self, line: &Line, event: &EventRecord) -> bool {
        let about = &line.about;
        let in_slots = |slot| {
            about
                .slots
                .is_some_and(|(first, last)| first <= slot && slot <= last)
        };
        let before = |bound| match bound {
            RunPoint::Time(time) => line.time < time,
            RunPoint::Event(number) => line.number < number,
        };
        self.slot.is_none_or(in_slots)
            && (self.key.is_none() || self.key == about.key)
            && self
                .node
                .as_ref()
                .is_none_or(|node| about.nodes.contains(node))
            && self
                .kind
                .as_ref()
                .is_none_or(|kind| kinds((line, event)).any(|one| one == kind))
            && !self.from.is_some_and(before)
            && !self.until.is_some_and(|bound| bound.is_before(line))
    }

    /// Returns a warning for a filter that matches no line of `log`. For a kind or node that does not
    /// occur, the warning lists those that do.
    pub fn no_match_warning(&self, log: &EventLog) -> String {
        let mut occurring = [(); 2].map(|()| BTreeSet::new());
        for (line, event) in log.entries() {
            occurring[0].extend(kinds((&line, &event)).map(str::to_owned));
            occurring[1].extend(line.about.nodes);
        }
        for (requested, occurring) in [&self.kind, &self.node].into_iter().zip(occurring) {
            if let Some(name) = requested
                .as_ref()
                .filter(|name| !occurring.contains(&name[..]))
            {
                let occurring = Vec::from_iter(occurring).join(", ");
                return format!("the event log has no `{name}`; it has {occurring}");
            }
        }
        "no event matches all the filters".to_owned()
    }

    /// Returns the slot, key and node filters as command-line options, each with a leading space.
    pub fn options(&self) -> String {
        let slot = self.slot.map(|slot| format!(" --slot {slot}"));
        let key = self.key.as_ref().map(|key| format!(" --key {key}"));
        let node = self.node.as_ref().map(|node| format!(" --node {node}"));
        [slot, key, node].into_iter().flatten().collect()
    }
}

/// Returns the `--kind` values that match `line`: its tag, and the word that its text uses instead
/// if that differs. For a fault, that word is the fault's name.
fn kinds<'a>((line, event): (&'a Line, &'a EventRecord)) -> impl Iterator<Item = &'a str> {
    let tag = line.about.kind.as_deref();
    let alias = match &event.kind {
        EventKind::Fault(_, fault) => Some(fault.name()),
        EventKind::Accept => Some("accepts"),
        EventKind::Commit(_) => Some("commits"),
        EventKind::Invocation(_) => Some("invokes"),
        EventKind::FileSync | EventKind::DirectorySync => Some("persists"),
        _ if line.is_note() => Some("logs"),
        EventKind::Send | EventKind::Delivery => tag.map(|kind| MESSAGES.shown(kind)),
        _ => tag.map(|kind| COUNTERS.shown(kind)),
    };
    tag.into_iter().chain(alias)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::{FaultNumber, Node};
    use synod_check::trace::event_log::LogDepth;
    use synod_check::trace::fault::{FaultIdentity, FaultStage};
    use synod_check::trace::tags::LineTags;

    #[test]
    fn line_must_match_every_filter() {
        let line = Line {
            depth: LogDepth::Wire,
            time: Instant(2_000_000),
            number: 40,
            about: LineTags {
                nodes: vec!["r1".to_owned(), "r2".to_owned()],
                ballot: None,
                slots: Some((3, 6)),
                key: Some("k".to_owned()),
                kind: Some("accepted".to_owned()),
                ..LineTags::default()
            },
            state: None,
            text: String::new(),
        };
        let at = |text: &str| Some(parse_run_point(text).expect("the bound is valid"));
        let all = EventFilter {
            slot: Some(6),
            key: Some("k".to_owned()),
            node: Some("r2".to_owned()),
            kind: Some("accepted".to_owned()),
            from: at("#40"),
            until: at("2ms"),
        };
        let mut event = EventRecord::default();
        assert!(all.matches(&line, &event) && EventFilter::default().matches(&line, &event));
        let changes: [&dyn Fn(&mut EventFilter); 8] = [
            &|it| it.slot = Some(7),
            &|it| it.key = Some("j".to_owned()),
            &|it| it.node = Some("r3".to_owned()),
            &|it| it.kind = Some("accept".to_owned()),
            &|it| it.from = at("#41"),
            &|it| it.from = at("3ms"),
            &|it| it.until = at("#39"),
            &|it| it.until = at("1999us"),
        ];
        for change in changes {
            let mut other = all.clone();
            change(&mut other);
            assert!(!other.matches(&line, &event), "{other:?}");
        }
        let fault = Line {
            about: LineTags {
                kind: Some("begins".to_owned()),
                ..LineTags::default()
            },
            ..line.clone()
        };
        let identity = FaultIdentity::new("disk-full", FaultNumber(1), [Node(0)]);
        event.kind = EventKind::Fault(FaultStage::Begins, identity.into());
        for (kind, wanted) in [("disk-full", true), ("begins", true), ("r1", false)] {
            let narrow = EventFilter {
                kind: Some(kind.to_owned()),
                ..EventFilter::default()
            };
            assert_eq!(narrow.matches(&fault, &event), wanted, "{kind}");
        }
        let accept = Line {
            about: LineTags {
                nodes: vec!["r1".to_owned()],
                kind: Some("votes".to_owned()),
                ..LineTags::default()
            },
            ..line.clone()
        };
        event.kind = EventKind::Accept;
        assert_eq!(
            Vec::from_iter(kinds((&accept, &event))),
            ["votes", "accepts"]
        );
        for (kind, names) in [
            (EventKind::Send, ["canvass", "pre-vote"]),
            (EventKind::Other, ["died-in-step", "crash-in-step"]),
        ] {
            let mut line = line.clone();
            (event.kind, line.about.kind) = (kind, Some(names[0].to_owned()));
            assert_eq!(Vec::from_iter(kinds((&line, &event))), names);
        }
        let log = EventLog::from(vec![(line, event)]);
        let unmet = |narrow: EventFilter| narrow.no_match_warning(&log);
        assert!(unmet(EventFilter::for_node("r3")).ends_with("no `r3`; it has r1, r2"));
        assert!(unmet(EventFilter::for_slot(7)).contains("all the filters"));
        assert!(
            parse_run_point("12").is_err()
                && parse_run_point("#x").is_err()
                && parse_run_point("-1s").is_err()
        );
    }
}
