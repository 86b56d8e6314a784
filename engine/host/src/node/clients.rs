//! The event loop's view of its client connections.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_engine::ids::ClientAddr;
use synod_engine::message::RequestId;

use super::session_guard::SessionGuard;
use crate::net::envelope::{Envelope, Notice};
use crate::net::{Outbox, Refusal};

struct Connection {
    name: String,
    outbox: Arc<Outbox>,
    guard: SessionGuard,
    /// Whether the connection counts towards the limit. Those of other nodes do not.
    is_limited: bool,
}

/// The open connections, by an address that is never reused.
pub(crate) struct Clients {
    open: BTreeMap<ClientAddr, Connection>,
    next: ClientAddr,
    limit: usize,
    guard: SessionGuard,
}

impl Clients {
    pub(crate) const fn new(limit: usize, guard: SessionGuard) -> Self {
        Self {
            open: BTreeMap::new(),
            next: ClientAddr(0),
            limit,
            guard,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.open.len()
    }

    pub(crate) fn admit(
        &mut self,
        name: String,
        outbox: Arc<Outbox>,
        is_limited: bool,
    ) -> Result<ClientAddr, Refusal> {
        if is_limited && self.open.values().filter(|it| it.is_limited).count() >= self.limit {
            return Err(Refusal::TooManyClients(self.limit));
        }
        self.next.0 += 1;
        self.open.insert(
            self.next,
            Connection {
                name,
                outbox,
                guard: self.guard.clone(),
                is_limited,
            },
        );
        Ok(self.next)
    }

    /// Returns the request in a frame, unless the connection is closed or the request is answered.
    pub(crate) fn request<'a>(
        &mut self,
        from: ClientAddr,
        frame: &'a [u8],
    ) -> Option<Result<&'a [u8], Refusal>> {
        let connection = self.open.get_mut(&from)?;
        connection.guard.open(frame, &connection.outbox).transpose()
    }

    /// Queues a reply, or drops it if the client is behind with reading. The client then retries.
    pub(crate) fn reply(&mut self, to: ClientAddr, reply: &[u8]) {
        if let Some(connection) = self.open.get_mut(&to).filter(|it| !it.outbox.is_full()) {
            let envelope = connection.guard.seal(reply);
            connection.outbox.push(|out| envelope.put(out));
        }
    }

    /// Tells a client that its write was refused for lack of disk space.
    pub(crate) fn explain_refusal(&self, to: ClientAddr, request: RequestId) {
        let connection = self.open.get(&to).filter(|it| !it.outbox.is_full());
        if let (Some(connection), RequestId::Numbered(session, sequence)) = (connection, request) {
            let (session, sequence) = (session.0, sequence.0);
            let envelope = Envelope::Notice(Notice::NoSpace { session, sequence });
            connection.outbox.push(|out| envelope.put(out));
        }
    }

    pub(crate) fn announce(&self, notice: Notice) {
        let envelope = Envelope::Notice(notice);
        for connection in self.open.values() {
            connection.outbox.push(|out| envelope.put(out));
        }
    }

    /// Closes a connection, and tells the client if the reason is a refusal. Returns its name.
    pub(crate) fn close(&mut self, client: ClientAddr, refusal: Option<Refusal>) -> Option<String> {
        let connection = self.open.remove(&client)?;
        if let Some(refusal) = refusal {
            connection
                .outbox
                .push(|out| Envelope::Notice(Notice::Refused(refusal)).put(out));
        }
        connection.outbox.close();
        Some(connection.name)
    }
}
