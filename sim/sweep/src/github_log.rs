//! Keeps printed text from acting as workflow commands in a GitHub Actions job log.

use std::borrow::Cow;
use std::sync::LazyLock;

use synod_reports::github::without_commands;

/// Returns `text` in a form that is safe to print. Outside of GitHub Actions it is unchanged.
pub fn escape_workflow_commands(text: &str) -> Cow<'_, str> {
    static IS_GITHUB: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os("GITHUB_ACTIONS").is_some_and(|it| it == "true"));
    if *IS_GITHUB {
        escaped(text).into()
    } else {
        text.into()
    }
}

fn escaped(text: &str) -> String {
    // The terminal writer may strip ANSI escapes later, which could expose a command.
    let plain = anstream::adapter::strip_str(text).to_string();
    let safe = without_commands(&plain);
    if safe == plain {
        without_commands(text)
    } else {
        safe
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ansi_escapes_cannot_hide_a_command() {
        assert_eq!(escaped("\x1b[0m::error::x"), r"\u003a:error::x");
        assert_eq!(escaped("#\x1b[0m#[error]"), r"##\u005berror]");
        assert_eq!(escaped("\x1b[1mbold\x1b[0m"), "\x1b[1mbold\x1b[0m");
    }
}
