//! The disk's namespace: visible names, durable names, and the unsynced name operations
//! (creations, renames and removals) that separate them.

use synod_adapter::subdirectories::directory_of;
use synod_port::files::FileName;
use synod_scenario::choices::unsynced::{UnsyncedItem, UnsyncedPart};
use synod_scenario::choices::{DecisionSource, StreamKey};

use super::survival::{Survival, Survivors};

/// Identifies a file independently of its name, like an inode number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct FileId(pub u32);

/// A map from names to files, sorted by name. Only hard links give a file several names.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Names(Vec<(FileName, FileId)>);

impl Names {
    pub fn get(&self, name: FileName) -> Option<FileId> {
        self.0
            .binary_search_by_key(&name, |entry| entry.0)
            .ok()
            .map(|at| self.0[at].1)
    }

    pub fn name_of(&self, file: FileId) -> Option<FileName> {
        self.0
            .iter()
            .find(|entry| entry.1 == file)
            .map(|entry| entry.0)
    }

    pub fn iter(&self) -> impl Iterator<Item = (FileName, FileId)> {
        self.0.iter().copied()
    }

    pub fn set(&mut self, name: FileName, file: FileId) {
        match self.0.binary_search_by_key(&name, |entry| entry.0) {
            Ok(at) => self.0[at].1 = file,
            Err(at) => self.0.insert(at, (name, file)),
        }
    }

    /// Removes `name` if it refers to `file`. Returns whether it did.
    fn unset(&mut self, name: FileName, file: FileId) -> bool {
        let at = self.0.iter().position(|entry| *entry == (name, file));
        at.map(|at| self.0.remove(at)).is_some()
    }
}

/// The kind of a name operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum NameChange {
    Create,
    Rename,
    Remove,
}

impl NameChange {
    const fn part(self) -> UnsyncedPart {
        match self {
            Self::Create => UnsyncedPart::Create,
            Self::Rename => UnsyncedPart::Rename,
            Self::Remove => UnsyncedPart::Remove,
        }
    }
}

/// A completed name operation that may not be durable.
#[derive(Clone, Copy, Debug)]
struct UnsyncedNameOp {
    number: u64,
    change: NameChange,
    /// The file's new name or, for a removal, its old name.
    name: FileName,
    /// The file's name before a rename, and otherwise `name`.
    previous: FileName,
    file: FileId,
    /// Whether a renamed file has further names.
    has_links: bool,
    /// Another name that a rename removes.
    replaced: Option<FileName>,
}

/// The effect of a power loss on the directory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct NamesReport {
    /// The number of name operations undone.
    pub lost: u32,
    /// The number of names that refer to an earlier file again.
    pub returned: u32,
    /// The name operations undone.
    pub undone: Vec<UnsyncedItem>,
}

/// The visible and durable state of the directory.
#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    pub visible: Names,
    pub durable: Names,
    /// In order of completion.
    unsynced: Vec<UnsyncedNameOp>,
    /// The sequence number of the next name operation.
    next_sequence: u64,
    /// Whether name operations become durable in order, and with an fsync of their file.
    pub journaled: bool,
    /// A cache of the latest lookup. Most operations use the same file as the previous operation.
    recent: Option<(FileName, FileId)>,
}

impl Directory {
    /// Adds a name that is already durable.
    pub fn format(&mut self, name: FileName, file: FileId) {
        self.visible.set(name, file);
        self.durable.set(name, file);
    }

    /// Returns the file with this visible name.
    pub fn find(&mut self, name: FileName) -> Option<FileId> {
        if self.recent.is_none_or(|recent| recent.0 != name) {
            self.recent = Some((name, self.visible.get(name)?));
        }
        self.recent.map(|recent| recent.1)
    }

    /// Returns the file's visible name.
    pub fn name_of(&self, file: FileId) -> Option<FileName> {
        match self.recent {
            Some((name, recent)) if recent == file => Some(name),
            _ => self.visible.name_of(file),
        }
    }

    /// Gives `file` the unused `name`.
    pub fn create(&mut self, name: FileName, file: FileId) {
        self.change(self.next_operation(NameChange::Create, name, file));
    }

    pub fn remove(&mut self, name: FileName, file: FileId) {
        self.change(self.next_operation(NameChange::Remove, name, file));
    }

    /// Renames `file`, and removes the name `replaced` in the same operation.
    pub fn rename(
        &mut self,
        from: FileName,
        to: FileName,
        file: FileId,
        replaced: Option<FileName>,
    ) {
        let has_links = self
            .visible
            .iter()
            .any(|(name, other)| other == file && name != from);
        self.change(UnsyncedNameOp {
            previous: from,
            has_links,
            replaced,
            ..self.next_operation(NameChange::Rename, to, file)
        });
    }

    const fn next_operation(
        &self,
        change: NameChange,
        name: FileName,
        file: FileId,
    ) -> UnsyncedNameOp {
        UnsyncedNameOp {
            number: self.next_sequence,
            change,
            name,
            previous: name,
            file,
            has_links: false,
            replaced: None,
        }
    }

    /// Applies a name operation to the visible names, and records it as unsynced.
    fn change(&mut self, operation: UnsyncedNameOp) {
        self.next_sequence += 1;
        self.recent = None;
        apply(operation, &mut self.visible);
        self.unsynced.push(operation);
    }

