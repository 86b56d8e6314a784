//! `/proc`. Each lookup generates its entry anew.

mod machine;
mod process;

use std::collections::BTreeSet;

use super::inode::{Inode, InodeId, Kind, Volume};
use crate::kernel::arguments::Fd;
use crate::kernel::call::Call;
use crate::kernel::descriptors::{CounterKind, Object, OpenFileId};
use crate::kernel::tasks::ThreadId;
use crate::kernel::{Kernel, text};

pub(crate) use self::machine::{FILES as MACHINE_FILES, RELEASE};
pub(crate) use self::process::{FILES as PROCESS_FILES, RESIDENT_BYTES};

enum Entry {
    Directory(BTreeSet<String>),
    File(String),
    Link(String),
    Descriptor(OpenFileId),
}

fn entry_at(kernel: &mut Kernel, call: &Call, path: &str) -> Option<Entry> {
    let path = path.strip_prefix("/proc")?.trim_start_matches('/');
    let names = Vec::from_iter(path.split('/'));
    if let Ok(id) = names[0].parse() {
        return entry_of_thread(kernel, ThreadId(id), &names[1..]);
    }
    Some(match path {
        "self" => Entry::Link(call.process.0.to_string()),
        "thread-self" => Entry::Link(format!("{}/task/{}", call.process.0, call.thread.0)),
        "mounts" => Entry::Link("self/mounts".to_owned()),
        "net" => Entry::Link("self/net".to_owned()),
        "" => {
            let processes = kernel.tasks.processes.keys().map(|id| id.0.to_string());
            Entry::Directory(
                processes
                    .chain(["self", "thread-self", "mounts"].map(str::to_owned))
                    .chain(below(""))
                    .collect(),
            )
        }
        _ => entry_of_machine(kernel, path)?,
    })
}

/// Returns the next component of each of the machine's paths that start with `prefix`.
fn below(prefix: &str) -> BTreeSet<String> {
    let rests = MACHINE_FILES
        .iter()
        .filter_map(|it| it.0.strip_prefix(prefix));
    BTreeSet::from_iter(rests.filter_map(|it| Some(it.split('/').next()?.to_owned())))
}

fn entry_of_machine(kernel: &mut Kernel, path: &str) -> Option<Entry> {
    if let Some((_, generate)) = MACHINE_FILES.iter().find(|(name, _)| *name == path) {
        return Some(Entry::File(generate(kernel) + "\n"));
    }
    let names = below(&format!("{path}/"));
    (!names.is_empty()).then_some(Entry::Directory(names))
}

fn entry_of_thread(kernel: &mut Kernel, id: ThreadId, names: &[&str]) -> Option<Entry> {
    let thread = kernel.tasks.threads.get(&id)?;
    let process = &kernel.tasks[thread.process];
    Some(match *names {
        [] => Entry::Directory(
            PROCESS_FILES
                .iter()
                .map(|(name, _)| *name)
                .chain(["cwd", "exe", "fd", "net", "root", "task"])
                .map(str::to_owned)
                .collect(),
        ),
        ["cwd"] => Entry::Link(kernel.fs.tree.path_of(process.directory)?),
        ["exe"] => Entry::Link(process.program.path.clone()),
        ["root"] => Entry::Link("/".to_owned()),
        ["fd"] => Entry::Directory(
            process
                .descriptors
                .0
                .keys()
                .map(|fd| fd.0.to_string())
                .collect(),
        ),
        ["fd", number] => {
            Entry::Descriptor(process.descriptors.get(Fd(number.parse().ok()?)).ok()?)
        }
        ["net", ..] => entry_of_machine(kernel, &names.join("/"))?,
        ["task"] => Entry::Directory(
            kernel
                .tasks
                .threads_of(thread.process)
                .iter()
                .map(|id| id.0.to_string())
                .collect(),
        ),
        ["task", id, ..] => entry_of_thread(kernel, ThreadId(id.parse().ok()?), &names[2..])?,
        [name] => Entry::File(PROCESS_FILES.iter().find(|(known, _)| *known == name)?.1(
            &process::View {
                kernel,
                id,
                thread,
                process,
            },
        )),
        _ => return None,
    })
}

