//! Resolves paths, as path_resolution(7) describes, and lists directories.

use nix::errno::Errno::{EFAULT, EISDIR, ELOOP, ENAMETOOLONG, ENOENT, ENOTDIR, EROFS};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::inode::{Inode, InodeId, Kind, Volume};
use super::tree::Tree;
use super::{DirectoryEntry, host, proc};
use crate::kernel::arguments::{Fd, Text};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::descriptors::{Object, OpenFileId};
use crate::kernel::gaps::Gap;
use crate::kernel::{Kernel, text};

const NAME_MAX: usize = 255;

/// A name in a directory.
pub(crate) struct Place {
    pub directory: InodeId,
    /// It is `.` for the root.
    pub name: String,
    /// The file that has the name, if any.
    pub inode: Option<InodeId>,
    /// Whether the path ends with a slash, and so must name a directory.
    pub has_slash: bool,
}

/// What the caller does with the last name of a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    /// It uses the file, or the target of a link.
    Follow,
    /// It uses the file, or the link itself.
    NoFollow,
    /// It writes the file or the target of a link.
    Write,
    /// The same, but it may create a regular file.
    Create,
    /// It creates, renames or removes the name.
    Change,
}

/// An existing file.
#[derive(Clone, Copy)]
pub(crate) enum Target {
    Inode(InodeId),
    /// A pipe, a socket or another file that has no inode in the tree.
    Open(OpenFileId),
}

impl Target {
    pub fn of_file(kernel: &Kernel, file: OpenFileId) -> Self {
        match kernel.files[file].object {
            Object::Inode(inode) => Self::Inode(inode),
            Object::Pipe(pipe) => kernel.pipes[pipe]
                .inode
                .map_or(Self::Open(file), Self::Inode),
            _ => Self::Open(file),
        }
    }

    pub const fn inode(self) -> Option<InodeId> {
        match self {
            Self::Inode(inode) => Some(inode),
            Self::Open(_) => None,
        }
    }
}

/// A path, and the directory to which it may be relative.
#[derive(Clone, Copy)]
pub(crate) struct PathAt(pub Fd, pub Text);

impl PathAt {
    pub fn place(self, kernel: &mut Kernel, call: &Call, intent: Intent) -> Outcome<Place> {
        resolve(kernel, call, self.0, &call.memory.string(self.1.0)?, intent)
    }
}

/// How a call names an existing file.
#[derive(Clone, Copy)]
pub(crate) enum FileArgument {
    Descriptor(Fd),
    /// With the call's `AT_` flags.
    Path(PathAt, i32),
}

impl FileArgument {
    pub fn find(self, kernel: &mut Kernel, call: &Call) -> Outcome<Target> {
        let (PathAt(start, path), flags) = match self {
            Self::Descriptor(descriptor) => {
                return Ok(Target::of_file(kernel, kernel.file_of(call, descriptor)?));
            }
            Self::Path(path, flags) => (path, flags),
        };
        require(!path.0.is_null(), EFAULT)?;
        let path = call.memory.string(path.0)?;
        if path.is_empty() && flags & libc::AT_EMPTY_PATH != 0 {
            return Ok(start_of(kernel, call, start)?);
        }
        let intent = if flags & libc::AT_SYMLINK_NOFOLLOW == 0 {
            Intent::Follow
        } else {
            Intent::NoFollow
        };
        let inode = resolve(kernel, call, start, &path, intent)?
            .inode
            .ok_or(ENOENT)?;
        Ok(match kernel.fs.tree[inode].kind {
            Kind::Descriptor(file) if intent == Intent::Follow => Target::Open(file),
            _ => Target::Inode(inode),
        })
    }
}

fn start_of(kernel: &Kernel, call: &Call, descriptor: Fd) -> nix::Result<Target> {
    if descriptor == Fd::CWD {
        return Ok(Target::Inode(kernel.tasks[call.process].directory));
    }
    Ok(Target::of_file(kernel, kernel.file_of(call, descriptor)?))
}

