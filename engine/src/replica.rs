//! The replica: the Multi-Paxos protocol, composed from the [roles](crate::roles).
//!
//! Its inputs are typed messages, client requests, deadlines and disk completions, and its outputs
//! are [`Effects`]. It never blocks: a reply that needs a durable write waits in the
//! outbox.
//!
//! The replica only joins components. Each owns its state, borrows the Paxos `Core` and what else
//! it needs, and returns a decision where another part must act. This file has the entry points. A
//! module such as `membership` has the handlers of one topic, and its folder has the components.
//!
//! Slot bounds are exclusive. The *commit index* is the first slot that is not known to be chosen,
//! and the *applied index* is the first slot that is not applied. Calls of `flip` and of `bug_*`
//! methods are the hooks of [injected bugs](crate::bugs).

mod budget;
mod clients;
mod compaction;
mod digests;
mod election;
mod injected;
mod invariants;
mod leadership;
mod membership;
mod paxos;
mod prelude;
mod preparation;
mod reads;
mod replication;
mod status;
mod storage;
#[cfg(test)]
mod tests;
mod validate;
mod window_size;

use crate::io::Unsupported;
use crate::membership::Generation;
use crate::options::Options;
use crate::recovered::Recovered;
use crate::rng::TimeoutRng;
use crate::roles::elector::ElectionAction;
use crate::roles::proposer::PromisePage;
use crate::snapshot::{SnapshotChunk, SnapshotId};
use crate::time::earlier;
use budget::Budget;
use clients::commands::PendingCommands;
use compaction::downloads::Downloads;
pub(crate) use compaction::snapshots::LoadedSnapshot;
use compaction::snapshots::Snapshots;
use digests::Digests;
use election::ballots::Ballots;
use injected::draw_salt;
use leadership::handover::Handover;
use leadership::profiles::Profiles;
use membership::eras::Eras;
use membership::greetings::Greetings;
use membership::reconfiguration::Reconfiguration;
pub(crate) use paxos::Core;
use prelude::*;
use reads::leader_reads::LeaderReads;
use reads::lease_grantor::LeaseGrantor;
use reads::lease_holder::LeaseHolder;
use reads::replica_reads::ReplicaReads;
use replication::commits::CommitTracker;
use replication::followers::Followers;
use replication::freshness::Freshness;
use replication::page_window::PageWindow;
pub(crate) use storage::commit_record;
use storage::log_state::LogState;
pub(crate) use storage::persistence::Persistence;
use storage::repair::Repair;
use synod_assert::{Limit, limit};

/// A leader resigns if its disk completes nothing for this many maximum election timeouts while its
/// followers commit without it.
const SLOW_DISK_TIMEOUTS: Limit<u64> = limit!("slow-disk-timeouts", 4, 1..=3);

/// A disk counts as hung after this many maximum election timeouts. A leader then resigns in any
/// case, a follower stops replying to heartbeats, and a candidate stops waiting for promises. This
/// exceeds [`SLOW_DISK_TIMEOUTS`] because a leader with slow followers may have no successor: an
/// election waits for the same disks.
const HUNG_DISK_TIMEOUTS: Limit<u64> = limit!("hung-disk-timeouts", 16, 4..=6);

/// A Multi-Paxos replica that works on typed messages and records instead of bytes and files.
///
/// The hash covers the protocol state, so replicas with equal hashes behave alike. It excludes the
/// state of the RNG ([`TimeoutRng`]), the duration of a disk stall, the age of unused sessions, and
/// which messages are too old to restart a timer.
///
/// `C` is the state machine's [checkpoint](StreamingStateMachine::Checkpoint). A replica that is
/// used without a [`Node`](crate::node::Node) holds its snapshots whole in memory, because
/// [`Effects::snapshot`] does.
#[derive(Clone, Hash, Debug)]
pub struct Replica<M, P, C = M> {
    pub(crate) core: Core<P>,
    executor: Executor<M>,
    ballots: Ballots,
    followers: Followers,
    pages: PageWindow,
    freshness: Freshness,
    commits: CommitTracker,
    commands: PendingCommands,
    reads: LeaderReads,
    replica_reads: ReplicaReads,
    lease: LeaseHolder,
    pub(crate) grantor: LeaseGrantor,
    eras: Eras,
    greetings: Greetings,
    changes: Reconfiguration,
    handover: Handover,
    profiles: Profiles,
    digests: Digests,
    pub(crate) snapshots: Snapshots<M, C>,
    downloads: Downloads<M>,
    log: LogState,
    /// Set if a node's store holds the files.
    budget: Option<Box<Budget<C>>>,
    repair: Repair,
    /// Whether a step has left slots to apply or to propose, which the next deadline continues.
    has_deferred_work: bool,
    /// The committed command or the snapshot that halted this replica.
    unsupported: Option<Unsupported>,
    /// Set if the state machine persists itself.
    persistence: Option<Box<Persistence<M, C>>>,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Creates a replica from its recovered state, and applies the values that are known to be
    /// chosen. The replica has the [options of software version 1](Options::first_version).
    #[must_use]
    pub fn new(
        config: Config,
        entropy: [u8; 32],
        recovered: Recovered,
        machine: M,
        probe: P,
        now: Now,
        fx: &mut Effects,
    ) -> Self {
        let settings = (config, Options::first_version());
        Self::with_options(settings, entropy, recovered, machine, probe, now, fx)
    }

