//! Known failures that require a line in the event log.
//!
//! A run that has the line gets a fingerprint of its own, and the entry matches only that one. Runs without the
//! line stay a separate failure. A [`KnownFailure`] cannot gain a field, so its reason ends with the rule.

use regex_lite::Regex;
use synod_check::trace::event_log::Line;
use synod_reports::fingerprint::{fingerprint_of_run, untagged};
use synod_reports::internal::{refined_fingerprint, with_fingerprint};
use synod_reports::known::KnownFailure;
use synod_reports::record::RunRecord;

const RULE_START: &str = " [the runs of ";
const RULE_MIDDLE: &str = " that log: ";

/// Returns an entry for those runs of `known` in which a line matches `pattern`.
pub(crate) fn requiring(known: KnownFailure, pattern: &str) -> KnownFailure {
    KnownFailure {
        fingerprint: refined_fingerprint(&known.fingerprint, pattern),
        reason: format!(
            "{}{RULE_START}{}{RULE_MIDDLE}{pattern}]",
            known.reason, known.fingerprint
        ),
        ..known
    }
}

/// Returns the pattern of `known`, if it has one and applies to the failure of `record`.
fn pattern_for(known: &KnownFailure, record: &RunRecord) -> Option<Regex> {
    let (_, rule) = known.reason.strip_suffix(']')?.rsplit_once(RULE_START)?;
    let (fingerprint, pattern) = rule.split_once(RULE_MIDDLE)?;
    let general = KnownFailure {
        fingerprint: fingerprint.to_owned(),
        ..known.clone()
    };
    let applies = general.matches(
        &fingerprint_of_run(record),
        record.verdict.name(),
        &record.scenario,
    );
    applies.then(|| Regex::new(pattern).ok())?
}

/// Gives a failure the fingerprint of the first entry whose line it has. `log` is called only if one applies.
pub(crate) fn refine(
    record: &mut RunRecord,
    known: &[KnownFailure],
    log: impl FnOnce() -> Vec<Line>,
) {
    let log = std::cell::LazyCell::new(log);
    let is_logged = |entry: &&KnownFailure| {
        pattern_for(entry, record)
            .is_some_and(|pattern| log.iter().any(|line| pattern.is_match(&line.text)))
    };
    if let Some(entry) = known.iter().find(is_logged) {
        let message = untagged(record.message.as_deref().unwrap_or_default());
        record.message = Some(with_fingerprint(&message, &entry.fingerprint));
    }
}
