//! The encoding of a slot's value: a batch of concatenated commands, without a header. The empty
//! value is the no-op.

use std::sync::Arc;

use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_bytes, put_u8, put_u64, put_u64s};
use crate::command::{Command, Value};
use crate::ids::{ClientAddr, Incarnation, Origin, Sequence, SessionId};

const REGISTER: u8 = 1;
const APPLY: u8 = 2;

/// The encoded size of a session registration in a batch, in bytes.
pub const REGISTER_BYTES: usize = 1 + 8 + 1 + 8 + 8;

/// Returns the encoded size in a batch of an operation of `operation` bytes.
#[must_use]
pub const fn apply_bytes(operation: usize) -> usize {
    1 + 8 + 8 + 8 + 4 + operation
}

/// Encodes the commands for one slot. The caller enforces the limits on their number and size.
#[derive(Clone, Hash, Debug, Default)]
pub struct BatchBuilder {
    bytes: Vec<u8>,
    count: u32,
}

impl BatchBuilder {
    /// Creates an empty batch.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            bytes: Vec::new(),
            count: 0,
        }
    }

    /// Adds a session registration.
    pub fn push_register(&mut self, nonce: u64, origin: Origin) {
        put_u8(&mut self.bytes, REGISTER);
        put_u64(&mut self.bytes, nonce);
        put_u8(&mut self.bytes, origin.node.0);
        put_u64(&mut self.bytes, origin.incarnation.0);
        put_u64(&mut self.bytes, origin.client.0);
        self.count += 1;
    }

    /// Adds an operation.
    pub fn push_apply(
        &mut self,
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
        operation: &[u8],
    ) {
        put_u8(&mut self.bytes, APPLY);
        put_u64s(&mut self.bytes, [session.0, sequence.0, answered_below.0]);
        put_bytes(&mut self.bytes, operation);
        self.count += 1;
    }

    /// Returns the encoded size of the batch so far, in bytes.
    #[must_use]
    pub const fn encoded_len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the number of commands in the batch.
    #[must_use]
    pub const fn len(&self) -> u32 {
        self.count
    }

    /// Whether the batch has no commands.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the batch as a value. The builder is left empty and keeps its allocation.
    pub fn finish(&mut self) -> Value {
        let value = Value(Arc::from(self.bytes.as_slice()));
        self.bytes.clear();
        self.count = 0;
        value
    }
}

/// Checks that the whole value consists of commands that this version knows.
#[inline]
pub(crate) fn validate(value: &Value) -> Result<(), Malformed> {
    let mut from = Reader::new(&value.0);
    while !from.is_empty() {
        command(&mut from)?;
    }
    Ok(())
}

/// Returns the commands of a value in order, up to the first that does not decode. A replica halts
/// instead of applying a value that has such a command.
#[inline]
pub fn commands(value: &Value) -> impl Iterator<Item = Command<'_>> {
    Commands(Reader::new(&value.0))
}

/// Unlike a closure, its `next` can be forced inline, so the commands stay in registers.
struct Commands<'a>(Reader<'a>);

impl<'a> Iterator for Commands<'a> {
    type Item = Command<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Command<'a>> {
        let command = command(&mut self.0).ok();
        if command.is_none() {
            self.0 = Reader::new(&[]);
        }
        command
    }
}

// Inlined into `validate`, this only checks bounds and builds no command.
#[inline(always)]
fn command<'a>(from: &mut Reader<'a>) -> Result<Command<'a>, Malformed> {
    match from.u8()? {
        REGISTER => Ok(Command::Register {
            nonce: from.u64()?,
            origin: Origin {
                node: from.node()?,
                incarnation: Incarnation(from.counter("incarnation")?),
                client: ClientAddr(from.u64()?),
            },
        }),
        APPLY => Ok(Command::Apply {
            session: SessionId(from.u64()?),
            sequence: Sequence(from.counter("sequence")?),
            answered_below: Sequence(from.counter("sequence")?),
            operation: from.bytes()?,
        }),
        _ => Err(Malformed::Unknown("kind of command")),
    }
}

#[cfg(test)]
impl Value {
    /// Returns a valid batch that holds `operation` for a session that does not exist.
    pub(crate) fn with_operation(operation: &[u8]) -> Self {
        let mut batch = BatchBuilder::new();
        batch.push_apply(SessionId(0), Sequence(0), Sequence(0), operation);
        batch.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;

    const ORIGIN: Origin = Origin {
        node: NodeId(1),
        incarnation: Incarnation(2),
        client: ClientAddr(3),
    };

    const REGISTRATION: Command<'_> = Command::Register {
        nonce: 5,
        origin: ORIGIN,
    };

    #[test]
    fn batch_round_trips() {
        let mut batch = BatchBuilder::new();
        batch.push_register(5, ORIGIN);
        batch.push_apply(SessionId(1), Sequence(2), Sequence(1), b"op");
        assert_eq!(
            (batch.len(), batch.encoded_len()),
            (2, REGISTER_BYTES + apply_bytes(2))
        );
        let value = batch.finish();
        assert!(batch.is_empty());
        let found: Vec<_> = commands(&value).collect();
        let apply = Command::Apply {
            session: SessionId(1),
            sequence: Sequence(2),
            answered_below: Sequence(1),
            operation: b"op",
        };
        assert_eq!(found, [REGISTRATION, apply]);
    }

    #[test]
    fn noop_has_no_commands() {
        assert_eq!(commands(&Value::noop()).count(), 0);
        assert!(BatchBuilder::new().finish().is_noop());
    }

    #[test]
    fn truncated_batch_yields_its_complete_commands() {
        let mut batch = BatchBuilder::new();
        batch.push_register(5, ORIGIN);
        batch.push_register(6, ORIGIN);
        let bytes = batch.finish().0;
        let cut = Value(Arc::from(&bytes[..bytes.len() - 1]));
        assert_eq!(commands(&cut).collect::<Vec<_>>(), [REGISTRATION]);
    }
}
