//! The backup file: one state of the state machine, without the log and the sessions.
//!
//! | content | form |
//! |---|---|
//! | the magic | `SYNODBAK` |
//! | the format: 1, or 2 if the machine version is above 1 | u32, little-endian |
//! | a [`BackupInfo`] | one frame of JSON: a length (u32) and that many bytes |
//! | the state | frames of the state machine's saved bytes, and then an empty frame |
//! | a checksum | the SHA-256 of all earlier bytes |

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use synod_engine::ids::Slot;
use synod_engine::io::Unsupported;
use synod_engine::membership::MachineVersion;
use synod_engine::streaming::StreamingStateMachine;

use crate::error::HostError;
use crate::names::ClusterName;
use crate::net::frames;

/// The limit on a frame of a backup's state.
pub(crate) const BACKUP_FRAME_BYTES: usize = 1 << 18;

const MAGIC: &[u8; 8] = b"SYNODBAK";
/// The newest format. It differs from format 1 only in that a build without machine versions refuses it.
const FORMAT: u32 = 2;

/// The description of a backup.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BackupInfo {
    /// The cluster that the backup was taken from.
    pub cluster: ClusterName,
    /// The backup has the commands of the slots below this one.
    pub applied_index: u64,
    /// The state machine's digest, in hexadecimal.
    pub digest: String,
    /// The machine version of the state.
    #[serde(
        default = "crate::status::first_machine_version",
        skip_serializing_if = "is_first"
    )]
    pub machine_version: u16,
}

const fn is_first(version: &u16) -> bool {
    *version == MachineVersion::FIRST.0
}

impl BackupInfo {
    pub(crate) fn new(
        cluster: ClusterName,
        applied: Slot,
        digest: u64,
        version: MachineVersion,
    ) -> Self {
        Self {
            machine_version: version.0,
            cluster,
            applied_index: applied.0,
            digest: format!("{digest:016x}"),
        }
    }
}

pub(crate) struct BackupWriter<W> {
    file: W,
    checksum: Context,
}

impl<W: Write> BackupWriter<W> {
    pub(crate) fn new(file: W, info: &BackupInfo) -> io::Result<Self> {
        let mut writer = Self {
            file,
            checksum: Context::new(&SHA256),
        };
        let format = if is_first(&info.machine_version) {
            1
        } else {
            FORMAT
        };
        writer.write(&[&MAGIC[..], &format.to_le_bytes()].concat())?;
        writer.append(&frames::json(info))?;
        Ok(writer)
    }

    pub(crate) fn append(&mut self, frame: &[u8]) -> io::Result<()> {
        let mut bytes = Vec::new();
        frames::put(&mut bytes, &[frame]);
        self.write(&bytes)
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.append(&[])?;
        self.file.write_all(self.checksum.finish().as_ref())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.checksum.update(bytes);
        self.file.write_all(bytes)
    }
}

/// Loads and verifies the backup in `path`. `empty` must be the empty state.
pub(crate) fn load<M: StreamingStateMachine>(
    path: &Path,
    empty: &M,
) -> Result<(BackupInfo, M), HostError> {
    let file = File::open(path).map_err(HostError::file("open", path))?;
    read(BufReader::new(file), empty).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => HostError::invalid(path, error),
        io::ErrorKind::UnexpectedEof => {
            HostError::invalid(path, "it is truncated, or not a backup")
        }
        _ => HostError::file("read", path)(error),
    })
}

