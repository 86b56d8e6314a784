//! The engine settings that a scenario can vary.

use std::collections::BTreeMap;

use crate::time::Span;

/// Engine settings that scenarios vary; an engine that lacks one ignores it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Knobs {
    /// Undecided slots in flight.
    pub window: u32,
    /// Commands in a batch.
    pub batch: u32,
    /// How long a batch waits for company.
    pub batch_delay: Span,
    /// Commands that wait for a place in the window.
    pub queue: u32,
    /// Records that wait for the disk before no more are taken in.
    pub backlog: u32,
    /// Bytes of a log segment.
    pub segment: u32,
    /// So it is for a replica that has run before: its configuration has changed. 0: it has not.
    pub segment_after_restart: u32,
    /// Bytes of values in one message.
    pub message: u32,
    /// Sessions kept.
    pub sessions: u32,
    /// Slots between two snapshots; 0: none is taken for their sake.
    pub snapshot: u32,
    /// Bytes of applied values between two snapshots; 0: none is taken for their sake.
    pub snapshot_bytes: u32,
    /// Between two pieces of its files that it reads only to see whether they are intact; 0: it reads
    /// none.
    pub scrub: Span,
    /// What its disk writes as one, in bytes: 512 to 4,096, a power of two. A power loss that catches it
    /// at that may take what else is in the block.
    pub block: u32,
    /// Shortest and longest election timeout.
    pub election_timeout: (Span, Span),
    /// Between heartbeats.
    pub heartbeat: Span,
    /// Before an unanswered message is sent again.
    pub retransmit: Span,
    /// What `[subject]` says: settings that one engine alone has, by name.
    pub own: BTreeMap<String, String>,
}

impl Default for Knobs {
    fn default() -> Self {
        Self {
            window: 16,
            batch: 16,
            batch_delay: Span(0),
            queue: 256,
            backlog: 4096,
            segment: 1 << 14,
            segment_after_restart: 0,
            message: 1 << 14,
            sessions: 64,
            snapshot: 64,
            snapshot_bytes: 0,
            scrub: Span(0),
            block: 512,
            election_timeout: (Span::from_millis(150), Span::from_millis(300)),
            heartbeat: Span::from_millis(25),
            retransmit: Span::from_millis(60),
            own: BTreeMap::new(),
        }
    }
}

/// A setting that one engine has and others do not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OwnSetting {
    /// Its key in `[subject]`; `name` is taken.
    pub name: &'static str,
    /// What it can be, the usual first.
    pub values: &'static [&'static str],
    /// What it does.
    pub doc: &'static str,
}
