//! Records the client history of a run as JSON lines, one per invocation and one per completion.
//!
//! Times are event numbers, so the order is total. An operation with an unknown outcome has no
//! completion line unless a late reply arrives. The extra reads that stand for duplicate replies
//! ([`Event::Reread`]) are written after all other lines.
//!
//! The values that are read from a key with appends grow with the run, so their total size is quadratic. Only the
//! latest long values are kept. An earlier read of one is written as a `fail`, which reveals nothing to a checker,
//! with the value's length in `omitted`.
//!
//! An operation of a user's workload has no `key`. Its `f` is `own-write` or `own-read`, and its `value`
//! and `result` are the workload's descriptions. A transaction has the `f` `txn`, and its steps as Jepsen writes them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;

use serde_json::{Value, json};
use synod_adapter::workload::transactions::ABORTED;
use synod_adapter::workload::{DynWorkload, OpaqueCall, Payloads};
use synod_linearizability::history::operation::{Action, Call, Return, Text};

use crate::trace::event::{Event, Outcome, Stamp};
use crate::trace::observer::Observer;
use crate::workload::transaction_history::transaction_of;

/// The size from which the latest lines become a chunk.
const CHUNK_BYTES: usize = 1 << 16;

/// The size from which the result of a read may be omitted.
const LONG_VALUE_BYTES: usize = 1 << 10;
/// The total size of the long results that are kept.
const LONG_VALUES_MAX_BYTES: usize = if cfg!(test) { 4 << 10 } else { 64 << 20 };

/// An observer that records the client history.
#[derive(Clone, Debug, Default)]
pub struct HistoryRecorder {
    /// The earlier lines, which copies of the run share.
    chunks: Vec<Arc<str>>,
    history: String,
    /// The latest reads of long values. Each has a chunk that omits the value, until the history is complete.
    long_reads: VecDeque<LongRead>,
    long_values_bytes: usize,
    /// Describes the run's own operations, if it has any.
    workload: Option<&'static dyn DynWorkload>,
    pending: BTreeMap<u32, Call>,
    reread: Vec<Reread>,
}

#[derive(Clone, Debug)]
struct LongRead {
    chunk: usize,
    stamp: Stamp,
    process: u32,
    call: Call,
    value: Text,
    place: Option<(u64, u16)>,
}

/// An [`Event::Reread`]: its process, call, invocation time, outcome and completion time.
type Reread = (u32, Call, Stamp, Outcome, Stamp);

impl HistoryRecorder {
    /// Returns the history as JSON lines.
    pub fn into_history(mut self) -> String {
        for (process, call, since, outcome, until) in std::mem::take(&mut self.reread) {
            self.push(self.line(since, process, "invoke", &call, None, None));
            self.end(until, process, &call, &outcome);
        }
        self.end_chunk();
        let bytes = self.chunks.iter().map(|it| it.len()).sum::<usize>();
        let mut history = String::with_capacity(bytes + self.long_values_bytes);
        let mut long_reads = std::mem::take(&mut self.long_reads).into_iter().peekable();
        for (index, chunk) in std::mem::take(&mut self.chunks).into_iter().enumerate() {
            let Some(read) = long_reads.next_if(|it| it.chunk == index) else {
                history.push_str(&chunk);
                continue;
            };
            let result = Some(&Return::Value(Some(read.value)));
            let line = self.line(
                read.stamp,
                read.process,
                "ok",
                &read.call,
                result,
                read.place,
            );
            history.push_str(&line.to_string());
            history.push('\n');
        }
        history
    }

    fn end(&mut self, stamp: Stamp, process: u32, call: &Call, outcome: &Outcome) {
        match outcome {
            Outcome::Ok {
                result: Return::Value(Some(value)),
                place,
            } if value.len() >= LONG_VALUE_BYTES && self.workload.is_none() => {
                let mut line = self.line(stamp, process, "fail", call, None, None);
                line["error"] =
                    json!("the read succeeded, but its value is omitted to bound the history");
                line["omitted"] = json!(value.len());
                self.end_chunk();
                self.long_reads.push_back(LongRead {
                    chunk: self.chunks.len(),
                    stamp,
                    process,
                    call: call.clone(),
                    value: value.clone(),
                    place: *place,
                });
                self.chunks.push(format!("{line}\n").into());
                self.long_values_bytes += value.len();
                while self.long_values_bytes > LONG_VALUES_MAX_BYTES
                    && let Some(oldest) = self.long_reads.pop_front()
                {
                    self.long_values_bytes -= oldest.value.len();
                }
            }
            Outcome::Ok { result, place } => {
                self.push(self.line(stamp, process, "ok", call, Some(result), *place));
            }
            Outcome::Fail => self.push(self.line(stamp, process, "fail", call, None, None)),
            Outcome::Unknown => {}
        }
    }

