//! One step of a process, and the routing of its outputs.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use synod_adapter::assert::collector::{self, Kind};
use synod_adapter::assert::internal::knobs;
use synod_adapter::ids::Node;
use synod_adapter::internal::DiskFacts;
use synod_adapter::internal::{Activity, Observation};
use synod_adapter::membership::Member;
use synod_adapter::process::{Input, Output};
use synod_adapter::time::Span;
use synod_adapter::{DiskError, workload};
use synod_check::trace::event::Event;
use synod_port::files::{DiskOp, OpId};
use synod_scenario::fault::ReleaseEvent;

use super::DynCluster;
use crate::watchdog;
use crate::world::counters::{Effect, Milestone};
use crate::world::digest::DigestTag;
use crate::world::faults::divergence;
use crate::world::lifecycle::pending_crashes::TriggeredCrash;
use crate::world::machine::CrashTrigger;
use crate::world::nemesis::RunPhase;
use crate::world::operator::log::DiskIdentity;
use crate::world::trackers::steps::ReplicaCondition;
use crate::world::triggers::{TriggerMatcher, is_write_ack, matching_stores};
use crate::world::{consumers, lend};

/// The reason that the remaining outputs of a step are discarded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Interruption {
    /// The process has halted.
    Halted,
    /// The process has reached a pending crash during its recovery. The caller crashes it.
    RecoveryCrash,
}

