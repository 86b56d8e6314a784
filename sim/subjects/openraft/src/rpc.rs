//! The RPCs of openraft 0.9.

use openraft::EmptyNode;
use openraft::error::{Fatal, RPCError, RaftError, ReplicationClosed};
use openraft::network::{RPCOption, RaftNetwork};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::network::Link;
use crate::version::{Meta, Raft, Snapshot, Types, Vote};

pub type NetworkError = openraft::error::NetworkError;
pub type StreamingError = openraft::error::StreamingError<Types, Fatal<u64>>;
pub type SnapshotResponse = openraft::raft::SnapshotResponse<u64>;
type RpcError = RPCError<u64, EmptyNode, RaftError<u64>>;

#[rustfmt::skip]
pub const KINDS: &[&str] = &[
    "prepare", "accept", "heartbeat", "catch-up-reply", "promise", "accepted", "snapshot-taken",
];

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Vote(VoteRequest<u64>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote, Meta, ByteBuf),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    Vote(VoteResponse<u64>),
    Append(AppendEntriesResponse<u64>),
    Snapshot(SnapshotResponse),
}

impl Request {
    /// Returns the message kind, and the vote that the sender claims.
    pub fn kind_and_vote(&self) -> (&'static str, Option<&Vote>) {
        match self {
            Self::Vote(request) => ("prepare", Some(&request.vote)),
            Self::Append(request) if request.entries.is_empty() => {
                ("heartbeat", Some(&request.vote))
            }
            Self::Append(request) => ("accept", Some(&request.vote)),
            Self::Snapshot(vote, ..) => ("catch-up-reply", Some(vote)),
        }
    }
}

impl Response {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Vote(_) => "promise",
            Self::Append(_) => "accepted",
            Self::Snapshot(_) => "snapshot-taken",
        }
    }
}

/// Passes a request to openraft. Returns `None` if openraft has stopped.
pub async fn handle(raft: Raft, rpc: Request) -> Option<Response> {
    Some(match rpc {
        Request::Vote(request) => Response::Vote(raft.vote(request).await.ok()?),
        Request::Append(request) => Response::Append(raft.append_entries(request).await.ok()?),
        Request::Snapshot(vote, meta, state) => {
            let snapshot = Box::new(state);
            let taken = raft.install_full_snapshot(vote, Snapshot { meta, snapshot });
            Response::Snapshot(taken.await.ok()?)
        }
    })
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RpcError> {
        match self.call(Request::Append(request)).await? {
            Response::Append(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RpcError> {
        match self.call(Request::Vote(request)).await? {
            Response::Vote(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed>,
        option: RPCOption,
    ) -> Result<SnapshotResponse, StreamingError> {
        let rpc = Request::Snapshot(vote, snapshot.meta, *snapshot.snapshot);
        self.send_snapshot(rpc, option.hard_ttl(), cancel).await
    }
}
