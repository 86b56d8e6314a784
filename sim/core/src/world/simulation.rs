//! The simulation: a cluster, the components that drive it, and the event loop.
//!
//! [`Simulation`] keeps its observer at its very end, so `&mut Simulation<O>` coerces to
//! [`&mut DynSimulation`](DynSimulation). All logic works on such erased types. It is
//! therefore compiled once, not once for each observer type, at the cost of an indirect call for
//! each trace event.

use synod_adapter::ids::FaultNumber;
use synod_adapter::server::Task;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::Event;
use synod_scenario::choices::DecisionSource;

use super::clients::checks::{ClientChecks, READS_PER_PERIOD};
use super::clients::client::{Purpose, RequestParameters};
use super::clients::workload::Keys;
use super::cluster::Cluster;
use super::config::RunConfig;
use super::consumers::{self, drain};
use super::context::DynObserver;
use super::faults::FaultInjector;
use super::livelock::LivelockDetector;
use super::locks;
use super::machine::Machines;
use super::nemesis::RunPhase;
use super::operator::{Operator, outage, transfer};
use super::scheduled_event::ScheduledEvent;
use super::script_cursor::ScriptCursor;
use super::trackers::situations;

/// The whole state of a run, with an observer of type `O`.
pub(crate) struct Simulation<O: ?Sized> {
    pub script: ScriptCursor,
    pub operator: Operator,
    pub client_checks: ClientChecks,
    /// Checks only the events of an audit.
    pub livelock: LivelockDetector,
    /// Must be the last field, because it holds the observer.
    pub cluster: Cluster<O>,
}

/// A [`Simulation`] whose observer type is erased.
pub(crate) type DynSimulation<'a> = Simulation<dyn DynObserver + 'a>;

impl Simulation<()> {
    /// Creates a cluster with formatted disks and an empty event queue.
    pub fn new(config: RunConfig, choices: Box<dyn DecisionSource>) -> Self {
        let machines = Machines::formatted(&config);
        let keys = Keys::from(&*config.plan);
        let client_checks = ClientChecks::new(config.planned_clients());
        let clients = client_checks.total_clients();
        let cluster = Cluster::new(config, choices, machines, keys, clients);
        Self::around(cluster, client_checks)
    }

    /// Creates a simulation of `cluster` in which the script and the operator have not started.
    pub fn around(cluster: Cluster<()>, client_checks: ClientChecks) -> Self {
        Self {
            script: ScriptCursor::default(),
            operator: Operator::new(&cluster.config),
            client_checks,
            livelock: LivelockDetector::default(),
            cluster,
        }
    }

    pub fn with_observer<O>(self, observer: O) -> Simulation<O> {
        Simulation {
            script: self.script,
            operator: self.operator,
            client_checks: self.client_checks,
            livelock: self.livelock,
            cluster: self.cluster.with_observer(observer),
        }
    }
}

impl<O: ?Sized> Simulation<O> {
    /// Returns whether an audit has met a livelock, or has used up the event budget.
    pub fn is_exhausted(&self) -> bool {
        self.livelock.found.is_some()
            || self.cluster.ctx.counters.events >= self.cluster.config.plan.end.events
    }

    /// Returns whether the observer or the runner has ended the run, or an expectation has failed.
    pub const fn has_ended(&self) -> bool {
        self.cluster.ctx.stopped_by_observer
            || self.script.failure.is_some()
            || self.cluster.trackers.observations.runner_error.is_some()
    }
}

impl<'o> DynSimulation<'o> {
    /// Schedules the first boots, and starts the plan unless the cluster has a startup.
    pub fn start(&mut self) {
        let cluster = &mut self.cluster;
        if let Some(workload) = cluster.config.workload {
            let has_machine = cluster.config.subject.command().is_none();
            cluster.ctx.emit(&Event::Workload {
                workload,
                has_machine,
            });
        }
        if cluster.config.follows_membership {
            let founders = cluster.membership.log.founders();
            cluster.ctx.emit(&Event::Founded(founders));
        }
        let logs = &cluster.instrumentation.logs;
        logs.announce(&mut cluster.ctx, &cluster.config);
        for node in cluster.config.replicas() {
            cluster.disk_io().publish_durable_names(node);
            let fault = FaultNumber::NONE;
            let boot = ScheduledEvent::Boot { node, fault };
            cluster.ctx.queue.push(Instant(0), boot);
        }
        if cluster.config.platform.has_startup || cluster.config.awaits_service() {
            cluster.nemesis.phase = RunPhase::Startup;
        } else {
            self.start_plan();
        }
    }

