//! The conventions that decide what a failed cas and a read of nil say about the state.
//!
//! The defaults depend on the content of a history, never on its file format. A failed cas that
//! carries `saw` or `mismatch` is taken at its word under every convention, and one that carries
//! only an error had no effect. A cas that saw its expected value is a violation where failures
//! are mismatches; otherwise it failed for another reason.

use crate::history::input::model::Model;

/// What a failed cas says if it carries no `saw`, `mismatch` or error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailedCas {
    /// That another value was there than it expected.
    Mismatch,
    /// That it had no effect, and nothing about the state.
    NoEffect,
}

/// What a read says that returned nil or null.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Nil {
    /// That nothing was there.
    Absent,
    /// Nothing.
    Unknown,
}

/// Overrides of the default conventions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Wanted {
    /// Replaces the default.
    pub failed_cas: Option<FailedCas>,
    /// Replaces the default.
    pub nil: Option<Nil>,
    /// The value of every key at the start, as the format writes values.
    pub initial: Option<String>,
}

/// What was taken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conventions {
    /// What a failed compare-and-set says.
    pub failed_cas: FailedCas,
    /// What a read of nil says.
    pub nil: Nil,
}

impl Conventions {
    /// A failure says only what it carries, and null is the absent value. This is the default.
    pub const SYNOD: Self = Self {
        failed_cas: FailedCas::NoEffect,
        nil: Nil::Absent,
    };
    /// A failed cas found another value, as in Porcupine's model of Jepsen's etcd logs.
    pub const LOG: Self = Self {
        failed_cas: FailedCas::Mismatch,
        nil: Nil::Absent,
    };
    /// Nothing is known of the state from a failure or from nil, as in Knossos' register. This
    /// is the default for a history that has nemesis operations or `[key value]` tuples.
    pub const EDN: Self = Self {
        failed_cas: FailedCas::NoEffect,
        nil: Nil::Unknown,
    };
    /// As in [`Conventions::EDN`], but nil is a value: a store in which nothing is absent.
    pub const STORE: Self = Self {
        failed_cas: FailedCas::NoEffect,
        nil: Nil::Absent,
    };

    /// These, for a model: a queue from which nothing was taken was empty.
    #[must_use]
    pub fn of(self, model: Model) -> Self {
        match model {
            Model::Queue => Self {
                nil: Nil::Absent,
                ..self
            },
            _ => self,
        }
    }

    /// These, but for what is wanted otherwise.
    #[must_use]
    pub fn with(self, wanted: &Wanted) -> Self {
        Self {
            failed_cas: wanted.failed_cas.unwrap_or(self.failed_cas),
            nil: wanted.nil.unwrap_or(self.nil),
        }
    }
}

impl FailedCas {
    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Mismatch => "mismatch",
            Self::NoEffect => "no-effect",
        }
    }
}

impl Nil {
    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Absent => "absent",
            Self::Unknown => "unknown",
        }
    }
}
