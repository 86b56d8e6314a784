//! The disk errors and lost messages of a whole run, condensed for the failure summary.
//!
//! A long run has thousands of them, and the decisive one may be old. Equal events therefore share
//! a line, and the lines most likely to matter are kept.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use synod_check::trace::event_record::{EventKind, MessageContent};
use synod_core::world::counters::Effect;
use synod_reports::table::grouped;

use super::lines::Entry;
use super::suspects::Suspects;

/// The maximum number of lines in a section.
const GROUPS_MAX: usize = 5;
/// The maximum number of lines about the failing slot, which leaves room for the other events.
const ABOUT_SLOT_MAX: usize = 2;

/// How likely an event is to have caused the failure, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Relevance {
    Background,
    /// A loss by a targeted fault, or a disk error of a replica that the failure names.
    Targeted,
    AboutSlot,
}

/// Events that share a line.
struct Group<'a> {
    first: &'a Entry,
    last: &'a Entry,
    count: u64,
}

/// Groups of events, by relevance and by what their events have in common.
#[derive(Default)]
struct Groups<'a>(BTreeMap<(Relevance, String), Group<'a>>);

impl<'a> Groups<'a> {
    fn add(&mut self, relevance: Relevance, key: String, line: &'a Entry) {
        let new = Group {
            first: line,
            last: line,
            count: 0,
        };
        let group = self.0.entry((relevance, key)).or_insert(new);
        group.last = line;
        group.count += 1;
    }

    fn section(&self, title: &str) -> String {
        let total: u64 = self.0.values().map(|group| group.count).sum();
        if total == 0 {
            return String::new();
        }
        let mut ranked: Vec<_> = self
            .0
            .iter()
            .map(|((relevance, _), group)| (*relevance, group))
            .collect();
        ranked.sort_by_key(|(relevance, group)| Reverse((*relevance, group.last.number)));
        let (about_slot, others): (Vec<_>, Vec<_>) = ranked
            .into_iter()
            .partition(|(relevance, _)| *relevance == Relevance::AboutSlot);
        let kept = about_slot.into_iter().take(ABOUT_SLOT_MAX).chain(others);
        let mut kept: Vec<&Group<'_>> = kept.take(GROUPS_MAX).map(|(_, group)| group).collect();
        kept.sort_by_key(|group| group.last.number);

        let mut out = format!("\n{title} ({}):\n", grouped(total));
        for Group { first, last, count } in &kept {
            let last = &last.line;
            out.push_str(&match count {
                1 => format!("  {last}\n"),
                _ => format!(
                    "  {last} (the last of {} since {} #{})\n",
                    grouped(*count),
                    first.time,
                    first.number
                ),
            });
        }
        let omitted = total - kept.iter().map(|group| group.count).sum::<u64>();
        if omitted > 0 {
            out.push_str(&format!("  and {} more\n", grouped(omitted)));
        }
        out
    }
}

/// Returns the sections on disk errors and lost messages, which are empty if the run had none.
pub(super) fn sections(log: &[Entry], suspects: &Suspects) -> String {
    let (named, slot) = (&suspects.mentions.replicas, suspects.slot());
    let disk = disk_errors(log, named, slot).section("Disk errors in the whole run");
    disk + &lost_messages(log, slot).section("Dropped or corrupted messages in the whole run")
}

fn is_about(line: &Entry, slot: Option<u64>) -> bool {
    // A promise covers all later slots, so it is seldom about the failing one.
    slot.is_some_and(|slot| line.covers(slot)) && !line.is_promise_message()
}

fn disk_errors<'a>(log: &'a [Entry], named: &[String], slot: Option<u64>) -> Groups<'a> {
    let mut groups = Groups::default();
    // A replica's first error after it accepted a value in the slot may have lost that accept.
    let mut has_accepted = BTreeSet::new();
    for line in log {
        let Some(replica) = line.about.nodes.first().map(String::as_str) else {
            continue;
        };
        match line.kind() {
            EventKind::Accept if is_about(line, slot) => _ = has_accepted.insert(replica),
            EventKind::DiskError => {
                let relevance = if has_accepted.remove(replica) {
                    Relevance::AboutSlot
                } else if named.iter().any(|name| name == replica) {
                    Relevance::Targeted
                } else {
                    Relevance::Background
                };
                groups.add(relevance, line.text.clone(), line);
            }
            _ => {}
        }
    }
    groups
}

