//! Records the data for the HTML report's space-time diagram: messages, replica events, faults and
//! operations, each as a compact typed row.
//!
//! About the last two million rows are kept. Of older rows, only those that begin or end a span
//! (such as a leadership or a fault) survive, along with the resulting replica states. Full chunks
//! of rows are shared between copies, so forking a run is cheap.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Formatter};
use std::ops::ControlFlow;
use std::sync::Arc;

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::process::{Claim, Subject};
use synod_adapter::time::Instant;
use synod_port::files::DiskError;
use synod_reports::page::model::UndeliveredFate;

use crate::trace::bands::{Band, BandRecorder};
use crate::trace::event::{Event, MessageFate, Stamp};
use crate::trace::fault::{FaultIdentity, FaultStage};
use crate::trace::names::OperationNames;
use crate::trace::observer::Observer;
use crate::trace::replica_summary::ReplicaSummaries;
use crate::trace::shown_ballot::recorded;

/// The number of rows in a full chunk.
const CHUNK_ROWS: usize = 4_096;
/// The maximum number of full chunks that are kept.
const CHUNKS_MAX: usize = 500;

/// The content of a [`Row`].
#[derive(Clone, Debug)]
pub enum RowKind {
    /// A message was sent. The row's event number identifies the message.
    Sent {
        /// The sender.
        from: Endpoint,
        /// The receiver.
        to: Endpoint,
        /// The message type.
        kind: &'static str,
        /// The first and the last slot in the message, inclusive.
        slots: Option<(u64, u64)>,
        /// The ballot in the message.
        ballot: Option<BallotPair>,
    },
    /// A message was delivered.
    Delivered {
        /// The sender.
        from: Endpoint,
        /// The receiver.
        to: Endpoint,
        /// The event number of its send.
        sent: u64,
    },
    /// A fault dropped the message with this event number of its send, or one copy of it.
    Lost(u64),
    /// A replica started, with its boot number.
    Boot(Node, u64),
    /// A replica finished recovery.
    Ready(Node),
    /// A replica's process was killed.
    Killed(Node),
    /// A replica's process finished a clean stop.
    Exited(Node),
    /// A replica lost power.
    PowerLost(Node),
    /// A replica stopped itself, with the reason.
    Halted(Node, Arc<str>),
    /// A replica wrote a line to the event log.
    Noted(Node, Arc<str>),
    /// A replica was paused.
    Paused(Node),
    /// A paused replica was resumed.
    Resumed(Node),
    /// A disk operation failed, with the operation's name and the error.
    DiskFailed(Node, &'static str, DiskError),
    /// A replica reported an instrumentation event.
    Fact(Node, Fact),
    /// A replica's messages first show it as leader at this ballot.
    Leads(Node, BallotPair),
    /// A replica's messages first show it as candidate at this ballot.
    Campaigns(Node, BallotPair),
    /// A lasting fault began. The text has the fault's name and targets.
    FaultBegins(Arc<str>),
    /// A lasting fault ended.
    FaultEnds(Arc<str>),
    /// An instantaneous fault was injected.
    FaultHappens(Arc<str>),
    /// A fault took effect at a replica, or the replica reported a [`Event::Engine`]. Holds the
    /// name of the effect or event, and an optional description.
    Effect(&'static str, Node, Option<Arc<str>>),
    /// A process of the history invoked an operation, on this client.
    Invoked(u32, Client),
    /// A process completed its operation. A late reply after an unknown outcome adds a second row.
    Returned(u32),
    /// An [`Event::Reread`], with its process, its client and the invocation of the original read.
    Reread(u32, Client, Stamp),
}

/// One recorded event.
#[derive(Clone, Debug)]
pub struct Row {
    /// The time and number of the event.
    pub stamp: Stamp,
    /// The content of the event.
    pub what: RowKind,
}

/// The event from which the rows belong to a copy of the run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyStart {
    /// The copy's first event.
    pub stamp: Stamp,
    /// Whether an audit has made the copy to check it. Otherwise it has further faults.
    pub is_audit: bool,
}

/// The totals of all recorded events, including those of a copy and those whose rows are discarded.
#[derive(Clone, Copy, Default, Debug)]
pub struct EventCounts {
    /// The deliveries of messages.
    pub deliveries: u64,
    /// The invoked operations.
    pub operations: u64,
    /// The faults that began or were injected.
    pub faults: u64,
}

/// An observer that records the rows of a space-time diagram.
#[derive(Clone)]
pub struct SpacetimeRecorder {
    subject: &'static dyn Subject,
    replicas: u8,
    chunks: VecDeque<Arc<Vec<Row>>>,
    newest: Vec<Row>,
    /// The discarded rows that begin or end a span.
    lasting: Vec<Row>,
    forgotten: u64,
    forgotten_calls: u32,
    /// The replica states after the last discarded row.
    summaries: ReplicaSummaries,
    /// The sends of the messages that were in flight when the recorded events ended.
    in_flight: BTreeSet<u64>,
    /// The sends of the messages that were in flight when an audit's copy began.
    in_flight_at_audit: BTreeSet<u64>,
    copies: Vec<CopyStart>,
    counts: EventCounts,
    /// The last ballot at which each replica's messages showed it as leader (`true`) or as
    /// candidate.
    inferred_ballots: BTreeMap<(Node, bool), BallotPair>,
    /// The fault of each fault row, by event number.
    faults: BTreeMap<u64, Arc<FaultIdentity>>,
    bands: BandRecorder,
    names: OperationNames,
    last: Stamp,
}

impl fmt::Debug for SpacetimeRecorder {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Spacetime")
            .field("rows", &self.rows().count())
            .finish_non_exhaustive()
    }
}

