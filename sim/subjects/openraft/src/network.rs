//! openraft's calls as datagrams: each question has a number, which its answer brings back. Calls are in
//! no order among each other, as it is with HTTP.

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

pub const IDS: Ids = Ids { apart: 10 };

#[derive(Clone, Serialize, Deserialize)]
pub enum Question {
    Vote(VoteRequest<u64>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote<u64>, SnapshotMeta<u64, EmptyNode>, ByteBuf),
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    Vote(VoteResponse<u64>),
    Append(AppendEntriesResponse<u64>),
    Snapshot(SnapshotResponse<u64>),
}

/// A message: the question's number, and one of the two.
#[derive(Serialize, Deserialize)]
pub struct Message {
    pub number: u64,
    pub what: Result<Question, Answer>,
}

impl Message {
    pub fn label(&self) -> Label {
        let (kind, vote) = match &self.what {
            Ok(Question::Vote(request)) => ("prepare", Some(&request.vote)),
            Ok(Question::Append(request)) if request.entries.is_empty() => {
                ("heartbeat", Some(&request.vote))
            }
            Ok(Question::Append(request)) => ("accept", Some(&request.vote)),
            Ok(Question::Snapshot(vote, ..)) => ("catch-up-reply", Some(vote)),
            Err(Answer::Vote(_)) => ("promise", None),
            Err(Answer::Append(_)) => ("accepted", None),
            Err(Answer::Snapshot(_)) => ("snapshot-taken", None),
        };
        let ballot = vote.and_then(|vote| {
            let leader = vote.leader_id;
            Some((leader.term, IDS.node(leader.node_id)?))
        });
        Label { kind, ballot }
    }
}

#[derive(Default)]
struct Calls {
    last: u64,
    open: BTreeMap<u64, oneshot::Sender<Answer>>,
    out: Vec<(Node, Message)>,
}

#[derive(Clone)]
pub struct Network(Rc<RefCell<Calls>>);

impl Network {
    /// No question of another boot has a number of this one's: its answer may still come.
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

    /// An answer has come, perhaps for nobody any more.
    pub fn on_answer(&self, number: u64, answer: Answer) {
        let open = self.0.borrow_mut().open.remove(&number);
        open.map(|open| open.send(answer));
    }
}

/// A way to a peer.
pub struct Link(Network, Node);

impl Link {
    async fn ask(&self, question: Question) -> Result<Answer, NetworkError> {
        let (sender, receiver) = oneshot::channel();
        {
            let calls = &mut *self.0.0.borrow_mut();
            // Whom openraft has given up.
            calls.open.retain(|_, open| !open.is_closed());
            calls.last += 1;
            let number = calls.last;
            calls.open.insert(number, sender);
            let what = Ok(question);
            calls.out.push((self.1, Message { number, what }));
        }
        receiver.await.map_err(|gone| NetworkError::new(&gone))
    }
}

type Failed = RPCError<u64, EmptyNode, RaftError<u64>>;

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failed> {
        match self.ask(Question::Append(request)).await? {
            Answer::Append(response) => Ok(response),
            _ => unreachable!("an answer brings its question's number"),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, Failed> {
        match self.ask(Question::Vote(request)).await? {
            Answer::Vote(response) => Ok(response),
            _ => unreachable!("an answer brings its question's number"),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        snapshot: Snapshot<Types>,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let question = Question::Snapshot(vote, snapshot.meta, *snapshot.snapshot);
        // openraft asks nothing else of a peer meanwhile, and a datagram may be lost: HTTP would see to it.
        let mut patience = option.hard_ttl() / 10;
        let asked = async {
            loop {
                if let Ok(answer) = Types::timeout(patience, self.ask(question.clone())).await {
                    return answer;
                }
                patience *= 2;
            }
        };
        let answer = Types::timeout(option.hard_ttl(), asked);
        match select(Box::pin(cancel), Box::pin(answer)).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((Ok(Ok(Answer::Snapshot(response))), _)) => Ok(response),
            Either::Right((Ok(Err(error)), _)) => Err(error.into()),
            Either::Right((Err(late), _)) => Err(NetworkError::new(&late).into()),
            Either::Right((Ok(Ok(_)), _)) => unreachable!("an answer brings its question's number"),
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Link {
        Link(self.clone(), IDS.node(target).expect("a replica's id"))
    }
}
