//! The state machine: string keys and values, with the semantics of the Redis commands.

mod command;
mod merger;
mod operation;
mod response;

pub use command::{Command, Condition};
pub use merger::CommandMerger;
pub use operation::Operation;
use operation::{Mode, Parsed};
pub use response::{CommandError, Response};
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{KEY_MAX, KeyValue};
use synod_engine::state_machine::StateMachine;

/// The longest key, in bytes.
pub const MAX_KEY_BYTES: usize = KEY_MAX;
/// The longest value, in bytes.
pub const MAX_VALUE_BYTES: usize = 1 << 20;

/// The bytes of responses after which a pipeline stops.
const PIPELINE_RESULT_BYTES: usize = 256 << 10;
/// The bytes of responses after which a transaction returns no further values.
const TRANSACTION_RESULT_BYTES: usize = 8 << 20;

/// The replicated state. Its operations are [`Operation`]s, and its results are [`Response`]s.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Store(KeyValue);

impl Store {
    /// Returns the keys and values.
    #[must_use]
    pub const fn entries(&self) -> &KeyValue {
        &self.0
    }

    /// Appends the response of a read-only command.
    fn query(&self, command: &Command<'_>, result: &mut Vec<u8>) {
        let response = match command {
            Command::Get { .. } if result.len() >= TRANSACTION_RESULT_BYTES => {
                Response::Error(CommandError::ReplyTooLarge)
            }
            Command::Get { key } => self.0.get(key).map_or(Response::Nil, Response::Value),
            Command::Exists { keys } => {
                count(keys.iter().filter(|key| self.0.get(key).is_some()).count())
            }
            _ => Response::Error(CommandError::Malformed),
        };
        response.encode(result);
    }

    fn execute(&mut self, command: &Command<'_>, result: &mut Vec<u8>) {
        let response = match *command {
            Command::Get { .. } | Command::Exists { .. } => return self.query(command, result),
            Command::Set {
                key,
                value,
                condition,
            } => self.set(key, value, condition),
            Command::Delete { ref keys } => {
                Ok(count(keys.iter().filter(|key| self.0.delete(key)).count()))
            }
            Command::Increment { key, by } => self.increment(key, by),
            Command::Append { key, suffix } => self.append(key, suffix),
        };
        response.unwrap_or_else(Response::Error).encode(result);
    }

    fn set(
        &mut self,
        key: &[u8],
        value: &[u8],
        condition: Condition<'_>,
    ) -> Result<Response<'static>, CommandError> {
        check_lengths(key, value.len())?;
        let holds = match condition {
            Condition::Always => true,
            Condition::Absent => self.0.get(key).is_none(),
            Condition::Present => self.0.get(key).is_some(),
            Condition::Equals(expected) => self.0.get(key) == Some(expected),
        };
        if !holds {
            return Ok(Response::Nil);
        }
        self.0.put(key, value);
        Ok(Response::Ok)
    }

    fn increment(&mut self, key: &[u8], by: i64) -> Result<Response<'static>, CommandError> {
        check_lengths(key, 0)?;
        let old = self
            .0
            .get(key)
            .map_or(Some(0), parse_integer)
            .ok_or(CommandError::NotAnInteger)?;
        let new = old.checked_add(by).ok_or(CommandError::Overflow)?;
        self.0.put(key, new.to_string().as_bytes());
        Ok(Response::Integer(new))
    }

    fn append(&mut self, key: &[u8], suffix: &[u8]) -> Result<Response<'static>, CommandError> {
        let length = self.0.get(key).map_or(0, <[u8]>::len) + suffix.len();
        check_lengths(key, length)?;
        self.0.append(key, suffix);
        Ok(count(length))
    }
}

impl StateMachine for Store {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        run(operation, result, |command, result| {
            self.execute(command, result)
        });
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        run(operation, result, |command, result| {
            self.query(command, result)
        });
    }

    fn digest(&self) -> u64 {
        self.0.digest()
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        self.0.save(piece, out)
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        KeyValue::load(bytes).map(Self)
    }

    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        let mut entries = partial.take().map(|store| store.0);
        let consumed = self.0.load_piece(&mut entries, bytes, is_last);
        *partial = entries.map(Self);
        consumed
    }
}

