//! Terminal output: results on standard output, progress and diagnostics on standard error.

use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use synod_check::trace::log_capture::{LOG_TARGET, LogCapture};
use synod_reports::command;
pub use synod_reports::command::shell_quote;
use synod_reports::escape::escape_controls;
use synod_sweep::folder_error::FolderError;
use synod_sweep::outputs::OutputError;
use synod_sweep::pool::HarnessError;
use synod_sweep::printable::printable;
use synod_sweep::result_folder::is_folder_conflict;
use synod_sweep::scenario_source::SourceError;
use synod_sweep::{Invocation, engine_of_reproducers, recorded_program};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer};

use crate::exit;
use crate::options::{Color, GlobalOptions};

/// Configures colour and logging from the global options.
pub fn init(global: &GlobalOptions) {
    let choice = match global.color {
        Color::Auto => anstream::ColorChoice::Auto,
        Color::Always => anstream::ColorChoice::AlwaysAnsi,
        Color::Never => anstream::ColorChoice::Never,
    };
    choice.write_global();
    let level = match (global.quiet, global.verbose) {
        (true, _) => "error",
        (false, 0) => "warn",
        (false, 1) => "info",
        (false, _) => "debug",
    };
    // Show only Synod's own log. An engine's log messages go to the event log of its run.
    let default = format!("{LOG_TARGET}={level}");
    let filter = EnvFilter::try_from_env("SYNOD_LOG").unwrap_or_else(|_| EnvFilter::new(default));
    // A second call, as in tests, keeps the first subscriber.
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(|| BestEffortStderr(std::io::stderr()))
        .with_ansi(false)
        .without_time()
        .with_target(false)
        .with_level(false);
    let _ = tracing_subscriber::registry()
        .with(lines.with_filter(filter))
        .with(LogCapture.with_filter(filter_fn(LogCapture::wants)))
        .try_init();
}

/// A writer to standard error that ignores I/O errors and makes its text [`printable`].
struct BestEffortStderr(std::io::Stderr);

impl Write for BestEffortStderr {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let _ = self
            .0
            .write_all(printable(&String::from_utf8_lossy(bytes)).as_bytes());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        let _ = self.0.flush();
        Ok(())
    }
}

/// Whether a write to standard output has failed.
static STDOUT_FAILED: AtomicBool = AtomicBool::new(false);

/// Prints the [`printable`] form of `text` to standard output.
///
/// A closed pipe is not an error. Any other error is reported once, and changes the exit status
/// through [`final_status`].
pub fn print(text: &str) {
    print_unescaped(&printable(text));
}

/// As [`print()`], for a line in `style`.
pub(crate) fn print_styled(style: anstyle::Style, line: &str) {
    print_unescaped(&format!("{style}{}{style:#}\n", printable(line)));
}

/// As [`print()`], for text that has colours and nothing of the user's.
pub(crate) fn print_unescaped(text: &str) {
    let mut out = anstream::stdout();
    let printed = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    if let Err(error) = printed
        && error.kind() != std::io::ErrorKind::BrokenPipe
        && !STDOUT_FAILED.swap(true, Ordering::Relaxed)
    {
        let _ = fail(exit::HARNESS, &format!("standard output: {error}"));
    }
}

/// Returns the final exit status: [`exit::HARNESS`] if [`print()`] has failed, and otherwise
/// `status`.
pub fn final_status(status: u8) -> u8 {
    if STDOUT_FAILED.load(Ordering::Relaxed) {
        exit::HARNESS
    } else {
        status
    }
}

/// Prints the [`printable`] form of a line to standard error.
pub fn print_stderr(text: &str) {
    let _ = writeln!(anstream::stderr(), "{}", printable(text));
}

/// Prints a GitHub Actions workflow command, which [`print_stderr`] would escape.
pub(super) fn workflow_command(line: &str) {
    let _ = writeln!(anstream::stderr(), "{}", escape_controls(line));
}

fn print_labelled(colour: anstyle::AnsiColor, label: &str, message: &str) {
    let style = colour.on_default().bold();
    let _ = writeln!(
        anstream::stderr(),
        "{style}{label}{style:#}: {}",
        printable(message)
    );
}

