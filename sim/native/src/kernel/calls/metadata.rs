//! Calls that describe files and list directories.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno::{EACCES, EFAULT, EINVAL, ENOENT, ENOTDIR, EROFS};

use super::paths::{self, PathAt};
use super::system;
use crate::kernel::Kernel;
use crate::kernel::call::{Call, Outcome};
use crate::kernel::descriptors::Object;
use crate::kernel::fs::tree::InodeId;
use crate::kernel::fs::{DirectoryEntry, Location, host};
use crate::kernel::memory::{PAGE, Record, SECOND};
use crate::kernel::platform::USER;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Device {
    Tree = 1,
    Host,
    Other,
}

struct Status {
    device: Device,
    inode: u64,
    mode: u32,
    links: u32,
    length: u64,
    modified: u64,
}

impl Status {
    const fn other(kind: u32, inode: u64, length: usize) -> Self {
        Self {
            device: Device::Other,
            inode,
            mode: kind | 0o666,
            links: 1,
            length: length as u64,
            modified: 0,
        }
    }

    /// The time is the real one, because runtimes compare it with that in their caches.
    fn of_host(path: &Path, metadata: &Metadata) -> Self {
        Self {
            device: Device::Host,
            inode: host::inode_of(path),
            mode: metadata.mode(),
            links: 1,
            length: if metadata.is_dir() {
                PAGE
            } else {
                metadata.len()
            },
            modified: if metadata.is_dir() {
                0
            } else {
                (metadata.mtime() as u64).wrapping_mul(SECOND)
            },
        }
    }

    fn of_inode(kernel: &Kernel, id: InodeId) -> Self {
        let inode = &kernel.fs.tree[id];
        let (kind, length) = if inode.is_directory() {
            (libc::S_IFDIR, PAGE)
        } else {
            (libc::S_IFREG, inode.length)
        };
        let modified = if inode.modified == 0 {
            kernel.started_at
        } else {
            inode.modified
        };
        Self {
            device: Device::Tree,
            inode: id.0,
            mode: kind | inode.permissions,
            links: inode.links,
            length,
            modified,
        }
    }

    /// Describes the file at `path`, or its descriptor if the path is null.
    fn of(kernel: &Kernel, call: &Call, path: PathAt, flags: i32) -> Outcome<Self> {
        if path.1 == 0 || flags & libc::AT_EMPTY_PATH != 0 && call.memory.array(path.1)? == [0] {
            let id = kernel.tasks[call.process].descriptors.get(path.0)?;
            return Ok(match &kernel.files[id].object {
                Object::Inode(inode) => Self::of_inode(kernel, *inode),
                Object::Host(file) => Self::of_host(&file.path, &file.metadata),
                Object::Socket(_) => Self::other(libc::S_IFSOCK, id.0, 0),
                Object::Pipe(..) => Self::other(libc::S_IFIFO, id.0, 0),
                _ => Self::other(libc::S_IFCHR, id.0, 0),
            });
        }
        let path = match kernel.fs.locate(&path.absolute(kernel, call)?, false)? {
            Location::Tree(place) => return Ok(Self::of_inode(kernel, place.inode.ok_or(ENOENT)?)),
            Location::Host(path) => path,
        };
        let other = |kind, length| Ok(Self::other(kind, host::inode_of(path.as_ref()), length));
        if paths::device(&path).is_some() {
            other(libc::S_IFCHR, 0)
        } else if let Some(bytes) = system::generated_file(kernel, call, &path) {
            other(libc::S_IFREG, bytes.len())
        } else if flags & libc::AT_SYMLINK_NOFOLLOW != 0
            && let Ok(target) = host::read_link(&path)
        {
            other(libc::S_IFLNK, target.len())
        } else {
            let (path, metadata) = host::resolve(&path)?;
            Ok(Self::of_host(&path, &metadata))
        }
    }
}

