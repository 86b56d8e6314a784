//! Keeps what a page draws of a run: messages with their ends, what becomes of replicas, faults, and
//! operations, each as a row of a few words and not as a line of text.
//!
//! The newest four million rows are kept. Of older ones there stays what lasts (who led, which fault
//! held) and what each replica had become. Sealed parts are shared, so a copy costs little.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Formatter};
use std::ops::ControlFlow;
use std::sync::Arc;

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::process::{Claim, Subject};
use synod_port::files::DiskError;

use crate::trace::event::{Event, Fate, Stamp};
use crate::trace::observer::Observer;
use crate::trace::portrait::Portraits;

/// So many rows are sealed together.
const SEALED: usize = 4_096;
/// So many sealed parts are kept.
const PARTS_MAX: usize = 1_000;

/// What happened.
#[derive(Clone, Debug)]
pub enum What {
    /// A message left. Its number is the event's.
    Sent {
        /// From.
        from: Endpoint,
        /// To.
        to: Endpoint,
        /// Its kind.
        kind: &'static str,
        /// The first and the last slot that it is about.
        slots: Option<(u64, u64)>,
        /// Its ballot.
        ballot: Option<BallotPair>,
    },
    /// A message arrived.
    Delivered {
        /// From.
        from: Endpoint,
        /// To.
        to: Endpoint,
        /// The event number of its send; `None` if [`Observer::before_delivery`] was not called.
        sent: Option<u64>,
    },
    /// A process started.
    Boot(Node, u64),
    /// A process finished its recovery.
    Ready(Node),
    /// A process was killed.
    Killed(Node),
    /// A node lost power.
    PowerLost(Node),
    /// A process stopped by its own will.
    Halted(Node, Arc<str>),
    /// A process says something for whoever reads the story.
    Noted(Node, Arc<str>),
    /// A process is not scheduled any more.
    Paused(Node),
    /// It is scheduled again.
    Resumed(Node),
    /// A disk operation failed.
    DiskFailed(Node, &'static str, DiskError),
    /// The replica says that it did something.
    Fact(Node, Fact),
    /// Its messages show for the first time that it leads at this rank.
    Leads(Node, BallotPair),
    /// Its messages show for the first time that it campaigns at this rank.
    Campaigns(Node, BallotPair),
    /// A fault begins: its kind, and whom it concerns.
    FaultBegins(Arc<str>),
    /// It ends.
    FaultEnds(Arc<str>),
    /// A fault of an instant.
    FaultHappens(Arc<str>),
    /// A fault took effect at a replica.
    Effect(&'static str, Node, Option<Arc<str>>),
    /// A client started an operation, as this process of the history.
    Invoked(u32, Client),
    /// A process knows how its operation ended, or gave it up; then it may know later.
    Returned(u32),
    /// A client hears another value of a read that began then, as this process of the history.
    Reread(u32, Client, Stamp),
}

/// Something that happened, and when.
#[derive(Clone, Debug)]
pub struct Row {
    /// When.
    pub stamp: Stamp,
    /// What.
    pub what: What,
}

/// Records.
#[derive(Clone)]
pub struct Spacetime {
    subject: &'static dyn Subject,
    replicas: u8,
    parts: VecDeque<Arc<Vec<Row>>>,
    newest: Vec<Row>,
    /// Of what is forgotten: what lasts, how many rows, and what the replicas had become.
    lasting: Vec<Row>,
    forgotten: u64,
    forgotten_calls: u32,
    portraits: Portraits,
    /// The send that the next delivery belongs to.
    arriving: Option<u64>,
    /// The sends of the messages that were in flight when the run ended.
    in_flight: BTreeSet<u64>,
    /// By replica, at which rank it was last seen to lead or to campaign.
    seen: BTreeMap<(Node, bool), BallotPair>,
    last: Stamp,
}

impl fmt::Debug for Spacetime {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Spacetime")
            .field("rows", &self.rows().count())
            .finish_non_exhaustive()
    }
}

impl Spacetime {
    /// A recorder of a run of so many replicas.
    #[must_use]
    pub fn new(subject: &'static dyn Subject, replicas: u8) -> Self {
        Self {
            subject,
            replicas,
            parts: VecDeque::new(),
            newest: Vec::new(),
            lasting: Vec::new(),
            forgotten: 0,
            forgotten_calls: 0,
            portraits: Portraits::default(),
            arriving: None,
            in_flight: BTreeSet::new(),
            seen: BTreeMap::new(),
            last: Stamp::default(),
        }
    }

