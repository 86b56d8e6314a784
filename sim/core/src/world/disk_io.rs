//! Disk operations, from submission to completion, and the corruption of stored data.

use synod_adapter::data_loss::StoredFile;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::subdirectories::is_directory_sync;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;
use synod_scenario::choices::overrides::DiskOverride;
use synod_scenario::choices::{DecisionTarget, FaultSite, StreamKey, Topic};

use super::config::RunConfig;
use super::context::Context;
use super::counters::Effect;
use super::digest::{Digest, DigestTag};
use super::disk::{CorruptedSector, CorruptionRequest, DeviceOutcome, DurableChanges, SECTOR};
use super::machine::Machines;
use super::scheduled_event::{OpKind, PendingDiskOp, ScheduledEvent};
use super::storage_checks::StorageChecks;
use super::trackers::Trackers;

/// A full disk refuses one in this many of the fsyncs and name operations that may need space.
const NO_SPACE_ONE_IN: u64 = 4;

/// Changes the disks, and reports what becomes durable or corrupt. The caller passes the results
/// to the processes.
pub(crate) struct DiskIo<'a, 'o> {
    pub config: &'a RunConfig,
    pub machines: &'a mut Machines,
    pub trackers: &'a mut Trackers,
    pub storage_checks: &'a mut StorageChecks,
    pub ctx: &'a mut Context<'o>,
}

impl DiskIo<'_, '_> {
    /// Submits an operation to the disk of `node`, and schedules its completion. If it `fails`,
    /// it completes with an I/O error.
    pub fn submit(&mut self, node: Node, id: OpId, request: DiskOp, fails: bool) {
        let (kind, content) = classify(&request);
        let parties = digest_parties(node, kind);
        self.ctx
            .mix_digest(DigestTag::DiskSubmitted, parties, content ^ id.0);
        let machine = &mut self.machines[node];
        let detail = machine
            .operating_system()
            .and_then(|system| system.take_disk_detail(id));
        let op = PendingDiskOp {
            node,
            file: file_of(&request),
            boot: machine.boot,
            ticket: machine.disk.submit_detailed(request, detail),
            id,
            kind,
        };
        if fails {
            machine.io.force_result(op.ticket, true);
        }
        let latency = self.decide_disk_latency(&op);
        self.ctx.schedule_after(latency, ScheduledEvent::Disk(op));
    }

