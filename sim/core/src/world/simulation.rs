//! The simulation: its parts, its event loop, and the handlers that involve several parts.
//!
//! [`Simulation`] stores its observer in its last field, so `&mut Simulation<O>` coerces to
//! [`&mut DynSimulation`](DynSimulation). All logic is implemented on `DynSimulation`. It is
//! therefore compiled once, not once for each observer type, at the cost of an indirect call for
//! each trace event.

#[path = "budget.rs"]
mod budget;
#[path = "cluster/commands.rs"]
mod commands;
#[path = "connections.rs"]
mod connections;
mod corruption;
mod crash_points;
#[path = "lifecycle/crashes.rs"]
mod crashes;
#[path = "disk_io.rs"]
mod disk_io;
#[path = "faults/divergence.rs"]
mod divergence;
#[path = "budget/excuses.rs"]
mod excuses;
#[path = "faults.rs"]
mod faults;
#[path = "inspector/features.rs"]
mod features;
#[path = "fencing_audit/fork.rs"]
mod fencing_audit;
#[path = "faults/heal.rs"]
mod heal;
#[path = "cluster/inputs.rs"]
mod inbox;
#[path = "lifecycle.rs"]
mod lifecycle;
mod operator;
#[path = "outbox.rs"]
mod outputs;
#[path = "inspector.rs"]
mod queries;
#[path = "quorum_audit/requests.rs"]
mod quorum_audit;
mod reads;
#[path = "recovery_audit/fork.rs"]
mod recovery_audit;
#[path = "faults/reformat.rs"]
mod reformat;
#[path = "script_cursor/steps.rs"]
mod script;
#[path = "cluster/step.rs"]
mod step;
#[path = "targets.rs"]
mod targets;
#[path = "triggers.rs"]
mod triggers;

use synod_adapter::ids::FaultNumber;
use synod_adapter::time::Instant;
use synod_check::trace::notice::Notice;
use synod_scenario::choices::DecisionSource;

use super::audit_state::AuditState;
use super::clients::checks::ClientChecks;
use super::clients::client::Purpose;
use super::clients::workload::Keys;
use super::clients::{Clients, Completion};
use super::config::RunConfig;
use super::context::{DynObserver, SimContext};
use super::counters::Milestone;
use super::crash_point::CrashPointState;
use super::instrumentation::Instrumentation;
use super::machine::Machines;
use super::nemesis::Nemesis;
use super::network::Network;
use super::operator::Operator;
use super::scheduled_event::{Packet, ScheduledEvent};
use super::script_cursor::ScriptCursor;
use super::storage_checks::StorageChecks;
use super::trackers::Trackers;

/// The whole state of a simulated cluster, with an observer of type `O`.
pub(super) struct Simulation<O: ?Sized> {
    pub config: RunConfig,
    pub machines: Machines,
    pub network: Network,
    pub clients: Clients,
    pub client_checks: ClientChecks,
    pub nemesis: Nemesis,
    pub operator: Operator,
    pub script: ScriptCursor,
    pub trackers: Trackers,
    pub instrumentation: Instrumentation,
    pub storage_checks: StorageChecks,
    pub audits: AuditState,
    pub crash_points: CrashPointState,
    /// Must be the last field, because it holds the observer.
    pub ctx: SimContext<O>,
}

/// A [`Simulation`] whose observer type is erased.
pub(super) type DynSimulation<'a> = Simulation<dyn DynObserver + 'a>;

impl Simulation<()> {
    /// Creates a cluster with formatted disks and an empty event queue.
    pub fn new(config: RunConfig, choices: Box<dyn DecisionSource>) -> Self {
        let machines = Machines::formatted(&config);
        let keys = Keys::of(&config.plan);
        let client_checks = ClientChecks::new(config.planned_clients());
        Self::from_parts(config, choices, machines, keys, client_checks)
    }

    fn from_parts(
        config: RunConfig,
        choices: Box<dyn DecisionSource>,
        machines: Machines,
        keys: Keys,
        client_checks: ClientChecks,
    ) -> Self {
        let clients = client_checks.total_clients();
        Self {
            machines,
            network: Network::new(&config, clients.into()),
            clients: Clients::new(&config, keys, clients),
            client_checks,
            nemesis: Nemesis::default(),
            operator: Operator::new(&config),
            script: ScriptCursor::default(),
            trackers: Trackers::new(&config),
            instrumentation: Instrumentation::new(&config),
            storage_checks: StorageChecks::new(&config),
            audits: AuditState::default(),
            crash_points: CrashPointState::default(),
            ctx: SimContext::new(&config.plan, choices),
            config,
        }
    }

    pub fn with_observer<O>(self, observer: O) -> Simulation<O> {
        Simulation {
            config: self.config,
            machines: self.machines,
            network: self.network,
            clients: self.clients,
            client_checks: self.client_checks,
            nemesis: self.nemesis,
            operator: self.operator,
            script: self.script,
            trackers: self.trackers,
            instrumentation: self.instrumentation,
            storage_checks: self.storage_checks,
            audits: self.audits,
            crash_points: self.crash_points,
            ctx: self.ctx.with_observer(observer),
        }
    }
}

impl<O: ?Sized> Simulation<O> {
    /// Returns whether the observer has ended the run or an expectation has failed.
    pub const fn has_ended(&self) -> bool {
        self.ctx.stopped_by_observer || self.script.failure.is_some()
    }
}

