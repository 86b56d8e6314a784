//! Conversations with a session on a local store, and fuzzing of its input.

use proptest::prelude::*;
use redis_protocol::resp2::decode::decode_range;
use synod_engine::ids::CommandPosition;
use synod_engine::membership::ClusterVersion;
use synod_engine::state_machine::StateMachine;
use synod_host::{Call, CallError, Cause, Secret};

use super::error::{MAX_COMMAND_BYTES, RequestError};
use super::session::{Session, Step};
use crate::store::Store;

/// Passes `input` in pieces of `piece` bytes. Returns the replies, and `<closed>` at a close.
fn converse(session: Session, input: &[u8], piece: usize) -> Vec<u8> {
    let mut store = Store::default();
    store.raise_version(ClusterVersion::THIRD);
    converse_with(store, session, input, piece)
}

fn converse_with(mut store: Store, mut session: Session, input: &[u8], piece: usize) -> Vec<u8> {
    let mut pieces = input.chunks(piece);
    let (mut buffer, mut output) = (Vec::new(), Vec::new());
    loop {
        let mut rest = &buffer[..];
        let step = session.advance(&mut rest);
        buffer = rest.to_vec();
        output.append(&mut session.replies.bytes);
        let mut result = Vec::new();
        match step {
            Step::Read => match pieces.next() {
                Some(piece) => buffer.extend(piece),
                None => return output,
            },
            Step::Flush => {}
            Step::Info { .. } | Step::Sentinel(_) => session.replies.bulk(b"info"),
            Step::Close(_) => return [output, b"<closed>".to_vec()].concat(),
            Step::Call(call) => {
                match call {
                    Call::Write(operation) => {
                        store.apply(CommandPosition::default(), &operation, &mut result)
                    }
                    Call::Read(operation) => store.read(&operation, &mut result),
                    other => panic!("{other:?}"),
                }
                session.complete(Ok(&result)).unwrap();
            }
        }
    }
}

fn encode(words: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        bytes.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
    }
    bytes
}

/// Checks the start of each command's reply, with the commands sent inline and as arrays.
fn check(password: Option<&str>, exchanges: &[(&str, &str)]) {
    let array = |line: &str| encode(&line.split(' ').map(str::as_bytes).collect::<Vec<_>>());
    let inline = |line: &str| format!("{line}\r\n").into_bytes();
    for form in [&array as &dyn Fn(&str) -> Vec<u8>, &inline] {
        let (mut input, mut before) = (Vec::new(), 0);
        for (command, expected) in exchanges {
            input.extend(form(command));
            let output = converse(
                Session::new(1, password.map(Secret::new)),
                &input,
                input.len(),
            );
            let reply = String::from_utf8_lossy(&output[before..]).replace("\r\n", " ");
            assert!(reply.starts_with(expected), "{command}: {reply}");
            before = output.len();
        }
    }
}

#[test]
fn commands_answer_as_in_redis() {
    check(
        None,
        &[
            ("GET k", "$-1 "),
            ("SET k v XX", "$-1 "),
            ("set k v nx", "+OK "),
            ("SET k w NX", "$-1 "),
            ("SET k w IFEQ x", "$-1 "),
            ("SET k w IFEQ v", "+OK "),
            ("SET absent w IFEQ v", "$-1 "),
            ("SET k x EX 5 PX 5", "-ERR syntax error"),
            (
                "SET k x EXAT 5",
                "-ERR the cluster does not trust wall clocks",
            ),
            ("APPEND k yz", ":3 "),
            ("GET k", "$3 wyz "),
            ("INCR k", "-ERR value is not an integer"),
            ("INCR n", ":1 "),
            ("DECRBY n 11", ":-10 "),
            ("INCRBY n +1", "-ERR value is not an integer"),
            (
                "INCRBY n -9223372036854775807",
                "-ERR increment or decrement would overflow",
            ),
            ("EXISTS k n k absent", ":3 "),
            ("DEL k n k absent", ":2 "),
            ("PING", "+PONG "),
            ("ECHO hi", "$2 hi "),
            ("GET", "-ERR wrong number of arguments for 'get' command"),
            ("FLUSHALLNOW", "-ERR unknown command 'FLUSHALLNOW'"),
            ("CLIENT SETINFO LIB-NAME redis-py", "+OK "),
            ("AUTH x", "-ERR AUTH was called"),
            ("HELLO 4", "-NOPROTO"),
            ("HELLO 3", "%7 $6 server "),
            ("GET k", "_ "),
            ("HELLO 2", "*14 $6 server "),
            ("QUIT", "+OK <closed>"),
        ],
    );
}

