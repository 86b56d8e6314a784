//! The state that every part of the simulation shares: time, the event queue, random decisions,
//! the digest, the counters and the observer.

use std::fmt::Arguments;
use std::ops::ControlFlow;

use synod_adapter::ids::{Endpoint, FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_check::FORK;
use synod_check::trace::event::{Event, MessageFate, Stamp};
use synod_check::trace::fault::{FaultIdentity, FaultStage};
use synod_check::trace::log_capture;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::unsynced::UnsyncedItem;
use synod_scenario::choices::{
    DecisionSource, DecisionTarget, FaultSite, PPM_CERTAIN, StreamKey, Topic,
};
use synod_scenario::plan::{Distribution, Plan};

use super::counters::{Effect, Milestone, RunCounters};
use super::digest::{Digest, DigestTag};
use super::event_queue::EventQueue;
use super::fault_counts::{FaultCounts, Site};
use super::overrides::Overrides;
use super::scheduled_event::{Packet, Port, ScheduledEvent};

/// [`Observer`] without its `Clone` bound, so that it can be a trait object.
pub(crate) trait DynObserver {
    fn observe(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()>;
}

impl<O: Observer> DynObserver for O {
    fn observe(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        self.on(stamp, event)
    }
}

/// The shared state of a simulation with an observer of type `O`.
pub(crate) struct SimContext<O: ?Sized> {
    /// The true simulated time. Replicas see it only through their own clocks.
    pub now: Instant,
    /// The time that passed before the plan started.
    pub startup: Span,
    pub queue: EventQueue<ScheduledEvent>,
    pub choices: Box<dyn DecisionSource>,
    pub overrides: Overrides,
    pub digest: Digest,
    pub counters: RunCounters,
    pub fault_counts: FaultCounts,
    /// The number that the next trace event gets.
    pub next_trace_number: u64,
    /// Whether the observer has asked to end the run.
    pub stopped_by_observer: bool,
    /// Whether there was a leader change, a boot, a crash or a disk error since the last
    /// acknowledgement to a client. The next acknowledgement is then more likely to be audited.
    pub recently_disrupted: bool,
    /// Whether this is the fork of an audit.
    pub is_audit: bool,
    /// The number of replicas.
    pub replicas: u16,
    /// Must be the last field, so that `SimContext<O>` coerces to [`Context`].
    pub observer: O,
}

/// A [`SimContext`] whose observer type is erased.
pub(crate) type Context<'a> = SimContext<dyn DynObserver + 'a>;

impl SimContext<()> {
    pub fn new(plan: &Plan, choices: Box<dyn DecisionSource>) -> Self {
        Self {
            now: Instant(0),
            startup: Span(0),
            queue: EventQueue::default(),
            choices,
            overrides: Overrides::new(&plan.overrides),
            digest: Digest::default(),
            counters: RunCounters::default(),
            fault_counts: FaultCounts::default(),
            next_trace_number: 0,
            stopped_by_observer: false,
            recently_disrupted: false,
            is_audit: false,
            replicas: u16::from(plan.cluster.replicas),
            observer: (),
        }
    }

    pub fn with_observer<O>(self, observer: O) -> SimContext<O> {
        SimContext {
            now: self.now,
            startup: self.startup,
            queue: self.queue,
            choices: self.choices,
            overrides: self.overrides,
            digest: self.digest,
            counters: self.counters,
            fault_counts: self.fault_counts,
            next_trace_number: self.next_trace_number,
            stopped_by_observer: self.stopped_by_observer,
            recently_disrupted: self.recently_disrupted,
            is_audit: self.is_audit,
            replicas: self.replicas,
            observer,
        }
    }
}

impl Context<'_> {
    /// Returns a copy, without the observer, that will make the same random decisions.
    pub fn fork(&self) -> SimContext<()> {
        SimContext {
            now: self.now,
            startup: self.startup,
            queue: self.queue.clone(),
            choices: self.choices.fork(),
            overrides: self.overrides.clone(),
            digest: self.digest,
            counters: self.counters.clone(),
            fault_counts: self.fault_counts.clone(),
            next_trace_number: self.next_trace_number,
            stopped_by_observer: self.stopped_by_observer,
            recently_disrupted: self.recently_disrupted,
            is_audit: self.is_audit,
            replicas: self.replicas,
            observer: (),
        }
    }

    /// Returns the time and the number that the next trace event gets.
    #[inline]
    pub const fn stamp(&self) -> Stamp {
        Stamp {
            time: self.now,
            number: self.next_trace_number,
        }
    }

    /// Passes a trace event to the observer.
    #[inline]
    pub fn emit(&mut self, event: &Event<'_>) {
        let stamp = self.stamp();
        self.next_trace_number += u64::from(event.is_numbered());
        if self.observer.observe(stamp, event).is_break() {
            self.stopped_by_observer = true;
        }
    }

    /// Names the files of the `in_flight` changes that the next power loss of `node` interrupts.
    pub fn name_unfinished_writes(&mut self, node: Node, in_flight: &[UnsyncedItem]) {
        for of_file in in_flight.chunk_by(|one, next| one.file == next.file) {
            self.emit(&Event::UnfinishedWrite(node, of_file[0].file));
        }
    }

    /// Passes the lines that the engine logged during a step to the observer.
    ///
    /// The lines use up no event numbers. Only recorded runs collect them, and event numbers must
    /// not depend on recording.
    #[inline]
    pub fn emit_engine_logs(&mut self, node: Node) {
        for text in log_capture::take_captured() {
            let event = Event::Noted { node, text: &text };
            let _ = self.observer.observe(self.stamp(), &event);
        }
    }

    /// Traces a change of a fault's stage. `detail` describes the fault and starts with its name.
    pub fn emit_fault(&mut self, stage: FaultStage, fault: &FaultIdentity, detail: Arguments<'_>) {
        self.emit(&Event::Fault {
            stage,
            fault,
            detail,
        });
    }

    /// Marks the point in the event log where a fork leaves the original run.
    pub fn emit_fork_start(&mut self, circumstances: &str) {
        self.is_audit = true;
        let fork = FaultIdentity::new(FORK, FaultNumber::NONE, []);
        let detail = format_args!("fork of the run, in which {circumstances},");
        self.emit_fault(FaultStage::Begins, &fork, detail);
    }

    /// Mixes an event into the digest, together with the current time.
    #[inline]
    pub fn mix_digest(&mut self, tag: DigestTag, parties: u64, content: u64) {
        self.digest.mix(tag, self.now.0, parties, content);
    }

    #[inline]
    pub fn schedule_after(&mut self, delay: Span, event: ScheduledEvent) {
        self.queue.push(self.now + delay, event);
    }

    /// Returns whether an event is scheduled at or before `time`.
    #[inline]
    pub fn has_event_by(&self, time: Instant) -> bool {
        self.queue.next_at().is_some_and(|next| next <= time)
    }

    /// Counts and traces an effect of a fault on a replica.
    #[inline]
    pub fn count_effect(&mut self, effect: Effect, node: Node) {
        self.count(effect, Site::Replica(node));
        self.emit(&Event::Effect {
            node,
            kind: effect.name(),
            harm: None,
        });
    }

    /// Counts and traces an effect of a fault on stored data. `detail` describes the affected data.
    pub fn count_storage_effect(&mut self, effect: Effect, node: Node, detail: Arguments<'_>) {
        self.count(effect, Site::Replica(node));
        self.emit(&Event::Effect {
            node,
            kind: effect.name(),
            harm: Some(detail),
        });
    }

    /// Like [`Self::count_storage_effect`], and credits `fault` with the effect.
    pub fn credit(&mut self, fault: FaultNumber, effect: Effect, node: Node, detail: &str) {
        self.fault_counts.credit(fault);
        self.count_storage_effect(effect, node, format_args!("{detail}"));
    }

    /// Traces a decision of the simulator about `node`, without counting it.
    pub fn trace(&mut self, node: Node, kind: &'static str, detail: Arguments<'_>) {
        let harm = Some(detail);
        self.emit(&Event::Effect { node, kind, harm });
    }

    /// Counts and traces an effect of a fault on a message.
    #[inline]
    pub fn count_message_effect(&mut self, fate: MessageFate, effect: Effect, packet: &Packet) {
        self.count(effect, Site::Link(packet.from, packet.to));
        self.emit(&Event::Befell {
            fate,
            why: effect.name(),
            from: self.endpoint(packet.from),
            to: self.endpoint(packet.to),
            bytes: &packet.bytes,
            sent: packet.sent,
        });
    }

    #[inline]
    fn count(&mut self, effect: Effect, site: Site) {
        self.counters.effects[effect as usize] += 1;
        self.fault_counts.observe(effect, site);
    }

    #[inline]
    pub const fn count_milestone(&mut self, milestone: Milestone) {
        self.counters.milestones[milestone as usize] += 1;
    }

    /// Draws a duration from `distribution`. A constant distribution uses no random number.
    #[inline]
    pub fn draw_span(&mut self, label: StreamKey, distribution: Distribution) -> Span {
        match distribution {
            Distribution::Constant(span) => span,
            Distribution::Uniform(low, high) => {
                Span(self.choices.between(label, low.0, high.0.max(low.0)))
            }
            Distribution::Exponential { mean, max } => self.choices.exponential(label, mean, max),
        }
    }

    /// Draws a number below `bound` from the stream of `fault` at `node`.
    pub fn draw_for(&mut self, fault: FaultNumber, node: Node, topic: Topic, bound: u64) -> u64 {
        let source = FaultSite::node(fault, node.0.into());
        self.choices.about(DecisionTarget::Fault(source));
        self.choices.draw(StreamKey::fault(topic, source), bound)
    }

    /// Returns 32 random bits with a probability of `ppm` parts per million, and otherwise `None`.
    ///
    /// A single draw decides both whether a fault occurs and its details. A probability of 0 draws
    /// nothing.
    #[inline]
    pub fn draw_fault_bits(&mut self, label: StreamKey, ppm: u32) -> Option<u64> {
        if ppm == 0 {
            return None;
        }
        let word = self.choices.draw(label, u64::from(PPM_CERTAIN) << 32);
        (word >> 32 < u64::from(ppm)).then_some(word & 0xffff_ffff)
    }

    #[inline]
    pub fn endpoint(&self, port: Port) -> Endpoint {
        port.endpoint(self.replicas)
    }

    /// Returns the replica at `port`, or `None` if the port belongs to a client.
    #[inline]
    pub fn replica_at(&self, port: Port) -> Option<Node> {
        match self.endpoint(port) {
            Endpoint::Node(node) => Some(node),
            Endpoint::Client(_) => None,
        }
    }

    pub const fn client_port(&self, client: u16) -> Port {
        Port(self.replicas + client)
    }

    /// Returns the number that identifies `port` in the label of a random stream.
    ///
    /// Clients are numbered from 16, so that their streams do not depend on the cluster size.
    #[inline]
    pub const fn stream_id(&self, port: Port) -> u16 {
        if port.0 < self.replicas {
            port.0
        } else {
            16 + port.0 - self.replicas
        }
    }
}

/// Returns `span * bits / 2^32`, for `bits` below 2^32.
pub(super) fn fraction_of(span: Span, bits: u64) -> Span {
    let fraction = (u128::from(bits) * u128::from(span.0)) >> 32;
    Span(u64::try_from(fraction).expect("the fraction is less than the span"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractions_range_from_zero_to_just_below_the_span() {
        assert_eq!(fraction_of(Span(1000), 0), Span(0));
        assert_eq!(fraction_of(Span(1000), 0xffff_ffff), Span(999));
    }
}