/// Resolves `path`, all of whose directories must exist.
pub(crate) fn resolve(
    kernel: &mut Kernel,
    call: &Call,
    start: Fd,
    path: &str,
    intent: Intent,
) -> Outcome<Place> {
    kernel.scheduler.note_work();
    require(!path.is_empty(), ENOENT)?;
    require(path.len() < libc::PATH_MAX as usize, ENAMETOOLONG)?;
    let start = if path.starts_with('/') {
        Tree::ROOT
    } else {
        start_of(kernel, call, start)?.inode().ok_or(ENOTDIR)?
    };
    let place = Walk {
        kernel,
        call: Some(call),
        links: 0,
    }
    .along(start, path, intent)?;
    let needs_directory = place.has_slash && intent != Intent::Change;
    require(
        !needs_directory
            || place
                .inode
                .is_none_or(|inode| kernel.fs.tree[inode].is_directory()),
        ENOTDIR,
    )?;
    Ok(place)
}

/// Returns the file to which `path` leads from the directory `start`. Without a `call`, `/proc` is empty.
pub(in crate::kernel) fn follow_from(
    kernel: &mut Kernel,
    call: Option<&Call>,
    start: InodeId,
    path: &str,
) -> Outcome<Option<InodeId>> {
    let mut walk = Walk {
        kernel,
        call,
        links: 0,
    };
    Ok(walk.along(start, path, Intent::Follow)?.inode)
}

struct Walk<'a> {
    kernel: &'a mut Kernel,
    call: Option<&'a Call>,
    links: u32,
}

impl Walk<'_> {
    fn along(&mut self, start: InodeId, path: &str, last_intent: Intent) -> Outcome<Place> {
        let start = if path.starts_with('/') {
            Tree::ROOT
        } else {
            start
        };
        let has_slash = path.ends_with('/');
        let mut place = Place {
            directory: start,
            name: ".".to_owned(),
            inode: Some(start),
            has_slash,
        };
        let mut rest = path.trim_matches('/');
        while !rest.is_empty() {
            let (name, tail) = rest.split_once('/').unwrap_or((rest, ""));
            let is_directory = !tail.is_empty() || has_slash && last_intent == Intent::NoFollow;
            let intent = if is_directory {
                Intent::Follow
            } else {
                last_intent
            };
            let directory = place.inode.ok_or(ENOENT)?;
            place = Place {
                directory,
                name: name.to_owned(),
                inode: self.step(directory, name, intent)?,
                has_slash,
            };
            match place.inode {
                _ if intent == Intent::Create && has_slash => return Err(EISDIR.into()),
                // A package creates a directory in `/run` for its server's lock files.
                None if last_intent == Intent::Create
                    && !tail.is_empty()
                    && !tail.contains('/')
                    && self.kernel.fs.tree[directory].host_path.as_deref() == Some(super::RUN) =>
                {
                    let made = Inode::directory().with_permissions(0o755);
                    place.inode = Some(self.kernel.fs.tree.add_at(directory, name, made));
                }
                // The directory may exist where the server is installed, but could not be written here either.
                None if matches!(last_intent, Intent::Write | Intent::Create)
                    && !tail.is_empty()
                    && self.kernel.fs.tree[directory].volume == Volume::Host =>
                {
                    let path = self.kernel.fs.tree.path_in(directory, rest);
                    return self.kernel.refuse(
                        self.call.ok_or(ENOENT)?,
                        format!("to write {path}, which is outside the writable folders"),
                        ENOENT,
                    );
                }
                None => self.note_missing(directory, name, rest),
                Some(inode)
                    if matches!(intent, Intent::Follow | Intent::Write | Intent::Create) =>
                {
                    self.follow(&mut place, inode, intent)?
                }
                Some(_) => {}
            }
            rest = tail.trim_start_matches('/');
        }
        place.has_slash |= has_slash;
        Ok(place)
    }

    fn step(&mut self, directory: InodeId, name: &str, intent: Intent) -> Outcome<Option<InodeId>> {
        self.kernel.fs.wait_for_turn(directory)?;
        let tree = &mut self.kernel.fs.tree;
        require(tree[directory].is_directory(), ENOTDIR)?;
        tree[directory].permits(libc::X_OK)?;
        require(
            name.len() <= NAME_MAX || text::encode(name).len() <= NAME_MAX,
            ENAMETOOLONG,
        )?;
        Ok(match name {
            "." => Some(directory),
            ".." => Some(tree[directory].parent).filter(|parent| tree.inodes.contains_key(parent)),
            _ if tree[directory].volume == Volume::Proc => self
                .call
                .and_then(|call| proc::child(self.kernel, call, directory, name)),
            _ if tree[directory].hides_host()
                && matches!(intent, Intent::Write | Intent::Create | Intent::Change) =>
            {
                tree[directory]
                    .child(name)
                    .filter(|inode| tree[*inode].volume != Volume::Host)
            }
            _ => tree.child(directory, name)?,
        })
    }

    /// Moves `place` to the target of `inode`, if that is a link.
    fn follow(&mut self, place: &mut Place, inode: InodeId, intent: Intent) -> Outcome<()> {
        match &self.kernel.fs.tree[inode].kind {
            Kind::Symlink(target) => {
                self.links += 1;
                require(self.links <= host::LINKS_MAX, ELOOP)?;
                *place = self.along(place.directory, &target.clone(), intent)?;
            }
            Kind::Descriptor(file) => {
                place.inode = Target::of_file(self.kernel, *file).inode().or(place.inode)
            }
            _ => {}
        }
        Ok(())
    }

    fn note_missing(&mut self, directory: InodeId, name: &str, rest: &str) {
        let tree = &self.kernel.fs.tree;
        // A number is a process or a descriptor that does not exist.
        if matches!(tree[directory].volume, Volume::Proc | Volume::System)
            && name.parse::<u64>().is_err()
            && let Some(call) = self.call
        {
            let path = tree
                .path_in(directory, rest)
                .replace(&format!("/proc/{}/", call.process.0), "/proc/self/");
            self.kernel.note_gap(call, Gap::Missing(path));
        }
    }
}

