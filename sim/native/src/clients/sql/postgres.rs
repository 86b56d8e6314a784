//! PostgreSQL's simple queries.

use std::io;

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{ErrorResponseBody, Message};
use postgres_protocol::message::frontend;

use super::{Answer, needs_password};

const NO_NUL: &str = "a valid server file has no NUL in its SQL";

pub(super) fn startup([user, database]: [Option<&str>; 2]) -> Vec<u8> {
    let (mut bytes, user) = (BytesMut::new(), ("user", user.unwrap_or("postgres")));
    let parameters = [user]
        .into_iter()
        .chain(database.map(|it| ("database", it)));
    frontend::startup_message(parameters, &mut bytes).expect(NO_NUL);
    bytes.into()
}

pub(super) fn query(text: &str) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    frontend::query(text, &mut bytes).expect(NO_NUL);
    bytes.into()
}

#[derive(Clone, Default)]
pub(super) struct Decoder {
    cells: Vec<String>,
    error: Option<String>,
}

/// Returns the SQLSTATE and the message of `error`, and whether it ends the session.
fn describe(error: &ErrorResponseBody) -> io::Result<(String, bool)> {
    let field = |kind: u8| -> io::Result<String> {
        let found = error.fields().find(|it| Ok(it.type_() == kind))?;
        Ok(found.map_or_else(String::new, |it| {
            String::from_utf8_lossy(it.value_bytes()).into_owned()
        }))
    };
    let is_fatal = matches!(&*field(b'V')?, "FATAL" | "PANIC");
    Ok((format!("{} {}", field(b'C')?, field(b'M')?), is_fatal))
}

impl Decoder {
    /// Consumes the complete messages of `input`, up to the end of an answer.
    pub fn push(&mut self, input: &mut BytesMut) -> io::Result<Option<Answer>> {
        while let Some(message) = Message::parse(input)? {
            match message {
                Message::DataRow(row) => row.ranges().for_each(|range| {
                    let cell = range.map(|it| String::from_utf8_lossy(&row.buffer()[it]));
                    self.cells.extend(cell.map(String::from));
                    Ok(())
                })?,
                Message::ErrorResponse(error) => match describe(&error)? {
                    (text, true) => return Ok(Some(Err(text))),
                    (text, false) => self.error = Some(text),
                },
                Message::ReadyForQuery(_) => {
                    let Self { cells, error } = std::mem::take(self);
                    return Ok(Some(error.map_or(Ok(cells), Err)));
                }
                Message::AuthenticationCleartextPassword
                | Message::AuthenticationMd5Password(_)
                | Message::AuthenticationSasl(_) => return Ok(needs_password()),
                _ => {}
            }
        }
        Ok(None)
    }
}
