//! Labels the operations of a user's workload, which no built-in history format can hold.

use std::collections::BTreeMap;

use serde::Deserialize;
use synod_reports::page::model::{Operation, OperationOutcome};

/// A line of `history.jsonl` for such an operation.
#[derive(Deserialize)]
struct Line {
    process: u32,
    #[serde(rename = "type")]
    kind: String,
    value: String,
    result: Option<String>,
    slot: Option<u64>,
}

/// Gives each of `operations` its text, outcome and slot from the lines of `history`.
pub(super) fn label(operations: &mut [Operation], history: &str) {
    let (mut ends, mut open) = (Vec::<Line>::new(), BTreeMap::new());
    let lines = history.lines().map(serde_json::from_str::<Line>);
    for line in lines.filter_map(Result::ok) {
        if line.kind == "invoke" {
            open.insert(line.process, ends.len());
            ends.push(line);
        } else if let Some(index) = open.remove(&line.process) {
            ends[index] = line;
        }
    }
    for operation in operations {
        let Some(line) = ends.get(operation.id as usize) else {
            continue;
        };
        let result = line.result.as_ref().map(|result| format!(" → {result}"));
        operation.text = format!("{}{}", line.value, result.unwrap_or_default());
        operation.slot = line.slot;
        operation.fate = match &*line.kind {
            "ok" => OperationOutcome::Ok,
            "fail" => OperationOutcome::Fail,
            _ => OperationOutcome::Unknown,
        };
    }
}
