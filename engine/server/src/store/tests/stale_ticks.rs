//! Commands that read the clock long after the last tick.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use synod_host::{CallError, Cause};

use super::*;
use crate::clock_refresh::refresh_with;

/// A leader, and a follower without a clock that must compute the same results.
struct Replicas {
    leader: TimedStore,
    follower: Store,
    micros: Arc<AtomicU64>,
    is_disk_full: bool,
    /// A write that is committed just before the next one.
    delayed: Option<Operation>,
    commit_millis: u64,
    log: Vec<Vec<u8>>,
}

impl Replicas {
    /// Starts the 8 s of the key `lock`.
    fn with_lock() -> Self {
        let micros = Arc::<AtomicU64>::default();
        let clock = micros.clone();
        let mut replicas = Self {
            leader: TimedStore::new(1, move || Duration::from_micros(clock.load(Relaxed))),
            follower: raised(),
            micros,
            is_disk_full: false,
            delayed: None,
            commit_millis: 0,
            log: Vec::new(),
        };
        replicas.leader.raise_version(ClusterVersion::THIRD);
        replicas.run("SET lock 1 PX 8000");
        replicas.tick().unwrap();
        replicas
    }

    /// The leader's clock runs as fast as its bound allows.
    fn wait(&self, millis: u64) {
        self.micros.fetch_add(millis * 1001, Relaxed);
    }

    /// Replaces the leader with a new process, whose clock has this `id`.
    fn restart(&mut self, id: u64) {
        let clock = self.micros.clone();
        self.leader = TimedStore::new(id, move || Duration::from_micros(clock.load(Relaxed)));
        self.leader.raise_version(ClusterVersion::THIRD);
        for operation in &self.log {
            (self.leader).apply(CommandPosition::default(), operation, &mut Vec::new());
        }
    }

    fn tick(&mut self) -> Result<Vec<u8>, CallError> {
        self.send(&self.leader.poll().unwrap().to_call())
    }

    fn send(&mut self, call: &Call) -> Result<Vec<u8>, CallError> {
        let (operation, mut result) = (call.operation(), Vec::new());
        if matches!(call, Call::Read(_)) {
            self.leader.read(operation, &mut result);
            return Ok(result);
        }
        if self.is_disk_full && !self.leader.frees_space(operation) {
            return Err(CallError::Failed(Cause::NoSpace));
        }
        if let Some(delayed) = self.delayed.take() {
            self.send(&delayed.to_call())?;
        }
        self.wait(self.commit_millis);
        self.log.push(operation.to_vec());
        self.leader
            .apply(CommandPosition::default(), operation, &mut result);
        assert_eq!(result, apply(&mut self.follower, operation));
        assert_eq!(self.leader.store, self.follower);
        Ok(result)
    }

    /// Runs the commands that `;` separates as a transaction, in the way of the RESP port.
    fn run(&mut self, line: &str) -> String {
        let operation = parse(Operation::transaction(), line);
        let refresh = refresh_with(&operation, |call| std::future::ready(self.send(&call)));
        let refreshed = std::pin::pin!(refresh).poll(&mut Context::from_waker(Waker::noop()));
        assert_eq!(refreshed, Poll::Ready(Ok(())));
        show(&self.send(&operation.to_call()).unwrap())
    }
}

#[test]
fn commands_see_the_time_since_the_last_tick_even_behind_a_delayed_tick() {
    for (line, expected) in [
        ("PTTL lock;TTL lock", "3000 3"),
        ("PEXPIRE lock 3001 GT", "1"),
        ("PEXPIRE lock 3000 GT", "0"),
        ("PEXPIRE lock 3000 XX LT", "0"),
        ("PEXPIRE lock 2999 LT", "1"),
        ("PTTL lock;INCR n", "3000 1"),
        ("EVAL return(redis.call('pttl','lock')) 0", "3000"),
        ("EVAL return(redis.call('expire','lock',4,'gt')) 0", "1"),
    ] {
        for has_delayed_tick in [false, true] {
            let mut replicas = Replicas::with_lock();
            replicas.wait(500);
            replicas.delayed = has_delayed_tick.then(|| replicas.leader.poll().unwrap());
            replicas.wait(4500);
            assert_eq!(replicas.run(line), expected, "{line}");
        }
    }
}

#[test]
fn a_full_disk_refuses_idle_ticks_and_still_counts_down() {
    let mut replicas = Replicas::with_lock();
    replicas.is_disk_full = true;
    replicas.wait(6000);
    assert_eq!(replicas.tick(), Err(CallError::Failed(Cause::NoSpace)));
    assert_eq!(replicas.run("PTTL lock"), "2000");
    assert_eq!(replicas.run("PTTL lock;DEL lock"), "2000 1");
}

#[test]
fn requested_ticks_lose_no_time_and_other_commands_request_none() {
    let mut replicas = Replicas::with_lock();
    replicas.commit_millis = 10;
    for _ in 0..100 {
        replicas.run("PEXPIRE lock 1 GT");
        replicas.run("INCR n;PEXPIRE lock 1 NX");
    }
    assert_eq!(replicas.run("PTTL lock"), "5000");
    replicas.run("DEL lock");
    replicas.run("EVAL return(1) 0");
    assert_eq!(replicas.follower.keyspace.ticks(), 101);
}

#[test]
fn time_before_the_tick_of_another_node_does_not_count() {
    let (mut replicas, mut other) = (Replicas::with_lock(), TimedStore::default());
    replicas.wait(5000);
    replicas.run("SET late 1 PX 8000");
    other.store = replicas.follower.clone();
    replicas.send(&other.poll().unwrap().to_call()).unwrap();
    assert_eq!(replicas.run("PTTL late"), "8000");
}

#[test]
fn downtime_counts_only_on_the_clock_of_the_last_tick() {
    for (id, expected) in [(1, "3000"), (2, "8000")] {
        let mut replicas = Replicas::with_lock();
        replicas.wait(5000);
        replicas.restart(id);
        assert_eq!(replicas.leader.has_downtime(), id == 1);
        assert_eq!(replicas.run("PTTL lock"), expected);
    }
}

#[test]
fn downtime_does_not_count_for_a_key_that_another_node_has_started() {
    let (mut replicas, mut other) = (Replicas::with_lock(), TimedStore::default());
    replicas.wait(5000);
    replicas.run("SET late 1 PX 8000");
    other.store = replicas.follower.clone();
    replicas.send(&other.poll().unwrap().to_call()).unwrap();
    replicas.restart(1);
    assert!(!replicas.leader.has_downtime());
    assert_eq!(replicas.run("PTTL late"), "8000");
}
