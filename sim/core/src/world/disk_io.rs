//! Disk operations, from submission to completion.

use synod_adapter::ids::Node;
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;
use synod_scenario::choices::overrides::DiskOverride;
use synod_scenario::choices::{DecisionTarget, StreamKey, Topic};

use super::DynSimulation;
use super::crashes::TriggeredCrash;
use crate::world::counters::Effect;
use crate::world::digest::{Digest, DigestTag};
use crate::world::disk::{DeviceOutcome, DurableChanges};
use crate::world::machine::{QueuedInput, State};
use crate::world::scheduled_event::{OpKind, PendingDiskOp, ScheduledEvent};

/// A full disk refuses one in this many of the fsyncs and name operations that may need space.
const NO_SPACE_ONE_IN: u64 = 4;

impl DynSimulation<'_> {
    /// Submits an operation to the disk of `node`, and schedules its completion.
    pub(super) fn submit_disk_op(&mut self, node: Node, id: OpId, request: DiskOp) {
        let (kind, content) = classify(&request);
        let parties = digest_parties(node, kind);
        self.ctx
            .mix_digest(DigestTag::DiskSubmitted, parties, content ^ id.0);
        if let Some(windows) = &mut self.crash_points.windows {
            windows.submitted(node, id, &request);
        }
        if self.audits.is_targeted() {
            self.watch_for_corrupt_read(node, &request);
        }
        let machine = &mut self.machines[node];
        let op = PendingDiskOp {
            node,
            file: file_of(&request),
            boot: machine.boot,
            ticket: machine.disk.submit(request),
            id,
            kind,
        };
        if self.crash_points.fails(id) {
            machine.io.force_result(op.ticket, true);
        }
        let latency = self.decide_disk_latency(&op);
        self.ctx.schedule_after(latency, ScheduledEvent::Disk(op));
    }

    /// Performs the buffered stores and flushes of a step of `node`, up to a `crash` that precedes
    /// the step's outputs.
    pub(super) fn perform_memory_ops(&mut self, node: Node, crash: Option<TriggeredCrash>) {
        let mut ops = std::mem::take(&mut self.machines.memory_buffer);
        if let Some(crash) = crash {
            ops.truncate(self.memory_ops_before(node, crash, ops.len()));
        }
        self.start_faults_triggered_by_stores(node, &ops);
        for op in ops.drain(..) {
            let content = match &op {
                MemoryOp::Store { offset, data, .. } => offset ^ Digest::content(data),
                MemoryOp::Flush { offset, length, .. } => offset ^ length << 40,
                _ => 0,
            };
            self.ctx
                .mix_digest(DigestTag::Memory, node.0.into(), content);
            self.machines[node].disk.perform_memory_op(&op);
        }
        self.machines.memory_buffer = ops;
    }

    /// Draws the latency of `op`, and applies `slow-disk` faults and overrides.
    fn decide_disk_latency(&mut self, op: &PendingDiskOp) -> Span {
        let (topic, distribution) = if matches!(op.kind, OpKind::Sync | OpKind::SyncNames) {
            self.ctx.counters.costs.syncs += 1;
            (Topic::DiskSync, self.config.plan.disk.sync)
        } else {
            (Topic::DiskAccess, self.config.plan.disk.access)
        };
        let disk = op.node.0.into();
        self.ctx.choices.about(DecisionTarget::Disk(disk));
        let slowdown = self.machines[op.node].io.faults.slowdown(op);
        let latency = self.ctx.draw_span(StreamKey::of(topic, disk), distribution) + slowdown;
        if let Some(forced) = self.apply_disk_override(op, latency) {
            return forced;
        }
        if slowdown > Span(0) {
            self.ctx.count_effect(Effect::SlowDisk, op.node);
        }
        latency
    }

    /// Records the `drawn` latency if decisions are recorded, and applies the override that names
    /// `op`, if there is one. Returns the latency that the override forces.
    fn apply_disk_override(&mut self, op: &PendingDiskOp, drawn: Span) -> Option<Span> {
        let operation = op.kind.operation()?;
        let decision = DiskOverride {
            takes: Some(drawn),
            fails: None,
        };
        self.ctx
            .overrides
            .record_disk_op(op.node, operation, decision);
        let forced = self.ctx.overrides.of_operation(op.node, operation)?;
        self.ctx.count_effect(Effect::Override, op.node);
        if let Some(fails) = forced.fails {
            self.machines[op.node].io.force_result(op.ticket, fails);
        }
        forced.takes
    }

    /// Completes `op` and passes its result to the process, unless the process has ended or the
    /// disk is stalled.
    pub(super) fn on_disk_completion(&mut self, op: PendingDiskOp) {
        let node = op.node;
        let machine = &mut self.machines[node];
        if machine.boot != op.boot || !machine.runs() {
            return;
        }
        if machine.io.faults.stalls(&op) {
            machine.io.stalled.push(op);
            return self.ctx.count_effect(Effect::DiskStall, node);
        }
        let result = self.complete_disk_op(&op);
        let machine = &mut self.machines[node];
        if machine.state == State::Paused {
            machine.keep(QueuedInput::Disk(op.id, result), self.ctx.now);
            self.ctx.count_effect(Effect::Pause, node);
        } else if machine.queues() {
            self.enqueue(node, QueuedInput::Disk(op.id, result));
        } else {
            self.step(node, Input::Disk { op: op.id, result });
        }
    }

    /// Performs `op` on the disk, and records its consequences.
    #[inline]
    fn complete_disk_op(&mut self, op: &PendingDiskOp) -> Result<DiskOk, DiskError> {
        let node = op.node;
        if let Some(windows) = &mut self.crash_points.windows {
            windows.completed(node, op.id);
        }
        let machine = &mut self.machines[node];
        let (mut fate, source) = machine.io.decide(&mut self.ctx, op);
        let choices = &mut *self.ctx.choices;
        if fate == DeviceOutcome::Ok && machine.disk.may_lack_space(op.ticket) {
            choices.about(DecisionTarget::Disk(node.0.into()));
            let label = StreamKey::of(Topic::FullPart, node.0.into());
            if choices.draw(label, NO_SPACE_ONE_IN) == 0 {
                fate = DeviceOutcome::Fail(DiskError::NoSpace);
            }
        }
        let completion = machine.disk.complete(op.ticket, fate, choices, source);
        let content = match &completion.result {
            // The data follows from the writes and the corruption, which the digest already has.
            Ok(DiskOk::Data(data)) => data.len() as u64,
            Ok(_) => 1,
            Err(error) => 2 + *error as u64,
        };
        let parties = digest_parties(node, op.kind);
        self.ctx
            .mix_digest(DigestTag::DiskCompleted, parties, content ^ op.id.0);
        if let Some(synced) = &completion.synced {
            self.publish_durable_sectors(node, synced);
        }
        if !completion.misdirected.is_empty() {
            self.record_misdirected_write(node, &completion.misdirected);
        }
        let syncs_names = match op.kind {
            OpKind::SyncNames => true,
            OpKind::Sync => self.config.subject.disks().journaled,
            _ => false,
        };
        match completion.result {
            Ok(_) if syncs_names => {
                self.publish_durable_names(node);
                if self.audits.is_targeted() {
                    self.audit_reaction_to_corruption(node);
                }
            }
            Err(error @ (DiskError::Io | DiskError::NoSpace)) => {
                self.record_disk_error(op, error, fate);
            }
            _ => {}
        }
        completion.result
    }

    fn record_disk_error(&mut self, op: &PendingDiskOp, error: DiskError, fate: DeviceOutcome) {
        let effect = match (error, op.kind) {
            (DiskError::NoSpace, _) => Effect::DiskFull,
            (_, OpKind::Sync | OpKind::SyncNames) => Effect::SyncFailure,
            (_, OpKind::Write | OpKind::Name) => Effect::WriteFailure,
            (_, OpKind::Read | OpKind::List) => Effect::ReadFailure,
        };
        let injected = &mut self.storage_checks.injected;
        injected.record_io_error(op.node, effect == Effect::ReadFailure);
        self.ctx.recently_disrupted = true;
        self.ctx.emit(&Event::DiskFailed {
            node: op.node,
            what: op.kind.name(),
            error,
        });
        // An unreadable sector was already counted when it was injected.
        if fate != DeviceOutcome::Ok || error == DiskError::NoSpace {
            self.ctx.count_effect(effect, op.node);
        }
    }

    /// Tells the durability tracker and the observer that sectors have become durable.
    pub(super) fn publish_durable_sectors(&mut self, node: Node, synced: &DurableChanges) {
        let sectors = synced.sectors();
        if let Some(durability) = &mut self.trackers.durability {
            durability.synced(node, synced.file, &sectors);
        }
        self.ctx.emit(&Event::Synced {
            node,
            file: synced.file,
            sectors: &sectors,
        });
    }

    /// Tells the durability tracker and the observer which file names are durable.
    pub(super) fn publish_durable_names(&mut self, node: Node) {
        let names: Vec<FileName> = self.machines[node].disk.durable_names().collect();
        if let Some(durability) = &mut self.trackers.durability {
            durability.named(node, &names);
        }
        self.ctx.emit(&Event::NamesSynced {
            node,
            names: &names,
        });
    }
}

