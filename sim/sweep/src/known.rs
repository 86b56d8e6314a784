//! The file of known failures: each by its fingerprint, perhaps in some scenarios alone, with a reason and
//! the day on which it counts again.

use std::fs;
use std::path::Path;

use serde::Deserialize;
use synod_reports::known::{Known, is_fingerprint};

use crate::calendar::date;

/// The file.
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
    reason: String,
    until: String,
}

/// The known failures of a file, and a sentence for each whose day is past: it counts again.
///
/// # Errors
/// When the file cannot be read, or an entry says nothing, or no day.
pub fn read(path: &Path) -> Result<(Vec<Known>, Vec<String>), String> {
    let shown = path.display();
    let text = fs::read_to_string(path).map_err(|error| format!("{shown}: {error}"))?;
    of(&text, &date()).map_err(|error| format!("{shown}: {error}"))
}

fn of(text: &str, today: &str) -> Result<(Vec<Known>, Vec<String>), String> {
    let file: File = toml::from_str(text).map_err(|error| {
        format!(
            "{error}write each as [[known]] with fingerprint = \"agreement-1a2b3c4d\", reason = \
             \"...\" and until = \"2030-12-31\""
        )
    })?;
    let (mut known, mut past) = (Vec::new(), Vec::new());
    for Entry {
        fingerprint,
        scenarios,
        reason,
        until,
    } in file.known
    {
        if !is_day(&until) {
            return Err(format!(
                "until = {until:?} of {fingerprint} is no day: write \"2030-12-31\""
            ));
        }
        if reason.trim().is_empty() {
            return Err(format!("{fingerprint} has no reason"));
        }
        if scenarios.is_empty() && !is_fingerprint(&fingerprint) {
            return Err(format!(
                "{fingerprint} is no fingerprint: write one as a summary has it, like agreement-1a2b3c4d, \
                 or name the scenarios in which all failures of that check are known, but those of safety"
            ));
        }
        // Days that are written so are in the order of their text.
        if until.as_str() < today {
            past.push(format!(
                "{fingerprint} was known until {until}, and counts again: {reason}"
            ));
        } else {
            known.push(Known {
                fingerprint,
                scenarios,
                reason,
                until,
                runs: 0,
            });
        }
    }
    Ok((known, past))
}

/// A sentence for each name of a scenario that is none of these, and nearly one.
#[must_use]
pub fn misspelt(known: &[Known], swept: &[String]) -> Vec<String> {
    let named = known.iter().flat_map(|known| &known.scenarios);
    let hint = |name: &String| {
        let is_near = |own: &&String| {
            own.ends_with(&format!("/{name}"))
                || name.strip_suffix(".toml") == Some(own)
                || name.ends_with('/') && own.starts_with(name)
                || strsim::levenshtein(name, own) == 1
        };
        let near = swept.iter().find(is_near)?;
        Some(format!(
            "a failure is known in `{name}`, and no scenario of this sweep is called so; there is `{near}`"
        ))
    };
    let strange = named.filter(|name| !swept.contains(name));
    strange.filter_map(hint).collect()
}

/// A sentence for each name of a check that is none of these, and nearly one. A subject may have checks of its own.
#[must_use]
pub fn misspelt_checks(known: &[Known], checks: &[&str]) -> Vec<String> {
    let hint = |name: &str| {
        let near = (checks.iter()).find(|own| strsim::osa_distance(name, own) <= 2)?;
        Some(format!(
            "failures of `{name}` are known, and no check is called so; there is `{near}`"
        ))
    };
    let named = known.iter().map(|known| known.fingerprint.as_str());
    let strange = named.filter(|name| !checks.contains(name));
    strange.filter_map(hint).collect()
}

fn is_day(text: &str) -> bool {
    let parts: Vec<&str> = text.split('-').collect();
    let [year, month, day] = &parts[..] else {
        return false;
    };
    let number = |part: &str, digits: usize| {
        let plain = part.len() == digits && part.bytes().all(|byte| byte.is_ascii_digit());
        plain.then(|| part.parse::<u32>().ok()).flatten()
    };
    let (Some(year), Some(month), Some(day)) = (number(year, 4), number(month, 2), number(day, 2))
    else {
        return false;
    };
    let is_leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let last = match month {
        2 => 28 + u32::from(is_leap),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    (1..=12).contains(&month) && (1..=last).contains(&day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_known_until_its_day_is_past() {
        let text =
            "[[known]]\nfingerprint = \"a-1a2b3c4d\"\nreason = \"#7\"\nuntil = \"2026-03-01\"\n";
        let on = |today| of(text, today).expect("it can be read");
        assert_eq!(on("2026-03-01").0.len(), 1);
        let (known, past) = on("2026-03-02");
        assert!(known.is_empty());
        assert_eq!(
            past,
            ["a-1a2b3c4d was known until 2026-03-01, and counts again: #7"]
        );
        assert_eq!(of("", "2026-01-01"), Ok((Vec::new(), Vec::new())));
    }

    #[test]
    fn a_scenario_that_is_nearly_one_of_the_sweep_is_pointed_out() {
        let hints = |name: &str| {
            let text = format!(
                "[[known]]\nfingerprint = \"a\"\nscenarios = [{name:?}]\nreason = \"#7\"\nuntil = \"2030-01-01\"\n"
            );
            let (known, _) = of(&text, "2026-01-01").expect("it can be read");
            misspelt(&known, &["some/disk".to_owned()]).len()
        };
        let near = ["some/disc", "disk", "some/", "some/disk.toml"];
        assert_eq!(near.map(hints), [1; 4]);
        assert_eq!(["some/disk", "other/thing"].map(hints), [0; 2]);
    }

    #[test]
    fn a_check_that_is_nearly_one_of_a_run_is_pointed_out() {
        let hints = |name: &str| {
            let text = format!(
                "[[known]]\nfingerprint = {name:?}\nscenarios = [\"a\"]\nreason = \"#7\"\nuntil = \"2030-01-01\"\n"
            );
            let (known, _) = of(&text, "2026-01-01").expect("it can be read");
            misspelt_checks(&known, &["last-quorum-audit", "progress"]).len()
        };
        assert_eq!(["progres", "last_quorum_audit"].map(hints), [1; 2]);
        assert_eq!(["progress", "progress-1a2b3c4d", "own"].map(hints), [0; 3]);
    }

    #[test]
    fn a_wrong_entry_says_what_to_write() {
        let entry = |reason: &str, until: &str| {
            let text =
                format!("[[known]]\nfingerprint = \"a\"\nreason = {reason:?}\nuntil = {until:?}\n");
            of(&text, "2026-01-01").expect_err("it is wrong")
        };
        for until in [
            "tomorrow",
            "2026-1-1",
            "2026-13-01",
            "2026-01-00",
            "2030-02-29",
            "26-01-01",
        ] {
            assert!(entry("x", until).contains("is no day"), "{until}");
        }
        assert_eq!(entry(" ", "2026-02-02"), "a has no reason");
        assert!(entry("x", "2026-02-02").contains("a is no fingerprint"));
        let unknown = of("[[known]]\nfingerprnt = \"a\"\n", "2026-01-01");
        assert!(unknown.is_err_and(|message| message.contains("[[known]] with fingerprint")));
    }
}
