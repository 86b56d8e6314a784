//! The handshake, in which an engine declares its assumptions and capabilities.

use std::collections::BTreeMap;

use serde::Deserialize;
use synod_adapter::ids::REPLICAS_MAX;
use synod_adapter::internal::feed::Feeds;
use synod_adapter::{LogEventKind, ProtocolFamily};

use crate::child_error::ProtocolError;
use crate::client_lines::IsolationLevel;
use crate::events::EventName;
use crate::protocol::{Base64, Name, VERSION};
use crate::workload::WorkloadDeclaration;

/// The first line of a child: the answer to `hello`.
#[derive(Deserialize, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Handshake {
    #[serde(rename = "type")]
    _type: HelloOk,
    /// Ignored. Maelstrom's libraries add it to every reply.
    #[serde(rename = "in_reply_to")]
    _in_reply_to: Option<u64>,
    /// Ignored. Some of Maelstrom's libraries add it to every message.
    #[serde(rename = "msg_id")]
    _msg_id: Option<u64>,
    /// The version of the protocol, which must be 1.
    #[serde(rename = "protocol")]
    _protocol: u32,
    /// The engine's name in results and reproducers, of `a-z`, `0-9`, `-` and `_`.
    pub name: String,
    /// How the replica stores its data.
    #[serde(default)]
    pub storage: Storage,
    /// The files of a new disk, by name. Only for `files` storage.
    #[serde(default)]
    pub format: BTreeMap<Name, Base64>,
    /// Whether `init` discards all state, so that the process can serve another boot.
    #[serde(default)]
    pub resets: bool,
    /// The supported operations. By default, `read`, `write` and `cas`.
    pub operations: Option<Vec<Operation>>,
    /// The engine's own operations, which clients send in place of `operations`.
    pub workload: Option<WorkloadDeclaration>,
    /// The isolation level of the engine's transactions, which clients send in place of `operations`.
    pub isolation: Option<IsolationLevel>,
    /// Whether a `cas` with a null `from` must create a missing key. Otherwise it may fail with
    /// error 20, as in Maelstrom's `lin-kv` workload.
    #[serde(default)]
    pub cas_creates: bool,
    /// Whether a request that arrives several times, at any replicas, takes effect only once.
    #[serde(default)]
    pub deduplicates: bool,
    /// What the engine assumes about the links between replicas.
    #[serde(default)]
    pub links: Links,
    /// The size of an atomic disk write, a multiple of 512. By default, 512.
    pub atomic_write_bytes: Option<u32>,
    /// Whether the engine assumes that directory operations are journaled, as in ext4.
    #[serde(default)]
    pub journaled: bool,
    /// The bound on a clock's rate error that the engine assumes. By default, none.
    pub max_clock_drift_ppm: Option<u32>,
    /// The bound on a wall clock's error that the engine assumes. By default, none.
    pub max_clock_offset_ns: Option<u64>,
    /// The smallest and the largest cluster. By default, 1 and 9.
    pub replicas: Option<(u8, u8)>,
    /// The factor by which the liveness timeouts are multiplied. By default, 1.
    pub timeout_multiplier: Option<u32>,
    /// Another spelling of `timeout_multiplier`.
    pub patience: Option<u32>,
    /// The numbers of keys or log entries at which the engine takes another path.
    #[serde(default)]
    pub count_thresholds: Vec<u32>,
    /// The lengths of a value at which the engine takes another path.
    #[serde(default)]
    pub byte_thresholds: Vec<u32>,
    /// The most heartbeat intervals for which a leader with a healthy quorum delays its writes. By default, no bound.
    pub max_stall_heartbeats: Option<u32>,
    /// Every `type` of message between replicas, so that faults can target them.
    #[serde(default)]
    pub kinds: Vec<String>,
    /// Whether a leader adds `leads` to its messages.
    #[serde(default)]
    pub leader: bool,
    /// Whether several replicas may lead with the same `leads`, as with ballots that pair a round with a
    /// replica. By default, whether there are no `events`, and either `family` is `multi-paxos`, or it is
    /// absent and `kinds` has `prepare` or `promise`.
    pub shared_terms: Option<bool>,
    /// The protocol whose invariants the log events must satisfy. By default, `raft`.
    family: Option<Family>,
    /// The log events that the replica reports.
    #[serde(default)]
    pub events: Vec<EventName>,
    /// The commands of the operator that the replica takes.
    #[serde(default)]
    pub commands: Vec<CommandName>,
    /// The names of its `sometimes` assertions, so that a sweep can list those that no run reaches.
    #[serde(default)]
    pub sometimes: Vec<String>,
    /// The names of its `always` assertions, for the same purpose.
    #[serde(default)]
    pub always: Vec<String>,
    /// The description of each bug that `--bug` can inject, by name.
    #[serde(default)]
    pub bugs: BTreeMap<String, String>,
    /// The values of each option that `--set subject.NAME=VALUE` can set, the default first.
    #[serde(default)]
    pub options: BTreeMap<String, Vec<String>>,
    /// The scenarios of a sweep that names none.
    #[serde(default)]
    pub suite: Suite,
}

