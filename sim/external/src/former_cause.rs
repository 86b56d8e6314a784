//! Finds the line of a child's standard error that 0.1.5 has hashed into the fingerprint of a crash.
//!
//! Stored `--known` files and issue markers depend on it, so it must not change. `crash_report` finds the cause.

use crate::child_error::quoted;
use crate::crash_report::without_addresses;

/// A cause, and the index of the line on which its report starts.
type Report = (usize, String);

/// Returns the cause that `stderr` names, as one line.
pub(crate) fn cause_of_crash(stderr: &str) -> Option<String> {
    let lines: Vec<&str> = stderr.lines().filter(|line| !is_noise(line)).collect();
    let reports = [heading, node, python, ruby, rust].map(|find| find(&lines));
    // An earlier report may be that of an error which the program has handled.
    let latest = reports.into_iter().flatten().max().map(|(_, cause)| cause);
    let cause = latest.as_deref().or_else(|| last_message(&lines))?;
    Some(quoted(&without_addresses(cause)))
}

/// Whether `line` is blank, or a trailer of Node.js, Rust, `go run` or npm.
fn is_noise(line: &str) -> bool {
    const TRAILERS: [&str; 5] = [
        "Node.js v",
        "note: run with `",
        "exit status ",
        "npm error",
        "npm ERR!",
    ];
    line.trim().is_empty() || starts_with_any(line, &TRAILERS)
}

/// Go, Java, .NET and the fatal errors of V8 and Python start with the cause.
fn heading(lines: &[&str]) -> Option<Report> {
    const HEADINGS: [&str; 6] = [
        "panic: ",
        "fatal error: ",
        "Exception in thread ",
        "Unhandled exception. ",
        "FATAL ERROR: ",
        "Fatal Python error: ",
    ];
    let at = lines
        .iter()
        .position(|line| starts_with_any(line, &HEADINGS))?;
    Some((at, lines[at].to_owned()))
}

/// Node.js prints `FILE:LINE`, the source line, a line of carets and the thrown value.
fn node(lines: &[&str]) -> Option<Report> {
    let at = lines.windows(4).rposition(|report| {
        let line_number = report[0].rsplit(':').next().unwrap_or_default();
        line_number.parse::<u32>().is_ok() && report[2].trim().chars().all(|it| it == '^')
    })?;
    Some((at, lines[at + 3].to_owned()))
}

/// Python prints the exception after its indented frames, and frames a group of them with `|`.
fn python(lines: &[&str]) -> Option<Report> {
    let at = (0..lines.len()).rfind(|&at| {
        let is_ignored = at > 0 && lines[at - 1].starts_with("Exception ignored ");
        lines[at].ends_with("Traceback (most recent call last):") && !is_ignored
    })?;
    let cause = lines[at + 1..]
        .iter()
        .map(|line| line.trim_start().strip_prefix("| ").unwrap_or(line))
        .find(|line| !is_indented(line))?;
    Some((at, cause.to_owned()))
}

/// Ruby prints `FILE:LINE:in 'METHOD': MESSAGE`, and then the exceptions that led to this one.
fn ruby(lines: &[&str]) -> Option<Report> {
    let at = lines.iter().position(|line| {
        let parts = line.split_once(":in ");
        !is_indented(line) && parts.is_some_and(|(_, rest)| rest.contains("': "))
    })?;
    Some((at, lines[at].to_owned()))
}

/// Rust prints `thread 'NAME' (ID) panicked at LOCATION:`, and the message on the next line.
fn rust(lines: &[&str]) -> Option<Report> {
    lines.iter().enumerate().find_map(|(at, line)| {
        let (_, location) = line.strip_prefix("thread '")?.split_once(" panicked at ")?;
        let message = lines.get(at + 1).filter(|_| location.ends_with(':'));
        Some((
            at,
            format!("panicked at {location} {}", message.unwrap_or(&"")),
        ))
    })
}

/// Returns the last line that does not continue an earlier one, as a stack frame does.
fn last_message<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let continues = |line: &str| {
        is_indented(line) || starts_with_any(line, &["}", "Caused by:", "Stack backtrace:"])
    };
    lines
        .iter()
        .rfind(|line| !continues(line))
        .or(lines.last())
        .copied()
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

fn starts_with_any(line: &str, starts: &[&str]) -> bool {
    starts.iter().any(|start| line.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_found_between_frames_and_hints() {
        let traceback = "Traceback (most recent call last):\n  File \"n.py\"\n    f()\n    ^^^\n";
        let ignored = format!("Exception ignored in: f\n{traceback}OSError");
        let source = "/n.js:3\n  throw x\n  ^\n\n";
        for (before, cause, after) in [
            ("", "panic: no log", "goroutine 1 [running]:\nmain.main()"),
            ("", "no log", "exit status 1"),
            (traceback, "KeyError: 'x'", ""),
            (traceback, "ValueError: one", "two"),
            (traceback, "KeyError: 'x'", &ignored),
            (
                source,
                "TypeError: one",
                "two\n    at f (/n.js:3:9)\n\nNode.js v20.20.2",
            ),
            (
                source,
                "a string",
                "(Use `node --trace-uncaught ...`)\nNode.js v20.20.2",
            ),
            ("", "Error: logged", "    at f (/n.js:3:9) {\n  code: 1\n}"),
            (
                "",
                "Exception in thread \"main\" E: x",
                "\tat N.main(N.java:1)",
            ),
            ("", "E: x", "\tat N.f(N.java:1)\nCaused by: F\n\t... 1 more"),
            (
                "",
                "n.rb:1:in `f': x (NameError)",
                "Did you mean?  y\n\tfrom n.rb:2",
            ),
        ] {
            let stderr = format!("starting\n{before}{cause}\n{after}");
            assert_eq!(cause_of_crash(&stderr).unwrap(), cause);
        }
        assert_eq!(cause_of_crash(""), None);
    }

    #[test]
    fn a_cause_has_no_thread_id_or_object_address() {
        let rust = "thread 'main' (71) panicked at n.rs:1:2:\nno log\nstack backtrace:\n  0: f";
        assert_eq!(
            cause_of_crash(rust).unwrap(),
            "panicked at n.rs:1:2: no log"
        );
        let python = "E: <Log object at 0x7f3a> ends at 0x10";
        assert_eq!(
            cause_of_crash(python).unwrap(),
            "E: <Log object> ends at 0x10"
        );
        let ruby = "n.rb:1:in 'f': no x for #<Log:0x00007f3a @n=1>";
        assert_eq!(
            cause_of_crash(ruby).unwrap(),
            "n.rb:1:in 'f': no x for #<Log @n=1>"
        );
    }
}