impl SpacetimeRecorder {
    /// Creates a recorder for a run with `replicas` replicas.
    pub fn new(subject: &'static dyn Subject, replicas: u8) -> Self {
        Self {
            subject,
            replicas,
            chunks: VecDeque::new(),
            newest: Vec::new(),
            lasting: Vec::new(),
            forgotten: 0,
            forgotten_calls: 0,
            summaries: ReplicaSummaries::of(subject),
            in_flight: BTreeSet::new(),
            in_flight_at_audit: BTreeSet::new(),
            copies: Vec::new(),
            counts: EventCounts::default(),
            inferred_ballots: BTreeMap::new(),
            faults: BTreeMap::new(),
            names: OperationNames::new(Some(subject)),
            bands: BandRecorder::new(replicas),
            last: Stamp::default(),
        }
    }

    /// Returns the number of replicas.
    pub const fn replicas(&self) -> u8 {
        self.replicas
    }

    /// Iterates in order over the rows that were not discarded.
    pub fn rows(&self) -> impl Iterator<Item = &Row> + Clone {
        let parts = self.chunks.iter().flat_map(|part| part.iter());
        parts.chain(&self.newest)
    }

    /// Returns the rows from the discarded part of the run that begin or end a span.
    pub fn span_rows(&self) -> &[Row] {
        &self.lasting
    }

    /// Returns the fault that `row` begins, ends or injects.
    pub fn fault(&self, row: &Row) -> Option<&FaultIdentity> {
        self.faults.get(&row.stamp.number).map(Arc::as_ref)
    }

    /// Returns the epochs, voters and leases of the whole run.
    pub fn bands(&self) -> &[Band] {
        self.bands.bands()
    }

    /// Returns the number of discarded rows that the report would have drawn ([`RowKind::is_shown`]).
    pub const fn discarded(&self) -> u64 {
        self.forgotten
    }

    /// Returns the number of discarded invocations.
    pub const fn discarded_calls(&self) -> u32 {
        self.forgotten_calls
    }

    /// Returns the replica states before the first of [`Self::rows`].
    pub const fn initial_states(&self) -> &ReplicaSummaries {
        &self.summaries
    }

    /// Returns the stamp of the run's last event.
    pub const fn last(&self) -> Stamp {
        self.last
    }

