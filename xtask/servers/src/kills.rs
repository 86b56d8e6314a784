//! SIGKILLs under load: of the leader, of a follower, and of all nodes, in turn.

use std::time::Duration;

use crate::Result;
use crate::load::Load;
use crate::synod::{Cluster, NODES};

pub fn run(cluster: &mut Cluster, cycles: usize) -> Result {
    let load = Load::start(cluster)?;
    for cycle in 0..cycles {
        let leader = cluster.leader()?;
        load.await_progress()?;
        pause(cycle);
        let victims = match cycle % 3 {
            0 => vec![leader],
            1 => vec![(leader + 1 + cycle % 2) % NODES],
            _ => (0..NODES).collect(),
        };
        cluster.kill(&victims)?;
        // In every other round, the victim returns before the others have noticed.
        if victims.len() < NODES && cycle % 12 < 6 {
            load.await_progress()?;
        }
        victims
            .into_iter()
            .try_for_each(|node| cluster.start_node(node))?;
        if (cycle + 1) % 20 == 0 {
            eprintln!("cycle {} of {cycles}", cycle + 1);
        }
    }
    cluster.leader()?;
    load.await_progress()?;
    load.check()?;
    cluster.compare_digests()
}

/// Waits up to half a second, so that the kills of successive cycles hit different moments.
pub fn pause(cycle: usize) {
    std::thread::sleep(Duration::from_millis(cycle as u64 * 137 % 500));
}
