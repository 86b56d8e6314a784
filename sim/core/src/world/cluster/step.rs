//! One step of a process, and the timer for its deadline.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use synod_adapter::ids::Node;
use synod_adapter::process::{Input, Output};
use synod_check::trace::event::Event;
use synod_check::trace::notice::Notice;

use super::DynSimulation;
use super::outputs::Interruption;
use crate::watchdog;
use crate::world::counters::Effect;
use crate::world::digest::DigestTag;
use crate::world::machine::{QueuedInput, State, Wakeup};
use crate::world::scheduled_event::ScheduledEvent;

impl DynSimulation<'_> {
    /// Passes `input` to the process of `node`, if there is one, and executes its outputs.
    pub(super) fn step(&mut self, node: Node, input: Input<'_>) {
        if self.machines[node].process.is_none() {
            return;
        }
        let mut outputs = std::mem::take(&mut self.machines.output_buffer);
        self.call_process(node, input, &mut outputs);
        if self.storage_checks.injected.has_divergence() {
            self.follow_divergence(node);
        }
        if self.instrumentation.has_buffered_events() {
            self.process_instrumentation(node);
        }
        let is_observed = self.operator.is_active;
        let has_proposed = is_observed && self.read_member_status(node);
        if has_proposed {
            self.trackers.requests.on_proposal(node);
        }
        if is_observed {
            self.trackers.requests.observe(self.operator.log.latest());
        }
        let had_outputs = !outputs.is_empty();
        if self.crash_points.on_step(node, &mut outputs) {
            if outputs.is_empty() {
                self.machines.memory_buffer.clear();
            }
            self.crash_points.fencing_sample = self.sample_last_output(node, &outputs);
        }
        let crash = self.truncate_at_pending_crash(node, &mut outputs);
        if !self.machines.memory_buffer.is_empty() {
            self.perform_memory_ops(node, crash.filter(|_| outputs.is_empty()));
        }
        let interruption = self.execute_outputs(node, &mut outputs);
        self.machines.output_buffer = outputs;
        if is_observed && crash.is_none() && interruption.is_none() {
            self.finish_observed_step(node, had_outputs, has_proposed);
        }
        match (interruption, crash) {
            (Some(Interruption::Halted), _) => {}
            (Some(Interruption::RecoveryCrash), _) => self.crash_in_recovery(node),
            (None, Some(crash)) => self.crash_in_step(node, crash),
            (None, None) => self.set_timer(node),
        }
    }

    /// Runs the engine's code for one step, and collects its outputs and instrumentation events.
    #[inline]
    fn call_process(&mut self, node: Node, input: Input<'_>, outputs: &mut Vec<Output>) {
        let (machine, memory_ops) = self.machines.with_memory_buffer(node);
        let now = machine.read_clocks(&mut self.ctx, self.config.subject, node);
        let command = match input {
            Input::Campaign => Some(Effect::Campaign),
            Input::Snapshot => Some(Effect::Snapshot),
            Input::Disk {
                result: Err(error), ..
            } => {
                machine.io.record_error(error, self.ctx.now);
                None
            }
            _ => None,
        };
        let Some(process) = &mut machine.process else {
            return;
        };

        let watchdog = watchdog::begin_step(node.0, self.ctx.next_trace_number);
        let old_deadline = command.map(|_| process.deadline());
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| process.step(now, input, outputs))) {
            // The last lines that the engine logged often explain its panic.
            self.ctx.emit_engine_logs(node);
            resume_unwind(panic);
        }
        process.memory_ops(memory_ops);
        // With a busy disk, a moved deadline may be the only visible reaction to a command.
        let reacted =
            !outputs.is_empty() || old_deadline.is_some_and(|it| it != process.deadline());
        drop(watchdog);

        self.ctx.emit_engine_logs(node);
        if let Some(effect) = command.filter(|_| reacted) {
            self.ctx.count_effect(effect, node);
        }
        if self.instrumentation.is_enabled() {
            process.facts(&mut self.instrumentation.buffer);
            process.events(&mut self.instrumentation.event_buffer);
        }
    }

    /// Records, checks and traces the buffered instrumentation events of `node`.
    pub fn process_instrumentation(&mut self, node: Node) {
        let mut facts = std::mem::take(&mut self.instrumentation.buffer);
        for fact in &facts {
            self.instrumentation
                .record(&mut self.ctx, self.config.subject, node, fact);
            if self.instrumentation.is_checked() {
                self.storage_checks.check_corruption_report(node, fact);
                if self.operator.is_active {
                    self.relate_to_membership(node, fact);
                }
            }
            self.ctx.emit(&Event::Fact { node, fact });
        }
        let events = std::mem::take(&mut self.instrumentation.event_buffer);
        for event in &events {
            let (leases, clock) = (&mut self.instrumentation.leases, &self.machines[node].clock);
            if leases.record(&mut self.ctx, (node, clock), &events, event) {
                continue;
            }
            self.instrumentation
                .record_event(&mut self.ctx, &facts, event);
            self.ctx.notify(&Notice::Engine { node, event });
        }
        if self.config.follows_membership {
            self.ctx.notify(&Notice::Reported(node));
        }
        facts.clear();
        self.instrumentation.buffer = facts;
    }

    /// Sets a timer for the deadline of `node`, unless a timer for the same or an earlier deadline
    /// is pending.
    pub(super) fn set_timer(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        let Some(deadline) = machine.process.as_ref().and_then(|process| {
            let _watchdog = watchdog::begin_step(node.0, self.ctx.next_trace_number);
            process.deadline()
        }) else {
            return;
        };
        if machine.wakeup.is_some_and(|it| it.deadline <= deadline) {
            return;
        }
        let max_lateness = self.config.plan.network.latency.longest();
        let lateness = self.ctx.choices.oversleeps(node.0.into(), max_lateness);
        let fires_at = machine.clock.true_time(deadline).max(self.ctx.now) + lateness;
        machine.wakeup = Some(Wakeup { deadline, fires_at });
        let boot = machine.boot;
        self.ctx
            .queue
            .push(fires_at, ScheduledEvent::Wake { node, boot });
    }

    /// Handles a timer of `node`, unless a restart or an earlier timer has replaced it.
    pub(super) fn on_timer(&mut self, node: Node, boot: u32) {
        let machine = &mut self.machines[node];
        let now = self.ctx.now;
        if machine.boot != boot || machine.wakeup.take_if(|it| it.fires_at == now).is_none() {
            return;
        }
        match machine.state {
            State::Up if !machine.is_deadline_due(machine.clock.now(now)) => self.set_timer(node),
            State::Up if !machine.queues() => self.step_deadline(node),
            State::Up => {
                let is_deadline = |input: &QueuedInput| matches!(input, QueuedInput::Deadline);
                if !machine.inbox.iter().any(is_deadline) {
                    self.enqueue(node, QueuedInput::Deadline);
                }
            }
            State::Paused => self.ctx.count_effect(Effect::Pause, node),
            State::Down | State::Halted { .. } => {}
        }
    }

    /// Steps the process of `node` if its deadline has passed by the reading that the step will use.
    pub(super) fn step_deadline_if_due(&mut self, node: Node) {
        let machine = &self.machines[node];
        let sample = machine.samples.stale.or(machine.samples.step_start);
        let reading = sample.unwrap_or_else(|| machine.clock.now(self.ctx.now));
        if machine.is_deadline_due(reading) {
            self.step_deadline(node);
        }
    }

    fn step_deadline(&mut self, node: Node) {
        self.ctx.mix_digest(DigestTag::Deadline, node.0.into(), 0);
        self.step(node, Input::Deadline);
    }
}
