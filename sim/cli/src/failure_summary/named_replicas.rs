//! Selects the events that gave each replica in a failure's message its state. If two replicas
//! disagree, either can be the wrong one.

use synod_adapter::LogEventKind::{self, Append, Configuration, Snapshot, Term, Vote};
use synod_check::trace::event_record::EventKind::{Accept, Apply, Execution, Install, Promise};

use super::lines::Entry;
use super::log_events::LOG_CHANGES;
use super::steps;
use super::suspects::Suspects;

/// The row limit that the replicas other than the suspect share. Each gets at least one row.
const ROWS: usize = 10;

/// Returns the positions in `log` of the events that bear on the named replicas.
pub(super) fn select(log: &[Entry], suspects: &Suspects) -> Vec<usize> {
    let mut selected = Vec::new();
    for replica in suspects.others() {
        let share = ROWS.div_ceil(suspects.others().count());
        selected.extend(origins(log, suspects, replica).take(share));
    }
    for replica in &suspects.mentions.bystanders {
        selected.extend(origins(log, suspects, replica).next());
    }
    if suspects.mentions.is_about_voters {
        for replica in &suspects.mentions.replicas {
            let adopts = |line: &Entry| line.reports(&[Configuration]) && line.involves(replica);
            let adoption = log.iter().rposition(adopts);
            selected.extend(adoption.and_then(|at| steps::input(log, at)));
            selected.extend(adoption);
        }
    }
    selected
}

/// Returns the last event at `replica` that changed each part of its state, the most relevant first.
fn origins(log: &[Entry], suspects: &Suspects, replica: &str) -> impl Iterator<Item = usize> {
    let latest = |wanted: &dyn Fn(&Entry) -> bool| {
        let is_wanted = |line: &Entry| line.actor() == Some(replica) && wanted(line);
        log.iter().rposition(is_wanted)
    };
    let of_slot = |wanted: &dyn Fn(&Entry) -> bool| {
        let slot = suspects.slot()?;
        latest(&|line| line.covers(slot) && wanted(line))
    };
    let copy = of_slot(&|line| line.is(Accept) || line.reports(&[Append]));
    let end_of_log = || {
        suspects.slot()?;
        latest(&|line| line.is(Accept) || line.reports(&LOG_CHANGES))
    };
    let applied = of_slot(&|line| line.is(Apply) || line.reports(&[LogEventKind::Apply]));
    let installs = |line: &Entry| line.is(Install) || line.reports(&[Snapshot]);
    let found = [
        copy.or_else(end_of_log),
        applied,
        latest(&|line| line.is(Promise) || line.reports(&[Term, Vote])),
        applied.and_then(|at| steps::previous(log, at, installs)),
        of_slot(&|line| line.is(Execution)),
        latest(&|line| line.is_stop_of(replica)),
        latest(&Entry::is_disruption),
        copy.and_then(|at| steps::input(log, at)),
    ];
    found.into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use synod_adapter::{LogEvent, Node, Voters};
    use synod_check::reason::Involved;

    use super::*;
    use crate::failure_summary::causes;
    use crate::failure_summary::suspects::Mentions;
    use crate::failure_summary::tests::TestLog;

    #[test]
    fn every_named_replica_is_followed_and_no_other() {
        let mut log = TestLog::new();
        for node in (0..5).map(Node) {
            log.report(node, LogEvent::Term(4));
            log.report(node, LogEvent::Configuration(Voters::new([node])));
        }
        let log = log.entries();
        let mut failure = Involved::of_message("", "r1, r2 and r3 count different voters");
        failure.circumstances.push("only r4 agrees".to_owned());
        let suspects = Suspects::of_final_state(Mentions::of(&failure));
        let selected = causes::select(&log, &suspects);
        let expected = [
            "r1 counts the voters r1",
            "r2 is in term 4",
            "r2 counts the voters r2",
            "r3 is in term 4",
            "r3 counts the voters r3",
            "r4 is in term 4",
        ];
        assert_eq!(
            Vec::from_iter(selected.iter().map(|at| &log[*at].text)),
            expected
        );
    }
}
