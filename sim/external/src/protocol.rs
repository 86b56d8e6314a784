//! The envelope of every line, and the bodies that the simulator and a replica send each other.
//! The doc comments of these types are the descriptions in [`SCHEMA`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use synod_adapter::{DiskError, DiskOk, DiskOp, FileName, Now};

use crate::child_error::ProtocolError;
use crate::events::{Assertion, Event};

/// The JSON Schema of a line of the protocol.
pub const SCHEMA: &str = include_str!("../step-protocol-v1.json");

pub(crate) const VERSION: u32 = 1;

/// The simulator's name in `src` and `dest`.
pub(crate) const SIMULATOR: &str = "synod";

/// Takes a line from a replica, and returns whether the step goes on, or what is wrong with the line.
pub(crate) type LineHandler<'a> = dyn FnMut(&[u8]) -> Result<ControlFlow<()>, ProtocolError> + 'a;

/// A line for a replica, which starts a step.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Envelope<'a, B> {
    /// `synod`, a replica such as `r2`, or a client such as `c1`.
    src: &'a str,
    dest: &'a str,
    /// The monotonic clock, in nanoseconds since the boot.
    now: u64,
    /// The wall clock, in nanoseconds since 1970. It may jump.
    wall: u64,
    body: B,
}

impl<'a, B: Serialize> Envelope<'a, B> {
    pub const fn new(src: &'a str, dest: &'a str, now: Now, body: B) -> Self {
        Self {
            src,
            dest,
            now: now.mono,
            wall: now.wall,
            body,
        }
    }

    /// Replaces the content of `line` by this message.
    pub fn write(&self, line: &mut Vec<u8>) {
        line.clear();
        serde_json::to_writer(&mut *line, self).expect("a message serialises to JSON");
        line.push(b'\n');
    }
}

/// A line from a replica.
#[derive(Deserialize)]
pub(crate) struct ReplicaLine<'a> {
    /// Any value. It matters only if it names the client of a forwarded request.
    #[serde(default)]
    pub src: Value,
    #[serde(borrow)]
    pub dest: Cow<'a, str>,
    #[serde(borrow)]
    pub body: &'a RawValue,
}

impl<'a> ReplicaLine<'a> {
    pub fn parse(line: &'a [u8]) -> Result<Self, ProtocolError> {
        if !line.starts_with(b"{") {
            return Err(ProtocolError::NotAnObject);
        }
        serde_json::from_slice(line).map_err(ProtocolError::Json)
    }
}

/// Parses the body of a line.
pub(crate) fn parse_body<'a, T: Deserialize<'a>>(body: &'a RawValue) -> Result<T, ProtocolError> {
    if !body.get().starts_with('{') {
        return Err(ProtocolError::BodyNotAnObject);
    }
    serde_json::from_str(body.get()).map_err(ProtocolError::Json)
}

/// A message from the simulator.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Notice<'a> {
    /// The first line of a process. It is answered by `hello_ok` alone.
    Hello { protocol: u32 },
    /// Starts a boot.
    Init {
        msg_id: u64,
        node_id: &'a str,
        node_ids: Vec<String>,
        /// 64 hexadecimal digits: the only randomness that this boot may use.
        entropy: String,
        /// The shortest and the longest election timeout, in nanoseconds.
        election_timeout: [u64; 2],
        /// The interval between heartbeats, in nanoseconds.
        heartbeat: u64,
        settings: Settings,
        /// The value of each option of the handshake.
        options: BTreeMap<&'a str, &'a str>,
        /// The bug to inject.
        bug: Option<&'a str>,
        /// With `records` storage, the synced records of each file.
        files: &'a BTreeMap<String, Vec<Value>>,
    },
    /// The deadline of the last `done` has come.
    Timer,
    /// With `sessions` links, a connection to `peer` has opened.
    Connected { peer: String },
    /// With `sessions` links, the connection to `peer` has closed.
    Disconnected { peer: String },
    /// The operator asks the replica to start an election.
    Campaign,
    /// The operator asks the replica to take a snapshot.
    Snapshot,
    /// The operator asks the replica to shut down, and then to send `exit`.
    Stop,
    /// The operator asks the leader to hand over to the replica `to`.
    Transfer { to: String },
    /// The operator asks the leader for these voters. The other replicas become learners.
    Reconfigure { voters: Vec<String> },
    /// A disk operation has succeeded.
    DiskOk {
        in_reply_to: u64,
        /// The result of `list`.
        #[serde(skip_serializing_if = "Option::is_none")]
        names: Option<Vec<String>>,
        /// The result of `length`.
        #[serde(skip_serializing_if = "Option::is_none")]
        length: Option<u64>,
        /// The result of `read`, in Base64.
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<String>,
    },
    /// A disk operation has failed.
    DiskError {
        in_reply_to: u64,
        /// `not_found`, `exists`, `no_space` or `io`.
        error: &'a str,
    },
}

