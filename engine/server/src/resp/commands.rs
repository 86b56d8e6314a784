//! The names and the arguments of the RESP commands that concern the connection or the node.

use super::discovery::Question;
use super::error::RequestError;
use crate::store::Command;
use crate::store::syntax::{
    self, ALL_KEYS, CommandInfo, NO_KEYS, SyntaxError, is, shown, uppercase,
};

/// A command with valid arguments.
pub(super) enum Request<'a> {
    Store(Command<'a>),
    Ping(Option<&'a [u8]>),
    Echo(&'a [u8]),
    Time,
    Role,
    Info {
        has_sections: bool,
    },
    Sentinel(Question),
    /// A subscription to the events of a Sentinel, of which a node has none.
    Subscribe(Vec<&'a [u8]>),
    Auth(Login<'a>),
    Hello {
        version: Option<&'a [u8]>,
        login: Option<Login<'a>>,
    },
    Multi,
    Exec,
    Discard,
    Watch(Vec<&'a [u8]>),
    Unwatch,
    /// `COMMAND` and `COMMAND INFO`, with `None` for a name that is unknown.
    CommandInfo(Vec<Option<&'static CommandInfo>>),
    CommandCount,
    CommandList,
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

const CONNECTION: &[&str] = &["noscript"];

/// The commands that [`interpret`] knows besides those of the store.
const COMMANDS: &[CommandInfo] = &[
    CommandInfo::new("auth", -2, &["noscript", "no_auth"], NO_KEYS),
    CommandInfo::new("client", -2, &[], NO_KEYS),
    CommandInfo::new("command", -1, &[], NO_KEYS),
    CommandInfo::new("config", -2, &[], NO_KEYS),
    CommandInfo::new("discard", 1, CONNECTION, NO_KEYS),
    CommandInfo::new("echo", 2, &[], NO_KEYS),
    CommandInfo::new("exec", 1, CONNECTION, NO_KEYS),
    CommandInfo::new("hello", -1, &["noscript", "no_auth"], NO_KEYS),
    CommandInfo::new("info", -1, &[], NO_KEYS),
    CommandInfo::new("multi", 1, CONNECTION, NO_KEYS),
    CommandInfo::new("ping", -1, &[], NO_KEYS),
    CommandInfo::new("quit", -1, &["noscript", "no_auth"], NO_KEYS),
    CommandInfo::new("role", 1, CONNECTION, NO_KEYS),
    CommandInfo::new("select", 2, &[], NO_KEYS),
    CommandInfo::new("sentinel", -2, CONNECTION, NO_KEYS),
    CommandInfo::new("time", 1, &[], NO_KEYS),
    CommandInfo::new("unwatch", 1, CONNECTION, NO_KEYS),
    CommandInfo::new("watch", -2, CONNECTION, ALL_KEYS),
];

pub(super) fn all_commands() -> impl Iterator<Item = &'static CommandInfo> {
    syntax::COMMANDS.iter().chain(COMMANDS)
}

/// Returns the request, or its error reply.
pub(super) fn interpret<'a>(
    name: &[u8],
    arguments: &[&'a [u8]],
) -> Result<Request<'a>, RequestError> {
    let unknown = match syntax::parse(name, arguments) {
        Err(unknown @ SyntaxError::UnknownCommand(_)) => unknown,
        parsed => return Ok(Request::Store(parsed?)),
    };
    let find = |name: &&[u8]| all_commands().find(|it| is(name, it.name));
    Ok(
        match (uppercase(name, &mut Default::default()), arguments) {
            (b"PING", [] | [_]) => Request::Ping(arguments.first().copied()),
            (b"ECHO", &[text]) => Request::Echo(text),
            (b"INFO", _) => Request::Info {
                has_sections: !arguments.is_empty(),
            },
            (b"TIME", []) => Request::Time,
            (b"ROLE", []) => Request::Role,
            (b"SENTINEL", [action, rest @ ..]) => Request::Sentinel(Question::parse(action, rest)?),
            (b"SUBSCRIBE", [_, ..])
                if arguments.iter().all(|it| matches!(it, [b'+' | b'-', ..])) =>
            {
                Request::Subscribe(arguments.to_vec())
            }
            (b"AUTH", &[password]) => Request::Auth(Login {
                user: DEFAULT_USER,
                password,
            }),
            (b"AUTH", &[user, password]) => Request::Auth(Login { user, password }),
            (b"HELLO", _) => hello(arguments)?,
            (b"MULTI", []) => Request::Multi,
            (b"EXEC", []) => Request::Exec,
            (b"DISCARD", []) => Request::Discard,
            (b"WATCH", [_, ..]) => Request::Watch(arguments.to_vec()),
            (b"UNWATCH", []) => Request::Unwatch,
            (b"COMMAND", []) => Request::CommandInfo(all_commands().map(Some).collect()),
            (b"COMMAND", [action]) if is(action, "INFO") => interpret(name, &[])?,
            (b"COMMAND", [action, names @ ..]) if is(action, "INFO") => {
                Request::CommandInfo(names.iter().map(find).collect())
            }
            (b"COMMAND", [action]) if is(action, "COUNT") => Request::CommandCount,
            (b"COMMAND", [action]) if is(action, "LIST") => Request::CommandList,
            (b"QUIT", _) => Request::Quit,
            (b"SELECT", [b"0"]) => Request::Accepted,
            (b"SELECT", [_]) => return Err(RequestError::Database),
            (b"CLIENT", [action, _, ..]) if is(action, "SETNAME") || is(action, "SETINFO") => {
                Request::Accepted
            }
            (b"CONFIG", &[action, name]) if is(action, "GET") => Request::ConfigGet(name),
            (b"CLIENT" | b"COMMAND" | b"CONFIG", [action, ..]) => {
                return Err(SyntaxError::UnknownSubcommand(shown(action)).into());
            }
            (b"POST" | b"HOST:", _) => Request::Http,
            _ if find(&name).is_some() => return Err(syntax::arity(name).into()),
            _ => return Err(unknown.into()),
        },
    )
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
            _ => return Err(SyntaxError::Options.into()),
        };
    }
}
