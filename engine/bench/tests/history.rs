//! Memory and disk use do not grow with the number of commands, and startup needs memory of about
//! twice the log's size at most.

use allocation_counter::measure;
use synod_bench::{Workload, bytes};

/// Returns the peak heap size of three nodes in bytes, including their in-memory files.
fn peak_bytes(slots: u64) -> u64 {
    let run = || assert_eq!(bytes::run(&Workload::sequential(slots)).commands, slots);
    measure(run).bytes_max
}

#[test]
#[ignore = "long"]
fn ten_times_the_commands_need_no_more_memory() {
    let (short, long) = (peak_bytes(50_000), peak_bytes(500_000));
    assert!(
        long < short + short / 20,
        "the peak grew from {short} to {long} bytes"
    );
}

#[test]
#[ignore = "long"]
fn startup_needs_at_most_twice_the_log_size_in_memory() {
    let mut log = bytes::Log::of(400_000);
    let (length, peak_bytes) = (log.bytes(), measure(|| log.boot()).bytes_max);
    assert!(
        (length..2 * length + length / 10).contains(&peak_bytes),
        "{peak_bytes} bytes for a log of {length}"
    );
}
