//! Entry points for fuzzing the decoders of replies. No bytes from a server may make them panic.

use super::documents::DocumentReader;
use super::input::StreamState;
use super::resp::RespReader;

/// Decodes `bytes`, which arrive in two parts, as the reply to one command and to a transaction.
pub fn decode_resp_reply(bytes: &[u8]) {
    let (first, second) = bytes.split_at(bytes.len() / 2);
    for commands in [1, 3] {
        let mut reader = RespReader::new(commands);
        let _ = (reader.push(first), reader.push(second));
    }
}

/// Decodes `bytes`, which arrive in two parts, as a stream of documents.
pub fn decode_http_reply(bytes: &[u8]) {
    let (first, second) = bytes.split_at(bytes.len() / 2);
    for stream in [StreamState::Open, StreamState::Closed, StreamState::Reset] {
        let mut reader = DocumentReader::new(b"GET /");
        let _ = (
            reader.push(first, StreamState::Open),
            reader.push(second, stream),
        );
    }
}

/// Parses a server file for a fuzzer, and panics if it is rejected without a reason.
pub fn parse_server_file(text: &str) {
    if let Err(problems) = crate::server_file::parse(text, &crate::host::RealHost::new("/")) {
        assert!(!problems.is_empty());
    }
}
