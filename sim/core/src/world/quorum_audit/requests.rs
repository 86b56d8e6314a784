//! The forks of the last-quorum audit, which [`crate::world::quorum_audit`] describes.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Acknowledgement;
use synod_adapter::time::{Instant, Span};
use synod_port::files::DiskOp;

use super::{DynSimulation, Simulation};
use crate::world::audit_state::AuditSampling;
use crate::world::disk::PowerReport;
use crate::world::machine::State;
use crate::world::nemesis::RunPhase;
use crate::world::quorum_audit::{QuorumReadResult, describe_survivors};
use crate::world::scheduled_event::ScheduledEvent;

impl DynSimulation<'_> {
    /// Switches to [`AuditSampling::Targeted`]. The contents of the disks then decide where to
    /// audit, but the verdict of an audit still rests only on responses to clients.
    pub fn enable_targeted_audits(&mut self) {
        self.audits.sampling = AuditSampling::Targeted;
        self.trackers
            .enable_durability(&self.config, &self.machines);
    }

    /// Returns whether `reply` acknowledges a slot that no quorum has on disk.
    pub(super) fn is_premature_ack(&self, reply: &[u8]) -> bool {
        let (Some(durability), Some(reader)) =
            (&self.trackers.durability, self.config.subject.reader())
        else {
            return false;
        };
        let slot = match reader.acknowledged(reply) {
            Some(Acknowledgement::Done { slot, .. }) => Some(slot),
            Some(Acknowledgement::Read { below }) => below.checked_sub(1),
            Some(Acknowledgement::Registered { .. }) | None => None,
        };
        slot.is_some_and(|slot| !durability.is_chosen(slot))
    }

    /// Notes that `node` is about to find corruption, if `request` reads a corrupt sector.
    pub(super) fn watch_for_corrupt_read(&mut self, node: Node, request: &DiskOp) {
        let DiskOp::Read {
            file,
            offset,
            length,
        } = *request
        else {
            return;
        };
        let sectors = offset / 512..(offset + u64::from(length)).div_ceil(512);
        let mut corrupt = self.storage_checks.injected.damage(node).iter();
        if corrupt
            .any(|it| !it.mended && it.hit.file == file && sectors.contains(&it.hit.sector.into()))
        {
            self.audits.on_corruption_found(node);
        }
    }

    /// Handles an fsync of the directory of `node`. An engine commits each stage of its reaction to
    /// corruption that way, and the last stage removes the corruption.
    pub(super) fn audit_reaction_to_corruption(&mut self, node: Node) {
        let checks = &mut self.storage_checks;
        let was_corrupt = checks.injected.has_damage(node);
        checks.refresh(node, &self.machines[node].disk);
        let is_repaired = was_corrupt && !checks.injected.has_damage(node);
        if self.clients.acknowledged > 0 {
            self.audits.on_directory_synced(node, is_repaired);
        }
    }

    /// Returns the index of the quorum that is audited beyond its first reads, if any is: the one
    /// that lags most, and among equals a different one for each `turn`.
    pub fn quorum_to_audit_further(&self, quorums: &[Vec<Node>], turn: u64) -> Option<usize> {
        let lag = |quorum: &[Node]| {
            quorum
                .iter()
                .filter_map(|it| self.trackers.lag(*it))
                .sum::<u64>()
        };
        let rank = |index: &usize| {
            (
                lag(&quorums[*index]),
                (*index as u64 + turn) % quorums.len() as u64,
            )
        };
        let indices = (0..quorums.len()).filter(|_| self.audits.is_targeted());
        indices.max_by_key(rank)
    }

    /// Returns the salt for a fork at the current event that involves `nodes`.
    pub(super) fn fork_salt(&self, nodes: &[Node]) -> u64 {
        let event = self.ctx.counters.events << 9;
        nodes.iter().fold(event, |salt, node| salt | 1 << node.0)
    }

    /// Returns a new simulation with the disks that `survivors` would have after a power outage,
    /// and each survivor's losses. The caller attaches an observer and then calls
    /// [`Self::start_after_outage`].
    pub fn fork_with_outage(
        &self,
        survivors: &[Node],
    ) -> (Simulation<()>, Vec<(Node, PowerReport)>) {
        let mut choices = self.ctx.choices.branch(self.fork_salt(survivors));
        choices.calm();
        let (machines, losses) = self.machines.after_outage(survivors, &mut *choices);
        let mut fork = Simulation::from_parts(
            self.config.for_audit(),
            choices,
            machines,
            self.clients.keys.clone(),
            self.client_checks.for_audit(),
        );
        fork.ctx.now = self.ctx.now;
        fork.ctx.next_trace_number = self.ctx.next_trace_number;
        fork.nemesis.phase = RunPhase::Healed;
        fork.instrumentation.exclude_from_checks();
        fork.storage_checks.injected = self.storage_checks.injected.clone();
        fork.clients.number_from(&self.clients);
        fork.operator.log = self.operator.log.clone();
        fork.operator.is_active = self.operator.is_active;
        fork.clients.unlisted = self.clients.unlisted;
        for node in self.config.replicas() {
            fork.machines[node].banished |= self.operator.log.is_shut_down(node);
        }
        (fork, losses)
    }

    /// Traces the `losses` of the outage, and schedules the boots of `survivors`.
    pub fn start_after_outage(&mut self, survivors: &[Node], losses: &[(Node, PowerReport)]) {
        self.ctx.emit_fork_start("all replicas lost power");
        for (node, report) in losses {
            self.count_lost_data(*node, report);
        }
        for node in survivors.iter().copied() {
            let fault = FaultNumber::NONE;
            self.ctx
                .schedule_after(Span(0), ScheduledEvent::Boot { node, fault });
        }
    }

    /// Runs until the restarted replicas are ready, for at most half the minimum election timeout.
    /// No election can start in that time.
    pub fn run_recoveries(&mut self) {
        let half_timeout = Span(self.config.min_election_timeout().0 / 2);
        self.run_until_ready(self.ctx.now + half_timeout);
    }

    /// Turns a fresh copy of a simulation into the fork in which only `quorum` is running.
    pub fn start_quorum_fork(&mut self, quorum: &[Node]) {
        self.branch(self.fork_salt(quorum));
        self.ctx.emit_fork_start(&describe_survivors(quorum));
        self.stop_all_except(quorum);
    }

    /// Permanently stops the replicas outside `quorum`, and drops their messages in flight.
    pub fn stop_all_except(&mut self, quorum: &[Node]) {
        for node in self.config.replicas().filter(|node| !quorum.contains(node)) {
            self.end_process(node, State::Down);
            self.machines[node].banished = true;
            let links = self.network.links_from(node.into());
            self.network.cut(&links);
        }
    }

    /// Has a fresh client read every key, and runs until the reads succeed or `timeout` passes.
    pub fn read_all_keys(&mut self, timeout: Span) -> QuorumReadResult {
        let end = self.ctx.now + timeout;
        let keys = self.start_reads(timeout);
        self.await_success(keys, end)
    }

    /// Has that client write once, and runs until the write succeeds or `timeout` passes.
    pub fn write_once(&mut self, timeout: Span) -> QuorumReadResult {
        self.start_audit_write(timeout);
        self.await_success(1, self.ctx.now + timeout)
    }

    pub(super) fn start_audit_write(&mut self, timeout: Span) {
        let (ctx, network) = (&mut self.ctx, &mut self.network);
        self.client_checks
            .start_audit_write(ctx, network, &mut self.clients, timeout);
    }

    /// Runs until the `requests` of this round have succeeded, and retries them until `end`.
    fn await_success(&mut self, requests: usize, end: Instant) -> QuorumReadResult {
        loop {
            if self.client_checks.succeeded() == requests {
                return QuorumReadResult::All;
            }
            if self.client_checks.unsuccessful() > 0 && self.ctx.now < end {
                self.retry_check_requests(end - self.ctx.now);
                continue;
            }
            if !self.ctx.has_event_by(end) {
                let mut quorum: Vec<Node> = self.config.replicas().collect();
                quorum.retain(|node| !self.machines[*node].banished);
                let committed = self.instrumentation.committed;
                return QuorumReadResult::TooFew(self.describe_lagging(&quorum, committed));
            }
            if !self.has_events_left() {
                return QuorumReadResult::OutOfEvents;
            }
            if !self.advance() {
                return QuorumReadResult::Ended;
            }
        }
    }

    /// Starts one write for each active client. Returns the number of open writes.
    pub fn start_writes(&mut self, timeout: Span) -> usize {
        self.client_checks.start_writes(
            &mut self.ctx,
            &mut self.network,
            &mut self.clients,
            timeout,
        )
    }

    /// Starts one read for each key. Returns the number of keys.
    pub fn start_reads(&mut self, timeout: Span) -> usize {
        self.client_checks
            .start_reads(&mut self.ctx, &mut self.network, &mut self.clients, timeout)
    }

    /// Repeats those of the writes or reads that ended without success.
    pub fn retry_check_requests(&mut self, timeout: Span) {
        let (ctx, network) = (&mut self.ctx, &mut self.network);
        self.client_checks
            .retry_unsuccessful(ctx, network, &mut self.clients, timeout);
    }
}

