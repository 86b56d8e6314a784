//! Child processes.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::Result;

/// A process, which is killed when this is dropped.
pub struct Daemon(pub Child);

impl Daemon {
    pub fn spawn(command: &mut Command) -> Result<Self> {
        let program = command.get_program().display().to_string();
        let child = command.spawn();
        Ok(Self(child.map_err(|error| {
            format!("cannot start {program}: {error}")
        })?))
    }

    /// Like [`spawn`](Self::spawn), but discards the output.
    pub fn spawn_quietly(command: &mut Command) -> Result<Self> {
        Self::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()))
    }

    /// Sends SIGTERM, and waits for a successful exit.
    pub fn terminate(mut self) -> Result {
        kill_process(Pid::from_child(&self.0), Signal::TERM)?;
        let status = retry(|| Ok(self.0.try_wait()?.ok_or("a server ignores SIGTERM")?))?;
        if !status.success() {
            return Err(format!("after SIGTERM, a server ended with {status}").into());
        }
        Ok(())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a command that must succeed, and returns its output.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command
        .output()
        .map_err(|error| format!("cannot start {command:?}: {error}"))?;
    if !output.status.success() {
        return Err(format!(
            "{command:?} failed: {}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        )
        .into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Repeats `attempt` until it succeeds, for up to 30 s.
pub fn retry<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    loop {
        match attempt() {
            Err(_) if started.elapsed() < Duration::from_secs(30) => {
                std::thread::sleep(Duration::from_millis(100))
            }
            result => return result,
        }
    }
}
