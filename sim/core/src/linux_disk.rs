//! A simulated disk for programs that run outside a simulation.

use synod_adapter::assumptions::Disks;
use synod_adapter::internal::{DiskDetail, ImmediateDisk, MemoryOp};
use synod_port::files::{DiskError, DiskOk, DiskOp};
use synod_scenario::choices::{FaultSite, SeededSource};

use crate::world::disk::{DeviceOutcome, Disk};

/// The simulated disk of a Linux machine, outside a simulation.
#[derive(Clone)]
pub struct LinuxDisk(pub Disk);

impl LinuxDisk {
    /// Creates an empty disk of 16 GiB.
    pub fn new(guarantees: Disks) -> Self {
        let mut disk = Disk::formatted(&[], 16 << 30);
        disk.set_guarantees(guarantees);
        disk.set_page_cache(true);
        Self(disk)
    }
}

impl ImmediateDisk for LinuxDisk {
    fn perform_now(&mut self, op: DiskOp, detail: Option<DiskDetail>) -> Result<DiskOk, DiskError> {
        let (ticket, choices) = (
            self.0.submit_detailed(op, detail),
            &mut SeededSource::new(0),
        );
        self.0
            .complete(ticket, DeviceOutcome::Ok, choices, FaultSite::no_fault(0))
            .result
    }

    fn store_now(&mut self, op: &MemoryOp) {
        self.0.perform_memory_op(op);
    }
}
