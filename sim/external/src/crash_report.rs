//! Finds the cause of an exit in a program's output.
//!
//! A runtime's report of a panic or an exception comes first. Otherwise the cause is the most severe of the last
//! lines. It is part of a failure's fingerprint, so it must be the same in every process.

/// Declares a regular expression that is compiled on its first use.
macro_rules! pattern {
    ($name:ident = $text:expr) => {
        static $name: std::sync::LazyLock<regex_lite::Regex> = std::sync::LazyLock::new(|| {
            regex_lite::Regex::new($text).expect("the pattern is valid")
        });
    };
}

mod log_lines;
mod runtimes;
#[cfg(test)]
mod tests;

pub use self::log_lines::has_error_level;
pub use self::runtimes::starts_fatal_report;

/// The most unindented lines that may follow an exception which has ended the program. An earlier one was handled.
const LINES_AFTER_EXCEPTION_MAX: usize = 30;
/// The number of last unindented lines among which a logged error is sought.
const LINES_AFTER_ERROR_MAX: usize = 12;

/// The cause of an exit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CrashReport {
    /// The index of the line that has the message.
    pub line: usize,
    /// The message, without a timestamp.
    pub message: String,
    /// The innermost source location outside the runtime, such as `log.go:232`.
    pub site: Option<String>,
    /// Whether the message is marked or worded as an error. Otherwise it is only the last line.
    pub is_error: bool,
}

impl CrashReport {
    /// Returns the cause in the `lines` of a program that has ended. None of them may be blank.
    pub fn find(lines: &[&str]) -> Option<Self> {
        let runtime = runtimes::latest(lines, start_of_tail(lines, LINES_AFTER_EXCEPTION_MAX));
        let mut found = match runtime {
            // The program has logged the exception, and then met another error.
            Some(report) if report.may_be_handled => {
                let later = log_lines::last_fatal(lines, report.found.line + 1);
                later.unwrap_or(report.found)
            }
            Some(report) => report.found,
            None => log_lines::most_severe(lines)?,
        };
        found.message = crate::child_error::quoted(&without_addresses(found.message.trim()));
        Some(found)
    }
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Returns the index at which the last `count` unindented lines start.
fn start_of_tail(lines: &[&str], count: usize) -> usize {
    let mut unindented = (0..lines.len()).filter(|at| !is_indented(lines[*at]));
    unindented.nth_back(count - 1).unwrap_or_default()
}

/// Removes the address from Python's `<Log object at 0x7f3a>` and from Ruby's `#<Log:0x7f3a>`.
pub(crate) fn without_addresses(cause: &str) -> String {
    let (mut kept, mut rest) = (String::new(), cause);
    while let Some((before, after)) = rest.split_once("0x") {
        let object = before.strip_suffix(" at ").or(before.strip_suffix(':'));
        if let Some(object) = object.filter(|it| it.contains('<')) {
            kept += object;
            rest = after.trim_start_matches(|it: char| it.is_ascii_hexdigit());
        } else {
            kept.extend([before, "0x"]);
            rest = after;
        }
    }
    kept + rest
}
