//! The `session-order` check, which has three parts with different needs:
//!
//! | property | needs |
//! |---|---|
//! | All replies that replicas send to a request have the same result. | a message reader |
//! | Within a boot, a replica executes requests in log order. | [`Fact::Executed`] events |
//! | The operations of a client process take effect in program order. | log positions in replies |
//!
//! **Exceptions:** Consecutive reads may share a log position. An unknown outcome ends a process's
//! sequence, because that operation may still take effect later.

use std::collections::BTreeMap;

use synod_adapter::fact::Fact;
use synod_adapter::process::Acknowledgement;

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{
    CheckResult, READ_INDEX, Signal, SignalMask, operation_at, replica_entry,
};
use crate::cow_vec::SessionTable;
use crate::trace::event::Outcome;

crate::reasons! {
    executed_out_of_order(node: Replica, here: Position, before: Position) =
        "{node} executed log position {here} out of order: it had already executed position \
         {before}";
    result_changed(node: Replica, sequence: Request, session: Session) =
        "{node} replied to request {sequence} of session {session} with a result that differs \
         from an earlier reply to the same request";
    program_order_violated(process: Number, before: Cause, here: Cause) =
        "program order violated: process {process} completed {before} and then {here}, which is \
         not later in the log";
}

/// Checks that results are stable and that execution follows log order and program order.
#[derive(Clone, Debug)]
pub struct SessionOrderChecker {
    /// The hash of each request's result, or 0 before its first reply.
    results: SessionTable<u64>,
    /// The last log position that each replica executed in its current boot.
    executed: Vec<Option<(u64, u16)>>,
    /// The log position of each process's last operation.
    processes: BTreeMap<u32, (u64, u16)>,
    checked: u64,
}

impl Checker for SessionOrderChecker {
    const NAME: &'static str = "session-order";
    const SUBSCRIPTIONS: SignalMask = SignalMask::BOOTS
        .union(SignalMask::EXECUTED)
        .union(SignalMask::REPLIES)
        .union(SignalMask::CLIENTS);

    fn new(replicas: u8) -> Self {
        Self {
            results: SessionTable::default(),
            executed: vec![None; usize::from(replicas)],
            processes: BTreeMap::new(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Boot(node) => *replica_entry(&mut self.executed, node)? = None,
            Signal::Fact(node, Fact::Executed { slot, index, .. }) => {
                let here = (*slot, *index);
                let before = replica_entry(&mut self.executed, node)?.replace(here);
                self.checked += 1;
                if let Some(before) = before.filter(|before| *before >= here) {
                    return Err(executed_out_of_order(node, here, before));
                }
            }
            Signal::Acknowledged(
                node,
                Acknowledgement::Done {
                    session,
                    sequence,
                    result,
                    ..
                },
            ) => {
                // The `exactly-once` check reports a sequence number that is out of bounds.
                let Some(known) = self.results.entry(*session, *sequence) else {
                    return Ok(());
                };
                let result = (*result).max(1);
                let before = std::mem::replace(known, result);
                if before != 0 {
                    self.checked += 1;
                    if before != result {
                        return Err(result_changed(node, *sequence, *session));
                    }
                }
            }
            Signal::Returned(
                process,
                Outcome::Ok {
                    place: Some(here), ..
                },
            ) => {
                let before = self.processes.insert(process, *here);
                if let Some(before) = before {
                    self.checked += 1;
                    if before > *here || (before == *here && here.1 != READ_INDEX) {
                        let (before, here) = (operation_at(before), operation_at(*here));
                        return Err(program_order_violated(process.into(), before, here));
                    }
                }
            }
            Signal::Returned(process, Outcome::Unknown) => {
                self.processes.remove(&process);
            }
            _ => {}
        }
        Ok(())
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.results.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{executed, fact, leak, success};
    use synod_adapter::ids::Node;
    use synod_linearizability::history::operation::Return;

    fn after(signals: &[Signal<'_>]) -> CheckResult {
        let (model, mut order) = (ReferenceModel::new(3, false), SessionOrderChecker::new(3));
        let (last, first) = signals.split_last().unwrap();
        for signal in first {
            order.check_signal(&model, signal).unwrap();
        }
        let finding = order.check_signal(&model, last);
        assert!(order.checked() > 0);
        finding
    }

    fn done(sequence: u64, result: u64) -> Acknowledgement {
        Acknowledgement::Done {
            session: 1,
            sequence,
            slot: 0,
            index: 0,
            result,
        }
    }

    #[test]
    fn a_result_never_changes() {
        let [one, again, other, next] = [done(0, 5), done(0, 5), done(0, 6), done(1, 6)];
        let feed = |node, reply| Signal::Acknowledged(Node(node), reply);
        after(&[feed(0, &one), feed(1, &next), feed(1, &again)]).unwrap();
        assert_eq!(
            after(&[feed(0, &one), feed(1, &other)])
                .unwrap_err()
                .to_string(),
            "r2 replied to request 0 of session 1 with a result that differs from an earlier reply \
             to the same request"
        );
    }

    #[test]
    fn execution_follows_log_order_within_a_boot() {
        let r1 = Node(0);
        let at = |slot, index| fact(r1, executed((slot, index), (1, 0)));
        after(&[at(0, 1), at(1, 0), Signal::Boot(r1), at(0, 1)]).unwrap();
        after(&[at(0, 1), at(0, 1)]).unwrap_err();
        after(&[at(0, 1), at(0, 0)]).unwrap_err();
    }

    #[test]
    fn operations_of_a_process_follow_program_order() {
        let ok = |process, slot, index| {
            Signal::Returned(process, leak(success(Return::Done, Some((slot, index)))))
        };
        let [early, read, late] = [ok(7, 3, 1), ok(7, 3, READ_INDEX), ok(7, 4, 0)];
        after(&[early, read, read, late]).unwrap();
        after(&[late, ok(8, 3, 1), ok(8, 3, READ_INDEX)]).unwrap();
        after(&[early, early]).unwrap_err();
        after(&[late, read]).unwrap_err();
        after(&[read, early]).unwrap_err();
    }
}
