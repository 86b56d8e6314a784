//! The `exactly-once` check: a request takes effect at only one log position.
//!
//! A request is identified by its session and sequence number. Every replica, in every boot, must
//! execute it at the same position, and every reply must name that position.
//!
//! **Needs:** [`Fact::Executed`] events for executions, and a message reader for replies. The
//! black-box part ([`appends`](crate::checkers::appends)) needs nothing.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::Acknowledgement;

use crate::checkers::appends::AppendChecker;
use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, Signal, SignalMask};
use crate::cow_vec::SessionTable;
use crate::reason::FailureReason;

crate::reasons! {
    request_out_of_reach(node: Replica, verb: Cause, sequence: Request, session: Session) =
        "{node} {verb} request {sequence} of session {session}, which is beyond any request \
         number that a run can reach";
    request_at_two_positions(
        node: Replica, verb: Cause, sequence: Request, session: Session, here: Position,
        other: Replica, first: Cause, there: Position
    ) =
        "{node} {verb} request {sequence} of session {session} at log position {here}, but \
         {other} had already {first} it at position {there}";
    executed() = "executed";
    acknowledged() = "acknowledged";
}

/// The first log position that was reported for a request, and the source of that report.
#[derive(Clone, Copy, Default, Debug)]
struct FirstPosition {
    /// The slot + 1, or 0 if no position was reported.
    slot_plus_one: u64,
    index: u16,
    node: Node,
    source: PositionSource,
}

/// The way in which a replica reported a request's log position.
#[derive(Clone, Copy, Default, Debug)]
enum PositionSource {
    #[default]
    Execute,
    Acknowledge,
}

impl PositionSource {
    fn verb(self) -> FailureReason {
        match self {
            Self::Execute => executed(),
            Self::Acknowledge => acknowledged(),
        }
    }
}

/// Checks that a request takes effect at only one log position.
#[derive(Clone, Debug)]
pub struct ExactlyOnceChecker {
    positions: SessionTable<FirstPosition>,
    appends: AppendChecker,
    checked: u64,
}

impl Checker for ExactlyOnceChecker {
    const NAME: &'static str = "exactly-once";
    const SUBSCRIPTIONS: SignalMask = SignalMask::EXECUTED
        .union(SignalMask::REPLIES)
        .union(SignalMask::CLIENTS);
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self {
            positions: SessionTable::default(),
            appends: AppendChecker::default(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Fact(
                node,
                Fact::Executed {
                    slot,
                    index,
                    session,
                    sequence,
                },
            ) => self.check_position(
                node,
                PositionSource::Execute,
                (*session, *sequence),
                (*slot, *index),
            ),
            Signal::Acknowledged(
                node,
                Acknowledgement::Done {
                    session,
                    sequence,
                    slot,
                    index,
                    ..
                },
            ) => self.check_position(
                node,
                PositionSource::Acknowledge,
                (*session, *sequence),
                (*slot, *index),
            ),
            Signal::Invoked(process, call) => {
                self.appends.invoked(process, call);
                Ok(())
            }
            Signal::Returned(process, outcome) => self.appends.check_reply(process, outcome),
            Signal::Learned(process, outcome) => self.appends.check_late_reply(process, outcome),
            _ => Ok(()),
        }
    }

    fn checked(&self) -> u64 {
        self.checked + self.appends.checked()
    }

    fn bytes(&self) -> u64 {
        self.positions.bytes()
    }
}

impl ExactlyOnceChecker {
    fn check_position(
        &mut self,
        node: Node,
        did: PositionSource,
        (session, sequence): (u64, u64),
        (slot, index): (u64, u16),
    ) -> CheckResult {
        let here = FirstPosition {
            slot_plus_one: slot.saturating_add(1),
            index,
            node,
            source: did,
        };
        let Some(place) = self.positions.entry(session, sequence) else {
            return Err(request_out_of_reach(node, did.verb(), sequence, session));
        };
        if place.slot_plus_one == 0 {
            *place = here;
            return Ok(());
        }
        self.checked += 1;
        if (place.slot_plus_one, place.index) == (here.slot_plus_one, here.index) {
            return Ok(());
        }
        Err(request_at_two_positions(
            node,
            did.verb(),
            sequence,
            session,
            (slot, index),
            place.node,
            place.source.verb(),
            (place.slot_plus_one - 1, place.index),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{executed, leak};

    #[test]
    fn request_has_one_log_position_on_all_replicas() {
        let (model, mut once) = (ReferenceModel::new(3, false), ExactlyOnceChecker::new(3));
        let mut feed = |node, fact| once.check_signal(&model, &Signal::Fact(Node(node), &fact));
        feed(0, executed((4, 1), (9, 0))).unwrap();
        feed(0, executed((4, 2), (9, 1))).unwrap();
        feed(1, executed((4, 1), (9, 0))).unwrap();
        assert_eq!(
            feed(0, executed((7, 0), (9, 0))).unwrap_err().to_string(),
            "r1 executed request 0 of session 9 at log position 7.0, but r1 had already executed \
             it at position 4.1"
        );
        feed(2, executed((4, 3), (9, 1))).unwrap_err();
        feed(2, executed((4, 3), (9, u64::MAX))).unwrap_err();
    }

    #[test]
    fn reply_must_name_the_position_of_the_execution() {
        let (model, mut once) = (ReferenceModel::new(3, false), ExactlyOnceChecker::new(3));
        let done = |slot| Acknowledgement::Done {
            session: 9,
            sequence: 0,
            slot,
            index: 1,
            result: 5,
        };
        let reply = |slot| Signal::Acknowledged(Node(1), leak(done(slot)));
        once.check_signal(&model, &Signal::Fact(Node(0), &executed((4, 1), (9, 0))))
            .unwrap();
        once.check_signal(&model, &reply(4)).unwrap();
        once.check_signal(&model, &reply(5)).unwrap_err();
        assert_eq!(once.checked(), 2);
        // A reply that precedes every execution event also fixes the position.
        let mut once = ExactlyOnceChecker::new(3);
        once.check_signal(&model, &reply(4)).unwrap();
        let error = once.check_signal(&model, &Signal::Fact(Node(0), &executed((6, 0), (9, 0))));
        assert_eq!(
            error.unwrap_err().to_string(),
            "r1 executed request 0 of session 9 at log position 6.0, but r2 had already \
             acknowledged it at position 4.1"
        );
    }
}
