//! A replica whose step has no end costs seconds, and is named; and it may print what it likes. This program is
//! the command for such an engine when it has words, and the test when it has none.

use std::io::Write;
use std::process::{Command, ExitCode, Stdio};

use synod_builtin::abd::Abd;
use synod_sim::prelude::*;

/// As the engine that is built in, but each boot prints what a worker might say, and what is no
/// text and no line; and r2 of three is caught in its twentieth step.
struct Endless;

struct Caught {
    inner: Box<dyn Process>,
    steps_left: Option<u32>,
}

impl Process for Caught {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        if matches!(input, Input::Boot { .. }) {
            println!("fail \"it boots\"");
            eprintln!("step of r9: it has booted");
            std::io::stdout().write_all(b"\xff").expect("it is heard");
            std::io::stderr().write_all(b"\xff").expect("it is heard");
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

    fn deadline(&self) -> Option<u64> {
        self.inner.deadline()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(Self {
            inner: self.inner.fork()?,
            steps_left: self.steps_left,
        }))
    }
}

impl Subject for Endless {
    fn name(&self) -> &'static str {
        "endless"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Abd.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Caught {
            inner: Abd.make(setup, node),
            steps_left: (node == Node(1) && setup.replicas == 3).then_some(20),
        })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        Abd.dialect()
    }

    fn has_leader(&self) -> bool {
        false
    }
}

fn main() -> ExitCode {
    // Test runners have words of their own.
    let words: Vec<String> = std::env::args().skip(1).collect();
    let is_command = words
        .first()
        .is_some_and(|word| ["sweep", "replay", "worker"].contains(&&word[..]));
    if is_command {
        return synod_cli::main_with(&[&Endless]);
    }
    if words.iter().any(|word| word == "--list") {
        println!("an_endless_step_is_named: test");
        println!("what_is_printed_disturbs_nobody: test");
        println!("a_replay_shows_what_is_printed: test");
        return ExitCode::SUCCESS;
    }
    an_endless_step_is_named();
    what_is_printed_disturbs_nobody();
    a_replay_shows_what_is_printed();
    println!("test result: ok. 3 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out");
    ExitCode::SUCCESS
}

/// The exit status of a sweep of one seed, and its result.
fn swept(scenario: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let swept = Command::new(std::env::current_exe().expect("this program"))
        .args(["sweep", scenario, "--seeds", "7..8", "--jobs", "1"])
        .args(["--verify-determinism", "0%", "--hang-after", "30s"])
        .args(["--no-progress", "--format", "jsonl", "-o", "out"])
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .output()
        .expect("it starts");
    assert!(!String::from_utf8_lossy(&swept.stderr).contains("boot"));
    let said = String::from_utf8_lossy(&swept.stdout);
    (swept.status.code(), said.into_owned())
}

fn an_endless_step_is_named() {
    let (status, said) = swept("safety/weather-3");
    assert_eq!(status, Some(1), "{said}");
    for part in [
        r#""verdict":"lost""#,
        r#""check":"hang""#,
        "r2 takes a step that has no end: it came to #",
    ] {
        assert!(said.contains(part), "`{part}` in: {said}");
    }
}

fn what_is_printed_disturbs_nobody() {
    let (status, said) = swept("safety/weather-5");
    assert_eq!(status, Some(0), "{said}");
}

fn a_replay_shows_what_is_printed() {
    let folder = tempfile::tempdir().expect("a folder");
    let replayed = Command::new(std::env::current_exe().expect("this program"))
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
        .expect("it starts");
    let shown = String::from_utf8_lossy(&replayed.stderr);
    let boots = ["it boots", "it has booted"].map(|words| shown.matches(words).count());
    assert!(boots[0] >= 5 && boots[0] == boots[1], "{shown}");
    serde_json::from_slice::<serde_json::Value>(&replayed.stdout).expect("nothing is in between");
}
