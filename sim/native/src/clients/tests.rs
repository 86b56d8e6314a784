//! Tests of requests and replies, with the test in the place of the server.

mod feeds;
mod framing;
mod limits;
mod pipelines;

use synod_adapter::internal::Observation;
use synod_adapter::{Client, Node, Output, Refusal, Return};

use super::connections::Connections;
use super::lines::LineChannel;
use super::*;
use crate::frames;
use crate::kernel::net::Network;
use crate::kernel::net::address::Family;
use crate::kernel::net::socket::{Protocol, Socket};
use crate::server_file::WireProtocol;

const HTTP: &str = r#"
protocol = "http"
port = 80
retry = 'not the leader'
unknown = 'timed out'
get = { request = "GET /k/{key}", value = "/v/0", absent = '^404' }
put = { request = "PUT /k/{key}", body = '{"v":"{value}"}' }
cas = { request = "PUT /k/{key}?if={expected}", body = '{value}', mismatch = '^409', value = "/v" }
"#;

const RESP: &str = r#"
protocol = "resp"
port = 80
get.request = "GET {key}"
put.request = "SET {key} {value}"
cas.request = "SET {key} {value} IFEQ {expected}"
"#;

fn put() -> Action {
    Action::Put(b"\"1\""[..].into())
}

fn cas() -> Action {
    Action::Cas {
        expected: Some(b"0"[..].into()),
        new: b"1"[..].into(),
    }
}

fn done(result: Return) -> Option<ClientReply> {
    Some(ClientReply::done(Session(0), 0, result))
}

fn refused(refusal: Refusal) -> Option<ClientReply> {
    Some(ClientReply::refused(Session(0), 0, refusal))
}

fn read(value: Option<&str>) -> Option<ClientReply> {
    done(Return::Value(value.map(|it| it.as_bytes().into())))
}

fn retry() -> Option<ClientReply> {
    refused(Refusal::Retry(None))
}

fn unrecognised(seen: Vec<Observation>) -> Vec<String> {
    seen.into_iter()
        .filter_map(|it| match it {
            Observation::UnrecognisedReply(reply) => Some(reply),
            _ => None,
        })
        .collect()
}

/// Sends `reply` byte by byte and closes. Returns the request, the result, and the unrecognised replies.
fn exchange(
    rules: &str,
    action: Action,
    reply: &str,
) -> (String, Option<ClientReply>, Vec<String>) {
    let rules: &ClientRules = Box::leak(Box::new(toml::from_str(rules).unwrap()));
    let (mut net, mut clients, mut out) = (
        Network::new(Node(0), 1),
        Connections::new(rules),
        Vec::new(),
    );
    let listener = net.add(Socket::new(Family::V4, Protocol::Tcp));
    net.bind(listener, ([0; 4], 80).into())
        .and_then(|()| net.listen(listener))
        .unwrap();
    let call = Call {
        key: b"a b"[..].into(),
        action,
    };
    clients.on_request(
        &mut net,
        Client(0),
        &rules.request(Session(0), 0, 0, &call),
        &mut out,
    );
    let request = net[listener].backlog.pop_front().map(|socket| {
        let request = net.read(socket, 1000).unwrap();
        for byte in reply.bytes() {
            net.write(socket, vec![byte]);
            clients.collect_replies(&mut net, &mut out).unwrap();
        }
        net.close(socket);
        clients.collect_replies(&mut net, &mut out).unwrap();
        String::from_utf8(request).unwrap()
    });
    let answer = out.iter().find_map(|it| match it {
        Output::Reply { bytes, .. } => rules.reply(bytes),
        _ => None,
    });
    (
        request.unwrap_or_default(),
        answer,
        unrecognised(clients.observations),
    )
}

#[test]
fn arguments_are_escaped_for_their_place() {
    assert_eq!(
        exchange(RESP, put(), "").0,
        "*3\r\n$3\r\nSET\r\n$3\r\na b\r\n$3\r\n\"1\"\r\n"
    );
    assert_eq!(
        exchange(HTTP, put(), "").0,
        "PUT /k/a%20b HTTP/1.1\r\nHost: 10.0.0.1:80\r\nContent-Length: 13\r\nContent-Type: application/json\r\n\r\n{\"v\":\"\\\"1\\\"\"}"
    );
}

