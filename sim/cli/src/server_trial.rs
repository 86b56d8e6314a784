//! Runs an unmodified server without faults before a command tests it, so that a mistake in its server
//! file is not reported as a bug.

mod script;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_adapter::Subject;
use synod_adapter::internal::Runner;
use synod_adapter::server::TrialReport;
use synod_check::checkers::filter::{
    CLOSING_AUDIT, CheckFilter, EXPECTATION, REPLICA_AUDIT, UNEXPLAINED_HALT,
};
use synod_core::known_names::names;
use synod_core::run::{RunSpec, run};
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::warnings::{IGNORED_ACKS, MISSED_GRACE};
use synod_scenario::default_suite::SERVER_TRIAL;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw;
use synod_scenario::{embedded, load};
use synod_sweep::Invocation;
use synod_sweep::applicability::fit;
use synod_sweep::job::execute_one;
use synod_sweep::scenario_source::{self, SelectedScenarios};
use synod_sweep::settings::{Artifacts, Settings, Target};

use self::script::Script;
use crate::failure_summary::{failure_summary, section};
use crate::options::RunOptions;
use crate::run_selector::{RunSelector, flags_for};
use crate::terminal::{CommandError, own_command, warn};

const PROGRESS: &str = "progress";

static IS_SKIPPED: AtomicBool = AtomicBool::new(false);

/// Turns the trial off, for `--no-trial`.
pub(crate) fn skip() {
    IS_SKIPPED.store(true, Ordering::Relaxed);
}

/// As [`check`], unless `which` is a reproducer, whose sweep has had a trial.
pub(crate) fn check_seed(
    invocation: &Invocation,
    which: &RunSelector,
    options: &RunOptions,
) -> Result<(), CommandError> {
    which.seed.map_or(Ok(()), |_| {
        let settings = options.settings(vec![which.target.clone()]);
        check(invocation, &settings).map(drop)
    })
}

/// Fails if the engine is a server whose file has a mistake, under the `--only` and the `--set` of `settings`.
/// For the default suite, it also fails if the server does not work without faults for any other reason.
/// Returns the warnings, which it has printed.
pub(crate) fn check(
    invocation: &Invocation,
    settings: &Settings,
) -> Result<Vec<String>, CommandError> {
    let is_tested = |it: &&dyn Subject| {
        settings
            .subject
            .as_ref()
            .is_none_or(|name| name == it.name())
    };
    let subject = invocation.engine.filter(is_tested);
    let (Some(subject), false) = (subject, IS_SKIPPED.load(Ordering::Relaxed)) else {
        return Ok(Vec::new());
    };
    let file = embedded::files().iter().find(|it| it.0 == SERVER_TRIAL);
    let (Some(server), Some((_, base))) = (subject.runner().filter(|it| it.is_server()), file)
    else {
        return Ok(Vec::new());
    };
    // A key of the suite's steps or faults has no meaning here.
    let applies =
        |set: &&String| load::parse(SERVER_TRIAL, base, &[(*set).clone()], &names()).is_ok();
    let set = Vec::from_iter(settings.set.iter().filter(applies).cloned());
    let named = (!settings.scenarios.is_empty()).then(|| SelectedScenarios::load(settings));
    // The command itself reports a scenario that does not load.
    let Ok(named) = named.transpose() else {
        return Ok(Vec::new());
    };
    let trial = Trial {
        subject,
        server: &*server,
        base,
        only: &settings.only,
        set: &set,
        named: named
            .as_ref()
            .map(|it| Vec::from_iter(it.all().map(|it| &it.scenario))),
    };
    let mut warnings = BTreeSet::new();
    let result = match trial.run(&mut warnings) {
        // A control run with an unsafe setting is meant to fail, and its sweep reports that.
        Err(error)
            if !set.is_empty() && (Trial { set: &[], ..trial }).run(&mut warnings).is_ok() =>
        {
            let finding = error.message.lines().next().unwrap_or_default();
            warnings.insert(format!("only with --set, {finding}"));
            Ok(())
        }
        result => result,
    };
    warnings.iter().for_each(|it| warn(it));
    result.map(|()| Vec::from_iter(warnings))
}

struct Trial<'a> {
    subject: &'static dyn Subject,
    server: &'a dyn Runner,
    /// The text of [`SERVER_TRIAL`].
    base: &'a str,
    only: &'a CheckFilter,
    set: &'a [String],
    /// The scenarios of the command, unless it runs the default suite.
    named: Option<Vec<&'a Scenario>>,
}

