//! The function names of operations (Jepsen's `:f`), and the models that support each.

use crate::history::data_type::BuiltinModel;

/// The function of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Function {
    /// `read` or `get`. On a set, returns all members.
    Read,
    /// `write`, `put`.
    Write,
    /// `cas`.
    Cas,
    /// `append`.
    Append,
    /// `delete`.
    Delete,
    /// `acquire`: takes a lock. Modelled as a cas from nil to "taken".
    Acquire,
    /// `release`: frees a lock. Modelled as a cas from "taken" to nil.
    Release,
    /// `enqueue`: adds a value to the back of a queue.
    Enqueue,
    /// `dequeue`: removes the value at the front of a queue.
    Dequeue,
    /// `add`: adds a value to a set, or an amount to a counter.
    Add,
    /// `remove`: removes a value from a set.
    Remove,
    /// `contains`: whether a value is in a set.
    Contains,
    /// `txn`: reads and writes of several registers at once.
    Txn,
    /// `drain`: dequeues until the queue is empty.
    Drain,
    /// `incr`: adds its value, or 1, to a counter.
    Increment,
    /// `decr`: subtracts its value, or 1, from a counter.
    Decrement,
}

impl Function {
    /// The function of this name, in any letter case.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "read" | "get" => Self::Read,
            "write" | "put" => Self::Write,
            "cas" => Self::Cas,
            "append" => Self::Append,
            "delete" => Self::Delete,
            "acquire" => Self::Acquire,
            "release" => Self::Release,
            "enqueue" => Self::Enqueue,
            "dequeue" => Self::Dequeue,
            "add" => Self::Add,
            "remove" => Self::Remove,
            "contains" => Self::Contains,
            "txn" => Self::Txn,
            "drain" => Self::Drain,
            "incr" | "inc" | "increment" => Self::Increment,
            "decr" | "dec" | "decrement" => Self::Decrement,
            _ => return None,
        })
    }

    /// The data types that have this function.
    pub fn data_types(self) -> &'static [BuiltinModel] {
        use BuiltinModel::{Counter, KeyValue, MultiRegister, Mutex, Queue, Register, Set};
        match self {
            Self::Read => &[Register, KeyValue, Set, Counter],
            Self::Write | Self::Cas | Self::Append | Self::Delete => &[Register, KeyValue],
            Self::Acquire | Self::Release => &[Mutex],
            Self::Enqueue | Self::Dequeue | Self::Drain => &[Queue],
            Self::Add => &[Set, Counter],
            Self::Remove | Self::Contains => &[Set],
            Self::Txn => &[MultiRegister],
            Self::Increment | Self::Decrement => &[Counter],
        }
    }

    /// Whether the value of a completion is a result, rather than a copy of the argument.
    pub fn returns_result(self) -> bool {
        matches!(
            self,
            Self::Read | Self::Dequeue | Self::Contains | Self::Drain
        )
    }

    /// Whether the function is invoked without a value.
    pub fn has_no_argument(self) -> bool {
        use Function::{Acquire, Delete, Dequeue, Drain, Read, Release};
        matches!(self, Read | Delete | Dequeue | Drain | Acquire | Release)
    }
}
