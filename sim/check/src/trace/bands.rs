//! Records the epochs, voters and leases of a run as intervals, for the HTML report.

use std::collections::BTreeMap;
use std::fmt::Display;

use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_adapter::log_event::{LogEvent, Voters};
use synod_adapter::membership::Configuration;
use synod_adapter::time::Instant;

use crate::trace::event::{Event, Stamp};
use crate::trace::pretty::Pretty;

/// The subject of a [`Band`]. Bands with the same subject never overlap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BandSubject {
    /// The newest epoch and cluster version that any replica has adopted.
    Epoch,
    /// The members of that epoch or, with log events, the voters that the newest leader counts.
    Voters,
    /// The lease of this replica, in true time.
    Lease(Node),
}

impl Display for BandSubject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Epoch => f.write_str("epoch"),
            Self::Voters => f.write_str("voters"),
            Self::Lease(node) => write!(f, "{node} lease"),
        }
    }
}

/// An interval in which a subject has one value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Band {
    /// The subject.
    pub subject: BandSubject,
    /// The value, such as `r1 r2 r3`.
    pub value: String,
    /// The start.
    pub from: Stamp,
    /// The end, or `None` if the band outlasts the run.
    pub to: Option<Stamp>,
}

/// Derives the bands of a run from its events.
#[derive(Clone, Debug, Default)]
pub(super) struct BandRecorder {
    bands: Vec<Band>,
    /// The index in `bands` of each subject's current band.
    open: BTreeMap<BandSubject, usize>,
    /// The time at which each held lease expires.
    lease_ends: BTreeMap<Node, Instant>,
    /// The initial voters.
    founders: String,
    /// The newest adopted epoch and version.
    newest: Option<(u64, u32)>,
    /// The highest term that has had a leader, and that leader.
    leader: Option<(u64, Node)>,
    /// The voters that each replica last reported in a log event.
    counted: BTreeMap<Node, Voters>,
}

impl BandRecorder {
    pub fn new(replicas: u8) -> Self {
        Self {
            founders: list((0..replicas).map(Node)),
            ..Self::default()
        }
    }

    pub fn bands(&self) -> &[Band] {
        &self.bands
    }

    /// Ends the leases that have expired by the event at `stamp`.
    pub fn advance(&mut self, stamp: Stamp) {
        self.lease_ends.retain(|node, end| {
            if *end <= stamp.time
                && let Some(index) = self.open.remove(&BandSubject::Lease(*node))
            {
                let (time, number) = (*end, stamp.number);
                self.bands[index].to = Some(Stamp { time, number });
            }
            *end > stamp.time
        });
    }

    pub fn on(&mut self, stamp: Stamp, event: &Event<'_>) {
        self.advance(stamp);
        match *event {
            Event::Founded(founders) => {
                self.founders = list(founders);
                self.set_voters(stamp, self.founders.clone());
            }
            Event::Engine {
                event: EngineEvent::ConfigurationAdopted { configuration, .. },
                ..
            } => self.on_adopted(stamp, configuration),
            Event::LogLine { node, event, .. } => self.on_log_event(stamp, node, event),
            Event::Lease {
                node,
                ballot,
                until,
                ..
            } => self.on_lease(stamp, node, ballot, until),
            _ => {}
        }
    }

    fn on_lease(&mut self, stamp: Stamp, node: Node, ballot: BallotPair, until: Instant) {
        if until > stamp.time {
            let value = format!("ballot {}", Pretty(ballot));
            self.set(stamp, BandSubject::Lease(node), value);
        }
        self.lease_ends.insert(node, until.max(stamp.time));
        self.advance(stamp);
    }

    fn on_adopted(&mut self, stamp: Stamp, configuration: &Configuration) {
        let Configuration { epoch, version, .. } = *configuration;
        // A replica that lags or restarts adopts old configurations.
        if Some((epoch, version)) <= self.newest {
            return;
        }
        if self.newest.replace((epoch, version)).is_none() {
            self.set(Stamp::default(), BandSubject::Epoch, "0".to_owned());
        }
        let value = format!("{epoch}, version {version}");
        self.set(stamp, BandSubject::Epoch, value);
        let mut members = list(&configuration.voters);
        if !configuration.learners.is_empty() {
            members = format!("{members}; learners {}", list(&configuration.learners));
        }
        self.set_voters(stamp, members);
    }

