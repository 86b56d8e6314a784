//! Reads the reports with which language runtimes end a program.

use super::log_lines::message_of;
use super::{CrashReport, is_indented};

pub(super) struct RuntimeReport {
    pub found: CrashReport,
    /// Whether a program can print such a report and continue.
    pub may_be_handled: bool,
}

type Reader = fn(&[&str]) -> Option<CrashReport>;

/// Returns the last report in `lines`. One that a program can survive must start at the index `tail` or later.
pub(super) fn latest(lines: &[&str], tail: usize) -> Option<RuntimeReport> {
    let fatal: [Reader; 4] = [go, c, cpp, erlang];
    let survivable: [Reader; 4] = [rust, java, python, ruby];
    let read = |readers: [Reader; 4], from: usize, may_be_handled| {
        readers.into_iter().filter_map(move |reader| {
            let mut found = reader(&lines[from..])?;
            found.line += from;
            Some(RuntimeReport {
                found,
                may_be_handled,
            })
        })
    };
    let all = read(survivable, tail, true).chain(read(fatal, 0, false));
    all.max_by_key(|it| it.found.line)
}

fn report(line: usize, message: impl Into<String>, site: Option<String>) -> CrashReport {
    CrashReport {
        line,
        message: message.into(),
        site,
        is_error: true,
    }
}

/// Formats a source location without its folder, which depends on the machine.
fn site(path: &str, line: &str) -> String {
    format!("{}:{line}", path.rsplit(['/', '\\']).next().unwrap_or(path))
}

/// Returns whether `line` starts a fatal report of Go, .NET, V8, CPython or Rust. Thousands of lines may follow it.
pub fn starts_fatal_report(line: &str) -> bool {
    const HEADINGS: [&str; 6] = [
        "panic: ",
        "fatal error: ",
        "Unhandled exception. ",
        "FATAL ERROR: ",
        "Fatal Python error: ",
        "fatal runtime error: ",
    ];
    HEADINGS.iter().any(|it| line.starts_with(it))
}

/// Go prints the failing goroutine first, with two lines for each frame.
fn go(lines: &[&str]) -> Option<CrashReport> {
    pattern!(LOCATION = r"^\s+(\S+\.go):(\d+)");
    // The runtime, and the loggers that panic on behalf of their caller.
    pattern!(
        LIBRARY = r"^(runtime|sync|log|internal/\S+)\.|/(zap|zapcore|capnslog|logrus|zerolog)\.|\.(Panic|Fatal)\w*\("
    );
    let at = lines.iter().rposition(|it| starts_fatal_report(it))?;
    let mut goroutines = lines[at..].split(|it| it.starts_with("goroutine "));
    // A deferred call that panics again is above the first panic.
    let stack = goroutines.nth(1).unwrap_or_default();
    let stack = stack.rsplit(|it| it.starts_with("panic(")).next()?;
    let own = stack.windows(2).filter(|frame| !LIBRARY.is_match(frame[0]));
    let mut sites = own.filter_map(|frame| LOCATION.captures(frame[1]));
    let message = lines[at].split(" [recovered").next()?;
    Some(report(
        at,
        message,
        sites.next().map(|it| site(&it[1], &it[2])),
    ))
}

/// The assertions of glibc, musl, Valkey and glog.
fn c(lines: &[&str]) -> Option<CrashReport> {
    pattern!(GLIBC = r"(?<file>[^\s:]+):(?<line>\d+): .*: (?<text>Assertion `.*' failed)\.$");
    pattern!(MUSL = r"^(?<text>Assertion failed: .*) \((?<file>[^\s:]+): \S+: (?<line>\d+)\)$");
    pattern!(VALKEY = r"==> (?<file>\S+):(?<line>\d+) (?<text>'.*' is not true)$");
    pattern!(GLOG = r"^F\d{4,8} .*? (?<file>\S+):(?<line>\d+)\] (?<text>.*)");
    lines.iter().enumerate().find_map(|(at, line)| {
        let found = [&GLIBC, &MUSL, &VALKEY, &GLOG]
            .iter()
            .find_map(|it| it.captures(line))?;
        Some(report(
            at,
            &found["text"],
            Some(site(&found["file"], &found["line"])),
        ))
    })
}

/// libstdc++ prints the type of an uncaught exception, and then its text.
fn cpp(lines: &[&str]) -> Option<CrashReport> {
    lines.iter().enumerate().find_map(|(at, line)| {
        let name = line.strip_prefix("terminate called after throwing an instance of '")?;
        let text = lines.get(at + 1).and_then(|it| it.split_once("what():"));
        let text = text.map(|it| format!(": {}", it.1.trim()));
        Some(report(
            at,
            name.trim_end_matches('\'').to_owned() + &text.unwrap_or_default(),
            None,
        ))
    })
}

