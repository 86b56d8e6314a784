//! The file of `sweep --track`, with one JSON line per commit and sweep.

use std::collections::BTreeMap;

use serde::de::Error;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use synod_reports::record::Costs;
use synod_reports::track::TrackEntry;
use synod_reports::typical_latency::TypicalLatency;
use synod_scenario::problem::{LoadError, Problem, Source, Warning};
use xxhash_rust::xxh3::xxh3_64;

use crate::result_folder::RunInfo;
use crate::unknown_key::unknown_key;

/// What decides a sweep's runs, apart from its arguments and its engine. A line of an earlier release has
/// empty values.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Conditions {
    /// The version of Synod.
    version: String,
    /// A hash of the names and contents of the scenarios.
    scenarios: String,
}

impl From<&RunInfo> for Conditions {
    fn from(info: &RunInfo) -> Self {
        let hashes = serde_json::json!(info.settings.hashes).to_string();
        Self {
            version: info.version.clone(),
            scenarios: format!("{:016x}", xxh3_64(hashes.as_bytes())),
        }
    }
}

#[derive(Serialize)]
struct Line {
    #[serde(flatten)]
    entry: TrackEntry,
    #[serde(flatten)]
    conditions: Conditions,
}

/// The result of comparing a sweep with that of the previous commit.
#[derive(PartialEq, Eq, Debug)]
pub enum Comparison {
    /// A message for each figure that changed by more than the bound.
    Changes(Vec<String>),
    /// A warning that says why the figures are not comparable.
    NewBaseline(String),
}

/// The content of a track file.
#[derive(Default)]
pub struct TrackFile {
    /// Each line with its text, which is written back unchanged.
    lines: Vec<(Line, String)>,
    /// The first key that is ignored.
    pub warning: Option<Warning>,
}

impl TrackFile {
    /// Parses the `text` of the file `path`.
    ///
    /// # Errors
    /// Fails at the first invalid line.
    pub fn parse(path: &str, text: &str) -> Result<Self, LoadError> {
        let (mut file, mut end, model) = (Self::default(), 0, model_line());
        for line in text.split_inclusive('\n') {
            let start = end;
            end += line.len();
            let line = line.trim_end();
            if line.is_empty() {
                continue;
            }
            let value = serde_json::from_str(line).unwrap_or_default();
            let slip = first_unknown_key(&value, &model).map(|(name, known)| {
                let at = start
                    + line
                        .find(&format!("\"{name}\""))
                        .map_or(0, |quote| quote + 1);
                unknown_key(at..at + name.len(), name, &known)
            });
            match (serde_json::from_str(line), serde_json::from_str(line)) {
                (Ok(entry), Ok(conditions)) => file
                    .lines
                    .push((Line { entry, conditions }, line.to_owned())),
                (Err(error), _) | (_, Err(error)) => {
                    let problems = slip.into_iter().chain([problem_of(&error, start)]);
                    return Err(LoadError::new(Source::new(path, text), problems.collect()));
                }
            }
            file.warning = file
                .warning
                .or_else(|| slip.map(|it| Warning::new(Source::new(path, text).into(), it)));
        }
        Ok(file)
    }

    /// Compares `entry` with the previous commit's, and adds it in place of any line for the same commit and sweep.
    pub fn add(&mut self, entry: TrackEntry, conditions: Conditions, bound_ppm: u32) -> Comparison {
        self.lines
            .retain(|(it, _)| (&it.entry.commit, &it.entry.what) != (&entry.commit, &entry.what));
        let new = Line { entry, conditions };
        let comparison = self.compare(&new, bound_ppm);
        let text = serde_json::to_string(&new).expect("a line is plain data");
        self.lines.push((new, text));
        comparison
    }

    fn compare(&self, new: &Line, bound_ppm: u32) -> Comparison {
        let earlier = self.lines.iter().rev().map(|(line, _)| line);
        let mut earlier = earlier.filter(|it| it.entry.what == new.entry.what);
        let mut comparable = earlier
            .clone()
            .take_while(|it| it.conditions == new.conditions);
        if let Some(baseline) = comparable.find(|it| it.entry.runs == new.entry.runs) {
            return Comparison::Changes(new.entry.drift(&baseline.entry, bound_ppm));
        }
        let Some(last) = earlier.next() else {
            return Comparison::Changes(Vec::new());
        };
        let difference = if last.conditions.version != new.conditions.version {
            "another version of Synod"
        } else if last.conditions.scenarios != new.conditions.scenarios {
            "other scenarios"
        } else {
            "another number of runs"
        };
        Comparison::NewBaseline(format!(
            "--track starts a new baseline and compares nothing, because {} was measured with {difference}",
            last.entry.commit
        ))
    }

    /// Returns the text of the file.
    pub fn text(&self) -> String {
        self.lines
            .iter()
            .flat_map(|(_, text)| [text.as_str(), "\n"])
            .collect()
    }
}

/// Returns a line with every key.
fn model_line() -> Value {
    let entry = TrackEntry {
        commit: String::new(),
        what: String::new(),
        runs: 0,
        failures: BTreeMap::new(),
        costs: Costs::default(),
        pace: TypicalLatency::default(),
    };
    let conditions = Conditions::default();
    serde_json::json!(Line { entry, conditions })
}

/// Returns a key that `model` lacks, with those that it has there. An empty object allows any key.
fn first_unknown_key<'a>(value: &'a Value, model: &'a Value) -> Option<(&'a str, Vec<&'a str>)> {
    let known = model.as_object().filter(|it| !it.is_empty())?;
    value
        .as_object()?
        .iter()
        .find_map(|(key, value)| match known.get(key) {
            Some(model) => first_unknown_key(value, model),
            None => Some((key.as_str(), known.keys().map(String::as_str).collect())),
        })
}

/// Converts the `error` of the line at the offset `start`.
fn problem_of(error: &serde_json::Error, start: usize) -> Problem {
    let at = start + error.column().saturating_sub(1);
    let message = error.to_string();
    let message = message
        .rsplit_once(" at line ")
        .map_or(&*message, |it| it.0);
    if error.is_data() {
        // Serde's messages are the same for every format.
        return Problem {
            place: Some(at..at + 1),
            ..Problem::from_toml(&Error::custom(message))
        };
    }
    Problem::at(
        at..at + 1,
        "this line is not JSON",
        message,
        "each line is one object that `--track` wrote: correct or delete this one",
    )
}
