//! Triggers: outputs of a process at which a fault starts.

use synod_adapter::Return;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::internal::FileNames;
use synod_adapter::process::{ClientReply, Output};
use synod_adapter::subdirectories::is_directory_sync;
use synod_adapter::time::Instant;
use synod_port::files::{DiskOp, FileName};
use synod_port::memory::MemoryOp;
use synod_scenario::fault::TriggerEvent::{Protocol, Rare};
use synod_scenario::fault::{DiskTriggerOp, Fault, ProtocolStep, RareEvent, Trigger, TriggerEvent};
use synod_scenario::kinds::Trait;
use synod_scenario::message_kinds::{ROLES, WRITE_ACK, includes_kind, includes_role};
use synod_scenario::plan::{Plan, Step, Verb};

use super::config::RunConfig;
use super::file_selector::selects;
use super::machine::Machines;
use super::nemesis::{ActiveFault, Nemesis};
use super::operator::monitor::MembershipMonitor;
use super::trackers::Trackers;

/// A read-only view that tells which outputs match a trigger.
pub(crate) struct TriggerMatcher<'a> {
    pub config: &'a RunConfig,
    pub machines: &'a Machines,
    pub membership: &'a MembershipMonitor,
    pub trackers: &'a Trackers,
}

impl TriggerMatcher<'_> {
    /// Returns the points at which a step of `node` matches `trigger`, before any of it is executed. A
    /// point is the number of outputs and the number of stores and flushes that precede it.
    pub fn points_in_step(
        &self,
        now: Instant,
        node: Node,
        outputs: &[Output],
        trigger: &TriggerEvent,
    ) -> impl Iterator<Item = (usize, usize)> {
        let buffered = &self.machines.memory_buffer;
        // Until one of the replies is sent, each looks like the first.
        let limit = if *trigger == Protocol(ProtocolStep::FirstAck) {
            1
        } else {
            outputs.len()
        };
        let matches = move |output: &_| self.matches(now, node, *output, trigger);
        let outputs = outputs.iter().enumerate().filter(matches).take(limit);
        let stores =
            matching_stores(self.config.file_names, buffered, trigger).map(|store| (0, store));
        stores.chain(outputs.map(move |(index, output)| {
            // An acknowledgement binds the replica only once it has left.
            let is_write_ack = matches!(
                (trigger, output),
                (TriggerEvent::Send(_), Output::Reply { .. })
            );
            // The event log should show the line that has fired a trigger.
            let is_line = matches!(output, Output::Note(_))
                && matches!(trigger, TriggerEvent::Logs(_) | Rare(RareEvent::LogLine));
            (index + usize::from(is_write_ack || is_line), buffered.len())
        }))
    }

    /// Returns whether the `output` at `index` in a step of `node` matches `trigger`.
    pub fn matches(
        &self,
        now: Instant,
        node: Node,
        (index, output): (usize, &Output),
        trigger: &TriggerEvent,
    ) -> bool {
        match (trigger, output) {
            (TriggerEvent::Send(kinds), Output::Send { to, bytes }) => {
                let roles = || {
                    let is_replica = to.0 < self.config.plan.cluster.replicas;
                    let link = is_replica.then_some((node, *to))?;
                    Some(self.trackers.message_roles(self.config, now, link, bytes))
                };
                includes_kind(kinds, || self.config.subject.reader()?.kind_of(bytes))
                    || includes_role(kinds, &ROLES)
                        && roles().is_some_and(|roles| includes_role(kinds, roles))
            }
            (TriggerEvent::Send(kinds), Output::Reply { bytes, .. }) => {
                includes_role(kinds, &[WRITE_ACK]) && is_write_ack(self.config, bytes)
            }
            (
                TriggerEvent::Sync(prefix),
                Output::Disk {
                    what: DiskOp::Sync(file),
                    ..
                },
            ) => {
                // A crash is decided before the stores of its step are performed.
                let mut buffered = self.machines.memory_buffer.iter();
                let disk = &self.machines[node].disk;
                selects(self.config.file_names, prefix, *file)
                    && (disk.is_unsynced(*file)
                        || buffered.any(|op| stored_file(op) == Some(*file)))
            }
            (TriggerEvent::Disk(kind, prefix), Output::Disk { what, .. }) => {
                matches_disk_op(self.config.file_names, what, *kind, prefix)
            }
            (Protocol(ProtocolStep::CompletesQuorum), Output::Send { bytes, .. }) => {
                let accepts = self.trackers.accepts.as_ref();
                accepts.is_some_and(|accepts| accepts.completes(node, bytes))
            }
            (
                Protocol(ProtocolStep::ChangeProposed),
                Output::Disk {
                    what: DiskOp::Write { .. },
                    ..
                },
            ) if self.membership.is_command_running => {
                self.membership.current_leader(self.trackers) == Some(node)
            }
            (Protocol(ProtocolStep::ChangeProposed), _) => {
                index == 0 && self.membership.view(node).has_proposed
            }
            (Protocol(ProtocolStep::ChangeApplied), _) => {
                index == 0 && self.membership.view(node).has_applied
            }
            (Protocol(ProtocolStep::FirstAck), Output::Reply { bytes, .. }) => {
                self.trackers.is_first_ack(self.config, node, bytes)
            }

            (TriggerEvent::Sometimes(name), _) => {
                index == 0 && self.trackers.sometimes.is_fresh(node, name)
            }
            (_, Output::Note(_)) if self.trackers.observations.is_runner_note(index) => false,
            (TriggerEvent::Logs(pattern), Output::Note(line)) => self
                .config
                .log_patterns
                .get(pattern)
                .is_some_and(|regex| regex.is_match(line)),
            (Rare(RareEvent::DiskOperation), Output::Disk { .. })
            | (Rare(RareEvent::LogLine), Output::Note(_)) => self
                .trackers
                .rarity
                .as_ref()
                .is_some_and(|rarity| rarity.is_rare(output)),
            (Rare(RareEvent::AckAfterDiskError), Output::Reply { bytes, .. }) => {
                self.machines[node].has_error_since_ack && is_write_ack(self.config, bytes)
            }
            _ => false,
        }
    }
}

