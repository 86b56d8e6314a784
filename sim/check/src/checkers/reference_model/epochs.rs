//! The reference model's sequence of configurations, and the rules of Stoppable Paxos (Lamport,
//! Malkhi and Zhou, MSR-TR-2008-192) that end each of them.
//!
//! The model decodes stops from messages and disks, and begins an epoch once its stop and all
//! earlier slots are chosen. A replica's own report never changes the configuration.

use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::rc::Rc;

use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_adapter::process::{Reader, Stop};

use super::Verb;
use super::disks::Disks;
use crate::checkers::signal::{CheckResult, PackedBallot};
use crate::checkers::tallies::Tallies;
use crate::reason::FailureReason;

crate::reasons! {
    epoch_not_begun(action: Cause, ballot: Ballot, epoch: Number) =
        "{action} at ballot {ballot} of epoch {epoch}, but no quorum has chosen all slots up to \
         the stop that begins that epoch";
    value_behind_stop(node: Replica, verb: Cause, slot: Slot, ballot: Ballot, stop: Slot) =
        "{node} {verb} a value for slot {slot} at ballot {ballot}, behind the stop that ends its \
         epoch in slot {stop}";
    stop_before_value(node: Replica, verb: Cause, slot: Slot, ballot: Ballot, later: Slot) =
        "{node} {verb} a stop for slot {slot} at ballot {ballot}, but that ballot also has a \
         value for the later slot {later}";
    stop_chosen_before_value(slot: Slot, ballot: Ballot, later: Slot, other: Ballot) =
        "a stop was chosen for slot {slot} at ballot {ballot}, but the later slot {later} has a \
         value at ballot {other} of the same epoch";
    chosen_behind_stop(slot: Slot, ballot: Ballot, stop: Slot) =
        "slot {slot} was chosen at ballot {ballot}, behind the stop that ends its epoch in slot \
         {stop}";
    used_slot(node: Replica, verb: Cause, slot: Slot) = "{node} {verb} slot {slot}";
}

/// The majorities of one epoch's voters.
#[derive(Clone, Copy, Debug)]
pub struct Quorum {
    /// The disks of the voters, one bit each.
    pub disks: u64,
    /// The number of voters.
    pub voters: u32,
}

impl Quorum {
    /// Returns the number of voters among `disks`.
    #[inline]
    pub const fn count(self, disks: u64) -> u32 {
        (disks & self.disks).count_ones()
    }

    /// Returns whether `disks` include a majority of the voters.
    #[inline]
    pub const fn is_reached(self, disks: u64) -> bool {
        self.count(disks) > self.voters / 2
    }
}

/// A stop that a ballot of the epoch which it ends has proposed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProposedStop {
    pub epoch: u64,
    pub slot: u64,
    pub ballot: PackedBallot,
    pub value: u64,
}

/// An epoch that has begun.
#[derive(Clone, Debug)]
pub struct Epoch {
    pub configuration: Rc<Configuration>,
    pub first_slot: u64,
    pub quorum: Quorum,
    /// The chosen stop, with the lowest ballot at which it was chosen.
    end: Option<ProposedStop>,
}

/// The adapter's reader, which knows the epoch of each ballot.
#[derive(Clone, Copy)]
struct EpochReader(&'static dyn Reader);

impl fmt::Debug for EpochReader {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("EpochReader")
    }
}

/// The epochs of a run.
#[derive(Clone, Debug)]
pub struct Epochs {
    /// `None` if the membership is fixed.
    reader: Option<EpochReader>,
    /// Indexed by epoch, and never empty.
    begun: Vec<Epoch>,
    disks: Disks,
    /// The configuration that each known stop installs, by the stop's hash.
    stops: BTreeMap<u64, Rc<Configuration>>,
    proposed: Vec<ProposedStop>,
}

impl Epochs {
    /// Creates the first epoch, whose voters are `founders`. Without a `reader`, it never ends.
    pub fn new(replicas: u8, founders: &[Node], reader: Option<&'static dyn Reader>) -> Self {
        let voters = founders.iter().map(|node| Member::new(*node, 0)).collect();
        let mut epochs = Self {
            reader: reader.map(EpochReader),
            begun: Vec::new(),
            disks: Disks::new(replicas, founders),
            stops: BTreeMap::new(),
            proposed: Vec::new(),
        };
        epochs.begin(Rc::new(Configuration::new(0, 0, voters, Vec::new())), 0);
        epochs
    }

