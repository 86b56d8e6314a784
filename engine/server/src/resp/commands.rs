//! The names and the arguments of the RESP commands.

use super::error::RequestError;
use crate::store::{Command, CommandError, Condition, parse_integer};

/// A command with valid arguments.
pub(super) enum Request<'a> {
    Store(Command<'a>),
    Ping(Option<&'a [u8]>),
    Echo(&'a [u8]),
    Info,
    Auth(Login<'a>),
    Hello {
        version: Option<&'a [u8]>,
        login: Option<Login<'a>>,
    },
    Multi,
    Exec,
    Discard,
    Quit,
    /// A command that clients send when they connect, and that changes nothing here.
    Accepted,
    ConfigGet(&'a [u8]),
    /// The start of an HTTP request. A web page could otherwise smuggle commands in a request's body.
    Http,
}

pub(super) struct Login<'a> {
    pub user: &'a [u8],
    pub password: &'a [u8],
}

pub(super) const DEFAULT_USER: &[u8] = b"default";

/// Returns the request, or its error reply.
pub(super) fn interpret<'a>(
    name: &[u8],
    arguments: &[&'a [u8]],
) -> Result<Request<'a>, RequestError> {
    let mut upper = [0; 8];
    let upper = upper.get_mut(..name.len()).unwrap_or_default();
    upper
        .iter_mut()
        .zip(name)
        .for_each(|(upper, byte)| *upper = byte.to_ascii_uppercase());
    let integer = |text| parse_integer(text).ok_or(CommandError::NotAnInteger);
    let increment = |key, by: Option<i64>| match by {
        Some(by) => Ok(Request::Store(Command::Increment { key, by })),
        None => Err(CommandError::Overflow),
    };
    Ok(match (&*upper, arguments) {
        (b"GET", &[key]) => Request::Store(Command::Get { key }),
        (b"SET", &[key, value, ref options @ ..]) => Request::Store(Command::Set {
            key,
            value,
            condition: condition(options)?,
        }),
        (b"DEL", keys @ [_, ..]) => Request::Store(Command::Delete {
            keys: keys.to_vec(),
        }),
        (b"EXISTS", keys @ [_, ..]) => Request::Store(Command::Exists {
            keys: keys.to_vec(),
        }),
        (b"APPEND", &[key, suffix]) => Request::Store(Command::Append { key, suffix }),
        (b"INCR", &[key]) => increment(key, Some(1))?,
        (b"DECR", &[key]) => increment(key, Some(-1))?,
        (b"INCRBY", &[key, by]) => increment(key, Some(integer(by)?))?,
        (b"DECRBY", &[key, by]) => increment(key, integer(by)?.checked_neg())?,
        (b"PING", [] | [_]) => Request::Ping(arguments.first().copied()),
        (b"ECHO", &[text]) => Request::Echo(text),
        (b"INFO", _) => Request::Info,
        (b"AUTH", &[password]) => Request::Auth(Login {
            user: DEFAULT_USER,
            password,
        }),
        (b"AUTH", &[user, password]) => Request::Auth(Login { user, password }),
        (b"HELLO", _) => hello(arguments)?,
        (b"MULTI", []) => Request::Multi,
        (b"EXEC", []) => Request::Exec,
        (b"DISCARD", []) => Request::Discard,
        (b"QUIT", _) => Request::Quit,
        (b"SELECT", [b"0"]) => Request::Accepted,
        (b"SELECT", [_]) => return Err(RequestError::Database),
        (b"CLIENT", [action, _, ..]) if is(action, "SETNAME") || is(action, "SETINFO") => {
            Request::Accepted
        }
        (b"CONFIG", &[action, name]) if is(action, "GET") => Request::ConfigGet(name),
        (b"CLIENT" | b"CONFIG", [action, ..]) => {
            return Err(RequestError::UnknownSubcommand(shown(action)));
        }
        (b"POST" | b"HOST:", _) => Request::Http,
        (
            b"GET" | b"SET" | b"DEL" | b"EXISTS" | b"APPEND" | b"INCR" | b"DECR" | b"INCRBY"
            | b"DECRBY" | b"PING" | b"ECHO" | b"AUTH" | b"MULTI" | b"EXEC" | b"DISCARD" | b"SELECT",
            _,
        ) => return Err(RequestError::Arity(shown(name).to_lowercase())),
        _ => return Err(RequestError::UnknownCommand(shown(name))),
    })
}

fn condition<'a>(options: &[&'a [u8]]) -> Result<Condition<'a>, RequestError> {
    match *options {
        [] => Ok(Condition::Always),
        [option] if is(option, "NX") => Ok(Condition::Absent),
        [option] if is(option, "XX") => Ok(Condition::Present),
        [option, expected] if is(option, "IFEQ") => Ok(Condition::Equals(expected)),
        _ => Err(RequestError::SetOption),
    }
}

fn hello<'a>(arguments: &[&'a [u8]]) -> Result<Request<'a>, RequestError> {
    let (version, mut options) = (
        arguments.first().copied(),
        arguments.get(1..).unwrap_or_default(),
    );
    let mut login = None;
    loop {
        options = match *options {
            [] => return Ok(Request::Hello { version, login }),
            [option, user, password, ref rest @ ..] if is(option, "AUTH") => {
                login = Some(Login { user, password });
                rest
            }
            [option, _, ref rest @ ..] if is(option, "SETNAME") => rest,
            _ => return Err(RequestError::Syntax),
        };
    }
}

fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

/// Returns a client's word in a form that is safe in an error reply.
fn shown(word: &[u8]) -> String {
    word[..word.len().min(64)].escape_ascii().to_string()
}