impl DynSimulation<'_> {
    /// Schedules the first boots, the faults of the plan, the script and the workload.
    pub fn start(&mut self) {
        if self.config.follows_membership {
            self.ctx
                .notify(&Notice::Founded(self.operator.log.founders()));
        }
        for node in self.config.replicas() {
            self.publish_durable_names(node);
            let fault = FaultNumber::NONE;
            self.ctx
                .queue
                .push(Instant(0), ScheduledEvent::Boot { node, fault });
        }
        for (index, timed) in (0..).zip(&self.config.plan.nemesis) {
            self.ctx
                .queue
                .push(timed.at, ScheduledEvent::Nemesis(index));
        }
        self.ctx.queue.push(Instant(0), ScheduledEvent::Script);
        self.clients.unlisted = self.operator.unlisted();
        self.announce_read_features();
        self.clients.begin(&mut self.ctx);
    }

    /// Returns an independent copy without the observer, or `None` if a process cannot be copied.
    pub fn fork(&self) -> Option<Simulation<()>> {
        Some(Simulation {
            config: self.config.clone(),
            machines: self.machines.fork()?,
            network: self.network.clone(),
            clients: self.clients.clone(),
            client_checks: self.client_checks.clone(),
            nemesis: self.nemesis.clone(),
            operator: self.operator.clone(),
            script: self.script.clone(),
            trackers: self.trackers.clone(),
            instrumentation: self.instrumentation.clone(),
            storage_checks: self.storage_checks.clone(),
            audits: self.audits.fork(),
            crash_points: self.crash_points.clone(),
            ctx: self.ctx.fork(),
        })
    }

    /// Replaces the source of random decisions by an independent one that `salt` determines.
    pub fn branch(&mut self, salt: u64) {
        self.ctx.choices = self.ctx.choices.branch(salt);
    }

    /// Handles the next scheduled event. Returns false if there is none or the run has ended.
    pub fn advance(&mut self) -> bool {
        if self.has_ended() {
            return false;
        }
        let Some((time, event)) = self.ctx.queue.pop() else {
            return false;
        };
        self.ctx.now = time;
        self.ctx.counters.events += 1;
        match event {
            ScheduledEvent::Deliver(packet) => self.on_arrival(packet),
            ScheduledEvent::Disk(op) => self.on_disk_completion(op),
            ScheduledEvent::LateWrite(node, ticket) => {
                self.machines[node].disk.apply_detached_write(ticket)
            }
            ScheduledEvent::Wake { node, boot } => self.on_timer(node, boot),
            ScheduledEvent::Step { node, boot } => self.on_slow_step_end(node, boot),
            ScheduledEvent::Boot { node, fault } => {
                self.on_scheduled_boot(node, fault);
                if fault != FaultNumber::NONE {
                    self.sample_for_recovery_audit();
                }
            }
            ScheduledEvent::Session(timer) => self.on_session_timer(timer),
            ScheduledEvent::Commands(node) => self.deliver_commands(node),
            ScheduledEvent::Operator => self.on_operator_poll(),
            ScheduledEvent::Client(client) => {
                self.clients
                    .on_wake(&mut self.ctx, &mut self.network, client)
            }
            ScheduledEvent::Nemesis(index) => self.on_scheduled_fault(index as usize),
            ScheduledEvent::TriggeredFaults => self.start_fired_faults(|_| true),
            ScheduledEvent::FaultEnds(number) => {
                self.end_fault(number);
                self.sample_for_recovery_audit();
            }
            ScheduledEvent::Script => self.script.tick = true,
        }
        if !self.clients.finished.is_empty() {
            self.route_finished_requests();
        }
        if self.script.is_hot() {
            self.advance_script();
        }
        true
    }

    /// Handles all events up to and including `end`, and then sets the time to `end`. Stops early
    /// if the run ends.
    pub fn run_until(&mut self, end: Instant) {
        while self.ctx.has_event_by(end) {
            if !self.advance() {
                return;
            }
        }
        self.ctx.now = self.ctx.now.max(end);
    }

    /// Runs until every replica that may start is ready, or no event is due by `end`.
    fn run_until_ready(&mut self, end: Instant) {
        while !self.machines.iter().all(|(_, it)| it.banished || it.ready)
            && self.ctx.has_event_by(end)
            && self.has_events_left()
            && self.advance()
        {}
    }

    /// Runs until `requests` requests of checks have ended, or no event is due by `end`. Returns
    /// false if the run ends or uses up its event budget first.
    pub fn run_until_finished(&mut self, requests: usize, end: Instant) -> bool {
        while self.client_checks.finished.len() < requests && self.ctx.has_event_by(end) {
            if !self.has_events_left() || !self.advance() {
                return false;
            }
        }
        true
    }

    fn has_events_left(&self) -> bool {
        self.ctx.counters.events < self.config.plan.end.events
    }

    /// Handles a message that has reached the end of its link.
    #[inline]
    fn on_arrival(&mut self, packet: Packet) {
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
        match clients.on_reply(ctx, network, client, sender, &packet.bytes) {
            Completion::None | Completion::WeakRead => {}
            Completion::AtLeader => self.trackers.leaders.answered(sender),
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

    /// Hands each finished request to the script or to the checks, depending on its origin.
    fn route_finished_requests(&mut self) {
        for request in self.clients.finished.drain(..) {
            match request.purpose {
                Purpose::Script(_) | Purpose::Value => self.script.answers.push(request),
                Purpose::Progress | Purpose::Audit => self.client_checks.finished.push(request),
                Purpose::Workload => {}
            }
        }
        self.script.tick |= !self.script.answers.is_empty();
    }
}
