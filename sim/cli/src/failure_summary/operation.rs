//! Finds the events of one client operation in the event log.

use synod_check::trace::event_record::EventKind::Delivery;
use synod_check::trace::event_record::{EventKind, MessageContent};

use super::lines::{Entry, positions};

/// The path of a client operation, as positions in the event log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Operation {
    invocation: usize,
    /// The last arrival of the request at the replica that replied.
    request: Option<usize>,
    /// The last reply that a replica sent before the completion.
    reply: Option<usize>,
    completion: Option<usize>,
}

impl Operation {
    /// Returns the operation that the event at `position` completes or replies to.
    pub(super) fn ending_at(log: &[Entry], position: usize) -> Option<Self> {
        let end = &log[position];
        let client = end.client()?;
        // A client can have several operations in flight.
        let is_invocation = |line: &Entry| match (line.kind(), end.kind()) {
            (EventKind::Invocation(invoked), EventKind::Completion { process, .. }) => {
                invoked == process
            }
            _ => {
                line.is_invocation()
                    && line.involves(client)
                    && line.event.request == end.event.request
            }
        };
        Self::invoked_at(log, log[..=position].iter().rposition(is_invocation)?)
    }

    /// Returns the operation that wrote `value`.
    pub(super) fn writing(log: &[Entry], value: &String) -> Option<Self> {
        let writes = |line: &Entry| line.event.values.contains(value) && line.is_invocation();
        Self::invoked_at(log, log.iter().position(writes)?)
    }

    /// Returns the operation whose invocation is at this position.
    pub(super) fn invoked_at(log: &[Entry], invocation: usize) -> Option<Self> {
        let EventKind::Invocation(invoked) = log[invocation].kind() else {
            return None;
        };
        let (client, request) = (log[invocation].client()?, log[invocation].event.request);
        let completes = |line: &Entry| matches!(line.kind(), EventKind::Completion { process, .. } if process == invoked);
        let completion = positions(log, invocation, completes).next();
        let log = &log[..completion.unwrap_or(log.len())];

        let at_replica = |line: &Entry| {
            line.involves(client) && line.actor() != Some(client) && line.event.request == request
        };
        let is_reply = |line: &Entry| at_replica(line) && line.is(EventKind::Send);
        let reply = positions(log, invocation, is_reply).next_back();
        // A rejection that did not complete the operation is only a detour.
        let reply = reply.filter(|reply| completion.is_some() || !log[*reply].is_rejection());
        let server = reply.and_then(|reply| log[reply].actor());
        let is_request = |line: &Entry| {
            at_replica(line) && line.is(Delivery) && (server.is_none() || line.actor() == server)
        };
        let before_reply = &log[..reply.unwrap_or(log.len())];
        Some(Self {
            invocation,
            request: positions(before_reply, invocation, is_request).next_back(),
            reply,
            completion,
        })
    }

    /// Returns the replica that replied.
    pub(super) fn server<'a>(&self, log: &'a [Entry]) -> Option<&'a str> {
        log[self.reply?].actor()
    }

    /// Returns the positions of the request's arrival and of the reply, if that acknowledges a write.
    pub(super) fn acknowledged_write(&self, log: &[Entry]) -> Option<(usize, usize)> {
        let is_write = matches!(&log[self.reply?].event.message, Some(MessageContent::Client(Some(name))) if name != "get");
        self.request.zip(self.reply).filter(|_| is_write)
    }

    /// Returns the position of the reply.
    pub(super) const fn reply(&self) -> Option<usize> {
        self.reply
    }

    /// Returns the positions of all events of the operation.
    pub(super) fn events(&self) -> impl Iterator<Item = usize> {
        let later = [self.request, self.reply, self.completion];
        [self.invocation]
            .into_iter()
            .chain(later.into_iter().flatten())
    }
}
