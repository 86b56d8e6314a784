//! The words of the commands on keys, as RESP clients and scripts write them.

use std::num::NonZeroU64;

use super::command::{Command, Condition, ExpiryCondition, Lifetime, Script};
use super::{CommandError, Response, parse_integer};

const MILLISECOND: NonZeroU64 = NonZeroU64::MIN;
const SECOND: NonZeroU64 = NonZeroU64::new(1000).expect("it is not 0");
/// The longest time to live, in milliseconds: over 100 million years.
const MAX_LIFETIME_MILLIS: i64 = i64::MAX / 2;
/// The keys that a `SCAN` without `COUNT` examines.
const DEFAULT_SCAN_COUNT: u64 = 10;

/// The reason why words are no command. Clients parse the first word of its text.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SyntaxError {
    #[error("ERR unknown command '{0}'")]
    UnknownCommand(String),
    #[error("ERR unknown subcommand '{0}'")]
    UnknownSubcommand(String),
    #[error("ERR wrong number of arguments for '{0}' command")]
    Arity(String),
    #[error("ERR {0}")]
    Argument(#[from] CommandError),
    #[error("ERR syntax error")]
    Options,
    #[error("ERR invalid expire time")]
    Lifetime,
    #[error("ERR the cluster does not trust wall clocks; use EX, PX, EXPIRE or PEXPIRE")]
    AbsoluteTime,
    #[error("ERR invalid cursor")]
    Cursor,
    #[error("ERR the number of keys must be between 0 and the number of arguments")]
    KeyCount,
}

/// A command's entry in the reply to `COMMAND`.
pub(crate) struct CommandInfo {
    pub name: &'static str,
    /// The number of words, including the name. If it is negative, the command takes at least that many.
    pub arity: i64,
    pub flags: &'static [&'static str],
    /// The first key, the last key (counted from the end if negative), and the step between keys.
    pub keys: [i64; 3],
}

impl CommandInfo {
    pub(crate) const fn new(
        name: &'static str,
        arity: i64,
        flags: &'static [&'static str],
        keys: [i64; 3],
    ) -> Self {
        Self {
            name,
            arity,
            flags,
            keys,
        }
    }
}

const READS: &[&str] = &["readonly"];
const REMOVES: &[&str] = &["write"];
const GROWS: &[&str] = &["write", "denyoom"];
pub(crate) const NO_KEYS: [i64; 3] = [0, 0, 0];
const ONE_KEY: [i64; 3] = [1, 1, 1];
pub(crate) const ALL_KEYS: [i64; 3] = [1, -1, 1];

/// The commands that [`parse`] knows.
pub(crate) const COMMANDS: &[CommandInfo] = &[
    CommandInfo::new("append", 3, GROWS, ONE_KEY),
    CommandInfo::new("dbsize", 1, READS, NO_KEYS),
    CommandInfo::new("decr", 2, GROWS, ONE_KEY),
    CommandInfo::new("decrby", 3, GROWS, ONE_KEY),
    CommandInfo::new("del", -2, REMOVES, ALL_KEYS),
    CommandInfo::new("delifeq", 3, REMOVES, ONE_KEY),
    CommandInfo::new("eval", -3, &["noscript", "movablekeys"], NO_KEYS),
    CommandInfo::new("evalsha", -3, &["noscript", "movablekeys"], NO_KEYS),
    CommandInfo::new("exists", -2, READS, ALL_KEYS),
    CommandInfo::new("expire", -3, REMOVES, ONE_KEY),
    CommandInfo::new("flushall", -1, REMOVES, NO_KEYS),
    CommandInfo::new("flushdb", -1, REMOVES, NO_KEYS),
    CommandInfo::new("get", 2, READS, ONE_KEY),
    CommandInfo::new("getdel", 2, REMOVES, ONE_KEY),
    CommandInfo::new("getrange", 4, READS, ONE_KEY),
    CommandInfo::new("incr", 2, GROWS, ONE_KEY),
    CommandInfo::new("incrby", 3, GROWS, ONE_KEY),
    CommandInfo::new("keys", 2, READS, NO_KEYS),
    CommandInfo::new("mget", -2, READS, ALL_KEYS),
    CommandInfo::new("mset", -3, GROWS, [1, -1, 2]),
    CommandInfo::new("msetnx", -3, GROWS, [1, -1, 2]),
    CommandInfo::new("persist", 2, REMOVES, ONE_KEY),
    CommandInfo::new("pexpire", -3, REMOVES, ONE_KEY),
    CommandInfo::new("psetex", 4, GROWS, ONE_KEY),
    CommandInfo::new("pttl", 2, READS, ONE_KEY),
    CommandInfo::new("rename", 3, REMOVES, [1, 2, 1]),
    CommandInfo::new("scan", -2, READS, NO_KEYS),
    CommandInfo::new("script", -2, &[], NO_KEYS),
    CommandInfo::new("set", -3, GROWS, ONE_KEY),
    CommandInfo::new("setex", 4, GROWS, ONE_KEY),
    CommandInfo::new("setnx", 3, GROWS, ONE_KEY),
    CommandInfo::new("strlen", 2, READS, ONE_KEY),
    CommandInfo::new("ttl", 2, READS, ONE_KEY),
    CommandInfo::new("type", 2, READS, ONE_KEY),
    CommandInfo::new("unlink", -2, REMOVES, ALL_KEYS),
];

