//! Checks the invariants that need a walk over the whole kernel, which is too slow outside tests.

use std::collections::BTreeMap;

use super::Kernel;
use super::call::Wait;
use super::descriptors::Object;
use super::fs::disk::DiskUser;
use super::fs::inode::Volume;
use super::fs::tree::Tree;
use super::net::socket::{Protocol, State};
use super::table::{Id, Table};

/// Panics if an invariant is broken. No handler may be running.
pub(super) fn check(kernel: &Kernel) {
    let (tasks, files, inodes) = (&kernel.tasks, &kernel.files.table, &kernel.fs.tree.inodes);
    let (mut references, mut opens, mut links) = (Vec::new(), Vec::new(), vec![Tree::ROOT]);
    for (id, process) in &tasks.processes {
        assert_ne!(tasks.threads_of(*id), [], "{id:?} has no thread");
        references.extend(process.descriptors.0.values().map(|it| it.file));
        opens.push(process.directory);
    }
    for (id, thread) in &tasks.threads {
        if let Some(blocked) = &thread.blocked {
            assert_eq!((blocked.call.thread, blocked.call.is_retry), (*id, true));
            references.extend(blocked.call.file);
        }
    }
    for (id, request) in kernel.aio.requests.iter() {
        assert!(tasks.processes.contains_key(&request.process), "{id:?}");
        references.extend(request.held_files());
    }
    if let Some(DiskUser::Request(id)) = kernel.fs.disk.turn() {
        assert_eq!(kernel.aio.requests[id].due, None, "{id:?} has the disk");
    }
    if let Some(DiskUser::Thread(id)) = kernel.fs.disk.turn() {
        let wait = tasks[id].blocked.as_ref().map(|blocked| blocked.wait);
        assert_eq!(wait, Some(Wait::Uninterruptible), "{id:?} has the disk");
    }
    for socket in kernel.local_sockets.0.values() {
        references.extend(socket.messages.iter().flat_map(|message| &message.files));
    }
    for file in files.values() {
        opens.extend(file.inode());
        if let Object::Socket(id) = file.object {
            let (socket, state) = (&kernel.net[id], kernel.net[id].state);
            let name = format!("socket {id:?} in the state {state:?}");
            assert!(
                socket.protocol == Protocol::Tcp || state == State::New,
                "{name}"
            );
            assert!(
                socket.backlog.is_empty() || state == State::Listening,
                "{name}"
            );
            assert!(
                socket.remote.is_some() || !socket.has_connection(),
                "{name}"
            );
        }
    }
    opens.extend(kernel.pipes.values().filter_map(|pipe| pipe.inode));
    opens.extend(kernel.segments.values().map(|segment| segment.inode));
    for (id, inode) in inodes.iter() {
        links.extend(inode.children().map(|(_, child)| child));
        let has_disk_name = inode.handle.is_some() || !inode.disk_names.is_empty();
        assert!(inode.volume == Volume::Disk || !has_disk_name, "{id:?}");
    }
    assert_counts("references", &references, files, |file| file.references);
    assert_counts("opens", &opens, inodes, |inode| inode.opens);
    assert_counts("links", &links, inodes, |inode| inode.links);
}

/// Asserts that each object of `table` is in `held` as often as its `count` says.
fn assert_counts<T>(name: &str, held: &[Id<T>], table: &Table<T>, count: fn(&T) -> u32) {
    let mut found = BTreeMap::new();
    for id in held {
        *found.entry(id).or_insert(0) += 1;
    }
    for (id, object) in table.iter() {
        let holders = found.remove(id).unwrap_or(0);
        assert_eq!(count(object), holders, "the {name} of {id:?}");
    }
    assert!(found.is_empty(), "{name} of freed objects: {found:?}");
}

#[test]
#[should_panic(expected = "the references of #1")]
fn a_leaked_reference_is_detected() {
    let (mut kernel, _) = super::tests::with_process();
    kernel.files[Id::FIRST].references += 1;
    check(&kernel);
}