/// The settings of `[engine]` that apply to most engines. An engine ignores those that it does not have.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Settings {
    /// The most entries in one message.
    pub batch: u32,
    /// The most proposals that are not committed yet.
    pub window: u32,
    /// The number of applied entries between snapshots, or 0 for none.
    pub snapshot: u32,
}

impl Notice<'_> {
    /// Returns the message that reports the `result` of a disk operation.
    pub fn of_disk(in_reply_to: u64, result: Result<DiskOk, DiskError>) -> Self {
        let (mut names, mut length, mut data) = (None, None, None);
        match result {
            Ok(DiskOk::Done) => {}
            Ok(DiskOk::Names(all)) => names = Some(all.iter().map(ToString::to_string).collect()),
            Ok(DiskOk::Length(bytes)) => length = Some(bytes),
            Ok(DiskOk::Data(bytes)) => data = Some(STANDARD.encode(bytes)),
            Err(error) => {
                let error = match error {
                    DiskError::NotFound => "not_found",
                    DiskError::Exists => "exists",
                    DiskError::NoSpace => "no_space",
                    DiskError::Io => "io",
                };
                return Self::DiskError { in_reply_to, error };
            }
        }
        Self::DiskOk {
            in_reply_to,
            names,
            length,
            data,
        }
    }
}

/// A message to the simulator.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Command {
    /// Ends the step.
    Done {
        /// The value of `now` at which the replica needs `timer`, or null.
        #[serde(deserialize_with = "Option::deserialize")]
        deadline: Option<u64>,
        /// Whether the injected bug has changed the outcome of this step.
        #[serde(default)]
        bug_triggered: bool,
    },
    /// With `files` storage, reports that recovery has finished. It is ignored otherwise.
    InitOk,
    /// Ends the shutdown for which `stop` has asked.
    Exit,
    /// Stops the replica.
    Halt {
        reason: String,
        /// Whether the disk has lost synced data. Otherwise the replica is restarted.
        #[serde(default)]
        damaged: bool,
    },
    /// Reports a log event.
    Event(Event),
    /// Reports an evaluation of an assertion.
    Assert(Assertion),
    /// The replica has applied a write of the engine's own workload.
    Applied { id: u32, result: Value },
    /// With `records` storage, adds records to a file.
    Append { file: String, records: Vec<Value> },
    /// With `records` storage, replaces all records of a file.
    Replace { file: String, records: Vec<Value> },
    /// With `records` storage, makes all changes durable. Later outputs wait for that.
    Sync,
    /// With `files` storage, starts an operation.
    Disk {
        msg_id: u64,
        #[serde(flatten)]
        operation: DiskOperation,
    },
}

/// The most bytes to which a file may grow.
const FILE_BYTES_MAX: u64 = 1 << 32;

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "op", rename_all = "snake_case")]
pub(crate) enum DiskOperation {
    List,
    Length {
        file: Name,
    },
    Read {
        file: Name,
        offset: u64,
        length: u32,
    },
    Create {
        file: Name,
    },
    Write {
        file: Name,
        offset: u64,
        data: Base64,
    },
    Truncate {
        file: Name,
        length: u64,
    },
    Rename {
        from: Name,
        to: Name,
    },
    Remove {
        file: Name,
    },
    Sync {
        file: Name,
    },
    SyncDir,
}

impl TryFrom<DiskOperation> for DiskOp {
    type Error = ProtocolError;

