//! Runs an unmodified server without faults before its default sweep, so that a mistake in its server
//! file is not reported as a bug.

use synod_adapter::Subject;
use synod_check::checkers::filter::{CheckFilter, EXPECTATION, REPLICA_AUDIT, UNEXPLAINED_HALT};
use synod_core::internal::run::{RunSpec, run};
use synod_core::known_names::names;
use synod_reports::fingerprint::untagged;
use synod_reports::record::Verdict;
use synod_scenario::internal::default_suite::SERVER_TRIAL;
use synod_scenario::internal::plan::draw::draw;
use synod_scenario::{embedded, internal::load};
use synod_sweep::internal::Invocation;
use synod_sweep::internal::applicability::fit;
use synod_sweep::internal::job::execute_in_detail;
use synod_sweep::internal::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

use crate::failure_summary::{failure_summary, section};
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, own_command, warn};

/// Returns a script that uses the server's admin commands and its lock, if it has any.
fn further_steps(subject: &dyn Subject, replicas: u8) -> Option<String> {
    let has_three = replicas == 3;
    let has_locks = subject.declared_platform().has_locks;
    let changes = [
        "reconfigure = { remove = 'r3' }",
        "expect = { voters = ['r1', 'r2'], within = '30s' }",
        "reconfigure = { add = 'r3' }",
        "expect = { voters = 'all', within = '30s' }",
        "replace = 'r2'",
        "expect = { voters = 'all', within = '30s' }",
    ];
    // A command needs a leader, and the heal at the end of the script must not cut it short.
    let (started, ended) = (
        "expect = { operations = 1, within = '30s' }",
        "sleep = '5s'",
    );
    let parts: [(bool, &[&str]); 4] = [
        (has_locks, &["at = '1s'\nlock.ttl = '100ms'"; 4]),
        (
            subject.snapshots_when_asked(),
            &[started, "at = '2s'\nsnapshot = 'r1'", ended],
        ),
        (
            subject.transfers_leadership() && has_three,
            &[started, "at = '2s'\ntransfer = 'follower'", ended],
        ),
        (subject.reconfigures() && has_three, &changes),
    ];
    let steps = parts.iter().filter(|it| it.0).flat_map(|it| it.1);
    let maintenance = subject
        .declared_platform()
        .maintenance
        .iter()
        .flat_map(|name| {
            let step = format!(
                "at = '2s'\nmaintenance = {{ replicas = 'all', command = {} }}",
                serde_json::json!(name)
            );
            [started.to_owned(), step, ended.to_owned()]
        });
    let script = String::from_iter(
        maintenance
            .chain(steps.map(|step| (*step).to_owned()))
            .map(|step| format!("[[step]]\n{step}\n")),
    );
    (!script.is_empty()).then_some(script)
}

/// Fails if the engine is a server that does not work even without faults, with the `--only` and the `--set`
/// of the sweep.
pub(crate) fn check(invocation: &Invocation, settings: &Settings) -> Result<(), CommandError> {
    match try_with(invocation, &settings.only, &settings.set) {
        // A control run with an unsafe setting is meant to fail, and its sweep reports that.
        Err(error)
            if !settings.set.is_empty() && try_with(invocation, &settings.only, &[]).is_ok() =>
        {
            let finding = error.message.lines().next().unwrap_or_default();
            warn(&format!("only with --set, {finding}"));
            Ok(())
        }
        result => result,
    }
}

