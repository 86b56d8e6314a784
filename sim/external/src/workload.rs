//! The workload of a child process: it draws the operations, and answers for their sequential model.
//!
//! Operations, results and states are JSON values. They are held as text with sorted keys, so that equal
//! values have equal bytes. Any idle child can answer, because a question carries all that it needs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::thread::LocalKey;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use synod_adapter::workload::{
    DynWorkload, ModelChecker, Operation, OperationKind, OperationSource,
};
use synod_linearizability::{Effect, Model, NondeterministicModel, PowerSet};

use crate::child_error::ProtocolError;
use crate::pool::Pool;
use crate::protocol::{Envelope, ReplicaLine, SIMULATOR, parse_body};

/// The number of remembered answers at which they are all dropped.
const REMEMBERED_MAX: usize = 100_000;

/// A value as text with sorted keys.
type Json = Rc<[u8]>;

/// The next state and the result.
type Transition = (Json, Json);

/// A state, an operation and its result, if that is known.
type Observed = (Json, Json, Option<Json>);

thread_local! {
    /// The model's answers by state and operation. The audits of a run ask the same questions.
    static TRANSITIONS: RefCell<BTreeMap<(Json, Json), Transition>> = RefCell::default();
    static JUDGEMENTS: RefCell<BTreeMap<Observed, Vec<Json>>> = RefCell::default();
}

/// The `workload` of a handshake.
#[derive(Deserialize, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct WorkloadDeclaration {
    /// The state of the model before any operation.
    initial_state: Value,
    /// Reads that together observe the whole state.
    pub audit_reads: Vec<Value>,
    /// Whether the model answers `judge` in place of `model`, so that several results and states can be legal.
    #[serde(default)]
    judges: bool,
}

/// A question to a process that need not be a replica. It is answered by one line, without `done`.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Question {
    /// Asks for an operation.
    Draw {
        /// `write` or `read`.
        kind: &'static str,
        /// Eight random numbers below 2^32: the only randomness that the answer may use.
        random: [u32; 8],
        /// A number that no other operation of the run has.
        number: u32,
        /// The client that will invoke the operation.
        client: String,
        /// The client's last acknowledged write and its result, or null.
        last_write: Option<(Value, Value)>,
    },
    /// Asks for the effect of `operation` in `state`.
    Model { state: Value, operation: Value },
    /// Asks for the states that can follow if `operation` returns `result` in `state`.
    Judge {
        state: Value,
        operation: Value,
        /// Absent if the outcome is unknown. Any legal result then counts.
        #[serde(skip_serializing_if = "Option::is_none")]
        result: Option<Value>,
    },
}

/// The answer to a question.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
#[expect(clippy::enum_variant_names, reason = "the protocol has these names")]
pub(crate) enum Answer {
    DrawOk { operation: Value },
    ModelOk { state: Value, result: Value },
    JudgeOk { states: Vec<Value> },
}

/// Returns `value` as text with sorted keys.
pub(crate) fn encode(mut value: Value) -> Vec<u8> {
    value.sort_all_objects();
    value.to_string().into_bytes()
}

/// Parses the result of [`encode`].
pub(crate) fn decode(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_default()
}

/// The workload that a handshake declares.
#[derive(Clone, Copy)]
pub(crate) struct ChildWorkload {
    pub declaration: &'static WorkloadDeclaration,
    pub pool: &'static Pool,
}

impl ChildWorkload {
    /// Asks an idle child, and ends the run unless `accept` takes its answer.
    fn ask<T>(self, question: Question, accept: impl Fn(Answer) -> Option<T>) -> T {
        let (mut line, mut accepted) = (Vec::new(), None);
        Envelope::new(SIMULATOR, "workload", Default::default(), question).write(&mut line);
        let exchanged = self.pool.take().and_then(|mut child| {
            child.exchange(&line, self.pool.step_timeout, &mut |line| {
                let answer = accept(parse_body(ReplicaLine::parse(line)?.body)?);
                accepted = Some(answer.ok_or(ProtocolError::WrongReplyType)?);
                Ok(ControlFlow::Break(()))
            })?;
            Ok(child)
        });
        let child = exchanged.unwrap_or_else(|error| error.end_run("the workload"));
        self.pool.idle().push(child);
        accepted.expect("the exchange has read a line")
    }

