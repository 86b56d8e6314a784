//! The names of the figures, which must equal those that the measurements give.

/// The direction in which a figure improves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Better {
    More,
    Less,
}

/// The figures of the simulator in one thread.
pub const SINGLE_THREAD: [&str; 5] = [
    "kernel alone, five hosts pinging",
    "five replicas, faults, all checkers",
    "idle, five replicas",
    "idle, five replicas, all checkers",
    "copy of a run at 1000 operations",
];

/// The figures of the engine alone.
pub const COMMANDS: [&str; 4] = [
    "three replicas, typed, window 100",
    "three replicas, typed, one by one",
    "three replicas, frames and files in memory, window 100",
    "three replicas, frames and files in memory, one by one",
];

/// The figure of recovery from a long log.
pub const BOOT: &str = "boot, a log of 16-byte values";

/// The figures of whole sweeps of the default suite.
pub const SUITE: [&str; 11] = [
    "seeds of the mix",
    "runs with 300 operations and a fault",
    "operations of a run",
    "messages of a run",
    "faults of a run",
    "leader changes of a run",
    "runs with a leader change",
    "messages of the mix",
    "simulated time of the mix",
    "accounted memory of a run",
    "two workers against one",
];

/// The figures of `synod bench` that are compared with a baseline.
pub const SPEEDS: [(&str, Better); 5] = [
    (SUITE[0], Better::More),
    (SINGLE_THREAD[0], Better::More),
    (SINGLE_THREAD[1], Better::More),
    (SINGLE_THREAD[2], Better::More),
    (SINGLE_THREAD[4], Better::Less),
];

/// The unit of a comparison with a baseline.
pub const SPEEDUP: &str = "times as fast as the baseline";
