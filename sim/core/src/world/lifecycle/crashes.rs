//! Process kills and power losses.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_scenario::choices::{FaultSite, Topic};
use synod_scenario::fault::{CrashTiming, ReplicaTarget};

use super::Lifecycle;
use super::losses::{count_lost_data, count_torn_writes};
use super::pending_crashes::TriggeredCrash;
use crate::world::counters::Effect;
use crate::world::digest::DigestTag;
use crate::world::disk::{PowerReport, Survivors};
use crate::world::machine::{CrashMode, CrashTrigger, PendingCrash, RecoveryCrashes, State};
use crate::world::nemesis::CRASH_POINT_FAULT;
use crate::world::scheduled_event::ScheduledEvent;

impl Lifecycle<'_, '_> {
    /// Crashes `node` now or arms a crash, as `boundary` specifies. `hold` is the fault's duration.
    pub fn inject_crash(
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
                if self.instrumentation.is_checked() {
                    self.storage_checks
                        .check_for_leaked_files(node, machine, self.ctx.now);
                }
                self.crash_until_fault_ends(node, kind, fault);
            }
            CrashTiming::InStep if machine.state == State::Up => {
                machine.pending_crashes.push(pending(CrashTrigger::InStep));
            }
            CrashTiming::InStep => self.crash_until_fault_ends(node, kind, fault),
            CrashTiming::Before(moment) => {
                let trigger = CrashTrigger::Before(moment.event.clone(), moment.nth - 1);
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

    pub fn crash_in_step(&mut self, node: Node, crash: TriggeredCrash) {
        self.ctx.count_effect(crash.effect, node);
        let active = self
            .nemesis
            .active
            .iter()
            .find(|it| it.number == crash.fault);
        let triggered = active
            .map(|it| &it.fault)
            .filter(|it| it.trigger().is_some());
        if triggered.is_some() {
            let plan = &self.config.plan;
            self.trackers.triggered = self.trackers.on_trigger(plan, crash.fault, Some(node));
        }
        let hits_only_the_first =
            triggered.is_some_and(|it| it.any_target(|target| *target == ReplicaTarget::Triggered));
        for disarmed in self
            .config
            .replicas()
            .filter(|it| *it == node || hits_only_the_first)
        {
            let pending = &mut self.machines[disarmed].pending_crashes;
            pending.retain(|other| other.fault != crash.fault);
        }
        self.crash_until_fault_ends(node, crash.kind, crash.fault);
    }

    /// Executes the pending crash during recovery, and arms the next crash of its series.
    pub fn crash_in_recovery(&mut self, node: Node) {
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
    pub fn crash_without_fault(&mut self, node: Node, kind: CrashMode) {
        let surviving = kind.surviving_data().into();
        self.crash(node, kind, surviving, FaultNumber::NONE, None);
    }

    /// Crashes `node`. If it was running, it restarts after the minimum election timeout.
    pub fn crash_briefly(&mut self, node: Node, kind: CrashMode, surviving: Survivors<'_>) {
        let fault = CRASH_POINT_FAULT;
        let was_running = self.machines[node].runs();
        self.crash(node, kind, surviving, fault, None);
        if was_running {
            let downtime = self.config.min_election_timeout();
            self.ctx
                .schedule_after(downtime, ScheduledEvent::Boot { node, fault });
        }
    }

    /// Crashes `node`. A power loss affects the disk even if no process is running.
    ///
    /// `surviving` selects the unsynced data that survives, and `fault` keys the random decisions
    /// about that data. The replica stays down at least until the fault `down_until` ends.
    fn crash(
        &mut self,
        node: Node,
        kind: CrashMode,
        surviving: Survivors<'_>,
        fault: FaultNumber,
        down_until: Option<FaultNumber>,
    ) {
        if matches!(kind, CrashMode::Power(_)) {
            self.leave_sessions_half_open(node);
        }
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
                count_lost_data(self.ctx, self.config.file_names, node, &report);
            }
        }
    }

    /// Tells the kernels of the peers that `node`, which is about to lose power, sends them no reset.
    fn leave_sessions_half_open(&mut self, node: Node) {
        for peer in self.config.replicas() {
            let received = self.machines[node]
                .operating_system()
                .and_then(|system| system.received_from(peer));
            if let (Some(received), Some(system)) =
                (received, self.machines[peer].operating_system())
            {
                system.on_peer_power_loss(node, received);
            }
        }
    }

    /// Ends the process of `node`, and adds `down_until` to the faults that keep it down. Returns
    /// whether there was a process.
    pub fn take_down(&mut self, node: Node, down_until: Option<FaultNumber>) -> bool {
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
        count_torn_writes(self.ctx, node, torn);
    }

    /// Under a `late-writes` fault, schedules the writes that the killed process has in flight.
    fn schedule_late_writes(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        let Some(late) = machine.io.faults.late_writes else {
            return;
        };
        let range = late.max_delay.0.saturating_add(1);
        for (ticket, file) in machine.disk.detach_writes() {
            let delay = Span(self.ctx.draw_for(late.fault, node, Topic::KillKeep, range));
            self.ctx
                .schedule_after(delay, ScheduledEvent::LateWrite(node, ticket));
            self.ctx.emit(&Event::FileAffected(file));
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
        self.ctx
            .name_unfinished_writes(node, &disk.in_flight_changes());
        let report = disk.lose_power(surviving, &mut *self.ctx.choices, source);
        let sectors = u64::from(report.lost_sectors) << 32 | u64::from(report.kept_sectors);
        self.ctx
            .mix_digest(DigestTag::PowerLost, node.0.into(), sectors);
        self.ctx.emit(&Event::PowerLost(node));
        if let Some(durability) = &mut self.trackers.durability {
            durability.power_lost(node);
        }
        // Data that survives a power loss is durable, even if it was never synced.
        self.disk_io().publish_durable_names(node);
        for survived in &report.survived {
            self.disk_io().publish_durable_sectors(node, survived);
        }
        report
    }
}
