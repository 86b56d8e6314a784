//! `check-history --model list-append` and `rw-register`: checks transactions against an isolation level.

use std::path::Path;
use std::time::Instant;

use serde_json::{Map, Value, json};
use synod_linearizability::history::input::{Nil, ReadOptions};
use synod_linearizability::isolation::{
    self, Anomaly, DependencyKind, IsolationVerdict, Level, Narrator, Workload,
};
use synod_reports::table::count;
use synod_sweep::outputs::OutputFile;

use super::answers::{Answer, Body};
use super::{CheckHistoryArgs, FormatArg, anomaly_page, budget_for, reason};
use crate::history_source::LoadError;
use crate::terminal::CommandError;
use crate::{exit, history_source};

/// Returns the workload and the level that `args` ask for, if their model has transactions.
pub(super) fn request(args: &CheckHistoryArgs) -> Result<Option<(Workload, Level)>, CommandError> {
    let mistake = match (args.model.workload(), args.isolation) {
        (None, None) => return Ok(None),
        (None, Some(_)) => "`--isolation` needs `--model list-append` or `--model rw-register`",
        (Some(_), None) => {
            "this model needs the level that the database promises, such as `--isolation serializable`"
        }
        _ if args.failed_cas.is_some() => "`--failed-cas` does not apply to transactions",
        (Some(Workload::ListAppend), _) if args.initial.is_some() => {
            "`--initial` does not apply, because a list always starts empty"
        }
        (Some(workload), Some(level)) => return Ok(Some((workload, level))),
    };
    Err(CommandError::usage(mistake))
}

pub(super) fn check(
    args: &CheckHistoryArgs,
    (workload, level): (Workload, Level),
    file: &Path,
    mut options: ReadOptions,
    picture: Option<&OutputFile>,
) -> Result<Answer, LoadError> {
    options.workload = Some(workload);
    let forgets_nil = options.wanted.nil == Some(Nil::Unknown);
    let mut loaded = history_source::load(file, options)?;
    let mut transactions = loaded
        .transactions
        .take()
        .expect("the reader was given a workload");
    if forgets_nil {
        transactions.forget_nil_reads();
    }
    let (history, budget, start) = (&loaded.history, budget_for(args, &loaded), Instant::now());
    let narrator = Narrator::new(history, &transactions);
    let check = |level| isolation::check(history, &transactions, level, budget);
    let has_reads =
        (0..transactions.steps().len() as u32).any(|it| transactions.result(it).is_some());
    let (verdict, status, anomalies, why) = match check(level) {
        IsolationVerdict::Invalid(anomalies) => ("invalid", exit::FAILED, anomalies, None),
        _ if !has_reads => (
            "vacuous",
            exit::VACUOUS,
            Vec::new(),
            Some("no committed transaction has a read, so nothing was checked".to_owned()),
        ),
        IsolationVerdict::Valid => ("valid", exit::PASSED, Vec::new(), None),
        IsolationVerdict::Exhausted(exhausted) => (
            "unknown",
            exit::INCONCLUSIVE,
            Vec::new(),
            Some(reason(exhausted)),
        ),
        IsolationVerdict::Ambiguous(read) => {
            let why = format!(
                "{}, which several writes can explain; each value must be written to its key only once",
                narrator.step(read)
            );
            ("unknown", exit::INCONCLUSIVE, Vec::new(), Some(why))
        }
    };
    let weaker = if status == exit::FAILED {
        weaker_levels(level, check)
    } else {
        Vec::new()
    };
    let (seconds, total) = (start.elapsed().as_secs_f64(), history.operations.len());
    let headline = format!(
        "{verdict}: {} at {}",
        count(total as u64, "transaction"),
        level.name
    );
    let body = match args.format {
        FormatArg::Human => {
            let mut text = format!("{headline}, checked in {:.3} ms\n", seconds * 1e3);
            text.extend(why.iter().map(|it| format!("  {it}\n")));
            text.extend(anomalies.iter().map(|it| anomaly_text(narrator, it)));
            Body::Human(text + &weaker_text(&weaker))
        }
        FormatArg::Json => {
            let weaker = Map::from_iter(
                weaker
                    .iter()
                    .map(|(level, holds)| (level.name.to_owned(), json!(holds))),
            );
            let anomalies = Vec::from_iter(anomalies.iter().map(|it| anomaly_json(narrator, it)));
            let fields = [
                ("verdict", json!(verdict)),
                ("isolation", json!(level.name)),
                ("transactions", json!(total)),
                ("seconds", json!(seconds)),
                ("reason", json!(why)),
                ("anomalies", json!(anomalies)),
                ("weaker_levels", json!(weaker)),
                ("warnings", json!(loaded.warnings)),
            ];
            Body::Json(
                fields
                    .into_iter()
                    .map(|(name, value)| (name.to_owned(), value))
                    .collect(),
            )
        }
    };
    let written = picture.map_or(Ok(()), |picture| {
        let page = anomaly_page::html(
            &format!("{}: {headline}", file.display()),
            narrator,
            &anomalies,
        );
        picture
            .write(page)
            .map_err(CommandError::unwritten(picture.path()))
    });
    let status = written.map_or_else(|error| error.report(), |()| status);
    Ok(Answer {
        verdict,
        status,
        body,
        warnings: loaded.warnings.clone(),
    })
}

