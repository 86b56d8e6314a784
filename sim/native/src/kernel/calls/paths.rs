//! Calls that open, create, rename and remove by path.

use nix::errno::Errno::{
    EEXIST, EINVAL, EISDIR, ELOOP, ENAMETOOLONG, ENOENT, ENOTDIR, ENXIO, EOPNOTSUPP, EPERM, ERANGE,
    EXDEV,
};

use crate::kernel::arguments::{Address, Fd, Text};
use crate::kernel::call::{Call, Outcome, Wait, require};
use crate::kernel::descriptors::{Object, OpenFileId};
use crate::kernel::fs::inode::{Device, Inode, InodeId, Kind, Volume};
use crate::kernel::fs::lookup::{FileArgument, Intent, PathAt, check_writable};
use crate::kernel::fs::{content, host, names, proc};
use crate::kernel::pipe::{Pipe, READER, WRITER};
use crate::kernel::{Kernel, text};

pub(super) fn openat(
    kernel: &mut Kernel,
    call: &mut Call,
    path: PathAt,
    mut flags: i32,
    mode: u32,
) -> Outcome {
    if let Some(fifo) = call.file {
        return wait_for_other_end(kernel, call, fifo, flags);
    }
    if flags & libc::O_PATH != 0 {
        flags &= libc::O_PATH | libc::O_CLOEXEC | libc::O_DIRECTORY | libc::O_NOFOLLOW;
    }
    let has = |flag: i32| flags & flag == flag;
    let (writes, is_exclusive) = (
        flags & (libc::O_ACCMODE | libc::O_TRUNC) != 0,
        has(libc::O_CREAT | libc::O_EXCL),
    );
    let intent = match (
        has(libc::O_NOFOLLOW) || is_exclusive,
        writes || has(libc::O_CREAT),
    ) {
        (false, false) => Intent::Follow,
        (true, false) => Intent::NoFollow,
        (false, true) if has(libc::O_CREAT) => Intent::Create,
        (false, true) => Intent::Write,
        (true, true) => Intent::Change,
    };
    kernel.tasks[call.process].free_descriptor(Fd(0))?;
    let (place, new_file) = (
        path.place(kernel, call, intent)?,
        Inode::file("").with_permissions(mode),
    );
    require(!place.has_slash || !has(libc::O_CREAT), EISDIR)?;
    let Some(id) = place.inode else {
        require(has(libc::O_CREAT), ENOENT)?;
        let id = names::create(kernel, call, &place, new_file)?;
        return kernel.open(call, Object::Inode(id), flags);
    };
    let inode = &kernel.fs.tree[id];
    require(!is_exclusive, EEXIST)?;
    require(inode.is_directory() || !has(libc::O_DIRECTORY), ENOTDIR)?;
    match inode.kind {
        _ if has(libc::O_PATH) => return kernel.open(call, Object::Inode(id), flags),
        Kind::Directory(_) if has(libc::O_TMPFILE) && inode.volume == Volume::Memory => {
            let inode = names::stamped(kernel, call, new_file, Volume::Memory);
            let id = kernel.fs.tree.inodes.add(inode);
            return kernel.open(call, Object::Inode(id), flags);
        }
        Kind::Directory(_) if has(libc::O_TMPFILE) => {
            return kernel.refuse(call, "`O_TMPFILE`", EOPNOTSUPP);
        }
        Kind::Directory(_) if writes || has(libc::O_CREAT) => return Err(EISDIR.into()),
        Kind::Descriptor(file) if !has(libc::O_NOFOLLOW) => {
            return reopen(kernel, call, file, flags);
        }
        Kind::Symlink(_) | Kind::Descriptor(_) => return Err(ELOOP.into()),
        Kind::Socket | Kind::Device(Device::Terminal) => return Err(ENXIO.into()),
        Kind::File(_) if proc::named_thread(kernel, id).is_some() => {
            return kernel.open(call, Object::Inode(id), flags);
        }
        Kind::File(_) if writes => check_writable(kernel, call, id, "")?,
        _ => {}
    }
    let tree = &mut kernel.fs.tree;
    tree[id].permits(
        if has(libc::O_WRONLY) { 0 } else { libc::R_OK } | if writes { libc::W_OK } else { 0 },
    )?;
    tree[id].host_file = host::file_of(&*tree.host, &tree[id])?;
    match tree[id].kind {
        Kind::Fifo(_) => return open_fifo(kernel, call, id, flags),
        Kind::File(_) if has(libc::O_TRUNC) => content::resize(&mut kernel.fs, id, 0)?,
        _ => {}
    }
    kernel.open(call, Object::Inode(id), flags)
}