    /// Completes the recording with the messages that are `in_flight` in the run itself.
    pub fn ended(mut self, in_flight: BTreeSet<u64>) -> Self {
        match self.copies.iter().any(|it| it.is_audit) {
            true => self.in_flight_at_audit = in_flight,
            false => self.in_flight = in_flight,
        }
        self
    }

    /// Notes that this recorder has followed an audit's copy, which began at `time`, after the events of `trunk`.
    /// `in_flight` has the messages in flight at the end of the copy.
    pub fn mark_audit(&mut self, trunk: &Self, time: Instant, in_flight: BTreeSet<u64>) {
        let stamp = Stamp {
            time,
            number: trunk.last.number + 1,
        };
        self.copies.push(CopyStart {
            stamp,
            is_audit: true,
        });
        self.in_flight = in_flight;
    }

    /// Notes that the run has had the faults of a second-fault copy from `time` on.
    pub fn mark_added_faults(&mut self, time: Instant) {
        let first = self.rows().find(|row| row.stamp.time >= time);
        let stamp = Stamp {
            time,
            number: first.map_or(self.last, |row| row.stamp).number,
        };
        self.copies.insert(
            0,
            CopyStart {
                stamp,
                is_audit: false,
            },
        );
    }

    /// Returns the starts of the copies, in order.
    pub fn copies(&self) -> &[CopyStart] {
        &self.copies
    }

    /// Returns the totals of the recorded events.
    pub const fn counts(&self) -> EventCounts {
        self.counts
    }

    /// Returns why the message of the event `sent` has not arrived, unless a row says that it was lost.
    pub fn fate_of_undelivered(&self, sent: u64) -> UndeliveredFate {
        if self.in_flight.contains(&sent) {
            UndeliveredFate::InFlight
        } else if self.in_flight_at_audit.contains(&sent) {
            UndeliveredFate::InFlightAtAudit
        } else {
            UndeliveredFate::Discarded
        }
    }

    fn push(&mut self, stamp: Stamp, what: RowKind) {
        match what {
            RowKind::Delivered { .. } => self.counts.deliveries += 1,
            RowKind::Invoked(..) => self.counts.operations += 1,
            RowKind::FaultBegins(_) | RowKind::FaultHappens(_) => self.counts.faults += 1,
            _ => {}
        }
        self.newest.push(Row { stamp, what });
        if self.newest.len() < CHUNK_ROWS {
            return;
        }
        self.chunks
            .push_back(Arc::new(std::mem::take(&mut self.newest)));
        if self.chunks.len() > CHUNKS_MAX
            && let Some(part) = self.chunks.pop_front()
        {
            let shown = part.iter().filter(|row| row.what.is_shown());
            self.forgotten += shown.count() as u64;
            for row in part.iter() {
                if let Some(event) = row.what.as_event() {
                    self.summaries.on(&event);
                }
                self.forgotten_calls += u32::from(matches!(row.what, RowKind::Invoked(..)));
                if row.what.bounds_span() {
                    self.lasting.push(row.clone());
                }
            }
        }
    }

    fn sent(&mut self, stamp: Stamp, from: Endpoint, to: Endpoint, bytes: &[u8]) {
        let described = match (from, to) {
            (Endpoint::Node(_), Endpoint::Node(_)) => self
                .subject
                .reader()
                .and_then(|reader| reader.describe(bytes)),
            _ => None,
        };
        let kind = described.as_ref().map_or_else(
            || match (from, to) {
                (Endpoint::Node(_), Endpoint::Node(_)) => "message",
                _ => self.names.arrow_label(from, to, bytes),
            },
            |message| message.kind,
        );
        let slots = described.as_ref().and_then(|message| match &message.claim {
            Claim::Votes(_, slots) => Some((*slots.iter().min()?, *slots.iter().max()?)),
            _ => message.slot.map(|slot| (slot, slot)),
        });
        let ballot = described.and_then(|message| message.ballot);
        self.infer_role(stamp, from, to, bytes);
        let what = RowKind::Sent {
            from,
            to,
            kind,
            slots,
            ballot,
        };
        self.push(stamp, what);
    }

