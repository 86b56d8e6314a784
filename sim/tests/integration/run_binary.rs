//! Helpers that run the `synod` binary in a temporary folder.

use std::path::Path;
use std::process::{Command, Stdio};

/// The result of running the binary.
pub struct CommandOutput {
    /// The exit status.
    pub status: Option<i32>,
    /// Standard error.
    pub stderr: String,
    /// Standard output.
    pub stdout: String,
}

/// Runs `synod` in `folder` with extra environment variables. Stops it after ten minutes, which only a hang takes.
pub fn run_with(folder: &Path, words: &[&str], variables: &[(&str, &str)]) -> CommandOutput {
    let done = Command::new("timeout")
        .arg("600")
        .arg(env!("CARGO_BIN_EXE_synod"))
        .args(words)
        .envs(variables.iter().copied())
        .current_dir(folder)
        .stdin(Stdio::null())
        .output()
        .expect("synod starts");
    CommandOutput {
        status: done.status.code(),
        stderr: String::from_utf8_lossy(&done.stderr).into_owned(),
        stdout: String::from_utf8_lossy(&done.stdout).into_owned(),
    }
}

/// Runs `synod` with whitespace-separated arguments.
pub fn run(folder: &Path, words: &str) -> CommandOutput {
    let words: Vec<&str> = words.split_whitespace().collect();
    run_with(folder, &words, &[])
}

/// Creates an empty temporary folder.
pub fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder can be created")
}

/// Asserts the exit status, that standard error contains all `parts`, and that standard output is
/// empty.
pub fn assert_rejected(result: &CommandOutput, status: i32, parts: &[&str]) {
    assert_eq!(result.status, Some(status), "{}", result.stderr);
    for part in parts {
        assert!(
            result.stderr.contains(part),
            "no `{part}` in:\n{}",
            result.stderr
        );
    }
    assert_eq!(result.stdout, "", "{}", result.stderr);
}

/// Writes a short scenario to `NAME.toml`. `body` has further top-level keys.
pub fn write_scenario(folder: &Path, name: &str, body: &str) {
    let head = "format = 1\ntitle = 't'\nwhy = 'w'\nworkload.operations = 8\nheal.at = '1s'";
    let written = std::fs::write(
        folder.join(format!("{name}.toml")),
        format!("{head}\n{body}\n"),
    );
    written.expect("the folder is writable");
}

/// Writes `node.sh`, a replica for `--exec` that runs the shell command `step` in each step.
pub fn write_replica(folder: &Path, step: &str) {
    let script = format!(
        r#"read -r line
echo '{{"dest":"synod","body":{{"type":"hello_ok","protocol":1,"name":"script"}}}}'
while read -r line; do
  {step}
  echo '{{"dest":"synod","body":{{"type":"done","deadline":null}}}}'
done"#
    );
    std::fs::write(folder.join("node.sh"), script).expect("the folder is writable");
}

/// Starts `synod` with its output in the files `stdout` and `stderr`, and sends it SIGINT as soon as
/// the file `ready` has content. Panics unless it then exits within 8 seconds.
pub fn interrupt(folder: &Path, words: &[&str], ready: &str) -> CommandOutput {
    interrupt_at(folder, words, ready, "")
}

/// As [`interrupt`], but waits until the file has `text`.
pub fn interrupt_at(folder: &Path, words: &[&str], ready: &str, text: &str) -> CommandOutput {
    let file = |name| std::fs::File::create(folder.join(name)).expect("the folder is writable");
    let read = |name| std::fs::read_to_string(folder.join(name)).unwrap_or_default();
    let mut child = Command::new(env!("CARGO_BIN_EXE_synod"))
        .args(words)
        .current_dir(folder)
        .stdout(file("stdout"))
        .stderr(file("stderr"))
        .spawn()
        .expect("synod starts");
    let was_ready = wait_for(60, || {
        Some(read(ready)).is_some_and(|it| !it.is_empty() && it.contains(text))
    });
    let signal = Command::new("sh")
        .args(["-c", &format!("kill -INT {}", child.id())])
        .status();
    let has_exited = wait_for(8, || matches!(child.try_wait(), Ok(Some(_))));
    let _ = child.kill();
    let status = child.wait().expect("synod has started").code();
    let (stdout, stderr) = (read("stdout"), read("stderr"));
    assert!(
        was_ready && signal.is_ok(),
        "{words:?} wrote no {ready}: {stderr}"
    );
    assert!(has_exited, "{words:?} ignored the signal");
    CommandOutput {
        status,
        stderr,
        stdout,
    }
}

#[expect(clippy::disallowed_methods, reason = "waits for a real process")]
fn wait_for(seconds: u32, mut condition: impl FnMut() -> bool) -> bool {
    (0..seconds * 50).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(20));
        condition()
    })
}
