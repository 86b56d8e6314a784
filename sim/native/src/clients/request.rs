//! Encodes an operation as a RESP command or an HTTP request.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use synod_adapter::server::LockRequest;
use synod_adapter::workload::OpaqueCall;
use synod_adapter::workload::transactions::Transaction;
use synod_adapter::{Action, Call};

use super::pipeline::Role;
use crate::kernel::memory::{MILLISECOND, SECOND};
use crate::server_file::placeholders::fill;
use crate::server_file::{
    ClientRules, EarlierRequest, Encoding, OperationRules, Template, WireProtocol, words,
};

/// The placeholder of a transaction's steps, which are JSON already.
const STEPS: &str = "txn";

pub(super) struct Request {
    pub bytes: Vec<u8>,
    /// The role of each RESP command.
    pub roles: Vec<Role>,
}

#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Read,
    Write,
    /// A `cas`, a `create`, or a request for a lock.
    ConditionalWrite,
    /// A `before` request.
    Preparation,
}

/// The values of a request's placeholders.
pub(super) type Arguments = BTreeMap<&'static str, String>;

pub(super) fn text(rules: &ClientRules, bytes: &[u8]) -> String {
    match rules.encoding {
        Encoding::Plain => String::from_utf8_lossy(bytes).into_owned(),
        Encoding::Base64 => STANDARD.encode(bytes),
    }
}

/// An operation with its arguments, and the progress of its `before` requests.
#[derive(Clone)]
pub(super) struct Operation {
    pub rules: &'static OperationRules,
    pub arguments: Arguments,
    /// The `value` that a `before` request must find.
    pub expected: Vec<u8>,
    /// The `before` requests that have yet to succeed.
    pub earlier: &'static [EarlierRequest],
    /// Whether it has the key of a feed.
    pub is_for_feed: bool,
    purpose: Purpose,
    /// Selects among the alternatives.
    turn: u64,
}

impl Operation {
    pub fn new(rules: &'static OperationRules, arguments: Arguments, turn: u64) -> Self {
        Self {
            rules,
            arguments,
            expected: Vec::new(),
            earlier: &rules.before,
            is_for_feed: false,
            purpose: Purpose::Write,
            turn,
        }
    }

    /// Returns `None` if the server lacks the operation.
    pub fn of_call(rules: &'static ClientRules, call: &Call, turn: u64) -> Option<Self> {
        if let Some(transactions) = &rules.txn {
            let transaction = Transaction::decode(OpaqueCall::of(call)?.operation().bytes)?;
            let arguments = [(STEPS, transaction.to_json(None).to_string())].into();
            return Some(Self::new(transactions.call.as_ref()?, arguments, turn));
        }
        let (value, expected): (&[u8], &[u8]) = match &call.action {
            Action::Put(value) | Action::Append(value) => (value, &[]),
            Action::Cas { expected, new } => (new, expected.as_deref().unwrap_or_default()),
            Action::Get | Action::Delete => (&[], &[]),
        };
        let arguments = [
            ("key", &call.key[..]),
            ("value", value),
            ("expected", expected),
        ]
        .map(|(name, bytes)| (name, text(rules, bytes)));
        Some(Self {
            expected: expected.into(),
            purpose: match call.action {
                Action::Get => Purpose::Read,
                Action::Cas { .. } => Purpose::ConditionalWrite,
                Action::Put(_) | Action::Append(_) | Action::Delete => Purpose::Write,
            },
            is_for_feed: rules
                .feeds()
                .iter()
                .any(|it| call.key.starts_with(it.key().as_bytes())),
            ..Self::new(rules.of_call(call)?, arguments.into(), turn)
        })
    }

    pub fn of_local_read(rules: &'static ClientRules, key: &[u8]) -> Option<Self> {
        let arguments = [("key", text(rules, key))].into();
        Some(Self {
            purpose: Purpose::Read,
            ..Self::new(rules.local_get.as_ref()?, arguments, 0)
        })
    }

