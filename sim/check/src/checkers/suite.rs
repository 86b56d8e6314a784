//! Runs all checkers of a run as one [`Observer`].
//!
//! The suite decodes each event once into [`Signal`]s. It passes each signal to the reference model
//! and then to the subscribed checkers, and keeps the first violation. An event that no checker
//! subscribes to is not decoded.

use std::ops::ControlFlow;

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::process::{Claim, Durable, MediaReader, Reader, Subject};

use crate::checkers::agreement::Agreement;
use crate::checkers::answers::Answers;
use crate::checkers::ballots::Ballots;
use crate::checkers::before_durable::BeforeDurable;
use crate::checkers::checker::Checker;
use crate::checkers::convergence::Convergence;
use crate::checkers::durability::Durability;
use crate::checkers::exactly_once::ExactlyOnce;
use crate::checkers::ghost::{self, Ghost};
use crate::checkers::jury::{FENCING_AUDIT, Jury, LAST_QUORUM_AUDIT};
use crate::checkers::log_order::LogOrder;
use crate::checkers::prefix::Prefix;
use crate::checkers::progress::Progress;
use crate::checkers::promises::Promises;
use crate::checkers::proposals::Proposals;
use crate::checkers::roster::{GHOST, Violation, checkers, named};
use crate::checkers::session_order::SessionOrder;
use crate::checkers::signal::{Hears, Signal};
use crate::checkers::stability::Stability;
use crate::trace::event::{Event, Stamp};
use crate::trace::observer::Observer;

/// The scope of checking, as selected by `--checks`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Checks {
    /// All checks.
    #[default]
    All,
    /// Only the black-box checks, which use nothing but client operations.
    Client,
}

/// The settings of a [`Suite`].
#[derive(Clone)]
pub struct SuiteConfig {
    /// The number of replicas.
    pub replicas: u8,
    /// The decoder of messages and disk contents. Without one, checks that need either are skipped.
    pub reader: Option<&'static dyn Reader>,
    /// Whether to run all checks or only the black-box checks.
    pub checks: Checks,
    /// The checks within that scope that are enabled.
    pub jury: Jury,
}

checkers! {
    agreement: Agreement,
    answers: Answers,
    ballots: Ballots,
    before_durable: BeforeDurable,
    convergence: Convergence,
    durability: Durability,
    exactly_once: ExactlyOnce,
    log_order: LogOrder,
    prefix: Prefix,
    progress: Progress,
    promises: Promises,
    proposals: Proposals,
    session_order: SessionOrder,
    stability: Stability,
}

/// The reference model and all checkers of a run.
#[derive(Clone)]
pub struct Suite {
    replicas: u8,
    reader: Option<&'static dyn Reader>,
    media: Vec<Box<dyn MediaReader>>,
    ghost: Ghost,
    checkers: Checkers,
    /// The enabled checks, which may report a violation: one bit per entry of [`Self::NAMES`].
    judging: u32,
    /// The checkers that receive signals, as bits: the enabled ones, plus the black-box checkers if
    /// an audit needs their state.
    hearing: u32,
    /// The kinds of signals that are available and that some checker needs.
    told: Hears,
    /// Whether the reference model receives signals.
    haunted: bool,
    /// A reusable buffer for the records that a disk reader decodes.
    found: Vec<Durable>,
    violation: Option<Violation>,
}

