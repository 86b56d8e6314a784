//! Checks the memory and the round trips of the snapshot paths, on a state that is several times
//! larger than any buffer.

use std::path::Path;

use synod_bench::transfer;

const STATE_BYTES: u64 = 24 << 20;

#[test]
fn large_state_moves_in_bounded_memory_while_commands_commit() {
    let name = format!("transfer-{}", std::process::id());
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::create_dir_all(&folder).expect("the folder can be created");
    let mut result = None;
    let heap = allocation_counter::measure(|| {
        result = Some(transfer::run(&folder, STATE_BYTES, |_, _| {}));
    });
    std::fs::remove_dir_all(&folder).expect("the folder can be removed");
    let report = result.expect("the closure ran").expect("every phase ends");

    assert!(report.states[0] == report.states[1]);
    let states = heap.bytes_current.unsigned_abs();
    assert!(states > 2 * STATE_BYTES, "{heap:?}");
    assert!(heap.bytes_max - states < STATE_BYTES / 2, "{heap:?}");
    for phase in [report.write, report.load, report.transfer] {
        assert!(phase.peak_accounted_bytes < 8 << 20, "{phase:?}");
    }
    for phase in [report.write, report.transfer] {
        assert!(phase.commands * 8 > phase.rounds, "{phase:?}");
    }
    // Fetching one chunk per round trip would take two rounds per chunk, and saving it another.
    let (transfer, chunks) = (report.transfer, STATE_BYTES >> 16);
    assert!(transfer.rounds < 3 * chunks, "{transfer:?}");
    assert!(transfer.peer_bytes < STATE_BYTES * 11 / 10, "{transfer:?}");
}
