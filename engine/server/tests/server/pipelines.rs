//! Clients that write a whole pipeline before they read.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use crate::harness::{Server, connect, format_cluster, resp};

const VALUE_BYTES: usize = 10_000;

/// Connects, and asks for `megabytes` of replies without reading them.
fn ask_for(server: &Server, megabytes: usize) -> TcpStream {
    let value = "v".repeat(VALUE_BYTES);
    assert_eq!(resp(&server.report, &format!("SET v {value}")), "+OK");
    let mut stream = connect(&server.report["resp"]);
    stream
        .set_write_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    stream
        .write_all(&b"GET v\r\n".repeat(megabytes * 100))
        .unwrap();
    stream
}

/// Reads the replies to [`ask_for`], and returns the lines after them.
fn later_replies(stream: TcpStream, megabytes: usize) -> Vec<String> {
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    for _ in 0..megabytes * 100 {
        assert_eq!(lines.next().unwrap(), format!("${VALUE_BYTES}"));
        assert_eq!(lines.next().unwrap().len(), VALUE_BYTES);
    }
    lines.collect()
}

#[test]
fn replies_wait_for_a_client_that_is_within_the_limit_or_still_writes() {
    let root = format_cluster(1);
    let server = Server::start(root.path(), "r1", "");
    let (mut within, mut beyond) = (ask_for(&server, 25), ask_for(&server, 60));
    // This outlasts the timeouts of the server, and that of the kernel for unacknowledged data.
    for _ in 0..15 {
        beyond.write_all(b"INCR n\r\n").unwrap();
        std::thread::sleep(Duration::from_secs(1));
    }
    for stream in [&mut within, &mut beyond] {
        stream.write_all(b"QUIT\r\n").unwrap();
    }
    assert_eq!(later_replies(beyond, 60)[14..], [":15", "+OK"]);
    assert_eq!(later_replies(within, 25), ["+OK"]);
}

#[test]
fn a_pipeline_beyond_the_limit_gets_an_error_for_each_command_that_did_not_run() {
    let root = format_cluster(1);
    let server = Server::start(root.path(), "r1", "");
    let mut stream = ask_for(&server, 20);
    // The replies and the commands both exceed all buffers.
    let round = format!(
        "MULTI\r\nINCR n\r\nEXEC\r\n\r\nECHO {}\r\n",
        "e".repeat(VALUE_BYTES)
    );
    for _ in 0..8000 {
        stream.write_all(round.as_bytes()).unwrap();
    }
    let mut replies = later_replies(stream, 20);
    replies.retain(|line| !line.starts_with(['$', '*']));
    assert_eq!(replies.len(), 4 * 8000);
    let ran = replies.iter().position(|it| it.starts_with('-')).unwrap();
    assert!(replies[ran..].iter().all(|it| it.contains("not executed")));
    let increments = replies.iter().filter(|it| it.starts_with(':')).count();
    assert_eq!(resp(&server.report, "INCRBY n 0"), format!(":{increments}"));
}

#[test]
#[cfg(target_os = "linux")]
fn clients_that_do_not_read_large_replies_take_bounded_memory() {
    let root = format_cluster(1);
    let server = Server::start(root.path(), "r1", "");
    // A port limits replies once it knows that the new cluster has raised its versions. The first command waits for
    // the raise, and the second for the port.
    for key in ["a", "b"] {
        assert_eq!(resp(&server.report, &format!("MSETNX {key} 1")), ":1");
    }
    let mut stream = connect(&server.report["resp"]);
    let value = "v".repeat(1_000_000);
    write!(
        stream,
        "*3\r\n$3\r\nSET\r\n$1\r\nv\r\n$1000000\r\n{value}\r\n"
    )
    .unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "+OK");
    let streams: Vec<_> = (0..200).map(|_| connect(&server.report["resp"])).collect();
    for mut stream in &streams {
        stream
            .write_all(b"MGET v v v v v v v v\r\nQUIT\r\n")
            .unwrap();
    }
    assert_eq!(resp(&server.report, "STRLEN v"), ":1000000");
    let readers = streams.into_iter().map(|stream| {
        std::thread::spawn(move || {
            let (mut reader, mut first) = (BufReader::new(stream), String::new());
            reader.read_line(&mut first).unwrap();
            let rest = std::io::copy(&mut reader, &mut std::io::sink()).unwrap();
            // On a slow machine, the wait for room can time out.
            assert!(
                rest > 8_000_000 || first.starts_with("-TRYAGAIN"),
                "{first}"
            );
            rest > 8_000_000
        })
    });
    let readers = readers.collect::<Vec<_>>().into_iter();
    assert!(
        readers
            .map(|it| it.join().unwrap())
            .filter(|it| *it)
            .count()
            > 0
    );
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.report["pid"])).unwrap();
    let mut words = status.split_whitespace().skip_while(|it| *it != "VmHWM:");
    let peak_kib: u64 = words.nth(1).unwrap().parse().unwrap();
    assert!(peak_kib < 600 << 10, "{peak_kib} KiB");
}
