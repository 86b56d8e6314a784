//! Shrinking, grouping, the pages and `--gdb` work with any wording of the failures and of the event log.

use std::fs;
use std::sync::atomic::AtomicBool;

use synod_check::checkers::filter::CheckFilter;
use synod_check::involved_in;
use synod_check::reason::FailureReason;
use synod_check::trace::event_record::EventKind;
use synod_check::verdict::RunFailure;
use synod_core::run::{RunOutcome, RunSpec};
use synod_reports::FailureDetails;
use synod_reports::fingerprint::{CauseKind, FailureCause};
use synod_reports::junit::ReplayCommand;
use synod_reports::overview::{Overview, RunSeries};
use synod_scenario::plan::Plan;
use synod_sweep::job::{JobReport, execute_one};
use synod_sweep::overview::write_page;
use synod_sweep::pool::Executor;
use synod_sweep::scenario_source::SourceError;
use synod_sweep::settings::{Artifacts, Settings, Target};
use synod_sweep::source::{LoadedPlan, PlanSource, ReproMetadata};
use synod_sweep::test_support::{NullListener, execution_options, info};
use synod_sweep::{coordinator, report_html, scenario_source};

use crate::gdb::AttachPoint;

const SHORT: &str = "format = 1\ntitle = 't'\nwhy = 'w'\n[workload]\noperations = 20\n";

/// Runs a scenario, and replaces every sentence of each outcome.
struct Reworded {
    inner: Box<dyn PlanSource>,
    settings: Settings,
    name: String,
    /// The failure of each of the first seeds, for kinds that need a real server.
    failures: Vec<RunFailure>,
}

impl PlanSource for Reworded {
    fn scenario(&mut self, target: &Target) -> Result<String, SourceError> {
        self.inner.scenario(target)
    }

    fn load_plan(&mut self, target: &Target) -> Result<LoadedPlan, SourceError> {
        self.inner.load_plan(target)
    }

    fn write_reproducer(&self, plan: &Plan, origin: &ReproMetadata) -> String {
        self.inner.write_reproducer(plan, origin)
    }

    fn run_plan(&mut self, spec: &RunSpec) -> RunOutcome {
        let mut outcome = self.inner.run_plan(spec);
        let record = &mut outcome.record;
        if let Some(failure) = self.failures.get(usize::try_from(spec.plan.seed).unwrap()) {
            failure.write_to(record);
            outcome.trace.failure = Some(involved_in(failure));
        }
        if let Some(failure) = &outcome.trace.failure {
            let (check, message) = (record.check(), record.message());
            // An old result folder must give the same details, apart from those that it never had.
            assert_eq!(
                FailureDetails::of_message(check, message),
                FailureDetails {
                    cause: None,
                    anomaly: None,
                    ..failure.details.clone()
                }
            );
            record.message = Some("reworded".to_owned());
        }
        let mut entries = Vec::from_iter(outcome.event_log.entries());
        entries.iter_mut().for_each(|(line, _)| line.text.clear());
        outcome.event_log = entries.into();
        outcome
    }
}

impl Reworded {
    fn open(scenario: &str, mut settings: Settings) -> Self {
        settings.scenarios = vec![scenario.to_owned()];
        Self {
            name: scenario_source::select(&settings).unwrap().names.remove(0),
            inner: scenario_source::open(&settings).unwrap(),
            settings,
            failures: Vec::new(),
        }
    }

    fn with_bug(scenario: &str, bug: &str, checks: &[&str]) -> Self {
        let (bug, only) = (
            Some(bug.to_owned()),
            CheckFilter::only(checks.iter().copied()),
        );
        Self::open(
            scenario,
            Settings {
                bug,
                only,
                ..Settings::default()
            },
        )
    }

    fn with_broken_fence() -> Self {
        Self::with_bug(
            "safety/mixed-faults-3",
            "accept-below-promise",
            &["fencing-audit", "ghost"],
        )
    }

    fn short(steps: &str) -> (Self, tempfile::TempDir) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("short.toml");
        fs::write(&file, [SHORT, steps].concat()).unwrap();
        (
            Self::open(file.to_str().unwrap(), Settings::default()),
            folder,
        )
    }

    fn job(&mut self, seed: u64, keep: Artifacts) -> JobReport {
        let target = Target::Scenario(self.name.clone(), seed);
        let settings = self.settings.clone();
        execute_one(self, &settings, target, keep).unwrap()
    }

    fn first_failure(&mut self, check: &str, keep: Artifacts) -> JobReport {
        let seed = (0..400).find(|seed| {
            let run = self.job(*seed, Artifacts::Line);
            run.line.record.check.as_deref() == Some(check)
        });
        self.job(seed.expect(check), keep)
    }
}