/// Returns the command that `name` and `arguments` spell.
pub(crate) fn parse<'a>(name: &[u8], arguments: &[&'a [u8]]) -> Result<Command<'a>, SyntaxError> {
    let increment = |key, by| Command::Increment { key, by };
    let time_to_live = |key, unit_millis| Command::TimeToLive { key, unit_millis };
    Ok(
        match (uppercase(name, &mut Default::default()), arguments) {
            (b"GET", &[key]) => Command::Get { key },
            (b"SET", &[key, value, ref options @ ..]) => set(key, value, options)?,
            (b"SETNX", &[key, value]) => Command::SetIfAbsent { key, value },
            (b"SETEX", &[key, time, value]) => set(key, value, &[b"EX", time])?,
            (b"PSETEX", &[key, time, value]) => set(key, value, &[b"PX", time])?,
            (b"MGET", [_, ..]) => Command::GetMany {
                keys: arguments.to_vec(),
            },
            (b"MSET", [_, ..]) if arguments.len().is_multiple_of(2) => Command::SetMany {
                pairs: arguments.as_chunks().0.to_vec(),
            },
            (b"DEL" | b"UNLINK", [_, ..]) => Command::Delete {
                keys: arguments.to_vec(),
            },
            (b"MSETNX", [_, ..]) if arguments.len().is_multiple_of(2) => Command::SetManyIfAbsent {
                pairs: arguments.as_chunks().0.to_vec(),
            },
            (b"GETRANGE", &[key, first, last]) => Command::GetRange {
                key,
                first: integer(first)?,
                last: integer(last)?,
            },
            (b"STRLEN", &[key]) => Command::Length { key },
            (b"GETDEL", &[key]) => Command::GetAndDelete { key },
            (b"RENAME", &[key, new_key]) => Command::Rename { key, new_key },
            (b"FLUSHDB" | b"FLUSHALL", _) => flush_mode(arguments).map(|()| Command::DeleteAll)?,
            (b"DELIFEQ", &[key, value]) => Command::DeleteIfEqual { key, value },
            (b"EXISTS", [_, ..]) => Command::Exists {
                keys: arguments.to_vec(),
            },
            (b"APPEND", &[key, suffix]) => Command::Append { key, suffix },
            (b"INCR", &[key]) => increment(key, 1),
            (b"DECR", &[key]) => increment(key, -1),
            (b"INCRBY", &[key, by]) => increment(key, integer(by)?),
            (b"DECRBY", &[key, by]) => increment(
                key,
                integer(by)?.checked_neg().ok_or(CommandError::Overflow)?,
            ),
            (b"EXPIRE", &[key, time, ref options @ ..]) => expire(key, time, SECOND, options)?,
            (b"PEXPIRE", &[key, time, ref options @ ..]) => {
                expire(key, time, MILLISECOND, options)?
            }
            (b"EXPIREAT" | b"PEXPIREAT", _) => return Err(SyntaxError::AbsoluteTime),
            (b"PERSIST", &[key]) => Command::Persist { key },
            (b"TTL", &[key]) => time_to_live(key, SECOND),
            (b"PTTL", &[key]) => time_to_live(key, MILLISECOND),
            (b"TYPE", &[key]) => Command::Type { key },
            (b"DBSIZE", []) => Command::CountKeys,
            (b"KEYS", &[pattern]) => Command::Keys { pattern },
            (b"SCAN", &[cursor, ref options @ ..]) => scan(cursor, options)?,
            (b"EVAL", &[source, count, ref rest @ ..]) => {
                eval(Script::Source(source), count, rest)?
            }
            (b"EVALSHA", &[digest, count, ref rest @ ..]) => {
                eval(Script::Digest(digest), count, rest)?
            }
            (b"SCRIPT", &[action, ref rest @ ..]) => script(action, rest)?,
            _ if COMMANDS.iter().any(|it| is(name, it.name)) => return Err(arity(name)),
            _ => return Err(SyntaxError::UnknownCommand(shown(name))),
        },
    )
}

