//! `--exec` and `--server`: test an engine whose replicas are child processes.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use synod_adapter::Subject;
use synod_external::Engine;
use synod_sweep::Invocation;
use synod_sweep::host_files::find_bundle;

use crate::terminal::CommandError;
use crate::{Command, built_in_servers, host_comparison, server_file, terminal, units};

/// The default of `--step-timeout`.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub(crate) struct ExecOptions {
    /// Test the engine that this shell command starts, once for each replica. It speaks JSON lines
    /// (see `synod new-harness --lang`)
    #[arg(long, global = true, env = "SYNOD_EXEC", value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new(), help_heading = "Global options")]
    exec: Option<String>,
    /// Test the unmodified Linux server that this file describes, or a built-in one such as `etcd` (see
    /// `synod new-harness --help`)
    #[arg(long, global = true, env = "SYNOD_SERVER", value_name = "FILE|NAME", value_parser = NonEmptyStringValueParser::new(), help_heading = "Global options")]
    server: Option<String>,
    /// With --server, run the programs and libraries that `--bundle` has saved with the reproducer, or with the
    /// host-files.json in DIR. They are code from another machine, so use only a bundle that you trust
    #[arg(long, global = true, env = "SYNOD_FROM_BUNDLE", value_name = "DIR", num_args = 0..=1, require_equals = true, help_heading = "Global options")]
    from_bundle: Option<Option<PathBuf>>,
    /// With --exec, report a hang if a replica takes this long for one step. With --server or `run`, stop if a
    /// thread computes this long without a system call [default: 10s]
    #[arg(long, global = true, env = "SYNOD_STEP_TIMEOUT", value_name = "TIME", value_parser = units::duration, help_heading = "Global options")]
    step_timeout: Option<Duration>,
    /// With --server, skip the run without faults that looks for mistakes in the server file
    #[arg(long, global = true, env = "SYNOD_NO_TRIAL", value_parser = clap::builder::BoolishValueParser::new(), help_heading = "Global options")]
    no_trial: bool,
}

impl ExecOptions {
    pub fn step_timeout(&self) -> Duration {
        self.step_timeout.unwrap_or(STEP_TIMEOUT)
    }

    /// Returns the folder with the manifest of `--from-bundle`.
    fn bundle_folder(&self, matches: &ArgMatches) -> Result<Option<PathBuf>, CommandError> {
        let Some(given) = &self.from_bundle else {
            return Ok(None);
        };
        if self.server.is_none() {
            return Err(CommandError::usage(
                "--from-bundle needs --server, because a bundle has no server file",
            ));
        }
        let missing =
            "--from-bundle needs a reproducer file, or a result folder as in --from-bundle=DIR";
        given
            .clone()
            .or_else(|| reproducer_folder(matches))
            .map(Some)
            .ok_or_else(|| CommandError::usage(missing))
    }

    /// Starts the engine, if there is one, and makes it the default.
    pub fn install(
        &self,
        command: &Command,
        matches: &ArgMatches,
        is_quiet: bool,
    ) -> Result<(), CommandError> {
        let step_timeout = self.step_timeout();
        let bundle = self.bundle_folder(matches)?;
        match (&self.exec, &self.server) {
            (None, None) => Ok(()),
            (Some(exec), None) => Engine::start(exec, step_timeout)
                .and_then(Engine::install)
                .map_err(CommandError::usage),
            (None, Some(argument)) => {
                let file = built_in_servers::locate(argument).map_err(CommandError::usage)?;
                if self.no_trial {
                    crate::server_trial::skip();
                }
                let needs_trial = !matches!(command, Command::Worker { .. });
                if needs_trial {
                    server_file::watch_runs(is_quiet);
                }
                let has_unused_bundle = bundle.is_none()
                    && reproducer_folder(matches).is_some_and(|it| find_bundle(&it).is_some());
                let installed =
                    server_file::install(argument, &file, step_timeout, bundle, needs_trial);
                installed.map_err(|mut error| {
                    if has_unused_bundle {
                        error.message += "\nThe reproducer has a bundle of its programs. If you trust it, add --from-bundle.";
                    }
                    error
                })
            }
            (Some(_), Some(_)) => Err(CommandError::usage(
                "--exec (or SYNOD_EXEC) and --server (or SYNOD_SERVER) cannot be used together",
            )),
        }
    }
}