pub(super) fn is_write_ack(config: &RunConfig, reply: &[u8]) -> bool {
    matches!(
        config.subject.dialect().reply(reply),
        Some(ClientReply::Done {
            result: Return::Done,
            ..
        })
    )
}

impl Nemesis {
    /// Counts the new `matches` of each armed trigger of `node`. Returns whether one has fired.
    pub fn fire_triggers(&mut self, node: Node, matches: impl Fn(&TriggerEvent) -> usize) -> bool {
        let mut has_fired = false;
        // Backwards, because entries are inserted.
        for index in (0..self.active.len()).rev() {
            let active = &mut self.active[index];
            let (Some(Trigger { event, nth }), None) = (&active.fault.when, active.fired_by) else {
                continue;
            };
            let counted_at = active.fault.triggering_replicas().map(|_| node);
            if counted_at.is_some() && !active.nodes.contains(&node) {
                continue;
            }
            let count = active.matches.entry(counted_at).or_default();
            *count += matches(event);
            if *count < *nth {
                continue;
            }
            has_fired = true;
            if active.nodes.len() > 1 {
                let mut others = active.clone();
                others.nodes.retain(|other| *other != node);
                active.nodes = vec![node];
                self.active.insert(index + 1, others);
            }
            self.active[index].fired_by = Some(node);
        }
        has_fired
    }

    /// Removes the first fault whose trigger has fired and that satisfies `is_due`, and returns it without
    /// the trigger. Its end is already scheduled, so it must start under the same number and without a duration.
    pub fn take_fired(&mut self, is_due: fn(&Fault) -> bool) -> Option<ActiveFault> {
        let is_next = |it: &ActiveFault| it.fired_by.is_some() && is_due(&it.fault);
        let index = self.active.iter().position(is_next)?;
        let mut fired = self.active.remove(index);
        fired.fault.when = None;
        Some(fired)
    }
}