    fn transition(self, state: &Json, operation: &Json) -> Transition {
        remembered(&TRANSITIONS, (state.clone(), operation.clone()), || {
            let (state, operation) = (decode(state), decode(operation));
            self.ask(
                Question::Model { state, operation },
                |answer| match answer {
                    Answer::ModelOk { state, result } => {
                        Some((encode(state).into(), encode(result).into()))
                    }
                    _ => None,
                },
            )
        })
    }
}

fn remembered<K: Ord, V: Clone>(
    answers: &'static LocalKey<RefCell<BTreeMap<K, V>>>,
    key: K,
    ask: impl FnOnce() -> V,
) -> V {
    answers.with_borrow_mut(|all| {
        if all.len() >= REMEMBERED_MAX {
            all.clear();
        }
        all.entry(key).or_insert_with(ask).clone()
    })
}

/// The model of a workload that declares `judges`.
struct JudgingModel(ChildWorkload);

impl NondeterministicModel for JudgingModel {
    type State = Json;
    type Input = (OperationKind, Json);
    type Output = Json;

    fn initial_state(&self) -> Json {
        self.0.initial_state()
    }

    fn step(&self, state: &Json, (_, operation): &Self::Input, output: Option<&Json>) -> Vec<Json> {
        remembered(
            &JUDGEMENTS,
            (state.clone(), operation.clone(), output.cloned()),
            || {
                let question = Question::Judge {
                    state: decode(state),
                    operation: decode(operation),
                    result: output.map(|it| decode(it)),
                };
                self.0.ask(question, |answer| match answer {
                    Answer::JudgeOk { states } => {
                        Some(states.into_iter().map(|it| encode(it).into()).collect())
                    }
                    _ => None,
                })
            },
        )
    }

    fn state_heap_bytes(&self, state: &Json) -> usize {
        state.len()
    }
}

impl Model for ChildWorkload {
    type State = Json;
    type Input = (OperationKind, Json);
    type Output = Json;

    fn initial_state(&self) -> Json {
        encode(self.declaration.initial_state.clone()).into()
    }

    fn step(
        &self,
        state: &Json,
        (kind, operation): &Self::Input,
        output: Option<&Json>,
    ) -> Option<Json> {
        let (next, result) = self.transition(state, operation);
        let next = match kind {
            OperationKind::Write => next,
            OperationKind::Read => state.clone(),
        };
        output
            .is_none_or(|output| *output == result)
            .then_some(next)
    }

    fn effect(&self, (kind, _): &Self::Input, _: Option<&Json>) -> Effect {
        match kind {
            OperationKind::Write => Effect::Partial,
            OperationKind::Read => Effect::Read,
        }
    }

    fn state_heap_bytes(&self, state: &Json) -> usize {
        state.len()
    }
}

impl DynWorkload for ChildWorkload {
    fn next(&self, kind: OperationKind, source: &mut OperationSource<'_>) -> Vec<u8> {
        let last_write = source.last_write();
        let question = Question::Draw {
            kind: kind.name(),
            random: [(); 8].map(|()| (source.bits() >> 32) as u32),
            number: source.number(),
            client: source.client().to_string(),
            last_write: last_write.map(|(operation, result)| (decode(operation), decode(result))),
        };
        self.ask(question, |answer| match answer {
            Answer::DrawOk { operation } => Some(encode(operation)),
            _ => None,
        })
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        let reads = self.declaration.audit_reads.iter();
        reads.cloned().map(encode).collect()
    }

    fn describe(&self, operation: Operation<'_>) -> String {
        self.describe_result(operation, operation.bytes)
    }

    fn describe_result(&self, _: Operation<'_>, result: &[u8]) -> String {
        String::from_utf8_lossy(result).into_owned()
    }

    fn parse(&self, _: OperationKind, text: &str) -> Result<Vec<u8>, String> {
        let value = serde_json::from_str(text);
        value
            .map(encode)
            .map_err(|error| format!("it is not JSON ({error})"))
    }

    fn model(&self) -> Option<ModelChecker> {
        let input = |operation: Operation<'_>| (operation.kind, operation.bytes.into());
        Some(if self.declaration.judges {
            ModelChecker::new(PowerSet(JudgingModel(*self)), input, |_, result| {
                result.into()
            })
        } else {
            ModelChecker::new(*self, input, |_, result| result.into())
        })
    }
}
