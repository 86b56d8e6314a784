//! The types, options and calls that are specific to openraft 0.9.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;

use openraft::{Config, EmptyNode, EntryPayload};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;

use crate::log::{Applied, COMPACTION, SNAPSHOTS};
use crate::runtime::Simulated;

openraft::declare_raft_types!(
    pub Types:
        D = ByteBuf,
        R = Applied,
        Node = EmptyNode,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = Simulated,
);

pub type Raft = openraft::Raft<Types>;
pub type Entry = openraft::Entry<Types>;
pub type LogId = openraft::LogId<u64>;
pub type Vote = openraft::Vote<u64>;
pub type Meta = openraft::SnapshotMeta<u64, EmptyNode>;
pub type Snapshot = openraft::Snapshot<Types>;
pub type Membership = openraft::Membership<u64, EmptyNode>;
pub type StoredMembership = openraft::StoredMembership<u64, EmptyNode>;

pub const NAME: &str = "openraft";
pub const SETTINGS: &[SubjectOption] = &[
    INSTALLATION,
    COMPACTION,
    SNAPSHOTS,
    TRANSFER,
    VOTERS,
    BATCHING,
];
pub const TRANSFERS_LEADERSHIP: bool = false;

const INSTALLATION: SubjectOption = SubjectOption {
    name: "installation",
    values: &["apart", "with-the-log"],
    doc: "Whether an installed snapshot becomes durable after the log purge that openraft issues \
          for it, as with separate files, or atomically with the purge.",
};

const TRANSFER: SubjectOption = SubjectOption {
    name: "transfer",
    values: &["whole", "chunked"],
    doc: "Whether the adapter sends a snapshot itself, or openraft's default transport does.",
};

/// The chunk size that selects the adapter's own transfer.
pub const WHOLE: usize = usize::MAX;

/// Adds the settings that only this release has.
pub fn complete_config(mut config: Config, setup: &Setup) -> Config {
    if setup.option(TRANSFER.name) == Some("chunked") {
        // openraft retransmits a chunk only after this time.
        config.install_snapshot_timeout = config.election_timeout_max;
    } else {
        config.snapshot_max_chunk_size = WHOLE as u64;
    }
    config
}

pub fn installs_apart(setup: &Setup) -> bool {
    setup.option(INSTALLATION.name) != Some("with-the-log")
}

/// Returns the entry that `Raft::initialize` would write.
pub fn first_entry(members: BTreeSet<u64>) -> Entry {
    let payload = EntryPayload::Membership(Membership::new(vec![members], ()));
    let log_id = LogId::default();
    Entry { log_id, payload }
}

pub fn leader(raft: &Raft) -> Option<u64> {
    raft.metrics().borrow().current_leader
}

/// Returns the last entry that each replica is known to have, if the metrics belong to `vote`.
pub fn replication(raft: &Raft, vote: &Vote) -> BTreeMap<u64, Option<LogId>> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow();
    let current = metrics
        .replication
        .as_ref()
        .filter(|_| metrics.vote == *vote);
    current.cloned().unwrap_or_default()
}

/// Returns the membership that openraft counts, if `last` is both its last and its last applied entry.
pub fn membership_at(raft: &Raft, last: LogId) -> Option<Membership> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow();
    let is_current =
        metrics.last_log_index == Some(last.index) && metrics.last_applied == Some(last);
    is_current.then(|| metrics.membership_config.membership().clone())
}

pub async fn campaign(raft: Raft) {
    drop(raft.trigger().elect().await);
}

/// Does nothing, because this release cannot transfer the leadership.
pub async fn transfer(_: Raft, _to: u64) {}

/// Returns the error with which openraft has stopped, if it has.
pub fn fatal_error(raft: &Raft) -> Option<impl std::fmt::Display> {
    raft.metrics().borrow().running_state.clone().err()
}

/// Confirms the leadership, and returns the exclusive read index.
pub async fn read_index(raft: &Raft) -> Option<u64> {
    let (last, _) = raft.get_read_log_id().await.ok()?;
    Some(last.map_or(0, |last| last.index + 1))
}
