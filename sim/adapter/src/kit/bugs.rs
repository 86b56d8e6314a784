//! Application bugs that can be injected around any [`ReplicatedLog`](crate::ReplicatedLog).

use crate::process::BugInfo;

/// The bugs that the kit adds to every [`ReplicatedLog`](crate::ReplicatedLog).
pub const BUGS: [BugInfo; 3] = [MESSAGES_BEFORE_SYNC, APPLIES_TWICE, READS_ASK_NOBODY];

pub(super) const MESSAGES_BEFORE_SYNC: BugInfo = BugInfo::application_bug(
    "messages-before-sync",
    "durability-loss",
    "Messages and replies are sent before the state that they depend on is durable.",
    "storage layers whose writes return before they are durable",
);
pub(super) const APPLIES_TWICE: BugInfo = BugInfo::application_bug(
    "applies-twice",
    "exactly-once",
    "A retried request is executed once for each time that it was proposed.",
    "state machines without a reply cache",
);
pub(super) const READS_ASK_NOBODY: BugInfo = BugInfo::application_bug(
    "reads-ask-nobody",
    "stale-read",
    "Any replica serves reads from its local state, without confirming leadership.",
    "reads that bypass consensus, as in etcd's first releases (issue 741)",
);

impl BugInfo {
    /// Describes a bug in the application code around an engine, with difficulty `easy`.
    #[must_use]
    pub const fn application_bug(
        name: &'static str,
        class: &'static str,
        behaviour: &'static str,
        source: &'static str,
    ) -> Self {
        Self {
            name,
            component: "application",
            class,
            difficulty: "easy",
            behaviour,
            source,
        }
    }
}
