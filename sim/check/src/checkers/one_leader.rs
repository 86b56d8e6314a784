//! The `one-leader` check: a term has at most one leader (Election Safety in the Raft paper).

use std::collections::BTreeMap;

use synod_adapter::ids::Node;
use synod_adapter::log_event::{LogEvent, LogEventKind};

use crate::checkers::log_checker::{LogChecker, LogRule, LogStep};
use crate::checkers::signal::CheckResult;

crate::reasons! {
    two_leaders(node: Replica, other: Replica, term: Term) =
        "{node} leads in term {term}, in which {other} has led too";
}

pub(crate) type OneLeaderChecker = LogChecker<OneLeader>;

/// The leader of each term.
#[derive(Clone, Default)]
pub(crate) struct OneLeader(BTreeMap<u64, Node>);

impl LogRule for OneLeader {
    const NAME: &'static str = "one-leader";
    const EVENTS: &'static [LogEventKind] = &[LogEventKind::Leader];

    fn check(&mut self, step: LogStep<'_>) -> CheckResult {
        for event in step.events {
            if let LogEvent::Leader(term) = *event {
                *step.checked += 1;
                let first = *self.0.entry(term).or_insert(step.node);
                if first != step.node {
                    return Err(two_leaders(step.node, first, term));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::reported_logs::testing::*;

    #[test]
    fn only_the_same_replica_may_lead_a_term_again() {
        let mut cluster = Cluster::<OneLeaderChecker>::new(3);
        cluster.all(&[1], &[Leader(1)]).all(&[2], &[Leader(2)]);
        cluster.restart(1, &[Leader(1)]).unwrap();
        let (_, message) = cluster.step(3, &[Leader(1)]).unwrap_err();
        assert_eq!(message, "r3 leads in term 1, in which r1 has led too");
    }
}
