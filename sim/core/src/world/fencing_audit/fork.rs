//! Sampling for the fencing audit, and its forks. [`crate::world::fencing_audit`] describes the audit.

use std::cmp::Reverse;

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::{Claim, Reader};
use synod_adapter::time::Span;
use synod_port::files::Bytes;
use synod_scenario::fault::{
    Fault, LinkFault, Partition, PartitionShape, ReplicaTarget, SectorSelection, Side,
    UnsyncedSurvival,
};
use synod_scenario::plan::HealScope;

use super::DynSimulation;
use crate::world::audit_state::FencingCandidate;
use crate::world::counters::Effect;
use crate::world::disk::{CorruptionKind, CorruptionRequest};
use crate::world::fencing_audit::{FencingFault, FencingMessage, FencingSample};
use crate::world::injected_faults::RequiredAvailability;
use crate::world::machine::CrashMode;
use crate::world::nemesis::{FENCING_FAULT, RunPhase};

impl DynSimulation<'_> {
    /// Inspects a message between replicas, and may pick it for the fencing audit.
    #[inline]
    pub(super) fn sample_for_fencing(&mut self, from: Node, to: Node, message: &Bytes) {
        let Some(reader) = self.config.subject.reader() else {
            return;
        };
        self.audits.check_fence(reader, from, message);
        let raises_ballot = self.audits.is_targeted()
            && fenced_ballot(reader, message)
                .is_some_and(|ballot| self.trackers.leaders.promised(from, ballot));
        let Some(kind) = self.fencing_kind(reader, from, to, message) else {
            return;
        };
        let candidate = FencingCandidate {
            kind,
            from,
            to,
            raises_ballot,
        };
        let links = self.network.guarantees(from.into(), to.into());
        let (choices, plan) = (&mut *self.ctx.choices, &self.config.plan);
        let faults = self
            .audits
            .draw_fencing_faults(choices, plan, links, candidate);
        if !faults.is_empty() {
            self.audits.fencing_sample = Some(FencingSample {
                word: kind,
                from,
                to,
                trials: faults,
                bytes: message.clone(),
            });
        }
    }

    /// Returns the kind of `message` if it is eligible for the audit: a promise, or with targeted
    /// audits an accept, that fences out a third replica which still acts as leader.
    #[inline]
    pub(super) fn fencing_kind(
        &self,
        reader: &dyn Reader,
        from: Node,
        to: Node,
        message: &[u8],
    ) -> Option<FencingMessage> {
        let is_promise = reader.is_promise(message);
        if !is_promise && !self.audits.is_targeted() {
            return None;
        }
        let is_rival = |node: &Node| ![from, to].contains(node) && self.is_active_leader(*node);
        let mut rivals = self.config.replicas().filter(is_rival).peekable();
        rivals.peek()?;
        if is_promise {
            return Some(FencingMessage::Promise);
        }
        let Claim::Votes(ballot, _) = reader.claim(message) else {
            return None;
        };
        let is_fenced_out = |rival| self.trackers.leaders.acted_below(rival, ballot);
        rivals.any(is_fenced_out).then_some(FencingMessage::Vote)
    }

    /// Returns whether a correct engine must survive `fault`, given the corruption so far.
    ///
    /// Corrupting one more replica must leave a majority intact. A bare quorum is not required to
    /// be right if any replica has undetectable corruption.
    pub fn is_fencing_fault_fair(&self, sample: &FencingSample, fault: FencingFault) -> bool {
        let injected = &self.storage_checks.injected;
        let all: Vec<Node> = self.config.replicas().collect();
        if fault.loses_data() && self.config.follows_membership {
            return !self.is_victim(sample.from) && self.can_spare_disk(sample.from);
        }
        if fault.loses_data() {
            let corrupt = all.iter().filter(|node| injected.copy_lost(**node)).count();
            return !injected.copy_lost(sample.from) && corrupt < (all.len() - 1) / 2;
        }
        !fault.leaves_few() || injected.required_availability(&all) != RequiredAvailability::Nothing
    }

    /// Turns a fresh copy of a simulation into the fork that tests `sample` with `fault`.
    pub fn start_fencing_fork(&mut self, sample: &FencingSample, fault: FencingFault) {
        self.branch(self.fork_salt(&[sample.from, sample.to]));
        let reader = self.config.subject.reader();
        let ballot = reader.and_then(|reader| fenced_ballot(reader, &sample.bytes));
        self.audits.start_fencing_fork(sample.from, ballot);
        self.ctx.emit_fork_start(&sample.fork_description(fault));
    }

    /// Ends the script, the workload and all faults, isolates the candidate, and applies `fault`.
    pub fn apply_fencing_fault(&mut self, sample: &FencingSample, fault: FencingFault) {
        self.nemesis.phase = RunPhase::Healed;
        if !self.script.is_done(&self.config.plan) {
            // The remaining steps and expectations are about the original run.
            self.config = self.config.without_script();
            self.script.reset();
        }
        self.clients.stop();
        self.heal(HealScope::All);
        self.network.limit_background_faults(0);
        self.ctx.choices.calm();
        self.start_fault(FENCING_FAULT, &self.isolation(sample, fault), None);

        let acceptor = sample.from;
        match fault {
            FencingFault::Time | FencingFault::Succession | FencingFault::Bridge => {}
            FencingFault::PowerLoss => self.power_cycle(acceptor),
            FencingFault::Rot | FencingFault::OneRots => {
                self.crash_without_fault(acceptor, CrashMode::Power(UnsyncedSurvival::Nothing));
                self.corrupt_last_synced_file(acceptor, fault);
                self.boot(acceptor, FaultNumber::NONE);
            }
            FencingFault::DiskLoss => {
                self.lose_disk(acceptor, FaultNumber::NONE);
                self.boot(acceptor, FaultNumber::NONE);
            }
            FencingFault::Twice => {
                let (boot, copy) = (self.machines[acceptor].boot, sample.bytes.clone());
                self.network
                    .send(&mut self.ctx, acceptor.into(), boot, sample.to.into(), copy);
            }
        }
    }

    /// Returns the network fault that separates the candidate from the other replicas.
    fn isolation(&self, sample: &FencingSample, fault: FencingFault) -> Fault {
        let mut isolated = sample.isolated_replicas(fault);
        match fault {
            FencingFault::Twice => {
                let others = self.config.replicas().filter(|it| !isolated.contains(it));
                let sides = [others.collect(), isolated].map(|nodes| Side {
                    replicas: vec![ReplicaTarget::Nodes(nodes)],
                    clients: Vec::new(),
                });
                return Fault::Partition(Partition::Groups(sides.into()));
            }
            FencingFault::Bridge => {
                return Fault::Partition(Partition::Cut {
                    cut: PartitionShape::Bridge,
                    order: self.bridge_order(sample),
                    clients: Vec::new(),
                });
            }
            FencingFault::Succession => {
                // From now on the old leaders can reach only clients.
                let is_old_leader = |it: &Node| *it != sample.from && self.is_active_leader(*it);
                isolated.extend(self.config.replicas().filter(is_old_leader));
            }
            FencingFault::Time
            | FencingFault::PowerLoss
            | FencingFault::Rot
            | FencingFault::OneRots
            | FencingFault::DiskLoss => {}
        }
        Fault::Links {
            from: ReplicaTarget::Nodes(isolated),
            to: ReplicaTarget::All,
            fault: LinkFault::Clog,
        }
    }

    /// Returns the voters of the sampled ballot.
    fn voters_of(&self, sample: &FencingSample) -> Vec<Node> {
        let reader = self.config.subject.reader();
        let ballot = reader.and_then(|reader| fenced_ballot(reader, &sample.bytes));
        let voters = self.trackers.voters.of(ballot.unwrap_or_default());
        let is_voter = |node: &Node| voters >> node.0 & 1 == 1;
        self.config.replicas().filter(is_voter).collect()
    }

    /// Returns the voters other than the acceptor and the candidate.
    fn bystanders(&self, sample: &FencingSample) -> Vec<Node> {
        let is_bystander = |node: &Node| ![sample.from, sample.to].contains(node);
        self.voters_of(sample)
            .into_iter()
            .filter(is_bystander)
            .collect()
    }

    /// Orders the replicas for [`Cut::Bridge`]: the acceptor is the bridge, the candidate is on the
    /// first side, and the old leaders are on the second.
    fn bridge_order(&self, sample: &FencingSample) -> Vec<Node> {
        let mut others = self.bystanders(sample);
        others.sort_by_key(|node| self.is_active_leader(*node));
        [sample.from, sample.to].into_iter().chain(others).collect()
    }

    /// Returns the acceptor and the old leader's side of the bridge, which form a quorum.
    pub fn old_leader_quorum(&self, sample: &FencingSample) -> Vec<Node> {
        let mut order = self.bridge_order(sample);
        let candidate_side = 1..order.len().div_ceil(2);
        order.drain(candidate_side);
        order
    }

    /// Corrupts the file that `node` synced last. [`FencingFault::Rot`] also corrupts its copies, which
    /// are taken to be the files whose names start with the same word.
    fn corrupt_last_synced_file(&mut self, node: Node, fault: FencingFault) {
        let Some(file) = self.machines[node].disk.last_synced() else {
            return;
        };
        let is_in_prefix =
            |letter: &char| fault != FencingFault::Rot || letter.is_ascii_alphabetic();
        let prefix: String = file.as_str().chars().take_while(is_in_prefix).collect();
        let corruption = CorruptionRequest {
            spots: &SectorSelection::anywhere(u8::MAX).in_files(&prefix),
            kinds: &CorruptionKind::DETECTABLE,
        };
        self.corrupt_disk(node, &corruption, FENCING_FAULT, Effect::BitRot);
    }

    /// Lets the old leader finish its open requests, and then stops all replicas except a bare
    /// quorum around the candidate. Returns false if the run has ended.
    pub fn hand_over_to_candidate(&mut self, sample: &FencingSample) -> bool {
        let half_timeout = Span(self.config.min_election_timeout().0 / 2);
        if !self.run_until_finished(usize::MAX, self.ctx.now + half_timeout) {
            return false;
        }
        // Prefer running followers, and among them those that lack the most committed slots.
        let mut others = self.bystanders(sample);
        others.sort_by_key(|node| {
            let is_down = !self.machines[*node].runs();
            let lag = self.trackers.lag(*node).unwrap_or(0);
            (is_down, self.is_active_leader(*node), Reverse(lag))
        });
        let members = [sample.to, sample.from].into_iter().chain(others);
        let quorum: Vec<Node> = members.take(self.voters_of(sample).len() / 2 + 1).collect();
        self.stop_all_except(&quorum);
        true
    }

    /// Power-cycles the replicas that were not isolated, and waits for their recovery.
    pub fn restart_unisolated(&mut self, sample: &FencingSample, fault: FencingFault) {
        let isolated = sample.isolated_replicas(fault);
        for node in self.config.replicas().filter(|it| !isolated.contains(it)) {
            self.power_cycle(node);
        }
        self.run_recoveries();
    }

    pub fn end_isolation(&mut self) {
        self.end_fault(FENCING_FAULT);
    }

    /// Cuts the power of `node`, which loses all unsynced data, and boots it at once.
    fn power_cycle(&mut self, node: Node) {
        self.crash_without_fault(node, CrashMode::Power(UnsyncedSurvival::Nothing));
        self.boot(node, FaultNumber::NONE);
    }
}

/// Returns the ballot of a promise or an accept.
fn fenced_ballot(reader: &dyn Reader, message: &[u8]) -> Option<BallotPair> {
    match reader.claim(message) {
        Claim::Promise(promise) => Some(promise.ballot),
        Claim::Votes(ballot, _) => Some(ballot),
        _ => None,
    }
}
