//! The types, options and calls that are specific to openraft 0.10.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias;
use openraft::{Config, EmptyNode, EntryPayload, ReadPolicy};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;

use crate::log::{Applied, COMPACTION, SNAPSHOTS};
use crate::runtime::Simulated;
use crate::store::Store;

openraft::declare_raft_types!(
    pub Types:
        D = Command,
        R = Applied,
        Node = EmptyNode,
        AsyncRuntime = Simulated,
);

pub type Raft = openraft::Raft<Types, Store>;
pub type Entry = alias::EntryOf<Types>;
pub type LogId = alias::LogIdOf<Types>;
pub type Vote = alias::VoteOf<Types>;
pub type Meta = alias::SnapshotMetaOf<Types>;
pub type Snapshot = alias::SnapshotOf<Types, ByteBuf>;
pub type Membership = openraft::Membership<u64, EmptyNode>;
pub type StoredMembership = alias::StoredMembershipOf<Types>;

/// A command in the kit's encoding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(ByteBuf);

impl Command {
    pub fn into_vec(self) -> Vec<u8> {
        self.0.into_vec()
    }
}

impl From<Vec<u8>> for Command {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes.into())
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

pub const NAME: &str = "openraft-0-10";
pub const SETTINGS: &[SubjectOption] = &[ELECTIONS, COMPACTION, SNAPSHOTS, VOTERS, BATCHING];
pub const TRANSFERS_LEADERSHIP: bool = true;

const ELECTIONS: SubjectOption = SubjectOption {
    name: "elections",
    values: &["guarded", "default"],
    doc: "Whether pre-votes and `quorum_loss_probe_interval` are on. openraft's default has neither.",
};

/// Adds the settings that only this release has.
pub fn complete_config(config: Config, setup: &Setup) -> Config {
    let is_guarded = setup.option(ELECTIONS.name) != Some("default");
    Config {
        enable_pre_vote: Some(is_guarded),
        // The shortest allowed interval: the leader lease plus the longest election timeout.
        quorum_loss_probe_interval: is_guarded.then_some(2 * config.election_timeout_max),
        ..config
    }
}

pub fn installs_apart(_: &Setup) -> bool {
    true
}

/// Returns the entry that `Raft::initialize` would write.
pub fn first_entry(members: BTreeSet<u64>) -> Entry {
    let payload = EntryPayload::Membership(Membership::new_with_defaults(vec![members], []));
    let log_id = LogId::new(openraft::vote::RaftLeaderId::new(0, 0), 0);
    Entry { log_id, payload }
}

pub fn leader(raft: &Raft) -> Option<u64> {
    raft.metrics().borrow_watched().current_leader
}

/// Returns the last entry that each replica is known to have, if the metrics belong to `vote`.
pub fn replication(raft: &Raft, vote: &Vote) -> BTreeMap<u64, Option<LogId>> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let current = metrics
        .replication
        .as_ref()
        .filter(|_| metrics.vote == *vote);
    current.cloned().unwrap_or_default()
}

/// Returns the membership that openraft counts, if `last` is both its last and its last applied entry.
pub fn membership_at(raft: &Raft, last: LogId) -> Option<Membership> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let is_current =
        metrics.last_log_index == Some(last.index) && metrics.last_applied == Some(last);
    is_current.then(|| metrics.membership_config.membership().clone())
}

/// Starts an election without a pre-vote.
pub async fn campaign(raft: Raft) {
    drop(raft.trigger().elect(false).await);
}

pub async fn transfer(raft: Raft, to: u64) {
    drop(raft.trigger().transfer_leader(to).await);
}

/// Returns the error with which openraft has stopped, if it has.
pub fn fatal_error(raft: &Raft) -> Option<impl Display> {
    raft.metrics().borrow_watched().running_state.clone().err()
}

/// Confirms the leadership, and returns the exclusive read index.
pub async fn read_index(raft: &Raft) -> Option<u64> {
    let linearizer = raft.get_read_linearizer(ReadPolicy::ReadIndex).await.ok()?;
    Some(linearizer.read_log_id().index() + 1)
}