/// Prints `message` as an error and returns `status`.
pub fn fail(status: u8, message: &str) -> u8 {
    // A rendered scenario error already has the prefix.
    let message = message.strip_prefix("error: ").unwrap_or(message);
    print_labelled(anstyle::AnsiColor::Red, "error", message.trim_end());
    status
}

/// An error that ends a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandError {
    /// The exit status.
    pub status: u8,
    /// The error message.
    pub message: String,
}

impl CommandError {
    /// An invalid command line, or an input that cannot be read.
    pub(crate) fn usage(cause: impl ToString) -> Self {
        cause.to_string().into()
    }

    /// A failure of Synod itself.
    pub(crate) fn harness(cause: impl ToString) -> Self {
        HarnessError(cause.to_string()).into()
    }

    /// Returns a function that reports an I/O error as a failure to write `path`. It is a usage error if
    /// another file or another sweep is in the way.
    pub(crate) fn unwritten(path: &Path) -> impl Fn(std::io::Error) -> Self {
        move |error| {
            let message = format!("{}: {error}", path.display());
            match is_folder_conflict(&error) {
                true => Self::usage(message),
                false => Self::harness(message),
            }
        }
    }

    /// Prints the error and returns the exit status.
    pub fn report(&self) -> u8 {
        fail(self.status, &self.message)
    }
}

/// A plain message is a usage error.
impl From<String> for CommandError {
    fn from(message: String) -> Self {
        let status = exit::USAGE;
        Self { status, message }
    }
}

impl From<SourceError> for CommandError {
    fn from(error: SourceError) -> Self {
        Self::usage(error)
    }
}

impl From<FolderError> for CommandError {
    fn from(error: FolderError) -> Self {
        Self::usage(error)
    }
}

impl From<OutputError> for CommandError {
    fn from(error: OutputError) -> Self {
        match error.is_disk_fault() {
            true => Self::harness(error),
            false => Self::usage(error),
        }
    }
}

impl From<HarnessError> for CommandError {
    fn from(HarnessError(message): HarnessError) -> Self {
        let status = exit::HARNESS;
        Self { status, message }
    }
}

/// Prints a warning to standard error.
pub fn warn(message: &str) {
    print_labelled(anstyle::AnsiColor::Yellow, "warning", message);
}

/// Prints a note to standard error.
pub(crate) fn note(message: &str) {
    print_stderr(&format!("note: {message}"));
}

/// Returns the process-wide flag that Ctrl-C or SIGTERM sets. The first call installs the signal
/// handler. A second signal exits the process immediately.
pub fn interrupt_flag() -> Arc<AtomicBool> {
    static FLAG: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| {
        let flag = Arc::new(AtomicBool::new(false));
        let handler = crate::interrupt::handler(Arc::clone(&flag));
        if let Err(error) = ctrlc::set_handler(handler) {
            tracing::debug!(target: LOG_TARGET, "no signal handler, so Ctrl-C will exit without a summary: {error}");
        }
        flag
    });
    Arc::clone(&FLAG)
}

/// Returns a progress bar for `length` runs, or a spinner if the number is unknown. It is hidden
/// with `--no-progress` or `--quiet`, or if standard error is not a terminal.
pub fn progress(global: &GlobalOptions, length: Option<u64>) -> ProgressBar {
    let wanted = !global.no_progress && !global.quiet && std::io::stderr().is_terminal();
    let target = if wanted {
        ProgressDrawTarget::stderr_with_hz(5)
    } else {
        ProgressDrawTarget::hidden()
    };
    let bar = ProgressBar::with_draw_target(length, target);
    let template = if length.is_some() {
        "{elapsed_precise} {wide_bar} {human_pos}/{human_len} runs, {per_sec}, {eta} left {msg}"
    } else {
        "{elapsed_precise} {spinner} {human_pos} runs, {per_sec} {msg}"
    };
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style);
    }
    bar
}

/// Prints a line of progress if it is wanted and no progress bar can show it, as in a CI log.
pub(crate) fn progress_line(global: &GlobalOptions, line: &str) {
    if !global.no_progress && !global.quiet && !std::io::stderr().is_terminal() {
        print_stderr(line);
    }
}

/// Returns the shell command that starts this program, for printing commands that can be pasted.
///
/// The command is `cargo run` in the workspace that built the program, `synod` if that name
/// resolves to it through `PATH`, and otherwise the program's path.
pub fn own_command() -> String {
    with_engine(&Invocation::of_catalog(), own_program())
}