    /// Returns whether the run can change its membership.
    #[inline]
    pub const fn can_change(&self) -> bool {
        self.reader.is_some()
    }

    /// Returns the number of the epoch to which `ballot` belongs.
    #[inline]
    pub fn number_of(&self, ballot: PackedBallot) -> u64 {
        let reader = self.reader;
        reader.map_or(0, |reader| reader.0.epoch(ballot.pair()))
    }

    /// Returns the number of the epoch that `configuration` begins.
    pub fn number_for(&self, configuration: &Configuration) -> u64 {
        let reader = self.reader;
        reader.map_or(configuration.epoch, |it| it.0.ballot_epoch(configuration))
    }

    /// Returns the epoch with this number, if it has begun.
    #[inline]
    pub fn get(&self, number: u64) -> Option<&Epoch> {
        self.begun.get(usize::try_from(number).ok()?)
    }

    /// Returns the epoch to which `ballot` belongs, if it has begun.
    #[inline]
    pub fn of(&self, ballot: PackedBallot) -> Option<&Epoch> {
        self.get(self.number_of(ballot))
    }

    /// Returns the quorum of `ballot`. No set of disks is a quorum of an epoch that has not begun.
    #[inline]
    pub fn quorum(&self, ballot: PackedBallot) -> Quorum {
        let (disks, voters) = (0, 0);
        self.of(ballot)
            .map_or(Quorum { disks, voters }, |epoch| epoch.quorum)
    }

    /// Returns the number of the epoch of a state that has applied the slots below `slot`.
    pub fn number_at(&self, slot: u64) -> u64 {
        self.begun.partition_point(|epoch| epoch.first_slot <= slot) as u64 - 1
    }

    /// Returns whether an accept at `earlier` belongs to an epoch before that of `ballot`. If such
    /// an accept is not for the chosen value, it lies behind a stop and can never be chosen.
    #[inline]
    pub fn is_superseded(&self, earlier: PackedBallot, ballot: PackedBallot) -> bool {
        self.number_of(earlier) < self.number_of(ballot)
    }

    /// Returns whether the process on `node` takes itself for a voter of the epoch of `ballot`.
    pub fn is_voter(&self, node: Node, ballot: PackedBallot) -> bool {
        self.of(ballot).is_some_and(|epoch| {
            let mut voters = epoch.configuration.voters.iter();
            voters.any(|voter| self.disks.claims(node, *voter))
        })
    }

    /// Returns the epochs after the last one in which the process on `node` is a member, newest
    /// first.
    pub fn since_removal_of(&self, node: Node) -> impl Iterator<Item = &Epoch> {
        self.begun.iter().rev().take_while(move |epoch| {
            let mut members = epoch.configuration.members();
            !members.any(|member| self.disks.claims(node, member))
        })
    }

    pub const fn disks(&self) -> &Disks {
        &self.disks
    }

    /// Changes the disks, and then finds the disks of each epoch's voters again.
    pub fn update_disks<T>(&mut self, update: impl FnOnce(&mut Disks) -> T) -> T {
        let result = update(&mut self.disks);
        for epoch in &mut self.begun {
            epoch.quorum.disks = self.disks.bits(&epoch.configuration.voters);
        }
        result
    }

    /// Records the meaning of a value.
    pub fn add_stop(&mut self, stop: Stop) {
        let entry = self.stops.entry(stop.value);
        entry.or_insert_with(|| Rc::new(stop.next));
    }

    /// Returns whether `value` ends the epoch of `ballot`.
    pub fn is_stop(&self, ballot: PackedBallot, value: u64) -> bool {
        let next = self.stops.get(&value);
        next.is_some_and(|next| {
            self.number_for(next).checked_sub(1) == Some(self.number_of(ballot))
        })
    }

