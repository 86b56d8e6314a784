//! Splits a server's output into lines, and follows the role that they show.

use std::collections::VecDeque;

use regex_lite::Regex;
use synod_adapter::fact::ROUNDS_PER_ERA;
use synod_adapter::internal::{AssertionKind, Observation, template};
use synod_external::crash_report::{CrashReport, has_error_level, starts_fatal_report};

use crate::kernel::output::LineBuffer;
use crate::server_file::{LeaderPatterns, Pattern, ServerFile};
use crate::status;

/// The rest of a longer line is dropped.
const LINE_MAX: usize = 64 << 10;
/// The bytes of a line that the explanation of an exit quotes. Fingerprints depend on it.
const QUOTED_BYTES: usize = 1000;
/// Enough for a stack trace to leave the line that precedes it.
const RECENT_LINES: usize = 400;
const TAIL_LINES: usize = 12;
/// Enough for the first stack of a fatal report.
const REPORT_LINES: usize = 100;

const SILENCE: &str = "it logged nothing";
const TEMPLATE_CHARACTERS: usize = 160;

/// Returns the patterns of `file` that some run should match, by name. A trial cannot test those of `[leader]` that
/// need a fault.
pub(crate) fn milestones(file: &ServerFile) -> impl Iterator<Item = (&str, &Pattern)> {
    let roles = file.leader.iter().flat_map(|it| {
        [
            ("a log line matches `leader.follows`", &it.follows),
            ("a log line matches `leader.campaigns`", &it.campaigns),
        ]
    });
    let own = file.milestones.iter().map(|(name, it)| (name.as_str(), it));
    own.chain(roles.filter_map(|(name, pattern)| Some((name, pattern.as_ref()?))))
}

/// Returns the milestones of `file` that a `line` of the server reaches, and its template if it is an error.
pub(crate) fn observations(
    file: &'static ServerFile,
    line: &str,
) -> impl Iterator<Item = Observation> {
    let error = has_error_level(line)
        .then(|| Observation::ErrorLine(format!("{:.TEMPLATE_CHARACTERS$}", template(line))));
    let reached = milestones(file).filter(|(_, pattern)| matches(&pattern.0, line));
    reached
        .map(|(name, _)| Observation::AssertionEvaluated(AssertionKind::Sometimes, name, Ok(())))
        .chain(error)
}

/// A replica's role, with its term.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Role {
    #[default]
    Follower,
    Candidate(u64),
    Leader(u64),
}

impl Role {
    /// Returns the role that `line` announces. `time` stands in for a term that the pattern does not capture.
    pub fn announced_by(line: &str, patterns: &LeaderPatterns, time: u64) -> Option<Self> {
        let term = |pattern: &Pattern| {
            let groups = matches(&pattern.0, line).then(|| pattern.0.captures(line))??;
            let numbers = groups
                .iter()
                .skip(1)
                .filter_map(|it| it?.as_str().parse::<u64>().ok());
            Some(
                numbers
                    .reduce(|epoch, round| {
                        epoch.saturating_mul(ROUNDS_PER_ERA).saturating_add(round)
                    })
                    .unwrap_or(time),
            )
        };
        term(&patterns.leads)
            .map(Self::Leader)
            .or_else(|| term(patterns.campaigns.as_ref()?).map(Self::Candidate))
            .or_else(|| term(patterns.follows.as_ref()?).map(|_| Self::Follower))
    }
}

#[derive(Clone, Default)]
pub(crate) struct ServerLog {
    unfinished: LineBuffer<LINE_MAX>,
    recent: VecDeque<String>,
    /// The start of a fatal report that has pushed itself out of `recent`.
    long_report: Vec<String>,
    has_cut_line: bool,
}

impl ServerLog {
    /// Adds output, and returns the lines that it completes, except blank ones.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<String> {
        let mut lines = Vec::new();
        for line in self.unfinished.push(bytes) {
            self.has_cut_line |= !line.ends_with(b"\n");
            let quoted = printable(&line[..line.len().min(QUOTED_BYTES)]);
            self.recent
                .extend(Some(quoted).filter(|text| !text.is_empty()));
            lines.extend(Some(printable(&line)).filter(|text| !text.is_empty()));
        }
        lines.iter().for_each(|line| status::on_log_line(line));
        let old = self.recent.len().saturating_sub(RECENT_LINES);
        for line in self.recent.drain(..old) {
            if starts_fatal_report(&line) {
                self.long_report = vec![line];
            } else if (1..REPORT_LINES).contains(&self.long_report.len()) {
                self.long_report.push(line);
            }
        }
        lines
    }

    /// Returns a warning if a line was cut since the last call.
    pub fn take_warning(&mut self) -> Option<Observation> {
        std::mem::take(&mut self.has_cut_line).then(|| {
            Observation::DroppedInput(format!(
                "the end of a log line that is longer than {} KiB",
                LINE_MAX >> 10
            ))
        })
    }

    /// Returns the line that 0.1.5 has hashed into the fingerprint of an exit. The choice must not change.
    pub fn former_cause(&self) -> &str {
        let last = self.recent.len().saturating_sub(1);
        let of_go = self
            .recent
            .iter()
            .rposition(|it| it.starts_with("panic: ") || it.starts_with("fatal error: "));
        let of_rust = || {
            self.recent
                .iter()
                .position(|it| it.starts_with("thread '") && it.contains(" panicked at "))
        };
        let of_java = || {
            let is_frame = |it: &String| it.starts_with(" at ");
            let end = self
                .recent
                .iter()
                .rposition(is_frame)
                .filter(|at| last - at <= TAIL_LINES)?;
            self.recent.iter().take(end).rposition(|it| !is_frame(it))
        };
        let index = of_go
            .or_else(of_java)
            .or_else(|| Some(last.min(of_rust()? + 1)));
        self.recent
            .get(index.unwrap_or(last))
            .map_or(SILENCE, String::as_str)
    }

    fn lines(&self) -> Vec<&str> {
        let lines = self.long_report.iter().chain(&self.recent);
        lines.map(String::as_str).collect()
    }

    /// Returns the cause of the program's exit.
    pub fn cause(&self) -> Option<CrashReport> {
        CrashReport::find(&self.lines())
    }

    /// Returns the first lines and the last ones, indented. A usage error is usually at the start.
    pub fn excerpt(&self) -> String {
        let mut lines = self.lines();
        // The frames or the usage text after the cause would displace it.
        lines.truncate(self.cause().map_or(usize::MAX, |it| it.line + 3));
        if lines.len() > TAIL_LINES + 4 {
            lines.splice(3..lines.len() - TAIL_LINES, ["..."]);
        }
        lines.extend(lines.is_empty().then_some(SILENCE));
        format!("    {}", lines.join("\n    "))
    }

    /// Returns the last error before the [cause](Self::cause), which may have led to it.
    pub fn earlier_error(&self) -> Option<&str> {
        let mut lines = self.lines();
        lines.truncate(self.cause().map_or(usize::MAX, |it| it.line));
        lines.into_iter().rfind(|line| has_error_level(line))
    }
}

