//! The state of one RESP connection, without I/O.

use redis_protocol::resp2::types::BorrowedFrame::{Array, BulkString, Integer};
use synod_host::{Call, CallError, NodeName, Secret};

use super::commands::{DEFAULT_USER, Login, Request, all_commands, interpret};
use super::discovery::{Question, SWITCH_CHANNEL};
use super::error::{MAX_COMMAND_BYTES, RequestError};
use super::reply::Replies;
use super::request::parse;
use crate::store::{Command, CommandError, FeatureLevel, Operation, Response, syntax};

/// The longest command before the client has authenticated.
const MAX_ANONYMOUS_BYTES: usize = 4 << 10;
/// The bytes at which an operation takes no further pipelined commands, and at which replies must
/// be sent.
const BATCH_BYTES: usize = 128 << 10;

/// The next thing that a session needs. Its replies must be sent first.
#[derive(Debug)]
pub(super) enum Step {
    /// More input.
    Read,
    /// Only that the replies are sent.
    Flush,
    /// The result of this call, through [`Session::complete`].
    Call(Call),
    /// The text of `INFO`, as a bulk string in the replies.
    Info { has_sections: bool },
    /// The answer to this question, in the replies.
    Sentinel(Question),
    /// The end of the connection. A refusal has a reason.
    Close(Option<String>),
}

/// The commands since `MULTI`.
struct Transaction {
    /// The conditions of the watched keys, and then the commands.
    operation: Operation,
    conditions: usize,
    /// The replies of the commands that the node answers itself, each after that many of `operation`.
    own_replies: Vec<(usize, Vec<u8>)>,
    own_bytes: usize,
    is_aborted: bool,
}

/// The purpose of the call that is in flight.
#[derive(Default)]
enum InFlight {
    #[default]
    Pipeline,
    /// The read of the revision from which these keys are watched.
    Watch(Vec<Vec<u8>>),
    Exec(Transaction),
}

pub(super) struct Session {
    pub replies: Replies,
    /// The voter to name if the call in flight is refused for disk space.
    pub full_voter: Option<NodeName>,
    password: Option<Secret>,
    is_authenticated: bool,
    id: i64,
    /// The store commands that have no reply yet.
    pipeline: Operation,
    transaction: Option<Transaction>,
    /// A condition for each watched key.
    watches: Operation,
    in_flight: InFlight,
    /// The level that the cluster is known to have. A command that needs a higher one is sent alone,
    /// because it would make a whole pipeline malformed.
    pub level: FeatureLevel,
    /// The number of commands that the client has sent.
    pub commands: u64,
    /// Whether the client has subscribed to [`SWITCH_CHANNEL`].
    pub awaits_switch: bool,
}

impl Session {
    pub(super) fn new(id: i64, password: Option<Secret>) -> Self {
        Self {
            replies: Replies::default(),
            is_authenticated: password.is_none(),
            password,
            full_voter: None,
            id,
            pipeline: Operation::pipeline(),
            transaction: None,
            watches: Operation::transaction(),
            in_flight: InFlight::Pipeline,
            level: FeatureLevel::Initial,
            commands: 0,
            awaits_switch: false,
        }
    }

    pub(super) const fn is_authenticated(&self) -> bool {
        self.is_authenticated
    }

    /// Takes commands from the front of `input`, until the session needs something.
    pub(super) fn advance(&mut self, input: &mut &[u8]) -> Step {
        let mut words = Vec::new();
        while self.pipeline.as_bytes().len() < BATCH_BYTES && self.replies.bytes.len() < BATCH_BYTES
        {
            let limit = if self.is_authenticated {
                MAX_COMMAND_BYTES
            } else {
                MAX_ANONYMOUS_BYTES
            };
            let length = match parse(input, limit, &mut words) {
                Ok(Some(length)) => length,
                _ if !self.pipeline.is_empty() => break,
                Ok(None) => return Step::Read,
                Err(error) => return self.refuse(&error.to_string()),
            };
            let request = words
                .split_first()
                .map(|(name, arguments)| interpret(name, arguments));
            let step = match request {
                Some(Ok(Request::Store(command)))
                    if self.is_authenticated && self.transaction.is_none() =>
                {
                    let is_alone = command.level() > self.level;
                    if is_alone && !self.pipeline.is_empty() {
                        break;
                    }
                    self.pipeline.push(&command);
                    is_alone.then(|| Step::Call(self.pipeline.to_call()))
                }
                // Any other reply must follow those of the pipeline.
                _ if !self.pipeline.is_empty() => break,
                Some(request) => self.answer(request),
                None => None,
            };
            *input = &input[length..];
            self.commands += 1;
            if let Some(step) = step {
                return step;
            }
        }
        if self.pipeline.is_empty() {
            Step::Flush
        } else {
            Step::Call(self.pipeline.to_call())
        }
    }

    /// Returns the client's commands in the current [`Step::Call`].
    pub(super) const fn commands_in_flight(&self) -> &Operation {
        match &self.in_flight {
            InFlight::Exec(transaction) => &transaction.operation,
            InFlight::Pipeline | InFlight::Watch(_) => &self.pipeline,
        }
    }

