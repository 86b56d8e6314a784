//! Formatting the disk of a machine during a run: for a new member, or under its old identity.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::Member;
use synod_check::trace::notice::Notice;

use super::DynSimulation;
use crate::world::counters::Effect;
use crate::world::machine::State;
use crate::world::operator::log::DiskIdentity;

/// The purpose for which a disk is formatted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DiskRole {
    /// The machine's initial voter, whose data is thereby lost.
    Founder,
    /// A member with a new identity, which has no data to lose.
    NewMember,
}

impl DynSimulation<'_> {
    /// Erases and formats the disk of `node`, which must have no process.
    pub(super) fn format_disk(&mut self, node: Node, role: DiskRole) {
        let had_fault = self.storage_checks.injected.had_disk_fault(node);
        self.erase_disk(node);
        let (subject, setup) = (self.config.subject, &self.config.setup);
        let machine = &mut self.machines[node];
        let deployment = self.config.deployment(machine.version);
        machine.disk.format(&match role {
            DiskRole::Founder => subject.format_founder(setup, node, &deployment),
            DiskRole::NewMember => subject.format_new_member(setup, node, &deployment),
        });
        machine.state = State::Down;
        machine.gave_up = false;
        if role == DiskRole::NewMember {
            self.storage_checks
                .injected
                .record_new_disk(node, had_fault);
            self.operator.log.set_disk(node, DiskIdentity::Pending);
        }
        self.trackers.on_formatted(&self.config, node);
        let is_founder = role == DiskRole::Founder;
        self.ctx.notify(&Notice::Formatted { node, is_founder });
        self.publish_durable_names(node);
    }

    /// Formats a founder's disk again under its old identity, if the engine can detect that. The
    /// replica stays down until `fault` ends.
    pub(super) fn reformat(&mut self, node: Node, fault: FaultNumber) {
        if let Some(reason) = self.why_reformat_is_undetectable(node) {
            return self
                .trace_operator(node, format_args!("does not reformat it, because {reason}"));
        }
        if !self.admit_data_loss(node) {
            return;
        }
        // Old software would not recognise the disk.
        self.operator.forbids_rollback = true;
        self.take_down(node, Some(fault));
        self.format_disk(node, DiskRole::Founder);
        let downed_by = &mut self.machines[node].downed_by;
        if !downed_by.contains(&fault) {
            downed_by.push(fault);
        }
        self.ctx.fault_counts.credit(fault);
        let detail = format_args!("its disk is formatted again under the old identity");
        self.ctx
            .count_storage_effect(Effect::Reformat, node, detail);
    }

    /// Returns why a correct engine might take a fresh disk in `node` for the old one.
    ///
    /// That takes a peer without a durable record of the old disk. A peer must have such a record
    /// if it has received a message from `node` and its own disk was idle afterwards.
    fn why_reformat_is_undetectable(&self, node: Node) -> Option<&'static str> {
        let (log, founder) = (&self.operator.log, Member::founder(node));
        let is_current = |node| self.machines[node].version == self.config.newest_version();
        let knows = |peer: &Member| {
            self.operator.view(peer.node).remembered & 1 << node.0 != 0
                && log.holds(*peer)
                && !self.storage_checks.injected.had_disk_fault(peer.node)
                && is_current(peer.node)
        };
        let mut peers = log
            .possible()
            .flatten()
            .filter(|it| **it != founder)
            .peekable();
        if !log.holds(founder) || !log.latest().contains(founder) {
            Some("it holds no initial voter")
        } else if !self.config.subject.refuses_reformatted_disks() || !is_current(node) {
            Some("its software cannot detect that")
        } else if peers.peek().is_none() || !peers.all(knows) {
            Some("not every other voter knows the old disk")
        } else {
            None
        }
    }
}
