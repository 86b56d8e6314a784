//! The engine settings that a scenario can vary.

use std::collections::BTreeMap;

use crate::reads::ReadSettings;
use crate::time::Span;

/// The engine settings that a scenario can vary. An engine ignores those that it does not have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EngineSettings {
    /// The maximum number of slots that are proposed but not yet chosen.
    pub window: u32,
    /// The maximum number of commands in a batch.
    pub batch: u32,
    /// How long a batch that is not full waits for more commands.
    pub batch_delay: Span,
    /// The maximum number of commands that wait for a free slot in the window.
    pub queue: u32,
    /// The number of log records waiting for the disk at which a replica stops taking more.
    pub backlog: u32,
    /// The size of a log segment in bytes.
    pub segment: u32,
    /// The segment size in bytes from a replica's second boot on, to simulate a changed
    /// configuration. With 0, the size does not change.
    pub segment_after_restart: u32,
    /// The bytes of persistent memory that hold the log, or `None` for a log in files.
    pub ring: Option<u32>,
    /// The maximum number of value bytes in one message.
    pub message: u32,
    /// The maximum number of client sessions that a replica keeps.
    pub sessions: u32,
    /// The number of applied slots that triggers a snapshot. 0 disables this trigger.
    pub snapshot: u32,
    /// The number of applied value bytes that triggers a snapshot. 0 disables this trigger.
    pub snapshot_bytes: u32,
    /// The interval between background reads that check files for corruption. 0 disables them.
    pub scrub: Span,
    /// The lease and the drift bound.
    pub reads: ReadSettings,
    /// The disk's physical block size in bytes, a power of two from 512 to 4,096. A power loss
    /// during a write may destroy the other data in the same block.
    pub block: u32,
    /// The minimum and maximum election timeout.
    pub election_timeout: (Span, Span),
    /// The interval between heartbeats.
    pub heartbeat: Span,
    /// How long to wait before retransmitting an unanswered message.
    pub retransmit: Span,
    /// The values of the engine-specific options in the scenario's `[subject]` table, by name.
    pub own: BTreeMap<String, String>,
}

impl Default for EngineSettings {
    fn default() -> Self {
        Self {
            window: 16,
            batch: 16,
            batch_delay: Span(0),
            queue: 256,
            backlog: 4096,
            segment: 1 << 14,
            segment_after_restart: 0,
            ring: None,
            message: 1 << 14,
            sessions: 64,
            snapshot: 64,
            snapshot_bytes: 0,
            scrub: Span(0),
            reads: ReadSettings::default(),
            block: 512,
            election_timeout: (Span::from_millis(150), Span::from_millis(300)),
            heartbeat: Span::from_millis(25),
            retransmit: Span::from_millis(60),
            own: BTreeMap::new(),
        }
    }
}

/// An engine-specific option. Scenarios set it in `[subject]`, and the command line with
/// `--set subject.NAME=VALUE`.
///
/// The default suite draws from all values, so each must be a correct use of the engine. A mistake
/// belongs in [`Subject::bugs`](crate::Subject::bugs).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SubjectOption {
    /// The option's key in `[subject]`. The key `name` is reserved.
    pub name: &'static str,
    /// The allowed values, the default first.
    pub values: &'static [&'static str],
    /// A description of the option, for users.
    pub doc: &'static str,
}