    /// Takes the result of a [`Step::Call`].
    ///
    /// # Errors
    /// If the outcome is unknown. The connection must then close, because any error reply would tell
    /// the client that its commands had no effect.
    pub(super) fn complete(&mut self, result: Result<&[u8], CallError>) -> Result<(), CallError> {
        match (std::mem::take(&mut self.in_flight), result) {
            (_, Err(error @ CallError::Unknown(_))) => return Err(error),
            (_, Err(error @ CallError::Failed(_))) => {
                let count = self.pipeline.len().max(1);
                let voter = self.full_voter.take().map(|it| format!(" on {it}"));
                let text = format!("TRYAGAIN {error}{}", voter.unwrap_or_default());
                (0..count).for_each(|_| self.replies.error(&text));
                self.pipeline.advance(count);
            }
            (InFlight::Pipeline, Ok(result)) => {
                let replies = Response::all(result).map(|it| self.replies.response(it));
                self.pipeline.advance(replies.count());
            }
            (InFlight::Watch(keys), Ok(result)) => self.complete_watch(&keys, result),
            (InFlight::Exec(transaction), Ok(result)) => self.complete_exec(&transaction, result),
        }
        Ok(())
    }

    fn complete_watch(&mut self, keys: &[Vec<u8>], result: &[u8]) {
        let Some(Response::Integer(revision)) = Response::first(result) else {
            return self
                .replies
                .error(&RequestError::ClusterVersion.to_string());
        };
        let (mut watches, since) = (self.watches.clone(), revision.cast_unsigned());
        for key in keys {
            watches.push(&Command::RequireUnchanged { key, since });
        }
        if watches.as_bytes().len() > MAX_COMMAND_BYTES {
            return self
                .replies
                .error(&RequestError::TransactionTooLong.to_string());
        }
        self.watches = watches;
        self.replies.simple("OK");
    }

    fn complete_exec(&mut self, transaction: &Transaction, result: &[u8]) {
        // These errors refuse the whole transaction.
        if let Some(error @ Response::Error(CommandError::Malformed | CommandError::QuotaReached)) =
            Response::first(result)
            && Response::all(result).all(|it| it == error)
        {
            return self.replies.response(error);
        }
        let (mut responses, conditions) = (Response::all(result), transaction.conditions);
        match responses
            .by_ref()
            .take(conditions)
            .find(|it| *it != Response::Ok)
        {
            Some(Response::Nil) => return self.replies.null_array(),
            Some(failure) => return self.replies.response(failure),
            None => {}
        }
        let (mut own, end) = (
            transaction.own_replies.iter().peekable(),
            transaction.operation.len(),
        );
        self.replies.array(end - conditions + own.len());
        for position in conditions..=end {
            while let Some((_, reply)) = own.next_if(|it| it.0 == position) {
                self.replies.bytes.extend(reply);
            }
            if position < end {
                self.replies.response(
                    responses
                        .next()
                        .unwrap_or(Response::Error(CommandError::ReplyTooLarge)),
                );
            }
        }
    }

    fn answer(&mut self, request: Result<Request<'_>, RequestError>) -> Option<Step> {
        let request = request.and_then(|request| match request {
            Request::Quit | Request::Http => Ok(request),
            Request::Auth(_) | Request::Hello { .. } if !self.is_authenticated => Ok(request),
            _ if !self.is_authenticated => Err(RequestError::Anonymous),
            Request::Store(_) | Request::Exec | Request::Discard => Ok(request),
            Request::Ping(_) | Request::Echo(_) | Request::Time | Request::Unwatch => Ok(request),
            _ if self.transaction.is_some() => Err(RequestError::InTransaction),
            _ => Ok(request),
        });
        request
            .and_then(|request| self.execute(request))
            .unwrap_or_else(|error| {
                self.transaction
                    .iter_mut()
                    .for_each(|transaction| transaction.is_aborted = true);
                self.replies.error(&error.to_string());
                None
            })
    }

