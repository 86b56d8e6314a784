//! Tests that a running node replaces corrupt files before a boot needs them.

use super::*;
use crate::log::store::Store;
use crate::time::Span;
use synod_port::files::FileName;

/// Returns a cluster of one, which has no peer to repair it.
fn host() -> Host<FullProbe> {
    let mut config = config(0, 1);
    (config.snapshot_slots, config.block_bytes) = (40, SECTOR as u32);
    config.scrub_interval = Span::from_millis(1);
    Host::new(config, FullProbe::new(None))
}

#[test]
fn corrupt_file_is_replaced_while_the_node_runs() {
    let mut host = host();
    let mut written = 0;
    for round in 0..16 {
        let session = host.register();
        for at in 0..30 {
            host.apply(session, at, append_to_x(b"1"));
            written += 1;
        }
        let prefix = ["log-", "snap-", "promise-a", "promise-b"][round % 4];
        let files = host.disk.names(prefix);
        // Corrupt the oldest file first, and later the newest, which may be active or a spare.
        let bad = files[if round < 8 { 0 } else { files.len() - 1 }];
        let read = |host: &Host<FullProbe>| {
            let files = host.disk.image();
            let file = files.into_iter().find(|(name, _)| *name == bad);
            file.map(|(_, bytes)| bytes)
        };
        // Corrupt the header first, and later the end, which may be unused in a segment.
        let at = if round < 12 {
            100
        } else {
            read(&host).map_or(0, |bytes| bytes.len() - 2)
        };
        host.disk.corrupt(bad, at);
        host.disk.corrupt(bad, at + 1);
        let byte = |host: &Host<FullProbe>| read(host).map(|bytes| bytes[at]);
        // Wait until the file is removed or rewritten.
        let corrupt_byte = byte(&host);
        for _ in 0..3_000 {
            if byte(&host) != corrupt_byte {
                break;
            }
            host.advance();
        }
        assert_ne!(byte(&host), corrupt_byte, "{bad}, round {round}");
        host.cut_power(FullProbe::new(None));
        let session = host.register();
        host.assert_x(session, 0, &vec![b'1'; written]);
    }
}

/// Applies `damage` to a non-empty segment, and checks that the next snapshot preserves its data.
fn assert_survives_segment_damage(damage: impl FnOnce(&mut FakeDisk, FileName)) {
    let mut host = host();
    let session = host.register();
    host.apply(session, 0, put_x(b"1"));
    let log = host.disk.names("log-")[0];
    damage(&mut host.disk, log);
    for _ in 0..3_000 {
        if !host.disk.names("snap-").is_empty() {
            break;
        }
        host.advance();
    }
    assert!(!host.disk.names("snap-").is_empty());
    // The snapshot has been renamed. Complete the directory fsync.
    host.advance();
    host.cut_power(FullProbe::new(None));
    let session = host.register();
    host.assert_x(session, 0, b"1");
}

#[test]
fn snapshot_replaces_a_corrupt_segment() {
    assert_survives_segment_damage(|disk, log| disk.corrupt(log, SECTOR + 100));
}

#[test]
fn snapshot_replaces_a_missing_segment() {
    assert_survives_segment_damage(|disk, log| {
        for op in [DiskOp::Remove(log), DiskOp::SyncDir] {
            disk.run(&op).expect("the segment exists");
        }
    });
}

#[test]
fn boot_replaces_a_corrupt_snapshot() {
    let mut host = host();
    let session = host.register();
    for at in 0..90 {
        host.apply(session, at, Operation::Get { key: b"x" });
    }
    let before = host.disk.names("snap-");
    host.disk.corrupt(before[1], 100);
    host.cut_power(FullProbe::new(None));
    host.boot();
    host.advance_times(100);
    let after = host.disk.names("snap-");
    assert_eq!((before.len(), after.len(), after[0]), (2, 2, before[0]));
    assert!(after[1] > before[1], "a snapshot is taken before it is due");
}

#[test]
#[should_panic(expected = "contract CorruptSnapshotIsReplaced")]
fn corrupt_snapshot_without_a_replacement_fails_an_assertion() {
    let mut host = host();
    let session = host.register();
    for at in 0..60 {
        host.apply(session, at, Operation::Get { key: b"x" });
    }
    host.disk.corrupt(host.disk.names("snap-")[0], 100);
    for _ in 0..3_000 {
        if host.node.store.as_ref().is_some_and(Store::needs_snapshot) {
            break;
        }
        host.advance();
    }
    // Falsely tell the replica that the replacement is durable.
    let replica = host.node.replica.as_mut().expect("the node has booted");
    for below in (0..200).map(Slot) {
        replica.on_saved(host.now.mono, below, &mut Effects::default());
    }
    host.advance();
}
