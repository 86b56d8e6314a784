//! The types, options and calls that are specific to openraft 0.9.

use std::collections::BTreeSet;

use openraft::{Config, EmptyNode, EntryPayload, Membership};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;

use crate::log::Applied;
use crate::runtime::Simulated;
use crate::store::StoreOptions;

openraft::declare_raft_types!(
    pub Types:
        D = ByteBuf,
        R = Applied,
        Node = EmptyNode,
        SnapshotData = ByteBuf,
        AsyncRuntime = Simulated,
);

pub type Raft = openraft::Raft<Types>;
pub type Entry = openraft::Entry<Types>;
pub type LogId = openraft::LogId<u64>;
pub type Vote = openraft::Vote<u64>;
pub type Meta = openraft::SnapshotMeta<u64, EmptyNode>;
pub type Snapshot = openraft::Snapshot<Types>;
pub type StoredMembership = openraft::StoredMembership<u64, EmptyNode>;

pub const NAME: &str = "openraft";
pub const SETTINGS: &[SubjectOption] = &[COMMITTED, SNAPSHOTS, INSTALLATION, VOTERS, BATCHING];

const COMMITTED: SubjectOption = SubjectOption {
    name: "committed",
    values: &["saved", "forgotten"],
    doc: "Whether the store implements the optional `save_committed`.",
};

const SNAPSHOTS: SubjectOption = SubjectOption {
    name: "snapshots",
    values: &["newest", "as-they-come"],
    doc: "Whether a snapshot that was still being built may replace a newer installed snapshot, \
          as in openraft-memstore 0.9.25.",
};

const INSTALLATION: SubjectOption = SubjectOption {
    name: "installation",
    values: &["apart", "with-the-log"],
    doc: "Whether an installed snapshot becomes durable after the log purge that openraft issues \
          for it, as with separate files, or atomically with the purge.",
};

/// Adds the settings that only this release has, of which there are none.
pub fn complete_config(config: Config, _: &Setup) -> Config {
    config
}

pub fn store_options(setup: &Setup) -> StoreOptions {
    StoreOptions {
        forgets_committed: setup.option(COMMITTED.name) == Some("forgotten"),
        keeps_any_snapshot: setup.option(SNAPSHOTS.name) == Some("as-they-come"),
        installs_apart: setup.option(INSTALLATION.name) != Some("with-the-log"),
    }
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

/// Returns the error with which openraft has stopped, if it has.
pub fn fatal_error(raft: &Raft) -> Option<impl std::fmt::Display> {
    raft.metrics().borrow().running_state.clone().err()
}

/// Confirms the leadership, and returns the exclusive read index.
pub async fn read_index(raft: &Raft) -> Option<u64> {
    let (last, _) = raft.get_read_log_id().await.ok()?;
    Some(last.map_or(0, |last| last.index + 1))
}
