//! Delivers the verdict of `sweep` and `merge` to every output, and derives the exit status from it.

use std::io;
use std::path::Path;

use synod_reports::junit::{self, SweepPart};
use synod_reports::overview::{Overview, RunSeries};
use synod_reports::summary::Summary;
use synod_reports::verdict::{ReasonKind, SweepVerdict};
use synod_reports::{github, markdown};
use synod_sweep::general_entries;
use synod_sweep::outputs::{OutputFile, OutputFolder};
use synod_sweep::overview::{read_series, write_page};
use synod_sweep::result_folder::{JUNIT_FILE, MARKDOWN_FILE, RunInfo, SUMMARY_FILE};

use crate::summary::replay_commands;
use crate::terminal::{fail, final_status, warn};
use crate::{exit, github_actions};

/// The result of a sweep, and the places to which it goes. A failure to write one output becomes a
/// reason of the verdict in the others.
pub(crate) struct SweepReport<'a> {
    pub verdict: SweepVerdict,
    pub title: String,
    pub part: SweepPart<'a>,
    /// The argument of `--junit`.
    pub junit: Option<OutputFile>,
    /// The file for the summary of a step in GitHub Actions.
    pub step_summary: Option<OutputFile>,
    summary: &'a Summary,
    info: &'a RunInfo,
    folder: &'a OutputFolder,
    /// Whether the folder has all results. Only then does it get reports.
    is_finished: bool,
    series: RunSeries,
}

impl<'a> SweepReport<'a> {
    pub fn new(
        output: &'a OutputFolder,
        info: &'a RunInfo,
        summary: &'a Summary,
        mut verdict: SweepVerdict,
    ) -> Self {
        let folder = output.path();
        verdict.warn(general_entries(&info.known, &summary.failures));
        let is_finished = folder.join(SUMMARY_FILE).is_file();
        let series = is_finished.then(|| read_series(folder, info)).transpose();
        let series = series.unwrap_or_else(|error| {
            verdict.add(ReasonKind::HarnessError, error.to_string());
            None
        });
        Self {
            verdict,
            title: info.title(),
            part: info
                .shard
                .map_or(SweepPart::Whole, |it| SweepPart::Shard(it.index, it.of)),
            junit: None,
            step_summary: None,
            summary,
            info,
            folder: output,
            is_finished,
            series: series.unwrap_or_default(),
        }
    }

    /// Writes the outputs that can be replaced later.
    pub fn write_files(&mut self) {
        let (folder, summary) = (self.folder, self.summary);
        if self.is_finished {
            self.write(SUMMARY_FILE, &summary.to_json(&self.verdict));
            self.write(
                MARKDOWN_FILE,
                &markdown::render(summary, &self.verdict, &self.title),
            );
            self.write(JUNIT_FILE, &self.junit_text());
            let mut page = Overview::new(summary, &self.series, &self.title);
            page.verdict = Some(&self.verdict);
            let again = replay_commands(self.info, folder.path());
            if let Err(error) = write_page(folder, self.info, page, &again) {
                self.verdict
                    .add(ReasonKind::HarnessError, error.to_string());
            }
        }
        if let Some(file) = self.junit.clone().filter(OutputFile::is_replaceable) {
            self.write_junit(&file);
        }
    }

    /// Writes every output, has `show` print the verdict, and returns the exit status.
    pub fn publish(mut self, show: impl FnOnce(&SweepVerdict)) -> u8 {
        let written = self.verdict.clone();
        self.write_files();
        if let Some(stream) = self.junit.clone().filter(|it| !it.is_replaceable()) {
            self.write_junit(&stream);
        }
        github_actions::annotate(self.summary, &self.verdict);
        if let Some(file) = self.step_summary.clone() {
            let text = markdown::render(self.summary, &self.verdict, &self.title);
            let written = file.append(|used| github::step_summary(&text, used));
            self.record(file.path(), written);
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

    fn junit_text(&self) -> String {
        let again = replay_commands(self.info, self.folder.path());
        junit::render(self.summary, &self.verdict, &self.series, &again, self.part)
    }

    fn write_junit(&mut self, file: &OutputFile) {
        self.record(file.path(), file.write(self.junit_text()));
    }

    fn write(&mut self, name: &str, text: &str) {
        self.record(
            &self.folder.path().join(name),
            self.folder.write(name, text),
        );
    }

    fn record(&mut self, file: &Path, written: io::Result<()>) {
        if let Err(error) = written {
            let message = format!("{}: {error}", file.display());
            self.verdict.add(ReasonKind::HarnessError, message);
        }
    }
}
