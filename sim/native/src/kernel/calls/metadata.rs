//! Calls that describe files and list directories.

use nix::errno::Errno::{EINVAL, ENOTDIR, EROFS};

use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::descriptors::Object;
use crate::kernel::fs::inode::{Kind, Volume};
use crate::kernel::fs::lookup::{self, FileArgument, Target};
use crate::kernel::memory::{PAGE, Record, SECOND};
use crate::kernel::platform::USER;
use crate::kernel::{Kernel, text};

/// The device numbers of the files that have no inode in the tree.
const PIPES: u32 = 14;
const OTHER_FILES: u32 = 15;

#[derive(Default)]
struct Status {
    device: u32,
    inode: u64,
    mode: u32,
    links: u32,
    /// The major and the minor number of a device file.
    represents: [u32; 2],
    length: u64,
    /// The times of the last access, modification and change, each in seconds and nanoseconds.
    times: [[u64; 2]; 3],
}

impl Status {
    fn of(kernel: &mut Kernel, call: &Call, file: FileArgument) -> Outcome<Self> {
        let id = match file.find(kernel, call)? {
            Target::Inode(id) => id,
            Target::Open(file) => {
                let (device, inode, mode) = match kernel.files[file].object {
                    Object::Pipe(pipe) => (PIPES, pipe.0, libc::S_IFIFO | 0o600),
                    Object::Socket(_) | Object::LocalSocket(_) => {
                        (OTHER_FILES, file.0, libc::S_IFSOCK | 0o777)
                    }
                    Object::Input | Object::Log(_) => (OTHER_FILES, file.0, libc::S_IFCHR | 0o666),
                    _ => (OTHER_FILES, file.0, 0o600),
                };
                return Ok(Self {
                    device,
                    inode,
                    mode,
                    links: 1,
                    ..Self::default()
                });
            }
        };
        let (tree, inode) = (&kernel.fs.tree, &kernel.fs.tree[id]);
        // A count of 1 means that the number of subdirectories is unknown.
        let counts_subdirectories = inode.is_directory()
            && inode.links > 0
            && inode.host_path.is_none()
            && inode.volume != Volume::Proc;
        let subdirectories = inode
            .children()
            .filter(|(_, child)| tree[*child].is_directory());
        let split = |time: i128| {
            [
                time.div_euclid(SECOND.into()) as u64,
                time.rem_euclid(SECOND.into()) as u64,
            ]
        };
        Ok(Self {
            device: inode.volume as u32,
            inode: tree.number_of(id),
            mode: inode.mode(),
            links: if counts_subdirectories {
                2 + subdirectories.count() as u32
            } else {
                inode.links
            },
            represents: if let Kind::Device(device) = inode.kind {
                [1, device as u32]
            } else {
                [0; 2]
            },
            length: if inode.volume == Volume::Proc {
                0
            } else {
                inode.length
            },
            times: [inode.accessed, inode.modified, inode.changed]
                .map(|time| split(time.unwrap_or(kernel.started_at.into()))),
        })
    }

    const fn blocks(&self) -> u64 {
        self.length.next_multiple_of(PAGE) / 512
    }
}

pub(super) fn stat(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    buffer: Address,
) -> Outcome {
    let status = Status::of(kernel, call, file)?;
    let [major, minor] = status.represents;
    let record = Record::new()
        .words(&[status.device.into(), status.inode, status.links.into()])
        .ints(&[status.mode, USER, USER, 0])
        .words(&[
            libc::makedev(major, minor),
            status.length,
            PAGE,
            status.blocks(),
        ])
        .words(status.times.as_flattened());
    call.output(buffer, &record.pad_to(size_of::<libc::stat>() as u64))
}

pub(super) fn statx(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    buffer: Address,
) -> Outcome {
    const BASIC_FIELDS: u32 = 0x7ff;
    let status = Status::of(kernel, call, file)?;
    let [accessed, modified, changed] = status.times;
    let record = Record::new()
        .ints(&[
            BASIC_FIELDS,
            PAGE as u32,
            0,
            0,
            status.links,
            USER,
            USER,
            status.mode,
        ])
        .words(&[status.inode, status.length, status.blocks(), 0])
        .words([accessed, [0; 2], changed, modified].as_flattened())
        .ints(&status.represents)
        .ints(&[0, status.device]);
    call.output(buffer, &record.pad_to(256))
}

pub(super) fn access(kernel: &mut Kernel, call: &Call, file: FileArgument, rights: i32) -> Outcome {
    require((0..8).contains(&rights), EINVAL)?;
    if let Some(inode) = file
        .find(kernel, call)?
        .inode()
        .map(|id| &kernel.fs.tree[id])
    {
        require(
            rights & libc::W_OK == 0
                || !inode.is_read_only()
                || matches!(inode.kind, Kind::Device(_)),
            EROFS,
        )?;
        inode.permits(rights)?;
    }
    Ok(0)
}

pub(super) fn statfs(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    buffer: Address,
) -> Outcome {
    let is_proc = Status::of(kernel, call, file)?.device == Volume::Proc as u32;
    let kind = if is_proc {
        libc::PROC_SUPER_MAGIC
    } else {
        libc::EXT4_SUPER_MAGIC
    };
    let (blocks, inodes, name_max, flags_are_valid) = (1 << 24, 1 << 20, 255, 0x20);
    let record = Record::new()
        .words(&[kind as u64, PAGE, blocks, blocks / 2, blocks / 2])
        .words(&[inodes, inodes / 2, 0, name_max, PAGE, flags_are_valid]);
    call.output(buffer, &record.pad_to(size_of::<libc::statfs>() as u64))
}

pub(super) fn getdents64(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffer: Address,
    size: u32,
) -> Outcome {
    const NAME_OFFSET: usize = 19;
    let id = kernel.pin(call, fd)?;
    if kernel.files[id].position == 0 || kernel.files[id].listing.is_empty() {
        kernel.files[id].listing =
            lookup::list(kernel, call, kernel.files[id].inode().ok_or(ENOTDIR)?)?;
    }
    let file = &mut kernel.files[id];
    let mut records = Record::new();
    while let Some(entry) = file.listing.get(file.position as usize) {
        let name = text::encode(&entry.name);
        let length = (NAME_OFFSET + name.len() + 1).next_multiple_of(8);
        let end = (records.len() + length) as u64;
        if end > size.into() {
            records.first().ok_or(EINVAL)?;
            break;
        }
        file.position += 1;
        records = records
            .words(&[entry.inode, file.position])
            .shorts(&[length as u16])
            .bytes(&[entry.kind])
            .bytes(&name)
            .pad_to(end);
    }
    call.output(buffer, &records).map(|_| records.len() as u64)
}
