//! The counters of a run: how often each kind of fault took effect, and how often each milestone
//! was reached. They count actual effects, not planned faults.

use std::collections::BTreeMap;

use synod_adapter::process::{FactLevel, Subject};
use synod_reports::record::Costs;

macro_rules! counted {
    ($(#[$docs:meta])* $name:ident { $($(#[$doc:meta])+ $variant:ident = $text:literal,)+ }) => {
        $(#[$docs])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum $name {
            $($(#[$doc])+ $variant,)+
        }

        impl $name {
            /// All variants, in the order of their declaration.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// Returns the name that results and scenarios use.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }

            /// Returns the variant that has `name`.
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|variant| variant.name() == name)
            }
        }
    };
}

counted! {
    /// An effect of a fault. A run counts how often each effect occurred.
    Effect {
        /// A partition dropped a message, or blocked it on a session link.
        Partition = "partition",
        /// A clogged link held a message.
        Clog = "clog",
        /// A slow link delayed a message.
        SlowLink = "slow-link",
        /// A message waited behind earlier messages on a link with limited bandwidth.
        NetworkQueue = "network.queue",
        /// A background fault dropped a message, or forced its retransmission on a session link.
        NetworkLoss = "network.loss",
        /// A duplicate from a background fault was delivered.
        NetworkDuplicate = "network.duplicate",
        /// A message that a background fault had corrupted was delivered.
        NetworkCorrupt = "network.corrupt",
        /// A targeted fault dropped a message.
        Lose = "lose",
        /// A duplicate from a targeted fault was delivered.
        Duplicate = "duplicate",
        /// A targeted fault corrupted a message, which was delivered or, on an ordered link, dropped.
        Corrupt = "corrupt",
        /// A targeted fault delayed a message.
        Delay = "delay",
        /// A message arrived late because a targeted fault had held it back.
        HoldBack = "hold-back",
        /// A message arrived out of order on its link.
        Reorder = "reorder",
        /// A session between two running replicas broke.
        Disconnect = "disconnect",
        /// A running process was killed.
        Kill = "kill",
        /// A replica lost power while its process was running.
        PowerLoss = "power-loss",
        /// Only part of a write survived a crash.
        TornWrite = "torn-write",
        /// A power loss discarded an unsynced sector.
        LostSectors = "lost-sectors",
        /// A power loss undid an unsynced creation, rename or removal of a file.
        LostNames = "lost-names",
        /// A process crashed between two outputs of one step.
        DiedInStep = "died-in-step",
        /// A process crashed just before an output that matched a trigger.
        DiedAtMoment = "died-at-moment",
        /// A process crashed during its recovery.
        DiedInRecovery = "died-in-recovery",
        /// A replica reacted to a `campaign` command.
        Campaign = "campaign",
        /// A replica reacted to a `snapshot` command.
        Snapshot = "snapshot",
        /// A membership change took effect.
        Reconfigure = "reconfigure",
        /// The operator formatted a disk for a new member.
        Replace = "replace",
        /// A founder's disk was formatted again under its old identity.
        Reformat = "reformat",
        /// A replica got the newest software.
        Upgrade = "upgrade",
        /// A replica got older software.
        Rollback = "rollback",
        /// The cluster version rose.
        RaiseVersion = "raise-version",
        /// A leader received a `transfer` command.
        Transfer = "transfer",
        /// An input was delayed because its process was paused.
        Pause = "pause",
        /// The first step after a pause used a clock reading from before the pause.
        StaleSample = "stale-sample",
        /// A step took simulated time.
        SlowCpu = "slow-cpu",
        /// An fsync of a file or of the directory failed.
        SyncFailure = "sync-failure",
        /// A write, truncation, creation, rename or removal failed.
        WriteFailure = "write-failure",
        /// A read or a directory listing failed.
        ReadFailure = "read-failure",
        /// A disk operation failed for lack of space.
        DiskFull = "disk-full",
        /// A disk operation had added latency.
        SlowDisk = "slow-disk",
        /// A stalled disk held back the completion of an operation.
        DiskStall = "disk-stall",
        /// A synced sector was corrupted.
        BitRot = "bit-rot",
        /// A sector became unreadable.
        SectorError = "sector-error",
        /// A misdirected write became visible, at its intended and its actual location.
        MisdirectedWrite = "misdirected-write",
        /// A disk that had files was replaced by an empty disk.
        DiskLoss = "disk-loss",
        /// A replica's state was changed without a command.
        Diverge = "diverge",
        /// A running process was asked to stop.
        Stop = "stop",
        /// A process that reads the wall clock took a step after that clock had jumped.
        ClockJump = "clock-jump",
        /// A process took a step after the rate of its clocks had changed.
        ClockDrift = "clock-drift",
        /// An override matched a message or a disk operation.
        Override = "override",
        /// A write stayed in flight after its process was killed.
        LateWrites = "late-writes",
        /// A power loss discarded a word of persistent memory that was not durable.
        LostWords = "lost-words",
        /// A client started an extra operation.
        Burst = "burst",
    }
}

counted! {
    /// A coverage marker: an event that some runs of a scenario should reach.
    Milestone {
        /// A different replica became leader.
        LeaderChanged = "leader-changed",
        /// A replica campaigned at a higher ballot than in any of its earlier campaigns.
        Campaigned = "campaigned",
        /// A replica acted as leader at a new ballot.
        Elected = "elected",
        /// A deposed replica still acted as leader while the leader of a higher ballot was running.
        TwoLeadersAlive = "two-leaders-alive",
        /// A replica other than the leader served a linearizable read.
        FollowerRead = "follower-read",
        /// A read at a log position or with a staleness bound missed an operation that had completed.
        StaleRead = "stale-read",
        /// A leader relied on its lease to serve a read.
        LeaseRead = "lease-read",
        /// A leader gave up its lease before it had expired.
        LeaseReleased = "lease-released",
        /// A leader gave up its lease as it proposed a membership change.
        LeaseReleasedForChange = "lease-released-for-change",
        /// A replica withheld its promise from a candidate while another replica held a lease.
        PrepareDuringLease = "prepare-during-lease",
        /// A replica became ready after a restart while another replica held a lease.
        RestartDuringLease = "restart-during-lease",
        /// The receiver of a `transfer` became leader within the minimum election timeout.
        LeadershipTransferred = "leadership-transferred",
        /// A leader started to hand over, on request or to a preferred replica.
        HandoverStarted = "handover-started",
        /// A leader gave up a handover, because its target did not take over in time.
        HandoverTimedOut = "handover-timed-out",
        /// A replica learned that a quorum has its state digest.
        StateVerified = "state-verified",
        /// A replica learned that a voter has another state digest, before a quorum had decided.
        StateDisputed = "state-disputed",
        /// The engine reported that a membership change is complete.
        ChangeCompleted = "change-completed",
        /// A different replica became leader while a proposed membership change was undecided.
        LeaderChangedDuringChange = "leader-changed-during-change",
        /// A replica received a membership change that names an earlier epoch.
        StaleChangeSent = "stale-change-sent",
        /// A membership change removed the leader from the voters.
        LeaderRemoved = "leader-removed",
        /// A membership change made a learner a voter.
        LearnerPromoted = "learner-promoted",
        /// A membership change kept none of the voters.
        DisjointChange = "disjoint-change",
        /// The membership changed while a replica was repairing its log, and the repair finished.
        RepairedAcrossChange = "repaired-across-change",
        /// A recovery truncated a torn write at the end of the log.
        TornTailCut = "torn-tail-cut",
        /// A recovery found committed slots on disk.
        RecoveredWithLog = "recovered-with-log",
        /// A message was delivered after its sender had restarted.
        StaleMessageDelivered = "stale-message-delivered",
        /// A client retried a request.
        ClientRetried = "client-retried",
        /// A client sent a request to two replicas at once.
        ClientDuplicated = "client-duplicated",
        /// A client gave up on a request that may or may not have taken effect.
        UnknownOutcome = "unknown-outcome",
        /// A request was refused in a way that proves that it had no effect.
        DefiniteRefusal = "definite-refusal",
        /// A client opened a new session after it had lost one.
        SessionReopened = "session-reopened",
        /// A replica became ready after a restart.
        Rejoined = "rejoined",
        /// A process halted itself.
        Halted = "halted",
        /// A replica that had halted was restarted, and halted again before it was ready.
        StayedHalted = "stayed-halted",
        /// A lagging replica installed a snapshot from a peer.
        SnapshotInstalled = "snapshot-installed",
        /// A replica installed a snapshot while it had accepts in slots beyond the snapshot.
        InstalledBeforeVotes = "installed-before-votes",
        /// A replica whose newest snapshot was corrupt recovered from the previous snapshot.
        FellBack = "fell-back",
        /// A boot continued from the last commit of a state machine that persists itself.
        StateResumed = "state-resumed",
        /// A snapshot transfer that one peer had started was continued by another peer.
        TransferResumed = "transfer-resumed",
        /// A running replica found one of its files corrupt, and replaced it.
        DamageFound = "damage-found",
        /// A replica with a corrupt log finished its repair, and takes part in quorums again.
        Repaired = "repaired",
        /// A repair restored a committed slot in which the replica had lost a durable accept.
        LostVoteRepaired = "lost-vote-repaired",
        /// A new leader found an undecided membership change in phase 1, and proposed it again.
        StopRecovered = "stop-recovered",
        /// A new leader found a void membership change in phase 1, and replaced it by a no-op.
        StopVoided = "stop-voided",
        /// A replica took a changed membership from a snapshot: a peer's, or its own at boot.
        ConfigurationFromSnapshot = "configuration-from-snapshot",
        /// A removed member learned that the cluster no longer needs it.
        MemberDismissed = "member-dismissed",
    }
}

impl Milestone {
    /// Returns whether a run of `subject` can report this milestone at all.
    pub fn can_show(self, subject: &dyn Subject) -> bool {
        match self {
            Self::LeaderChanged | Self::Elected | Self::TwoLeadersAlive => subject.has_leader(),
            Self::Campaigned => subject.has_leader() && subject.reader().is_some(),
            Self::LeadershipTransferred => subject.transfers_leadership(),
            Self::LeaseRead
            | Self::LeaseReleased
            | Self::LeaseReleasedForChange
            | Self::PrepareDuringLease
            | Self::RestartDuringLease => {
                subject.has_leases() && subject.tells_facts() == FactLevel::All
            }
            Self::HandoverStarted | Self::HandoverTimedOut if !subject.transfers_leadership() => {
                false
            }
            Self::StateVerified | Self::StateDisputed if !subject.detects_divergence() => false,
            Self::SessionReopened => subject.dialect().register(0).is_some(),
            _ => !self.is_seen_in_facts() || subject.tells_facts() == FactLevel::All,
        }
    }

    /// Returns whether only instrumentation events show this milestone, so that its count depends
    /// on whether a run collects them.
    pub const fn is_seen_in_facts(self) -> bool {
        matches!(
            self,
            Self::TornTailCut
                | Self::RecoveredWithLog
                | Self::SnapshotInstalled
                | Self::RepairedAcrossChange
                | Self::InstalledBeforeVotes
                | Self::FellBack
                | Self::LeaseRead
                | Self::LeaseReleased
                | Self::LeaseReleasedForChange
                | Self::PrepareDuringLease
                | Self::RestartDuringLease
                | Self::StateResumed
                | Self::HandoverStarted
                | Self::HandoverTimedOut
                | Self::StateVerified
                | Self::StateDisputed
                | Self::TransferResumed
                | Self::DamageFound
                | Self::Repaired
                | Self::LostVoteRepaired
                | Self::StopRecovered
                | Self::StopVoided
                | Self::ConfigurationFromSnapshot
                | Self::MemberDismissed
        )
    }
}

/// The counters of one run.
#[derive(Clone, Debug)]
pub(crate) struct RunCounters {
    /// The number of scheduled events that were handled.
    pub events: u64,
    /// The number of messages that replicas and clients received.
    pub delivered: u64,
    /// The messages and fsyncs of replicas. `ServiceStats` counts the acknowledged operations.
    pub costs: Costs,
    pub effects: [u64; Effect::ALL.len()],
    /// The effects of the kinds that have no [`Effect`], by name.
    pub named: BTreeMap<&'static str, u64>,
    pub milestones: [u64; Milestone::ALL.len()],
}

impl Default for RunCounters {
    fn default() -> Self {
        Self {
            events: 0,
            delivered: 0,
            costs: Costs::default(),
            effects: [0; Effect::ALL.len()],
            named: BTreeMap::new(),
            milestones: [0; Milestone::ALL.len()],
        }
    }
}

impl RunCounters {
    pub(crate) fn nonzero_effects(&self) -> impl Iterator<Item = (Effect, u64)> {
        let counts = Effect::ALL.iter().copied().zip(self.effects);
        counts.filter(|(_, count)| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use synod_scenario::fault::{Fault, ReleaseEvent};
    use synod_scenario::value::Keyword;

    #[test]
    fn hold_back_conditions_are_named_after_milestones() {
        for (name, until) in ReleaseEvent::WORDS {
            assert_eq!(
                Milestone::named(name).is_none(),
                matches!(until, ReleaseEvent::End | ReleaseEvent::Healed),
                "{name}"
            );
        }
    }

    #[test]
    fn every_fault_kind_has_a_counter() {
        for kind in [
            "clog",
            "slow-link",
            "lose",
            "duplicate",
            "corrupt",
            "delay",
            "hold-back",
            "partition",
            "kill",
            "power-loss",
            "campaign",
            "snapshot",
            "pause",
            "slow-cpu",
            "sync-failure",
            "write-failure",
            "read-failure",
            "disk-full",
            "slow-disk",
            "late-writes",
            "disk-stall",
            "bit-rot",
            "sector-error",
            "misdirected-write",
            "disk-loss",
            "diverge",
            "clock-jump",
            "clock-drift",
        ] {
            assert!(Effect::named(Fault::new(kind).kind()).is_some(), "{kind}");
        }
    }
}