/// Opens the object of `file` through `/proc/PID/fd`.
fn reopen(kernel: &mut Kernel, call: &Call, file: OpenFileId, flags: i32) -> Outcome {
    match &kernel.files[file].object {
        object @ (Object::Pipe(_) | Object::Input | Object::Log(_)) => {
            kernel.open(call, object.clone(), flags)
        }
        _ => Err(ENXIO.into()),
    }
}

fn open_fifo(kernel: &mut Kernel, call: &mut Call, id: InodeId, flags: i32) -> Outcome {
    let inode = &mut kernel.fs.tree[id];
    let pipe = match inode.kind {
        Kind::Fifo(Some(pipe)) => pipe,
        _ => {
            inode.opens += 1;
            kernel.pipes.add(Pipe::new(Some(id)))
        }
    };
    inode.kind = Kind::Fifo(Some(pipe));
    let file = *call.file.insert(kernel.add_file(Object::Pipe(pipe), flags));
    kernel.scheduler.has_news = true;
    wait_for_other_end(kernel, call, file, flags)
}

/// Finishes the opening of a FIFO, as fifo(7) describes.
fn wait_for_other_end(
    kernel: &mut Kernel,
    call: &mut Call,
    file: OpenFileId,
    flags: i32,
) -> Outcome {
    if let Object::Pipe(pipe) = kernel.files[file].object {
        let (pipe, other) = (
            &kernel.pipes[pipe],
            if flags & libc::O_WRONLY == 0 {
                WRITER
            } else {
                READER
            },
        );
        // The other end may have come and gone.
        let is_alone = *call.saved.get_or_insert(pipe.opened[other]) == pipe.opened[other]
            && pipe.ends[other] == 0;
        if is_alone && flags & libc::O_NONBLOCK == 0 {
            return Err(Wait::Event.into());
        }
        require(!is_alone || other == WRITER, ENXIO)?;
    }
    kernel.install(call, file, Fd(0), flags)
}

fn create(kernel: &mut Kernel, call: &mut Call, path: PathAt, inode: Inode) -> Outcome {
    let place = path.place(kernel, call, Intent::Change)?;
    names::create(kernel, call, &place, inode).map(|_| 0)
}

pub(super) fn mkdirat(kernel: &mut Kernel, call: &mut Call, path: PathAt, mode: u32) -> Outcome {
    create(
        kernel,
        call,
        path,
        Inode::directory().with_permissions(mode & 0o1777),
    )
}

pub(super) fn mknodat(kernel: &mut Kernel, call: &mut Call, path: PathAt, mode: u32) -> Outcome {
    let inode = match mode & libc::S_IFMT {
        0 | libc::S_IFREG => Inode::file("").with_permissions(mode),
        libc::S_IFIFO => Inode::new(Kind::Fifo(None), mode),
        libc::S_IFSOCK => Inode::new(Kind::Socket, mode),
        _ => return Err(EPERM.into()),
    };
    create(kernel, call, path, inode)
}

pub(super) fn symlinkat(
    kernel: &mut Kernel,
    call: &mut Call,
    target: Text,
    path: PathAt,
) -> Outcome {
    let target = call.memory.string(target.0)?;
    require(!target.is_empty(), ENOENT)?;
    require(target.len() < libc::PATH_MAX as usize, ENAMETOOLONG)?;
    create(kernel, call, path, Inode::symlink(target))
}