fn set<'a>(
    key: &'a [u8],
    value: &'a [u8],
    mut options: &[&'a [u8]],
) -> Result<Command<'a>, SyntaxError> {
    let (mut condition, mut time, mut returns_old) = (Condition::Always, None, false);
    while let Some(option) = options.split_off_first() {
        let mut argument = || {
            options
                .split_off_first()
                .copied()
                .ok_or(SyntaxError::Options)
        };
        // An option other than `IFEQ` may be repeated, but none may be combined with an alternative.
        match (uppercase(option, &mut Default::default()), condition, time) {
            (b"NX", Condition::Always | Condition::Absent, _) => condition = Condition::Absent,
            (b"XX", Condition::Always | Condition::Present, _) => condition = Condition::Present,
            (b"IFEQ", Condition::Always, _) => {
                condition = Condition::Equals(argument()?);
            }
            (b"GET", ..) => returns_old = true,
            (b"KEEPTTL", _, None | Some(None)) => time = Some(None),
            (b"EX", _, None | Some(Some((_, SECOND)))) => time = Some(Some((argument()?, SECOND))),
            (b"PX", _, None | Some(Some((_, MILLISECOND)))) => {
                time = Some(Some((argument()?, MILLISECOND)));
            }
            (b"EXAT" | b"PXAT", ..) => return Err(SyntaxError::AbsoluteTime),
            _ => return Err(SyntaxError::Options),
        }
    }
    let lifetime = match time {
        None if !returns_old => {
            return Ok(Command::Set {
                key,
                value,
                condition,
            });
        }
        None => Lifetime::Unlimited,
        Some(None) => Lifetime::Unchanged,
        Some(Some((time, unit))) => match millis(time, unit)? {
            0 => return Err(SyntaxError::Lifetime),
            millis => Lifetime::Millis(millis),
        },
    };
    Ok(Command::SetWithLifetime {
        key,
        value,
        condition,
        lifetime,
        returns_old,
    })
}

fn expire<'a>(
    key: &'a [u8],
    time: &[u8],
    unit: NonZeroU64,
    options: &[&[u8]],
) -> Result<Command<'a>, SyntaxError> {
    use ExpiryCondition as Is;
    let mut condition = Is::default();
    for option in options {
        condition = condition.and(match uppercase(option, &mut Default::default()) {
            b"NX" => Is::PERMANENT,
            b"XX" => Is::EXPIRING,
            b"GT" => Is::LONGER,
            b"LT" => Is::SHORTER,
            _ => return Err(SyntaxError::Options),
        });
    }
    if (condition.requires(Is::PERMANENT) && condition != Is::PERMANENT)
        || (condition.requires(Is::LONGER) && condition.requires(Is::SHORTER))
    {
        return Err(SyntaxError::Options);
    }
    let millis = millis(time, unit)?;
    Ok(Command::Expire {
        key,
        millis,
        condition,
    })
}