    /// Returns the stops that were proposed for slots below `slot` in the epoch of `ballot`.
    pub fn stops_before(
        &self,
        slot: u64,
        ballot: PackedBallot,
    ) -> impl Iterator<Item = &ProposedStop> {
        let epoch = self.number_of(ballot);
        let stops = self.proposed.iter();
        stops.filter(move |stop| stop.epoch == epoch && stop.slot < slot)
    }

    /// Checks that the epoch of `ballot` has begun. `action` describes the use of the ballot.
    pub fn check_has_begun(
        &self,
        ballot: PackedBallot,
        action: impl FnOnce() -> FailureReason,
    ) -> CheckResult {
        match self.of(ballot) {
            Some(_) => Ok(()),
            None => Err(epoch_not_begun(action(), ballot, self.number_of(ballot))),
        }
    }

    /// Records a value that `node` proposed or accepted, and checks that it is not behind a stop.
    pub fn on_proposal(
        &mut self,
        tallies: &Tallies,
        (node, verb): (Node, Verb),
        (slot, ballot, value): (u64, PackedBallot, u64),
    ) -> CheckResult {
        self.check_has_begun(ballot, || used_slot(node, verb(), slot))?;
        let is_own = |stop: &ProposedStop| stop.ballot == ballot;
        let own = self.stops_before(slot, ballot).copied().find(is_own);
        let chosen = self.of(ballot).and_then(|epoch| epoch.end);
        let chosen = chosen.filter(|stop| stop.slot < slot && stop.ballot <= ballot);
        if let Some(stop) = own.or(chosen) {
            return Err(value_behind_stop(node, verb(), slot, ballot, stop.slot));
        }
        if !self.is_stop(ballot, value) {
            return Ok(());
        }
        let stop = self.stop_at(slot, ballot, value);
        if !self.proposed.contains(&stop) {
            self.proposed.push(stop);
        }
        match tallies.after(slot).find(|(_, it)| it.ballot == ballot) {
            Some((later, _)) => Err(stop_before_value(node, verb(), slot, ballot, later)),
            None => Ok(()),
        }
    }

    fn stop_at(&self, slot: u64, ballot: PackedBallot, value: u64) -> ProposedStop {
        ProposedStop {
            epoch: self.number_of(ballot),
            slot,
            ballot,
            value,
        }
    }

    /// Records that a quorum has accepted `value`, and checks that its epoch chooses nothing behind
    /// a stop.
    pub fn on_chosen(
        &mut self,
        tallies: &Tallies,
        (slot, ballot, value): (u64, PackedBallot, u64),
    ) -> CheckResult {
        let Some(&Epoch { end, quorum, .. }) = self.of(ballot) else {
            return Ok(());
        };
        if let Some(stop) = end.filter(|stop| stop.slot < slot) {
            return Err(chosen_behind_stop(slot, ballot, stop.slot));
        }
        if !self.is_stop(ballot, value) {
            return Ok(());
        }
        let stop = self.stop_at(slot, ballot, value);
        for (later, tally) in tallies.after(slot) {
            if self.number_of(tally.ballot) != stop.epoch {
                continue;
            }
            if quorum.is_reached(tally.voters) {
                return Err(chosen_behind_stop(later, tally.ballot, stop.slot));
            }
            if tally.ballot >= ballot {
                return Err(stop_chosen_before_value(slot, ballot, later, tally.ballot));
            }
        }
        let index = usize::try_from(stop.epoch).unwrap_or(usize::MAX);
        if let Some(epoch) = self.begun.get_mut(index) {
            epoch.end = end.filter(|end| end.ballot < ballot).or(Some(stop));
        }
        Ok(())
    }

    /// Extends the chosen prefix of the log by `value` in `slot`, which may begin the next epoch.
    pub fn on_prefix_chosen(&mut self, slot: u64, value: u64) {
        if let Some(next) = self.stops.get(&value)
            && self.number_for(next) == self.begun.len() as u64
        {
            self.begin(next.clone(), slot + 1);
        }
    }

    fn begin(&mut self, configuration: Rc<Configuration>, first_slot: u64) {
        let quorum = Quorum {
            disks: self.disks.bits(&configuration.voters),
            voters: u32::try_from(configuration.voters.len()).unwrap_or(u32::MAX),
        };
        self.begun.push(Epoch {
            configuration,
            first_slot,
            quorum,
            end: None,
        });
    }
}
