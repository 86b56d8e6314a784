//! Entry points for fuzzing the decoders of replies. No bytes from a server may make them panic.

use super::documents::DocumentReader;
use super::reply::decode;
use crate::server_file::WireProtocol;

/// Decodes `bytes` as the reply to one command, and to a transaction.
pub fn decode_resp_reply(bytes: &[u8]) {
    for commands in [1, 3] {
        decode(WireProtocol::Resp, bytes, commands, false);
    }
}

/// Decodes `bytes` as one reply, and as a stream that arrives in two parts.
pub fn decode_http_reply(bytes: &[u8]) {
    let (first, second) = bytes.split_at(bytes.len() / 2);
    for has_ended in [false, true] {
        decode(WireProtocol::Http, bytes, 1, has_ended);
        let mut reader = DocumentReader::default();
        reader.push(first, false);
        reader.push(second, has_ended);
    }
}
