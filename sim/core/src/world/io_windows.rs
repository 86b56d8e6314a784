//! Tracks the I/O windows in which a replica can crash, to measure the coverage of crash points.
//!
//! Each class of files has its own sequence of windows. A window is either one operation in
//! progress, or the gap between a completed operation and the next. Reads are ignored. Creating,
//! renaming or removing a file counts for both the file's class and the directory.
//!
//! Only crash-point exploration enables this tracking.

use std::collections::BTreeMap;
use std::fmt;

use synod_adapter::fact::value_hash;
use synod_adapter::ids::Node;
use synod_adapter::internal::FileNames;
use synod_adapter::process::Output;
use synod_adapter::subdirectories::is_directory_sync;
use synod_port::files::{DiskOp, FileName, OpId};

/// A group of files that share their windows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FileClass {
    /// The directory, which holds the names of all files.
    Directory,
    /// The files whose names are this stem plus a number, such as `log-1` and `log-2` for `log`.
    Files(FileName),
}

impl FileClass {
    pub(super) fn of(names: FileNames, name: FileName) -> Self {
        if let Some(real) = names.real(name) {
            // The name on the disk has a hash, and a number can be anywhere in the real one.
            let words = real
                .split_inclusive(['-', '.', '_'])
                .filter(|word| !word.contains(char::is_numeric));
            return Self::Files(
                FileName::new(&format!("{:.23}", String::from_iter(words))).unwrap_or(name),
            );
        }
        let stem = name
            .as_str()
            .trim_end_matches(|digit: char| digit.is_ascii_digit());
        let stem = stem.trim_end_matches(['-', '.', '_']);
        Self::Files(FileName::new(stem).unwrap_or(name))
    }
}

impl fmt::Display for FileClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory => f.write_str("directory"),
            Self::Files(name) => name.fmt(f),
        }
    }
}

/// A period in the I/O of one class of files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct IoWindow {
    /// The files concerned.
    pub class: FileClass,
    /// The operation that opens the window, or `None` for the boot.
    pub from: Option<&'static str>,
    /// For the gap after `from` has completed, the next operation. `None` for the period in which
    /// `from` is in progress.
    pub to: Option<&'static str>,
}

impl fmt::Display for IoWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.class, self.from.unwrap_or("boot"))?;
        match self.to {
            Some(to) => write!(f, " -> {to}"),
            None => f.write_str(" under way"),
        }
    }
}

/// A summary of one output of a step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum OutputSummary {
    /// A message to a replica, with a hash of its bytes.
    Send(Node, u64),
    /// A reply to a client, with a hash of its bytes.
    Reply(u16, u64),
    /// An operation that modifies the disk.
    Change,
    /// An operation that only reads the disk.
    Read,
    /// A notification without I/O: ready, a note or a halt.
    Nothing,
}

/// A summary of one step of a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StepSummary {
    /// The replica that took the step.
    pub node: Node,
    /// The outputs of the step, in order.
    pub asked: Vec<OutputSummary>,
}

/// The latest operation on one class of files of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct LatestOperation {
    /// The name of the operation.
    from: Option<&'static str>,
    /// The operation's id, while the operation is in progress.
    op: Option<OpId>,
}

/// The tracker of the I/O windows of all replicas.
#[derive(Clone, Debug, Default)]
pub struct IoWindowTracker {
    places: BTreeMap<(Node, FileClass), LatestOperation>,
    /// The number of times that each window has occurred.
    pub seen: BTreeMap<IoWindow, u64>,
    /// The windows that have ended since the caller last cleared this list, with their replicas.
    pub ended: Vec<(Node, IoWindow)>,
    /// The number of submissions and completions of operations that modify a disk.
    pub changes: u64,
    /// The most recent step of any replica.
    pub stepped: Option<StepSummary>,
}

