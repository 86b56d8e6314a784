//! The librarian: keeps the chosen prefix, lends it to those who lag, and fetches what this node
//! lacks.
//!
//! One request is under way at a time. It goes to another peer each time that it is not answered in
//! time, so a dead or deaf source holds nobody up. Each repetition is answered in full, so how long that time is
//! outlasts the request: it grows while answers are late, until one comes at the first asking and says how long they
//! take (Karn and Partridge, SIGCOMM '87).

use crate::bugs::Bug;
use crate::command::Value;
use crate::contract;
use crate::ids::{NodeId, Slot};
use crate::probe::Probe;
use crate::slots::Slots;
use crate::time::{Mono, Span};

/// A request for chosen values that is under way.
#[derive(Clone, Copy, Hash, Debug)]
struct Fetch {
    source: NodeId,
    /// The first slot that it was asked for.
    from: Slot,
    asked_at: Mono,
    again_at: Mono,
    /// How often nobody answered in time since somebody did.
    failures: u32,
}

/// What the prefix lacks. What was heard before it was whole is forgotten: who told of it may lag by now.
#[derive(Clone, Copy, Hash, Debug)]
struct Missing {
    /// Somebody knows all slots below to be chosen.
    below: Slot,
    /// Who was first to say so, or has answered since and has more.
    teller: NodeId,
    fetch: Option<Fetch>,
}

/// The chosen prefix, and what is known to be missing from it.
#[derive(Clone, Hash, Debug)]
pub struct Librarian {
    /// Every chosen value from the start of the log.
    chosen: Slots<Value>,
    missing: Option<Missing>,
    /// How long an answer is waited for at present, and at least and at most.
    patience: Span,
    bounds: (Span, Span),
}

impl Librarian {
    /// An empty library. An answer is waited for `least` at first, and at most for 8 times that, or for as long as
    /// the `slowest` may take.
    #[must_use]
    pub fn new(least: Span, slowest: Span) -> Self {
        Self {
            chosen: Slots::starting_at(Slot(0)),
            missing: None,
            patience: least,
            bounds: (least, least.backed_off(u32::MAX).max(slowest)),
        }
    }

    /// The first slot that is held: those below are forgotten.
    #[must_use]
    pub const fn first(&self) -> Slot {
        self.chosen.first()
    }

    /// Forgets values below a slot.
    pub fn forget_below(&mut self, slot: Slot) {
        self.chosen.forget_below(slot);
    }

    /// Forgets all: what is held begins at this slot.
    pub fn restart(&mut self, slot: Slot) {
        self.chosen = Slots::starting_at(slot);
        if let Some(missing) = &mut self.missing {
            missing.fetch = None;
        }
        self.settle();
    }

    /// Forgets what is missing once nothing is.
    fn settle(&mut self) {
        let end = self.end();
        self.missing.take_if(|missing| missing.below <= end);
    }

    fn fetch(&self) -> Option<Fetch> {
        self.missing.and_then(|missing| missing.fetch)
    }

    /// Who is asked at present.
    #[must_use]
    pub fn source(&self) -> Option<NodeId> {
        self.fetch().map(|fetch| fetch.source)
    }

    /// What was asked for has come. Unless it was asked for again, that says how long answers take.
    pub fn measure(&mut self, now: Mono) {
        if let Some(once) = self.fetch().filter(|fetch| fetch.failures == 0) {
            self.wait_twice(now - once.asked_at);
        }
    }

    fn wait_twice(&mut self, span: Span) {
        let (least, most) = self.bounds;
        self.patience = span.twice().clamp(least, most);
    }

    /// Goes on asking this source, which has just answered.
    pub fn stay(&mut self, source: NodeId, now: Mono) {
        self.measure(now);
        let from = self.end();
        if let Some(missing) = &mut self.missing {
            missing.teller = source;
            missing.fetch = Some(Fetch {
                source,
                from,
                asked_at: now,
                again_at: now + self.patience,
                failures: 0,
            });
        }
    }

    /// Who is asked lacks it: the next one may be asked at once.
    pub const fn pass_on(&mut self, now: Mono) {
        if let Some(Missing {
            fetch: Some(fetch), ..
        }) = &mut self.missing
        {
            fetch.again_at = now;
            fetch.failures = 0;
        }
    }

