//! MySQL's text protocol, which MariaDB shares.

use std::io;

use bytes::BytesMut;
use mysql_common::constants::{CapabilityFlags, Command, StatusFlags};
use mysql_common::io::ParseBuf;
use mysql_common::packets::{
    CommonOkPacket, ErrPacket, HandshakePacket, HandshakeResponse, OkPacket, OkPacketDeserializer,
    OldEofPacket,
};
use mysql_common::proto::codec::{ChunkDecoder, ChunkInfo, packet_to_chunks};
use mysql_common::proto::{MyDeserialize, MySerialize};
use mysql_common::value::{TextValue, Value, ValueDeserializer};

use super::{Answer, needs_password};
use crate::clients::limits::REPLY_MAX;

const CAPABILITIES: CapabilityFlags = CapabilityFlags::CLIENT_PROTOCOL_41
    .union(CapabilityFlags::CLIENT_LONG_PASSWORD)
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_TRANSACTIONS)
    .union(CapabilityFlags::CLIENT_MULTI_STATEMENTS)
    .union(CapabilityFlags::CLIENT_MULTI_RESULTS);

// The first bytes of packets.
const OK: u8 = 0;
const EOF: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// The number of the error for a wrong password.
const ACCESS_DENIED: u16 = 1045;

fn framed(sequence: u8, packet: &[u8]) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    packet_to_chunks(sequence, &mut &*packet, &mut bytes);
    bytes.into()
}

pub(super) fn query(text: &str) -> Vec<u8> {
    framed(0, &[&[Command::COM_QUERY as u8], text.as_bytes()].concat())
}

/// The next packet.
#[derive(Clone, Copy)]
enum Expected {
    /// It is answered with this user and database.
    Greeting([Option<&'static str>; 2]),
    /// The end of the login, or the start of a result.
    Status,
    Column,
    Row,
}

#[derive(Clone)]
pub(super) struct Decoder {
    chunks: ChunkDecoder,
    packet: Vec<u8>,
    expected: Expected,
    cells: Vec<String>,
}

impl Decoder {
    pub fn new(login: [Option<&'static str>; 2]) -> Self {
        Self {
            chunks: ChunkDecoder::default(),
            packet: Vec::new(),
            expected: Expected::Greeting(login),
            cells: Vec::new(),
        }
    }

    /// Consumes `input` up to the end of an answer. A login calls `send`.
    pub fn push(
        &mut self,
        input: &mut BytesMut,
        mut send: impl FnMut(Vec<u8>),
    ) -> io::Result<Option<Answer>> {
        while let Some(chunk) =
            (self.chunks.decode(input, &mut self.packet, REPLY_MAX)).map_err(io::Error::other)?
        {
            if let ChunkInfo::Last(sequence) = chunk {
                let packet = std::mem::take(&mut self.packet);
                let mut reply = |bytes: &[u8]| send(framed(sequence.wrapping_add(1), bytes));
                if let Some(answer) = self.on_packet(&packet, &mut reply)? {
                    return Ok(Some(answer));
                }
            }
        }
        Ok(None)
    }

    fn on_packet(
        &mut self,
        packet: &[u8],
        reply: &mut dyn FnMut(&[u8]),
    ) -> io::Result<Option<Answer>> {
        let (buffer, is_eof) = (
            &mut ParseBuf(packet),
            packet.first() == Some(&EOF) && packet.len() < 9,
        );
        let end: OkPacket<'_> = match (packet.first(), self.expected) {
            (Some(&ERROR), expected) => {
                (self.expected, self.cells) = (Expected::Status, Vec::new());
                // An error in place of the greeting has the older form.
                let has_greeted = !matches!(expected, Expected::Greeting(_));
                let capabilities = if has_greeted {
                    CAPABILITIES
                } else {
                    CapabilityFlags::empty()
                };
                return Ok(match ErrPacket::deserialize(capabilities, buffer)? {
                    ErrPacket::Error(it) if it.error_code() == ACCESS_DENIED => needs_password(),
                    ErrPacket::Error(it) => {
                        Some(Err(format!("{} {}", it.error_code(), it.message_str())))
                    }
                    ErrPacket::Progress(_) => None,
                });
            }
            (_, Expected::Greeting([user, database])) => {
                let greeting = HandshakePacket::deserialize((), buffer)?;
                let (mut bytes, user) = (Vec::new(), user.unwrap_or("root"));
                let (password, limit) = (None::<&[u8]>, REPLY_MAX as u32);
                let (user, database) = (Some(user.as_bytes()), database.map(str::as_bytes));
                let (version, plugin) = (
                    greeting.server_version_parsed().unwrap_or_default(),
                    greeting.auth_plugin(),
                );
                HandshakeResponse::new(
                    password,
                    version,
                    user,
                    database,
                    plugin,
                    CAPABILITIES,
                    None,
                    limit,
                )
                .serialize(&mut bytes);
                reply(&bytes);
                self.expected = Expected::Status;
                return Ok(None);
            }
            (Some(&OK), Expected::Status) => {
                OkPacketDeserializer::<CommonOkPacket>::deserialize(CAPABILITIES, buffer)?.into()
            }
            // The server switches to another method, for which the empty password is also empty.
            (Some(&EOF), Expected::Status) => {
                reply(&[]);
                return Ok(None);
            }
            (_, Expected::Status | Expected::Column) => {
                self.expected = if is_eof {
                    Expected::Row
                } else {
                    Expected::Column
                };
                return Ok(None);
            }
            (_, Expected::Row) if is_eof => {
                OkPacketDeserializer::<OldEofPacket>::deserialize(CAPABILITIES, buffer)?.into()
            }
            (_, Expected::Row) => {
                while !buffer.is_empty() {
                    if let Value::Bytes(cell) =
                        ValueDeserializer::<TextValue>::deserialize((), buffer)?.0
                    {
                        self.cells.push(String::from_utf8_lossy(&cell).into_owned());
                    }
                }
                return Ok(None);
            }
        };
        self.expected = Expected::Status;
        let has_more = end
            .status_flags()
            .contains(StatusFlags::SERVER_MORE_RESULTS_EXISTS);
        Ok((!has_more).then(|| Ok(std::mem::take(&mut self.cells))))
    }
}
