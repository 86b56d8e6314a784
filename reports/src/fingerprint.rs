//! Fingerprints, which group the runs that fail in the same way.
//!
//! If the [cause](FailureCause) of a failure is known, it gives the fingerprint. Otherwise the fingerprint names a
//! *symptom*: it hashes the check's name and the failure's *identity* without its seed-specific values. The identity
//! of a failure that Synod's checks report comes from its kind, and otherwise from its message.
//!
//! Releases up to 0.1.5 hashed every failure as a symptom. Users store fingerprints in `--known` files and issue
//! trackers, so [`fingerprint`] must never change, and a run keeps its [former](FingerprintDetails) fingerprint.
//!
//! An unmet expectation is a statement of one scenario, so [`RunRecord::identify`] also hashes that
//! scenario's name.
//!
//! [`RunRecord::identify`]: crate::record::RunRecord::identify

mod cause;
mod reworded;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

pub use self::cause::{CauseKind, FailureCause};
pub use self::reworded::released_template;

/// The sentence for a fingerprint without a cause.
pub(crate) const SYMPTOM_CAVEAT: &str =
    "only a symptom is known, so this fingerprint may cover several bugs";

/// The meaning of a run's fingerprint, and the other fingerprints under which users may know the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FingerprintDetails {
    /// The assertion, panic or error that the fingerprint names. Absent if it names only a symptom.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The run's fingerprint in an earlier release, if that differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_fingerprint: Option<String>,
    /// The fingerprint that the run had before the `log` or `message` of a known failure gave it its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub general_fingerprint: Option<String>,
}

/// The prefix of a failure message from a run with faults outside the fault model of the system
/// under test. The prefix is part of the fingerprint.
pub const BEYOND_CONTRACT: &str = "beyond the contract: ";

pub(crate) const NOTE: &str = " [note: ";

/// Appends a note about the circumstances of a failure. The note does not change the fingerprint.
pub fn with_note(message: String, note: Option<String>) -> String {
    match note {
        Some(note) if !message.contains(NOTE) => format!("{message}{NOTE}{note}]"),
        _ => message,
    }
}

/// Returns `message` without the note that [`with_note`] has appended.
pub fn without_note(message: &str) -> &str {
    message.split_once(NOTE).map_or(message, |(text, _)| text)
}

fn hash(check: &str, identity: &str) -> u64 {
    let identity = reworded::released_wording(identity);
    let (text, site) = split_site(&identity);
    let site = site.map_or("", portable_site);
    xxh3_64(format!("{check}\n{}\n{site}", normalise(text)).as_bytes()) >> 32
}

/// Returns the fingerprint of a failure: the check's name and eight hexadecimal digits. It is safe
/// to use as a directory name.
pub fn fingerprint(check: &str, identity: &str) -> String {
    with_hash(check, &format!("{:08x}", hash(check, identity)))
}

/// Joins the parts of a fingerprint.
pub(crate) fn with_hash(check: &str, hash: &str) -> String {
    let name: String = check
        .chars()
        .map(|c| {
            if c.is_ascii_alphanumeric() {
                c.to_ascii_lowercase()
            } else {
                '-'
            }
        })
        .take(40)
        .collect();
    format!("{}-{hash}", if name.is_empty() { "failure" } else { &name })
}

/// Makes a fingerprint specific to `scenario`. Stored known failures may name the `unscoped` one.
pub fn scoped(unscoped: &str, scenario: &str) -> String {
    let check = unscoped
        .rsplit_once('-')
        .map_or(unscoped, |(check, _)| check);
    let hash = xxh3_64(format!("{unscoped}\n{scenario}").as_bytes()) >> 32;
    format!("{check}-{hash:08x}")
}

/// Removes the seed-specific parts of a message. Numbers with their time units and hexadecimal
/// words become `#`, and quoted text becomes `"…"`. Repeated phrases, any note, and the description
/// of an audit's fork are dropped.
pub fn normalise(message: &str) -> String {
    if let Some(rest) = message.strip_prefix(BEYOND_CONTRACT) {
        return format!("{BEYOND_CONTRACT}{}", normalise(rest));
    }
    let message = without_note(message);
    without_values(without_fork(message))
}

/// Removes the seed-specific values from an engine's own `text`.
fn without_values(text: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        let word = if c == '"' || c == '`' {
            for inner in rest.by_ref() {
                if inner == c {
                    break;
                }
            }
            "\"…\"".to_owned()
        } else if c.is_ascii_alphanumeric() {
            let mut word = String::from(c);
            while let Some(next) = rest.next_if(char::is_ascii_alphanumeric) {
                word.push(next);
            }
            without_numbers(&word)
        } else if c.is_whitespace() {
            " ".to_owned()
        } else {
            c.to_string()
        };
        words.push(word);
        collapse(&mut words);
    }
    without_repeated_phrases(words.concat().trim())
}

