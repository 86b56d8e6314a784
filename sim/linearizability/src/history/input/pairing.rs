//! Pairs each invocation with its completion, independently of the file format.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind, ProcessId};
use crate::history::input::function::Function;
use crate::history::input::line_error::EventError;
use crate::history::input::outcome::{self, Interpretation};
use crate::history::input::steps;
use crate::history::input::time::Timestamp;
use crate::history::input::timeline::{ProcessOrder, Timeline};
use crate::history::input::tuples::{self, Layout};
use crate::history::recorded::{Invocation, NEVER, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId};
use crate::isolation::{Transactions, Workload};

/// A history under construction.
pub struct Pairing {
    /// Outcomes that depend on a convention are provisional, and times are positions in the file.
    pub history: RecordedHistory,
    pub timeline: Timeline,
    pub order: ProcessOrder,
    /// The operations whose outcome depends on a convention.
    pub ambiguous: Vec<(usize, Interpretation)>,
    /// The operations that are drains.
    pub drains: BTreeSet<usize>,
    /// Whether a `get` or `put` has a key.
    pub is_store: bool,
    /// The first line in which an update of a counter returns something other than its argument.
    pub ignored_result: Option<u32>,
    /// The first line in which a dequeue's nil counts as an enqueued nil.
    pub ambiguous_nil: Option<u32>,
    /// The steps of the operations, if those are Elle's transactions.
    pub transactions: Option<Transactions>,
    /// For each key on which nil was enqueued, the number of those that were not delivered.
    nil_messages: BTreeMap<Option<String>, u32>,
    data_type: BuiltinModel,
    processes: BTreeMap<ProcessId, Process>,
    keys: BTreeMap<ValueId, u32>,
}

#[derive(Default)]
struct Process {
    index: u32,
    /// Its pending operation.
    open: Option<(usize, Function)>,
    /// The argument of its pending operation, in a counter history.
    amount: Option<i64>,
    /// The line of its unknown outcome, after which it must not be used.
    crashed: Option<u32>,
    /// Whether it is in a drain that logs each dequeue as an operation of its own.
    in_logged_drain: bool,
}

/// Returns the members of any collection, without nil. Those of a map are its pairs.
fn members_of(value: &Edn) -> Option<Vec<Edn>> {
    match value.untagged() {
        Edn::List(items) | Edn::Set(items) => Some(
            items
                .iter()
                .filter(|it| **it != Edn::Nil)
                .cloned()
                .collect(),
        ),
        Edn::Map(pairs) => Some(
            pairs
                .iter()
                .map(|(key, value)| Edn::List(vec![key.clone(), value.clone()]))
                .collect(),
        ),
        _ => None,
    }
}

impl Pairing {
    /// A history without operations.
    pub fn new(data_type: BuiltinModel, workload: Option<Workload>) -> Self {
        Self {
            transactions: workload.map(Transactions::new),
            history: RecordedHistory::default(),
            timeline: Timeline::default(),
            order: ProcessOrder::Sequential,
            ambiguous: Vec::new(),
            drains: BTreeSet::new(),
            is_store: false,
            ignored_result: None,
            ambiguous_nil: None,
            nil_messages: BTreeMap::new(),
            data_type,
            processes: BTreeMap::new(),
            keys: BTreeMap::new(),
        }
    }

    /// Takes the next event.
    pub fn add(&mut self, mut event: Event, layout: Layout) -> Result<(), EventError> {
        if layout == Layout::Tuples {
            tuples::unpack(&mut event)?;
        }
        self.is_store |= event.get_or_put && event.key.is_some();
        let mut process = match self.processes.remove(&event.process) {
            Some(process) => process,
            None => {
                let index = u32::try_from(self.processes.len())
                    .map_err(|_| EventError::TooMany("processes"))?;
                Process {
                    index,
                    ..Process::default()
                }
            }
        };
        let added = self.advance(&mut process, &event, layout);
        self.processes.insert(event.process, process);
        added
    }

