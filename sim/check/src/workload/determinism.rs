//! Tests whether machines that apply the same writes give the same results.
//!
//! A machine that is not deterministic makes runs irreproducible, and a clock of seconds changes in few
//! runs. So each process tests a workload once before its first run, with fixed operations and across
//! a change of the second. If that fails, every run fails at its start with the same message. No message
//! contains a result, because results would differ between processes.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use synod_adapter::fact::value_hash;
use synod_adapter::ids::Client;
use synod_adapter::workload::{
    DynWorkload, Machine, Operation, OperationKind, OperationSource, Write,
};

use super::applied_log::AppliedLog;
use super::minimise;
use crate::panics::catch_panic;
use crate::reason::FailureReason;

crate::reasons! {
    machine_depends_on_order(aspect: Context, writes: Context) =
        "the state machine is not deterministic: after the same writes, {aspect} alternates between \
         a few values, as with iteration over a `HashMap` or `HashSet`; writes: {writes}";
    machine_depends_on_time(aspect: Context, writes: Context) =
        "the state machine is not deterministic: after the same writes, {aspect} changes over time, \
         as with a read of the clock, random numbers or global state; writes: {writes}";
}

/// The number of machines that are compared. They all iterate over two keys of a hash map in the same
/// order with a probability of 2^-23.
const MACHINES: usize = 24;
/// The number of writes, and of clients, in the test before the first run.
const WRITES: u32 = 200;
const CLIENTS: u32 = 4;
/// Snapshots are compared after each of this many writes, and then after every such number.
const SNAPSHOT_INTERVAL: usize = 16;

/// The result for each workload that this process has tested.
static TESTED: Mutex<Vec<(&dyn DynWorkload, Option<FailureReason>)>> = Mutex::new(Vec::new());

/// Returns the result of the test before the first run.
pub(super) fn of_workload(workload: &'static dyn DynWorkload) -> Option<FailureReason> {
    let mut tested = TESTED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, result)) = tested.iter().find(|it| std::ptr::eq(it.0, workload)) {
        return result.clone();
    }
    let result = test(workload);
    tested.push((workload, result.clone()));
    result
}

fn test(workload: &'static dyn DynWorkload) -> Option<FailureReason> {
    let (mut log, mut reads, mut earlier) = (AppliedLog::new(workload), Vec::new(), Vec::new());
    // The runs report a panic, with a reproducer.
    let _ = catch_panic(|| {
        let mut machine = Machine::new(workload);
        let mut last_writes = vec![None::<(Vec<u8>, Vec<u8>)>; CLIENTS as usize];
        for (number, client) in (0..WRITES).zip((0..).take(CLIENTS as usize).cycle()) {
            let last_write = &mut last_writes[usize::from(client)];
            let last = last_write.as_ref().map(|it| (&it.0[..], &it.1[..]));
            let mut source = OperationSource::new(number.into(), number, Client(client), last);
            let bytes = workload.next(OperationKind::Write, &mut source);
            let read = workload.next(OperationKind::Read, &mut source);
            let write = Write::new(number, (number.into(), 0), &bytes);
            let result = machine.apply(&write);
            let count = log.writes.len();
            earlier.push(observe(
                &machine,
                count,
                &result,
                std::slice::from_ref(&read),
            ));
            *last_write = Some((bytes, result));
            log.writes.push(Arc::new(write));
            reads.push(read);
        }
    });
    wait_for_the_next_second();
    let read_after = |count: usize| &reads[count..=count];
    let found = catch_panic(|| compare(&log, log.writes.len(), &read_after, &earlier));
    let (count, reason) = found.ok()??;
    log.writes.truncate(count);
    let repeat = |log: &AppliedLog| {
        catch_panic(|| compare(log, log.writes.len(), &|_| read_after(count - 1), &[])).ok()?
    };
    // A difference that needs the earlier second cannot be repeated quickly.
    Some(match repeat(&log) {
        Some(_) => minimise::reduce(log, reason, repeat).1,
        None => reason,
    })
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

/// Tests the first `count` writes of a run. The machines also answer `reads` after each.
pub(super) fn of_log(log: &AppliedLog, count: usize, reads: &[Vec<u8>]) -> Option<FailureReason> {
    compare(log, count, &|_| reads, &[]).map(|(_, reason)| reason)
}

/// Applies the first `count` writes to many machines. `earlier` has the observations of one more.
/// Returns the number of writes up to the first difference, and its description.
fn compare<'r>(
    log: &AppliedLog,
    count: usize,
    reads: &dyn Fn(usize) -> &'r [Vec<u8>],
    earlier: &[Vec<u64>],
) -> Option<(usize, FailureReason)> {
    let mut machines: Vec<Machine> = (0..MACHINES).map(|_| log.replay(0)).collect();
    (0..count).find_map(|at| {
        let observed = machines.iter_mut().map(|machine| {
            let result = machine.apply(&log.writes[at]);
            observe(machine, at, &result, reads(at))
        });
        let all: Vec<Vec<u64>> = earlier
            .get(at)
            .cloned()
            .into_iter()
            .chain(observed)
            .collect();
        let differs = |aspect: &usize| all.iter().any(|it| it[*aspect] != all[0][*aspect]);
        let aspect = (0..all[0].len()).find(differs)?;
        let mut values: Vec<u64> = all.iter().map(|it| it[aspect]).collect();
        values.dedup();
        let recurs = (1..values.len()).any(|index| values[..index].contains(&values[index]));
        let reason = match recurs {
            true => machine_depends_on_order,
            false => machine_depends_on_time,
        };
        let aspect = name_of(log, at, aspect, reads(at));
        Some((at + 1, reason(aspect, log.list(at + 1, None))))
    })
}

/// Returns a hash of each aspect of `machine`, which has given `result` for the write after `count`
/// others.
fn observe(machine: &Machine, count: usize, result: &[u8], reads: &[Vec<u8>]) -> Vec<u64> {
    let reads = machine.audit_reads().iter().chain(reads);
    let mut aspects = vec![value_hash(result)];
    aspects.extend(reads.map(|read| value_hash(&machine.read(read))));
    aspects.push(machine.digest());
    let is_due = count < SNAPSHOT_INTERVAL || count.is_multiple_of(SNAPSHOT_INTERVAL);
    if is_due && machine.has_canonical_snapshots() {
        aspects.push(value_hash(&machine.snapshot()));
    }
    aspects
}

/// Names an element of the result of [`observe`].
fn name_of(log: &AppliedLog, count: usize, aspect: usize, reads: &[Vec<u8>]) -> String {
    let show = |read: &Vec<u8>| log.workload.show(Operation::new(OperationKind::Read, read));
    let audit_reads = log.workload.audit_reads();
    let operations = [log.show(count)].into_iter();
    let operations = operations.chain(audit_reads.iter().chain(reads).map(show));
    let results = operations.map(|it| format!("the result of `{it}`"));
    let mut names = results.chain(["its digest", "its snapshot"].map(str::to_owned));
    names.nth(aspect).unwrap_or_default()
}