    /// How many replicas there are.
    #[must_use]
    pub const fn replicas(&self) -> u8 {
        self.replicas
    }

    /// All rows that are kept, in order.
    pub fn rows(&self) -> impl Iterator<Item = &Row> + Clone {
        let parts = self.parts.iter().flat_map(|part| part.iter());
        parts.chain(&self.newest)
    }

    /// Of what is not kept: what lasts.
    #[must_use]
    pub fn lasting(&self) -> &[Row] {
        &self.lasting
    }

    /// How many rows of those that a page shows are not kept.
    #[must_use]
    pub const fn forgotten(&self) -> u64 {
        self.forgotten
    }

    /// How many of these were calls of operations.
    #[must_use]
    pub const fn forgotten_calls(&self) -> u32 {
        self.forgotten_calls
    }

    /// What the replicas had become before the first row that is kept.
    #[must_use]
    pub const fn before(&self) -> &Portraits {
        &self.portraits
    }

    /// The last event of the run.
    #[must_use]
    pub const fn last(&self) -> Stamp {
        self.last
    }

    /// Completes the recording with the messages that were in flight when the run ended.
    pub fn ended(self, in_flight: BTreeSet<u64>) -> Self {
        Self { in_flight, ..self }
    }

    /// The send event numbers of the messages that were in flight when the run ended.
    pub const fn in_flight(&self) -> &BTreeSet<u64> {
        &self.in_flight
    }

