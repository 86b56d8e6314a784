//! An adapter's `real-bugs.toml`, and the sweeps that it calls for.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use synod_reports::record::RunRecord;

/// The known bugs in the releases of one library.
#[derive(Debug)]
pub(super) struct BugTable {
    /// The package's name in crates.io or PyPI.
    pub library: String,
    pub bugs: Vec<Bug>,
}

#[derive(Debug)]
pub(super) struct Bug {
    pub upstream: String,
    pub summary: String,
    pub buggy: Release,
    pub fixed: Release,
    pub detection: Detection,
}

/// What is known about a bug's effect on a sweep.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Detection {
    /// Failures with this signature have been traced to the bug.
    Traced(Signature),
    /// No failure has been traced to the bug.
    Untraced,
    /// The adapter cannot run the releases, for this reason.
    Unmeasured(String),
}

/// Identifies the failures that one bug causes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Signature {
    /// The check, as in `results.jsonl`.
    pub check: String,
    /// A part of the message.
    pub message: String,
}

impl Signature {
    pub fn matches(&self, run: &RunRecord) -> bool {
        run.verdict.is_failure()
            && run.check.as_ref() == Some(&self.check)
            && (run.message.as_ref()).is_some_and(|message| message.contains(&self.message))
    }
}

/// A version of the library, and the cargo features with which the adapter runs it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Release {
    pub version: String,
    pub features: BTreeSet<String>,
}

/// Writes the version and the features, joined by `+`.
impl Display for Release {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.version)?;
        self.features.iter().try_for_each(|it| write!(f, "+{it}"))
    }
}

/// What the sweep of one release looks for.
#[derive(Default, PartialEq, Eq, Debug)]
pub(super) struct Search {
    /// The failures of the bugs that the release has.
    pub present: BTreeSet<Signature>,
    /// The failures of the bugs that the release fixes.
    pub fixed: BTreeSet<Signature>,
    /// Whether the release has or fixes a bug without a signature, whose failure someone may yet trace.
    pub has_untraced_bug: bool,
}

impl Search {
    /// Returns whether more runs cannot change any row, given the signatures seen so far.
    pub fn is_complete(&self, is_seen: impl Fn(&Signature) -> bool) -> bool {
        !self.has_untraced_bug && self.signatures().all(is_seen)
    }

