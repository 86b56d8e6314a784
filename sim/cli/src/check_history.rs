//! `synod check-history`: linearizability of a recorded history, with an answer for people, for
//! programs, and as a picture.

use std::path::PathBuf;
use std::time::Instant;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, ArgMatches, Args, ValueEnum};
use serde_json::{Map, Value};
use synod_linearizability::checker::answer::{Explanation, json, text};
use synod_linearizability::checker::budget::{Budget, Exhausted};
use synod_linearizability::checker::chain::Method;
use synod_linearizability::checker::check::{Report, Verdict};
use synod_linearizability::checker::models::check_data_type;
use synod_linearizability::checker::sensitivity::convention_warnings;
use synod_linearizability::history::input::{
    Conventions, DataType, FailedCas, Format, Model, Nil, ReadOptions, TimeField, Wanted,
};
use synod_linearizability::history::recorded::{History, Outcome, Recorded};
use synod_reports::page::html::html;
use synod_sweep::page::history::of_history;

use crate::{exit, history_source, terminal, units};

/// The formats, the conventions, and examples.
const AFTER_HELP: &str = "\
Formats: JSON (one object per event, as lines or an array), EDN, Jepsen's history.txt and \
jepsen.log, and Porcupine's call/return operations as JSON. A file may be gzipped, and UTF-8, \
UTF-16 or Latin-1. Jepsen's [key value] tuples are recognised in every format and model.

Conventions: an ok took effect; a fail had no effect; an info, or a call without a return, may \
take effect at any later time, or never. Registers start as nil, counters as 0, and sets and \
queues empty. A warning names the flag whenever the verdict rests on a default.

mutex: acquire and release are a cas from free to taken, and back.

set: an ok of add or remove may carry true or false: whether it changed the set. contains returns \
true or false; read returns all of the set, as a list or a set.

queue: a dequeue of nil found it empty, unless --nil unknown. drain dequeues until the queue is \
empty, and returns the values in order.

multi-register: `:f :txn, :value [[:read :x nil] [:write :y 2]]`; reads see earlier writes of the \
same transaction, and a read of nil says what --nil says.

Exit status: 0 linearizable, 1 not linearizable, 2 unreadable input, 3 budget exhausted, 4 no \
operation succeeded.

Examples:
  synod check-history history.jsonl --model kv
  synod check-history jepsen.log --model register --picture why.html
  synod check-history history.edn --model multi-register --initial 0
  synod check-history history.txt.gz --model counter
  synod check-history etcd-report/ --model kv";

const TIME_FIELD: &str = "time_field";

/// What `check-history` takes.
#[derive(Args, Clone, Debug)]
#[command(after_help = AFTER_HELP, arg = time_field_arg())]
pub struct CheckHistoryArgs {
    /// The history, a report folder of etcd's robustness tests, or `-` for standard input
    pub file: PathBuf,
    /// What the operations are on
    #[arg(long, value_parser = model_parser())]
    pub model: ModelArg,
    /// How the history is written
    #[arg(long, value_enum, default_value = "auto")]
    pub input: InputArg,
    /// What a failed cas says if it carries no `saw`, `mismatch` or error [default: no-effect]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub failed_cas: Option<FailedCasArg>,
    /// What a read of nil says. The default is `unknown` for a Jepsen test, which is a history with
    /// a nemesis or `[key value]` tuples, as in Knossos. It is `absent` otherwise, and for queues and
    /// get/put stores
    #[arg(long, value_enum, value_name = "WHAT")]
    pub nil: Option<NilArg>,
    /// The value at the start, of every key, as the history writes values; sets and queues are
    /// empty
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub initial: Option<String>,
    /// How the answer is written
    #[arg(long, value_enum, default_value = "human", env = "SYNOD_FORMAT")]
    pub format: FormatArg,
    /// Draw the history into this HTML file, and why it is not linearizable
    #[arg(long, value_name = "FILE")]
    pub picture: Option<PathBuf>,
    /// Millions of steps that finding a verdict may take, over all keys
    #[arg(
        long,
        value_name = "N",
        default_value_t = 400,
        value_parser = units::count::<u64>(1..=1_000_000),
        env = "SYNOD_BUDGET",
    )]
    pub budget: u64,
    /// Megabytes that finding a verdict may take, beside the history
    #[arg(
        long,
        value_name = "N",
        default_value_t = 768,
        value_parser = units::count::<u64>(1..=1_000_000),
        env = "SYNOD_MEMORY",
    )]
    pub memory: u64,
}