    /// Starts the plan once every founder has finished its startup and the warm-up is over, or one has halted.
    fn check_startup(&mut self) {
        let Cluster {
            config, machines, ..
        } = &mut self.cluster;
        let has_halted = machines.iter().any(|(_, machine)| machine.gave_up);
        let is_starting = |node| {
            machines[node]
                .operating_system()
                .is_none_or(|system| system.is_starting())
        };
        if !has_halted
            && config.platform.has_startup
            && config
                .replicas()
                .filter(|node| config.is_founder(*node))
                .any(is_starting)
        {
            return;
        }
        if has_halted || !config.awaits_service() || self.is_warm() {
            self.start_plan();
        }
    }

    /// Starts the read of the warm-up, unless it is open. Returns whether it has ended.
    fn is_warm(&mut self) -> bool {
        let cluster = &mut self.cluster;
        if let Some(feed) = cluster
            .clients
            .producers
            .choose(0)
            .filter(|_| cluster.config.platform.lacks_store)
        {
            let end = Instant(0) + cluster.config.plan.heal.progress_within;
            return cluster.ctx.now >= end
                || drain::mark(cluster, &self.client_checks, feed, 0, end);
        }
        if cluster.clients.open_for(Purpose::Audit) > 0 {
            return false;
        }
        let has_ended = cluster.clients.finished.pop().is_some();
        let Some(key) = cluster.clients.audit_keys().pop().filter(|_| !has_ended) else {
            return true;
        };
        cluster.submit(RequestParameters::read(
            self.client_checks.script_reader(),
            key,
            Purpose::Audit,
            cluster.config.plan.heal.progress_within,
        ));
        false
    }

    /// Schedules the faults, the script and the workload. The times of the plan count from now.
    fn start_plan(&mut self) {
        let cluster = &mut self.cluster;
        let startup = cluster.ctx.now - Instant(0);
        (cluster.nemesis.phase, cluster.ctx.startup) = (RunPhase::Faults, startup);
        for (index, timed) in (0..).zip(&cluster.config.plan.nemesis) {
            let start = ScheduledEvent::Nemesis(index);
            cluster.ctx.queue.push(timed.at + startup, start);
        }
        cluster
            .ctx
            .queue
            .push(cluster.ctx.now, ScheduledEvent::Script);
        self.operator.procedure.on_start(cluster);
        cluster.clients.unlisted = cluster.membership.unlisted();
        if let Some(event) = cluster.config.read_features() {
            cluster.ctx.emit(&event);
        }
        if !self.script.is_preparing(&cluster.config.plan) {
            cluster.clients.begin(&mut cluster.ctx);
        }
    }

    /// Returns an independent copy without the observer, or `None` if a process cannot be copied.
    pub fn fork(&self) -> Option<Simulation<()>> {
        Some(Simulation {
            cluster: self.cluster.fork()?,
            script: self.script.clone(),
            operator: self.operator.clone(),
            client_checks: self.client_checks.clone(),
            livelock: LivelockDetector::default(),
        })
    }

    pub const fn faults(&mut self) -> FaultInjector<'_, 'o> {
        FaultInjector {
            cluster: &mut self.cluster,
            operator: &mut self.operator,
        }
    }

    /// Handles the next scheduled event. Returns false if there is none or the run has ended.
    pub fn advance(&mut self) -> bool {
        if self.has_ended() {
            return false;
        }
        let cluster = &mut self.cluster;
        let Some((time, event)) = cluster.ctx.queue.pop() else {
            return false;
        };
        cluster.config.knobs.activate();
        if cluster.trackers.situations.is_due(time) && cluster.nemesis.phase == RunPhase::Faults {
            situations::sample(cluster, time);
        }
        cluster.ctx.now = time;
        cluster.ctx.counters.events += 1;
        match event {
            ScheduledEvent::Deliver(packet) => {
                self.livelock.arrivals += 1;
                cluster.on_arrival(packet);
            }
            ScheduledEvent::Disk(op) => cluster.on_disk_completion(op),
            ScheduledEvent::LateWrite(node, ticket) => {
                cluster.machines[node].disk.apply_detached_write(ticket)
            }
            ScheduledEvent::Wake { node, boot } => cluster.on_timer(node, boot),
            ScheduledEvent::Step { node, boot } => cluster.on_slow_step_end(node, boot),
            ScheduledEvent::Boot { node, fault } => {
                cluster.on_scheduled_boot(node, fault);
                if fault != FaultNumber::NONE {
                    cluster.audits.on_fault_end(&cluster.config, time);
                }
            }
            ScheduledEvent::GraceEnds { node, boot } => {
                cluster.lifecycle().on_grace_end(node, boot)
            }
            ScheduledEvent::Session(timer) => cluster.on_session_timer(timer),
            ScheduledEvent::Commands(node) => cluster.deliver_commands(node),
            ScheduledEvent::Operator => self.operator.on_poll(cluster),
            ScheduledEvent::OutageWatch(last) => outage::on_timer(cluster, last),
            ScheduledEvent::TransferRetry(fault) => transfer::retry(cluster, fault),
            ScheduledEvent::Consumer(client) => {
                consumers::on_timer(cluster, synod_adapter::ids::Client(client))
            }
            ScheduledEvent::Drain => drain::advance(cluster, &mut self.client_checks),
            ScheduledEvent::Lock(lock) => locks::send_next(cluster, lock),
            ScheduledEvent::Client(client) => {
                cluster
                    .clients
                    .on_wake(&mut cluster.ctx, &mut cluster.network, client)
            }
            ScheduledEvent::Nemesis(_)
                if self.script.is_preparing(&cluster.config.plan) || cluster.is_warming_up() =>
            {
                let heartbeat = cluster.config.plan.cluster.knobs.heartbeat;
                cluster.ctx.schedule_after(heartbeat, event);
            }
            ScheduledEvent::Nemesis(index) => self.faults().on_scheduled_fault(index as usize),
            ScheduledEvent::TriggeredFaults => self.faults().start_fired_faults(),
            ScheduledEvent::FaultEnds(number) => {
                self.faults().end_fault(number);
                self.cluster.audits.on_fault_end(&self.cluster.config, time);
            }
            ScheduledEvent::Script => self.script.tick = true,
        }
        if self.cluster.nemesis.phase == RunPhase::Startup {
            self.check_startup();
        }
        if !self.cluster.machines.finished_tasks.is_empty() {
            self.route_finished_tasks();
        }
        if !self.cluster.clients.finished.is_empty() {
            self.route_finished_requests();
        }
        if self.script.is_hot() {
            let (cluster, operator) = (&mut self.cluster, &mut self.operator);
            let reader = self.client_checks.script_reader();
            self.script
                .advance(&mut FaultInjector { cluster, operator }, reader);
        }
        true
    }