/// Converts a time to live to milliseconds. A negative one becomes 0.
fn millis(time: &[u8], unit: NonZeroU64) -> Result<u64, SyntaxError> {
    match integer(time)?.checked_mul(unit.get().cast_signed()) {
        Some(millis @ ..=MAX_LIFETIME_MILLIS) => Ok(millis.max(0).cast_unsigned()),
        _ => Err(SyntaxError::Lifetime),
    }
}

fn scan<'a>(cursor: &[u8], options: &[&'a [u8]]) -> Result<Command<'a>, SyntaxError> {
    let cursor = str::from_utf8(cursor).ok().and_then(|it| it.parse().ok());
    let mut cursor = cursor.ok_or(SyntaxError::Cursor)?;
    let (mut pattern, mut count) = (b"*".as_slice(), DEFAULT_SCAN_COUNT);
    let (options, []) = options.as_chunks() else {
        return Err(SyntaxError::Options);
    };
    for [option, argument] in options {
        match uppercase(option, &mut Default::default()) {
            b"MATCH" => pattern = argument,
            b"COUNT" if integer(argument)? > 0 => count = integer(argument)?.cast_unsigned(),
            b"TYPE" if is(argument, "string") => {}
            // No key has another type, so the scan is at its end.
            b"TYPE" => cursor = u64::MAX,
            _ => return Err(SyntaxError::Options),
        }
    }
    Ok(Command::Scan {
        cursor,
        pattern,
        count,
    })
}

fn eval<'a>(
    script: Script<'a>,
    count: &[u8],
    rest: &[&'a [u8]],
) -> Result<Command<'a>, SyntaxError> {
    let count = usize::try_from(integer(count)?).ok();
    let parts = count.and_then(|count| rest.split_at_checked(count));
    let (keys, arguments) = parts.ok_or(SyntaxError::KeyCount)?;
    Ok(Command::Eval {
        script,
        keys: keys.to_vec(),
        arguments: arguments.to_vec(),
    })
}

fn script<'a>(action: &[u8], arguments: &[&'a [u8]]) -> Result<Command<'a>, SyntaxError> {
    match (uppercase(action, &mut Default::default()), arguments) {
        (b"LOAD", &[source]) => Ok(Command::LoadScript { source }),
        (b"EXISTS", [_, ..]) => Ok(Command::HasScripts {
            digests: arguments.to_vec(),
        }),
        (b"FLUSH", _) => flush_mode(arguments).map(|()| Command::FlushScripts),
        (b"LOAD" | b"EXISTS", _) => Err(arity(&[b"script|", action].concat())),
        _ => Err(SyntaxError::UnknownSubcommand(shown(action))),
    }
}

fn flush_mode(arguments: &[&[u8]]) -> Result<(), SyntaxError> {
    match arguments {
        [] => Ok(()),
        [mode] if is(mode, "SYNC") || is(mode, "ASYNC") => Ok(()),
        _ => Err(SyntaxError::Options),
    }
}

/// Returns the reply to `TIME`: the seconds and microseconds of this node's wall clock.
pub(crate) fn time() -> Vec<u8> {
    let (now, mut items) = (
        std::time::UNIX_EPOCH.elapsed().unwrap_or_default(),
        Vec::new(),
    );
    for number in [now.as_secs(), now.subsec_micros().into()] {
        Response::Value(number.to_string().as_bytes()).encode(&mut items);
    }
    items
}

fn integer(text: &[u8]) -> Result<i64, CommandError> {
    parse_integer(text).ok_or(CommandError::NotAnInteger)
}

pub(crate) fn arity(name: &[u8]) -> SyntaxError {
    SyntaxError::Arity(shown(name).to_lowercase())
}

/// Returns `word` in upper case, or nothing if it is longer than any keyword.
pub(crate) fn uppercase<'a>(word: &[u8], buffer: &'a mut [u8; 12]) -> &'a [u8] {
    let upper = buffer.get_mut(..word.len()).unwrap_or_default();
    upper.copy_from_slice(&word[..upper.len()]);
    upper.make_ascii_uppercase();
    upper
}

pub(crate) fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

/// Returns a client's word in a form that is safe in an error reply.
pub(crate) fn shown(word: &[u8]) -> String {
    word[..word.len().min(64)].escape_ascii().to_string()
}
