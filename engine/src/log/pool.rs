//! [`FilePool`] holds a node's disk space as files, and reuses them in place.
//!
//! The pool turns the removal of a log, snapshot or promise file into a rename to `reserve-N`, and a creation into a
//! rename of such a *free* file. Space therefore returns to the file system only when the [`Goals`] fall, or when an
//! operation on a file has failed. Only the pool's own resizing of free files takes new space in normal operation.

mod file_table;
mod goals;
mod resizing;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use self::file_table::FileTable;
use self::goals::Pairs;
pub(crate) use self::goals::{FileClass, Goal, GoalList, Goals};
use self::resizing::{ResizeStep, Resizing};
use crate::budget::file_bytes;
use crate::log::disk::{DiskResult, Submitter, is_gone};
use crate::log::segment::{number_in, numbered_name};
use crate::log::{partial_snapshot, ring};
use crate::time::Mono;

/// The prefix of a free file.
pub(crate) const PREFIX: &str = "reserve-";
/// A file whose length is unknown after this many attempts counts as empty, once the boot needs the pool.
/// Fixed: recovery gives up on a read after as many.
const LENGTH_ATTEMPTS: u32 = 12;

/// The bytes in a file from before its present use.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum OldContent {
    #[default]
    Unknown,
    Zeros,
    /// The first `sectors` are zeros or belong to the segment with this `number`.
    Segment {
        number: u64,
        sectors: u32,
    },
}

/// One of the node's files.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PoolFile {
    pub length: u64,
    /// The length that counts as taken. It is greater while a change of the length is not durable.
    pub extent: u64,
    pub content: OldContent,
    /// Whether the file is removed in place of being reused.
    is_discarded: bool,
    /// Whether the file counts as empty, because its length was unreadable.
    is_unmeasured: bool,
    state: FileState,
    /// The use for which a free file is kept. Without one, it is a surplus.
    goal: Option<Goal>,
}

