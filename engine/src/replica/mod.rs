//! The replica: joins the roles, and is the only one who knows them all.
//!
//! Typed messages, requests and durability come in; [`Effects`] go out. It never waits: what must
//! wait for the disk is in the [outbox](crate::outbox). The entry points are here; `phase1` holds
//! elections, `propose`, `vote` and `commit` what phase 2 is for a leader, for a voter and for who
//! learns, `heartbeat` what a leader says of itself, `catch_up` what those ask who missed something,
//! `forget` snapshots, `rewrite` how open votes make way for them, `repair` what follows from a damaged log
//! (`lost`), `serve` what clients ask, `desk` who of them waits, `admission` who gets a session, and `lemmas` what
//! joins the roles.

mod admission;
mod catch_up;
mod commit;
mod credible;
mod desk;
mod forget;
mod heartbeat;
mod injected;
mod lemmas;
mod lost;
mod low_space;
mod overruled;
mod phase1;
mod propose;
mod recover;
mod repair;
mod rewrite;
mod serve;
mod snapshots;
#[cfg(test)]
mod tests;
mod vote;

use crate::bugs::Bug;
use crate::command::Value;
use crate::config::Config;
use crate::contract;
use crate::dice::Dice;
use crate::effects::{Effects, To};
use crate::ids::{Ballot, ClientAddr, Incarnation, Lsn, NodeId, Slot};
use crate::io::Unsupported;
use crate::message::{Message, Request};
use crate::outbox::{Ack, Outbox};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::recovered::Recovered;
use crate::roles::acceptor::Acceptor;
use crate::roles::elector::{Elector, Stand, Urge};
use crate::roles::executor::Executor;
use crate::roles::executor::saved::Frozen;
use crate::roles::learner::Learner;
use crate::roles::librarian::Librarian;
use crate::roles::proposer::{Page, Phase, Proposer};
use crate::state_machine::StateMachine;
use crate::time::{Mono, Now, earlier};
use admission::Admission;
use desk::{Desk, Reads};
use lost::Lost;
use overruled::Overruled;
use snapshots::Snapshots;

/// A leader whose disk answers nothing for so many of the longest election timeouts hands over, if others go on
/// without it.
const DISK_PATIENCE: u64 = 4;

/// After so many it hands over in any case, and nobody is to count on a follower either, and no candidate on
/// promises. They are more, since a leader whose followers are slow may have no successor: an election waits for
/// the same disks.
const WITNESS_PATIENCE: u64 = 16;

/// So many bytes of values may wait for the disk, if each is as long as a batch may be; more where twice the
/// window needs it.
const BACKLOG_BYTES: usize = 1 << 28;

