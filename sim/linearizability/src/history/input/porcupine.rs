//! Parses Porcupine's `Operation` as JSON: one object with `ClientId`, `Input`, `Call`, `Output`
//! and `Return`.
//!
//! Porcupine leaves `Input` and `Output` to the user. This module reads the usual shape, with an
//! operation name, a key and a value. `etcd` reads the requests of etcd's robustness tests.

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind, ProcessId};
use crate::history::input::function::Function;
use crate::history::input::json::{self, Object};
use crate::history::input::line_error::ParseError;
use crate::history::input::time::Timestamp;

const CALL: &[&str] = &["call", "calltime", "callns", "start", "starttime"];
const RETURN: &[&str] = &["return", "returntime", "returnns", "end", "endtime"];
const FUNCTION: &[&str] = &["op", "f", "operation", "optype", "kind", "type"];

/// The operation codes of Porcupine's key-value example.
const NUMBERED_FUNCTIONS: [&str; 3] = ["get", "put", "append"];

/// The parts of an operation that do not depend on the user's model.
#[derive(Clone, Debug)]
pub struct Interval {
    pub line: u32,
    pub client: ProcessId,
    pub call: Timestamp,
    /// `None` if the operation never returned.
    pub ret: Option<Timestamp>,
}

impl Interval {
    /// Whether `object` is a whole operation rather than one of Jepsen's events.
    pub fn is_in(object: &Object<'_>) -> bool {
        let is_event = || {
            object.find(&["process"]).is_some()
                && object.find(&["type"]).is_some()
                && object.find(&["f"]).is_some()
        };
        !is_event() && object.find(CALL).is_some()
    }

    /// Parses the client and the times.
    pub fn parse(line: u32, object: &Object<'_>) -> Result<Self, ParseError> {
        let client = object.find_value(&["clientid", "client", "process"])?;
        let call = object.find_value(CALL)?;
        let call = Timestamp::parse(&call.ok_or(ParseError::MissingField("Call"))?)?;
        let ret = object.find_value(RETURN)?.filter(|time| *time != Edn::Nil);
        let ret = ret.as_ref().map(Timestamp::parse).transpose()?;
        let is_unset = |ret: Timestamp| ret == Timestamp::UNSET && ret.ticks() < call.ticks();
        Ok(Self {
            line,
            client: client
                .as_ref()
                .map_or(Ok(ProcessId::Number(0)), ProcessId::of)?,
            call,
            ret: ret.filter(|ret| !ret.is_infinite() && !is_unset(*ret)),
        })
    }
}

/// An operation as a pair of events.
pub struct Operation {
    pub events: [Event; 2],
    /// Whether its function was a number, whose meaning is a guess.
    pub is_numbered: bool,
    /// Whether `Ok: false` was taken for an unknown outcome.
    pub is_ambiguous: bool,
}

