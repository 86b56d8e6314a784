//! Tests that the client history is checked however the run ends, including late replies.

use synod_check::verdict::linearizability::LINEARIZABILITY;
use synod_linearizability::checker::models::check_model;
use synod_linearizability::history::input::{BuiltinModel, Format, read};

use super::*;

/// A deposed primary answers a read after the client has already got an answer from another
/// replica.
const SECOND_ANSWER: &str = r#"
subject = "primary_copy"
[network]
latency = "1ms"
[workload]
clients = 1
operations = 0
attempt-timeout = "50ms"
[[step]]
after = "1s"
invoke = { client = "c5", op = "put", key = "x", value = "1", expect = "ok" }
[[step]]
after = "300ms"
invoke = { client = "c5", op = "get", key = "x", expect = "ok" }
[[step]]
partition = { groups = [["r1"], ["r2", "r3", "c6"]] }
[[step]]
after = "1s"
invoke = { client = "c6", op = "put", key = "x", value = "2", expect = "ok" }
[[step]]
slow-cpu = { replicas = "r1", by = "200ms" }
[[step]]
invoke = { client = "c5", op = "get", key = "x", expect = { value = "2" } }
[[step]]
sleep = "2s"
[heal]
at = "8s"
core = ["r2", "r3"]
"#;

/// An engine with split brain, and a recovery deadline too short to meet.
const STALL: &str = r#"
subject = "primary_copy"
[workload]
clients = 6
operations = 400
keys = 2
[nemesis]
every = "500ms..2s"
[[nemesis.fault]]
hold = "500ms..3s"
partition = { shape = "halves" }
[heal]
at = "20s"
core = "all"
progress-within = "1ms"
"#;

fn checked(text: &str, seed: u64, by: &[&str]) -> RunOutcome {
    run(&RunSpec {
        check_filter: CheckFilter::only(by.iter().copied()),
        record: Recording::EventLog,
        ..RunSpec::new(&PrimaryCopy, seeded_plan(text, seed))
    })
}

#[test]
fn late_second_reply_is_checked() {
    let outcome = checked(SECOND_ANSWER, 1, &[LINEARIZABILITY]);
    let record = &outcome.record;
    assert_eq!(record.verdict, Verdict::Safety, "{:?}", record.message);
    let message = record.message();
    assert!(message.ends_with("observed a stale value"), "{message}");
    let is_logged = |line: Line| line.text.contains("second reply to the read at");
    assert!(
        outcome.event_log.iter().any(is_logged),
        "{:#?}",
        outcome.event_log
    );
    let lines = outcome.history.expect("the run was recorded");
    let history = read(lines.as_bytes(), Format::Synod, BuiltinModel::KeyValue)
        .expect("the history is valid");
    let (_, why) = check_model(&history, BuiltinModel::KeyValue, Default::default());
    assert!(
        why.is_some(),
        "a standalone checker must find the violation too"
    );
}

#[test]
fn stall_does_not_hide_a_lost_write() {
    let verdict = |seed, by: &[&str]| checked(STALL, seed, by).record.verdict;
    let mut lost = 0;
    for seed in 0..6 {
        let alone = verdict(seed, &[LINEARIZABILITY]);
        let both = verdict(seed, &[LINEARIZABILITY, "progress"]);
        lost += usize::from(alone == Verdict::Safety);
        let expected = match alone {
            Verdict::Pass => Verdict::Liveness,
            other => other,
        };
        assert_eq!(both, expected, "seed {seed}");
    }
    assert!(lost > 2, "{lost} of 6 runs lose a write");
}