    /// Performs the buffered stores and flushes of a step of `node`.
    pub fn perform_memory_ops(&mut self, node: Node) {
        let (machine, ops) = self.machines.with_memory_buffer(node);
        for op in ops.drain(..) {
            let content = match &op {
                MemoryOp::Store { offset, data, .. } => offset ^ Digest::content(data),
                MemoryOp::Flush { offset, length, .. } => offset ^ length << 40,
                _ => 0,
            };
            self.ctx
                .mix_digest(DigestTag::Memory, node.0.into(), content);
            machine.disk.perform_memory_op(&op);
        }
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

    /// Performs `op` on the disk, and records its consequences.
    #[inline]
    pub fn complete(&mut self, op: &PendingDiskOp) -> Result<DiskOk, DiskError> {
        let node = op.node;
        let machine = &mut self.machines[node];
        let (mut fate, source) = machine.io.decide(self.ctx, op);
        let has_budget = self.config.disk_budget.is_some()
            && fate == DeviceOutcome::Ok
            && !machine.disk.is_reduced();
        if fate != DeviceOutcome::Ok && machine.disk.measures_file(op.ticket) {
            self.storage_checks.budget.on_length_failed(node, op.boot);
        }
        let choices = &mut *self.ctx.choices;
        if fate == DeviceOutcome::Ok && machine.disk.may_lack_space(op.ticket) {
            choices.about(DecisionTarget::Disk(node.0.into()));
            let label = StreamKey::of(Topic::FullPart, node.0.into());
            if choices.draw(label, NO_SPACE_ONE_IN) == 0 {
                fate = DeviceOutcome::Fail(DiskError::NoSpace);
            }
        }
        let completion = machine.disk.complete(op.ticket, fate, choices, source);
        if has_budget {
            let check = &mut self.storage_checks.budget;
            check.checked += 1;
            if completion.result == Err(DiskError::NoSpace) {
                let reads_fail = !machine.io.faults.read.is_empty();
                check.on_no_space((node, op.boot), op.kind.name(), reads_fail);
            }
        }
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
        match completion.result {
            Ok(_) if self.syncs_names(op) => self.publish_durable_names(node),
            Err(error @ (DiskError::Io | DiskError::NoSpace)) => {
                self.record_disk_error(op, error, fate);
            }
            _ => {}
        }
        completion.result
    }

    /// Returns whether `op` makes the file names durable if it succeeds.
    pub fn syncs_names(&self, op: &PendingDiskOp) -> bool {
        op.kind == OpKind::SyncNames
            || op.kind == OpKind::Sync && self.config.subject.disks().journaled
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
    pub fn publish_durable_sectors(&mut self, node: Node, synced: &DurableChanges) {
        self.publish_sectors(node, synced.file, &synced.sectors());
    }

    fn publish_sectors(&mut self, node: Node, file: FileName, sectors: &[(u32, &[u8])]) {
        if let Some(durability) = &mut self.trackers.durability {
            durability.synced(node, file, sectors);
        }
        self.ctx.emit(&Event::Synced {
            node,
            file,
            sectors,
        });
    }

    /// Puts durable `files` on the empty disk of `node`, and publishes their contents.
    pub fn install_files(&mut self, node: Node, files: &[StoredFile]) {
        let mut files = Vec::from_iter(files.iter().map(|it| (it.name, it.content.clone())));
        self.machines[node].disk.format(&files);
        self.publish_durable_names(node);
        for (name, content) in &mut files {
            content.resize(content.len().next_multiple_of(SECTOR), 0);
            self.publish_sectors(
                node,
                *name,
                &Vec::from_iter((0..).zip(content.chunks(SECTOR))),
            );
        }
    }

    /// Tells the durability tracker and the observer which file names are durable.
    pub fn publish_durable_names(&mut self, node: Node) {
        let names: Vec<FileName> = self.machines[node].disk.durable_names().collect();
        if let Some(durability) = &mut self.trackers.durability {
            durability.named(node, &names);
        }
        self.ctx.emit(&Event::NamesSynced {
            node,
            names: &names,
        });
    }

    /// Corrupts sectors on the disk of `node`, and counts each of them as `effect`.
    pub fn corrupt_disk(
        &mut self,
        node: Node,
        corruption: &CorruptionRequest<'_>,
        fault: FaultNumber,
        effect: Effect,
    ) {
        let source = FaultSite::node(fault, node.0.into());
        let disk = &mut self.machines[node].disk;
        let names = self.config.file_names;
        for sector in disk.corrupt(names, corruption, &mut *self.ctx.choices, source) {
            self.record_corrupt_sector(node, sector);
            self.ctx.fault_counts.credit(fault);
            self.ctx
                .count_storage_effect(effect, node, format_args!("{sector}"));
        }
    }

    /// Records the sectors that a misdirected write has corrupted, once that becomes visible.
    fn record_misdirected_write(&mut self, node: Node, sectors: &[CorruptedSector]) {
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
        self.ctx.emit(&Event::FileAffected(sector.file));
        let injected = &mut self.storage_checks.injected;
        injected.record_corruption(node, sector, self.ctx.now);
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
        DiskOp::Sync(file) if is_directory_sync(request) => (OpKind::SyncNames, hash(file, 8)),
        DiskOp::Sync(file) => (OpKind::Sync, hash(file, 7)),
        DiskOp::SyncDir => (OpKind::SyncNames, 8),
    }
}
