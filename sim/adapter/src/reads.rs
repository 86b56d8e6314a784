//! Leader leases, and reads that a replica serves from its own state.
//!
//! | To support | Implement |
//! |---|---|
//! | leases | [`Subject::has_leases`](crate::Subject::has_leases), [`Subject::clocks_for`](crate::Subject::clocks_for), and the lease [`Event`](crate::event::Event)s |
//! | reads at any replica | [`ClientCodec::replica_read`](crate::ClientCodec::replica_read) |

use crate::time::Span;

/// The settings of a run that concern reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ReadSettings {
    /// The length of a leader lease, or `None` if the engine must not use leases.
    pub lease: Option<Span>,
    /// The length from a replica's second boot on, if it differs. 0 turns leases off.
    pub lease_after_restart: Option<Span>,
    /// The rate error of a clock, in parts per million, that the engine may assume is never exceeded.
    /// It is set in every run with leases.
    pub max_drift: Option<u32>,
}

impl ReadSettings {
    /// Returns the settings for a replica's second and later boots.
    #[must_use]
    pub fn after_restart(self) -> Self {
        let lease = self.lease_after_restart.or(self.lease);
        Self {
            lease: lease.filter(|lease| lease.0 > 0),
            ..self
        }
    }

    /// Returns the longest lease of any boot, or 0.
    #[must_use]
    pub fn longest_lease(&self) -> Span {
        self.lease.max(self.lease_after_restart).unwrap_or_default()
    }
}

/// The guarantee of a read that any replica may serve. Every such read sees the state after some
/// prefix of the committed log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ReadMode {
    /// The read is linearizable, and is part of the history like any other operation.
    Linearizable,
    /// The prefix includes every slot below this one.
    AtOrAfter(u64),
    /// The prefix includes every write that completed more than this long, in true time, before the
    /// read was invoked.
    Within(Span),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_keeps_changes_or_ends_the_lease() {
        let after = |lease_after_restart| {
            let settings = ReadSettings {
                lease: Some(Span(9)),
                lease_after_restart,
                max_drift: Some(1),
            };
            settings.after_restart().lease
        };
        assert_eq!(after(None), Some(Span(9)));
        assert_eq!(after(Some(Span(4))), Some(Span(4)));
        assert_eq!(after(Some(Span(0))), None);
    }
}
