//! The golden digests: the committed digests of 32 seeds of the default suite.
//!
//! They may change only in a commit that is meant to change the behaviour of runs.

use crate::pool::HarnessError;
use synod_reports::record::Verdict;

use crate::job::execute_one;
use crate::scenario_source;
use crate::settings::{Artifacts, Settings, Target};

/// The path of the digest file, relative to the workspace root.
pub const PATH: &str = "sim/tests/golden-digests.txt";

/// The number of seeds in the file.
pub const SEEDS: u64 = 32;

const HEADING: &str =
    "# Digests of the mix: seed, digest, scenario. Renewed by `cargo xtask bless`. Format 1.\n";

/// Returns the content that the file should have for this build.
///
/// # Errors
/// Fails if a scenario does not load, or if a run is neither passed nor excused.
pub fn digests() -> Result<String, HarnessError> {
    let settings = Settings::default();
    let mut source = scenario_source::open(&settings)?;
    let mut text = HEADING.to_owned();
    for seed in 0..SEEDS {
        let report = execute_one(
            source.as_mut(),
            &settings,
            Target::Mix(seed),
            Artifacts::Line,
        )?;
        let record = report.line.record;
        if !matches!(record.verdict, Verdict::Pass | Verdict::Excused) {
            return Err(HarnessError(format!(
                "{} seed {seed} ended as {}: {}",
                record.scenario,
                record.verdict.name(),
                record.message.unwrap_or_default()
            )));
        }
        text.push_str(&format!("{seed} {} {}\n", record.digest, record.scenario));
    }
    Ok(text)
}
