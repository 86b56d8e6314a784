//! What a command costs, without a clock: a change that sends, syncs or allocates more fails here by
//! name.

use synod_bench::{Counts, Workload, bytes, typed};

/// Per thousand commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Cost {
    messages: u64,
    bytes: u64,
    syncs: u64,
    allocations: u64,
}

/// A figure may differ by one in so many, for the sake of other versions of the standard library.
const TOLERANCE: u64 = 50;

#[track_caller]
fn costs(run: fn(&Workload) -> Counts, workload: Workload, expected: Cost) {
    let mut counts = Counts::default();
    let allocated = allocation_counter::measure(|| counts = run(&workload));
    let each = |total: u64| total * 1_000 / workload.commands;
    let found = Cost {
        messages: each(counts.messages),
        bytes: each(counts.bytes),
        syncs: each(counts.syncs),
        allocations: each(allocated.count_total),
    };
    let near = |found: u64, expected: u64| found.abs_diff(expected) * TOLERANCE <= expected;
    assert!(
        near(found.messages, expected.messages)
            && near(found.bytes, expected.bytes)
            && near(found.syncs, expected.syncs)
            && near(found.allocations, expected.allocations),
        "a thousand commands cost {found:?}, and did cost {expected:?}: if that is meant, write it here"
    );
}

#[test]
fn typed_and_many_at_once() {
    let expected = Cost {
        messages: 370,
        bytes: 0,
        syncs: 7,
        allocations: 563,
    };
    costs(typed::run, Workload::many(20_000), expected);
}

#[test]
fn typed_and_one_by_one() {
    let expected = Cost {
        messages: 4_002,
        bytes: 0,
        syncs: 3_001,
        allocations: 4_384,
    };
    costs(typed::run, Workload::one_by_one(5_000), expected);
}

#[test]
fn bytes_and_many_at_once() {
    let expected = Cost {
        messages: 295,
        bytes: 277_289,
        syncs: 12,
        allocations: 5_017,
    };
    costs(bytes::run, Workload::many(20_000), expected);
}

#[test]
fn bytes_and_one_by_one() {
    let expected = Cost {
        messages: 4_002,
        bytes: 455_149,
        syncs: 3_053,
        allocations: 18_517,
    };
    costs(bytes::run, Workload::one_by_one(5_000), expected);
}
