//! Constructors that the unit tests of several modules share.

use crate::command::Value;
use crate::ids::{Ballot, CommandPosition, NodeId, Sequence, SessionId, Slot};
use crate::key_value::Operation;
use crate::message::{Message, Request};
use crate::record::Record;

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot {
        round,
        node: NodeId(node),
    }
}

/// Returns the position of the first command in `slot`.
pub(crate) const fn first_in(slot: Slot) -> CommandPosition {
    CommandPosition { slot, index: 0 }
}

pub(crate) fn encoded(operation: Operation<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    operation.encode(&mut bytes);
    bytes
}

/// Builds a write request from a client that has received all earlier replies of its session.
pub(crate) fn write_request(session: SessionId, sequence: u64, operation: &[u8]) -> Request {
    Request::Apply {
        session,
        sequence: Sequence(sequence),
        answered_below: Sequence(sequence),
        operation: operation.into(),
    }
}

pub(crate) const fn accept(
    ballot: Ballot,
    slot: Slot,
    value: Value,
    chosen_below: Slot,
) -> Message {
    Message::Accept {
        ballot,
        slot,
        value,
        chosen_below,
    }
}

/// Returns the first heartbeat of a leader whose phase 1 found no accept beyond its commit index.
pub(crate) const fn heartbeat(ballot: Ballot, chosen_below: Slot) -> Message {
    Message::Heartbeat {
        ballot,
        round: 1,
        chosen_below,
        reported_below: chosen_below,
    }
}

/// Returns a catch-up reply with the single value of slot `from`.
pub(crate) fn catch_up_reply(from: Slot, value: Value, chosen_below: Slot) -> Message {
    Message::CatchUpReply {
        from,
        values: vec![value],
        chosen_below,
    }
}

pub(crate) const fn vote_record(slot: Slot, ballot: Ballot, value: Value) -> Record {
    Record::Vote {
        slot,
        ballot,
        value,
    }
}
