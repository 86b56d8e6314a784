//! Passes the evaluations of assertions to the simulator.
//!
//! The simulator calls [`begin_step`] and [`end_step`] around each step of a replica, on the thread
//! of the run. An evaluation at any other time is ignored, so that counts belong to one run.

use std::cell::{Cell, RefCell};

/// The kind of an assertion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Kind {
    /// [`always!`](crate::always).
    Always,
    /// [`sometimes!`](crate::sometimes).
    Sometimes,
    /// [`unreachable!`](crate::unreachable).
    Unreachable,
}

/// The evaluations of one assertion in one step.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Evaluation {
    /// The kind of the assertion.
    pub kind: Kind,
    /// The name of the assertion.
    pub name: &'static str,
    /// How often the condition was true.
    pub held: u64,
    /// The details of the first violation of an `always` or an `unreachable`. They may be empty.
    pub violation: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    OutsideStep,
    Empty,
    HasEvaluations,
}

thread_local! {
    static STATE: Cell<State> = const { Cell::new(State::OutsideStep) };
    static EVALUATIONS: RefCell<Vec<Evaluation>> = const { RefCell::new(Vec::new()) };
}

/// Starts to collect the evaluations on this thread.
#[inline]
pub fn begin_step() {
    STATE.set(State::Empty);
}

/// Stops collecting, and returns the assertions of the step in the order of their first evaluation.
#[inline]
#[must_use]
pub fn end_step() -> Vec<Evaluation> {
    match STATE.replace(State::OutsideStep) {
        State::HasEvaluations => EVALUATIONS.take(),
        State::OutsideStep | State::Empty => Vec::new(),
    }
}

/// Records one evaluation. `details` is called only for a violation.
pub fn record(kind: Kind, name: &'static str, holds: bool, details: impl FnOnce() -> String) {
    if STATE.get() != State::OutsideStep {
        let violation = (!holds && kind != Kind::Sometimes).then(details);
        add(kind, name, holds, violation);
    }
}

/// Not inlined, so that the whole marked name stays in the program.
#[inline(never)]
fn add(kind: Kind, name: &'static str, holds: bool, violation: Option<String>) {
    let name = name.strip_suffix(END).and_then(unmarked).unwrap_or(name);
    let is_first = STATE.replace(State::HasEvaluations) == State::Empty;
    EVALUATIONS.with_borrow_mut(|all| {
        if is_first {
            all.clear();
        }
        match all.iter_mut().find(|it| (it.kind, it.name) == (kind, name)) {
            Some(earlier) => {
                earlier.held += u64::from(holds);
                earlier.violation = earlier.violation.take().or(violation);
            }
            None => all.push(Evaluation {
                kind,
                name,
                held: holds.into(),
                violation,
            }),
        }
    });
}

const END: char = '\u{3}';

/// Returns the rest of `text` if it starts with the mark. The mark is compared in parts, because this
/// function must not add a whole one to the program.
fn unmarked(text: &str) -> Option<&str> {
    let text = text.strip_prefix('\u{1}')?;
    Some(text.strip_prefix("synod-")?.split_once('\u{2}')?.1)
}

/// Returns the names of all `sometimes` in the bytes of a program, including those that no run
/// reaches. Code that the compiler has removed has none.
pub fn compiled_in(program: &[u8]) -> impl Iterator<Item = &str> {
    marked_names(program, b"synod-sometimes")
}

/// Like [`compiled_in`], for `always`.
pub fn always_compiled_in(program: &[u8]) -> impl Iterator<Item = &str> {
    marked_names(program, b"synod-always")
}

fn marked_names<'a>(program: &'a [u8], mark: &'static [u8]) -> impl Iterator<Item = &'a str> {
    let starts = program.split(|byte| *byte == 1);
    let names = starts.filter_map(|rest| {
        let name = rest.strip_prefix(mark)?.strip_prefix(&[2])?;
        let end = name.iter().position(u8::is_ascii_control)?;
        let name = str::from_utf8(&name[..end]).ok().filter(|_| name[end] == 3);
        name.filter(|name| !name.is_empty())
    });
    // A lazy iterator would be compiled with the caller's crate, which a dev build does not optimise.
    Vec::from_iter(names).into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_one_entry_per_assertion_with_its_first_violation() {
        crate::always!(false, "outside a step");
        begin_step();
        for number in 0..4 {
            crate::always!(number < 2, "small", "got {number}");
            crate::sometimes!(number == 9, "nine");
        }
        crate::unreachable!("end");
        let seen: Vec<_> = end_step()
            .into_iter()
            .map(|it| (it.kind, it.name, it.held, it.violation))
            .collect();
        let expected = [
            (Kind::Always, "small", 2, Some("got 2".to_owned())),
            (Kind::Sometimes, "nine", 0, None),
            (Kind::Unreachable, "end", 0, Some(String::new())),
        ];
        assert_eq!(seen, expected);
        assert_eq!(end_step(), []);
    }

    #[test]
    fn a_sometimes_that_is_never_reached_is_found_in_the_program() {
        if std::hint::black_box(false) {
            crate::sometimes!(true, "never reached");
        }
        let program = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        assert!(compiled_in(&program).any(|name| name == "never reached"));
    }
}
