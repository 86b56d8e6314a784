//! The built-in data types that a history file can describe.

/// The data type that a history operates on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BuiltinModel {
    /// One register; operations have no key.
    Register,
    /// A register for every key.
    KeyValue,
    /// A lock.
    Mutex,
    /// A set, or one for every key.
    Set,
    /// A queue, first in first out, or one for every key.
    Queue,
    /// Registers that transactions read and write, several at once.
    MultiRegister,
    /// An integer that clients add to and read.
    Counter,
}

impl BuiltinModel {
    /// Every data type.
    pub const ALL: &[Self] = &[
        Self::Register,
        Self::KeyValue,
        Self::Mutex,
        Self::Set,
        Self::Queue,
        Self::MultiRegister,
        Self::Counter,
    ];

    /// The value of `--model` that selects it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::KeyValue => "kv",
            Self::Mutex => "mutex",
            Self::Set => "set",
            Self::Queue => "queue",
            Self::MultiRegister => "multi-register",
            Self::Counter => "counter",
        }
    }

    /// The names of its operations, for messages.
    #[must_use]
    pub const fn functions(self) -> &'static str {
        match self {
            Self::Register | Self::KeyValue => "read, write, cas, append or delete",
            Self::Mutex => "acquire or release",
            Self::Set => "add, remove, contains or read",
            Self::Queue => "enqueue, dequeue or drain",
            Self::MultiRegister => "txn",
            Self::Counter => "add, incr, decr or read",
        }
    }
}