    /// Infers leaders and candidates from a message, because instrumentation may be disabled.
    fn infer_role(&mut self, stamp: Stamp, from: Endpoint, to: Endpoint, bytes: &[u8]) {
        let (Endpoint::Node(node), Endpoint::Node(_)) = (from, to) else {
            return;
        };
        if let Some(ballot) = self.subject.leads(node, bytes)
            && self.inferred_ballots.insert((node, true), ballot) != Some(ballot)
        {
            self.push(stamp, RowKind::Leads(node, recorded(self.subject, ballot)));
        }
        if let Some(ballot) = self.subject.campaigns(node, bytes)
            && self.inferred_ballots.insert((node, false), ballot) != Some(ballot)
        {
            self.push(
                stamp,
                RowKind::Campaigns(node, recorded(self.subject, ballot)),
            );
        }
    }
}

impl RowKind {
    /// Returns whether the row begins or ends a span, such as a downtime, a leadership or a fault.
    pub(crate) const fn bounds_span(&self) -> bool {
        matches!(
            self,
            Self::Boot(..)
                | Self::Killed(_)
                | Self::Exited(_)
                | Self::PowerLost(_)
                | Self::Halted(..)
                | Self::Paused(_)
                | Self::Resumed(_)
                | Self::Leads(..)
                | Self::Campaigns(..)
                | Self::Fact(_, Fact::SteppedDown(_))
                | Self::FaultBegins(_)
                | Self::FaultEnds(_)
                | Self::FaultHappens(_)
        )
    }

    /// Returns whether the report draws the row as its own arrow or marker.
    pub const fn is_shown(&self) -> bool {
        !matches!(
            self,
            Self::Leads(..)
                | Self::Campaigns(..)
                | Self::Lost(_)
                | Self::Invoked(..)
                | Self::Returned(_)
                | Self::Reread(..)
        )
    }

    /// Converts a row that affects a replica's state back into its event. Returns `None` for other
    /// rows.
    pub fn as_event(&self) -> Option<Event<'_>> {
        Some(match self {
            Self::Boot(node, boot) => Event::Boot {
                node: *node,
                boot: *boot,
            },
            Self::Ready(node) => Event::Ready(*node),
            Self::Exited(node) => Event::Exited(*node),
            Self::Killed(node) => Event::Killed(*node),
            Self::PowerLost(node) => Event::PowerLost(*node),
            Self::Halted(node, reason) => Event::Halted {
                node: *node,
                reason,
                damaged: false,
            },
            Self::Paused(node) => Event::Paused(*node),
            Self::Resumed(node) => Event::Resumed(*node),
            Self::Fact(node, fact) => Event::Fact { node: *node, fact },
            _ => return None,
        })
    }
}

