//! Runs an unmodified server without faults before its default sweep, so that a mistake in its server
//! file is not reported as a bug.

use synod_adapter::{Subject, catalog};
use synod_check::checkers::filter::{CheckFilter, EXPECTATION, UNEXPLAINED_HALT};
use synod_core::known_names::names;
use synod_core::run::{RunSpec, run};
use synod_reports::fingerprint::untagged;
use synod_scenario::default_suite::SERVER_TRIAL;
use synod_scenario::plan::draw::draw;
use synod_scenario::{embedded, load};
use synod_sweep::applicability::fit;

use crate::failure_summary::section;
use crate::terminal::{CommandError, invocation, warn};

/// Returns a script that uses the server's admin commands and its lock, if it has any.
fn further_steps(subject: &dyn Subject) -> Option<String> {
    let has_three = subject.replicas().contains(&3);
    let has_locks = subject.native_server()?.features().has_locks;
    let changes = [
        "reconfigure = { remove = 'r3' }",
        "expect = { voters = ['r1', 'r2'], within = '30s' }",
        "reconfigure = { add = 'r3' }",
        "expect = { voters = 'all', within = '30s' }",
        "replace = 'r2'",
        "expect = { voters = 'all', within = '30s' }",
    ];
    let parts: [(bool, &[&str]); 4] = [
        (has_locks, &["at = '1s'\nlock.ttl = '100ms'"; 4]),
        (
            subject.snapshots_when_asked(),
            &["at = '2s'\nsnapshot = 'r1'"],
        ),
        (
            subject.transfers_leadership() && has_three,
            &["at = '2s'\ntransfer = 'follower'"],
        ),
        (subject.reconfigures() && has_three, &changes),
    ];
    let steps = parts.iter().filter(|it| it.0).flat_map(|it| it.1);
    let script = String::from_iter(steps.map(|it| format!("[[step]]\n{it}\n")));
    (!script.is_empty()).then_some(script)
}

/// Fails if the default engine is a server that does not work even without faults.
pub(crate) fn check() -> Result<(), CommandError> {
    let subject = catalog::all()
        .next()
        .and_then(|it| Some((it, it.native_server()?)));
    let file = embedded::files()
        .iter()
        .find(|(name, _)| *name == SERVER_TRIAL);
    let (Some((subject, server)), Some((name, text))) = (subject, file) else {
        return Ok(());
    };
    let observe = |text: &str| {
        let mut scenario = load::parse(name, text, &[], &names()).map_err(CommandError::harness)?;
        fit(&mut scenario, subject);
        let jury =
            CheckFilter::only(["linearizability", "progress", UNEXPLAINED_HALT, EXPECTATION]);
        let (spec, mut failure) = (
            RunSpec {
                jury,
                ..RunSpec::new(draw(&scenario, 0))
            },
            None,
        );
        let trial = server.observe_trial(&mut || failure = run(&spec).record.message);
        server.take_error().map_or(Ok((trial, failure)), |error| {
            Err(CommandError::usage(error))
        })
    };
    let (mut trial, failure) = observe(text)?;
    let Some(failure) = failure else {
        let mut failure = None;
        if let Some(steps) = further_steps(subject) {
            (trial, failure) = observe(&format!("{text}[end]\ntime = '120s'\n{steps}"))?;
        }
        trial.warnings.iter().for_each(|it| warn(it));
        if let Some(failure) = failure {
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
    Err(CommandError::usage(format!(
        "`{}` fails with one client and no faults, so its server file is probably wrong: {}\n{}\n\
         Show the run with: {synod} replay {SERVER_TRIAL} --seed 0\n\
         Sweep anyway with: {synod} sweep servers/swarm",
        subject.name(),
        untagged(&failure),
        section("The first requests and replies", &trial.exchanges),
        synod = invocation()
    )))
}
