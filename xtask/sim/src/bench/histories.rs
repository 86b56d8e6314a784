//! Benchmarks of the linearizability checker, in one thread and without the time for parsing.
//!
//! Each measurement runs in a child process of its own. The child's peak resident set is the memory
//! figure, which includes the parsed history.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};
use synod_linearizability::checker::breadth_first::{Remember, SearchResult, search};
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::{KeyIndex, Verdict, check};
use synod_linearizability::checker::generate::{HistoryShape, generate};
use synod_linearizability::checker::partition::ValueRenumbering;
use synod_linearizability::checker::register::RegisterMachine;
use synod_linearizability::history::input::{BuiltinModel, Format, read};
use synod_linearizability::history::recorded::RecordedHistory;
use synod_reports::measurement::Measurement;
use synod_sweep::bench::single_thread::timed;
use synod_sweep::resource_usage::own_peak_rss;
use synod_sweep::worker_process::RETAIN_MEMORY_ENV;

/// The algorithm that must decide a generated history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Algorithm {
    /// The full checker, which decides by the order of the log.
    Witness,
    /// The full checker, which decides by zones.
    Zones,
    /// The full checker, which decides by the breadth-first search.
    BreadthFirst,
    /// The full checker, which decides by the depth-first search.
    DepthFirst,
    /// The breadth-first search alone, although zones could decide.
    BreadthFirstOnly,
}

/// The parameters of a generated history.
struct GeneratedHistory {
    name: &'static str,
    shape: HistoryShape,
    algorithm: Algorithm,
}

/// A million operations of five clients: half reads, half writes of unique values.
const MILLION: HistoryShape = HistoryShape::new(1_000_000, 5);

/// The generated histories. Changing one invalidates earlier figures. A history with few values
/// writes each value many times, so only a search can decide it.
const GENERATED: [GeneratedHistory; 8] = [
    GeneratedHistory {
        name: "1 M operations, 5 clients, witnesses",
        shape: HistoryShape {
            places: true,
            ..MILLION
        },
        algorithm: Algorithm::Witness,
    },
    GeneratedHistory {
        name: "1 M operations, 5 clients, zones",
        shape: MILLION,
        algorithm: Algorithm::Zones,
    },
    GeneratedHistory {
        name: "1 M operations, 5 clients, search",
        shape: MILLION,
        algorithm: Algorithm::BreadthFirstOnly,
    },
    GeneratedHistory {
        name: "1 M operations, 5 clients, few values",
        shape: HistoryShape {
            values: Some(10),
            ..MILLION
        },
        algorithm: Algorithm::BreadthFirst,
    },
    GeneratedHistory {
        name: "30 k operations, 15 clients",
        shape: HistoryShape {
            values: Some(10),
            ..HistoryShape::new(30_000, 15)
        },
        algorithm: Algorithm::BreadthFirst,
    },
    GeneratedHistory {
        name: "30 k operations, 15 clients, unique",
        shape: HistoryShape::new(30_000, 15),
        algorithm: Algorithm::BreadthFirstOnly,
    },
    GeneratedHistory {
        name: "10 k operations, 100 unknown writes",
        shape: HistoryShape {
            values: Some(10),
            unknown: 100,
            ..HistoryShape::new(10_000, 5)
        },
        algorithm: Algorithm::DepthFirst,
    },
    GeneratedHistory {
        name: "10 k operations, 100 unknown writes, unique",
        shape: HistoryShape {
            unknown: 100,
            ..HistoryShape::new(10_000, 5)
        },
        algorithm: Algorithm::BreadthFirstOnly,
    },
];

/// The input of one measurement.
pub enum Input {
    /// An index into [`GENERATED`].
    Generated(usize),
    /// Recorded histories: the figure's name, the path prefix of the files, and their folder.
    Folder(&'static str, &'static str, PathBuf),
}

/// The output of a child process.
#[derive(Serialize, Deserialize)]
struct Cost {
    seconds: f64,
    bytes: Option<u64>,
}

/// Returns all inputs. Adds to `notes` if `folder` has no recorded histories.
pub fn all(folder: Option<&Path>, notes: &mut Vec<String>) -> Vec<Input> {
    let mut all: Vec<Input> = (0..GENERATED.len()).map(Input::Generated).collect();
    let Some(folder) = folder else {
        let note = "the recorded histories were not measured: name their folder with --histories \
                    or SYNOD_HISTORIES";
        notes.push(note.to_owned());
        return all;
    };
    if folder.join("verdicts.tsv").is_file() {
        all.push(Input::Folder("etcd logs", "jepsen-etcd", folder.to_owned()));
        all.push(Input::Folder("key-value logs", "kv", folder.to_owned()));
    } else {
        notes.push(format!(
            "the recorded histories were not measured: {} has no verdicts.tsv (--histories, SYNOD_HISTORIES)",
            folder.display()
        ));
    }
    all
}

