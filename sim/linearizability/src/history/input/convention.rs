//! The conventions that decide how a failed cas and a read of nil are interpreted.
//!
//! The defaults depend on the content of a history, never on its file format. The `saw` and
//! `mismatch` fields of a failed cas are believed under every convention, and a cas that carries
//! only an error had no effect. A failed cas that saw its expected value is a violation under
//! [`FailedCas::Mismatch`]; otherwise it failed for another reason.

/// The meaning of a failed cas that carries no `saw`, `mismatch` or error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailedCas {
    /// The register did not hold the expected value.
    Mismatch,
    /// The cas had no effect and reveals nothing about the state.
    NoEffect,
}

/// The meaning of a read that returned nil or null.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Nil {
    /// The value was absent.
    Absent,
    /// The result is unknown, so the read is ignored.
    Unknown,
}

/// Overrides of the default conventions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConventionOverrides {
    /// The meaning of a failed cas, or `None` for the default.
    pub failed_cas: Option<FailedCas>,
    /// The meaning of a read of nil, or `None` for the default.
    pub nil: Option<Nil>,
    /// The initial value of every key, in the syntax of the history file.
    pub initial: Option<String>,
}

/// The conventions under which a history is interpreted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conventions {
    /// The meaning of a failed cas.
    pub failed_cas: FailedCas,
    /// The meaning of a read of nil.
    pub nil: Nil,
}

impl Conventions {
    /// A failed cas reveals nothing, and nil is the absent value. This is the default.
    pub const SYNOD: Self = Self {
        failed_cas: FailedCas::NoEffect,
        nil: Nil::Absent,
    };
    /// A failed cas and a read of nil reveal nothing, as in Knossos' register. This is the default
    /// for a history that has nemesis operations or `[key value]` tuples.
    pub const EDN: Self = Self {
        failed_cas: FailedCas::NoEffect,
        nil: Nil::Unknown,
    };

    /// Returns the conventions with the overrides in `wanted` applied.
    #[must_use]
    pub fn with(self, wanted: &ConventionOverrides) -> Self {
        Self {
            failed_cas: wanted.failed_cas.unwrap_or(self.failed_cas),
            nil: wanted.nil.unwrap_or(self.nil),
        }
    }
}

impl FailedCas {
    /// Returns the value of `--failed-cas` that selects this convention.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Mismatch => "mismatch",
            Self::NoEffect => "no-effect",
        }
    }
}

impl Nil {
    /// Returns the value of `--nil` that selects this convention.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Absent => "absent",
            Self::Unknown => "unknown",
        }
    }
}
