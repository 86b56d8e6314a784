//! Writes a history as JSON lines, in the format that `check-history --input synod` reads.

use std::io::{self, Write};

use serde_json::Value;

use crate::history::recorded::{Invocation, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId};

/// Writes one line per invocation or completion, in time order. Invalid UTF-8 is replaced by
/// U+FFFD.
///
/// # Errors
/// Returns any error from `out`.
pub fn write(history: &RecordedHistory, mut out: impl Write) -> io::Result<()> {
    let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(history.operations.len() * 2);
    for (number, operation) in history.operations.iter().enumerate() {
        events.push((operation.call, false, number));
        if operation.outcome != Outcome::Unknown {
            events.push((operation.ret, true, number));
        } else if operation.place.is_some() {
            // The outcome is unknown but the log position is known. A final `info` line records it.
            events.push((u64::MAX, true, number));
        }
    }
    events.sort_unstable();
    let latest = events
        .iter()
        .map(|(time, _, _)| *time)
        .filter(|time| *time < u64::MAX)
        .max()
        .unwrap_or(0);
    for (time, is_return, number) in events {
        line(
            history,
            &history.operations[number],
            is_return,
            time.min(latest),
            &mut out,
        )?;
    }
    out.flush()
}

fn line(
    history: &RecordedHistory,
    operation: &RecordedOperation,
    is_return: bool,
    time: u64,
    out: &mut impl Write,
) -> io::Result<()> {
    let kind = match operation.outcome {
        _ if !is_return => "invoke",
        Outcome::Ok(_) => "ok",
        Outcome::Fail | Outcome::Saw(_) | Outcome::Mismatch => "fail",
        Outcome::Unknown => "info",
    };
    let function = operation.asked.name();
    let process = history
        .processes
        .get(operation.process as usize)
        .copied()
        .unwrap_or_default();
    write!(
        out,
        r#"{{"process": {process}, "type": "{kind}", "f": "{function}""#
    )?;
    let key = history.keys[operation.key as usize];
    if key != ABSENT {
        value(history, "key", key, out)?;
    }
    match (operation.asked, operation.outcome) {
        (Invocation::Read | Invocation::Dequeue, Outcome::Ok(read)) if is_return => {
            value(history, "value", read, out)?;
        }
        (
            Invocation::Add(_)
            | Invocation::Remove(_)
            | Invocation::Contains(_)
            | Invocation::Txn(_),
            Outcome::Ok(answer),
        ) if is_return && answer != ABSENT => value(history, "value", answer, out)?,
        (
            Invocation::Write(new)
            | Invocation::Append(new)
            | Invocation::Enqueue(new)
            | Invocation::Add(new)
            | Invocation::Remove(new)
            | Invocation::Contains(new)
            | Invocation::Txn(new),
            _,
        ) => value(history, "value", new, out)?,
        (Invocation::Cas { expected, new }, _) => {
            write!(
                out,
                r#", "value": [{}, {}]"#,
                history.values.json(expected),
                history.values.json(new)
            )?;
        }
        _ => {}
    }
    if is_return {
        match operation.outcome {
            Outcome::Saw(saw) => value(history, "saw", saw, out)?,
            Outcome::Mismatch => write!(out, r#", "mismatch": true"#)?,
            _ => {}
        }
        if let Some(place) = operation.place {
            write!(out, r#", "slot": {}"#, place.slot())?;
            match place.index() {
                Some(index) => write!(out, r#", "index": {index}"#)?,
                // A missing index means "after the whole slot" only for reads.
                None if operation.asked != Invocation::Read => write!(out, r#", "index": 65535"#)?,
                None => {}
            }
        }
    }
    writeln!(out, r#", "time": {time}}}"#)
}

fn value(
    history: &RecordedHistory,
    name: &str,
    value: ValueId,
    out: &mut impl Write,
) -> io::Result<()> {
    match history.values.json(value) {
        Value::Null => write!(out, r#", "{name}": null"#),
        json => write!(out, r#", "{name}": {json}"#),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::generate::{HistoryShape, generate};
    use crate::history::input::{BuiltinModel, Format, read};

    #[test]
    fn written_history_reads_back_unchanged() {
        for (values, appends, unknown) in [(None, 20, 0), (Some(3), 0, 7)] {
            let history = generate(HistoryShape {
                keys: 3,
                values,
                appends,
                unknown,
                swaps: 20,
                writes: 30,
                places: true,
                ..HistoryShape::new(300, 5)
            });
            let mut text = Vec::new();
            write(&history, &mut text).expect("writing to a Vec cannot fail");
            let back = read(&text[..], Format::Auto, BuiltinModel::KeyValue).expect("a history");
            let shown = |history: &RecordedHistory| -> Vec<String> {
                let json = crate::checker::explanation::json::operation;
                let mut stripped = history.clone();
                stripped
                    .operations
                    .iter_mut()
                    .for_each(|operation| operation.lines = [0; 2]);
                (0..300)
                    .map(|number| {
                        format!(
                            "{} {:?}",
                            json(&stripped, number),
                            stripped.operations[number as usize].place
                        )
                    })
                    .collect()
            };
            assert_eq!(shown(&history), shown(&back));
        }
    }
}
