//! A step applies and proposes a bounded number of bytes, and later steps do the rest.

use synod_engine::config::Config;
use synod_engine::io::Input;
use synod_engine::key_value::Operation;
use synod_engine::message::Message;

use crate::harness::{Cluster, config, write};

const VALUE: [u8; 1500] = [7; 1500];
const WRITES: u64 = 30;

#[test]
fn backlog_is_recovered_and_applied_over_several_steps() {
    let mut cluster = Cluster::format(|node| Config {
        message_bytes: 512,
        ..config(node)
    });
    cluster.run(0);
    cluster.step(0, Input::Campaign);
    let session = cluster.register();
    // The first slot stays open, so that all later ones wait for it.
    for sequence in 0..WRITES {
        cluster.drops = match sequence {
            0 => |_, _, message| matches!(message, Message::Accept { .. }),
            _ => |_, _, message| matches!(message, Message::Accepted { .. }),
        };
        let (key, value) = (&sequence.to_le_bytes()[..], &VALUE[..]);
        let key = if sequence + 1 == WRITES { b"last" } else { key };
        assert_eq!(
            cluster.send(0, &write(session, sequence, Operation::Put { key, value })),
            None
        );
    }
    let mut failover = cluster.clone();
    failover.kill(0);
    for cluster in [&mut cluster, &mut failover] {
        cluster.drops = |_, _, _| false;
        cluster.run(2000);
        assert_eq!(cluster.get("last"), Some(VALUE.to_vec()));
        let limit = (4 << 10) + 2 * VALUE.len() as u64;
        assert!(
            cluster.most_applied_in_a_step < limit,
            "{}",
            cluster.most_applied_in_a_step
        );
    }
}
