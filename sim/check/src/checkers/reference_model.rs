//! The `ghost` check: a reference model of Multi-Paxos, of which the run must be a legal execution.
//!
//! The model works out by itself which values are *chosen*: a value is chosen in a slot when a
//! majority of the voters of one ballot's epoch has a durable accept for it at that ballot. Other
//! checkers query the result. The model checks that:
//!
//! - a ballot has at most one value per slot;
//! - once a value is chosen, no higher ballot has another value in that slot;
//! - a replica commits and applies only chosen values;
//! - a replica leads only after a majority has durably promised its ballot or a higher one;
//! - a replica accepts only at a ballot that has a leader and is not below its own promise;
//! - a restarted replica's promise is at least the ballot of its durable accepts;
//! - no chosen value depends on an accept that a replica lost to log corruption;
//! - an epoch chooses nothing behind its stop, and no ballot proposes behind its own or a chosen stop;
//! - only a voter campaigns, and only in an epoch that has begun and that it has not left;
//! - a replica's reported configuration is the chosen one at its applied index.
//!
//! **Needs:** a disk reader, which shares no code with the engine. A message reader adds the
//! promises and proposals that were sent. Instrumentation events are checked but never trusted:
//! none of them makes a value accepted or chosen. When a leader reports its own accept, the model
//! checks and records the value as a proposal, because the message and the fsync may both be late.
//!
//! **Exceptions:** An accept made before a higher promise may reach the disk after that promise.
//! The model therefore compares the order of the two on disk only across restarts, and the
//! `promises` check covers a single boot.

mod disks;
pub(crate) mod epochs;
pub(crate) mod reported_epoch;

use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, DurableRecord, Reader, Stop};
use synod_adapter::time::Instant;

use self::epochs::{Epochs, Quorum};
use self::reported_epoch::ReportedEpoch;
use crate::checkers::reported_logs::ReportedLogs;
use crate::checkers::sent_promises::SentPromises;
use crate::checkers::signal::{CheckResult, PackedBallot, Signal, SignalMask, replica_entry};
use crate::checkers::tallies::{Tallies, Tally, TallyError};
use crate::cow_vec::CowVec;
use crate::reason::FailureReason;
use crate::trace::event::Event;

