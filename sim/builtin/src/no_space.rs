//! The frame of a refusal for lack of disk space.

use synod_engine::codec::request::encode_reply;
use synod_engine::ids::{ClusterId, Incarnation, NodeId};
use synod_engine::message::{Outcome, Reply, RequestId};
use synod_port::files::Bytes;

/// The start of a reply which says that an earlier `Busy` was for lack of disk space.
pub(crate) const NO_SPACE: &[u8] = b"no space";

/// Returns the frame with which a host passes on a refusal for lack of space.
pub(crate) fn no_space_frame(to: RequestId) -> Bytes {
    let busy = Reply {
        to,
        outcome: Outcome::Busy,
    };
    [
        NO_SPACE,
        &encode_reply(
            &mut Vec::new(),
            ClusterId(0),
            NodeId(0),
            Incarnation(0),
            &busy,
        ),
    ]
    .concat()
    .into()
}
