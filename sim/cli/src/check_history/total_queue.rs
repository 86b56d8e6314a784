//! `check-history --model total-queue`: checks the history of an at-least-once queue.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::{Map, Value, json};
use synod_check::MessageCounts;
use synod_linearizability::history::input::ReadOptions;
use synod_linearizability::history::recorded::{Invocation, NEVER, Outcome, RecordedHistory};
use synod_linearizability::history::values::{ABSENT, ValueId, ValueKind};

use super::answers::{self, Answer, Body};
use super::{CheckHistoryArgs, FormatArg, text};
use crate::history_source::LoadError;
use crate::{exit, history_source, terminal};

/// The most values of one kind that the text lists.
const SHOWN_MAX: usize = 10;

type Measure = fn(&MessageCounts) -> u32;

const TOTALS: [(&str, Measure); 5] = [
    ("sent", |it| it.sent),
    ("confirmed", |it| it.confirmed),
    ("delivered", |it| it.delivered),
    ("recovered", MessageCounts::recovered),
    ("duplicated", MessageCounts::duplicated),
];
const VIOLATIONS: [(&str, Measure); 2] = [
    ("lost", MessageCounts::lost),
    ("unexpected", MessageCounts::unexpected),
];

/// The counts of each value on each key, with its first line.
type Messages = BTreeMap<(u32, ValueId), (MessageCounts, u32)>;

fn count(history: &RecordedHistory) -> Messages {
    let mut messages = BTreeMap::new();
    for operation in &history.operations {
        let (value, is_enqueue) = match (operation.asked, operation.outcome) {
            (Invocation::Enqueue(value), _) => (value, true),
            (_, Outcome::Ok(value)) if value != ABSENT => (value, false),
            _ => continue,
        };
        let line = operation.lines[usize::from(!is_enqueue)];
        let (counts, _) = messages
            .entry((operation.key, value))
            .or_insert((MessageCounts::default(), line));
        counts.sent += u32::from(is_enqueue && operation.call != NEVER);
        counts.confirmed += u32::from(is_enqueue && matches!(operation.outcome, Outcome::Ok(_)));
        counts.delivered += u32::from(!is_enqueue);
    }
    messages
}

/// Returns the reasons for which a correct queue may seem to have lost a message on one of `keys`.
fn doubts(history: &RecordedHistory, keys: &BTreeSet<u32>) -> impl Iterator<Item = String> {
    // For each key, the start of the last enqueue and of the last dequeue that found nothing.
    let mut latest = BTreeMap::<u32, [Option<u64>; 2]>::new();
    let mut has_unknown = false;
    for it in history
        .operations
        .iter()
        .filter(|it| keys.contains(&it.key))
    {
        let [enqueue, empty] = latest.entry(it.key).or_default();
        match (it.asked, it.outcome) {
            (Invocation::Dequeue, Outcome::Ok(ABSENT) | Outcome::Fail) => {
                *empty = Some(it.call).max(*empty)
            }
            (Invocation::Dequeue, outcome) => has_unknown |= outcome == Outcome::Unknown,
            _ => *enqueue = Some(it.call.min(it.ret)).max(*enqueue),
        }
    }
    let is_drained = latest.values().all(|[enqueue, empty]| empty >= enqueue);
    [
        (!is_drained).then_some(
            "the history does not end with a complete drain, so the lost messages may still be in the queue",
        ),
        has_unknown.then_some(
            "a dequeue or drain has an unknown outcome, and may have received a lost message",
        ),
    ]
    .into_iter()
    .flatten()
    .map(str::to_owned)
}

fn shape(history: &RecordedHistory, value: ValueId) -> &'static str {
    match history.values.get(value) {
        Some((ValueKind::Text, _)) => "a string",
        Some((_, [b'[', b'[', ..])) => "a list of lists",
        Some((_, [b'[', ..])) => "a list",
        Some((_, [b'#', b'{', ..])) => "a set",
        Some((_, [b'{' | b'#', ..])) => "a map or record",
        Some((_, text @ [b'-' | b'0'..=b'9', ..])) if text.contains(&b'.') => "a decimal",
        Some((_, [b'-' | b'0'..=b'9', ..])) => "an integer",
        _ => "a keyword or symbol",
    }
}

