//! A node that stops on purpose answers every command that it has passed on.

use std::io::{BufRead, BufReader, Write};

use rustix::process::Signal;
use serde_json::Value;

use crate::harness::{Server, connect, eventually, format_cluster, lead, resp, run, signal};

/// Increments `key` until the connection closes, and returns the number of replies.
fn count_up(node: &Value, key: &str) -> usize {
    let (mut stream, mut line) = (BufReader::new(connect(&node["resp"])), String::new());
    let command = format!("INCR {key}\r\n");
    let mut increment = || {
        line.clear();
        stream.get_mut().write_all(command.as_bytes()).ok()?;
        stream.read_line(&mut line).ok()?;
        line.starts_with(':').then_some(())
    };
    std::iter::from_fn(&mut increment).count()
}

#[test]
fn a_signal_and_a_removal_leave_no_applied_command_unanswered() {
    let root = format_cluster(3);
    let dir = root.path();
    let start = |node| Server::start(dir, node, "--election-min 1s");
    let survivor = start("r1");
    let _r2 = start("r2");
    for key in ["signal", "removal"] {
        let mut server = start("r3");
        lead(dir, "r3");
        let value = || resp(&survivor.report, &format!("INCRBY {key} 0"));
        let answered: usize = std::thread::scope(|scope| {
            let clients = [(); 16].map(|()| scope.spawn(|| count_up(&server.report, key)));
            eventually("100 increments", || value().len() > 3);
            match key {
                "signal" => signal(&server.report["pid"], Signal::TERM),
                _ => drop(run(dir, "member remove r3 --cluster r1")),
            }
            clients.map(|it| it.join().unwrap()).iter().sum()
        });
        assert!(server.process.wait().unwrap().success());
        assert_eq!(value(), format!(":{answered}"), "{key}");
    }
}
