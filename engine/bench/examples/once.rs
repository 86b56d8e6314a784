//! Runs one benchmark once, for profiling. Usage: `once typed|bytes many|one [COMMANDS]`.

use synod_bench::{Workload, bytes, typed};

/// The allocator that the release binary uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let commands = words
        .get(2)
        .map(|it| it.parse().expect("COMMANDS is a number"));
    let workload = match words.get(1) {
        Some(&"one") => Workload::sequential(commands.unwrap_or(20_000)),
        _ => Workload::saturating(commands.unwrap_or(100_000)),
    };
    let counts = match words.first() {
        Some(&"bytes") => bytes::run(&workload),
        _ => typed::run(&workload),
    };
    println!("{counts:?}");
}
