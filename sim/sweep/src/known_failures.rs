//! Reads the file of known failures (`--known`).
//!
//! Each entry has one or more fingerprints, a reason, an expiry date and, optionally, the scenarios that it
//! applies to and a pattern for a line of the event log or for the message.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::Deserialize;
use synod_reports::aliases::{CHECKS, SCENARIOS};
use synod_reports::known::{KnownFailure, is_fingerprint};
use synod_scenario::problem::{LoadError, Problem, Source};
use toml::Spanned;
use toml::value::Datetime;

use crate::unknown_key::unknown_key;
use synod_reports::known::{Pattern, Searched};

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
    fingerprint: Spanned<toml::Value>,
    scenarios: Option<Spanned<Vec<String>>>,
    log: Option<Spanned<String>>,
    message: Option<Spanned<String>>,
    reason: Spanned<String>,
    until: Spanned<toml::Value>,
}

const ENTRY_HELP: &str = "write each entry as [[known]] with fingerprint = \"agreement-1a2b3c4d\", \
                          reason = \"...\" and until = \"2030-12-31\"";

/// A pattern that matches both of these lines cannot tell one failure from another.
const UNRELATED_TEXTS: [&str; 2] = ["qz 7", "9 XJ"];

fn invalid<T>(value: &Spanned<T>, title: impl Into<String>, help: &str) -> Problem {
    Problem::at(value.span(), title, "invalid here", help)
}

impl Entry {
    /// Returns the fingerprints, of which there is at least one.
    fn listed(&self) -> Result<Vec<&str>, Problem> {
        let value = self.fingerprint.get_ref();
        let values = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        let listed = Option::<Vec<_>>::from_iter(values.iter().map(toml::Value::as_str));
        listed.filter(|it| !it.is_empty()).ok_or_else(|| {
            let help =
                r#"write "agreement-1a2b3c4d", or ["agreement-1a2b3c4d", "prefix-5e6f7a8b"]"#;
            invalid(
                &self.fingerprint,
                "`fingerprint` must be a string, or a list of at least one",
                help,
            )
        })
    }

    /// Returns the entry without its pattern.
    fn general(&self) -> Result<KnownFailure, Problem> {
        let listed = self.listed()?;
        let fingerprint = *listed
            .iter()
            .find(|it| !is_fingerprint(it))
            .unwrap_or(&listed[0]);
        let Some(until) = self.until.get_ref().as_str().filter(|it| is_date(it)) else {
            return Err(invalid(
                &self.until,
                "`until` is not a valid date in quotes",
                "write the year, month and day, such as \"2030-12-31\"",
            ));
        };
        if self.reason.get_ref().trim().is_empty() {
            return Err(invalid(
                &self.reason,
                format!("{fingerprint} has no reason"),
                "say why the failure is tolerated",
            ));
        }
        if let Some(empty) = self.scenarios.as_ref().filter(|it| it.get_ref().is_empty()) {
            let help = "list a scenario, or delete the key to match all of them";
            return Err(invalid(empty, "`scenarios` is empty", help));
        }
        if self.scenarios.is_none() && !is_fingerprint(fingerprint) {
            let help = "copy one from a summary, such as agreement-1a2b3c4d, or list `scenarios` to match \
                        all failures of that check in them, except safety violations";
            return Err(invalid(
                &self.fingerprint,
                format!("{fingerprint} is not a fingerprint"),
                help,
            ));
        }
        Ok(KnownFailure {
            fingerprint: CHECKS.stored(listed[0]).to_owned(),
            other_fingerprints: listed[1..]
                .iter()
                .map(|it| CHECKS.stored(it).to_owned())
                .collect(),
            scenarios: self
                .scenarios
                .iter()
                .flat_map(Spanned::get_ref)
                .map(|name| SCENARIOS.stored(name).to_owned())
                .collect(),
            reason: self.reason.get_ref().clone(),
            until: until.to_owned(),
            ..KnownFailure::default()
        })
    }

    /// Returns the entry in the form of `run.json`.
    fn stored(&self) -> Result<KnownFailure, Problem> {
        let general = self.general()?;
        let (key, searched, pattern) = match (&self.log, &self.message) {
            (None, None) => return Ok(general),
            (Some(log), None) => ("log", Searched::Log, log),
            (None, Some(message)) => ("message", Searched::Message, message),
            (Some(_), Some(message)) => {
                return Err(invalid(
                    message,
                    "an entry has both `log` and `message`",
                    "remove one",
                ));
            }
        };
        let regex = regex_lite::Regex::new(pattern.get_ref()).map_err(|error| {
            let title = format!("`{key}` is not a regular expression: {error}");
            invalid(pattern, title, r"escape a literal bracket, as in '\['")
        })?;
        if UNRELATED_TEXTS.iter().all(|text| regex.is_match(text)) {
            let title = format!("`{key}` is empty or matches any text, so it limits nothing");
            return Err(invalid(
                pattern,
                title,
                "quote a part that only this failure has",
            ));
        }
        if !general.listed().all(is_fingerprint) {
            let title = format!("`{key}` needs a whole fingerprint");
            return Err(invalid(
                &self.fingerprint,
                title,
                "copy one from a summary, such as progress-1a2b3c4d",
            ));
        }
        let pattern = Pattern {
            general: general.fingerprint.clone(),
            searched,
            regex: pattern.get_ref().clone(),
        };
        Ok(KnownFailure {
            fingerprint: pattern.fingerprint(),
            pattern: Some(pattern),
            ..general
        })
    }
}

