//! Starting, halting and pausing a process, and replacing its disk. Crashes are in [`crashes`].

mod crashes;
pub(super) mod losses;
pub(super) mod pending_crashes;
pub(super) mod stops;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};

use super::budget::Budget;
use super::config::RunConfig;
use super::connections::Connections;
use super::context::Context;
use super::counters::{Effect, Milestone};
use super::digest::DigestTag;
use super::disk_io::DiskIo;
use super::instrumentation::Instrumentation;
use super::lend;
use super::lost_data::LostData;
use super::machine::{Machines, State};
use super::nemesis::{HEAL_RESTART, Nemesis};
use super::network::Network;
use super::operator::log::DiskIdentity;
use super::operator::monitor::MembershipMonitor;
use super::scheduled_event::ScheduledEvent;
use super::storage_checks::StorageChecks;
use super::trackers::Trackers;
use crate::watchdog;

/// A crash during recovery occurs after fewer disk operations than this, or when the recovery ends.
const RECOVERY_OPERATIONS: u64 = 40;
/// The pause before the restart of a new member that keeps exiting doubles at most this often.
const RESTART_DOUBLINGS_MAX: u8 = 3;
/// The boots of a copy that the peers must refuse. A disk cannot remember every boot, so after a long crash loop no
/// engine can tell that a boot of the original is not its own.
const OLD_COPY_BOOTS_MAX: u8 = 4;

/// The purpose for which a disk is formatted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskRole {
    /// The machine's initial voter, whose data is thereby lost.
    Founder,
    /// A member with a new identity, which has no data to lose.
    NewMember,
}

/// Changes the state of processes, and applies the consequences to their disks and sessions.
///
/// It never steps a process, so a step can use it.
pub(crate) struct Lifecycle<'a, 'o> {
    pub config: &'a RunConfig,
    pub nemesis: &'a Nemesis,
    pub machines: &'a mut Machines,
    pub network: &'a mut Network,
    pub membership: &'a mut MembershipMonitor,
    pub trackers: &'a mut Trackers,
    pub instrumentation: &'a mut Instrumentation,
    pub storage_checks: &'a mut StorageChecks,
    pub ctx: &'a mut Context<'o>,
}

