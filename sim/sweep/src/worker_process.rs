//! The coordinator's handle on one worker process.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use synod_check::trace::packed_log::EventLog;
use synod_core::run::final_verdict::Cause;
use synod_core::watchdog::STEP_LOG_PREFIX;
use synod_external::Stopwatch;

use crate::lost_run::HUNG_STEP_PREFIX;
use crate::memory_limit::is_allocation_failure;
use crate::printable::printable;
use crate::resource_usage::process_cpu_time;
use crate::settings::{Job, Settings};
use crate::worker::{CUT_SHORT, LOG_STEPS_ENV, WorkerMessage, parse_block_length, parse_news};
use crate::worker_news;

/// The environment variable that keeps the allocator from returning freed memory to the system.
/// The next run needs that memory again, and the page faults would cost about 6% of a sweep's time.
pub const RETAIN_MEMORY_ENV: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "-1");

/// The wall time limit of a run, as a multiple of its CPU time limit.
const WALL_FACTOR: u32 = 10;

/// The number of trailing lines of standard error that are kept.
const MAX_STDERR_LINES: usize = 20;

/// A worker process and the threads that read its output.
pub struct WorkerProcess {
    process: std::process::Child,
    stdin: Option<ChildStdin>,
    messages: Receiver<WorkerMessage>,
    diagnostics: Arc<Mutex<Diagnostics>>,
    stderr_reader: Option<std::thread::JoinHandle<()>>,
    shows_printed: bool,
    /// The wall time and the worker's CPU time at the start of the current run.
    began: (Stopwatch, Option<Duration>),
}

/// The diagnostics collected from a worker's standard error.
#[derive(Default)]
struct Diagnostics {
    last: VecDeque<String>,
    /// Whether an allocation failed.
    allocation_failed: bool,
    /// The last replica step that the worker logged.
    step: Option<String>,
}

/// The reason why a run was lost.
pub struct LossReason {
    /// A hang, a crash or a lack of memory.
    pub cause: Cause,
    /// The failure message.
    pub words: String,
}

impl WorkerProcess {
    /// Starts a worker and sends it the settings. Set `after_death` if its first job killed the
    /// previous worker; see [`LOG_STEPS_ENV`].
    pub(crate) fn start(
        program: &PathBuf,
        arguments: &[String],
        settings: &Settings,
        after_death: bool,
    ) -> std::io::Result<Self> {
        let mut command = Command::new(program);
        if after_death {
            command.env(LOG_STEPS_ENV, "1");
        }
        command
            .args(arguments)
            .envs([RETAIN_MEMORY_ENV])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        #[cfg(unix)]
        {
            // Only the coordinator should receive Ctrl-C. It then stops the workers itself.
            use std::os::unix::process::CommandExt as _;
            command.process_group(0);
        }
        let mut process = command.spawn()?;
        let shows_printed = settings.local.shows_printed;
        let printed = move |line: &str| {
            if shows_printed {
                // A closed standard error must not fail the sweep.
                let _ = writeln!(std::io::stderr(), "{}", printable(line));
            }
        };
        let (id, (sender, messages)) = (process.id(), mpsc::channel());
        let stdout = process.stdout.take().expect("stdout is piped");
        std::thread::spawn(move || {
            let mut blocks = Vec::new();
            let mut stdout = BufReader::new(stdout);
            while let Some(line) = next_line(&mut stdout) {
                if let Some(mut message) = WorkerMessage::parse(&line) {
                    if let WorkerMessage::Done(report) = &mut message {
                        report.event_log = EventLog::from_blocks(std::mem::take(&mut blocks));
                    }
                    if sender.send(message).is_err() {
                        break;
                    }
                } else if let Some(length) = parse_block_length(&line) {
                    // A block is cut short only by the worker's death, after which no report follows.
                    let mut block = Vec::new();
                    let _ = stdout.by_ref().take(length).read_to_end(&mut block);
                    blocks.push(block.into());
                } else if let Some(news) = parse_news(&line) {
                    worker_news::on_news(id, news);
                } else {
                    printed(&line);
                }
            }
            worker_news::on_exit(id);
        });
        let diagnostics = Arc::new(Mutex::new(Diagnostics::default()));
        let (shared, pipe) = (
            Arc::clone(&diagnostics),
            process.stderr.take().expect("stderr is piped"),
        );
        let stderr_reader = std::thread::spawn(move || {
            let mut pipe = BufReader::new(pipe);
            while let Some(line) = next_line(&mut pipe) {
                let mut diagnostics = shared.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(step) = line.strip_prefix(STEP_LOG_PREFIX) {
                    diagnostics.step = Some(step.to_owned());
                    continue;
                }
                printed(&line);
                diagnostics.allocation_failed |= is_allocation_failure(&line);
                if diagnostics.last.len() == MAX_STDERR_LINES {
                    diagnostics.last.pop_front();
                }
                diagnostics.last.push_back(line);
            }
        });
        let mut child = Self {
            stdin: process.stdin.take(),
            began: (Stopwatch::start(), process_cpu_time(process.id())),
            process,
            messages,
            diagnostics,
            stderr_reader: Some(stderr_reader),
            shows_printed,
        };
        // If the worker is already dead, the first call of `receive` detects that.
        child.write(&(settings, &settings.local));
        Ok(child)
    }