/// Erlang prints the reason as one term, which ends with the stack.
fn erlang(lines: &[&str]) -> Option<CrashReport> {
    pattern!(
        REASON = r#"^(?:(?:Runtime|init) terminating \w+ \w+|Kernel pid terminated \(\w+\)) \("?(\{.*?)(?:,\[\{.*|"?\))$"#
    );
    pattern!(LOCATION = r#"\{file,\\?"([^"\\]+)\\?"\},\{line,(\d+)\}"#);
    lines.iter().enumerate().rev().find_map(|(at, line)| {
        let location = || LOCATION.captures(line).map(|it| site(&it[1], &it[2]));
        Some(report(at, &REASON.captures(line)?[1], location()))
    })
}

/// Rust prints the location, and the message on the next line. Later panics are usually consequences of the first.
fn rust(lines: &[&str]) -> Option<CrashReport> {
    pattern!(PANIC = r"panicked at (?:'(?<old>.*)', )?(?<site>\S+\.rs:\d+):\d+:? ?(?<rest>.*)");
    lines.iter().enumerate().find_map(|(at, line)| {
        let found = PANIC.captures(line)?;
        let inline = found
            .name("old")
            .or(found.name("rest"))
            .filter(|it| !it.is_empty());
        let message = inline.map(|it| it.as_str()).or(lines.get(at + 1).copied());
        let message = format!("panic: {}", message.unwrap_or_default());
        Some(report(at, message, Some(found["site"].to_owned())))
    })
}

/// The JVM and Node.js print the exception before its frames. The last `Caused by` has the first exception.
fn java(lines: &[&str]) -> Option<CrashReport> {
    pattern!(FRAME = r"^\s+at (?:.*[( ])?(\S+\.(?:java|kt|scala|clj|[cm]?js|ts)):(\d+)");
    pattern!(LIBRARY = r"^\s+at (java|javax|jdk|sun|kotlin|scala|clojure)[./]|node:");
    pattern!(EXCEPTION = r"[\w.$]*(Exception|Error|Throwable)[\w$]*(:.*| \[.*)?$");
    let last = lines.iter().rposition(|it| FRAME.is_match(it))?;
    // A message may have several lines.
    let headings = (0..last).rev().filter(|at| !is_indented(lines[*at]));
    let (at, exception) = headings
        .take(5)
        .find_map(|at| Some((at, EXCEPTION.find(lines[at])?)))?;
    let own = lines[at..].iter().filter(|it| !LIBRARY.is_match(it));
    let location = own.filter_map(|it| FRAME.captures(it)).next();
    Some(report(
        at,
        exception.as_str(),
        location.map(|it| site(&it[1], &it[2])),
    ))
}

/// Python prints the exception after its frames, and marks a group of them with `|`.
fn python(lines: &[&str]) -> Option<CrashReport> {
    pattern!(FRAME = r#"File "([^"]+)", line (\d+)"#);
    pattern!(LIBRARY = r"^<|/lib/python[\d.]+/([^/]+/)?([^/]+/)?[^/]+$");
    let start = (0..lines.len()).rfind(|&at| {
        let is_ignored = at > 0 && lines[at - 1].starts_with("Exception ignored ");
        lines[at].ends_with("Traceback (most recent call last):") && !is_ignored
    })?;
    let text = |at: usize| {
        lines[at]
            .trim_start()
            .strip_prefix("| ")
            .unwrap_or(lines[at])
    };
    let at = (start + 1..lines.len()).find(|at| !is_indented(text(*at)))?;
    let mut frames = lines[start..at].iter().filter_map(|it| FRAME.captures(it));
    let own = frames.rfind(|it| it[1].contains("-packages/") || !LIBRARY.is_match(&it[1]));
    Some(report(
        at,
        message_of(text(at)),
        own.map(|it| site(&it[1], &it[2])),
    ))
}

/// Ruby prints `FILE:LINE:in 'METHOD': MESSAGE`, and then the exceptions that led to this one.
fn ruby(lines: &[&str]) -> Option<CrashReport> {
    pattern!(ERROR = r"^(\S+):(\d+):in .*?': (.*)");
    lines.iter().enumerate().find_map(|(at, line)| {
        let found = ERROR.captures(line)?;
        Some(report(at, &found[3], Some(site(&found[1], &found[2]))))
    })
}
