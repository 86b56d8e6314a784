//! Reads, writes and resizes regular files.

use std::os::unix::fs::FileExt;

use nix::errno::Errno::{EFBIG, EINVAL, EIO, EISDIR, ENOSPC};
use synod_adapter::internal::DiskDetail;
use synod_adapter::{Bytes, DiskOk, DiskOp};

use super::inode::{InodeId, Kind};
use super::pages::Pages;
use super::{FileSystem, host};
use crate::kernel::call::{Outcome, require, unsupported};
use crate::kernel::memory::TRANSFER_MAX;

const LENGTH_MAX: u64 = 1 << 40;
/// The most data that one file has in memory.
const MEMORY_MAX: u64 = 1 << 30;

pub(crate) fn read(fs: &mut FileSystem, id: InodeId, offset: u64, limit: u64) -> Outcome<Bytes> {
    fs.wait_for_turn(id)?;
    let inode = &fs.tree[id];
    let Kind::File(pages) = &inode.kind else {
        return Err(if inode.is_directory() { EISDIR } else { EINVAL }.into());
    };
    let length = limit
        .min(inode.length.saturating_sub(offset))
        .min(TRANSFER_MAX) as usize;
    if let Some(&file) = inode.disk_names.first()
        && length > 0
    {
        return match fs.disk.perform(
            DiskOp::Read {
                file,
                offset,
                length: length as u32,
            },
            None,
        )?? {
            DiskOk::Data(bytes) => Ok(bytes),
            _ => Err(EIO.into()),
        };
    }
    let mut bytes = vec![0; length];
    match (fs.mappings.get(&id), host::file_of(&*fs.tree.host, inode)?) {
        (Some(mapping), _) => fs
            .hardware
            .file(mapping.memory)
            .read_exact_at(&mut bytes, offset)?,
        (_, Some(file)) => file
            .read_exact_at(&mut bytes, offset)
            .map_err(host::errno_of)?,
        _ => bytes = pages.read(offset, length),
    }
    Ok(bytes.into())
}

pub(super) fn read_all(fs: &mut FileSystem, id: InodeId) -> Outcome<Pages> {
    let inode = &fs.tree[id];
    match &inode.kind {
        Kind::File(pages) if inode.disk_names.is_empty() && !fs.mappings.contains_key(&id) => {
            Ok(pages.clone())
        }
        _ if inode.length > TRANSFER_MAX => {
            unsupported("a file above 256 MiB that is mapped, or removed while it is open")
        }
        _ => Ok(Pages::of(&read(fs, id, 0, TRANSFER_MAX)?)),
    }
}

/// Writes `data`, and returns how much of it fit.
pub(crate) fn write(fs: &mut FileSystem, id: InodeId, offset: u64, data: &Bytes) -> Outcome {
    let (mut end, inode) = (offset.saturating_add(data.len() as u64), &mut fs.tree[id]);
    require(end <= LENGTH_MAX, EFBIG)?;
    match (inode.disk_names.first(), &mut inode.kind) {
        (Some(&file), _) => match fs.disk.perform(
            DiskOp::Write {
                file,
                offset,
                data: data.clone(),
            },
            None,
        )? {
            // On a full disk, Linux reports the part that fit. If 10 bytes are appended at 100, and the
            // disk then has 104, the call returns 4.
            Err(ENOSPC) => {
                end = fs.disk.length(file)?;
                require(end > inode.length.max(offset), ENOSPC)?;
            }
            result => drop(result?),
        },
        (None, Kind::File(pages)) if pages.stored_bytes() > MEMORY_MAX => {
            return unsupported("a temporary file with more than 1 GiB of data");
        }
        (None, Kind::File(pages)) if !fs.mappings.contains_key(&id) => pages.write(offset, data),
        _ => {}
    }
    inode.length = inode.length.max(end);
    if let Some(mapping) = fs.mappings.get_mut(&id) {
        mapping.write(&fs.hardware, offset, &data[..(end - offset) as usize])?;
    }
    fs.touch(id);
    Ok(end - offset)
}

/// Sets the length of a file. Growth leaves a hole.
pub(crate) fn resize(fs: &mut FileSystem, id: InodeId, length: u64) -> Outcome<()> {
    fs.wait_for_turn(id)?;
    require(length <= LENGTH_MAX, EFBIG)?;
    let inode = &mut fs.tree[id];
    match (inode.disk_names.first(), &mut inode.kind) {
        (Some(&file), Kind::File(_)) if length != inode.length || inode.has_spare_space => {
            drop(fs.disk.perform(DiskOp::Truncate { file, length }, None)??)
        }
        (_, Kind::File(pages)) => pages.truncate(length),
        (_, Kind::Directory(_)) => return Err(EISDIR.into()),
        _ => return Err(EINVAL.into()),
    }
    inode.has_spare_space &= length > inode.length;
    set_length(fs, id, length)
}

/// Reserves the space of a regular file up to the offset `end`, and grows it to `length` if it is shorter.
pub(crate) fn reserve(fs: &mut FileSystem, id: InodeId, end: u64, length: u64) -> Outcome<()> {
    fs.wait_for_turn(id)?;
    require(end <= LENGTH_MAX, EFBIG)?;
    let inode = &mut fs.tree[id];
    let length = length.max(inode.length);
    if let Some(&file) = inode.disk_names.first() {
        let detail = Some(DiskDetail::Reserves(end));
        fs.disk
            .perform(DiskOp::Truncate { file, length }, detail)??;
        inode.has_spare_space |= end > length;
    }
    set_length(fs, id, length)
}

fn set_length(fs: &mut FileSystem, id: InodeId, length: u64) -> Outcome<()> {
    fs.tree[id].length = length;
    if let Some(mapping) = fs.mappings.get_mut(&id) {
        mapping.resize(&fs.hardware, length)?;
    }
    fs.touch(id);
    Ok(())
}