#[test]
fn a_transaction_runs_whole_or_not_at_all() {
    check(
        None,
        &[
            ("MULTI", "+OK "),
            ("INCR n", "+QUEUED "),
            ("GET n", "+QUEUED "),
            ("EXEC", "*2 :1 $1 1 "),
            ("MULTI", "+OK "),
            ("INCR n", "+QUEUED "),
            ("LPUSH n 1", "-ERR unknown command"),
            ("EXEC", "-EXECABORT"),
            ("MULTI", "+OK "),
            ("EXEC", "*0 "),
            ("DISCARD", "-ERR DISCARD without MULTI"),
            ("GET n", "$1 1 "),
        ],
    );
}

#[test]
fn a_transaction_runs_only_if_its_watched_keys_are_unchanged() {
    for (between, reply) in [
        ("SET other 1;SET k 2 NX;DEL absent", "*1 :1 "),
        ("SET k 1", "*-1 "),
        ("PEXPIRE k 100", "*-1 "),
        ("SET absent 1;DEL absent", "*-1 "),
        ("DEL k;WATCH k", "*-1 "),
        ("DEL k;UNWATCH", "*1 :1 "),
        ("DEL k;MULTI;DISCARD", "*1 :1 "),
    ] {
        let mut exchanges = vec![("SET k 1", "+OK "), ("WATCH k absent", "+OK ")];
        exchanges.extend(between.split(';').map(|command| (command, "")));
        exchanges.extend([("MULTI", "+OK "), ("INCR n", "+QUEUED "), ("EXEC", reply)]);
        exchanges.push(("EXISTS n", if reply == "*-1 " { ":0 " } else { ":1 " }));
        check(None, &exchanges);
    }
}

#[test]
fn a_command_of_a_later_cluster_version_fails_alone() {
    let input = b"INCR n\nSET k v EX 1\nINCR n\nWATCH k\nMULTI\nINCR n\nTTL n\nEXEC\nGET n\n";
    let output = converse_with(Store::default(), Session::new(1, None), input, input.len());
    let error = RequestError::ClusterVersion;
    assert_eq!(
        String::from_utf8(output).unwrap().replace("\r\n", " "),
        format!(":1 -{error} :2 -{error} +OK +QUEUED +QUEUED -{error} $1 2 ")
    );
}

#[test]
fn a_password_guards_every_command() {
    for login in [
        ("AUTH secret", "+OK "),
        ("HELLO 3 AUTH default secret SETNAME x", "%7 "),
    ] {
        check(
            Some("secret"),
            &[
                ("SET k v", "-NOAUTH"),
                ("INFO", "-NOAUTH"),
                ("MULTI", "-NOAUTH"),
                ("HELLO 3", "-NOAUTH"),
                ("AUTH guess", "-WRONGPASS"),
                ("AUTH admin secret", "-WRONGPASS"),
                login,
                ("EXISTS k", ":0 "),
            ],
        );
    }
}

