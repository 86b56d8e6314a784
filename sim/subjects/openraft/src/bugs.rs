//! Mistakes of a store that openraft does not prevent. Inject one with `--bug`.

use synod_sim::prelude::BugInfo;

pub const ALL: &[BugInfo] = &[FORGETS_COMMITTED, KEEPS_OLDER_SNAPSHOT];

pub const FORGETS_COMMITTED: BugInfo = BugInfo::application_bug(
    "forgets-committed",
    "stale-read",
    "The store omits the optional `save_committed`, and reads are served right after a restart.",
    "the default implementation of `save_committed`",
);

pub const KEEPS_OLDER_SNAPSHOT: BugInfo = BugInfo::application_bug(
    "keeps-older-snapshot",
    "durability-loss",
    "A snapshot that was still being built replaces a newer installed snapshot.",
    "openraft-memstore 0.9.25",
);