    /// Like [`new`](Self::new), with other options. After each step, the caller must also send the
    /// [control messages](Self::drain_controls).
    #[must_use]
    pub fn with_options(
        settings: (Config, Options),
        entropy: [u8; 32],
        mut recovered: Recovered,
        machine: M,
        probe: P,
        now: Now,
        fx: &mut Effects,
    ) -> Self {
        let snapshot = recovered.snapshot.take();
        let snapshot = snapshot.map(|snapshot| LoadedSnapshot::from_memory(snapshot, &machine));
        let mut replica = Self::unrecovered(settings, entropy, &recovered, machine, probe, now);
        replica.recover(snapshot, recovered, now.mono, fx);
        replica
    }

    /// Creates a replica with only the recovered promise and incarnation. The caller must then call
    /// [`recover`](Self::recover).
    pub(crate) fn unrecovered(
        (config, options): (Config, Options),
        entropy: [u8; 32],
        recovered: &Recovered,
        machine: M,
        probe: P,
        now: Now,
    ) -> Self {
        let mut rng = TimeoutRng::new(entropy);
        let salt = draw_salt(&mut rng);
        Self {
            executor: Executor::new(machine, config.sessions as usize, salt),
            core: Core::new((config, options), recovered, probe, now.mono, rng),
            ballots: Ballots::new(recovered.promised),
            followers: Followers::default(),
            pages: PageWindow::default(),
            freshness: Freshness::default(),
            commits: CommitTracker::default(),
            commands: PendingCommands::default(),
            reads: LeaderReads::new(now.mono),
            replica_reads: ReplicaReads::default(),
            lease: LeaseHolder::default(),
            grantor: LeaseGrantor::default(),
            eras: Eras::default(),
            greetings: Greetings::default(),
            changes: Reconfiguration::default(),
            handover: Handover::default(),
            profiles: Profiles::default(),
            digests: Digests::default(),
            snapshots: Snapshots::default(),
            downloads: Downloads::NONE,
            log: LogState::default(),
            budget: None,
            repair: Repair::default(),
            has_deferred_work: false,
            unsupported: None,
            persistence: None,
        }
    }

    /// Handles a message from a peer. The message must pass [`is_valid_message`](Self::is_valid_message).
    pub fn on_message(&mut self, now: Now, from: NodeId, message: Message, fx: &mut Effects) {
        let now = now.mono;
        contract!(
            self.core.probe,
            HandledMessageIsValid,
            self.is_valid_message(from, &message),
            "the replica, whose highest known ballot is {}, was handed an invalid message from \
             {from}: {message:?} should have been dropped",
            self.ballots.highest()
        );
        if self.core.refuses(from, &message) || !self.admit(now, from, &message, fx) {
            return;
        }
        match message {
            Message::Canvass { ballot } => self.on_pre_vote(now, from, ballot, fx),
            Message::CanvassReply {
                ballot,
                granted,
                promised,
                chosen_below,
            } => {
                let known = (promised, chosen_below);
                self.on_pre_vote_reply(now, from, ballot, granted, known, fx);
            }
            Message::Prepare { ballot, from: slot } => self.on_prepare(now, from, ballot, slot, fx),
            Message::Promise {
                ballot,
                from: slot,
                votes,
                next,
                chosen_below,
            } => {
                self.core.on_peer_commit_index(chosen_below, from);
                let page = PromisePage {
                    from: slot,
                    votes,
                    next,
                };
                self.on_promise(now, from, ballot, page, fx);
            }
            Message::Accept {
                ballot,
                slot,
                value,
                chosen_below,
            } => self.on_accept(now, from, ballot, slot, value, chosen_below, fx),
            Message::Accepted { ballot, slots } => self.on_accepted(now, from, ballot, &slots, fx),
            Message::Reject { ballot, promised } => self.on_reject(now, from, ballot, promised, fx),
            Message::Heartbeat {
                ballot,
                round,
                chosen_below,
                reported_below,
            } => self.on_heartbeat(now, from, ballot, round, (chosen_below, reported_below), fx),
            Message::HeartbeatReply {
                ballot,
                round,
                chosen_below,
            } => self.on_heartbeat_reply(now, from, ballot, round, chosen_below, fx),
            Message::Resign { ballot } if ballot.node == from => {
                self.core.elector.on_resign(ballot, now)
            }
            Message::Resign { .. } => {}
            Message::CatchUp { from: slot } => self.on_catch_up(from, slot, fx),
            Message::FetchSnapshot { below, at } => {
                self.snapshots
                    .send(from, Some((below, at)), &mut self.core, fx)
            }
            Message::SnapshotPart {
                below,
                length,
                sum,
                at,
                bytes,
            } => {
                let of = SnapshotId { below, length, sum };
                self.on_snapshot_part(now, from, &SnapshotChunk { of, at, bytes }, fx);
            }
            Message::CatchUpReply {
                from: slot,
                values,
                chosen_below,
            } => self.on_catch_up_reply(now, from, slot, values, chosen_below, fx),
        }
    }

