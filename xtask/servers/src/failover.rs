//! The time from a SIGKILL of the leader until a write through another node is acknowledged.

use std::time::Instant;

use crate::Result;
use crate::resp::Connection;
use crate::synod::{Cluster, NODES};

pub fn run(cluster: &mut Cluster, kills: usize) -> Result {
    let mut times = Vec::new();
    for _ in 0..kills {
        let leader = cluster.leader()?;
        let mut follower = Connection::open(cluster.resp_port((leader + 1) % NODES))?;
        write(&mut follower)?;
        let killed = Instant::now();
        cluster.kill(&[leader])?;
        write(&mut follower)?;
        times.push(killed.elapsed().as_millis());
        cluster.start_node(leader)?;
    }
    times.sort_unstable();
    println!(
        "writes resumed after {} ms in the median of {kills} kills, and after at most {} ms (goal 500)",
        times[kills / 2],
        times[kills - 1]
    );
    Ok(())
}

fn write(connection: &mut Connection) -> Result {
    match connection.call("SET key value")?.as_str() {
        "+OK" => Ok(()),
        reply => Err(format!("a write failed: {reply}").into()),
    }
}
