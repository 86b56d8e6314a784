//! The `reformat` fault: a disk is formatted again under its old identity.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::Member;

use super::FaultInjector;
use crate::world::cluster::DynCluster;
use crate::world::counters::Effect;
use crate::world::lifecycle::DiskRole;

/// Formats a founder's disk again under its old identity, if the engine can detect that. The
/// replica stays down until `fault` ends.
pub(super) fn inject(faults: &mut FaultInjector<'_, '_>, node: Node, fault: FaultNumber) {
    if let Some(reason) = why_undetectable(faults.cluster, node) {
        let detail = format_args!("does not reformat it, because {reason}");
        return faults.cluster.ctx.trace(node, "operator", detail);
    }
    if !faults.admit_data_loss(node) {
        return;
    }
    // Old software would not recognise the disk.
    faults.operator.upgrades.oldest_safe = faults.cluster.config.newest_version();
    let cluster = &mut *faults.cluster;
    cluster.lifecycle().take_down(node, Some(fault));
    cluster.lifecycle().format_disk(node, DiskRole::Founder);
    let downed_by = &mut cluster.machines[node].downed_by;
    if !downed_by.contains(&fault) {
        downed_by.push(fault);
    }
    let detail = "its disk is formatted again under the old identity";
    cluster.ctx.credit(fault, Effect::Reformat, node, detail);
}

/// Returns why a correct engine might take a fresh disk in `node` for the old one.
///
/// That takes a peer without a durable record of the old disk. A peer must have such a record
/// if it has received a message from `node` and its own disk was idle afterwards.
fn why_undetectable(cluster: &DynCluster<'_>, node: Node) -> Option<&'static str> {
    let (log, founder) = (&cluster.membership.log, Member::founder(node));
    let is_current = |node| cluster.machines[node].version == cluster.config.newest_version();
    let knows = |peer: &Member| {
        cluster.membership.view(peer.node).remembered & 1 << node.0 != 0
            && log.holds(*peer)
            && !cluster.storage_checks.injected.had_disk_fault(peer.node)
            && is_current(peer.node)
    };
    let mut peers = log
        .possible()
        .flatten()
        .filter(|it| **it != founder)
        .peekable();
    if !log.holds(founder) || !log.latest().contains(founder) {
        Some("it holds no initial voter")
    } else if !cluster.config.subject.refuses_reformatted_disks() || !is_current(node) {
        Some("its software cannot detect that")
    } else if peers.peek().is_none() || !peers.all(knows) {
        Some("not every other voter knows the old disk")
    } else {
        None
    }
}