crate::reasons! {
    accept_below_earlier_promise(node: Replica, slot: Slot, ballot: Ballot, floor: Ballot) =
        "{node} accepted slot {slot} at ballot {ballot}, although it had promised the higher \
         ballot {floor} before it restarted";
    chosen_with_lost_accept(slot: Slot, ballot: Ballot, first: Replica) =
        "slot {slot} was chosen at ballot {ballot} by a quorum that depends on an accept that \
         {first} may have lost when its log was corrupted";
    value_out_of_reach(node: Replica, verb: Cause, slot: Slot) =
        "{node} {verb} a value for slot {slot}, which is beyond any slot that a run can reach";
    value_differs_from_chosen(
        node: Replica, verb: Cause, slot: Slot, ballot: Ballot, chosen: Ballot
    ) =
        "{node} {verb} a value for slot {slot} at ballot {ballot}, but a different value was \
         already chosen at ballot {chosen}";
    two_values_chosen(slot: Slot, first: Ballot, ballot: Ballot) =
        "two different values were chosen for slot {slot}, at ballot {first} and at ballot \
         {ballot}";
    chosen_below_other_proposal(slot: Slot, ballot: Ballot, higher: Ballot) =
        "a value was chosen for slot {slot} at ballot {ballot}, but a different value had been \
         proposed at the higher ballot {higher}";
    restart_below_accept(node: Replica, promised: Ballot, higher: Ballot) =
        "{node} restarted with a promise of ballot {promised}, although it had accepted a value \
         at the higher ballot {higher}";
    restart_with_unchosen_slot(node: Replica, slot: Slot) =
        "{node} restarted with slot {slot} marked as committed, but no quorum has it on disk";
    repair_with_unchosen_slot(node: Replica, chosen_below: Slot) =
        "{node} repaired its corrupt log and marked slot {chosen_below} as committed, but no \
         quorum has it on disk";
    repair_from_old_leader(node: Replica, ballot: Ballot, promised: Ballot) =
        "{node} repaired its corrupt log from the leader of ballot {ballot}, but it had promised \
         ballot {promised}, so that leader's quorum may have relied on its lost accepts";
    repair_misses_chosen_slot(
        node: Replica, ballot: Ballot, below: Number, slot: Slot, chosen: Ballot
    ) =
        "{node} rejoined quorums after repairing its corrupt log from the leader of ballot \
         {ballot}, but it recovered only the slots below {below} and may have lost its accept for \
         slot {slot}, which was chosen at ballot {chosen}";
    accept_below_promise(node: Replica, slot: Slot, ballot: Ballot, memory: Ballot) =
        "{node} accepted slot {slot} at ballot {ballot}, although it had promised the higher \
         ballot {memory}";
    accept_without_leader(node: Replica, slot: Slot, ballot: Ballot) =
        "{node} accepted slot {slot} at ballot {ballot}, but no replica had become leader at that \
         ballot";
    leader_without_quorum(node: Replica, ballot: Ballot, some: Number, all: Number) =
        "{node} became leader at ballot {ballot} without a quorum: only {some} of {all} replicas \
         had a durable promise of that ballot or higher";
    learned_wrong_value(node: Replica, verb: Cause, slot: Slot) =
        "{node} {verb} a value for slot {slot}, but a quorum has a different value on disk";
    learned_unchosen_slot(node: Replica, verb: Cause, slot: Slot) =
        "{node} {verb} slot {slot}, but no quorum has it on disk";
    two_values_at_ballot(node: Replica, verb: Cause, slot: Slot, ballot: Ballot) =
        "{node} {verb} a value for slot {slot} at ballot {ballot}, but a different value had been \
         proposed at the same ballot";
    became_leader(node: Replica) = "{node} became leader";
    proposed() = "proposed";
    accepted() = "accepted";
    committed() = "committed";
    applied() = "applied";
}

/// Names what a replica did with a value.
type Verb = fn() -> FailureReason;

/// The chosen value of a slot.
#[derive(Clone, Copy, Default, Debug)]
struct Chosen {
    /// The lowest ballot at which a majority accepted the value, or `NONE` if no value is chosen.
    ballot: PackedBallot,
    value: u64,
}

/// The acceptor state of one replica.
#[derive(Clone, Copy, Default, Debug)]
struct Acceptor {
    /// The highest durable promise.
    promised: PackedBallot,
    /// The highest ballot of a durable accept.
    accepted: PackedBallot,
    /// The in-memory promise in the current boot, according to instrumentation events.
    promised_in_memory: PackedBallot,
    /// The lowest ballot that a newly durable accept may have: the durable promise at the end of
    /// this boot's recovery. `None` during recovery.
    floor: Option<PackedBallot>,
    /// The first `floor` since power-on. It bounds every accept that is still in the page cache,
    /// and becomes the `floor` at a power loss.
    first_floor: Option<PackedBallot>,
    /// The accepts that the replica may have lost in its last completed repair.
    lost_accepts: Option<LostAccepts>,
    /// Set while the replica has reported a corrupt log but not yet the end of the repair.
    open_repair: Option<RepairStart>,
    /// Whether the replica reported, at the start of the repair, that all lost accepts were in
    /// chosen slots.
    lost_only_chosen: bool,
    /// The end (exclusive) of a snapshot that became durable during the unfinished repair.
    repair_snapshot: Option<u64>,
    reported: ReportedEpoch,
}

/// Whether a repair began in the current boot or in an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RepairStart {
    CurrentBoot,
    EarlierBoot,
}

