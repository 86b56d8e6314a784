//! The options of a server file, which also take values that the file does not list.
//!
//! Such a value goes into the server's commands. A scenario or a reproducer may come from anyone, so only `--set` can
//! supply one.

use synod_adapter::catalog;
use synod_adapter::settings::SubjectOption;
use synod_reports::command::shell_quote;

use crate::plan::reproducer_values::quoted;

/// Returns the open option `name` of the engine under test.
pub(crate) fn find(name: &str) -> Option<&'static SubjectOption> {
    let engines = catalog::external().into_iter();
    engines
        .filter(|it| it.declared_platform().has_open_options)
        .flat_map(|it| it.settings())
        .find(|it| it.name == name)
}

/// Returns the `--set` that gives the option `name` one of `values`, quoted for a shell.
pub(crate) fn set_flag(name: &str, values: &[String]) -> String {
    let is_word = |value: &str| {
        value.starts_with(|it: char| it.is_ascii_alphabetic())
            && value
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "+-._".contains(it))
    };
    let value = match values {
        [value] if is_word(value) => value.clone(),
        [value] => quoted(value),
        _ => {
            let values = Vec::from_iter(values.iter().map(|it| quoted(it)));
            format!("{{ pick = [{}] }}", values.join(", "))
        }
    };
    format!("--set {}", shell_quote(&format!("subject.{name}={value}")))
}

/// Returns the flags without which the reproducer `text` does not load, each with a leading space. If its server
/// is not installed, they repeat every option.
pub fn reproducer_flags(text: &str) -> String {
    let file: toml::Table = text.parse().unwrap_or_default();
    let has_server = file.get("repro").and_then(|it| it.get("server")).is_some();
    let options = file.get("subject").and_then(toml::Value::as_table);
    let flag = |(name, value): (&String, &toml::Value)| {
        let value = value.as_str().filter(|_| has_server && name != "name")?;
        let is_listed = find(name).is_some_and(|it| it.values.contains(&value));
        (!is_listed).then(|| format!(" {}", set_flag(name, &[value.to_owned()])))
    };
    options.into_iter().flatten().filter_map(flag).collect()
}
