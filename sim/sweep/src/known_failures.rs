//! Reads the file of known failures (`--known`).
//!
//! Each entry has a fingerprint, a reason, an expiry date and, optionally, the scenarios that it
//! applies to and a pattern for a line of the event log.

use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::Deserialize;
use synod_reports::aliases::{CHECKS, SCENARIOS};
use synod_reports::known::{KnownFailure, is_fingerprint};
use toml::value::Datetime;

use crate::known_logs::LogRule;

/// The content of the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    known: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    fingerprint: String,
    #[serde(default)]
    scenarios: Vec<String>,
    log: Option<String>,
    reason: String,
    until: String,
}

#[derive(PartialEq, Debug, thiserror::Error)]
enum ParseError {
    #[error(
        "{0}write each entry as [[known]] with fingerprint = \"agreement-1a2b3c4d\", \
         reason = \"...\" and until = \"2030-12-31\""
    )]
    Toml(#[from] toml::de::Error),
    #[error("{0}: until = {1:?} is not a date such as \"2030-12-31\"")]
    Date(String, String),
    #[error("{0}: `log` is not a regular expression: {1}")]
    Log(String, regex_lite::Error),
    #[error("{0}: `log` needs a whole fingerprint, such as progress-1a2b3c4d")]
    LogOfCheck(String),
    #[error("{0} has no reason")]
    NoReason(String),
    #[error(
        "{0} is not a fingerprint: copy one from a summary, such as agreement-1a2b3c4d, or list \
         `scenarios` to match all failures of that check in them, except safety violations"
    )]
    Fingerprint(String),
}

/// Returns the entries that are still valid, and a warning for each expired entry.
///
/// # Errors
/// Fails if the file cannot be read, or if an entry has an invalid fingerprint, reason or date.
pub fn read(path: &Path) -> Result<(Vec<KnownFailure>, Vec<String>), String> {
    let shown = path.display();
    let text = fs::read_to_string(path).map_err(|error| format!("{shown}: {error}"))?;
    parse(&text, &today()).map_err(|error| format!("{shown}: {error}"))
}

/// Returns the current date in UTC, as `YYYY-MM-DD`.
#[must_use]
pub fn today() -> String {
    // `humantime` panics on a time before 1970.
    let now = SystemTime::now().max(UNIX_EPOCH);
    let mut timestamp = humantime::format_rfc3339_seconds(now).to_string();
    timestamp.truncate("YYYY-MM-DD".len());
    timestamp
}

fn parse(text: &str, today: &str) -> Result<(Vec<KnownFailure>, Vec<String>), ParseError> {
    let file: File = toml::from_str(text)?;
    let (mut known, mut expired) = (Vec::new(), Vec::new());
    for Entry {
        fingerprint,
        scenarios,
        log,
        reason,
        until,
    } in file.known
    {
        if !is_date(&until) {
            return Err(ParseError::Date(fingerprint, until));
        }
        if reason.trim().is_empty() {
            return Err(ParseError::NoReason(fingerprint));
        }
        if let Some(Err(error)) = log.as_deref().map(regex_lite::Regex::new) {
            return Err(ParseError::Log(fingerprint, error));
        }
        if log.is_some() && !is_fingerprint(&fingerprint) {
            return Err(ParseError::LogOfCheck(fingerprint));
        }
        if scenarios.is_empty() && !is_fingerprint(&fingerprint) {
            return Err(ParseError::Fingerprint(fingerprint));
        }
        // `YYYY-MM-DD` dates sort chronologically as text.
        if until.as_str() < today {
            expired.push(format!(
                "the known failure {fingerprint} expired after {until} and counts as a failure \
                 again: {reason}"
            ));
        } else {
            let general = KnownFailure {
                fingerprint: CHECKS.stored(&fingerprint).to_owned(),
                scenarios: scenarios
                    .iter()
                    .map(|name| SCENARIOS.stored(name).to_owned())
                    .collect(),
                reason,
                until,
                runs: 0,
            };
            known.push(match log {
                Some(pattern) => LogRule { general, pattern }.into_stored(),
                None => general,
            });
        }
    }
    Ok((known, expired))
}

/// Returns a warning for each scenario name in `known` that is not in `swept` but resembles a name
/// that is.
#[must_use]
pub fn misspelt_scenarios(known: &[KnownFailure], swept: &[String]) -> Vec<String> {
    let named = known.iter().flat_map(|known| &known.scenarios);
    let hint = |name: &String| {
        let is_near = |own: &&str| {
            own.ends_with(&format!("/{name}"))
                || name.strip_suffix(".toml") == Some(*own)
                || name.ends_with('/') && own.starts_with(name)
                || strsim::levenshtein(name, own) == 1
        };
        let mut spellings = swept.iter().flat_map(|own| [SCENARIOS.shown(own), own]);
        let near = SCENARIOS.shown(spellings.find(is_near)?);
        Some(format!(
            "a known failure names the scenario `{name}`, which is not in this sweep; did you \
             mean `{near}`?"
        ))
    };
    let unknown = named.filter(|name| !swept.contains(name));
    unknown.filter_map(hint).collect()
}