fn with_engine(invocation: &Invocation, program: String) -> String {
    let exec = crate::exec::shown_arguments(invocation).into_iter();
    exec.fold(program, |line, word| {
        format!("{line} {}", shell_quote(&word))
    })
}

/// Makes the commands in reports test this process's engine, unless that is built in. `is_harness`
/// says whether the engine is linked into this program.
pub(crate) fn install_command(invocation: &Invocation, is_harness: bool) {
    let program = match is_harness {
        true => with_engine(invocation, own_program()),
        false => with_engine(invocation, command::BUILT_IN.to_owned()),
    };
    if program != command::BUILT_IN {
        command::install(program);
    }
}

/// Returns the shell words that start Synod with the engine of the sweep in `folder`, if this
/// process was not started with an engine and that of the sweep is not built in.
pub(crate) fn program_of_sweep(folder: &Path) -> Option<String> {
    if command::installed().is_some() {
        return None;
    }
    recorded_program(folder).or_else(|| {
        let (option, value) = engine_of_reproducers(folder)?;
        Some(format!(
            "{} --{option} {}",
            command::BUILT_IN,
            shell_quote(&value)
        ))
    })
}

fn own_program() -> String {
    let Ok(program) = std::env::current_exe() else {
        return "synod".to_owned();
    };
    let on_path = std::env::var_os("PATH").and_then(|path| {
        std::env::split_paths(&path)
            .map(|folder| folder.join("synod"))
            .find(|candidate| candidate.is_file())
    });
    let folder = std::env::current_dir().unwrap_or_else(|_| PathBuf::from("."));
    program_for(&program, &folder, on_path.as_deref())
}

fn program_for(program: &Path, folder: &Path, on_path: Option<&Path>) -> String {
    let profile = program
        .parent()
        .and_then(Path::file_name)
        .and_then(|name| name.to_str());
    let targets = program.parent().and_then(Path::parent);
    if targets == Some(folder.join("target").as_path()) && folder.join("Cargo.toml").is_file() {
        match profile {
            Some("release") => return "cargo run --release --".to_owned(),
            Some("debug") => return "cargo run --".to_owned(),
            _ => {}
        }
    }
    let same = |one: &Path, two: &Path| {
        one.canonicalize()
            .ok()
            .zip(two.canonicalize().ok())
            .is_some_and(|(one, two)| one == two)
    };
    if on_path.is_some_and(|found| same(found, program)) {
        "synod".to_owned()
    } else {
        shell_quote(&program.to_string_lossy())
    }
}

/// Returns the arguments that select the reproducer `file`, quoted for a shell.
pub(crate) fn reproducer_arguments(file: &Path) -> String {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    shell_quote(&file.to_string_lossy()) + &synod_scenario::reproducer_flags(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_callers_share_one_interrupt_flag() {
        assert!(Arc::ptr_eq(&interrupt_flag(), &interrupt_flag()));
    }

    #[test]
    fn special_characters_are_quoted_for_the_shell() {
        assert_eq!(
            shell_quote("target/synod/a-b_1.toml"),
            "target/synod/a-b_1.toml"
        );
        assert_eq!(shell_quote("my file's"), r"'my file'\''s'");
        assert_eq!(shell_quote(""), "''");
    }

    #[test]
    fn own_command_starts_the_same_program() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let (root, elsewhere) = (temp.path().join("root"), temp.path().join("bin"));
        for folder in [
            root.join("target/release"),
            root.join("target/debug"),
            elsewhere.clone(),
        ] {
            std::fs::create_dir_all(&folder).expect("the file is writable");
            std::fs::write(folder.join("synod"), "").expect("the file is writable");
        }
        std::fs::write(root.join("Cargo.toml"), "").expect("the file is writable");
        let of = |program: &Path, found: Option<&Path>| program_for(program, &root, found);
        assert_eq!(
            of(&root.join("target/release/synod"), None),
            "cargo run --release --"
        );
        assert_eq!(of(&root.join("target/debug/synod"), None), "cargo run --");
        assert_eq!(
            of(&elsewhere.join("synod"), Some(&elsewhere.join("synod"))),
            "synod"
        );
        assert_eq!(
            of(&elsewhere.join("synod"), None),
            shell_quote(&elsewhere.join("synod").to_string_lossy())
        );
    }
}
