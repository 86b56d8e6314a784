//! The injectable bugs of an application that uses `raft`. The kit adds its own generic bugs.

use synod_sim::prelude::BugInfo;

pub const BUGS: [BugInfo; 5] = [
    LEASE_READS,
    TICKS_WHILE_SAVING,
    FIRST_VOTERS_AGAIN,
    SOLE_VOTER_SENDS_AT_ONCE,
    DEMOTED_LEADER_READS,
];

pub const LEASE_READS: BugInfo = BugInfo::application_bug(
    "lease-reads",
    "stale-read",
    "The leader serves reads from its lease, which outlasts a partition by up to two election \
     timeouts.",
    "the warning in the documentation of `ReadOnlyOption`",
);
pub const TICKS_WHILE_SAVING: BugInfo = BugInfo::application_bug(
    "ticks-while-saving",
    "panic",
    "A replica ticks while it waits for its disk, so it may campaign before a snapshot is durable.",
    "reports/findings/raft-campaign-during-snapshot.md",
);
pub const FIRST_VOTERS_AGAIN: BugInfo = BugInfo::application_bug(
    "first-voters-again",
    "split-brain",
    "Snapshots record the initial voters instead of the current ones (`subject.voters=changing`).",
    "an application that does not store the result of `apply_conf_change`",
);
pub const SOLE_VOTER_SENDS_AT_ONCE: BugInfo = BugInfo::application_bug(
    "sole-voter-sends-at-once",
    "divergence",
    "A leader that is the only voter sends `messages` before its term is durable, as raft allows.",
    "reports/findings/raft-sole-voter.md",
);
pub const DEMOTED_LEADER_READS: BugInfo = BugInfo::application_bug(
    "demoted-leader-reads",
    "stale-read",
    "A leader that was demoted to a learner, leaving one voter, keeps leading, as raft allows.",
    "reports/findings/raft-demoted-leader-reads.md",
);
