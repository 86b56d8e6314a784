//! Each injected bug of the multi-version store is found as its anomaly, and the correct store passes.

use synod_core::known_names::names;
use synod_core::run::{RunSpec, run};
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_sim::workload::{IsolationBug, Level, ListAppend, Simulated};

const SCENARIO: &str = "format = 1\ntitle = 't'\nwhy = 'w'\nheal.at = '1s'\n\
    workload = { clients = 4, operations = 200, think = '1ms', mix = { get = 1, put = 9 } }";

fn records(workload: ListAppend) -> impl Iterator<Item = RunRecord> {
    let subject = &*Box::leak(Box::new(Simulated::new(workload)));
    let scenario = parse("t", SCENARIO, &[], &names()).unwrap();
    (0..5).map(move |seed| run(&RunSpec::new(subject, draw(&scenario, seed))).record)
}

fn at(level: &str) -> ListAppend {
    ListAppend::new(Level::named(level).unwrap())
}

#[test]
fn the_correct_store_passes_its_levels() {
    for level in ["snapshot-isolation", "strict-serializable"] {
        for record in records(at(level)) {
            assert_eq!(record.verdict, Verdict::Pass, "{}", record.message());
            assert!(record.checks["isolation"] > 20, "{:?}", record.checks);
        }
    }
}

#[test]
fn each_bug_is_found_as_its_anomaly() {
    use IsolationBug::*;
    let mut wrong = Vec::new();
    for (bug, level, anomaly) in [
        (ReordersAppends, "read-uncommitted", "incompatible-order"),
        (KeepsAbortedAppends, "read-committed", "G1a"),
        (ShowsPartOfACommit, "read-committed", "G1b"),
        (RenewsSnapshot, "snapshot-isolation", "G-single-item"),
        (SkipsReadValidation, "serializable", "G2-item"),
        (SkipsWriteValidation, "snapshot-isolation", "lost-update"),
        (
            ReadsOldSnapshot,
            "strict-serializable",
            "G-single-item-realtime",
        ),
        (HidesOwnAppends, "read-uncommitted", "internal"),
        (RepeatsAppend, "read-uncommitted", "duplicate-elements"),
        (DropsAppend, "read-uncommitted", "lost-append"),
    ] {
        let messages =
            Vec::from_iter(records(at(level).with_bug(bug)).map(|it| it.message().to_owned()));
        let is_named = |text: &String| text.split([' ', ',', ':', ')']).any(|it| it == anomaly);
        if !messages.iter().any(is_named) {
            wrong.push(format!("{bug:?} is no {anomaly}: {messages:#?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

synod_sim::test!(
    the_store_passes_the_default_suite,
    seeds = 0..20,
    subject = "list-append"
);