fn problem_of(error: &toml::de::Error) -> Problem {
    // Serde quotes an unknown field, and then the known ones.
    let names = error
        .message()
        .strip_prefix("unknown field ")
        .unwrap_or_default();
    let names = Vec::from_iter(names.split('`').skip(1).step_by(2));
    let mut problem = match (&names[..], error.span()) {
        ([name, known @ ..], Some(place)) => unknown_key(place, name, known),
        _ => Problem::from_toml(error),
    };
    problem.wrong.help = format!("{}\n{ENTRY_HELP}", problem.wrong.help)
        .trim_start()
        .to_owned();
    problem
}

/// Why a `--known` file is refused.
#[derive(Debug, thiserror::Error)]
pub enum KnownFileError {
    /// The file cannot be read.
    #[error("{}: {}", .0.display(), .1)]
    Io(std::path::PathBuf, std::io::Error),
    /// An entry is invalid.
    #[error(transparent)]
    Invalid(#[from] LoadError),
}

/// Returns the entries that are still valid, and a warning for each expired entry.
///
/// # Errors
/// Fails if the file cannot be read, or if an entry has an invalid fingerprint, reason or date.
pub fn read(path: &Path) -> Result<(Vec<KnownFailure>, Vec<String>), KnownFileError> {
    let text = crate::bounded_read::text(path, synod_scenario::extends::BYTES_MAX)
        .map_err(|error| KnownFileError::Io(path.to_owned(), error))?;
    parse(&text, &today()).map_err(|problem| {
        LoadError::new(Source::new(path.display().to_string(), text), vec![problem]).into()
    })
}

/// Returns the current date in UTC, as `YYYY-MM-DD`.
pub fn today() -> String {
    // `humantime` panics on a time before 1970.
    let now = SystemTime::now().max(UNIX_EPOCH);
    let mut timestamp = humantime::format_rfc3339_seconds(now).to_string();
    timestamp.truncate("YYYY-MM-DD".len());
    timestamp
}

fn parse(text: &str, today: &str) -> Result<(Vec<KnownFailure>, Vec<String>), Problem> {
    let file: File = toml::from_str(text).map_err(|error| problem_of(&error))?;
    let (mut known, mut expired) = (Vec::new(), Vec::new());
    for entry in file.known {
        let stored = entry.stored()?;
        // `YYYY-MM-DD` dates sort chronologically as text.
        if stored.until.as_str() < today {
            expired.push(format!(
                "the known failure {} expired after {} and counts as a failure again: {}",
                entry.listed()?.join(", "),
                stored.until,
                entry.reason.get_ref()
            ));
        } else {
            known.push(stored);
        }
    }
    Ok((known, expired))
}

/// Returns a warning for each scenario name in `known` that is not in `swept` but resembles a name
/// that is.
pub fn misspelt_scenarios(known: &[KnownFailure], swept: &[String]) -> Vec<String> {
    let named = known.iter().flat_map(|known| &known.scenarios);
    let hint = |name: &String| {
        let is_near = |own: &&str| {
            own.ends_with(&format!("/{name}"))
                || name.strip_suffix(".toml") == Some(*own)
                || name.ends_with('/') && own.starts_with(name)
                || strsim::osa_distance(name, own) == 1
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
pub fn misspelt_checks(known: &[KnownFailure], checks: &[&str]) -> Vec<String> {
    let hint = |name: &str| {
        let (check, hash) = name.rsplit_once('-').unwrap_or_default();
        if is_fingerprint(name) {
            let is_near =
                |own: &&&str| strsim::osa_distance(check, own) == 1 || CHECKS.shown(own) == check;
            let near = checks
                .iter()
                .find(is_near)
                .filter(|_| !checks.contains(&check))?;
            return Some(format!(
                "a known failure has a fingerprint that starts with `{check}`; did you mean `{near}`?"
            ));
        }
        if checks.contains(&check) && hash.contains(|it: char| it.is_ascii_digit()) {
            return Some(format!(
                "the known failure {name} matches nothing: a fingerprint ends in 8 hexadecimal digits"
            ));
        }
        let mut shown = checks.iter().map(|own| CHECKS.shown(own));
        let near = shown.find(|own| strsim::osa_distance(name, own) <= 2)?;
        Some(format!(
            "a known failure names the unknown check `{name}`; did you mean `{near}`?"
        ))
    };
    let named = known.iter().flat_map(KnownFailure::listed);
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
                .wrong
                .title
        };
        for until in [
            "tomorrow",
            "2026-1-1",
            "2026-13-01",
            "2026-01-00",
            "2030-02-29",
            "26-01-01",
        ] {
            assert!(entry("x", until).contains("not a valid date"), "{until}");
        }
        assert_eq!(entry(" ", "2026-02-02"), "a has no reason");
        assert!(entry("x", "2026-02-02").contains("a is not a fingerprint"));
        let unknown = parse("[[known]]\nfingerprnt = \"a\"\n", "2026-01-01");
        let message = unknown.expect_err("the key is unknown").wrong.help;
        assert!(message.contains("[[known]] with fingerprint"));
    }
}
