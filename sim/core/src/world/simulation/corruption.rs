//! Injecting disk corruption, and keeping the record of it up to date.

use synod_adapter::ids::{FaultNumber, Node};
use synod_scenario::choices::FaultAt;

use super::DynSimulation;
use crate::world::digest::{Digest, Mark};
use crate::world::disk::{Hit, Rot};
use crate::world::tally::Effect;

impl DynSimulation<'_> {
    /// Corrupts sectors on the disk of `node`, and counts each of them as `effect`.
    pub(super) fn corrupt_disk(
        &mut self,
        node: Node,
        corruption: &Rot<'_>,
        fault: FaultNumber,
        effect: Effect,
    ) {
        let source = FaultAt::node(fault, node.0.into());
        let disk = &mut self.machines[node].disk;
        for sector in disk.rot(corruption, &mut *self.ctx.choices, source) {
            self.record_corrupt_sector(node, sector);
            self.ctx.fault_counts.credit(fault);
            self.ctx
                .count_storage_effect(effect, node, format_args!("{sector}"));
        }
    }

    /// Records the sectors that a misdirected write has corrupted, once that becomes visible.
    pub(super) fn record_misdirected_write(&mut self, node: Node, sectors: &[Hit]) {
        for sector in sectors {
            self.record_corrupt_sector(node, *sector);
        }
        let descriptions: Vec<String> = sectors.iter().map(Hit::to_string).collect();
        let detail = descriptions.join(", ");
        self.ctx
            .count_storage_effect(Effect::MisdirectedWrite, node, format_args!("{detail}"));
    }

    fn record_corrupt_sector(&mut self, node: Node, sector: Hit) {
        let location = Digest::content(sector.file.as_bytes()) ^ u64::from(sector.sector);
        self.ctx.mix_digest(Mark::Rotten, node.0.into(), location);
        let injected = &mut self.storage_checks.injected;
        injected.damaged(node, sector, self.ctx.now);
    }

    /// Updates, for every replica, which of the injected corruption is still on its disk.
    pub fn refresh_injected_corruption(&mut self) {
        for (node, machine) in self.machines.iter() {
            self.storage_checks.refresh(node, &machine.disk);
        }
    }
}
