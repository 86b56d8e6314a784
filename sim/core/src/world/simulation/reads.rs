//! The parts of leases and replica reads that concern the whole cluster.

use synod_check::trace::notice::Notice;

use super::DynSimulation;

impl DynSimulation<'_> {
    /// Turns on the checks of the read features that the run uses.
    pub(super) fn announce_read_features(&mut self) {
        let mix = self.config.plan.workload.reads.mix;
        let leases = self.config.setup.knobs.reads.lease.is_some();
        let (positions, staleness) = (mix.position > 0, mix.stale > 0);
        if leases || positions || staleness {
            self.ctx.notify(&Notice::ReadFeatures {
                leases,
                positions,
                staleness,
            });
        }
    }

    /// Lets the open replica reads time out, if a replica runs older software. That software need not
    /// know such reads, so they may never complete.
    pub fn give_up_reads_of_newer_software(&mut self) {
        let newest = self.config.newest_version();
        if self.machines.iter().any(|(_, it)| it.version < newest) {
            self.clients.give_up_replica_reads(&mut self.ctx);
        }
    }
}
