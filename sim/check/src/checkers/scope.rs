//! The choice between all checks and the black-box checks.

use serde::{Deserialize, Serialize};
use synod_adapter::process::ProbeLevel;

use crate::checkers::filter::{CONTRACT, CheckFilter};

/// The check scope (`--checks`): all checks, or only the black-box checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckScope {
    /// All checks, with engine assertions and instrumentation enabled.
    #[default]
    All,
    /// Only black-box checks, with engine assertions and instrumentation disabled.
    Client,
}

/// A name that is no [`CheckScope`].
#[derive(Debug, thiserror::Error)]
#[error("checks = {0:?} is neither \"all\" nor \"client\"")]
pub struct UnknownScope(String);

impl CheckScope {
    /// Parses `all` or `client`.
    ///
    /// # Errors
    /// Fails for any other name.
    pub fn from_name(name: &str) -> Result<Self, UnknownScope> {
        [Self::All, Self::Client]
            .into_iter()
            .find(|it| it.name() == name)
            .ok_or_else(|| UnknownScope(name.to_owned()))
    }

    /// Returns the name that flags and reproducers use.
    pub const fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Client => "client",
        }
    }

    /// Returns the instrumentation level for this scope. A failed assertion ends a run, so
    /// assertions are not evaluated if `filter` disables the `contract` check.
    pub fn probe(self, filter: &CheckFilter) -> ProbeLevel {
        match self {
            Self::All if filter.is_enabled(CONTRACT) => ProbeLevel::Full,
            Self::All => ProbeLevel::Facts,
            Self::Client => ProbeLevel::BugsOnly,
        }
    }
}
