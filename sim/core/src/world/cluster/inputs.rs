//! Passing inputs to a process, which may be paused or slow.
//!
//! Under a `slow-cpu` fault each step takes time, and inputs queue in the inbox. A slow step reads
//! the clocks when it begins and takes effect atomically when it ends. If the process crashes in
//! between, the step never happens.

use synod_adapter::ids::{Endpoint, FaultNumber, Node};
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;

use super::DynCluster;
use crate::world::clients::Completion;
use crate::world::counters::{Effect, Milestone};
use crate::world::digest::DigestTag;
use crate::world::faults::old_copies;
use crate::world::machine::{INBOX_MAX, QueuedInput, SessionChange, SessionNotice, State};
use crate::world::nemesis::{RunPhase, SCRIPT_RESTART};
use crate::world::scheduled_event::{OpKind, Packet, PendingDiskOp, SessionTimer};

impl DynCluster<'_> {
    /// Starts a process, unless the replica is running, has halted on corruption, or is down for
    /// good. `fault` is the fault whose end allows the start, and keys the process's entropy.
    pub fn boot(&mut self, node: Node, fault: FaultNumber) {
        if let Some(entropy) = self.lifecycle().start(node, fault) {
            if let Some(windows) = &mut self.crash_points.windows {
                windows.booted(node);
            }
            self.trackers.sometimes.expire(node);
            self.trackers.leaders.resigned(node);
            self.step(node, Input::Boot { entropy });
            if self.nemesis.phase == RunPhase::Startup
                && let Some(system) = self.machines[node].operating_system()
            {
                system.begin_startup();
            }
        }
    }

    /// Starts `node` at the end of the downtime of `fault`, unless another fault keeps it down.
    pub fn on_scheduled_boot(&mut self, node: Node, fault: FaultNumber) {
        let downed_by = &mut self.machines[node].downed_by;
        let was_down_by_fault = downed_by.contains(&fault);
        downed_by.retain(|other| *other != fault);
        if !was_down_by_fault || downed_by.is_empty() {
            self.boot(node, fault);
        } else {
            self.machines[node].credit_downtime(&mut self.ctx);
        }
    }

    /// Starts `node` as an operator would, even if it has halted on corruption.
    pub fn restart(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        if matches!(machine.state, State::Halted { .. }) {
            machine.state = State::Down;
        }
        self.boot(node, SCRIPT_RESTART);
    }

    /// Resumes a paused process, which then handles its queued inputs.
    pub fn resume(&mut self, node: Node) {
        let Some(deadline_first) = self.lifecycle().unpause(node) else {
            return;
        };
        let machine = &mut self.machines[node];
        if machine.step_time > Span(0) || machine.busy.is_some() {
            // A slow process finishes its current step first, and then takes one input at a time.
            machine.begin_slow_step(&mut self.ctx, node);
            machine.set_timer(&mut self.ctx, &self.config, node);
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
        self.machines[node].set_timer(&mut self.ctx, &self.config, node);
    }

    /// Handles a message that has reached the end of its link.
    #[inline]
    pub fn on_arrival(&mut self, packet: Packet) {
        if !self.network.is_deliverable(&mut self.ctx, &packet) {
            return;
        }
        let Some(node) = self.ctx.replica_at(packet.to) else {
            return self.deliver_to_client(&packet);
        };
        if !self.network.keeps_order(&packet) {
            return self.offer_message(node, packet);
        }
        let link = packet.link;
        self.network.buffer_for_reordering(&mut self.ctx, packet);
        while let Some(next) = self.network.next_in_order(link) {
            self.offer_message(node, next);
        }
    }

    fn deliver_to_client(&mut self, packet: &Packet) {
        self.record_delivery(packet);
        let sender = self.ctx.replica_at(packet.from);
        let sender = sender.expect("only replicas send to clients");
        let client = packet.to.0 - self.ctx.replicas;
        let (ctx, network) = (&mut self.ctx, &mut self.network);
        let clients = &mut self.clients;
        self.trackers.answers.on_reply(sender, ctx.now);
        match clients.on_reply(ctx, network, client, sender, &packet.bytes) {
            Completion::None | Completion::WeakRead => {}
            Completion::AtLeader => {
                self.trackers.leaders.answered(sender);
                self.trackers.answers.on_result(sender, ctx.now);
            }
            Completion::ReplicaRead => {
                if self.trackers.leaders.latest() != Some(sender) {
                    self.ctx.count_milestone(Milestone::FollowerRead);
                }
            }
        }
    }

    /// Records that the receiver takes `packet`.
    #[inline]
    fn record_delivery(&mut self, packet: &Packet) {
        self.network.delivered(&mut self.ctx, packet);
        if let Some(sender) = self.ctx.replica_at(packet.from)
            && self.machines[sender].boot != packet.boot
        {
            self.ctx.count_milestone(Milestone::StaleMessageDelivered);
        }
    }

    /// Delivers, queues or drops a message for `node`, depending on the state of its process.
    #[inline]
    fn offer_message(&mut self, node: Node, packet: Packet) {
        let machine = &mut self.machines[node];
        let has_room = machine.inbox.len() < INBOX_MAX;
        match machine.state {
            State::Up if !machine.queues() => self.step_message(node, &packet),
            State::Up if has_room => {
                machine.enqueue(&mut self.ctx, node, QueuedInput::Message(packet))
            }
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
            self.connections().close_session(sender, node);
        }
    }

    fn step_message(&mut self, node: Node, packet: &Packet) {
        self.record_delivery(packet);
        let bytes = &packet.bytes;
        if self.membership.is_active
            && self.machines[node].ready
            && packet.damaged.is_none()
            && let Some(sender) = self.ctx.replica_at(packet.from)
        {
            self.membership.view_mut(node).heard |= 1 << sender.0;
            if let Some(kind) = self.config.boot_announcement
                && self
                    .config
                    .subject
                    .reader()
                    .and_then(|it| it.kind_of(bytes))
                    == Some(kind)
                && let Some(boot) = old_copies::current_boot(self, sender)
                && boot.1 == packet.boot
            {
                self.membership.view_mut(node).boots.on_announcement(boot);
            }
        }
        let input = match self.ctx.endpoint(packet.from) {
            Endpoint::Node(from) => Input::Message { from, bytes },
            Endpoint::Client(from) => Input::Request { from, bytes },
        };
        self.step(node, input);
    }

    /// Completes `op` and passes its result to the process, unless the process has ended or the
    /// disk is stalled.
    pub fn on_disk_completion(&mut self, op: PendingDiskOp) {
        let node = op.node;
        let machine = &mut self.machines[node];
        if machine.boot != op.boot || !machine.runs() {
            return;
        }
        if machine.io.faults.stalls(&op) {
            machine.io.stalled.push(op);
            return self.ctx.count_effect(Effect::DiskStall, node);
        }
        if let Some(windows) = &mut self.crash_points.windows {
            windows.completed(node, op.id);
        }
        let result = self.disk_io().complete(&op);
        if matches!(op.kind, OpKind::Sync | OpKind::SyncNames) && self.clients.acknowledged > 0 {
            self.audits.on_sync(node);
        }
        if self.audits.is_targeted() && result.is_ok() && self.disk_io().syncs_names(&op) {
            let (checks, disk) = (&mut self.storage_checks, &self.machines[node].disk);
            let is_repaired = checks.refresh(node, disk);
            if self.clients.acknowledged > 0 {
                self.audits.on_directory_synced(node, is_repaired);
            }
        }
        let machine = &mut self.machines[node];
        if machine.state == State::Paused {
            machine.keep(QueuedInput::Disk(op.id, result), self.ctx.now);
            self.ctx.count_effect(Effect::Pause, node);
        } else if machine.queues() {
            machine.enqueue(&mut self.ctx, node, QueuedInput::Disk(op.id, result));
        } else {
            self.step(node, Input::Disk { op: op.id, result });
        }
    }

    pub fn on_session_timer(&mut self, timer: SessionTimer) {
        match timer {
            SessionTimer::Connect(a, b) => self.open_session(a, b),
            SessionTimer::DetectClose {
                node,
                peer,
                session,
            } => {
                if self.connections().detect_close(node, peer, session) {
                    self.notify_of_session(node, peer, session, SessionChange::Closed);
                }
            }
            SessionTimer::PartitionTimeout {
                pair: (a, b),
                session,
            } => self.connections().on_partition_timeout(a, b, session),
        }
    }

    fn open_session(&mut self, a: Node, b: Node) {
        let Some((session, previous)) = self.connections().open_session(a, b) else {
            return;
        };
        for ((node, peer), previous) in [(a, b), (b, a)].into_iter().zip(previous) {
            let boot = self.machines[node].boot;
            // This side has not yet detected the close of the previous session.
            if let Some(previous) = previous {
                self.notify_of_session(node, peer, previous, SessionChange::Closed);
            }
            if self.machines[node].boot == boot {
                self.notify_of_session(node, peer, session, SessionChange::Opened);
            }
        }
    }

    /// Delivers or queues a session notification, depending on the state of the process.
    fn notify_of_session(&mut self, node: Node, peer: Node, session: u64, change: SessionChange) {
        let notice = SessionNotice {
            peer,
            session,
            change,
        };
        let machine = &mut self.machines[node];
        match machine.state {
            State::Up if !machine.queues() => self.step_session_notice(node, notice),
            State::Up => machine.enqueue(&mut self.ctx, node, QueuedInput::Session(notice)),
            State::Paused => machine.keep(QueuedInput::Session(notice), self.ctx.now),
            State::Down | State::Halted { .. } => {}
        }
    }

    fn step_session_notice(&mut self, node: Node, notice: SessionNotice) {
        let SessionNotice { peer, session, .. } = notice;
        let begins = notice.change == SessionChange::Opened;
        if let Some(sessions) = &mut self.network.sessions {
            sessions.view_mut(node, peer).handled = begins.then_some(session);
        }
        self.ctx.emit(&Event::Session {
            node,
            peer,
            session,
            begins,
        });
        let input = match notice.change {
            SessionChange::Opened => Input::Connected { peer, session },
            SessionChange::Closed => Input::Disconnected { peer, session },
        };
        self.step(node, input);
    }

    /// Handles a timer of `node`, unless a restart or an earlier timer has replaced it.
    pub fn on_timer(&mut self, node: Node, boot: u32) {
        let machine = &mut self.machines[node];
        let now = self.ctx.now;
        if machine.boot != boot || machine.wakeup.take_if(|it| it.fires_at == now).is_none() {
            return;
        }
        match machine.state {
            State::Up if !machine.is_deadline_due(machine.clock.now(now)) => {
                machine.set_timer(&mut self.ctx, &self.config, node)
            }
            State::Up if !machine.queues() => self.step_deadline(node),
            State::Up => {
                let is_deadline = |input: &QueuedInput| matches!(input, QueuedInput::Deadline);
                if !machine.inbox.iter().any(is_deadline) {
                    machine.enqueue(&mut self.ctx, node, QueuedInput::Deadline);
                }
            }
            State::Paused => self.ctx.count_effect(Effect::Pause, node),
            State::Down | State::Halted { .. } => {}
        }
    }

    /// Steps the process of `node` if its deadline has passed by the reading that the step will use.
    fn step_deadline_if_due(&mut self, node: Node) {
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

    /// Executes the step whose time has elapsed, and begins the next one.
    pub fn on_slow_step_end(&mut self, node: Node, boot: u32) {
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
        self.machines[node].begin_slow_step(&mut self.ctx, node);
    }

    /// Steps the process of `node` with an input from its inbox.
    fn step_queued(&mut self, node: Node, input: QueuedInput) {
        match input {
            QueuedInput::Message(packet) => self.step_message(node, &packet),
            QueuedInput::Session(notice) => self.step_session_notice(node, notice),
            QueuedInput::Disk(op, result) => self.step(node, Input::Disk { op, result }),
            QueuedInput::Command(command) => self.step_command(node, command),
            QueuedInput::Deadline => {
                self.step_deadline_if_due(node);
                self.machines[node].set_timer(&mut self.ctx, &self.config, node);
            }
        }
    }
}