#[test]
fn bad_input_is_refused_at_once_and_after_the_earlier_replies() {
    let oversized = format!("*2\r\n$3\r\nGET\r\n${MAX_COMMAND_BYTES}\r\n");
    for bad in [
        "*1\r\n*1\r\n",
        "*-1\r\n",
        "*99999999\r\n",
        "*1\r\n$1\r\nabc",
        "\u{16}\u{3}",
        "POST / HTTP/1.1\r\n",
        &oversized,
    ] {
        let output = converse(
            Session::new(1, None),
            format!("INCR n\r\n{bad}").as_bytes(),
            1000,
        );
        let output = String::from_utf8(output).unwrap();
        assert!(
            output.starts_with(":1\r\n-ERR Protocol error: ") && output.ends_with("<closed>"),
            "{output}"
        );
    }
}

#[test]
fn large_replies_split_a_pipeline_without_reordering_it() {
    let value = vec![b'v'; 200 << 10];
    let mut input = encode(&[b"SET", b"k", &value]);
    input.extend(b"GET k\r\nINCR n\r\n".repeat(4));
    let value = [b"$204800\r\n", &value[..], b"\r\n"].concat();
    let replies = (1..=4).flat_map(|n| [&value[..], format!(":{n}\r\n").as_bytes()].concat());
    let expected: Vec<u8> = b"+OK\r\n".iter().copied().chain(replies).collect();
    assert!(converse(Session::new(1, None), &input, input.len()) == expected);
}

#[test]
fn a_failure_is_reported_for_each_command_and_an_unknown_outcome_for_none() {
    let mut session = Session::new(1, None);
    assert!(matches!(
        session.advance(&mut &b"INCR a\r\nGET b\r\n"[..]),
        Step::Call(Call::Write(_))
    ));
    session
        .complete(Err(CallError::Failed(Cause::TimedOut)))
        .unwrap();
    let replies = String::from_utf8(std::mem::take(&mut session.replies.bytes)).unwrap();
    assert_eq!(replies.matches("-TRYAGAIN").count(), 2);
    assert!(matches!(
        session.advance(&mut &b"INCR a\r\n"[..]),
        Step::Call(_)
    ));
    assert!(
        session
            .complete(Err(CallError::Unknown(Cause::TimedOut)))
            .is_err()
    );
    assert!(session.replies.bytes.is_empty());
}

/// Commands from a vocabulary, in both forms, with a few bytes overwritten.
fn nearly_valid_input() -> impl Strategy<Value = Vec<u8>> {
    let words = "GET SET DEL EXISTS INCR INCRBY DECRBY APPEND PING ECHO INFO AUTH MULTI EXEC DISCARD CONFIG \
        MGET MSET EXPIRE TTL WATCH SCAN KEYS EVAL COMMAND return EX * NX XX IFEQ k n 0 -1 9223372036854775807 -9223372036854775808 \r\n";
    let word = prop::sample::select(words.split(' ').map(str::as_bytes).collect::<Vec<_>>());
    let command =
        (prop::collection::vec(word, 0..5), any::<bool>()).prop_map(|(words, is_inline)| {
            if is_inline {
                [&words.join(&b' ')[..], b"\n"].concat()
            } else {
                encode(&words)
            }
        });
    let byte = prop_oneof![prop::sample::select(&b"*$-09\r\n"[..]), any::<u8>()];
    let edits = prop::collection::vec((any::<prop::sample::Index>(), byte), 0..3);
    (prop::collection::vec(command, 1..12), edits).prop_map(|(commands, edits)| {
        let mut input = commands.concat();
        edits
            .into_iter()
            .for_each(|(at, byte)| *at.get_mut(&mut input) = byte);
        input
    })
}

proptest! {
    #[test]
    fn any_input_gets_valid_replies_that_do_not_depend_on_its_split(input in nearly_valid_input(), piece in 1usize..20) {
        let whole = converse(Session::new(1, None), &input, input.len());
        prop_assert_eq!(&converse(Session::new(1, None), &input, piece), &whole);
        let mut rest = whole.strip_suffix(b"<closed>").unwrap_or(&whole);
        while !rest.is_empty() {
            rest = &rest[decode_range(rest).unwrap().unwrap().1..];
        }
    }
}
