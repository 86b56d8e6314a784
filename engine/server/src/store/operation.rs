//! Operations, and their encoding in the log.
//!
//! An operation is a mode (0 pipeline, 1 transaction) and then its commands. A command is a kind and
//! its fields. A field is a length and that many bytes, and a list of keys starts with its count.
//! Lengths and counts are LEB128 numbers. From kind 10 on, a command is always a list of fields, and a
//! field that holds a number has 8 little-endian bytes. Mode 2 belongs to [`effects`](super::effects).

use synod_host::Call;

use super::clock::Tick;
use super::command::{Command, Condition, Effect, ExpiryCondition, FeatureLevel, Lifetime, Script};

const GET: u8 = 1;
const EXISTS: u8 = 2;
const SET: u8 = 3;
const SET_IF_ABSENT: u8 = 4;
const SET_IF_PRESENT: u8 = 5;
const SET_IF_EQUAL: u8 = 6;
const DELETE: u8 = 7;
const INCREMENT: u8 = 8;
const APPEND: u8 = 9;
const SET_WITH_LIFETIME: u8 = 10;
const SET_IF_ABSENT_COUNTED: u8 = 11;
const GET_MANY: u8 = 12;
const SET_MANY: u8 = 13;
const DELETE_IF_EQUAL: u8 = 14;
const EXPIRE: u8 = 15;
const PERSIST: u8 = 16;
const TIME_TO_LIVE: u8 = 17;
const TYPE: u8 = 18;
const COUNT_KEYS: u8 = 19;
const KEYS: u8 = 20;
const SCAN: u8 = 21;
const REVISION: u8 = 22;
const REQUIRE_UNCHANGED: u8 = 23;
const EVAL_SOURCE: u8 = 24;
const EVAL_DIGEST: u8 = 25;
const LOAD_SCRIPT: u8 = 26;
const HAS_SCRIPTS: u8 = 27;
const FLUSH_SCRIPTS: u8 = 28;
const SET_QUOTA: u8 = 29;
const TICK: u8 = 30;
const SET_MANY_IF_ABSENT: u8 = 31;
const GET_RANGE: u8 = 32;
const LENGTH: u8 = 33;
const GET_AND_DELETE: u8 = 34;
const RENAME: u8 = 35;
const DELETE_ALL: u8 = 36;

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
    /// The number of commands up to the last one that reads the store's clock.
    clock_reads_below: usize,
    /// The number of commands up to the last one whose response may be long.
    values_below: usize,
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
            clock_reads_below: 0,
            values_below: 0,
        }
    }

    /// Appends a command.
    pub fn push(&mut self, command: &Command<'_>) {
        self.starts.push(self.bytes.len());
        match *command {
            Command::Get { key } => self.put(GET, None, &[key]),
            Command::Exists { ref keys } => self.put(EXISTS, Some(keys.len()), keys),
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
            Command::SetWithLifetime {
                key,
                value,
                condition,
                lifetime,
                returns_old,
            } => {
                let (condition, old) = match condition {
                    Condition::Always => (SET, [].as_slice()),
                    Condition::Absent => (SET_IF_ABSENT, [].as_slice()),
                    Condition::Present => (SET_IF_PRESENT, [].as_slice()),
                    Condition::Equals(old) => (SET_IF_EQUAL, old),
                };
                let (lifetime, millis) = match lifetime {
                    Lifetime::Unlimited => (0, 0),
                    Lifetime::Unchanged => (1, 0),
                    Lifetime::Millis(millis) => (2, millis),
                };
                let options = [condition, lifetime, returns_old.into()];
                self.put_list(
                    SET_WITH_LIFETIME,
                    &[key, value, &options, old, &millis.to_le_bytes()],
                );
            }
            Command::SetIfAbsent { key, value } => {
                self.put_list(SET_IF_ABSENT_COUNTED, &[key, value])
            }
            Command::GetMany { ref keys } => self.put_list(GET_MANY, keys),
            Command::SetMany { ref pairs } => self.put_list(SET_MANY, pairs.as_flattened()),
            Command::DeleteIfEqual { key, value } => self.put_list(DELETE_IF_EQUAL, &[key, value]),
            Command::Expire {
                key,
                millis,
                condition,
            } => {
                self.put_list(EXPIRE, &[key, &millis.to_le_bytes(), &[condition.0]]);
            }
            Command::Persist { key } => self.put_list(PERSIST, &[key]),
            Command::TimeToLive { key, unit_millis } => {
                self.put_list(TIME_TO_LIVE, &[key, &unit_millis.get().to_le_bytes()]);
            }
            Command::Type { key } => self.put_list(TYPE, &[key]),
            Command::CountKeys => self.put_list(COUNT_KEYS, &[]),
            Command::Keys { pattern } => self.put_list(KEYS, &[pattern]),
            Command::Scan {
                cursor,
                pattern,
                count,
            } => {
                self.put_list(
                    SCAN,
                    &[&cursor.to_le_bytes(), pattern, &count.to_le_bytes()],
                );
            }
            Command::Revision => self.put_list(REVISION, &[]),
            Command::RequireUnchanged { key, since } => {
                self.put_list(REQUIRE_UNCHANGED, &[key, &since.to_le_bytes()]);
            }
            Command::Eval {
                script,
                ref keys,
                ref arguments,
            } => {
                let (kind, script) = match script {
                    Script::Source(source) => (EVAL_SOURCE, source),
                    Script::Digest(digest) => (EVAL_DIGEST, digest),
                };
                let count = (keys.len() as u64).to_le_bytes();
                self.put_list(kind, &[&[script, &count], &keys[..], arguments].concat());
            }
            Command::LoadScript { source } => self.put_list(LOAD_SCRIPT, &[source]),
            Command::HasScripts { ref digests } => self.put_list(HAS_SCRIPTS, digests),
            Command::FlushScripts => self.put_list(FLUSH_SCRIPTS, &[]),
            Command::SetQuota { bytes } => self.put_list(SET_QUOTA, &[&bytes.to_le_bytes()]),
            Command::Tick(Tick {
                after,
                millis,
                revision,
            }) => {
                let [after, millis, revision] = [after, millis, revision].map(u64::to_le_bytes);
                self.put_list(TICK, &[&after, &millis, &revision]);
            }
            Command::SetManyIfAbsent { ref pairs } => {
                self.put_list(SET_MANY_IF_ABSENT, pairs.as_flattened())
            }
            Command::GetRange { key, first, last } => {
                self.put_list(GET_RANGE, &[key, &first.to_le_bytes(), &last.to_le_bytes()])
            }
            Command::Length { key } => self.put_list(LENGTH, &[key]),
            Command::GetAndDelete { key } => self.put_list(GET_AND_DELETE, &[key]),
            Command::Rename { key, new_key } => self.put_list(RENAME, &[key, new_key]),
            Command::DeleteAll => self.put_list(DELETE_ALL, &[]),
        }
        if command.effect() != Effect::Reads {
            self.writes_below = self.starts.len();
        }
        if command.reads_clock() {
            self.clock_reads_below = self.starts.len();
        }
        if command.returns_values() {
            self.values_below = self.starts.len();
        }
    }

    /// Whether a response may be long.
    pub(crate) const fn returns_values(&self) -> bool {
        self.values_below > 0
    }

    /// Whether this is a write that reads the store's clock.
    pub(crate) const fn needs_tick(&self) -> bool {
        self.writes_below > 0 && self.clock_reads_below > 0
    }

    /// Whether no command does more than read or remove keys.
    pub(crate) fn only_removes(&self) -> bool {
        let mut commands = Parsed::decode(&self.bytes)
            .into_iter()
            .flat_map(|it| it.commands);
        commands.all(|it| it.effect() <= Effect::Removes)
    }

    /// Returns the operation with this encoding, unless it is malformed.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let parsed = Parsed::decode(bytes)?;
        let mut operation = Self::new(parsed.mode);
        parsed.commands.iter().for_each(|it| operation.push(it));
        Some(operation)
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
        self.values_below = self.values_below.saturating_sub(count);
        self.writes_below = self.writes_below.saturating_sub(count);
        self.clock_reads_below = self.clock_reads_below.saturating_sub(count);
    }

    /// Keeps only the first `count` commands.
    pub(super) fn truncate(&mut self, count: usize) {
        self.bytes
            .truncate(self.starts.get(count).copied().unwrap_or(usize::MAX));
        self.starts.truncate(count);
        self.writes_below = self.writes_below.min(count);
        self.clock_reads_below = self.clock_reads_below.min(count);
    }

    fn put_list(&mut self, kind: u8, fields: &[&[u8]]) {
        self.put(kind, Some(fields.len()), fields);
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
    /// Whether this is a transaction of which the quota could refuse one write, and not another.
    pub(super) fn may_fail_halfway(&self) -> bool {
        let writes = || {
            self.commands
                .iter()
                .filter(|it| it.effect() != Effect::Reads)
        };
        self.mode == Mode::Transaction && writes().count() > 1 && writes().any(Command::may_grow)
    }

    pub(super) fn level(&self) -> FeatureLevel {
        self.commands
            .iter()
            .map(Command::level)
            .max()
            .unwrap_or_default()
    }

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

/// Returns the commands of a pipeline or a transaction, up to the first malformed one.
pub(super) fn commands_of(operation: &[u8]) -> impl Iterator<Item = Command<'_>> {
    let mut rest = match operation {
        [0 | 1, rest @ ..] => rest,
        _ => &[],
    };
    std::iter::from_fn(move || take_command(*rest.split_off_first()?, &mut rest))
}

