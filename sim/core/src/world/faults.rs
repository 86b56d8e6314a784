//! Starting and ending faults. What each kind does is declared in `synod_scenario::kinds`, in terms
//! of the operations that this module and [`super::environment`] perform.

pub(super) mod divergence;
mod heal;
pub(super) mod old_copies;
mod reformat;

use synod_adapter::assumptions::majorities;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;

use synod_scenario::fault::{CrashTiming, Fault, FaultBudget, ReplicaTarget};
use synod_scenario::kinds::Operation;
use synod_scenario::plan::HealScope;

use super::cluster::DynCluster;
use super::counters::Effect;
use super::disk::{CorruptionKind, CorruptionRequest};
use super::machine::{Command, CrashMode, State};
use super::nemesis::ActiveFault;
use super::operator::Operator;
use super::{consumers, locks};

/// Starts and ends faults of every kind. It may step processes, so a step cannot use it.
pub(crate) struct FaultInjector<'a, 'o> {
    pub cluster: &'a mut DynCluster<'o>,
    pub operator: &'a mut Operator,
}

impl FaultInjector<'_, '_> {
    /// Starts the fault at `index` of `Plan::nemesis`, unless the fault phase is over.
    pub fn on_scheduled_fault(&mut self, index: usize) {
        if !self.cluster.nemesis.is_healed() {
            let plan = self.cluster.config.plan.clone();
            let timed = &plan.nemesis[index];
            self.start_unscripted_fault(timed.number, &timed.fault, Some(timed.hold));
        }
    }

    /// Starts the faults whose trigger has fired.
    pub fn start_fired_faults(&mut self) {
        while let Some(fired) = self.cluster.nemesis.take_fired(|_| true) {
            let (number, fault) = (fired.number, &fired.fault);
            let (plan, trackers) = (&self.cluster.config.plan, &mut self.cluster.trackers);
            let triggered = trackers.on_trigger(plan, number, fired.fired_by);
            if fired.nodes.is_empty() {
                self.start_unscripted_fault(number, fault, None);
            } else {
                self.start_fault_on(&fired.nodes, number, fault, None);
            }
            self.cluster.trackers.triggered = triggered;
        }
    }

    /// Starts a fault outside the sequence of script steps. Its roles neither use nor change the
    /// leader that the script has named, on which the script's `others` depends.
    fn start_unscripted_fault(&mut self, number: FaultNumber, fault: &Fault, hold: Option<Span>) {
        let named_by_script = self.cluster.trackers.leaders.named.take();
        self.start_fault(number, fault, hold);
        self.cluster.trackers.leaders.named = named_by_script;
    }