    /// Sends one line to the worker. A write error is not reported: the pipe may still hold reports of
    /// a dead worker, so its death is left for [`Self::receive`] to detect.
    fn write<T: serde::Serialize>(&mut self, value: &T) {
        let mut line = serde_json::to_string(value).expect("the value serializes to JSON");
        line.push('\n');
        if let Some(stdin) = &mut self.stdin
            && stdin.write_all(line.as_bytes()).is_err()
        {
            self.stdin = None;
        }
    }

    /// Sends jobs to the worker.
    pub(crate) fn send_jobs<'i>(&mut self, items: impl Iterator<Item = &'i Job>) {
        items.for_each(|item| self.write(item));
    }

    /// Asks the worker to end its run at the next event, and to report it.
    pub(crate) fn cut_short(&mut self) {
        self.write(&CUT_SHORT);
    }

    /// Waits up to 100 ms for the worker's next message. `Disconnected` means that the worker has closed
    /// its standard output.
    pub fn receive(&self) -> Result<WorkerMessage, RecvTimeoutError> {
        self.messages.recv_timeout(Duration::from_millis(100))
    }

    /// Shuts down an idle worker by closing its standard input.
    pub fn shut_down(&mut self) {
        self.stdin = None;
        self.wait();
    }

    /// Kills the worker.
    pub fn kill(&mut self) {
        synod_external::record_orphans(self.process.id());
        let _ = self.process.kill();
        self.wait();
    }

    /// Waits until the worker has exited and any forwarded output has been printed.
    fn wait(&mut self) {
        let _ = self.process.wait();
        if let Some(stderr_reader) = self.stderr_reader.take_if(|_| self.shows_printed) {
            let _ = stderr_reader.join();
        }
    }

    /// Restarts the timers for a new run.
    pub(crate) fn restart_timers(&mut self) {
        self.began = (Stopwatch::start(), process_cpu_time(self.process.id()));
    }

    /// Returns a hang if the current run has used `most` CPU time.
    ///
    /// Measuring CPU time keeps a busy machine from causing false hangs. A blocked run uses no CPU
    /// time, so it is limited to ten times as much wall time.
    pub(crate) fn check_time_limit(&mut self, most: Duration) -> Option<LossReason> {
        let wall = self.began.0.read();
        let cpu = self.began.1.zip(process_cpu_time(self.process.id()));
        let used = cpu.map_or(wall, |(before, now)| now.saturating_sub(before));
        let words = if used >= most {
            format!("the run did not finish within {most:?} of CPU time")
        } else if wall >= most * WALL_FACTOR {
            let limit = most * WALL_FACTOR;
            format!("the run did not finish within {limit:?} of wall time, and was mostly blocked")
        } else {
            return None;
        };
        Some(LossReason {
            cause: Cause::Hang,
            words,
        })
    }

    /// Reaps a worker whose output has closed, and classifies its death from its exit status and
    /// standard error.
    pub fn reap(&mut self) -> LossReason {
        self.stdin = None;
        // Give the worker time to exit. If it is still alive, it is useless without its output.
        std::thread::sleep(Duration::from_millis(20));
        let status = match self.process.try_wait() {
            Ok(Some(status)) => status.to_string(),
            _ => {
                self.kill();
                "its output closed".to_owned()
            }
        };
        if let Some(stderr_reader) = self.stderr_reader.take() {
            let _ = stderr_reader.join();
        }
        let diagnostics = self
            .diagnostics
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let step = diagnostics.step.as_ref();
        let step = step.map_or_else(String::new, |step| format!(" in a step of {step}"));
        if diagnostics.allocation_failed {
            // The size of the failed allocation is omitted, because it is rarely the cause.
            let words = format!("the worker exceeded its address space limit{step}");
            let cause = Cause::OutOfMemory;
            return LossReason { cause, words };
        }
        let mut lines = diagnostics.last.iter();
        if let Some(message) = lines.find_map(|line| line.strip_prefix(HUNG_STEP_PREFIX)) {
            let (cause, words) = (Cause::Hang, message.to_owned());
            return LossReason { cause, words };
        }
        let last_line = diagnostics
            .last
            .iter()
            .rfind(|line| !line.starts_with("note:"));
        let detail =
            last_line.map_or_else(String::new, |line| format!(": {}", without_thread_id(line)));
        LossReason {
            cause: Cause::Crash,
            words: format!("the worker died{step}: {status}{detail}"),
        }
    }
}

/// Reads the next line of a pipe that is not blank. The system under test may print invalid UTF-8.
fn next_line(pipe: impl BufRead) -> Option<String> {
    let lines = pipe.split(b'\n').map_while(Result::ok);
    let mut lines = lines.map(|line| String::from_utf8_lossy(line.trim_ascii_end()).into_owned());
    lines.find(|line| !line.is_empty())
}

/// Removes the thread id from a message of the Rust runtime, because it differs between processes.
fn without_thread_id(line: &str) -> String {
    let mut out = String::new();
    for word in line.split_whitespace() {
        let number = word
            .strip_prefix('(')
            .and_then(|word| word.strip_suffix(')'))
            .is_some_and(|inner| inner.bytes().all(|byte| byte.is_ascii_digit()));
        if !number {
            out.push_str(if out.is_empty() { "" } else { " " });
            out.push_str(word);
        }
    }
    out
}
