//! Measures the commit throughput of three replicas:
//! `cargo bench --package synod-bench --features criterion`.
//! To profile, append `-- --profile-time 20 bytes` and run under a profiler.

use std::hint::black_box;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use synod_bench::{Workload, bytes, typed};

/// The allocator that the release binary uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn commands(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("commands");
    let (many, one) = (Workload::saturating(100_000), Workload::sequential(20_000));
    for (name, run, workload) in [
        ("typed, window 100", typed::run as fn(&_) -> _, many),
        ("typed, one by one", typed::run, one),
        ("bytes, window 100", bytes::run, many),
        ("bytes, one by one", bytes::run, one),
    ] {
        group.throughput(Throughput::Elements(workload.commands));
        group.bench_function(name, |bencher| {
            bencher.iter(|| black_box(run(&workload)));
        });
    }
}

criterion_group! {
    name = all;
    config = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(300))
        .measurement_time(Duration::from_secs(2))
        .without_plots();
    targets = commands
}
criterion_main!(all);