#[test]
fn only_trim_newline_removes_a_newline_and_only_one() {
    let plain = HTTP.replace(r#"value = "/v/0", "#, "");
    for (keys, body, value) in [
        ("", "x\n", "x\n"),
        ("trim-newline = true", "x\n", "x"),
        ("trim-newline = true", "x\r\n", "x"),
        ("trim-newline = true", "x \n\n", "x \n"),
        ("trim-newline = true", "x\r", "x\r"),
        ("trim-newline = true", "\n", ""),
        ("trim-newline = true\nencoding = 'base64'", "eA==\n", "x"),
    ] {
        let reply = format!("HTTP/1.0 200 OK\r\n\r\n{body}");
        let (_, result, _) = exchange(&format!("{keys}{plain}"), Action::Get, &reply);
        assert_eq!(result, read(Some(value)), "{keys}: {body:?}");
    }
}

#[test]
fn replies_mean_what_the_rules_say() {
    let value = || Some(b"x"[..].into());
    let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n{\"v\":\r\n6\r\n[\"x\"]}\r\n0\r\nA: b\r\n\r\n";
    for (rules, action, reply, expected) in [
        (RESP, Action::Get, "$1\r\nx\r\n", read(Some("x"))),
        (
            &format!("encoding = 'base64'{RESP}"),
            Action::Get,
            "$4\r\neA==\r\n",
            read(Some("x")),
        ),
        (RESP, Action::Get, "$-1\r\n", read(None)),
        (RESP, Action::Get, "", retry()),
        (RESP, put(), "+OK\r\n", done(Return::Done)),
        (RESP, put(), "+OK", None),
        (&RESP.replace("80", "81"), put(), "", retry()),
        (RESP, cas(), ":0\r\n", refused(Refusal::Never)),
        (HTTP, Action::Get, chunked, read(Some("x"))),
        (HTTP, Action::Get, "HTTP/1.0 404 No\r\n\r\n", read(None)),
        (HTTP, put(), "HTTP/1.1 204 OK\r\n\r\n", done(Return::Done)),
        (
            HTTP,
            put(),
            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort",
            None,
        ),
        (
            HTTP,
            put(),
            "HTTP/1.0 503 No\r\n\r\nnot the leader",
            retry(),
        ),
        (HTTP, put(), "HTTP/1.0 200 OK\r\n\r\ntimed out", None),
        (
            HTTP,
            cas(),
            "HTTP/1.0 409 No\r\n\r\n{\"v\":\"x\"}",
            done(Return::Mismatch(value())),
        ),
    ] {
        let (_, result, listed) = exchange(rules, action, reply);
        assert_eq!((result, listed), (expected, vec![]), "{reply}");
    }
}

#[test]
fn an_unrecognised_reply_is_listed_and_leaves_the_outcome_open() {
    for (rules, action, reply, expected, template) in [
        (RESP, put(), "-MOVED 3999 r2\r\n", None, "-MOVED N N"),
        // A wrong pointer must not look like a lost key.
        (
            HTTP,
            Action::Get,
            "HTTP/1.0 200 OK\r\n\r\n{\"w\":7}",
            retry(),
            "(no value found for `get`) 200 {\"w\":N}",
        ),
        (HTTP, put(), "?", None, "malformed: ?"),
    ] {
        let (_, result, listed) = exchange(rules, action, reply);
        assert_eq!(result, expected);
        assert_eq!(listed, [template]);
    }
}

#[test]
fn a_maelstrom_node_gets_init_first_and_then_integers() {
    let mut channel = LineChannel::new(WireProtocol::Maelstrom, Node(0), 2);
    let (mut kernel, process) = crate::kernel::tests::with_process();
    channel.attach(&mut kernel, process);
    let [input, output] = channel.pipes.unwrap();
    let call = Call {
        key: b"k"[..].into(),
        action: Action::Put(b"x"[..].into()),
    };
    let request = PlainCodec::WITHOUT_SESSIONS.request(Session(0), 0, 0, &call);
    // Returns the outputs for `line`, and the only line that the node gets after a further request.
    let mut exchange = |line: &str| {
        let mut out = Vec::new();
        kernel.pipes[output].write(format!("{line}\n").as_bytes());
        channel
            .collect(&mut kernel, Default::default(), &mut out)
            .unwrap();
        channel.on_request(&mut kernel, Client(0), &request);
        let input = kernel.pipes[input].read(1000).unwrap();
        (
            out,
            serde_json::from_slice::<serde_json::Value>(&input).unwrap()["body"].take(),
        )
    };
    assert_eq!(exchange("").1["node_ids"].to_string(), r#"["n1","n2"]"#);
    let value = exchange(r#"{"dest":"c0","body":{"type":"init_ok"}}"#).1["value"]
        .as_u64()
        .unwrap();

    let (out, _) = exchange(&format!(
        r#"{{"dest":"c1","body":{{"type":"read_ok","in_reply_to":1,"value":{value}}}}}"#
    ));
    let [Output::Reply { bytes, .. }] = &out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(PlainCodec::WITHOUT_SESSIONS.reply(bytes), read(Some("x")));

    let message = r#"{"dest":"n2","body":{}}"#;
    let (out, _) = exchange(message);
    assert!(
        matches!(&out[..], [Output::Send { to: Node(1), bytes }] if frames::decode_line(bytes) == Some(message.as_bytes()))
    );
    exchange(r#"{"dest":"lin-kv","body":{}}"#);
    assert_eq!(
        unrecognised(channel.observations),
        [r#"{"dest":"lin-kv","body":{}}"#]
    );
}

#[test]
fn the_last_reply_of_a_pipeline_counts() {
    let rules = RESP.replace("GET {key}", "MULTI ; GET {key} ; EXEC");
    let (request, reply, _) = exchange(&rules, Action::Get, "+OK\r\n+QUEUED\r\n*1\r\n$1\r\nx\r\n");
    assert!(
        request.starts_with("*1\r\n$5\r\nMULTI\r\n*2\r\n") && request.ends_with("EXEC\r\n"),
        "{request}"
    );
    assert_eq!(reply, read(Some("x")));
    assert_eq!(
        exchange(&rules, Action::Get, "+OK\r\n+QUEUED\r\n").1,
        retry()
    );
}

#[test]
fn a_request_uses_the_values_of_an_earlier_reply() {
    let rules = "protocol = 'http'\nport = 80\ncas.request = 'PUT /{key}/{value}?if={version}'
        cas.before = [{ request = 'GET /{key}', absent = '^404', value = '/v', save.version = '/n' }]";
    let parsed: &ClientRules = Box::leak(Box::new(toml::from_str(rules).unwrap()));
    let call = Call {
        key: b"k"[..].into(),
        action: cas(),
    };
    let mut operation = request::Operation::of_call(parsed, &call, 0).unwrap();
    let found = reply::Reply::new("200 ", r#"{"v":"0","n":7}"#);
    assert_eq!(meaning::prepare(parsed, &mut operation, &found), Ok(()));
    assert!(
        operation
            .request(parsed, [0; 4].into())
            .unwrap()
            .bytes
            .starts_with(b"PUT /k/1?if=7 ")
    );

    for (reply, refusal, unrecognised) in [
        ("200 OK\n\n{\"v\":\"5\",\"n\":7}", Refusal::Never, 0),
        ("404 No\n\n", Refusal::Never, 0),
        ("200 OK\n\n{\"v\":\"0\"}", Refusal::Retry(None), 1),
        ("2", Refusal::Retry(None), 0),
    ] {
        let (_, answer, lines) = exchange(rules, cas(), &format!("HTTP/1.0 {reply}"));
        assert_eq!(
            (answer, lines.len()),
            (refused(refusal), unrecognised),
            "{reply}"
        );
    }
}
