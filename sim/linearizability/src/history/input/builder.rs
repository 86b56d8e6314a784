//! Builds a history from parsed events, and chooses its conventions.

use crate::history::data_type::BuiltinModel;
use crate::history::input::convention::{ConventionOverrides, Conventions};
use crate::history::input::edn::Edn;
use crate::history::input::error::InputError;
use crate::history::input::event::{Event, Kind, Parsed};
use crate::history::input::limits::require_memory;
use crate::history::input::line_error::{ParseError, SyntaxError};
use crate::history::input::loaded::LoadedHistory;
use crate::history::input::options::ReadOptions;
use crate::history::input::outcome::Interpretation;
use crate::history::input::pairing::Pairing;
use crate::history::input::timeline::ProcessOrder;
use crate::history::input::tuples::{Layout, TupleDetector};
use crate::history::input::{drain, strings};
use crate::history::recorded::{Outcome, RecordedHistory};
use crate::history::values::ABSENT;
use crate::isolation::Transactions;

/// Reading stops after this many errors.
const ERRORS_MAX: usize = 20;

/// The same message is reported for at most this many lines.
const REPEATS_MAX: usize = 3;

/// About the memory for an operation, its times and its process, without its values.
const OPERATION_BYTES: usize = 128;

/// The least growth of a history between two tests of the memory.
const GROWTH_BYTES: usize = 4 << 20;

const EXPECTED: &str = "lines such as `{\"process\": 0, \"type\": \"invoke\", \"f\": \"read\"}`, \
    `{:process 0, :type :invoke, :f :read}` or `0 :invoke :read nil`";

/// Collects events and errors.
pub struct HistoryBuilder {
    data_type: BuiltinModel,
    only_counts: bool,
    /// The first line whose function is ignored, and its error.
    ignored: Option<(u32, ParseError)>,
    /// The first line whose result is missing, and counts as nil.
    without_value: Option<u32>,
    detector: TupleDetector,
    pairing: Pairing,
    /// The order of the first operation; all others must agree.
    order: Option<ProcessOrder>,
    has_nemesis: bool,
    errors: Vec<InputError>,
    warnings: Vec<String>,
    /// The memory for input that is not in the history yet.
    retained_bytes: usize,
    /// The size of the history at which the memory is tested next.
    admitted_bytes: usize,
}

impl HistoryBuilder {
    pub fn new(options: &ReadOptions) -> Self {
        let data_type = options.data_type;
        Self {
            data_type,
            only_counts: options.only_counts,
            ignored: None,
            without_value: None,
            detector: TupleDetector::default(),
            pairing: Pairing::new(data_type, options.workload),
            order: None,
            has_nemesis: false,
            errors: Vec::new(),
            warnings: Vec::new(),
            retained_bytes: 0,
            admitted_bytes: GROWTH_BYTES,
        }
    }

    /// Adds a warning, unless it was added before.
    pub fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// Whether any event so far has a time.
    pub fn has_times(&self) -> bool {
        self.pairing.timeline.has_times()
    }

    /// Counts memory that the caller keeps until the end of the input.
    pub const fn count_retained(&mut self, bytes: usize) {
        self.retained_bytes += bytes;
    }

    /// Fails if memory is too short for the history's vectors to double.
    fn admit_growth(&mut self) -> Result<(), SyntaxError> {
        let history = &self.pairing.history;
        let operations = history.operations.len() * OPERATION_BYTES;
        let steps = (self.pairing.transactions.as_ref()).map_or(0, Transactions::memory_bytes);
        let bytes = operations + steps + history.values.memory_bytes() + self.retained_bytes;
        if bytes > self.admitted_bytes {
            self.admitted_bytes = bytes + GROWTH_BYTES;
            require_memory(2 * bytes + 8 * GROWTH_BYTES)?;
        }
        Ok(())
    }

    /// Takes the result of parsing a line. An error is returned only when reading should stop.
    pub fn add(&mut self, line: u32, parsed: Result<Parsed, ParseError>) -> Result<(), InputError> {
        self.admit_growth()
            .map_err(|cause| InputError::at(line, cause))?;
        match parsed {
            Err(ParseError::Syntax(
                cause @ (SyntaxError::OutOfMemory | SyntaxError::ObjectTooLong),
            )) => {
                return Err(InputError::at(line, cause));
            }
            Ok(Parsed::Event(event)) => self.add_event(event, ProcessOrder::Sequential),
            Ok(Parsed::Nemesis) => self.has_nemesis = true,
            Ok(Parsed::Other) => {}
            Err(cause @ (ParseError::UnknownFunction(..) | ParseError::WrongModel(..)))
                if self.only_counts =>
            {
                self.ignored.get_or_insert((line, cause));
            }
            Err(cause) => {
                let message = cause.to_string();
                let same = |error: &&InputError| matches!(error, InputError::Line { message: known, .. } if *known == message);
                if self.errors.iter().filter(same).count() < REPEATS_MAX {
                    self.errors.push(InputError::at(line, message));
                }
            }
        }
        if self.errors.len() >= ERRORS_MAX {
            self.take_errors()?;
        }
        Ok(())
    }

    /// Takes an operation that was recorded whole, as Porcupine's are.
    pub fn add_operation(&mut self, events: [Event; 2]) {
        for event in events {
            self.add_event(event, ProcessOrder::Unordered);
        }
    }

    fn add_event(&mut self, event: Event, order: ProcessOrder) {
        // After an error an event is missing, so pairing would only report its consequences.
        if !self.errors.is_empty() {
            return;
        }
        if *self.order.get_or_insert(order) != order {
            let message =
                "the history mixes Porcupine's call/return operations with Jepsen's events";
            self.errors.push(InputError::at(event.line, message));
            return;
        }
        self.pairing.order = order;
        if self.detector.holds_events() {
            self.count_retained(size_of::<Event>() + event.value.as_ref().map_or(0, Edn::bytes));
        }
        self.detector.push(event, self.data_type);
        self.pair_released();
    }

