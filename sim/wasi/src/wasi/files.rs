//! The functions on a file descriptor: the standard streams, and open files on the simulated disk.
//!
//! Every operation on a file goes to the simulator, and blocks the guest until it completes.

use std::collections::BTreeMap;
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::Host;
use super::errno::{AGAIN, BADF, FBIG, Failure, INVAL, IO, ISDIR, MFILE, SPIPE, STALE};
use super::inodes::ROOT_INODE;
use super::memory::{Buffer, GuestMemory, total_length};

type Outcome = Result<(), Failure>;

pub const STDIN: u32 = 0;
const STDOUT: u32 = 1;
const STDERR: u32 = 2;
/// The only directory, which is open from the start.
pub const ROOT: u32 = 3;

const DESCRIPTORS_MAX: u32 = 1024;
/// The simulator's limit on a file's size.
const FILE_BYTES_MAX: u64 = 1 << 32;

// File types.
const CHARACTER_DEVICE: u64 = 2;
pub const DIRECTORY: u64 = 3;
pub const REGULAR_FILE: u64 = 4;

// The flags of a descriptor.
const APPEND: u32 = 1;
const NONBLOCK: u32 = 4;
/// `O_DSYNC` and `O_SYNC`.
const SYNC_WRITES: u32 = 2 | 16;

#[derive(Clone, PartialEq, Eq)]
pub enum Target {
    Stream {
        inode: u64,
    },
    Directory,
    File(String),
    /// A file that was removed or replaced. The simulated disk reaches files only by name.
    Unlinked {
        inode: u64,
    },
}

struct Descriptor {
    target: Target,
    flags: u32,
    position: u64,
}

/// The guest's file descriptors.
pub struct OpenFiles(BTreeMap<u32, Descriptor>);

impl Default for OpenFiles {
    fn default() -> Self {
        let targets = [
            Target::Stream { inode: 1 },
            Target::Stream { inode: 2 },
            Target::Stream { inode: 3 },
            Target::Directory,
        ];
        Self(
            (0..)
                .zip(targets.map(|target| Descriptor::new(target, 0)))
                .collect(),
        )
    }
}

impl Descriptor {
    const fn new(target: Target, flags: u32) -> Self {
        Self {
            target,
            flags,
            position: 0,
        }
    }
}

impl OpenFiles {
    /// Returns a new descriptor for `target`.
    pub fn open(&mut self, target: Target, flags: u32) -> Result<u32, Failure> {
        let fd = (ROOT + 1..DESCRIPTORS_MAX)
            .find(|fd| !self.0.contains_key(fd))
            .ok_or(MFILE)?;
        self.0.insert(fd, Descriptor::new(target, flags));
        Ok(fd)
    }

    /// Points the descriptors of the file `name` to `target`.
    pub fn redirect(&mut self, name: &str, target: &Target) {
        for descriptor in self.0.values_mut() {
            if matches!(&descriptor.target, Target::File(open) if open == name) {
                descriptor.target = target.clone();
            }
        }
    }

    pub fn target(&mut self, fd: u32) -> Result<Target, Failure> {
        Ok(self.get(fd)?.target.clone())
    }

    fn get(&mut self, fd: u32) -> Result<&mut Descriptor, Failure> {
        Ok(self.0.get_mut(&fd).ok_or(BADF)?)
    }

    fn name(&mut self, fd: u32) -> Result<String, Failure> {
        match self.target(fd)? {
            Target::File(name) => Ok(name),
            Target::Stream { .. } => Err(SPIPE.into()),
            Target::Directory => Err(ISDIR.into()),
            Target::Unlinked { .. } => Err(STALE.into()),
        }
    }
}

impl Target {
    const fn file_type(&self) -> u64 {
        match self {
            Self::Stream { .. } => CHARACTER_DEVICE,
            Self::Directory => DIRECTORY,
            Self::File(_) | Self::Unlinked { .. } => REGULAR_FILE,
        }
    }
}

pub fn length_of(host: &mut Host, file: &str) -> Result<u64, Failure> {
    Ok(host
        .link
        .disk(json!({"op": "length", "file": file}))??
        .length)
}

/// Stores the `filestat` of `target`. All its times are 0.
pub fn store_filestat(
    host: &mut Host,
    memory: &mut GuestMemory,
    target: &Target,
    result: u32,
) -> Outcome {
    let (size, inode, links) = match target {
        Target::File(name) => (length_of(host, name)?, host.inodes.of(name), 1),
        Target::Directory => (0, ROOT_INODE, 1),
        Target::Stream { inode } => (0, *inode, 1),
        Target::Unlinked { inode } => (0, *inode, 0),
    };
    memory.store_words(
        result,
        &[0, inode, target.file_type(), links, size, 0, 0, 0],
    )
}

pub fn filestat_get(host: &mut Host, memory: &mut GuestMemory, fd: u32, result: u32) -> Outcome {
    let target = host.files.target(fd)?;
    store_filestat(host, memory, &target, result)
}

pub fn fdstat_get(host: &mut Host, memory: &mut GuestMemory, fd: u32, result: u32) -> Outcome {
    let descriptor = host.files.get(fd)?;
    let type_and_flags = descriptor.target.file_type() | u64::from(descriptor.flags) << 16;
    let all_rights = (1 << 30) - 1;
    memory.store_words(result, &[type_and_flags, all_rights, all_rights])
}

pub fn fdstat_set_flags(host: &mut Host, _: &mut GuestMemory, fd: u32, flags: u32) -> Outcome {
    host.files.get(fd)?.flags = flags;
    Ok(())
}

