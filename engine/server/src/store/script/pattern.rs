//! Finds out whether a search for a Lua pattern ends in time.
//!
//! Lua backtracks in C, where nothing can interrupt it, and a bound on its worst case would refuse everyday
//! patterns. The search is therefore first made here, with a deadline. It follows section 5.4.1 of the
//! Lua 5.1 manual, and tries the alternatives in the same order. The script gets Lua's own result.

use super::{Abort, Deadline};
use std::ops::Range;

/// The most nested alternatives. Each takes a frame of the thread's stack, here and in Lua.
const MAX_DEPTH: usize = 300;
const STEPS_PER_CHECK: usize = 1 << 14;

#[derive(Clone, Copy)]
pub(super) struct Search {
    pub start: usize,
    /// The number of matches after which the search ends.
    pub most: usize,
    /// Whether a leading `^` is an anchor. In `gmatch` it is a character.
    pub anchors: bool,
}

/// Returns the number of matches. A malformed pattern ends the search where Lua reports it.
pub(super) fn rehearse(
    text: &[u8],
    pattern: &[u8],
    search: Search,
    deadline: &mut Deadline,
) -> Result<usize, Abort> {
    let pattern = pattern.split(|it| *it == 0).next().unwrap_or_default();
    let anchored = pattern.strip_prefix(b"^").filter(|_| search.anchors);
    let mut matcher = Matcher {
        text,
        captures: Vec::new(),
        steps: 0,
        deadline,
    };
    let (mut at, mut count) = (search.start, 0);
    while count < search.most && at <= text.len() && (anchored.is_none() || at == search.start) {
        matcher.captures.clear();
        match matcher.rest(at, anchored.unwrap_or(pattern), MAX_DEPTH) {
            Ok(()) => at += 1,
            Err(Stop::Matched(end)) => (at, count) = (end.max(at + 1), count + 1),
            Err(Stop::Malformed) => break,
            Err(Stop::Limit(abort)) => return Err(abort),
        }
    }
    Ok(count)
}

/// The reason to try no further alternative.
enum Stop {
    Matched(usize),
    Malformed,
    Limit(Abort),
}

#[derive(Clone)]
enum Capture {
    Open(usize),
    Closed(Range<usize>),
    Position,
}

struct Matcher<'a> {
    text: &'a [u8],
    captures: Vec<Capture>,
    steps: usize,
    deadline: &'a mut Deadline,
}

impl Matcher<'_> {
    /// Tries all ways to match `pattern` from `at` on. `Ok` means that none matches.
    fn rest(&mut self, mut at: usize, mut pattern: &[u8], depth: usize) -> Result<(), Stop> {
        let (text, depth) = (
            self.text,
            depth.checked_sub(1).ok_or(Stop::Limit(Abort::Memory))?,
        );
        loop {
            self.spend(1)?;
            let (length, next) = match pattern {
                [] => return Err(Stop::Matched(at)),
                [b'$'] => ((at == text.len()).then_some(0), &[][..]),
                [b'(' | b')', ..] => return self.capture(at, pattern, depth),
                [b'%', b'b', open, close, next @ ..] => (self.balanced(at, *open, *close)?, next),
                [b'%', b'f', next @ ..] if next.starts_with(b"[") => {
                    let (class, next) = split_class(next)?;
                    self.spend(class.len())?;
                    let [before, after] = [at.wrapping_sub(1), at]
                        .map(|it| contains(class, *text.get(it).unwrap_or(&0)));
                    ((!before && after).then_some(0), next)
                }
                [b'%', b'b' | b'f' | b'0', ..] => return Err(Stop::Malformed),
                [b'%', digit @ b'1'..=b'9', next @ ..] => {
                    match self.captures.get(usize::from(digit - b'1')).cloned() {
                        Some(Capture::Closed(range)) => {
                            self.spend(range.len())?;
                            (
                                text[at..]
                                    .starts_with(&text[range.clone()])
                                    .then_some(range.len()),
                                next,
                            )
                        }
                        Some(Capture::Position) => (None, next),
                        Some(Capture::Open(_)) | None => return Err(Stop::Malformed),
                    }
                }
                _ => match split_class(pattern)? {
                    (class, [kind @ (b'?' | b'*' | b'+' | b'-'), next @ ..]) => {
                        return self.repeat(at, (class, *kind), next, depth);
                    }
                    (class, next) => (self.accepts(class, at)?.then_some(1), next),
                },
            };
            let Some(length) = length else { return Ok(()) };
            (at, pattern) = (at + length, next);
        }
    }

    fn repeat(
        &mut self,
        at: usize,
        (class, kind): (&[u8], u8),
        next: &[u8],
        depth: usize,
    ) -> Result<(), Stop> {
        let mut end = at;
        while (kind != b'?' || end == at) && self.accepts(class, end)? {
            if kind == b'-' {
                self.rest(end, next, depth)?;
            }
            end += 1;
        }
        let shortest = if kind == b'-' {
            end
        } else {
            at + usize::from(kind == b'+')
        };
        (shortest..=end)
            .rev()
            .try_for_each(|end| self.rest(end, next, depth))
    }

    /// Handles the parenthesis at the start of `pattern`, and takes it back if the rest does not match.
    fn capture(&mut self, at: usize, pattern: &[u8], depth: usize) -> Result<(), Stop> {
        if pattern[0] == b'(' {
            let is_position = pattern.starts_with(b"()");
            self.captures.push(if is_position {
                Capture::Position
            } else {
                Capture::Open(at)
            });
            self.rest(at, &pattern[1 + usize::from(is_position)..], depth)?;
            self.captures.pop();
            return Ok(());
        }
        let mut captures = self.captures.iter().enumerate();
        let Some((index, &Capture::Open(start))) =
            captures.rfind(|(_, it)| matches!(it, Capture::Open(_)))
        else {
            return Err(Stop::Malformed);
        };
        self.captures[index] = Capture::Closed(start..at);
        self.rest(at, &pattern[1..], depth)?;
        self.captures[index] = Capture::Open(start);
        Ok(())
    }

    /// Returns the length of the balanced text at `at`.
    fn balanced(&mut self, at: usize, open: u8, close: u8) -> Result<Option<usize>, Stop> {
        let (inner, mut level) = (self.text[at..].strip_prefix(&[open]).unwrap_or_default(), 1);
        let end = inner.iter().position(|byte| {
            level += if *byte == close {
                -1
            } else {
                i64::from(*byte == open)
            };
            level == 0
        });
        self.spend(end.unwrap_or(inner.len()))?;
        Ok(end.map(|it| it + 2))
    }

    fn accepts(&mut self, class: &[u8], at: usize) -> Result<bool, Stop> {
        self.spend(class.len())?;
        Ok(self.text.get(at).is_some_and(|byte| contains(class, *byte)))
    }

    fn spend(&mut self, steps: usize) -> Result<(), Stop> {
        self.steps += steps;
        if self.steps >= STEPS_PER_CHECK {
            self.steps = 0;
            if self.deadline.has_passed() {
                return Err(Stop::Limit(Abort::Time));
            }
        }
        Ok(())
    }
}

