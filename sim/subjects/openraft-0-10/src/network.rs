//! openraft's RPCs over datagrams. Each request has a number, which its response echoes. As with
//! concurrent HTTP requests, RPCs are not ordered.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures::future::{Either, select};
use openraft::EmptyNode;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, VoteRequest,
    VoteResponse,
};
use openraft::type_config::TypeConfigExt;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;
use tokio::sync::oneshot;

use crate::store::{LogId, Meta, Snapshot, Types, Vote};

pub const IDS: IdMapping = IdMapping { apart: 10 };

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    PreVote(VoteRequest<Types>),
    Vote(VoteRequest<Types>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote, Meta, ByteBuf),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    PreVote(VoteResponse<Types>),
    Vote(VoteResponse<Types>),
    Append(AppendReply),
    Snapshot(SnapshotResponse<Types>),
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

/// A request (`Ok`) or a response (`Err`), with the request's number.
#[derive(Serialize, Deserialize)]
pub struct Message {
    pub number: u64,
    pub body: Result<Request, Response>,
}

impl Message {
    pub fn label(&self) -> MessageLabel {
        let (kind, vote) = match &self.body {
            Ok(Request::PreVote(_)) => ("canvass", None),
            Ok(Request::Vote(request)) => ("prepare", Some(&request.vote)),
            Ok(Request::Append(request)) if request.entries.is_empty() => {
                ("heartbeat", Some(&request.vote))
            }
            Ok(Request::Append(request)) => ("accept", Some(&request.vote)),
            Ok(Request::Snapshot(vote, ..)) => ("catch-up-reply", Some(vote)),
            Err(Response::PreVote(_)) => ("canvass-reply", None),
            Err(Response::Vote(_)) => ("promise", None),
            Err(Response::Append(_)) => ("accepted", None),
            Err(Response::Snapshot(_)) => ("snapshot-taken", None),
        };
        let ballot = vote.and_then(|vote| {
            let leader = vote.leader_id;
            Some((leader.term, IDS.node(leader.node_id)?))
        });
        MessageLabel { kind, ballot }
    }
}

#[derive(Default)]
struct Calls {
    last: u64,
    open: BTreeMap<u64, oneshot::Sender<Response>>,
    out: Vec<(Node, Message)>,
}

#[derive(Clone)]
pub struct Network(Rc<RefCell<Calls>>);

impl Network {
    /// Starts numbering at a random value, because responses to an earlier boot may still arrive.
    pub fn new([a, b, c, d, e, f, ..]: [u8; 32]) -> Self {
        Self(Rc::new(RefCell::new(Calls {
            last: u64::from_le_bytes([0, 0, a, b, c, d, e, f]) >> 1,
            ..Calls::default()
        })))
    }

    pub fn out(&self) -> Vec<(Node, Message)> {
        std::mem::take(&mut self.0.borrow_mut().out)
    }

    pub fn send(&self, to: Node, message: Message) {
        self.0.borrow_mut().out.push((to, message));
    }

    /// Passes a response to the task that waits for it, if there still is one.
    pub fn on_response(&self, number: u64, answer: Response) {
        let open = self.0.borrow_mut().open.remove(&number);
        open.map(|open| open.send(answer));
    }
}

/// The RPC client for one peer.
pub struct Link(Network, Node);

impl Link {
    /// Sends a request, and waits for its response for at most `timeout`.
    async fn call(&self, rpc: Request, timeout: Duration) -> Result<Response, NetworkError<Types>> {
        let (sender, receiver) = oneshot::channel();
        {
            let calls = &mut *self.0.0.borrow_mut();
            // Forget the RPCs that openraft has abandoned.
            calls.open.retain(|_, open| !open.is_closed());
            calls.last += 1;
            let number = calls.last;
            calls.open.insert(number, sender);
            let body = Ok(rpc);
            calls.out.push((self.1, Message { number, body }));
        }
        let answer = Types::timeout(timeout, receiver).await;
        let answer = answer.map_err(|late| NetworkError::new(&late))?;
        answer.map_err(|gone| NetworkError::new(&gone))
    }
}

type RpcError = RPCError<Types>;

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = ByteBuf;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        match self
            .call(Request::Append(request), option.hard_ttl())
            .await?
        {
            Response::Append(reply) => Ok(reply.into()),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        match self
            .call(Request::PreVote(request), option.hard_ttl())
            .await?
        {
            Response::PreVote(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        match self.call(Request::Vote(request), option.hard_ttl()).await? {
            Response::Vote(response) => Ok(response),
            _ => unreachable!("a response has the type of its request"),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let rpc = Request::Snapshot(vote, snapshot.meta, snapshot.snapshot);
        // Retransmit, as TCP would: openraft sends this peer nothing else during the transfer.
        let mut timeout = option.hard_ttl() / 10;
        let attempts = async {
            loop {
                if let Ok(answer) = self.call(rpc.clone(), timeout).await {
                    return answer;
                }
                timeout *= 2;
            }
        };
        let answer = Types::timeout(option.hard_ttl(), attempts);
        match select(Box::pin(cancel), Box::pin(answer)).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((Ok(Response::Snapshot(response)), _)) => Ok(response),
            Either::Right((Err(late), _)) => Err(NetworkError::new(&late).into()),
            Either::Right((Ok(_), _)) => unreachable!("a response has its request's type"),
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Link {
        Link(self.clone(), IDS.node(target).expect("a replica's id"))
    }
}