const fn file_of(request: &DiskOp) -> Option<FileName> {
    match request {
        DiskOp::List | DiskOp::SyncDir => None,
        DiskOp::Length(file)
        | DiskOp::Create(file)
        | DiskOp::Remove(file)
        | DiskOp::Sync(file)
        | DiskOp::Read { file, .. }
        | DiskOp::Write { file, .. }
        | DiskOp::Truncate { file, .. }
        | DiskOp::Rename { from: file, .. } => Some(*file),
    }
}

fn digest_parties(node: Node, kind: OpKind) -> u64 {
    u64::from(node.0) << 8 | kind as u64
}

/// Returns the kind of `request`, and a hash of its arguments for the digest.
fn classify(request: &DiskOp) -> (OpKind, u64) {
    let hash = |file: &FileName, number: u64| {
        Digest::content(file.as_bytes()).wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    };
    match request {
        DiskOp::List => (OpKind::List, 1),
        DiskOp::Length(file) => (OpKind::Read, hash(file, 2)),
        DiskOp::Read {
            file,
            offset,
            length,
        } => (OpKind::Read, hash(file, offset ^ u64::from(*length) << 40)),
        DiskOp::Create(file) => (OpKind::Name, hash(file, 3)),
        DiskOp::Write { file, offset, data } => {
            (OpKind::Write, hash(file, *offset) ^ Digest::content(data))
        }
        DiskOp::Truncate { file, length } => (OpKind::Write, hash(file, *length)),
        DiskOp::Rename { from, to } => (OpKind::Name, hash(from, 4) ^ hash(to, 5)),
        DiskOp::Remove(file) => (OpKind::Name, hash(file, 6)),
        DiskOp::Sync(file) => (OpKind::Sync, hash(file, 7)),
        DiskOp::SyncDir => (OpKind::SyncNames, 8),
    }
}
