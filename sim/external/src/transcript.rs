//! Records the lines of all children during a run, to find where two runs first differ.

use std::cell::RefCell;

use crate::child_error::quoted;

/// The number of bytes before a difference that a message shows.
const CONTEXT_BYTES: usize = 120;

thread_local! {
    /// The lines so far, or `None` while nothing is recorded.
    static LINES: RefCell<Option<Vec<Line>>> = const { RefCell::new(None) };
}

/// A line to or from a child.
#[derive(PartialEq, Eq)]
pub(crate) enum Line {
    Input(Vec<u8>),
    Output(Vec<u8>),
}

/// Adds a line to the transcript, if one is being recorded.
#[inline]
pub(crate) fn record(line: impl FnOnce() -> Line) {
    LINES.with_borrow_mut(|lines| {
        if let Some(lines) = lines {
            lines.push(line());
        }
    });
}

/// Calls `run` twice, and describes the first line that a child wrote differently, if there is one.
pub fn first_differing_line(mut run: impl FnMut()) -> Option<String> {
    let [first, second] = [(); 2].map(|()| {
        LINES.set(Some(Vec::new()));
        run();
        LINES.take().unwrap_or_default()
    });
    let at = first
        .iter()
        .zip(&second)
        .position(|(one, other)| one != other)?;
    let input = first[..at]
        .iter()
        .rfind(|line| matches!(line, Line::Input(_)));
    let (Some(Line::Input(input)), Line::Output(one), Line::Output(other)) =
        (input, &first[at], &second[at])
    else {
        return None;
    };
    let common = one
        .iter()
        .zip(other)
        .take_while(|(one, other)| one == other)
        .count();
    let skipped = common.saturating_sub(CONTEXT_BYTES);
    let text = |bytes: &[u8]| quoted(&String::from_utf8_lossy(bytes));
    let [one, other] = [one, other].map(|line| text(&line[skipped..]));
    let dots = if skipped > 0 { "…" } else { "" };
    Some(format!(
        "a replica answered `{}` with `{dots}{one}` in one run and with `{dots}{other}` in another",
        text(input)
    ))
}
