//! Tests that a sweep survives a misbehaving engine: one whose step never returns, and one that
//! prints to standard output and standard error.
//!
//! The tests need a `synod` command with that engine registered. This binary is that command if its
//! first argument is a subcommand, and the test runner otherwise.

use std::io::Write;
use std::process::{Command, ExitCode, Stdio};

use synod_adapter::internal::test_methods;
use synod_builtin::abd::Abd;
use synod_sim::prelude::*;

/// The ABD engine with two defects. At each boot it prints lines that imitate a worker's messages,
/// and invalid UTF-8 without a newline. In a cluster of three, r2 loops forever in its 20th step.
struct Endless;

struct EndlessProcess {
    inner: Box<dyn Process>,
    steps_left: Option<u32>,
}

impl Process for EndlessProcess {
    test_methods!(self.inner => deadline, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        if matches!(input, Input::Boot { .. }) {
            println!("fail \"it boots\"");
            eprintln!("step of r9: it has booted");
            std::io::stdout()
                .write_all(b"\xff")
                .expect("stdout is open");
            std::io::stderr()
                .write_all(b"\xff")
                .expect("stderr is open");
        }
        if let Some(left) = &mut self.steps_left {
            *left = left.saturating_sub(1);
            if *left == 0 {
                loop {
                    std::hint::spin_loop();
                }
            }
        }
        self.inner.step(now, input, out);
    }
}

impl Subject for Endless {
    test_methods!(Abd => format, dialect);
    test_methods! { name = "endless", has_leader = false }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(EndlessProcess {
            inner: Abd.make(setup, node),
            steps_left: (node == Node(1) && setup.replicas == 3).then_some(20),
        })
    }
}

fn main() -> ExitCode {
    // Test runners pass their own arguments, so look for a known subcommand.
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_command = arguments
        .first()
        .is_some_and(|word| ["sweep", "replay", "worker"].contains(&&word[..]));
    if is_command {
        return synod_cli::main_with(&[&Endless]);
    }
    if arguments.iter().any(|word| word == "--list") {
        println!("endless_step_is_reported_as_a_hang: test");
        println!("engine_output_does_not_disturb_a_sweep: test");
        println!("replay_shows_engine_output: test");
        return ExitCode::SUCCESS;
    }
    endless_step_is_reported_as_a_hang();
    engine_output_does_not_disturb_a_sweep();
    replay_shows_engine_output();
    println!("test result: ok. 3 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out");
    ExitCode::SUCCESS
}

/// Sweeps one seed of `scenario`, and returns the exit status and standard output.
fn sweep(scenario: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("a temporary folder can be created");
    let output = Command::new(std::env::current_exe().expect("the executable has a path"))
        .args(["sweep", scenario, "--seeds", "7..8", "--jobs", "1"])
        .args(["--verify-determinism", "0%", "--hang-after", "30s"])
        .args(["--no-progress", "--format", "jsonl", "-o", "out"])
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .output()
        .expect("the command starts");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("boot"));
    let stdout = String::from_utf8_lossy(&output.stdout);
    (output.status.code(), stdout.into_owned())
}

fn endless_step_is_reported_as_a_hang() {
    let (status, stdout) = sweep("safety/weather-3");
    assert_eq!(status, Some(1), "{stdout}");
    for part in [
        r#""verdict":"lost""#,
        r#""check":"hang""#,
        "a step of r2 did not return: it hung at event #",
    ] {
        assert!(stdout.contains(part), "`{part}` in: {stdout}");
    }
}

fn engine_output_does_not_disturb_a_sweep() {
    let (status, stdout) = sweep("safety/weather-5");
    assert_eq!(status, Some(0), "{stdout}");
}

fn replay_shows_engine_output() {
    let folder = tempfile::tempdir().expect("a temporary folder can be created");
    let replayed = Command::new(std::env::current_exe().expect("the executable has a path"))
        .args([
            "replay",
            "safety/weather-5",
            "--seed",
            "7",
            "--format",
            "json",
        ])
        .current_dir(folder.path())
        .output()
        .expect("the command starts");
    let stderr = String::from_utf8_lossy(&replayed.stderr);
    let boots = ["it boots", "it has booted"].map(|text| stderr.matches(text).count());
    assert!(boots[0] >= 5 && boots[0] == boots[1], "{stderr}");
    serde_json::from_slice::<serde_json::Value>(&replayed.stdout)
        .expect("stdout contains only JSON");
}
