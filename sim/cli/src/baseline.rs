//! The option `--baseline` of `sweep`, `merge` and `triage`.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_core::run::{checks, is_check_enabled};
use synod_reports::baseline::BaselineComparison;
use synod_reports::summary::{ResourceUsage, Summary};
use synod_sweep::merge::count_runs;
use synod_sweep::result_folder::{self, RunInfo, read_info};
use synod_sweep::results::results;

use crate::terminal::CommandError;

#[derive(Args, Clone, Debug)]
pub(crate) struct BaselineOption {
    /// The result folder of an earlier sweep. Each failure is then marked as new, ongoing or gone
    #[arg(long, env = "SYNOD_BASELINE", value_name = "DIR")]
    baseline: Option<PathBuf>,
}

/// The results of an earlier sweep.
pub(crate) struct Baseline {
    summary: Summary,
    /// The checks that the later sweep has turned off.
    disabled: Vec<&'static str>,
}

impl BaselineOption {
    /// Returns the files that [`Self::read`] reads.
    pub fn input_files(&self) -> impl Iterator<Item = PathBuf> {
        self.baseline.iter().flat_map(|it| result_folder::files(it))
    }

    /// Reads the baseline for the sweep that `info` describes.
    pub fn read(&self, info: &RunInfo) -> Result<Option<Baseline>, CommandError> {
        self.baseline
            .as_deref()
            .map(|folder| Baseline::read(folder, info))
            .transpose()
    }
}

impl Baseline {
    fn read(folder: &Path, info: &RunInfo) -> Result<Self, CommandError> {
        let earlier = read_info(folder)?;
        if earlier.engine() != info.engine() {
            let name = |it: &RunInfo| it.engine().unwrap_or("the default engine").to_owned();
            return Err(CommandError::usage(format!(
                "--baseline {} is a sweep of {}, and not of {}",
                folder.display(),
                name(&earlier),
                name(info)
            )));
        }
        count_runs(folder, &earlier).map_err(CommandError::usage)?;
        // A sweep that was killed has no summary.
        let mut tally = earlier.tally();
        for line in results(folder, &earlier)? {
            tally.add(&line?.1);
        }
        let (scope, only) = (
            info.settings.checks.unwrap_or_default(),
            &info.settings.only,
        );
        Ok(Self {
            summary: tally.finish(&earlier.demands, ResourceUsage::default(), false),
            disabled: checks()
                .filter(|it| !is_check_enabled(it, scope, only))
                .collect(),
        })
    }

    pub fn compare(&self, summary: &Summary) -> BaselineComparison {
        BaselineComparison::of(&self.summary, summary, &self.disabled)
    }
}
