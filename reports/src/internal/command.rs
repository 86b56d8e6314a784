//! Builds the commands that messages and reports show.
//!
//! A bare `synod` tests the built-in engine, so a command for any other engine must start with the
//! user's own program, or carry `--exec` or `--server`.

use std::sync::OnceLock;

/// The program that tests the built-in engines.
pub const BUILT_IN: &str = "synod";

/// How to start Synod with the engine under test.
#[derive(Debug)]
struct Launcher {
    /// The shell words that precede the subcommand.
    program: String,
    /// The working directory that these words depend on, quoted for a shell.
    folder: String,
}

/// Unset while a built-in engine is tested.
///
/// This is a global because released functions that are told no engine show commands: the scenario
/// loader, the `Display` of errors, and [`issue`](crate::triage::issue). It never affects a run.
static LAUNCHER: OnceLock<Launcher> = OnceLock::new();

/// Records that the shell words `program`, run in the quoted `folder`, test this process's engine.
pub fn install(program: String, folder: String) {
    LAUNCHER.get_or_init(|| Launcher { program, folder });
}

/// Returns the shell words that precede a subcommand, unless the engine is built in.
#[must_use]
pub fn installed() -> Option<&'static str> {
    LAUNCHER.get().map(|it| it.program.as_str())
}

/// Returns the command that runs `arguments` from the current working directory.
#[must_use]
pub fn with(arguments: &str) -> String {
    format!("{} {arguments}", installed().unwrap_or(BUILT_IN))
}

/// Returns the command that replays `file` from that file's folder, which may have been moved.
#[must_use]
pub fn replay_beside_report(file: &str) -> String {
    let command = match LAUNCHER.get() {
        Some(Launcher { program, folder }) => {
            format!("(cd {folder} && {program} replay \"$OLDPWD/{file}\")")
        }
        None => format!("{BUILT_IN} replay {file}"),
    };
    format!("{command}  # run in the folder of this report")
}