fn read<M: StreamingStateMachine>(file: impl Read, empty: &M) -> io::Result<(BackupInfo, M)> {
    let invalid = |reason: &str| io::Error::new(io::ErrorKind::InvalidData, reason);
    let mut reader = BackupReader {
        file,
        checksum: Context::new(&SHA256),
    };
    if reader.bytes(MAGIC.len())? != MAGIC {
        return Err(invalid("it is not a backup"));
    }
    let format = reader.number()?;
    if !(1..=FORMAT).contains(&format) {
        return Err(invalid(&format!(
            "it has format {format}, and this build reads up to format {FORMAT}"
        )));
    }
    let info: BackupInfo =
        serde_json::from_slice(&reader.frame()?).map_err(|_| invalid("its header is corrupt"))?;
    let unsupported = Unsupported::of_machine_version(
        MachineVersion(info.machine_version),
        empty.machine_versions(),
    );
    let (mut machine, mut unloaded) = (None, Vec::new());
    let (mut is_last, mut is_loadable) = (false, unsupported.is_none());
    while !is_last {
        let frame = reader.frame()?;
        is_last = frame.is_empty();
        unloaded.extend(frame);
        // After a failure, only the checksum can tell corruption from another state machine.
        let loaded = is_loadable
            .then(|| empty.load(&mut machine, &unloaded, is_last))
            .flatten();
        is_loadable = loaded.is_some();
        unloaded.drain(..loaded.unwrap_or(usize::MAX).min(unloaded.len()));
    }
    let expected = reader.checksum.clone().finish();
    if reader.bytes(expected.as_ref().len())? != expected.as_ref()
        || reader.file.read(&mut [0])? > 0
    {
        return Err(invalid("its checksum does not match"));
    }
    if let Some(unsupported) = unsupported {
        return Err(invalid(&unsupported.to_string()));
    }
    if let Some(error) = machine.iter().chain([empty]).find_map(M::io_error) {
        return Err(io::Error::other(error));
    }
    let machine = machine.filter(|_| is_loadable && unloaded.is_empty());
    Ok((
        info,
        machine.ok_or_else(|| invalid("this state machine cannot load its state"))?,
    ))
}

struct BackupReader<R> {
    file: R,
    checksum: Context,
}

impl<R: Read> BackupReader<R> {
    fn bytes(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.file.read_exact(&mut bytes)?;
        self.checksum.update(&bytes);
        Ok(bytes)
    }

    fn number(&mut self) -> io::Result<u32> {
        Ok(u32::from_le_bytes(
            self.bytes(4)?.try_into().unwrap_or_default(),
        ))
    }

    fn frame(&mut self) -> io::Result<Vec<u8>> {
        match self.number()? as usize {
            length @ 0..=BACKUP_FRAME_BYTES => self.bytes(length),
            _ => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the length of a frame is corrupt",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_engine::ids::ClusterId;
    use synod_engine::key_value::KeyValue;

    use super::*;

    #[test]
    fn a_backup_loads_whole_and_every_flipped_or_missing_byte_is_detected() {
        let (mut state, mut saved, mut file) = (KeyValue::new(), Vec::new(), Vec::new());
        state.put(b"colour", b"green");
        KeyValue::save(&mut state.clone(), 0, &mut saved);
        let info = BackupInfo::new(
            ClusterName(ClusterId(1)),
            Slot(9),
            state.digest(),
            MachineVersion(1),
        );
        let mut writer = BackupWriter::new(&mut file, &info).unwrap();
        saved
            .chunks(5)
            .for_each(|frame| writer.append(frame).unwrap());
        writer.finish().unwrap();

        assert_eq!(read(&file[..], &KeyValue::new()).unwrap(), (info, state));
        for at in 0..file.len() {
            assert!(read(&file[..at], &KeyValue::new()).is_err(), "{at}");
            for bit in 0..8 {
                let mut flipped = file.clone();
                flipped[at] ^= 1 << bit;
                assert!(read(&flipped[..], &KeyValue::new()).is_err(), "{at}");
            }
        }
        file.push(0);
        assert!(read(&file[..], &KeyValue::new()).is_err());
    }

    #[test]
    fn a_backup_of_format_1_opens() {
        let header = br#"{"cluster":"0000000000000001","applied_index":9,"digest":"0"}"#;
        let mut file = [
            b"SYNODBAK\x01\0\0\0\x3d\0\0\0",
            &header[..],
            b"\x08\0\0\0\x01\0k\x01\0\0\0v\0\0\0\0",
        ]
        .concat();
        file.extend(ring::digest::digest(&SHA256, &file).as_ref());
        let (info, state) = read(&file[..], &KeyValue::new()).unwrap();
        assert_eq!((info.applied_index, state.get(b"k")), (9, Some(&b"v"[..])));
    }
}
