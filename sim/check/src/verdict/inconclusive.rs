//! The reasons for an inconclusive run, other than a check that exceeded its budget.

/// The reason why a run neither passed nor failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InconclusiveReason {
    /// The run reached its event limit.
    Events,
    /// An observer ended the run without reporting a violation.
    Observer,
    /// The system under test is not registered.
    Subject,
    /// The run reached its time limit before its script finished.
    Time,
    /// The plan refers to an event that never occurred.
    Unmatched,
}

impl InconclusiveReason {
    /// All reasons.
    pub const ALL: [Self; 5] = [
        Self::Events,
        Self::Observer,
        Self::Subject,
        Self::Time,
        Self::Unmatched,
    ];

    /// Returns the name that results show in place of a check's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Events => "events",
            Self::Observer => "observer",
            Self::Subject => "subject",
            Self::Time => "time",
            Self::Unmatched => "unmatched",
        }
    }
}