impl Observer for SpacetimeRecorder {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if event.is_numbered() {
            self.last = stamp;
        }
        self.bands.on(stamp, event);
        if matches!(event, Event::Invoked { .. }) {
            self.names.on(event);
        }
        let what = match event {
            Event::Sent { from, to, bytes } => {
                self.sent(stamp, *from, *to, bytes);
                return ControlFlow::Continue(());
            }
            Event::Delivered { from, to, sent, .. } => RowKind::Delivered {
                from: *from,
                to: *to,
                sent: *sent,
            },
            Event::Boot { node, boot } => {
                self.inferred_ballots.retain(|(seen, _), _| seen != node);
                RowKind::Boot(*node, *boot)
            }
            Event::Ready(node) => RowKind::Ready(*node),
            Event::Exited(node) => RowKind::Exited(*node),
            Event::Killed(node) => RowKind::Killed(*node),
            Event::PowerLost(node) => RowKind::PowerLost(*node),
            Event::Halted { node, reason, .. } => RowKind::Halted(*node, Arc::from(*reason)),
            Event::Noted { node, text } => RowKind::Noted(*node, Arc::from(*text)),
            Event::Paused(node) => RowKind::Paused(*node),
            Event::Resumed(node) => RowKind::Resumed(*node),
            Event::DiskFailed { node, what, error } => RowKind::DiskFailed(*node, what, *error),
            Event::Fact { node, fact } => RowKind::Fact(*node, (*fact).clone()),
            Event::Invoked {
                process, client, ..
            } => RowKind::Invoked(*process, *client),
            Event::Returned { process, .. } | Event::Learned { process, .. } => {
                RowKind::Returned(*process)
            }
            Event::Reread {
                process,
                client,
                since,
                ..
            } => RowKind::Reread(*process, *client, *since),
            Event::Fault {
                stage,
                fault,
                detail,
            } => {
                let kind = match stage {
                    FaultStage::Begins => RowKind::FaultBegins,
                    FaultStage::Ends => RowKind::FaultEnds,
                    FaultStage::Injected => RowKind::FaultHappens,
                    FaultStage::Armed | FaultStage::Expired => return ControlFlow::Continue(()),
                };
                self.faults.insert(stamp.number, Arc::new((*fault).clone()));
                kind(Arc::from(detail.to_string()))
            }
            Event::Engine { node, event } => {
                RowKind::Effect(event.kind(), *node, Some(Arc::from(event.to_string())))
            }
            Event::Lease { node, until, .. } => {
                let text = if *until > stamp.time {
                    format!("held until {until}")
                } else {
                    "ended".to_owned()
                };
                RowKind::Effect("lease", *node, Some(Arc::from(text)))
            }
            Event::Effect { node, kind, harm } => {
                RowKind::Effect(kind, *node, harm.map(|harm| Arc::from(harm.to_string())))
            }
            Event::Session { node, begins, .. } => {
                let label = if *begins {
                    "link session established"
                } else {
                    "link session closed"
                };
                RowKind::Effect(label, *node, None)
            }
            // A corrupted message still arrives, so its arrow alone would not show the fault.
            Event::Befell {
                fate: MessageFate::Damaged,
                from,
                to,
                ..
            } => {
                let ((_, Endpoint::Node(node)) | (Endpoint::Node(node), _)) = (from, to) else {
                    return ControlFlow::Continue(());
                };
                let text = format!("the message from {from} to {to} arrives corrupted");
                RowKind::Effect("corruption", *node, Some(Arc::from(text)))
            }
            Event::Befell {
                fate: MessageFate::Lost,
                sent,
                ..
            } => RowKind::Lost(*sent),
            // Delays and duplicates show in the message's arrows.
            _ => return ControlFlow::Continue(()),
        };
        self.push(stamp, what);
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_builtin::paxos::Synod;

    fn record(events: &[(u64, Event<'_>)]) -> SpacetimeRecorder {
        let mut seen = SpacetimeRecorder::new(&Synod, 3);
        for (number, event) in events {
            let stamp = Stamp {
                time: Instant(*number),
                number: *number,
            };
            assert!(seen.on(stamp, event).is_continue());
        }
        seen
    }

    #[test]
    fn discarding_rows_keeps_spans_and_replica_states() {
        let node = Node(0);
        let fact = Fact::Promised((7, 1));
        let mut events = vec![
            (0, Event::Boot { node, boot: 1 }),
            (1, Event::Fact { node, fact: &fact }),
        ];
        let rows = (CHUNK_ROWS * (CHUNKS_MAX + 1)) as u64;
        events.extend((2..rows).map(|number| (number, Event::Ready(Node(1)))));
        let seen = record(&events);
        assert_eq!(seen.discarded(), CHUNK_ROWS as u64);
        assert_eq!(seen.rows().count(), CHUNK_ROWS * CHUNKS_MAX);
        assert!(matches!(
            seen.span_rows(),
            [Row {
                what: RowKind::Boot(..),
                ..
            }]
        ));
        assert_eq!(
            seen.initial_states().lines()[0],
            "r1 recovering, boot 1, promised 7.r2"
        );
    }
}