fn try_with(
    invocation: &Invocation,
    only: &CheckFilter,
    set: &[String],
) -> Result<(), CommandError> {
    let server = invocation.engine.and_then(Subject::native_server);
    let file = embedded::files()
        .iter()
        .find(|(name, _)| *name == SERVER_TRIAL);
    let (Some((subject, server)), Some((name, text))) = (invocation.engine.zip(server), file)
    else {
        return Ok(());
    };
    let [(_, server_file), ..] = server.provenance();
    // A key of the suite's steps or faults has no meaning here.
    let applies = |set: &&String| load::parse(name, text, &[(*set).clone()], &names()).is_ok();
    let set = Vec::from_iter(set.iter().filter(applies).cloned());
    let checks = checks(subject, only);
    let plan_of = |text: &str| {
        let mut scenario =
            load::parse(name, text, &set, &names()).map_err(CommandError::harness)?;
        fit(&mut scenario, subject);
        Ok::<_, CommandError>(draw(&scenario, 0))
    };
    let options = flags_for(&Settings {
        set: set.clone(),
        only: only.clone(),
        ..Settings::default()
    });
    let (synod, server_name) = (own_command(), subject.name());
    let replay = format!("{synod} replay {SERVER_TRIAL} --seed 0{options}");
    let observe = |text: &str| {
        let (spec, mut failure) = (
            RunSpec {
                jury: checks.clone(),
                ..RunSpec::new(plan_of(text)?)
            },
            None,
        );
        let trial = server.observe_trial(&mut || {
            let record = run(&spec).record;
            if record.message.is_none() && record.operations.values().all(|it| it.answered == 0) {
                warn("no operation of the trial has succeeded, so the checks may have nothing to judge");
            }
            let is_wrong_result = record.verdict == Verdict::Safety
                && record.check.as_deref() != Some(UNEXPLAINED_HALT);
            failure = record
                .message
                .map(|message| ((record.verdict, is_wrong_result), message));
        });
        server.take_error().map_or(Ok((trial, failure)), |error| {
            Err(crate::server_file::unusable(server_file.as_ref(), error))
        })
    };
    let (mut trial, failure) = observe(text).map_err(|error: CommandError| CommandError {
        message: format!("{}\nShow the run with: {replay} --kind logs", error.message),
        ..error
    })?;
    let Some((verdict, failure)) = failure else {
        let mut failure = None;
        if let Some(steps) = further_steps(subject, plan_of(text)?.cluster.replicas) {
            // Without the consumers, a bug of a watch cannot end this trial early.
            let text = text.split("[[layer]]").next().unwrap_or(text);
            (trial, failure) = observe(&format!("{text}[end]\ntime = '600s'\n{steps}"))?;
        }
        trial.warnings.iter().for_each(|it| warn(it));
        if let Some((_, failure)) = failure {
            let message = format!(
                "Synod's trial of the admin commands fails without faults: {}",
                untagged(&failure)
            );
            if trial.has_broken_command {
                return Err(CommandError::usage(message));
            }
            warn(&message);
        }
        return Ok(());
    };
    let (finding, evidence, causes) = match verdict {
        (Verdict::Safety, false) => (
            "exits",
            violation(&checks, &set, &replay),
            "Its command or its configuration is probably wrong, but the server may also have a bug.",
        ),
        (Verdict::Safety, true) => (
            "returns a wrong result",
            violation(&checks, &set, &replay),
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
        "`{server_name}` {finding} with one client and no faults: {}\n{evidence}\n{causes}\n\
         Show the run with: {replay}\n\
         Sweep anyway with: {synod} sweep servers/swarm{options}",
        untagged(&failure),
    )))
}

fn checks(subject: &dyn Subject, only: &CheckFilter) -> CheckFilter {
    // Only the final drain shows that consumers get no events.
    let drain = (!subject.declared_platform().feeds.is_empty())
        .then_some(synod_check::checkers::filter::CLOSING_AUDIT);
    let mut names = Vec::from_iter(
        [
            "linearizability",
            "progress",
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
    let job = Job {
        number: 0,
        target: Target::Scenario(SERVER_TRIAL.to_owned(), 0),
        keep: Artifacts::Story,
    };
    let mut source = scenario_source::open(&settings).ok()?;
    let run = execute_in_detail(source.as_mut(), &settings, &job, &mut |_| ()).ok()?;
    let is_same = run.report.line.record.verdict == Verdict::Safety;
    is_same.then(|| failure_summary(&run.report, &run.trace, None, replay))
}