    fn pair_released(&mut self) {
        for (event, layout) in self.detector.release() {
            let line = event.line;
            let added = if self.only_counts {
                if event.kind == Kind::Ok
                    && event.function.returns_result()
                    && event.value.is_none()
                {
                    self.without_value.get_or_insert(line);
                }
                self.pairing.add_loosely(event, layout)
            } else {
                self.pairing.add(event, layout)
            };
            if let Err(cause) = added {
                self.errors.push(InputError::at(line, cause));
                return;
            }
        }
    }

    /// Returns the errors so far, if there are any.
    pub fn take_errors(&mut self) -> Result<(), InputError> {
        InputError::all(std::mem::take(&mut self.errors))
    }

    /// Pairs the events that are still held back.
    pub fn flush(&mut self) -> Result<(), InputError> {
        self.take_errors()?;
        self.detector.finish(self.data_type);
        self.pair_released();
        self.take_errors()
    }

    /// The operations so far.
    pub fn history(&self) -> &RecordedHistory {
        &self.pairing.history
    }

    /// Completes the history after [`flush`](Self::flush). An operation without a completion has an
    /// unknown outcome.
    pub fn finish(
        mut self,
        wanted: &ConventionOverrides,
        initial: Option<&Edn>,
    ) -> Result<LoadedHistory, InputError> {
        let Pairing {
            mut history,
            timeline,
            order,
            mut ambiguous,
            drains,
            is_store,
            ignored_result,
            ambiguous_nil,
            transactions,
            ..
        } = self.pairing;
        self.warnings.extend(
            self.without_value
                .map(|line| format!("line {line} has no `value`, so its result counts as nil")),
        );
        self.warnings.extend(ambiguous_nil.map(|line| {
            format!(
                "the dequeue in line {line} returns nil, which counts as the delivery of an enqueued \
                 nil; if it found the queue empty, that hides a loss"
            )
        }));
        if let Some((line, cause)) = self.ignored {
            if history.operations.is_empty() {
                return Err(InputError::at(line, cause));
            }
            self.warnings.push(format!("operations other than enqueue, dequeue and drain are ignored; the first is in line {line}: {cause}"));
        }
        if history.operations.is_empty() && !self.has_nemesis {
            return Err(InputError::Empty { expected: EXPECTED });
        }
        if !self.only_counts {
            self.warnings.extend(timeline.assign(&mut history, order)?);
        }
        self.warnings.extend(ignored_result.map(|line| {
            format!(
                "the update in line {line} returns a value, but the counter model checks only the \
                 results of reads; record the value as a read to have it checked"
            )
        }));
        let crashed = drains.iter().map(|at| &history.operations[*at]);
        let crashed = crashed.filter(|drain| drain.outcome == Outcome::Unknown);
        let crashed_drains = crashed
            .map(|drain| history.keys[drain.key as usize])
            .collect();
        if !drains.is_empty() {
            let indices = drain::expand(&mut history, &drains);
            for (index, _) in &mut ambiguous {
                *index = indices[*index];
            }
        }
        let zero = Edn::Integer("0".into());
        let start = initial.or((self.data_type == BuiltinModel::Counter).then_some(&zero));
        history.initial = start.map_or(ABSENT, |start| start.intern(&mut history.values));
        strings::check_appends(&history)?;

        let is_store = is_store
            && matches!(
                self.data_type,
                BuiltinModel::Register | BuiltinModel::KeyValue
            );
        if is_store
            && initial != Some(&Edn::Nil)
            && equate_nil_with_empty(&mut history, &mut ambiguous)
            && initial.is_none()
        {
            self.warnings.push(
                "the history uses get or put with keys, so a missing key and \"\" count as equal, \
                 as in Porcupine's key-value model; pass `--initial nil` to tell them apart, or \
                 `--initial '\"\"'` to confirm"
                    .into(),
            );
        }
        let is_jepsen_test = self.has_nemesis || self.detector.layout() == Some(Layout::Tuples);
        let follows_knossos = is_jepsen_test && !is_store && self.data_type != BuiltinModel::Queue;
        let conventions = if follows_knossos {
            Conventions::EDN
        } else {
            Conventions::SYNOD
        }
        .with(wanted);

        history.values.seal();
        history.operations.shrink_to_fit();
        let mut loaded = LoadedHistory {
            crashed_drains,
            history,
            data_type: self.data_type,
            conventions,
            warnings: self.warnings,
            transactions,
            ambiguous,
        };
        loaded.reinterpret(conventions);
        Ok(loaded)
    }
}

/// Replaces nil by the empty string, if the history mentions that string. Returns whether it does.
fn equate_nil_with_empty(
    history: &mut RecordedHistory,
    ambiguous: &mut [(usize, Interpretation)],
) -> bool {
    let Some(empty) = strings::empty_string(history) else {
        return false;
    };
    if history.initial == ABSENT {
        history.initial = empty;
    }
    for operation in &mut history.operations {
        operation.asked = strings::invocation_without_nil(operation.asked, empty);
        operation.outcome = strings::outcome_without_nil(operation.asked, operation.outcome, empty);
    }
    for (index, reading) in ambiguous {
        if let Interpretation::Nil(outcomes) | Interpretation::FailedCas(outcomes) = reading {
            let asked = history.operations[*index].asked;
            *outcomes = outcomes.map(|outcome| strings::outcome_without_nil(asked, outcome, empty));
        }
    }
    true
}
