//! Closed-loop clients: each keeps a fixed number of commands outstanding.

use synod_engine::ids::{ClientAddr, Sequence, SessionId};
use synod_engine::key_value::Operation;
use synod_engine::message::{Outcome, Reply, Request};
use synod_port::files::Bytes;

use crate::Workload;

/// The number of keys, which are written round-robin.
const KEYS: usize = 1_000;
/// The size of a value in bytes.
const VALUE: usize = 16;

#[derive(Clone, Copy, Default)]
struct Client {
    session: SessionId,
    next: Sequence,
    answered_below: Sequence,
}

/// The clients of one workload.
pub struct Clients {
    clients: Vec<Client>,
    depth: u64,
    /// The number of commands not yet submitted.
    left: u64,
    answered: u64,
    operations: Vec<Bytes>,
    nth: usize,
}

impl Clients {
    /// Creates the clients, without sessions.
    pub fn new(workload: &Workload) -> Self {
        let operation = |key: usize| {
            let mut bytes = Vec::new();
            let key = format!("key-{key:08}");
            Operation::Put {
                key: key.as_bytes(),
                value: &[7; VALUE],
            }
            .encode(&mut bytes);
            bytes.into()
        };
        Self {
            clients: (0..workload.clients).map(|_| Client::default()).collect(),
            depth: workload.depth,
            left: workload.commands,
            answered: 0,
            operations: (0..KEYS).map(operation).collect(),
            nth: 0,
        }
    }

    /// Returns each client's first request, which opens its session.
    pub fn register(&self) -> impl Iterator<Item = (ClientAddr, Request)> + use<> {
        (0..self.clients.len() as u64).map(|nonce| (ClientAddr(nonce), Request::Register { nonce }))
    }

    /// Handles a reply, and passes the client's next requests to `submit`.
    ///
    /// # Panics
    /// If the request was rejected. The leader never changes, and its queue holds every request.
    pub fn on_reply(
        &mut self,
        to: ClientAddr,
        reply: &Reply,
        mut submit: impl FnMut(ClientAddr, Request),
    ) {
        let client =
            &mut self.clients[usize::try_from(to.0).expect("a client address is an index")];
        let wanted = match reply.outcome {
            Outcome::Registered(session) => {
                client.session = session;
                self.depth
            }
            Outcome::Done { .. } => {
                client.answered_below.0 += 1;
                self.answered += 1;
                1
            }
            _ => panic!("unexpected reply to {to:?}: {reply:?}"),
        };
        for _ in 0..wanted.min(self.left) {
            self.left -= 1;
            self.nth = (self.nth + 1) % KEYS;
            let request = Request::Apply {
                session: client.session,
                sequence: client.next,
                answered_below: client.answered_below,
                operation: self.operations[self.nth].clone(),
            };
            client.next.0 += 1;
            submit(to, request);
        }
    }

    /// Returns the number of completed commands.
    pub const fn answered(&self) -> u64 {
        self.answered
    }
}
