//! Items that only Synod's own crates use. They can change in any release.

pub use crate::clients::fuzzing::{decode_http_reply, decode_resp_reply};
pub use crate::server::install_selected;
pub use crate::standalone::{Ending, Standalone, Streams};
pub use crate::status::running;

/// Says what differs if programs see the host's CPU, and not the fixed one.
#[must_use]
pub fn cpu_caveat() -> Option<String> {
    crate::trace::cpu::caveat()
}

/// Parses a server file for a fuzzer, and panics if it is rejected without a reason.
pub fn parse_server_file(text: &str) {
    if let Err(problems) = crate::server_file::parse(text, "/".as_ref()) {
        assert!(!problems.is_empty());
    }
}
