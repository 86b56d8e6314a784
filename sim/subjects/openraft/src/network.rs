//! openraft's RPCs over datagrams. Each request has a number, which its response echoes. As with
//! concurrent HTTP requests, RPCs are not ordered.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures::future::{Either, select};
use openraft::error::{
    Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError,
};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::TypeConfigExt;
use openraft::{EmptyNode, Snapshot, SnapshotMeta, Vote};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;
use tokio::sync::oneshot;

use crate::store::Types;

pub const IDS: IdMapping = IdMapping { apart: 10 };

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Vote(VoteRequest<u64>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote<u64>, SnapshotMeta<u64, EmptyNode>, ByteBuf),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    Vote(VoteResponse<u64>),
    Append(AppendEntriesResponse<u64>),
    Snapshot(SnapshotResponse<u64>),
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
            Ok(Request::Vote(request)) => ("prepare", Some(&request.vote)),
            Ok(Request::Append(request)) if request.entries.is_empty() => {
                ("heartbeat", Some(&request.vote))
            }
            Ok(Request::Append(request)) => ("accept", Some(&request.vote)),
            Ok(Request::Snapshot(vote, ..)) => ("catch-up-reply", Some(vote)),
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
    async fn call(&self, rpc: Request) -> Result<Response, NetworkError> {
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
        receiver.await.map_err(|gone| NetworkError::new(&gone))
    }
}

type RpcError = RPCError<u64, EmptyNode, RaftError<u64>>;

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
        vote: Vote<u64>,
        snapshot: Snapshot<Types>,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let rpc = Request::Snapshot(vote, snapshot.meta, *snapshot.snapshot);
        // Retransmit, as TCP would: openraft sends this peer nothing else during the transfer.
        let mut timeout = option.hard_ttl() / 10;
        let attempts = async {
            loop {
                if let Ok(answer) = Types::timeout(timeout, self.call(rpc.clone())).await {
                    return answer;
                }
                timeout *= 2;
            }
        };
        let answer = Types::timeout(option.hard_ttl(), attempts);
        match select(Box::pin(cancel), Box::pin(answer)).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((Ok(Ok(Response::Snapshot(response))), _)) => Ok(response),
            Either::Right((Ok(Err(error)), _)) => Err(error.into()),
            Either::Right((Err(late), _)) => Err(NetworkError::new(&late).into()),
            Either::Right((Ok(Ok(_)), _)) => unreachable!("a response has its request's type"),
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Link {
        Link(self.clone(), IDS.node(target).expect("a replica's id"))
    }
}
