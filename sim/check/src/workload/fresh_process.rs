//! Records a [`Trace`] in a second process of this program, which has its own hash seeds and addresses.

use std::ffi::OsString;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use synod_adapter::process::Subject;
use synod_adapter::workload::DynWorkload;

use super::determinism::{Trace, TraceRequest};

/// The variable that tells the child the subject's name and the request.
const REQUEST: &str = "SYNOD_MACHINE_TRACE";
/// Precedes the child's answer, because a test harness and the machine may print too.
const ANSWER: &str = "synod-machine-trace ";

/// The subjects for which this program can be started again, each with its arguments.
static COMMANDS: Mutex<Vec<(&dyn Subject, Vec<OsString>)>> = Mutex::new(Vec::new());

/// Declares that this program, when it is started with `arguments`, makes this call for `subject` again.
/// In that second process, the call answers the first process and exits.
#[expect(
    clippy::disallowed_methods,
    reason = "a process with this variable starts no run"
)]
pub fn allow_fresh_process(subject: &'static dyn Subject, arguments: Vec<OsString>) {
    let Some(workload) = subject.workload() else {
        return;
    };
    let Ok(text) = std::env::var(REQUEST) else {
        return COMMANDS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push((subject, arguments));
    };
    if let Ok((name, request)) = serde_json::from_str::<(String, TraceRequest)>(&text)
        && name == subject.name()
    {
        let trace = serde_json::to_string(&Trace::record(workload, &request).1);
        let written = writeln!(std::io::stdout(), "\n{ANSWER}{}", trace.unwrap_or_default());
        std::process::exit(written.is_err().into());
    }
}

/// Returns the trace of a fresh process, or `None` if none can be started.
pub(super) fn trace(workload: &'static dyn DynWorkload, request: &TraceRequest) -> Option<Trace> {
    let commands = COMMANDS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .clone();
    let has_workload =
        |it: &dyn Subject| it.workload().is_some_and(|it| std::ptr::eq(it, workload));
    let (subject, arguments) = commands.into_iter().find(|it| has_workload(it.0))?;
    let run = || -> Result<Trace, Box<dyn std::error::Error>> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments).stdin(Stdio::null());
        let output = command
            .env(REQUEST, serde_json::to_string(&(subject.name(), request))?)
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let answer = text.lines().find_map(|line| line.strip_prefix(ANSWER));
        Ok(serde_json::from_str(answer.ok_or(format!(
            "it gave no answer ({})",
            output.status
        ))?)?)
    };
    let warn = |error| {
        eprintln!("warning: the state machine was not compared with a second process: {error}")
    };
    run().map_err(warn).ok()
}