/// Parses an operation. Without an `Input` object, the operation's own fields are the input.
pub fn parse(
    interval: Interval,
    object: &Object<'_>,
    data_type: BuiltinModel,
) -> Result<Operation, ParseError> {
    let nested = object.find(&["input"]).map(Object::parse).transpose()?;
    let input = nested.as_ref().unwrap_or(object);
    let function = input
        .find_value(FUNCTION)?
        .ok_or(ParseError::NoPorcupineOp)?;
    let numbered = function
        .as_integer()
        .and_then(|code: usize| NUMBERED_FUNCTIONS.get(code).copied());
    let name = numbered
        .or(function.name())
        .ok_or_else(|| ParseError::UnknownName("op", function.clone(), data_type.functions()))?;
    let mut value = input.find_value(&["value", "val", "arg", "delta"])?;
    if Function::named(name) == Some(Function::Cas)
        && let Some(old) = input.find_value(&["old", "oldvalue", "expected", "expect", "from"])?
        && let Some(new) = input.find_value(&["new", "newvalue", "to", "value"])?
    {
        value = Some(Edn::List(vec![old, new]));
    }
    let mut invocation = Event::named(
        interval.line,
        interval.client,
        Kind::Invoke,
        name,
        value,
        data_type,
    )?;
    // Go writes the zero value for a field that an operation does not use.
    invocation.key = input
        .find_value(&["key"])?
        .filter(|key| data_type == BuiltinModel::KeyValue || key.name() != Some(""));
    invocation.time = interval.call;
    let mut completion = Event {
        value: None,
        time: interval.ret.unwrap_or(Timestamp::Missing),
        ..invocation.clone()
    };
    if invocation.function.has_no_argument() {
        invocation.value = None;
    }
    let flat = nested.is_none().then_some(object);
    let is_ambiguous = match (interval.ret, object.find(&["output", "result"]), flat) {
        (None, ..) => {
            completion.kind = Kind::Info;
            false
        }
        (_, Some(output), _) if output.starts_with('{') => {
            complete(&mut completion, data_type, &Object::parse(output)?, None)?
        }
        (_, Some(output), _) => complete(
            &mut completion,
            data_type,
            object,
            Some(json::value(output)?),
        )?,
        (_, None, Some(flat)) => complete(&mut completion, data_type, flat, None)?,
        (_, None, None) => complete(&mut completion, data_type, object, None)?,
    };
    Ok(Operation {
        is_ambiguous,
        events: [invocation, completion],
        is_numbered: numbered.is_some(),
    })
}

/// Sets the kind and the value of `event` from the `output` object, or from a bare `result`.
/// Returns whether `Ok: false` was taken for an unknown outcome.
fn complete(
    event: &mut Event,
    data_type: BuiltinModel,
    output: &Object<'_>,
    result: Option<Edn>,
) -> Result<bool, ParseError> {
    let flag = |names: &[&str]| {
        Ok::<_, ParseError>(output.find_value(names)?.and_then(|flag| flag.as_bool()))
    };
    let error = output.find_value(&["error", "err"])?.filter(|error| {
        *error != Edn::Nil
            && error.as_bool() != Some(false)
            && !matches!(error.name(), Some("" | "OK" | "ok"))
    });
    let result = match result {
        Some(result) => Some(result),
        None => output.find_value(&["value", "val", "result"])?,
    };
    let succeeded = flag(&["ok", "success", "succeeded", "swapped"])?;
    let is_compare = matches!(
        event.function,
        Function::Cas | Function::Acquire | Function::Release
    );
    // Porcupine's etcd model has one output type for all operations, and only cas sets its `Ok`.
    let is_ok_unused = flag(&["unknown"])?.is_some() && flag(&["found", "exists"])?.is_some();
    let is_no_key = error.as_ref().and_then(Edn::name) == Some("ErrNoKey");
    event.kind = Kind::Ok;
    if event.function == Function::Read && is_no_key {
        event.value = Some(Edn::Nil);
    } else if error.is_some() || flag(&["unknown", "timeout", "timedout"])? == Some(true) {
        event.kind = Kind::Info;
    } else if is_compare {
        if succeeded.or(result.and_then(|result| result.as_bool())) == Some(false) {
            event.kind = Kind::Fail;
        }
    } else if event.function == Function::Contains {
        event.value = result.or(output.find_value(&["found", "exists", "ok"])?);
    } else if event.function.returns_result() && flag(&["found", "exists"])? == Some(false) {
        event.value = Some(Edn::Nil);
    } else if succeeded == Some(false) && !is_ok_unused {
        // It may mean a timeout, a refusal or a missing key. An unknown outcome covers all three.
        event.kind = Kind::Info;
        return Ok(true);
    } else if event.function.returns_result() || event.function == Function::Txn {
        // `omitempty` drops the empty string, which a get of a missing key returns.
        event.value = result.or(event.get_or_put.then_some(Edn::Nil));
    } else if data_type == BuiltinModel::Counter {
        event.value = result.filter(|result| result.as_integer::<i64>().is_some());
    } else if matches!(event.function, Function::Add | Function::Remove) {
        event.value = result.filter(|changed| changed.as_bool().is_some());
    }
    Ok(false)
}
