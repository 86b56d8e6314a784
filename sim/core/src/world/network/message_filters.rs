//! Faults that are aimed at messages: which of them hit a message when it is sent, and which
//! messages are kept back until something happens.
//!
//! Every fault decides for itself, by streams of its own, whatever the others and the weather said;
//! so it counts the messages that it means, too, whatever becomes of them. A message that is kept
//! back arrives when all that it waits for has happened, or when it would have arrived anyway, if that
//! is later. Those that were kept beyond that arrive at one moment, in the order of sending.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Reader;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::Fate;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::{FaultAt, Label, Matter, Topic};
use synod_scenario::fault::{Aim, MessageFault, Until};
use synod_scenario::kinds::include;

use crate::world::context::{Stage, both, part, party};
use crate::world::due::{Due, Flight, Port};
use crate::world::tally::Effect;

/// A fault that holds.
#[derive(Clone, Debug)]
struct Shot {
    number: FaultNumber,
    from: Vec<Port>,
    to: Vec<Port>,
    kinds: Vec<String>,
    nth: Option<u32>,
    /// Messages that it meant so far.
    seen: u32,
    fault: MessageFault,
}

/// A message that is kept back.
#[derive(Clone, Debug)]
struct Kept {
    /// Those that have not let it go yet.
    by: Vec<Keeper>,
    /// When it would have arrived.
    due: Instant,
    flight: Flight,
}

/// What keeps a message back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Keeper {
    fault: FaultNumber,
    until: Until,
}

/// What all faults do to one message.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Hits {
    pub lost: bool,
    /// A copy comes so much later.
    pub copy: Option<Span>,
    /// It is damaged, in the way of this word.
    pub damage: Option<u64>,
    /// So much is added to its delay.
    pub late: Span,
    /// All that keep it back.
    pub keepers: Vec<Keeper>,
}

/// All faults that are aimed at messages, and all messages that they keep back.
#[derive(Clone, Default)]
pub(crate) struct Aimed {
    shots: Vec<Shot>,
    /// In the order of sending.
    kept: Vec<Kept>,
}

impl Aimed {
    /// A fault begins.
    pub fn begin(
        &mut self,
        number: FaultNumber,
        ends: (Vec<Port>, Vec<Port>),
        aim: &Aim,
        fault: &MessageFault,
    ) {
        self.shots.push(Shot {
            number,
            from: ends.0,
            to: ends.1,
            kinds: aim.kinds.clone(),
            nth: aim.nth,
            seen: 0,
            fault: fault.clone(),
        });
    }

    /// A fault ends: what it keeps back goes on.
    pub fn end<O: Observer>(&mut self, stage: &mut Stage<O>, number: FaultNumber) {
        self.shots.retain(|shot| shot.number != number);
        self.release(stage, |by, _| by.fault == number);
    }

    /// Something happened to a node: what waits for that goes on.
    pub fn happened<O: Observer>(&mut self, stage: &mut Stage<O>, what: Until, who: Node) {
        let who = Port(who.0.into());
        self.release(stage, |by, flight| {
            by.until == what
                && match what {
                    Until::End | Until::Healed => false,
                    Until::LeaderChanged => true,
                    Until::Rejoined => flight.from == who,
                    Until::Campaigned | Until::Elected => flight.to == who,
                }
        });
    }

    /// A partition, or a fault of links, has ended: what waits for that goes on.
    pub fn healed<O: Observer>(&mut self, stage: &mut Stage<O>) {
        self.release(stage, |by, _| by.until == Until::Healed);
    }

    fn release<O: Observer>(
        &mut self,
        stage: &mut Stage<O>,
        lets_go: impl Fn(&Keeper, &Flight) -> bool,
    ) {
        let is_free = |kept: &mut Kept| {
            kept.by.retain(|by| !lets_go(by, &kept.flight));
            kept.by.is_empty()
        };
        for kept in self.kept.extract_if(.., is_free) {
            if kept.due < stage.now {
                let Flight {
                    from, to, bytes, ..
                } = &kept.flight;
                stage.befell(Fate::Late, Effect::HoldBack, (*from, *to), bytes);
            }
            let at = kept.due.max(stage.now);
            stage.agenda.push(at, Due::Deliver(kept.flight));
        }
    }

    /// Keeps a message back that would arrive after so long.
    pub fn keep(&mut self, by: Vec<Keeper>, due: Instant, flight: Flight) {
        self.kept.push(Kept { by, due, flight });
    }

    /// What is kept back of this link goes nowhere any more.
    pub fn forget(&mut self, link: usize) {
        self.kept.retain(|kept| kept.flight.link != link);
    }

    /// What the faults do to a message that is sent.
    #[inline]
    pub fn hits<O: Observer>(
        &mut self,
        stage: &mut Stage<O>,
        reader: Option<&'static dyn Reader>,
        from: Port,
        to: Port,
        bytes: &[u8],
    ) -> Hits {
        let mut hits = Hits::default();
        let mut kind = None;
        for shot in &mut self.shots {
            if !shot.from.contains(&from) || !shot.to.contains(&to) {
                continue;
            }
            let of = || *kind.get_or_insert_with(|| reader.and_then(|it| it.kind_of(bytes)));
            if !include(&shot.kinds, of) {
                continue;
            }
            shot.seen = shot.seen.saturating_add(1);
            if shot.nth.is_none_or(|nth| nth == shot.seen) {
                shot.hit(stage, from, to, &mut hits);
            }
        }
        hits
    }

    /// The messages that are kept back.
    pub fn kept(&self) -> impl Iterator<Item = &Flight> {
        self.kept.iter().map(|kept| &kept.flight)
    }

    /// Bytes of the messages that are kept back.
    pub fn accounted_bytes(&self) -> usize {
        self.kept.iter().map(|kept| kept.flight.bytes.len()).sum()
    }
}

impl Shot {
    /// Decides about a message, and adds to what the faults before did to it.
    fn hit<O: Observer>(&self, stage: &mut Stage<O>, from: Port, to: Port, hits: &mut Hits) {
        let (a, b) = (party(from, stage.replicas), party(to, stage.replicas));
        let at = FaultAt::link(self.number, a, b);
        stage.choices.about(Matter::Fault(at));
        let fired = match self.fault {
            MessageFault::Lose(ppm) => {
                let label = Label::fault(Topic::FaultLoss, at);
                let lost = stage.choices.chance(label, ppm);
                hits.lost |= lost;
                lost
            }
            MessageFault::Duplicate { ppm, later } => {
                let again = both(stage, Label::fault(Topic::FaultDuplicate, at), ppm);
                hits.copy = hits.copy.or(again.map(|word| part(word, later)));
                again.is_some()
            }
            MessageFault::Corrupt(ppm) => {
                let damage = both(stage, Label::fault(Topic::FaultCorrupt, at), ppm);
                hits.damage = hits.damage.or(damage);
                damage.is_some()
            }
            MessageFault::Delay(by) => {
                hits.late = hits.late + by;
                by > Span(0)
            }
            MessageFault::HoldBack(until) => {
                let fault = self.number;
                hits.keepers.push(Keeper { fault, until });
                true
            }
        };
        if fired {
            stage.by_fault.credit(self.number);
        }
    }
}
