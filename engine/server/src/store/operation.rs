//! Operations, and their encoding in the log.
//!
//! An operation is a mode (0 pipeline, 1 transaction) and then its commands. A command is a kind and
//! its fields. A field is a length and that many bytes, and a list of keys starts with its count.
//! Lengths and counts are LEB128 numbers.

use synod_host::Call;

use super::command::{Command, Condition};

const GET: u8 = 1;
const EXISTS: u8 = 2;
const SET: u8 = 3;
const SET_IF_ABSENT: u8 = 4;
const SET_IF_PRESENT: u8 = 5;
const SET_IF_EQUAL: u8 = 6;
const DELETE: u8 = 7;
const INCREMENT: u8 = 8;
const APPEND: u8 = 9;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mode {
    Pipeline = 0,
    Transaction = 1,
}

/// Encoded commands that run in order, with no other command in between.
#[derive(Clone, Debug)]
pub struct Operation {
    bytes: Vec<u8>,
    /// The offset of each command.
    starts: Vec<usize>,
    /// The number of commands up to the last one that may change the state.
    writes_below: usize,
}

impl Operation {
    /// Returns an operation whose commands all run. After 8 MiB of values, each further `Get`
    /// returns an error.
    #[must_use]
    pub fn transaction() -> Self {
        Self::new(Mode::Transaction)
    }

    /// Returns an operation that stops after 256 KiB of responses. The commands without a response
    /// have not run.
    #[must_use]
    pub fn pipeline() -> Self {
        Self::new(Mode::Pipeline)
    }

    /// Returns an operation with one command.
    #[must_use]
    pub fn of(command: &Command<'_>) -> Self {
        let mut operation = Self::transaction();
        operation.push(command);
        operation
    }

    fn new(mode: Mode) -> Self {
        Self {
            bytes: vec![mode as u8],
            starts: Vec::new(),
            writes_below: 0,
        }
    }

    /// Appends a command.
    pub fn push(&mut self, command: &Command<'_>) {
        self.starts.push(self.bytes.len());
        match *command {
            Command::Get { key } => return self.put(GET, None, &[key]),
            Command::Exists { ref keys } => return self.put(EXISTS, Some(keys.len()), keys),
            Command::Set {
                key,
                value,
                condition,
            } => match condition {
                Condition::Always => self.put(SET, None, &[key, value]),
                Condition::Absent => self.put(SET_IF_ABSENT, None, &[key, value]),
                Condition::Present => self.put(SET_IF_PRESENT, None, &[key, value]),
                Condition::Equals(old) => self.put(SET_IF_EQUAL, None, &[key, value, old]),
            },
            Command::Delete { ref keys } => self.put(DELETE, Some(keys.len()), keys),
            Command::Increment { key, by } => self.put(INCREMENT, None, &[key, &by.to_le_bytes()]),
            Command::Append { key, suffix } => self.put(APPEND, None, &[key, suffix]),
        }
        self.writes_below = self.starts.len();
    }

    /// Returns the number of commands.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.starts.len()
    }

    /// Whether there is no command.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// Returns the encoding.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns a write, or a linearizable read if no command can change the state.
    #[must_use]
    pub fn to_call(&self) -> Call {
        match self.writes_below {
            0 => Call::Read(self.as_bytes().into()),
            _ => Call::Write(self.as_bytes().into()),
        }
    }

    /// Removes the first `count` commands.
    pub fn advance(&mut self, count: usize) {
        let end = self.starts.get(count).copied().unwrap_or(self.bytes.len());
        self.bytes.drain(1..end);
        self.starts.drain(..count.min(self.starts.len()));
        self.starts.iter_mut().for_each(|start| *start -= end - 1);
        self.writes_below = self.writes_below.saturating_sub(count);
    }

    fn put(&mut self, kind: u8, count: Option<usize>, fields: &[&[u8]]) {
        self.bytes.push(kind);
        count
            .into_iter()
            .for_each(|count| put_number(&mut self.bytes, count));
        fields
            .iter()
            .for_each(|field| put_field(&mut self.bytes, field));
    }
}

/// A decoded operation.
pub(super) struct Parsed<'a> {
    pub mode: Mode,
    pub commands: Vec<Command<'a>>,
}

impl<'a> Parsed<'a> {
    pub(super) fn decode(operation: &'a [u8]) -> Option<Self> {
        let (mode, mut rest) = match operation.split_first()? {
            (0, rest) => (Mode::Pipeline, rest),
            (1, rest) => (Mode::Transaction, rest),
            _ => return None,
        };
        let mut commands = Vec::new();
        while let Some(&kind) = rest.split_off_first() {
            commands.push(take_command(kind, &mut rest)?);
        }
        Some(Self { mode, commands })
    }
}

fn take_command<'a>(kind: u8, rest: &mut &'a [u8]) -> Option<Command<'a>> {
    if let EXISTS | DELETE = kind {
        let keys = (0..take_number(rest)?)
            .map(|_| take_field(rest))
            .collect::<Option<_>>()?;
        return Some(if kind == EXISTS {
            Command::Exists { keys }
        } else {
            Command::Delete { keys }
        });
    }
    let key = take_field(rest)?;
    if kind == GET {
        return Some(Command::Get { key });
    }
    let value = take_field(rest)?;
    let condition = match kind {
        SET => Condition::Always,
        SET_IF_ABSENT => Condition::Absent,
        SET_IF_PRESENT => Condition::Present,
        SET_IF_EQUAL => Condition::Equals(take_field(rest)?),
        INCREMENT => {
            return Some(Command::Increment {
                key,
                by: i64::from_le_bytes(value.try_into().ok()?),
            });
        }
        APPEND => return Some(Command::Append { key, suffix: value }),
        _ => return None,
    };
    Some(Command::Set {
        key,
        value,
        condition,
    })
}

fn put_number(out: &mut Vec<u8>, mut number: usize) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Takes a number below 2^28.
fn take_number(rest: &mut &[u8]) -> Option<usize> {
    let mut number = 0;
    for shift in [0, 7, 14, 21] {
        let byte = *rest.split_off_first()?;
        number |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

pub(super) fn put_field(out: &mut Vec<u8>, field: &[u8]) {
    put_number(out, field.len());
    out.extend_from_slice(field);
}

pub(super) fn take_field<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_number(rest)?;
    rest.split_off(..length)
}