    /// Returns the sequence number below which a directory fsync submitted now covers operations.
    pub const fn sequence(&self) -> u64 {
        self.next_sequence
    }

    /// Makes the operations with a sequence number below `cover` durable.
    pub fn mark_durable(&mut self, cover: u64) {
        let end = self
            .unsynced
            .partition_point(|operation| operation.number < cover);
        for operation in self.unsynced.drain(..end) {
            apply(operation, &mut self.durable);
        }
    }

    /// As [`mark_durable`](Self::mark_durable), but only for the subdirectory of `name`. A rename
    /// between two directories also takes along the earlier operations in the other one. If names are
    /// journaled, the whole journal is committed.
    pub fn sync_subdirectory(&mut self, name: FileName, cover: u64) {
        if self.journaled {
            return self.mark_durable(cover);
        }
        let (mut synced, mut covered) = (vec![name], Vec::new());
        for index in (0..self.unsynced.partition_point(|it| it.number < cover)).rev() {
            let names = [self.unsynced[index].name, self.unsynced[index].previous];
            let is_synced = |name| {
                synced
                    .iter()
                    .any(|it| directory_of(it) == directory_of(name))
            };
            if names.iter().any(is_synced) {
                synced.extend(names);
                covered.push(self.unsynced.remove(index));
            }
        }
        for operation in covered.into_iter().rev() {
            apply(operation, &mut self.durable);
        }
    }

    /// Handles a successful fsync of `file`. If names are journaled, commits the journal up to the
    /// file's last operation below `cover`. Returns whether any operation became durable.
    pub fn file_synced(&mut self, file: FileId, cover: u64) -> bool {
        if !self.journaled {
            return false;
        }
        // Any operation may have moved a directory on the path of a nested file.
        let is_nested = self
            .name_of(file)
            .is_some_and(|name| !directory_of(&name).is_empty());
        let covered = |one: &&UnsyncedNameOp| (is_nested || one.file == file) && one.number < cover;
        let last = self.unsynced.iter().rfind(covered).map(|one| one.number);
        if let Some(last) = last {
            self.mark_durable(last + 1);
        }
        last.is_some()
    }

    /// Simulates a power loss: any subset of the unsynced operations survives, each atomically. If
    /// names are journaled, a prefix survives.
    ///
    /// An operation is also undone if it reuses the name of a file whose rename to another name
    /// was undone. The device could not have applied the operation before that rename.
    pub fn lose_power(
        &mut self,
        kept: Survivors<'_>,
        choices: &mut dyn DecisionSource,
        label: StreamKey,
    ) -> NamesReport {
        let mut survival = Survival::of(kept, self.unsynced.len(), choices, label);
        let mut report = NamesReport::default();
        for operation in std::mem::take(&mut self.unsynced) {
            let name_is_taken = operation.change != NameChange::Remove
                && self.durable.get(operation.name).is_some_and(|holder| {
                    holder != operation.file && self.visible.name_of(holder).is_some()
                });
            let cut_off = self.journaled && report.lost > 0;
            let (file, part) = (operation.name, operation.change.part());
            if survival.keeps((Some(file), part), choices, label) && !name_is_taken && !cut_off {
                apply(operation, &mut self.durable);
            } else {
                report.lost += 1;
                report.undone.push(UnsyncedItem { file, part });
            }
        }
        let returned = self
            .durable
            .iter()
            .filter(|(name, file)| self.visible.get(*name) != Some(*file));
        report.returned = u32::try_from(returned.count()).unwrap_or(u32::MAX);
        self.visible.clone_from(&self.durable);
        self.recent = None;
        report
    }

    /// Returns the file's visible name, or else the last name that it had.
    pub fn last_known_name(&self, file: FileId) -> Option<FileName> {
        let last = || {
            let mut all = self.unsynced.iter().rev();
            all.find(|one| one.file == file).map(|one| one.name)
        };
        let named = self.visible.name_of(file);
        named.or_else(|| self.durable.name_of(file)).or_else(last)
    }

    /// Returns the unsynced name operations.
    pub fn unsynced_changes(&self) -> impl Iterator<Item = UnsyncedItem> {
        self.unsynced.iter().map(|operation| UnsyncedItem {
            file: operation.name,
            part: operation.change.part(),
        })
    }

    /// Returns every file that has a name or could regain a name in a power loss.
    pub fn files(&self) -> impl Iterator<Item = FileId> {
        let named = self
            .visible
            .iter()
            .chain(self.durable.iter())
            .map(|entry| entry.1);
        named.chain(self.unsynced.iter().map(|operation| operation.file))
    }
}

/// Applies `operation` to `names`. Earlier operations may be missing from `names`, so a rename
/// moves the file from whichever name it has there.
fn apply(operation: UnsyncedNameOp, names: &mut Names) {
    match operation.change {
        NameChange::Create => names.set(operation.name, operation.file),
        NameChange::Rename => {
            if !names.unset(operation.previous, operation.file)
                && !operation.has_links
                && let Some(old) = names.name_of(operation.file)
            {
                names.unset(old, operation.file);
            }
            names
                .0
                .retain(|(name, _)| Some(*name) != operation.replaced);
            names.set(operation.name, operation.file);
        }
        NameChange::Remove => {
            names.unset(operation.name, operation.file);
        }
    }
}
