//! Injecting disk corruption, and keeping the record of it up to date.

use synod_adapter::ids::{FaultNumber, Node};
use synod_check::trace::notice::Notice;
use synod_scenario::choices::FaultSite;

use super::DynSimulation;
use crate::world::counters::Effect;
use crate::world::digest::{Digest, DigestTag};
use crate::world::disk::{CorruptedSector, CorruptionRequest};

impl DynSimulation<'_> {
    /// Corrupts sectors on the disk of `node`, and counts each of them as `effect`.
    pub(super) fn corrupt_disk(
        &mut self,
        node: Node,
        corruption: &CorruptionRequest<'_>,
        fault: FaultNumber,
        effect: Effect,
    ) {
        let source = FaultSite::node(fault, node.0.into());
        let disk = &mut self.machines[node].disk;
        for sector in disk.corrupt(corruption, &mut *self.ctx.choices, source) {
            self.record_corrupt_sector(node, sector);
            self.ctx.fault_counts.credit(fault);
            self.ctx
                .count_storage_effect(effect, node, format_args!("{sector}"));
        }
    }

    /// Records the sectors that a misdirected write has corrupted, once that becomes visible.
    pub(super) fn record_misdirected_write(&mut self, node: Node, sectors: &[CorruptedSector]) {
        for sector in sectors {
            self.record_corrupt_sector(node, *sector);
        }
        let descriptions: Vec<String> = sectors.iter().map(CorruptedSector::to_string).collect();
        let detail = descriptions.join(", ");
        self.ctx
            .count_storage_effect(Effect::MisdirectedWrite, node, format_args!("{detail}"));
    }

    fn record_corrupt_sector(&mut self, node: Node, sector: CorruptedSector) {
        let location = Digest::content(sector.file.as_bytes()) ^ u64::from(sector.sector);
        self.ctx
            .mix_digest(DigestTag::Rotten, node.0.into(), location);
        self.ctx.notify(&Notice::FileAffected(sector.file));
        let injected = &mut self.storage_checks.injected;
        injected.record_corruption(node, sector, self.ctx.now);
    }

    /// Updates, for every replica, which of the injected corruption is still on its disk.
    pub fn refresh_injected_corruption(&mut self) {
        for (node, machine) in self.machines.iter() {
            self.storage_checks.refresh(node, &machine.disk);
        }
    }
}
