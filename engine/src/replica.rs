//! The replica: the Multi-Paxos protocol, composed from the [roles](crate::roles).
//!
//! Its inputs are typed messages, client requests, deadlines and disk completions, and its outputs
//! are [`Effects`]. It never blocks: a reply that needs a durable write waits in the
//! [outbox](crate::outbox).
//!
//! This file has the entry points. Each submodule handles a part of the protocol, such as phase 1,
//! proposing, accepting, committing, catch-up, compaction or log repair.
//!
//! Slot bounds are exclusive. The *commit index* is the first slot that is not known to be chosen,
//! and the *applied index* is the first slot that is not applied. Calls of `flip` and of `bug_*`
//! methods are the hooks of [injected bugs](crate::bugs).

mod accept;
mod admission;
mod catch_up;
mod chunk_window;
mod commit;
pub(crate) mod commit_record;
mod compaction;
mod controls;
mod digest_rounds;
mod digests;
mod download;
mod eras;
mod greeting;
mod handover;
mod heartbeat;
mod injected;
mod invariants;
mod lease_grantor;
mod lease_holder;
mod log_cleaning;
mod low_space;
mod members;
mod notifications;
mod peer_progress;
mod pending_requests;
mod persistence;
mod phase1;
mod placement;
mod preference;
mod profiles;
mod propose;
mod reconfigure;
mod recover;
mod repair;
mod repair_state;
mod replica_reads;
mod send_limit;
mod serve;
mod snapshot_stream;
mod snapshot_write;
mod snapshots;
mod status;
mod stop;
mod stuck;
mod superseded;
#[cfg(test)]
mod tests;
mod transfer;
mod upkeep;
mod validate;

use std::sync::Arc;

use crate::bugs::Bug;
use crate::command::Value;
use crate::config::Config;
use crate::contract;
use crate::control::Control;
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, ClientAddr, Incarnation, Lsn, NodeId, Slot};
use crate::io::Unsupported;
use crate::membership::{MemberId, Membership};
use crate::message::{Message, Request};
use crate::options::Options;
use crate::outbox::{Ack, Outbox};
use crate::probe::Probe;
use crate::recovered::Recovered;
use crate::rng::TimeoutRng;
use crate::roles::acceptor::Acceptor;
use crate::roles::chosen_log::ChosenLog;
use crate::roles::elector::{ElectionAction, ElectionState, Elector};
use crate::roles::executor::Executor;
use crate::roles::learner::Learner;
use crate::roles::proposer::{Phase, PromisePage, Proposer};
use crate::safety_contract;
use crate::status::HaltCause;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, earlier};
use admission::SessionAdmission;
use digest_rounds::DigestRounds;
use eras::EraState;
use greeting::Greetings;
use handover::Transfer;
use lease_grantor::LeaseGrantor;
use lease_holder::LeaseHolder;
use members::Members;
use notifications::Notifications;
use peer_progress::PeerReplies;
use pending_requests::{PendingCommands, PendingReads};
pub(crate) use persistence::Persistence;
use preference::Preference;
use profiles::Profiles;
use reconfigure::PendingChange;
use repair_state::RepairState;
use replica_reads::ReplicaReads;
use send_limit::UnansweredAccepts;
use snapshot_write::SnapshotWrite;
pub(crate) use snapshots::LoadedSnapshot;
use snapshots::Snapshots;
use status::Counters;
use stuck::CommitStall;
use superseded::SupersededAccepts;

/// A leader resigns if its disk completes nothing for this many maximum election timeouts while its
/// followers commit without it.
const SLOW_DISK_TIMEOUTS: u64 = 4;

/// A disk counts as hung after this many maximum election timeouts. A leader then resigns in any
/// case, a follower stops replying to heartbeats, and a candidate stops waiting for promises. This
/// exceeds [`SLOW_DISK_TIMEOUTS`] because a leader with slow followers may have no successor: an
/// election waits for the same disks.
const HUNG_DISK_TIMEOUTS: u64 = 16;

