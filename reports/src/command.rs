//! Builds the commands that messages and reports show.
//!
//! A bare `synod` tests the built-in engine, so a command for any other engine must start with the
//! user's own program, or carry `--exec` or `--server`.

use std::sync::OnceLock;

/// The program that tests the built-in engines.
pub const BUILT_IN: &str = "synod";

/// The shell words that precede the subcommand. Unset while a built-in engine is tested.
///
/// This is a global because functions that are told no engine show commands: the scenario loader, the
/// `Display` of errors, and the reports. It never affects a run.
static PROGRAM: OnceLock<String> = OnceLock::new();

/// Records that the shell words `program` test this process's engine.
pub fn install(program: String) {
    PROGRAM.get_or_init(|| program);
}

/// Returns the shell words that precede a subcommand, unless the engine is built in.
pub fn installed() -> Option<&'static str> {
    PROGRAM.get().map(String::as_str)
}

/// Returns the command that runs `arguments` from the current working directory.
pub fn with(arguments: &str) -> String {
    format!("{} {arguments}", installed().unwrap_or(BUILT_IN))
}

/// Returns the command that replays `file`, which is relative to a page, with `flags`. It does not name the page's
/// folder, because results are moved, renamed and published.
pub fn replay_beside_page(program: &str, file: &str, flags: &str) -> String {
    match program {
        BUILT_IN => format!("{BUILT_IN} replay {file}{flags}  # run in the folder of this report"),
        _ => format!(
            "{program} replay \"${{REPORT?}}/{file}\"{flags}  # run where the sweep ran; REPORT is the folder of this report"
        ),
    }
}

/// Quotes `text` as one word for a POSIX shell, if it needs quoting.
pub fn shell_quote(text: &str) -> String {
    let plain = !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"/._-=:,+@%".contains(&byte));
    if plain {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