impl Suite {
    /// The names of the suite's checks, starting with that of the reference model.
    pub const NAMES: &'static [&'static str] = Checkers::NAMES;

    /// Returns the checks that cannot run on `subject`, each with the name of the missing input.
    pub fn unjudged(subject: &dyn Subject) -> impl Iterator<Item = (&'static str, &'static str)> {
        let available = Hears::of(subject);
        let needs = Checkers::NEEDS.iter();
        needs.filter_map(move |(name, needs)| Some((*name, needs.missing_in(available)?)))
    }

    /// Creates a suite for a new run.
    #[must_use]
    pub fn new(config: SuiteConfig) -> Self {
        let SuiteConfig {
            replicas,
            reader,
            checks,
            jury: filter,
        } = config;
        let (all, in_scope) = match checks {
            Checks::All => ((1 << Self::NAMES.len()) - 1, Hears::ALL),
            Checks::Client => (Checkers::client_visible(), Hears::CLIENTS),
        };
        let selected = Self::NAMES
            .iter()
            .enumerate()
            .filter(|(_, name)| filter.has(name))
            .map(|(at, _)| 1 << at);
        let judging = all & selected.fold(0, std::ops::BitOr::bitor);
        let hearing = judging
            | if filter.has(LAST_QUORUM_AUDIT) || filter.has(FENCING_AUDIT) {
                Checkers::client_visible()
            } else {
                0
            };
        let (needs, uses_model) = Checkers::needs(hearing);
        let model_needs = if uses_model {
            ghost::HEARS
        } else {
            Hears::default()
        };
        // Messages are checked against disk contents, so they are of no use without a disk reader.
        let available = if reader.is_some_and(|reader| reader.media().is_some()) {
            in_scope
        } else {
            in_scope.within(Hears::WITHOUT_MEDIA)
        };
        let subscribed = needs.and(model_needs).within(available);
        let media = match reader {
            Some(reader) if subscribed.any(Hears::MEDIA) => {
                (0..replicas).filter_map(|_| reader.media()).collect()
            }
            _ => Vec::new(),
        };
        let model = Ghost::new(replicas, !media.is_empty());
        Self {
            replicas,
            reader,
            media,
            ghost: model,
            checkers: Checkers::new(replicas),
            judging,
            hearing,
            told: subscribed,
            haunted: uses_model,
            found: Vec::new(),
            violation: None,
        }
    }

    /// Returns whether `name` is one of the suite's black-box checks.
    #[must_use]
    pub fn sees_as_clients(name: &str) -> bool {
        Self::NAMES
            .iter()
            .position(|known| *known == name)
            .is_some_and(|at| Checkers::client_visible() >> at & 1 == 1)
    }

    /// Returns the first violation.
    #[must_use]
    pub const fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Runs the end-of-run checks. `ready_core` lists the replicas that were healed, are ready, and
    /// had time to catch up.
    pub fn close(&mut self, ready_core: &[Node]) {
        if self.violation.is_none() {
            self.violation = self
                .checkers
                .close(self.judging, &self.ghost, ready_core)
                .err();
        }
    }

    /// Returns a suite for an audit fork. It has only the black-box checkers, with their current
    /// state. Pending operations stay pending unless the fork completes them.
    #[must_use]
    pub fn auditor(&self) -> Self {
        Self {
            replicas: self.replicas,
            reader: None,
            media: Vec::new(),
            ghost: Ghost::new(self.replicas, false),
            checkers: self.checkers.black_box_copy(self.replicas),
            judging: self.hearing & Checkers::client_visible(),
            hearing: self.hearing & Checkers::client_visible(),
            told: self.told.within(Hears::CLIENTS),
            haunted: false,
            found: Vec::new(),
            violation: self.violation.clone(),
        }
    }

    /// Enables the black-box checkers that have been receiving signals while disabled.
    pub fn judge_clients(&mut self) {
        self.judging |= self.hearing & Checkers::client_visible();
    }

    /// Returns whether the check called `name` is enabled.
    #[must_use]
    pub fn judges(&self, name: &str) -> bool {
        Self::NAMES
            .iter()
            .position(|known| *known == name)
            .is_some_and(|at| self.judging >> at & 1 == 1)
    }

    /// Returns the number of comparisons that each enabled check has made.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        let judging = self.judging;
        let all =
            std::iter::once((ghost::NAME, self.ghost.checked())).chain(self.checkers.counts());
        all.enumerate()
            .filter(move |(at, _)| judging >> at & 1 == 1)
            .map(|(_, count)| count)
    }

    /// Returns the suite's approximate memory usage in bytes.
    #[must_use]
    pub fn accounted_bytes(&self) -> u64 {
        self.checkers.bytes() + self.ghost.bytes()
    }

    /// Checks a signal, and records the violation if there is one.
    fn tell(&mut self, signal: &Signal<'_>) -> ControlFlow<()> {
        match self.judge(signal) {
            Ok(()) => ControlFlow::Continue(()),
            Err(violation) => {
                self.violation = Some(violation);
                ControlFlow::Break(())
            }
        }
    }

    #[inline]
    fn judge(&mut self, signal: &Signal<'_>) -> Result<(), Violation> {
        let kind = signal.kind();
        if self.haunted && ghost::HEARS.any(kind) {
            let finding = self.ghost.hear(signal);
            if self.judging & GHOST != 0 {
                named(ghost::NAME, finding)?;
            }
        }
        self.checkers
            .hear((self.hearing, self.judging), kind, &self.ghost, signal)
    }

    /// Calls `decode` on the disk reader of `node`, and checks each durable record that it finds.
    fn read(
        &mut self,
        node: Node,
        decode: impl FnOnce(&mut dyn MediaReader, &mut Vec<Durable>),
    ) -> ControlFlow<()> {
        let Some(media) = self.media.get_mut(usize::from(node.0)) else {
            return ControlFlow::Continue(());
        };
        let mut found = std::mem::take(&mut self.found);
        decode(&mut **media, &mut found);
        let flow = found
            .iter()
            .try_for_each(|durable| self.tell(&Signal::Durable(node, durable)));
        found.clear();
        self.found = found;
        flow
    }

    /// Checks a message that `node` sent. Only promises, proposals, acknowledgements of accepts,
    /// and successful replies to clients produce a signal.
    fn sent(&mut self, node: Node, to: Endpoint, bytes: &[u8]) -> ControlFlow<()> {
        match (to, self.reader) {
            (Endpoint::Node(_), Some(reader)) if self.told.any(Hears::CLAIMS) => {
                match reader.claim(bytes) {
                    Claim::Nothing => ControlFlow::Continue(()),
                    claim => self.tell(&Signal::Claim(node, &claim)),
                }
            }
            (Endpoint::Client(_), Some(reader)) if self.told.any(Hears::REPLIES) => {
                match reader.acknowledged(bytes) {
                    None => ControlFlow::Continue(()),
                    Some(acknowledged) => self.tell(&Signal::Acknowledged(node, &acknowledged)),
                }
            }
            _ => ControlFlow::Continue(()),
        }
    }

    /// Checks a message that `node` received. Only a promise produces a signal.
    #[inline]
    fn delivered(&mut self, node: Node, from: Node, bytes: &[u8]) -> ControlFlow<()> {
        if let Some(reader) = self.reader
            && self.told.any(Hears::HEARD)
            && reader.is_promise(bytes)
            && let Claim::Promise(promise) = reader.claim(bytes)
        {
            return self.tell(&Signal::Heard(node, from, &promise));
        }
        ControlFlow::Continue(())
    }
}

