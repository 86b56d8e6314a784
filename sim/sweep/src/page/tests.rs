//! Checks the arrows of the HTML report and the Perfetto trace against the event log.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use synod_builtin::paxos::Synod;
use synod_check::trace::event_log::Line;
use synod_core::known_names::names;
use synod_core::run::{Recording, RunOutcome, RunSpec, run};
use synod_reports::page::model::Page;
use synod_reports::page::model::UndeliveredFate;
use synod_reports::page::perfetto::perfetto;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;

use crate::page::run::of_run;

/// Every fault here makes retries or changes bytes. With a constant latency, the log alone shows
/// which send a delivery belongs to.
const LOSSY: &str = r#"
format = 1
title = "Retries over a lossy network"
why = "Identical messages are lost, duplicated and corrupted."
[network]
latency = "3ms"
loss = "25%"
duplicate = "10%"
duplicate-later = "500ms"
corrupt = "5%"
[workload]
clients = 3
operations = 30
attempt-timeout = "50ms"
[[step]]
at = "1s"
hold = "300ms"
kill = { replicas = "leader" }
[heal]
at = "3s"
"#;
const LATENCY_NS: u64 = 3_000_000;

fn recorded(scenario: &str, seed: u64) -> RunOutcome {
    let scenario = parse("arrows", scenario, &[], &names()).expect("the scenario is valid");
    run(&RunSpec {
        record: Recording::Everything,
        ..RunSpec::new(&Synod, draw(&scenario, seed))
    })
}

fn page(outcome: &RunOutcome, rows: usize) -> Page {
    of_run(outcome, rows).expect("it was recorded")
}

/// The lines of the event log, by event number.
fn log(outcome: &RunOutcome) -> BTreeMap<u64, Line> {
    let lines = outcome.event_log.iter().filter(|line| !line.is_note());
    lines.map(|line| (line.number, line)).collect()
}

#[test]
fn arrows_agree_with_the_event_log() {
    let (mut losses, mut copies, mut corruptions) = (0, 0, 0);
    for seed in 0..40 {
        let outcome = recorded(LOSSY, seed);
        let (page, log) = (page(&outcome, usize::MAX), log(&outcome));
        let logs = |number, fate| log.get(&number).is_some_and(|it| it.text.contains(fate));
        let mut arrows = 0;
        for message in &page.messages {
            let sent = message.sent.expect("the whole run is in the report");
            let place = format!("seed {seed}: {}", log[&sent.number]);
            let [from, to] = [message.from, message.to].map(|it| &page.lanes[usize::from(it)].name);
            let content = log[&sent.number]
                .text
                .strip_prefix(&format!("{from} sends to {to}: "));
            let content = content.expect("the arrow starts at a send");
            if logs(sent.number + 1, " is dropped by ") {
                losses += 1;
                assert_eq!(message.delivered, [], "{place}");
                assert_eq!(message.fate, Some(UndeliveredFate::Lost), "{place}");
            } else if message.delivered.is_empty() && to.starts_with('c') {
                // Clients never crash, so only the end of the run can prevent this delivery.
                assert_eq!(message.fate, Some(UndeliveredFate::InFlight), "{place}");
            }
            for at in &message.delivered {
                arrows += 1;
                let got = log[&at.number]
                    .text
                    .strip_prefix(&format!("{to} receives from {from}: "));
                let got = got.expect("the arrow ends at a delivery");
                if logs(at.number - 1, " is corrupted by ") {
                    corruptions += 1;
                    assert!(
                        page.happenings
                            .iter()
                            .any(|it| it.at.number == at.number - 1)
                    );
                } else {
                    assert_eq!(got, content, "{place}");
                }
                if logs(at.number - 1, " is duplicated by ") {
                    copies += 1;
                } else {
                    assert_eq!(at.time - sent.time, LATENCY_NS, "{place}");
                }
            }
        }
        let count = |verb| log.values().filter(|it| it.text.contains(verb)).count();
        assert_eq!(page.messages.len(), count(" sends "), "seed {seed}");
        assert_eq!(arrows, count(" receives from "), "seed {seed}");
    }
    assert!(losses > 1_000, "{losses}");
    assert!(copies > 100, "{copies}");
    assert!(corruptions > 100, "{corruptions}");
}