/// Fails if `inode` is read-only. `name` is the entry to change, if it is a directory.
pub(crate) fn check_writable(
    kernel: &mut Kernel,
    call: &Call,
    inode: InodeId,
    name: &str,
) -> Outcome<()> {
    if !kernel.fs.tree[inode].is_read_only() {
        return Ok(());
    }
    let path = kernel.fs.tree.path_in(inode, name);
    kernel.refuse(
        call,
        format!(
            "to change {}, which is read-only",
            path.trim_end_matches('/')
        ),
        EROFS,
    )
}

/// Returns the entries of `directory`. As on ext4, their order is that of a hash, which differs between machines.
pub(crate) fn list(
    kernel: &mut Kernel,
    call: &Call,
    directory: InodeId,
) -> Outcome<Vec<DirectoryEntry>> {
    if kernel.fs.tree[directory].volume == Volume::Proc {
        proc::fill(kernel, call, directory);
    }
    let tree = &kernel.fs.tree;
    let inode = &tree[directory];
    require(inode.is_directory(), ENOTDIR)?;
    require(inode.links > 0, ENOENT)?;
    let entry = |name: &str, id: InodeId| DirectoryEntry {
        name: name.to_owned(),
        inode: tree.number_of(id),
        kind: (tree[id].mode() >> 12) as u8,
    };
    let own = inode
        .children()
        .filter(|(_, id)| !inode.hides_host() || tree[*id].volume != Volume::Host);
    let mut entries = Vec::from_iter(own.map(|(name, id)| entry(name, id)));
    if let Some(path) = inode.host_path.as_ref().filter(|_| !inode.hides_host()) {
        entries.extend(
            host::list(&*tree.host, path)?
                .into_iter()
                .filter(|entry| inode.child(&entry.name).is_none()),
        );
    }
    match inode.volume {
        Volume::Proc => entries.sort_by_key(|entry| entry.name.parse::<u32>().ok()),
        // Faults are injected only into the server's own files.
        Volume::Host | Volume::System => entries.sort_by(|a, b| a.name.cmp(&b.name)),
        Volume::Disk | Volume::Memory => entries.sort_by_key(|entry| {
            xxh3_64_with_seed(entry.name.as_bytes(), kernel.net.node.0.into())
        }),
    }
    let parent = Some(inode.parent).filter(|parent| tree.inodes.contains_key(parent));
    entries.splice(
        ..0,
        [
            entry(".", directory),
            entry("..", parent.unwrap_or(directory)),
        ],
    );
    Ok(entries)
}