impl IoWindowTracker {
    pub(super) fn stepped(&mut self, node: Node, outputs: &[Output]) {
        let summarise = |output: &Output| match output {
            Output::Send { to, bytes } => OutputSummary::Send(*to, value_hash(bytes)),
            Output::Reply { to, bytes } => OutputSummary::Reply(to.0, value_hash(bytes)),
            Output::Disk { what, .. } if is_change(what) => OutputSummary::Change,
            Output::Disk { .. } => OutputSummary::Read,
            Output::Ready | Output::Note(_) | Output::Halt { .. } => OutputSummary::Nothing,
        };
        let asked = outputs.iter().map(summarise).collect();
        self.stepped = Some(StepSummary { node, asked });
    }

    pub(super) fn submitted(&mut self, names: FileNames, node: Node, op: OpId, request: &DiskOp) {
        let Some((name, classes)) = change(names, request) else {
            return;
        };
        self.changes += 1;
        for class in classes.into_iter().flatten() {
            let next = LatestOperation {
                from: Some(name),
                op: Some(op),
            };
            if let Some(LatestOperation {
                from: from @ Some(_),
                op: None,
            }) = self.places.insert((node, class), next)
            {
                let to = Some(name);
                self.end(node, IoWindow { class, from, to });
            }
        }
    }

    pub(super) fn completed(&mut self, node: Node, op: OpId) {
        let mut ended = Vec::new();
        for ((owner, class), place) in &mut self.places {
            if *owner == node && place.op == Some(op) {
                place.op = None;
                ended.push(IoWindow {
                    class: *class,
                    from: place.from,
                    to: None,
                });
            }
        }
        self.changes += u64::from(!ended.is_empty());
        ended.into_iter().for_each(|window| self.end(node, window));
    }

    pub(super) fn booted(&mut self, node: Node) {
        self.places.retain(|(owner, _), _| *owner != node);
    }

    fn end(&mut self, node: Node, window: IoWindow) {
        *self.seen.entry(window).or_default() += 1;
        self.ended.push((node, window));
    }

    /// Returns the windows that `node` is in now. A gap has `"?"` as its `to`, because the next
    /// operation is not yet known.
    pub fn open(&self, node: Node) -> impl Iterator<Item = IoWindow> {
        let places = self
            .places
            .iter()
            .filter(move |((owner, _), _)| *owner == node);
        places.map(|((_, class), place)| IoWindow {
            class: *class,
            from: place.from,
            to: place.op.is_none().then_some("?"),
        })
    }
}

fn is_change(request: &DiskOp) -> bool {
    change(FileNames::default(), request).is_some()
}

/// Returns the name of `request` and the classes that it modifies, or `None` for a read.
fn change(names: FileNames, request: &DiskOp) -> Option<(&'static str, [Option<FileClass>; 2])> {
    let of = |file: &FileName| [Some(FileClass::of(names, *file)), None];
    let named = |file: &FileName| {
        [
            Some(FileClass::of(names, *file)),
            Some(FileClass::Directory),
        ]
    };
    Some(match request {
        DiskOp::List | DiskOp::Length(_) | DiskOp::Read { .. } => return None,
        DiskOp::Write { file, .. } => ("write", of(file)),
        DiskOp::Truncate { file, .. } => ("truncate", of(file)),
        DiskOp::Sync(file) if !is_directory_sync(request) => ("sync", of(file)),
        DiskOp::Create(file) => ("create", named(file)),
        DiskOp::Rename { to, .. } => ("rename", named(to)),
        DiskOp::Remove(file) => ("remove", named(file)),
        DiskOp::Sync(_) | DiskOp::SyncDir => ("sync", [Some(FileClass::Directory), None]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::Client;

    #[test]
    fn outputs_with_different_bytes_have_different_summaries() {
        let send = |bytes: &[u8]| Output::Send {
            to: Node(1),
            bytes: bytes.into(),
        };
        let reply = |bytes: &[u8]| Output::Reply {
            to: Client(1),
            bytes: bytes.into(),
        };
        let mut watch = IoWindowTracker::default();
        let outputs = [send(b"a"), send(b"b"), send(b"a"), reply(b"a"), reply(b"b")];
        watch.stepped(Node(0), &outputs);
        let asked = watch.stepped.expect("a step was recorded").asked;
        assert_eq!(asked[0], asked[2]);
        assert!(asked[0] != asked[1] && asked[3] != asked[4], "{asked:?}");
    }
}
