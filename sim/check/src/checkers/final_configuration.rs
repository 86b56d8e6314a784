//! The `final-configuration` check: at the end of a run, healed replicas that have committed the same
//! log count the same voters.
//!
//! The check waits for the end because an engine may adopt a configuration when it appends, commits or
//! applies the entry. During the run, it finds only a configuration whose entry was replaced.
//!
//! **Exceptions:** A configuration that some replica adopted after its last append may still be on its
//! way to the others.

mod abandoned;

use synod_adapter::ids::Node;
use synod_adapter::log_event::{LogEvent, LogEventKind, ProtocolFamily};

use self::abandoned::Adoptions;
use crate::checkers::log_checker::{LogChecker, LogRule, LogStep};
use crate::checkers::reported_logs::ReportedLogs;
use crate::checkers::signal::CheckResult;
use crate::reason::FailureReason;

crate::reasons! {
    configurations_differ(node: Replica, other: Replica, index: Slot, voters: Detail, others: Detail) =
        "{node} and {other} have both committed their log up to its last entry {index}, but {node} \
         counts the voters {voters} and {other} counts {others}";
}

pub(crate) type FinalConfigurationChecker = LogChecker<FinalConfiguration>;

#[derive(Clone, Default)]
pub(crate) struct FinalConfiguration {
    /// The highest last index of a log whose replica reported a configuration.
    changed_at: Option<u64>,
    adoptions: Adoptions,
}

impl LogRule for FinalConfiguration {
    const NAME: &'static str = "final-configuration";
    const EVENTS: &'static [LogEventKind] = &[
        LogEventKind::Append,
        LogEventKind::Commit,
        LogEventKind::Configuration,
    ];
    const EXEMPT_FAMILIES: &'static [ProtocolFamily] = &[ProtocolFamily::MultiPaxos];

    fn check(&mut self, step: LogStep<'_>) -> CheckResult {
        let is_change = |event: &LogEvent| matches!(event, LogEvent::Configuration(_));
        if step.events.iter().any(is_change) {
            let last = step.logs.replica(step.node).log.last_index();
            self.changed_at = self.changed_at.max(last);
        }
        self.adoptions.check(&step)
    }

    fn check_end(&self, logs: &ReportedLogs, ready_core: &[Node]) -> Result<u64, FailureReason> {
        let settled = |node: &Node| {
            let replica = logs.replica(*node);
            let last = replica.log.last_index()?;
            let is_settled = replica.commit == Some(last) && self.changed_at < Some(last);
            is_settled.then_some((last, *node, *replica.configurations.last()?))
        };
        let mut settled: Vec<_> = ready_core.iter().filter_map(settled).collect();
        settled.sort_by_key(|(last, ..)| *last);
        let mut compared = 0;
        for (&(index, node, voters), &(last, other, others)) in
            settled.iter().zip(settled.iter().skip(1))
        {
            compared += u64::from(index == last);
            if index == last && voters != others {
                let (voters, others) = (voters.to_string(), others.to_string());
                return Err(configurations_differ(node, other, index, voters, others));
            }
        }
        Ok(compared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::reported_logs::testing::*;

    /// r1 adopts other voters in the step `adoption`. A snapshot then replaces its entry 2.
    fn after_replacement(adoption: &[LogEvent]) -> Cluster<FinalConfigurationChecker> {
        let mut cluster = Cluster::new(3);
        cluster
            .all(&[1, 2, 3], &[Term(1), append(1, 1)])
            .all(&[1], adoption);
        cluster.all(
            &[2, 3],
            &[Term(2), append(2, 2), append(3, 2), append(4, 2)],
        );
        cluster.all(&[2], &[Commit(4)]);
        cluster.all(
            &[1],
            &[Term(2), LogEvent::Snapshot { index: 3, term: 2 }, Commit(3)],
        );
        cluster
    }

    #[test]
    fn a_configuration_ends_with_its_entry() {
        let (change, catch_up) = (voters(&[1, 2], &[]), [append(4, 2), Commit(4)]);
        let mut stale = after_replacement(&[append(2, 1), change]);
        assert_eq!(kind(stale.step(1, &catch_up)), "counts_abandoned_voters");

        let mut reverted = after_replacement(&[append(2, 1), change]);
        reverted
            .all(&[1], &[voters(&[1, 2, 3], &[])])
            .step(1, &catch_up)
            .unwrap();

        let mut of_entry_1 = after_replacement(&[append(2, 1), Commit(1), change]);
        of_entry_1.step(1, &catch_up).unwrap();
    }

    #[test]
    fn a_configuration_must_reach_every_replica_with_the_same_log() {
        let mut cluster = Cluster::<FinalConfigurationChecker>::new(3);
        cluster.all(&[1, 2, 3], &[Term(1), append(1, 1), Commit(1)]);
        cluster.all(&[1, 2], &[voters(&[1, 2], &[])]);
        cluster.end(&[1, 2, 3]).unwrap();

        cluster
            .all(&[1, 2, 3], &[append(2, 1)])
            .all(&[1, 2], &[Commit(2)]);
        cluster.end(&[1, 2, 3]).unwrap();
        cluster.all(&[3], &[Commit(2)]);
        cluster.end(&[1, 2]).unwrap();
        assert_eq!(kind(cluster.end(&[1, 2, 3])), "configurations_differ");
    }
}