/// Returns `bytes` as one line, without colours and other control characters.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let mut parts = text.split("\u{1b}[");
    let first = parts.next().into_iter();
    let rest = parts.map(|it| {
        it.split_once(char::is_alphabetic)
            .map_or("", |(_, rest)| rest)
    });
    String::from_iter(first.chain(rest))
        // A space in its place would make the line look indented.
        .trim_start_matches(|it: char| it.is_control() && it != '\t')
        .trim_end()
        .replace(char::is_control, " ")
}

/// Looks for the pattern's leading words first. Most lines lack them, and `regex_lite` has no such shortcut.
fn matches(pattern: &Regex, line: &str) -> bool {
    let text = pattern.as_str();
    let may_match = |branch: &str| {
        let is_literal = |byte: &u8| byte.is_ascii_alphanumeric() || b" \":-_=,".contains(byte);
        // A repetition may follow the last character.
        let length = branch.bytes().take_while(is_literal).count();
        line.contains(&branch[..length.saturating_sub(1)])
    };
    // Without groups, classes and escapes, each `|` separates two branches.
    let may_match = match text.contains('|') {
        true => text.contains(['(', '[', '\\']) || text.split('|').any(may_match),
        false => may_match(text),
    };
    may_match && pattern.is_match(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_white_space_indents_a_line() {
        assert_eq!(printable(b"\r\x1b[2Kno space\x07left"), "no space left");
        assert_eq!(printable(b"\tat Main.run"), " at Main.run");
    }

    #[test]
    fn the_shortcut_agrees_with_the_pattern() {
        for text in [
            "ab?c",
            "xy|\"a\":c*",
            "(?i)xy|AC",
            "x[|]y|a{0}c",
            "xy|",
            "xy\\|z|ac",
        ] {
            let pattern = Regex::new(text).unwrap();
            for line in ["ac", "\"a\":", "x|y", "b"] {
                assert_eq!(
                    matches(&pattern, line),
                    pattern.is_match(line),
                    "{text} {line}"
                );
            }
        }
    }

    #[test]
    fn the_former_cause_of_an_exit_precedes_its_stack_trace() {
        let frames = "\tat a.B.c(B.java:1)\n".repeat(30);
        for (output, cause) in [
            (format!("a.Error: x\n{frames}exiting\n"), "a.Error: x"),
            (
                format!("a.Error\n{frames}Caused by: y\n{frames}\t... 4 more\n"),
                "Caused by: y",
            ),
            (
                format!("a.Error\n{frames}{}last\n", "line\n".repeat(20)),
                "last",
            ),
            ("panic: z\ngoroutine 1\n".to_owned(), "panic: z"),
        ] {
            let mut log = ServerLog::default();
            log.push(output.as_bytes());
            assert_eq!(log.former_cause(), cause);
        }
    }

    #[test]
    fn a_dump_of_all_goroutines_does_not_displace_the_cause() {
        let stack = "goroutine 7 [select]:\nmain.serve()\n\t/src/a.go:7 +0x1c8\n";
        let mut log = ServerLog::default();
        log.push(format!("fatal error: z\n{}", stack.repeat(RECENT_LINES)).as_bytes());
        let cause = log.cause().unwrap();
        assert_eq!(cause.message, "fatal error: z");
        assert_eq!(cause.site.unwrap(), "a.go:7");
    }

    #[test]
    fn the_shortcut_changes_no_match() {
        for pattern in ["ab c", "abc?", "abx*c", "xy|c", "(?i)AB", "ab{0}", "aé", ""] {
            let regex = Regex::new(pattern).unwrap();
            for line in ["", "a", "ab", "abc", "ab c", "aé"] {
                assert_eq!(
                    matches(&regex, line),
                    regex.is_match(line),
                    "{pattern} {line}"
                );
            }
        }
    }
}
