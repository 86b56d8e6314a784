//! The causes of an error in one line, by the stage that finds them. `InputError::at` renders them.

use thiserror::Error;

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::event::ProcessId;
use crate::history::input::json::{EXPONENT_MAX, describe};
use crate::history::input::limits::{FILE_MAX_BYTES, OPERATION_MAX_BYTES, TEXT_MAX_BYTES};

/// Text that is not well-formed EDN or JSON, or exceeds a limit.
#[derive(Debug, Error)]
pub enum SyntaxError {
    #[error("{0} are nested deeper than {1}")]
    TooDeep(&'static str, usize),
    #[error("the text ends inside a form")]
    EndInForm,
    #[error("the file ends inside {0}")]
    EndOfFile(&'static str),
    #[error("unterminated {0}")]
    Unterminated(&'static str),
    #[error("a `#<` has no closing `>`")]
    UnclosedJavaObject,
    #[error("unmatched `{0}`")]
    Unmatched(char),
    #[error("unexpected {0:?}")]
    Unexpected(char),
    #[error("a map has a key without a value")]
    KeyWithoutValue,
    #[error("a string has an unknown escape `\\{0}`")]
    UnknownEscape(char),
    #[error("a string has an invalid `\\u` escape")]
    UnicodeEscape,
    #[error("unexpected text after the list of operations")]
    TextAfterList,
    #[error("expected one value in the syntax of the history")]
    NotOneValue,
    #[error("{}", describe(.0))]
    JsonDocument(serde_json::Error),
    #[error(transparent)]
    JsonValue(serde_json::Error),
    #[error("the exponent of {0:.40} is beyond {EXPONENT_MAX}")]
    Exponent(String),
    #[error("the object that starts here is cut off or lacks a closing bracket")]
    ObjectCutOff,
    #[error("the object is longer than the limit of {} GiB", TEXT_MAX_BYTES >> 30)]
    ObjectTooLong,
    #[error("the line is longer than the limit of {} GiB", TEXT_MAX_BYTES >> 30)]
    LineTooLong,
    #[error("the text of the file is longer than the limit of {} GiB", FILE_MAX_BYTES >> 30)]
    FileTooLong,
    #[error("an operation or other text is longer than the limit of {} MiB", OPERATION_MAX_BYTES >> 20)]
    OperationTooLong,
    #[error("there is not enough memory to read the history beyond this line")]
    OutOfMemory,
    #[error(
        "the names are in single quotes, as Python prints a dictionary; JSON needs double quotes, \
         so write each event with `json.dumps`"
    )]
    SingleQuotes,
    #[error("expected an operation as a JSON object, found {0:?}")]
    NotAnObject(String),
}

impl SyntaxError {
    /// Returns whether more text could complete the form.
    pub fn is_incomplete(&self) -> bool {
        matches!(
            self,
            Self::EndInForm | Self::Unterminated(_) | Self::UnclosedJavaObject
        )
    }
}

/// A line, map or object that does not describe an operation of the model.
#[derive(Debug, Error)]
pub enum ParseError {
    #[error(transparent)]
    Syntax(#[from] SyntaxError),
    #[error("expected an operation such as {{:process 0, :type :invoke, :f :read, :value nil}}")]
    NotAMap,
    #[error("missing field `{0}`")]
    MissingField(&'static str),
    #[error(
        "missing field `process`: the name is written as `{0:.40}`, but EDN needs `:process`, and \
         JSON needs `\"process\"` in double quotes"
    )]
    MiswrittenProcess(String),
    /// A field, and the values that it may have.
    #[error("{0} must be {1}")]
    InvalidField(&'static str, &'static str),
    /// A field, its value, and the names that it may have.
    #[error("unknown {0} {value:.60}: expected {2}", value = .1.canonical())]
    UnknownName(&'static str, Edn, &'static str),
    #[error("unknown f {0:?}: expected {known}", known = .1.functions())]
    UnknownFunction(String, BuiltinModel),
    /// The model in use, and the names of those that have the operation.
    #[error(
        "the {} model has only {}; this operation needs `--model {}`",
        .0.name(), .0.functions(), .1.join("` or `--model ")
    )]
    WrongModel(BuiltinModel, Vec<&'static str>),
    #[error(
        "the time {:.60} is neither a number below 10^20 nor a date such as \
         \"2024-03-01T10:00:00.25Z\"", .0.canonical()
    )]
    Time(Edn),
    #[error("the log mixes columns with operations in EDN or JSON; use one format")]
    MixedFormats,
    #[error("the line holds several operations; is a line end missing?")]
    SeveralOperations,
    #[error(
        "the line looks like an operation, but is {}: expected `<process> <:type> <:f> <value>`, \
         such as `0 :ok :read 3`", if *.terminated { "malformed" } else { "cut off" }
    )]
    DamagedOperation { terminated: bool },
    #[error("`{0:.60}` before the type is not a valid process")]
    InvalidProcess(String),
    #[error("expected an operation after the type ({all}), found `{1:.60}`", all = .0.functions())]
    NoFunction(BuiltinModel, String),
    #[error("unexpected `{0:.60}` after the value")]
    TextAfterValue(String),
    #[error(
        "the input has no `op` field; Go's encoding/json writes only fields whose names are \
         capitalised"
    )]
    NoPorcupineOp,
    #[error("this is a request to etcd; use `--model kv`")]
    EtcdModel,
    #[error("in the etcd {0}: {cause}", cause = describe(.1))]
    EtcdJson(&'static str, serde_json::Error),
    #[error("the {kind} request has no `{0}`", kind = .0.to_lowercase())]
    EtcdMissingPart(&'static str),
    #[error("the etcd response has neither an error nor the result of the range")]
    EtcdNoResult,
}

/// An event that does not fit the model or the earlier events. A `u32` is such an event's line.
#[derive(PartialEq, Debug, Error)]
pub enum EventError {
    #[error("too many {0}")]
    TooMany(&'static str),
    #[error("more than 2^31 operations")]
    TooManyOperations,
    #[error("process {0} is used again after the unknown outcome of line {1}")]
    ProcessReused(ProcessId, u32),
    #[error("process {0} calls again while its operation in line {1} is pending")]
    StillPending(ProcessId, u32),
    #[error("process {0} returns without a call")]
    NoCall(ProcessId),
    #[error(
        "process {process} completes a different operation from the one it invoked in line {line}: \
         its `{field}` is {completed:.60}, but was {invoked:.60}"
    )]
    OtherOperation {
        process: ProcessId,
        line: u32,
        field: &'static str,
        invoked: String,
        completed: String,
    },
    #[error("the value differs from that of the invocation in line {0}")]
    OtherValue(u32),
    #[error("the transaction differs from that of the invocation")]
    OtherTransaction,
    #[error(
        "this event has {0}, but line {1} has {2}: write every time the same way, or pass \
         `--time-field none` to use the order of the lines"
    )]
    OtherTimeKind(&'static str, u32, &'static str),
    #[error(
        "the kv model needs a key or a [key value] tuple in each operation; for a single register, \
         use `--model register`"
    )]
    MissingKey,
    #[error("the operation has a key, but the register model has none; use `--model kv`")]
    UnexpectedKey,
    #[error("the value is not a [key value] tuple, as those of other operations are")]
    NotATuple,
    /// A function, and the argument that it lacks.
    #[error("{0} needs {1}")]
    MissingArgument(&'static str, &'static str),
    /// An argument, and the form that it must have.
    #[error("{0} must be {1}")]
    InvalidArgument(&'static str, &'static str),
    /// A function, and the result that its completion must have.
    #[error("the ok of {0} needs {1}")]
    InvalidResult(&'static str, &'static str),
}
