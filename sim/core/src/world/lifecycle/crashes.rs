//! Process kills, power losses and disk losses.

use std::fmt::Display;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Output;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_check::trace::notice::Notice;
use synod_scenario::choices::unsynced::UnsyncedItem;
use synod_scenario::choices::{DecisionTarget, FaultSite, StreamKey, Topic};
use synod_scenario::fault::CrashTiming;

use super::DynSimulation;
use super::triggers::first_matching_store;
use crate::world::counters::Effect;
use crate::world::digest::DigestTag;
use crate::world::disk::{DisplayLost, PowerReport, Survivors};
use crate::world::machine::{CrashMode, CrashTrigger, PendingCrash, RecoveryCrashes, State};
use crate::world::operator::log::DiskIdentity;
use crate::world::scheduled_event::ScheduledEvent;

/// A pending crash whose trigger has fired in the current step.
#[derive(Clone, Copy)]
pub(super) struct TriggeredCrash {
    kind: CrashMode,
    fault: FaultNumber,
    effect: Effect,
    /// The number of the step's stores and flushes that can precede the crash.
    memory_ops: usize,
}

impl DynSimulation<'_> {
    /// Crashes `node` now or arms a crash, as `boundary` specifies. `hold` is the fault's duration.
    pub(super) fn inject_crash(
        &mut self,
        node: Node,
        kind: CrashMode,
        boundary: &CrashTiming,
        fault: FaultNumber,
        hold: Option<Span>,
    ) {
        let machine = &mut self.machines[node];
        let pending = |trigger| PendingCrash {
            kind,
            fault,
            trigger,
        };
        match boundary {
            CrashTiming::Now => {
                self.check_for_leaked_files(node);
                self.crash_until_fault_ends(node, kind, fault);
            }
            CrashTiming::InStep if machine.state == State::Up => {
                machine.pending_crashes.push(pending(CrashTrigger::InStep));
            }
            CrashTiming::InStep => self.crash_until_fault_ends(node, kind, fault),
            CrashTiming::Before(moment) => {
                let trigger = CrashTrigger::Before(moment.clone());
                machine.pending_crashes.push(pending(trigger));
            }
            CrashTiming::InRecovery { deaths } => {
                let trigger = CrashTrigger::InRecovery(RecoveryCrashes {
                    remaining: *deaths,
                    operations_left: None,
                    restart_after: hold,
                });
                machine.pending_crashes.retain(|it| !it.is_in_recovery());
                machine.pending_crashes.push(pending(trigger));
                if machine.runs() {
                    self.crash_until_fault_ends(node, kind, fault);
                }
            }
        }
    }

    /// Returns the pending crash that fires earliest among `outputs`, and removes the outputs that
    /// would follow the crash.
    #[inline]
    pub(super) fn truncate_at_pending_crash(
        &mut self,
        node: Node,
        outputs: &mut Vec<Output>,
    ) -> Option<TriggeredCrash> {
        let mut earliest: Option<(usize, TriggeredCrash)> = None;
        for crash in &self.machines[node].pending_crashes {
            let buffered = &self.machines.memory_buffer;
            let mut memory_ops = buffered.len();
            let (position, effect) = match &crash.trigger {
                CrashTrigger::InStep if !outputs.is_empty() => {
                    let source = FaultSite::node(crash.fault, node.0.into());
                    self.ctx.choices.about(DecisionTarget::Fault(source));
                    let label = StreamKey::fault(Topic::DeathInStep, source);
                    let position = self.ctx.choices.draw(label, outputs.len() as u64 + 1);
                    (usize::try_from(position).ok(), Effect::DiedInStep)
                }
                CrashTrigger::Before(moment) => {
                    let matches = |output| self.matches_trigger(node, output, moment);
                    if let Some(store) = first_matching_store(buffered, moment) {
                        memory_ops = store;
                        (Some(0), Effect::DiedAtMoment)
                    } else {
                        (outputs.iter().position(matches), Effect::DiedAtMoment)
                    }
                }
                CrashTrigger::InStep | CrashTrigger::InRecovery(_) => continue,
            };
            if let Some(position) = position
                && earliest
                    .is_none_or(|(first, it)| (position, memory_ops) < (first, it.memory_ops))
            {
                let triggered = TriggeredCrash {
                    kind: crash.kind,
                    fault: crash.fault,
                    effect,
                    memory_ops,
                };
                earliest = Some((position, triggered));
            }
        }
        let (position, crash) = earliest?;
        outputs.truncate(position);
        Some(crash)
    }

    /// Returns how many of a step's `count` stores and flushes precede `crash`, which comes before
    /// the step's first output.
    pub(super) fn memory_ops_before(
        &mut self,
        node: Node,
        crash: TriggeredCrash,
        count: usize,
    ) -> usize {
        if crash.effect != Effect::DiedInStep {
            return crash.memory_ops;
        }
        let source = FaultSite::node(crash.fault, node.0.into());
        self.ctx.choices.about(DecisionTarget::Fault(source));
        self.ctx
            .choices
            .pick(StreamKey::fault(Topic::DeathInStep, source), count + 1)
    }

    pub(super) fn crash_in_step(&mut self, node: Node, crash: TriggeredCrash) {
        self.ctx.count_effect(crash.effect, node);
        let pending = &mut self.machines[node].pending_crashes;
        pending.retain(|other| other.fault != crash.fault);
        self.crash_until_fault_ends(node, crash.kind, crash.fault);
    }

    /// Executes the pending crash during recovery, and arms the next crash of its series.
    pub(super) fn crash_in_recovery(&mut self, node: Node) {
        let pending = &mut self.machines[node].pending_crashes;
        let index = pending.iter().position(PendingCrash::is_in_recovery);
        let Some(PendingCrash {
            kind,
            fault,
            trigger: CrashTrigger::InRecovery(series),
        }) = index.map(|index| pending.swap_remove(index))
        else {
            return;
        };
        self.ctx.count_effect(Effect::DiedInRecovery, node);
        self.crash_until_fault_ends(node, kind, fault);
        if series.remaining > 1 {
            let trigger = CrashTrigger::InRecovery(RecoveryCrashes {
                remaining: series.remaining - 1,
                operations_left: None,
                ..series
            });
            self.machines[node].pending_crashes.push(PendingCrash {
                kind,
                fault,
                trigger,
            });
        }
        if let Some(downtime) = series.restart_after {
            self.ctx
                .schedule_after(downtime.max(Span(1)), ScheduledEvent::Boot { node, fault });
        }
    }

    /// Crashes `node`, and keeps it down at least until `fault` ends.
    fn crash_until_fault_ends(&mut self, node: Node, kind: CrashMode, fault: FaultNumber) {
        self.crash(node, kind, kind.surviving_data().into(), fault, Some(fault));
    }

    /// Crashes `node` for the simulator's own purposes. No fault keeps it down or restarts it.
    pub(super) fn crash_without_fault(&mut self, node: Node, kind: CrashMode) {
        let surviving = kind.surviving_data().into();
        self.crash(node, kind, surviving, FaultNumber::NONE, None);
    }

    /// Crashes `node`. A power loss affects the disk even if no process is running.
    ///
    /// `surviving` selects the unsynced data that survives, and `fault` keys the random decisions
    /// about that data. The replica stays down at least until the fault `down_until` ends.
    pub(super) fn crash(
        &mut self,
        node: Node,
        kind: CrashMode,
        surviving: Survivors<'_>,
        fault: FaultNumber,
        down_until: Option<FaultNumber>,
    ) {
        let was_running = self.take_down(node, down_until);
        if was_running {
            self.ctx.fault_counts.credit(fault);
        }
        self.ctx.recently_disrupted = true;
        let source = FaultSite::node(fault, node.0.into());
        match kind {
            CrashMode::Kill if was_running => self.apply_kill(node, surviving, source),
            CrashMode::Kill => {}
            CrashMode::Power(_) => {
                let report = self.apply_power_loss(node, surviving, source);
                if was_running {
                    self.ctx.count_effect(Effect::PowerLoss, node);
                } else if report.lost_sectors + report.lost_names + report.returned_names > 0
                    || !report.sectors.is_empty()
                {
                    self.ctx.fault_counts.credit(fault);
                }
                self.count_lost_data(node, &report);
            }
        }
    }

    /// Ends the process of `node`, and adds `down_until` to the faults that keep it down. Returns
    /// whether there was a process.
    pub(super) fn take_down(&mut self, node: Node, down_until: Option<FaultNumber>) -> bool {
        let was_running = self.machines[node].runs();
        if was_running {
            self.end_process(node, State::Down);
        }
        let machine = &mut self.machines[node];
        if machine.state == State::Down {
            machine.downed_by.extend(down_until);
            // This crash also stands for those that were waiting for the next step.
            let preempted = machine.pending_crashes.extract_if(.., |it| it.is_in_step());
            machine.downed_by.extend(preempted.map(|crash| crash.fault));
        }
        was_running
    }

    /// Applies a kill to the disk operations that are in flight.
    fn apply_kill(&mut self, node: Node, surviving: Survivors<'_>, source: FaultSite) {
        self.schedule_late_writes(node);
        let disk = &mut self.machines[node].disk;
        let report = disk.kill_keeping(surviving, &mut *self.ctx.choices, source);
        let torn = report.torn_writes;
        self.ctx
            .mix_digest(DigestTag::Killed, node.0.into(), torn.into());
        self.ctx.emit(&Event::Killed(node));
        // The heal kills the replicas outside the core, which is not a fault.
        if !self.nemesis.is_healed() {
            self.ctx.count_effect(Effect::Kill, node);
        }
        self.count_torn_writes(node, torn);
    }

    /// Under a `late-writes` fault, schedules the writes that the killed process has in flight.
    fn schedule_late_writes(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        let Some(late) = machine.io.faults.late_writes else {
            return;
        };
        let source = FaultSite::node(late.fault, node.0.into());
        let label = StreamKey::fault(Topic::KillKeep, source);
        let range = late.max_delay.0.saturating_add(1);
        for (ticket, file) in machine.disk.detach_writes() {
            self.ctx.choices.about(DecisionTarget::Fault(source));
            let delay = Span(self.ctx.choices.draw(label, range));
            self.ctx
                .schedule_after(delay, ScheduledEvent::LateWrite(node, ticket));
            self.ctx.notify(&Notice::FileAffected(file));
            let detail = format_args!("a write to {file} lands {delay} after the kill");
            self.ctx
                .count_storage_effect(Effect::LateWrites, node, detail);
        }
    }

    /// Applies a power loss to the disk, and publishes the new durable state.
    fn apply_power_loss(
        &mut self,
        node: Node,
        surviving: Survivors<'_>,
        source: FaultSite,
    ) -> PowerReport {
        let disk = &mut self.machines[node].disk;
        let report = disk.lose_power(surviving, &mut *self.ctx.choices, source);
        let sectors = u64::from(report.lost_sectors) << 32 | u64::from(report.kept_sectors);
        self.ctx
            .mix_digest(DigestTag::PowerLost, node.0.into(), sectors);
        self.ctx.emit(&Event::PowerLost(node));
        if let Some(durability) = &mut self.trackers.durability {
            durability.power_lost(node);
        }
        // Data that survives a power loss is durable, even if it was never synced.
        self.publish_durable_names(node);
        for survived in &report.survived {
            self.publish_durable_sectors(node, survived);
        }
        report
    }

    /// Counts and traces the data that a power loss has destroyed.
    pub(super) fn count_lost_data(&mut self, node: Node, report: &PowerReport) {
        self.count_torn_writes(node, report.torn_writes + report.under_way.torn_writes);
        let lost = report.sectors.iter();
        let (words, sectors): (Vec<_>, Vec<_>) = lost
            .copied()
            .partition(|it: &UnsyncedItem| it.part.as_word().is_some());
        self.name_files(&words);
        let (count, words) = (
            u32::try_from(words.len()).unwrap_or(u32::MAX),
            DisplayLost(&words),
        );
        let words = format_args!("the power loss discards unfenced {words}");
        self.count_losses(Effect::LostWords, node, count, &words);
        self.name_files(&sectors);
        let sectors: &dyn Display = match sectors[..] {
            [] => &"sectors of a removed file",
            _ => &DisplayLost(&sectors),
        };
        let sectors = format_args!("the power loss discards unsynced {sectors}");
        self.count_losses(Effect::LostSectors, node, report.lost_sectors, &sectors);
        self.name_files(&report.names);
        let names: &dyn Display = match report.names[..] {
            [] => &"an unsynced change to the directory",
            _ => &DisplayLost(&report.names),
        };
        let names = format_args!("the power loss undoes {names}");
        let reverted_names = report.lost_names + report.returned_names;
        self.count_losses(Effect::LostNames, node, reverted_names, &names);
    }

    /// Names the files of `lost` as those of the next traced effect.
    fn name_files(&mut self, lost: &[UnsyncedItem]) {
        for of_file in lost.chunk_by(|one, next| one.file == next.file) {
            self.ctx.notify(&Notice::FileAffected(of_file[0].file));
        }
    }

    fn count_torn_writes(&mut self, node: Node, count: u32) {
        let unit = if count == 1 { "write" } else { "writes" };
        let detail = format_args!("only part of {count} {unit} survives the crash");
        self.count_losses(Effect::TornWrite, node, count, &detail);
    }

    /// Adds `count` to the counter of `effect`, with a single line in the event log.
    fn count_losses(&mut self, effect: Effect, node: Node, count: u32, detail: &dyn Display) {
        if count > 0 {
            self.ctx
                .count_storage_effect(effect, node, format_args!("{detail}"));
            self.ctx.counters.effects[effect as usize] += u64::from(count - 1);
        }
    }

    /// Ends the process of `node`, and replaces its disk by an empty one.
    pub(super) fn lose_disk(&mut self, node: Node, fault: FaultNumber) {
        self.take_down(node, Some(fault));
        if self.erase_disk(node) {
            self.ctx.fault_counts.credit(fault);
            let detail = format_args!("all files are lost");
            self.ctx
                .count_storage_effect(Effect::DiskLoss, node, detail);
        }
    }

    /// Removes all files of `node`, which must have no process. Returns whether it had any.
    pub(super) fn erase_disk(&mut self, node: Node) -> bool {
        if !self.machines[node].disk.lose_everything() {
            return false;
        }
        self.operator.log.set_disk(node, DiskIdentity::Void);
        self.operator.view_mut(node).remembered = 0;
        self.storage_checks
            .injected
            .record_disk_loss(node, self.ctx.now);
        if let Some(durability) = &mut self.trackers.durability {
            durability.lost(node);
        }
        self.ctx.mix_digest(DigestTag::DiskLost, node.0.into(), 0);
        self.ctx.emit(&Event::PowerLost(node));
        self.publish_durable_names(node);
        true
    }
}
