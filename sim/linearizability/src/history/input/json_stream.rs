//! Splits JSON text into the objects that describe operations, one at a time.
//!
//! The objects may be one per line, indented over several lines, or in arrays. Comments and commas
//! between them are skipped.

use crate::history::input::line_error::SyntaxError;
use crate::history::input::text::{Line, TEXT_MAX_BYTES, is_comment};

/// A line number, and the text of the object that starts there or an error.
pub type Item = (u32, Result<String, SyntaxError>);

/// An incremental splitter.
#[derive(Default)]
pub struct JsonSplitter {
    object: String,
    first_line: u32,
    /// The number of open brackets in `object`; zero between objects.
    depth: usize,
    open_arrays: usize,
    in_block_comment: bool,
    last_line: u32,
}

impl JsonSplitter {
    /// Appends to `items` every object that ends in `line`.
    pub fn feed(&mut self, line: &Line, items: &mut Vec<Item>) {
        self.last_line = line.number;
        let mut rest = line.text.trim();
        // No object can start here, so the previous line was a broken one. Starting afresh lets the
        // following lines be checked.
        if self.depth > 0
            && rest.starts_with('{')
            && !self.object.trim_end().ends_with(['[', ',', ':'])
        {
            items.push(self.abandon(SyntaxError::ObjectCutOff));
        }
        while !rest.is_empty() {
            rest = if self.in_block_comment {
                let after = rest.split_once("*/");
                self.in_block_comment = after.is_none();
                after.map_or("", |(_, after)| after)
            } else if self.depth > 0 {
                self.continue_object(rest, items)
            } else {
                self.between_objects(line.number, rest, items)
            };
        }
        if self.depth > 0 {
            self.object.push('\n');
            if self.object.len() as u64 >= TEXT_MAX_BYTES {
                items.push(self.abandon(SyntaxError::ObjectTooLong));
            }
        }
    }

    /// Returns an error if the text ended inside an object, an array or a comment.
    pub fn finish(mut self) -> Option<Item> {
        if self.depth > 0 {
            return Some(self.abandon(SyntaxError::ObjectCutOff));
        }
        let open = if self.in_block_comment {
            "a comment"
        } else {
            "the array of operations"
        };
        (self.open_arrays > 0 || self.in_block_comment)
            .then_some((self.last_line, Err(SyntaxError::EndOfFile(open))))
    }

    fn abandon(&mut self, cause: SyntaxError) -> Item {
        self.object.clear();
        self.depth = 0;
        (self.first_line, Err(cause))
    }

    fn between_objects<'t>(&mut self, line: u32, text: &'t str, items: &mut Vec<Item>) -> &'t str {
        match text.as_bytes() {
            [b'{', ..] => {
                self.object.push('{');
                (self.depth, self.first_line) = (1, line);
            }
            [b'[', ..] => self.open_arrays += 1,
            [b']', ..] if self.open_arrays > 0 => self.open_arrays -= 1,
            // 0x1e separates the records of RFC 7464.
            [b',' | b' ' | b'\t' | 0x1e, ..] => {}
            [b'/', b'*', ..] => {
                self.in_block_comment = true;
                return &text[2..];
            }
            _ if is_comment(text) => return "",
            _ => {
                let found = format!("{text:.20}");
                items.push((line, Err(SyntaxError::NotAnObject(found))));
                return "";
            }
        }
        &text[1..]
    }

    fn continue_object<'t>(&mut self, text: &'t str, items: &mut Vec<Item>) -> &'t str {
        let (mut in_string, mut escaped) = (false, false);
        for (at, byte) in text.bytes().enumerate() {
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = in_string,
                b'"' => in_string = !in_string,
                _ if in_string => {}
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' => self.depth -= 1,
                b'/' if text[at..].starts_with("//") => {
                    self.object.push_str(&text[..at]);
                    return "";
                }
                _ => {}
            }
            if self.depth == 0 {
                self.object.push_str(&text[..=at]);
                items.push((self.first_line, Ok(std::mem::take(&mut self.object))));
                return &text[at + 1..];
            }
        }
        self.object.push_str(text);
        if in_string {
            items.push(self.abandon(SyntaxError::ObjectCutOff));
        }
        ""
    }
}
