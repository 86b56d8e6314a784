//! Eras: moving to a new membership, and keeping the ballots of different eras apart.
//!
//! A replica takes part in the ballots of an era only while its applied state is in that era, and
//! only as a member. Every promise and accept at a ballot therefore comes from a member of that
//! ballot's era, even if an earlier or later member has the same address.
//!
//! A replica promises and accepts in an era only once its log durably holds all earlier slots. Its
//! promise shuts out the previous era, so it must be able to tell its peers how that era ended, even
//! after a restart. As a result, an era has a leader only after a quorum of its voters holds the
//! state.

use super::members::Members;
use crate::membership::ChangeProgress;
use crate::replica::prelude::*;
use crate::replica::storage::log_state::LogState;

/// A replica's progress into its current era, and its knowledge of later eras.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Eras {
    activation: Activation,
    /// Whether this replica campaigns without a timeout: it led when the previous era ended, or a leader that
    /// has left named it.
    is_first_candidate: bool,
    /// The highest prepare that came before this replica could answer it, with its first slot.
    early_prepare: Option<(Ballot, Slot)>,
    /// The latest era that a peer has shown.
    latest: Era,
    /// The latest era that is known to have had a leader. The founding era counts as such.
    established: Era,
    /// Whether this replica knows that it was removed and is no longer needed.
    is_dismissed: bool,
    /// The peers that have sent a message since this replica fell behind its cluster's era. Its own
    /// membership may list only peers that are long gone.
    informers: NodeSet,
}

/// Whether the slots before the current era are durable in this replica's files.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Activation {
    /// The commit index has yet to be logged.
    Unlogged,
    /// The commit index is in this record, which is not durable yet.
    Logging(Lsn),
    #[default]
    Durable,
}

/// What a replica must do to take part in a new era.
pub(crate) enum EraAction {
    /// Only a snapshot can make the earlier slots durable.
    TakeSnapshot,
    /// Answer the prepare from this slot on, which came too early.
    Promise(Ballot, Slot),
    /// Campaign without a timeout.
    Campaign,
}

impl Eras {
    pub const fn established(&self) -> Era {
        self.established
    }

    pub const fn is_dismissed(&self) -> bool {
        self.is_dismissed
    }

    pub const fn standing(&self, members: &Members) -> Standing {
        if self.is_dismissed {
            Standing::Removed
        } else {
            members.standing()
        }
    }

    /// Whether the slots before the current era are durable.
    #[inline]
    pub fn is_active(&self) -> bool {
        self.activation == Activation::Durable
    }

    /// Notes that `era` has had a leader. Returns whether that is news.
    #[inline]
    pub fn establish(&mut self, era: Era) -> bool {
        let known = self.established;
        self.established = known.max(era);
        era > known
    }

    /// Notes that this replica is no longer needed. Returns whether that is news.
    pub const fn dismiss(&mut self) -> bool {
        !std::mem::replace(&mut self.is_dismissed, true)
    }

    #[inline]
    pub fn on_message(&mut self, from: NodeId) {
        if !self.informers.is_empty() {
            self.informers.insert(from);
        }
    }

    /// Keeps a prepare that this replica cannot answer yet.
    pub fn defer_prepare(&mut self, ballot: Ballot, from: Slot) {
        self.early_prepare = self.early_prepare.max(Some((ballot, from)));
    }

    /// The peers to ask for chosen values.
    pub fn catch_up_sources(&self, core: &Core<impl Probe>) -> NodeSet {
        let known = match self.informers {
            informers if informers.is_empty() => core.members.contacts(),
            informers => informers,
        };
        known.union(core.chosen_log.source().into_iter().collect())
    }

    /// Whether this replica waits to be added, and no member has contacted it in this boot.
    pub fn is_isolated_spare(&self, core: &Core<impl Probe>) -> bool {
        core.members.standing() == Standing::Joining && self.informers.is_empty()
    }

    /// Whether this replica takes part in `ballot`, apart from having its earlier slots durable.
    #[inline]
    fn takes_part_in(&self, ballot: Ballot, core: &Core<impl Probe>) -> bool {
        // A corrupt log can leave the applied state in an earlier era than the promise.
        let era = core.members.era();
        ballot.era() == era
            && core.promised().era() <= era
            && core.members.is_member()
            && !self.is_dismissed
    }

