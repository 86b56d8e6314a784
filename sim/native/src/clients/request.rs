//! Encodes an operation as a RESP command or an HTTP request.

use std::net::Ipv4Addr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use synod_adapter::server::LockRequest;
use synod_adapter::{Action, Call};

use crate::kernel::memory::MILLISECOND;
use crate::server_file::placeholders::fill;
use crate::server_file::words;
use crate::server_file::{ClientRules, Encoding, OperationName, OperationRules, WireProtocol};

pub(super) struct Request {
    pub bytes: Vec<u8>,
    /// The number of commands, which is above 1 in a RESP pipeline.
    pub commands: usize,
}

fn text(rules: &ClientRules, bytes: &[u8]) -> String {
    match rules.encoding {
        Encoding::Plain => String::from_utf8_lossy(bytes).into_owned(),
        Encoding::Base64 => STANDARD.encode(bytes),
    }
}

/// Returns the request for the server at `host`, or `None` if that lacks the operation. `turn` selects
/// among the alternatives.
pub(super) fn of_call(
    rules: &ClientRules,
    host: Ipv4Addr,
    call: &Call,
    turn: u64,
) -> Option<Request> {
    let argument = |name: &str| match (name, &call.action) {
        ("value", Action::Put(it) | Action::Append(it) | Action::Cas { new: it, .. })
        | (
            "expected",
            Action::Cas {
                expected: Some(it), ..
            },
        ) => text(rules, it),
        _ => text(rules, &call.key),
    };
    encode(
        rules,
        host,
        rules.of(OperationName::of(&call.action))?,
        turn,
        &argument,
    )
}

pub(super) fn of_local_read(rules: &ClientRules, host: Ipv4Addr, key: &[u8]) -> Option<Request> {
    encode(rules, host, rules.local_get.as_ref()?, 0, &|_| {
        text(rules, key)
    })
}

/// Like [`of_call`], for a server whose clocks have `clock_speed`.
pub(super) fn of_lock(
    rules: &ClientRules,
    host: Ipv4Addr,
    request: &LockRequest,
    clock_speed: u64,
) -> Option<Request> {
    let argument = |name: &str| match name {
        "key" => text(rules, request.key().as_bytes()),
        "value" => text(rules, request.value().as_bytes()),
        _ => (request.ttl.0 * clock_speed)
            .div_ceil(MILLISECOND)
            .to_string(),
    };
    let turn = u64::from(request.lock.0) + u64::from(request.owner);
    encode(
        rules,
        host,
        rules.lock.as_ref()?.of(request.action)?,
        turn,
        &argument,
    )
}

fn encode(
    rules: &ClientRules,
    host: Ipv4Addr,
    operation: &OperationRules,
    turn: u64,
    argument: &dyn Fn(&str) -> String,
) -> Option<Request> {
    let index = (turn as usize % (operation.alternatives.len() + 1)).checked_sub(1);
    let request = index.map_or(&operation.request, |it| &operation.alternatives[it]);
    if *rules.protocol == WireProtocol::Resp {
        let command = |words: &[String]| {
            let strings = words
                .iter()
                .map(|it| fill(it, argument))
                .map(|it| format!("${}\r\n{it}\r\n", it.len()));
            format!("*{}\r\n{}", words.len(), String::from_iter(strings))
        };
        let commands = Vec::from_iter(words::split(request)?.split(|it| it == ";").map(command));
        return Some(Request {
            bytes: commands.concat().into_bytes(),
            commands: commands.len(),
        });
    }
    let template = operation.body.as_deref().map_or("", String::as_str);
    let is_json = fill(template, |_| String::new())
        .trim_start()
        .starts_with(['{', '[', '"']);
    let body = fill(template, |name| {
        if is_json {
            in_json(argument(name))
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
        commands: 1,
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
