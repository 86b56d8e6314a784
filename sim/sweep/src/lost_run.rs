//! The result of a *lost* run: a run that hung, crashed its worker or ran out of memory.
//!
//! The verdict `lost` says nothing about any checked property. An ordinary panic is caught, and
//! does not lose a run. A crash counts only if a fresh worker also dies in the same run. A hang is
//! measured in CPU time, and counts the first time.

use synod_reports::line::ResultLine;
use synod_reports::record::{RunRecord, Verdict};

/// The prefix of the line on standard error with which a worker reports a hung step.
pub const HUNG_STEP_PREFIX: &str = "synod-worker endless: ";

/// Returns the result line of a lost run.
pub fn line(scenario: &str, seed: u64, check: &str, message: String) -> ResultLine {
    let mut record = RunRecord::blank(scenario, seed, Verdict::Lost);
    record.fail(Verdict::Lost, check, &message);
    ResultLine::new(record)
}
