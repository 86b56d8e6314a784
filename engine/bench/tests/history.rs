//! Neither memory nor files grow with history, and a start takes a bounded multiple of its log.

use allocation_counter::measure;
use synod_bench::{Workload, bytes};

/// The most that three nodes hold at a time, their files among it, which are in memory here.
fn held(slots: u64) -> u64 {
    let run = || assert_eq!(bytes::run(&Workload::one_by_one(slots)).commands, slots);
    measure(run).bytes_max
}

#[test]
fn ten_times_the_history_takes_no_more_room() {
    let (short, long) = (held(50_000), held(500_000));
    assert!(long < short + short / 20, "{short} bytes, and {long}");
}

#[test]
fn a_start_holds_its_log_twice_at_most() {
    let mut log = bytes::Log::of(400_000);
    let (length, held) = (log.bytes(), measure(|| log.boot()).bytes_max);
    assert!(
        (length..2 * length + length / 10).contains(&held),
        "{held} bytes for a log of {length}"
    );
}
