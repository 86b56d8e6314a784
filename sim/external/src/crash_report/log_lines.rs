//! Finds the cause of an exit among ordinary log lines.

use super::{CrashReport, LINES_AFTER_ERROR_MAX, is_indented, start_of_tail};

/// The characters at the start of a line in which its level must be.
const LEVEL_CHARACTERS: usize = 72;

// A level is a word in capitals, a field, glog's prefix, or a letter as in MongoDB and etcd 3.4.
pattern!(
    ERROR_LEVEL = r#"\b(ERR|ERROR|FATAL|PANIC|CRIT|CRITICAL)\b|(^|\[|level"?[=:] ?"?)(?i:err|error|fatal|panic|crit|critical)\b|:"[EF]"|^[EF]\d{4} | [EC] \| | panicked at "#
);
pattern!(
    FATAL_LEVEL = r#"\b(FATAL|PANIC|CRIT|CRITICAL)\b|(^|\[|level"?[=:] ?"?)(?i:fatal|panic|crit|critical)\b|:"F"|^F\d{4} | C \| "#
);
pattern!(
    LOW_LEVEL = r#"\b(TRACE|DEBUG|DBG|INFO|INF|NOTICE|LOG|WARN|WARNING|WRN|HINT|DETAIL|CONTEXT)\b|(^|\[|level"?[=:] ?"?)(?i:trace|debug|info|notice|warn|warning)\b|:"[DIW]\d?"|^[IW]\d{4} | [DINW] \| |\d \* "#
);
pattern!(
    ERROR_WORD = r"(?i)error|exception|fail|cannot|can't|could not|unable|invalid|corrupt|missing|denied|\bbad\b|no such|\bnot\b|refus"
);
// A line that announces the exit or gives a hint, without a reason.
pattern!(
    TRAILER = r"(?i)(^|[-:|\]] +)(exiting|shutting down|stopped|stopping|aborting|goodbye|bye|exit (status|code))[\w ]{0,20}\W*$|--help|^(Node\.js v|note: |npm (error|ERR!)|\(Use `|(stack )?backtrace:|caused by:$|crash dump is|\}|Runtime terminating during boot \(\w+\))"
);
pattern!(USAGE = r"^(Usage|usage|USAGE)(:| of )");
pattern!(USAGE_ERROR = r"(?i)^(\S+: )?(error|fatal)\b");
pattern!(TIMESTAMP = r"^(\S+ +){0,4}?\S*\d\d:\d\d:\d\d\S* +((UTC|\[?\d+\]?|[#*|-]|[A-Z] \|) +)*");
pattern!(FIELD = r#"\b(?:msg|message|error|err)"?[=:] ?"((?:[^"\\]|\\.)+)""#);

/// Returns whether the level of `line` is error or above. A warning that quotes an error is none.
pub fn has_error_level(line: &str) -> bool {
    ERROR_LEVEL.is_match(&format!("{line:.LEVEL_CHARACTERS$}"))
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    /// A warning or less, but worded as an error.
    Low,
    /// A line without a level or a word of failure.
    Plain,
    Error,
    Fatal,
    /// PostgreSQL's highest level. Its `FATAL` may end only one session.
    Panic,
}

fn severity(line: &str) -> Option<Severity> {
    let start = &format!("{line:.LEVEL_CHARACTERS$}");
    if is_indented(line) || TRAILER.is_match(line) {
        None
    } else if FATAL_LEVEL.is_match(start) {
        Some(match start.contains("PANIC") {
            true => Severity::Panic,
            false => Severity::Fatal,
        })
    } else if ERROR_LEVEL.is_match(start) {
        Some(Severity::Error)
    } else if LOW_LEVEL.is_match(start) {
        ERROR_WORD
            .is_match(&message_of(line))
            .then_some(Severity::Low)
    } else if ERROR_WORD.is_match(line) {
        Some(Severity::Error)
    } else {
        Some(Severity::Plain)
    }
}

/// Returns the message and the error of a structured line, or else the line without its timestamp.
pub(super) fn message_of(line: &str) -> String {
    let is_structured = line.starts_with('{') || line.contains("level=");
    let fields = FIELD.captures_iter(line).filter(|_| is_structured);
    let fields = Vec::from_iter(fields.map(|it| it[1].replace("\\\"", "\"")));
    match fields.is_empty() {
        true => TIMESTAMP.replace(line, "").into_owned(),
        false => fields.join(": "),
    }
}

fn report(lines: &[&str], at: usize, severity: Severity) -> CrashReport {
    let mut message = message_of(lines[at]);
    // Rust's `anyhow` lists the chain of errors, with the first one last.
    if lines.get(at + 1) == Some(&"Caused by:") {
        let chain = lines[at + 2..].iter().take_while(|it| is_indented(it));
        let root = chain.last().map_or("", |it| it.trim_start());
        let numbered = root
            .split_once(": ")
            .filter(|it| it.0.parse::<u8>().is_ok());
        message = format!("{message}: {}", numbered.map_or(root, |it| it.1));
    }
    CrashReport {
        line: at,
        message,
        site: None,
        is_error: severity >= Severity::Error,
    }
}

/// Returns the last line from the index `from` on whose level is fatal.
pub(super) fn last_fatal(lines: &[&str], from: usize) -> Option<CrashReport> {
    let at = (from..lines.len()).rfind(|at| severity(lines[*at]) >= Some(Severity::Fatal))?;
    Some(report(lines, at, Severity::Fatal))
}

/// Returns the latest of the most severe lines near the end. A usage text does not count.
pub(super) fn most_severe(lines: &[&str]) -> Option<CrashReport> {
    let usage = lines.iter().rposition(|it| USAGE.is_match(it));
    let end = usage.unwrap_or(lines.len());
    let is_error = |at: &usize| USAGE_ERROR.is_match(lines[*at]) || has_error_level(lines[*at]);
    let candidates = (start_of_tail(&lines[..end], LINES_AFTER_ERROR_MAX)..end)
        .chain((end..lines.len()).filter(is_error));
    let ranked = candidates.filter_map(|at| Some((severity(lines[at])?, at)));
    // Such a line explains nothing if the program has gone on to log others.
    let is_last = |at: usize| {
        lines[at + 1..end]
            .iter()
            .all(|it| is_indented(it) || TRAILER.is_match(it))
    };
    let (severity, at) = ranked
        .filter(|(severity, at)| *severity >= Severity::Error || *at < end && is_last(*at))
        .max()?;
    Some(report(lines, at, severity))
}