/// The `--model` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum ModelArg {
    /// One register: read, write, compare-and-set, append, delete
    Register,
    /// A register for every key
    Kv,
    /// A lock: acquire, release
    Mutex,
    /// A set: add, remove, contains, and read, which returns all of it; or a set for every key
    Set,
    /// A queue, first in first out: enqueue, dequeue, drain; or a queue for every key
    Queue,
    /// Registers under transactions: txn, a list of [read key value] and [write key value]
    MultiRegister,
}

impl ModelArg {
    /// What a history of it is about.
    #[must_use]
    pub fn model(self) -> Model {
        match self {
            Self::Register => Model::Register,
            Self::Kv => Model::KeyValue,
            Self::Mutex => Model::Mutex,
            Self::Set => Model::Set,
            Self::Queue => Model::Queue,
            Self::MultiRegister => Model::MultiRegister,
        }
    }
}

/// The `--input` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum InputArg {
    /// Detect the format from the content
    Auto,
    /// JSON: synod's or Jepsen's events, or Porcupine's operations
    #[value(aliases = ["json", "porcupine"])]
    Synod,
    /// Jepsen's log lines or EDN operations
    #[value(alias = "edn")]
    Jepsen,
}

/// The `--failed-cas` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailedCasArg {
    /// Another value was there than it expected
    Mismatch,
    /// It had no effect, and says nothing of the state
    NoEffect,
}

/// The `--nil` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum NilArg {
    /// Nothing was there
    Absent,
    /// It says nothing
    Unknown,
}

/// The `--format` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum FormatArg {
    /// For people
    Human,
    /// One JSON object
    Json,
}

// Users can build `CheckHistoryArgs` with a literal and match `ModelArg` exhaustively, so neither can
// grow. `--time-field` and `--model counter` are therefore read from the matches, in `run_parsed`.

fn time_field_arg() -> Arg {
    Arg::new(TIME_FIELD).long("time-field").value_name("NAME").display_order(5).help(
        "The field that holds the time of a JSON or EDN event, or `none` to use the order of the \
         lines [default: time]",
    )
}

fn model_parser() -> impl TypedValueParser<Value = ModelArg> {
    let counter = PossibleValue::new(DataType::Counter.name())
        .help("An integer: add, incr, decr, read; or a counter for every key");
    let models = ModelArg::value_variants()
        .iter()
        .filter_map(ValueEnum::to_possible_value);
    PossibleValuesParser::new(models.chain([counter]))
        .map(|name| ModelArg::from_str(&name, false).unwrap_or(ModelArg::Register))
}

/// Runs the command with `args` and the options that only the program's `matches` hold.
pub(super) fn run_parsed(args: &CheckHistoryArgs, matches: &ArgMatches) -> u8 {
    let mut options = read_options(args);
    if let Some((_, matches)) = matches.subcommand() {
        if matches
            .get_raw("model")
            .is_some_and(|mut names| names.any(|name| name == DataType::Counter.name()))
        {
            options.data_type = DataType::Counter;
        }
        options.time_field = match matches.get_one::<String>(TIME_FIELD).map(String::as_str) {
            None => TimeField::Default,
            Some("none") => TimeField::LineOrder,
            Some(name) => TimeField::Named(name.trim_start_matches(':').into()),
        };
    }
    run_with(args, options)
}

fn read_options(args: &CheckHistoryArgs) -> ReadOptions {
    let mut options = ReadOptions::new(DataType::of(args.model.model()));
    options.format = match args.input {
        InputArg::Auto => Format::Auto,
        InputArg::Synod => Format::Synod,
        InputArg::Jepsen => Format::Jepsen,
    };
    options.wanted = wanted(args);
    options
}