impl Trackers {
    /// Points the role `triggered` at the replica that has `fired` a trigger of the fault `number`.
    /// Returns the value that the role must have once that fault has started: only the triggers of
    /// the script change it for later steps.
    pub fn on_trigger(
        &mut self,
        plan: &Plan,
        number: FaultNumber,
        fired: Option<Node>,
    ) -> Option<Node> {
        let earlier = std::mem::replace(&mut self.triggered, fired);
        let is_fault =
            |step: &Step| matches!(step.verb, Verb::Inject { number: it, .. } if it == number);
        if plan.script.iter().any(is_fault) {
            fired
        } else {
            earlier
        }
    }
}

/// Returns the indexes of the `ops` that match `trigger`. A store counts as a write.
pub(super) fn matching_stores(
    names: FileNames,
    ops: &[MemoryOp],
    trigger: &TriggerEvent,
) -> impl Iterator<Item = usize> {
    (0..ops.len()).filter(move |index| match (trigger, stored_file(&ops[*index])) {
        (TriggerEvent::Disk(DiskTriggerOp::Write, prefix), Some(file)) => {
            selects(names, prefix, file)
        }
        _ => false,
    })
}

const fn stored_file(op: &MemoryOp) -> Option<FileName> {
    match op {
        MemoryOp::Store { file, .. } => Some(*file),
        _ => None,
    }
}

/// Returns whether `fault` affects messages or disk operations, and not the process.
pub(super) const fn acts_on_outputs(fault: &Fault) -> bool {
    fault.has(Trait::DiskIo) || fault.has(Trait::Network)
}

/// Returns whether `op` is of `kind` and acts on one of `files`.
fn matches_disk_op(names: FileNames, op: &DiskOp, kind: DiskTriggerOp, files: &str) -> bool {
    let is_selected = |file: &FileName| selects(names, files, *file);
    match (kind, op) {
        _ if is_directory_sync(op) => kind == DiskTriggerOp::SyncDir,
        (DiskTriggerOp::Create, DiskOp::Create(file))
        | (DiskTriggerOp::Write, DiskOp::Write { file, .. })
        | (DiskTriggerOp::Sync, DiskOp::Sync(file))
        | (DiskTriggerOp::Remove, DiskOp::Remove(file))
        | (DiskTriggerOp::Truncate, DiskOp::Truncate { file, .. }) => is_selected(file),
        (_, DiskOp::Rename { from, to }) => match (names.is_free(*from), names.is_free(*to)) {
            (true, false) => kind == DiskTriggerOp::Create && is_selected(to),
            (false, true) => kind == DiskTriggerOp::Remove && is_selected(from),
            _ => kind == DiskTriggerOp::Rename && (is_selected(from) || is_selected(to)),
        },
        (DiskTriggerOp::SyncDir, DiskOp::SyncDir) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::value::Keyword;

    #[test]
    fn the_reuse_of_a_file_counts_as_a_removal_and_a_creation() {
        let names = FileNames::of(&synod_builtin::paxos::Synod);
        let [free, log] = ["reserve-1", "log-1"].map(|name| FileName::new(name).unwrap());
        for (from, to, expected) in [(free, log, "create"), (log, free, "remove")] {
            for (word, kind) in DiskTriggerOp::WORDS {
                let matches = matches_disk_op(names, &DiskOp::Rename { from, to }, *kind, "log");
                assert_eq!(matches, *word == expected, "{word}");
            }
        }
    }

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
                let matches = |index: &usize| {
                    matches_disk_op(FileNames::default(), &operations[*index], *kind, prefix)
                };
                (0..operations.len()).filter(matches).collect()
            };
            assert_eq!(matching("log"), [index], "{word}");
            let involves_tmp = matches!(kind, DiskTriggerOp::Rename | DiskTriggerOp::SyncDir);
            assert_eq!(!matching("tmp").is_empty(), involves_tmp, "{word}");
        }
        assert!(!matches_disk_op(
            FileNames::default(),
            &DiskOp::List,
            DiskTriggerOp::Write,
            ""
        ));
    }
}