    pub fn signatures(&self) -> impl Iterator<Item = &Signature> {
        self.present.union(&self.fixed)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TableFile {
    library: String,
    bug: Vec<BugEntry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct BugEntry {
    upstream: String,
    summary: String,
    buggy: String,
    fixed: String,
    check: Option<String>,
    message: Option<String>,
    unmeasured: Option<String>,
    #[serde(default)]
    features: Vec<String>,
    #[serde(default)]
    buggy_features: Vec<String>,
    #[serde(default)]
    fixed_features: Vec<String>,
}

impl BugTable {
    pub fn parse(text: &str) -> Result<Self> {
        let TableFile { library, bug } = toml::from_str(text)?;
        ensure_name("library", &library)?;
        let mut bugs: Vec<Bug> = Vec::new();
        for (number, entry) in (1..).zip(bug) {
            let place = format!("bug {number} ({})", entry.upstream);
            let bug = entry.validate().with_context(|| place.clone())?;
            if let Some(other) = bugs.iter().position(|other| other.overlaps(&bug)) {
                let other = other + 1;
                bail!("{place}: one failure could count for both this bug and bug {other}");
            }
            bugs.push(bug);
        }
        Ok(Self { library, bugs })
    }

    /// Returns the releases to sweep.
    pub fn searches(&self) -> BTreeMap<Release, Search> {
        let mut searches = BTreeMap::<Release, Search>::new();
        for bug in &self.bugs {
            let (buggy, fixed) = (bug.buggy.clone(), bug.fixed.clone());
            match &bug.detection {
                Detection::Traced(signature) => {
                    let of_buggy = searches.entry(buggy).or_default();
                    of_buggy.present.insert(signature.clone());
                    let of_fixed = searches.entry(fixed).or_default();
                    of_fixed.fixed.insert(signature.clone());
                }
                Detection::Untraced => {
                    for release in [buggy, fixed] {
                        searches.entry(release).or_default().has_untraced_bug = true;
                    }
                }
                Detection::Unmeasured(_) => {}
            }
        }
        searches
    }
}

impl Bug {
    /// Returns whether every failure of one of the two bugs also matches the other.
    fn overlaps(&self, other: &Self) -> bool {
        let (Detection::Traced(one), Detection::Traced(two)) = (&self.detection, &other.detection)
        else {
            return false;
        };
        self.buggy == other.buggy
            && one.check == two.check
            && (one.message.contains(&two.message) || two.message.contains(&one.message))
    }
}

impl BugEntry {
    fn validate(self) -> Result<Bug> {
        for (key, text) in [
            ("upstream", Some(&self.upstream)),
            ("summary", Some(&self.summary)),
            ("check", self.check.as_ref()),
            ("message", self.message.as_ref()),
            ("unmeasured", self.unmeasured.as_ref()),
        ] {
            let is_empty = text.is_some_and(|text| text.trim().is_empty());
            ensure!(!is_empty, "`{key}` is empty");
        }
        ensure_name("buggy", &self.buggy)?;
        ensure_name("fixed", &self.fixed)?;
        ensure!(
            self.buggy != self.fixed,
            "`buggy` and `fixed` are the same release"
        );
        let release = |version: String, own: Vec<String>| -> Result<Release> {
            let features = BTreeSet::from_iter(self.features.iter().cloned().chain(own));
            (features.iter()).try_for_each(|feature| ensure_name("features", feature))?;
            Ok(Release { version, features })
        };
        let detection = match (self.check, self.message, self.unmeasured) {
            (Some(check), Some(message), None) => Detection::Traced(Signature { check, message }),
            (None, None, None) => Detection::Untraced,
            (None, None, Some(reason)) => Detection::Unmeasured(reason),
            (_, _, Some(_)) => bail!("a bug that is `unmeasured` has no `check` or `message`"),
            (_, _, None) => bail!("give both `check` and `message`, or neither"),
        };
        Ok(Bug {
            upstream: self.upstream,
            summary: self.summary,
            buggy: release(self.buggy, self.buggy_features)?,
            fixed: release(self.fixed, self.fixed_features)?,
            detection,
        })
    }
}

/// Checks a value that becomes part of a folder's name and of a command line.
fn ensure_name(key: &str, value: &str) -> Result<()> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    ensure!(
        value.starts_with(|it: char| it.is_ascii_alphanumeric()) && value.chars().all(is_allowed),
        "`{key}` has the value {value:?}; expected a letter or digit, followed by letters, digits, \
         `.`, `-` or `_`"
    );
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub const TRACED: &str = "check = 'terms'\nmessage = 'after a restart'";

    /// Returns a table whose bugs are given as the buggy release, the fixed one and further keys.
    pub fn table(bugs: &[(&str, &str, &str)]) -> Result<BugTable> {
        let entry = |(buggy, fixed, rest): &(&str, &str, &str)| {
            format!(
                "[[bug]]\nupstream = 'a/b#1'\nsummary = 'It forgets.'\nbuggy = '{buggy}'\n\
                 fixed = '{fixed}'\n{rest}\n"
            )
        };
        let entries: String = bugs.iter().map(entry).collect();
        BugTable::parse(&format!("library = 'lib'\n{entries}"))
    }

    #[test]
    fn features_of_both_releases_are_joined_with_those_of_one() {
        let rest = "features = ['old']\nbuggy-features = ['older']";
        let bug = &table(&[("1.0", "1.1", rest)]).unwrap().bugs[0];
        assert_eq!(bug.buggy.to_string(), "1.0+old+older");
        assert_eq!(bug.fixed.to_string(), "1.1+old");
        assert_eq!(bug.detection, Detection::Untraced);
    }

    #[test]
    fn a_bad_entry_is_rejected_with_its_number_and_the_cause() {
        for (buggy, rest, expected) in [
            ("1", "check = 'terms'", "bug 2 (a/b#1): give both"),
            ("1", "message = 'x'", "bug 2 (a/b#1): give both"),
            ("1", "check = 'terms'\nmessage = ''", "`message` is empty"),
            ("1", "check = 'x'\nunmeasured = 'y'", "has no `check`"),
            ("1", "chek = 'terms'", "unknown field `chek`"),
            ("1", "features = ['a b']", "`features` has the value"),
            ("1", "check = 'terms'\nmessage = 'restart'", "and bug 1"),
            ("2", "", "the same release"),
            (">=1", "", "`buggy` has the value"),
            ("..", "", "`buggy` has the value"),
        ] {
            let error = table(&[("1", "2", TRACED), (buggy, "2", rest)]).unwrap_err();
            let error = format!("{error:#}");
            assert!(error.contains(expected), "{rest}: {error}");
        }
    }

    #[test]
    fn each_release_is_swept_once_and_ends_early_only_if_no_row_can_change() {
        let searches = table(&[
            ("1", "2", TRACED),
            ("1", "2", "check = 'votes'\nmessage = 'twice'"),
            ("2", "3", "check = 'panic'\nmessage = 'gap'"),
            ("4", "5", ""),
            ("6", "7", "unmeasured = 'another API'"),
        ]);
        let searches = searches.unwrap().searches();
        let complete_after = |seen: &[&str]| -> Vec<&str> {
            let is_seen = |it: &Signature| seen.contains(&it.check.as_str());
            let complete = searches.iter().filter(|it| it.1.is_complete(is_seen));
            complete.map(|it| it.0.version.as_str()).collect()
        };
        assert_eq!(searches.len(), 5);
        assert_eq!(complete_after(&["terms"]), [""; 0]);
        assert_eq!(complete_after(&["terms", "votes"]), ["1"]);
        assert_eq!(complete_after(&["panic"]), ["3"]);
        let all = ["terms", "votes", "panic"];
        assert_eq!(complete_after(&all), ["1", "2", "3"]);
    }
}