fn lost_messages(log: &[Entry], slot: Option<u64>) -> Groups<'_> {
    let mut groups = Groups::default();
    let mut previous = None;
    for line in log {
        let effect = line.about.kind.as_deref();
        let is_overridden =
            std::mem::replace(&mut previous, effect) == Some(Effect::Override.name());
        let Some(cause) = effect.filter(|_| line.is_loss()) else {
            continue;
        };
        let (relevance, key) = if is_about(line, slot) {
            (Relevance::AboutSlot, route_and_kind(line))
        } else if is_overridden
            || matches!(Effect::named(cause), Some(Effect::Lose | Effect::Corrupt))
        {
            (Relevance::Targeted, route_and_kind(line))
        } else {
            (Relevance::Background, String::new())
        };
        groups.add(relevance, format!("{cause} {key}"), line);
    }
    groups
}

/// Returns the sender, the receiver and the type of a message that a fault affected.
fn route_and_kind(line: &Entry) -> String {
    let kind = match &line.event.message {
        Some(MessageContent::Promise) => Some("promise"),
        Some(MessageContent::Accepted(_)) => Some("accepted"),
        Some(MessageContent::Peer(kind)) => Some(&kind[..]),
        Some(MessageContent::Client(name) | MessageContent::Rejection(name)) => name.as_deref(),
        _ => None,
    };
    format!("{:?} {kind:?}", line.about.nodes)
}

#[cfg(test)]
mod tests {
    use crate::failure_summary::tests::{first_failure, rows_of, summarize, summary_of_script};

    /// Returns the summary of a script whose last step fails, seconds after `steps`.
    fn summary_of(steps: &str) -> String {
        let lines = format!(
            "workload.rate = '40/s';heal.at = '9s';{steps};\
             [[step]];at = '8s';expect = {{ halted = 'r1', within = '100ms' }}"
        );
        summary_of_script(&lines, None)
    }

    #[test]
    fn an_early_disk_error_or_full_disk_is_shown() {
        let summary = summary_of(
            "[[step]];at = '1s';hold = '300ms';disk-full = 'r2';\
             [[step]];at = '2s';hold = '300ms';sync-failure = 'r3'",
        );
        assert!(
            summary.contains("at r2: write fails: the disk is full"),
            "{summary}"
        );
        assert!(
            summary.contains("at r3: sync fails: I/O error"),
            "{summary}"
        );
    }

    #[test]
    fn one_targeted_loss_is_shown_among_hundreds() {
        for fault in [
            "[[step]];lose = { from = 'r2', to = 'r3', kind = 'prepare', nth = 1 }",
            "[[override]];message = { from = 'r2', to = 'r3', kind = 'prepare' };lost = true",
        ] {
            let summary = summary_of(&format!(
                "network.loss = '10%';{fault};[[step]];campaign = 'r2'"
            ));
            let losses = rows_of(&summary, "Dropped or corrupted messages");
            assert_eq!(losses.len(), 2, "{summary}");
            assert!(losses[0].contains("r2 to r3: prepare"), "{summary}");
            assert!(
                losses[1].contains("(network.loss) (the last of "),
                "{summary}"
            );
        }
    }

    #[test]
    fn a_run_without_errors_or_losses_has_neither_section() {
        let summary = summary_of("[[step]];pause = 'r2'");
        assert!(!summary.contains("in the whole run"), "{summary}");
    }

    #[test]
    fn the_failed_sync_behind_an_injected_bug_is_shown() {
        for bug in ["fsync-retry-trusted", "fsync-error-ignored"] {
            let summary = summarize(&first_failure("storage/failed-sync", Some(bug)));
            let errors = rows_of(&summary, "Disk errors in the whole run");
            assert!(
                errors.iter().any(|row| row.contains(": sync fails")),
                "{summary}"
            );
        }
    }
}
