//! The memory and the disk space of the nodes under a long load.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::Result;
use crate::process::output;
use crate::synod::{Cluster, NODES};

pub fn run(cluster: &Cluster, minutes: u64) -> Result {
    std::thread::scope(|scope| {
        let load = scope.spawn(|| cluster.run(&format!("bench --duration {minutes}min")));
        println!(
            "| minute | most memory of a node, MiB | most disk of a node, MiB |\n|--:|--:|--:|"
        );
        let started = Instant::now();
        for minute in 1..=minutes {
            let (mut memory, mut disk) = (0, 0);
            while started.elapsed().as_secs() < minute * 60 && !load.is_finished() {
                for node in 0..NODES {
                    let pid = cluster.pid(node)?.to_string();
                    memory = memory.max(
                        output(Command::new("ps").args(["-o", "rss=", "-p", &pid]))?
                            .trim()
                            .parse::<u64>()?
                            >> 10,
                    );
                    let files = std::fs::read_dir(cluster.dir(node))?
                        .filter_map(|entry| entry.ok()?.metadata().ok());
                    disk = disk.max(files.map(|file| file.len()).sum::<u64>() >> 20);
                }
                std::thread::sleep(Duration::from_secs(1));
            }
            println!("| {minute} | {memory} | {disk} |");
        }
        println!("\n{}", load.join().map_err(|_| "the load panicked")??);
        Ok(())
    })
}