/// Returns a warning for each check name in `known` that is not in `checks` but resembles a name
/// that is. Other names are accepted, because a system under test may define its own checks.
#[must_use]
pub fn misspelt_checks(known: &[KnownFailure], checks: &[&str]) -> Vec<String> {
    let hint = |name: &str| {
        let mut shown = checks.iter().map(|own| CHECKS.shown(own));
        let near = shown.find(|own| strsim::osa_distance(name, own) <= 2)?;
        Some(format!(
            "a known failure names the unknown check `{name}`; did you mean `{near}`?"
        ))
    };
    let named = known.iter().map(|known| known.fingerprint.as_str());
    let unknown = named.filter(|name| !checks.contains(name));
    unknown.filter_map(hint).collect()
}

/// Whether `text` is a valid calendar date of the form `YYYY-MM-DD`.
fn is_date(text: &str) -> bool {
    let parsed = text.parse::<Datetime>();
    text.len() == "YYYY-MM-DD".len() && parsed.is_ok_and(|it| it.date.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_expires_after_its_date() {
        let text =
            "[[known]]\nfingerprint = \"a-1a2b3c4d\"\nreason = \"#7\"\nuntil = \"2026-03-01\"\n";
        let on = |today| parse(text, today).expect("the file is valid");
        assert_eq!(on("2026-03-01").0.len(), 1);
        let (known, expired) = on("2026-03-02");
        assert!(known.is_empty());
        assert_eq!(
            expired,
            [
                "the known failure a-1a2b3c4d expired after 2026-03-01 and counts as a failure \
                 again: #7"
            ]
        );
        assert_eq!(parse("", "2026-01-01"), Ok((Vec::new(), Vec::new())));
        assert!(is_date(&today()) && is_date("2028-02-29"));
    }

    #[test]
    fn misspelt_scenario_gets_a_suggestion() {
        let hints = |name: &str| {
            let text = format!(
                "[[known]]\nfingerprint = \"a\"\nscenarios = [{name:?}]\nreason = \"#7\"\nuntil = \"2030-01-01\"\n"
            );
            let (known, _) = parse(&text, "2026-01-01").expect("the file is valid");
            misspelt_scenarios(&known, &["some/disk".to_owned()]).len()
        };
        let near = ["some/disc", "disk", "some/", "some/disk.toml"];
        assert_eq!(near.map(hints), [1; 4]);
        assert_eq!(["some/disk", "other/thing"].map(hints), [0; 2]);
    }

    #[test]
    fn misspelt_check_gets_a_suggestion() {
        let hints = |name: &str| {
            let text = format!(
                "[[known]]\nfingerprint = {name:?}\nscenarios = [\"a\"]\nreason = \"#7\"\nuntil = \"2030-01-01\"\n"
            );
            let (known, _) = parse(&text, "2026-01-01").expect("the file is valid");
            misspelt_checks(&known, &["last-quorum-audit", "progress"]).len()
        };
        assert_eq!(["progres", "last_quorum_audit"].map(hints), [1; 2]);
        assert_eq!(["progress", "progress-1a2b3c4d", "own"].map(hints), [0; 3]);
    }

    #[test]
    fn invalid_entry_gets_a_helpful_error() {
        let entry = |reason: &str, until: &str| {
            let text =
                format!("[[known]]\nfingerprint = \"a\"\nreason = {reason:?}\nuntil = {until:?}\n");
            parse(&text, "2026-01-01")
                .expect_err("the entry is invalid")
                .to_string()
        };
        for until in [
            "tomorrow",
            "2026-1-1",
            "2026-13-01",
            "2026-01-00",
            "2030-02-29",
            "26-01-01",
        ] {
            assert!(entry("x", until).contains("is not a date"), "{until}");
        }
        assert_eq!(entry(" ", "2026-02-02"), "a has no reason");
        assert!(entry("x", "2026-02-02").contains("a is not a fingerprint"));
        let unknown = parse("[[known]]\nfingerprnt = \"a\"\n", "2026-01-01");
        let message = unknown.expect_err("the key is unknown").to_string();
        assert!(message.contains("[[known]] with fingerprint"));
    }
}
