//! Runs small guests against a scripted simulator.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

const IMPORTS: &str = r#"
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_sync" (func $sync (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "sock_accept" (func $accept (param i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (import "wasi_snapshot_preview1" "fd_filestat_get" (func $stat (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_rename" (func $rename (param i32 i32 i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "sched_yield" (func $yield (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "log")
  (data (i32.const 8) "/etc/passwd")
  (data (i32.const 24) "\00\00\00\00\03\00\00\00")"#;

/// Boots a guest whose `_start` is `code`, and then sends it `inputs`. Returns the bodies that the
/// host wrote after the boot's own disk operation, and its standard error.
fn run(code: &str, inputs: &[Value]) -> (Vec<Value>, String) {
    run_with("", code, inputs)
}

/// As [`run`], with more `items` in the module. An input may have the `now` of its step.
fn run_with(items: &str, code: &str, inputs: &[Value]) -> (Vec<Value>, String) {
    let folder = tempfile::tempdir().unwrap();
    let module = format!(r#"(module {IMPORTS} {items} (func (export "_start") {code}))"#);
    std::fs::write(
        folder.path().join("guest.wasm"),
        wat::parse_str(module).unwrap(),
    )
    .unwrap();
    let mut host = Command::new(env!("CARGO_BIN_EXE_synod-wasi"))
        .args(["guest.wasm", "--cache", "cache", "--fuel", "1000000"])
        .current_dir(&folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let boot = [
        json!({"type": "hello"}),
        json!({"type": "init", "entropy": "00".repeat(32)}),
        disk_ok(),
    ];
    let line = |body: &Value| {
        let now = body["now"].as_u64().unwrap_or(5);
        json!({"src": "synod", "now": now, "wall": 0, "body": body}).to_string() + "\n"
    };
    let lines: String = boot.iter().chain(inputs).map(line).collect();
    host.stdin
        .take()
        .unwrap()
        .write_all(lines.as_bytes())
        .unwrap();
    let output = host.wait_with_output().unwrap();
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let bodies = lines.skip(3).map(|line| line.unwrap()["body"].take());
    (bodies.collect(), String::from_utf8(output.stderr).unwrap())
}

fn disk_ok() -> Value {
    json!({"type": "disk_ok"})
}

/// Code that opens or creates the path at this address, and leaves the `errno`.
fn open(address: u32, length: u32) -> String {
    format!(
        "(call $open (i32.const 3) (i32.const 0) (i32.const {address}) (i32.const {length}) \
         (i32.const 1) (i64.const 0) (i64.const 0) (i32.const 0) (i32.const 100))"
    )
}

#[test]
fn file_operations_go_to_the_simulator_and_an_exit_after_a_failed_fsync_is_a_halt() {
    let code = open(0, 3)
        + " drop (drop (call $write (i32.const 4) (i32.const 24) (i32.const 1) (i32.const 100)))
            (call $exit (call $sync (i32.const 4)))";
    let failure = json!({"type": "disk_error", "error": "io"});
    let (bodies, stderr) = run(&code, &[disk_ok(), disk_ok(), failure]);
    let operations: Vec<_> = bodies
        .iter()
        .filter_map(|body| body["op"].as_str())
        .collect();
    assert_eq!(operations, ["create", "write", "sync"], "{stderr}");
    assert_eq!(bodies[2]["data"], "bG9n");
    assert_eq!(
        bodies[6]["reason"],
        "the program exited with status 29 after a disk error"
    );
}

#[test]
fn a_sleep_ends_the_step_with_its_deadline() {
    let code = "(i64.store (i32.const 224) (i64.const 70))
        (drop (call $poll (i32.const 200) (i32.const 300) (i32.const 1) (i32.const 100)))";
    assert_eq!(run(code, &[]).0[0]["deadline"], 75);
}

#[test]
fn a_guest_has_no_real_files_and_no_sockets() {
    let (_, stderr) = run(&(open(8, 11) + " call $exit"), &[]);
    assert!(stderr.contains("exited with status 44"), "{stderr}");
    let (_, stderr) = run(
        "(call $exit (call $accept (i32.const 3) (i32.const 0) (i32.const 0)))",
        &[],
    );
    assert!(stderr.contains("exited with status 52"), "{stderr}");
}

#[test]
fn an_endless_step_runs_out_of_fuel() {
    let (_, stderr) = run("(loop br 0)", &[]);
    assert!(stderr.contains("raise --fuel"), "{stderr}");
}

#[test]
fn the_cache_stays_in_its_own_subfolder() {
    let folder = tempfile::tempdir().unwrap();
    let module = format!(r#"(module {IMPORTS} (func (export "_start")))"#);
    std::fs::write(folder.path().join("guest.wat"), module).unwrap();
    let status = Command::new(env!("CARGO_BIN_EXE_synod-wasi"))
        .args(["guest.wat", "--cache", ".", "--compile"])
        .current_dir(&folder)
        .status();
    assert!(status.unwrap().success());
    let entries = std::fs::read_dir(&folder).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["guest.wat", "synod-wasi-cache"]);
}

#[test]
fn an_inode_identifies_a_file_across_a_rename() {
    let inode = |fd: u32| {
        format!("(drop (call $stat (i32.const {fd}) (i32.const 200))) (i64.load (i32.const 208))")
    };
    let (create, first, second) = (open(0, 3), inode(4), inode(5));
    let code = format!(
        "{create} drop {first}
         (drop (call $rename (i32.const 3) (i32.const 0) (i32.const 3)
                             (i32.const 3) (i32.const 0) (i32.const 2)))
         {first} i64.eq {create} drop {first} {second} i64.ne i32.and call $exit"
    );
    let (_, stderr) = run(&code, &vec![disk_ok(); 7]);
    assert!(stderr.contains("exited with status 1"), "{stderr}");
}

#[test]
fn a_disk_error_excuses_only_an_exit_that_reacts_to_it() {
    for (text, status, seconds, halts) in [
        (
            "I/O error\npanic: runtime error: nil\n\ngoroutine 1",
            2,
            0,
            false,
        ),
        (
            "I/O error\nfatal error: deadlock\n\ngoroutine 1",
            2,
            0,
            false,
        ),
        ("", 2, 0, false),
        ("panic: sync log: I/O error\n\ngoroutine 1", 2, 0, true),
        ("giving up", 1, 1, true),
        ("I/O error\nterm went backwards", 1, 2, false),
        ("sync log: I/O error", 1, 2, true),
    ] {
        let (length, sleep) = (text.len(), seconds * 1_000_000_000_u64);
        let code = format!(
            "(drop (call $sync (i32.const 3)))
             (i64.store (i32.const 224) (i64.const {sleep}))
             (drop (call $poll (i32.const 200) (i32.const 300) (i32.const 1) (i32.const 100)))
             (i32.store (i32.const 24) (i32.const 400))
             (i32.store (i32.const 28) (i32.const {length}))
             (drop (call $write (i32.const 2) (i32.const 24) (i32.const 1) (i32.const 100)))
             (call $exit (i32.const {status}))"
        );
        let inputs = [
            json!({"type": "disk_error", "error": "io"}),
            json!({"type": "timer", "now": 9_000_000_000_u64}),
        ];
        let (bodies, stderr) =
            run_with(&format!("(data (i32.const 400) {text:?})"), &code, &inputs);
        assert_eq!(
            bodies.iter().any(|it| it["type"] == "halt"),
            halts,
            "{text}"
        );
        assert_eq!(stderr.contains("exited with status"), !halts, "{stderr}");
    }
}

const SPIN: &str = "(loop (drop (call $yield)) (br 0))";

#[test]
fn a_guest_that_spins_on_sched_yield_lets_time_pass() {
    assert_eq!(run(SPIN, &[]).0[0]["deadline"], 1_000_005);
}

#[test]
fn the_signal_loop_of_go_returns_and_any_other_spin_is_explained() {
    for (name, message) in [
        ("$os_signal.loop", "exited with status 8"),
        ("$stripped", "without -ldflags=-s"),
    ] {
        let items = format!(
            r#"(@producers (processed-by "Go cmd/compile" "go1"))
               (global (mut i32) (i32.const 0))
               (func {name} (param i32) (result i32) {SPIN} (i32.const 1))"#
        );
        let code = format!("(call $exit (i32.add (call {name} (i32.const 0)) (global.get 0)))");
        let (_, stderr) = run_with(&items, &code, &[]);
        assert!(stderr.contains(message), "{stderr}");
    }
}
