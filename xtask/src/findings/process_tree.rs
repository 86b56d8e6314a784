//! A child process and its descendants: their CPU time, read from `/proc`, and their termination.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context, Result};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use procfs_core::FromRead;
use procfs_core::process::Stat;

/// The unit of the times in `/proc`. Linux fixes `USER_HZ` at 100.
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// The number of ticks for which a process may keep running after `SIGTERM`.
const GRACE_TICKS: u32 = 1_000;

/// A running command. Dropping it ends the command and its descendants.
pub(super) struct ProcessTree {
    root: Child,
    /// The lines of standard output.
    pub lines: Receiver<String>,
}

impl ProcessTree {
    pub fn spawn(command: &mut Command) -> Result<Self> {
        let root = command.stdout(Stdio::piped()).spawn();
        let mut root = root.with_context(|| format!("cannot start {command:?}"))?;
        let stdout = BufReader::new(root.stdout.take().expect("standard output is a pipe"));
        let (sender, lines) = mpsc::channel();
        let mut complete_lines = stdout.lines().map_while(Result::ok);
        thread::spawn(move || complete_lines.try_for_each(|line| sender.send(line)));
        Ok(Self { root, lines })
    }

    pub fn wait(&mut self) -> Result<ExitStatus> {
        Ok(self.root.wait()?)
    }

    /// Returns the user and system time of the processes, and of those that they have waited for.
    pub fn cpu_time(&self) -> Duration {
        CLOCK_TICK * self.ticks_by_process().values().sum()
    }

    fn ticks_by_process(&self) -> BTreeMap<u32, u32> {
        let (mut ticks, mut pending) = (BTreeMap::new(), vec![self.root.id()]);
        while let Some(process) = pending.pop() {
            // A parent is read before its children, so a child that ends is not counted twice.
            if let Some(used) = ticks_of(process)
                && ticks.insert(process, used).is_none()
            {
                pending.extend(children(process));
            }
        }
        ticks
    }
}

impl Drop for ProcessTree {
    /// Sends `SIGTERM` first, on which a sweep writes its summary and stops its workers.
    fn drop(&mut self) {
        // The process may have ended in the meantime.
        let signal = |process: u32, signal| _ = kill(Pid::from_raw(process.cast_signed()), signal);
        for tick in 0..GRACE_TICKS {
            if !matches!(self.root.try_wait(), Ok(None)) {
                return;
            }
            if tick == 0 {
                signal(self.root.id(), Signal::SIGTERM);
            }
            sleep(CLOCK_TICK);
        }
        for process in self.ticks_by_process().into_keys() {
            signal(process, Signal::SIGKILL);
        }
        _ = self.root.wait();
    }
}

fn children(process: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task"));
    let mut children = Vec::new();
    for thread in threads.into_iter().flatten().flatten() {
        let list = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        children.extend(list.split_whitespace().flat_map(str::parse::<u32>));
    }
    children
}

/// Returns the time of `process`, and of the children that it has waited for.
fn ticks_of(process: u32) -> Option<u32> {
    let stat = Stat::from_file(format!("/proc/{process}/stat")).ok()?;
    (stat.utime + stat.stime + (stat.cutime + stat.cstime).cast_unsigned())
        .try_into()
        .ok()
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_running_grandchild_counts() {
        let script = "trap 'kill $!; wait; exit' TERM; (ulimit -t 10; while :; do :; done) & wait";
        let tree = ProcessTree::spawn(Command::new("sh").args(["-c", script])).unwrap();
        let has_counted = (0..GRACE_TICKS).any(|_| {
            sleep(CLOCK_TICK);
            tree.cpu_time() >= 5 * CLOCK_TICK
        });
        assert!(has_counted);
        assert_eq!(tree.ticks_by_process().len(), 2);
    }
}
