//! The `read-staleness` check: a read with a staleness bound sees every write that completed more
//! than that bound, in true time, before the read was invoked.
//!
//! **Needs:** log positions in replies (black-box). `read-prefix` checks that the result matches the
//! position that the reply names.

use synod_adapter::reads::ReadMode;
use synod_adapter::time::Instant;

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, READ_INDEX, Signal, SignalMask};
use crate::trace::event::{Event, Outcome};

crate::reasons! {
    read_too_stale(node: Replica, slot: Slot) =
        "{node} served a read without slot {slot}, whose operation had completed more than the \
         staleness bound before the read was invoked";
}

/// Checks that a read is no staler than its bound.
#[derive(Clone, Debug, Default)]
pub struct ReadStalenessChecker {
    /// The times at which the highest slot of a completed operation rose, with that slot. `None` in a
    /// run without such reads.
    completed: Option<Vec<(Instant, u64)>>,
    checked: u64,
}

impl Checker for ReadStalenessChecker {
    const NAME: &'static str = "read-staleness";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self::default()
    }

    #[inline]
    fn check_signal(&mut self, model: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        if let Some(completed) = &mut self.completed
            && let Signal::Returned(_, outcome) | Signal::Learned(_, outcome) = signal
            && let Outcome::Ok { place, .. } = outcome
            && let Some((slot, index)) = *place
            && index != READ_INDEX
            && completed.last().is_none_or(|(_, highest)| slot > *highest)
        {
            completed.push((model.now(), slot));
        }
        Ok(())
    }

    fn check_event(&mut self, _: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        if let Event::ReadFeatures {
            staleness: true, ..
        } = event
        {
            self.completed.get_or_insert_default();
        }
        let (Event::WeakRead(read), Some(completed)) = (event, &self.completed) else {
            return Ok(());
        };
        let ReadMode::Within(bound) = read.mode else {
            return Ok(());
        };
        let old = completed.partition_point(|(time, _)| *time + bound < read.invoked);
        let Some((_, slot)) = completed[..old].last() else {
            return Ok(());
        };
        self.checked += 1;
        if read.below > *slot {
            return Ok(());
        }
        Err(read_too_stale(read.node, *slot))
    }

    fn applies(&self) -> bool {
        self.completed.is_some()
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        size_of_val(self.completed.as_deref().unwrap_or_default()) as u64
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::ids::{Client, Node};
    use synod_adapter::time::Span;
    use synod_linearizability::history::operation::Return;

    use super::*;
    use crate::testing::success;
    use crate::trace::weak_read::WeakRead;

    /// Checks a read with a bound of 50, after slot 3 was acknowledged at time 100.
    fn check(invoked: u64, below: u64) -> CheckResult {
        let (mut model, mut checker) =
            (ReferenceModel::new(3, false), ReadStalenessChecker::new(3));
        checker.check_event(
            &model,
            &Event::ReadFeatures {
                leases: false,
                positions: false,
                staleness: true,
            },
        )?;
        model.set_now(Instant(100));
        let outcome = success(Return::Done, Some((3, 0)));
        checker.check_signal(&model, &Signal::Returned(0, &outcome))?;
        let mode = ReadMode::Within(Span(50));
        let request = (Client(0), [].into(), mode, Instant(invoked));
        let read = WeakRead::new(request, (Node(1), below, Return::Value(None)));
        checker.check_event(&model, &Event::WeakRead(&read))
    }

    #[test]
    fn read_may_miss_only_writes_within_its_bound() {
        assert_eq!([check(150, 0), check(151, 4)], [Ok(()), Ok(())]);
        assert_eq!(
            check(151, 3).unwrap_err().to_string(),
            "r2 served a read without slot 3, whose operation had completed more than the staleness \
             bound before the read was invoked"
        );
    }
}
