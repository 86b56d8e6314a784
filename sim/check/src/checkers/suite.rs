//! Runs all checkers of a run as one [`Observer`].
//!
//! The suite decodes each event once into `Signal`s. It passes each signal to the reference model
//! and then to the subscribed checkers, and keeps the first violation. An event that no checker
//! subscribes to is not decoded.

use std::ops::ControlFlow;

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::log_event::LogEventKind;
use synod_adapter::process::{
    Claim, DurableRecord, FactLevel, Reader, Stop, StorageReader, Subject,
};

use crate::ALWAYS;
use crate::checkers::Checkers;
use crate::checkers::filter::{CheckFilter, FENCING_AUDIT, LAST_QUORUM_AUDIT};
use crate::checkers::reference_model::{self, ReferenceModel};
use crate::checkers::registry::{MODEL_BIT, SuiteResult};
use crate::checkers::scope::CheckScope;
use crate::checkers::signal::{Signal, SignalMask};
use crate::reason::FailureReason;
use crate::trace::event::{Event, Stamp};
use crate::trace::observer::Observer;
use crate::verdict::RunFailure;

crate::reasons! {
    contradictory_write(node: Replica, contradiction: Cause) = "{node} wrote {contradiction}";
}

/// The reference model and all checkers of a run.
#[derive(Clone)]
pub struct Suite {
    replicas: u8,
    reader: Option<&'static dyn Reader>,
    disk_readers: Vec<Box<dyn StorageReader>>,
    /// A bit for each replica whose engine may find other data on its disk than its reader has seen.
    corrupted_disks: u16,
    /// A bit for each replica that has not booted since its disk was replaced. Its reader sees whole
    /// files, and not the writes that led to them.
    replaced_disks: u16,
    model: ReferenceModel,
    checkers: Checkers,
    /// The enabled checks, which may report a violation: one bit per entry of [`Self::NAMES`].
    enabled: u64,
    /// The checkers that receive signals, as bits: the enabled ones, plus the black-box checkers if
    /// an audit needs their state.
    listening: u64,
    /// The kinds of signals that are available and that some checker needs.
    subscribed: SignalMask,
    /// Whether the reference model receives signals.
    uses_model: bool,
    /// A reusable buffer for the records that a disk reader decodes.
    record_buffer: Vec<DurableRecord>,
    /// The first violation, and its rendered form.
    violation: Option<RunFailure>,
}

