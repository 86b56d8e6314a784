//! The one reader of Synod's own sentences, for a failure of which only the message is left: one in the result
//! folder of an earlier release.
//!
//! It knows the released wordings, and gains no rule for a new field.

use serde::{Deserialize, Deserializer};

use super::FailureDetails;
use crate::aliases::CHECKS;
use crate::fingerprint::{BEYOND_CONTRACT, NOTE, fingerprint, split_site, with_hash, without_fork};
use crate::known::{KnownFailure, Pattern, Searched};
use crate::markers::violated_assertion;
use crate::record::RunRecord;

/// Splits the hash of its fingerprint off a stored message that has one in a tag.
fn split_tag(message: &str) -> Option<(String, &str)> {
    let (text, rest) = message.rsplit_once(" [synod-fingerprint: ")?;
    let (hash, rest) = rest.split_once(']')?;
    let is_hash = hash.len() == 8 && hash.bytes().all(|it| it.is_ascii_hexdigit());
    is_hash.then(|| (format!("{text}{rest}"), hash))
}

/// Deserializes a message without any tag.
pub(crate) fn untagged<'de, D: Deserializer<'de>>(input: D) -> Result<String, D::Error> {
    let message = String::deserialize(input)?;
    Ok(split_tag(&message).map(|it| it.0).unwrap_or(message))
}

/// Recovers the fingerprint of a stored failure that has no such field.
pub(crate) fn recover_fingerprint(record: &mut RunRecord) {
    if record.fingerprint.is_some() || record.check.is_none() {
        return;
    }
    if let Some((message, hash)) = split_tag(record.message()) {
        record.identify(with_hash(record.check(), hash));
        record.message = Some(message);
    } else {
        record.identify(fingerprint(record.check(), record.message()));
    }
}

/// Deserializes known failures, and recovers each pattern that is stored at the end of its reason.
///
/// # Errors
/// Fails if `input` is not a list of known failures.
pub fn known_failures<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<KnownFailure>, D::Error> {
    let recover = |stored: &KnownFailure| {
        let (reason, rule) = stored
            .reason
            .strip_suffix(']')?
            .rsplit_once(" [the runs of ")?;
        let (general, rest) = rule.split_once(' ')?;
        let (searched, regex) = match rest.split_once(": ")? {
            ("that log", regex) => (Searched::Log, regex),
            ("whose message has", regex) => (Searched::Message, regex),
            _ => return None,
        };
        let pattern = Pattern {
            general: general.to_owned(),
            searched,
            regex: regex.to_owned(),
        };
        (pattern.fingerprint() == stored.fingerprint).then(|| KnownFailure {
            reason: reason.to_owned(),
            pattern: Some(pattern),
            ..stored.clone()
        })
    };
    let all = Vec::<KnownFailure>::deserialize(input)?.into_iter();
    Ok(all.map(|it| recover(&it).unwrap_or(it)).collect())
}

impl FailureDetails {
    /// Recovers the details from the `message` of a failure of `check`.
    pub fn of_message(check: &str, text: &str) -> Self {
        let owned = |part: Option<&str>| part.map(str::to_owned);
        let citations = text.split("` (#").skip(1);
        let number = |rest: &str| rest.split_once(')')?.0.parse().ok();
        Self {
            site: owned(split_site(text).1),
            inner_check: owned(inner_check(text).filter(|_| check.ends_with("-audit"))),
            expectation: owned((check == "expectation").then(|| expectation(text))),
            assertion: owned(violated_assertion(check, text)),
            fatal_line: owned(fatal_line(text)),
            in_fork: owned(Some(without_fork(text)).filter(|rest| *rest != text)),
            cited_events: citations.filter_map(number).collect::<Vec<u64>>(),
            ..Self::default()
        }
    }
}

/// Reads `... (CHECK): ...`.
fn inner_check(message: &str) -> Option<&str> {
    Some(CHECKS.stored(message.split_once("): ")?.0.rsplit_once('(')?.1))
}

/// Reads `line 7: EXPECTATION; ...`. A `;` in a quoted value does not count.
fn expectation(message: &str) -> &str {
    let message = message.strip_prefix(BEYOND_CONTRACT).unwrap_or(message);
    let finding = message.split_once(": ").map_or(message, |(_, rest)| rest);
    let (mut is_quoted, mut is_escaped) = (false, false);
    let end = finding.find(|character| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        character == ';' && !is_quoted
    });
    &finding[..end.unwrap_or(finding.len())]
}

/// Reads `... the server died of ...`. Only a note with the preceding error belongs to the line.
fn fatal_line(message: &str) -> Option<&str> {
    let exits = ["the server exited with ", "the server died of "];
    let line = &message[exits.iter().find_map(|exit| message.find(exit))?..];
    match line.split_once(NOTE) {
        Some((bare, note)) if !note.starts_with("after ") => Some(bare),
        _ => Some(line),
    }
}
