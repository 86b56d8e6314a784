//! Delivers the verdict of `sweep` and `merge` to every output, and derives the exit status from it.

use std::fs;
use std::path::Path;

use synod_reports::junit::{self, SweepPart};
use synod_reports::markdown;
use synod_reports::overview::{Overview, RunSeries};
use synod_reports::summary::Summary;
use synod_reports::verdict::{ReasonKind, SweepVerdict};
use synod_sweep::atomic_file::write_atomically;
use synod_sweep::internal::{general_entries, title_of};
use synod_sweep::overview::{read_series, write_page};
use synod_sweep::result_folder::{JUNIT_FILE, RunInfo};

use crate::exit;
use crate::summary::{replay_commands, report_to_github};
use crate::terminal::{fail, final_status, warn};

/// The result of a sweep, and the places to which it goes. A failure to write one output becomes a
/// reason of the verdict in the others.
pub(crate) struct SweepReport<'a> {
    pub verdict: SweepVerdict,
    pub title: String,
    pub part: SweepPart<'a>,
    /// The argument of `--junit`.
    pub junit: Option<&'a Path>,
    summary: &'a Summary,
    info: &'a RunInfo,
    folder: &'a Path,
    /// Whether the folder has all results. Only then does it get reports.
    is_finished: bool,
    series: RunSeries,
}

impl<'a> SweepReport<'a> {
    pub fn new(
        folder: &'a Path,
        info: &'a RunInfo,
        summary: &'a Summary,
        mut verdict: SweepVerdict,
    ) -> Self {
        verdict.warn(general_entries(&info.known, folder, &summary.failures));
        let is_finished = folder.join("summary.json").is_file();
        let series = is_finished.then(|| read_series(folder, info)).transpose();
        let series = series.unwrap_or_else(|error| {
            verdict.add(ReasonKind::HarnessError, error);
            None
        });
        Self {
            verdict,
            title: title_of(folder, info),
            part: info
                .shard
                .map_or(SweepPart::Whole, |it| SweepPart::Shard(it.index, it.of)),
            junit: None,
            summary,
            info,
            folder,
            is_finished,
            series: series.unwrap_or_default(),
        }
    }

    /// Writes the outputs that can be replaced later.
    pub fn write_files(&mut self) {
        let (folder, summary) = (self.folder, self.summary);
        if self.is_finished {
            self.write(
                &folder.join("summary.json"),
                &summary.to_json_with(&self.verdict),
            );
            self.write(
                &folder.join("summary.md"),
                &markdown::render(summary, &self.verdict, &self.title),
            );
            self.write_junit(&folder.join(JUNIT_FILE));
            let mut page = Overview::new(summary, &self.series, &self.title);
            page.verdict = Some(&self.verdict);
            let again = replay_commands(self.info, folder);
            if let Err(error) = write_page(folder, self.info, page, &again) {
                self.verdict.add(ReasonKind::HarnessError, error);
            }
        }
        if let Some(file) = self.junit.filter(|file| is_replaceable(file)) {
            self.write_junit(file);
        }
    }

    /// Writes every output, has `show` print the verdict, and returns the exit status.
    pub fn publish(mut self, show: impl FnOnce(&SweepVerdict)) -> u8 {
        let written = self.verdict.clone();
        self.write_files();
        if let Some(stream) = self.junit.filter(|file| !is_replaceable(file)) {
            self.write_junit(stream);
        }
        let variable = |name: &str| std::env::var(name).ok();
        if let Err(error) = report_to_github(self.summary, &self.verdict, &self.title, variable) {
            self.verdict.add(ReasonKind::HarnessError, error.message);
        }
        show(&self.verdict);
        self.print_diagnostics();
        if final_status(exit::PASSED) == exit::HARNESS {
            self.verdict.add(
                ReasonKind::HarnessError,
                "standard output could not be written",
            );
        }
        if self.verdict != written {
            self.write_files();
        }
        self.verdict.exit_code()
    }

    /// Prints to standard error what the results of the runs do not show, in any `--format`.
    fn print_diagnostics(&self) {
        use ReasonKind::{CostDrift, HarnessError, MissingShards};
        self.verdict.warnings().iter().for_each(|it| warn(it));
        for reason in self.verdict.reasons() {
            if matches!(reason.kind, HarnessError | CostDrift | MissingShards) {
                let _ = fail(reason.kind.status().exit_code(), &reason.message);
            }
        }
    }

    fn write_junit(&mut self, file: &Path) {
        let again = replay_commands(self.info, self.folder);
        let text = junit::render(self.summary, &self.verdict, &self.series, &again, self.part);
        self.write(file, &text);
    }

    fn write(&mut self, file: &Path, text: &str) {
        if let Err(error) = write_atomically(file, text) {
            let message = format!("{}: {error}", file.display());
            self.verdict.add(ReasonKind::HarnessError, message);
        }
    }
}

/// Returns whether a second write replaces the first, unlike with a pipe or `/dev/stdout`.
fn is_replaceable(file: &Path) -> bool {
    fs::symlink_metadata(file).map_or(true, |it| it.is_file())
}