impl PoolFile {
    /// Whether this free file can be taken now.
    fn is_ready(&self) -> bool {
        let is_cut = self.goal.is_none_or(|it| self.length <= it.length);
        self.state == FileState::Idle && self.extent == self.length && is_cut
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum FileState {
    #[default]
    Idle,
    /// The pool is renaming or resizing the file.
    Busy,
    /// A power loss could give the file its old name again, so its content must not change.
    Released,
    /// The running directory fsync covers the release.
    Syncing,
}

/// A creation that waits for a free file of at least `length`.
#[derive(Clone, Copy, Debug)]
struct Order {
    file: FileName,
    length: u64,
    create: Option<OpId>,
}

/// A running operation whose result concerns the pool.
#[derive(Clone, Copy, Debug)]
enum Watched {
    Access(FileName),
    Sync(FileName),
    Rename {
        from: FileName,
        to: FileName,
    },
    Remove(FileName),
    Length(FileName),
    Resize(FileName, ResizeStep),
    /// Makes the removal of files with these bytes durable.
    SyncDir(u64),
}

/// The lengths of a node's files, and the free ones among them.
#[derive(Clone, Debug, Default)]
pub(crate) struct FilePool {
    /// The configured budget.
    pub budget_bytes: Option<u64>,
    /// `None` until the boot knows its state. Meanwhile no free file changes.
    goals: Option<Goals>,
    files: FileTable,
    /// The highest number in any name, so that no file gets a number that its old content has.
    last_number: u64,
    is_listed: bool,
    /// Whether a write of an earlier boot may still land in any file that this boot has found.
    has_late_writes: bool,
    /// The files of earlier boots whose lengths are unknown, with the number of attempts.
    unmeasured: Vec<(FileName, u32)>,
    /// The removals that wait for those lengths.
    early_removals: Vec<(OpId, FileName)>,
    orders: Vec<Order>,
    running: Vec<(OpId, Watched)>,
    resizing: Resizing,
    /// The lengths of the free files that are kept for the log, longest first.
    log_lengths: Vec<u64>,
    /// The space of the files in use, and of the free ones that the goals require, and of a `halt-` file.
    required_bytes: u64,
    /// Counts the changes of files and goals, and the one that the pool has last acted on.
    version: u64,
    advanced: u64,
    has_lacked_space: bool,
}

fn is_free(file: FileName) -> bool {
    file.as_bytes().starts_with(PREFIX.as_bytes())
}

/// Whether `file` counts. A persistent state machine may keep other files in the directory.
fn is_counted(file: FileName) -> bool {
    FileClass::of(file).is_some()
        || [PREFIX, partial_snapshot::PREFIX]
            .iter()
            .any(|prefix| number_in(file, prefix).is_some())
}

impl FilePool {
    pub(crate) fn new(budget_bytes: Option<u64>) -> Self {
        Self {
            budget_bytes,
            ..Self::default()
        }
    }

    pub(crate) fn file(&self, name: FileName) -> Option<&PoolFile> {
        self.files.get(name)
    }

    /// Returns the free files that exist or may exist.
    pub(crate) fn free_files(&self) -> impl Iterator<Item = (FileName, &PoolFile)> {
        self.files.free().iter().map(|it| (it.name, &it.file))
    }

    /// Returns the lengths of the free files that the log may take, longest first.
    pub(crate) fn log_lengths(&self) -> &[u64] {
        &self.log_lengths
    }

    /// Returns the space that the disk has given to the node.
    pub(crate) fn owned_bytes(&self) -> u64 {
        self.files.values().map(|it| file_bytes(it.length)).sum()
    }

    /// Returns a number that changes with the files and the goals.
    pub(crate) const fn version(&self) -> u64 {
        self.version
    }

    /// Whether an operation of this boot has failed for lack of space.
    pub(crate) const fn has_lacked_space(&self) -> bool {
        self.has_lacked_space
    }

    pub(super) fn set_goals(&mut self, goals: Goals) {
        self.version += u64::from(self.goals.as_ref() != Some(&goals));
        self.goals = Some(goals);
    }

    /// Makes the next creation of `file` take a free file of at least `length`. If the pool has none and gets none,
    /// the file is created empty.
    pub(super) fn order(&mut self, file: FileName, length: u64) {
        let create = None;
        self.orders.retain(|it| it.create.is_some());
        self.orders.push(Order {
            file,
            length,
            create,
        });
    }

    /// Notes the content of a file that is about to be removed.
    pub(super) fn set_content(&mut self, file: FileName, content: OldContent) {
        if let Some(it) = self.files.get_mut(file) {
            it.content = content;
        }
    }

    /// Returns the name for a new free file. Its number tells the next boot the `class`.
    fn next_free_name(&mut self, class: FileClass) -> FileName {
        self.last_number =
            (self.last_number + 1).next_multiple_of(FileClass::ALL.len() as u64) + class as u64;
        numbered_name(PREFIX, self.last_number)
    }

    /// Submits an operation of the store, or its replacement. The caller must then call [`advance`](Self::advance).
    pub(super) fn submit(&mut self, id: OpId, op: DiskOp, out: &mut Submitter<'_>) {
        let watched = match op {
            DiskOp::List | DiskOp::Length(_) | DiskOp::SyncDir => return out.submit_as(id, op),
            DiskOp::Create(file) if FileClass::of(file).is_some() => {
                if self.orders.iter().all(|it| it.file != file) {
                    self.order(file, 1);
                }
                let order = self.orders.iter_mut().filter(|it| it.file == file);
                order.for_each(|it| it.create = Some(id));
                return self.version += 1;
            }
            DiskOp::Create(file) => {
                if is_counted(file) {
                    self.files.insert(file, PoolFile::default());
                }
                Watched::Access(file)
            }
            DiskOp::Remove(file) if !self.unmeasured.is_empty() => {
                return self.early_removals.push((id, file));
            }
            DiskOp::Remove(file) => match (self.files.get_mut(file), FileClass::of(file)) {
                // A file that was mapped takes no ordinary writes.
                (Some(it), Some(class))
                    if !it.is_discarded && number_in(file, ring::PREFIX).is_none() =>
                {
                    it.goal = Some(class.goal(it.length));
                    let to = self.next_free_name(class);
                    return self.rename(id, file, to, out);
                }
                _ => Watched::Remove(file),
            },
            DiskOp::Rename { from, to } => return self.rename(id, from, to, out),
            DiskOp::Read { file, .. } => Watched::Access(file),
            DiskOp::Sync(file) => Watched::Sync(file),
            DiskOp::Write {
                file,
                offset,
                ref data,
            } => self.resize(file, |old| old.max(offset + data.len() as u64)),
            DiskOp::Truncate { file, length } => self.resize(file, |_| length),
        };
        self.running.push((id, watched));
        out.submit_as(id, op);
    }

    /// Notes a write or a truncation of a file in use.
    fn resize(&mut self, name: FileName, length: impl FnOnce(u64) -> u64) -> Watched {
        if let Some(file) = self.files.get_mut(name) {
            (file.length, file.content) = (length(file.length), OldContent::Unknown);
            self.version += u64::from(file.length > file.extent);
            file.extent = file.extent.max(file.length);
        }
        Watched::Access(name)
    }

    fn rename(&mut self, id: OpId, from: FileName, to: FileName, out: &mut Submitter<'_>) {
        if let Some(mut file) = self.files.remove(from) {
            file.state = match is_free(to) {
                true => FileState::Busy,
                false => FileState::Idle,
            };
            self.files.insert(to, file);
        }
        (self.last_number, self.version) = (self.last_number.max(number_of(to)), self.version + 1);
        self.running.push((id, Watched::Rename { from, to }));
        out.submit_as(id, DiskOp::Rename { from, to });
    }

    /// Serves the orders, and starts the operations that bring the free files to their goals.
    #[inline]
    pub(super) fn advance(&mut self, out: &mut Submitter<'_>) {
        while self.advanced != self.version {
            self.advanced = self.version;
            self.measure(out);
            if self.is_listed && self.unmeasured.is_empty() {
                for (id, file) in std::mem::take(&mut self.early_removals) {
                    self.submit(id, DiskOp::Remove(file), out);
                }
                let mut assigned = Pairs::new();
                self.assign_goals(&mut assigned);
                if !self.serve_order(false, out) {
                    self.resize_free_files(&assigned, out);
                    self.serve_order(self.is_settled(), out);
                }
            }
        }
    }

    /// Gives a free file to the first order that can have one, or else creates an empty one if that `is_last_resort`.
    /// Returns whether it has served an order.
    fn serve_order(&mut self, is_last_resort: bool, out: &mut Submitter<'_>) -> bool {
        for (at, order) in self.orders.iter().copied().enumerate() {
            let (Some(id), file, length) = (order.create, order.file, order.length) else {
                continue;
            };
            let best = self.best_fit(file, length);
            match best.map(|(name, it)| (name, it.is_ready())) {
                Some((from, true)) => self.rename(id, from, file, out),
                None if is_last_resort => {
                    let empty = PoolFile {
                        extent: length,
                        ..PoolFile::default()
                    };
                    self.files.insert(file, empty);
                    self.running.push((id, Watched::Access(file)));
                    self.version += 1;
                    out.submit_as(id, DiskOp::Create(file));
                }
                _ => continue,
            }
            self.orders.remove(at);
            return true;
        }
        false
    }

    /// Starts to measure the files of earlier boots.
    pub(super) fn on_listed(&mut self, names: &[FileName], has_late_writes: bool) {
        if !std::mem::replace(&mut self.is_listed, true) {
            self.has_late_writes = has_late_writes;
            let counted = names.iter().copied().filter(|it| is_counted(*it));
            self.unmeasured = counted.map(|file| (file, 0)).collect();
            self.last_number = names.iter().map(|it| number_of(*it)).max().unwrap_or(0);
            self.version += 1;
        }
    }

    fn measure(&mut self, out: &mut Submitter<'_>) {
        let is_measuring = |(_, it): &(OpId, Watched)| matches!(it, Watched::Length(_));
        if !self.resizing.is_backing_off() && !self.running.iter().any(is_measuring) {
            for (file, attempts) in &mut self.unmeasured {
                *attempts += 1;
                let op = out.submit(DiskOp::Length(*file));
                self.running.push((op, Watched::Length(*file)));
            }
        }
    }

    fn on_measured(&mut self, now: Mono, file: FileName, result: &DiskResult) {
        let mut found = PoolFile {
            is_discarded: self.has_late_writes,
            ..PoolFile::default()
        };
        // A boot that cannot read either has no use for the pool yet, and the length must count once the disk works.
        let is_needed =
            self.goals.is_some() || !self.orders.is_empty() || !self.early_removals.is_empty();
        let is_hopeless = |it: &(FileName, u32)| it.0 == file && it.1 >= LENGTH_ATTEMPTS;
        match *result {
            Ok(DiskOk::Length(length)) => (found.length, found.extent) = (length, length),
            Err(DiskError::Io) if !(is_needed && self.unmeasured.iter().any(is_hopeless)) => {
                return self.resizing.back_off(now);
            }
            _ => (found.is_discarded, found.is_unmeasured) = (true, *result == Err(DiskError::Io)),
        }
        if is_free(file) {
            let class = FileClass::ALL[number_of(file) as usize % FileClass::ALL.len()];
            // A killed process may have released the file without a directory fsync.
            (found.goal, found.state) = (Some(class.goal(found.length)), FileState::Released);
        }
        self.unmeasured.retain(|it| it.0 != file);
        self.files.insert(file, found);
    }

    /// Handles a completion. Returns whether the operation was the pool's own. The caller must then call
    /// [`advance`](Self::advance).
    pub(super) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        out: &mut Submitter<'_>,
    ) -> bool {
        let Some(at) = self.running.iter().position(|it| it.0 == op) else {
            return false;
        };
        let (_, watched) = self.running.swap_remove(at);
        self.has_lacked_space |= *result == Err(DiskError::NoSpace);
        match watched {
            Watched::Access(name) if result.is_ok() => {
                // A boot that has waited for an unreadable file now learns its length, before any file grows.
                let file = self.goals.is_none().then(|| self.files.get_mut(name));
                if !file
                    .flatten()
                    .is_some_and(|it| std::mem::take(&mut it.is_unmeasured))
                {
                    return false;
                }
                self.unmeasured.push((name, 0));
            }
            Watched::Sync(name) if result.is_ok() => match self.files.get_mut(name) {
                // A snapshot in the format of cluster version 3 is cut to its length, but keeps its share.
                Some(it)
                    if it.extent > it.length
                        && FileClass::of(name) != Some(FileClass::Snapshot) =>
                {
                    it.extent = it.length
                }
                _ => return false,
            },
            Watched::Access(name) | Watched::Sync(name) => {
                if let Some(it) = self.files.get_mut(name) {
                    it.is_discarded = true;
                }
            }
            Watched::Rename { from, to } => self.on_renamed(from, to, result),
            Watched::Remove(name) if is_gone(result) => self.on_removed(name),
            Watched::Remove(_) => {}
            Watched::Length(file) => self.on_measured(now, file, result),
            Watched::Resize(file, step) => self.on_resized(now, (file, step), result, out),
            Watched::SyncDir(bytes) => self.on_directory_synced(now, bytes, result.is_ok()),
        }
        self.version += 1;
        matches!(
            watched,
            Watched::Length(_) | Watched::Resize(..) | Watched::SyncDir(_)
        )
    }

    fn on_renamed(&mut self, from: FileName, to: FileName, result: &DiskResult) {
        let Some(mut file) = self.files.remove(to) else {
            return;
        };
        file.state = FileState::Idle;
        let names = match result {
            Ok(_) if is_free(to) => {
                file.state = FileState::Released;
                &[to][..]
            }
            Err(DiskError::NotFound) if is_free(to) => &[],
            // After `NotFound`, an earlier attempt has taken effect, or the owner removes the name.
            Ok(_) | Err(DiskError::NotFound) => &[to],
            Err(DiskError::NoSpace) => {
                // Without its goal, a free file would count as a surplus.
                file.goal = FileClass::of(to).map(|class| class.goal(file.length));
                &[from]
            }
            Err(DiskError::Io | DiskError::Exists) => {
                file.is_discarded = true;
                &[from, to]
            }
        };
        for name in names {
            self.files.insert(*name, file);
        }
    }
}

/// Returns the number at the end of a name, or 0.
fn number_of(file: FileName) -> u64 {
    let name = file.as_str();
    let prefix = name.trim_end_matches(|it: char| it.is_ascii_digit());
    number_in(file, prefix).unwrap_or(0)
}
