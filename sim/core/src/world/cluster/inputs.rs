//! Passing inputs to a process, which may be paused or slow.
//!
//! Under a `slow-cpu` fault each step takes time, and inputs queue in the inbox. A slow step reads
//! the clocks when it begins and takes effect atomically when it ends. If the process crashes in
//! between, the step never happens.

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::process::Input;
use synod_adapter::time::Span;

use super::DynSimulation;
use crate::world::counters::Effect;
use crate::world::digest::DigestTag;
use crate::world::machine::{INBOX_MAX, QueuedInput, SlowStep, State};
use crate::world::scheduled_event::{Packet, ScheduledEvent};

impl DynSimulation<'_> {
    /// Delivers, queues or drops a message for `node`, depending on the state of its process.
    #[inline]
    pub(super) fn offer_message(&mut self, node: Node, packet: Packet) {
        let machine = &mut self.machines[node];
        let has_room = machine.inbox.len() < INBOX_MAX;
        match machine.state {
            State::Up if !machine.queues() => self.step_message(node, &packet),
            State::Up if has_room => self.enqueue(node, QueuedInput::Message(packet)),
            State::Paused if has_room => {
                machine.keep(QueuedInput::Message(packet), self.ctx.now);
                self.ctx.count_effect(Effect::Pause, node);
            }
            State::Up | State::Paused | State::Down | State::Halted { .. } => {
                self.drop_message(node, &packet);
            }
        }
    }

    fn drop_message(&mut self, node: Node, packet: &Packet) {
        self.ctx.mix_digest(
            DigestTag::Dropped,
            packet.digest_parties(),
            packet.number.into(),
        );
        if let Some(sender) = self.ctx.replica_at(packet.from) {
            // A session must not have gaps. Closing it is not enough: if the sender has crashed,
            // the session is already closed and its remaining messages would still arrive.
            self.network.forget(sender, node);
            self.close_session(sender, node);
        }
    }

    fn step_message(&mut self, node: Node, packet: &Packet) {
        self.record_delivery(packet);
        let bytes = &packet.bytes;
        if self.operator.is_active
            && self.machines[node].ready
            && packet.damaged.is_none()
            && let Some(sender) = self.ctx.replica_at(packet.from)
        {
            self.operator.view_mut(node).heard |= 1 << sender.0;
        }
        let input = match self.ctx.endpoint(packet.from) {
            Endpoint::Node(from) => Input::Message { from, bytes },
            Endpoint::Client(from) => Input::Request { from, bytes },
        };
        self.step(node, input);
    }

    /// Queues an input for a process that is slow or still works off its inbox.
    pub(super) fn enqueue(&mut self, node: Node, input: QueuedInput) {
        self.machines[node].inbox.push_back(input);
        self.begin_slow_step(node);
    }

    /// Begins the step for the first input in the inbox, unless a step is in progress.
    pub(super) fn begin_slow_step(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        if machine.state != State::Up || machine.busy.is_some() || machine.inbox.is_empty() {
            return;
        }
        machine.busy = Some(SlowStep {
            since: machine.clock.now(self.ctx.now),
            takes: machine.step_time,
        });
        let boot = machine.boot;
        self.ctx
            .schedule_after(machine.step_time, ScheduledEvent::Step { node, boot });
    }

    /// Executes the step whose time has elapsed, and begins the next one.
    pub(super) fn on_slow_step_end(&mut self, node: Node, boot: u32) {
        let machine = &mut self.machines[node];
        if machine.boot != boot {
            return;
        }
        let Some(step) = machine.busy.take() else {
            return;
        };
        // A process that was paused during the step takes the input after it resumes.
        if machine.state != State::Up {
            return;
        }
        if let Some(input) = machine.inbox.pop_front() {
            if step.takes > Span(0) {
                machine.samples.step_start = Some(step.since);
                self.ctx.count_effect(Effect::SlowCpu, node);
            }
            self.step_queued(node, input);
            let samples = &mut self.machines[node].samples;
            (samples.step_start, samples.stale) = (None, None);
        }
        self.begin_slow_step(node);
    }

    /// Steps the process of `node` with an input from its inbox.
    pub(super) fn step_queued(&mut self, node: Node, input: QueuedInput) {
        match input {
            QueuedInput::Message(packet) => self.step_message(node, &packet),
            QueuedInput::Session(notice) => self.step_session_notice(node, notice),
            QueuedInput::Disk(op, result) => self.step(node, Input::Disk { op, result }),
            QueuedInput::Command(command) => self.step_command(node, command),
            QueuedInput::Deadline => {
                self.step_deadline_if_due(node);
                self.set_timer(node);
            }
        }
    }
}
