//! The step protocol on this process's standard input and output.

use std::collections::VecDeque;
use std::io::{BufRead, Write};

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

/// The reason why a guest stops running.
#[derive(Debug, thiserror::Error)]
pub enum Stop {
    #[error("the next boot has begun")]
    Boot(Init),
    #[error("the simulator has ended")]
    InputClosed,
    #[error("the program exited with status {0}")]
    Exited(u32),
    #[error("{0}")]
    Protocol(String),
}

/// The fields of `init` that the host needs. The guest gets the whole message.
#[derive(Deserialize, Clone, Debug)]
pub struct Init {
    #[serde(with = "hex")]
    pub entropy: [u8; 32],
    bug: Option<String>,
}

/// The result of a disk operation that has succeeded.
#[derive(Deserialize, Default)]
#[serde(default)]
pub struct DiskOk {
    pub names: Vec<String>,
    pub length: u64,
    /// In Base64.
    pub data: String,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
pub enum DiskError {
    NotFound,
    Exists,
    NoSpace,
    Io,
}

#[derive(Deserialize)]
struct Envelope<'a> {
    src: &'a str,
    now: u64,
    wall: u64,
    #[serde(borrow)]
    body: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Notice {
    Hello,
    Init(Init),
    Timer,
    DiskOk(DiskOk),
    DiskError {
        error: DiskError,
    },
    #[serde(other)]
    ForGuest,
}

/// The connection to the simulator, and what it has told the current boot.
#[derive(Default)]
pub struct Link {
    handshake: Value,
    /// The monotonic clock and the wall clock of this step, in nanoseconds.
    pub now: u64,
    pub wall: u64,
    /// The bytes that the guest has yet to read from its standard input.
    pub guest_input: VecDeque<u8>,
    /// The number of steps that have begun.
    pub steps: u64,
    /// The nanoseconds that the guest has chosen to wait since an injected fault last failed a disk
    /// operation, or `None` if none has failed in this boot.
    pub idle_since_disk_error: Option<u64>,
    /// The number of calls of `sched_yield` in this step.
    pub yields: u32,
    has_bug: bool,
    output: Vec<u8>,
    line: String,
}

impl Link {
    pub fn new(handshake: Value) -> Self {
        Self {
            handshake,
            ..Self::default()
        }
    }

    pub fn has_storage(&self) -> bool {
        self.handshake["storage"] != "none"
    }

    /// Answers `hello`, and waits for the first boot.
    pub fn await_init(&mut self) -> Stop {
        match self.begin_step() {
            Err(stop) => stop,
            Ok(_) => Stop::Protocol("expected `init`; run this with `synod --exec`".to_owned()),
        }
    }

    /// Halts the replica, and waits for the next boot.
    pub fn halt(&mut self, reason: &str, damaged: bool) -> Stop {
        self.command(json!({"type": "halt", "reason": reason, "damaged": damaged}));
        loop {
            if let Err(stop) = self.next_step(None) {
                return stop;
            }
        }
    }

    /// Adds complete lines of the guest to the outputs of this step.
    pub fn forward(&mut self, lines: &[u8]) {
        self.output.extend_from_slice(lines);
    }

    /// Performs a disk operation. Messages that arrive meanwhile are queued for the guest.
    pub fn disk(&mut self, mut operation: Value) -> Result<Result<DiskOk, DiskError>, Stop> {
        (operation["type"], operation["msg_id"]) = ("disk".into(), 1.into());
        self.command(operation);
        loop {
            match self.end_step(None).and_then(|()| self.begin_step())? {
                Notice::DiskOk(result) => return Ok(Ok(result)),
                Notice::DiskError { error } => {
                    if matches!(error, DiskError::NoSpace | DiskError::Io) {
                        self.idle_since_disk_error = Some(0);
                    }
                    return Ok(Err(error));
                }
                _ => {}
            }
        }
    }

    /// Ends this step, and waits for a message or for `deadline`.
    pub fn next_step(&mut self, deadline: Option<u64>) -> Result<(), Stop> {
        self.end_step(deadline)?;
        let began = self.now;
        self.begin_step()?;
        if let Some(idle) = &mut self.idle_since_disk_error {
            // A pause can delay the step beyond its deadline.
            *idle += self
                .now
                .min(deadline.unwrap_or(u64::MAX))
                .saturating_sub(began);
        }
        Ok(())
    }

    fn command(&mut self, body: Value) {
        let line = json!({"dest": "synod", "body": body}).to_string() + "\n";
        self.forward(line.as_bytes());
    }

    fn end_step(&mut self, deadline: Option<u64>) -> Result<(), Stop> {
        self.command(json!({"type": "done", "deadline": deadline, "bug_triggered": self.has_bug}));
        self.flush()
    }

    fn flush(&mut self) -> Result<(), Stop> {
        let written = std::io::stdout().write_all(&self.output);
        self.output.clear();
        written.map_err(|_| Stop::InputClosed)
    }

    fn begin_step(&mut self) -> Result<Notice, Stop> {
        self.yields = 0;
        self.line.clear();
        if !matches!(std::io::stdin().lock().read_line(&mut self.line), Ok(1..)) {
            return Err(Stop::InputClosed);
        }
        let invalid = |error| Stop::Protocol(format!("invalid input: {error}"));
        let envelope: Envelope<'_> = serde_json::from_str(&self.line).map_err(invalid)?;
        (self.now, self.wall, self.steps) = (envelope.now, envelope.wall, self.steps + 1);
        let notice = match envelope.src {
            "synod" => serde_json::from_str(envelope.body.get()).map_err(invalid)?,
            _ => Notice::ForGuest,
        };
        match notice {
            Notice::Hello => {
                self.command(self.handshake.clone());
                self.flush()?;
                self.begin_step()
            }
            Notice::Init(init) => {
                self.guest_input = self.line.bytes().collect();
                (self.idle_since_disk_error, self.has_bug) = (None, init.bug.is_some());
                Err(Stop::Boot(init))
            }
            Notice::ForGuest => {
                self.guest_input.extend(self.line.as_bytes());
                Ok(notice)
            }
            _ => Ok(notice),
        }
    }
}