impl Trial<'_> {
    fn run(&self, warnings: &mut BTreeSet<String>) -> Result<(), CommandError> {
        let script = Script {
            subject: self.subject,
            replicas: self.spec(self.base, &[])?.plan.cluster.replicas,
            forms: self.server.request_forms(),
            uses: &|name| {
                self.named
                    .as_ref()
                    .is_none_or(|all| all.iter().any(|it| has_fault(it, name)))
            },
        };
        // A violation would end the run before each rule has had its chance.
        let checks = [PROGRESS, CLOSING_AUDIT, UNEXPLAINED_HALT, EXPECTATION];
        let spec = self.spec(&script.text(self.base), &checks)?;
        let (report, record) = match (self.observe(&spec), &self.named) {
            (Ok(observed), _) => observed,
            // Its own runs may not meet this limit of the runner, and otherwise they report it.
            (Err(error), Some(_)) => {
                let cause = error.message.lines().next().unwrap_or_default();
                warnings.insert(format!(
                    "the trial of the server file did not finish: {cause}"
                ));
                return Ok(());
            }
            (Err(error), None) => return Err(error),
        };
        warnings.extend(report.warnings.iter().cloned());
        self.check_file(&report, &record, warnings)?;
        if self.named.is_none() {
            self.check_server()?;
            self.check_stop(&script, warnings)?;
        }
        let Some(failure) = record.message.clone() else {
            return Ok(());
        };
        let message = format!("Synod's trial of the server file fails without faults: {failure}");
        if report.has_broken_command {
            return Err(CommandError::usage(message));
        }
        if checks.iter().any(|it| self.only.is_enabled(it)) {
            warnings.insert(message);
        }
        Ok(())
    }

    /// Returns the run of the scenario `text` with these `checks`.
    fn spec(&self, text: &str, checks: &[&str]) -> Result<RunSpec, CommandError> {
        let first = self.named.iter().flatten().next();
        let size = first.map(|it| format!("cluster.replicas={}", draw(it, 0).cluster.replicas));
        let set = Vec::from_iter(size.into_iter().chain(self.set.iter().cloned()));
        let mut scenario =
            load::parse(SERVER_TRIAL, text, &set, &names()).map_err(CommandError::harness)?;
        let options = scenario.own.clone();
        fit(&mut scenario, self.subject);
        if self.named.is_some() {
            // A named scenario need not draw the other values of the options.
            scenario.own = options;
        }
        Ok(RunSpec {
            check_filter: filter_of(checks.to_vec()),
            ..RunSpec::new(self.subject, draw(&scenario, 0))
        })
    }

    fn observe(&self, spec: &RunSpec) -> Result<(TrialReport, RunRecord), CommandError> {
        let mut record = None;
        let report = self
            .server
            .observe_trial(&mut || record = Some(run(spec).record));
        if let Some(error) = self.server.take_error() {
            let (_, file) = self.server.provenance()[0];
            let mut error = crate::server_file::unusable(file.as_ref(), error);
            error.message += &format!("\nShow the run with: {} --kind logs", self.replay());
            return Err(error);
        }
        Ok((report, record.expect("the trial calls its run")))
    }

    fn replay(&self) -> String {
        let flags = flags_for(&Settings {
            set: self.set.to_vec(),
            only: self.only.clone(),
            ..Settings::default()
        });
        format!(
            "{} replay {SERVER_TRIAL} --seed 0{flags} --no-trial",
            own_command()
        )
    }

    /// Fails if the trial's `record` and `report` point at keys of the server file.
    fn check_file(
        &self,
        report: &TrialReport,
        record: &RunRecord,
        warnings: &mut BTreeSet<String>,
    ) -> Result<(), CommandError> {
        let mut mistakes = Vec::new();
        let mut add = |message: &str, check: &str, is_certain: bool| {
            if self.only.is_enabled(check) && (is_certain || record.message.is_some()) {
                mistakes.push(message.to_owned());
            } else if self.only.is_enabled(check) {
                warnings.insert(message.to_owned());
            }
        };
        for mistake in &report.mistakes {
            add(&mistake.message, mistake.check, mistake.is_certain);
        }
        if record.milestones.contains_key(IGNORED_ACKS) {
            add(
                "`client.ack.request` succeeds, but its message is delivered again and again",
                "queue",
                false,
            );
        }
        let is_idle = record.operations.values().all(|it| it.answered == 0);
        if is_idle && record.check.as_deref() != Some(UNEXPLAINED_HALT) {
            let message = format!("no operation succeeds\n  check {}", report.keys_of_start);
            add(&message, PROGRESS, true);
        }
        if is_idle && mistakes.is_empty() {
            let message =
                "no operation of the trial has succeeded, so the checks may have nothing to judge";
            warnings.insert(message.to_owned());
        }
        if mistakes.is_empty() {
            return Ok(());
        }
        let mut failure = record.message.clone();
        // No rule works after the server has exited, so the exit is the better lead.
        if let Some(exit) = failure.take_if(|_| record.check.as_deref() == Some(UNEXPLAINED_HALT)) {
            mistakes.insert(0, format!("{exit}\n  check the last request that it got"));
        }
        Err(CommandError::usage(format!(
            "with `{}` and no faults, {}\n{}{}\n\
             Its server file is probably wrong, but the server may also have a bug.\n\
             Show a run with: {} -v\n\
             Run anyway with --no-trial.",
            self.subject.name(),
            mistakes.join("\nalso, "),
            failure.map_or(String::new(), |it| format!("The trial ends with: {it}\n")),
            section("The first requests and replies", &report.exchanges),
            self.replay(),
        )))
    }

    /// Warns if the server does not stop when it is asked to. The default suite heals before a grace period ends.
    fn check_stop(
        &self,
        script: &Script<'_>,
        warnings: &mut BTreeSet<String>,
    ) -> Result<(), CommandError> {
        if !self.subject.tolerates("stop") {
            return Ok(());
        }
        let spec = self.spec(&script.stop_text(self.base), &[EXPECTATION])?;
        let (report, record) = self.observe(&spec)?;
        if record.milestones.contains_key(MISSED_GRACE) {
            let message = "r1 was asked to stop, but still ran at the end of its grace period, so no run tests a \
                           clean stop; check `[stop]`";
            warnings.insert(message.to_owned());
            warnings.extend(report.warnings);
        }
        Ok(())
    }

    /// Fails if one client finds a violation or a stall.
    fn check_server(&self) -> Result<(), CommandError> {
        let checks = checks(self.subject, self.only);
        let (trial, record) = self.observe(&self.spec(self.base, &checks)?)?;
        let Some(failure) = record.message else {
            return Ok(());
        };
        let (checks, set, replay) = (filter_of(checks), self.set, self.replay());
        let is_wrong_result = record.check.as_deref() != Some(UNEXPLAINED_HALT);
        let verdict = (record.verdict, is_wrong_result);
        let (finding, evidence, causes) = match verdict {
            (Verdict::Safety, false) => (
                "exits",
                violation(&checks, set, &replay),
                "Its command or its configuration is probably wrong, but the server may also have a bug.",
            ),
            (Verdict::Safety, true) => (
                "returns a wrong result",
                violation(&checks, set, &replay),
                "Either the server has a bug, or its server file is wrong: a read must be linearizable, \
             and the patterns must classify each reply correctly.",
            ),
            _ => (
                "fails",
                None,
                "Its server file is probably wrong, but the server may also have a bug.",
            ),
        };
        let evidence =
            evidence.unwrap_or_else(|| section("The first requests and replies", &trial.exchanges));
        Err(CommandError::usage(format!(
            "`{}` {finding} with one client and no faults: {}\n{evidence}\n{causes}\n\
             Show the run with: {replay}\n\
             To go on anyway, repeat your command with --no-trial.",
            self.subject.name(),
            failure,
        )))
    }
}

