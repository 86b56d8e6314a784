//! The invocations and completions that every format is parsed into.
//!
//! Parsers decide nothing about the meaning of an [`Event`]. That is why a run gets the same
//! verdict in every format.

use std::fmt;

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::function::Function;
use crate::history::input::line_error::ParseError;
use crate::history::input::time::Timestamp;
use crate::history::input::transaction;
use crate::history::recorded::LogPosition;

/// Jepsen's `:type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The operation starts.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation had no effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

impl Kind {
    /// The kind of this name, in any letter case.
    pub fn named(name: &str) -> Option<Self> {
        [
            ("invoke", Self::Invoke),
            ("ok", Self::Ok),
            ("fail", Self::Fail),
            ("info", Self::Info),
        ]
        .into_iter()
        .find_map(|(known, kind)| name.eq_ignore_ascii_case(known).then_some(kind))
    }
}

/// The number or name of a process.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ProcessId {
    Number(i64),
    Name(String),
}

impl ProcessId {
    /// A number if `name` is one, else a name.
    pub fn named(name: &str) -> Self {
        name.parse()
            .map_or_else(|_| Self::Name(name.into()), Self::Number)
    }

    /// The process that a field's value identifies.
    pub fn of(value: &Edn) -> Result<Self, ParseError> {
        match value.untagged() {
            Edn::Integer(name) | Edn::Keyword(name) => Ok(Self::named(name)),
            Edn::Text(name) => Ok(Self::named(name.strip_prefix(':').unwrap_or(name))),
            Edn::Other(symbol) if symbol.starts_with(char::is_alphabetic) => {
                Ok(Self::named(symbol))
            }
            _ => Err(ParseError::InvalidField(
                "the process",
                "an integer or a name",
            )),
        }
    }

    /// Whether an event of this process is a fault injection rather than a client operation.
    /// Besides `:nemesis`, that is any named or negative process that reports a function of no
    /// model.
    pub fn is_nemesis(&self, kind: Option<Kind>, function: Option<&str>) -> bool {
        let is_known = function.and_then(Function::named).is_some();
        let injects = || kind == Some(Kind::Info) && !is_known;
        match self {
            Self::Name(name) => {
                let name = name.to_ascii_lowercase();
                let is_client = kind != Some(Kind::Info) && is_known;
                name == "nemesis" || name.contains("nemesis") && !is_client || injects()
            }
            Self::Number(number) => *number < 0 && injects(),
        }
    }
}

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => name.escape_debug().fmt(f),
        }
    }
}

/// An invocation or a completion.
#[derive(Clone, Debug)]
pub struct Event {
    pub line: u32,
    pub process: ProcessId,
    pub kind: Kind,
    pub function: Function,
    /// Whether the function is spelled `get` or `put`, as in Porcupine's key-value histories.
    pub get_or_put: bool,
    pub key: Option<Edn>,
    pub value: Option<Edn>,
    pub time: Timestamp,
    pub place: Option<LogPosition>,
    /// The value that a failed cas found.
    pub saw: Option<Edn>,
    /// Whether a failed cas found another value than it expected, if the event says so.
    pub mismatch: Option<bool>,
    /// Whether a completion carries an error.
    pub has_error: bool,
}

impl Event {
    /// An event without any of the optional parts.
    pub fn new(line: u32, process: ProcessId, kind: Kind, function: Function) -> Self {
        Self {
            line,
            process,
            kind,
            function,
            get_or_put: false,
            key: None,
            value: None,
            time: Timestamp::Missing,
            place: None,
            saw: None,
            mismatch: None,
            has_error: false,
        }
    }

    /// An event of the function called `name`.
    ///
    /// # Errors
    /// `data_type` has no such function.
    pub fn named(
        line: u32,
        process: ProcessId,
        kind: Kind,
        name: &str,
        value: Option<Edn>,
        data_type: BuiltinModel,
    ) -> Result<Self, ParseError> {
        let function = match Function::named(name) {
            // Jepsen's multi-register workloads call a transaction that only reads a `:read`.
            Some(Function::Read | Function::Write) if data_type == BuiltinModel::MultiRegister => {
                Function::Txn
            }
            Some(function) => function,
            None => return Err(ParseError::UnknownFunction(name.into(), data_type)),
        };
        let is_transaction = matches!(function, Function::Read)
            && kind == Kind::Invoke
            && value.as_ref().is_some_and(transaction::is_read_write);
        let fitting = if is_transaction {
            Function::Txn
        } else {
            function
        }
        .data_types();
        if !fitting.contains(&data_type) {
            let mut names = Vec::from_iter(fitting.iter().map(|other| other.name()));
            if value.as_ref().is_some_and(transaction::is_list_append) {
                names = vec!["list-append"];
            } else if fitting == [BuiltinModel::MultiRegister] {
                names.push("rw-register");
            }
            return Err(ParseError::WrongModel(data_type, names));
        }
        Ok(Self {
            get_or_put: name.eq_ignore_ascii_case("get") || name.eq_ignore_ascii_case("put"),
            value,
            ..Self::new(line, process, kind, function)
        })
    }
}

/// The result of parsing one line, map or object.
#[derive(Debug)]
pub enum Parsed {
    /// An invocation or a completion.
    Event(Event),
    /// An operation of the nemesis.
    Nemesis,
    /// A log message that is not an operation.
    Other,
}