    fn keep(&mut self, stamp: Stamp, what: What) {
        self.newest.push(Row { stamp, what });
        if self.newest.len() < SEALED {
            return;
        }
        self.parts
            .push_back(Arc::new(std::mem::take(&mut self.newest)));
        if self.parts.len() > PARTS_MAX
            && let Some(part) = self.parts.pop_front()
        {
            let shown = part.iter().filter(|row| row.what.is_shown());
            self.forgotten += shown.count() as u64;
            for row in part.iter() {
                if let Some(event) = row.what.as_event() {
                    self.portraits.on(&event);
                }
                self.forgotten_calls += u32::from(matches!(row.what, What::Invoked(..)));
                if row.what.lasts() {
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
                (Endpoint::Client(_), _) => "request",
                (_, Endpoint::Client(_)) => "reply",
                _ => "message",
            },
            |it| it.kind,
        );
        let slots = described.as_ref().and_then(|it| match &it.claim {
            Claim::Votes(_, slots) => Some((*slots.iter().min()?, *slots.iter().max()?)),
            _ => it.slot.map(|slot| (slot, slot)),
        });
        let ballot = described.and_then(|it| it.ballot);
        self.see(stamp, from, to, bytes);
        let what = What::Sent {
            from,
            to,
            kind,
            slots,
            ballot,
        };
        self.keep(stamp, what);
    }

    /// Who leads and who campaigns, as the messages show it: facts may be off.
    fn see(&mut self, stamp: Stamp, from: Endpoint, to: Endpoint, bytes: &[u8]) {
        let (Endpoint::Node(node), Endpoint::Node(_)) = (from, to) else {
            return;
        };
        if let Some(ballot) = self.subject.leads(node, bytes)
            && self.seen.insert((node, true), ballot) != Some(ballot)
        {
            self.keep(stamp, What::Leads(node, ballot));
        }
        if let Some(ballot) = self.subject.campaigns(node, bytes)
            && self.seen.insert((node, false), ballot) != Some(ballot)
        {
            self.keep(stamp, What::Campaigns(node, ballot));
        }
    }
}

impl What {
    /// Whether it begins or ends something that lasts.
    #[must_use]
    pub const fn lasts(&self) -> bool {
        matches!(
            self,
            Self::Boot(..)
                | Self::Killed(_)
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

    /// Whether a page draws it by itself: as a message, or as a happening.
    #[must_use]
    pub const fn is_shown(&self) -> bool {
        !matches!(
            self,
            Self::Leads(..)
                | Self::Campaigns(..)
                | Self::Invoked(..)
                | Self::Returned(_)
                | Self::Reread(..)
        )
    }

    /// What it says of a replica, as the event that it was; none when it says nothing.
    #[must_use]
    pub fn as_event(&self) -> Option<Event<'_>> {
        Some(match self {
            Self::Boot(node, boot) => Event::Boot {
                node: *node,
                boot: *boot,
            },
            Self::Ready(node) => Event::Ready(*node),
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

impl Observer for Spacetime {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        self.last = stamp;
        let what = match event {
            Event::Sent { from, to, bytes } => {
                self.sent(stamp, *from, *to, bytes);
                return ControlFlow::Continue(());
            }
            Event::Delivered { from, to, .. } => What::Delivered {
                from: *from,
                to: *to,
                sent: self.arriving.take(),
            },
            Event::Boot { node, boot } => {
                self.seen.retain(|(seen, _), _| seen != node);
                What::Boot(*node, *boot)
            }
            Event::Ready(node) => What::Ready(*node),
            Event::Killed(node) => What::Killed(*node),
            Event::PowerLost(node) => What::PowerLost(*node),
            Event::Halted { node, reason, .. } => What::Halted(*node, Arc::from(*reason)),
            Event::Noted { node, text } => What::Noted(*node, Arc::from(*text)),
            Event::Paused(node) => What::Paused(*node),
            Event::Resumed(node) => What::Resumed(*node),
            Event::DiskFailed { node, what, error } => What::DiskFailed(*node, what, *error),
            Event::Fact { node, fact } => What::Fact(*node, (*fact).clone()),
            Event::Invoked {
                process, client, ..
            } => What::Invoked(*process, *client),
            Event::Returned { process, .. } | Event::Learned { process, .. } => {
                What::Returned(*process)
            }
            Event::Reread {
                process,
                client,
                since,
                ..
            } => What::Reread(*process, *client, *since),
            Event::Fault {
                kind: "begins",
                detail,
            } => What::FaultBegins(Arc::from(detail.to_string())),
            Event::Fault {
                kind: "ends",
                detail,
            } => What::FaultEnds(Arc::from(detail.to_string())),
            Event::Fault {
                kind: "happens",
                detail,
            } => What::FaultHappens(Arc::from(detail.to_string())),
            Event::Fault { .. } => return ControlFlow::Continue(()),
            Event::Effect { node, kind, harm } => {
                What::Effect(kind, *node, harm.map(|harm| Arc::from(harm.to_string())))
            }
            Event::Session { node, begins, .. } => {
                let what = if *begins {
                    "session begins"
                } else {
                    "session ends"
                };
                What::Effect(what, *node, None)
            }
            // A corrupted message still arrives, so its arrow alone would not show the fault.
            Event::Befell {
                fate: Fate::Damaged,
                from,
                to,
                ..
            } => {
                let ((_, Endpoint::Node(node)) | (Endpoint::Node(node), _)) = (from, to) else {
                    return ControlFlow::Continue(());
                };
                let text = format!("the message from {from} to {to} arrives corrupted");
                What::Effect("damaged", *node, Some(Arc::from(text)))
            }
            // Losses, delays and duplicates show in the message's arrows.
            Event::Befell { .. }
            | Event::Contacts(_)
            | Event::Synced { .. }
            | Event::NamesSynced { .. }
            | Event::Answered { .. }
            | Event::SessionGone { .. }
            | Event::Lull => return ControlFlow::Continue(()),
        };
        self.keep(stamp, what);
        ControlFlow::Continue(())
    }

    fn before_delivery(&mut self, sent: u64) {
        self.arriving = Some(sent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_builtin::paxos::Synod;

    fn told(events: &[(u64, Event<'_>)]) -> Spacetime {
        let mut seen = Spacetime::new(&Synod, 3);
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
    fn of_what_is_forgotten_stays_what_lasts_and_what_replicas_are() {
        let node = Node(0);
        let fact = Fact::Promised((7, 1));
        let mut events = vec![
            (0, Event::Boot { node, boot: 1 }),
            (1, Event::Fact { node, fact: &fact }),
        ];
        let rows = (SEALED * (PARTS_MAX + 1)) as u64;
        events.extend((2..rows).map(|number| (number, Event::Ready(Node(1)))));
        let seen = told(&events);
        assert_eq!(seen.forgotten(), SEALED as u64);
        assert_eq!(seen.rows().count(), SEALED * PARTS_MAX);
        assert!(matches!(
            seen.lasting(),
            [Row {
                what: What::Boot(..),
                ..
            }]
        ));
        assert_eq!(
            seen.before().lines()[0],
            "r1 recovers, boot 1, promised 7.r2"
        );
    }
}