    /// Whether this source is asked for values from this slot on.
    #[must_use]
    pub fn awaits(&self, source: NodeId, from: Slot) -> bool {
        let asked = self.fetch().map(|fetch| (fetch.source, fetch.from));
        asked == Some((source, from))
    }

    /// The first slot that is not held.
    #[must_use]
    pub const fn end(&self) -> Slot {
        self.chosen.end()
    }

    /// The chosen value of a slot below the end.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&Value> {
        self.chosen.get(slot)
    }

    /// Takes the next chosen value in.
    pub fn push<P: Probe>(&mut self, slot: Slot, value: Value, probe: &mut P) {
        contract!(
            probe,
            ChosenPrefixIsContiguous,
            slot == self.chosen.end(),
            "slot {slot} is appended to the chosen log, but the next slot of that log is {}",
            self.chosen.end()
        );
        self.chosen.push(value);
        self.settle();
    }

    /// The highest slot that anybody is known to hold, exclusive.
    #[must_use]
    pub fn target(&self) -> Slot {
        self.missing.map_or(self.end(), |missing| missing.below)
    }

    /// Chosen values from a slot on: as many as fit in so many bytes, and at least one if there is
    /// any.
    #[must_use]
    pub fn page(&self, from: Slot, bytes: u32) -> Vec<Value> {
        let mut left = u64::from(bytes);
        let mut page = Vec::new();
        for (_, value) in self.chosen.from(from) {
            let size = value.0.len() as u64 + 16;
            if !page.is_empty() && size > left {
                break;
            }
            left = left.saturating_sub(size);
            page.push(value.clone());
        }
        page
    }

    /// A peer knows all slots below to be chosen.
    pub fn hear_of(&mut self, below: Slot, teller: NodeId) {
        if below > self.target() {
            let missing = self.missing.get_or_insert(Missing {
                below,
                teller,
                fetch: None,
            });
            missing.below = below;
        }
    }

    /// Whom to ask for values now, if anything is missing and no request is under way.
    pub fn ask(
        &mut self,
        now: Mono,
        mut peers: impl Iterator<Item = NodeId> + Clone,
        probe: &mut impl Probe,
    ) -> Option<NodeId> {
        let from = self.end();
        let missing = self.missing?;
        let source = match missing.fetch {
            Some(fetch) if now < fetch.again_at => return None,
            Some(fetch) if !probe.flip(Bug::CatchupSourceNeverRotates, true, false) => fetch.source,
            Some(fetch) => {
                let next = peers.clone().find(|peer| *peer > fetch.source);
                next.or_else(|| peers.next())?
            }
            None => missing.teller,
        };
        let failures = missing.fetch.map_or(0, |fetch| fetch.failures + 1);
        // Once may be a loss.
        let twice = failures > 0 && failures % 2 == 0;
        if probe.flip(Bug::QuestionsPileUp, twice, false) {
            self.wait_twice(self.patience);
        }
        let fetch = Some(Fetch {
            source,
            from,
            asked_at: now,
            again_at: now + self.patience,
            failures,
        });
        self.missing = Some(Missing { fetch, ..missing });
        Some(source)
    }

    /// An answer came: the next request may go at once, to the same source if that has more.
    pub const fn answered(&mut self, source: NodeId, has_more: bool) {
        if let Some(missing) = &mut self.missing {
            missing.fetch = None;
            if has_more {
                missing.teller = source;
            }
        }
    }

    /// When to ask again.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        self.fetch().map(|fetch| fetch.again_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::Full;

    fn empty() -> Librarian {
        Librarian::new(Span(5), Span(5))
    }

    fn value(length: usize) -> Value {
        Value(vec![7; length].into())
    }

    #[test]
    fn a_page_is_bounded_and_never_empty_for_nothing() {
        let (mut librarian, mut probe) = (empty(), Full::default());
        for slot in 0..4 {
            librarian.push(Slot(slot), value(100), &mut probe);
        }
        assert_eq!(
            [
                librarian.page(Slot(0), 250).len(),
                librarian.page(Slot(3), 1).len(),
                librarian.page(Slot(4), 250).len()
            ],
            [2, 1, 0]
        );
    }

    #[test]
    fn a_source_that_does_not_answer_is_left_for_the_next() {
        let (mut librarian, mut probe) = (empty(), Full::default());
        let peers = [NodeId(1), NodeId(2)];
        librarian.hear_of(Slot(3), NodeId(2));
        let mut ask = |now| librarian.ask(Mono(now), peers.into_iter(), &mut probe);
        assert_eq!(
            [ask(0), ask(4), ask(5), ask(10)],
            [Some(NodeId(2)), None, Some(NodeId(1)), Some(NodeId(2))]
        );
        let awaits = [(1, 0), (2, 0), (2, 1)]
            .map(|(source, from)| librarian.awaits(NodeId(source), Slot(from)));
        assert_eq!(awaits, [false, true, false]);
    }

    #[test]
    fn who_told_of_what_is_here_by_now_is_not_asked_for_more() {
        let (mut librarian, mut probe) = (empty(), Full::default());
        librarian.hear_of(Slot(1), NodeId(1));
        assert_eq!(librarian.target(), Slot(1));
        librarian.push(Slot(0), Value::noop(), &mut probe);
        let nobody = std::iter::empty();
        assert_eq!(librarian.ask(Mono(0), nobody.clone(), &mut probe), None);
        librarian.hear_of(Slot(1), NodeId(1));
        librarian.hear_of(Slot(3), NodeId(2));
        librarian.hear_of(Slot(4), NodeId(1));
        assert_eq!(librarian.target(), Slot(4));
        let source = librarian.ask(Mono(0), nobody, &mut probe);
        assert_eq!(source, Some(NodeId(2)));
        librarian.restart(Slot(4));
        assert_eq!((librarian.source(), librarian.target()), (None, Slot(4)));
    }

    #[test]
    fn questions_that_nobody_answers_come_later_and_later() {
        let (mut librarian, mut probe) = (empty(), Full::default());
        librarian.hear_of(Slot(3), NodeId(1));
        let mut ask = |now| librarian.ask(Mono(now), [NodeId(1)].into_iter(), &mut probe);
        let asked: Vec<_> = (0..200).filter(|now| ask(*now).is_some()).collect();
        assert_eq!(asked, [0, 5, 10, 20, 30, 50, 70, 110, 150, 190]);
    }

    #[test]
    fn answers_that_are_slow_are_waited_for_from_then_on() {
        let (mut librarian, mut probe) = (Librarian::new(Span(5), Span(1000)), Full::default());
        librarian.hear_of(Slot(9), NodeId(1));
        let mut now = 0;
        let mut questions = |takes| {
            let ask = |now: &u64| {
                let source = librarian.ask(Mono(*now), [NodeId(1)].into_iter(), &mut probe);
                source.is_some()
            };
            let asked = (now..now + takes).filter(ask).count();
            now += takes;
            librarian.measure(Mono(now));
            librarian.answered(NodeId(1), true);
            asked
        };
        assert_eq!([400; 4].map(&mut questions), [11, 3, 2, 2]);
        assert_eq!([1, 6].map(questions), [1, 2], "quick ones are not");
    }

    #[test]
    fn a_source_that_has_more_is_asked_on() {
        let (mut librarian, mut probe) = (empty(), Full::default());
        let peers = [NodeId(1), NodeId(2)];
        librarian.hear_of(Slot(9), NodeId(2));
        let mut ask = |librarian: &mut Librarian, now| {
            librarian.ask(Mono(now), peers.into_iter(), &mut probe)
        };
        assert_eq!(
            [0, 5].map(|now| ask(&mut librarian, now)),
            [Some(NodeId(2)), Some(NodeId(1))]
        );
        librarian.answered(NodeId(1), true);
        assert_eq!(ask(&mut librarian, 6), Some(NodeId(1)));
    }

    #[test]
    #[should_panic(expected = "contract ChosenPrefixIsContiguous")]
    fn a_hole_breaks_a_contract() {
        empty().push(Slot(1), Value::noop(), &mut Full::default());
    }
}