/// Returns the folder of the reproducer that the command line names, if it names one.
fn reproducer_folder(matches: &ArgMatches) -> Option<PathBuf> {
    let (_, own) = matches.subcommand()?;
    let target = own.try_get_one::<String>("target").ok()??;
    (Path::new(target).is_file()).then(|| host_comparison::folder_of(target))
}

/// Raises the default of `--hang-after`. One boot of a large server takes seconds, and a run can have dozens.
pub(crate) fn with_server_defaults(command: clap::Command) -> clap::Command {
    command
        .mut_args(|argument| match argument.get_long() {
            Some("hang-after") => argument.default_value("20m"),
            _ => argument,
        })
        .mut_subcommands(with_server_defaults)
}

/// Keeps `--set` from splitting the value of an engine's option at a `;`, which separates the entries of `SYNOD_SET`.
pub(crate) fn with_whole_options(command: clap::Command, arguments: &[OsString]) -> clap::Command {
    let sets_option = |argument: &OsString| {
        let text = argument.to_string_lossy();
        text.trim_start_matches("--set=").starts_with("subject.") && text.contains(';')
    };
    if !arguments.iter().any(sets_option) {
        return command;
    }
    command
        .mut_args(|argument| match argument.get_long() {
            Some("set") => argument.value_delimiter(None),
            _ => argument,
        })
        .mut_subcommands(|it| with_whole_options(it, arguments))
}

/// Warns if `command` will not run the engine of `--exec` or `--server`.
pub(crate) fn warn_if_unused(invocation: &Invocation, command: &Command, matches: &ArgMatches) {
    let Some(option) = arguments(invocation).into_iter().next() else {
        return;
    };
    let name = invocation.engine.map_or("", Subject::name);
    let mut own = matches;
    while let Some((_, nested)) = own.subcommand() {
        own = nested;
    }
    let value = |id| own.try_get_one::<String>(id).ok().flatten();
    let is_side = |id| value(id).is_some_and(|side| side.split('+').next() == Some(name));
    // `SYNOD_EXEC` is often set for a whole shell.
    let is_explicit = matches.value_source(&option["--".len()..]) == Some(ValueSource::CommandLine);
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
    terminal::warn(&format!("{option} has no effect, because {reason}"));
}

/// Returns the arguments with which another `synod` process tests the same engine.
pub(crate) fn arguments(invocation: &Invocation) -> Vec<String> {
    arguments_with(invocation, None)
}

/// As [`arguments`], for a printed or stored command. It lacks the values of the variables in `--exec`.
pub(crate) fn shown_arguments(invocation: &Invocation) -> Vec<String> {
    arguments_with(invocation, invocation.engine.and_then(Subject::command))
}

fn arguments_with(invocation: &Invocation, command: Option<&str>) -> Vec<String> {
    let Some(runner) = invocation.runner() else {
        return Vec::new();
    };
    let Some((value, step_timeout)) = runner.selection() else {
        return Vec::new();
    };
    let value = command
        .filter(|_| runner.option() == "--exec")
        .unwrap_or(value);
    let mut arguments = vec![runner.option().to_owned(), value.to_owned()];
    arguments.extend(
        runner
            .bundle()
            .map(|it| format!("--from-bundle={}", it.display())),
    );
    if step_timeout != STEP_TIMEOUT {
        let milliseconds = step_timeout.as_millis().max(1);
        arguments.extend(["--step-timeout".to_owned(), format!("{milliseconds}ms")]);
    }
    arguments
}
