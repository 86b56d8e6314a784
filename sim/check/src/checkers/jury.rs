//! Which checks judge a run: all of them, or those that were named.
//!
//! When some were named, nothing else ends a run or fails it: it goes on past a broken contract, a
//! stall or an audit that the others would have failed. A panic still ends it, because there is
//! nothing left to go on with.

use serde::{Deserialize, Serialize};

/// Checks that the run itself makes, beside the checkers of the court; `progress` is both.
pub const OF_THE_RUN: [&str; 8] = [
    CLOSING_AUDIT,
    CONTRACT,
    EXPECTATION,
    FENCING_AUDIT,
    FILE_LEAK,
    LAST_QUORUM_AUDIT,
    RECOVERY_TIME,
    UNEXPLAINED_HALT,
];

/// A healed cluster answers for every key.
pub const CLOSING_AUDIT: &str = "closing-audit";
/// Lemmas inside the engine.
pub const CONTRACT: &str = "contract";
/// What a script expects comes true.
pub const EXPECTATION: &str = "expectation";
/// Whoever promised keeps out those that came before, whatever happens to it.
pub const FENCING_AUDIT: &str = "fencing-audit";
/// No replica forgets a file that is there.
pub const FILE_LEAK: &str = "file-leak";
/// Each quorum alone answers for what was acknowledged.
pub const LAST_QUORUM_AUDIT: &str = "last-quorum-audit";
/// A healed cluster answers soon.
pub const RECOVERY_TIME: &str = "recovery-time";
/// Nobody distrusts a disk that nobody damaged.
pub const UNEXPLAINED_HALT: &str = "unexplained-halt";

/// Who judges.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Jury {
    /// Empty: everybody.
    only: Vec<String>,
}

impl Jury {
    /// These checks, and no other; all checks, when there are none.
    #[must_use]
    pub fn only(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let mut only: Vec<String> = names.into_iter().map(Into::into).collect();
        only.sort_unstable();
        only.dedup();
        Self { only }
    }

    /// No check judges.
    #[must_use]
    pub fn nobody() -> Self {
        // No check has this name.
        Self::only([""])
    }

    /// Those of `all` checks that judge, but for these.
    #[must_use]
    pub fn without<'c>(&self, these: &[&str], all: impl Iterator<Item = &'c str>) -> Self {
        let left = all.filter(|check| self.has(check) && !these.contains(check));
        let left: Vec<&str> = left.collect();
        if left.is_empty() {
            Self::nobody()
        } else {
            Self::only(left)
        }
    }

    /// Whether all checks judge.
    #[must_use]
    pub const fn is_everybody(&self) -> bool {
        self.only.is_empty()
    }

    /// Whether the check of this name judges.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|judging| judging == name)
    }

    /// Those that were named, if none of them `has_compared` anything: that nothing failed says nothing then.
    #[must_use]
    pub fn vacuous(&self, has_compared: impl Fn(&str) -> bool) -> &[String] {
        // These count nothing while all is well.
        let has_judged = |name| [CONTRACT, UNEXPLAINED_HALT].contains(&name) || has_compared(name);
        if self.only.iter().map(String::as_str).any(has_judged) {
            &[]
        } else {
            &self.only
        }
    }

    /// Those that were named, in order of their names.
    #[must_use]
    pub fn named(&self) -> &[String] {
        &self.only
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_named_is_everybody() {
        let (all, two) = (
            Jury::default(),
            Jury::only(["prefix", "contract", "prefix"]),
        );
        assert!(all.is_everybody() && all.has("agreement"));
        assert!(two.has("prefix") && two.has("contract") && !two.has("agreement"));
        assert_eq!(two.named(), ["contract", "prefix"]);
        assert!(!OF_THE_RUN.iter().any(|check| Jury::nobody().has(check)));
    }
}
