//! Renders the HTML report of a job.

use synod_check::trace::event_record::TypedTrace;
use synod_reports::command::{BUILT_IN, installed, replay_beside_page};
use synod_reports::page::html::html;
use synod_reports::page::model::Page;
use synod_reports::record::Verdict;
use synod_scenario::reproducer_flags;

use crate::job::JobReport;

/// Renders the HTML report of a job, or returns `None` if the job did not keep its data. `command` is
/// the command line that repeats the run.
pub fn report_html(report: &JobReport, command: &str) -> Option<String> {
    let page = Page {
        reproduce: Some(command.to_owned()),
        ..report.page.clone()?
    };
    Some(render(&page, &report.trace))
}

/// Renders the report beside the reproducer `file` of a failure, with a link to the sweep's `overview`. Its run is a repetition, which a
/// nondeterministic engine may pass.
pub(crate) fn failure_html(report: &JobReport, file: &str, overview: &str) -> Option<String> {
    let mut page = report.page.clone()?;
    page.overview = Some(format!("../../{overview}"));
    let shrunk = report.shrunk.iter().flatten().map(|it| &it.file).next();
    let flags = shrunk.or(report.repro.as_ref());
    let flags = flags.map_or(String::new(), |text| reproducer_flags(text));
    page.reproduce = Some(replay_beside_page(
        installed().unwrap_or(BUILT_IN),
        file,
        &flags,
    ));
    if !page.failed {
        page.message = Some(format!(
            "this run failed in the sweep, but the repetition on this page had the verdict `{}`",
            page.verdict
        ));
        page.verdict = Verdict::Nondeterministic.name().into();
        (page.failed, page.violation) = (true, Some(page.end));
    }
    Some(render(&page, &report.trace))
}

fn render(page: &Page, trace: &TypedTrace) -> String {
    match &trace.failure {
        Some(failure) => synod_reports::page::html::render(page, &failure.details),
        None => html(page),
    }
}
