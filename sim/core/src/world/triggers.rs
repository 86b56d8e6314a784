//! Triggers: outputs of a process at which a fault starts.

use synod_adapter::ids::Node;
use synod_adapter::process::{ClientReply, Output};
use synod_adapter::time::Span;
use synod_port::files::{DiskOp, FileName};
use synod_port::memory::MemoryOp;
use synod_scenario::fault::{DiskTriggerOp, Fault, Trigger};
use synod_scenario::message_kinds::includes_kind;

use super::DynSimulation;
use crate::world::nemesis::{ActiveFault, affects_disk_operations};
use crate::world::scheduled_event::ScheduledEvent;

impl DynSimulation<'_> {
    /// Fires the triggers that match the `output` that `node` is about to execute.
    ///
    /// A fault that acts on that output starts at once. Any other could end the process or give it
    /// an input, and so starts after the step.
    pub(super) fn start_triggered_faults(&mut self, node: Node, output: &Output) {
        self.fire_triggers(node, |sim, trigger| {
            sim.matches_trigger(node, output, trigger)
        });
    }

    /// Fires the triggers that match one of the memory operations that `node` is about to perform.
    pub(super) fn start_faults_triggered_by_stores(&mut self, node: Node, ops: &[MemoryOp]) {
        if self.nemesis.has_armed_trigger() {
            self.fire_triggers(node, |_, trigger| {
                first_matching_store(ops, trigger).is_some()
            });
        }
    }

    fn fire_triggers(&mut self, node: Node, matches: impl Fn(&Self, &Trigger) -> bool) {
        let mut has_fired = false;
        // Backwards, because entries are inserted.
        for index in (0..self.nemesis.active.len()).rev() {
            let active = &self.nemesis.active[index];
            let Fault::Before(trigger, _) = &active.fault else {
                continue;
            };
            let is_eligible =
                active.nodes.contains(&node) || active.fault.triggering_replicas().is_none();
            if active.has_fired || !is_eligible || !matches(self, trigger) {
                continue;
            }
            has_fired = true;
            let active = &mut self.nemesis.active[index];
            if active.nodes.len() > 1 {
                let mut others = active.clone();
                others.nodes.retain(|other| *other != node);
                active.nodes = vec![node];
                self.nemesis.active.insert(index + 1, others);
            }
            self.nemesis.active[index].has_fired = true;
        }
        if has_fired {
            self.start_fired_faults(acts_on_outputs);
            if self.nemesis.active.iter().any(|active| active.has_fired) {
                self.ctx
                    .schedule_after(Span(0), ScheduledEvent::TriggeredFaults);
            }
        }
    }

    /// Starts those of the faults whose trigger has fired that satisfy `is_due`.
    pub(super) fn start_fired_faults(&mut self, is_due: fn(&Fault) -> bool) {
        let is_next = |it: &ActiveFault| it.has_fired && is_due(it.fault.without_trigger());
        while let Some(index) = self.nemesis.active.iter().position(is_next) {
            let fired = self.nemesis.active.remove(index);
            // The end is already scheduled under the same number.
            let (number, fault) = (fired.number, fired.fault.without_trigger());
            if fired.nodes.is_empty() {
                self.start_unscripted_fault(number, fault, None);
            } else {
                self.start_fault_on(&fired.nodes, number, fault, None);
            }
        }
    }

    /// Returns whether `output` of `node` matches `trigger`.
    pub(super) fn matches_trigger(&self, node: Node, output: &Output, trigger: &Trigger) -> bool {
        match (trigger, output) {
            (Trigger::Send(kinds), Output::Send { bytes, .. }) => {
                includes_kind(kinds, || self.config.subject.reader()?.kind_of(bytes))
            }
            (
                Trigger::Sync(prefix),
                Output::Disk {
                    what: DiskOp::Sync(file),
                    ..
                },
            ) => {
                // A crash is decided before the stores of its step are performed.
                let mut buffered = self.machines.memory_buffer.iter();
                let disk = &self.machines[node].disk;
                file.as_str().starts_with(&prefix[..])
                    && (disk.is_unsynced(*file)
                        || buffered.any(|op| stored_file(op) == Some(*file)))
            }
            (Trigger::Disk(kind, prefix), Output::Disk { what, .. }) => {
                matches_disk_op(what, *kind, prefix)
            }
            (Trigger::CompletesQuorum, Output::Send { bytes, .. }) => {
                let accepts = self.trackers.accepts.as_ref();
                accepts.is_some_and(|accepts| accepts.completes(node, bytes))
            }
            (Trigger::ChangeProposed, _) => self.operator.view(node).has_proposed,
            (Trigger::ChangeApplied, _) => self.operator.view(node).has_applied,
            (Trigger::FirstAck, Output::Reply { bytes, .. }) => self.is_first_ack(node, bytes),
            _ => false,
        }
    }

    /// Returns whether `reply` is the first acknowledgement since `node` replaced another leader.
    pub(super) fn is_first_ack(&self, node: Node, reply: &[u8]) -> bool {
        let decoded = || self.config.subject.dialect().reply(reply);
        self.trackers.leaders.is_unheard(node)
            && matches!(decoded(), Some(ClientReply::Done { .. }))
    }
}

