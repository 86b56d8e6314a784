//! Draws a log without a cluster. It is the same in every process.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_adapter::ids::Client;
use synod_adapter::workload::{
    DynWorkload, Machine, MachineVersions, OperationKind, OperationSource, Raise, Write,
};

use super::applied_log::{AppliedLog, OBSERVATION_INTERVAL};
use super::soak::SHORT_WRITES;
use crate::panics::catch_panic;

const CLIENTS: u16 = 4;
/// The number of commands in a slot.
const BATCH: u16 = 3;
/// The bytes of operations and results after which a log ends.
const BYTES_MAX: u64 = 64 << 20;
/// The most distinct reads that a log keeps.
const READS_MAX: usize = 16;
/// The only cluster version that a machine may act on.
pub(super) const CLUSTER_VERSION: u16 = 3;

/// Draws up to `writes` writes, with all raises at even distances between them. `visit` gets the index,
/// the machine and the result after each entry. A panic ends the log, and so does an invariant that
/// breaks early. A later test reports them.
pub(super) fn draw(
    workload: &'static dyn DynWorkload,
    writes: u32,
    mut visit: impl FnMut(usize, &Machine, &[u8]),
) -> AppliedLog {
    let (mut log, mut reads) = (AppliedLog::new(workload), Vec::new());
    let _ = catch_panic(|| {
        let versions = MachineVersions::of(workload);
        let raises = (versions.first + 1..=versions.newest).map(Raise::Machine);
        let raises: Vec<_> = [Raise::Cluster(CLUSTER_VERSION)]
            .into_iter()
            .chain(raises)
            .collect();
        let (mut machine, mut last_writes) = (
            Machine::new(workload),
            BTreeMap::<_, (Vec<_>, Vec<_>)>::new(),
        );
        let (phases, mut phase, mut bytes) = (raises.len() as u64 + 1, 0, 0);
        let places = (0..CLIENTS).cycle().zip((0..BATCH).cycle());
        for (number, (client, index)) in (0..writes).zip(places) {
            let due =
                (phases * u64::from(number) / u64::from(writes)).max(phases * bytes / BYTES_MAX);
            let write = if due > phase as u64 {
                let Some(raise) = raises.get(phase) else {
                    break;
                };
                phase += 1;
                Write::of_raise(*raise)
            } else {
                let last = last_writes.get(&client).map(|it| (&it.0[..], &it.1[..]));
                let mut source = OperationSource::new(number.into(), number, Client(client), last);
                let write = workload.next(OperationKind::Write, &mut source);
                let read = workload.next(OperationKind::Read, &mut source);
                if reads.len() < READS_MAX && !reads.contains(&read) {
                    reads.push(read);
                }
                Write::new(
                    number,
                    (u64::from(number) / u64::from(BATCH), index),
                    &write,
                )
            };
            let (count, write) = (log.writes.len(), Arc::new(write));
            log.writes.push(write.clone());
            let result = machine.apply(&write);
            visit(count, &machine, &result);
            if count < SHORT_WRITES as usize && machine.invariant().is_err() {
                break;
            }
            bytes += (write.bytes.len() + result.len()) as u64;
            if count.is_multiple_of(OBSERVATION_INTERVAL) {
                bytes += machine
                    .audit_reads()
                    .iter()
                    .map(|it| machine.read(it).len() as u64)
                    .sum::<u64>();
            }
            if write.raise.is_none() {
                last_writes.insert(client, (write.bytes.to_vec(), result));
            }
        }
    });
    log.reads = reads.into();
    log
}
