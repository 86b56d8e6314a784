//! The error replies of a session.

use crate::store::syntax::SyntaxError;

/// The longest command or transaction. A slot holds one of these and a pipeline before it.
pub(super) const MAX_COMMAND_BYTES: usize = 3 << 19;

/// The reason why a session rejects a command. Clients parse the first word of its text.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    #[error(transparent)]
    Syntax(#[from] SyntaxError),
    #[error(
        "ERR this command needs cluster version 3, and a newer command also machine version 2; upgrade all nodes, and run `synod-kv raise-version`"
    )]
    ClusterVersion,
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
    #[error(
        "ERR only commands on keys, scripts, UNWATCH, PING, ECHO and TIME are allowed in a transaction"
    )]
    InTransaction,
    #[error(
        "ERR a transaction, with its watched keys, exceeds the limit of {MAX_COMMAND_BYTES} bytes"
    )]
    TransactionTooLong,
    #[error("EXECABORT Transaction discarded because of previous errors.")]
    TransactionAborted,
}
