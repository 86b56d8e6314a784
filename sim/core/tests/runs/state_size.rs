//! The faults that set the size of the state, or depend on it.

use super::*;

fn record(steps: &str) -> RunRecord {
    let plan = plan_from(&format!(
        "workload = {{ operations = 1, keys = 30, value-size = '3KiB', mix = {{ get = 1 }} }}\nheal.at = '6s'\nengine.snapshot = 0\n{steps}"
    ));
    unchecked(plan, &Synod)
}

#[test]
fn a_preload_writes_each_key_once() {
    let record = record("[[step]]\npreload = {}");
    assert_eq!(
        (record.verdict, record.operations["put"].answered),
        (Verdict::Pass, 30)
    );
}

#[test]
fn the_room_of_a_tight_disk_follows_the_space_in_use() {
    let fits = |before: &str, room: &str| {
        let record = record(&format!(
            "{before}[[step]]\nat = '3s'\ntight-disk = {{ replicas = 'all', room = '{room}' }}\n[[step]]\npreload = {{}}"
        ));
        !record.faults.contains_key("disk-full")
    };
    let large = "[[step]]\nafter = '500ms'\npreload = {}\n".repeat(4);
    assert!(fits(&large, "100%"));
    assert!(!fits(&large, "0%"));
    assert!(!fits("", "100%"));
}
