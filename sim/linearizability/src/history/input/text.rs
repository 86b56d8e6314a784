//! Turns the bytes of a history file into lines of text, for every format.
//!
//! This layer removes gzip compression, byte order marks and terminal colour codes. It decodes
//! UTF-8, and UTF-16 with a byte order mark, and accepts LF, CRLF and CR line ends.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::bufread::MultiGzDecoder;

use crate::history::input::error::InputError;
use crate::history::input::limits::{
    FILE_MAX_BYTES, LARGE_OPERATION_BYTES, OPERATION_MAX_BYTES, TEXT_MAX_BYTES, require_memory,
};
use crate::history::input::line_error::SyntaxError;

/// Magic numbers of files that cannot be read directly, each with its advice.
const UNSUPPORTED: [(&[u8], &str); 6] = [
    (
        b"\x28\xb5\x2f\xfd",
        "is zstd-compressed; pipe it through `zstdcat` and pass `-` as the file",
    ),
    (
        b"\xfd7zXZ\0",
        "is xz-compressed; pipe it through `xzcat` and pass `-` as the file",
    ),
    (
        b"BZh",
        "is bzip2-compressed; pipe it through `bzcat` and pass `-` as the file",
    ),
    (
        b"PK\x03\x04",
        "is a zip archive; extract the history from it",
    ),
    (
        b"JEPSEN\0",
        "is Jepsen's binary test.jepsen; use history.edn from the same folder",
    ),
    (b"\0\0\0\0", "is not text"),
];

const WIDE_TEXT: &str = "the file starts with zero bytes, as UTF-32 does, or UTF-16 without a byte order \
    mark; convert it with `iconv -f ENCODING -t UTF-8`, where ENCODING is UTF-16LE, UTF-16BE, UTF-32LE or UTF-32BE";

type Bytes<'r> = Box<dyn BufRead + 'r>;

/// One line, without its line end.
#[derive(Clone, Debug)]
pub struct Line {
    /// Counted from 1.
    pub number: u32,
    pub text: String,
    /// False if the file ends without a line end, as a truncated file does.
    pub terminated: bool,
}

impl Line {
    /// Whether the line is blank or a comment.
    pub fn is_blank_or_comment(&self) -> bool {
        let text = self.text.trim_start();
        text.is_empty() || is_comment(text)
    }
}

/// Whether `text` starts with a comment that extends to the end of the line. `#` also starts EDN
/// tags and sets, and numbers the steps in Docker's build output.
pub fn is_comment(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('#') else {
        // A history that was pasted from Markdown keeps its code fences.
        return [";", "//", "-- ", "```"]
            .iter()
            .any(|start| text.starts_with(start));
    };
    let line = rest.lines().next().unwrap_or("");
    let tag_end = line.find([' ', '\t', '{', '[', '(']).unwrap_or(line.len());
    let is_tag = line[tag_end..].trim_start().starts_with(['{', '[', '(']);
    line.starts_with([' ', '\t', '#'])
        || !(is_tag || line.starts_with(|c: char| c == '_' || c.is_ascii_digit()))
}

/// A reader of decoded lines.
pub struct Lines<'r> {
    input: Bytes<'r>,
    /// Whether `input` is transcoded from UTF-16, with U+FFFD in place of each malformed unit.
    is_utf16: bool,
    number: u32,
    after_cr: bool,
    max_bytes: u64,
    /// The bytes that the file may still have.
    bytes_left: u64,
    returned: VecDeque<Line>,
}

