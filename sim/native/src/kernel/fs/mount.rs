//! Converts between the data folder and the files of the simulated disk.

use synod_adapter::FileName;

use super::disk_names::{Entry, handle, root_handle};
use super::tree::{Inode, Tree};
use super::{DATA, FileSystem};
use crate::kernel::call::Outcome;

/// Empties the data folder of `tree`, which is in memory, and returns it as the files of a disk.
pub(crate) fn take_image(tree: &mut Tree) -> Vec<(FileName, Vec<u8>)> {
    let mut files = Vec::new();
    let mut directories = Vec::from_iter(tree.find(DATA).map(|data| (data, root_handle())));
    while let Some((id, directory)) = directories.pop() {
        for (name, child) in tree[id].children() {
            let handle = tree[child].is_directory().then(|| handle(child.0));
            directories.extend(handle.map(|handle| (child, handle)));
            let mut bytes = tree[child].bytes.clone();
            bytes.resize(tree[child].length as usize, 0);
            files.push((
                Entry {
                    directory,
                    name: name.clone(),
                    handle,
                }
                .disk_name(),
                bytes,
            ));
        }
    }
    tree.put(DATA, Inode::directory());
    tree.mappings.clear();
    files
}

/// Replaces the data folder by the disk's files. Returns false while it waits for the disk.
///
/// Files stay hidden if a power loss has undone the creation of their directory.
pub(crate) fn mount(fs: &mut FileSystem) -> bool {
    let Ok(mut found) = read_entries(fs) else {
        return false;
    };
    fs.disk.end_turn_if_idle();
    let root = Inode {
        disk_name: Some(root_handle()),
        ..Inode::directory()
    };
    let mut directories = vec![(fs.tree.put(DATA, root), root_handle())];
    while let Some((directory, handle)) = directories.pop() {
        for (entry, inode) in found.extract_if(.., |(entry, _)| entry.directory == handle) {
            let id = fs.tree.add(inode);
            fs.tree.link(directory, &entry.name, id);
            directories.extend(entry.handle.map(|handle| (id, handle)));
        }
    }
    true
}

fn read_entries(fs: &mut FileSystem) -> Outcome<Vec<(Entry, Inode)>> {
    let mut found: Vec<(Entry, Inode)> = Vec::new();
    for name in fs.disk.names()? {
        let Some(entry) = Entry::named(name) else {
            continue;
        };
        // Without a journal, a removed directory can return beside its successor.
        if found
            .iter()
            .any(|(it, _)| it.directory == entry.directory && it.name == entry.name)
        {
            continue;
        }
        let inode = match entry.handle {
            Some(_) => Inode {
                disk_name: entry.handle,
                ..Inode::directory()
            },
            None => Inode {
                disk_name: Some(name),
                length: fs.disk.length(name)?,
                ..Inode::file(Vec::new())
            },
        };
        found.push((entry, inode));
    }
    Ok(found)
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
            directories.extend(entry.handle.map(|handle| (format!("{path}/"), handle)));
            paths.push((path, entry.handle.is_none().then_some(name)));
        }
    }
    paths
}
