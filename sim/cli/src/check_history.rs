//! `synod check-history`: checks a recorded history for linearizability or isolation, and reports the result as
//! text, JSON or an HTML timeline.

mod anomaly_page;
mod answers;
mod isolation;
mod total_queue;
mod vacuity;

use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use serde_json::{Map, Value};
use synod_linearizability::checker::budget::{Budget, Exhausted};
use synod_linearizability::checker::check::{Report, Verdict};
use synod_linearizability::checker::explanation::{Explanation, json, text};
use synod_linearizability::checker::models::check_model;
use synod_linearizability::checker::pipeline::Method;
use synod_linearizability::checker::sensitivity::convention_warnings;
use synod_linearizability::history::input::{
    BuiltinModel, ConventionOverrides, Conventions, FailedCas, Format, HistoryStats, LoadedHistory,
    Nil, ReadOptions, TimeField, has_memory,
};
use synod_linearizability::history::recorded::RecordedHistory;
use synod_linearizability::history::values::ABSENT;
use synod_linearizability::isolation::{Level, Workload};
use synod_reports::page::html::html;
use synod_sweep::page::history::of_history;

use self::answers::{Answer, Body};
use self::vacuity::Evidence;
use synod_sweep::outputs::{OutputFile, OutputGuard};

use crate::history_source::LoadError;
use crate::terminal::CommandError;
use crate::{exit, history_source, units};

/// The end of `check-history --help`.
const AFTER_HELP: &str = "\
Formats: JSON (one object per event, as lines or an array), EDN, Jepsen's history.txt and \
jepsen.log, and Porcupine's call/return operations as JSON. A file may be gzipped, and encoded in \
UTF-8, Latin-1, or UTF-16 with a byte order mark. \
Jepsen's [key value] tuples are recognised in every format and model.

Conventions: an `ok` operation took effect, and a `fail` had no effect. An `info`, or a call \
without a return, may take effect at any later time, or never. Registers start as nil, counters as \
0, and sets and queues empty. If the verdict depends on a default convention, a warning names the \
flag that changes it.

mutex: `acquire` is a compare-and-set from free to held, and `release` the reverse.

set: a successful `add` or `remove` may return whether it changed the set. `contains` returns true \
or false. `read` returns the whole set, as a list or a set.

queue: a `dequeue` that returns nil found the queue empty, unless --nil is `unknown`. `drain` \
dequeues until the queue is empty, and returns the values in order.

total-queue: every successful `enqueue` must be dequeued or drained, and no other value may be that \
was never enqueued. Duplicates are only counted. The exit status is 0 for a valid history.

multi-register: a transaction is written `:f :txn, :value [[:read :x nil] [:write :y 2]]`. Reads \
see earlier writes of the same transaction, and --nil applies to them.

list-append, rw-register: Elle's transactions, such as `[[:r 1 [2]] [:append 1 3]]` or `[[:r 1 2] [:w 1 3]]`, \
at the level that --isolation names. Each value must be written to its key only once.

Exit status: 0 linearizable or valid, 1 a violation, 2 unreadable input, 3 budget exhausted, 4 no \
read succeeded, so nothing was checked. Of several files, the first of 1, 2, 4 and 3 counts.