pub(super) fn linkat(
    kernel: &mut Kernel,
    call: &Call,
    from: PathAt,
    to: PathAt,
    flags: i32,
) -> Outcome {
    let flags = if flags & libc::AT_SYMLINK_FOLLOW == 0 {
        flags | libc::AT_SYMLINK_NOFOLLOW
    } else {
        flags
    };
    let inode = FileArgument::Path(from, flags)
        .find(kernel, call)?
        .inode()
        .ok_or(EXDEV)?;
    let place = to.place(kernel, call, Intent::Change)?;
    names::link(kernel, call, inode, &place).map(|()| 0)
}

pub(super) fn unlinkat(kernel: &mut Kernel, call: &Call, path: PathAt, flags: i32) -> Outcome {
    require(flags & !libc::AT_REMOVEDIR == 0, EINVAL)?;
    let place = path.place(kernel, call, Intent::Change)?;
    names::remove(kernel, call, &place, flags != 0).map(|()| 0)
}

pub(super) fn renameat2(
    kernel: &mut Kernel,
    call: &Call,
    from: PathAt,
    to: PathAt,
    flags: u32,
) -> Outcome {
    let (from, to) = (
        from.place(kernel, call, Intent::Change)?,
        to.place(kernel, call, Intent::Change)?,
    );
    match flags {
        // The second lookup has replaced the inode that the first has generated.
        _ if kernel.fs.tree[from.directory].volume == Volume::Proc => Err(EPERM.into()),
        libc::RENAME_NOREPLACE if from.inode.and(to.inode).is_some() => Err(EEXIST.into()),
        0 | libc::RENAME_NOREPLACE => names::rename(kernel, call, &from, &to).map(|()| 0),
        _ => kernel.refuse(call, format!("flag {flags} of `renameat2`"), EINVAL),
    }
}

pub(super) fn readlinkat(
    kernel: &mut Kernel,
    call: &Call,
    path: PathAt,
    buffer: Address,
    size: i32,
) -> Outcome {
    require(size > 0, EINVAL)?;
    let flags = libc::AT_SYMLINK_NOFOLLOW
        | if path.0 == Fd::CWD {
            0
        } else {
            libc::AT_EMPTY_PATH
        };
    let inode = FileArgument::Path(path, flags)
        .find(kernel, call)?
        .inode()
        .ok_or(EINVAL)?;
    let mut target = match &kernel.fs.tree[inode].kind {
        Kind::Symlink(target) => text::encode(target),
        Kind::Descriptor(file) => text::encode(&proc::link_to(kernel, *file).ok_or(ENOENT)?),
        _ => return Err(EINVAL.into()),
    };
    target.truncate(size as usize);
    call.output(buffer, &target).map(|_| target.len() as u64)
}

pub(super) fn chdir(kernel: &mut Kernel, call: &Call, directory: FileArgument) -> Outcome {
    let id = directory.find(kernel, call)?.inode().ok_or(ENOTDIR)?;
    require(kernel.fs.tree[id].is_directory(), ENOTDIR)?;
    kernel.fs.tree[id].permits(libc::X_OK)?;
    kernel.fs.tree[id].opens += 1;
    kernel.fs.release(std::mem::replace(
        &mut kernel.tasks[call.process].directory,
        id,
    ));
    Ok(0)
}

pub(super) fn getcwd(kernel: &Kernel, call: &Call, buffer: Address, size: u64) -> Outcome {
    let path = text::encode(
        &(kernel
            .fs
            .tree
            .path_of(kernel.tasks[call.process].directory)
            .ok_or(ENOENT)?
            + "\0"),
    );
    require(path.len() as u64 <= size, ERANGE)?;
    call.output(buffer, &path).map(|_| path.len() as u64)
}