#[test]
fn shrinking_keeps_the_inner_check_the_site_and_the_expectation() {
    let (script, _folder) =
        Reworded::short("[[step]]\nexpect = { value = { key = 'k', is = 'a;b' }, within = '1s' }");
    let panic = Reworded::with_bug(
        "safety/late-accept-acks",
        "commit-assert-on-regressed-peer",
        &["last-quorum-audit"],
    );
    let audit = Reworded::with_broken_fence();
    for (mut source, check) in [
        (audit, "fencing-audit"),
        (panic, "panic"),
        (script, "expectation"),
    ] {
        let run = source.first_failure(check, Artifacts::Shrunk(20_000));
        run.shrunk.unwrap().expect(check);
    }
}

#[test]
fn gdb_finds_its_replica_its_boot_and_its_event() {
    let run = Reworded::with_broken_fence().first_failure("fencing-audit", Artifacts::EventLog);
    let lines = &run.event_log;
    let end = AttachPoint::after(lines);
    let culprit = run.trace.failure.as_ref().unwrap().replicas().next();
    assert_eq!(end.replica, culprit.map(|node| node.to_string()));
    assert_eq!(end.event, lines.last().unwrap().number);
    assert!(!end.is_boot && end.fork.is_some(), "{end:?}");
    for (kind, party, is_boot) in [
        (EventKind::StatusChange, 0, true),
        (EventKind::Delivery, 1, false),
    ] {
        let first = lines
            .entries()
            .position(|(_, event)| event.kind == kind)
            .unwrap();
        let point = AttachPoint::after(&lines.prefix(first + 1));
        assert_eq!(
            point.replica.as_ref(),
            lines.get(first).unwrap().about.nodes.get(party)
        );
        assert_eq!((point.is_boot, point.fork), (is_boot, None));
    }
}

#[test]
fn the_page_of_a_run_opens_at_the_cited_event() {
    let (mut source, _folder) = Reworded::short("");
    let page = source.job(0, Artifacts::Everything).page.unwrap();
    let call = page.operations[3].call;
    source.failures = vec![RunFailure::safety(
        "stream",
        lost(("`put k v`".to_owned(), call.number)),
    )];
    let report = source.job(0, Artifacts::Everything);
    assert_eq!(report.page.as_ref().unwrap().violation, Some(call));
    // Only the typed failure adds the messages of the cited operation to the focus.
    let untyped = JobReport {
        trace: Default::default(),
        ..report.clone()
    };
    assert!(report_html(&report, "") != report_html(&untyped, ""));
}

#[test]
fn a_result_folder_groups_and_names_its_failures() {
    const EXIT: &str = "the server died of SIGABRT";
    let exit = FailureReason::text(EXIT)
        .with_detail(|details| &mut details.fatal_line, EXIT)
        .with_cause(FailureCause::new(CauseKind::Exit, EXIT));
    let name =
        FailureReason::text("\"sorted\"").with_detail(|details| &mut details.assertion, "sorted");
    let (mut source, temp) = Reworded::short("");
    source.failures = vec![
        RunFailure::safety("unexplained-halt", exit.clone()),
        RunFailure::safety("progress", forked("r1 is alone".to_owned(), exit)),
        RunFailure::safety("always", name),
    ];
    let info = info(&[&source.name], 0..3);
    let (path, interrupted) = (&temp.path().join("out"), AtomicBool::new(false));
    let options = execution_options(&info, &interrupted, Vec::new());
    let folder = &mut synod_sweep::test_support::create_folder(path, &info);
    let here = &mut Executor::Here(&mut source);
    let summary = coordinator::sweep(&info, options, here, folder, &mut NullListener).summary;
    assert_eq!(summary.failures[0].count, 2);
    let title = &crate::triage::issues(path, None).unwrap()[0].title;
    assert_eq!(*title, format!("{EXIT} (unexplained-halt)"));
    let series = RunSeries::default();
    let overview = Overview::new(&summary, &series, "");
    write_page(folder.output(), &info, overview, &ReplayCommand::default()).unwrap();
    let page = fs::read_to_string(path.join("index.html")).unwrap();
    assert!(page.contains("always: sorted"));
}

synod_check::reasons! {
    lost(write: Event) = "{write} was lost";
    forked(fork: Fork, cause: Cause) = "in a fork where {fork}: {cause}";
}
