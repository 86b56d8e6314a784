//! The card of a failing run: where it ended, what led there, what each replica was, and what to type
//! next. One screen.

mod io_faults;

use std::collections::BTreeSet;

use synod_check::trace::tale::{Depth, Line};
use synod_check::verdict::histories::LINEARIZABILITY;
use synod_core::world::tally::Effect;
use synod_linearizability::checker::answer::text::said;
use synod_linearizability::history::recorded::Recorded;
use synod_sweep::job::Report;
use synod_sweep::page::run::{read_back, why};

use crate::narrow::Narrow;

/// So many lines of what led there.
const LINES: usize = 20;
/// Of each kind of what was before them at most so many.
const EARLIER: usize = 5;

/// The card. `again` is the command that replays this run.
#[must_use]
pub fn card(report: &Report, again: &str) -> String {
    let mut out = String::new();
    let message = report.line.record.message.as_deref().unwrap_or_default();
    let unexplained = unexplained(report, message);
    let tale = match &unexplained {
        Some((place, _)) => &report.tale[..=*place],
        None => &report.tale,
    };
    let Some(last) = tale.last() else {
        return out;
    };
    let seen = unexplained.map_or_else(String::new, |(_, seen)| seen);
    let what = if seen.is_empty() { &last.text } else { &seen };
    out.push_str(&format!(
        "  at       event #{}, {} s: {what}\n",
        last.number, last.time
    ));
    let focus = focus(message);
    let asked = asked(tale, last);
    let mut named = named(tale, message);
    let slot = named.iter().find_map(|line| line.about.slots);
    let slot = slot.map(|(slot, _)| Narrow::to_slot(slot));
    named.extend(self::named(tale, &seen));
    let touching: Vec<&Line> = tale
        .iter()
        // Of a replica, or of everything, the wire says too much.
        .filter(|line| {
            focus.wants(line) && (focus.is_narrow() || line.depth == Depth::Story)
                || is_of_all(line)
                || slot.as_ref().is_some_and(|slot| slot.wants(line))
                || asked.is_some_and(|(client, key, since)| {
                    line.number >= since
                        && line.about.nodes.contains(client)
                        && line.text.contains(key)
                })
        })
        .collect();
    let latest = latest(&touching);
    let first = latest.first().map_or(0, |(line, _)| line.number);
    let before: Vec<&Line> = touching
        .iter()
        .copied()
        .filter(|line| line.number < first)
        .collect();
    out.push_str(&io_faults::sections(
        tale,
        message,
        focus.slot().or(slot.as_ref().and_then(Narrow::slot)),
    ));
    let mut section = |title: &str, lines: &[(&Line, usize)]| {
        if !lines.is_empty() {
            out.push_str(&format!("\n{title}:\n"));
        }
        for (line, times) in lines {
            let times = match times {
                1 => String::new(),
                times => format!(" ({times} times)"),
            };
            out.push_str(&format!("  {line}{times}\n"));
        }
    };
    section(
        "How it began, and faults before the last events",
        &once(telling(&before, &focus, &named)),
    );
    let what = match focus.options() {
        nothing if nothing.is_empty() => " in all".to_owned(),
        options => format!(" with{options}"),
    };
    let (shown, all) = (latest.len(), touching.len());
    section(&format!("The last {shown} of {all} events{what}"), &latest);
    if message.contains("durable") {
        section(
            "Its last syncs, and what its disk refused",
            &once(last_syncs(tale, message)),
        );
    }
    let is_end = tale.len() == report.tale.len();
    if !report.replicas.is_empty() {
        let when = if is_end { "then" } else { "in the end" };
        out.push_str(&format!("\nThe replicas {when}:\n"));
    }
    for replica in &report.replicas {
        out.push_str(&format!("  {replica}\n"));
    }
    let until = if is_end {
        String::new()
    } else {
        format!(" --until '#{}'", last.number)
    };
    out.push_str("\nA number after # is a `time` of the history. Next:\n");
    for (options, what) in [
        (focus.options(), "all of that"),
        (" -v".to_owned(), "the whole story; -vv with every message"),
        (
            format!(" --from '#{}'{until}", last.number.saturating_sub(200)),
            "all of the last 200 events",
        ),
        (
            " --out DIR".to_owned(),
            "report.html, history.jsonl, tale.txt and repro.toml",
        ),
    ] {
        if !options.is_empty() {
            out.push_str(&format!("  {again}{options}    {what}\n"));
        }
    }
    out
}