    /// Like [`Self::of_call`], for a server whose clocks have `clock_speed`.
    pub fn of_lock(
        rules: &'static ClientRules,
        request: &LockRequest,
        clock_speed: u64,
    ) -> Option<Self> {
        let ttl = |unit| (request.ttl.0 * clock_speed).div_ceil(unit).to_string();
        let arguments = [
            ("key", text(rules, request.key().as_bytes())),
            ("value", text(rules, request.value().as_bytes())),
            ("ttl-ms", ttl(MILLISECOND)),
            ("ttl-s", ttl(SECOND)),
        ];
        let turn = u64::from(request.lock.0) + u64::from(request.owner);
        Some(Self {
            expected: request.value().into(),
            purpose: Purpose::ConditionalWrite,
            ..Self::new(
                rules.lock.as_ref()?.of(request.action)?,
                arguments.into(),
                turn,
            )
        })
    }

    /// Returns the purpose of the next request.
    pub const fn purpose(&self) -> Purpose {
        match self.earlier {
            [] => self.purpose,
            _ => Purpose::Preparation,
        }
    }

    /// Returns the form of `request` whose turn it is.
    pub fn template(&self) -> &'static Template {
        let index = (self.turn as usize % (self.rules.alternatives.len() + 1)).checked_sub(1);
        index.map_or(&self.rules.request, |it| &self.rules.alternatives[it])
    }

    /// Returns the next request for the server at `host`.
    pub fn request(&self, client: &ClientRules, host: Ipv4Addr) -> Option<Request> {
        let (request, body) = match self.earlier.first() {
            Some(step) => (&step.request, &step.body),
            None => (self.template(), &self.rules.body),
        };
        encode(client, host, request, body.as_ref(), &self.arguments)
    }
}

pub(super) fn encode(
    rules: &ClientRules,
    host: Ipv4Addr,
    request: &str,
    body: Option<&Template>,
    arguments: &Arguments,
) -> Option<Request> {
    let argument = |name: &str| arguments.get(name).cloned().unwrap_or_default();
    if *rules.protocol == WireProtocol::Resp {
        let command = |words: &[String]| {
            let strings = words
                .iter()
                .map(|it| fill(it, argument))
                .map(|it| format!("${}\r\n{it}\r\n", it.len()));
            format!("*{}\r\n{}", words.len(), String::from_iter(strings))
        };
        let words = words::split(request)?;
        let commands = words.split(|it| it == ";");
        return Some(Request {
            bytes: String::from_iter(commands.clone().map(command)).into_bytes(),
            roles: commands.map(Role::of).collect(),
        });
    }
    let template = body.map_or("", |it| it.as_str());
    let is_json = fill(template, |_| String::new())
        .trim_start()
        .starts_with(['{', '[', '"']);
    let is_form = rules.headers.iter().any(|(name, value)| {
        name.eq_ignore_ascii_case("content-type") && value.contains("x-www-form-urlencoded")
    });
    let body = fill(template, |name| {
        if is_json && name != STEPS {
            in_json(argument(name))
        } else if is_form {
            in_url(&argument(name))
        } else {
            argument(name)
        }
    });
    let defaults = [
        ("Host", format!("{host}:{}", rules.port()?)),
        ("Content-Length", body.len().to_string()),
    ]
    .into_iter();
    let headers = defaults
        .chain(is_json.then(|| ("Content-Type", "application/json".to_owned())))
        .filter(|(name, _)| !rules.headers.keys().any(|it| it.eq_ignore_ascii_case(name)))
        .chain(
            rules
                .headers
                .iter()
                .map(|(name, value)| (name.as_str(), value.clone())),
        )
        .map(|(name, value)| format!("{name}: {value}\r\n"));
    let line = fill(request, |name| in_url(&argument(name)));
    let text = format!(
        "{line} HTTP/1.1\r\n{}\r\n{body}",
        String::from_iter(headers)
    );
    Some(Request {
        bytes: text.into_bytes(),
        roles: Vec::new(),
    })
}

fn in_json(text: String) -> String {
    let quoted = serde_json::Value::String(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn in_url(text: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    text.bytes()
        .map(|it| {
            if is_unreserved(it) {
                char::from(it).to_string()
            } else {
                format!("%{it:02X}")
            }
        })
        .collect()
}
