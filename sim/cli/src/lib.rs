//! The `synod` command: argument parsing, the subcommands and their terminal output.
//!
//! Most programs reach this crate through `synod_sim::main!`, which calls [`main_with`]. [`main`]
//! runs one command line in the current process and returns its [exit status](exit):
//!
//! ```
//! # use synod_builtin as _;
//! let arguments = ["synod", "schema", "summary"];
//! let status = synod_cli::main(arguments.map(Into::into));
//! assert_eq!(status, synod_cli::exit::PASSED);
//! ```
//!
//! # Layout
//!
//! Each subcommand has a module with its `clap` arguments and a `run` function that returns the
//! exit status or an error. The doc comments of the arguments are the text of `--help`. The work itself is done
//! by `synod-sweep` and `synod-core`, and most reports are rendered by `synod-reports`.
//!
//! | Purpose | Modules |
//! |---|---|
//! | run many seeds | `sweep`, `merge`, `triage`, `diff`, `crash_points` |
//! | debug one run | `replay`, `shrink`, `explain`, `trace` |
//! | write scenarios and adapters | `scenario`, `try_scenario`, `new_harness`, `schema` |
//! | run one program on the emulated kernel | `run` |
//! | measure the harness | `bugs`, `hunt`, `bench` |
//! | check a recorded history | [`check_history`] |
//! | run scenarios from `cargo test` | [`testing`] |
//! | shared arguments | `options`, `exec`, `profile`, `units`, `run_selector` |
//! | shared output | `terminal`, `summary`, `failure_summary`, [`exit`] |
//!
//! # Conventions
//!
//! - Results go to standard output. Progress, warnings and errors go to standard error. Print
//!   through `terminal`, which tolerates a closed pipe and escapes control characters and CI
//!   workflow commands.
//! - An error that ends a command is a `CommandError`, which has the exit status. Its message says
//!   what is wrong, and what to do about it.
//! - Commands check their output paths before they start long work.
//! - Flags, exit statuses and JSON fields are a stable interface. Text for people is not.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the command runs outside the simulation, so it may read the environment and the clock"
)]

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use synod_sweep::Invocation;
use synod_sweep::build::{self, BuildInfo};

mod baseline;
mod bench;
mod bugs;
mod built_in_servers;
pub mod check_history;
mod crash_points;
mod diff;
mod environment;
mod event_filter;
mod exec;
pub mod exit;
mod explain;
mod export;
mod failure_summary;
mod gdb;
mod github_actions;
mod help;
mod history_source;
mod host_comparison;
mod hunt;
mod inspect;
mod interrupt;
mod merge;
mod new_harness;
mod options;
mod profile;
mod provenance;
mod replay;
mod run;
mod run_selector;
mod scenario;
mod scenario_warnings;
mod schema;
mod server_file;
mod server_trial;
mod shrink;
mod slow_runs;
mod summary;
mod sweep;
mod sweep_report;
mod terminal;
pub mod testing;
mod trace;
mod track;
mod triage;
mod try_scenario;
mod units;
mod verify_copies;

pub use built_in_servers::EmbeddedServers;

use exec::ExecOptions;
use options::GlobalOptions;

use synod_adapter::catalog;
use synod_adapter::process::Subject;

/// Deterministic simulation testing for consensus
///
/// Synod runs the replicas of an engine on a simulated network, disks and clocks, injects faults,
/// and checks safety and liveness. A scenario describes the cluster, workload and faults. A run is
/// one scenario with one seed, and can be replayed exactly.
#[derive(Parser, Debug)]
#[command(
    name = "synod",
    version = version(),
    max_term_width = 110,
    subcommand_required = true,
    arg_required_else_help = true,
)]
#[command(after_help = "\
Examples:
  synod sweep                                   run 2,000 seeds of the default scenario suite
  synod sweep --server etcd --seeds 0..20       test the etcd on your PATH, or name a server file
  synod sweep --bug accept-below-promise        inject a bug and see the checks catch it
  synod replay safety/stale-read --seed 7 -v    print the event log of one run
  synod new-harness my-engine                   start testing your own engine
  synod sweep --exec 'python3 node.py'          test an engine in any language

