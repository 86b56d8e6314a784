//! Splits the body of an HTTP reply into documents while it arrives.

use serde::de::IgnoredAny;

use super::connections::REPLY_MAX;
use super::reply::{HttpHead, Reply, Undecoded};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BodyState {
    Open,
    Complete,
    Broken,
}

#[derive(Clone, Default)]
pub(super) struct DocumentReader {
    pub head: Option<HttpHead>,
    received: Vec<u8>,
    /// The part of the body that follows the last document.
    body: Vec<u8>,
}

impl DocumentReader {
    /// Returns the documents that `bytes` complete. The body of an error is one document, and need not be JSON.
    pub fn push(&mut self, bytes: &[u8], has_ended: bool) -> (Vec<Reply>, BodyState) {
        self.received.extend(bytes);
        let state = match self.decode(has_ended) {
            Ok(()) => BodyState::Complete,
            Err(Undecoded::Incomplete)
                if !has_ended && self.received.len() + self.body.len() <= REPLY_MAX =>
            {
                BodyState::Open
            }
            Err(_) => BodyState::Broken,
        };
        let Some(head) = &self.head else {
            return (Vec::new(), state);
        };
        let (mut rest, is_success) = (&self.body[..], head.status.starts_with('2'));
        let take = if head.is_event_stream {
            take_event
        } else {
            take_json
        };
        let mut bodies = Vec::from_iter(std::iter::from_fn(|| {
            is_success.then(|| take(&mut rest))?
        }));
        if state == BodyState::Complete {
            bodies.push(rest.trim_ascii().to_vec());
        }
        self.body = rest.to_vec();
        let documents = bodies.into_iter().map(|body| Reply {
            status: head.status.clone(),
            body,
            keeps_connection: head.keeps_connection,
        });
        (
            documents
                .filter(|it| !it.body.is_empty() || !is_success)
                .collect(),
            state,
        )
    }

    fn decode(&mut self, has_ended: bool) -> Result<(), Undecoded> {
        let mut rest = &self.received[..];
        let head = match &mut self.head {
            Some(head) => head,
            none => none.insert(HttpHead::take(&mut rest)?),
        };
        let result = head.take_body(&mut rest, &mut self.body, has_ended);
        self.received = rest.to_vec();
        result
    }
}

/// Takes a JSON value, or else a line that is none.
fn take_json(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
    let length = match values.next()? {
        Ok(_) => values.byte_offset(),
        Err(error) if error.is_eof() => return None,
        Err(_) => rest.iter().position(|byte| *byte == b'\n')? + 1,
    };
    Some(rest.split_off(..length)?.trim_ascii().to_vec())
}

/// Takes a server-sent event, and returns its data.
fn take_event(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let (mut data, mut length) = (Vec::new(), 0);
    for line in rest.split_inclusive(|byte| *byte == b'\n') {
        length += line.len();
        if matches!(line, b"\n" | b"\r\n") {
            *rest = &rest[length..];
            return Some(data.trim_ascii().to_vec());
        }
        data.extend(line.strip_prefix(b"data:").unwrap_or_default());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_do_not_depend_on_the_framing_or_on_the_size_of_a_read() {
        use BodyState::{Complete, Open};
        let both = ["200 [1]", "200 [2]"];
        for (reply, expected, end) in [
            (
                "200 OK|Transfer-Encoding: chunked||5|[1][2|2|]\n|0||",
                &both[..],
                Complete,
            ),
            ("200 OK|Content-Length: 7||[1] [2]", &both, Complete),
            (
                "200 OK||[1]|ping|[2]|[3",
                &["200 [1]", "200 ping", "200 [2]"],
                Open,
            ),
            (
                "200 OK|Content-Type: text/event-stream||id: 1|data: [1]||: ping||data:[2]\n\n",
                &both,
                Open,
            ),
            (
                "410 Gone|Content-Length: 6||7 left",
                &["410 7 left"],
                Complete,
            ),
            ("204 No Content||", &[], Complete),
        ] {
            let reply = format!("HTTP/1.1 {}", reply.replace('|', "\r\n"));
            for size in 1..=reply.len() {
                let mut reader = DocumentReader::default();
                let results = Vec::from_iter(
                    reply
                        .as_bytes()
                        .chunks(size)
                        .map(|part| reader.push(part, false)),
                );
                let texts = Vec::from_iter(results.iter().flat_map(|it| &it.0).map(Reply::text));
                assert_eq!(texts, expected, "{size} bytes at a time of {reply}");
                assert_eq!(results.last().unwrap().1, end, "{reply}");
            }
        }
    }
}
