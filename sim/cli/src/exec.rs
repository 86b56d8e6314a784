//! `--exec`: tests an engine whose replicas are child processes.
//!
//! The options apply to every subcommand. They are not part of [`GlobalOptions`](crate::options::GlobalOptions),
//! because programs construct that struct.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use synod_adapter::Subject;
use synod_external::Engine;

use crate::terminal::CommandError;
use crate::{Command, terminal, units};

/// The default of `--step-timeout`.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args)]
pub(crate) struct ExecOptions {
    /// Test the engine that this shell command starts, once for each replica. It speaks JSON lines
    /// (see `synod new-harness --lang`)
    #[arg(long, global = true, env = "SYNOD_EXEC", value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new(), help_heading = "Global options")]
    exec: Option<String>,
    /// With --exec, report a hang if a replica takes this long for one step [default: 10s]
    #[arg(long, global = true, env = "SYNOD_STEP_TIMEOUT", value_name = "TIME", value_parser = units::duration, help_heading = "Global options")]
    step_timeout: Option<Duration>,
}

impl ExecOptions {
    /// Starts the engine, if there is one, and makes it the default.
    pub fn install(&self) -> Result<(), CommandError> {
        let Some(command) = &self.exec else {
            return Ok(());
        };
        let engine = Engine::start(command, self.step_timeout.unwrap_or(STEP_TIMEOUT));
        engine
            .and_then(Engine::install)
            .map_err(CommandError::usage)
    }
}

/// Warns if `command` will not run the engine of `--exec`.
pub(crate) fn warn_if_unused(command: &Command, matches: &ArgMatches) {
    let Some(name) = Engine::installed().map(Subject::name) else {
        return;
    };
    let mut own = matches;
    while let Some((_, nested)) = own.subcommand() {
        own = nested;
    }
    let value = |id| own.try_get_one::<String>(id).ok().flatten();
    let is_side = |id| value(id).is_some_and(|side| side.split('+').next() == Some(name));
    // `SYNOD_EXEC` is often set for a whole shell.
    let is_explicit = matches.value_source("exec") == Some(ValueSource::CommandLine);
    let reason = match (command, value("subject")) {
        (Command::Diff(_), _) if is_explicit && !is_side("a") && !is_side("b") => {
            format!("neither side is `{name}`")
        }
        (Command::CheckHistory(_) | Command::NewHarness(_), _) if is_explicit => {
            "this command runs no engine".to_owned()
        }
        (_, Some(other)) if other != name => format!("--subject selects `{other}`, not `{name}`"),
        _ => return,
    };
    terminal::warn(&format!("--exec has no effect, because {reason}"));
}

/// Returns the arguments with which another `synod` process tests the same engine.
pub(crate) fn arguments() -> Vec<String> {
    let Some(engine) = Engine::installed() else {
        return Vec::new();
    };
    let mut arguments = vec!["--exec".to_owned()];
    arguments.extend(engine.command().map(str::to_owned));
    if engine.step_timeout() != STEP_TIMEOUT {
        let milliseconds = engine.step_timeout().as_millis().max(1);
        arguments.extend(["--step-timeout".to_owned(), format!("{milliseconds}ms")]);
    }
    arguments
}
