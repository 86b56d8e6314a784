//! Finds the events of one client operation in the event log.

use synod_check::trace::event_log::Line;
use synod_check::trace::line_kind::LineKind;

use super::lines::{LineExt, positions};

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
    pub(super) fn ending_at(log: &[Line], position: usize) -> Option<Self> {
        let end = &log[position];
        let client = end.client()?;
        // A client can have several operations in flight.
        let is_invocation = |line: &Line| match (line.kind(), end.kind()) {
            (LineKind::Invocation { process }, LineKind::Completion { process: ended }) => {
                process == ended
            }
            _ => {
                line.involves(client) && line.invoked().is_some_and(|call| end.text.contains(call))
            }
        };
        Self::invoked_at(log, log[..=position].iter().rposition(is_invocation)?)
    }

    /// Returns the operation that wrote `value`.
    pub(super) fn writing(log: &[Line], value: &str) -> Option<Self> {
        let writes = |line: &Line| line.has_value(value) && line.invoked().is_some();
        Self::invoked_at(log, log.iter().position(writes)?)
    }

    fn invoked_at(log: &[Line], invocation: usize) -> Option<Self> {
        let LineKind::Invocation { process } = log[invocation].kind() else {
            return None;
        };
        let (client, call) = (log[invocation].client()?, log[invocation].invoked()?);
        let completes = |line: &Line| line.kind() == LineKind::Completion { process };
        let completion = positions(log, invocation, completes).next();
        let log = &log[..completion.unwrap_or(log.len())];

        let at_replica = |line: &Line| {
            line.involves(client) && line.actor() != Some(client) && line.text.contains(call)
        };
        let is_reply = |line: &Line| at_replica(line) && line.is_send();
        let reply = positions(log, invocation, is_reply).next_back();
        // A rejection that did not complete the operation is only a detour.
        let reply = reply.filter(|reply| completion.is_some() || !log[*reply].mentions("rejected"));
        let server = reply.and_then(|reply| log[reply].actor());
        let is_request = |line: &Line| {
            at_replica(line) && line.is_delivery() && (server.is_none() || line.actor() == server)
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
    pub(super) fn server<'a>(&self, log: &'a [Line]) -> Option<&'a str> {
        log[self.reply?].actor()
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
