//! What can go wrong around every engine that only orders commands, to be planted.

use crate::process::Card;

/// All of them.
pub const BUGS: [Card; 3] = [MESSAGES_BEFORE_SYNC, APPLIES_TWICE, READS_ASK_NOBODY];

pub(super) const MESSAGES_BEFORE_SYNC: Card = Card::of_application(
    "messages-before-sync",
    "durability-loss",
    "Messages and answers are sent before what they rest on is on the disk.",
    "a storage whose writes return before they are durable",
);
pub(super) const APPLIES_TWICE: Card = Card::of_application(
    "applies-twice",
    "exactly-once",
    "A request that was proposed twice is done twice.",
    "a state machine without a memory of what it answered",
);
pub(super) const READS_ASK_NOBODY: Card = Card::of_application(
    "reads-ask-nobody",
    "stale-read",
    "A replica answers reads from what it has applied, whether it leads or not.",
    "reads that go past the engine, as in etcd's first releases (issue 741)",
);

impl Card {
    /// A bug of what an application builds around an engine. Such are easy to find.
    #[must_use]
    pub const fn of_application(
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
