//! The files of the replicas at one point of a run.

use std::collections::BTreeMap;

use synod_adapter::{FileName, Node};
use synod_check::panics::catch_panic;

use super::RunSpec;
use super::stepping::SteppedRun;

/// The files of one replica.
#[derive(Clone, Debug)]
pub struct DiskImages {
    /// What a process would read, without the files that have an unreadable sector.
    pub visible: BTreeMap<FileName, Vec<u8>>,
    /// What remains after a power loss that keeps no unsynced change.
    pub durable: BTreeMap<FileName, Vec<u8>>,
}

/// Runs `spec` through the step that has `event` of the event log, or to its end, and passes each
/// replica's files to `take`. An event in a failed audit gives the files from which that audit started.
///
/// # Errors
/// Returns the first error of `take`.
pub fn at_event<E>(
    spec: &RunSpec,
    event: u64,
    take: &mut dyn FnMut(Node, DiskImages) -> Result<(), E>,
) -> Result<(), E> {
    let spec = &spec.without_second_faults();
    let mut run = SteppedRun::start(spec);
    // The disks are intact after a panic of the engine.
    run.run_through(event);
    let result = (0..spec.plan.cluster.replicas)
        .map(Node)
        .try_for_each(|node| {
            let disk = &run.run.world.cluster().machines[node].disk;
            take(
                node,
                DiskImages {
                    visible: disk.visible_image(),
                    durable: disk.durable_image(),
                },
            )
        });
    let _ = catch_panic(|| drop(run));
    result
}