/// Returns the command of a pipeline or a transaction that has exactly one.
pub(super) fn only_command(operation: &[u8]) -> Option<Command<'_>> {
    let [0 | 1, kind, rest @ ..] = operation else {
        return None;
    };
    let mut rest = rest;
    take_command(*kind, &mut rest).filter(|_| rest.is_empty())
}

/// Whether a pipeline or a transaction has a command that needs Lua.
pub(crate) fn has_script(operation: &[u8]) -> bool {
    commands_of(operation).any(|it| matches!(it, Command::Eval { .. } | Command::LoadScript { .. }))
}

fn take_command<'a>(kind: u8, rest: &mut &'a [u8]) -> Option<Command<'a>> {
    if let EXISTS | DELETE | SET_WITH_LIFETIME.. = kind {
        let fields = (0..take_number(rest)?).map(|_| take_field(rest));
        return from_list(kind, fields.collect::<Option<_>>()?);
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

fn from_list(kind: u8, fields: Vec<&[u8]>) -> Option<Command<'_>> {
    let number = |field: &[u8]| field.try_into().ok().map(u64::from_le_bytes);
    Some(match (kind, &fields[..]) {
        (EXISTS, _) => Command::Exists { keys: fields },
        (DELETE, _) => Command::Delete { keys: fields },
        (SET_WITH_LIFETIME, &[key, value, &[condition, lifetime, returns_old], old, millis]) => {
            Command::SetWithLifetime {
                key,
                value,
                condition: match condition {
                    SET => Condition::Always,
                    SET_IF_ABSENT => Condition::Absent,
                    SET_IF_PRESENT => Condition::Present,
                    SET_IF_EQUAL => Condition::Equals(old),
                    _ => return None,
                },
                lifetime: match lifetime {
                    0 => Lifetime::Unlimited,
                    1 => Lifetime::Unchanged,
                    2 => Lifetime::Millis(number(millis)?),
                    _ => return None,
                },
                returns_old: returns_old != 0,
            }
        }
        (SET_IF_ABSENT_COUNTED, &[key, value]) => Command::SetIfAbsent { key, value },
        (GET_MANY, _) => Command::GetMany { keys: fields },
        (SET_MANY, fields) => match fields.as_chunks() {
            (pairs, []) => Command::SetMany {
                pairs: pairs.to_vec(),
            },
            _ => return None,
        },
        (DELETE_IF_EQUAL, &[key, value]) => Command::DeleteIfEqual { key, value },
        (EXPIRE, &[key, millis, &[condition]]) => Command::Expire {
            key,
            millis: number(millis)?,
            condition: ExpiryCondition(condition),
        },
        (PERSIST, &[key]) => Command::Persist { key },
        (TIME_TO_LIVE, &[key, unit]) => Command::TimeToLive {
            key,
            unit_millis: number(unit)?.try_into().ok()?,
        },
        (TYPE, &[key]) => Command::Type { key },
        (COUNT_KEYS, []) => Command::CountKeys,
        (KEYS, &[pattern]) => Command::Keys { pattern },
        (SCAN, &[cursor, pattern, count]) => Command::Scan {
            cursor: number(cursor)?,
            pattern,
            count: number(count)?,
        },
        (REVISION, []) => Command::Revision,
        (REQUIRE_UNCHANGED, &[key, since]) => Command::RequireUnchanged {
            key,
            since: number(since)?,
        },
        (EVAL_SOURCE | EVAL_DIGEST, &[script, count, ref rest @ ..]) => {
            let (keys, arguments) = rest.split_at_checked(number(count)?.try_into().ok()?)?;
            Command::Eval {
                script: match kind {
                    EVAL_SOURCE => Script::Source(script),
                    _ => Script::Digest(script),
                },
                keys: keys.to_vec(),
                arguments: arguments.to_vec(),
            }
        }
        (LOAD_SCRIPT, &[source]) => Command::LoadScript { source },
        (HAS_SCRIPTS, _) => Command::HasScripts { digests: fields },
        (FLUSH_SCRIPTS, []) => Command::FlushScripts,
        (SET_QUOTA, &[bytes]) => Command::SetQuota {
            bytes: number(bytes)?,
        },
        (TICK, &[after, millis, revision]) => Command::Tick(Tick {
            after: number(after)?,
            millis: number(millis)?,
            revision: number(revision)?,
        }),
        (SET_MANY_IF_ABSENT, fields) if fields.len().is_multiple_of(2) => {
            Command::SetManyIfAbsent {
                pairs: fields.as_chunks().0.to_vec(),
            }
        }
        (GET_RANGE, &[key, first, last]) => Command::GetRange {
            key,
            first: number(first)?.cast_signed(),
            last: number(last)?.cast_signed(),
        },
        (LENGTH, &[key]) => Command::Length { key },
        (GET_AND_DELETE, &[key]) => Command::GetAndDelete { key },
        (RENAME, &[key, new_key]) => Command::Rename { key, new_key },
        (DELETE_ALL, []) => Command::DeleteAll,
        _ => return None,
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