/// Returns the index of the first of `ops` that fires `trigger`. A store counts as a write.
pub(super) fn first_matching_store(ops: &[MemoryOp], trigger: &Trigger) -> Option<usize> {
    let Trigger::Disk(DiskTriggerOp::Write, prefix) = trigger else {
        return None;
    };
    let has_prefix = |file: FileName| file.as_str().starts_with(&prefix[..]);
    ops.iter()
        .position(|op| stored_file(op).is_some_and(has_prefix))
}

const fn stored_file(op: &MemoryOp) -> Option<FileName> {
    match op {
        MemoryOp::Store { file, .. } => Some(*file),
        _ => None,
    }
}

/// Returns whether `fault` affects messages or disk operations, and not the process.
const fn acts_on_outputs(fault: &Fault) -> bool {
    affects_disk_operations(fault)
        || matches!(
            fault,
            Fault::Partition(_) | Fault::Links { .. } | Fault::Messages { .. }
        )
}

/// Returns whether `op` is of `kind` and acts on a file whose name starts with `prefix`.
fn matches_disk_op(op: &DiskOp, kind: DiskTriggerOp, prefix: &str) -> bool {
    let has_prefix = |file: &FileName| file.as_str().starts_with(prefix);
    match (kind, op) {
        (DiskTriggerOp::Create, DiskOp::Create(file))
        | (DiskTriggerOp::Write, DiskOp::Write { file, .. })
        | (DiskTriggerOp::Sync, DiskOp::Sync(file))
        | (DiskTriggerOp::Remove, DiskOp::Remove(file))
        | (DiskTriggerOp::Truncate, DiskOp::Truncate { file, .. }) => has_prefix(file),
        (DiskTriggerOp::Rename, DiskOp::Rename { from, to }) => has_prefix(from) || has_prefix(to),
        (DiskTriggerOp::SyncDir, DiskOp::SyncDir) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::value::Keyword;

    #[test]
    fn disk_trigger_matches_only_its_operation_and_files() {
        let file = |name| FileName::new(name).expect("the name is valid");
        let (log, tmp) = (file("log-1"), file("tmp-1"));
        // In the order of `DiskTriggerOp::WORDS`.
        let operations = [
            DiskOp::Create(log),
            DiskOp::Write {
                file: log,
                offset: 0,
                data: [7].into(),
            },
            DiskOp::Sync(log),
            DiskOp::Rename { from: tmp, to: log },
            DiskOp::Remove(log),
            DiskOp::Truncate {
                file: log,
                length: 0,
            },
            DiskOp::SyncDir,
        ];
        for (index, (word, kind)) in DiskTriggerOp::WORDS.iter().enumerate() {
            let matching = |prefix| -> Vec<usize> {
                let matches = |index: &usize| matches_disk_op(&operations[*index], *kind, prefix);
                (0..operations.len()).filter(matches).collect()
            };
            assert_eq!(matching("log"), [index], "{word}");
            let involves_tmp = matches!(kind, DiskTriggerOp::Rename | DiskTriggerOp::SyncDir);
            assert_eq!(!matching("tmp").is_empty(), involves_tmp, "{word}");
        }
        assert!(!matches_disk_op(&DiskOp::List, DiskTriggerOp::Write, ""));
    }
}
