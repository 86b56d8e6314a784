//! Creates, links, renames and removes names.
//!
//! Each operation checks first, then waits for the disk, and changes the tree last. Its retry thus sees
//! the same tree, and an error of the disk leaves the tree as it was.

use nix::errno::Errno::{
    EBUSY, EEXIST, EINVAL, EISDIR, ENOENT, ENOTDIR, ENOTEMPTY, EOPNOTSUPP, EPERM, EXDEV,
};
use rand_chacha::rand_core::Rng;
use synod_adapter::internal::DiskDetail;
use synod_adapter::{DiskOp, FileName};

use super::disk_names::{Entry, EntryKind, handle};
use super::inode::{Inode, InodeId, Kind, Volume};
use super::lookup::{Place, check_writable};
use super::pages::Pages;
use super::{FileSystem, content};
use crate::kernel::Kernel;
use crate::kernel::call::{Call, Outcome, require};

/// Returns the name that `inode` has on the disk when it is at `place`, if that is on the disk.
fn disk_name(fs: &FileSystem, place: &Place, inode: &Inode) -> Option<FileName> {
    let entry = Entry {
        directory: fs.tree[place.directory].handle?,
        name: place.name.clone(),
        kind: EntryKind::of(inode),
    };
    Some(entry.disk_name())
}

/// Checks that the caller may change the entry at `place`.
fn check_entry(kernel: &mut Kernel, call: &Call, place: &Place) -> Outcome<()> {
    check_writable(kernel, call, place.directory, &place.name)?;
    if let Some(inode) = place.inode {
        check_writable(kernel, call, inode, "")?;
        require(
            kernel.fs.tree[inode].volume == kernel.fs.tree[place.directory].volume,
            EBUSY,
        )?;
    }
    let directory = &kernel.fs.tree[place.directory];
    require(directory.links > 0, ENOENT)?;
    Ok(directory.permits(libc::W_OK | libc::X_OK)?)
}

fn attach(fs: &mut FileSystem, place: &Place, id: InodeId, name: Option<FileName>) {
    fs.tree[id].disk_names.extend(name);
    fs.tree[id].changed = Some(fs.wall_time());
    fs.tree.link(place.directory, &place.name, id);
    fs.touch(place.directory);
}

/// Removes a name that the disk has lost. `content` moves the file into memory.
fn detach(fs: &mut FileSystem, place: &Place, id: InodeId, content: Option<Pages>) {
    let name = disk_name(fs, place, &fs.tree[id]);
    fs.tree[id].disk_names.retain(|other| Some(*other) != name);
    fs.tree[id].changed = Some(fs.wall_time());
    if let Some(pages) = content {
        fs.tree[id].kind = Kind::File(pages);
    }
    fs.tree.unlink(place.directory, &place.name);
    fs.forget_if_freed(id);
    fs.touch(place.directory);
}

/// Applies the caller's umask and the time to a new inode.
pub(crate) fn stamped(kernel: &Kernel, call: &Call, inode: Inode, volume: Volume) -> Inode {
    let now = Some(kernel.fs.wall_time());
    let umask = if matches!(inode.kind, Kind::Symlink(_)) {
        0
    } else {
        kernel.tasks[call.process].umask
    };
    Inode {
        volume,
        permissions: inode.permissions & 0o7777 & !umask,
        accessed: now,
        modified: now,
        changed: now,
        ..inode
    }
}

pub(crate) fn create(
    kernel: &mut Kernel,
    call: &mut Call,
    place: &Place,
    inode: Inode,
) -> Outcome<InodeId> {
    require(place.inode.is_none(), EEXIST)?;
    require(!place.has_slash || inode.is_directory(), ENOENT)?;
    check_entry(kernel, call, place)?;
    let mut inode = stamped(kernel, call, inode, kernel.fs.tree[place.directory].volume);
    if inode.is_directory() && inode.volume == Volume::Disk {
        let is_free = |number: &u64| {
            let wanted = Some(handle(*number));
            kernel
                .fs
                .tree
                .inodes
                .find(|other| other.handle == wanted)
                .is_none()
        };
        call.saved = call
            .saved
            .or_else(|| (u64::from(kernel.random.next_u32())..).find(is_free));
        inode.handle = call.saved.map(handle);
    }
    let fs = &mut kernel.fs;
    let name = disk_name(fs, place, &inode);
    if let Some(name) = name {
        fs.disk.perform(DiskOp::Create(name), None)??;
    }
    let id = fs.tree.inodes.add(inode);
    attach(fs, place, id, name);
    Ok(id)
}

