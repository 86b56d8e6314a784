//! The RPCs of openraft 0.9.

use std::io::Cursor;

use futures::future::{FutureExt, select};
use openraft::EmptyNode;
use openraft::error::{
    Fatal, InstallSnapshotError, RPCError, RaftError, RemoteError, ReplicationClosed,
};
use openraft::network::snapshot_transport::{Chunked, SnapshotTransport};
use openraft::network::{RPCOption, RaftNetwork};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::network::{IDS, Link};
use crate::version::{Meta, Raft, Snapshot, Types, Vote, WHOLE};

pub type NetworkError = openraft::error::NetworkError;
pub type StreamingError = openraft::error::StreamingError<Types, Fatal<u64>>;
pub type SnapshotResponse = openraft::raft::SnapshotResponse<u64>;
type ChunkError = RaftError<u64, InstallSnapshotError>;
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
    Chunk(InstallSnapshotRequest<Types>),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    Vote(VoteResponse<u64>),
    Append(AppendEntriesResponse<u64>),
    Snapshot(SnapshotResponse),
    Chunk(Result<InstallSnapshotResponse<u64>, InstallSnapshotError>),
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
            Self::Chunk(request) => ("catch-up-reply", Some(&request.vote)),
        }
    }
}

impl Response {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Vote(_) => "promise",
            Self::Append(_) => "accepted",
            Self::Snapshot(_) | Self::Chunk(_) => "snapshot-taken",
        }
    }
}

/// Passes a request to openraft. Returns `None` if openraft has stopped.
pub async fn handle(raft: Raft, rpc: Request) -> Option<Response> {
    Some(match rpc {
        Request::Vote(request) => Response::Vote(raft.vote(request).await.ok()?),
        Request::Append(request) => Response::Append(raft.append_entries(request).await.ok()?),
        Request::Chunk(request) => Response::Chunk(match raft.install_snapshot(request).await {
            Ok(response) => Ok(response),
            Err(error) => Err(error.into_api_error()?),
        }),
        Request::Snapshot(vote, meta, state) => {
            let snapshot = Box::new(Cursor::new(state.into_vec()));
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

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RPCError<u64, EmptyNode, ChunkError>> {
        let remote = |error| RemoteError::new(IDS.of(self.1), RaftError::APIError(error)).into();
        match self.call(Request::Chunk(request)).await? {
            Response::Chunk(response) => response.map_err(remote),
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
        if option.snapshot_chunk_size() != Some(WHOLE) {
            // Only later releases of 0.9 give a `'static` future, and their transport needs one.
            let (forward, cancelled) = cancel.remote_handle();
            let transfer = Chunked::send_snapshot(self, vote, snapshot, cancelled, option);
            let forward = forward.then(|()| std::future::pending());
            return select(Box::pin(forward), Box::pin(transfer))
                .await
                .factor_first()
                .0;
        }
        let rpc = Request::Snapshot(vote, snapshot.meta, snapshot.snapshot.into_inner().into());
        self.send_snapshot(rpc, option.hard_ttl(), cancel).await
    }
}