Exit status:
  0    passed
  1    a property was violated
  2    invalid usage or unreadable input
  3    inconclusive: a budget ran out, or a reproducer passes with other system files
  4    vacuous: nothing ran, or a required fault or milestone never occurred
  5    nondeterminism: the same seed gave different results
  70   internal error, or output could not be written
  130  interrupted; the results so far are kept")]
pub struct Cli {
    #[command(flatten)]
    global: GlobalOptions,
    #[command(flatten)]
    exec: ExecOptions,
    #[command(subcommand)]
    command: Command,
}

/// A subcommand with its arguments.
#[derive(Subcommand, Debug)]
enum Command {
    /// Run many seeds and summarise the results
    Sweep(sweep::SweepArgs),
    /// Re-run one seed or reproducer and show what happened
    Replay(replay::ReplayArgs),
    /// Reduce a failing run to a small reproducer that fails the same check
    Shrink(shrink::ShrinkArgs),
    /// Find the faults and events that cause a failure, and when it became inevitable
    Explain(explain::ExplainArgs),
    /// Export the events of one run as text, JSON Lines, an HTML report or a Perfetto trace
    Trace(trace::TraceArgs),
    /// Check whether a recorded history is linearizable
    CheckHistory(check_history::CheckHistoryArgs),
    /// Create, validate, try out, list and show scenarios
    #[command(subcommand, after_help = scenario::EXAMPLES)]
    Scenario(scenario::ScenarioCommand),
    /// List the bugs that can be injected into an engine to test the checks
    Bugs(bugs::BugsArgs),
    /// Measure how many seeds it takes to detect each injected bug
    Hunt(hunt::HuntArgs),
    /// Inject a crash at every send and disk operation of a short run
    CrashPoints(crash_points::CrashPointsArgs),
    /// Merge the results of a sweep's shards
    Merge(merge::MergeArgs),
    /// Compare what clients observe in the same runs of two engines or two builds
    Diff(diff::DiffArgs),
    /// Write a bug report for each distinct failure of a sweep
    Triage(triage::TriageArgs),
    /// Generate a server file, or a project that tests an engine in Rust, Python, JavaScript or Go
    NewHarness(new_harness::NewHarnessArgs),
    /// Print the JSON Schema of a result file, of scenario or server files, or of the step protocol
    Schema(schema::SchemaArgs),
    /// Measure the simulator's speed
    Bench(bench::BenchArgs),
    /// Print a shell completion script
    #[command(after_help = "Example:\n  synod completions bash > \
                            ~/.local/share/bash-completion/completions/synod")]
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Print the manual page
    #[command(after_help = "Example:\n  synod man | man -l -")]
    Man,
    /// Run the jobs of a parent process (internal)
    #[command(hide = true)]
    Worker {
        /// The weights of the default suite
        weights: Vec<u32>,
    },
    Run(run::RunArgs),
}

/// Runs the `synod` command with the process's arguments, and with `engines` in addition to the
/// built-in engines.
///
/// A sweep starts its workers by executing the current program again, so call this from `main`.
pub fn main_with(engines: &[&'static dyn Subject]) -> ExitCode {
    if let Err(message) = catalog::register(engines) {
        return ExitCode::from(terminal::fail(exit::USAGE, &message));
    }
    for engine in engines {
        synod_check::allow_fresh_process(*engine, std::env::args_os().skip(1).collect());
    }
    // Compute the build's identity now, before a rebuild can replace the executable.
    let _ = build::identity();
    ExitCode::from(main(std::env::args_os()))
}

/// The highest verbosity, `-vv`.
const VERBOSITY_MAX: u8 = 2;

/// Runs a command line and returns its exit status. The first argument is the program's name.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> u8 {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let (cli, matches) = match parse(&arguments) {
        Ok(parsed) => parsed,
        Err(error) => {
            // `clap` also returns `--help` and `--version` as errors. Those go to standard output.
            if error.use_stderr() {
                let _ = error.print();
                environment::report_invalid_variables(&error, definition(), &arguments);
                return exit::USAGE;
            }
            terminal::print_unescaped(&error.render().ansi().to_string());
            return terminal::final_status(exit::PASSED);
        }
    };
    if cli.global.verbose > VERBOSITY_MAX {
        let message = "the highest verbosity is -vv, or SYNOD_VERBOSE=2";
        return terminal::fail(exit::USAGE, message);
    }
    terminal::init(&cli.global);
    if let Command::Run(arguments) = cli.command {
        return run::run(arguments, cli.exec.step_timeout(), cli.global.verbose > 0);
    }
    let is_harness = !catalog::external().is_empty();
    interrupt::allow_exit("The output is incomplete.");
    if let Err(error) = cli.exec.install(&cli.command, &matches, cli.global.quiet) {
        interrupt::forbid_exit();
        return error.report();
    }
    let invocation = Invocation::of_catalog();
    terminal::install_command(&invocation, is_harness);
    exec::warn_if_unused(&invocation, &cli.command, &matches);
    let status = execute(&invocation, cli.command, &cli.global);
    interrupt::forbid_exit();
    if let Some(runner) = invocation.runner() {
        runner.stop_idle_processes();
    }
    terminal::final_status(server_file::final_status(&invocation, status))
}

