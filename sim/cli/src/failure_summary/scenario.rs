//! Finds and formats the `title` and `why` of a failed run's scenario.

use synod_core::known_names::names;
use synod_scenario::library::{Library, resolve, split_cell};
use synod_scenario::model::Scenario;

/// The width of the text beside a label, in characters.
const TEXT_WIDTH: usize = 88;

/// Returns the scenario called `name` that the command-line argument `target` selects.
///
/// The `title` and `why` of a shrunk reproducer describe its failure, so the
/// scenario from which it was made is preferred if that is in the standard library.
pub(crate) fn scenario_of(target: &str, name: &str) -> Option<Scenario> {
    let selected = resolve(target, &[], &names()).ok()?.into_iter();
    let scenario = selected.map(|it| it.scenario).find(|scenario| {
        scenario.repro.is_some() || split_cell(&scenario.name).0 == split_cell(name).0
    })?;
    if scenario.repro.is_some() {
        return in_library(name).or(Some(scenario));
    }
    Some(scenario)
}

/// Returns the scenario called `name` from the standard library.
pub(super) fn in_library(name: &str) -> Option<Scenario> {
    let library = Library::standard(&names()).ok()?;
    // A user's file may share its name with one in a folder of the library.
    let is_same = |it: &Scenario| it.name.contains('/') == name.contains('/');
    let found = library.load(name, &[]).ok()?.into_iter();
    found.map(|it| it.scenario).find(is_same)
}

/// Formats the scenario's `title` and `why` as labelled lines of the summary's header.
pub(super) fn describe(scenario: &Scenario) -> String {
    labelled("scenario", &scenario.title) + &labelled("why", &scenario.why)
}

fn labelled(label: &str, text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < TEXT_WIDTH => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    format!("  {label:8} {}\n", lines.join("\n           "))
}