impl<'r> Lines<'r> {
    /// Detects the compression and a byte order mark from the first bytes.
    pub fn new(input: impl BufRead + 'r) -> io::Result<Self> {
        let (mut start, mut input) = peek(Box::new(input))?;
        if start.starts_with(b"\x1f\x8b") {
            (start, input) = peek(Box::new(BufReader::new(Gzip(MultiGzDecoder::new(input)))))?;
        }
        if let Some((_, advice)) = UNSUPPORTED
            .iter()
            .find(|(magic, _)| start.starts_with(magic))
        {
            return Err(invalid(format!("the file {advice}")));
        }
        let is_utf16 = matches!(start[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
        let utf8 = DecodeReaderBytesBuilder::new()
            .utf8_passthru(true)
            .build(input);
        let (start, input) = peek(Box::new(BufReader::new(utf8)))?;
        if start.iter().take(4).any(|byte| *byte == 0) {
            return Err(invalid(WIDE_TEXT.to_owned()));
        }
        Ok(Self {
            input,
            is_utf16,
            number: 0,
            after_cr: false,
            max_bytes: TEXT_MAX_BYTES,
            bytes_left: FILE_MAX_BYTES,
            returned: VecDeque::new(),
        })
    }

    /// Makes `lines` the next lines to be read.
    pub fn put_back(&mut self, lines: Vec<Line>) {
        for line in lines.into_iter().rev() {
            self.returned.push_front(line);
        }
    }

    /// Returns the next line, or `None` at the end of the input.
    pub fn next(&mut self) -> Result<Option<Line>, InputError> {
        if let Some(line) = self.returned.pop_front() {
            return Ok(Some(line));
        }
        let number = self.number.checked_add(1);
        let number = number.ok_or_else(|| InputError::at(self.number, "more than 2^32 lines"))?;
        let refused = |cause| InputError::at(number, cause);
        let (mut bytes, mut operation_start) = (Vec::new(), 0);
        let terminated = loop {
            let buffer = match self.input.fill_buf() {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                buffer => buffer?,
            };
            if buffer.is_empty() {
                break false;
            }
            if std::mem::take(&mut self.after_cr) && buffer[0] == b'\n' {
                self.input.consume(1);
                continue;
            }
            let end = memchr::memchr2(b'\n', b'\r', buffer);
            let length = end.unwrap_or(buffer.len());
            if (bytes.len() + length) as u64 > self.max_bytes {
                return Err(refused(SyntaxError::LineTooLong));
            }
            // Only a sequence of maps or objects can be longer than one operation.
            if bytes.len() - operation_start > OPERATION_MAX_BYTES {
                let brace = memchr::memrchr(b'}', &bytes[operation_start..]);
                operation_start +=
                    1 + brace.ok_or_else(|| refused(SyntaxError::OperationTooLong))?;
            }
            let left = self
                .bytes_left
                .checked_sub(length as u64 + u64::from(end.is_some()));
            self.bytes_left = left.ok_or_else(|| refused(SyntaxError::FileTooLong))?;
            (bytes.try_reserve(length)).map_err(|_| refused(SyntaxError::OutOfMemory))?;
            bytes.extend_from_slice(&buffer[..length]);
            self.after_cr = buffer.get(length) == Some(&b'\r');
            self.input.consume(length + usize::from(end.is_some()));
            if end.is_some() {
                break true;
            }
        };
        if bytes.is_empty() && !terminated {
            return Ok(None);
        }
        if bytes.len() >= LARGE_OPERATION_BYTES
            && (str::from_utf8(&bytes).is_err() || bytes.contains(&0x1b))
        {
            // `decode` copies such a line.
            require_memory(8 * bytes.len()).map_err(refused)?;
        }
        self.number = number;
        let text = decode(bytes);
        if self.is_utf16 && text.contains(char::REPLACEMENT_CHARACTER) {
            return Err(invalid("the UTF-16 text is truncated or malformed".to_owned()).into());
        }
        Ok(Some(Line {
            number,
            text,
            terminated,
        }))
    }
}

/// Decodes one line. A byte that is not UTF-8 becomes U+FFFD and its two hexadecimal digits, so that
/// different bytes stay different.
fn decode(bytes: Vec<u8>) -> String {
    let mut text = String::from_utf8(bytes).unwrap_or_else(|error| {
        let mut text = String::new();
        for chunk in error.as_bytes().utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(
                chunk
                    .invalid()
                    .iter()
                    .map(|byte| format!("\u{fffd}{byte:02X}")),
            );
        }
        text
    });
    if text.contains('\x1b') {
        text = anstream::adapter::strip_str(&text).to_string();
    }
    // Concatenated files have a byte order mark in the middle, too.
    let marks = text.len() - text.trim_start_matches('\u{feff}').len();
    text.drain(..marks);
    text
}

/// Returns the first bytes of `input`, and all of `input`. A pipe may deliver them one by one.
fn peek(mut input: Bytes<'_>) -> io::Result<(Vec<u8>, Bytes<'_>)> {
    let mut start = Vec::new();
    input.by_ref().take(8).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(input))))
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// A gzip decoder whose errors mention gzip.
struct Gzip<'r>(MultiGzDecoder<Bytes<'r>>);

