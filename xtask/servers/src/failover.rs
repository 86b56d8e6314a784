//! The time from a SIGKILL of the leader until a write through another node is acknowledged.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use crate::Result;
use crate::synod::{Cluster, NODES, resp_port};

pub fn run(cluster: &mut Cluster, kills: usize) -> Result {
    let mut times = Vec::new();
    for _ in 0..kills {
        let leader = cluster.leader()?;
        let mut follower = TcpStream::connect(("127.0.0.1", resp_port((leader + 1) % NODES)))?;
        write(&mut follower)?;
        let killed = Instant::now();
        drop(cluster.nodes.remove(leader));
        write(&mut follower)?;
        times.push(killed.elapsed().as_millis());
        cluster.nodes.insert(leader, cluster.spawn(leader)?);
    }
    times.sort_unstable();
    println!(
        "writes resumed after {} ms in the median of {kills} kills, and after at most {} ms (goal 500)",
        times[kills / 2],
        times[kills - 1]
    );
    Ok(())
}

fn write(stream: &mut TcpStream) -> Result {
    let mut reply = [0; 5];
    stream.write_all(b"SET key value\r\n")?;
    stream.read_exact(&mut reply)?;
    if &reply == b"+OK\r\n" {
        Ok(())
    } else {
        Err("a write failed".into())
    }
}