/// The accepts that a repaired replica may have lost: those below `ballot` in slots from `from` on.
#[derive(Clone, Copy, Debug)]
struct LostAccepts {
    ballot: PackedBallot,
    from: u64,
    /// Whether the repair may instead have kept all of these accepts. They then still count towards
    /// a quorum.
    is_uncertain: bool,
}

/// The Multi-Paxos reference model.
#[derive(Clone, Debug)]
pub struct ReferenceModel {
    acceptors: Vec<Acceptor>,
    chosen: CowVec<Chosen>,
    tallies: Tallies,
    grants: SentPromises,
    epochs: Epochs,
    /// The first slot that is not known to be chosen.
    chosen_below: u64,
    /// The ballots at which a replica became leader, sorted.
    leader_ballots: Vec<PackedBallot>,
    /// Whether there is a disk reader. Without one, no value is ever known to be chosen.
    has_disk_reader: bool,
    /// Whether the latest durable accept was already on that replica's disk.
    is_rewritten: bool,
    now: Instant,
    checked: u64,
    /// The model of an engine that reports log events instead. The suite keeps it up to date.
    pub(crate) logs: ReportedLogs,
}

/// The check's name in verdicts and on the command line.
pub const NAME: &str = "ghost";

/// The kinds of signals that the reference model subscribes to.
pub const SUBSCRIPTIONS: SignalMask = SignalMask::BOOTS
    .union(SignalMask::MEDIA)
    .union(SignalMask::CLAIMS)
    .union(SignalMask::HEARD)
    .union(SignalMask::BALLOTS)
    .union(SignalMask::VOTED)
    .union(SignalMask::CHOSEN)
    .union(SignalMask::PROTOCOL)
    .union(SignalMask::APPLIED);

impl ReferenceModel {
    /// Creates the model of a cluster of `replicas` replicas. `media` is whether a disk reader will
    /// report durable accepts and promises.
    pub fn new(replicas: u8, media: bool) -> Self {
        let founders: Vec<Node> = (0..replicas).map(Node).collect();
        Self {
            acceptors: vec![Acceptor::default(); usize::from(replicas)],
            chosen: CowVec::default(),
            tallies: Tallies::default(),
            grants: SentPromises::new(replicas),
            epochs: Epochs::new(replicas, &founders, None),
            chosen_below: 0,
            leader_ballots: Vec::new(),
            has_disk_reader: media,
            is_rewritten: false,
            now: Instant(0),
            checked: 0,
            logs: ReportedLogs::default(),
        }
    }

    /// Returns the true simulated time of the signal or event that is being checked. It is current
    /// even if no enabled check uses the rest of the model.
    pub const fn now(&self) -> Instant {
        self.now
    }

    /// Sets the time that [`Self::now`] returns.
    #[inline]
    pub const fn set_now(&mut self, now: Instant) {
        self.now = now;
    }

    /// Returns whether there is a disk reader, so that the model knows which values are chosen.
    pub const fn reads_disks(&self) -> bool {
        self.has_disk_reader
    }

    /// Returns the hash of the value that is chosen in `slot`.
    pub fn chosen(&self, slot: u64) -> Option<u64> {
        self.chosen
            .get(slot)
            .filter(|chosen| chosen.ballot > PackedBallot::NONE)
            .map(|chosen| chosen.value)
    }

    /// Returns the first slot that is not chosen.
    pub const fn chosen_below(&self) -> u64 {
        self.chosen_below
    }

    /// Returns the highest durable promise of `node`.
    pub fn promised(&self, node: Node) -> PackedBallot {
        self.acceptors
            .get(usize::from(node.0))
            .map_or(PackedBallot::NONE, |acceptor| acceptor.promised)
    }

    /// Returns whether the latest durable accept was a rewrite of one already on that replica's
    /// disk.
    pub const fn is_rewritten(&self) -> bool {
        self.is_rewritten
    }

