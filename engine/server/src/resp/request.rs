//! Splits a client's bytes into commands.
//!
//! `redis-protocol` decodes the bulk strings. It does not get whole arrays, because it would recurse
//! into nested ones without a limit, and wait for a string of any length.

use redis_protocol::resp2::decode::decode_range;
use redis_protocol::resp2::types::RangeFrame;

use crate::store::parse_integer;

/// The longest inline command.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The longest line that announces an array or a string.
const MAX_HEADER_BYTES: usize = 24;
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
        match decode_range(rest) {
            Ok(Some((RangeFrame::BulkString((start, end)), used)))
                if &rest[end..used] == b"\r\n" =>
            {
                words.push(&rest[start..end]);
                at += used;
            }
            Ok(None) => return Ok(None),
            _ => return Err(ProtocolError::NotAnArray),
        }
    }
    Ok(Some(at))
}

/// Parses a line such as `$5`. Returns its number and its length.
fn header(input: &[u8], kind: u8) -> Result<Option<(usize, usize)>, ProtocolError> {
    if input.first().is_some_and(|first| *first != kind) {
        return Err(ProtocolError::NotAnArray);
    }
    let Some(end) = input
        .iter()
        .take(MAX_HEADER_BYTES)
        .position(|byte| *byte == b'\n')
    else {
        return if input.len() < MAX_HEADER_BYTES {
            Ok(None)
        } else {
            Err(ProtocolError::NotAnArray)
        };
    };
    let number = input[1..end].strip_suffix(b"\r").and_then(parse_integer);
    let number = number.and_then(|number| usize::try_from(number).ok());
    Ok(Some((number.ok_or(ProtocolError::NotAnArray)?, end + 1)))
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