/// Checks and prints. The status is 0 for a linearizable history, 1 for one that is not, 2 for
/// unreadable input, 3 if the budget did not suffice, 4 if no operation succeeded, and 70 if the
/// picture cannot be written.
#[must_use]
pub fn run(args: &CheckHistoryArgs) -> u8 {
    run_with(args, read_options(args))
}

fn run_with(args: &CheckHistoryArgs, options: ReadOptions) -> u8 {
    if let Err(message) = check_picture(args) {
        return terminal::fail(exit::USAGE, &message);
    }
    let mut loaded = match history_source::load(&args.file, options) {
        Ok(loaded) => loaded,
        Err(message) => return terminal::fail(exit::USAGE, &message),
    };
    let budget = Budget {
        steps: args.budget * 1_000_000,
        bytes: usize::try_from(args.memory * 1_000_000).unwrap_or(usize::MAX),
    };
    let start = Instant::now();
    let (mut report, why) = check_data_type(&loaded.history, loaded.data_type, budget);
    report.certified |= why.as_ref().is_some_and(|why| why.searched);
    let seconds = start.elapsed().as_secs_f64();
    let mut warnings = std::mem::take(&mut loaded.warnings);
    warnings.extend(convention_warnings(
        &mut loaded,
        &wanted(args),
        report.verdict,
        budget,
    ));
    let (history, conventions) = (&loaded.history, loaded.conventions);
    let operations = history.operations.len();
    let is_vacuous = loaded.answered == 0 && operations > 0;
    let succeeded = |operation: &Recorded| matches!(operation.outcome, Outcome::Ok(_));
    if !is_vacuous
        && report.verdict == Verdict::Linearizable
        && !history.operations.iter().any(succeeded)
    {
        warnings.push(
            "the history is trivially linearizable: no client operation wrote or read a value"
                .into(),
        );
    }
    let (verdict, status) = match report.verdict {
        Verdict::Linearizable if is_vacuous => ("vacuous", exit::VACUOUS),
        Verdict::Linearizable => ("linearizable", exit::PASSED),
        Verdict::NotLinearizable { .. } => ("not-linearizable", exit::FAILED),
        Verdict::Unknown { .. } => ("unknown", exit::INCONCLUSIVE),
    };
    let answer = match args.format {
        FormatArg::Human if status == exit::VACUOUS => {
            format!(
                "{verdict}: no operation succeeded (0 of {operations}), so nothing was checked\n"
            )
        }
        FormatArg::Human => {
            human(verdict, history, &report, why.as_ref(), seconds) + &taken(history, conventions)
        }
        FormatArg::Json => {
            let mut answer = machine(verdict, history, &report, why.as_ref(), seconds);
            convention(&mut answer, history, conventions);
            answer.insert("warnings".into(), warnings.clone().into());
            format!("{:#}\n", Value::Object(answer))
        }
    };
    terminal::print(&answer);
    for warning in &warnings {
        terminal::warn(warning);
    }
    if draw(args, verdict, history, why.as_ref()) {
        status
    } else {
        exit::HARNESS
    }
}

fn wanted(args: &CheckHistoryArgs) -> Wanted {
    Wanted {
        failed_cas: args.failed_cas.map(|failed_cas| match failed_cas {
            FailedCasArg::Mismatch => FailedCas::Mismatch,
            FailedCasArg::NoEffect => FailedCas::NoEffect,
        }),
        nil: args.nil.map(|nil| match nil {
            NilArg::Absent => Nil::Absent,
            NilArg::Unknown => Nil::Unknown,
        }),
        initial: args.initial.clone(),
    }
}

/// Refuses a `--picture` that cannot be written or is the history itself.
fn check_picture(args: &CheckHistoryArgs) -> Result<(), String> {
    let is_stdin = args.file.as_os_str() == "-";
    let history = if is_stdin {
        "/dev/stdin".into()
    } else {
        args.file.clone()
    };
    let clients = history_source::client_files(&history).into_iter();
    let inputs = clients.map(|(_, file)| file).chain([history]);
    let mut guard = synod_sweep::outputs::OutputGuard::new(inputs);
    args.picture
        .iter()
        .try_for_each(|file| guard.file("--picture", file))
}