/// Returns the likely mistake of the client, if the unexpected values do not look like those that were sent.
fn likely_cause(history: &RecordedHistory, messages: &Messages) -> Option<String> {
    let sent = messages.iter().filter(|(_, (counts, _))| counts.sent > 0);
    let shapes = BTreeSet::from_iter(sent.clone().map(|((_, value), _)| shape(history, *value)));
    let has_match = sent.clone().any(|(_, (counts, _))| counts.delivered > 0);
    let ((_, example), _) = sent.clone().next()?;
    let ((_, value), (_, line)) = messages.iter().find(|((_, value), (counts, _))| {
        counts.unexpected() > 0 && !(has_match && shapes.contains(shape(history, *value)))
    })?;
    let found = shape(history, *value);
    let difference = if shapes.contains(found) {
        "no result is a value that was sent"
    } else {
        "a result has another shape than the values that were sent"
    };
    let cause = match history.values.get(*value) {
        Some((ValueKind::Other, [b'[', ..] | [b'#', b'{', ..])) => {
            "records a batch or a tuple; a dequeue returns one value, and a drain a flat collection"
        }
        Some((ValueKind::Other, [b'{' | b'#', ..])) => {
            "records the whole message, and not its body"
        }
        _ => "does not decode the messages, or records a status in place of nil",
    };
    Some(format!(
        "{difference}: line {line} has {found}, {}, but an enqueue has {}, {}; the likely cause is that the client {cause}",
        text::value(history, *value, 40),
        shape(history, *example),
        text::value(history, *example, 40),
    ))
}

pub(super) fn run(args: &CheckHistoryArgs, options: ReadOptions) -> u8 {
    if args.picture.is_some() {
        return terminal::fail(
            exit::USAGE,
            "`--model total-queue` checks no order, so it has no timeline for `--picture` (`--html`)",
        );
    }
    let options = options.for_total_queue();
    answers::report(&args.files, args.format, |file| {
        check(file, options.clone(), args.format)
    })
}

fn check(file: &Path, options: ReadOptions, format: FormatArg) -> Result<Answer, LoadError> {
    let loaded = history_source::load(file, options)?;
    let (history, mut warnings) = (loaded.history, loaded.warnings);
    let messages = count(&history);
    let lost = messages.iter().filter(|(_, (counts, _))| counts.lost() > 0);
    let mut lossy_keys = BTreeSet::from_iter(lost.map(|((key, _), _)| *key));
    // A drain without a key may have been one of any queue.
    let is_certain = |key: &u32| {
        ![history.keys[*key as usize], ABSENT]
            .iter()
            .any(|key| loaded.crashed_drains.contains(key))
    };
    let has_certain_loss = lossy_keys.iter().any(is_certain);
    lossy_keys.retain(|key| !has_certain_loss || is_certain(key));
    let total = |measure: Measure| {
        messages
            .values()
            .map(|(counts, _)| measure(counts))
            .sum::<u32>()
    };
    let (verdict, status) = match VIOLATIONS.map(|(_, measure)| total(measure)) {
        [0, 0] if total(|it| it.delivered) == 0 => ("vacuous", exit::VACUOUS),
        [0, 0] => ("valid", exit::PASSED),
        [_, 0] if !has_certain_loss => ("unknown", exit::INCONCLUSIVE),
        _ => ("invalid", exit::FAILED),
    };
    warnings.extend(likely_cause(&history, &messages));
    warnings.extend(doubts(&history, &lossy_keys));

    let totals = Vec::from_iter(
        TOTALS
            .into_iter()
            .chain(VIOLATIONS)
            .map(|(name, measure)| (name, total(measure))),
    );
    let mut lines = format!(
        "{verdict}: {}\n",
        Vec::from_iter(totals.iter().map(|(name, count)| format!("{count} {name}"))).join(", ")
    );
    let mut answer = Map::new();
    answer.insert("verdict".into(), verdict.into());
    answer.insert("counts".into(), Value::from_iter(totals));
    answer.insert("warnings".into(), warnings.clone().into());
    for (name, measure) in VIOLATIONS {
        let mut found = Vec::from_iter(
            messages
                .iter()
                .filter(|(_, (counts, _))| measure(counts) > 0),
        );
        found.sort_by_key(|((key, _), _)| !is_certain(key));
        let found = (found.iter())
            .map(|((key, value), (_, line))| (history.keys[*key as usize], *value, *line));
        lines.extend(found.clone().take(SHOWN_MAX).map(|(key, value, line)| {
            let key = if key == ABSENT {
                String::new()
            } else {
                format!(" on key {}", text::value(&history, key, 80))
            };
            format!(
                "  {name}: the value {}{key} (line {line})\n",
                text::value(&history, value, 80)
            )
        }));
        if format == FormatArg::Json {
            let objects = found.map(|(key, value, line)| json!({"key": history.values.json(key), "value": history.values.json(value), "line": line}));
            answer.insert(name.into(), objects.collect());
        }
    }
    let body = match format {
        FormatArg::Human => Body::Human(lines),
        FormatArg::Json => Body::Json(answer),
    };
    Ok(Answer {
        verdict,
        status,
        body,
        warnings,
    })
}
