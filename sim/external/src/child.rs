//! One child process, and the exchange of lines with it.
//!
//! Each child joins the process group of a *reaper*: a shell that kills its group when a pipe from
//! this process closes. So neither the child nor its descendants outlive this process, even if that
//! is killed.

use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::{self, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use synod_adapter::internal::ExitReport;

use crate::Stopwatch;
use crate::child_error::{ChildError, ProtocolError, quoted};
use crate::crash_report::CrashReport;
use crate::former_cause::cause_of_crash;
use crate::process_tree::record_orphans;
use crate::protocol::LineHandler;

/// The most bytes that a child may write in one step, to both streams together.
const STEP_BYTES_MAX: (usize, &str) = (64 << 20, "64 MiB");
/// The most lines that a child may write to standard output in one step.
const STEP_LINES_MAX: (usize, &str) = (100_000, "100,000 lines");
/// The most lines of standard error that are logged for one step: its first and its last ones.
const LOGGED_LINES_MAX: usize = 200;
/// How long a child that has closed its output has to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a slow step checks for an exit. A subprocess may keep the child's output open.
const EXIT_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A running child. Dropping it kills its process group.
pub(crate) struct Child {
    process: process::Child,
    stdin: ChildStdin,
    stdout: Stream<ChildStdout>,
    stderr: Stream<ChildStderr>,
    /// Whether the child has ever written to standard error. Other children save a system call in
    /// every step.
    logs: bool,
    reaper: Reaper,
}

/// The leader of a child's process group.
struct Reaper(process::Child);

/// A non-blocking pipe from the child, and the bytes that it has delivered in this step.
struct Stream<R> {
    pipe: R,
    bytes: Vec<u8>,
    is_closed: bool,
}

impl Child {
    /// Starts `command` in a shell.
    pub fn spawn(command: &str) -> Result<Self, ChildError> {
        Self::try_spawn(command).map_err(ChildError::Start)
    }

    fn try_spawn(command: &str) -> io::Result<Self> {
        let reaper = Reaper::spawn()?;
        // A worker limits its address space, of which runtimes such as Go's reserve far more.
        let limit = match getrlimit(Resource::RLIMIT_AS)?.1 {
            RLIM_INFINITY => "unlimited".to_owned(),
            bytes => (bytes / 1024).to_string(),
        };
        let mut process = Command::new("/bin/sh")
            .args([
                "-c",
                r#"ulimit -S -v "$0" 2>/dev/null; exec /bin/sh -c "$1""#,
            ])
            .args([limit, without_waiting_shell(command)])
            .process_group(reaper.group().as_raw())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        Ok(Self {
            stdin: non_blocking(process.stdin.take())?,
            stdout: Stream::new(non_blocking(process.stdout.take())?),
            stderr: Stream::new(non_blocking(process.stderr.take())?),
            process,
            logs: false,
            reaper,
        })
    }

    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Writes `input`, and passes each line of output to `on_line` until that breaks. The child's
    /// standard error is logged with `tracing`. After an error, the child must be dropped.
    pub fn exchange(
        &mut self,
        input: &[u8],
        timeout: Duration,
        on_line: &mut LineHandler<'_>,
    ) -> Result<(), ChildError> {
        let result = self.converse(input, timeout, on_line);
        if self.logs {
            self.stderr.fill();
            for line in self.stderr_lines() {
                tracing::info!(target: "replica", "{}", quoted(&line));
            }
            self.stderr.bytes.clear();
        }
        self.stdout.bytes.clear();
        result
    }

    fn converse(
        &mut self,
        mut input: &[u8],
        timeout: Duration,
        on_line: &mut LineHandler<'_>,
    ) -> Result<(), ChildError> {
        let (mut waited, mut line_start, mut lines) = (Stopwatch::start(), 0, 0);
        loop {
            if !input.is_empty() {
                input = match self.stdin.write(input) {
                    Ok(written) => &input[written..],
                    Err(error) if is_transient(&error) => input,
                    // The child has closed its input. Its output will tell why.
                    Err(_) => &[],
                };
            }
            let elapsed = waited.read();
            // This precedes the read, so that no output of an exited child is missed.
            let exit = if elapsed < EXIT_CHECK_INTERVAL.min(timeout) {
                None
            } else {
                self.process.try_wait().ok().flatten()
            };
            let Some(left) = timeout.checked_sub(elapsed) else {
                return Err(exit.map_or(ChildError::Hung(timeout), |_| self.describe_exit()));
            };
            let mut scanned = self.stdout.bytes.len();
            self.wait_and_read(!input.is_empty(), left.min(EXIT_CHECK_INTERVAL));
            let bytes = &self.stdout.bytes;
            // After a successful exit, the subprocess may be the replica that a launcher started.
            let has_failed = bytes.len() == scanned && exit.is_some_and(|it| !it.success());
            while let Some(length) = bytes[scanned..].iter().position(|byte| *byte == b'\n') {
                let line = bytes[line_start..scanned + length].trim_ascii();
                scanned += length + 1;
                (line_start, lines) = (scanned, lines + 1);
                if lines > STEP_LINES_MAX.0 {
                    return Err(ChildError::Flooded(STEP_LINES_MAX.1));
                }
                let invalid = |problem| ChildError::invalid(problem, line);
                if !line.is_empty() && on_line(line).map_err(invalid)?.is_break() {
                    return match bytes[scanned..].trim_ascii() {
                        [] if input.is_empty() => Ok(()),
                        [] => Err(invalid(ProtocolError::UnreadInput)),
                        rest => Err(ChildError::invalid(ProtocolError::AfterStep, rest)),
                    };
                }
            }
            if bytes.len() + self.stderr.bytes.len() > STEP_BYTES_MAX.0 {
                return Err(ChildError::Flooded(STEP_BYTES_MAX.1));
            }
            if self.stdout.is_closed || has_failed {
                return Err(self.describe_exit());
            }
        }
    }

    /// Waits for at most `timeout` until the child has written something, or takes more input if
    /// `has_input`, and reads what it has written.
    fn wait_and_read(&mut self, has_input: bool, timeout: Duration) {
        let mut pipes = [
            PollFd::new(self.stdin.as_fd(), PollFlags::POLLOUT),
            PollFd::new(self.stdout.pipe.as_fd(), PollFlags::POLLIN),
            PollFd::new(self.stderr.pipe.as_fd(), PollFlags::POLLIN),
        ];
        let watched = usize::from(!has_input)..3 - usize::from(self.stderr.is_closed);
        let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
        match poll(&mut pipes[watched], timeout) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => panic!("cannot wait for a child process: {error}"),
        }
        let [_, has_output, has_errors] = pipes.map(|pipe| pipe.any().unwrap_or(true));
        if has_output {
            self.stdout.fill();
        }
        if has_errors {
            self.stderr.fill();
            self.logs = true;
        }
    }

    fn describe_exit(&mut self) -> ChildError {
        let started = Instant::now();
        let status = loop {
            self.stderr.fill();
            match self.process.try_wait() {
                Ok(Some(status)) => break status.to_string().replacen(": ", " ", 1),
                Ok(None) if started.elapsed() < EXIT_TIMEOUT => {
                    std::thread::sleep(Duration::from_millis(1));
                }
                _ => break "its standard output closed".to_owned(),
            }
        };
        self.stderr.fill();
        self.logs = true;
        let stderr = String::from_utf8_lossy(&self.stderr.bytes);
        let lines = Vec::from_iter(stderr.lines().filter(|line| !line.trim().is_empty()));
        let error = CrashReport::find(&lines).map(|it| (it.message, it.site));
        let ending = format!("ended with {status}");
        let former = cause_of_crash(&stderr).map_or(ending.clone(), |it| format!("{ending}: {it}"));
        ChildError::Exited(Box::new(ExitReport::new(&ending, error, former)))
    }

    /// Returns the lines of standard error in this step, without the middle of a long text.
    fn stderr_lines(&self) -> Vec<String> {
        let text = String::from_utf8_lossy(&self.stderr.bytes);
        let mut lines = text.lines().filter(|line| !line.trim().is_empty());
        let half = LOGGED_LINES_MAX / 2;
        let mut kept: Vec<String> = lines.by_ref().take(half).map(Into::into).collect();
        let last: Vec<String> = lines.by_ref().rev().take(half).map(Into::into).collect();
        kept.extend(lines.next().map(|_| "(lines omitted)".to_owned()));
        kept.extend(last.into_iter().rev());
        kept
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if matches!(self.process.try_wait(), Ok(None)) {
            record_orphans(self.id());
        }
        self.reaper.kill_group();
        // The child may have left the group.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Reaper {
    fn spawn() -> io::Result<Self> {
        let shell = Command::new("/bin/sh")
            .args(["-c", "read _; kill -s KILL 0"])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        shell.map(Self)
    }

    fn group(&self) -> Pid {
        Pid::from_raw(self.0.id().cast_signed())
    }

    /// The group's id cannot have been reused, because its leader has not been waited for.
    fn kill_group(&self) {
        let _ = killpg(self.group(), Signal::SIGKILL);
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        self.kill_group();
        let _ = self.0.wait();
    }
}

impl<R: Read> Stream<R> {
    const fn new(pipe: R) -> Self {
        Self {
            pipe,
            bytes: Vec::new(),
            is_closed: false,
        }
    }

    /// Reads what is available now, up to a little more than a pipe holds.
    fn fill(&mut self) {
        let mut buffer = [0; 4096];
        for _ in 0..32 {
            match self.pipe.read(&mut buffer) {
                Err(error) if is_transient(&error) => return,
                Ok(0) | Err(_) => return self.is_closed = true,
                Ok(read) => {
                    self.bytes.extend_from_slice(&buffer[..read]);
                    if read < buffer.len() {
                        return;
                    }
                }
            }
        }
    }
}

/// Makes a simple command replace its shell. The exit status and the CPU time of the child are then
/// those of the program.
fn without_waiting_shell(command: &str) -> String {
    let sets_variable = command
        .split_whitespace()
        .next()
        .is_some_and(|word| word.contains('='));
    if sets_variable || command.contains([';', '&', '|', '(', '{', '\n']) {
        command.to_owned()
    } else {
        format!("exec {command}")
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

fn non_blocking<P: AsFd>(pipe: Option<P>) -> io::Result<P> {
    let pipe = pipe.expect("all three streams are piped");
    fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(pipe)
}