    fn on_log_event(&mut self, stamp: Stamp, node: Node, event: LogEvent) {
        match event {
            LogEvent::Leader(term) => self.leader = self.leader.max(Some((term, node))),
            LogEvent::Configuration(voters) => {
                self.counted.insert(node, voters);
            }
            _ => return,
        }
        if self.newest.is_none() && self.leader.is_none_or(|(_, leader)| leader == node) {
            let counted = self.counted.get(&node).map(Voters::to_string);
            let voters = counted.unwrap_or_else(|| self.founders.clone());
            // A cluster whose membership is fixed has no band.
            if voters != self.founders || self.open.contains_key(&BandSubject::Voters) {
                self.set_voters(stamp, voters);
            }
        }
    }

    fn set_voters(&mut self, stamp: Stamp, voters: String) {
        if !self.open.contains_key(&BandSubject::Voters) {
            self.set(Stamp::default(), BandSubject::Voters, self.founders.clone());
        }
        self.set(stamp, BandSubject::Voters, voters);
    }

    /// Starts a band, unless `subject` already has `value`.
    fn set(&mut self, from: Stamp, subject: BandSubject, value: String) {
        if let Some(current) = self.open.get(&subject).map(|it| &mut self.bands[*it]) {
            if current.value == value {
                return;
            }
            current.to = Some(from);
        }
        self.open.insert(subject, self.bands.len());
        self.bands.push(Band {
            subject,
            value,
            from,
            to: None,
        });
    }
}

fn list(members: impl IntoIterator<Item = impl Display>) -> String {
    Vec::from_iter(members.into_iter().map(|it| it.to_string())).join(" ")
}

#[cfg(test)]
mod tests {
    use synod_adapter::membership::Member;

    use super::*;
    use crate::trace::event::LogOrigin;

    /// Returns the bands of three replicas, for events at the given times.
    fn bands(events: &[(u64, Event<'_>)]) -> Vec<String> {
        let mut recorder = BandRecorder::new(3);
        for (number, event) in events {
            let (time, number) = (Instant(*number), *number);
            recorder.on(Stamp { time, number }, event);
        }
        let describe = |it: &Band| {
            let to = it.to.map(|to| to.time.0.to_string()).unwrap_or_default();
            format!("{}..{to} {} {}", it.from.time.0, it.subject, it.value)
        };
        recorder.bands().iter().map(describe).collect()
    }

    #[test]
    fn lease_lasts_until_it_expires_or_is_given_up() {
        let lease = |node, until| Event::Lease {
            node: Node(node),
            ballot: (1, node),
            until: Instant(until),
            was_held: false,
        };
        let events = [
            (1, lease(0, 5)),
            (3, lease(0, 8)),
            (7, lease(1, 20)),
            (9, lease(1, 9)),
            (10, lease(0, 30)),
        ];
        assert_eq!(
            bands(&events),
            [
                "1..8 r1 lease ballot 1.r1",
                "7..9 r2 lease ballot 1.r2",
                "10.. r1 lease ballot 1.r1"
            ]
        );
    }

    #[test]
    fn epoch_starts_at_its_first_adoption() {
        let member = |node| vec![Member::founder(Node(node))];
        let [first, second] = [1, 2].map(|epoch| EngineEvent::ConfigurationAdopted {
            configuration: Configuration::new(epoch, 1, member(1), member(2)),
            first_slot: 0,
        });
        let node = Node(0);
        let adopts = |event| Event::Engine { node, event };
        let events = [
            (0, Event::Founded(&[Node(0), Node(1)])),
            (2, adopts(&first)),
            (4, adopts(&second)),
            (6, adopts(&first)),
        ];
        assert_eq!(
            bands(&events),
            [
                "0..2 voters r1 r2",
                "0..2 epoch 0",
                "2..4 epoch 1, version 1",
                "2.. voters r2; learners r3",
                "4.. epoch 2, version 1"
            ]
        );
    }

    #[test]
    fn voters_of_log_events_follow_the_newest_leader() {
        let line = |node, event| Event::LogLine {
            node: Node(node),
            origin: LogOrigin::Step,
            event,
        };
        let two = LogEvent::Configuration(Voters::new([Node(0), Node(1)]));
        let events = [
            (1, line(0, LogEvent::Leader(1))),
            (2, line(1, two)),
            (3, line(0, two)),
            (4, line(2, LogEvent::Leader(2))),
        ];
        assert_eq!(bands(&events[..2]), [""; 0]);
        assert_eq!(
            bands(&events),
            [
                "0..3 voters r1 r2 r3",
                "3..4 voters r1 r2",
                "4.. voters r1 r2 r3"
            ]
        );
    }
}