    /// Whether this replica may run a pre-vote. A learner does, because the replies let it catch up
    /// while it hears no leader.
    pub const fn may_start_pre_vote(&self, core: &Core<impl Probe>) -> bool {
        core.members.is_member() && !self.is_dismissed
    }

    /// Whether this replica may become a candidate at `ballot`.
    pub fn may_campaign(&self, ballot: Ballot, core: &Core<impl Probe>) -> bool {
        self.takes_part_in(ballot, core) && core.members.is_voter() && self.is_active()
    }

    /// Whether the roles may handle a message at `ballot`.
    #[inline]
    pub fn admits(&self, ballot: Ballot, needs_durable: bool, core: &mut Core<impl Probe>) -> bool {
        let is_ready = self.is_active() || !needs_durable;
        let is_ready = core.flip(Bug::EraJoinedBeforeDurable, is_ready, true);
        let takes_part = self.takes_part_in(ballot, core) && is_ready;
        core.flip(Bug::OldConfigMessageAccepted, takes_part, true)
    }

    /// Notes that the state of `peer` is in `era`.
    pub fn on_peer_era(&mut self, peer: NodeId, era: Era, core: &Core<impl Probe>) {
        self.latest = self.latest.max(era);
        if era > core.members.era() || !core.members.is_member() {
            self.informers.insert(peer);
        }
    }

    /// Whether the current era or a later one has had a leader.
    pub fn is_established(&self, core: &Core<impl Probe>) -> bool {
        self.established >= core.members.era()
    }

    /// Whether this replica was removed, and a quorum of the new voters holds the state.
    pub fn is_unneeded(&self, core: &Core<impl Probe>) -> bool {
        core.members.standing() == Standing::Leaving && self.is_established(core)
    }

    pub fn change_progress(&self, core: &Core<impl Probe>) -> ChangeProgress {
        if self.is_established(core) {
            ChangeProgress::Complete
        } else {
            ChangeProgress::Chosen
        }
    }

    /// Notes that the applied state has entered a new era.
    pub fn enter(&mut self, is_first_candidate: bool, core: &Core<impl Probe>) {
        (self.activation, self.is_first_candidate) = (Activation::Unlogged, is_first_candidate);
        if core.members.era() >= self.latest && core.members.is_member() {
            self.informers = NodeSet::default();
        }
    }

    /// Notes that recovery has restored the state, which is durable unless the log is corrupt.
    pub fn restore(&mut self, is_durable: bool, core: &Core<impl Probe>) {
        if is_durable || core.members.era() == Era::FOUNDING {
            self.activation = Activation::Durable;
        }
    }

    /// Takes the next step towards making the slots before the current era durable.
    #[cold]
    pub fn advance(
        &mut self,
        log: &mut LogState,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> Option<EraAction> {
        // Later slots must not count: under load, each snapshot would make another one due.
        let is_logged = log.logged_chosen() >= core.members.current().first_slot;
        match self.activation {
            Activation::Unlogged if log.has_unlogged_values() && !is_logged => {
                return Some(EraAction::TakeSnapshot);
            }
            Activation::Unlogged => {
                log.log_commit(core.chosen_below(), core, fx);
                self.activation = Activation::Logging(core.outbox.last_record());
            }
            Activation::Logging(lsn) if core.outbox.is_record_durable(lsn) => {
                return self.activate(core);
            }
            Activation::Logging(_) | Activation::Durable => {}
        }
        None
    }

    fn activate(&mut self, core: &Core<impl Probe>) -> Option<EraAction> {
        self.activation = Activation::Durable;
        let era = core.members.era();
        let early = &mut self.early_prepare;
        let early = early.take_if(|(ballot, _)| ballot.era() <= era);
        let is_first_candidate = std::mem::take(&mut self.is_first_candidate);
        if let Some((ballot, slot)) = early.filter(|(ballot, _)| self.takes_part_in(*ballot, core))
        {
            return Some(EraAction::Promise(ballot, slot));
        }
        (is_first_candidate && !self.is_established(core)).then_some(EraAction::Campaign)
    }
}