impl Suite {
    /// The names of the suite's checks, starting with that of the reference model.
    pub const NAMES: &'static [&'static str] = Checkers::NAMES;

    /// Returns the checks that cannot run on `subject`, each with the name of the missing input.
    pub fn unsupported_checks(
        subject: &dyn Subject,
    ) -> impl Iterator<Item = (&'static str, &'static str)> {
        let available = SignalMask::available_for(subject);
        // The step protocol has only log events, so a child process can enable none of these.
        let needs = Checkers::NEEDS
            .iter()
            .filter(|_| subject.command().is_none());
        let missing =
            needs.filter_map(move |(name, needs)| Some((*name, needs.missing_in(available)?)));
        let events = Checkers::LOG_EVENTS.iter();
        let events = events.filter(|(name, _)| !Checkers::is_exempt(subject.family(), name));
        missing
            .chain(events.filter_map(|(name, kinds)| Some((*name, missing_event(subject, kinds)?))))
    }

    /// Whether `check` needs a disk reader or instrumentation events that `subject` lacks.
    pub fn lacks_instrumentation(subject: &dyn Subject, check: &str) -> bool {
        let available = SignalMask::available_for(subject);
        let mut needs = Checkers::NEEDS.iter().filter(|(name, _)| *name == check);
        needs.any(|(_, needs)| needs.missing_in(available).is_some())
    }

    /// Whether `check` needs a log event that `subject` does not report.
    pub fn lacks_log_events(subject: &dyn Subject, check: &str) -> bool {
        let needs = Checkers::LOG_EVENTS
            .iter()
            .filter(|(name, _)| *name == check);
        let mut kinds = needs.flat_map(|(_, kinds)| *kinds);
        kinds.any(|kind| !subject.log_events().contains(kind))
    }

    /// Creates a suite for a new run, with the checks that are within `checks` and that `filter` enables.
    ///
    /// `reader` decodes messages and disk contents. Without one, checks that need either are skipped.
    pub fn new(
        replicas: u8,
        reader: Option<&'static dyn Reader>,
        checks: CheckScope,
        filter: &CheckFilter,
    ) -> Self {
        let (all, in_scope) = match checks {
            CheckScope::All => ((1 << Self::NAMES.len()) - 1, SignalMask::ALL),
            CheckScope::Client => (Checkers::client_visible(), SignalMask::CLIENTS),
        };
        let selected = Self::NAMES
            .iter()
            .enumerate()
            .filter(|(_, name)| filter.is_enabled(name))
            .map(|(at, _)| 1 << at);
        let enabled = all & selected.fold(0, std::ops::BitOr::bitor);
        let listening = enabled
            | if filter.is_enabled(LAST_QUORUM_AUDIT) || filter.is_enabled(FENCING_AUDIT) {
                Checkers::client_visible()
            } else {
                0
            };
        let (needs, uses_model) = Checkers::needs(listening);
        let model_needs = if uses_model {
            reference_model::SUBSCRIPTIONS
        } else {
            SignalMask::default()
        };
        // Messages are checked against disk contents, so they are of no use without a disk reader.
        let available = if reader.is_some_and(|reader| reader.media().is_some()) {
            in_scope
        } else {
            in_scope.intersection(SignalMask::WITHOUT_MEDIA)
        };
        let subscribed = needs.union(model_needs).intersection(available);
        let media = match reader {
            Some(reader) if subscribed.intersects(SignalMask::MEDIA) => {
                (0..replicas).filter_map(|_| reader.media()).collect()
            }
            _ => Vec::new(),
        };
        let model = ReferenceModel::new(replicas, !media.is_empty());
        Self {
            replicas,
            reader,
            disk_readers: media,
            corrupted_disks: 0,
            replaced_disks: 0,
            model,
            checkers: Checkers::new(replicas),
            enabled,
            listening,
            subscribed,
            uses_model,
            record_buffer: Vec::new(),
            violation: None,
        }
    }

    /// Returns the set with only the check called `name`, or the empty set if the suite has no such check.
    fn bit_of(name: &str) -> u64 {
        let position = Self::NAMES.iter().position(|known| *known == name);
        position.map_or(0, |at| 1 << at)
    }

    /// Returns whether `name` is one of the suite's black-box checks.
    pub fn is_black_box(name: &str) -> bool {
        Checkers::client_visible() & Self::bit_of(name) != 0
    }

    /// Returns the first violation.
    pub const fn failure(&self) -> Option<&RunFailure> {
        self.violation.as_ref()
    }

    /// Runs the end-of-run checks. `ready_core` lists the replicas that were healed, are ready, and
    /// had time to catch up.
    pub fn close(&mut self, ready_core: &[Node]) {
        if self.violation.is_none() {
            let result = self
                .checkers
                .check_end(self.enabled, &self.model, ready_core);
            let _ = self.record(result);
        }
    }

    /// Returns a suite for an audit fork. It has `always`, and the black-box checkers with their current
    /// state. Pending operations stay pending unless the fork completes them.
    pub fn auditor(&self) -> Self {
        let kept = self.listening & (Checkers::client_visible() | Self::bit_of(ALWAYS));
        Self {
            replicas: self.replicas,
            reader: None,
            disk_readers: Vec::new(),
            corrupted_disks: 0,
            replaced_disks: 0,
            model: ReferenceModel::new(self.replicas, false),
            checkers: self.checkers.black_box_copy(self.replicas),
            enabled: kept,
            listening: kept,
            subscribed: self
                .subscribed
                .intersection(SignalMask::CLIENTS.union(SignalMask::ASSERTIONS)),
            uses_model: false,
            record_buffer: Vec::new(),
            violation: self.violation.clone(),
        }
    }

    /// Enables the black-box checkers that have been receiving signals while disabled.
    pub fn enable_black_box_checks(&mut self) {
        self.enabled |= self.listening & Checkers::client_visible();
    }

    /// Returns whether the check called `name` is enabled.
    pub fn is_enabled(&self, name: &str) -> bool {
        self.enabled & Self::bit_of(name) != 0
    }

    /// Returns the number of comparisons of each enabled check that applies to the run.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        let enabled = self.enabled;
        let all = std::iter::once(Some((reference_model::NAME, self.model.checked())))
            .chain(self.checkers.counts());
        all.enumerate()
            .filter(move |(at, _)| enabled >> at & 1 == 1)
            .filter_map(|(_, count)| count)
    }

    /// Returns the suite's approximate memory usage in bytes.
    pub fn accounted_bytes(&self) -> u64 {
        self.checkers.bytes() + self.model.bytes() + self.model.logs.bytes()
    }

    /// Checks a signal, and records the violation if there is one.
    fn dispatch(&mut self, signal: &Signal<'_>) -> ControlFlow<()> {
        let result = self.check_signal(signal);
        self.record(result)
    }

    #[inline]
    fn record(&mut self, result: SuiteResult) -> ControlFlow<()> {
        result.map_or_else(
            |(check, reason)| self.fail(check, reason),
            ControlFlow::Continue,
        )
    }

    #[cold]
    fn fail(&mut self, check: &'static str, reason: FailureReason) -> ControlFlow<()> {
        self.violation = Some(RunFailure::safety(check, reason));
        ControlFlow::Break(())
    }

    #[inline]
    fn check_signal(&mut self, signal: &Signal<'_>) -> SuiteResult {
        let kind = signal.kind();
        if self.uses_model && reference_model::SUBSCRIPTIONS.intersects(kind) {
            let result = self.model.check_signal(signal);
            if self.enabled & MODEL_BIT != 0 {
                result.map_err(|reason| (reference_model::NAME, reason))?;
            }
        }
        self.checkers
            .check_signal((self.listening, self.enabled), kind, &self.model, signal)
    }

    fn check_event(&mut self, event: &Event<'_>) -> SuiteResult {
        if let Event::Formatted { node, .. } = event
            && let Some(media) = self.disk_readers.get_mut(usize::from(node.0))
            && let Some(blank) = self.reader.and_then(Reader::media)
        {
            *media = blank;
            self.corrupted_disks &= !(1 << node.0);
            self.replaced_disks |= 1 << node.0;
        }
        self.model.logs.on(event);
        if self.uses_model {
            let result = self.model.check_event(event, self.reader);
            if self.enabled & MODEL_BIT != 0 {
                result.map_err(|reason| (reference_model::NAME, reason))?;
            }
        }
        self.checkers
            .check_event((self.listening, self.enabled), &self.model, event)
    }

    /// Calls `decode` on the disk reader of `node`, and checks each durable record that it finds.
    fn read_disk(
        &mut self,
        node: Node,
        decode: impl FnOnce(&mut dyn StorageReader, &mut Vec<DurableRecord>),
    ) -> ControlFlow<()> {
        let Some(media) = self.disk_readers.get_mut(usize::from(node.0)) else {
            return ControlFlow::Continue(());
        };
        let mut found = std::mem::take(&mut self.record_buffer);
        decode(&mut **media, &mut found);
        if let Some(contradiction) = media.take_contradiction()
            && self.enabled & MODEL_BIT != 0
            && (self.corrupted_disks | self.replaced_disks) >> node.0 & 1 == 0
        {
            let reason = contradictory_write(node, FailureReason::text(contradiction));
            return self.fail(reference_model::NAME, reason);
        }
        if self.model.epochs().can_change() {
            let mut stops: Vec<Stop> = Vec::new();
            media.stops(&mut stops);
            stops.into_iter().for_each(|stop| self.model.add_stop(stop));
        }
        let flow = found
            .iter()
            .try_for_each(|durable| self.dispatch(&Signal::Durable(node, durable)));
        found.clear();
        self.record_buffer = found;
        flow
    }

    /// Checks a message that `node` sent. Only promises, proposals, acknowledgements of accepts,
    /// and successful replies to clients produce a signal.
    fn sent(&mut self, node: Node, to: Endpoint, bytes: &[u8]) -> ControlFlow<()> {
        match (to, self.reader) {
            (Endpoint::Node(_), Some(reader)) if self.subscribed.intersects(SignalMask::CLAIMS) => {
                match reader.claim(bytes) {
                    Claim::Nothing => ControlFlow::Continue(()),
                    claim => {
                        if self.model.epochs().can_change() {
                            self.add_stops(reader, &claim, bytes);
                        }
                        self.dispatch(&Signal::Claim(node, &claim))
                    }
                }
            }
            (Endpoint::Client(_), Some(reader))
                if self.subscribed.intersects(SignalMask::REPLIES) =>
            {
                match reader.acknowledged(bytes) {
                    None => ControlFlow::Continue(()),
                    Some(acknowledged) => self.dispatch(&Signal::Acknowledged(node, &acknowledged)),
                }
            }
            _ => ControlFlow::Continue(()),
        }
    }

    /// Tells the model which of the values in a message are stops.
    fn add_stops(&mut self, reader: &dyn Reader, claim: &Claim, bytes: &[u8]) {
        let add = |stop| self.model.add_stop(stop);
        match claim {
            Claim::Proposal { .. } => reader.proposed_stop(bytes).into_iter().for_each(add),
            Claim::Promise(_) => reader.reported_stops(bytes).into_iter().for_each(add),
            Claim::Nothing | Claim::Votes(..) => {}
        }
    }

    /// Checks a message that `node` received. Only a promise produces a signal.
    #[inline]
    fn delivered(&mut self, node: Node, from: Node, bytes: &[u8]) -> ControlFlow<()> {
        if let Some(reader) = self.reader
            && self.subscribed.intersects(SignalMask::HEARD)
            && reader.is_promise(bytes)
            && let Claim::Promise(promise) = reader.claim(bytes)
        {
            return self.dispatch(&Signal::Heard(node, from, &promise));
        }
        ControlFlow::Continue(())
    }
}