/// Returns the levels that `violated` implies, strongest first, and whether each holds if that is decided.
fn weaker_levels(
    violated: Level,
    check: impl Fn(Level) -> IsolationVerdict,
) -> Vec<(Level, Option<bool>)> {
    let mut all: Vec<(Level, Option<bool>)> = Vec::new();
    for level in Level::ALL
        .iter()
        .rev()
        .filter(|it| violated.implies(**it) && !it.implies(violated))
    {
        let is_implied = all
            .iter()
            .any(|(stronger, holds)| *holds == Some(true) && stronger.implies(*level));
        let holds = match if is_implied {
            IsolationVerdict::Valid
        } else {
            check(*level)
        } {
            IsolationVerdict::Valid => Some(true),
            IsolationVerdict::Invalid(_) => Some(false),
            IsolationVerdict::Exhausted(_) | IsolationVerdict::Ambiguous(_) => None,
        };
        all.push((*level, holds));
    }
    all
}

fn weaker_text(weaker: &[(Level, Option<bool>)]) -> String {
    let line = |(wanted, label)| {
        let names = Vec::from_iter(
            weaker
                .iter()
                .filter(|it| it.1 == wanted)
                .map(|it| it.0.name),
        );
        (!names.is_empty()).then(|| format!("{label}: {}\n", names.join(", ")))
    };
    let labels = [
        (Some(true), "weaker levels that hold"),
        (Some(false), "also violated"),
        (None, "undecided"),
    ];
    labels.into_iter().filter_map(line).collect()
}

fn anomaly_text(narrator: Narrator<'_>, anomaly: &Anomaly) -> String {
    let mut text = format!("{}: {}\n", anomaly.name(), narrator.explanation(anomaly));
    let involved = narrator.involved(anomaly).into_iter();
    text.extend(involved.map(|it| format!("  {}\n", narrator.transaction(it))));
    text
}

/// Returns Adya's or Elle's abbreviation of `kind`.
pub(super) const fn kind_name(kind: DependencyKind) -> &'static str {
    match kind {
        DependencyKind::WriteWrite(_) | DependencyKind::Visible(_) => "ww",
        DependencyKind::WriteRead(_) => "wr",
        DependencyKind::ReadWrite(_) => "rw",
        DependencyKind::Process => "process",
        DependencyKind::RealTime => "realtime",
    }
}

fn anomaly_json(narrator: Narrator<'_>, anomaly: &Anomaly) -> Value {
    let edge = |it: &isolation::Dependency| json!({ "from": it.from + 1, "to": it.to + 1, "type": kind_name(it.kind), "text": narrator.dependency(it) });
    let transaction = |it| json!({ "number": it + 1, "heading": narrator.heading(it), "steps": Vec::from_iter(narrator.steps(it)) });
    json!({
        "name": anomaly.name(),
        "text": narrator.summary(anomaly),
        "cycles": Vec::from_iter(anomaly.cycles().iter().map(|it| Vec::from_iter(it.iter().map(edge)))),
        "transactions": Vec::from_iter(narrator.involved(anomaly).into_iter().map(transaction)),
    })
}
