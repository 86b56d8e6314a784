//! Tests that script steps run in their written order, including steps with `at` or `hold`.

use synod_check::trace::event_log::{LogDepth, text_of};

use super::*;

const AT_AND_HOLD: &str = r#"
[[step]]
expect = { leader = "any", within = "1s" }
[[step]]
at = "2s"
hold = "1s"
pause = "r3"
[[step]]
invoke = { client = "c1", op = "put", key = "x", value = "1", expect = "ok" }
[[step]]
at = "4s"
invoke = { client = "c1", op = "put", key = "x", value = "2", expect = "ok" }
[end]
time = "10s"
"#;

#[test]
fn a_step_with_a_time_and_a_hold_keeps_its_place() {
    let outcome = recorded(plan_from(AT_AND_HOLD));
    assert_passes(&outcome.record);
    let log = text_of(&outcome.event_log, LogDepth::Story);
    let at = |text: &str| {
        log.find(text)
            .unwrap_or_else(|| panic!("`{text}` is missing in:\n{log}"))
    };
    let order = ["r3 is paused", "put(x, 1)", "r3 is resumed", "put(x, 2)"].map(at);
    assert!(order.is_sorted(), "{order:?} in:\n{log}");
}

/// The election timeouts are too long for an election within 500 ms.
const PARTED: &str = r#"
[cluster]
election-timeout = "3s..4s"
[workload]
[[step]]
expect = { leader = "any", within = "9s" }
[[step]]
hold = "5s"
partition = "isolate-leader"
[[step]]
expect = { leader = "others", within = "500ms" }
[heal]
at = "15s"
[end]
time = "30s"
"#;

#[test]
fn isolated_leader_is_not_among_the_others() {
    let record = run(&spec(plan_from(PARTED))).record;
    let message = record.message.unwrap_or_default();
    assert_eq!(record.verdict, Verdict::Expectation, "{message}");
    assert!(
        message.contains("a leader among the others within 500ms"),
        "{message}"
    );
}