/// The most bytes of values that may wait for the disk, counting each value as a full batch. Twice
/// the window is allowed even if it exceeds this.
const MAX_BACKLOG_BYTES: usize = 1 << 28;

/// A Multi-Paxos replica that works on typed messages and records instead of bytes and files.
///
/// The hash covers the protocol state, so replicas with equal hashes behave alike. It excludes the
/// state of the RNG ([`TimeoutRng`]), the duration of a disk stall, the age of unused sessions, and the
/// amount of superseded accepts in the log.
///
/// `C` is the state machine's [checkpoint](StreamingStateMachine::Checkpoint). A replica that is
/// used without a [`Node`](crate::node::Node) holds its snapshots whole in memory, because
/// [`Effects::snapshot`] does.
#[derive(Clone, Hash, Debug)]
pub struct Replica<M, P, C = M> {
    config: Config,
    options: Options,
    members: Members,
    eras: EraState,
    greetings: Greetings,
    /// The operator's change that this replica admitted as leader and has not proposed yet.
    pending_change: Option<PendingChange>,
    /// The change that this leader has proposed or recovered, and that is not applied yet.
    proposed_change: Option<Arc<Membership>>,
    /// The control messages to send.
    controls: Vec<(Destination, Control)>,
    incarnation: Incarnation,
    probe: P,
    acceptor: Acceptor,
    proposer: Proposer,
    learner: Learner,
    executor: Executor<M>,
    elector: Elector,
    chosen_log: ChosenLog,
    outbox: Outbox,
    pending_commands: PendingCommands,
    admission: SessionAdmission,
    transfer: Option<Transfer>,
    preference: Preference,
    profiles: Profiles,
    peer_replies: PeerReplies,
    unanswered: UnansweredAccepts,
    digests: DigestRounds,
    commit_stall: CommitStall,
    /// When the jobs of [`upkeep`] run next.
    upkeep_at: Option<Mono>,
    halt_cause: Option<HaltCause>,
    notifications: Notifications,
    statistics: Counters,
    reads: PendingReads,
    replica_reads: ReplicaReads,
    lease_holder: LeaseHolder,
    lease_grantor: LeaseGrantor,
    snapshots: Snapshots<M>,
    superseded: SupersededAccepts,
    /// The snapshot that is being serialised or saved.
    snapshot_write: Option<SnapshotWrite<M, C>>,
    /// Set if the state machine persists itself.
    persistence: Option<Box<Persistence<M, C>>>,
    /// The log repair in progress. Until it ends, this replica neither promises nor accepts.
    repair: Option<RepairState>,
    /// The committed command that halted this replica.
    unsupported: Option<Unsupported>,
    /// While disk space is low: the time when the shortage began or when this replica became
    /// leader, whichever is later.
    low_space_since: Option<Mono>,
    /// The end of the chosen values that were applied without a log record, for lack of disk space.
    unlogged_below: Slot,
    /// The highest start slot that the candidate of the promised ballot has asked for in a prepare.
    prepare_from: Slot,
    /// The highest ballot seen so far, including this replica's own. A campaign uses a higher
    /// ballot.
    highest_ballot: Ballot,
    /// The last ballot at which this replica led since startup.
    last_led: Option<Ballot>,
    /// When the leader sends its next heartbeat.
    heartbeat_at: Mono,
    /// The commit index that is recorded in the log.
    logged_chosen: Slot,
    /// The end of the accepts that were uncommitted at startup.
    startup_accepts_end: Slot,
    /// While an earlier slot is missing: the accepts at this ballot and below this slot have
    /// already been marked as chosen.
    scanned_accepts: (Ballot, Slot),
    /// Scratch buffer for acknowledgements that became durable. Empty between steps.
    acks: Vec<Ack>,
    /// Scratch buffer for the values that a leader's commit index covers. Empty between steps.
    newly_chosen: Vec<(Slot, Value)>,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Creates a replica from its recovered state, and applies the values that are known to be
    /// chosen. The replica has the [options of release 0.1.0](Options::first_version).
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
        let mut dice = TimeoutRng::new(entropy);
        let salt = injected::draw_salt(&mut dice);
        let (me, nodes) = (config.node, config.nodes);
        let member = MemberId {
            node: me,
            generation: recovered.incarnation.generation(),
        };
        Self {
            options,
            members: Members::new(member, Arc::new(Membership::founding(nodes))),
            eras: EraState::default(),
            greetings: Greetings::default(),
            pending_change: None,
            proposed_change: None,
            controls: Vec::new(),
            acceptor: Acceptor::default(),
            proposer: Proposer::new(&config, recovered.incarnation),
            learner: Learner::new(Slot(0)),
            executor: Executor::new(machine, config.sessions as usize, salt),
            elector: Elector::new(
                me,
                nodes,
                (config.election_min, config.election_max),
                now.mono,
                dice,
            ),
            chosen_log: ChosenLog::new(config.retransmit, config.election_max),
            outbox: Outbox::new(recovered.promised),
            pending_commands: PendingCommands::default(),
            admission: SessionAdmission::default(),
            transfer: None,
            preference: Preference::default(),
            profiles: Profiles::default(),
            peer_replies: PeerReplies::default(),
            unanswered: UnansweredAccepts::default(),
            digests: DigestRounds::default(),
            commit_stall: None,
            upkeep_at: None,
            halt_cause: None,
            notifications: Notifications::default(),
            statistics: Counters::default(),
            reads: PendingReads::default(),
            replica_reads: ReplicaReads::default(),
            lease_holder: LeaseHolder::default(),
            lease_grantor: LeaseGrantor::default(),
            snapshots: Snapshots::default(),
            superseded: SupersededAccepts::default(),
            snapshot_write: None,
            persistence: None,
            repair: None,
            unsupported: None,
            low_space_since: None,
            unlogged_below: Slot(0),
            prepare_from: Slot(0),
            highest_ballot: recovered.promised,
            last_led: None,
            heartbeat_at: now.mono,
            logged_chosen: Slot(0),
            startup_accepts_end: Slot(0),
            scanned_accepts: (Ballot::ZERO, Slot(0)),
            acks: Vec::new(),
            newly_chosen: Vec::new(),
            incarnation: recovered.incarnation,
            config,
            probe,
        }
    }

    /// Handles a message from a peer. The message must pass [`is_valid_message`](Self::is_valid_message).
    pub fn on_message(&mut self, now: Now, from: NodeId, message: Message, fx: &mut Effects) {
        let now = now.mono;
        contract!(
            self.probe,
            HandledMessageIsValid,
            self.is_valid_message(from, &message),
            "the replica, whose highest known ballot is {}, was handed an invalid message from \
             {from}: {message:?} should have been dropped",
            self.highest_ballot
        );
        if self.refuses(from, &message) || !self.admit(now, from, &message, fx) {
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
                self.chosen_log.on_peer_commit_index(chosen_below, from);
                self.on_promise(
                    now,
                    from,
                    ballot,
                    PromisePage {
                        from: slot,
                        votes,
                        next,
                    },
                    fx,
                );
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
            } => {
                if self.elector.leads() == Some(ballot) {
                    self.record_peer_reply(now, from, chosen_below);
                    self.unanswered.on_heartbeat_reply(from, round);
                }
                self.on_heartbeat_reply(now, from, ballot, round, fx)
            }
            Message::Resign { ballot } => self.on_resign(now, from, ballot),
            Message::CatchUp { from: slot } => self.on_catch_up(from, slot, fx),
            Message::FetchSnapshot { below, at } => self.send_snapshot(from, below, at, fx),
            Message::SnapshotPart {
                below,
                length,
                sum,
                at,
                bytes,
            } => self.on_snapshot_part(now, from, below, (length, sum), at, &bytes, fx),
            Message::CatchUpReply {
                from: slot,
                values,
                chosen_below,
            } => self.on_catch_up_reply(now, from, slot, values, chosen_below, fx),
        }
    }

    /// Handles a request from a client.
    pub fn on_request(&mut self, now: Now, from: ClientAddr, request: Request, fx: &mut Effects) {
        self.bug_lease_on_wall_clock(now);
        self.serve(now.mono, from, request, fx);
    }

    /// Starts a campaign without a pre-vote, for a leadership transfer (Raft thesis 3.10). Does
    /// nothing if this replica is already a leader or candidate.
    pub fn on_campaign(&mut self, now: Now, fx: &mut Effects) {
        if !self.is_leader_or_candidate() {
            self.campaign(now.mono, self.next_ballot(), fx);
        }
    }

    /// Runs the timers that are due. Calling this before the [deadline](Self::deadline) is
    /// harmless.
    pub fn on_deadline(&mut self, now: Now, fx: &mut Effects) {
        let now = now.mono;
        self.continue_delayed_campaign(now, fx);
        let next = self.next_ballot();
        let next = self.bug_ballot_reuse_after_restart(next);
        let waits = self.awaits_promises(now);
        let waits = self.flip(Bug::SlowPromiseNotAwaited, waits, false);
        match self
            .elector
            .on_deadline(now, next, waits, self.members.quorum(), &mut self.probe)
        {
            Some(ElectionAction::Canvass(_)) if self.repair.is_some() => {}
            Some(ElectionAction::Canvass(ballot)) => self.start_pre_vote(now, ballot, fx),
            Some(ElectionAction::StepDown) => self.resign(now, fx),
            None => {}
        }
        // A leader with a hung disk still sends heartbeats, so no follower would start an election.
        let should_resign = self.elector.leads().is_some() && self.should_resign_for_disk(now);
        if self.flip(Bug::HungDiskKeepsLeader, should_resign, false)
            || self.leads_without_space(now)
        {
            self.resign(now, fx);
        }
        if self.elector.leads().is_some() && now >= self.heartbeat_at {
            self.heartbeat(now, fx);
        }
        self.survey_members_if_due(now, fx);
        self.greet_if_due(now);
        self.run_replica_read_timers(now, fx);
        if let Phase::Recovering(recovery) = self.proposer.phase() {
            let ballot = recovery.ballot;
            for (peer, slot) in
                self.proposer
                    .overdue_prepares(now, self.members.peers(), &mut self.probe)
            {
                fx.sends.push((
                    Destination::One(peer),
                    Message::Prepare { ballot, from: slot },
                ));
            }
        }
        self.request_promise_pages(now, fx);
        self.retransmit(now, fx);
        self.run_upkeep_if_due(now, fx);
        self.fill_window(now, fx);
        self.request_catch_up(now, fx);
        self.continue_snapshot(fx);
    }

    /// Handles the news that all records up to and including `lsn` are durable.
    pub fn on_durable(&mut self, now: Now, lsn: Lsn, fx: &mut Effects) {
        let mut acks = std::mem::take(&mut self.acks);
        self.outbox.on_durable(lsn, &mut acks, &mut self.probe);
        self.acknowledge(now.mono, &acks, fx);
        acks.clear();
        self.acks = acks;
        self.clean_log_if_due(fx);
        self.activate_era(now.mono, fx);
    }

    /// Handles the news that the promise of `ballot` is durable.
    pub fn on_promise_durable(&mut self, now: Now, ballot: Ballot, fx: &mut Effects) {
        for action in self.outbox.on_promise_durable(ballot, &mut self.probe) {
            self.run_after_promise(now.mono, ballot, action, fx);
        }
    }

    /// The time at which [`on_deadline`](Self::on_deadline) should be called next.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        if self.has_bytes_to_serialise() {
            return Some(Mono(0));
        }
        let heartbeat = self.elector.leads().map(|_| self.heartbeat_at);
        let heartbeat = earlier(heartbeat, self.survey_deadline());
        let reads = self.replica_reads.deadline(self.config.election_max);
        let heartbeat = earlier(heartbeat, earlier(reads, self.lease_grantor.deadline()));
        let catch_up = earlier(self.chosen_log.deadline(), self.greetings.due);
        earlier(
            earlier(Some(self.elector.deadline()), self.upkeep_at),
            earlier(heartbeat, earlier(self.proposer.deadline(), catch_up)),
        )
    }

    /// The number of actions that wait for a durable write.
    pub(crate) fn backlog(&self) -> usize {
        self.outbox.len()
    }

    /// Whether a log repair is in progress. The next durable snapshot ends it.
    pub(crate) const fn is_repairing(&self) -> bool {
        self.repair.is_some()
    }

    /// Whether a snapshot is being serialised or saved.
    pub(crate) const fn awaits_snapshot(&self) -> bool {
        self.snapshot_write.is_some()
    }

    /// Whether bytes of a snapshot have been handed to the disk, and it is not durable yet.
    pub(crate) const fn is_saving(&self) -> bool {
        matches!(&self.snapshot_write, Some(write) if write.is_saving())
    }

    /// The committed command that this version cannot decode, after a halt with
    /// [`Halt::Foreign`](crate::io::Halt::Foreign).
    #[must_use]
    pub const fn unsupported(&self) -> Option<Unsupported> {
        self.unsupported
    }

    /// The replica's election state.
    pub const fn election_state(&self) -> ElectionState {
        self.elector.state()
    }

    /// The replica's probe.
    pub const fn probe(&self) -> &P {
        &self.probe
    }

    /// Mutable access to the probe, for example to drain its instrumentation events.
    pub const fn probe_mut(&mut self) -> &mut P {
        &mut self.probe
    }

    /// Asserts that the leader of `ballot` has promised exactly that ballot.
    fn assert_leader_holds_promise(&self, ballot: Ballot) {
        let promised = self.acceptor.promised();
        safety_contract!(
            self.probe,
            LeaderHoldsItsPromise,
            promised == ballot,
            "the replica leads at ballot {ballot}, but has promised ballot {promised}"
        );
    }

    /// A ballot of this replica in the round after the highest ballot seen.
    fn next_ballot(&self) -> Ballot {
        let above = self.highest_ballot.max(self.acceptor.promised());
        above.next_for(self.config.node)
    }

    /// Whether the disk backlog is full, so that new accepts and commands must be turned away.
    fn is_backlog_full(&self) -> bool {
        self.outbox.has_backlog_of(self.backlog_max())
    }

    /// The limit of the disk backlog, in records. A leader's window always fits, because the leader
    /// would treat dropped accepts as lost and back off.
    fn backlog_max(&self) -> usize {
        let window = usize::try_from(self.config.window).unwrap_or(usize::MAX);
        let minimum = window.saturating_mul(2);
        let fits = MAX_BACKLOG_BYTES / self.config.batch_bytes as usize;
        self.config.backlog.min(fits).max(minimum)
    }

    /// Whether the disk has had work pending and completed none for more than `patience` maximum
    /// election timeouts. The snapshot that ends a repair counts as pending work, because the
    /// replica cannot accept before it is durable.
    fn disk_hangs(&mut self, now: Mono, patience: u64) -> bool {
        let repair = self.repair.is_some() && self.is_saving();
        self.outbox.stall_duration(now, repair).0 / patience > self.config.election_max.0
    }

    /// Whether this leader should resign because of its disk. It should once the followers have
    /// chosen a value that it proposed after the disk stalled, or once the disk counts as hung.
    /// Before that, a successor's disk may be just as slow, and every uncommitted slot would have
    /// to be accepted again.
    fn should_resign_for_disk(&mut self, now: Mono) -> bool {
        if !self.disk_hangs(now, SLOW_DISK_TIMEOUTS) {
            return false;
        }
        let chosen = |slot| self.learner.is_chosen(slot);
        let overtaken = self.outbox.accepted_during_stall().any(chosen);
        self.flip(Bug::SlowDisksDeposeLeaders, overtaken, true)
            || self.disk_hangs(now, HUNG_DISK_TIMEOUTS)
    }

    /// Whether this replica is a leader or a candidate in phase 1.
    fn is_leader_or_candidate(&self) -> bool {
        matches!(
            self.elector.state(),
            ElectionState::Campaigning(_) | ElectionState::Leading(_)
        )
    }
}
