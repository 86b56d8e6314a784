//! Classifies messages by their effect on the recipient.

use synod_engine::message::Message;

/// The number of message kinds.
pub const MESSAGE_KINDS: usize = 17;

/// Returns the kind of a message, as an index less than [`MESSAGE_KINDS`].
pub fn message_kind(message: &Message) -> usize {
    match message {
        Message::Canvass { .. } => 0,
        Message::CanvassReply { granted: false, .. } => 1,
        Message::CanvassReply { granted: true, .. } => 2,
        Message::Prepare { .. } => 3,
        Message::Promise { votes, next, .. } => {
            let chosen = votes.iter().any(|vote| vote.chosen);
            let open = votes.iter().any(|vote| !vote.chosen);
            match (next.is_some(), chosen, open) {
                (true, ..) => 4,
                (false, false, false) => 5,
                (false, true, false) => 6,
                (false, false, true) => 7,
                (false, true, true) => 8,
            }
        }
        Message::Accept { .. } => 9,
        Message::Accepted { .. } => 10,
        Message::Reject { .. } => 11,
        Message::Heartbeat { .. } => 12,
        Message::HeartbeatReply { .. } => 13,
        Message::Resign { .. } => 14,
        Message::CatchUp { .. } | Message::FetchSnapshot { .. } => CATCH_UP,
        Message::CatchUpReply { .. } | Message::SnapshotPart { .. } => CATCH_UP_REPLY,
    }
}

/// The kind of a request for chosen values or for a snapshot.
pub const CATCH_UP: usize = 15;
/// The kind of the reply to such a request.
pub const CATCH_UP_REPLY: usize = 16;

/// Returns the category of a message, or `None` if coverage features ignore the message.
pub fn category(message: &Message) -> Option<MessageCategory> {
    match message {
        Message::Prepare { .. } => Some(MessageCategory::Prepare),
        Message::Promise { .. } => Some(MessageCategory::Promise),
        Message::Accept { .. } | Message::Heartbeat { .. } => Some(MessageCategory::FromLeader),
        Message::Accepted { .. } => Some(MessageCategory::Accepted),
        Message::CatchUpReply { .. } => Some(MessageCategory::CatchUpReply),
        _ => None,
    }
}

/// A coarse message category, used in coverage features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MessageCategory {
    /// A prepare (phase 1a).
    Prepare,
    /// A promise (phase 1b).
    Promise,
    /// A proposal (phase 2a) or a heartbeat.
    FromLeader,
    /// The acknowledgement of a proposal (phase 2b).
    Accepted,
    /// A catch-up reply.
    CatchUpReply,
}

/// Returns whether a message has little effect. Such messages are dropped first when the network is
/// full.
pub fn is_low_priority(message: &Message) -> bool {
    matches!(message_kind(message), 0..=2 | 11 | 13 | 14 | CATCH_UP)
}

/// Returns whether `old` carries no information beyond `new`, so that `new` can replace it.
pub fn supersedes(new: &Message, old: &Message) -> bool {
    match (new, old) {
        (
            Message::Heartbeat {
                ballot: new,
                chosen_below: new_below,
                ..
            },
            Message::Heartbeat {
                ballot: old,
                chosen_below: old_below,
                ..
            },
        )
        | (
            Message::HeartbeatReply {
                ballot: new,
                chosen_below: new_below,
                ..
            },
            Message::HeartbeatReply {
                ballot: old,
                chosen_below: old_below,
                ..
            },
        ) => (new, new_below) == (old, old_below),
        _ => new == old,
    }
}
