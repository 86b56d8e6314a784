//! Applies the [patterns](synod_reports::known::Pattern) of known failures to a run.

use regex_lite::Regex;
use synod_check::trace::packed_log::EventLog;
use synod_reports::known::{KnownFailure, Searched};
use synod_reports::record::RunRecord;

/// Gives a failure the fingerprint of the first entry whose pattern it has. `log` is called only if one applies.
pub(crate) fn refine(
    record: &mut RunRecord,
    known: &[KnownFailure],
    log: impl FnOnce() -> EventLog,
) {
    let log = std::cell::LazyCell::new(log);
    let refined = known.iter().find(|entry| {
        entry.pattern.as_ref().is_some_and(|pattern| {
            let general = KnownFailure {
                fingerprint: pattern.general.clone(),
                ..(*entry).clone()
            };
            general.matches(
                record.fingerprint(),
                record.verdict.name(),
                &record.scenario,
            ) && Regex::new(&pattern.regex).is_ok_and(|regex| match pattern.searched {
                Searched::Log => log.iter().any(|line| regex.is_match(&line.text)),
                Searched::Message => regex.is_match(record.message()),
            })
        })
    });
    if let Some(entry) = refined {
        record.identify(entry.fingerprint.clone());
    }
}