fn draw(
    args: &CheckHistoryArgs,
    verdict: &str,
    history: &History,
    why: Option<&Explanation>,
) -> bool {
    let Some(file) = &args.picture else {
        return true;
    };
    let title = args.file.display().to_string();
    let page = of_history(&title, verdict, history, why);
    let written = std::fs::write(file, html(&page));
    if let Err(error) = &written {
        let _ = terminal::fail(exit::HARNESS, &format!("{}: {error}", file.display()));
    }
    written.is_ok()
}

fn reason(exhausted: Exhausted) -> String {
    let option = match exhausted {
        Exhausted::Steps => "--budget",
        Exhausted::Bytes => "--memory",
    };
    format!("the search gave up: {exhausted}; raise it with {option}")
}

fn human(
    verdict: &str,
    history: &History,
    report: &Report,
    why: Option<&Explanation>,
    seconds: f64,
) -> String {
    let [witness, zones, search, depth, unique] = report.methods;
    let (keys, operations) = (history.keys.len(), history.operations.len());
    let mut answer = format!(
        "{}: {operations} {} on {keys} {} in {:.3} ms (by the log's order {witness}, by zones \
         {zones}, by unique values {unique}, by breadth-first search {search}, by depth-first \
         search {depth})\n",
        verdict,
        if operations == 1 {
            "operation"
        } else {
            "operations"
        },
        if keys == 1 { "key" } else { "keys" },
        seconds * 1e3
    );
    if let Verdict::Unknown { key, reason: why } = report.verdict {
        answer += &format!(
            "  on key {}: {}\n",
            text::value(history, history.keys[key as usize], 80),
            reason(why)
        );
    }
    if let Some(why) = why {
        answer += &text::explanation(history, why);
    }
    if report.certified {
        answer +=
            "  certified: a search that knows nothing of unique values finds no order either\n";
    }
    if let Some(log) = report.log {
        answer += &format!(
            "  a finding of its own, which says nothing about linearizability: {}\n",
            text::refuted(history, log.refuted)
        );
    }
    answer
}

/// What the words of the history were taken to mean.
fn taken(history: &History, conventions: Conventions) -> String {
    format!(
        "  taken: a failed cas as {} (--failed-cas), a read of nil as {} (--nil), and {} at the \
         start (--initial)\n",
        conventions.failed_cas.name(),
        conventions.nil.name(),
        text::value(history, history.initial, 80)
    )
}

fn convention(answer: &mut Map<String, Value>, history: &History, conventions: Conventions) {
    answer.insert("failed_cas".into(), conventions.failed_cas.name().into());
    answer.insert("nil".into(), conventions.nil.name().into());
    answer.insert("initial".into(), history.values.json(history.initial));
}

fn machine(
    verdict: &str,
    history: &History,
    report: &Report,
    why: Option<&Explanation>,
    seconds: f64,
) -> Map<String, Value> {
    let mut answer = Map::new();
    answer.insert("verdict".into(), verdict.into());
    answer.insert("operations".into(), history.operations.len().into());
    answer.insert("keys".into(), history.keys.len().into());
    answer.insert("seconds".into(), seconds.into());
    let decided: Map<String, Value> = Method::NAMES
        .iter()
        .zip(report.methods)
        .map(|(name, keys)| ((*name).to_string(), keys.into()))
        .collect();
    answer.insert("decided_by".into(), decided.into());
    if let Verdict::Unknown { reason: why, .. } = report.verdict {
        answer.insert("reason".into(), reason(why).into());
    }
    if let Some(why) = why {
        json::explain(&mut answer, history, why);
    }
    if matches!(report.verdict, Verdict::NotLinearizable { .. }) {
        answer.insert("certified".into(), report.certified.into());
    }
    if let Some(log) = report.log {
        answer.insert(
            "log_order".into(),
            text::refuted(history, log.refuted).into(),
        );
    }
    answer
}