    fn execute(&mut self, request: Request<'_>) -> Result<Option<Step>, RequestError> {
        match request {
            Request::Store(command) => {
                let transaction = self
                    .transaction
                    .as_mut()
                    .ok_or(RequestError::NoTransaction)?;
                if transaction.operation.as_bytes().len() <= MAX_COMMAND_BYTES {
                    transaction.operation.push(&command);
                }
                if transaction.operation.as_bytes().len() > MAX_COMMAND_BYTES {
                    return Err(RequestError::TransactionTooLong);
                }
                self.replies.simple("QUEUED");
            }
            Request::Multi => {
                self.transaction = Some(Transaction {
                    conditions: self.watches.len(),
                    operation: std::mem::replace(&mut self.watches, Operation::transaction()),
                    own_replies: Vec::new(),
                    own_bytes: 0,
                    is_aborted: false,
                });
                self.replies.simple("OK");
            }
            Request::Exec => {
                let transaction = self
                    .transaction
                    .take()
                    .ok_or(RequestError::WithoutMulti("EXEC"))?;
                if transaction.is_aborted {
                    return Err(RequestError::TransactionAborted);
                }
                let call = transaction.operation.to_call();
                self.in_flight = InFlight::Exec(transaction);
                return Ok(Some(Step::Call(call)));
            }
            Request::Watch(keys) => {
                self.in_flight = InFlight::Watch(keys.iter().map(|key| key.to_vec()).collect());
                return Ok(Some(Step::Call(
                    Operation::of(&Command::Revision).to_call(),
                )));
            }
            Request::Unwatch => {
                self.watches = Operation::transaction();
                self.reply_or_queue(Response::Ok)?;
            }
            Request::CommandInfo(commands) => {
                self.replies.array(commands.len());
                for command in commands {
                    match command {
                        Some(info) => self.replies.command_info(info),
                        None => self.replies.response(Response::Nil),
                    }
                }
            }
            Request::CommandCount => self.replies.frame(&Integer(all_commands().count() as i64)),
            Request::CommandList => {
                self.replies.array(all_commands().count());
                all_commands().for_each(|it| self.replies.bulk(it.name.as_bytes()));
            }
            Request::Discard => {
                self.transaction
                    .take()
                    .ok_or(RequestError::WithoutMulti("DISCARD"))?;
                self.replies.simple("OK");
            }
            Request::Ping(None) => self.reply_or_queue(Response::Status(b"PONG"))?,
            Request::Ping(Some(text)) | Request::Echo(text) => {
                self.reply_or_queue(Response::Value(text))?
            }
            Request::Time => self.reply_or_queue(Response::Array(&syntax::time()))?,
            Request::Role => {
                self.replies
                    .frame(&Array(&[BulkString(b"master"), Integer(0), Array(&[])]))
            }
            Request::Sentinel(question) => return Ok(Some(Step::Sentinel(question))),
            Request::Subscribe(channels) => {
                self.awaits_switch |= channels.contains(&SWITCH_CHANNEL);
                (1..)
                    .zip(channels)
                    .for_each(|(count, it)| self.replies.subscribed(it, count));
            }
            Request::Auth(login) => {
                self.log_in(&login)?;
                self.replies.simple("OK");
            }
            Request::Hello { version, login } => self.hello(version, login.as_ref())?,
            Request::Accepted => self.replies.simple("OK"),
            // Load tools print these two settings.
            Request::ConfigGet(b"save") => self.replies.map(&[("save", BulkString(b""))]),
            Request::ConfigGet(b"appendonly") => {
                self.replies.map(&[("appendonly", BulkString(b"yes"))])
            }
            Request::ConfigGet(_) => self.replies.map(&[]),
            Request::Info { has_sections } => return Ok(Some(Step::Info { has_sections })),
            Request::Quit => {
                self.replies.simple("OK");
                return Ok(Some(Step::Close(None)));
            }
            Request::Http => return Ok(Some(self.refuse("this port speaks RESP, and not HTTP"))),
        }
        Ok(None)
    }

    /// Sends a reply of the node itself, or keeps it for the `EXEC` of the open transaction.
    fn reply_or_queue(&mut self, response: Response<'_>) -> Result<(), RequestError> {
        let start = self.replies.bytes.len();
        self.replies.response(response);
        if let Some(transaction) = &mut self.transaction {
            let reply = self.replies.bytes.drain(start..).as_slice().to_vec();
            transaction.own_bytes += reply.len() + size_of::<(usize, Vec<u8>)>();
            if transaction.own_bytes > MAX_COMMAND_BYTES {
                return Err(RequestError::TransactionTooLong);
            }
            transaction
                .own_replies
                .push((transaction.operation.len(), reply));
            self.replies.simple("QUEUED");
        }
        Ok(())
    }

    fn log_in(&mut self, login: &Login<'_>) -> Result<(), RequestError> {
        let password = self.password.as_ref().ok_or(RequestError::NoPassword)?;
        if !password.matches(login.password) || login.user != DEFAULT_USER {
            return Err(RequestError::WrongPassword);
        }
        self.is_authenticated = true;
        Ok(())
    }

    fn hello(
        &mut self,
        version: Option<&[u8]>,
        login: Option<&Login<'_>>,
    ) -> Result<(), RequestError> {
        let is_resp3 = match version {
            None => self.replies.is_resp3,
            Some(b"2") => false,
            Some(b"3") => true,
            Some(_) => return Err(RequestError::ProtocolVersion),
        };
        login.map(|login| self.log_in(login)).transpose()?;
        if !self.is_authenticated {
            return Err(RequestError::AnonymousHello);
        }
        self.replies.is_resp3 = is_resp3;
        self.replies.map(&[
            ("server", BulkString(b"synod-kv")),
            ("version", BulkString(env!("CARGO_PKG_VERSION").as_bytes())),
            ("proto", Integer(2 + i64::from(is_resp3))),
            ("id", Integer(self.id)),
            ("mode", BulkString(b"standalone")),
            ("role", BulkString(b"master")),
            ("modules", Array(&[])),
        ]);
        Ok(())
    }

    fn refuse(&mut self, reason: &str) -> Step {
        self.replies.error(&format!("ERR Protocol error: {reason}"));
        Step::Close(Some(reason.to_owned()))
    }
}
