//! Starting, halting, pausing and resuming a process. Crashes are in `crashes.rs`.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};

use super::DynSimulation;
use crate::watchdog;
use crate::world::counters::Milestone;
use crate::world::digest::DigestTag;
use crate::world::machine::State;
use crate::world::nemesis::{HEAL_RESTART, SCRIPT_RESTART};
use crate::world::scheduled_event::ScheduledEvent;

/// A crash during recovery occurs after fewer disk operations than this, or when the recovery ends.
const RECOVERY_OPERATIONS: u64 = 40;

impl DynSimulation<'_> {
    /// Starts a process, unless the replica is running, has halted on corruption, or is down for
    /// good. `fault` is the fault whose end allows the start, and keys the process's entropy.
    pub(super) fn boot(&mut self, node: Node, fault: FaultNumber) {
        let machine = &mut self.machines[node];
        let can_start = matches!(
            machine.state,
            State::Down | State::Halted { damaged: false }
        );
        if machine.banished || !can_start {
            return;
        }
        if let Some(windows) = &mut self.crash_points.windows {
            windows.booted(node);
        }
        if let Some(durability) = &mut self.trackers.durability {
            durability.booted(node);
        }
        self.instrumentation.on_boot(node);
        self.storage_checks.injected.on_boot(node);
        self.storage_checks.refresh(node, &machine.disk);

        machine.clear();
        machine.boot += 1;
        machine.state = State::Up;
        machine.downed_by.clear();
        machine.clock.boot(self.ctx.now);
        let setup = self.config.setup_for_boot(machine.boot);
        let deployment = self.config.deployment(machine.version);
        let watchdog = watchdog::begin_step(node.0, self.ctx.next_trace_number);
        machine.process = Some(self.config.subject.make_deployed(setup, node, &deployment));
        drop(watchdog);

        if let Some((crash_fault, crashes)) = machine.in_recovery() {
            let source = FaultSite::node(crash_fault, node.0.into());
            self.ctx.choices.about(DecisionTarget::Fault(source));
            let label = StreamKey::fault(Topic::DeathInRecovery, source);
            crashes.operations_left = Some(self.ctx.choices.draw(label, RECOVERY_OPERATIONS));
        }
        let boot = u64::from(machine.boot);
        self.ctx.recently_disrupted = true;
        self.ctx.mix_digest(DigestTag::Boot, node.0.into(), boot);
        self.ctx.emit(&Event::Boot { node, boot });
        let entropy = draw_entropy(
            &mut *self.ctx.choices,
            FaultSite::node(fault, node.0.into()),
        );
        self.step(node, Input::Boot { entropy });
    }

    /// Starts `node` at the end of the downtime of `fault`, unless another fault keeps it down.
    pub(super) fn on_scheduled_boot(&mut self, node: Node, fault: FaultNumber) {
        let downed_by = &mut self.machines[node].downed_by;
        let was_down_by_fault = downed_by.contains(&fault);
        downed_by.retain(|other| *other != fault);
        if !was_down_by_fault || downed_by.is_empty() {
            self.boot(node, fault);
        } else {
            self.credit_downtime(node);
        }
    }

    /// Credits the faults that keep a replica down when it would otherwise have restarted.
    pub(super) fn credit_downtime(&mut self, node: Node) {
        for fault in &self.machines[node].downed_by {
            self.ctx.fault_counts.credit(*fault);
        }
    }

    /// Starts `node` as an operator would, even if it has halted on corruption.
    pub(super) fn restart(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        if matches!(machine.state, State::Halted { .. }) {
            machine.state = State::Down;
        }
        self.boot(node, SCRIPT_RESTART);
    }

    /// Handles a process that stops itself. `damaged` means that it blames corruption of its disk.
    pub(super) fn halt(&mut self, node: Node, reason: &str, damaged: bool) {
        self.check_halt(node, reason, damaged);
        let restarts = self.machines[node].comes_back
            && !damaged
            && self.storage_checks.injected.excuses_halt(node);
        self.end_process(node, State::Halted { damaged });

        let machine = &mut self.machines[node];
        // The other triggers can still fire in a later boot.
        machine.pending_crashes.retain(|crash| !crash.is_in_step());
        // Disk operations in flight fare as they do in a kill.
        let no_fault = FaultSite::no_fault(node.0.into());
        machine.disk.kill(&mut *self.ctx.choices, no_fault);
        self.ctx.count_milestone(Milestone::Halted);
        if std::mem::replace(&mut machine.gave_up, true) {
            self.ctx.count_milestone(Milestone::StayedHalted);
        }
        self.ctx
            .mix_digest(DigestTag::Halted, node.0.into(), damaged.into());
        self.ctx.emit(&Event::Halted {
            node,
            reason,
            damaged,
        });
        if restarts {
            let fault = HEAL_RESTART;
            self.ctx
                .schedule_after(Span(0), ScheduledEvent::Boot { node, fault });
        }
    }

    /// Drops the process of `node`, closes its sessions and leaves the machine in `state`.
    pub(super) fn end_process(&mut self, node: Node, state: State) {
        self.machines.drop_process(node);
        self.machines[node].state = state;
        self.instrumentation.on_process_end(node);
        self.instrumentation.leases.end(&mut self.ctx, node);
        self.operator.on_process_end(node);
        self.close_sessions_of(node);
    }

    /// Stops scheduling the process of `node` until `fault` ends.
    pub(super) fn pause(&mut self, node: Node, fault: FaultNumber) {
        let machine = &mut self.machines[node];
        if !machine.runs() {
            return;
        }
        machine.paused_by.push(fault);
        if machine.state == State::Paused {
            return;
        }
        machine.state = State::Paused;
        let has_input = !machine.inbox.is_empty();
        machine.samples.before_pause = has_input.then(|| machine.clock.now(self.ctx.now));
        self.ctx.mix_digest(DigestTag::Paused, node.0.into(), 0);
        self.ctx.emit(&Event::Paused(node));
    }

    /// Pauses the process of `node` and also stops its clocks.
    pub(super) fn suspend(&mut self, node: Node, fault: FaultNumber) {
        self.pause(node, fault);
        let machine = &mut self.machines[node];
        if machine.state == State::Paused {
            machine.clock.stop(self.ctx.now);
            let leases = &mut self.instrumentation.leases;
            leases.on_clock_change(&mut self.ctx, node, &machine.clock);
        }
    }

    /// Resumes a paused process, which then handles its queued inputs.
    ///
    /// Two coin flips decide whether the first step uses a clock reading from before the pause, and
    /// whether an expired deadline precedes the queued inputs.
    pub(super) fn resume(&mut self, node: Node) {
        if self.machines[node].state != State::Paused {
            return;
        }
        self.schedule_commands(node);
        let machine = &mut self.machines[node];
        machine.state = State::Up;
        machine.clock.resume(self.ctx.now);
        let leases = &mut self.instrumentation.leases;
        leases.on_clock_change(&mut self.ctx, node, &machine.clock);
        let fault = machine.paused_by.first().copied();
        machine.paused_by.clear();

        let source = FaultSite::node(fault.unwrap_or(FaultNumber::NONE), node.0.into());
        self.ctx.choices.about(DecisionTarget::Fault(source));
        let mut flip = |topic| self.ctx.choices.draw(StreamKey::fault(topic, source), 2) == 0;
        let before_pause = machine.samples.before_pause.take();
        if flip(Topic::StaleSample) {
            machine.samples.stale = before_pause;
        }
        let deadline_first = flip(Topic::DeadlineFirst);
        self.ctx.mix_digest(DigestTag::Resumed, node.0.into(), 0);
        self.ctx.emit(&Event::Resumed(node));

        if machine.step_time > Span(0) || machine.busy.is_some() {
            // A slow process finishes its current step first, and then takes one input at a time.
            self.begin_slow_step(node);
            self.set_timer(node);
        } else {
            self.drain_inbox(node, deadline_first);
        }
    }

    /// Steps a resumed process with all its queued inputs, unless it stops in between.
    fn drain_inbox(&mut self, node: Node, deadline_first: bool) {
        let inbox = std::mem::take(&mut self.machines[node].inbox);
        let boot = self.machines[node].boot;
        if deadline_first {
            self.step_deadline_if_due(node);
        }
        for input in inbox {
            if self.machines[node].state != State::Up || self.machines[node].boot != boot {
                return;
            }
            self.step_queued(node, input);
            self.machines[node].samples.stale = None;
        }
        self.machines[node].samples.stale = None;
        self.step_deadline_if_due(node);
        self.set_timer(node);
    }
}

/// Draws the entropy for a boot.
fn draw_entropy(choices: &mut dyn DecisionSource, source: FaultSite) -> [u8; 32] {
    choices.about(DecisionTarget::Fault(source));
    let mut bytes = [0; 32];
    for chunk in bytes.chunks_exact_mut(8) {
        let word = choices.draw(StreamKey::fault(Topic::Boot, source), u64::MAX);
        chunk.copy_from_slice(&word.to_le_bytes());
    }
    bytes
}
