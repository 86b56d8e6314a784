//! The RPCs of openraft 0.10.

use openraft::errors::{RPCError, ReplicationClosed};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::TypeConfigExt;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::network::Link;
use crate::version::{LogId, Meta, Raft, Snapshot, Types, Vote};

pub type NetworkError = openraft::errors::NetworkError<Types>;
pub type StreamingError = openraft::errors::StreamingError<Types>;
pub type SnapshotResponse = openraft::raft::SnapshotResponse<Types>;
type RpcError = RPCError<Types>;

#[rustfmt::skip]
pub const KINDS: &[&str] = &[
    "prepare", "accept", "heartbeat", "catch-up-reply", "promise", "accepted", "snapshot-taken",
    "canvass", "canvass-reply", "resign", "resign-reply",
];

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    PreVote(VoteRequest<Types>),
    Vote(VoteRequest<Types>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote, Meta, ByteBuf),
    Transfer(TransferLeaderRequest<Types>),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    PreVote(VoteResponse<Types>),
    Vote(VoteResponse<Types>),
    Append(AppendReply),
    Snapshot(SnapshotResponse),
    Transfer(TransferLeaderResponse<Types>),
}

/// An [`AppendResult`], which openraft does not serialise itself.
#[derive(Serialize, Deserialize)]
pub enum AppendReply {
    Accepted(Option<LogId>),
    Conflict(LogId, Option<Vec<LogId>>),
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendReply {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(last) => Self::Accepted(last),
            Err(AppendError::Conflict { log_id, hint }) => {
                Self::Conflict(log_id, hint.map(|hint| hint.log_ids))
            }
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl From<AppendReply> for AppendResult<Types> {
    fn from(reply: AppendReply) -> Self {
        match reply {
            AppendReply::Accepted(last) => Ok(last),
            AppendReply::Conflict(log_id, hint) => {
                let hint = hint.map(ConflictHint::new);
                Err(AppendError::Conflict { log_id, hint })
            }
            AppendReply::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        }
    }
}

impl Request {
    /// Returns the message kind, and the vote that the sender claims.
    pub fn kind_and_vote(&self) -> (&'static str, Option<&Vote>) {
        match self {
            Self::PreVote(_) => ("canvass", None),
            Self::Vote(request) => ("prepare", Some(&request.vote)),
            Self::Append(request) if request.entries.is_empty() => {
                ("heartbeat", Some(&request.vote))
            }
            Self::Append(request) => ("accept", Some(&request.vote)),
            Self::Snapshot(vote, ..) => ("catch-up-reply", Some(vote)),
            Self::Transfer(_) => ("resign", None),
        }
    }
}

impl Response {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::PreVote(_) => "canvass-reply",
            Self::Vote(_) => "promise",
            Self::Append(_) => "accepted",
            Self::Snapshot(_) => "snapshot-taken",
            Self::Transfer(_) => "resign-reply",
        }
    }
}

/// Passes a request to openraft. Returns `None` if openraft has stopped.
pub async fn handle(raft: Raft, rpc: Request) -> Option<Response> {
    Some(match rpc {
        Request::PreVote(request) => Response::PreVote(raft.pre_vote(request).await.ok()?),
        Request::Vote(request) => Response::Vote(raft.vote(request).await.ok()?),
        Request::Append(request) => {
            Response::Append(raft.append_entries(request).await.ok()?.into())
        }
        Request::Snapshot(vote, meta, snapshot) => {
            let taken = raft.install_full_snapshot(vote, Snapshot { meta, snapshot });
            Response::Snapshot(taken.await.ok()?)
        }
        Request::Transfer(request) => {
            Response::Transfer(raft.handle_transfer_leader(request).await.ok()?)
        }
    })
}

impl Link {
    /// Ends the call after its `hard_ttl`, which openraft leaves to the transport.
    async fn call_with(&self, rpc: Request, option: RPCOption) -> Result<Response, NetworkError> {
        let answer = Types::timeout(option.hard_ttl(), self.call(rpc)).await;
        answer.map_err(|late| NetworkError::new(&late))?
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = ByteBuf;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        match self.call_with(Request::Append(request), option).await? {
            Response::Append(reply) => Ok(reply.into()),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        match self.call_with(Request::PreVote(request), option).await? {
            Response::PreVote(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        match self.call_with(Request::Vote(request), option).await? {
            Response::Vote(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RpcError> {
        match self.call_with(Request::Transfer(request), option).await? {
            Response::Transfer(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse, StreamingError> {
        let rpc = Request::Snapshot(vote, snapshot.meta, snapshot.snapshot);
        self.send_snapshot(rpc, option.hard_ttl(), cancel).await
    }
}
