//! Runs `synod-kv` processes, and talks to their ports.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use serde_json::Value;

pub use crate::platform::eventually;
use crate::platform::reserve_ports;

/// Returns the first of three free ports, below the ephemeral range even with the offsets of `dev`.
pub fn free_port() -> u16 {
    reserve_ports(10_000..12_700, 3)
}

/// The variable with the path of a released `synod-kv`, which the tests then run instead.
pub const RECORDED_RELEASE: &str = "SYNOD_KV_RELEASE";

pub fn command(dir: &Path, arguments: &str) -> Command {
    let program = std::env::var_os(RECORDED_RELEASE);
    let mut command = Command::new(program.unwrap_or(env!("CARGO_BIN_EXE_synod-kv").into()));
    command
        .current_dir(dir)
        .args(arguments.split(' '))
        .args(["--format", "json"]);
    command
}

/// Runs a command in `dir`. Returns whether it succeeded, and its output.
pub fn try_run(dir: &Path, arguments: &str) -> (bool, Value) {
    let output = command(dir, arguments).output().unwrap();
    let json = serde_json::from_slice(&output.stdout);
    (
        output.status.success(),
        json.unwrap_or_else(|_| panic!("{arguments}: {output:?}")),
    )
}

pub fn run(dir: &Path, arguments: &str) -> Value {
    let (succeeded, json) = try_run(dir, arguments);
    assert!(succeeded, "{arguments}: {json}");
    json
}

/// Repeats `status` until the cluster has a leader. On a busy machine, a leader may resign at any
/// time because its disk is slow.
pub fn status_with_leader(dir: &Path, arguments: &str) -> Value {
    let mut status = Value::Null;
    eventually("the cluster has a leader", || {
        let has_leader;
        (has_leader, status) = try_run(dir, &format!("status {arguments}"));
        has_leader
    });
    status
}

/// Makes `node` the leader. A node that has just started may not have answered a heartbeat yet.
pub fn lead(dir: &Path, node: &str) {
    eventually("a transfer", || {
        try_run(
            dir,
            &format!("transfer-leader {node} --cluster cluster.toml"),
        )
        .0
    });
}

pub fn assert_fails(dir: &Path, arguments: &str, reason: &str) {
    let (succeeded, json) = try_run(dir, arguments);
    assert!(
        !succeeded && json.to_string().contains(reason),
        "{arguments}: {json}"
    );
}

pub fn signal(pid: &Value, signal: Signal) {
    kill_process(
        Pid::from_raw(pid.as_i64().unwrap().try_into().unwrap()).unwrap(),
        signal,
    )
    .unwrap();
}

/// A `start` or `dev` process, which is killed when this is dropped.
pub struct Server {
    pub process: Child,
    /// Its first line of output.
    pub report: Value,
}

impl Server {
    pub fn spawn(dir: &Path, arguments: &str) -> Self {
        Self::spawn_command(command(dir, arguments).env("RUST_LOG", "error"))
    }

    fn spawn_command(command: &mut Command) -> Self {
        let process = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut server = Self {
            process,
            report: Value::Null,
        };
        let mut line = String::new();
        BufReader::new(server.process.stdout.as_mut().unwrap())
            .read_line(&mut line)
            .unwrap();
        server.report = serde_json::from_str(&line).unwrap();
        assert!(server.report["error"].is_null(), "{command:?}: {line}");
        server
    }

    /// Stops the process, and waits until all of its threads have stopped. They keep running until
    /// the thread that takes the signal is scheduled.
    pub fn pause(&self) {
        let pid = Pid::from_child(&self.process);
        kill_process(pid, Signal::STOP).unwrap();
        let (_, status) = waitpid(Some(pid), WaitOptions::UNTRACED).unwrap().unwrap();
        assert!(status.stopped());
    }