/// Runs a subcommand, prints the error that ends it, and returns its exit status.
fn execute(invocation: &Invocation, command: Command, global: &GlobalOptions) -> u8 {
    let result = match command {
        Command::Sweep(arguments) => sweep::run(invocation, &arguments, global),
        Command::Replay(arguments) => replay::run(invocation, &arguments, global),
        Command::Shrink(arguments) => shrink::run(invocation, &arguments, global),
        Command::Explain(arguments) => explain::run(invocation, &arguments, global),
        Command::Trace(arguments) => trace::run(invocation, &arguments, global),
        Command::CheckHistory(arguments) => check_history::run(&arguments),
        Command::Scenario(command) => scenario::run(invocation, command, global),
        Command::Bugs(arguments) => bugs::run(&arguments),
        Command::Hunt(arguments) => hunt::run(&arguments, global),
        Command::CrashPoints(arguments) => crash_points::run(invocation, &arguments, global),
        Command::Merge(arguments) => merge::run(invocation, &arguments, global),
        Command::Diff(arguments) => diff::run(&arguments, global),
        Command::Triage(arguments) => triage::run(invocation, &arguments),
        Command::NewHarness(arguments) => new_harness::run(&arguments),
        Command::Schema(arguments) => schema::run(&arguments),
        Command::Bench(arguments) => bench::run(invocation, &arguments, global),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut definition(), "synod", &mut script);
            terminal::print(&String::from_utf8_lossy(&script));
            Ok(exit::PASSED)
        }
        Command::Man => Ok(man()),
        Command::Worker { weights } => Ok(synod_sweep::worker::work(&weights)),
        Command::Run(_) => unreachable!("`run` tests no engine, and has returned"),
    };
    result.unwrap_or_else(|error| error.report())
}

/// Runs a command line without the process-wide setup of [`main`].
#[cfg(test)]
fn status(words: impl IntoIterator<Item: Into<OsString> + Clone>) -> u8 {
    let cli = Cli::try_parse_from(words).expect("the arguments are valid");
    execute(&Invocation::of_catalog(), cli.command, &cli.global)
}

/// Returns the definition of the whole command line.
fn definition() -> clap::Command {
    help::with_groups(Cli::command())
}

fn parse(arguments: &[OsString]) -> Result<(Cli, clap::ArgMatches), clap::Error> {
    let definition = || exec::with_whole_options(definition(), arguments);
    let mut command = definition();
    let mut matches = command.try_get_matches_from_mut(arguments)?;
    if matches.contains_id("server") {
        matches = exec::with_server_defaults(definition()).try_get_matches_from(arguments)?;
    }
    if let Some(("sweep", sweep)) = matches.subcommand()
        && let Some(message) = sweep::resume_conflict(sweep)
    {
        return Err(command.error(ErrorKind::ArgumentConflict, message));
    }
    let cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    Ok((cli, matches))
}