    /// Takes the next event of a queue whose operations are only counted. A completion needs no invocation, and a
    /// process may go on after any event.
    pub fn add_loosely(&mut self, mut event: Event, layout: Layout) -> Result<(), EventError> {
        if layout == Layout::Tuples {
            tuples::unpack(&mut event)?;
        }
        event.time = Timestamp::Missing;
        self.mark_nil_messages(&mut event);
        if event.kind == Kind::Ok && event.function.returns_result() {
            let result = event.value.get_or_insert(Edn::Nil);
            if event.function == Function::Drain
                && let Some(members) = members_of(result)
            {
                *result = Edn::List(members);
            }
        }
        if let Some(process) = self.processes.get_mut(&event.process) {
            process.crashed = None;
            let is_logged = |open| (open, event.function) == (Function::Drain, Function::Dequeue);
            process
                .open
                .take_if(|(_, open)| event.kind == Kind::Invoke && !is_logged(*open));
        }
        match self.add(event.clone(), Layout::Plain) {
            Err(
                EventError::NoCall(_)
                | EventError::OtherOperation { .. }
                | EventError::OtherValue(_),
            ) => self.add_lone_completion(event),
            added => added,
        }
    }

    /// Replaces each nil that is a message by another value, because nil otherwise means an empty queue.
    fn mark_nil_messages(&mut self, event: &mut Event) {
        let key = || event.key.as_ref().map(Edn::canonical);
        let message = || Edn::Other("null".into());
        match (event.function, event.kind, &mut event.value) {
            (Function::Enqueue, Kind::Invoke, Some(value @ Edn::Nil)) => {
                *self.nil_messages.entry(key()).or_default() += 1;
                *value = message();
            }
            (Function::Dequeue, Kind::Ok, Some(value @ Edn::Nil)) => {
                if let Some(left @ 1..) = self.nil_messages.get_mut(&key()) {
                    *left -= 1;
                    *value = message();
                    self.ambiguous_nil.get_or_insert(event.line);
                }
            }
            (Function::Drain, Kind::Ok, Some(Edn::List(items) | Edn::Set(items))) => {
                if let Some(left) = self.nil_messages.get_mut(&key()) {
                    for item in items.iter_mut().filter(|it| **it == Edn::Nil) {
                        *left = left.saturating_sub(1);
                        *item = message();
                    }
                }
            }
            _ => {}
        }
    }

    fn add_lone_completion(&mut self, event: Event) -> Result<(), EventError> {
        let is_enqueue = event.function == Function::Enqueue;
        if is_enqueue && event.kind != Kind::Ok {
            return Ok(());
        }
        let call = Event {
            kind: Kind::Invoke,
            ..event.clone()
        };
        self.add(call, Layout::Plain)?;
        if is_enqueue && let Some(operation) = self.history.operations.last_mut() {
            operation.call = NEVER;
        }
        self.add(event, Layout::Plain)
    }

    fn advance(
        &mut self,
        process: &mut Process,
        event: &Event,
        layout: Layout,
    ) -> Result<(), EventError> {
        if self.skip_logged_drain(process, event) {
            return Ok(());
        }
        if let Some(line) = process.crashed {
            return Err(EventError::ProcessReused(event.process.clone(), line));
        }
        match event.kind {
            Kind::Invoke => self.invoke(process, event, layout),
            _ => self.complete(process, event),
        }
    }

    /// Handles a drain whose client logs its dequeues while the drain is pending, as older Jepsen
    /// tests do. The drain itself then adds nothing. Returns whether `event` ends such a drain.
    fn skip_logged_drain(&mut self, process: &mut Process, event: &Event) -> bool {
        match (process.open, event.function, event.kind) {
            (Some((drain, Function::Drain)), Function::Dequeue, kind) => {
                self.drains.remove(&drain);
                process.in_logged_drain = true;
                process.open = (kind != Kind::Invoke).then_some((drain, Function::Dequeue));
                if kind == Kind::Invoke {
                    self.history.operations[drain].outcome = Outcome::Fail;
                }
                false
            }
            (
                None | Some((_, Function::Dequeue)),
                Function::Drain,
                Kind::Ok | Kind::Fail | Kind::Info,
            ) => std::mem::take(&mut process.in_logged_drain),
            _ => false,
        }
    }

