//! The log's order agrees with real time: an operation that was acknowledged before another one was
//! invoked stands before it in the log, whatever their keys are, and a read sees at least the log up
//! to there, and nothing from behind the place that it names.
//!
//! Places are what replies say. A subject that names none is not judged. An operation that is given
//! up is judged when its answer comes late.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::fact::value_hash;
use synod_linearizability::history::operation::{Action, Return};

use crate::checkers::checker::Checker;
use crate::checkers::ghost::Ghost;
use crate::checkers::signal::{Finding, Hears, Signal};
use crate::trace::event::Outcome;

/// A slot and an index in it.
type Place = (u64, u16);

/// A read carries the last slot that it saw with this index; it may share it with others.
const READ: u16 = u16::MAX;

/// The checker.
#[derive(Clone, Debug)]
pub struct LogOrder {
    /// The highest place that was acknowledged.
    highest: Option<Place>,
    /// By process, the highest place that was acknowledged when its operation began.
    open: BTreeMap<u32, Place>,
    /// By process, the hash of the value that it puts.
    puts: BTreeMap<u32, u64>,
    /// By a value's hash: where it was put, and the lowest place that an answer with it named.
    shown: BTreeMap<u64, Shown>,
    /// The last bytes of all that was appended. A value that ends so may have been made of pieces.
    endings: BTreeSet<Option<u8>>,
    checked: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Shown {
    /// How often somebody wanted to write it; only scripts do that more than once.
    writes: u32,
    ending: Option<u8>,
    put: Option<Place>,
    read: Option<Place>,
}

impl Checker for LogOrder {
    const NAME: &'static str = "log-order";
    const HEARS: Hears = Hears::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self {
            highest: None,
            open: BTreeMap::new(),
            puts: BTreeMap::new(),
            shown: BTreeMap::new(),
            endings: BTreeSet::new(),
            checked: 0,
        }
    }