/// Returns the text of `--version`.
fn version() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| {
        let BuildInfo {
            commit,
            source_hash,
            ..
        } = build::info();
        format!(
            "{} (commit {commit}, sources {source_hash})",
            build::VERSION
        )
    });
    &TEXT
}

/// Prints one manual page that covers the command and all its subcommands.
fn man() -> u8 {
    let mut page = Vec::new();
    let mut command = definition();
    command.build();
    let mut written = clap_mangen::Man::new(command.clone()).render(&mut page);
    for subcommand in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help")
    {
        let title = format!(".SH \"synod {}\"\n", subcommand.get_name());
        let part = clap_mangen::Man::new(subcommand.clone());
        page.extend_from_slice(title.as_bytes());
        written = written
            .and_then(|()| part.render_description_section(&mut page))
            .and_then(|()| part.render_options_section(&mut page));
    }
    match written {
        Ok(()) => {
            terminal::print(&String::from_utf8_lossy(&page));
            exit::PASSED
        }
        Err(error) => terminal::fail(exit::HARNESS, &error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn argument_definitions_are_consistent() {
        definition().debug_assert();
    }

    #[test]
    fn a_server_changes_only_the_default_of_hang_after() {
        let seconds = |line: &str| {
            let (_, matches) = parse(&Vec::from_iter(line.split(' ').map(OsString::from))).unwrap();
            let sweep = matches.subcommand_matches("sweep").unwrap();
            sweep
                .get_one::<std::time::Duration>("hang_after")
                .unwrap()
                .as_secs()
        };
        assert_eq!(seconds("synod sweep"), 120);
        assert_eq!(seconds("synod --server x sweep"), 1200);
        assert_eq!(seconds("synod sweep --server x"), 1200);
        assert_eq!(seconds("synod sweep --server x --hang-after 2m"), 120);
    }

    #[test]
    fn every_command_shows_an_example() {
        for command in definition()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
        {
            let help = command.clone().render_help().to_string();
            assert!(
                help.contains("Example"),
                "{} has no example",
                command.get_name()
            );
        }
    }

    /// Returns `command` and all its nested subcommands.
    fn with_subcommands(command: &clap::Command) -> Vec<clap::Command> {
        let below = command.get_subcommands().flat_map(with_subcommands);
        std::iter::once(command.clone()).chain(below).collect()
    }

    /// `clap` wraps help to the terminal's width, so a manual line break would leave ragged lines.
    #[test]
    fn help_paragraphs_have_no_manual_line_breaks() {
        for command in with_subcommands(&definition()) {
            let help = command.get_after_help().map(ToString::to_string);
            let help = help.unwrap_or_default();
            let lines: Vec<&str> = help.lines().collect();
            for pair in lines.windows(2) {
                let is_prose = |line: &str| !line.is_empty() && !line.starts_with(' ');
                let broken = is_prose(pair[0]) && is_prose(pair[1]);
                assert!(!broken, "{}: {pair:?}", command.get_name());
            }
            for example in lines.iter().filter(|line| line.starts_with(' ')) {
                let width = example.chars().count();
                assert!(width <= 100, "{}: {example}", command.get_name());
            }
        }
    }

    #[test]
    fn every_sweep_flag_has_an_environment_variable() {
        let command = definition();
        let sweep = command
            .find_subcommand("sweep")
            .expect("`sweep` is a subcommand");
        for argument in sweep
            .get_arguments()
            .filter(|argument| argument.get_long().is_some_and(|long| long != "help"))
        {
            let variable = argument
                .get_env()
                .map(|name| name.to_string_lossy().into_owned())
                .unwrap_or_default();
            assert!(
                variable.starts_with("SYNOD_"),
                "--{} has {variable:?}",
                argument.get_long().unwrap_or_default()
            );
        }
    }
}

#[cfg(test)]
use synod_builtin as _;
#[cfg(test)]
synod_scenario::embedded::submit! {
    BuildInfo {
        commit: "unknown",
        source_hash: "test",
        built_from: "checkout",
        package_folder: concat!(env!("CARGO_MANIFEST_DIR"), "/.."),
    }
}
#[cfg(test)]
synod_scenario::embed_workspace_scenarios!();