/// Runs the commands of an operation. If any is malformed, none runs.
fn run(
    operation: &[u8],
    result: &mut Vec<u8>,
    mut execute: impl FnMut(&Command<'_>, &mut Vec<u8>),
) {
    let Some(Parsed { mode, commands }) = Parsed::decode(operation) else {
        return Response::Error(CommandError::Malformed).encode(result);
    };
    for command in &commands {
        execute(command, result);
        if mode == Mode::Pipeline && result.len() >= PIPELINE_RESULT_BYTES {
            break;
        }
    }
}

/// Parses the canonical decimal form of an integer, which is the only one that Redis takes.
pub(crate) fn parse_integer(text: &[u8]) -> Option<i64> {
    let number = std::str::from_utf8(text).ok()?.parse().ok()?;
    matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]).then_some(number)
}

fn count(count: usize) -> Response<'static> {
    Response::Integer(i64::try_from(count).unwrap_or(i64::MAX))
}

const fn check_lengths(key: &[u8], value_bytes: usize) -> Result<(), CommandError> {
    if key.len() > MAX_KEY_BYTES {
        Err(CommandError::KeyTooLong)
    } else if value_bytes > MAX_VALUE_BYTES {
        Err(CommandError::ValueTooLong)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn apply(store: &mut Store, operation: &[u8]) -> Vec<u8> {
        let mut result = Vec::new();
        store.apply(CommandPosition::default(), operation, &mut result);
        result
    }

    #[test]
    fn the_encoding_of_stored_commands_never_changes() {
        let mut operation = Operation::transaction();
        operation.push(&Command::Set {
            key: b"k",
            value: b"1",
            condition: Condition::Always,
        });
        operation.push(&Command::Set {
            key: b"k",
            value: b"2",
            condition: Condition::Absent,
        });
        operation.push(&Command::Set {
            key: b"k",
            value: b"3",
            condition: Condition::Present,
        });
        operation.push(&Command::Set {
            key: b"k",
            value: b"4",
            condition: Condition::Equals(b"3"),
        });
        operation.push(&Command::Increment { key: b"k", by: -1 });
        operation.push(&Command::Append {
            key: b"k",
            suffix: b"x",
        });
        operation.push(&Command::Get { key: b"k" });
        operation.push(&Command::Exists {
            keys: vec![b"k", b"k"],
        });
        operation.push(&Command::Delete { keys: vec![b"k"] });
        let stored = b"\x01\x03\x01k\x011\x04\x01k\x012\x05\x01k\x013\x06\x01k\x014\x013\
            \x08\x01k\x08\xff\xff\xff\xff\xff\xff\xff\xff\x09\x01k\x01x\x01\x01k\x02\x02\x01k\x01k\x07\x01\x01k";
        assert_eq!(operation.as_bytes(), stored);
        let result = apply(&mut Store::default(), stored);
        use Response::{Integer, Nil, Ok, Value};
        let expected = [
            Ok,
            Nil,
            Ok,
            Ok,
            Integer(3),
            Integer(2),
            Value(b"3x"),
            Integer(2),
            Integer(1),
        ];
        assert_eq!(Response::all(&result).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn a_pipeline_stops_at_its_limit_and_a_transaction_runs_whole() {
        let (mut store, value) = (Store::default(), vec![0; MAX_VALUE_BYTES]);
        store.0.put(b"k", &value);
        for (mut operation, responses) in
            [(Operation::pipeline(), 1), (Operation::transaction(), 10)]
        {
            (0..9).for_each(|_| operation.push(&Command::Get { key: b"k" }));
            operation.push(&Command::Append {
                key: b"k",
                suffix: b"x",
            });
            let result = apply(&mut store, operation.as_bytes());
            assert_eq!(Response::all(&result).count(), responses);
            let errors =
                [CommandError::ReplyTooLarge, CommandError::ValueTooLong].map(Response::Error);
            assert!(responses == 1 || Response::all(&result).skip(8).eq(errors));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4000))]

        #[test]
        fn any_operation_gets_responses_and_a_malformed_one_changes_nothing(
            operation in prop::collection::vec(prop_oneof![4 => 0u8..3, 4 => 0u8..11, 1 => any::<u8>()], 0..24),
        ) {
            let mut store = Store::default();
            let result = apply(&mut store, &operation);
            let mut again = Vec::new();
            Response::all(&result).for_each(|response| response.encode(&mut again));
            prop_assert_eq!(&again, &result);
            if Parsed::decode(&operation).is_none() {
                prop_assert_eq!(Response::first(&result), Some(Response::Error(CommandError::Malformed)));
                prop_assert_eq!(store, Store::default());
            }
        }
    }
}