impl Observer for Suite {
    #[inline]
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if self.violation.is_some() {
            return ControlFlow::Break(());
        }
        let signal = match *event {
            Event::Sent {
                from: Endpoint::Node(node),
                to,
                bytes,
            } => return self.sent(node, to, bytes),
            Event::Delivered {
                from: Endpoint::Node(from),
                to: Endpoint::Node(node),
                bytes,
            } => return self.delivered(node, from, bytes),
            Event::Synced {
                node,
                file,
                sectors,
            } => return self.read(node, |media, found| media.synced(file, sectors, found)),
            Event::NamesSynced { node, names } => {
                return self.read(node, |media, found| media.named(names, found));
            }
            Event::Boot { node, .. } => {
                if let Some(media) = self.media.get_mut(usize::from(node.0)) {
                    media.booted();
                }
                Signal::Boot(node)
            }
            Event::Ready(node) => Signal::Ready(node),
            Event::PowerLost(node) => {
                if let Some(media) = self.media.get_mut(usize::from(node.0)) {
                    media.power_lost();
                }
                Signal::PowerLost(node)
            }
            Event::Fact { node, fact } => Signal::Fact(node, fact),
            Event::Invoked { process, call, .. } => Signal::Invoked(process, call),
            Event::Returned {
                process, outcome, ..
            } => Signal::Returned(process, outcome),
            Event::Answered {
                client,
                session,
                sequence,
                outcome,
            } => Signal::Answered(client, (session, sequence), outcome),
            Event::SessionGone { client, session } => Signal::SessionGone(client, session),
            Event::Learned {
                process, outcome, ..
            } => Signal::Learned(process, outcome),
            Event::Lull => Signal::Lull,
            Event::Delivered { .. }
            | Event::Sent { .. }
            | Event::Killed(_)
            | Event::Halted { .. }
            | Event::Paused(_)
            | Event::Resumed(_)
            | Event::Session { .. }
            | Event::Contacts(_)
            | Event::DiskFailed { .. }
            | Event::Befell { .. }
            | Event::Fault { .. }
            | Event::Noted { .. }
            | Event::Reread { .. }
            | Event::Effect { .. } => return ControlFlow::Continue(()),
        };
        if self.told.any(signal.kind()) {
            self.tell(&signal)
        } else {
            ControlFlow::Continue(())
        }
    }
}

#[cfg(test)]
mod tests;