pub(super) fn stat(kernel: &Kernel, call: &Call, path: PathAt, buffer: u64, flags: i32) -> Outcome {
    // Rust's standard library probes for `statx` with a null path, which glibc passes on to this call.
    if path.1 == 0 && flags & libc::AT_EMPTY_PATH == 0 {
        return Err(EFAULT.into());
    }
    let it = Status::of(kernel, call, path, flags)?;
    let record = Record::new()
        .words(&[it.device as u64, it.inode, it.links.into()])
        .ints(&[it.mode, USER, USER, 0])
        .words(&[0, it.length, PAGE, it.length.div_ceil(512)])
        .bytes(&Record::new().time(it.modified, 1).repeat(3));
    call.output(buffer, &record.pad_to(size_of::<libc::stat>() as u64))
}

pub(super) fn access(kernel: &Kernel, call: &Call, path: PathAt, wanted: u64) -> Outcome {
    match Status::of(kernel, call, path, 0)? {
        it if it.device == Device::Host && wanted as i32 & libc::W_OK != 0 => Err(EROFS.into()),
        it if it.mode & 0o111 == 0 && wanted as i32 & libc::X_OK != 0 => Err(EACCES.into()),
        _ => Ok(0),
    }
}

pub(super) fn set_permissions(
    kernel: &mut Kernel,
    call: &Call,
    path: PathAt,
    mode: u64,
) -> Outcome {
    let status = Status::of(kernel, call, path, 0)?;
    match status.device {
        Device::Tree => kernel.fs.tree[InodeId(status.inode)].permissions = mode as u32 & 0o7777,
        Device::Host => return paths::refuse_change(kernel, "a file's permissions"),
        Device::Other => {}
    }
    Ok(0)
}

/// `statfs`. It always describes an ext4 of 64 GiB that is half full.
pub(super) fn describe_file_system(kernel: &Kernel, call: &Call, path: PathAt) -> Outcome {
    Status::of(kernel, call, path, 0)?;
    let (blocks, inodes, name_max) = (1 << 24, 1 << 20, 255);
    let words = [
        libc::EXT4_SUPER_MAGIC as u64,
        PAGE,
        blocks,
        blocks / 2,
        blocks / 2,
        inodes,
        inodes / 2,
        0,
        name_max,
        PAGE,
    ];
    call.output(
        call.arguments[1],
        &Record::new()
            .words(&words)
            .pad_to(size_of::<libc::statfs>() as u64),
    )
}

/// `getdents64`.
pub(super) fn list(kernel: &mut Kernel, call: &mut Call) -> Outcome {
    const NAME_OFFSET: usize = 19;
    let [descriptor, buffer, limit, ..] = call.arguments;
    let id = kernel.pin(call, descriptor)?;
    let file = &mut kernel.files[id];
    if file.position == 0 {
        let entries = match &file.object {
            Object::Inode(inode) if kernel.fs.tree[*inode].is_directory() => {
                kernel.fs.tree.list(*inode)
            }
            Object::Host(directory) => directory.list()?,
            _ => return Err(ENOTDIR.into()),
        };
        let dots = [".", ".."].map(|name| DirectoryEntry {
            name: name.to_owned(),
            inode: 1,
            kind: libc::DT_DIR,
        });
        file.listing = dots.into_iter().chain(entries).collect();
    }
    let mut records = Record::new();
    while let Some(entry) = file.listing.get(file.position as usize) {
        let length = (NAME_OFFSET + entry.name.len() + 1).next_multiple_of(8);
        let end = (records.len() + length) as u64;
        if end > limit & 0xffff_ffff {
            records.first().ok_or(EINVAL)?;
            break;
        }
        file.position += 1;
        records = records
            .words(&[entry.inode, file.position])
            .shorts(&[length as u16])
            .bytes(&[entry.kind])
            .bytes(entry.name.as_bytes())
            .pad_to(end);
    }
    call.output(buffer, &records).map(|_| records.len() as u64)
}
