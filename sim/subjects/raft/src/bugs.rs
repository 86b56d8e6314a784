//! What can go wrong around raft, to be planted, beside what can around every service.

use synod_sim::prelude::Card;

pub const BUGS: [Card; 5] = [
    LEASE_READS,
    TICKS_WHILE_SAVING,
    FIRST_VOTERS_AGAIN,
    SOLE_VOTER_SENDS_AT_ONCE,
    DEMOTED_LEADER_READS,
];

pub const LEASE_READS: Card = Card::of_application(
    "lease-reads",
    "stale-read",
    "A leader answers reads by its lease. Cut off, it keeps that for up to two election timeouts.",
    "what the documentation of `ReadOnlyOption` warns of",
);
pub const TICKS_WHILE_SAVING: Card = Card::of_application(
    "ticks-while-saving",
    "panic",
    "Raft ticks while it waits for the disk: it may campaign before a snapshot is saved.",
    "reports/findings/raft-campaign-during-snapshot.md",
);
pub const FIRST_VOTERS_AGAIN: Card = Card::of_application(
    "first-voters-again",
    "split-brain",
    "Snapshots name the voters that the cluster began with (`subject.voters=changing`).",
    "an application that does not keep what `apply_conf_change` returns",
);
pub const SOLE_VOTER_SENDS_AT_ONCE: Card = Card::of_application(
    "sole-voter-sends-at-once",
    "divergence",
    "A leader that is the only voter sends `messages` before its term is stored, as raft allows.",
    "reports/findings/raft-sole-voter.md",
);
pub const DEMOTED_LEADER_READS: Card = Card::of_application(
    "demoted-leader-reads",
    "stale-read",
    "A leader that has left the votes to one other replica goes on leading, as raft lets it.",
    "reports/findings/raft-demoted-leader-reads.md",
);
