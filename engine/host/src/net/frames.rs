//! Length-prefixed frames on a byte stream.

use std::io;

use bytes::{Bytes, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The length of a frame's prefix.
const PREFIX: usize = 4;
/// The room that a read gets at least.
const READ_BYTES: usize = 64 << 10;

/// Appends a frame that consists of `parts`.
pub(crate) fn put(out: &mut Vec<u8>, parts: &[&[u8]]) {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    out.extend_from_slice(&u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes());
    for part in parts {
        out.extend_from_slice(part);
    }
}

pub(crate) fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("protocol messages are valid JSON")
}

/// Writes whole frames, and flushes them.
pub(crate) async fn write(
    writer: &mut (impl AsyncWrite + Unpin),
    frames: &[&[u8]],
) -> io::Result<()> {
    let mut bytes = Vec::new();
    frames.iter().for_each(|frame| put(&mut bytes, &[frame]));
    writer.write_all(&bytes).await?;
    writer.flush().await
}

/// Reads one frame and no further byte. Memory grows with the bytes that arrive, and not with the
/// length that the prefix claims.
pub(crate) async fn read(
    reader: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> io::Result<Vec<u8>> {
    let length = checked_length(reader.read_u32_le().await?, limit)?;
    let mut frame = Vec::new();
    reader.take(length as u64).read_to_end(&mut frame).await?;
    if frame.len() < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(frame)
}

pub(crate) async fn read_json<T: DeserializeOwned>(
    reader: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> io::Result<T> {
    let frame = read(reader, limit).await?;
    serde_json::from_slice(&frame)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn checked_length(length: u32, limit: usize) -> io::Result<usize> {
    if length as usize <= limit {
        return Ok(length as usize);
    }
    let message = format!("a frame of {length} bytes exceeds the limit of {limit}");
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}

/// One or more whole frames.
#[derive(Debug)]
pub(crate) struct Chunk(Bytes);

impl Chunk {
    pub(crate) fn frames(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || {
            let (length, after) = rest.split_first_chunk::<PREFIX>()?;
            let frame;
            (frame, rest) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            Some(frame)
        })
    }

    /// Removes frames from the front and passes them to `handle`, until that returns `false`.
    /// Returns whether frames are left.
    pub(crate) fn consume(&mut self, mut handle: impl FnMut(&[u8]) -> bool) -> bool {
        let mut consumed = 0;
        for frame in self.frames() {
            consumed += PREFIX + frame.len();
            if !handle(frame) {
                break;
            }
        }
        self.0 = self.0.slice(consumed..);
        !self.0.is_empty()
    }
}

/// Reads as many frames at a time as have arrived.
pub(crate) struct ChunkReader<R> {
    reader: R,
    buffer: BytesMut,
    limit: usize,
}

impl<R: AsyncRead + Unpin> ChunkReader<R> {
    /// Creates a reader that refuses frames above `limit` bytes.
    pub(crate) fn new(reader: R, limit: usize) -> Self {
        Self {
            reader,
            buffer: BytesMut::new(),
            limit,
        }
    }

    /// Returns the next frames, or `None` at the end of the stream. An oversized frame is an
    /// `InvalidData` error as soon as its prefix has arrived.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Chunk>> {
        loop {
            let mut whole = 0;
            while let Some(prefix) = self.buffer[whole..].first_chunk::<PREFIX>() {
                let end = whole + PREFIX + checked_length(u32::from_le_bytes(*prefix), self.limit)?;
                if end > self.buffer.len() {
                    break;
                }
                whole = end;
            }
            if whole > 0 {
                return Ok(Some(Chunk(self.buffer.split_to(whole).freeze())));
            }
            self.buffer.reserve(READ_BYTES);
            match self.reader.read_buf(&mut self.buffer).await {
                Ok(0) => return Ok(None),
                // TLS reports this when a process exits without closing its session.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
                result => result?,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Passes `bytes` through a pipe of `capacity` bytes, and returns the frames and the ending.
    fn parse(bytes: &[u8], capacity: usize) -> (Vec<Vec<u8>>, bool) {
        let (mut writer, reader) = tokio::io::duplex(capacity);
        let write = async move { drop(writer.write_all(bytes).await) };
        let read = async move {
            let (mut reader, mut frames) = (ChunkReader::new(reader, 300), Vec::new());
            loop {
                match reader.next().await {
                    Ok(Some(chunk)) => frames.extend(chunk.frames().map(<[u8]>::to_vec)),
                    end => return (frames, end.is_ok()),
                }
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        runtime.block_on(async { tokio::join!(write, read).1 })
    }

    proptest! {
        #[test]
        fn frames_survive_any_split(
            frames in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..8),
            capacity in 1usize..2000,
        ) {
            let mut bytes = Vec::new();
            frames.iter().for_each(|frame| put(&mut bytes, &[frame]));
            prop_assert_eq!(parse(&bytes, capacity), (frames, true));
        }

        #[test]
        fn any_input_gives_a_prefix_of_itself(
            bytes in prop::collection::vec(prop_oneof![3 => Just(0u8), 1 => any::<u8>()], 0..200),
            capacity in 1usize..64,
        ) {
            let mut again = Vec::new();
            parse(&bytes, capacity).0.iter().for_each(|frame| put(&mut again, &[frame]));
            prop_assert!(bytes.starts_with(&again));
        }
    }

    #[test]
    fn an_oversized_frame_is_refused_by_its_prefix() {
        assert_eq!(parse(&301u32.to_le_bytes(), 8), (Vec::new(), false));
    }
}
