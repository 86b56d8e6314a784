//! Reads that bypass the page cache, so that the scrubber verifies the disk and not the memory.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use rustix::fs::OFlags;
use synod_port::files::Bytes;

use crate::directory::Directory;

/// The alignment of the offset, the length and the buffer of a direct read.
const ALIGNMENT: usize = 4096;

/// Reads up to `length` bytes at `offset`. A file system without direct I/O, such as tmpfs before
/// Linux 6.6, is read through the cache.
pub(super) fn read(dir: &Directory, name: &str, offset: u64, length: usize) -> io::Result<Bytes> {
    let is_unsupported = |error: &io::Error| error.kind() == io::ErrorKind::InvalidInput;
    match open(dir, name).and_then(|file| read_aligned(&file, offset, length)) {
        Err(error) if is_unsupported(&error) => {
            read_aligned(&dir.open_file(name, OFlags::RDONLY)?, offset, length)
        }
        result => result,
    }
}

#[cfg(target_os = "linux")]
fn open(dir: &Directory, name: &str) -> io::Result<File> {
    dir.open_file(name, OFlags::RDONLY | OFlags::DIRECT)
}

#[cfg(not(target_os = "linux"))]
fn open(dir: &Directory, name: &str) -> io::Result<File> {
    let file = dir.open_file(name, OFlags::RDONLY)?;
    #[cfg(target_vendor = "apple")]
    rustix::fs::fcntl_nocache(&file, true)?;
    Ok(file)
}

fn read_aligned(file: &File, offset: u64, length: usize) -> io::Result<Bytes> {
    let left = file.metadata()?.len().saturating_sub(offset);
    let length = length.min(usize::try_from(left).unwrap_or(usize::MAX));
    let skipped = (offset % ALIGNMENT as u64) as usize;
    let (start, end) = (offset - skipped as u64, skipped + length);
    let mut buffer = vec![0; end.next_multiple_of(ALIGNMENT) + ALIGNMENT];
    let padding = buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT;
    let buffer = &mut buffer[padding..][..end.next_multiple_of(ALIGNMENT)];
    let mut filled = 0;
    while filled < end {
        match file.read_at(&mut buffer[filled..], start + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(buffer
        .get(skipped..filled.min(end))
        .unwrap_or_default()
        .into())
}
