//! The faults that act on a replica's disk operations, and the decision whether an operation fails.

use synod_adapter::ids::FaultNumber;
use synod_adapter::internal::FileNames;
use synod_adapter::time::{Instant, Span};
use synod_port::files::DiskError;
use synod_scenario::choices::{DecisionTarget, FaultSite, StreamKey, Topic};

use crate::world::context::Context;
use crate::world::disk::{DeviceOutcome, Ticket};
use crate::world::file_selector::selects;
use crate::world::leaked_files::RETRIED_WITHIN;
use crate::world::scheduled_event::{OpKind, PendingDiskOp};

/// The combined effect of all active faults on one disk.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct DiskFaults {
    pub sync: Vec<FailureRate>,
    pub write: Vec<FailureRate>,
    pub read: Vec<FailureRate>,
    pub full: bool,
    /// The space that other programs take.
    pub occupied_bytes: u64,
    /// The latencies that are added to operations.
    pub slow: Vec<(FileClass, Span)>,
    /// The files on which no operation completes.
    pub stalled: Vec<FileClass>,
    pub late_writes: Option<LateWrites>,
}

impl DiskFaults {
    /// Returns the latency that is added to `op`.
    pub fn slowdown(&self, op: &PendingDiskOp) -> Span {
        let slow = self.slow.iter().filter(|(files, _)| files.includes(op));
        slow.fold(Span(0), |sum, (_, by)| sum + *by)
    }

    pub fn stalls(&self, op: &PendingDiskOp) -> bool {
        self.stalled.iter().any(|files| files.includes(op))
    }
}

/// The prefix or pattern of the files that a fault affects. An empty one stands for the whole disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FileClass {
    pub selector: String,
    pub names: FileNames,
}

impl FileClass {
    fn includes(&self, op: &PendingDiskOp) -> bool {
        let is_selected = |file| selects(self.names, &self.selector, file);
        self.selector.is_empty() || op.file.is_some_and(is_selected)
    }
}

/// A fault that fails each operation of one kind with a probability of `ppm` parts per million.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FailureRate {
    pub fault: FaultNumber,
    pub ppm: u32,
    pub files: FileClass,
}

/// An active `late-writes` fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LateWrites {
    pub fault: FaultNumber,
    pub max_delay: Span,
}

/// The result that an override or a crash point has fixed for a pending operation.
#[derive(Clone, Copy, Debug)]
struct ForcedResult {
    ticket: Ticket,
    fails: bool,
}

/// The active faults of one disk, and their consequences for its operations.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskFaultState {
    pub faults: DiskFaults,
    /// Operations that would have completed during a `disk-stall` fault.
    pub stalled: Vec<PendingDiskOp>,
    forced: Vec<ForcedResult>,
    /// The time at which the process last received an `Io` or `NoSpace` error.
    last_error_at: Option<Instant>,
    /// The time at which the process last received a `NoSpace` error.
    out_of_space_at: Option<Instant>,
}

impl DiskFaultState {
    /// Makes a pending operation fail or succeed, regardless of the failure rates.
    pub fn force_result(&mut self, ticket: Ticket, fails: bool) {
        self.forced.push(ForcedResult { ticket, fails });
    }

    /// Returns the pending operation whose result was forced last.
    pub fn last_forced(&self) -> Option<Ticket> {
        self.forced.last().map(|forced| forced.ticket)
    }

    /// Forgets the operations of a process that has ended.
    pub fn forget_pending_operations(&mut self) {
        self.forced.clear();
        self.stalled.clear();
    }

    /// Decides whether `op` fails. Also returns the responsible fault.
    #[inline]
    pub fn decide(
        &mut self,
        ctx: &mut Context<'_>,
        op: &PendingDiskOp,
    ) -> (DeviceOutcome, FaultSite) {
        // Draw even for a forced result, so that later draws do not shift.
        let failed_by = self.draw_failure(ctx, op);
        let position = self.forced.iter().position(|it| it.ticket == op.ticket);
        let forced = position.map(|index| self.forced.swap_remove(index).fails);
        let no_fault = FaultSite::no_fault(op.node.0.into());
        if forced.unwrap_or(failed_by.is_some()) {
            (
                DeviceOutcome::Fail(DiskError::Io),
                failed_by.unwrap_or(no_fault),
            )
        } else {
            (DeviceOutcome::Ok, no_fault)
        }
    }

    /// Returns the first fault that fails `op`. Every applicable fault draws, so that
    /// removing one fault from the plan does not change the decisions of the others.
    #[inline]
    fn draw_failure(&self, ctx: &mut Context<'_>, op: &PendingDiskOp) -> Option<FaultSite> {
        let (topic, rates) = match op.kind {
            OpKind::Sync | OpKind::SyncNames => (Topic::SyncFailure, &self.faults.sync),
            OpKind::Write | OpKind::Name => (Topic::WriteFailure, &self.faults.write),
            OpKind::Read | OpKind::List => (Topic::ReadFailure, &self.faults.read),
        };
        let mut first = None;
        for rate in rates.iter().filter(|rate| rate.files.includes(op)) {
            let source = FaultSite::node(rate.fault, op.node.0.into());
            ctx.choices.about(DecisionTarget::Fault(source));
            if ctx
                .choices
                .chance(StreamKey::fault(topic, source), rate.ppm)
            {
                ctx.fault_counts.credit(rate.fault);
                first = first.or(Some(source));
            }
        }
        first
    }

    /// Records that the process receives `error` at time `now`.
    pub fn record_error(&mut self, error: DiskError, now: Instant) {
        if matches!(error, DiskError::Io | DiskError::NoSpace) {
            self.last_error_at = Some(now);
        }
        if error == DiskError::NoSpace {
            self.out_of_space_at = Some(now);
        }
    }

    /// Returns whether the process may still be retrying a failed operation.
    pub fn failed_recently(&self, now: Instant) -> bool {
        self.last_error_at
            .is_some_and(|time| now - time < RETRIED_WITHIN)
    }

    /// Returns whether the process received a `NoSpace` error within the last second.
    pub fn was_full_recently(&self, now: Instant) -> bool {
        self.out_of_space_at
            .is_some_and(|time| now - time < RETRIED_WITHIN)
    }
}
