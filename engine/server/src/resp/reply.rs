//! Encodes replies in RESP2 or RESP3. The two differ here only in null and in maps.

use redis_protocol::resp2::encode::encode_borrowed;
use redis_protocol::resp2::types::BorrowedFrame;

use super::error::RequestError;
use crate::store::syntax::CommandInfo;
use crate::store::{CommandError, Response};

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
            Response::Ok => self.bytes.extend(b"+OK\r\n"),
            Response::Nil if self.is_resp3 => self.bytes.extend(b"_\r\n"),
            Response::Nil => self.frame(&BorrowedFrame::Null),
            Response::Integer(number) => self.frame(&BorrowedFrame::Integer(number)),
            Response::Value(value) => self.bulk(value),
            // A session sends nothing else that is malformed.
            Response::Error(CommandError::Malformed) => {
                self.error(&RequestError::ClusterVersion.to_string());
            }
            Response::Error(error) => self.error(&error.to_reply()),
            Response::Status(text) => self.frame(&BorrowedFrame::SimpleString(text)),
            Response::Failure(text) => self.error(&String::from_utf8_lossy(text)),
            Response::Array(items) => {
                self.array(Response::all(items).count());
                Response::all(items).for_each(|item| self.response(item));
            }
        }
    }

    /// Confirms a connection's `count`th subscription.
    pub(super) fn subscribed(&mut self, channel: &[u8], count: i64) {
        self.bytes
            .extend(if self.is_resp3 { b">3\r\n" } else { b"*3\r\n" });
        self.bulk(b"subscribe");
        self.bulk(channel);
        self.frame(&BorrowedFrame::Integer(count));
    }

    /// A message on a channel to which the connection has subscribed.
    pub(super) fn published(&mut self, channel: &[u8], message: &[u8]) {
        self.bytes
            .extend(if self.is_resp3 { b">3\r\n" } else { b"*3\r\n" });
        [b"message", channel, message]
            .iter()
            .for_each(|it| self.bulk(it));
    }

    /// The reply to an `EXEC` whose watched keys have changed.
    pub(super) fn null_array(&mut self) {
        let null: &[u8] = if self.is_resp3 { b"_\r\n" } else { b"*-1\r\n" };
        self.bytes.extend(null);
    }

    pub(super) fn command_info(&mut self, info: &CommandInfo) {
        // The ACL categories, tips, key specifications and subcommands are empty.
        const EMPTY_LISTS: usize = 4;
        self.array(6 + EMPTY_LISTS);
        self.bulk(info.name.as_bytes());
        self.frame(&BorrowedFrame::Integer(info.arity));
        self.array(info.flags.len());
        info.flags.iter().for_each(|flag| self.simple(flag));
        for position in info.keys {
            self.frame(&BorrowedFrame::Integer(position));
        }
        (0..EMPTY_LISTS).for_each(|_| self.array(0));
    }
}