fn has_fault(scenario: &Scenario, name: &str) -> bool {
    let layers = scenario.layers.iter().flat_map(|layer| &layer.steps);
    let mut faults = scenario
        .faults()
        .chain(layers.map(|step| &step.entry.fault));
    faults.any(|fault| fault.name() == name)
}

fn checks(subject: &dyn Subject, only: &CheckFilter) -> Vec<&'static str> {
    // Only the final drain shows that consumers get no events.
    let drain = (!subject.declared_platform().feeds.is_empty()).then_some(CLOSING_AUDIT);
    let mut names = Vec::from_iter(
        [
            "linearizability",
            "isolation",
            PROGRESS,
            "stream",
            "queue",
            UNEXPLAINED_HALT,
            EXPECTATION,
            REPLICA_AUDIT,
        ]
        .into_iter()
        .chain(drain),
    );
    names.retain(|name| only.is_enabled(name));
    names
}

fn filter_of(names: Vec<&str>) -> CheckFilter {
    if names.is_empty() {
        CheckFilter::none()
    } else {
        CheckFilter::only(names)
    }
}

/// Returns the failure summary of the trial, unless another library replaces its scenario.
fn violation(checks: &CheckFilter, set: &[String], replay: &str) -> Option<String> {
    let settings = Settings {
        scenarios: vec![SERVER_TRIAL.to_owned()],
        only: checks.clone(),
        set: set.to_vec(),
        ..Settings::default()
    };
    let target = Target::Scenario(SERVER_TRIAL.to_owned(), 0);
    let mut source = scenario_source::open(&settings).ok()?;
    let run = execute_one(source.as_mut(), &settings, target, Artifacts::EventLog).ok()?;
    let is_same = run.line.record.verdict == Verdict::Safety;
    is_same.then(|| failure_summary(&run, None, replay))
}
