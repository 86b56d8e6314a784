//! The JSON frames between an operator and a node. Each request has one reply.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::backup::BackupInfo;
use crate::names::{Address, MemberName, NodeName};
use crate::status::NodeStatus;

/// The limit on a request or a reply.
pub(crate) const MAX_FRAME_BYTES: usize = 1 << 17;
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum AdminRequest {
    Status,
    Snapshot,
    Campaign,
    Transfer(Option<NodeName>),
    RaiseVersion,
    RaiseMachineVersion(u16),
    Reconfigure(Change),
    Backup,
}

/// The complete membership that should replace that of `epoch`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Change {
    pub epoch: u64,
    pub voters: Vec<MemberName>,
    pub learners: Vec<MemberName>,
    pub addresses: BTreeMap<NodeName, Address>,
    pub force: bool,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum AdminReply {
    /// The answer to `Status`, `Snapshot` and `Campaign`.
    Status(Box<NodeStatus>),
    Transferring(NodeName),
    Done,
    /// The state follows in raw frames, and an empty frame ends it.
    Backup(BackupInfo),
    /// The request is not complete. The operator repeats it at the leader.
    Retry(String),
    Refused(String),
}
