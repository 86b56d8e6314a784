//! Triggers: outputs of a process at which a fault starts.

use synod_adapter::ids::Node;
use synod_adapter::process::Output;
use synod_adapter::time::Instant;
use synod_port::files::{DiskOp, FileName};
use synod_port::memory::MemoryOp;
use synod_scenario::fault::{DiskTriggerOp, Fault, Trigger};
use synod_scenario::kinds::Trait;
use synod_scenario::message_kinds::{ROLES, includes_kind, includes_role};

use super::config::RunConfig;
use super::machine::Machines;
use super::nemesis::{ActiveFault, Nemesis};
use super::operator::monitor::MembershipMonitor;
use super::trackers::Trackers;

/// A read-only view that tells which outputs match a trigger.
pub(super) struct TriggerMatcher<'a> {
    pub config: &'a RunConfig,
    pub machines: &'a Machines,
    pub membership: &'a MembershipMonitor,
    pub trackers: &'a Trackers,
}

impl TriggerMatcher<'_> {
    /// Returns whether `output` of `node` matches `trigger`.
    pub fn matches(&self, now: Instant, node: Node, output: &Output, trigger: &Trigger) -> bool {
        if let Some(name) = trigger.sometimes() {
            return self.trackers.sometimes.is_fresh(node, name);
        }
        match (trigger, output) {
            (Trigger::Send(kinds), Output::Send { to, bytes }) => {
                let roles = || {
                    let is_replica = to.0 < self.config.plan.cluster.replicas;
                    let link = is_replica.then_some((node, *to))?;
                    Some(self.trackers.message_roles(self.config, now, link, bytes))
                };
                includes_kind(kinds, || self.config.subject.reader()?.kind_of(bytes))
                    || includes_role(kinds, &ROLES)
                        && roles().is_some_and(|roles| includes_role(kinds, roles))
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
            (Trigger::ChangeProposed, _) => self.membership.view(node).has_proposed,
            (Trigger::ChangeApplied, _) => self.membership.view(node).has_applied,
            (Trigger::FirstAck, Output::Reply { bytes, .. }) => {
                self.trackers.is_first_ack(self.config, node, bytes)
            }
            _ => false,
        }
    }
}

impl Nemesis {
    /// Fires the armed triggers of `node` that `matches` selects. Returns whether there was one.
    pub fn fire_triggers(&mut self, node: Node, matches: impl Fn(&Trigger) -> bool) -> bool {
        let mut has_fired = false;
        // Backwards, because entries are inserted.
        for index in (0..self.active.len()).rev() {
            let active = &self.active[index];
            let Fault::Before(trigger, _) = &active.fault else {
                continue;
            };
            let is_eligible =
                active.nodes.contains(&node) || active.fault.triggering_replicas().is_none();
            if active.has_fired || !is_eligible || !matches(trigger) {
                continue;
            }
            has_fired = true;
            let active = &mut self.active[index];
            if active.nodes.len() > 1 {
                let mut others = active.clone();
                others.nodes.retain(|other| *other != node);
                active.nodes = vec![node];
                self.active.insert(index + 1, others);
            }
            self.active[index].has_fired = true;
        }
        has_fired
    }

    /// Removes the first fault whose trigger has fired and that satisfies `is_due`. Its end is
    /// already scheduled, so it must be started under the same number and without a duration.
    pub fn take_fired(&mut self, is_due: fn(&Fault) -> bool) -> Option<ActiveFault> {
        let is_next = |it: &ActiveFault| it.has_fired && is_due(it.fault.without_trigger());
        let index = self.active.iter().position(is_next)?;
        Some(self.active.remove(index))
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
pub(super) const fn acts_on_outputs(fault: &Fault) -> bool {
    fault.definition().has(Trait::DiskIo) || fault.definition().has(Trait::Network)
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