impl Input {
    /// Returns the name of the input's time figure.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Generated(at) => GENERATED[*at].name,
            Self::Folder(name, ..) => name,
        }
    }

    /// Returns the texts with which `--only` selects this input.
    pub fn figures(&self) -> [&str; 2] {
        [self.name(), "memory"]
    }

    /// Measures the input `times` times, each in a new child process.
    pub fn measure(&self, times: u64) -> Result<Vec<Measurement>> {
        let program = std::env::current_exe()?;
        let mut costs = Vec::new();
        for _ in 0..times {
            let mut command = Command::new(&program);
            command.args(["measure", self.name()]);
            // `synod check-history` does not run with the allocator settings of a sweep worker.
            command.env_remove(RETAIN_MEMORY_ENV.0);
            if let Self::Folder(_, _, folder) = self {
                command.arg(folder);
            }
            let output = command.stderr(std::process::Stdio::inherit()).output()?;
            let cost: Cost = serde_json::from_slice(&output.stdout)
                .ok()
                .with_context(|| {
                    format!("{} could not be measured: {}", self.name(), output.status)
                })?;
            costs.push(cost);
        }
        let of = |value: &dyn Fn(&Cost) -> Option<f64>| {
            costs.iter().filter_map(value).collect::<Vec<_>>()
        };
        let memory = of(&|cost| cost.bytes.map(|bytes| bytes as f64));
        let mut figures = vec![Measurement::new(
            self.name(),
            "CPU milliseconds",
            &of(&|cost| Some(1e3 * cost.seconds)),
        )];
        if !memory.is_empty() {
            figures.push(Measurement::new(
                &format!("{}: memory", self.name()),
                "bytes, largest resident set",
                &memory,
            ));
        }
        Ok(figures)
    }
}

/// Measures the input `name` once and prints its [`Cost`] as JSON. Returns an error if the verdict
/// is wrong or comes from the wrong algorithm.
pub fn measure_in_this_process(name: &str, folder: Option<&Path>) -> Result<()> {
    let known = all(folder, &mut Vec::new());
    let input = known
        .iter()
        .find(|input| input.name() == name)
        .with_context(|| format!("there is no history `{name}`"))?;
    let seconds = match input {
        Input::Generated(at) => time_generated(&GENERATED[*at])?,
        Input::Folder(_, part, folder) => time_recorded(folder, part)?,
    };
    println!(
        "{}",
        serde_json::to_string(&Cost {
            seconds,
            bytes: own_peak_rss()
        })
        .expect("numbers serialise to JSON")
    );
    Ok(())
}

fn time_generated(spec: &GeneratedHistory) -> Result<f64> {
    let history = generate(spec.shape);
    let (methods, seconds) = timed(|| match spec.algorithm {
        Algorithm::BreadthFirstOnly => search_finds_order(&history).then_some([0, 0, 1, 0, 0]),
        _ => {
            let report = check(&history, Budget::default());
            (report.verdict == Verdict::Linearizable).then_some(report.methods)
        }
    });
    let expected = match spec.algorithm {
        Algorithm::Witness => [1, 0, 0, 0, 0],
        Algorithm::Zones => [0, 1, 0, 0, 0],
        Algorithm::BreadthFirst | Algorithm::BreadthFirstOnly => [0, 0, 1, 0, 0],
        Algorithm::DepthFirst => [0, 0, 0, 1, 0],
    };
    match methods {
        Some(methods) if methods == expected => Ok(seconds),
        Some(methods) => bail!(
            "{}: the keys decided per algorithm are {methods:?}, expected {expected:?}",
            spec.name
        ),
        None => bail!(
            "{}: the history is linearizable, but the checker did not confirm it",
            spec.name
        ),
    }
}

/// Returns whether the breadth-first search finds a linearization of the history's only key.
fn search_finds_order(history: &RecordedHistory) -> bool {
    let partition = KeyIndex::new(history).partition(history, 0, &mut ValueRenumbering::default());
    let mut machine = RegisterMachine::new(&partition);
    let ending = search(
        &mut machine,
        &partition.steps,
        &partition.events,
        Remember::Verdict,
        Budget::default(),
    );
    matches!(ending, SearchResult::Linearizable { .. })
}

/// Reads the histories whose path starts with `part`, and returns the CPU seconds to check them
/// all.
fn time_recorded(folder: &Path, part: &str) -> Result<f64> {
    let verdicts = std::fs::read_to_string(folder.join("verdicts.tsv"))
        .with_context(|| folder.display().to_string())?;
    let mut histories = Vec::new();
    for line in verdicts.lines().filter(|line| line.starts_with(part)) {
        let [file, model, linearizable] = line.split('\t').collect::<Vec<_>>()[..] else {
            bail!("invalid line in verdicts.tsv: {line}");
        };
        let model = if model == "register" {
            BuiltinModel::Register
        } else {
            BuiltinModel::KeyValue
        };
        let bytes = std::fs::read(folder.join(file)).with_context(|| file.to_string())?;
        let history = read(&bytes[..], Format::Auto, model).with_context(|| file.to_string())?;
        histories.push((file, history, linearizable == "true"));
    }
    let (wrong, seconds) = timed(|| {
        let right = |history: &RecordedHistory, linearizable: bool| {
            (check(history, Budget::default()).verdict == Verdict::Linearizable) == linearizable
        };
        histories
            .iter()
            .filter(|(_, history, linearizable)| !right(history, *linearizable))
            .map(|(file, ..)| *file)
            .collect::<Vec<_>>()
    });
    if wrong.is_empty() {
        Ok(seconds)
    } else {
        bail!("wrong verdicts: {}", wrong.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_history_is_decided_by_the_expected_algorithm() {
        for spec in &GENERATED {
            // A million operations take too long for a test.
            let small = GeneratedHistory {
                shape: HistoryShape {
                    operations: spec.shape.operations.min(30_000),
                    ..spec.shape
                },
                ..*spec
            };
            time_generated(&small).unwrap();
        }
    }

    #[test]
    fn a_missing_folder_of_histories_gives_a_note() {
        let mut notes = Vec::new();
        assert_eq!(
            all(Some(Path::new("does/not/exist")), &mut notes).len(),
            GENERATED.len()
        );
        assert!(notes.len() == 1 && notes[0].contains("does/not/exist"));
    }
}