#[derive(Deserialize, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
enum HelloOk {
    HelloOk,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
enum Family {
    Raft,
    Vr,
    Zab,
    MultiPaxos,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Storage {
    /// `append`, `replace` and `sync` on lists of JSON values.
    #[default]
    Records,
    /// Asynchronous operations on the bytes of files.
    Files,
    /// All state is in memory, so a replica is never restarted.
    None,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Operation {
    Read,
    Write,
    Append,
    Cas,
    Delete,
    Watch,
    Produce,
    Fetch,
    Enqueue,
    Dequeue,
    Ack,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum CommandName {
    Campaign,
    Snapshot,
    Stop,
    Transfer,
    Reconfigure,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Links {
    /// Messages may be lost, duplicated and reordered.
    #[default]
    Datagrams,
    /// Messages may be lost.
    Fifo,
    /// Connections like those of TCP, which `connected` and `disconnected` report.
    Sessions,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Suite {
    /// The scenarios in `short/`.
    #[default]
    Short,
    /// The default suite of engines in Rust.
    Full,
}

impl Handshake {
    /// Parses and validates the body of `hello_ok`.
    pub fn parse(body: &str) -> Result<Self, ProtocolError> {
        // Another version may have other fields, so its number is checked first.
        let fields: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
        if let Some(other) = fields.get("protocol").filter(|it| **it != VERSION) {
            return Err(ProtocolError::Version(other.clone().into()));
        }
        let handshake: Self =
            serde_json::from_value(fields).map_err(ProtocolError::NotAHandshake)?;
        handshake.validate()?;
        Ok(handshake)
    }

    fn validate(&self) -> Result<(), ProtocolError> {
        let (fewest, most) = self.replica_range();
        let is_whole_sectors = |bytes: u32| bytes > 0 && bytes.is_multiple_of(512);
        let rules = [
            (
                self.offers(Operation::Read) && self.offers(Operation::Write)
                    || self.has_only_messages(),
                "`operations` must include `read` and `write`",
            ),
            (
                self.offers(Operation::Produce) == self.offers(Operation::Fetch),
                "a log needs the `operations` `produce` and `fetch`",
            ),
            (
                [Operation::Dequeue, Operation::Ack].map(|it| self.offers(it))
                    == [self.offers(Operation::Enqueue); 2],
                "a queue needs the `operations` `enqueue`, `dequeue` and `ack`",
            ),
            (
                self.workload.is_none() || self.operations.is_none(),
                "an engine has either `operations` or a `workload`",
            ),
            (
                self.isolation.is_none() || self.operations.is_none() && self.workload.is_none(),
                "an engine with `isolation` has neither `operations` nor a `workload`",
            ),
            (
                (self.workload.as_ref()).is_none_or(|it| !it.audit_reads.is_empty()),
                "`workload.audit_reads` needs at least one read",
            ),
            (
                1 <= fewest && fewest <= most && most <= REPLICAS_MAX,
                "`replicas` must be a range within 1 to 9",
            ),
            (
                self.atomic_write_bytes.is_none_or(is_whole_sectors),
                "`atomic_write_bytes` must be a positive multiple of 512",
            ),
            (
                self.timeout_multiplier.or(self.patience) != Some(0),
                "`timeout_multiplier` (`patience`) must be at least 1",
            ),
            (
                self.kinds.len() <= 255,
                "`kinds` may have at most 255 entries",
            ),
            (
                self.options
                    .iter()
                    .all(|(name, values)| name != "name" && !values.is_empty()),
                "each of `options` needs a value, and none may be called `name`",
            ),
            (
                self.format.is_empty() || self.storage == Storage::Files,
                "`format` needs `files` storage",
            ),
        ];
        let broken = rules.into_iter().find(|(holds, _)| !holds);
        broken.map_or(Ok(()), |(_, rule)| Err(ProtocolError::HandshakeRule(rule)))
    }

    /// Returns whether the engine has a log or a queue, and no operation on keys.
    pub fn has_only_messages(&self) -> bool {
        use Operation::{Ack, Dequeue, Enqueue, Fetch, Produce};
        self.operations.as_ref().is_some_and(|all| {
            !all.is_empty()
                && all
                    .iter()
                    .all(|it| matches!(it, Produce | Fetch | Enqueue | Dequeue | Ack))
        })
    }

    pub fn feeds(&self) -> Feeds {
        Feeds(
            [Operation::Watch, Operation::Fetch, Operation::Dequeue]
                .map(|it| self.offers(it).then_some(1)),
        )
    }

    pub fn offers(&self, operation: Operation) -> bool {
        const LIN_KV: &[Operation] = &[Operation::Read, Operation::Write, Operation::Cas];
        let operations = self.operations.as_deref().unwrap_or(LIN_KV);
        operations.contains(&operation)
    }

    /// Returns whether `leads` in a message stands for the `leader` event.
    pub fn leads_is_event(&self) -> bool {
        let is_of_paxos = |kind: &String| matches!(&*kind.to_lowercase(), "prepare" | "promise");
        let has_ballots = match self.family {
            Some(family) => family == Family::MultiPaxos,
            None => self.kinds.iter().any(is_of_paxos),
        };
        let by_default = has_ballots && self.events.is_empty();
        self.leader && !self.shared_terms.unwrap_or(by_default)
    }

    pub const fn family(&self) -> ProtocolFamily {
        match self.family {
            None | Some(Family::Raft) => ProtocolFamily::Raft,
            Some(Family::Vr) => ProtocolFamily::ViewstampedReplication,
            Some(Family::Zab) => ProtocolFamily::Zab,
            Some(Family::MultiPaxos) => ProtocolFamily::MultiPaxos,
        }
    }

    /// Returns the declared events, and the one that `leads` stands for.
    pub fn event_kinds(&self) -> Vec<LogEventKind> {
        let implied = self.leads_is_event().then_some(LogEventKind::Leader);
        let declared = self.events.iter().map(|name| LogEventKind::from(*name));
        declared.chain(implied).collect()
    }

    pub fn replica_range(&self) -> (u8, u8) {
        self.replicas.unwrap_or((1, REPLICAS_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_mistake_in_a_handshake_is_named() {
        let parse = |fields: &str| {
            Handshake::parse(&format!(r#"{{"type": "hello_ok", "name": "x", {fields}}}"#))
        };
        assert!(parse(r#""protocol": 1, "in_reply_to": 1, "msg_id": 1"#).is_ok());
        for (fields, message) in [
            (r#""protocol": 2, "new": 1"#, "speaks protocol 1, not 2"),
            (r#""protocol": 1, "family": "paxos""#, "`multi-paxos`"),
            (r#""resets": true"#, "missing field `protocol`"),
            (r#""protocol": 1, "link": "fifo""#, "unknown field `link`"),
            (r#""protocol": 1, "operations": ["read"]"#, "`write`"),
            (r#""protocol": 1, "replicas": [3, 10]"#, "within 1 to 9"),
            (
                r#""protocol": 1, "atomic_write_bytes": 0"#,
                "multiple of 512",
            ),
            (r#""protocol": 1, "options": {"a": []}"#, "needs a value"),
            (r#""protocol": 1, "format": {"a": ""}"#, "needs `files`"),
            (r#""protocol": 1, "format": {"a/b": ""}"#, "not a file name"),
        ] {
            let error = parse(fields).unwrap_err().to_string();
            assert!(error.contains(message), "{fields}: {error}");
        }
    }
}
