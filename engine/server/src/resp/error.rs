//! The error replies of a session.

use super::session::MAX_COMMAND_BYTES;
use crate::store::CommandError;

/// The reason why a session rejects a command. Clients parse the first word of its text.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    #[error("ERR unknown command '{0}'")]
    UnknownCommand(String),
    #[error("ERR unknown subcommand '{0}'")]
    UnknownSubcommand(String),
    #[error("ERR wrong number of arguments for '{0}' command")]
    Arity(String),
    #[error("ERR {0}")]
    Argument(#[from] CommandError),
    #[error("ERR syntax error")]
    Syntax,
    #[error("ERR syntax error: SET takes only one of NX, XX and IFEQ, and keys never expire")]
    SetOption,
    #[error("ERR DB index is out of range")]
    Database,
    #[error("NOPROTO unsupported protocol version")]
    ProtocolVersion,
    #[error("NOAUTH Authentication required.")]
    Anonymous,
    #[error("NOAUTH HELLO needs the AUTH option, or an earlier AUTH")]
    AnonymousHello,
    #[error("ERR AUTH was called, but the server has no password")]
    NoPassword,
    #[error("WRONGPASS invalid username-password pair")]
    WrongPassword,
    #[error("ERR there is no transaction")]
    NoTransaction,
    #[error("ERR {0} without MULTI")]
    WithoutMulti(&'static str),
    #[error("ERR only commands on keys are allowed in a transaction")]
    InTransaction,
    #[error("ERR a transaction exceeds the limit of {MAX_COMMAND_BYTES} bytes")]
    TransactionTooLong,
    #[error("EXECABORT Transaction discarded because of previous errors.")]
    TransactionAborted,
}
