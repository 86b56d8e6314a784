//! An adapter's `real-bugs.toml`, and the sweeps that it calls for.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use crate::findings::Signature;

/// The known bugs in the releases of one library.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BugTable {
    /// The package's name in crates.io or PyPI.
    pub library: String,
    #[serde(rename = "bug")]
    pub bugs: Vec<Bug>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Bug {
    pub upstream: String,
    pub summary: String,
    buggy: String,
    fixed: String,
    /// Set, together with `message`, once a failure has been traced to the bug.
    pub check: Option<String>,
    message: Option<String>,
    /// The reason why the adapter cannot run the releases.
    pub unmeasured: Option<String>,
    #[serde(default)]
    features: Vec<String>,
    #[serde(default)]
    buggy_features: Vec<String>,
    #[serde(default)]
    fixed_features: Vec<String>,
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

impl BugTable {
    pub fn parse(text: &str) -> Result<Self> {
        let table: Self = toml::from_str(text)?;
        ensure_name("library", &table.library)?;
        for (index, bug) in table.bugs.iter().enumerate() {
            let place = format!("bug {} ({})", index + 1, bug.upstream);
            bug.validate().with_context(|| place.clone())?;
            if let Some(other) = table.bugs[..index].iter().position(|it| it.overlaps(bug)) {
                let other = other + 1;
                bail!("{place}: one failure could count for both this bug and bug {other}");
            }
        }
        Ok(table)
    }

    /// Returns the releases to sweep, each with the signatures of the bugs that it has or fixes.
    pub fn searches(&self) -> BTreeMap<Release, Vec<Signature>> {
        let mut searches = BTreeMap::<_, Vec<_>>::new();
        for bug in self.bugs.iter().filter(|bug| bug.unmeasured.is_none()) {
            for release in bug.releases() {
                searches.entry(release).or_default().push(bug.signature());
            }
        }
        searches
    }
}

impl Bug {
    /// Returns the buggy and the fixed release.
    pub fn releases(&self) -> [Release; 2] {
        let release = |version: &String, own: &[String]| Release {
            version: version.clone(),
            features: self.features.iter().chain(own).cloned().collect(),
        };
        [
            release(&self.buggy, &self.buggy_features),
            release(&self.fixed, &self.fixed_features),
        ]
    }

    /// The signature of an untraced bug matches nothing, so its releases are swept up to the limit.
    pub fn signature(&self) -> Signature {
        Signature {
            checks: Vec::from_iter(self.check.clone()),
            message: self.message.clone().unwrap_or_default(),
        }
    }

    /// Returns whether every failure of one of the two bugs also matches the other.
    fn overlaps(&self, other: &Self) -> bool {
        let messages = self.message.as_ref().zip(other.message.as_ref());
        self.releases()[0] == other.releases()[0]
            && self.check == other.check
            && messages.is_some_and(|(one, two)| one.contains(two) || two.contains(one))
    }

    fn validate(&self) -> Result<()> {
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
        for feature in self.releases().iter().flat_map(|it| &it.features) {
            ensure_name("features", feature)?;
        }
        match (&self.check, &self.message, &self.unmeasured) {
            (Some(_), Some(_), None) | (None, None, _) => Ok(()),
            (_, _, Some(_)) => bail!("a bug that is `unmeasured` has no `check` or `message`"),
            (_, _, None) => bail!("give both `check` and `message`, or neither"),
        }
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
        let releases = bug.releases().map(|release| release.to_string());
        assert_eq!(releases, ["1.0+old+older", "1.1+old"]);
        assert_eq!(bug.check, None);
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
            let is_seen = |it: &Signature| seen.contains(&it.checks.concat().as_str());
            let complete = searches.iter().filter(|it| it.1.iter().all(is_seen));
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