    /// Returns the proposals and durable accepts of all slots.
    pub const fn tallies(&self) -> &Tallies {
        &self.tallies
    }

    /// Returns the promises that were sent.
    pub const fn sent_promises(&self) -> &SentPromises {
        &self.grants
    }

    /// Returns the configurations that the log has chosen.
    pub(crate) const fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    /// Records the meaning of a value, before any signal that has the value.
    pub fn add_stop(&mut self, stop: Stop) {
        self.epochs.add_stop(stop);
    }

    /// Records the generation that the disk of `node` holds.
    pub fn identify(&mut self, node: Node, generation: u64) {
        self.epochs
            .update_disks(|disks| disks.identify(node, generation));
    }

    /// Returns the number of steps checked so far.
    pub const fn checked(&self) -> u64 {
        self.checked
    }

    /// Returns the model's approximate heap usage in bytes.
    pub fn bytes(&self) -> u64 {
        self.chosen.bytes()
            + self.tallies.bytes()
            + self.grants.bytes()
            + (self.leader_ballots.len() * size_of::<PackedBallot>()) as u64
    }

    /// Applies an event to the model. `reader` tells the epochs of ballots.
    ///
    /// # Errors
    /// Fails if a replica reports a configuration that the log does not
    /// give it.
    pub(crate) fn check_event(
        &mut self,
        event: &Event<'_>,
        reader: Option<&'static dyn Reader>,
    ) -> CheckResult {
        match *event {
            Event::Founded(founders) => {
                let replicas = u8::try_from(self.acceptors.len()).unwrap_or(u8::MAX);
                let reader = reader.filter(|_| self.has_disk_reader);
                self.epochs = Epochs::new(replicas, founders, reader);
                Ok(())
            }
            Event::Formatted { node, is_founder } => self.on_formatted(node, is_founder),
            _ if !self.epochs.can_change() => Ok(()),
            Event::Engine {
                node,
                event:
                    EngineEvent::ConfigurationAdopted {
                        configuration,
                        first_slot,
                    },
            } => {
                self.checked += 1;
                let reported = &mut replica_entry(&mut self.acceptors, node)?.reported;
                reported.on_adopted(&self.epochs, node, (configuration, *first_slot))
            }
            Event::Reported(node) => self.check_reported_epoch(node),
            _ => Ok(()),
        }
    }

    /// Checks that `node` is in the epoch of its applied state, unless it is still recovering.
    fn check_reported_epoch(&mut self, node: Node) -> CheckResult {
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        match acceptor.floor {
            Some(_) => acceptor.reported.check_follows_state(&self.epochs, node),
            None => Ok(()),
        }
    }

    /// Gives `node` an empty disk. The old disk's promises and accepts stay with the old member.
    fn on_formatted(&mut self, node: Node, is_founder: bool) -> CheckResult {
        let old = std::mem::take(replica_entry(&mut self.acceptors, node)?);
        let promised = old.promised.max(old.accepted);
        let bit = self
            .epochs
            .update_disks(|disks| disks.format(node, is_founder, promised));
        self.tallies.move_accepts(node, bit);
        self.grants.move_promises(node, bit);
        Ok(())
    }

