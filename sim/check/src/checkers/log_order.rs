//! The `log-order` check: the order of the log agrees with real time, across all keys.
//!
//! An operation that completed before another was invoked must precede it in the log, and a read
//! must see the log at least up to that operation. No reply may return a value that was put at a
//! later log position than the reply's own.
//!
//! **Needs:** log positions in replies (black-box).
//!
//! **Exceptions:** A reply without a position is skipped. An operation with an unknown outcome is
//! checked only if a late reply arrives. The rule on returned values applies only to a value that
//! was written once and that appends cannot have produced.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::fact::value_hash;
use synod_adapter::workload::OpaqueCall;
use synod_linearizability::history::operation::{Action, Return};

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, READ_INDEX, Signal, SignalMask, operation_at};
use crate::cow_vec::CowMap;
use crate::trace::event::Outcome;

crate::reasons! {
    read_from_the_future(read: Cause, put: Cause) =
        "{read} returned a value that was written only later in the log, by {put}";
    stale_read(slot: Slot, before: Cause) =
        "stale read: a read saw the log only up to slot {slot}, although it was invoked after \
         {before} had completed";
    real_time_order_violated(here: Position, before: Cause) =
        "real-time order violated: an operation took effect at log position {here}, although it \
         was invoked after {before} had completed";
}

/// A log position: a slot and an index in its batch.
type LogPosition = (u64, u16);

/// Checks that the order of the log agrees with real time.
#[derive(Clone, Debug)]
pub struct LogOrderChecker {
    /// The highest position that a client has received.
    highest: Option<LogPosition>,
    /// For each process, the value of `highest` when its pending operation was invoked.
    pending: BTreeMap<u32, LogPosition>,
    /// For each process with a pending put, the hash of the value.
    puts: BTreeMap<u32, u64>,
    /// The writes and reads of each value, by hash.
    value_uses: CowMap<u64, ValueUses>,
    /// The last byte of every appended tag. Appends may have produced a value that ends in one of
    /// these.
    append_last_bytes: BTreeSet<Option<u8>>,
    checked: u64,
}

/// The writes and reads of one value.
#[derive(Clone, Copy, Debug, Default)]
struct ValueUses {
    /// The number of invoked writes of the value. Only scripts write a value more than once.
    writes: u32,
    /// The last byte of the value.
    last_byte: Option<u8>,
    /// The position of the first acknowledged put.
    put: Option<LogPosition>,
    /// The lowest position of a reply that returned the value.
    read: Option<LogPosition>,
}