Examples:
  synod check-history history.jsonl --model kv
  synod check-history jepsen.log --model register --html timeline.html
  synod check-history history.edn --model multi-register --initial 0
  synod check-history history.edn --model list-append --isolation snapshot-isolation
  synod check-history history.txt.gz --model counter
  synod check-history store/*/history.edn --model register
  synod check-history etcd-report/ --model kv";

/// Arguments of `check-history`.
#[derive(Args, Clone, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct CheckHistoryArgs {
    /// A history file, a report folder of etcd's robustness tests, or `-` for standard input.
    /// Each of several is checked on its own
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// The data type that the operations act on
    #[arg(long, value_enum)]
    pub model: ModelArg,
    /// The isolation level of `list-append` and `rw-register`
    #[arg(long, value_name = "LEVEL", value_parser = level_parser())]
    pub isolation: Option<Level>,
    /// The format of the history
    #[arg(long, value_enum, default_value = "auto")]
    pub input: InputArg,
    /// The meaning of a failed cas that has no `saw`, `mismatch` or error field [default:
    /// no-effect]
    #[arg(long, value_enum, value_name = "MEANING")]
    pub failed_cas: Option<FailedCasArg>,
    /// The meaning of a read that returns nil. As in Knossos, the default is `unknown` for a Jepsen
    /// test (a history with a nemesis or `[key value]` tuples). It is `absent` for other histories,
    /// and for queues and get/put stores
    #[arg(long, value_enum, value_name = "MEANING")]
    pub nil: Option<NilArg>,
    /// The initial value of every key, in the history's own syntax. Sets and queues always start
    /// empty
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub initial: Option<String>,
    /// The field that holds the time of a JSON or EDN event, or `none` to use the order of the
    /// lines [default: time]
    #[arg(long, value_name = "NAME")]
    pub time_field: Option<String>,
    /// The output format
    #[arg(long, value_enum, default_value = "human", env = "SYNOD_FORMAT")]
    pub format: FormatArg,
    /// Write an HTML timeline of the history and of any violation, or a picture of each anomaly, to this file
    #[arg(long, visible_alias = "html", value_name = "FILE")]
    pub picture: Option<PathBuf>,
    /// The limit on search steps over all keys, in millions
    #[arg(
        long,
        value_name = "N",
        default_value_t = 400,
        value_parser = units::count::<u64>(1..=1_000_000),
        env = "SYNOD_BUDGET",
    )]
    pub budget: u64,
    /// The limit on the search's memory in megabytes, excluding the history itself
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
    /// One register per key
    Kv,
    /// A lock: acquire, release
    Mutex,
    /// A set, or one per key: add, remove, contains, read
    Set,
    /// A FIFO queue, or one per key: enqueue, dequeue, drain
    Queue,
    /// Registers with transactions: txn, a list of [read key value] and [write key value]
    MultiRegister,
    /// An integer, or one per key: add, incr, decr, read
    Counter,
    /// An at-least-once queue in any order: enqueue, dequeue, drain
    TotalQueue,
    /// Transactions on lists, with --isolation: txn, a list of [r key list] and [append key element]
    ListAppend,
    /// Transactions on registers, with --isolation: txn, a list of [r key value] and [w key value]
    RwRegister,
}

impl ModelArg {
    fn data_type(self) -> BuiltinModel {
        match self {
            Self::Register | Self::TotalQueue => BuiltinModel::Register,
            Self::Kv => BuiltinModel::KeyValue,
            Self::Mutex => BuiltinModel::Mutex,
            Self::Set => BuiltinModel::Set,
            Self::Queue => BuiltinModel::Queue,
            Self::MultiRegister | Self::ListAppend | Self::RwRegister => {
                BuiltinModel::MultiRegister
            }
            Self::Counter => BuiltinModel::Counter,
        }
    }

    const fn workload(self) -> Option<Workload> {
        match self {
            Self::ListAppend => Some(Workload::ListAppend),
            Self::RwRegister => Some(Workload::Register),
            _ => None,
        }
    }
}

fn level_parser() -> impl TypedValueParser<Value = Level> {
    let names = Level::ALL
        .iter()
        .map(|it| it.name)
        .chain(["strong-serializable"]);
    PossibleValuesParser::new(names).map(|name| Level::named(&name).expect("the name is listed"))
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
    /// The register held a value other than the expected one
    Mismatch,
    /// The cas had no effect, and reveals nothing about the state
    NoEffect,
}

/// The `--nil` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum NilArg {
    /// The key had no value
    Absent,
    /// The result is unknown, so the read matches any state
    Unknown,
}

/// The `--format` of `check-history`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum FormatArg {
    /// Human-readable text
    Human,
    /// One JSON object, or an array of them for several files
    Json,
}

fn read_options(args: &CheckHistoryArgs) -> ReadOptions {
    let mut options = ReadOptions::new(args.model.data_type());
    options.format = match args.input {
        InputArg::Auto => Format::Auto,
        InputArg::Synod => Format::Synod,
        InputArg::Jepsen => Format::Jepsen,
    };
    options.time_field = match args.time_field.as_deref() {
        None => TimeField::Default,
        Some("none") => TimeField::LineOrder,
        Some(name) => TimeField::Named(name.trim_start_matches(':').into()),
    };
    options.wanted = requested_conventions(args);
    options
}

/// Runs `synod check-history` and returns the exit status.
///
/// The status is 0 for a linearizable history, 1 for a violation, 2 for unreadable input, 3 if the
/// budget ran out, 4 if nothing was checked, and 70 if the HTML file cannot be written.
pub fn run(args: &CheckHistoryArgs) -> Result<u8, CommandError> {
    let (options, transactions) = (read_options(args), isolation::request(args)?);
    if args.model == ModelArg::TotalQueue {
        return Ok(total_queue::run(args, options));
    }
    if args.picture.is_some() && args.files.len() > 1 {
        return Err(CommandError::usage(
            "`--picture` (`--html`) draws one history, so pass only one file",
        ));
    }
    let picture = check_picture(args)?;
    Ok(answers::report(&args.files, args.format, |file| {
        let (options, picture) = (options.clone(), picture.as_ref());
        match transactions {
            Some(request) => isolation::check(args, request, file, options, picture),
            None => check(args, file, options, picture),
        }
    }))
}

/// Returns the budget of `args`, within the memory that is left beside `loaded`.
fn budget_for(args: &CheckHistoryArgs, loaded: &LoadedHistory) -> Budget {
    let mut budget = Budget {
        steps: args.budget * 1_000_000,
        bytes: usize::try_from(args.memory * 1_000_000).unwrap_or(usize::MAX),
    };
    // A search that runs out of its budget gives a verdict, but one that runs out of memory aborts.
    let others = history_source::working_bytes(loaded);
    while budget.bytes > 0 && !has_memory(budget.bytes.saturating_add(others)) {
        budget.bytes /= 2;
    }
    budget
}

fn check(
    args: &CheckHistoryArgs,
    file: &Path,
    options: ReadOptions,
    picture: Option<&OutputFile>,
) -> Result<Answer, LoadError> {
    let mut loaded = history_source::load(file, options)?;
    let budget = budget_for(args, &loaded);
    let start = Instant::now();
    let (mut report, why) = check_model(&loaded.history, loaded.data_type, budget);
    report.certified |= why.as_ref().is_some_and(|why| why.searched);
    let seconds = start.elapsed().as_secs_f64();
    let mut warnings = std::mem::take(&mut loaded.warnings);
    warnings.extend(convention_warnings(
        &mut loaded,
        &requested_conventions(args),
        report.verdict,
        budget,
    ));
    let (history, conventions) = (&loaded.history, loaded.conventions);
    let mut vacuity = None;
    match report.verdict {
        Verdict::Linearizable => match Evidence::of(&HistoryStats::of(&loaded)) {
            Evidence::Vacuous(why) => vacuity = Some(why),
            Evidence::Pass(doubts) => warnings.extend(doubts),
        },
        Verdict::Unknown { reason: Exhausted::Bytes, .. } if (budget.bytes as u64) < args.memory * 1_000_000 => warnings.push(format!(
            "only {} MB of memory were available for the search, so a higher --memory does not help",
            budget.bytes / 1_000_000
        )),
        _ => {}
    }
    let (verdict, status) = match report.verdict {
        Verdict::Linearizable if vacuity.is_some() => ("vacuous", exit::VACUOUS),
        Verdict::Linearizable => ("linearizable", exit::PASSED),
        Verdict::NotLinearizable { .. } => ("not-linearizable", exit::FAILED),
        Verdict::Unknown { .. } => ("unknown", exit::INCONCLUSIVE),
    };
    let body = match (args.format, vacuity) {
        (FormatArg::Human, Some(why)) => Body::Human(format!("{verdict}: {why}\n")),
        (FormatArg::Human, None) => Body::Human(
            verdict_text(verdict, history, &report, why.as_ref(), seconds)
                + &conventions_text(history, conventions),
        ),
        (FormatArg::Json, vacuity) => {
            let mut answer = verdict_json(verdict, history, &report, why.as_ref(), seconds);
            answer.extend(vacuity.map(|why| ("reason".to_owned(), why.into())));
            insert_conventions(&mut answer, history, conventions);
            answer.insert("warnings".into(), warnings.clone().into());
            Body::Json(answer)
        }
    };
    let written = picture.map_or(Ok(()), |picture| {
        let page = of_history(&file.display().to_string(), verdict, history, why.as_ref());
        let unwritten = CommandError::unwritten(picture.path());
        picture.write(html(&page)).map_err(unwritten)
    });
    let status = written.map_or_else(|error| error.report(), |()| status);
    Ok(Answer {
        verdict,
        status,
        body,
        warnings,
    })
}

fn requested_conventions(args: &CheckHistoryArgs) -> ConventionOverrides {
    ConventionOverrides {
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
fn check_picture(args: &CheckHistoryArgs) -> Result<Option<OutputFile>, CommandError> {
    let is_stdin = args.files[0].as_os_str() == "-";
    let history = if is_stdin {
        "/dev/stdin".into()
    } else {
        args.files[0].clone()
    };
    let clients = history_source::client_files(&history).into_iter();
    let inputs = clients.map(|(_, file)| file).chain([history]);
    let mut guard = OutputGuard::without_engine(inputs);
    let picture = args.picture.as_ref().map(|it| guard.file("--picture", it));
    Ok(picture.transpose()?)
}

fn reason(exhausted: Exhausted) -> String {
    let option = match exhausted {
        Exhausted::Steps => "--budget",
        Exhausted::Bytes => "--memory",
    };
    format!("the search gave up: {exhausted}; raise it with {option}")
}

/// Lists how many keys each algorithm decided, such as ` (keys decided by log order: 3)`.
fn methods_text(report: &Report) -> String {
    // In the order of `Method`.
    let names = [
        "log order",
        "zone algorithm",
        "breadth-first search",
        "depth-first search",
        "unique-value check",
    ];
    let used: Vec<String> = names
        .into_iter()
        .zip(report.methods)
        .filter(|(_, keys)| *keys > 0)
        .map(|(name, keys)| format!("{name}: {keys}"))
        .collect();
    if used.is_empty() {
        String::new()
    } else {
        format!(" (keys decided by {})", used.join(", "))
    }
}

fn verdict_text(
    verdict: &str,
    history: &RecordedHistory,
    report: &Report,
    why: Option<&Explanation>,
    seconds: f64,
) -> String {
    let (keys, operations) = (history.keys.len(), history.operations.len());
    let mut answer = format!(
        "{}: {operations} {} on {keys} {} in {:.3} ms{}\n",
        verdict,
        if operations == 1 {
            "operation"
        } else {
            "operations"
        },
        if keys == 1 { "key" } else { "keys" },
        seconds * 1e3,
        methods_text(report)
    );
    if let Verdict::Unknown { key, reason: why } = report.verdict {
        let place = match history.keys[key as usize] {
            ABSENT => String::new(),
            key => format!("on key {}: ", text::value(history, key, 80)),
        };
        answer += &format!("  {place}{}\n", reason(why));
    }
    if let Some(why) = why {
        answer += &text::explanation(history, why);
    }
    if report.certified {
        answer += "  certified: an independent search also found no valid order\n";
    }
    if let Some(log) = report.log {
        answer += &format!(
            "  separate finding, which does not affect the verdict: {}\n",
            text::order_violation(history, log.refuted)
        );
    }
    answer
}

/// Describes the conventions that the history was read with.
fn conventions_text(history: &RecordedHistory, conventions: Conventions) -> String {
    format!(
        "  conventions: a failed cas is {} (--failed-cas), a nil read is {} (--nil), the initial \
         value is {} (--initial)\n",
        conventions.failed_cas.name(),
        conventions.nil.name(),
        text::value(history, history.initial, 80)
    )
}

fn insert_conventions(
    answer: &mut Map<String, Value>,
    history: &RecordedHistory,
    conventions: Conventions,
) {
    answer.insert("failed_cas".into(), conventions.failed_cas.name().into());
    answer.insert("nil".into(), conventions.nil.name().into());
    answer.insert("initial".into(), history.values.json(history.initial));
}

fn verdict_json(
    verdict: &str,
    history: &RecordedHistory,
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
            text::order_violation(history, log.refuted).into(),
        );
    }
    answer
}