#[test]
#[ignore = "long"]
fn a_message_in_flight_at_the_end_is_not_lost() {
    let unmet = r#"
format = 1
title = "A failure under load"
why = "The run ends while clients are busy, and no fault can lose a message."
[workload]
clients = 5
think = "0s"
operations = 5000
[[step]]
expect = { value = { key = "other", is = "never" }, within = "1s" }
"#;
    for seed in 0..10 {
        let page = page(&recorded(unmet, seed), usize::MAX);
        let undelivered = page.messages.iter().filter(|it| it.delivered.is_empty());
        let mut fates = Vec::from_iter(undelivered.map(|it| it.fate));
        fates.dedup();
        assert!(page.failed, "seed {seed}");
        assert_eq!(fates, [Some(UndeliveredFate::InFlight)], "seed {seed}");
        assert!(!perfetto(&page).contains("(lost)"), "seed {seed}");
    }
}

#[test]
fn a_window_keeps_the_deliveries_that_follow_it() {
    let mut outcome = recorded(LOSSY, 0);
    let whole = page(&outcome, usize::MAX);
    // A stale read early in the history centres the window there.
    let history = [("invoke", "null"), ("ok", "1")].map(|(kind, value)| {
        format!(r#"{{"process":0,"type":"{kind}","f":"read","key":"k","value":{value}}}"#)
    });
    outcome.history = Some(history.join("\n"));
    outcome.record.verdict = synod_reports::record::Verdict::Safety;
    let mut late = 0;
    for rows in (20..200).step_by(10) {
        let part = page(&outcome, rows);
        assert!(part.window.behind > 0);
        for message in part.messages.iter().filter(|it| it.sent.is_some()) {
            let full = whole.messages.iter().find(|it| it.sent == message.sent);
            assert_eq!(Some(&message.delivered), full.map(|it| &it.delivered));
            late += usize::from(message.delivered.last() > Some(&part.window.to));
        }
    }
    assert!(late > 0);
}

/// Applies the rules of Perfetto's JSON importer, which truncates microseconds to nanoseconds.
#[test]
fn perfetto_flows_connect_the_slices_of_their_messages() {
    let nanos = |micros: &Value| (micros.as_f64().unwrap_or_default() * 1_000.0) as i64;
    let integer = |value: &Value| value.as_u64().expect("an integer");
    for (seed, latency) in (0..6).zip(["3ms", "1ns"].into_iter().cycle()) {
        let page = page(&recorded(&LOSSY.replace("3ms", latency), seed), usize::MAX);
        let trace: Value = serde_json::from_str(&perfetto(&page)).expect("JSON");
        let events = trace["traceEvents"].as_array().expect("a list");
        let start = |event: &Value| (integer(&event["tid"]), nanos(&event["ts"]));
        let mut slices = BTreeMap::new();
        for slice in events.iter().filter(|it| it["ph"] == "X" || it["s"] == "t") {
            assert_eq!(slices.insert(start(slice), slice), None, "{slice}");
        }
        for ((one, slice), next) in slices.iter().zip(slices.keys().skip(1)) {
            assert!((one.0, one.1 + nanos(&slice["dur"])) < *next, "{slice}");
        }
        let ends = |phase: &str| -> BTreeMap<u64, &Value> {
            let ends = events.iter().filter(|it| it["ph"] == phase);
            ends.map(|it| (integer(&it["id"]), it)).collect()
        };
        let (starts, finishes) = (ends("s"), ends("f"));
        let event = |end: &Value| integer(&slices[&start(end)]["args"]["event"]);
        let mut flows = BTreeSet::new();
        for (id, finish) in finishes {
            assert!(nanos(&starts[&id]["ts"]) < nanos(&finish["ts"]), "{finish}");
            flows.insert((event(starts[&id]), event(finish)));
        }
        let arrows = page.messages.iter().flat_map(|message| {
            let delivered = message.delivered.iter();
            delivered.map(|at| (message.number(), at.number))
        });
        assert_eq!(flows, arrows.collect(), "seed {seed}");
        assert!(flows.len() > 100, "seed {seed}");
    }
}