pub fn close(host: &mut Host, _: &mut GuestMemory, fd: u32) -> Outcome {
    host.files.0.remove(&fd).ok_or(BADF)?;
    Ok(())
}

pub fn sync(host: &mut Host, _: &mut GuestMemory, fd: u32) -> Outcome {
    let operation = match host.files.target(fd)? {
        Target::Directory => json!({"op": "sync_dir"}),
        _ => json!({"op": "sync", "file": host.files.name(fd)?}),
    };
    host.link.disk(operation)??;
    Ok(())
}

pub fn set_size(host: &mut Host, _: &mut GuestMemory, fd: u32, size: u64) -> Outcome {
    if size > FILE_BYTES_MAX {
        return Err(FBIG.into());
    }
    let file = host.files.name(fd)?;
    host.link
        .disk(json!({"op": "truncate", "file": file, "length": size}))??;
    Ok(())
}

pub fn seek(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    offset: i64,
    whence: u32,
    result: u32,
) -> Outcome {
    let origin = match (host.files.target(fd)?, whence) {
        (Target::Stream { .. }, _) => return Err(SPIPE.into()),
        (_, 0) => 0,
        (_, 1) => host.files.get(fd)?.position,
        (Target::File(name), 2) => length_of(host, &name)?,
        _ => return Err(INVAL.into()),
    };
    let position = origin.checked_add_signed(offset).ok_or(INVAL)?;
    host.files.get(fd)?.position = position;
    memory.store_words(result, &[position])
}

pub fn tell(host: &mut Host, memory: &mut GuestMemory, fd: u32, result: u32) -> Outcome {
    seek(host, memory, fd, 0, 1, result)
}

pub fn read(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    vectors: u32,
    count: u32,
    result: u32,
) -> Outcome {
    let buffers = memory.buffers(vectors, count)?;
    let bytes = if fd == STDIN {
        read_input(host, total_length(&buffers))?
    } else {
        let position = host.files.get(fd)?.position;
        let bytes = read_at(host, fd, &buffers, position)?;
        host.files.get(fd)?.position += bytes.len() as u64;
        bytes
    };
    memory.scatter(&buffers, &bytes)?;
    memory.store_size(result, bytes.len())
}

pub fn pread(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    vectors: u32,
    count: u32,
    offset: u64,
    result: u32,
) -> Outcome {
    let buffers = memory.buffers(vectors, count)?;
    let bytes = read_at(host, fd, &buffers, offset)?;
    memory.scatter(&buffers, &bytes)?;
    memory.store_size(result, bytes.len())
}

fn read_input(host: &mut Host, most: usize) -> Result<Vec<u8>, Failure> {
    while host.link.guest_input.is_empty() {
        if host.files.get(STDIN)?.flags & NONBLOCK != 0 {
            return Err(AGAIN.into());
        }
        host.link.next_step(None)?;
    }
    let input = &mut host.link.guest_input;
    Ok(input.drain(..most.min(input.len())).collect())
}

fn read_at(host: &mut Host, fd: u32, buffers: &[Buffer], offset: u64) -> Result<Vec<u8>, Failure> {
    let (file, offset) = (host.files.name(fd)?, offset.min(FILE_BYTES_MAX));
    let read =
        json!({"op": "read", "file": file, "offset": offset, "length": total_length(buffers)});
    Ok(STANDARD
        .decode(host.link.disk(read)??.data)
        .map_err(|_| IO)?)
}

pub fn write(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    vectors: u32,
    count: u32,
    result: u32,
) -> Outcome {
    let buffers = memory.buffers(vectors, count)?;
    let bytes = memory.gather(&buffers)?;
    let &mut Descriptor {
        flags, position, ..
    } = host.files.get(fd)?;
    match fd {
        STDOUT => write_output(host, &bytes),
        STDERR => {
            host.stderr.push(&bytes);
            std::io::stderr().write_all(&bytes).map_err(|_| IO)?;
        }
        _ => {
            let file = host.files.name(fd)?;
            let offset = if flags & APPEND == 0 {
                position
            } else {
                length_of(host, &file)?
            };
            write_at(host, memory, fd, &bytes, offset)?;
            host.files.get(fd)?.position = offset + bytes.len() as u64;
        }
    }
    memory.store_size(result, bytes.len())
}

pub fn pwrite(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    vectors: u32,
    count: u32,
    offset: u64,
    result: u32,
) -> Outcome {
    let buffers = memory.buffers(vectors, count)?;
    let bytes = memory.gather(&buffers)?;
    write_at(host, memory, fd, &bytes, offset)?;
    memory.store_size(result, bytes.len())
}

fn write_output(host: &mut Host, bytes: &[u8]) {
    if let Some(end) = bytes.iter().rposition(|byte| *byte == b'\n') {
        host.link.forward(&host.partial_line);
        host.link.forward(&bytes[..=end]);
        host.partial_line = bytes[end + 1..].to_vec();
    } else {
        host.partial_line.extend_from_slice(bytes);
    }
}

fn write_at(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    bytes: &[u8],
    offset: u64,
) -> Outcome {
    if offset.saturating_add(bytes.len() as u64) > FILE_BYTES_MAX {
        return Err(FBIG.into());
    }
    let (file, data) = (host.files.name(fd)?, STANDARD.encode(bytes));
    host.link
        .disk(json!({"op": "write", "file": file, "offset": offset, "data": data}))??;
    if host.files.get(fd)?.flags & SYNC_WRITES != 0 {
        sync(host, memory, fd)?;
    }
    Ok(())
}
