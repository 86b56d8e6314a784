//! Mapped files. A process maps a copy of the file in memory, which every write updates.
//!
//! Stores to a shared mapping make no system call. The kernel finds them by comparison, and passes them
//! to the disk's page cache before any call through which they could matter. A kill leaves all of them or none.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::rc::Rc;

use nix::unistd::{Whence, lseek};
use synod_adapter::internal::MemoryOp;

use super::inode::{InodeId, Kind};
use super::pages::Pages;
use super::{FileSystem, content};
use crate::kernel::call::Outcome;
use crate::kernel::descriptors::OpenFileId;
use crate::kernel::hardware::{Hardware, MemoryFileId};
use crate::kernel::memory::PAGE;
use crate::kernel::platform::SharedRegion;
use crate::kernel::{Effect, Kernel};

#[derive(Clone)]
pub(crate) struct Mapping {
    pub memory: MemoryFileId,
    /// The open file that was last mapped. `msync` reports its write-back errors.
    pub file: Option<OpenFileId>,
    /// The content without the latest stores, once a mapping of a file on the disk allows stores.
    written: Option<Pages>,
}

/// Calls `visit` with the offset and the bytes of each page of `file` that is not a hole.
pub(crate) fn for_each_page(file: &File, mut visit: impl FnMut(u64, &[u8])) -> io::Result<()> {
    let mut end = 0;
    while let Ok(start) = lseek(file, end, Whence::SeekData) {
        end = lseek(file, start, Whence::SeekHole)?;
        let mut bytes = vec![0; (end - start) as usize];
        file.read_exact_at(&mut bytes, start as u64)?;
        for (index, page) in (0..).zip(bytes.chunks(PAGE as usize)) {
            visit(start as u64 + index * PAGE, page);
        }
    }
    Ok(())
}

impl Mapping {
    pub(super) fn to_pages(&self, hardware: &Hardware) -> io::Result<Pages> {
        let mut pages = Pages::default();
        for_each_page(&hardware.file(self.memory), |offset, page| {
            pages.write(offset, page)
        })?;
        Ok(pages)
    }

    pub(super) fn resize(&mut self, hardware: &Hardware, length: u64) -> io::Result<()> {
        if let Some(written) = &mut self.written {
            written.truncate(length);
        }
        hardware.file(self.memory).set_len(length)
    }

    pub(super) fn write(
        &mut self,
        hardware: &Hardware,
        offset: u64,
        data: &[u8],
    ) -> io::Result<()> {
        if let Some(written) = &mut self.written {
            written.write(offset, data);
        }
        hardware.file(self.memory).write_all_at(data, offset)
    }
}

/// Returns a new file of the host with the content of `id`.
pub(crate) fn copy_of(fs: &mut FileSystem, id: InodeId) -> Outcome<File> {
    let pages = content::read_all(fs, id)?;
    let copy = fs.hardware.platform.memory_file()?;
    pages
        .iter()
        .try_for_each(|(offset, page)| copy.write_all_at(page, offset))?;
    copy.set_len(fs.tree[id].length)?;
    Ok(copy)
}

/// Returns the memory that mappings of the regular file `id` share.
pub(crate) fn memory_of(
    fs: &mut FileSystem,
    id: InodeId,
    file: Option<OpenFileId>,
) -> Outcome<Rc<File>> {
    if let Some(mapping) = fs.mappings.get_mut(&id) {
        mapping.file = file;
        return Ok(fs.hardware.file(mapping.memory));
    }
    let copy = Rc::new(copy_of(fs, id)?);
    let memory = fs.hardware.files.borrow_mut().add(copy.clone());
    fs.mappings.insert(
        id,
        Mapping {
            memory,
            file,
            written: None,
        },
    );
    fs.tree[id].kind = Kind::File(Pages::default());
    Ok(copy)
}

/// Returns the file that `region` maps.
pub(crate) fn inode_in(fs: &FileSystem, region: &SharedRegion) -> Option<InodeId> {
    let is_there = |mapping: &Mapping| {
        fs.hardware
            .file(mapping.memory)
            .metadata()
            .is_ok_and(|file| file.ino() == region.object)
    };
    fs.mappings
        .iter()
        .find(|(_, mapping)| is_there(mapping))
        .map(|(id, _)| *id)
}

/// Returns whether a file on the disk is mapped, but not yet [watched](watch_stores).
pub(crate) fn has_unwatched(fs: &FileSystem) -> bool {
    fs.mappings
        .iter()
        .any(|(id, mapping)| mapping.written.is_none() && !fs.tree[*id].disk_names.is_empty())
}

/// Starts to look for stores to `id`, which has got a writable mapping.
pub(crate) fn watch_stores(fs: &mut FileSystem, id: InodeId) -> io::Result<()> {
    if let Some(mapping) = fs.mappings.get_mut(&id)
        && mapping.written.is_none()
        && !fs.tree[id].disk_names.is_empty()
    {
        mapping.written = Some(mapping.to_pages(&fs.hardware)?);
    }
    Ok(())
}

/// Passes all stores so far to the page cache. Returns false if they must wait for an operation of the disk,
/// which may change the same bytes or the file's name.
pub(crate) fn try_write_back(kernel: &mut Kernel) -> io::Result<bool> {
    let (fs, mut is_done) = (&mut kernel.fs, true);
    for (id, mapping) in &mut fs.mappings {
        let (Some(written), Some(&file)) = (&mut mapping.written, fs.tree[*id].disk_names.first())
        else {
            continue;
        };
        for_each_page(&kernel.hardware.file(mapping.memory), |offset, page| {
            if written.rest_of_page(offset).starts_with(page) {
                return;
            }
            is_done = fs.disk.turn().is_none();
            if is_done {
                written.write(offset, page);
                kernel.effects.push(Effect::Store(MemoryOp::Store {
                    file,
                    offset,
                    data: page.into(),
                }));
            }
        })?;
    }
    Ok(is_done)
}
