//! Applies the [patterns](synod_reports::known::Pattern) of known failures to a run.

use regex_lite::Regex;
use synod_check::trace::packed_log::EventLog;
use synod_reports::known::{KnownFailure, Searched};
use synod_reports::record::RunRecord;
use synod_reports::tally::failure_of;

/// Gives a failure the fingerprint of the first entry whose pattern it has. `log` is called only if one applies.
pub(crate) fn refine(
    record: &mut RunRecord,
    known: &[KnownFailure],
    log: impl FnOnce() -> EventLog,
) {
    let log = std::cell::LazyCell::new(log);
    let regex = known.iter().find_map(|entry| {
        let pattern = entry.pattern.as_ref()?;
        let mut separated = record.clone();
        separated.separate_by(&pattern.regex);
        let has_pattern = |regex: Regex| match pattern.searched {
            Searched::Log => log.iter().any(|line| regex.is_match(&line.text)),
            Searched::Message => regex.is_match(record.message()),
        };
        (entry.matches(&failure_of(&separated))
            && Regex::new(&pattern.regex).is_ok_and(has_pattern))
        .then_some(&pattern.regex)
    });
    if let Some(regex) = regex {
        record.separate_by(regex);
    }
}
