//! Reports invalid `SYNOD_*` environment variables.
//!
//! `clap` stops at the first invalid value and names only the flag, which confuses a user who never
//! typed that flag. This module names every variable that has an invalid value.

use std::ffi::{OsStr, OsString};

use clap::error::ErrorKind;
use clap::{Arg, Command, Error};

use crate::terminal::print_stderr;

/// If `error` is about an invalid value, prints each environment variable that has one.
pub fn report_invalid_variables(error: &Error, command: Command, arguments: &[OsString]) {
    if !matches!(
        error.kind(),
        ErrorKind::ValueValidation | ErrorKind::InvalidValue
    ) {
        return;
    }
    let command = selected_subcommand(command, arguments);
    let typed: Vec<&OsStr> = arguments.iter().map(OsString::as_os_str).collect();
    for line in invalid_variables(&command, &typed, |name| std::env::var_os(name)) {
        print_stderr(&line);
    }
}

/// Returns the innermost subcommand that `arguments` name.
fn selected_subcommand(mut command: Command, arguments: &[OsString]) -> Command {
    command.build();
    for word in arguments.iter().skip(1) {
        let Some(inner) = word.to_str().and_then(|word| command.find_subcommand(word)) else {
            continue;
        };
        command = inner.clone();
    }
    command
}

/// Returns a message for each variable with an invalid value, unless its flag is in `typed`.
fn invalid_variables(
    command: &Command,
    typed: &[&OsStr],
    variable: impl Fn(&OsStr) -> Option<OsString>,
) -> Vec<String> {
    let mut lines = Vec::new();
    for option in command.get_arguments() {
        let (Some(name), Some(long)) = (option.get_env(), option.get_long()) else {
            continue;
        };
        let Some(value) = variable(name) else {
            continue;
        };
        if is_given(option, typed) || !option.get_action().takes_values() {
            continue;
        }
        let alone = Command::new("synod").no_binary_name(true);
        let bare = Arg::new("value")
            .long("value")
            .value_parser(option.get_value_parser().clone());
        let mut word = OsString::from("--value=");
        word.push(&value);
        if alone.arg(bare).try_get_matches_from([word]).is_ok() {
            continue;
        }
        let (name, value) = (name.to_string_lossy(), value.to_string_lossy());
        lines.push(if value.is_empty() {
            format!("{name} is set in the environment but empty: unset it, or set it to a value for --{long}")
        } else {
            format!("{name}={value} in the environment is not a valid value for --{long}: change or unset it")
        });
    }
    lines
}

/// Returns whether `option` is on the command line, where it overrides its environment variable.
fn is_given(option: &Arg, typed: &[&OsStr]) -> bool {
    let (long, short) = (option.get_long(), option.get_short());
    typed.iter().any(|word| {
        let word = word.to_string_lossy();
        let is_long = long.is_some_and(|long| {
            word.strip_prefix("--")
                .and_then(|rest| rest.strip_prefix(long))
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('='))
        });
        let is_short = short.is_some_and(|short| word.starts_with(&format!("-{short}")));
        is_long || is_short
    })
}

#[cfg(test)]
mod tests {
    use clap::value_parser;

    use super::*;

    #[test]
    fn every_variable_with_an_invalid_value_is_named() {
        let option = |long: &'static str, name: &'static str| {
            Arg::new(long)
                .long(long)
                .short(long.chars().next())
                .env(name)
                .value_parser(value_parser!(u8))
        };
        let command = Command::new("x")
            .arg(option("jobs", "X_JOBS"))
            .arg(option("seeds", "X_SEEDS"))
            .arg(option("time", "X_TIME"))
            .arg(option("max", "X_MAX"));
        let variable = |name: &OsStr| match name.to_str() {
            Some("X_JOBS") => Some("x".into()),
            Some("X_SEEDS") => Some("".into()),
            Some("X_TIME") => Some("9".into()),
            Some("X_MAX") => Some("999".into()),
            _ => None,
        };
        let of = |words: &[&str]| {
            let typed: Vec<&OsStr> = words.iter().map(OsStr::new).collect();
            invalid_variables(&command, &typed, variable)
        };
        let all = of(&["x"]);
        assert_eq!(all.len(), 3, "{all:?}");
        assert!(all[0].starts_with("X_JOBS=x in the environment"), "{all:?}");
        assert!(all[1].contains("X_SEEDS is set in the environment but empty"));
        assert_eq!(of(&["x", "--seeds=1", "-m3", "--jobs", "1"]), [""; 0]);
    }
}
