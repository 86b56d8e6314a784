//! The keys that the tables of several faults share.

use super::{COUNT, TIME};
use crate::internal::fault::{DiskTriggerOp, PartitionShape, Trigger};
use crate::key_types::{Key, Table, ValueKind, concat_keys, keys, keywords};
use crate::names::NameCategory;

/// The names of the partition shapes.
pub const SHAPES: &[&str] = keywords!(PartitionShape);

pub static WHEN: Table = Table::new(
    "a key of `when`",
    keys! {
        /// Fires just before a replica sends a message of one of these kinds to another replica.
        /// The roles `from-candidate`, `to-candidate`, `from-new-leader` and `to-new-leader` count as
        /// kinds in any engine with a leader. `write-ack` fires just after a replica has acknowledged a
        /// write to a client of the key-value store.
        "sends": ValueKind::SomeNamed(NameCategory::Message);

        /// Fires just before a replica's next message or disk operation, once the engine's `sometimes`
        /// assertion of this name has held at that replica.
        "sometimes": ValueKind::Text;

        /// Fires when a replica logs a line in which this regular expression matches. The lines are an
        /// unmodified server's standard output and standard error, or the `Output::Note`s of another engine.
        /// The built-in engine has no such lines.
        "logs": ValueKind::Text;

        /// Fires at an event that is rare within the run. An operation or a line is rare if the cluster has
        /// had it at most once before. Words with a digit do not distinguish file names or lines.
        ///
        /// - `disk-operation`: Just before a rare change of a disk, by its kind and its file. `file` does not apply.
        /// - `log-line`: At a rare line of a replica's log.
        /// - `ack-after-disk-error`: Just after the first write that a replica acknowledges after its
        ///   disk has returned an error.
        "rare": ValueKind::Word(crate::observed_trigger::RARE_WORDS);

        /// Fires just before a replica fsyncs a file that has unsynced writes.
        "between": ValueKind::Sequence(&["write", "sync"]);

        /// Fires just before a replica submits this disk operation.
        ///
        /// - `create`: Creating a file.
        /// - `write`: Writing to a file, or storing to persistent memory.
        /// - `sync`: Fsyncing a file, or fencing persistent memory.
        /// - `rename`: Renaming a file. `file` may match the old or the new name.
        /// - `remove`: Removing a file.
        /// - `truncate`: Changing the length of a file.
        /// - `sync-dir`: Fsyncing the directory. `file` is ignored.
        "disk": ValueKind::Words(keywords!(DiskTriggerOp));

        /// Restricts `between` or `disk` to files whose name starts with this prefix, or matches this
        /// pattern with `*` and `?`, such as `"*.snap"`.
        ///
        /// Default: every file
        "file": ValueKind::FilePrefix;

        /// Fires just before a replica takes a particular protocol step.
        ///
        /// - `completes-quorum`: The accept acknowledgement that would complete a quorum for a
        ///   slot.
        /// - `first-ack`: The first successful reply to a client after a change of leader. It does
        ///   not fire for the first leader of a run.
        /// - `change-proposed`: A leader's next message or disk operation after the step in which
        ///   it proposed or recovered a membership change. In an unmodified server, a leader's
        ///   write to its disk while the command of a change runs.
        /// - `change-applied`: A replica's first message or disk operation after it has applied a
        ///   membership change.
        "moment": ValueKind::Words(keywords!(Trigger));

        /// Fires at the nth match since the fault was armed. A fault that waits for each selected replica
        /// counts for each, and any other fault across the cluster. A broadcast is one message per receiver.
        ///
        /// Default: the first match
        "nth": COUNT, bounded(1, 1_000_000_000, "`nth` counts from 1: write nth = 1 for the first");
    },
);

pub const CLUSTER_TRIGGER: &[Key] = keys! {
    /// Delays the start of the fault until any replica fires this trigger.
    ///
    /// Default: the fault starts at once
    "when": ValueKind::Table(&WHEN);
};

pub const REPLICA_TRIGGER: &[Key] = keys! {
    /// Delays the fault on each selected replica until that replica fires this trigger.
    ///
    /// Default: the fault starts at once
    "when": ValueKind::Table(&WHEN);
};

pub const LINK_ENDS: &[Key] = keys! {
    /// The sending replicas.
    ///
    /// Default: `"all"`
    "from": ValueKind::Replicas;

    /// The receiving replicas.
    ///
    /// Default: `"all"`
    "to": ValueKind::Replicas;
};

pub const EXTRA_DELAY: &[Key] = keys! {
    /// The time that is added to the latency of each affected message.
    "by": TIME, required();
};

pub const REPLICAS: &[Key] = keys! {
    /// The affected replicas.
    "replicas": ValueKind::Replicas, required();
};

pub static TARGET: Table = Table::new("a key of this action", REPLICAS);

pub static FAULT_TARGET: Table = Table::new(
    "a key of this action",
    concat_keys![REPLICAS, REPLICA_TRIGGER],
);

pub const BUDGETED_REPLICAS: &[Key] = keys! {
    /// The affected replicas. Unless `nemesis.budget` is `"none"`, write a count, names, `"any"`,
    /// `"acknowledgers"` or `"laggards"`, and name at most a minority in the whole scenario.
    "replicas": ValueKind::Replicas, required();
};