    /// Handles all events up to and including `end`, and then sets the time to `end`. Stops early
    /// if the run ends.
    pub fn run_until(&mut self, end: Instant) {
        while self.cluster.ctx.has_event_by(end) {
            if !self.advance() {
                return;
            }
        }
        self.cluster.ctx.now = self.cluster.ctx.now.max(end);
    }

    /// Runs until the restarted replicas are ready, for at most half the minimum election timeout.
    /// No election can start in that time.
    pub fn run_recoveries(&mut self) {
        let half_timeout = Span(self.cluster.config.min_election_timeout().0 / 2);
        let end = self.cluster.ctx.now + half_timeout;
        let are_ready = |all: &Machines| all.iter().all(|(_, it)| it.banished || it.ready);
        while !are_ready(&self.cluster.machines)
            && self.cluster.ctx.has_event_by(end)
            && self.advance_audit()
        {}
    }

    /// Runs until `requests` requests of checks have ended, or no event is due by `end`. Returns
    /// false if the run ends or uses up its event budget first.
    pub fn run_until_finished(&mut self, requests: usize, end: Instant) -> bool {
        while self.client_checks.finished() < requests && self.cluster.ctx.has_event_by(end) {
            if !self.advance_audit() {
                return false;
            }
        }
        true
    }

    /// Like [`Self::advance`], but also returns false at a livelock and at the end of the event budget.
    pub fn advance_audit(&mut self) -> bool {
        if self.is_exhausted() || !self.advance() {
            return false;
        }
        self.livelock.on_event(&self.cluster);
        true
    }

    /// Returns whether the reads of this round, whose deadline has come, may continue until `end`.
    pub fn extend_reads(&mut self, end: Instant) -> bool {
        let (checks, cluster) = (&mut self.client_checks, &mut self.cluster);
        let succeeded = checks.succeeded();
        let has_unread_keys = checks.unsuccessful() + cluster.clients.open_for(Purpose::Audit) > 0;
        if !has_unread_keys || succeeded < checks.succeeded_earlier + READS_PER_PERIOD {
            return false;
        }
        checks.succeeded_earlier = succeeded;
        // The drain may have waited behind the reads.
        if cluster.consumers.drain_symptom.take().is_some() {
            let within = end - cluster.ctx.now;
            drain::start(cluster, within);
        }
        true
    }

    fn route_finished_tasks(&mut self) {
        let cluster = &mut self.cluster;
        for (task, outcome) in std::mem::take(&mut cluster.machines.finished_tasks) {
            match task {
                Task::Lock(request) => locks::on_outcome(cluster, &request, outcome),
                Task::Admin(..) => self.operator.procedure.on_outcome(cluster, outcome),
            }
        }
    }

    /// Hands each finished request to the script or to the checks, depending on its origin.
    fn route_finished_requests(&mut self) {
        for request in self.cluster.clients.finished.drain(..) {
            match request.purpose {
                Purpose::Script(_) | Purpose::Value | Purpose::Probe(_) => {
                    self.script.answers.push(request)
                }
                Purpose::Progress | Purpose::Audit => self.client_checks.on_finished(request),
                Purpose::Marker(_) | Purpose::Workload => {}
            }
        }
        self.script.tick |= !self.script.answers.is_empty();
    }
}