/// Names the first of `kinds` that `subject` does not report, although it would enable a check.
fn missing_event(subject: &dyn Subject, kinds: &[LogEventKind]) -> Option<&'static str> {
    let missing = kinds.iter().find(|it| !subject.log_events().contains(it))?;
    match (missing, subject.tells_facts()) {
        _ if !subject.has_leader() && subject.command().is_none() => None,
        _ if subject.declared_platform().is_unmodifiable => None,
        // Instrumentation events enable stronger checks.
        (_, FactLevel::All) | (LogEventKind::Apply, FactLevel::Applied) => None,
        (LogEventKind::Term, _) => Some("the `term` event"),
        (LogEventKind::Vote, _) => Some("the `vote` event"),
        (LogEventKind::Leader, _) => Some("the `leader` event"),
        (LogEventKind::Append, _) => Some("the `append` event"),
        (LogEventKind::Commit, _) => Some("the `commit` event"),
        (LogEventKind::Apply, _) => Some("the `apply` event"),
        (LogEventKind::Match, _) => Some("the `match` event"),
        (LogEventKind::Configuration, _) => Some("the `configuration` event"),
        _ => Some("further log events"),
    }
}

impl Observer for Suite {
    #[inline]
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if self.violation.is_some() {
            return ControlFlow::Break(());
        }
        self.model.set_now(stamp.time);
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
                ..
            } => return self.delivered(node, from, bytes),
            Event::Synced {
                node,
                file,
                sectors,
            } => return self.read_disk(node, |media, found| media.synced(file, sectors, found)),
            Event::NamesSynced { node, names } => {
                return self.read_disk(node, |media, found| media.named(names, found));
            }
            Event::Boot { node, .. } => {
                if let Some(media) = self.disk_readers.get_mut(usize::from(node.0)) {
                    media.booted();
                    self.replaced_disks &= !(1 << node.0);
                }
                Signal::Boot(node)
            }
            Event::Ready(node) => {
                let media = self.disk_readers.get(usize::from(node.0));
                let media = media.filter(|_| self.model.epochs().can_change());
                if let Some(generation) = media.and_then(|media| media.generation()) {
                    self.model.identify(node, generation);
                }
                Signal::Ready(node)
            }
            Event::PowerLost(node) => {
                if let Some(media) = self.disk_readers.get_mut(usize::from(node.0)) {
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
            Event::Effect {
                node,
                kind: "bit-rot" | "sector-error" | "misdirected-write" | "disk-loss" | "stale-disk",
                ..
            } => {
                self.corrupted_disks |= 1 << node.0;
                return ControlFlow::Continue(());
            }
            _ if self.subscribed.intersects(SignalMask::of_event(event)) => {
                let result = self.check_event(event);
                return self.record(result);
            }
            _ => return ControlFlow::Continue(()),
        };
        if self.subscribed.intersects(signal.kind()) {
            self.dispatch(&signal)
        } else {
            ControlFlow::Continue(())
        }
    }
}

#[cfg(test)]
mod tests;