    fn push(&mut self, line: Value) {
        self.history.push_str(&line.to_string());
        self.history.push('\n');
        if self.history.len() >= CHUNK_BYTES {
            self.end_chunk();
        }
    }

    fn end_chunk(&mut self) {
        self.chunks.push(std::mem::take(&mut self.history).into());
    }

    fn line(
        &self,
        stamp: Stamp,
        process: u32,
        kind: &str,
        call: &Call,
        result: Option<&Return>,
        place: Option<(u64, u16)>,
    ) -> Value {
        let (name, value) = match &call.action {
            Action::Get => ("read", Value::Null),
            Action::Put(new) => ("write", text(new)),
            Action::Append(tag) => ("append", text(tag)),
            Action::Cas { expected, new } => {
                ("cas", json!([expected.as_ref().map(text), text(new)]))
            }
            Action::Delete => ("delete", Value::Null),
        };
        let value = match result {
            Some(Return::Value(value)) => value.as_ref().map_or(Value::Null, text),
            _ => value,
        };
        let mut line = json!({
            "process": process,
            "type": kind,
            "f": name,
            "key": text(&call.key),
            "value": value,
            "time": stamp.number,
        });
        let transactions = self.workload.and_then(DynWorkload::transactions);
        if let Some(transaction) = transactions.and_then(|_| transaction_of(call)) {
            let result = result.map(bytes_of);
            line = json!({
                "process": process,
                "type": if result.as_deref() == Some(ABORTED) { "fail" } else { kind },
                "f": "txn",
                "value": transaction.to_json(result.and_then(|it| transaction.lists_in(&it))),
                "time": stamp.number,
            });
        } else if let (Some(workload), Some(call)) = (self.workload, OpaqueCall::of(call)) {
            let operation = call.operation();
            line = json!({
                "process": process,
                "type": kind,
                "f": format!("own-{}", operation.kind.name()),
                "value": workload.show(operation),
                "time": stamp.number,
            });
            if let Some(result) = result {
                line["result"] = json!(workload.show_result(operation, &bytes_of(result)));
            }
        }
        if let Some(Return::Mismatch(saw)) = result {
            line["type"] = json!("fail");
            line["saw"] = saw.as_ref().map_or(Value::Null, text);
        }
        if let (Some((slot, index)), Some("ok" | "info")) = (place, line["type"].as_str()) {
            line["slot"] = json!(slot);
            line["index"] = json!(index);
        }
        line
    }
}

fn text(bytes: &Text) -> Value {
    json!(String::from_utf8_lossy(bytes))
}

impl Observer for HistoryRecorder {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Workload { workload, .. } => self.workload = Some(*workload),
            Event::Invoked { process, call, .. } => {
                self.push(self.line(stamp, *process, "invoke", call, None, None));
                self.pending.insert(*process, (*call).clone());
            }
            Event::Returned {
                process, outcome, ..
            }
            | Event::Learned {
                process, outcome, ..
            } if **outcome != Outcome::Unknown => {
                if let Some(call) = self.pending.remove(process) {
                    self.end(stamp, *process, &call, outcome);
                }
            }
            Event::Reread {
                process,
                call,
                since,
                outcome,
                ..
            } => {
                let (call, outcome) = ((*call).clone(), (*outcome).clone());
                self.reread.push((*process, call, *since, outcome, stamp));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// Returns the bytes of the result of an opaque operation.
pub(crate) fn bytes_of(result: &Return) -> Text {
    match result {
        Return::Value(Some(bytes)) => Payloads::expand(bytes),
        _ => Text::default(),
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::ids::Client;

    use super::*;
    use crate::testing::call_on;

    #[test]
    fn only_the_latest_long_results_are_kept() {
        let mut recorder = HistoryRecorder::default();
        let (process, client, call) = (0, Client(0), &call_on("a", Action::Get));
        for length in [10, 1_500, 2_000, 2_001, 20] {
            let result = Return::Value(Some(vec![b'x'; length].into()));
            let (request, outcome) = (
                (0, 0),
                &Outcome::Ok {
                    result,
                    place: None,
                },
            );
            for event in [
                Event::Invoked {
                    process,
                    client,
                    request,
                    call,
                },
                Event::Returned {
                    process,
                    client,
                    outcome,
                },
            ] {
                let _ = recorder.on(Stamp::default(), &event);
            }
        }
        let history = recorder.into_history();
        let ends = history.lines().skip(1).step_by(2).map(|line| {
            let line: Value = serde_json::from_str(line).expect("a line is JSON");
            json!([
                line["type"],
                line["value"].as_str().map(str::len),
                line["omitted"]
            ])
        });
        let expected = json!([
            ["ok", 10, null],
            ["fail", null, 1_500],
            ["ok", 2_000, null],
            ["ok", 2_001, null],
            ["ok", 20, null]
        ]);
        assert_eq!(Value::from_iter(ends), expected);
    }
}
