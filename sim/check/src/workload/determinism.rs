//! Tests whether machines that apply the same writes give the same results: side by side, a second
//! later, and in another process.
//!
//! No message contains a result, because results would differ between processes.

use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use synod_adapter::fact::value_hash;
use synod_adapter::workload::{DynWorkload, Machine, Operation, OperationKind};

use super::applied_log::{AppliedLog, Finding, OBSERVATION_INTERVAL, next_restore};
use super::{drawn_log, fresh_process};
use crate::reason::FailureReason;

crate::reasons! {
    machine_depends_on_order(aspect: Context, writes: Context) =
        "the state machine is not deterministic: after the same writes, {aspect} alternates between \
         a few values, as with iteration over a `HashMap` or `HashSet`; writes: {writes}";
    machine_depends_on_time(aspect: Context, writes: Context) =
        "the state machine is not deterministic: after the same writes, {aspect} changes over time, \
         as with a read of the clock, random numbers or global state; writes: {writes}";
    machine_depends_on_process(aspect: Context, writes: Context) =
        "the state machine is not deterministic: after the same writes, {aspect} differs in another \
         process, as with a hasher that is seeded once per process, an address or the process id; \
         writes: {writes}";
    machine_snapshot_varies(writes: Context) =
        "the state machine's `save` writes different bytes for equal states, as with iteration over \
         a `HashMap` or `HashSet`; sort the entries, or implement `StreamingStateMachine` with a \
         checkpoint type of its own, whose bytes may differ; writes: {writes}";
}

/// The number of machines that are compared. They all iterate over two keys of a hash map in the same
/// order with a probability of 2^-23.
const MACHINES: usize = 24;

/// The hashes of what a machine shows after a write: the result, and if the state is observed also the
/// reads, the digest and at times the snapshot.
type Observation = Vec<u64>;

/// Observes one machine after each of its writes.
#[derive(Default)]
struct Observer {
    next_snapshot: usize,
}

impl Observer {
    /// `reads` is `None` if the state after the write at `index` is not to be observed.
    fn observe(
        &mut self,
        machine: &Machine,
        index: usize,
        result: &[u8],
        reads: Option<&[Vec<u8>]>,
    ) -> Observation {
        let mut aspects = vec![value_hash(result)];
        let Some(reads) = reads else {
            return aspects;
        };
        let reads = machine.audit_reads().iter().chain(reads);
        aspects.extend(reads.map(|read| value_hash(&machine.read(read))));
        aspects.push(machine.digest());
        if index >= self.next_snapshot && machine.has_canonical_snapshots() {
            let snapshot = machine.snapshot();
            self.next_snapshot = next_restore(index, &snapshot) + index / 8;
            aspects.push(value_hash(&snapshot));
        }
        aspects
    }
}

/// Returns the `reason` for a difference in an `aspect` of the observation of the write at `index`.
fn explain(
    log: &AppliedLog,
    (index, aspect): (usize, usize),
    reads: &[Vec<u8>],
    reason: fn(String, String) -> FailureReason,
) -> FailureReason {
    let show = |read: &Vec<u8>| log.workload.show(Operation::new(OperationKind::Read, read));
    let (audit_reads, writes) = (log.workload.audit_reads(), log.list(index + 1, None));
    let operations = [log.show(index)]
        .into_iter()
        .chain(audit_reads.iter().chain(reads).map(show));
    let results = operations.map(|it| format!("the result of `{it}`"));
    match results.chain(["its digest".to_owned()]).nth(aspect) {
        Some(name) => reason(name, writes),
        None => machine_snapshot_varies(writes),
    }
}

/// Applies `log` to many machines side by side.
pub(super) fn compare(log: &AppliedLog) -> Option<Finding> {
    let mut machines: Vec<_> = (0..MACHINES)
        .map(|_| (log.replay(0), Observer::default()))
        .collect();
    log.find(|index, write| {
        // The reads take turns, and all of them follow the last write.
        let reads = match log.reads.len() {
            count if count == 0 || index + 1 == log.writes.len() => &log.reads[..],
            count => &log.reads[index % count..][..1],
        };
        let observed = machines.iter_mut().map(|(machine, observer)| {
            let result = machine.apply(write);
            observer.observe(
                machine,
                index,
                &result,
                log.is_observed(index).then_some(reads),
            )
        });
        let all: Vec<Observation> = observed.collect();
        let differs = |aspect: &usize| all.iter().any(|it| it[*aspect] != all[0][*aspect]);
        let Some(aspect) = (0..all[0].len()).find(differs) else {
            return Ok(());
        };
        let mut values: Vec<u64> = all.iter().map(|it| it[aspect]).collect();
        values.dedup();
        let recurs = (1..values.len()).any(|index| values[..index].contains(&values[index]));
        let reason = match recurs {
            true => machine_depends_on_order,
            false => machine_depends_on_time,
        };
        Err(explain(log, (index, aspect), reads, reason))
    })
}

