//! Scheduling the events that give a process its inputs. `node` is always the machine's replica.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;

use super::{Machine, QueuedInput, SlowStep, State, Wakeup};
use crate::watchdog;
use crate::world::config::RunConfig;
use crate::world::context::Context;
use crate::world::scheduled_event::ScheduledEvent;

impl Machine {
    /// Queues an input for a process that is slow or still works off its inbox.
    pub fn enqueue(&mut self, ctx: &mut Context<'_>, node: Node, input: QueuedInput) {
        self.inbox.push_back(input);
        self.begin_slow_step(ctx, node);
    }

    /// Begins the step for the first input in the inbox, unless a step is in progress.
    pub fn begin_slow_step(&mut self, ctx: &mut Context<'_>, node: Node) {
        if self.state != State::Up || self.busy.is_some() || self.inbox.is_empty() {
            return;
        }
        self.busy = Some(SlowStep {
            since: self.clock.now(ctx.now),
            takes: self.step_time,
        });
        let boot = self.boot;
        ctx.schedule_after(self.step_time, ScheduledEvent::Step { node, boot });
    }

    /// Sets a timer for the deadline of `node`, unless a timer for the same or an earlier deadline
    /// is pending.
    pub fn set_timer(&mut self, ctx: &mut Context<'_>, config: &RunConfig, node: Node) {
        let Some(deadline) = self.process.as_ref().and_then(|process| {
            let _watchdog = watchdog::begin_step(node.0, ctx.next_trace_number);
            process.deadline()
        }) else {
            return;
        };
        if self.wakeup.is_some_and(|it| it.deadline <= deadline) {
            return;
        }
        let max_lateness = config.plan.network.latency.longest();
        let lateness = ctx.choices.oversleeps(node.0.into(), max_lateness);
        let fires_at = self.clock.true_time(deadline).max(ctx.now) + lateness;
        self.wakeup = Some(Wakeup { deadline, fires_at });
        let boot = self.boot;
        ctx.queue
            .push(fires_at, ScheduledEvent::Wake { node, boot });
    }

    /// Delivers the waiting commands in an event of their own, after the current step.
    pub fn schedule_commands(&self, ctx: &mut Context<'_>, node: Node) {
        if !self.commands.is_empty() {
            ctx.schedule_after(Span(0), ScheduledEvent::Commands(node));
        }
    }

    /// Credits the faults that keep a replica down when it would otherwise have restarted.
    pub fn credit_downtime(&self, ctx: &mut Context<'_>) {
        for fault in &self.downed_by {
            ctx.fault_counts.credit(*fault);
        }
    }
}