/// One replica of the library, without bytes and files. Its hash is of all that it knows: two with
/// equal hashes do the same, as far as neither what [`Dice`] draws, nor how long a disk hangs or a session
/// waits to be used, nor how much of the log is overruled, matters.
#[derive(Clone, Hash, Debug)]
pub struct Replica<M, P> {
    config: Config,
    quorum: Quorum,
    incarnation: Incarnation,
    probe: P,
    acceptor: Acceptor,
    proposer: Proposer,
    learner: Learner,
    executor: Executor<M>,
    elector: Elector,
    librarian: Librarian,
    outbox: Outbox,
    desk: Desk,
    admission: Admission,
    reads: Reads,
    snapshots: Snapshots,
    overruled: Overruled,
    /// The state as of a snapshot that is being written down.
    frozen: Option<Frozen<M>>,
    /// The log was damaged: this node is no witness yet.
    lost: Option<Lost>,
    /// The committed command that halted this replica.
    unsupported: Option<Unsupported>,
    /// While disk space is low: since when, or since when this node has led meanwhile.
    low_space_since: Option<Mono>,
    /// The end of the chosen values that were applied without a log record, for lack of disk space.
    unlogged_below: Slot,
    /// From there on the candidate of the promised ballot asked for votes when it was last given time.
    asked_from: Slot,
    /// The highest ballot that was ever seen, its own included; campaigns start above it.
    seen: Ballot,
    /// The last ballot that this node led in this boot.
    led: Option<Ballot>,
    /// When a leader speaks next, whether or not it has anything to say.
    heartbeat_at: Mono,
    /// The log says that all slots below are chosen.
    logged_chosen: Slot,
    /// Below this slot there were votes that nobody knew to be chosen when this node started.
    open_below: Slot,
    /// While a slot below is missing: votes at this ballot, below this slot, are known to be chosen.
    looked_at: (Ballot, Slot),
    /// Empty between steps, like `known`.
    acks: Vec<Ack>,
    /// What a leader's word makes chosen.
    known: Vec<(Slot, Value)>,
}

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// A replica that comes back from its files, and applies what it knows to be chosen.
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
        let mut replica = Self::unrecovered(config, entropy, &recovered, machine, probe, now);
        replica.recover(recovered, now.mono, fx);
        replica
    }

    /// One that has its promise and its incarnation, and is still to [`recover`](Self::recover) the rest.
    pub(crate) fn unrecovered(
        config: Config,
        entropy: [u8; 32],
        recovered: &Recovered,
        machine: M,
        mut probe: P,
        now: Now,
    ) -> Self {
        let mut dice = Dice::new(entropy);
        let salt = injected::draw_salt(&mut dice);
        let (me, nodes) = (config.node, config.nodes);
        let quorum = Quorum::majority(nodes);
        let quorum = quorum.bug_half_is_a_quorum(&mut probe);
        Self {
            quorum,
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
            librarian: Librarian::new(config.retransmit, config.election_max),
            outbox: Outbox::new(recovered.promised),
            desk: Desk::default(),
            admission: Admission::default(),
            reads: Reads::default(),
            snapshots: Snapshots::default(),
            overruled: Overruled::default(),
            frozen: None,
            lost: None,
            unsupported: None,
            low_space_since: None,
            unlogged_below: Slot(0),
            asked_from: Slot(0),
            seen: recovered.promised,
            led: None,
            heartbeat_at: now.mono,
            logged_chosen: Slot(0),
            open_below: Slot(0),
            looked_at: (Ballot::ZERO, Slot(0)),
            acks: Vec::new(),
            known: Vec::new(),
            incarnation: recovered.incarnation,
            config,
            probe,
        }
    }

    /// A message came from a peer, and is [credible](Self::is_credible).
    pub fn on_message(&mut self, now: Now, from: NodeId, message: Message, fx: &mut Effects) {
        let now = now.mono;
        contract!(
            self.probe,
            HandledMessageIsValid,
            self.is_credible(from, &message),
            "the replica, whose highest known ballot is {}, was handed an invalid message from \
             {from}: {message:?} should have been dropped",
            self.seen
        );
        match message {
            Message::Canvass { ballot } => self.on_canvass(now, from, ballot, fx),
            Message::CanvassReply {
                ballot,
                granted,
                promised,
                chosen_below,
            } => {
                let known = (promised, chosen_below);
                self.on_canvass_reply(now, from, ballot, granted, known, fx);
            }
            Message::Prepare { ballot, from: slot } => self.on_prepare(now, from, ballot, slot, fx),
            Message::Promise {
                ballot,
                from: slot,
                votes,
                next,
                chosen_below,
            } => {
                self.librarian.hear_of(chosen_below, from);
                self.on_promise(
                    now,
                    from,
                    ballot,
                    Page {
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
            Message::HeartbeatReply { ballot, round, .. } => {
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

    /// A request came from a client.
    pub fn on_request(&mut self, now: Now, from: ClientAddr, request: Request, fx: &mut Effects) {
        self.serve(now.mono, from, request, fx);
    }

    /// This node is to lead: it campaigns without asking first whether others would let it (Raft thesis
    /// 3.10). Nothing happens if it leads or campaigns already.
    pub fn on_campaign(&mut self, now: Now, fx: &mut Effects) {
        if !self.strives() {
            self.campaign(now.mono, self.next_ballot(), fx);
        }
    }

    /// The time that was asked for has come; being early does no harm.
    pub fn on_deadline(&mut self, now: Now, fx: &mut Effects) {
        let now = now.mono;
        let next = self.next_ballot();
        let next = self.bug_ballot_reuse_after_restart(next);
        let waits = self.awaits_promises(now);
        let waits = self.flip(Bug::SlowPromiseNotAwaited, waits, false);
        match self
            .elector
            .on_deadline(now, next, waits, &self.quorum, &mut self.probe)
        {
            Some(Urge::Canvass(_)) if self.lost.is_some() => {}
            Some(Urge::Canvass(ballot)) => self.canvass(now, ballot, fx),
            Some(Urge::StepDown) => self.resign(now, fx),
            None => {}
        }
        // Followers hear it and are well, so nobody else would ever relieve it.
        let hinders = self.elector.leads().is_some() && self.hinders(now);
        if self.flip(Bug::HungDiskKeepsLeader, hinders, false) || self.leads_without_space(now) {
            self.resign(now, fx);
        }
        if self.elector.leads().is_some() && now >= self.heartbeat_at {
            self.heartbeat(now, fx);
        }
        if let Phase::Recovering(recovery) = self.proposer.phase() {
            let ballot = recovery.ballot;
            for (peer, slot) in self
                .proposer
                .ask_again(now, self.config.peers(), &mut self.probe)
            {
                fx.sends
                    .push((To::One(peer), Message::Prepare { ballot, from: slot }));
            }
        }
        self.ask_for_pages(now, fx);
        self.retransmit(now, fx);
        self.pump(now, fx);
        self.fetch(now, fx);
        self.write_down(fx);
    }

    /// All records up to and including this one are durable.
    pub fn on_durable(&mut self, now: Now, lsn: Lsn, fx: &mut Effects) {
        let mut acks = std::mem::take(&mut self.acks);
        self.outbox.on_durable(lsn, &mut acks, &mut self.probe);
        self.acknowledge(now.mono, &acks, fx);
        acks.clear();
        self.acks = acks;
        self.clean_when_due(fx);
    }

    /// The promise of this ballot is durable.
    pub fn on_promise_durable(&mut self, now: Now, ballot: Ballot, fx: &mut Effects) {
        for what in self.outbox.on_promise_durable(ballot, &mut self.probe) {
            self.go_on(now.mono, ballot, what, fx);
        }
    }

    /// When the replica wants to be woken.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        if self.frozen.is_some() {
            return Some(Mono(0));
        }
        let heartbeat = self.elector.leads().map(|_| self.heartbeat_at);
        let catch_up = self.librarian.deadline();
        earlier(
            Some(self.elector.deadline()),
            earlier(heartbeat, earlier(self.proposer.deadline(), catch_up)),
        )
    }

    /// How many answers wait for the disk.
    pub(crate) fn backlog(&self) -> usize {
        self.outbox.len()
    }

    /// Whether votes are lost: a snapshot ends that.
    pub(crate) const fn has_lost_votes(&self) -> bool {
        self.lost.is_some()
    }

    /// Whether a snapshot is to become durable.
    pub(crate) const fn awaits_snapshot(&self) -> bool {
        self.frozen.is_some() || self.is_saving()
    }

    /// Whether a snapshot is on its way to the disk.
    pub(crate) const fn is_saving(&self) -> bool {
        self.snapshots.saving.is_some()
    }

    /// The committed command that this version cannot decode, after a halt with
    /// [`Halt::Foreign`](crate::io::Halt::Foreign).
    #[must_use]
    pub const fn unsupported(&self) -> Option<Unsupported> {
        self.unsupported
    }

    /// What the replica strives for.
    pub const fn stand(&self) -> Stand {
        self.elector.stand()
    }

    /// The hooks.
    pub const fn probe(&self) -> &P {
        &self.probe
    }

    /// The hooks, to be drained.
    pub const fn probe_mut(&mut self) -> &mut P {
        &mut self.probe
    }

    /// Holds the lemma that whoever leads has promised its own ballot and nothing above.
    fn leads_at_its_promise(&self, ballot: Ballot) {
        let promised = self.acceptor.promised();
        contract!(
            self.probe,
            LeaderHoldsItsPromise,
            promised == ballot,
            "the replica leads at ballot {ballot}, but has promised ballot {promised}"
        );
    }

    /// The lowest ballot of this node above all that it has seen.
    fn next_ballot(&self) -> Ballot {
        let above = self.seen.max(self.acceptor.promised());
        above.next_for(self.config.node)
    }

    /// Whether the disk is so far behind that nothing more may wait for it, in number or in bytes. For what a
    /// leader has on its way there is always room: it would take what is dropped for lost, and be patient.
    fn is_behind(&self) -> bool {
        self.outbox.holds(self.backlog_max())
    }

    /// How much may wait for the disk before nothing more is taken in.
    fn backlog_max(&self) -> usize {
        let window = usize::try_from(self.config.window).unwrap_or(usize::MAX);
        let least = window.saturating_mul(2);
        let fits = BACKLOG_BYTES / self.config.batch_bytes as usize;
        self.config.backlog.min(fits).max(least)
    }

    /// Whether the disk has owed something for more than so many of the longest election timeouts. The snapshot
    /// that ends a repair is owed like a vote: before it, there is none.
    fn disk_hangs(&mut self, now: Mono, patience: u64) -> bool {
        let repair = self.lost.is_some() && self.is_saving();
        self.outbox.owed_for(now, repair).0 / patience > self.config.election_max.0
    }

    /// Whether others would do better without this leader, for its disk. They do once they have chosen what it
    /// proposed after the disk's last sign of life. Before that a successor may have a disk as slow, and all that
    /// is open would be voted for anew.
    fn hinders(&mut self, now: Mono) -> bool {
        if !self.disk_hangs(now, DISK_PATIENCE) {
            return false;
        }
        let chosen = |slot| self.learner.is_chosen(slot);
        let overtaken = self.outbox.cast_meanwhile().any(chosen);
        self.flip(Bug::SlowDisksDeposeLeaders, overtaken, true)
            || self.disk_hangs(now, WITNESS_PATIENCE)
    }

    /// Whether this node leads, or wants to.
    fn strives(&self) -> bool {
        matches!(
            self.elector.stand(),
            Stand::Campaigning(_) | Stand::Leading(_)
        )
    }
}
