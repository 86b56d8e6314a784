//! A worker as the pool sees it: a process that is handed items, heard, and ended.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use synod_check::verdict::{CRASH, HANG, OUT_OF_MEMORY};
use synod_core::vigil::STEP_OF;

use crate::cost::cpu_of;
use crate::job_log::inert;
use crate::lost::ENDLESS;
use crate::memory::is_refusal;
use crate::settings::{Item, Settings};
use crate::worker::{AFTER_A_DEATH, Said};

/// In the environment of a process that makes runs. Memory that one frees the next one needs: given back to the
/// system in between, it costs a sixteenth of a sweep's time in page faults.
pub const KEEPS_MEMORY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "-1");

/// What ended the wait for a worker's next line.
pub enum Heard {
    /// It said this.
    Said(Said),
    /// Its output is closed.
    Gone,
    /// Nothing came for a moment.
    Nothing,
}

/// A run that waits, and uses no CPU time, has so many times as long on the wall clock.
const WALL_FACTOR: u32 = 10;

/// The last lines of standard error that are kept.
const WORDS_MAX: usize = 20;

/// A worker as its lane sees it.
pub struct Child {
    process: std::process::Child,
    stdin: Option<ChildStdin>,
    said: Receiver<Said>,
    words: Arc<Mutex<Words>>,
    listener: Option<std::thread::JoinHandle<()>>,
    shows_printed: bool,
    /// When its current run began, on the wall clock and by the worker's CPU time.
    began: (Instant, Option<Duration>),
}

/// What a worker said on standard error.
#[derive(Default)]
struct Words {
    last: VecDeque<String>,
    /// It was refused memory.
    refused: bool,
    /// The last step that it told.
    step: Option<String>,
}

/// What became of a run that did not come to an end: the check's name, and words for people.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Death {
    /// `hang`, `crash` or `out-of-memory`.
    pub check: &'static str,
    /// What is known of it.
    pub words: String,
}

impl Child {
    /// Starts a worker and tells it the settings. `after_death`: another one died of its first run.
    ///
    /// # Errors
    /// When the program cannot be started.
    pub fn start(
        program: &PathBuf,
        arguments: &[String],
        settings: &Settings,
        after_death: bool,
    ) -> std::io::Result<Self> {
        let mut command = Command::new(program);
        if after_death {
            command.env(AFTER_A_DEATH, "1");
        }
        command
            .args(arguments)
            .envs([KEEPS_MEMORY])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        #[cfg(unix)]
        {
            // Ctrl-C is for the coordinator, which then decides about its workers.
            use std::os::unix::process::CommandExt as _;
            command.process_group(0);
        }
        let mut process = command.spawn()?;
        let shows_printed = settings.shows_printed;
        let printed = move |line: &str| {
            if shows_printed {
                // Who does not read it has no use for it.
                let _ = writeln!(std::io::stderr(), "{}", inert(line));
            }
        };
        let (sender, said) = mpsc::channel();
        let stdout = process.stdout.take().expect("it was asked for");
        std::thread::spawn(move || {
            for line in lines_of(stdout) {
                match Said::parse(&line).map(|said| sender.send(said)) {
                    None => printed(&line),
                    Some(Ok(())) => {}
                    Some(Err(_)) => return,
                }
            }
        });
        let words = Arc::new(Mutex::new(Words::default()));
        let (heard, pipe) = (
            Arc::clone(&words),
            process.stderr.take().expect("it was asked for"),
        );
        let listener = std::thread::spawn(move || {
            for line in lines_of(pipe) {
                let mut words = heard.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(step) = line.strip_prefix(STEP_OF) {
                    words.step = Some(step.to_owned());
                    continue;
                }
                printed(&line);
                words.refused |= is_refusal(&line);
                if words.last.len() == WORDS_MAX {
                    words.last.pop_front();
                }
                words.last.push_back(line);
            }
        });
        let mut child = Self {
            stdin: process.stdin.take(),
            began: (Instant::now(), cpu_of(process.id())),
            process,
            said,
            words,
            listener: Some(listener),
            shows_printed,
        };
        // A worker that is already dead is noticed at the first hearing.
        let _ = child.write(settings);
        Ok(child)
    }