#[cfg(test)]
mod tests {
    use crate::world::testing::{plan, world, world_of};
    use crate::world::world::World;
    use synod_adapter::ids::Node;
    use synod_adapter::process::ProbeLevel;
    use synod_builtin::paxos::Synod;

    #[test]
    fn a_write_after_a_second_outage_needs_a_whole_quorum() {
        let mut world = world_of(&Synod, plan(3), ());
        world.run_until(super::Instant(1_000_000_000));
        let (quorum, within) = ([Node(0), Node(2)], super::Span::from_secs(3));
        let mut first = world.after_power_loss(&quorum, ());
        assert_eq!(first.read_all_keys(within), super::QuorumReadResult::All);
        let writes = |nodes: &[Node]| first.after_power_loss(nodes, ()).write_once(within);
        assert_eq!(writes(&quorum), super::QuorumReadResult::All);
        assert!(matches!(
            writes(&quorum[1..]),
            super::QuorumReadResult::TooFew(_)
        ));
    }

    #[test]
    fn only_a_probe_independent_engine_is_audited_without_its_probe() {
        let probe = |world: World<()>| {
            let fork = world.fork_with_outage(&[Node(0)], ());
            assert!(fork.ignores_instrumentation());
            fork.setup().probe
        };
        assert_eq!(probe(world(plan(3), ())), ProbeLevel::Full);
        assert_eq!(probe(world_of(&Synod, plan(3), ())), ProbeLevel::Nothing);
    }
}
