//! The disk errors and lost messages of a whole run, condensed for the failure summary.
//!
//! A long run has thousands of them, and the decisive one may be old. Equal events therefore share
//! a line, and the lines most likely to matter are kept.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use synod_check::trace::event::Fate;
use synod_check::trace::shown::Shown;
use synod_check::trace::tale::Line;
use synod_core::world::tally::Effect;
use synod_reports::table::grouped;

/// The most lines of a section.
const GROUPS_MAX: usize = 8;
/// The most lines of a section about the failing slot, which leaves room for the other events.
const ABOUT_SLOT_MAX: usize = 4;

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
    first: &'a Line,
    last: &'a Line,
    count: u64,
}

/// Groups of events, by relevance and by what their events have in common.
#[derive(Default)]
struct Groups<'a>(BTreeMap<(Relevance, String), Group<'a>>);

impl<'a> Groups<'a> {
    fn add(&mut self, relevance: Relevance, key: String, line: &'a Line) {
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

/// The sections on disk errors and lost messages; empty if the run had none. `message` is the
/// failure's message, and `slot` the slot that it is about.
pub(super) fn sections(tale: &[Line], message: &str, slot: Option<u64>) -> String {
    let disk = disk_errors(tale, message, slot).section("Disk errors in the whole run");
    disk + &lost_messages(tale, slot).section("Lost or corrupted messages in the whole run")
}

fn is_about(line: &Line, slot: Option<u64>) -> bool {
    let both = line.about.slots.zip(slot);
    both.is_some_and(|((first, last), slot)| (first..=last).contains(&slot))
}

fn disk_errors<'a>(tale: &'a [Line], message: &str, slot: Option<u64>) -> Groups<'a> {
    let named: BTreeSet<&str> = message.split(|it: char| !it.is_alphanumeric()).collect();
    let mut groups = Groups::default();
    // A replica's first error after it accepted a value in the slot may have lost that accept.
    let mut has_accepted = BTreeSet::new();
    for line in tale {
        let Some(replica) = line.about.nodes.first().map(String::as_str) else {
            continue;
        };
        match line.about.kind.as_deref() {
            Some("votes") if is_about(line, slot) => _ = has_accepted.insert(replica),
            Some("disk-error") => {
                let relevance = if has_accepted.remove(replica) {
                    Relevance::AboutSlot
                } else if named.contains(replica) {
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

fn lost_messages(tale: &[Line], slot: Option<u64>) -> Groups<'_> {
    let mut groups = Groups::default();
    let mut previous = None;
    for line in tale {
        let effect = line.about.kind.as_deref().and_then(Effect::named);
        let is_overridden = std::mem::replace(&mut previous, effect) == Some(Effect::Override);
        let Some(cause) = effect.filter(|cause| is_loss(line, *cause)) else {
            continue;
        };
        let (relevance, key) = if is_about(line, slot) {
            (Relevance::AboutSlot, route_and_kind(line))
        } else if is_overridden || matches!(cause, Effect::Lose | Effect::Corrupt) {
            (Relevance::Targeted, route_and_kind(line))
        } else {
            (Relevance::Background, String::new())
        };
        groups.add(relevance, format!("{} {key}", cause.name()), line);
    }
    groups
}

/// Whether `cause` lost or corrupted the message. On a session link it may only have delayed it.
fn is_loss(line: &Line, cause: Effect) -> bool {
    let ending = |fate| format!(" {}: {}", Shown(fate), cause.name());
    let mut fates = [Fate::Lost, Fate::Damaged].into_iter();
    fates.any(|fate| line.text.ends_with(&ending(fate)))
}

/// The start of a line about a message, such as `r1 to r2 accept`. A corrupted message has its
/// length in place of a kind.
fn route_and_kind(line: &Line) -> String {
    let words = line.text.split(' ').take(4);
    words.filter(|word| word.parse::<u64>().is_err()).collect()
}

#[cfg(test)]
mod tests {
    use crate::card::card;
    use synod_sweep::job::{Report, execute};
    use synod_sweep::settings::{Item, Keep, Settings, Target};
    use synod_sweep::shelf;

    /// The first failing run of a scenario among 40 seeds, with its event log.
    fn first_failure(scenario: &str, bug: Option<&str>) -> Report {
        let settings = Settings {
            scenarios: vec![scenario.to_owned()],
            bug: bug.map(str::to_owned),
            ..Settings::default()
        };
        let name = shelf::select(&settings).expect("it loads").names.remove(0);
        let mut source = shelf::open(&settings).expect("it loads");
        let mut reports = (0..40).map(|seed| {
            let target = Target::Scenario(name.clone(), seed);
            let item = Item {
                number: 0,
                target,
                keep: Keep::Story,
            };
            execute(source.as_mut(), &settings, &item, &mut |_| ()).expect("it has a plan")
        });
        let failure = reports.find(|report| report.line.record.verdict.is_failure());
        failure.unwrap_or_else(|| panic!("{scenario} does not fail with {bug:?}"))
    }

    /// The summary of a script that fails its last step, seconds after `steps`.
    fn summary_of(steps: &str) -> String {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("x.toml");
        let text = format!(
            "format = 1;title = 't';why = 'w';workload.rate = '40/s';heal.at = '9s';{steps};\
             [[step]];at = '8s';expect = {{ halted = 'r1', within = '100ms' }}"
        );
        std::fs::write(&file, text.replace(';', "\n")).expect("it is writable");
        card(&first_failure(&file.to_string_lossy(), None), "synod")
    }

    #[test]
    fn an_early_disk_error_or_full_disk_is_shown() {
        let summary = summary_of(
            "[[step]];at = '1s';hold = '300ms';disk-full = 'r2';\
             [[step]];at = '2s';hold = '300ms';sync-failure = 'r3'",
        );
        assert!(
            summary.contains(" of r2 fails: the disk is full"),
            "{summary}"
        );
        assert!(
            summary.contains("a sync of r3 fails: I/O error"),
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
            let losses: Vec<&str> = summary
                .lines()
                .filter(|it| it.contains("is lost"))
                .collect();
            assert_eq!(losses.len(), 2, "{summary}");
            assert!(losses[0].contains("r2 to r3 prepare"), "{summary}");
            assert!(
                losses[1].contains("network.loss (the last of "),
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
            let summary = card(&first_failure("storage/failed-sync", Some(bug)), "synod");
            let section = summary.split("Disk errors in the whole run").nth(1);
            let section = section.and_then(|rest| rest.split("\n\n").next());
            assert!(
                section.is_some_and(|it| it.contains("a sync of r")),
                "{summary}"
            );
        }
    }
}