impl<'o> Lifecycle<'_, 'o> {
    const fn disk_io(&mut self) -> DiskIo<'_, 'o> {
        lend!(self => DiskIo { config; mut machines, trackers, storage_checks, ctx })
    }

    /// Creates a process, unless the replica is running, has halted on corruption, or is down for
    /// good. Returns the entropy for its first step, which is keyed by `fault`.
    pub fn start(&mut self, node: Node, fault: FaultNumber) -> Option<[u8; 32]> {
        let machine = &mut self.machines[node];
        let can_start = matches!(
            machine.state,
            State::Down | State::Halted { damaged: false }
        );
        if machine.banished || !can_start {
            return None;
        }
        let view = self.membership.view_mut(node);
        view.copy_boots = view.copy_boots.saturating_add(view.has_known_copy.into());
        if view.copy_boots > OLD_COPY_BOOTS_MAX {
            (machine.state, machine.gave_up) = (State::Halted { damaged: true }, true);
            let detail = format_args!("gives up the old copy after {OLD_COPY_BOOTS_MAX} boots");
            self.ctx.trace(node, "operator", detail);
            return None;
        }
        if let Some(durability) = &mut self.trackers.durability {
            durability.booted(node);
        }
        self.instrumentation.on_boot(node);
        self.trackers.answers.on_disturbance();
        self.storage_checks.injected.on_boot(node);
        self.storage_checks.refresh(node, &machine.disk);

        machine.clear();
        machine.boot += 1;
        machine.state = State::Up;
        machine.downed_by.clear();
        machine.clock.boot(self.ctx.now);
        let setup = self.config.setup_for_boot(machine.boot);
        let deployment = machine.deployment(self.config);
        let watchdog = watchdog::begin_step(node.0, self.ctx.next_trace_number);
        self.config.knobs.enter(node.0, machine.boot);
        machine.process = Some(self.config.subject.make_deployed(setup, node, &deployment));
        self.config
            .knobs
            .leave(|knob| self.trackers.situations.on_knob_reached(knob));
        drop(watchdog);

        if let Some((crash_fault, crashes)) = machine.in_recovery() {
            let (topic, bound) = (Topic::DeathInRecovery, RECOVERY_OPERATIONS);
            crashes.operations_left = Some(self.ctx.draw_for(crash_fault, node, topic, bound));
        }
        let boot = u64::from(machine.boot);
        self.ctx.recently_disrupted = true;
        self.ctx.mix_digest(DigestTag::Boot, node.0.into(), boot);
        self.ctx.emit(&Event::Boot { node, boot });
        let source = FaultSite::node(fault, node.0.into());
        Some(draw_entropy(&mut *self.ctx.choices, source))
    }

    /// Handles a process that stops itself. `damaged` means that it blames corruption of its disk.
    pub fn halt(&mut self, node: Node, reason: &str, damaged: bool) {
        match (
            self.config.platform.has_admin_tasks(),
            self.membership.log.disk(node),
        ) {
            // A server may exit until it has joined, as etcd does, after it has lost its disk, and once it is leaving.
            (true, DiskIdentity::Pending) => {
                let boot = ScheduledEvent::Boot {
                    node,
                    fault: HEAL_RESTART,
                };
                let doublings = &mut self.machines[node].restart_doublings;
                self.ctx.schedule_after(
                    Span(self.config.min_election_timeout().0 << *doublings),
                    boot,
                );
                *doublings = RESTART_DOUBLINGS_MAX.min(*doublings + 1);
            }
            (true, DiskIdentity::Void | DiskIdentity::Leaving) => {}
            _ => self.check_halt(node, reason, damaged),
        }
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

    /// Checks that `node` was forced to halt, and logs why.
    fn check_halt(&mut self, node: Node, reason: &str, damaged: bool) {
        // The cluster version rises once all members are upgraded. A removed replica with older
        // software can still receive that entry, and must halt because it cannot apply it.
        let log = &self.membership.log;
        let is_removed = matches!(log.disk(node), DiskIdentity::Of(member)
            if log.is_removed(member) && !log.is_needed(member));
        let process = self.machines[node].process.as_ref();
        let is_for_version = process
            .and_then(|it| it.has_halted_for_version())
            .unwrap_or(!damaged);
        if is_for_version && is_removed && self.machines[node].version < log.latest().version {
            let why = format_args!("it may halt, because it is removed and not upgraded");
            self.ctx.trace(node, "excused", why);
            return;
        }
        let budget = lend!(self => Budget { config, machines, membership, storage_checks });
        if budget.needs_diverged_voter() {
            self.storage_checks.injected.record_spread_divergence(node);
        }
        let budget = lend!(self => Budget { config, machines, membership, storage_checks });
        match budget.lost_data(node).filter(LostData::permits_halt) {
            Some(lost) => {
                let why = format_args!("it may halt, because {lost}");
                self.ctx.trace(node, "excused", why);
            }
            None => {
                let exit = self.trackers.observations.exits.get(&node);
                let was_stopping = self.machines[node].stopping.is_some();
                self.storage_checks
                    .check_unforced_halt(node, reason, damaged, exit, was_stopping);
            }
        }
    }

    /// Drops the process of `node`, closes its sessions and leaves the machine in `state`.
    fn end_process(&mut self, node: Node, state: State) {
        self.machines.drop_process(node);
        self.machines[node].state = state;
        self.instrumentation.on_process_end(node);
        self.instrumentation.leases.end(self.ctx, node);
        self.membership.on_process_end(node);
        let mut connections = lend!(self => Connections { config, machines; mut network, ctx });
        connections.close_sessions_of(node);
    }

    /// Kills the process of `node`, if there is one. This does not count as a `kill` fault.
    pub fn stop_process(&mut self, node: Node, fault: FaultNumber) {
        self.stop_process_as(&Event::Killed(node), node, fault);
    }

    fn stop_process_as(&mut self, event: &Event<'_>, node: Node, fault: FaultNumber) {
        if self.machines[node].runs() {
            self.end_process(node, State::Down);
            let source = FaultSite::node(fault, node.0.into());
            self.machines[node]
                .disk
                .kill(&mut *self.ctx.choices, source);
            self.ctx.mix_digest(DigestTag::Killed, node.0.into(), 0);
            self.ctx.emit(event);
        }
    }

    /// Permanently stops the replicas outside `quorum`, and drops their messages in flight.
    pub fn stop_all_except(&mut self, quorum: &[Node]) {
        for node in self.config.replicas().filter(|node| !quorum.contains(node)) {
            if self.machines[node].runs() {
                self.ctx.emit(&Event::Killed(node));
            }
            self.end_process(node, State::Down);
            self.machines[node].banished = true;
            let links = self.network.links_from(node.into());
            self.network.cut(&links);
        }
    }

    /// Stops scheduling the process of `node` until `fault` ends.
    pub fn pause(&mut self, node: Node, fault: FaultNumber) {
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
    pub fn suspend(&mut self, node: Node, fault: FaultNumber) {
        self.pause(node, fault);
        let machine = &mut self.machines[node];
        if machine.state == State::Paused {
            machine.clock.stop(self.ctx.now);
            let leases = &mut self.instrumentation.leases;
            leases.on_clock_change(self.ctx, node, &machine.clock);
        }
    }

    /// Schedules a process again, or returns `None` if it is not paused.
    ///
    /// One coin flip decides whether the first step uses a clock reading from before the pause. The
    /// result is another: whether an expired deadline precedes the queued inputs.
    pub fn unpause(&mut self, node: Node) -> Option<bool> {
        if self.machines[node].state != State::Paused {
            return None;
        }
        self.machines[node].schedule_commands(self.ctx, node);
        let machine = &mut self.machines[node];
        machine.state = State::Up;
        machine.clock.resume(self.ctx.now);
        let leases = &mut self.instrumentation.leases;
        leases.on_clock_change(self.ctx, node, &machine.clock);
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

        Some(deadline_first)
    }

    pub fn set_clock_drift(&mut self, node: Node, ppm: i32) {
        let machine = &mut self.machines[node];
        machine.drifted |= machine.clock.drift(self.ctx.now, ppm);
        let leases = &mut self.instrumentation.leases;
        leases.on_clock_change(self.ctx, node, &machine.clock);
        // The deadline now falls at a different true time.
        machine.wakeup = None;
        machine.set_timer(self.ctx, self.config, node);
    }

    /// Ends the process of `node`, and replaces its disk by an empty one.
    pub fn lose_disk(&mut self, node: Node, fault: FaultNumber) {
        let was_running = self.take_down(node, Some(fault));
        if self.erase_disk(node) {
            let detail = "all files are lost";
            self.ctx.credit(fault, Effect::DiskLoss, node, detail);
        } else if was_running {
            self.ctx.emit(&Event::Killed(node));
        }
    }

    /// Removes all files of `node`, which must have no process. Returns whether it had any.
    fn erase_disk(&mut self, node: Node) -> bool {
        if !self.machines[node].disk.lose_everything() {
            return false;
        }
        self.membership.log.set_disk(node, DiskIdentity::Void);
        *self.membership.view_mut(node) = Default::default();
        self.storage_checks
            .injected
            .record_disk_loss(node, self.ctx.now);
        if let Some(durability) = &mut self.trackers.durability {
            durability.lost(node);
        }
        self.ctx.mix_digest(DigestTag::DiskLost, node.0.into(), 0);
        self.ctx.emit(&Event::PowerLost(node));
        self.disk_io().publish_durable_names(node);
        true
    }

    /// Erases the disk of `node` for files that still claim its identity. The checkers then judge
    /// the new files as they do a disk that was formatted again.
    pub fn erase_keeping_identity(&mut self, node: Node) {
        let member = self.membership.log.latest().member_at(node);
        let is_founder = member.is_some_and(|member| member.generation == 0);
        self.erase_disk(node);
        self.trackers.on_formatted(self.config, node);
        self.ctx.emit(&Event::Formatted { node, is_founder });
    }

    /// Erases and formats the disk of `node`, which must have no process.
    pub fn format_disk(&mut self, node: Node, role: DiskRole) {
        let had_fault = self.storage_checks.injected.had_disk_fault(node);
        self.erase_disk(node);
        let (subject, setup) = (self.config.subject, &self.config.setup);
        let machine = &mut self.machines[node];
        let deployment = machine.deployment(self.config);
        machine.disk.format(&match role {
            DiskRole::Founder => subject.format_founder(setup, node, &deployment),
            DiskRole::NewMember => subject.format_new_member(setup, node, &deployment),
        });
        machine.state = State::Down;
        machine.gave_up = false;
        machine.restart_doublings = 0;
        if role == DiskRole::NewMember {
            self.storage_checks
                .injected
                .record_new_disk(node, had_fault);
            self.membership.log.set_disk(node, DiskIdentity::Pending);
        }
        self.trackers.on_formatted(self.config, node);
        let is_founder = role == DiskRole::Founder;
        self.ctx.emit(&Event::Formatted { node, is_founder });
        self.disk_io().publish_durable_names(node);
    }
}

/// Draws the entropy for a boot.
fn draw_entropy(choices: &mut dyn DecisionSource, source: FaultSite) -> [u8; 32] {
    choices.about(DecisionTarget::Fault(source));
    let mut bytes = [0; 32];
    for chunk in bytes.as_chunks_mut().0 {
        let word = choices.draw(StreamKey::fault(Topic::Boot, source), u64::MAX);
        *chunk = word.to_le_bytes();
    }
    bytes
}