    fn invoke(
        &mut self,
        process: &mut Process,
        event: &Event,
        layout: Layout,
    ) -> Result<(), EventError> {
        if let Some((open, _)) = process.open {
            let line = self.history.operations[open].lines[0];
            return Err(EventError::StillPending(event.process.clone(), line));
        }
        let index = self.history.operations.len();
        if index >= (1 << 31) - 1 {
            return Err(EventError::TooManyOperations);
        }
        let (call, key) = (
            self.timeline.record(event, index)?,
            self.key(event, layout)?,
        );
        let RecordedHistory { values, keys, .. } = &mut self.history;
        let asked = match &mut self.transactions {
            Some(all) => {
                steps::called(all, event.value.as_ref(), keys[key as usize], values)?;
                Invocation::Txn(ABSENT)
            }
            None => outcome::invocation_of(event, self.data_type, values)?,
        };
        let operation = RecordedOperation {
            call,
            ret: NEVER,
            place: event.place,
            key,
            asked,
            outcome: Outcome::Unknown,
            process: process.index,
            lines: [event.line, 0],
        };
        self.history.operations.push(operation);
        if event.function == Function::Drain {
            self.drains.insert(index);
        }
        process.open = Some((index, event.function));
        process.amount = self.counter_value(event);
        if self.history.processes.len() == process.index as usize {
            self.history.processes.push(match &event.process {
                ProcessId::Number(number) => *number,
                ProcessId::Name(name) => {
                    self.history
                        .process_names
                        .insert(process.index, Box::from(&**name));
                    // Unique, and far from the numbers that histories use.
                    i64::from(i32::MIN) - i64::from(process.index)
                }
            });
        }
        Ok(())
    }

    fn complete(&mut self, process: &mut Process, event: &Event) -> Result<(), EventError> {
        let name = &event.process;
        let (index, function) = process
            .open
            .take()
            .ok_or_else(|| EventError::NoCall(name.clone()))?;
        let position = self.timeline.record(event, index)?;
        let result = self.counter_value(event).filter(|_| event.kind == Kind::Ok);
        if function != Function::Read && result.is_some() && result != process.amount {
            self.ignored_result.get_or_insert(event.line);
        }
        let RecordedHistory {
            operations,
            values,
            keys,
            ..
        } = &mut self.history;
        let operation = &mut operations[index];
        let key = event.key.as_ref().map(|key| key.intern(values));
        let differs = |field, invoked, completed| EventError::OtherOperation {
            process: name.clone(),
            line: operation.lines[0],
            field,
            invoked,
            completed,
        };
        if function != event.function {
            let name = |function: Function| format!("{function:?}").to_lowercase();
            return Err(differs("f", name(function), name(event.function)));
        }
        let invoked = keys[operation.key as usize];
        if let Some(key) = key.filter(|key| *key != invoked) {
            let text = |key| values.json(key).to_string();
            return Err(differs("key", text(invoked), text(key)));
        }
        let reading = match &mut self.transactions {
            Some(all) if event.kind == Kind::Ok => {
                steps::returned(all, index as u32, event.value.as_ref(), invoked, values)?;
                Interpretation::Certain(Outcome::Ok(ABSENT))
            }
            _ => outcome::completed(event, operation, self.data_type, values)?,
        };
        operation.outcome = match reading {
            Interpretation::Certain(outcome) => outcome,
            Interpretation::Nil([outcome, _]) | Interpretation::FailedCas([_, outcome]) => {
                self.ambiguous.push((index, reading));
                outcome
            }
        };
        operation.place = event.place.or(operation.place);
        operation.lines[1] = event.line;
        if event.kind != Kind::Info {
            operation.ret = position;
        } else if self.order == ProcessOrder::Sequential {
            process.crashed = Some(event.line);
        }
        Ok(())
    }

    fn counter_value(&self, event: &Event) -> Option<i64> {
        let value = event.value.as_ref();
        value
            .filter(|_| self.data_type == BuiltinModel::Counter)?
            .as_integer()
    }

    fn key(&mut self, event: &Event, layout: Layout) -> Result<u32, EventError> {
        let name = event
            .key
            .as_ref()
            .map(|key| key.intern(&mut self.history.values));
        let name = match (self.data_type, name) {
            (BuiltinModel::KeyValue, None) => return Err(EventError::MissingKey),
            (BuiltinModel::Register, Some(name)) if name != ABSENT && layout == Layout::Plain => {
                return Err(EventError::UnexpectedKey);
            }
            (_, name) => name.unwrap_or(ABSENT),
        };
        let next = u32::try_from(self.keys.len()).map_err(|_| EventError::TooMany("keys"))?;
        Ok(*self.keys.entry(name).or_insert_with(|| {
            self.history.keys.push(name);
            next
        }))
    }
}
