//! openraft's RPCs over datagrams. Each request has a number, which its response echoes. As with
//! concurrent HTTP requests, RPCs are not ordered.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures::future::{Either, select};
use openraft::network::RaftNetworkFactory;
use openraft::{AsyncRuntime, EmptyNode};
use serde::{Deserialize, Serialize};
use synod_sim::prelude::*;
use tokio::sync::oneshot;

use crate::rpc::{NetworkError, Request, Response, SnapshotResponse, StreamingError};
use crate::runtime::Simulated;
use crate::version::Types;

pub const IDS: IdMapping = IdMapping { apart: 10 };

/// A request (`Ok`) or a response (`Err`), with the request's number.
#[derive(Serialize, Deserialize)]
pub struct Message {
    pub number: u64,
    pub body: Result<Request, Response>,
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
pub struct Link(Network, pub Node);

impl Link {
    /// Sends a request once, and waits for its response without a timeout.
    pub async fn call(&self, rpc: Request) -> Result<Response, NetworkError> {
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

    /// Sends a snapshot until it is acknowledged, `ttl` has passed or `cancel` completes.
    #[allow(clippy::result_large_err, reason = "openraft defines the error")]
    pub async fn send_snapshot(
        &self,
        rpc: Request,
        ttl: Duration,
        cancel: impl Future<Output: Into<StreamingError>>,
    ) -> Result<SnapshotResponse, StreamingError> {
        // Retransmit, as TCP would: openraft sends this peer nothing else during the transfer.
        let mut timeout = ttl / 10;
        let attempts = async {
            loop {
                if let Ok(answer) = Simulated::timeout(timeout, self.call(rpc.clone())).await {
                    return answer;
                }
                timeout *= 2;
            }
        };
        let answer = Simulated::timeout(ttl, attempts);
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
