//! Decodes a RESP or HTTP reply.

use httparse::Status;
use redis_protocol::resp2::decode::decode as decode_resp;
use redis_protocol::resp2::types::OwnedFrame;

use crate::server_file::WireProtocol;

const HEADERS_MAX: usize = 100;

pub(super) struct Reply {
    /// An HTTP status and a space, RESP's character for the type, `nil`, or `malformed: `.
    pub status: String,
    pub body: Vec<u8>,
    pub keeps_connection: bool,
}

impl Reply {
    /// Returns the text that patterns see.
    pub fn text(&self) -> String {
        format!(
            "{}{}",
            self.status,
            String::from_utf8_lossy(&self.body).trim_end()
        )
    }
}

pub(super) enum Undecoded {
    Incomplete,
    Malformed,
}

/// Returns the reply to the last of `commands`, unless it is incomplete. `has_ended` says that no more will arrive.
pub(super) fn decode(
    protocol: WireProtocol,
    bytes: &[u8],
    commands: usize,
    has_ended: bool,
) -> Option<Reply> {
    let decoded = match protocol {
        WireProtocol::Resp => resp(bytes, commands),
        _ => http(bytes, has_ended),
    };
    match decoded {
        Ok(reply) => Some(reply),
        Err(Undecoded::Incomplete) => None,
        Err(Undecoded::Malformed) => Some(Reply {
            status: "malformed: ".to_owned(),
            body: bytes.to_vec(),
            keeps_connection: false,
        }),
    }
}

fn resp(mut bytes: &[u8], commands: usize) -> Result<Reply, Undecoded> {
    let next = |bytes| {
        decode_resp(bytes)
            .map_err(|_| Undecoded::Malformed)?
            .ok_or(Undecoded::Incomplete)
    };
    for _ in 1..commands {
        bytes = &bytes[next(bytes)?.1..];
    }
    let (mut frame, length) = next(bytes)?;
    if let OwnedFrame::Array(elements) = &mut frame
        && let Some(last) = elements.pop_if(|_| commands > 1)
    {
        frame = last;
    }
    let (status, body) = match frame {
        OwnedFrame::SimpleString(text) => ("+", text),
        OwnedFrame::Error(text) => ("-", text.into_bytes()),
        OwnedFrame::Integer(number) => (":", number.to_string().into_bytes()),
        OwnedFrame::BulkString(text) => ("$", text),
        OwnedFrame::Array(_) => ("*", bytes[1..length].to_vec()),
        OwnedFrame::Null => ("nil", Vec::new()),
    };
    Ok(Reply {
        status: status.to_owned(),
        body,
        keeps_connection: length == bytes.len(),
    })
}

fn complete<T, E>(parsed: Result<Status<T>, E>) -> Result<T, Undecoded> {
    match parsed {
        Ok(Status::Complete(value)) => Ok(value),
        Ok(Status::Partial) => Err(Undecoded::Incomplete),
        Err(_) => Err(Undecoded::Malformed),
    }
}

/// The way in which an HTTP body ends.
#[derive(Clone, Copy)]
enum Framing {
    /// This many bytes are left.
    Length(usize),
    Chunks,
    Close,
}

/// The head of an HTTP reply, and the progress of its body.
#[derive(Clone)]
pub(super) struct HttpHead {
    pub status: String,
    pub is_event_stream: bool,
    pub keeps_connection: bool,
    framing: Framing,
}

impl HttpHead {
    /// Removes the head from the start of `bytes`.
    pub fn take(bytes: &mut &[u8]) -> Result<Self, Undecoded> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut response = httparse::Response::new(&mut headers);
        *bytes = &bytes[complete(response.parse(bytes))?..];
        let header = |name: &str| {
            let header = response
                .headers
                .iter()
                .find(|it| it.name.eq_ignore_ascii_case(name))?;
            Some(String::from_utf8_lossy(header.value).to_lowercase())
        };
        let code = response.code.ok_or(Undecoded::Malformed)?;
        Ok(Self {
            status: format!("{code} "),
            is_event_stream: header("content-type")
                .is_some_and(|it| it.starts_with("text/event-stream")),
            keeps_connection: response.version == Some(1)
                && header("connection").is_none_or(|it| it != "close"),
            framing: match header("content-length") {
                _ if matches!(code, 204 | 304) => Framing::Length(0),
                _ if header("transfer-encoding").is_some_and(|it| it.contains("chunked")) => {
                    Framing::Chunks
                }
                Some(length) => Framing::Length(length.parse().map_err(|_| Undecoded::Malformed)?),
                None => Framing::Close,
            },
        })
    }

    /// Moves the next part of the body from `bytes` to `body`. Succeeds if the body is then complete.
    pub fn take_body(
        &mut self,
        bytes: &mut &[u8],
        body: &mut Vec<u8>,
        has_ended: bool,
    ) -> Result<(), Undecoded> {
        let (length, is_complete) = match &mut self.framing {
            Framing::Chunks => return take_chunks(bytes, body),
            Framing::Close => (bytes.len(), has_ended),
            Framing::Length(left) => {
                let length = bytes.len().min(*left);
                *left -= length;
                (length, *left == 0)
            }
        };
        body.extend(bytes.split_off(..length).unwrap_or_default());
        is_complete.then_some(()).ok_or(Undecoded::Incomplete)
    }
}

fn http(mut bytes: &[u8], has_ended: bool) -> Result<Reply, Undecoded> {
    let (mut head, mut body) = (HttpHead::take(&mut bytes)?, Vec::new());
    head.take_body(&mut bytes, &mut body, has_ended)?;
    Ok(Reply {
        status: head.status,
        body,
        keeps_connection: head.keeps_connection,
    })
}

fn take_chunks(rest: &mut &[u8], body: &mut Vec<u8>) -> Result<(), Undecoded> {
    loop {
        let (start, length) = complete(httparse::parse_chunk_size(rest))?;
        let (chunk, after) = rest[start..]
            .split_at_checked(length as usize)
            .ok_or(Undecoded::Incomplete)?;
        if chunk.is_empty() {
            return complete(httparse::parse_headers(
                after,
                &mut [httparse::EMPTY_HEADER; HEADERS_MAX],
            ))
            .map(drop);
        }
        *rest = after.get("\r\n".len()..).ok_or(Undecoded::Incomplete)?;
        body.extend_from_slice(chunk);
    }
}