    fn hear(&mut self, _: &Ghost, signal: &Signal<'_>) -> Finding {
        match *signal {
            Signal::Invoked(process, call) => {
                if let Action::Put(value) | Action::Cas { new: value, .. } = &call.action {
                    let (ending, value) = (value.last().copied(), value_hash(value));
                    let shown = self.shown.entry(value).or_default();
                    (shown.writes, shown.ending) = (shown.writes + 1, ending);
                    if let Action::Put(_) = call.action {
                        self.puts.insert(process, value);
                    }
                }
                if let Action::Append(tail) = &call.action {
                    self.endings.insert(tail.last().copied());
                }
                if let Some(highest) = self.highest {
                    self.open.insert(process, highest);
                }
                Ok(())
            }
            Signal::Returned(process, Outcome::Ok { place, result })
            | Signal::Learned(process, Outcome::Ok { place, result }) => {
                let before = self.open.remove(&process);
                let put = self.puts.remove(&process);
                let Some(here) = *place else { return Ok(()) };
                self.acknowledged(before, here)?;
                match (put, result) {
                    (Some(put), _) => self.shows(put, Some(here), None),
                    (None, Return::Value(Some(value)) | Return::Mismatch(Some(value))) => {
                        self.shows(value_hash(value), None, Some(here))
                    }
                    _ => Ok(()),
                }
            }
            Signal::Returned(process, Outcome::Fail) => {
                self.puts.remove(&process);
                self.open.remove(&process);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn checked(&self) -> u64 {
        self.checked
    }
}

impl LogOrder {
    /// The value with this hash was put, or read, here.
    fn shows(&mut self, value: u64, put: Option<Place>, read: Option<Place>) -> Finding {
        let shown = self.shown.entry(value).or_default();
        shown.put = shown.put.or(put);
        shown.read = match (shown.read, read) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        };
        let is_unique = || shown.writes == 1 && !self.endings.contains(&shown.ending);
        match (shown.put, shown.read) {
            (Some(put), Some(read)) if put > read && is_unique() => Err(format!(
                "an answer names {}, and shows what was put at {}",
                name(read),
                name(put)
            )),
            _ => Ok(()),
        }
    }

    /// An operation took effect here; before it began, that place had been acknowledged.
    fn acknowledged(&mut self, before: Option<Place>, here: Place) -> Finding {
        self.highest = self.highest.max(Some(here));
        let Some(before) = before else { return Ok(()) };
        self.checked += 1;
        let ((slot, index), (earlier, at)) = (here, before);
        if here > before || (here == before && index == READ) {
            Ok(())
        } else if index == READ {
            Err(format!(
                "a read saw the log up to slot {slot}, and began after {} was acknowledged",
                name(before)
            ))
        } else {
            Err(format!(
                "an operation took effect at {slot}.{index}, and began after {} was acknowledged",
                name((earlier, at))
            ))
        }
    }
}

fn name((slot, index): Place) -> String {
    if index == READ {
        format!("a read of slot {slot}")
    } else {
        format!("{slot}.{index}")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use synod_linearizability::history::operation::{Call, Text};

    /// A process begins, or ends at a place, or is given up, or hears late.
    #[derive(Clone, Copy)]
    enum Step {
        Begins(u32),
        Ends(u32, Place),
        GivenUp(u32),
        Late(u32, Place),
    }
    use Step::{Begins, Ends, GivenUp, Late};

    /// What is found at the last step, and how often it was compared.
    fn after(steps: &[Step]) -> (Finding, u64) {
        let (ghost, mut order) = (Ghost::new(3, false), LogOrder::new(3));
        let call = Call {
            key: Arc::from(*b"k"),
            action: Action::Get,
        };
        let ok = |place| Outcome::Ok {
            result: Return::Done,
            place: Some(place),
        };
        let mut finding = Ok(());
        for step in steps {
            finding.unwrap();
            finding = match *step {
                Begins(process) => order.hear(&ghost, &Signal::Invoked(process, &call)),
                Ends(process, place) => order.hear(&ghost, &Signal::Returned(process, &ok(place))),
                GivenUp(process) => {
                    order.hear(&ghost, &Signal::Returned(process, &Outcome::Unknown))
                }
                Late(process, place) => order.hear(&ghost, &Signal::Learned(process, &ok(place))),
            };
        }
        (finding, order.checked())
    }

    #[test]
    fn the_order_of_time_is_the_order_of_the_log() {
        let steps = [Begins(1), Ends(1, (4, 1)), Begins(2), Ends(2, (4, 2))];
        assert_eq!(after(&steps), (Ok(()), 1));
        let steps = [Begins(1), Ends(1, (4, 1)), Begins(2), Ends(2, (4, READ))];
        assert_eq!(after(&steps), (Ok(()), 1));
        let read = [Begins(1), Ends(1, (4, READ)), Begins(2), Ends(2, (4, READ))];
        assert_eq!(after(&read), (Ok(()), 1));
    }

    #[test]
    fn operations_that_overlap_have_any_order() {
        let steps = [Begins(1), Begins(2), Ends(1, (4, 1)), Ends(2, (3, 0))];
        assert_eq!(after(&steps), (Ok(()), 0));
    }

    #[test]
    fn an_earlier_place_is_found() {
        let error = |steps: &[Step]| after(steps).0.unwrap_err();
        assert_eq!(
            error(&[Begins(1), Ends(1, (4, 1)), Begins(2), Ends(2, (4, 1))]),
            "an operation took effect at 4.1, and began after 4.1 was acknowledged"
        );
        assert_eq!(
            error(&[Begins(1), Ends(1, (4, READ)), Begins(2), Ends(2, (4, 1))]),
            "an operation took effect at 4.1, and began after a read of slot 4 was acknowledged"
        );
        assert_eq!(
            error(&[Begins(1), Ends(1, (4, 1)), Begins(2), Ends(2, (3, READ))]),
            "a read saw the log up to slot 3, and began after 4.1 was acknowledged"
        );
    }

    #[test]
    fn what_is_behind_the_place_that_an_answer_names_is_not_in_it() {
        let ghost = Ghost::new(3, false);
        let value: Text = Arc::from(*b"p1.1");
        let call = |action| Call {
            key: Arc::from(*b"k"),
            action,
        };
        let after = |read: Place, put_first: bool, tail: &[u8]| {
            let mut order = LogOrder::new(3);
            let mut hear = |signal: Signal<'_>| order.hear(&ghost, &signal);
            hear(Signal::Invoked(3, &call(Action::Append(tail.into())))).unwrap();
            hear(Signal::Invoked(1, &call(Action::Put(value.clone())))).unwrap();
            hear(Signal::Invoked(2, &call(Action::Get))).unwrap();
            let put = Outcome::Ok {
                result: Return::Done,
                place: Some((4, 1)),
            };
            let read = Outcome::Ok {
                result: Return::Value(Some(value.clone())),
                place: Some(read),
            };
            let (put, read) = (Signal::Returned(1, &put), Signal::Returned(2, &read));
            let (one, other) = if put_first { (put, read) } else { (read, put) };
            hear(one).unwrap();
            hear(other)
        };
        for put_first in [true, false] {
            after((4, READ), put_first, b"p3.1;").unwrap();
            after((4, 2), put_first, b"p3.1;").unwrap();
            after((3, READ), put_first, b"p1.1").expect("the append explains it");
            assert_eq!(
                after((3, READ), put_first, b"p3.1;").unwrap_err(),
                "an answer names a read of slot 3, and shows what was put at 4.1"
            );
        }
    }

    #[test]
    fn a_late_answer_counts_from_its_beginning_and_when_it_comes() {
        let given_up = [Begins(1), Ends(1, (4, 1)), Begins(2), GivenUp(2)];
        let then = |steps: &[Step]| after(&[&given_up[..], steps].concat()).0;
        then(&[Late(2, (5, 0))]).unwrap();
        then(&[Late(2, (4, 0))]).unwrap_err();
        then(&[Begins(3), Late(2, (9, 0)), Ends(3, (5, 0))]).unwrap();
        then(&[Late(2, (9, 0)), Begins(3), Ends(3, (5, 0))]).unwrap_err();
    }
}
