//! Unpacks a bounded part of an event log, for a reader that searches it many times.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::trace::event_record::{EventKind, MessageContent};
use crate::trace::packed_log::{EventLog, LogEntry};

/// The number of consecutive lines in an excerpt. They take about 200 MB.
pub const RECENT_LINES: usize = 250_000;

/// What a reader follows through the log.
#[derive(Clone, Default, Debug)]
pub struct Focus {
    /// The event at which the excerpt of a long log ends. By default, that is the last one.
    pub until: Option<u64>,
    /// Log slots.
    pub slots: Vec<u64>,
    /// The labels of workload values.
    pub values: Vec<String>,
    /// Event numbers.
    pub events: BTreeSet<u64>,
    /// The session and the sequence number of requests.
    pub requests: BTreeSet<(u64, u64)>,
}

/// A part of an event log.
#[derive(Debug)]
pub struct Excerpt {
    /// The lines with their records, in order.
    pub entries: Vec<LogEntry>,
    /// The position in `entries` from which no line is missing.
    pub complete_from: usize,
    /// The number of lines that are missing before that position.
    pub omitted: usize,
}

impl Excerpt {
    /// Returns all of `log` if it has at most `recent` lines. Otherwise returns the last `recent` lines up to
    /// the end of `focus`, and of the earlier ones:
    ///
    /// - the first `recent / 10` that are in `focus`, or belong to an operation that is;
    /// - the last `recent / 5` faults, restarts and elections;
    /// - for each replica, the last line of each kind that changed its state.
    pub fn of(log: &EventLog, focus: &Focus, recent: usize) -> Self {
        let end = match (log.len(), focus.until) {
            (len, Some(until)) if len > recent => log.partition_point(&|it| it.number <= until),
            (len, _) => len,
        };
        let earlier = end.saturating_sub(recent);
        let (mut focus, mut entries) = (focus.clone(), log.entries().take(end));
        let (mut kept, mut landmarks) = (BTreeMap::new(), VecDeque::new());
        let mut last_changes = BTreeMap::new();
        for (position, entry) in entries.by_ref().take(earlier).enumerate() {
            if kept.len() < recent / 10 && focus.follow(&entry) {
                kept.insert(position, entry);
            } else if is_landmark(&entry) {
                landmarks.push_back((position, entry));
                if landmarks.len() > recent / 5 {
                    landmarks.pop_front();
                }
            } else if let Some(state) = &entry.0.state {
                let kind = (state.node.clone(), entry.0.about.kind.clone());
                last_changes.insert(kind, (position, entry));
            }
        }
        kept.extend(landmarks.into_iter().chain(last_changes.into_values()));
        let complete_from = kept.len();
        let mut all = Vec::with_capacity(complete_from + end - earlier);
        all.extend(kept.into_values().chain(entries));
        Self {
            entries: all,
            complete_from: if complete_from < earlier {
                complete_from
            } else {
                0
            },
            omitted: earlier - complete_from,
        }
    }
}

impl Focus {
    /// Returns whether the entry is in focus. If it invokes an operation, so are that operation's later events.
    fn follow(&mut self, (line, record): &LogEntry) -> bool {
        // A promise covers every later slot.
        let slots = (line.about.slots).filter(|_| record.message != Some(MessageContent::Promise));
        let is_wanted = self.events.contains(&line.number)
            || slots.is_some_and(|(from, to)| self.slots.iter().any(|it| (from..=to).contains(it)))
            || record.values.iter().any(|it| self.values.contains(it))
            || record.request.is_some_and(|it| self.requests.contains(&it));
        if is_wanted && matches!(record.kind, EventKind::Invocation(_)) {
            self.requests.extend(record.request);
        }
        is_wanted
    }
}

const fn is_landmark((_, record): &LogEntry) -> bool {
    use EventKind::*;
    matches!(
        record.kind,
        Fault(..)
            | Damage
            | DiskError
            | StatusChange
            | Ready
            | Recovery
            | Install
            | Promise
            | Election
            | StepDown
    )
}

#[cfg(test)]
mod tests {
    use synod_adapter::fact::Fact;
    use synod_adapter::ids::Node;
    use synod_adapter::time::Instant;

    use super::*;
    use crate::testing::voted;
    use crate::trace::event::{Event, Stamp};
    use crate::trace::event_log::EventLogRecorder;
    use crate::trace::observer::Observer;

    /// Returns a log of 1,000 events. r2 is killed at #5 after a commit, and r1 accepts slot N at each other #N.
    fn log() -> EventLog {
        let mut recorder = EventLogRecorder::new(None);
        for number in 0..1_000 {
            let (node, fact) = match number {
                4 => (Node(1), &Fact::Decided { below: 2_000 }),
                _ => (Node(0), &voted(number, (1, 0), number)),
            };
            let event = match number {
                5 => Event::Killed(Node(1)),
                _ => Event::Fact { node, fact },
            };
            let time = Instant(number);
            let _ = recorder.on(Stamp { time, number }, &event);
        }
        recorder.finish().0
    }

    #[test]
    fn long_log_keeps_its_end_its_landmarks_and_the_focus() {
        let focus = Focus {
            until: Some(599),
            slots: vec![17],
            events: [40].into(),
            ..Focus::default()
        };
        let excerpt = Excerpt::of(&log(), &focus, 100);
        let numbers = excerpt.entries.iter().map(|(line, _)| line.number);
        let expected = [4, 5, 17, 40, 499].into_iter().chain(500..600);
        assert_eq!(Vec::from_iter(numbers), Vec::from_iter(expected));
        assert_eq!((excerpt.complete_from, excerpt.omitted), (5, 495));
        let whole = Excerpt::of(&log(), &focus, 1_000);
        assert_eq!((whole.entries.len(), whole.omitted), (1_000, 0));
    }
}
