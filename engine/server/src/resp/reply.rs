//! Encodes replies in RESP2 or RESP3. The two differ here only in null and in maps.

use redis_protocol::resp2::encode::encode_borrowed;
use redis_protocol::resp2::types::BorrowedFrame;

use crate::store::Response;

/// The replies that a connection has not sent yet.
#[derive(Debug, Default)]
pub(super) struct Replies {
    pub bytes: Vec<u8>,
    pub is_resp3: bool,
}

impl Replies {
    pub(super) fn frame(&mut self, frame: &BorrowedFrame<'_>) {
        let start = self.bytes.len();
        self.bytes.resize(start + frame.encode_len(false), 0);
        let written = encode_borrowed(&mut self.bytes[start..], frame, false);
        self.bytes
            .truncate(start + written.expect("the buffer has the length of the frame"));
    }

    pub(super) fn simple(&mut self, text: &str) {
        self.frame(&BorrowedFrame::SimpleString(text.as_bytes()));
    }

    pub(super) fn bulk(&mut self, bytes: &[u8]) {
        self.frame(&BorrowedFrame::BulkString(bytes));
    }

    /// `text` starts with a code such as `ERR`, and must be one line.
    pub(super) fn error(&mut self, text: &str) {
        self.frame(&BorrowedFrame::Error(text));
    }

    /// Starts an array, whose elements must follow.
    pub(super) fn array(&mut self, count: usize) {
        self.bytes.extend(format!("*{count}\r\n").bytes());
    }

    pub(super) fn map(&mut self, entries: &[(&str, BorrowedFrame<'_>)]) {
        if self.is_resp3 {
            self.bytes.extend(format!("%{}\r\n", entries.len()).bytes());
        } else {
            self.array(entries.len() * 2);
        }
        for (key, value) in entries {
            self.bulk(key.as_bytes());
            self.frame(value);
        }
    }

    pub(super) fn response(&mut self, response: Response<'_>) {
        match response {
            Response::Ok => self.simple("OK"),
            Response::Nil if self.is_resp3 => self.bytes.extend(b"_\r\n"),
            Response::Nil => self.frame(&BorrowedFrame::Null),
            Response::Integer(number) => self.frame(&BorrowedFrame::Integer(number)),
            Response::Value(value) => self.bulk(value),
            Response::Error(error) => self.error(&format!("ERR {error}")),
        }
    }
}