/// Strips the description of an audit's fork. The fork is chosen at random, so it does not identify
/// the failure.
pub(crate) fn without_fork(message: &str) -> &str {
    let fork = message.strip_prefix("in a fork where ");
    fork.and_then(|fork| fork.find(['(', ':']).map(|end| &fork[end..]))
        .map_or(message, |failure| failure.trim_start_matches([':', ' ']))
}

/// Keeps the first occurrence of each phrase, because the number of affected replicas varies by
/// seed.
fn without_repeated_phrases(text: &str) -> String {
    const BETWEEN: [char; 4] = [',', ';', ':', ' '];
    let mut seen = BTreeSet::new();
    let (mut out, mut start) = (String::new(), 0);
    let ends = text.match_indices([',', ';', ':']).map(|(end, _)| end);
    for end in ends.chain([text.len()]) {
        let phrase = &text[start..end];
        start = end;
        let bare = phrase.trim_matches(BETWEEN);
        if bare.is_empty() || seen.insert(bare) {
            out.push_str(phrase);
        }
    }
    out
}

fn without_numbers(word: &str) -> String {
    let hexadecimal = word.len() >= 8
        && word.chars().all(|c| c.is_ascii_hexdigit())
        && word.chars().any(|c| c.is_ascii_digit());
    if hexadecimal {
        return "#".to_owned();
    }
    let mut out = String::new();
    for c in word.chars() {
        if !c.is_ascii_digit() {
            out.push(c);
        } else if !out.ends_with('#') {
            out.push('#');
        }
    }
    // The unit of a formatted duration depends on its value.
    if ["#s", "#ms", "#us", "#ns"].contains(&out.as_str()) {
        out.truncate(1);
    }
    out
}

/// Reduces a trailing `#, #` to `#` and two spaces to one, so that the length of a list and the
/// digit grouping of a number do not matter.
fn collapse(words: &mut Vec<String>) {
    if let [.., first, second] = words.as_slice()
        && first == " "
        && second == " "
    {
        words.pop();
    }
    for gap in [1, 2] {
        let Some(start) = words.len().checked_sub(gap + 2) else {
            return;
        };
        let window = &words[start..];
        let separated = window[1..=gap]
            .iter()
            .all(|word| matches!(word.as_str(), "," | "." | " " | ";"));
        if separated
            && window[0] == window[gap + 1]
            && (window[0].contains('#') || window[0] == "\"…\"")
        {
            words.truncate(start + 1);
            return;
        }
    }
}

/// Strips cargo's machine-specific source directory from a panic location in a dependency.
fn portable_site(site: &str) -> &str {
    let kept = ["/registry/src/", "/git/checkouts/"].into_iter();
    let mut below = kept.filter_map(|folder| site.split_once(folder)?.1.split_once('/'));
    below.next().map_or(site, |(_, rest)| rest)
}