    fn write<T: serde::Serialize>(&mut self, value: &T) -> std::io::Result<()> {
        let Some(stdin) = &mut self.stdin else {
            return Err(std::io::ErrorKind::BrokenPipe.into());
        };
        let mut line = serde_json::to_string(value).expect("plain data");
        line.push('\n');
        stdin.write_all(line.as_bytes())
    }

    /// Hands items over. That a worker is gone is heard, not felt: its last reports may still be in
    /// the pipe.
    pub fn hand<'i>(&mut self, items: impl Iterator<Item = &'i Item>) {
        for item in items {
            if self.write(item).is_err() {
                self.stdin = None;
            }
        }
    }

    /// What it says next, waiting a moment for it.
    pub fn hear(&self) -> Heard {
        match self.said.recv_timeout(Duration::from_millis(100)) {
            Ok(said) => Heard::Said(said),
            Err(RecvTimeoutError::Timeout) => Heard::Nothing,
            Err(RecvTimeoutError::Disconnected) => Heard::Gone,
        }
    }

    /// Ends a worker that has nothing to do.
    pub fn finish(&mut self) {
        self.stdin = None;
        self.wait();
    }

    /// Ends a worker, whatever it is doing.
    pub fn kill(&mut self) {
        let _ = self.process.kill();
        self.wait();
    }

    /// Until it has ended, and all is shown that is to be.
    fn wait(&mut self) {
        let _ = self.process.wait();
        if let Some(listener) = self.listener.take_if(|_| self.shows_printed) {
            let _ = listener.join();
        }
    }

    /// A run begins.
    pub fn begins(&mut self) {
        self.began = (Instant::now(), cpu_of(self.process.id()));
    }

    /// Whether the current run has had its time: CPU time, so that a busy machine is no hang. One
    /// that waits for what never comes uses none, and has [`WALL_FACTOR`] times as long.
    #[must_use]
    pub fn overdue(&self, most: Duration) -> Option<Death> {
        let wall = self.began.0.elapsed();
        let cpu = self.began.1.zip(cpu_of(self.process.id()));
        let used = cpu.map_or(wall, |(before, now)| now.saturating_sub(before));
        let words = if used >= most {
            format!("no end after {most:?} of CPU time")
        } else if wall >= most * WALL_FACTOR {
            format!("no end after {:?}, most of it waiting", most * WALL_FACTOR)
        } else {
            return None;
        };
        Some(Death { check: HANG, words })
    }

    /// How a worker died, and the last that it said about it.
    pub fn last_words(&mut self) -> Death {
        self.stdin = None;
        // Its output is closed; if it is still there, it is of no use.
        std::thread::sleep(Duration::from_millis(20));
        let ended = match self.process.try_wait() {
            Ok(Some(status)) => status.to_string(),
            _ => {
                self.kill();
                "its output closed".to_owned()
            }
        };
        if let Some(listener) = self.listener.take() {
            let _ = listener.join();
        }
        let words = self.words.lock().unwrap_or_else(PoisonError::into_inner);
        let step = words.step.as_ref();
        let step = step.map_or_else(String::new, |step| format!(" in a step of {step}"));
        if words.refused {
            // How much was asked for at last says less than it seems.
            return Death {
                check: OUT_OF_MEMORY,
                words: format!("the worker was refused memory past its address space{step}"),
            };
        }
        if let Some(said) = words
            .last
            .iter()
            .find_map(|line| line.strip_prefix(ENDLESS))
        {
            return Death {
                check: HANG,
                words: said.to_owned(),
            };
        }
        let said = words
            .last
            .iter()
            .filter(|line| !line.starts_with("note:"))
            .map(|line| without_thread(line))
            .next_back();
        Death {
            check: CRASH,
            words: said.map_or_else(
                || format!("the worker died{step}: {ended}"),
                |said| format!("the worker died{step}: {ended}: {said}"),
            ),
        }
    }
}

/// The lines that come through a pipe and are not blank. A subject may print bytes that are no text.
fn lines_of(pipe: impl Read) -> impl Iterator<Item = String> {
    let lines = BufReader::new(pipe).split(b'\n').map_while(Result::ok);
    let lines = lines.map(|line| String::from_utf8_lossy(line.trim_ascii_end()).into_owned());
    lines.filter(|line| !line.is_empty())
}

/// A line of Rust's about a thread, without the thread's number, which is never the same.
fn without_thread(line: &str) -> String {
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
