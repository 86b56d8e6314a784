//! Performs the operations of simulated clients on a replica's machine.
//!
//! The simulator carries each request and reply between a client and the machine. There it goes over a
//! local [connection](connections), as [SQL](sql), or as a [line](lines) to a program.

mod brackets;
mod connections;
mod consumers;
mod documents;
pub mod frontend;
pub mod fuzzing;
mod http;
mod input;
mod integers;
pub mod limits;
mod lines;
mod meaning;
mod observations;
mod pipeline;
mod reply;
mod request;
mod resp;
pub mod rule_counts;
mod sql;
#[cfg(test)]
mod tests;

use synod_adapter::kit::client_codec::PlainCodec;
use synod_adapter::{Action, Bytes, Call, ClientCodec, ClientReply, Session};

use crate::server_file::{ClientRules, OperationName};

impl ClientCodec for ClientRules {
    fn register(&self, _: u64) -> Option<Bytes> {
        None
    }

    fn offers(&self, action: &Action) -> bool {
        self.has(OperationName::of(action))
    }

    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes {
        PlainCodec::WITHOUT_SESSIONS.request(session, sequence, answered_below, call)
    }

    fn reply(&self, bytes: &[u8]) -> Option<ClientReply> {
        PlainCodec::WITHOUT_SESSIONS.reply(bytes)
    }

    fn asked(&self, bytes: &[u8]) -> Option<(Session, u64)> {
        PlainCodec::WITHOUT_SESSIONS.asked(bytes)
    }
}
