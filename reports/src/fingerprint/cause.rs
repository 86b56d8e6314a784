//! The fingerprint of a failure whose cause is known. It is the same whichever check has noticed the failure.

use std::fmt::{self, Formatter};
use std::sync::LazyLock;

use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{BEYOND_CONTRACT, normalise, portable_site, with_hash};

/// The kinds of [`FailureCause`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CauseKind {
    /// An `always` or `unreachable` assertion.
    Assertion,
    /// An assertion of the built-in engine.
    Contract,
    /// A panic, or the crash of a child process.
    Panic,
    /// The exit of a server, or the halt of a replica.
    Exit,
}

/// The facts that tell one bug from another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FailureCause {
    /// The kind of the cause.
    pub kind: CauseKind,
    /// The name of the assertion, or the message of the error.
    pub text: String,
    /// The source location of the error, or the first frames of a signal.
    pub site: Option<String>,
    /// Whether `text` is only an exit status, which any bug may lead to.
    pub is_symptom: bool,
}

impl FailureCause {
    /// Creates a cause without a site.
    pub fn new(kind: CauseKind, text: impl Into<String>) -> Self {
        Self {
            kind,
            text: text.into(),
            site: None,
            is_symptom: false,
        }
    }

    /// Returns the fingerprint, which starts with the check that reports this kind of cause directly. A failure
    /// beyond the engine's fault model has its own.
    pub fn fingerprint(&self, is_beyond_model: bool) -> String {
        let (check, text) = match (self.kind, &self.site) {
            (CauseKind::Assertion, _) => ("always", self.text.clone()),
            (CauseKind::Contract, _) => ("contract", self.text.clone()),
            (kind, site) => (
                if kind == CauseKind::Panic {
                    "panic"
                } else {
                    "unexplained-halt"
                },
                // At one site, quoted text is a value. Without a site, it may be all that a line says.
                match site {
                    Some(_) => normalise(&self.text),
                    None => without_numbers(&self.text),
                },
            ),
        };
        let prefix = if is_beyond_model { BEYOND_CONTRACT } else { "" };
        let site = self.site.as_deref().map_or("", portable_site);
        let hash = xxh3_64(format!("{check}\n{prefix}{text}\n{site}").as_bytes()) >> 32;
        with_hash(check, &format!("{hash:08x}"))
    }
}

impl fmt::Display for FailureCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let text = self.text.lines().next().unwrap_or_default();
        match (self.kind, &self.site) {
            (CauseKind::Assertion | CauseKind::Contract, _) => {
                write!(f, "the assertion \"{text}\" is violated")
            }
            (_, Some(site)) => write!(f, "{text} (at {})", portable_site(site)),
            (_, None) => f.write_str(text),
        }
    }
}

/// Replaces each word or quoted value that has a digit by `#`, and each list of them too.
fn without_numbers(text: &str) -> String {
    static NUMBERS: LazyLock<Regex> = LazyLock::new(|| {
        let number = r#"(?:"[^"\s]*\d[^"\s]*"|\w*\d\w*)"#;
        Regex::new(&format!(r#"{number}(?:[^\w"]+{number})*"#)).expect("the pattern is valid")
    });
    NUMBERS.replace_all(text, "#").into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(kind: CauseKind, text: &str, site: Option<&str>) -> String {
        let mut cause = FailureCause::new(kind, text);
        cause.site = site.map(str::to_owned);
        cause.fingerprint(false)
    }

    #[test]
    fn an_assertion_is_identified_by_its_exact_name() {
        let names = ["`commit` grows", "`term` grows", "rule 1", "rule 2"];
        let all = names.map(|name| of(CauseKind::Assertion, name, None));
        assert_eq!(std::collections::BTreeSet::from(all).len(), names.len());
    }

    #[test]
    fn an_exit_is_identified_by_its_words_and_its_site() {
        let exit = |text| of(CauseKind::Exit, text, None);
        assert_eq!(
            exit("r1 lacks \"p2.117\" in 3, 4 ms"),
            exit("r2 lacks \"p1.5\" in 17 ms")
        );
        assert_ne!(
            exit("cannot open \"pg_control\""),
            exit("cannot open \"pid\"")
        );
        let at = |site| of(CauseKind::Exit, "panic: no value", Some(site));
        assert_ne!(at("log.go:7"), at("log.go:9"));
    }

    #[test]
    fn a_panic_in_rust_keeps_its_stored_fingerprint() {
        assert_eq!(
            of(CauseKind::Panic, "slot 7 is `Empty`", Some("src/a.rs:3")),
            crate::fingerprint::fingerprint("panic", "slot 9 is `Full` (src/a.rs:3)")
        );
    }
}
