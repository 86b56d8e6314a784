//! Checks of replicas against the simulator's own knowledge of their disks.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::internal::ExitReport;
use synod_adapter::internal::FileNames;
use synod_adapter::time::Instant;
use synod_check::reason::FailureReason;
use synod_port::files::DiskOp;
use synod_reports::fingerprint::{CauseKind, FailureCause};

use super::config::RunConfig;
use super::disk::Disk;
use super::disk_budget::BudgetCheck;
use super::injected_faults::InjectedFaultLog;
use super::leaked_files::LeakedFiles;
use super::machine::{Machine, Machines};

/// A halt, or a report of corruption, that no injected fault explains.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnexplainedHalt {
    /// The replica that halted or reported corruption.
    pub node: Node,
    /// The reason that the replica gave.
    pub reason: String,
    /// Whether the replica blamed corruption of its disk.
    pub damaged: bool,
    /// The exit of the replica's server, if that is the halt.
    pub exit: Option<ExitReport>,
    /// Whether the replica had been asked to stop.
    pub was_stopping: bool,
}

impl UnexplainedHalt {
    /// Returns `prefix` and the reason of the halt, which is the cause of the failure that cites it.
    pub fn to_reason(&self, prefix: &str) -> FailureReason {
        match &self.exit {
            Some(exit) => FailureReason::of_exit(CauseKind::Exit, prefix, exit)
                .with_detail(|details| &mut details.fatal_line, &self.reason),
            None => FailureReason::text(format!("{prefix}{}", self.reason))
                .with_cause(FailureCause::new(CauseKind::Exit, &self.reason)),
        }
    }
}

/// The record of injected disk faults, and the results of the checks that rely on the disks.
#[derive(Clone)]
pub(crate) struct StorageChecks {
    pub injected: InjectedFaultLog,
    /// The first halt that `injected` did not explain at the time.
    pub unexplained_halt: Option<UnexplainedHalt>,
    pub leaked_files: LeakedFiles,
    pub budget: BudgetCheck,
    file_names: FileNames,
}

impl StorageChecks {
    pub fn new(config: &RunConfig) -> Self {
        let tolerated_errors = config.subject.disk_failures_borne();
        Self {
            injected: InjectedFaultLog::new(config.plan.cluster.replicas, tolerated_errors),
            unexplained_halt: None,
            leaked_files: LeakedFiles::default(),
            budget: BudgetCheck::default(),
            file_names: config.file_names,
        }
    }

    /// Updates which of the corruption injected at `node` is still on its disk. Returns whether the
    /// last of it has just gone.
    pub fn refresh(&mut self, node: Node, disk: &Disk) -> bool {
        let was_corrupt = self.injected.has_damage(node);
        if was_corrupt {
            self.injected
                .reconcile(node, &disk.corruptions_in_use(self.file_names));
        }
        was_corrupt && !self.injected.has_damage(node)
    }

    /// Returns whether `request` of `node` reads a corrupt sector.
    pub fn reads_corruption(&self, node: Node, request: &DiskOp) -> bool {
        let DiskOp::Read {
            file,
            offset,
            length,
        } = *request
        else {
            return false;
        };
        let sectors = offset / 512..(offset + u64::from(length)).div_ceil(512);
        let mut corrupt = self.injected.damage(node).iter().filter(|it| !it.mended);
        corrupt.any(|it| it.hit.file == file && sectors.contains(&it.hit.sector.into()))
    }

    /// Updates, for every replica, which of the injected corruption is still on its disk.
    pub fn refresh_all(&mut self, machines: &Machines) {
        for (node, machine) in machines.iter() {
            self.refresh(node, &machine.disk);
        }
    }

    /// Checks a halt that no lost data forces. Only I/O errors can explain it, and only if it does
    /// not blame corruption (`damaged`).
    pub fn check_unforced_halt(
        &mut self,
        node: Node,
        reason: &str,
        damaged: bool,
        exit: Option<&ExitReport>,
        was_stopping: bool,
    ) {
        if self.unexplained_halt.is_none() && (damaged || !self.injected.io_kept_failing(node)) {
            self.record_unexplained(node, reason, damaged, exit)
                .was_stopping = was_stopping;
        }
    }

    /// Checks that an injected fault explains the corruption that `fact` reports, if it reports any.
    #[inline]
    pub fn check_corruption_report(&mut self, node: Node, fact: &Fact) {
        match fact {
            Fact::FoundDamage(file) if !self.injected.explains_damage(node) => {
                self.record_unexplained(
                    node,
                    &format!("it found corruption in {file}"),
                    true,
                    None,
                );
            }
            // No replica can tell a bad sector from read errors that outlast its retries.
            Fact::Repairs { .. }
                if !self.injected.reads_kept_failing(node) && !self.injected.copy_lost(node) =>
            {
                self.record_unexplained(node, "it started to repair its log", true, None);
            }
            _ => {}
        }
    }

    fn record_unexplained(
        &mut self,
        node: Node,
        reason: &str,
        damaged: bool,
        exit: Option<&ExitReport>,
    ) -> &mut UnexplainedHalt {
        self.unexplained_halt
            .get_or_insert_with(|| UnexplainedHalt {
                node,
                reason: reason.to_owned(),
                damaged,
                exit: exit.cloned(),
                was_stopping: false,
            })
    }

    /// Looks for a file on the disk of `node` that its process does not know. Does nothing unless
    /// the replica is idle and lists its files.
    pub fn check_for_leaked_files(&mut self, node: Node, machine: &Machine, now: Instant) {
        let is_idle = machine.is_serving()
            && !machine.queues()
            && machine.disk.is_idle()
            && !machine.io.failed_recently(now);
        let process = machine.process.as_ref().filter(|_| is_idle);
        let Some(known) = process.and_then(|process| process.known_files()) else {
            return;
        };
        self.leaked_files.looked += 1;
        let mut files = machine.disk.visible_names();
        if let Some(leaked) = files.find(|file| !known.contains(file)) {
            self.leaked_files.first.get_or_insert((node, leaked));
        }
    }
}