    fn try_from(operation: DiskOperation) -> Result<Self, Self::Error> {
        let bounded = |bytes| {
            let fitting = Some(bytes).filter(|bytes| *bytes <= FILE_BYTES_MAX);
            fitting.ok_or(ProtocolError::FileTooLarge)
        };
        Ok(match operation {
            DiskOperation::List => Self::List,
            DiskOperation::Length { file } => Self::Length(file.0),
            DiskOperation::Read {
                file,
                offset,
                length,
            } => Self::Read {
                file: file.0,
                offset: bounded(offset)?,
                length,
            },
            DiskOperation::Create { file } => Self::Create(file.0),
            DiskOperation::Write { file, offset, data } => Self::Write {
                file: file.0,
                offset: bounded(offset)?,
                data: data.0.into(),
            },
            DiskOperation::Truncate { file, length } => Self::Truncate {
                file: file.0,
                length: bounded(length)?,
            },
            DiskOperation::Rename { from, to } => Self::Rename {
                from: from.0,
                to: to.0,
            },
            DiskOperation::Remove { file } => Self::Remove(file.0),
            DiskOperation::Sync { file } => Self::Sync(file.0),
            DiskOperation::SyncDir => Self::SyncDir,
        })
    }
}

/// A file name: 1 to 23 characters of ASCII, without a slash.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(with = "String"))]
#[serde(try_from = "String")]
pub(crate) struct Name(pub FileName);

impl TryFrom<String> for Name {
    type Error = ProtocolError;

    fn try_from(name: String) -> Result<Self, ProtocolError> {
        FileName::new(&name)
            .map(Self)
            .ok_or(ProtocolError::FileName(name))
    }
}

/// Bytes in standard Base64, with padding.
#[derive(Deserialize, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(with = "String"))]
#[serde(try_from = "String")]
pub(crate) struct Base64(pub Vec<u8>);

impl TryFrom<String> for Base64 {
    type Error = ProtocolError;

    fn try_from(text: String) -> Result<Self, ProtocolError> {
        Ok(Self(STANDARD.decode(text)?))
    }
}

// These types derive their schema only in tests.
#[cfg(test)]
#[path = "../../adapter/src/internal/feed/messages.rs"]
mod consumer_messages;

#[cfg(test)]
mod tests {
    use schemars::JsonSchema;

    use super::*;
    use crate::clients::{Reply, Request};
    use crate::handshake::Handshake;
    use crate::peer_messages::PeerBody;
    use crate::workload::{Answer, Question};

    /// One line of Synod's step protocol, version 1.
    #[derive(JsonSchema)]
    #[schemars(untagged)]
    #[expect(dead_code, reason = "only the schema is used")]
    enum Line<'a> {
        ToReplica(Envelope<'a, InputBody<'a>>),
        /// A line from a replica.
        FromReplica {
            src: Option<String>,
            dest: String,
            body: OutputBody<'a>,
        },
    }

    #[derive(JsonSchema)]
    #[schemars(untagged)]
    #[expect(dead_code, reason = "only the schema is used")]
    enum InputBody<'a> {
        Notice(Notice<'a>),
        Request(Request<'a>),
        Question(Question),
        Consumer(consumer_messages::ConsumerRequest),
        Peer(PeerBody<'a>),
    }

    #[derive(JsonSchema)]
    #[schemars(untagged)]
    #[expect(dead_code, reason = "only the schema is used")]
    enum OutputBody<'a> {
        Handshake(Box<Handshake>),
        ToSimulator(Command),
        ToClient(Reply),
        ToConsumer(consumer_messages::ConsumerReply),
        Answer(Answer),
        ToPeer(PeerBody<'a>),
    }

    #[test]
    fn the_generated_schema_is_up_to_date() {
        let schema = serde_json::to_string_pretty(&schemars::schema_for!(Line<'_>)).unwrap() + "\n";
        if std::env::var_os("UPDATE_GENERATED").is_some() {
            let path = concat!(env!("CARGO_MANIFEST_DIR"), "/step-protocol-v1.json");
            return std::fs::write(path, schema).unwrap();
        }
        assert!(schema == SCHEMA, "run this test with UPDATE_GENERATED=1");
    }
}
