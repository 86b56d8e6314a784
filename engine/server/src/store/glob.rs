//! The patterns of `KEYS` and `SCAN`: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a literal byte.

use super::limits::Allowance;
use super::response::CommandError;

/// Whether `pattern` matches all of `text`. Each step costs work, because the time can be quadratic.
pub(super) fn matches(
    mut pattern: &[u8],
    mut text: &[u8],
    allowance: &mut Allowance,
) -> Result<bool, CommandError> {
    // The pattern after the last star, and the text at which it was last tried.
    let mut retry: Option<(&[u8], &[u8])> = None;
    loop {
        allowance.spend(1)?;
        match (pattern, text) {
            ([b'*'], _) | ([], []) => return Ok(true),
            ([b'*', after @ ..], _) => {
                (pattern, retry) = (after, Some((after, text)));
                continue;
            }
            ([_, ..], [byte, rest @ ..]) => {
                let (is_match, after) = match_one(pattern, *byte);
                allowance.spend((pattern.len() - after.len() - 1) as u64)?;
                if is_match {
                    (pattern, text) = (after, rest);
                    continue;
                }
            }
            _ => {}
        }
        let Some((after, [_, rest @ ..])) = retry else {
            return Ok(false);
        };
        (pattern, text, retry) = (after, rest, Some((after, rest)));
    }
}

/// Matches the first element of `pattern`, and returns the rest of the pattern too.
fn match_one(pattern: &[u8], byte: u8) -> (bool, &[u8]) {
    match pattern {
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', class @ ..] => {
            let (is_member, rest) = match_class(class, byte);
            (!is_member, rest)
        }
        [b'[', class @ ..] => match_class(class, byte),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte, rest),
        [] => (false, pattern),
    }
}

/// A class without its closing bracket reaches to the end of the pattern.
fn match_class(mut class: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_member = false;
    loop {
        let (one, other);
        (one, other, class) = match class {
            [] => return (is_member, class),
            [b']', rest @ ..] => return (is_member, rest),
            [b'\\', literal, rest @ ..] => (literal, literal, rest),
            [first, b'-', last, rest @ ..] => (first, last, rest),
            [literal, rest @ ..] => (literal, literal, rest),
        };
        is_member |= (one.min(other)..=one.max(other)).contains(&&byte);
    }
}