/// Of a history that no order explains: the line at which a client hears what has no place, and what that is
/// in the clients' words. The page of the run opens there.
fn unexplained(report: &Report, message: &str) -> Option<(usize, String)> {
    let by_audit = format!("({LINEARIZABILITY})");
    let is_of_history = report.line.record.check.as_deref() == Some(LINEARIZABILITY);
    let lines = report.history.as_ref();
    let history = read_back(lines.filter(|_| is_of_history || message.contains(&by_audit))?)?;
    let why = why(message, &history)?;
    // Where a run forks, an event may have the number of another.
    let line_of = |of: &Recorded, time: u64| {
        let process = history.processes.get(of.process as usize)?;
        let names = [format!(" as {process}: "), format!(" as {process} ")];
        let is_it = |line: &Line| names.iter().any(|name| line.text.contains(name));
        let mut tale = report.tale.iter();
        tale.position(|line| line.number == time && is_it(line))
    };
    let client = |of: &Recorded| {
        let line = line_of(of, of.call).and_then(|place| report.tale[place].about.nodes.first());
        line.cloned().unwrap_or_default()
    };
    let stuck = &history.operations[why.operation as usize];
    Some((line_of(stuck, stuck.ret)?, said(&history, &why, client)))
}

/// Lines that are told once each.
fn once(lines: Vec<&Line>) -> Vec<(&Line, usize)> {
    lines.into_iter().map(|line| (line, 1)).collect()
}

/// The last of these, each with how often it was told in a row. What clients ask and hear is told each
/// time: whether two of their operations overlap is to be seen here.
fn latest<'a>(lines: &[&'a Line]) -> Vec<(&'a Line, usize)> {
    let of_client = |line: &Line| line.about.nodes.iter().any(|name| name.starts_with('c'));
    let mut last: Vec<(&Line, usize)> = Vec::new();
    for line in lines.iter().rev() {
        if let Some((next, times)) = last.last_mut()
            && next.text == line.text
            && !of_client(line)
        {
            *times += 1;
        } else if last.len() == LINES {
            break;
        } else {
            last.push((line, 1));
        }
    }
    last.reverse();
    last
}

/// The client that hears something in the last event, of which key, and the event at which it asked for
/// that.
fn asked<'a>(tale: &[Line], last: &'a Line) -> Option<(&'a String, &'a String, u64)> {
    let ([client], Some(key)) = (&last.about.nodes[..], &last.about.key) else {
        return None;
    };
    let asks = |line: &&Line| {
        line.about.kind.as_deref() == Some("asks")
            && line.about.nodes.contains(client)
            && line.about.key.as_ref() == Some(key)
    };
    Some((client, key, tale.iter().rev().find(asks)?.number))
}

/// The first that is told of each value and each place in the log that a message names: p2.117, 32.0.
/// Of a place that is what is chosen in its slot, too: nothing may have been done there.
fn named<'a>(tale: &'a [Line], message: &'a str) -> Vec<&'a Line> {
    let is_name = |word: &&str| {
        let numbers = word.trim_start_matches('p').split_once('.');
        numbers.is_some_and(|(one, two)| one.parse::<u32>().is_ok() && two.parse::<u32>().is_ok())
    };
    let words = message.split(|it: char| !it.is_alphanumeric() && it != '.');
    let names: BTreeSet<&str> = words
        .map(|word| word.trim_matches('.'))
        .filter(is_name)
        .collect();
    let first = |name: &'a str| {
        let slot = name.split('.').next().unwrap_or_default();
        let chosen = format!(" that slot {slot} is ");
        let names_it = move |line: &&Line| {
            let mut words = line.text.split([' ', ';', ',']);
            line.depth == Depth::Story
                && (words.any(|word| word == name) || line.text.contains(&chosen))
        };
        tale.iter().filter(names_it).take(EARLIER)
    };
    names.into_iter().flat_map(first).collect()
}

