//! Writes, loads and transfers a large state on real files, and prints the memory that this takes.
//! Usage: `transfer [MEGABYTES [FOLDER]]`. The defaults are 1,000 MB and the temporary folder, which
//! needs room for five times the state.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a benchmark needs a clock"
)]

use std::error::Error;
use std::path::PathBuf;
use std::time::Instant;

use synod_bench::transfer;

const MB: u64 = 1_000_000;
/// The goal for the peak of the heap, less the states of the two nodes.
const MAX_EXTRA_BYTES: u64 = 64 * MB;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let megabytes: u32 = match arguments.next() {
        Some(text) => {
            (text.parse()).map_err(|_| format!("`{text}` is not a number of megabytes"))?
        }
        None => 1_000,
    };
    let parent = arguments
        .next()
        .map_or_else(std::env::temp_dir, PathBuf::from);
    let folder = parent.join(format!("synod-transfer-{}", std::process::id()));
    std::fs::create_dir(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;

    println!("state: {megabytes} MB in values of 1 KiB");
    let (mut result, mut last) = (None, Instant::now());
    let heap = allocation_counter::measure(|| {
        result = Some(transfer::run(
            &folder,
            u64::from(megabytes) * MB,
            |name, phase| {
                let elapsed = std::mem::replace(&mut last, Instant::now()).elapsed();
                println!(
                    "{name}: {elapsed:.1?}, {} rounds, {} commands committed, longest pause {} rounds, \
                 {} MB between nodes, at most {} KB buffered in a node",
                    phase.rounds,
                    phase.commands,
                    phase.longest_pause,
                    phase.peer_bytes / MB,
                    phase.peak_accounted_bytes / 1_000,
                );
            },
        ));
    });
    std::fs::remove_dir_all(&folder)?;
    // The report still holds the two states, and nothing else.
    let _report = result.transpose()?;
    let states = u64::try_from(heap.bytes_current)?;
    let extra = heap.bytes_max - states;
    println!(
        "heap: {} MB in the two states; at its peak {} KB more, for both nodes together",
        states / MB,
        extra / 1_000
    );
    if extra >= MAX_EXTRA_BYTES {
        return Err("the memory beyond the states is not below 64 MB".into());
    }
    Ok(())
}
