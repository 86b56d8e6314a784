//! What every part of the world shares: the time, the agenda, the oracle, the digest, the counters
//! and the observer.

use std::fmt::Arguments;

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::{Event, Fate, Stamp};
use synod_check::trace::logged;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::Label;
use synod_scenario::choices::{CERTAIN, Choices};
use synod_scenario::plan::{Distribution, Plan};

use super::agenda::Agenda;
use super::digest::{Digest, Mark};
use super::due::{Due, Port};
use super::fault_counts::{FaultCounts, Site};
use super::overrides::Overrides;
use super::tally::{Effect, Milestone, Tally};

/// The shared part of a world.
pub(super) struct Stage<O> {
    pub now: Instant,
    pub agenda: Agenda<Due>,
    pub choices: Box<dyn Choices>,
    pub digest: Digest,
    pub tally: Tally,
    pub by_fault: FaultCounts,
    pub observer: O,
    /// The number of the next event that the observer is told of.
    pub number: u64,
    /// The observer wants no more.
    pub ended: bool,
    /// Who leads has changed, a process came or went, or a disk failed, since the last
    /// acknowledgement was sent.
    pub eventful: bool,
    /// How many replicas.
    pub replicas: u16,
    /// Single decisions that go as they are told.
    pub overrides: Overrides,
}

impl<O: Observer> Stage<O> {
    pub fn new(plan: &Plan, choices: Box<dyn Choices>, observer: O) -> Self {
        Self {
            now: Instant(0),
            agenda: Agenda::default(),
            choices,
            digest: Digest::default(),
            tally: Tally::default(),
            by_fault: FaultCounts::default(),
            observer,
            number: 0,
            ended: false,
            eventful: false,
            replicas: u16::from(plan.cluster.replicas),
            overrides: Overrides::new(&plan.overrides),
        }
    }

    /// A copy with the same future.
    pub fn fork(&self) -> Self {
        Self {
            agenda: self.agenda.clone(),
            choices: self.choices.fork(),
            tally: self.tally.clone(),
            by_fault: self.by_fault.clone(),
            observer: self.observer.clone(),
            overrides: self.overrides.clone(),
            ..*self
        }
    }

    /// Tells the observer.
    #[inline]
    pub fn emit(&mut self, event: &Event<'_>) {
        let stamp = Stamp {
            time: self.now,
            number: self.number,
        };
        self.number += 1;
        if self.observer.on(stamp, event).is_break() {
            self.ended = true;
        }
    }

    /// Tells the observer what an engine has logged in a step. It has no number of its own: a run that
    /// is not recorded has nothing of it.
    #[inline]
    pub fn tell_logged(&mut self, node: Node) {
        for text in logged::take() {
            let stamp = Stamp {
                time: self.now,
                number: self.number,
            };
            let text = &text;
            let _ = self.observer.on(stamp, &Event::Noted { node, text });
        }
    }

    /// Tells the observer that what follows happens in a fork, and not in the run itself.
    pub fn tell_of_fork(&mut self, why: &str) {
        self.emit(&Event::Fault {
            kind: "begins",
            detail: format_args!("fork of the run, in which {why},"),
        });
    }

    /// Mixes a happening into the digest, at this time.
    #[inline]
    pub fn mark(&mut self, mark: Mark, parties: u64, content: u64) {
        self.digest.mix(mark, self.now.0, parties, content);
    }

    #[inline]
    pub fn after(&mut self, span: Span, due: Due) {
        self.agenda.push(self.now + span, due);
    }

    /// A fault took effect.
    #[inline]
    pub fn took_effect(&mut self, effect: Effect, node: Node) {
        self.tally.effects[effect as usize] += 1;
        self.by_fault.observe(effect, Site::Replica(node));
        self.emit(&Event::Effect {
            node,
            kind: effect.name(),
            harm: None,
        });
    }

    /// A fault did harm to what is on a replica's disk.
    pub fn harmed(&mut self, effect: Effect, node: Node, harm: Arguments<'_>) {
        self.tally.effects[effect as usize] += 1;
        self.by_fault.observe(effect, Site::Replica(node));
        self.emit(&Event::Effect {
            node,
            kind: effect.name(),
            harm: Some(harm),
        });
    }

    /// A fault took effect on a message.
    #[inline]
    pub fn befell(&mut self, fate: Fate, effect: Effect, ends: (Port, Port), bytes: &[u8]) {
        self.tally.effects[effect as usize] += 1;
        self.by_fault.observe(effect, Site::Link(ends.0, ends.1));
        self.emit(&Event::Befell {
            fate,
            why: effect.name(),
            from: self.endpoint(ends.0),
            to: self.endpoint(ends.1),
            bytes,
        });
    }

    #[inline]
    pub const fn reached(&mut self, milestone: Milestone) {
        self.tally.milestones[milestone as usize] += 1;
    }

    /// Draws a time.
    #[inline]
    pub fn time(&mut self, label: Label, distribution: Distribution) -> Span {
        match distribution {
            Distribution::Constant(span) => span,
            Distribution::Uniform(low, high) => {
                Span(self.choices.between(label, low.0, high.0.max(low.0)))
            }
            Distribution::Exponential { mean, max } => self.choices.exponential(label, mean, max),
        }
    }

    #[inline]
    pub fn endpoint(&self, port: Port) -> Endpoint {
        port.endpoint(self.replicas)
    }

    pub const fn client_port(&self, client: u16) -> Port {
        Port(self.replicas + client)
    }
}

/// The label's number for a port: replicas below 16, clients from there on, so that a replica more
/// or less renames no client's streams.
pub(super) const fn party(port: Port, replicas: u16) -> u16 {
    if port.0 < replicas {
        port.0
    } else {
        16 + port.0 - replicas
    }
}

/// One word for whether something happens and how: the second half, when it does. Draws nothing for
/// a probability of 0.
pub(super) fn both<O: Observer>(stage: &mut Stage<O>, label: Label, ppm: u32) -> Option<u64> {
    if ppm == 0 {
        return None;
    }
    let word = stage.choices.draw(label, u64::from(CERTAIN) << 32);
    (word >> 32 < u64::from(ppm)).then_some(word & 0xffff_ffff)
}

/// That part of a span that 32 bits name.
pub(super) fn part(word: u64, span: Span) -> Span {
    Span(
        u64::try_from((u128::from(word) * u128::from(span.0)) >> 32)
            .expect("a part of a span is a span"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_of_a_span_covers_it() {
        assert_eq!(part(0, Span(1000)), Span(0));
        assert_eq!(part(0xffff_ffff, Span(1000)), Span(999));
    }
}