/// The last syncs of the replica that a message is about, those that failed and other failures of its disk
/// too, and the last of its directory.
fn last_syncs<'a>(tale: &'a [Line], message: &str) -> Vec<&'a Line> {
    let of = message
        .split_whitespace()
        .next()
        .map(Narrow::to_node)
        .unwrap_or_default();
    let of = &of;
    let latest = |kinds: &'static [&'static str]| {
        let is_one = move |line: &&Line| {
            let kind = line.about.kind.as_deref();
            kind.is_some_and(|kind| kinds.contains(&kind)) && of.wants(line)
        };
        tale.iter().rev().filter(is_one)
    };
    let directory = latest(&["sync-directory"]).next();
    let files = latest(&["sync", "disk-error"]).take(EARLIER);
    let mut last: Vec<&Line> = files.chain(directory).collect();
    last.sort_by_key(|line| line.number);
    last
}

/// What explains most of a long story: what is told of what is named, or else how a slot or key began;
/// the last harm that was done to disks, and the last other faults.
fn telling<'a>(lines: &[&'a Line], focus: &Narrow, named: &[&'a Line]) -> Vec<&'a Line> {
    let end = lines.last().map_or(0, |line| line.number);
    // A promise speaks of all slots from one on: it says nothing of how one of them began.
    let is_of_one = |line: &Line| line.about.slots.is_none_or(|(from, to)| from == to);
    let begins = lines.iter().filter(|line| {
        named.is_empty() && focus.is_narrow() && focus.wants(line) && is_of_one(line)
    });
    let harm = lines.iter().rev().filter(|line| is_harm(line));
    let faults = lines.iter().rev().filter(|line| {
        let kind = line.about.kind.as_deref();
        kind.is_some_and(|kind| ["begins", "happens"].contains(&kind))
    });
    let mut told: Vec<&Line> = begins
        .take(EARLIER)
        .chain(named.iter().filter(|line| line.number <= end))
        .chain(harm.take(EARLIER))
        .chain(faults.take(EARLIER))
        .copied()
        .collect();
    told.sort_by_key(|line| line.number);
    // Two events can share a number: where a fork begins.
    told.dedup();
    told
}

/// A disk has lost something, or holds it wrong.
fn is_harm(line: &Line) -> bool {
    let kind = line.about.kind.as_deref();
    line.depth == Depth::Story && kind.is_some_and(|kind| Effect::named(kind).is_some())
}

/// What matters whatever a failure is about: faults that begin, end or happen, harm to disks, who leads
/// and who does no more, starts and ends of replicas.
fn is_of_all(line: &Line) -> bool {
    let of_replicas =
        |names: &[String]| !names.is_empty() && names.iter().all(|name| name.starts_with('r'));
    is_harm(line)
        || line.depth == Depth::Story
            && match line.about.kind.as_deref() {
                Some(kind) => ["begins", "ends", "happens", "leads", "steps-down"].contains(&kind),
                None => line.about.key.is_none() && of_replicas(&line.about.nodes),
            }
}

/// What a check's message is about: a slot before a key, and a key before a replica.
#[must_use]
pub fn focus(message: &str) -> Narrow {
    let bare = |word: &str| {
        let is_edge = |it: char| !it.is_ascii_alphanumeric();
        word.trim_matches(is_edge).to_owned()
    };
    let words: Vec<String> = message.split_whitespace().map(bare).collect();
    let after = |name: &str| {
        let at = words.iter().position(|word| word == name)?;
        words.get(at + 1)
    };
    if let Some(slot) = after("slot").and_then(|slot| slot.parse().ok()) {
        return Narrow::to_slot(slot);
    }
    if let Some(key) = after("key") {
        return Narrow::to_key(key);
    }
    let is_node = |word: &&String| {
        word.strip_prefix('r')
            .is_some_and(|number| number.parse::<u8>().is_ok())
    };
    // One that halted, before others that are named.
    let halted = words.windows(3).find_map(|words| match words {
        [node, has, halted] if has == "has" && halted == "halted" => Some(node),
        _ => None,
    });
    let node = halted.or_else(|| words.iter().find(is_node));
    node.map_or_else(Narrow::default, |node| Narrow::to_node(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::about::About;
    use synod_reports::line::ResultLine;
    use synod_reports::record::{RunRecord, Verdict};

    #[test]
    fn the_last_that_touch_it_are_shown_with_the_replicas_and_what_to_type() {
        let line = |number: u64| Line {
            depth: Depth::Wire,
            time: Instant(number * 1_000_000),
            number,
            about: About {
                slots: Some((number % 2, number % 2)),
                ..About::default()
            },
            state: None,
            text: format!("it was {number}"),
        };
        let mut record = RunRecord::blank("a/b", 1, Verdict::Safety);
        record.message = Some("r1 has another value in slot 1 than r2".to_owned());
        let report = Report {
            tale: (0..61).map(line).collect(),
            replicas: vec!["r1 up, boot 1".to_owned()],
            ..Report::new(0, ResultLine::new(record))
        };
        let card = card(&report, "synod replay x.toml");
        let has = |part: &str| assert!(card.contains(part), "{part}: {card}");
        has("event #60, 0.060000 s: it was 60\n");
        has("faults before the last events:\n  0.001000 #1 it was 1\n");
        has("#9 it was 9\n\nThe last 20 of 30 events with --slot 1:\n  0.021000 #21 it was 21\n");
        has("  0.059000 #59 it was 59\n\nThe replicas then:\n  r1 up, boot 1\n");
        has("  synod replay x.toml --slot 1    all of that\n");
        assert_eq!(card.matches("it was").count(), 1 + EARLIER + LINES);
        // What is said again and again takes one line.
        let mut tale: Vec<Line> = (0..25).map(line).collect();
        for line in &mut tale[10..23] {
            "again".clone_into(&mut line.text);
        }
        let lines: Vec<&Line> = tale.iter().collect();
        let last: Vec<_> = latest(&lines)
            .iter()
            .map(|(line, times)| (line.number, *times))
            .collect();
        assert_eq!(last[..3], [(0, 1), (1, 1), (2, 1)]);
        assert_eq!(last[10..], [(22, 13), (23, 1), (24, 1)]);
        // A fault, a leader and a death are shown whatever the failure is about; a vote elsewhere is not.
        for (kind, node, is_shown) in [
            (Some("begins"), None, true),
            (Some("leads"), Some("r2"), true),
            (None, Some("r3"), true),
            (Some("misdirected-write"), Some("r2"), true),
            (Some("votes"), Some("r3"), false),
            (None, Some("c3"), false),
        ] {
            let mut other = line(7);
            other.depth = Depth::Story;
            other.about = About {
                kind: kind.map(str::to_owned),
                nodes: node.map(str::to_owned).into_iter().collect(),
                ..About::default()
            };
            assert_eq!(is_of_all(&other), is_shown, "{kind:?} {node:?}");
        }
        // Of the replica that a message is about, and not of others.
        let mut synced = [line(1), line(2), line(3), line(4)];
        let kinds = ["sync-directory", "sync", "sync", "disk-error"];
        for ((line, node), kind) in synced.iter_mut().zip(["r1", "r2", "r1", "r1"]).zip(kinds) {
            line.about.kind = Some(kind.to_owned());
            line.about.nodes = vec![node.to_owned()];
        }
        let of_r1 = last_syncs(&synced, "r1 says that it voted before that vote is durable");
        assert_eq!(of_r1, [&synced[0], &synced[2], &synced[3]]);
        // Damage is told however long ago it was, and a fault that began before five others is not.
        let old = |number: u64, kind: &str| {
            let mut old = line(number);
            old.depth = Depth::Story;
            old.about = About {
                kind: Some(kind.to_owned()),
                ..About::default()
            };
            old
        };
        let mut lines = vec![old(1, "bit-rot"), old(2, "happens")];
        lines.extend((3..8).map(|number| old(number, "begins")));
        let told = telling(&lines.iter().collect::<Vec<_>>(), &Narrow::to_slot(1), &[]);
        let told: Vec<u64> = told.iter().map(|line| line.number).collect();
        assert_eq!(told, [1, 3, 4, 5, 6, 7]);
        // A value that is named is followed to where it came from.
        let mut tale = [line(1), line(2), line(3), line(4)];
        let texts = [
            "c1 asks: put k p1.17",
            "of p1.171",
            "r1 votes for p1.17;",
            "p1.17",
        ];
        for (line, text) in tale.iter_mut().zip(texts) {
            (line.depth, line.text) = (Depth::Story, text.to_owned());
        }
        let told = named(&tale, "a read shows no tag p1.17;, and, at 1.r2 in 6s");
        assert_eq!(told, [&tale[0], &tale[2], &tale[3]]);
        // So is what was chosen at a place that is named.
        tale[1].text = "r2 knows that slot 36 is no operation".to_owned();
        let told = named(
            &tale,
            "r3 executes request 17 at place 42.0, and r3 acknowledged it at 36.0",
        );
        assert_eq!(told, [&tale[1]]);
        let nothing = Report::new(0, ResultLine::new(report.line.record));
        assert_eq!(super::card(&nothing, "x"), "", "nothing was recorded");
    }

    #[test]
    fn each_answer_of_a_client_is_shown_when_it_came() {
        let line = |number: u64, node: &str, text: &str| Line {
            depth: Depth::Story,
            time: Instant(number),
            number,
            about: About {
                nodes: vec![node.to_owned()],
                ..About::default()
            },
            state: None,
            text: text.to_owned(),
        };
        let tale = [
            line(1, "c1", "c1 hears as 0: done"),
            line(2, "c1", "c1 hears as 0: done"),
            line(3, "r1", "r1 is paused"),
            line(4, "r1", "r1 goes on"),
            line(5, "r1", "r1 is paused"),
            line(6, "r1", "r1 is paused"),
        ];
        let last = latest(&tale.iter().collect::<Vec<_>>());
        let last: Vec<_> = last
            .iter()
            .map(|(line, times)| (line.number, *times))
            .collect();
        assert_eq!(last, [(1, 1), (2, 1), (3, 1), (4, 1), (6, 2)]);
    }

    #[test]
    fn what_no_order_explains_is_shown_where_a_client_saw_it() {
        let tale = [
            ("c1", "c1 asks as 0: put k p0.1"),
            ("c1", "c1 hears as 0: done"),
            ("c2", "c2 asks as 1: put k p1.2"),
            ("c2", "c2 hears as 1: done"),
            ("c3", "c3 asks as 12: get k"),
            ("c3", "c3 hears as 12: p0.1"),
            ("r1", "r1 is paused"),
        ];
        let line = |(number, (node, text)): (u64, &(&str, &str))| Line {
            depth: Depth::Story,
            time: Instant(number * 1_000_000),
            number,
            about: About {
                nodes: vec![(*node).to_owned()],
                key: node.starts_with('c').then(|| "k".to_owned()),
                ..About::default()
            },
            state: None,
            text: (*text).to_owned(),
        };
        let heard = [
            (0, "write", "invoke", r#""p0.1""#),
            (0, "write", "ok", r#""p0.1""#),
            (1, "write", "invoke", r#""p1.2""#),
            (1, "write", "ok", r#""p1.2""#),
            (12, "read", "invoke", "null"),
            (12, "read", "ok", r#""p0.1""#),
        ];
        let heard = (1..).zip(heard).map(|(time, (process, f, kind, value))| {
            let line = format!(r#""process":{process},"type":"{kind}","f":"{f}","value":{value}"#);
            format!("{{{line},\"key\":\"k\",\"time\":{time}}}\n")
        });
        let mut record = RunRecord::blank("a/b", 1, Verdict::Safety);
        record.check = Some(LINEARIZABILITY.to_owned());
        record.message = Some("no order of the operations on key k explains it".to_owned());
        let report = Report {
            tale: (1..).zip(&tale).map(line).collect(),
            history: Some(heard.collect()),
            replicas: vec!["r1 paused".to_owned()],
            ..Report::new(0, ResultLine::new(record))
        };
        let card = card(&report, "synod replay x.toml");
        let has = |part: &str| assert!(card.contains(part), "{part}: {card}");
        has("event #6, 0.006000 s: c3 saw p0.1, after p1.2 was acknowledged at #4\n");
        has("#6 c3 hears as 12: p0.1\n\nThe replicas in the end:\n");
        has(" --from '#0' --until '#6' ");
        assert!(!card.contains("r1 is paused"), "it came later: {card}");
    }

    #[test]
    fn a_message_says_what_to_look_at() {
        for (message, options) in [
            ("r4 has another value in slot 92 than r5", " --slot 92"),
            (
                "a second vote in slot 62, not above the first (a.rs:135)",
                " --slot 62",
            ),
            (
                "key k3: no order explains what its clients saw",
                " --key k3",
            ),
            ("r2 halted because of its disk", " --node r2"),
            ("r1, r3 alone do not answer: r3 has halted", " --node r3"),
            ("the replay of the slot was read", ""),
            ("", ""),
        ] {
            assert_eq!(focus(message).options(), options, "{message}");
        }
    }
}
