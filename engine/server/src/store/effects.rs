//! The form in which an operation with scripts enters the log from machine version 2 on.
//!
//! | field | bytes |
//! |---|---|
//! | the mode, 2 | 1 |
//! | the digest of the state on which the operation has run | 8, little-endian |
//! | the number of its commands if it is a transaction, and otherwise 0 | 4, little-endian |
//! | its result | a field |
//! | its writes, as a transaction without `Eval` | the rest |

use super::command::{Command, Effect};
use super::limits::Allowance;
use super::operation::{Parsed, put_field, take_field};
use super::{Response, StateMachine, Store, updates};

const MODE: u8 = 2;
/// The longest result that a cluster takes when it is low on disk space.
const SMALL_RESULT_BYTES: usize = 4 << 10;
const OUTDATED: &[u8] = b"TRYAGAIN the state has changed since the script ran, so it had no effect";
/// The most commands whose failure is reported, because a client could send this form too.
const MAX_FAILURES: u32 = 1 << 16;

/// What an operation has done when the leader ran it.
pub(super) struct Effects<'a> {
    pub digest: u64,
    pub transaction_commands: u32,
    pub result: &'a [u8],
    pub writes: &'a [u8],
}

impl<'a> Effects<'a> {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(20 + self.result.len() + self.writes.len());
        bytes.push(MODE);
        bytes.extend(self.digest.to_le_bytes());
        bytes.extend(self.transaction_commands.to_le_bytes());
        put_field(&mut bytes, self.result);
        bytes.extend(self.writes);
        bytes
    }

    #[inline]
    pub(super) fn decode(operation: &'a [u8]) -> Option<Self> {
        let (digest, rest) = operation.strip_prefix(&[MODE])?.split_first_chunk()?;
        let (commands, mut rest) = rest.split_first_chunk()?;
        Some(Self {
            digest: u64::from_le_bytes(*digest),
            transaction_commands: u32::from_le_bytes(*commands),
            result: take_field(&mut rest)?,
            writes: rest,
        })
    }

    /// Applies the writes if `store` is in the state that the operation has read. It always is, unless a
    /// session has skipped an earlier command of the slot. A pipeline then gets no response.
    pub(super) fn apply(&self, store: &mut Store, result: &mut Vec<u8>) {
        if store.digest() != self.digest {
            let failures = 0..self.transaction_commands.min(MAX_FAILURES);
            return failures.for_each(|_| Response::Failure(OUTDATED).encode(result));
        }
        let (mut allowance, start) = (Allowance::default(), result.len());
        for command in self.commands() {
            match command {
                Command::LoadScript { source } => store.cache_script(source),
                Command::Eval { .. } => {}
                _ => _ = updates::execute(store, &command, &mut allowance, result),
            }
            result.truncate(start);
        }
        result.extend_from_slice(self.result);
    }

    pub(super) fn frees_space(&self) -> bool {
        self.result.len() <= SMALL_RESULT_BYTES
            && self.commands().all(|it| it.effect() == Effect::Removes)
    }

    fn commands(&self) -> impl Iterator<Item = Command<'a>> {
        Parsed::decode(self.writes)
            .into_iter()
            .flat_map(|it| it.commands)
    }
}
