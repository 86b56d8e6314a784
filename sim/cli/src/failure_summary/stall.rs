//! Counts what the replicas kept doing during a liveness failure.
//!
//! The cause of a stall is usually an event that repeats without effect, or one that never occurs.
//! A count of all events in the steady state shows both.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::time::Instant;
use synod_check::trace::event_record::EventKind;
use synod_check::trace::event_record::EventKind::{Apply, Delivery, Install};
use synod_reports::table::grouped;

use super::lines::{Entry, is_replica};
use super::rows::shortened;
use super::section;
use super::suspects::Suspects;

/// The maximum number of rows in the section.
const ROWS_MAX: usize = 14;

/// Events of one type.
struct Activity<'a> {
    count: u64,
    latest: &'a Entry,
    /// The replicas at which the events occurred.
    replicas: BTreeSet<&'a str>,
}

/// Returns the section that counts the events of the steady state. That is the second half of the
/// time since the last fault or the suspect's last progress, so the recovery from it is left out.
pub(super) fn activity_section(log: &[Entry], suspects: &Suspects) -> String {
    let replica = suspects.replica.as_deref().unwrap_or_default();
    let is_change = |line: &&Entry| {
        matches!(line.kind(), EventKind::Fault(..)) || line.is_step_of(replica, &[Apply, Install])
    };
    let (Some(change), Some(end)) = (log.iter().rfind(is_change).or(log.first()), log.last())
    else {
        return String::new();
    };
    let since = Instant(change.time.0.midpoint(end.time.0));
    let steady_state = &log[log.partition_point(|line| line.time <= since)..];
    let heading = format!("Everything that the replicas did after {since} s (count, last example)");
    section(&heading, activity(steady_state, replica))
}

/// Counts the events of `log` by type, those of `suspect` apart from those of its peers.
fn activity(log: &[Entry], suspect: &str) -> Vec<String> {
    let mut by_type: BTreeMap<_, Activity<'_>> = BTreeMap::new();
    for line in log {
        let Some(replica) = line.actor().filter(|name| is_replica(name)) else {
            continue;
        };
        let is_counted = match line.kind() {
            Delivery => line.client().is_some(),
            EventKind::MessageFault(_) => line.is_loss() && line.client().is_none(),
            EventKind::FileSync
            | EventKind::DirectorySync
            | EventKind::Execution
            | EventKind::Commit(_) => false,
            _ => !line.is_note(),
        };
        if !is_counted {
            continue;
        }
        let (is_send, is_rejection) = (line.is(EventKind::Send), line.is_rejection());
        let event_type = (line.about.kind.as_deref(), is_send, is_rejection);
        let activity = by_type.entry((replica == suspect, event_type));
        let activity = activity.or_insert_with(|| Activity {
            count: 0,
            latest: line,
            replicas: BTreeSet::new(),
        });
        activity.count += 1;
        activity.latest = line;
        activity.replicas.insert(replica);
    }
    let mut ranked: Vec<_> = by_type.into_iter().collect();
    ranked.sort_by_key(|((is_suspect, _), activity)| Reverse((*is_suspect, activity.count)));
    let mut rows: Vec<String> = (ranked.iter().take(ROWS_MAX))
        .map(|(_, activity)| activity.row())
        .collect();
    if ranked.len() > ROWS_MAX {
        rows.push(format!("and {} rarer types", ranked.len() - ROWS_MAX));
    }
    rows
}

impl Activity<'_> {
    fn row(&self) -> String {
        let example = shortened(&self.latest.text);
        let mut row = format!("{:>6} x {example}", grouped(self.count));
        let others = self.replicas.iter().copied();
        let others: Vec<&str> =
            (others.filter(|name| Some(*name) != self.latest.actor())).collect();
        if !others.is_empty() {
            row.push_str(&format!(" (also {})", others.join(", ")));
        }
        row
    }
}