/// Splits off the character class at the start of `pattern`.
fn split_class(pattern: &[u8]) -> Result<(&[u8], &[u8]), Stop> {
    let width = |at: usize| {
        pattern
            .get(at)
            .map(|it| 1 + usize::from(*it == b'%'))
            .ok_or(Stop::Malformed)
    };
    let mut end = width(0)?;
    if pattern[0] == b'[' {
        // The first member of a set may be `]`.
        end += usize::from(pattern.starts_with(b"[^"));
        end += width(end)?;
        while pattern.get(end) != Some(&b']') {
            end += width(end)?;
        }
        end += 1;
    }
    pattern.split_at_checked(end).ok_or(Stop::Malformed)
}

fn contains(class: &[u8], byte: u8) -> bool {
    match class {
        [b'%', letter] => is_of_kind(*letter, byte),
        [b'[', b'^', set @ ..] => !is_in_set(set, byte),
        [b'[', set @ ..] => is_in_set(set, byte),
        _ => class == b"." || class == [byte],
    }
}

/// `set` includes its closing bracket.
fn is_in_set(mut set: &[u8], byte: u8) -> bool {
    loop {
        let (is_member, width) = match *set {
            [] | [_] => return false,
            [b'%', letter, ..] => (is_of_kind(letter, byte), 2),
            [first, b'-', last, _, ..] => ((first..=last).contains(&byte), 3),
            [member, ..] => (member == byte, 1),
        };
        if is_member {
            return true;
        }
        set = &set[width..];
    }
}

const fn is_of_kind(letter: u8, byte: u8) -> bool {
    let is_member = match letter.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | 9..=13),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return letter == byte,
    };
    is_member == letter.is_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use mlua::Lua;
    use proptest::prelude::*;

    use super::*;

    const PARTS: &str = "a a b . . * + - ? ( ) () (.) (a*) ^ $ % %1 %2 %a %S %z %b() %baa %f[%w] [ ] [a-b] [^a] []] [a-] [%-%d] \0";

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5000))]
        #[test]
        fn the_matches_are_those_of_lua(
            parts in prop::collection::vec(prop::sample::select(Vec::from_iter(PARTS.split(' '))), 0..6),
            text in prop::collection::vec(prop::sample::select(&b"aaab1 ()]-^\0"[..]), 0..24),
        ) {
            let (lua, pattern, text) = (Lua::new(), parts.concat(), String::from_utf8(text).unwrap());
            let of_lua = lua.load("return (select(2, string.gsub(...)))").call::<usize>((&*text, &*pattern, ""));
            let search = Search { start: 0, most: usize::MAX, anchors: true };
            let own = rehearse(text.as_bytes(), pattern.as_bytes(), search, &mut Deadline::after(Duration::from_secs(600)));
            prop_assert_eq!(own, of_lua.or(own));
        }
    }
}
