//! The functions on paths. The guest's file system is one flat directory, `/`.

use serde_json::json;

use super::errno::{ACCES, BADF, EXIST, Failure, ILSEQ, ISDIR, NAMETOOLONG, NOENT, NOTDIR, NOTSUP};
use super::files::{REGULAR_FILE, ROOT, Target, length_of, store_filestat};
use super::memory::{Buffer, GuestMemory, encode_words};
use super::{FORMAT_MARKER, Host};
use crate::link::DiskError;

type Outcome = Result<(), Failure>;

/// The simulator's limit on a file name.
const NAME_BYTES_MAX: usize = 23;

// The modes of `path_open`.
const CREATE: u32 = 1;
const ONLY_DIRECTORY: u32 = 2;
const EXCLUSIVE: u32 = 4;
const TRUNCATE: u32 = 8;

/// Returns what `path` names, relative to the directory `fd`. A file need not exist.
fn resolve(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    path: Buffer,
) -> Result<Target, Failure> {
    require_directory(host, fd)?;
    let path = str::from_utf8(memory.slice(path)?)
        .ok()
        .filter(|path| path.is_ascii());
    let mut parts = path
        .ok_or(ILSEQ)?
        .split('/')
        .filter(|part| !["", ".", ".."].contains(part));
    match (parts.next(), parts.next()) {
        (None, _) => Ok(Target::Directory),
        (Some(_), Some(_)) => Err(NOENT.into()),
        (Some(FORMAT_MARKER), None) => Err(ACCES.into()),
        (Some(name), None) if name.len() > NAME_BYTES_MAX => Err(NAMETOOLONG.into()),
        (Some(name), None) => Ok(Target::File(name.to_owned())),
    }
}

fn resolve_file(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    path: Buffer,
) -> Result<String, Failure> {
    match resolve(host, memory, fd, path)? {
        Target::File(name) => Ok(name),
        _ => Err(ISDIR.into()),
    }
}

fn require_directory(host: &mut Host, fd: u32) -> Outcome {
    match host.files.target(fd)? {
        Target::Directory => Ok(()),
        _ => Err(NOTDIR.into()),
    }
}

pub fn prestat_get(_: &mut Host, memory: &mut GuestMemory, fd: u32, result: u32) -> Outcome {
    match fd {
        // A directory whose name has one byte.
        ROOT => memory.store_words(result, &[1 << 32]),
        _ => Err(BADF.into()),
    }
}

pub fn prestat_dir_name(
    _: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    buffer: u32,
    length: u32,
) -> Outcome {
    match (fd, length) {
        (ROOT, 1..) => memory.store(buffer, b"/"),
        _ => Err(BADF.into()),
    }
}

pub fn create_directory(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    path: u32,
    length: u32,
) -> Outcome {
    match resolve(host, memory, fd, (path, length))? {
        Target::Directory => Err(EXIST.into()),
        _ => Err(NOTSUP.into()),
    }
}

pub fn filestat_get(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    _lookup: u32,
    path: u32,
    length: u32,
    result: u32,
) -> Outcome {
    let target = resolve(host, memory, fd, (path, length))?;
    store_filestat(host, memory, &target, result)
}

#[expect(clippy::too_many_arguments, reason = "WASI defines the arguments")]
pub fn open(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    _lookup: u32,
    path: u32,
    length: u32,
    mode: u32,
    _rights: u64,
    _inherited: u64,
    flags: u32,
    result: u32,
) -> Outcome {
    let target = resolve(host, memory, fd, (path, length))?;
    if let Target::File(file) = &target {
        open_file(host, file, mode)?;
    }
    memory.store(result, &host.files.open(target, flags)?.to_le_bytes())
}

fn open_file(host: &mut Host, file: &str, mode: u32) -> Outcome {
    if mode & CREATE == 0 {
        length_of(host, file)?;
    }
    if mode & ONLY_DIRECTORY != 0 {
        return Err(NOTDIR.into());
    }
    if mode & CREATE != 0 {
        match host.link.disk(json!({"op": "create", "file": file}))? {
            Ok(_) => return Ok(()),
            Err(DiskError::Exists) if mode & EXCLUSIVE == 0 => {}
            Err(error) => return Err(error.into()),
        }
    }
    if mode & TRUNCATE != 0 {
        host.link
            .disk(json!({"op": "truncate", "file": file, "length": 0}))??;
    }
    Ok(())
}

#[expect(clippy::too_many_arguments, reason = "WASI defines the arguments")]
pub fn rename(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    from: u32,
    from_length: u32,
    to_fd: u32,
    to: u32,
    to_length: u32,
) -> Outcome {
    let from = resolve_file(host, memory, fd, (from, from_length))?;
    let to = resolve_file(host, memory, to_fd, (to, to_length))?;
    if from == to {
        return length_of(host, &from).map(drop);
    }
    host.link
        .disk(json!({"op": "rename", "from": from, "to": to}))??;
    let inode = host.inodes.unlink(&to);
    host.inodes.rename(&from, &to);
    host.files.redirect(&to, &Target::Unlinked { inode });
    host.files.redirect(&from, &Target::File(to));
    Ok(())
}

pub fn unlink(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    path: u32,
    length: u32,
) -> Outcome {
    let file = resolve_file(host, memory, fd, (path, length))?;
    host.link.disk(json!({"op": "remove", "file": file}))??;
    let inode = host.inodes.unlink(&file);
    host.files.redirect(&file, &Target::Unlinked { inode });
    Ok(())
}

/// Lists the files from number `cookie` on. The last entry may be cut off, as WASI specifies.
pub fn readdir(
    host: &mut Host,
    memory: &mut GuestMemory,
    fd: u32,
    buffer: u32,
    length: u32,
    cookie: u64,
    result: u32,
) -> Outcome {
    require_directory(host, fd)?;
    let mut names = host.link.disk(json!({"op": "list"}))??.names;
    names.retain(|name| name != FORMAT_MARKER);
    let mut entries = Vec::new();
    for (next, name) in (1..).zip(names).filter(|(next, _)| *next > cookie) {
        entries.extend(encode_words(&[
            next,
            host.inodes.of(&name),
            name.len() as u64 | REGULAR_FILE << 32,
        ]));
        entries.extend(name.bytes());
    }
    entries.truncate(length as usize);
    memory.store(buffer, &entries)?;
    memory.store_size(result, entries.len())
}