impl Read for Gzip<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("the gzip data is truncated or corrupt: {error}"),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    /// Reads through a one-byte buffer, as from a slow pipe.
    fn lines(bytes: &[u8]) -> Result<Vec<String>, String> {
        let mut lines =
            Lines::new(BufReader::with_capacity(1, bytes)).map_err(|e| e.to_string())?;
        (lines.max_bytes, lines.bytes_left) = (100, 1_000);
        std::iter::from_fn(|| lines.next().transpose())
            .map(|line| {
                line.map(|line| line.text)
                    .map_err(|error| error.to_string())
            })
            .collect()
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_lines() {
        let expected = ["a\tö", "", "b 😀"];
        for (mark, end) in [
            ("", "\n"),
            ("\u{feff}", "\r\n"),
            ("", "\r"),
            ("\u{feff}", "\r"),
        ] {
            let text = format!("{mark}{}{end}", expected.join(end));
            let utf16 = || [0xfeff].into_iter().chain(text.encode_utf16());
            for bytes in [
                text.clone().into_bytes(),
                utf16().flat_map(u16::to_le_bytes).collect(),
                utf16().flat_map(u16::to_be_bytes).collect(),
            ] {
                let two_members = [gzip(&bytes[..3]), gzip(&bytes[3..])].concat();
                for bytes in [gzip(&bytes), two_members, bytes] {
                    assert_eq!(lines(&bytes).unwrap(), expected, "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn latin_1_bytes_stay_distinct_and_colours_are_removed() {
        let bytes = b"\xf6 \xe4 \xc3\xb6\n\x1b[1;32m0\t:ok\x1b[0m\x1b[K";
        assert_eq!(lines(bytes).unwrap(), ["\u{fffd}F6 \u{fffd}E4 ö", "0\t:ok"]);
    }

    #[test]
    fn unreadable_input_is_explained() {
        let compressed = gzip(b"one\ntwo\n");
        for (bytes, expected) in [
            (
                &compressed[..compressed.len() - 5],
                "gzip data is truncated",
            ),
            (b"\xff\xfea\0b", "UTF-16 text is truncated"),
            (b"\xff\xfea\0\0\xd8b\0", "malformed"),
            (b"a\0b\0", "iconv"),
            (b"\0a\0b", "iconv"),
            (b"\xff\xfe\0\0a\0\0\0", "iconv"),
            (b"\0\0\xfe\xff\0\0\0a", "iconv"),
            (b"\x28\xb5\x2f\xfd....", "zstdcat"),
            (&[b'{'; 200], "line 1: the line is longer than the limit"),
            (
                &[b'\n'; 2_000],
                "line 1001: the text of the file is longer than the limit",
            ),
        ] {
            let error = lines(bytes).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn edn_tags_are_not_comments() {
        for text in [
            "# run 3",
            "#",
            "#exported today",
            "## [draft]",
            "// x",
            "; x",
            "-- x",
        ] {
            assert!(is_comment(text), "{text}");
        }
        for text in [
            "#jepsen.history.Op{:f 1}",
            "#op {:f 1}",
            "#_ 1",
            "#12 INFO",
            "{",
        ] {
            assert!(!is_comment(text), "{text}");
        }
    }
}
