//! Converts between the data folder and the files of the simulated disk.

use std::collections::BTreeMap;

use synod_adapter::FileName;

use super::disk_names::{Entry, EntryKind, handle, root_handle};
use super::inode::{Inode, Kind, Volume};
use super::tree::Tree;
use super::{DATA, FileSystem};

/// Empties the data folder of `tree`, which is in memory, and returns it as the files of a disk.
pub(crate) fn take_image(tree: &mut Tree) -> Vec<(FileName, Vec<u8>)> {
    let mut files = Vec::new();
    let mut directories = Vec::from_iter(tree.find(DATA).map(|data| (data, root_handle())));
    while let Some((id, directory)) = directories.pop() {
        for (name, child) in tree[id].children() {
            let (kind, content) = match &tree[child].kind {
                Kind::File(pages) => (EntryKind::File, pages.read(0, tree[child].length as usize)),
                Kind::Directory(_) => {
                    (EntryKind::Directory(handle(files.len() as u64)), Vec::new())
                }
                _ => (EntryKind::of(&tree[child]), Vec::new()),
            };
            directories.extend(kind.handle().map(|handle| (child, handle)));
            files.push((
                Entry {
                    directory,
                    name: name.clone(),
                    kind,
                }
                .disk_name(),
                content,
            ));
        }
    }
    tree.put(DATA, Inode::directory());
    files
}

/// Adds the disk's files to the directory at `path`, whose new files then go to the disk. Returns false while
/// it waits for the disk.
///
/// Files stay hidden if a power loss has undone the creation of their directory.
pub(crate) fn mount(fs: &mut FileSystem, path: &str) -> bool {
    let Ok(statuses) = fs.disk.statuses() else {
        return false;
    };
    fs.disk.end_turn_if_idle();
    let (tree, mut by_number) = (&mut fs.tree, BTreeMap::new());
    let mut found = Vec::from_iter(
        statuses
            .into_iter()
            .filter_map(|status| Some((Entry::named(status.name)?, status))),
    );
    let root = tree
        .find(path)
        .unwrap_or_else(|| tree.put(path, Inode::directory()));
    (tree[root].volume, tree[root].handle) = (Volume::Disk, Some(root_handle()));
    let mut directories = vec![(root, root_handle())];
    while let Some((directory, handle)) = directories.pop() {
        for (entry, status) in found.extract_if(.., |(entry, _)| entry.directory == handle) {
            // Without a journal, a removed directory can return beside its successor.
            if tree[directory].child(&entry.name).is_none() {
                let id = *by_number
                    .entry(status.inode)
                    .or_insert_with(|| tree.inodes.add(entry.kind.to_inode(status.length)));
                tree[id].disk_names.push(status.name);
                tree.link(directory, &entry.name, id);
                directories.extend(entry.kind.handle().map(|handle| (id, handle)));
            }
        }
    }
    true
}

pub(crate) fn link_target(name: FileName) -> Option<String> {
    match Entry::named(name)?.kind {
        EntryKind::Symlink(target) => Some(target),
        _ => None,
    }
}

/// Returns the full name of the entry that is `name` on the disk.
pub(crate) fn real_name(name: FileName) -> Option<String> {
    Entry::named(name).map(|entry| entry.name)
}

/// Returns the relative paths of the files `names`, and of their directories, parents first.
pub(crate) fn paths_of(names: &[FileName]) -> Vec<(String, Option<FileName>)> {
    let mut entries = Vec::from_iter(
        names
            .iter()
            .filter_map(|name| Some((*name, Entry::named(*name)?))),
    );
    let (mut paths, mut directories) = (Vec::new(), vec![(String::new(), root_handle())]);
    while let Some((prefix, handle)) = directories.pop() {
        for (name, entry) in entries.extract_if(.., |(_, entry)| entry.directory == handle) {
            let path = format!("{prefix}{}", entry.name);
            // As in `mount`, the first of two entries with one name counts.
            if paths.iter().any(|(other, _)| *other == path) {
                continue;
            }
            directories.extend(
                entry
                    .kind
                    .handle()
                    .map(|handle| (format!("{path}/"), handle)),
            );
            if !matches!(entry.kind, EntryKind::Fifo | EntryKind::Socket) {
                paths.push((path, entry.kind.handle().is_none().then_some(name)));
            }
        }
    }
    paths
}