/// Splits a panic message from its trailing source location, such as `(engine/src/x.rs:12)`.
pub fn split_site(message: &str) -> (&str, Option<&str>) {
    let split = || {
        let (text, place) = message.trim_end().strip_suffix(')')?.rsplit_once(" (")?;
        let (file, line) = place.rsplit_once(':')?;
        let number = !line.is_empty() && line.bytes().all(|byte| byte.is_ascii_digit());
        (number && file.ends_with(".rs") && !file.contains(' ')).then_some((text, place))
    };
    split().map_or((message, None), |(text, place)| (text, Some(place)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_keeps_the_fingerprint() {
        let noted = with_note("r1 is down".into(), Some("the disk is full on r2".into()));
        assert_eq!(noted, "r1 is down [note: the disk is full on r2]");
        assert_eq!(fingerprint("a", &noted), fingerprint("a", "r1 is down"));
    }

    #[test]
    fn a_panic_in_another_crate_is_the_same_on_every_machine() {
        let at = |site: &str| fingerprint("panic", &format!("boom ({site})"));
        let here = at("/home/me/.cargo/registry/src/one-1a/raft-0.7.0/src/raft.rs:7");
        assert_eq!(
            here,
            at("/cache/registry/src/other-2b/raft-0.7.0/src/raft.rs:7")
        );
        assert_ne!(
            here,
            at("/cache/registry/src/other-2b/raft-0.7.0/src/raft.rs:8")
        );
        assert_eq!(
            at("/home/me/.cargo/git/checkouts/raft-1a/0123abc/src/raft.rs:7"),
            at("/cache/git/checkouts/raft-1a/0123abc/src/raft.rs:7")
        );
    }

    #[test]
    fn numbers_and_hashes_do_not_affect_the_fingerprint() {
        let one = fingerprint(
            "agreement",
            "slot 12: r1 applied 0123456789abcdef, r3 applied fedcba9876543210",
        );
        let two = fingerprint(
            "agreement",
            "slot 7: r2 applied 1123456789abcdef, r1 applied aaaaba9876543210",
        );
        assert_eq!(one, two);
        assert!(
            one.starts_with("agreement-") && one.len() == "agreement-".len() + 8,
            "{one}"
        );
    }

    #[test]
    fn check_wording_and_panic_location_affect_the_fingerprint() {
        let base = fingerprint("panic", "index out of bounds (engine/src/a.rs:10)");
        for (check, message) in [
            ("panic", "index out of bounds (engine/src/a.rs:11)"),
            ("panic", "index in bounds (engine/src/a.rs:10)"),
            ("crash", "index out of bounds (engine/src/a.rs:10)"),
        ] {
            assert_ne!(base, fingerprint(check, message), "{check}: {message}");
        }
    }

    #[test]
    fn lists_and_quotes_collapse() {
        assert_eq!(
            normalise("slots [1, 2, 33] hold \"a\", \"b\" at 1,000,000 of key `x`"),
            "slots [#] hold \"…\" at # of key \"…\""
        );
        assert_eq!(normalise("r1 and r22  wait"), "r# and r# wait");
    }

    /// Returns whether all `messages` have the same fingerprint.
    fn are_one(check: &str, messages: &[&str]) -> bool {
        let names = messages.iter().map(|message| fingerprint(check, message));
        names.collect::<BTreeSet<_>>().len() == 1
    }

    #[test]
    fn replica_count_and_time_unit_do_not_affect_the_fingerprint() {
        assert!(are_one(
            "progress",
            &[
                "0 of 6 clients had a write answered within 6s; r2 has applied 3 of 5 slots",
                "2 of 6 clients had a write answered within 3200ms; r1 has applied 3 of 5 slots; r3 \
                 has applied 4 of 5 slots",
            ]
        ));
        assert!(are_one(
            "last-quorum-audit",
            &[
                "r1 alone could not answer every read within 2s: r1 has applied 3 of 5 slots",
                "r1, r2 alone could not answer every read within 1500us: r1 has applied 1 of 5 slots, \
                 r2 has applied 3 of 5 slots",
            ]
        ));
        let stall = "0 of 6 clients had a write answered within 6s";
        for other in ["r2 is down", "1 requests have no answer"] {
            assert!(!are_one("progress", &[stall, &format!("{stall}; {other}")]));
        }
        assert_eq!(normalise("a::b and c::d: x, y, x"), "a::b and c::d: x, y");
    }

    #[test]
    fn audit_fork_does_not_affect_the_fingerprint() {
        let votes = "r2 votes in slot 299 at 4.r3, below its promise 6.r2";
        let forks = [
            "r1 promised r2 and lost its power",
            "r5 voted for r1 and heard both leaders alone",
        ];
        let [one, two] = forks.map(|why| format!("in a fork where {why} (ghost): {votes}"));
        assert!(are_one("fencing-audit", &[&one, &two]));
        let [one_beyond, two_beyond] = [&one, &two].map(|it| format!("{BEYOND_CONTRACT}{it}"));
        assert!(are_one("fencing-audit", &[&one_beyond, &two_beyond]));
        assert!(!are_one("fencing-audit", &[&one, &one_beyond]));
        let other = one.replace("ghost", "prefix");
        assert!(!are_one("fencing-audit", &[&one, &other]));
        let broken = "contract VotedBallotsIncrease: a second vote (engine/src/a.rs:135)";
        let there = format!("in a fork where nobody but r1, r2 is left: {broken}");
        assert!(are_one("contract", &[broken, &there]));
        // The fault that broke a promise identifies the bug, so it stays in the fingerprint.
        let [power, rot] = ["", " and found files rotten"].map(|more| {
            format!("r1 promised r2, lost its power{more}, and that kept nobody out (answers): x")
        });
        assert!(!are_one("fencing-audit", &[&power, &rot]));
    }

    #[test]
    fn only_a_source_location_is_split_off() {
        assert_eq!(split_site("stuck (slot:1)"), ("stuck (slot:1)", None));
        assert_eq!(
            split_site("boom (engine/src/x.rs:12)"),
            ("boom", Some("engine/src/x.rs:12"))
        );
    }

    #[test]
    fn any_check_name_gives_a_safe_directory_name() {
        let name = fingerprint("../a b", "");
        assert!(
            name.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'),
            "{name}"
        );
    }
}