impl Checker for LogOrderChecker {
    const NAME: &'static str = "log-order";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self {
            highest: None,
            pending: BTreeMap::new(),
            puts: BTreeMap::new(),
            value_uses: CowMap::new(),
            append_last_bytes: BTreeSet::new(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Invoked(process, call) => {
                if let Action::Put(value) | Action::Cas { new: value, .. } = &call.action
                    && OpaqueCall::of(call).is_none()
                {
                    let (ending, value) = (value.last().copied(), value_hash(value));
                    let shown = self.value_uses.get_or_default_cow(value);
                    (shown.writes, shown.last_byte) = (shown.writes + 1, ending);
                    if let Action::Put(_) = call.action {
                        self.puts.insert(process, value);
                    }
                }
                if let Action::Append(tail) = &call.action {
                    self.append_last_bytes.insert(tail.last().copied());
                }
                if let Some(highest) = self.highest {
                    self.pending.insert(process, highest);
                }
                Ok(())
            }
            Signal::Returned(process, Outcome::Ok { place, result })
            | Signal::Learned(process, Outcome::Ok { place, result }) => {
                let before = self.pending.remove(&process);
                let put = self.puts.remove(&process);
                let Some(here) = *place else { return Ok(()) };
                self.check_real_time_order(before, here)?;
                match (put, result) {
                    (Some(put), _) => self.check_value_use(put, Some(here), None),
                    (None, Return::Value(Some(value)) | Return::Mismatch(Some(value))) => {
                        self.check_value_use(value_hash(value), None, Some(here))
                    }
                    _ => Ok(()),
                }
            }
            Signal::Returned(process, Outcome::Fail) => {
                self.puts.remove(&process);
                self.pending.remove(&process);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn checked(&self) -> u64 {
        self.checked
    }
}

impl LogOrderChecker {
    /// Records a put or a read of the value with hash `value`, and checks that no read precedes the
    /// put.
    fn check_value_use(
        &mut self,
        value: u64,
        put: Option<LogPosition>,
        read: Option<LogPosition>,
    ) -> CheckResult {
        let shown = self.value_uses.get_or_default_cow(value);
        shown.put = shown.put.or(put);
        shown.read = match (shown.read, read) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        };
        let is_unique = || shown.writes == 1 && !self.append_last_bytes.contains(&shown.last_byte);
        match (shown.put, shown.read) {
            (Some(put), Some(read)) if put > read && is_unique() => {
                Err(read_from_the_future(operation_at(read), operation_at(put)))
            }
            _ => Ok(()),
        }
    }

    /// Checks that an operation at position `here` follows `before`, the highest position that was
    /// acknowledged when the operation was invoked.
    fn check_real_time_order(
        &mut self,
        before: Option<LogPosition>,
        here: LogPosition,
    ) -> CheckResult {
        self.highest = self.highest.max(Some(here));
        let Some(before) = before else { return Ok(()) };
        self.checked += 1;
        let (slot, index) = here;
        if here > before || (here == before && index == READ_INDEX) {
            Ok(())
        } else if index == READ_INDEX {
            Err(stale_read(slot, operation_at(before)))
        } else {
            Err(real_time_order_violated(here, operation_at(before)))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use synod_linearizability::history::operation::Text;

    /// A process invokes an operation, completes it at a position, times out, or gets a late reply.
    #[derive(Clone, Copy)]
    enum Step {
        Begins(u32),
        Ends(u32, LogPosition),
        GivenUp(u32),
        Late(u32, LogPosition),
    }
    use crate::testing::{call_on, success};
    use Step::{Begins, Ends, GivenUp, Late};

    /// Returns the finding of the last step, and the number of comparisons.
    fn after(steps: &[Step]) -> (CheckResult, u64) {
        let (model, mut order) = (ReferenceModel::new(3, false), LogOrderChecker::new(3));
        let call = call_on("k", Action::Get);
        let ok = |place| success(Return::Done, Some(place));
        let mut finding = Ok(());
        for step in steps {
            finding.unwrap();
            finding = match *step {
                Begins(process) => order.check_signal(&model, &Signal::Invoked(process, &call)),
                Ends(process, place) => {
                    order.check_signal(&model, &Signal::Returned(process, &ok(place)))
                }
                GivenUp(process) => {
                    order.check_signal(&model, &Signal::Returned(process, &Outcome::Unknown))
                }
                Late(process, place) => {
                    order.check_signal(&model, &Signal::Learned(process, &ok(place)))
                }
            };
        }
        (finding, order.checked())
    }

    /// Returns two operations that do not overlap, and complete at these positions.
    fn sequential(first: LogPosition, second: LogPosition) -> [Step; 4] {
        [Begins(1), Ends(1, first), Begins(2), Ends(2, second)]
    }

    #[test]
    fn log_order_that_matches_real_time_passes() {
        let steps = sequential((4, 1), (4, 2));
        assert_eq!(after(&steps), (Ok(()), 1));
        let steps = sequential((4, 1), (4, READ_INDEX));
        assert_eq!(after(&steps), (Ok(()), 1));
        let read = sequential((4, READ_INDEX), (4, READ_INDEX));
        assert_eq!(after(&read), (Ok(()), 1));
    }

    #[test]
    fn concurrent_operations_may_have_any_order() {
        let steps = [Begins(1), Begins(2), Ends(1, (4, 1)), Ends(2, (3, 0))];
        assert_eq!(after(&steps), (Ok(()), 0));
    }

    #[test]
    fn position_before_a_completed_operation_fails() {
        let error = |steps: &[Step]| after(steps).0.unwrap_err();
        assert_eq!(
            error(&sequential((4, 1), (4, 1))),
            "real-time order violated: an operation took effect at log position 4.1, although it \
             was invoked after an operation at log position 4.1 had completed"
        );
        assert_eq!(
            error(&sequential((4, READ_INDEX), (4, 1))),
            "real-time order violated: an operation took effect at log position 4.1, although it \
             was invoked after a read of the log up to slot 4 had completed"
        );
        assert_eq!(
            error(&sequential((4, 1), (3, READ_INDEX))),
            "stale read: a read saw the log only up to slot 3, although it was invoked after an \
             operation at log position 4.1 had completed"
        );
    }

    #[test]
    fn reply_must_not_return_a_value_from_a_later_position() {
        let model = ReferenceModel::new(3, false);
        let value: Text = Arc::from(*b"p1.1");
        let call = |action| call_on("k", action);
        let after = |read: LogPosition, put_first: bool, tail: &[u8]| {
            let mut order = LogOrderChecker::new(3);
            let mut check_signal = |signal: Signal<'_>| order.check_signal(&model, &signal);
            check_signal(Signal::Invoked(3, &call(Action::Append(tail.into())))).unwrap();
            check_signal(Signal::Invoked(1, &call(Action::Put(value.clone())))).unwrap();
            check_signal(Signal::Invoked(2, &call(Action::Get))).unwrap();
            let put = success(Return::Done, Some((4, 1)));
            let read = success(Return::Value(Some(value.clone())), Some(read));
            let (put, read) = (Signal::Returned(1, &put), Signal::Returned(2, &read));
            let (one, other) = if put_first { (put, read) } else { (read, put) };
            check_signal(one).unwrap();
            check_signal(other)
        };
        for put_first in [true, false] {
            after((4, READ_INDEX), put_first, b"p3.1;").unwrap();
            after((4, 2), put_first, b"p3.1;").unwrap();
            after((3, READ_INDEX), put_first, b"p1.1")
                .expect("the append may have produced the value");
            assert_eq!(
                after((3, READ_INDEX), put_first, b"p3.1;")
                    .unwrap_err()
                    .to_string(),
                "a read of the log up to slot 3 returned a value that was written only later in \
                 the log, by an operation at log position 4.1"
            );
        }
    }

    #[test]
    fn late_reply_spans_from_invocation_to_arrival() {
        let given_up = [Begins(1), Ends(1, (4, 1)), Begins(2), GivenUp(2)];
        let then = |steps: &[Step]| after(&[&given_up[..], steps].concat()).0;
        then(&[Late(2, (5, 0))]).unwrap();
        then(&[Late(2, (4, 0))]).unwrap_err();
        then(&[Begins(3), Late(2, (9, 0)), Ends(3, (5, 0))]).unwrap();
        then(&[Late(2, (9, 0)), Begins(3), Ends(3, (5, 0))]).unwrap_err();
    }
}