    /// Handles a control message from a peer.
    pub fn on_control(&mut self, now: Now, from: NodeId, control: Control, fx: &mut Effects) {
        if !self.core.options.has_controls() {
            return;
        }
        let (now, core) = (now.mono, &mut self.core);
        match control {
            Control::Hello(hello) => self.on_hello(now, from, hello, fx),
            Control::MaxMachineVersion(version) => self.greetings.record_machine(from, version),
            Control::FirstMachineVersion(version) => self.greetings.record_first(from, version),
            Control::Keepalive(ballot) => self.on_keepalive(now, from, ballot),
            Control::ReadIndex(request) => self.on_read_index_request(now, from, request, fx),
            Control::ReadIndexReply {
                request,
                ballot,
                below,
            } => self.on_read_index_reply(now, from, request, (ballot, below), fx),
            Control::LeaseRequest(id) => self.grantor.grant(now, from, id, core),
            Control::LeaseGrant { id, length } => self.lease.on_grant(now, from, id, length, core),
            Control::LeaseRelease(id) => {
                let highest = self.ballots.highest();
                if self.grantor.release(from, id, highest, &mut core.probe) {
                    self.on_grant_released(now, fx);
                }
            }
            Control::TakeOver {
                ballot,
                chosen_below,
            } => self.on_take_over(now, from, ballot, chosen_below, fx),
            Control::Profile(profile) => {
                if self.profiles.on_profile(now, from, profile, core) {
                    self.consider_handover(now);
                }
            }
            Control::SpaceOffer(offer) => self.on_space_offer(now, from, offer, fx),
            Control::SpaceRequest(capacity) => self.on_space_request(now, from, capacity),
            Control::ProfileReply { sequence } => self.profiles.on_reply(from, sequence),
            Control::Digest {
                below,
                digest,
                wants_reply,
            } => {
                let report = (from, below, digest, wants_reply);
                self.digests
                    .on_digest(now, report, &self.executor, core, fx);
            }
            Control::UnknownDisk { incarnation } => {
                let is_founder = core.members.me().generation == Generation::FOUNDER;
                if is_founder && incarnation.disk() == core.incarnation.disk() {
                    core.halt(Halt::PromiseLost, HaltCause::UnknownDisk(from), fx);
                }
            }
            Control::Budget
            | Control::Boots { .. }
            | Control::BootVerdict { .. }
            | Control::LaterBoot { .. }
            | Control::BootInquiry(_)
            | Control::BootInquiryReply { .. } => {}
        }
    }

    /// Removes and returns the control messages to send, oldest first. The caller does this after
    /// each step, unless the step halts the replica.
    pub fn drain_controls(&mut self) -> impl Iterator<Item = (Destination, Control)> {
        self.core.controls.drain(..)
    }

    /// Starts a campaign without a pre-vote, for a leadership transfer (Raft thesis 3.10). Does
    /// nothing if this replica is already a leader or candidate.
    pub fn on_campaign(&mut self, now: Now, fx: &mut Effects) {
        if !self.core.is_leader_or_candidate() {
            self.campaign(now.mono, self.ballots.next(&self.core), fx);
        }
    }

