//! Splits a client's bytes into commands.
//!
//! The decoder of `redis-protocol` would recurse into nested arrays without a limit, and wait for a string
//! of any length. Once the lengths are checked here, nothing is left for it to decode.

/// The longest inline command.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The shortest encoding of an argument.
const MIN_ARGUMENT_BYTES: usize = 6;

/// Input after which the connection cannot continue.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum ProtocolError {
    #[error("a command exceeds the limit of {0} bytes")]
    TooLarge(usize),
    #[error("a command must be an array of bulk strings")]
    NotAnArray,
    #[error("an inline command must be printable text without quotes")]
    BadInline,
}

/// Parses the command at the start of `input` into `words`, and returns its length in bytes. Returns
/// `None` if the command is incomplete. A command above `limit` bytes fails as soon as it says so.
pub(super) fn parse<'a>(
    input: &'a [u8],
    limit: usize,
    words: &mut Vec<&'a [u8]>,
) -> Result<Option<usize>, ProtocolError> {
    words.clear();
    match input.first() {
        None => Ok(None),
        Some(b'*') => parse_array(input, limit, words),
        Some(_) => parse_inline(input, limit.min(MAX_INLINE_BYTES), words),
    }
}

fn parse_array<'a>(
    input: &'a [u8],
    limit: usize,
    words: &mut Vec<&'a [u8]>,
) -> Result<Option<usize>, ProtocolError> {
    let Some((count, mut at)) = header(input, b'*')? else {
        return Ok(None);
    };
    if count > limit / MIN_ARGUMENT_BYTES {
        return Err(ProtocolError::TooLarge(limit));
    }
    for _ in 0..count {
        let rest = &input[at..];
        let Some((length, header_bytes)) = header(rest, b'$')? else {
            return Ok(None);
        };
        if length.saturating_add(at + header_bytes + 2) > limit {
            return Err(ProtocolError::TooLarge(limit));
        }
        match rest[header_bytes..].split_at_checked(length) {
            Some((word, [b'\r', b'\n', ..])) => words.push(word),
            None | Some((_, [] | [_])) => return Ok(None),
            Some(_) => return Err(ProtocolError::NotAnArray),
        }
        at += header_bytes + length + 2;
    }
    Ok(Some(at))
}

/// Parses a line such as `$5`. Returns its number and its length.
#[inline]
fn header(input: &[u8], kind: u8) -> Result<Option<(usize, usize)>, ProtocolError> {
    if input.first().is_some_and(|first| *first != kind) {
        return Err(ProtocolError::NotAnArray);
    }
    let mut number = 0_usize;
    for at in 1..input.len() {
        match input[at..] {
            [digit @ b'0'..=b'9', ..] if at == 1 || number > 0 => {
                let next = number
                    .checked_mul(10)
                    .and_then(|it| it.checked_add((digit - b'0').into()));
                number = next.ok_or(ProtocolError::NotAnArray)?;
            }
            [b'\r', b'\n', ..] if at > 1 => return Ok(Some((number, at + 2))),
            [b'\r'] => {}
            _ => return Err(ProtocolError::NotAnArray),
        }
    }
    Ok(None)
}

fn parse_inline<'a>(
    input: &'a [u8],
    limit: usize,
    words: &mut Vec<&'a [u8]>,
) -> Result<Option<usize>, ProtocolError> {
    for (at, byte) in input.iter().enumerate() {
        match byte {
            _ if at >= limit => return Err(ProtocolError::TooLarge(limit)),
            b'\n' => {
                words.extend(
                    input[..at]
                        .split(u8::is_ascii_whitespace)
                        .filter(|word| !word.is_empty()),
                );
                return Ok(Some(at + 1));
            }
            b'\r' | b'\t' => {}
            b'"' | b'\'' | 0..b' ' => return Err(ProtocolError::BadInline),
            _ => {}
        }
    }
    Ok(None)
}
