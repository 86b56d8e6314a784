//! The cost of scripts: lock cycles, their replay, and a counter that all clients share.

use std::path::Path;
use std::time::Instant;

use procfs_core::FromRead;
use procfs_core::process::Stat;

use crate::Result;
use crate::resp::Connection;
use crate::synod::{Cluster, NODES};

const CLIENTS: usize = 64;
const CYCLES: usize = 100_000;
const INCREMENTS: usize = 20_000;
/// The clock ticks in a second, in `/proc`.
const USER_HZ: f64 = 100.0;
// An inline command has no quotes, and no spaces within a word.
const UNLOCK: &str = "return(redis.call([[get]],KEYS[1])==ARGV[1])and(redis.call([[del]],KEYS[1]))";
const INCREMENT: &str = "return(redis.call([[set]],KEYS[1],(redis.call([[get]],KEYS[1])or(0))+1))";

pub fn run(builds: [&Path; 2], folder: &Path, port: u16, rounds: usize) -> Result {
    println!(
        "| build | lock cycles per CPU second | CPU seconds of a node to replay {CYCLES} | increments/s |\n|---|--:|--:|--:|"
    );
    for build in builds.repeat(rounds) {
        let folder = tempfile::tempdir_in(folder)?;
        let mut cluster = Cluster::start(build, folder.path(), port, "--snapshot-slots 100000000")?;
        let port = cluster.resp_port(cluster.leader()?);
        let [unlock, increment] = [UNLOCK, INCREMENT]
            .map(|it| Connection::open(port)?.call(&format!("SCRIPT LOAD {it}")));
        let (unlock, increment) = (unlock?, increment?);
        let cycle = [
            ("SET lock# mine NX PX 30000", "+OK"),
            (&format!("EVALSHA {unlock} 1 lock# mine"), ":1"),
        ];
        repeat(port, CYCLES, &cycle)?;
        let cycles = CYCLES as f64 / cpu_seconds(&cluster)?;

        cluster.kill(&[0, 1, 2])?;
        (0..NODES).try_for_each(|node| cluster.start_node(node))?;
        // The replay of an old build can outlast several waits.
        let leader = (0..10).find_map(|_| cluster.leader().ok());
        let port = cluster.resp_port(leader.ok_or("the cluster does not restart")?);
        let (replay, start) = (cpu_seconds(&cluster)? / NODES as f64, Instant::now());
        repeat(
            port,
            INCREMENTS,
            &[(&format!("EVALSHA {increment} 1 counter"), "+OK")],
        )?;
        let increments = INCREMENTS as f64 / start.elapsed().as_secs_f64();
        Connection::open(port)?.expect("GET counter", &INCREMENTS.to_string())?;
        println!(
            "| {} | {cycles:.0} | {replay:.2} | {increments:.0} |",
            build.display()
        );
    }
    Ok(())
}

/// Lets the clients make `exchanges` that many times in total. `#` is the number of a client.
fn repeat(port: u16, times: usize, exchanges: &[(&str, &str)]) -> Result {
    let client = |number: usize| -> Result {
        let mut connection = Connection::open(port)?;
        let mut all = (number..times).step_by(CLIENTS).flat_map(|_| exchanges);
        all.try_for_each(|(command, reply)| {
            connection.expect(&command.replace('#', &number.to_string()), reply)
        })
    };
    std::thread::scope(|scope| {
        let clients =
            Vec::from_iter((0..CLIENTS).map(|number| scope.spawn(move || client(number))));
        clients
            .into_iter()
            .try_for_each(|it| it.join().map_err(|_| "a client panicked")?)
    })
}

/// Returns the user and system time of all nodes since their start.
fn cpu_seconds(cluster: &Cluster) -> Result<f64> {
    let mut ticks = 0.0;
    for node in 0..NODES {
        let stat = Stat::from_file(format!("/proc/{}/stat", cluster.pid(node)?))?;
        ticks += (stat.utime + stat.stime) as f64;
    }
    Ok(ticks / USER_HZ)
}