    /// Runs the timers that are due. Calling this before the [deadline](Self::deadline) is
    /// harmless.
    pub fn on_deadline(&mut self, now: Now, fx: &mut Effects) {
        let now = now.mono;
        self.measure_state(now, fx);
        self.continue_delayed_campaign(now, fx);
        let next = self.ballots.next(&self.core);
        let next = self.ballots.bug_ballot_reuse(next, &mut self.core);
        let waits = self.awaits_promises(now);
        let waits = self.flip(Bug::SlowPromiseNotAwaited, waits, false);
        let (elector, quorum) = (&mut self.core.elector, self.core.members.quorum());
        match elector.on_deadline(now, next, waits, quorum, &mut self.core.probe) {
            Some(ElectionAction::Canvass(_)) if self.repair.is_running() => {}
            Some(ElectionAction::Canvass(ballot)) => self.start_pre_vote(now, ballot, fx),
            Some(ElectionAction::StepDown) => self.resign(now, fx),
            None => {}
        }
        // A leader with a hung disk still sends heartbeats, so no follower would start an election.
        let should_resign = self.core.leads().is_some() && self.should_resign_for_disk(now);
        if self.flip(Bug::HungDiskKeepsLeader, should_resign, false) {
            self.resign(now, fx);
        }
        if self.core.leads().is_some() && now >= self.reads.heartbeat_at() {
            self.maintain_budget(now, fx);
            self.heartbeat(now, fx);
        }
        let survey = self.changes.survey_deadline(&self.core);
        if survey.is_some_and(|due| due <= now) {
            self.survey_members(now, fx);
        }
        let silent = self.greetings.take_due(now, &self.eras, &mut self.core);
        for peer in silent.ascending() {
            self.greet(peer);
        }
        self.run_replica_read_timers(now, fx);
        self.core.retransmit_prepares(now, fx);
        self.core.request_promise_pages(now, fx);
        self.core.retransmit(now, fx);
        if self.core.upkeep_at.take_if(|at| *at <= now).is_some() {
            self.run_upkeep(now, fx);
        }
        if std::mem::take(&mut self.has_deferred_work) {
            self.apply_chosen(now, fx);
        }
        self.fill_window(now, fx);
        self.request_catch_up(now, fx);
        self.continue_snapshot(fx);
    }

    /// Runs the jobs that share the upkeep timer, because they are idle in most clusters. Each job
    /// checks its own time, and schedules the timer again.
    #[cold]
    fn run_upkeep(&mut self, now: Mono, fx: &mut Effects) {
        self.announce_profile_if_due(now);
        if self.handover.expire(now, &mut self.core) {
            self.resign(now, fx);
        }
        self.advance_handover(now);
        self.digests
            .retransmit_if_due(now, &self.executor, &mut self.core, fx);
        if self.digests.forces_resignation(now, &self.core) {
            self.resign(now, fx);
        }
        self.halt_if_stuck(now, fx);
    }

    /// Handles the news that all records up to and including `lsn` are durable.
    pub fn on_durable(&mut self, now: Now, lsn: Lsn, fx: &mut Effects) {
        self.commits
            .acknowledge_durable(now.mono, lsn, &mut self.core, fx);
        self.apply_chosen(now.mono, fx);
        self.activate_era(now.mono, fx);
    }

    /// Handles the news that the promise of `ballot` is durable.
    pub fn on_promise_durable(&mut self, now: Now, ballot: Ballot, fx: &mut Effects) {
        let core = &mut self.core;
        for action in core.outbox.on_promise_durable(ballot, &mut core.probe) {
            self.run_after_promise(now.mono, ballot, action, fx);
        }
    }

    /// The time at which [`on_deadline`](Self::on_deadline) should be called next.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        let is_measuring = self
            .budget
            .as_ref()
            .is_some_and(|it| it.size.is_measuring());
        if self.has_deferred_work || is_measuring || self.snapshots.has_bytes_to_serialise() {
            return Some(Mono(0));
        }
        let core = &self.core;
        let heartbeat = core.leads().map(|_| self.reads.heartbeat_at());
        let leader = earlier(heartbeat, self.changes.survey_deadline(core));
        let reads = self.replica_reads.deadline(core.config.election_max);
        let reads = earlier(reads, self.grantor.deadline());
        let roles = earlier(core.proposer.deadline(), core.chosen_log.deadline());
        let roles = earlier(roles, Some(core.elector.deadline()));
        let idle = earlier(core.upkeep_at, self.greetings.due());
        earlier(earlier(leader, reads), earlier(roles, idle))
    }

    /// The applied index.
    #[inline]
    const fn applied(&self) -> Slot {
        self.executor.applied_below()
    }

    /// The replica's probe.
    pub const fn probe(&self) -> &P {
        &self.core.probe
    }

    /// Mutable access to the probe, for example to drain its instrumentation events.
    pub const fn probe_mut(&mut self) -> &mut P {
        &mut self.core.probe
    }
}