/// Asks for a [`Trace`].
#[derive(Serialize, Deserialize)]
pub(super) struct TraceRequest {
    /// The writes that are observed although the log is sparse.
    dense: Range<usize>,
}

/// What one machine has shown during the soak test.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Trace {
    observations: Vec<Observation>,
    /// The snapshot after the first [`OBSERVATION_INTERVAL`] writes.
    snapshot: Option<Vec<u8>>,
}

impl Trace {
    pub fn record(
        workload: &'static dyn DynWorkload,
        request: &TraceRequest,
    ) -> (AppliedLog, Self) {
        let mut sparse = drawn_log::draw(workload, OBSERVATION_INTERVAL as u32, |_, _, _| ());
        sparse.is_sparse = true;
        let (mut trace, mut observer) = (Self::default(), Observer::default());
        let writes = workload.soak_writes().max(super::soak::SHORT_WRITES);
        let log = drawn_log::draw(workload, writes, |index, machine, result| {
            let is_observed = sparse.is_observed(index) || request.dense.contains(&index);
            let reads = is_observed.then_some(&sparse.reads[..]);
            trace
                .observations
                .push(observer.observe(machine, index, result, reads));
            if index + 1 == OBSERVATION_INTERVAL {
                trace.snapshot = Some(machine.snapshot());
            }
        });
        (
            AppliedLog {
                writes: log.writes,
                ..sparse
            },
            trace,
        )
    }

    /// Returns the first write whose observations differ, and the aspect.
    fn difference(&self, other: &Self) -> Option<(usize, usize)> {
        let mut pairs = self
            .observations
            .iter()
            .zip(&other.observations)
            .enumerate();
        pairs.find_map(|(index, (own, other))| {
            Some((index, own.iter().zip(other).position(|(a, b)| a != b)?))
        })
    }

    /// Returns the state that a machine of this process loads from the snapshot.
    fn restored(&self, log: &AppliedLog) -> Option<u64> {
        Some(
            log.replay(0)
                .load(self.snapshot.as_ref()?)?
                .observed_state(),
        )
    }
}

/// Draws the long log, and repeats it in the next second, in a fresh process if there is a way to start one.
pub(super) fn draw_and_repeat(
    workload: &'static dyn DynWorkload,
) -> Result<AppliedLog, FailureReason> {
    let request = TraceRequest { dense: 0..0 };
    let (log, own) = Trace::record(workload, &request);
    wait_for_the_next_second();
    let fresh = fresh_process::trace(workload, &request);
    if let Some(fresh) = fresh.as_ref().filter(|it| own.difference(it).is_none()) {
        if own.restored(&log) == fresh.restored(&log) {
            return Ok(log);
        }
        let aspect = "the state that its snapshot restores".to_owned();
        return Err(machine_depends_on_process(
            aspect,
            log.list(OBSERVATION_INTERVAL, None),
        ));
    }
    let in_time = own.difference(&Trace::record(workload, &request).1);
    let Some(rough) = in_time.or_else(|| own.difference(&fresh?)) else {
        return Ok(log);
    };
    // The cause is among the writes since the last observation.
    let request = TraceRequest {
        dense: rough.0.saturating_sub(OBSERVATION_INTERVAL)..rough.0,
    };
    let (_, own) = Trace::record(workload, &request);
    let (other, reason): (_, fn(_, _) -> _) = if in_time.is_some() {
        wait_for_the_next_second();
        (
            Some(Trace::record(workload, &request).1),
            machine_depends_on_time,
        )
    } else {
        (
            fresh_process::trace(workload, &request),
            machine_depends_on_process,
        )
    };
    let exact = other
        .and_then(|it| own.difference(&it))
        .map_or(rough, |it| it.min(rough));
    Err(explain(&log, exact, &log.reads, reason))
}

#[expect(
    clippy::disallowed_methods,
    reason = "the wait changes no result of a deterministic machine"
)]
fn wait_for_the_next_second() {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    let elapsed = Duration::from_nanos(now.subsec_nanos().into());
    std::thread::sleep(Duration::from_millis(1005).saturating_sub(elapsed));
}
