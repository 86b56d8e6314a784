//! Items that only Synod's own crates use. They can change in any release.

pub use crate::standalone::{Ending, Standalone, Streams};

/// Says what differs if programs see the host's CPU, and not the fixed one.
#[must_use]
pub fn cpu_caveat() -> Option<String> {
    crate::trace::cpu::caveat()
}