    /// Applies a signal to the model.
    ///
    /// # Errors
    /// Fails if the signal is not a legal step of Multi-Paxos.
    pub(crate) fn check_signal(&mut self, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Boot(node) => {
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                (acceptor.promised_in_memory, acceptor.floor) = (PackedBallot::NONE, None);
                acceptor.open_repair = acceptor.open_repair.map(|_| RepairStart::EarlierBoot);
                acceptor.reported = ReportedEpoch::default();
                self.grants.booted(node);
                Ok(())
            }
            Signal::Ready(node) => {
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                acceptor.floor = Some(acceptor.promised);
                acceptor.first_floor = acceptor.first_floor.or(acceptor.floor);
                if acceptor.open_repair == Some(RepairStart::EarlierBoot) {
                    self.close_earlier_repair(node)?;
                }
                self.check_reported_epoch(node)
            }
            Signal::PowerLost(node) => {
                // A surviving unsynced record may stem from any boot since power-on.
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                acceptor.floor = acceptor.first_floor.take();
                Ok(())
            }
            Signal::Durable(node, DurableRecord::Promise(ballot)) => {
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                acceptor.promised = acceptor.promised.max(PackedBallot::of(*ballot));
                Ok(())
            }
            Signal::Durable(node, DurableRecord::Snapshot { below }) => {
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                if acceptor.open_repair.is_some() {
                    acceptor.repair_snapshot = Some(*below);
                }
                Ok(())
            }
            Signal::Durable(
                node,
                DurableRecord::Vote {
                    slot,
                    ballot,
                    value,
                },
            ) => {
                let ballot = PackedBallot::of(*ballot);
                let stops = self.check_stops((node, accepted), (*slot, ballot, *value));
                stops.and(self.on_durable_accept(node, *slot, ballot, *value))
            }
            Signal::Claim(node, Claim::Promise(promise)) => {
                self.grants.sent(node, promise);
                Ok(())
            }
            Signal::Heard(node, from, promise) => {
                self.grants.received(node, from, promise);
                Ok(())
            }
            Signal::Claim(
                node,
                Claim::Proposal {
                    ballot,
                    slot,
                    value,
                },
            ) => {
                let ballot = PackedBallot::of(*ballot);
                let stops = self.check_stops((node, proposed), (*slot, ballot, *value));
                stops.and(
                    self.propose(node, proposed, *slot, ballot, *value)
                        .map(drop),
                )
            }
            Signal::Fact(node, fact) => self.on_fact(node, fact),
            _ => Ok(()),
        }
    }

    /// Checks a proposed or accepted value against the stops of its epoch.
    #[inline]
    fn check_stops(&mut self, by: (Node, Verb), proposal: (u64, PackedBallot, u64)) -> CheckResult {
        if self.epochs.can_change() {
            self.epochs.on_proposal(&self.tallies, by, proposal)
        } else {
            Ok(())
        }
    }

    /// Records an accept that became durable.
    fn on_durable_accept(
        &mut self,
        node: Node,
        slot: u64,
        ballot: PackedBallot,
        value: u64,
    ) -> CheckResult {
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        acceptor.accepted = acceptor.accepted.max(ballot);
        // A repair rewrites the intact part of the log, including old accepts that were not yet
        // durable.
        let floor = acceptor.floor.filter(|_| acceptor.open_repair.is_none());
        let quorum = self.epochs.quorum(ballot);
        let tally = self.propose(node, accepted, slot, ballot, value)?;
        let bit = 1 << node.0;
        let (before, voters) = (tally.voters, tally.voters | bit);
        tally.voters = voters;
        self.is_rewritten = voters == before;
        if self.is_rewritten {
            return Ok(());
        }
        if quorum.is_reached(voters) {
            self.check_quorum_without_lost_accepts(slot, ballot, voters, quorum)?;
            self.choose(slot, ballot, value)?;
        }
        match floor {
            Some(floor) if ballot < floor => {
                Err(accept_below_earlier_promise(node, slot, ballot, floor))
            }
            _ => Ok(()),
        }
    }

    /// Checks that `voters` is still a quorum without the replicas that may have lost this accept
    /// in a repair.
    fn check_quorum_without_lost_accepts(
        &self,
        slot: u64,
        ballot: PackedBallot,
        voters: u64,
        quorum: Quorum,
    ) -> CheckResult {
        let nodes = (0..).map(Node).take(self.acceptors.len());
        let has_lost = |node: &Node| {
            let lost = self.lost_accepts(*node, slot, ballot);
            (voters & quorum.disks) >> node.0 & 1 == 1
                && lost.is_some_and(|lost| !lost.is_uncertain)
        };
        let lost: Vec<Node> = nodes.filter(has_lost).collect();
        let kept = lost.iter().fold(voters, |all, node| all & !(1 << node.0));
        match lost.first() {
            Some(first) if !quorum.is_reached(kept) => {
                Err(chosen_with_lost_accept(slot, ballot, *first))
            }
            _ => Ok(()),
        }
    }

    /// Records that a value was proposed or durably accepted, and returns the tally of its ballot.
    fn propose(
        &mut self,
        node: Node,
        verb: Verb,
        slot: u64,
        ballot: PackedBallot,
        value: u64,
    ) -> Result<&mut Tally, FailureReason> {
        self.checked += 1;
        self.check_against_chosen(node, verb, slot, ballot, value)?;
        self.tallies
            .entry(slot, ballot, value)
            .map_err(|refused| match refused {
                TallyError::OutOfReach => value_out_of_reach(node, verb(), slot),
                TallyError::AnotherValue => two_values_at_ballot(node, verb(), slot, ballot),
            })
    }

    /// Checks that a ballot above the one at which the slot was chosen carries the chosen value.
    fn check_against_chosen(
        &self,
        node: Node,
        verb: Verb,
        slot: u64,
        ballot: PackedBallot,
        value: u64,
    ) -> CheckResult {
        match self.chosen.get(slot) {
            Some(chosen)
                if chosen.ballot > PackedBallot::NONE
                    && ballot > chosen.ballot
                    && value != chosen.value =>
            {
                Err(value_differs_from_chosen(
                    node,
                    verb(),
                    slot,
                    ballot,
                    chosen.ballot,
                ))
            }
            _ => Ok(()),
        }
    }

    /// Records that a majority has durably accepted `value` at `ballot`.
    fn choose(&mut self, slot: u64, ballot: PackedBallot, value: u64) -> CheckResult {
        // The model must keep following the log after a violation if its own check is disabled.
        let stops = if self.epochs.can_change() {
            self.epochs.on_chosen(&self.tallies, (slot, ballot, value))
        } else {
            Ok(())
        };
        self.choose_in_slot(slot, ballot, value).and(stops)
    }

    fn choose_in_slot(&mut self, slot: u64, ballot: PackedBallot, value: u64) -> CheckResult {
        let Some(chosen) = self.chosen.entry(slot) else {
            return Ok(());
        };
        let first = chosen.ballot == PackedBallot::NONE;
        if !first && chosen.value != value {
            return Err(two_values_chosen(slot, chosen.ballot, ballot));
        }
        if !first && chosen.ballot <= ballot {
            return Ok(());
        }
        *chosen = Chosen { ballot, value };
        if let Some(other) = self
            .tallies
            .of(slot)
            .iter()
            .find(|tally| tally.ballot > ballot && tally.value != value)
        {
            return Err(chosen_below_other_proposal(slot, ballot, other.ballot));
        }
        while let Some(value) = self.chosen(self.chosen_below) {
            self.epochs.on_prefix_chosen(self.chosen_below, value);
            self.chosen_below += 1;
        }
        Ok(())
    }

    /// Checks an instrumentation event.
    fn on_fact(&mut self, node: Node, fact: &Fact) -> CheckResult {
        if self.epochs.can_change() {
            let reported = &mut replica_entry(&mut self.acceptors, node)?.reported;
            reported.on_fact(fact);
            if let Fact::Campaigned(ballot) = *fact {
                reported.check_campaign(&self.epochs, node, PackedBallot::of(ballot))?;
            }
        }
        match *fact {
            Fact::Recovered {
                promised,
                chosen_below,
                ..
            } => self.on_recovered(node, PackedBallot::of(promised), chosen_below),
            Fact::Promised(ballot) => {
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                acceptor.promised_in_memory =
                    acceptor.promised_in_memory.max(PackedBallot::of(ballot));
                Ok(())
            }
            Fact::Voted {
                slot,
                ballot,
                value,
            } => self.on_memory_accept(node, slot, PackedBallot::of(ballot), value),
            Fact::Led(ballot) => self.on_elected(node, PackedBallot::of(ballot)),
            Fact::Chosen { slot, value } => self.check_is_chosen(node, slot, value, committed),
            Fact::Applied { slot, value, .. } => self.check_is_chosen(node, slot, value, applied),
            Fact::Repairs { is_chosen } => {
                let finding = match replica_entry(&mut self.acceptors, node)?.open_repair {
                    Some(RepairStart::EarlierBoot) => self.close_earlier_repair(node),
                    Some(RepairStart::CurrentBoot) | None => Ok(()),
                };
                let acceptor = replica_entry(&mut self.acceptors, node)?;
                (acceptor.open_repair, acceptor.lost_only_chosen) =
                    (Some(RepairStart::CurrentBoot), is_chosen);
                finding
            }
            Fact::Repaired { ballot, below } => {
                self.on_repaired(node, PackedBallot::of(ballot), below)
            }
            Fact::Campaigned(_)
            | Fact::SteppedDown(_)
            | Fact::FellBack
            | Fact::Resumed
            | Fact::FoundDamage(_)
            | Fact::Decided { .. }
            | Fact::Installed { .. }
            | Fact::Executed { .. } => Ok(()),
        }
    }

    fn on_recovered(
        &mut self,
        node: Node,
        promised: PackedBallot,
        chosen_below: u64,
    ) -> CheckResult {
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        acceptor.promised_in_memory = promised;
        if !self.has_disk_reader {
            return Ok(());
        }
        self.checked += 1;
        if promised < acceptor.accepted {
            return Err(restart_below_accept(node, promised, acceptor.accepted));
        }
        if chosen_below > self.chosen_below {
            return Err(restart_with_unchosen_slot(node, self.chosen_below));
        }
        Ok(())
    }

    /// Ends a repair that a crash interrupted, once the replica has booted again.
    ///
    /// Without a durable snapshot the repair had no effect and excuses no missing accept. With one,
    /// the repair was complete. The lost accepts were at or below the replica's promise, so the
    /// first leader with a higher ballot bounds them. If the log showed that they were all in
    /// chosen slots, the repair may not have needed that leader.
    fn close_earlier_repair(&mut self, node: Node) -> CheckResult {
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        acceptor.open_repair = None;
        let Some(from) = acceptor.repair_snapshot.take() else {
            return Ok(());
        };
        let promised = acceptor.promised;
        let above = self
            .leader_ballots
            .iter()
            .copied()
            .find(|ballot| *ballot > promised);
        if acceptor.lost_only_chosen {
            let perhaps = above.map(|ballot| LostAccepts {
                ballot,
                from,
                is_uncertain: true,
            });
            acceptor.lost_accepts = perhaps.or(acceptor.lost_accepts);
            return Ok(());
        }
        above.map_or(Ok(()), |ballot| self.on_repaired(node, ballot, from))
    }

    /// Checks the end of a repair, after which the replica counts towards quorums again. No chosen
    /// value may depend on the accepts that it lost.
    ///
    /// `ballot` is that of the leader which the repair relied on, and the replica has recovered all
    /// slots below `below`. A `ballot` of `NONE` means that the log itself showed the lost accepts
    /// to be in those slots. The slots must then be chosen, and no missing accept is excused.
    fn on_repaired(&mut self, node: Node, ballot: PackedBallot, below: u64) -> CheckResult {
        self.checked += 1;
        let chosen_below = self.chosen_below;
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        (acceptor.open_repair, acceptor.repair_snapshot) = (None, None);
        if ballot == PackedBallot::NONE {
            return if below > chosen_below {
                Err(repair_with_unchosen_slot(node, chosen_below))
            } else {
                Ok(())
            };
        }
        acceptor.lost_accepts = Some(LostAccepts {
            ballot,
            from: below,
            is_uncertain: false,
        });
        if acceptor.promised >= ballot {
            return Err(repair_from_old_leader(node, ballot, acceptor.promised));
        }
        let is_chosen_earlier = |(_, chosen): &(u64, &Chosen)| {
            chosen.ballot > PackedBallot::NONE && chosen.ballot < ballot
        };
        match self.chosen.range(below, u64::MAX).find(is_chosen_earlier) {
            Some((slot, chosen)) => Err(repair_misses_chosen_slot(
                node,
                ballot,
                below,
                slot,
                chosen.ballot,
            )),
            None => Ok(()),
        }
    }

    /// Returns whether a completed repair excuses `node` for losing its accept for `slot` at
    /// `ballot`.
    pub fn may_have_lost(&self, node: Node, slot: u64, ballot: PackedBallot) -> bool {
        self.lost_accepts(node, slot, ballot).is_some()
    }

    fn lost_accepts(&self, node: Node, slot: u64, ballot: PackedBallot) -> Option<LostAccepts> {
        let acceptor = self.acceptors.get(usize::from(node.0))?;
        let covers = |lost: &LostAccepts| ballot < lost.ballot && slot >= lost.from;
        acceptor.lost_accepts.filter(covers)
    }

    /// Checks an accept that a replica reported making in memory.
    fn on_memory_accept(
        &mut self,
        node: Node,
        slot: u64,
        ballot: PackedBallot,
        value: u64,
    ) -> CheckResult {
        let acceptor = replica_entry(&mut self.acceptors, node)?;
        let memory = acceptor.promised_in_memory;
        acceptor.promised_in_memory = memory.max(ballot);
        if ballot < memory {
            return Err(accept_below_promise(node, slot, ballot, memory));
        }
        if self.leader_ballots.binary_search(&ballot).is_err() {
            return Err(accept_without_leader(node, slot, ballot));
        }
        if ballot.owner() == node {
            return self.propose(node, accepted, slot, ballot, value).map(drop);
        }
        self.checked += 1;
        self.check_against_chosen(node, accepted, slot, ballot, value)?;
        match self.tallies.proposed(slot, ballot) {
            Some(other) if other != value => {
                Err(two_values_at_ballot(node, accepted(), slot, ballot))
            }
            _ => Ok(()),
        }
    }

    /// Checks a replica's report that it completed phase 1 at `ballot`.
    fn on_elected(&mut self, node: Node, ballot: PackedBallot) -> CheckResult {
        self.checked += 1;
        if let Err(at) = self.leader_ballots.binary_search(&ballot) {
            self.leader_ballots.insert(at, ballot);
        }
        if !self.has_disk_reader {
            return Ok(());
        }
        let epochs = &self.epochs;
        epochs.check_has_begun(ballot, || became_leader(node))?;
        let acceptors = self.acceptors.iter().enumerate();
        let promised = acceptors.filter(|(_, acceptor)| acceptor.promised >= ballot);
        let erased = epochs.disks().erased_with_promise(ballot);
        let promised = promised.fold(erased, |disks, (bit, _)| disks | 1 << bit);
        let quorum = epochs.quorum(ballot);
        if !quorum.is_reached(promised) {
            let (some, all) = (quorum.count(promised), quorum.voters);
            return Err(leader_without_quorum(node, ballot, some.into(), all.into()));
        }
        Ok(())
    }

    /// Checks that a value which a replica committed or applied is the chosen one.
    fn check_is_chosen(&mut self, node: Node, slot: u64, value: u64, verb: Verb) -> CheckResult {
        if !self.has_disk_reader {
            return Ok(());
        }
        self.checked += 1;
        match self.chosen(slot) {
            Some(chosen) if chosen == value => Ok(()),
            Some(_) => Err(learned_wrong_value(node, verb(), slot)),
            None => Err(learned_unchosen_slot(node, verb(), slot)),
        }
    }
}

#[cfg(test)]
mod tests;
