//! Tests of snapshots and log compaction.

use super::*;
use crate::snapshot::Snapshot;
use crate::time::Span;
use synod_port::files::DiskError;

#[test]
fn disk_usage_stays_bounded() {
    let mut config = config(0, 1);
    (config.snapshot_slots, config.block_bytes) = (40, SECTOR as u32);
    let mut host = Host::new(config, FullProbe::new(None));
    let session = host.register();
    let value = [7; 50];
    let (mut most, mut reserve) = (0, 0);
    for at in 0..3_000 {
        host.apply(session, at, put_x(&value));
        let files = host.disk.image();
        let bytes: usize = files.iter().map(|(_, bytes)| bytes.len()).sum();
        let free = files
            .iter()
            .filter(|it| it.0.as_str().starts_with("reserve-"));
        let held: usize = free.map(|(_, bytes)| bytes.len()).sum();
        (most, reserve) = (most.max(bytes - held), reserve.max(held));
    }
    // Of the 400 KB written, only two snapshots and the log since the older one remain.
    assert!((20_000..100_000).contains(&most), "{most} bytes");
    assert!((1..160 << 10).contains(&reserve), "{reserve} bytes");
    host.cut_power(FullProbe::new(None));
    host.assert_x(session, 3_000, &value);
}

#[test]
fn snapshot_is_taken_at_the_byte_threshold_and_on_request() {
    let mut config = config(0, 1);
    (config.snapshot_slots, config.snapshot_bytes) = (0, 1_000);
    let mut host = Host::new(config, FullProbe::new(None));
    let session = host.register();
    let snapshots = |host: &mut Host<FullProbe>| {
        host.advance_times(40);
        host.disk.names("snap-").len()
    };
    let put = |host: &mut Host<FullProbe>, at, size| {
        host.apply(session, at, put_x(&vec![7; size]));
        snapshots(host)
    };
    let taken = [
        put(&mut host, 0, 300),
        put(&mut host, 1, 700),
        put(&mut host, 2, 300),
    ];
    assert_eq!(taken, [0, 1, 1]);
    host.step(Input::Snapshot);
    assert_eq!(snapshots(&mut host), 2);
    host.step(Input::Snapshot);
    assert!(host.running.is_empty(), "nothing new was applied");
}

#[test]
fn bytes_applied_before_a_restart_count_towards_the_next_snapshot() {
    let mut config = config(0, 1);
    (config.snapshot_slots, config.snapshot_bytes) = (0, 1_000);
    let mut host = Host::new(config, FullProbe::new(None));
    let session = host.register();
    let value = [7; 450];
    for at in 0..2 {
        host.apply(session, at, put_x(&value));
        host.cut_power(FullProbe::new(None));
    }
    host.apply(session, 2, Operation::Get { key: b"x" });
    host.advance_times(20);
    assert!(!host.disk.names("snap-").is_empty());
}

#[test]
#[should_panic(expected = "contract SnapshotRestoresState")]
fn incomplete_snapshot_fails_an_assertion() {
    let mut host = Host::new(
        config(0, 1),
        FullProbe::new(Some(Bug::SnapshotOmitsSessions)),
    );
    let session = host.register();
    host.apply(session, 0, Operation::Get { key: b"x" });
    host.step(Input::Snapshot);
}

#[test]
fn restarts_of_an_idle_node_leak_no_files() {
    let mut host = Host::new(config(0, 1), FullProbe::new(None));
    let session = host.register();
    for at in 0..3 {
        host.apply(session, at, Operation::Get { key: b"x" });
    }
    let mut left = [0; 8];
    for left in &mut left {
        host.cut_power(FullProbe::new(None));
        host.boot();
        host.advance_times(200);
        *left = host.disk.image().len();
    }
    assert_eq!(left[2], left[7], "{left:?}");
}

#[test]
fn failed_removal_is_retried() {
    let mut config = config(0, 1);
    (config.snapshot_slots, config.block_bytes) = (40, SECTOR as u32);
    config.scrub_interval = Span(0);
    let mut host = Host::new(config, FullProbe::new(None));
    let session = host.register();
    let mut at = 0;
    // Run until a snapshot causes the first removal.
    let (op, file) = loop {
        host.apply(session, at, Operation::Get { key: b"x" });
        at += 1;
        let removal = host.running.iter().find_map(|(op, what)| match what {
            DiskOp::Remove(file) => Some((*op, *file)),
            _ => None,
        });
        if let Some(removal) = removal {
            break removal;
        }
    };
    host.running.retain(|(running, _)| *running != op);
    let result = Err(DiskError::Io);
    host.step(Input::Disk { op, result });
    let is_there = |host: &Host<FullProbe>| host.disk.image().iter().any(|(name, _)| *name == file);
    assert!(is_there(&host));
    let soon = host.now.mono + Span::from_millis(500);
    while is_there(&host) {
        host.advance();
        assert!(host.now.mono < soon, "{file} still exists");
    }
}

#[test]
fn snapshot_transfer_resumes_after_a_restart() {
    let mut host = Host::booted(config(0, 3), FullProbe::new(None));

    let below = Slot(50);
    let state = vec![7; 1000];
    let part = |at: usize, bytes: usize| Message::SnapshotPart {
        below,
        length: state.len() as u64,
        sum: Snapshot::new(below, state.clone()).sum,
        at: at as u64,
        bytes: state[at..at + bytes].into(),
    };
    for at in [0, 300] {
        deliver(&mut host, 1, &part(at, 300));
        host.advance_times(10);
    }
    host.cut_power(FullProbe::new(None));
    host.boot();
    host.advance_times(10);
    // A peer reports a higher commit index, so the node asks that peer for the rest.
    let ballot = ballot(1, 0);
    let granted = Message::CanvassReply {
        ballot,
        granted: false,
        promised: ballot,
        chosen_below: below,
    };
    host.sent.clear();
    deliver(&mut host, 1, &granted);
    assert_eq!(host.sent, [Message::FetchSnapshot { below, at: 600 }]);
}