pub(crate) fn link(kernel: &mut Kernel, call: &Call, id: InodeId, place: &Place) -> Outcome<()> {
    require(place.inode.is_none(), EEXIST)?;
    require(!place.has_slash, ENOENT)?;
    check_entry(kernel, call, place)?;
    let (inode, name) = (
        &kernel.fs.tree[id],
        disk_name(&kernel.fs, place, &kernel.fs.tree[id]),
    );
    require(
        inode.volume == kernel.fs.tree[place.directory].volume,
        EXDEV,
    )?;
    require(!inode.is_directory(), EPERM)?;
    match (inode.disk_names.first(), name) {
        (Some(&from), Some(to)) => drop(
            kernel
                .fs
                .disk
                .perform(DiskOp::Rename { from, to }, Some(DiskDetail::KeepsSource))??,
        ),
        (None, Some(_)) => {
            return kernel.refuse(
                call,
                "a link to a file without a name in the data folder",
                EOPNOTSUPP,
            );
        }
        _ => {}
    }
    attach(&mut kernel.fs, place, id, name);
    Ok(())
}

/// Checks that `id` may lose a name. Returns its content if it stays open without a name on the disk.
///
/// The disk knows files only by name. If a server removes a segment that it is still reading, the later
/// reads come from this copy.
fn prepare_removal(
    fs: &mut FileSystem,
    id: InodeId,
    expects_directory: bool,
) -> Outcome<Option<Pages>> {
    let inode = &fs.tree[id];
    require(
        inode.is_directory() == expects_directory,
        if expects_directory { ENOTDIR } else { EISDIR },
    )?;
    require(inode.children().next().is_none(), ENOTEMPTY)?;
    let leaves_disk = inode.is_file()
        && inode.opens > 0
        && inode.disk_names.len() == 1
        && !fs.mappings.contains_key(&id);
    leaves_disk.then(|| content::read_all(fs, id)).transpose()
}

pub(crate) fn remove(
    kernel: &mut Kernel,
    call: &Call,
    place: &Place,
    expects_directory: bool,
) -> Outcome<()> {
    let id = match place.name.as_str() {
        "." | ".." if !expects_directory => Err(EISDIR),
        "." => Err(EINVAL),
        ".." => Err(ENOTEMPTY),
        _ => place.inode.ok_or(ENOENT),
    }?;
    require(
        !place.has_slash || kernel.fs.tree[id].is_directory(),
        ENOTDIR,
    )?;
    check_entry(kernel, call, place)?;
    let fs = &mut kernel.fs;
    let content = prepare_removal(fs, id, expects_directory)?;
    if let Some(name) = disk_name(fs, place, &fs.tree[id]) {
        fs.disk.perform(DiskOp::Remove(name), None)??;
    }
    detach(fs, place, id, content);
    Ok(())
}

pub(crate) fn rename(kernel: &mut Kernel, call: &Call, from: &Place, to: &Place) -> Outcome<()> {
    let tree = &kernel.fs.tree;
    require(
        tree[from.directory].volume == tree[to.directory].volume,
        EXDEV,
    )?;
    require(
        [from, to]
            .iter()
            .all(|place| place.name != "." && place.name != ".."),
        EBUSY,
    )?;
    let id = from.inode.ok_or(ENOENT)?;
    let is_directory = tree[id].is_directory();
    require(is_directory || !from.has_slash && !to.has_slash, ENOTDIR)?;
    require(!tree.is_within(to.directory, id), EINVAL)?;
    require(
        to.inode
            .is_none_or(|target| !tree.is_within(from.directory, target)),
        ENOTEMPTY,
    )?;
    if to.inode == Some(id) {
        return Ok(());
    }
    check_entry(kernel, call, from)?;
    check_entry(kernel, call, to)?;
    let fs = &mut kernel.fs;
    let content = to
        .inode
        .map(|target| prepare_removal(fs, target, is_directory))
        .transpose()?;
    let [old, new] = [from, to].map(|place| disk_name(fs, place, &fs.tree[id]));
    // The name on the disk also depends on the kind of the file.
    let replaced = to
        .inode
        .and_then(|target| disk_name(fs, to, &fs.tree[target]));
    if let (Some(from), Some(to)) = (old, new) {
        fs.disk.perform(
            DiskOp::Rename { from, to },
            replaced
                .filter(|name| *name != to)
                .map(DiskDetail::Replaces),
        )??;
    }
    if let Some(target) = to.inode {
        detach(fs, to, target, content.flatten());
    }
    // In the other order, the inode would have no link for a moment, and be freed.
    attach(fs, to, id, new);
    detach(fs, from, id, None);
    Ok(())
}