    /// Waits until the process has failed, and returns its error.
    pub fn wait_for_error(&mut self) -> String {
        assert_eq!(self.wait_for_exit().code(), Some(1));
        std::io::read_to_string(self.process.stdout.take().unwrap()).unwrap()
    }

    pub fn wait_for_exit(&mut self) -> ExitStatus {
        eventually("an exit", || self.process.try_wait().unwrap().is_some());
        self.process.wait().unwrap()
    }

    /// Starts the node in the folder `node`, with free ports for RESP and metrics.
    pub fn start(dir: &Path, node: &str, flags: &str) -> Self {
        Self::spawn(
            dir,
            format!("start --dir {node} --resp 127.0.0.1:0 --metrics 127.0.0.1:0 {flags}").trim(),
        )
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Starts and kills the node in the folder `node`, and returns the warnings that it logged.
pub fn warnings_at_start(dir: &Path, node: &str, flags: &str) -> String {
    let arguments = format!("start --dir {node} --resp 127.0.0.1:0 {flags}");
    let mut command = command(dir, arguments.trim());
    let mut server = Server::spawn_command(command.env("RUST_LOG", "warn").stderr(Stdio::piped()));
    let log = server.process.stderr.take().unwrap();
    drop(server);
    std::io::read_to_string(log).unwrap()
}

/// Creates `cluster.toml`, and formats the founders in `r1`, `r2` and so on.
pub fn format_cluster(founders: u16) -> tempfile::TempDir {
    let (root, port) = (tempfile::tempdir().unwrap(), free_port());
    let addresses: Vec<_> = (0..founders)
        .map(|index| format!("localhost:{}", port + index))
        .collect();
    run(
        root.path(),
        &format!("init --cluster cluster.toml {}", addresses.join(" ")),
    );
    for node in 1..=founders {
        run(
            root.path(),
            &format!("format --cluster cluster.toml --node r{node} --dir r{node}"),
        );
    }
    root
}

/// Writes the cluster file of one founder at a free port.
pub fn init_one_founder(dir: &Path, file: &str) {
    let port = free_port();
    run(dir, &format!("init --cluster {file} 127.0.0.1:{port}"));
}

pub fn start_three(dir: &Path) -> [Server; 3] {
    ["r1", "r2", "r3"].map(|node| Server::start(dir, node, ""))
}

/// Returns the files of r1 with this prefix, oldest first.
pub fn files(dir: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir.join("r1")).unwrap().map(Result::unwrap);
    let mut paths: Vec<PathBuf> = entries
        .filter(|it| it.file_name().to_str().unwrap().starts_with(prefix))
        .map(|it| it.path())
        .collect();
    paths.sort();
    paths
}

/// Replaces text in the manifest of r1.
pub fn edit_manifest(dir: &Path, from: &str, to: &str) {
    let path = dir.join("r1/host.toml");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(path, text.replace(from, to)).unwrap();
}

pub fn connect(address: &Value) -> TcpStream {
    let stream = TcpStream::connect(address.as_str().unwrap()).unwrap();
    stream
        .set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    stream
}

/// Sends `bytes`, and returns all that arrives until the server closes the connection.
pub fn exchange(address: &Value, bytes: &[u8]) -> String {
    let (mut stream, mut answer) = (connect(address), Vec::new());
    stream.write_all(bytes).unwrap();
    stream.read_to_end(&mut answer).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

/// Pipelines inline commands, which `;` separates. Returns the replies on one line.
pub fn resp(node: &Value, commands: &str) -> String {
    let answer = exchange(
        &node["resp"],
        format!("{commands};QUIT;").replace(';', "\r\n").as_bytes(),
    );
    answer
        .strip_suffix("\r\n+OK\r\n")
        .unwrap_or(&answer)
        .replace("\r\n", " ")
}

pub fn http(node: &Value, path: &str) -> String {
    exchange(
        &node["metrics"],
        format!("GET {path} HTTP/1.1\r\nHost: test\r\n\r\n").as_bytes(),
    )
}