/// Brings the entry `name` of `directory` up to date, and returns it.
pub(super) fn child(
    kernel: &mut Kernel,
    call: &Call,
    directory: InodeId,
    name: &str,
) -> Option<InodeId> {
    let path = kernel.fs.tree.path_in(directory, name);
    let known = kernel.fs.tree[directory].child(name);
    let inode = match entry_at(kernel, call, &path)? {
        Entry::Directory(_) if known.is_some() => return known,
        Entry::Directory(_) => Inode::directory().with_permissions(0o555),
        Entry::File(content) => Inode::file(text::encode(&content))
            .with_permissions(if name == "comm" { 0o644 } else { 0o444 }),
        Entry::Link(target) => Inode::symlink(target),
        Entry::Descriptor(file) => Inode::new(Kind::Descriptor(file), 0o700),
    };
    Some(kernel.fs.tree.add_at(
        directory,
        name,
        Inode {
            volume: Volume::Proc,
            ..inode
        },
    ))
}

/// Brings all entries of `directory` up to date.
pub(super) fn fill(kernel: &mut Kernel, call: &Call, directory: InodeId) {
    let names = match kernel
        .fs
        .tree
        .path_of(directory)
        .and_then(|path| entry_at(kernel, call, &path))
    {
        Some(Entry::Directory(names)) => names,
        _ => BTreeSet::new(),
    };
    let known = BTreeSet::from_iter(
        kernel.fs.tree[directory]
            .children()
            .map(|(name, _)| name.clone()),
    );
    for name in known.union(&names) {
        if child(kernel, call, directory, name).is_none() {
            kernel.fs.tree.unlink(directory, name);
        }
    }
}

/// Generates an open file again, for a program that reads it from its start.
pub(crate) fn refresh(kernel: &mut Kernel, call: &Call, file: InodeId) {
    if let Some(Entry::File(content)) = kernel
        .fs
        .tree
        .path_of(file)
        .and_then(|path| entry_at(kernel, call, &path))
    {
        let (new, old) = (
            Inode::file(text::encode(&content)),
            &mut kernel.fs.tree[file],
        );
        (old.kind, old.length) = (new.kind, new.length);
    }
}

/// Returns the thread whose name a write to `file` sets, if that is a `comm`.
pub(crate) fn named_thread(kernel: &Kernel, file: InodeId) -> Option<ThreadId> {
    let inode = &kernel.fs.tree[file];
    if inode.volume != Volume::Proc || inode.permits(libc::W_OK).is_err() {
        return None;
    }
    let folder = kernel.fs.tree.path_of(inode.parent)?;
    folder.rsplit('/').next()?.parse().ok().map(ThreadId)
}

/// Returns the text of the link to `file` in `/proc/PID/fd`, unless it has been closed.
pub(crate) fn link_to(kernel: &Kernel, file: OpenFileId) -> Option<String> {
    let anonymous = |kind: &str| format!("anon_inode:[{kind}]");
    Some(match &kernel.files.table.get(&file)?.object {
        Object::Inode(inode) => kernel
            .fs
            .tree
            .path_of(*inode)
            .unwrap_or_else(|| format!("/#{} (deleted)", inode.0)),
        Object::Socket(_) | Object::LocalSocket(_) => format!("socket:[{}]", file.0),
        Object::Pipe(pipe) => format!("pipe:[{}]", pipe.0),
        Object::Counter(counter) if matches!(counter.kind, CounterKind::Timer { .. }) => {
            anonymous("timerfd")
        }
        Object::Counter(_) => anonymous("eventfd"),
        Object::Epoll(_) => anonymous("eventpoll"),
        Object::Signals(_) => anonymous("signalfd"),
        Object::Process(_) => anonymous("pidfd"),
        Object::Input | Object::Log(_) => anonymous("console"),
    })
}
