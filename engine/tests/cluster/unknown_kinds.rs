//! A command or record from a newer version halts the node. It is never skipped or treated as
//! corruption.

use synod_engine::codec::command::BatchBuilder;
use synod_engine::command::Value;
use synod_engine::ids::{ClientAddr, Incarnation, NodeId, Origin, Slot};
use synod_engine::io::Halt;

use crate::harness::{Cluster, lone_follower, proposal};

/// Node 1 accepts `value` in slot 0 and learns that it is chosen.
fn commit(value: Value) -> Cluster {
    let mut cluster = lone_follower();
    for (slot, value) in [(Slot(0), value), (Slot(1), Value::noop())] {
        cluster.inject(0, 1, &proposal(slot, value, slot));
    }
    cluster
}

fn assert_halted(cluster: &Cluster, detail: &str) {
    let machine = &cluster.machines[1];
    assert_eq!(machine.halt, Some(Halt::Foreign));
    assert_eq!(machine.halt_detail.as_deref(), Some(detail));
}

#[test]
fn unknown_or_truncated_command_halts_the_node() {
    let origin = Origin {
        node: NodeId(0),
        incarnation: Incarnation(1),
        client: ClientAddr(1),
    };
    let mut batch = BatchBuilder::new();
    batch.push_register(1, origin);
    let known = batch.finish();
    assert_eq!(commit(known.clone()).machines[1].halt, None);
    for (tail, cause) in [
        (99, "an unknown kind of command"),
        (1, "the bytes end too early"),
    ] {
        let cluster = commit(Value([&known.0[..], &[tail]].concat().into()));
        let detail = format!(
            "slot 0 holds a command that this version cannot decode ({cause}); upgrade this node"
        );
        assert_halted(&cluster, &detail);
    }
}

#[test]
fn unknown_record_halts_the_node_without_changing_its_files() {
    for corrupt_header in [false, true] {
        let mut cluster = commit(Value::noop());
        let directory = &mut cluster.machines[1].directory;
        let segment = directory.file(directory.names("log-")[0]);
        segment[100] ^= u8::from(corrupt_header);
        // Change the kind of the first record in sector 1 of segment 1, and recompute the checksum.
        let sector = &mut segment[512..1024];
        sector[28 + 4] = 99;
        let placed = [&1u64.to_le_bytes()[..], &1u32.to_le_bytes(), &sector[4..]].concat();
        sector[..4].copy_from_slice(&crc_fast::crc32_iscsi(&placed).to_le_bytes());

        let before = directory.clone();
        cluster.start(1);
        cluster.run(10);
        assert_halted(
            &cluster,
            "log segment 1, sector 1 holds a record that this version cannot decode (an unknown kind of \
             record); upgrade this node",
        );
        assert_eq!(cluster.machines[1].directory, before);
    }
}
