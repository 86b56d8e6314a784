//! Microbenchmarks of the code in which a run spends its time:
//! `cargo bench --package xtask-sim --features criterion`.
//! They help to explain a figure of `cargo xtask bench`, and do not replace it.
//!
//! The digest and the network are private to the simulated world, so the ping benchmark measures
//! both, together with the event queue.

use std::hint::black_box;
use std::time::Duration;

use criterion::{BatchSize, Criterion, criterion_group, criterion_main};
use synod_adapter::time::Instant;
use synod_core::world::disk::{DeviceOutcome, Disk};
use synod_core::world::event_queue::EventQueue;
use synod_core::world::ping_benchmark::ping;
use synod_engine::codec::message::{decode, encode};
use synod_engine::command::Value;
use synod_engine::ids::{Ballot, ClusterId, Incarnation, NodeId, Slot};
use synod_engine::message::Message;
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::check;
use synod_linearizability::checker::generate::{HistoryShape, generate};
use synod_port::files::{DiskOp, FileName};
use synod_scenario::choices::{FaultSite, SeededSource};

/// The allocator of the `synod` command.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn event_queue(criterion: &mut Criterion) {
    let mut queue = EventQueue::default();
    let mut word = 1_u64;
    let mut next = move || {
        word = word.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        word >> 40
    };
    for _ in 0..1_000 {
        queue.push(Instant(next()), [0_u64; 6]);
    }
    criterion.bench_function("event queue: pop and push with 1,000 entries", |bencher| {
        bencher.iter(|| {
            let (at, entry) = queue.pop().expect("each pop is followed by a push");
            queue.push(Instant(at.0 + next()), entry);
        });
    });
}

fn network(criterion: &mut Criterion) {
    criterion.bench_function(
        "network: 1,000 pings, with the event queue and the digest",
        |bencher| bencher.iter(|| black_box(ping(1, 1_000))),
    );
}

fn disk(criterion: &mut Criterion) {
    let name = FileName::new("log").expect("the name is valid");
    let disk = Disk::formatted(&[(name, vec![0; 1 << 16])], 1 << 20);
    let mut choices = SeededSource::new(1);
    criterion.bench_function("disk: a write of 512 bytes and its fsync", |bencher| {
        bencher.iter_batched_ref(
            || disk.clone(),
            |disk| {
                for op in [
                    DiskOp::Write {
                        file: name,
                        offset: 4096,
                        data: vec![7; 512].into(),
                    },
                    DiskOp::Sync(name),
                ] {
                    let ticket = disk.submit(op);
                    black_box(disk.complete(
                        ticket,
                        DeviceOutcome::Ok,
                        &mut choices,
                        FaultSite::no_fault(0),
                    ));
                }
            },
            BatchSize::SmallInput,
        );
    });
}

fn codec(criterion: &mut Criterion) {
    let ballot = Ballot {
        round: 7,
        node: NodeId(2),
    };
    let message = Message::Accept {
        ballot,
        slot: Slot(1_000),
        value: Value(vec![7; 200].into()),
        chosen_below: Slot(990),
    };
    let mut buffer = Vec::new();
    criterion.bench_function(
        "codec: encode and decode an accept of 200 bytes",
        |bencher| {
            bencher.iter(|| {
                let bytes = encode(
                    &mut buffer,
                    ClusterId(1),
                    NodeId(2),
                    Incarnation(3),
                    black_box(&message),
                );
                black_box(decode(&bytes).expect("an encoded message decodes"))
            });
        },
    );
}

fn checkers(criterion: &mut Criterion) {
    for (name, shape) in [
        (
            "witness",
            HistoryShape {
                places: true,
                ..HistoryShape::new(1_000, 5)
            },
        ),
        ("zones", HistoryShape::new(1_000, 5)),
        (
            "search",
            HistoryShape {
                values: Some(10),
                ..HistoryShape::new(1_000, 5)
            },
        ),
    ] {
        let history = generate(shape);
        criterion.bench_function(
            &format!("linearizability: 1,000 operations by {name}"),
            |bencher| {
                bencher.iter(|| black_box(check(&history, Budget::default())));
            },
        );
    }
}

criterion_group! {
    name = kernels;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(200))
        .measurement_time(Duration::from_millis(800))
        .without_plots();
    targets = event_queue, network, disk, codec, checkers
}
criterion_main!(kernels);