    /// Starts a fault, which ends after `hold` or else at a heal. Returns the replicas whose
    /// process, disk or clock it affects.
    pub fn start_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) -> Vec<Node> {
        let target = match fault.when {
            Some(_) => fault.triggering_replicas(),
            // Any replica can fire the trigger of this crash.
            _ if fault.trigger().is_some()
                && fault.any_target(|target| *target == ReplicaTarget::Triggered) =>
            {
                Some(&ReplicaTarget::All)
            }
            _ => fault.target(),
        };
        let nodes = target.map_or_else(Vec::new, |it| self.cluster.targets().resolve(it));
        self.start_fault_on(&nodes, number, fault, hold);
        nodes
    }

    /// Starts a fault whose target is already resolved to `nodes`.
    fn start_fault_on(
        &mut self,
        nodes: &[Node],
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        let Some((mut active, operations)) = self.cluster.environment().begin(nodes, number, fault)
        else {
            return;
        };
        for machine in self.cluster.machines.iter_mut() {
            machine
                .stopping
                .iter_mut()
                .for_each(|it| it.is_disturbed = true);
        }
        let requests = self.perform(&mut active, operations, hold);
        self.cluster.environment().activate(active, hold);
        self.submit(number, nodes, requests);
    }

    /// Performs the operations on replicas. Returns the others, which are requests to the operator or
    /// the clients and follow the fault's line in the event log.
    fn perform(
        &mut self,
        fault: &mut ActiveFault,
        mut operations: Vec<Operation>,
        hold: Option<Span>,
    ) -> Vec<Operation> {
        operations.retain(|operation| {
            let nodes = match operation {
                Operation::Reconfigure(_)
                | Operation::Replace
                | Operation::Upgrade { .. }
                | Operation::RollBack
                | Operation::RaiseVersion(_)
                | Operation::RaiseToInstalledVersion
                | Operation::Transfer
                | Operation::Burst(_)
                | Operation::Traffic(..)
                | Operation::Lock(_)
                | Operation::Consume(..)
                | Operation::EndFaults
                | Operation::Quiesce
                | Operation::QuiesceWrites
                | Operation::PreloadCold(..)
                | Operation::Maintenance(_)
                | Operation::Preload
                | Operation::Route(..) => return true,
                Operation::WriteDisk(node, ..) => vec![*node],
                _ => fault.nodes.clone(),
            };
            for node in nodes {
                self.perform_on(node, fault, operation, hold);
            }
            fault.open_scopes(operation, &mut self.cluster.ctx.fault_counts);
            false
        });
        operations
    }

    fn submit(&mut self, number: FaultNumber, nodes: &[Node], requests: Vec<Operation>) {
        for request in requests {
            let cluster = &mut *self.cluster;
            let (ctx, clients) = (&mut cluster.ctx, &mut cluster.clients);
            match request {
                Operation::Burst(burst) => {
                    clients.start_burst(ctx, &mut cluster.network, number, burst, None)
                }
                Operation::Traffic(burst, traffic) => {
                    clients.start_burst(ctx, &mut cluster.network, number, burst, Some(traffic))
                }
                Operation::Maintenance(name) => {
                    for node in nodes {
                        cluster.request_maintenance(*node, name.as_deref(), number);
                    }
                }
                Operation::Consume(feed, settings) => nodes
                    .iter()
                    .for_each(|node| consumers::start(cluster, number, feed, *node, settings)),
                Operation::Lock(ttl) => locks::start(cluster, number, ttl),
                Operation::Preload => clients.preload(
                    ctx,
                    &mut cluster.network,
                    number,
                    clients.keys.of_workload(),
                    0,
                ),
                Operation::PreloadCold(keys, bytes) => clients.preload(
                    ctx,
                    &mut cluster.network,
                    number,
                    clients.keys.cold(keys),
                    bytes,
                ),
                Operation::EndFaults => {
                    ctx.fault_counts.credit(number);
                    *ctx.counters.named.entry("end-faults").or_default() += 1;
                    self.heal(HealScope::All);
                }
                Operation::Quiesce => clients.quiesce(ctx, number, false),
                Operation::QuiesceWrites => clients.quiesce(ctx, number, true),
                Operation::Route(node, mode) => clients.route = Some((node, mode)),
                request => self.operator.start_fault(cluster, number, &request, nodes),
            }
        }
    }

    fn perform_on(
        &mut self,
        node: Node,
        fault: &mut ActiveFault,
        operation: &Operation,
        hold: Option<Span>,
    ) {
        if let (Operation::WriteDisk(..), Some(origin)) = (operation, fault.copies.get(&node))
            && let Some(reason) = old_copies::why_undetectable(self.cluster, *origin)
        {
            let detail = format_args!("does not restore the copy, because {reason}");
            return self.cluster.ctx.trace(node, "operator", detail);
        }
        // `Reformat` asks the budget itself, once it knows that it can act.
        let destroys_data = matches!(
            operation,
            Operation::Corrupt(_)
                | Operation::MakeUnreadable(_)
                | Operation::MisdirectWrite
                | Operation::EraseDisk
                | Operation::WriteDisk(..)
                | Operation::Diverge
        );
        if destroys_data && !self.admit_data_loss(node) {
            return;
        }
        let (cluster, number) = (&mut *self.cluster, fault.number);
        match operation {
            Operation::Kill(boundary) => {
                let mut lifecycle = cluster.lifecycle();
                lifecycle.inject_crash(node, CrashMode::Kill, boundary, number, hold);
            }
            Operation::CutPower(boundary, keep) => {
                let mut lifecycle = cluster.lifecycle();
                lifecycle.inject_crash(node, CrashMode::Power(*keep), boundary, number, hold);
            }
            Operation::Stop(grace) => {
                let machine = &mut cluster.machines[node];
                if machine.runs() || machine.state == State::Down {
                    machine.downed_by.push(number);
                }
                cluster.begin_stop(node, number, *grace);
            }
            Operation::Reboot(keep) if cluster.machines[node].runs() => {
                fault.count(&mut cluster.ctx, node, format_args!("it restarts at once"));
                let (mode, now) = (CrashMode::Power(*keep), &CrashTiming::Now);
                cluster
                    .lifecycle()
                    .inject_crash(node, mode, now, number, None);
                self.restart_after_fault(node, number);
            }
            Operation::Campaign if cluster.config.subject.campaigns_when_asked() => {
                cluster.send_command(node, Command::Campaign(number));
            }
            Operation::Snapshot if cluster.config.subject.snapshots_when_asked() => {
                cluster.send_command(node, Command::Snapshot(number));
            }
            Operation::Reboot(_) | Operation::Campaign | Operation::Snapshot => {}
            Operation::Pause {
                stops_clocks: false,
            } => cluster.lifecycle().pause(node, number),
            Operation::Pause { .. } => cluster.lifecycle().suspend(node, number),
            Operation::Corrupt(spots) => {
                let kinds: &[CorruptionKind] = match cluster.config.plan.budget {
                    FaultBudget::Survivable => &CorruptionKind::ROT,
                    FaultBudget::None => &CorruptionKind::DETECTABLE,
                };
                let (mut disks, request) = (cluster.disk_io(), CorruptionRequest { spots, kinds });
                disks.corrupt_disk(node, &request, number, Effect::BitRot);
            }
            Operation::MakeUnreadable(spots) => {
                let kinds = &[CorruptionKind::Unreadable];
                let (mut disks, request) = (cluster.disk_io(), CorruptionRequest { spots, kinds });
                disks.corrupt_disk(node, &request, number, Effect::SectorError);
            }
            Operation::MisdirectWrite => cluster.machines[node].disk.set_misdirecting(Some(number)),
            Operation::Audit(0) => {
                if cluster.clients.acknowledged > 0 {
                    cluster.audits.audit_with(node);
                    fault.count(
                        &mut cluster.ctx,
                        node,
                        format_args!("a copy of the run loses power"),
                    );
                }
            }
            Operation::Audit(count) => {
                cluster.audits.syncs_due[usize::from(node.0)] = *count;
                fault.count(
                    &mut cluster.ctx,
                    node,
                    format_args!("copies of the run lose power after its next {count} fsyncs"),
                );
            }
            Operation::EraseDisk => cluster.lifecycle().lose_disk(node, number),
            Operation::Diverge => divergence::inject(cluster, node, number),
            Operation::Reformat => reformat::inject(self, node, number),
            Operation::TrackCopy => {
                fault
                    .copies
                    .insert(node, old_copies::current_boot(cluster, node));
            }
            Operation::JumpClock(by) => {
                cluster.trackers.answers.on_disturbance();
                let machine = &mut cluster.machines[node];
                machine.jumped |= machine.clock.jump(cluster.ctx.now, *by);
            }
            Operation::DriftClocks(ppm) => {
                fault.drift = Some(*ppm);
                cluster.locks.checker.allow_for_drift(*ppm);
                cluster.lifecycle().set_clock_drift(node, *ppm);
            }
            Operation::WriteDisk(_, files, detail) => {
                cluster.lifecycle().take_down(node, Some(number));
                cluster.lifecycle().erase_keeping_identity(node);
                cluster.disk_io().install_files(node, files);
                cluster.membership.view_mut(node).has_known_copy = fault.copies.contains_key(&node);
                if cluster.config.platform.refuses_old_copies && fault.copies.contains_key(&node) {
                    cluster.audits.old_copy_due =
                        old_copies::quorum_that_needs(cluster, node).map(|it| (node, it));
                }
                fault.count(&mut cluster.ctx, node, format_args!("{detail}"));
            }
            other => unreachable!("the world does not implement {other:?}"),
        }
    }

    /// Returns whether a fault may destroy data on `node`, and if so makes `node` a victim. With a
    /// fixed membership, the plan has already picked its victims so that a majority is intact. A server
    /// may need more than that.
    fn admit_data_loss(&mut self, node: Node) -> bool {
        let config = &self.cluster.config;
        let needs_more = || {
            config.platform.lists_tolerated_faults
                && config.subject.quorums(&config.setup) != majorities(config.setup.replicas)
        };
        if !config.follows_membership && !needs_more() {
            return true;
        }
        if config.plan.budget == FaultBudget::Survivable
            && !self.cluster.budget().can_spare_disk(node)
        {
            let why =
                format_args!("the next fault leaves its disk alone, because a quorum needs it");
            self.cluster.ctx.trace(node, "fault-budget", why);
            return false;
        }
        self.cluster.storage_checks.injected.record_victim(node);
        true
    }

    /// Ends the fault `number`, if it is still active.
    pub fn end_fault(&mut self, number: FaultNumber) {
        // A fault with a trigger has one entry for each replica that has fired it.
        while let Some(mut ended) = self.cluster.nemesis.remove(number) {
            if self.cluster.nemesis.is_healed() {
                ended.at_end.clear();
            }
            for action in std::mem::take(&mut ended.at_end) {
                let operations = self.cluster.environment().run(&mut ended, &*action);
                let requests = self.perform(&mut ended, operations, None);
                self.submit(number, &ended.nodes, requests);
            }
            self.cluster.environment().end(&ended);
            let is_waiting = ended.fault.when.is_some();
            for node in ended.nodes.iter().filter(|_| !is_waiting) {
                self.end_replica_fault(*node, &ended);
                self.restart_after_fault(*node, number);
            }
        }
    }

    /// Undoes the lasting effect of `fault` on the process and the clocks of one replica.
    fn end_replica_fault(&mut self, node: Node, fault: &ActiveFault) {
        let (machine, number) = (&mut self.cluster.machines[node], fault.number);
        // A crash during recovery needs the boot that follows the end of its fault.
        let crashes = &mut machine.pending_crashes;
        crashes.retain(|crash| crash.fault != number || crash.is_in_recovery());
        if machine.paused_by == [number] {
            self.cluster.resume(node);
        } else {
            machine.paused_by.retain(|it| *it != number);
        }
        if fault.drift.is_some() {
            let planned = self.cluster.config.plan.clocks.get(usize::from(node.0));
            let planned = planned.copied().unwrap_or_default().drift;
            let ppm = self.cluster.nemesis.clock_drift(node).unwrap_or(planned);
            self.cluster.lifecycle().set_clock_drift(node, ppm);
        }
    }

    /// Restarts `node` if the fault `number` kept it down or it has halted without corruption,
    /// unless another fault keeps it down.
    fn restart_after_fault(&mut self, node: Node, number: FaultNumber) {
        let machine = &mut self.cluster.machines[node];
        let was_down_by_fault = machine.downed_by.contains(&number);
        machine.downed_by.retain(|other| *other != number);
        let should_restart = match machine.state {
            State::Down => was_down_by_fault,
            State::Halted { damaged } => !damaged,
            State::Up | State::Paused => false,
        };
        if should_restart && machine.downed_by.is_empty() {
            self.cluster.boot(node, number);
        } else if was_down_by_fault && !self.cluster.nemesis.is_healed() {
            self.cluster.machines[node].credit_downtime(&mut self.cluster.ctx);
        }
    }
}
