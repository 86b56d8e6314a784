//! Collects the timestamps of a history and assigns the times of its operations.
//!
//! The scale depends on all timestamps, so operations carry their position in the file until the
//! end. A history without timestamps keeps those positions.

use crate::history::input::error::InputError;
use crate::history::input::event::{Event, Kind};
use crate::history::input::line_error::EventError;
use crate::history::input::time::{Scale, Timestamp};
use crate::history::recorded::{NEVER, RecordedHistory};

/// How the operations of one process relate to each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProcessOrder {
    /// A process runs one operation at a time, and is not used again after an unknown outcome.
    Sequential,
    /// The process is only a label, as in Porcupine.
    Unordered,
}

/// The timestamps seen so far.
#[derive(Default)]
pub struct Timeline {
    /// The line and the time of the first event.
    first: Option<(u32, Timestamp)>,
    position: u64,
    /// The ticks of each operation's invocation and completion, if the history has timestamps.
    ticks: Vec<[i128; 2]>,
    /// The first line with `:time -1`.
    unset: Option<u32>,
    has_other_negative: bool,
    has_set_time: bool,
}

impl Timeline {
    /// Records the time of an event of operation number `operation`, and returns its position.
    pub fn record(&mut self, event: &Event, operation: usize) -> Result<u64, EventError> {
        // Several events in one line are still one after another.
        self.position = u64::from(event.line).max(self.position + 1);
        // An operation with an unknown outcome has no end.
        if event.kind == Kind::Info {
            return Ok(self.position);
        }
        if event.time == Timestamp::UNSET {
            self.unset.get_or_insert(event.line);
        } else {
            let (line, first) = *self.first.get_or_insert((event.line, event.time));
            if first.kind() != event.time.kind() {
                let (own, first) = (event.time.kind(), first.kind());
                return Err(EventError::OtherTimeKind(own, line, first));
            }
            self.has_set_time |= event.time != Timestamp::Missing;
            self.has_other_negative |= matches!(event.time, Timestamp::Number(ticks) if ticks < 0);
        }
        if let Some(ticks) = event.time.ticks() {
            self.ticks
                .resize(self.ticks.len().max(operation + 1), [0; 2]);
            self.ticks[operation][usize::from(event.kind != Kind::Invoke)] = ticks;
        }
        Ok(self.position)
    }

    /// Whether any event has a usable time.
    pub fn has_times(&self) -> bool {
        self.has_set_time
    }

    /// Replaces the positions in `history` by times, and checks that they are consistent. Returns a
    /// warning if the timestamps cannot be used.
    pub fn assign(
        &self,
        history: &mut RecordedHistory,
        order: ProcessOrder,
    ) -> Result<Option<String>, InputError> {
        // Among other negative times, as `System.nanoTime` gives them, -1 is an ordinary time.
        let unset = self
            .unset
            .filter(|_| !self.has_other_negative && order == ProcessOrder::Sequential);
        match unset {
            Some(line) if self.has_set_time => {
                return Ok(Some(format!(
                    "line {line} has the time -1, so all times are ignored and the order of the \
                     lines is used; pass `--time-field none` to confirm"
                )));
            }
            None if !self.ticks.is_empty() => {}
            _ => return Ok(None),
        }
        let used = history
            .operations
            .iter()
            .zip(&self.ticks)
            .flat_map(|(operation, ticks)| {
                ticks[..if operation.ret == NEVER { 1 } else { 2 }]
                    .iter()
                    .copied()
            });
        let is_constant = used.clone().min() == used.clone().max();
        let scale = Scale::fitting(used);
        // The time and the line of each process's latest completion.
        let mut latest: Vec<Option<(i128, u32)>> = vec![None; history.processes.len()];
        for (at, &[call, ret]) in self.ticks.iter().enumerate() {
            let mut operation = history.operations[at];
            let [call_line, ret_line] = operation.lines;
            let process = || history.process_name(operation.process);
            if let Some((returned, line)) = latest[operation.process as usize] {
                if call < returned {
                    let message = format!(
                        "process {} calls before its operation returned in line {line}",
                        process()
                    );
                    return Err(InputError::at(call_line, message));
                }
                history.touching |= call == returned;
            }
            if operation.ret != NEVER {
                if ret < call {
                    let message = format!(
                        "process {} returns before its call in line {call_line}",
                        history.process_name(operation.process)
                    );
                    return Err(InputError::at(ret_line, message));
                }
                operation.ret = scale.apply(ret);
                if order == ProcessOrder::Sequential {
                    latest[operation.process as usize] = Some((ret, ret_line));
                }
            }
            operation.call = scale.apply(call);
            history.operations[at] = operation;
        }
        Ok((is_constant && history.processes.len() > 1).then(|| {
            let advice = match order {
                ProcessOrder::Sequential => {
                    "; pass `--time-field none` to use the order of the lines"
                }
                ProcessOrder::Unordered => "",
            };
            format!("every event has the same time, so all processes count as concurrent{advice}")
        }))
    }
}