impl DynCluster<'_> {
    /// Passes `input` to the process of `node`, if there is one, and executes its outputs.
    pub fn step(&mut self, node: Node, input: Input<'_>) {
        if self.machines[node].process.is_none() {
            return;
        }
        let mut outputs = std::mem::take(&mut self.machines.output_buffer);
        if let Some(step) = &mut self.trackers.steps {
            let machine = &self.machines[node];
            let condition = ReplicaCondition {
                is_recovering: !machine.ready,
                was_corrupted: self.storage_checks.injected.had_disk_fault(node),
                had_disk_error: machine.io.failed_recently(self.ctx.now),
            };
            step.on_input(&self.config, node, condition, &input);
        }
        self.call_process(node, input, &mut outputs);
        if self.config.platform.has_admin_tasks() || self.config.platform.has_locks {
            self.collect_tasks(node);
        }
        if self.storage_checks.injected.has_divergence() {
            divergence::follow(self, node);
        }
        if self.instrumentation.has_buffered_events() {
            self.process_instrumentation(node);
        }
        if !self.instrumentation.logs.buffer.is_empty() {
            self.instrumentation
                .process_log_events(&mut self.ctx, self.config.subject, node);
        }
        let is_observed = self.membership.is_active;
        let has_proposed = is_observed && self.read_member_status(node);
        let had_outputs = !outputs.is_empty();
        if self.crash_points.on_step(node, &mut outputs) {
            if outputs.is_empty() {
                self.machines.memory_buffer.clear();
            }
            self.crash_points.fencing_sample =
                self.outbox().sampler().sample_last_output(node, &outputs);
        }
        let triggers = lend!(self => TriggerMatcher { config, machines, membership, trackers });
        let crash =
            TriggeredCrash::truncate_at_earliest(&mut self.ctx, &triggers, node, &mut outputs);
        self.count_skipped_matches(node, &outputs);
        if !self.machines.memory_buffer.is_empty() {
            self.perform_memory_ops(node, crash.filter(|_| outputs.is_empty()));
        }
        let interruption = self.execute_outputs(node, &mut outputs);
        self.machines.output_buffer = outputs;
        if had_outputs {
            self.trackers.sometimes.expire(node);
        }
        if is_observed && crash.is_none() && interruption.is_none() {
            let (view, machine) = (self.membership.view_mut(node), &self.machines[node]);
            if machine.runs() {
                view.finish_step(had_outputs, has_proposed);
                view.remember_peers(&self.config, machine, self.ctx.now);
            }
        }
        match (interruption, crash) {
            (Some(Interruption::Halted), _) => {}
            (Some(Interruption::RecoveryCrash), _) => self.lifecycle().crash_in_recovery(node),
            (None, Some(crash)) => self.lifecycle().crash_in_step(node, crash),
            (None, None) if self.machines[node].has_exited() => {
                self.lifecycle().end_stop(node, &Event::Exited(node))
            }
            (None, None) => self.machines[node].set_timer(&mut self.ctx, &self.config, node),
        }
    }

    /// Counts the matches in a step of `node` for each crash that waits for a later one.
    #[inline]
    fn count_skipped_matches(&mut self, node: Node, outputs: &[Output]) {
        for index in 0..self.machines[node].pending_crashes.len() {
            let crash = &self.machines[node].pending_crashes[index];
            let CrashTrigger::Before(trigger, 1..) = &crash.trigger else {
                continue;
            };
            let triggers = lend!(self => TriggerMatcher { config, machines, membership, trackers });
            let count = triggers
                .points_in_step(self.ctx.now, node, outputs, trigger)
                .count();
            let crash = &mut self.machines[node].pending_crashes[index];
            if let CrashTrigger::Before(_, skipped) = &mut crash.trigger {
                *skipped = skipped.saturating_sub(count);
            }
        }
    }

    /// Runs the engine's code for one step, and collects its outputs and instrumentation events.
    #[inline]
    fn call_process(&mut self, node: Node, input: Input<'_>, outputs: &mut Vec<Output>) {
        let (machine, memory_ops) = self.machines.with_memory_buffer(node);
        let now = machine.read_clocks(&mut self.ctx, self.config.subject, node);
        let command = match input {
            Input::Campaign => Some(Effect::Campaign),
            Input::Snapshot if !self.config.platform.has_admin_tasks() => Some(Effect::Snapshot),
            Input::Disk {
                result: Err(error), ..
            } => {
                machine.io.record_error(error, self.ctx.now);
                machine.has_error_since_ack |= matches!(error, DiskError::Io | DiskError::NoSpace);
                None
            }
            _ => None,
        };
        let Some(process) = &mut machine.process else {
            return;
        };
        if let Some(facts) = process.disk_facts(now, &input) {
            *facts = Some(DiskFacts {
                free_bytes: machine.disk.available_bytes(),
                has_late_writes: self.config.has_late_writes,
            });
        }
        if self.config.platform.limits_own_steps
            && let Some(system) = process.operating_system()
        {
            let activity = match self.nemesis.phase {
                _ if self.ctx.is_audit => Activity::Audit,
                RunPhase::Startup => Activity::Startup,
                RunPhase::Faults => Activity::Faults,
                RunPhase::Healed => Activity::Healed,
            };
            system.announce_step(activity, self.ctx.now);
        }
        let watchdog = watchdog::begin_step(node.0, self.ctx.next_trace_number);
        let old_deadline = command.map(|_| process.deadline());
        collector::begin_step();
        if let Some(own) = self.config.workload {
            workload::begin_step(own);
            self.config
                .payloads
                .iter()
                .for_each(workload::Payloads::enter);
        }
        self.config.knobs.enter(node.0, machine.boot);
        let result = catch_unwind(AssertUnwindSafe(|| process.step(now, input, outputs)));
        self.config.knobs.leave(|knob| {
            self.trackers.situations.on_knob_reached(knob);
            if let Some(step) = &mut self.trackers.steps {
                step.on_limit(knobs()[knob].name);
            }
        });
        if let Some(system) = process.operating_system() {
            if std::mem::replace(&mut machine.is_in_maintenance, system.is_in_maintenance()) {
                self.trackers.answers.on_disturbance();
            }
            self.trackers.observations.runner_notes.clear();
            for observation in system.take_observations() {
                let expected = self.config.platform.disk_fault_assertions;
                match observation {
                    Observation::WritePosition { request, position } => {
                        self.clients.producers.on_position(request, position);
                    }
                    Observation::Statement { request, index } => {
                        if let Some(log) = self.clients.transactions_mut() {
                            log.on_statement(request, index, self.ctx.now);
                        }
                    }
                    Observation::AssertionEvaluated(_, name, Err(_))
                        if expected.iter().any(|it| it == name)
                            && self.storage_checks.injected.excuses_halt(node) =>
                    {
                        let why = format_args!("it may violate \"{name}\" after a disk fault");
                        self.ctx.trace(node, "excused", why);
                        continue;
                    }
                    _ => {}
                }
                self.trackers.observe(&mut self.ctx, node, observation);
            }
        }
        for evaluation in &collector::end_step() {
            let is_first = self.trackers.sometimes.record(node, evaluation);
            if let Some(step) = &mut self.trackers.steps
                && evaluation.kind == Kind::Sometimes
                && evaluation.held > 0
            {
                step.on_assertion(evaluation.name);
            }
            self.ctx.emit(&Event::Assertion {
                node,
                evaluation,
                is_news: is_first || evaluation.violation.is_some(),
            });
        }
        if self.config.workload.is_some() {
            for event in &workload::end_step() {
                self.ctx.emit(&Event::Machine { node, event });
            }
        }
        if let Err(panic) = result {
            // The last lines that the engine logged often explain its panic.
            self.ctx.emit_engine_logs(node);
            self.machines.panicked = Some(node);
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
        let logs = &mut self.instrumentation.logs;
        if !logs.kinds.is_empty() {
            process.log_events(&mut logs.buffer);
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
                if self.membership.is_active {
                    self.membership.on_fact(&mut self.ctx, node, fact);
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
            self.ctx.emit(&Event::Engine { node, event });
        }
        if self.config.follows_membership {
            self.ctx.emit(&Event::Reported(node));
        }
        facts.clear();
        self.instrumentation.buffer = facts;
    }

    /// Reads the status of `node`, and wakes the operator if it has news. Returns whether the step
    /// has proposed or recovered a change.
    fn read_member_status(&mut self, node: Node) -> bool {
        let (process, trackers) = (self.machines[node].process.as_deref(), &mut self.trackers);
        let change = self
            .membership
            .read_status(&mut self.ctx, trackers, node, process);
        if change.has_proposed {
            trackers.requests.on_proposal(node);
        }
        trackers.requests.observe(self.membership.log.latest());
        if change.has_advanced {
            self.clients.unlisted = self.membership.unlisted();
            self.schedule_poll(Span(0));
        }
        change.has_proposed
    }

    /// Performs the buffered stores and flushes of a step of `node`, up to a `crash` that precedes
    /// the step's outputs.
    fn perform_memory_ops(&mut self, node: Node, crash: Option<TriggeredCrash>) {
        let ops = &mut self.machines.memory_buffer;
        // A kernel reports which bytes have changed, but not in which order, so no prefix is a possible state.
        if let Some(crash) = crash
            && !self.config.platform.has_page_cache
        {
            ops.truncate(crash.memory_ops_before(&mut self.ctx, node, ops.len()));
        }
        let matches = |trigger: &_| matching_stores(self.config.file_names, ops, trigger).count();
        if self.nemesis.fire_triggers(node, matches) {
            self.environment().on_triggers_fired();
        }
        self.disk_io().perform_memory_ops(node);
    }

    /// Executes `outputs` in order until one ends the process. Leaves `outputs` empty.
    #[inline]
    fn execute_outputs(&mut self, node: Node, outputs: &mut Vec<Output>) -> Option<Interruption> {
        if outputs.is_empty() {
            return None;
        }
        let has_triggers = self.nemesis.has_armed_trigger();
        for (index, output) in outputs.drain(..).enumerate() {
            if has_triggers {
                let triggers =
                    lend!(self => TriggerMatcher { config, machines, membership, trackers });
                let matches = |it: &_| {
                    triggers
                        .matches(self.ctx.now, node, (index, &output), it)
                        .into()
                };
                if self.nemesis.fire_triggers(node, matches) {
                    self.environment().on_triggers_fired();
                }
            }
            if !self.trackers.observations.is_runner_note(index) {
                if let Some(rarity) = &mut self.trackers.rarity {
                    rarity.record(&output);
                }
                if let Some(step) = &mut self.trackers.steps {
                    step.on_output(&self.config, &output);
                }
            }
            match output {
                Output::Send { to, bytes } => self.outbox().send_message(node, to, bytes),
                Output::Reply { to, bytes } if self.config.platform.feeds.is_consumer(to) => {
                    consumers::on_reply(self, node, to, &bytes)
                }
                Output::Reply { to, bytes } => {
                    let has_error = &mut self.machines[node].has_error_since_ack;
                    *has_error = *has_error && !is_write_ack(&self.config, &bytes);
                    self.outbox().send_reply(node, to, bytes);
                }
                Output::Disk { op, what } => {
                    if let Some((_, crashes)) = self.machines[node].in_recovery() {
                        match &mut crashes.operations_left {
                            Some(0) => return Some(Interruption::RecoveryCrash),
                            Some(left) => *left -= 1,
                            None => {}
                        }
                    }
                    self.submit_disk_op(node, op, what);
                }
                Output::Ready => {
                    self.on_ready(node);
                    let pending = self.machines[node].in_recovery();
                    if pending.is_some_and(|(_, crashes)| crashes.operations_left.is_some()) {
                        return Some(Interruption::RecoveryCrash);
                    }
                }
                Output::Note(text) => self.ctx.emit(&Event::Noted { node, text: &text }),
                Output::Halt { reason, damaged } => {
                    self.lifecycle().halt(node, &reason, damaged);
                    return Some(Interruption::Halted);
                }
            }
        }
        None
    }

    /// Handles the end of a recovery.
    fn on_ready(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        machine.ready = true;
        machine.gave_up = false;
        let boot = machine.boot;
        if boot > 1 {
            self.outbox()
                .reach_milestone(Milestone::Rejoined, ReleaseEvent::Rejoined, node);
            if self.instrumentation.leases.is_held(self.ctx.now) {
                self.ctx.count_milestone(Milestone::RestartDuringLease);
            }
        }
        self.ctx
            .mix_digest(DigestTag::Ready, node.0.into(), boot.into());
        self.ctx.emit(&Event::Ready(node));
        let has_lost_data = self.storage_checks.injected.had_disk_fault(node)
            || self.membership.log.disk(node) != DiskIdentity::Of(Member::founder(node));
        let logs = &mut self.instrumentation.logs;
        logs.on_ready(&mut self.ctx, node, has_lost_data);
        self.connections().connect_to_peers(node);
        self.machines[node].schedule_commands(&mut self.ctx, node);
    }

    fn submit_disk_op(&mut self, node: Node, id: OpId, request: DiskOp) {
        if let Some(windows) = &mut self.crash_points.windows {
            windows.submitted(self.config.file_names, node, id, &request);
        }
        if self.audits.is_targeted() && self.storage_checks.reads_corruption(node, &request) {
            self.audits.on_corruption_found(node);
        }
        let fails = self.crash_points.fails(id);
        self.disk_io().submit(node, id, request, fails);
    }
}
