//! The keys of each fault's table. `verbs` lists the faults themselves.

use super::{COUNT, RATE, TIME, quantity};
use crate::fault::{
    CrashTiming, DiskTriggerOp, PartitionShape, ReleaseEvent, Trigger, UnsyncedSurvival,
};
use crate::key_types::{Key, Table, ValueKind, concat_keys, keys, keywords};
use crate::names::NameCategory;
use crate::units::{Drift, Offset};

/// The names of the partition shapes.
pub const SHAPES: &[&str] = keywords!(PartitionShape);

pub static WHEN: Table = Table::new(
    "a key of `when`",
    keys! {
        /// Fires just before a replica sends a message of one of these kinds to another replica.
        "sends": ValueKind::SomeNamed(NameCategory::Message);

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

        /// Restricts `between` or `disk` to files whose name starts with this prefix.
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
        ///   it proposed or recovered a membership change.
        /// - `change-applied`: A replica's first message or disk operation after it has applied a
        ///   membership change.
        "moment": ValueKind::Words(keywords!(Trigger));
    },
);

const CLUSTER_TRIGGER: &[Key] = keys! {
    /// Delays the start of the fault until any replica fires this trigger.
    ///
    /// Default: the fault starts at once
    "when": ValueKind::Table(&WHEN);
};

const REPLICA_TRIGGER: &[Key] = keys! {
    /// Delays the fault on each selected replica until that replica fires this trigger.
    ///
    /// Default: the fault starts at once
    "when": ValueKind::Table(&WHEN);
};

const FILES: &[Key] = keys! {
    /// Restricts the fault to operations on files whose name starts with this prefix. Listing and
    /// fsyncing the directory are then not affected.
    ///
    /// Default: the whole disk
    "files": ValueKind::FilePrefix;
};

pub static BURST: Table = Table::new(
    "a key of `burst`",
    concat_keys![
        keys! {
            /// The number of extra operations.
            "operations": COUNT, required(), bounded(1, 10_000, "a burst has 1 to 10,000 operations");

            /// The number of operations that are open at a time, spread over the clients.
            ///
            /// Default: `1`
            "concurrency": COUNT, bounded(1, 64, "a burst has 1 to 64 open operations");

            /// Whether every operation goes to the first key that supports it.
            ///
            /// Default: `false`
            "hot": ValueKind::Flag;
        },
        CLUSTER_TRIGGER
    ],
);

pub static PARTITION: Table = Table::new(
    "a key of `partition`",
    concat_keys![PARTITION_KEYS, CLUSTER_TRIGGER],
);

const PARTITION_KEYS: &[Key] = keys! {
    /// A named shape. A pick skips the shapes that need more replicas than the cluster has.
    ///
    /// - `halves`: A random minority is separated from the other replicas.
    /// - `one-way`: Messages from a random half of the replicas to the other half are lost. The
    ///   opposite direction works.
    /// - `isolate-one`: One random replica is separated from the others.
    /// - `isolate-leader`: The leader is separated from the others.
    /// - `leader-in-minority`: The leader is on the smaller side, which is the largest possible
    ///   minority.
    /// - `ring`: Each replica reaches only its two neighbours in a ring. Needs 4 replicas.
    /// - `bridge`: Two halves cannot reach each other, but one replica reaches both. Needs 3
    ///   replicas.
    /// - `hub`: Every replica reaches only one hub, which is not the leader. Needs 3 replicas.
    /// - `chain`: Each replica reaches only its neighbours in a line. Needs 3 replicas.
    /// - `constrained`: As `hub`, but the leader reaches no replica at all. Needs 3 replicas.
    "shape": ValueKind::Words(SHAPES);

    /// Two or more explicit sides that cannot reach each other, such as
    /// `[["leader", "c1"], ["others", "c2"]]`. A replica or client that is on no side keeps all its
    /// links.
    "groups": ValueKind::Groups;

    /// All replicas, in the order in which they fill the positions of the shape; the first is the
    /// hub or the bridge. Requires a fixed cluster size and a single `shape` other than `halves`
    /// and `isolate-one`.
    ///
    /// Default: a random order
    "order": ValueKind::Order;

    /// The workload's clients that are on the leader's side of `isolate-leader` and
    /// `leader-in-minority`, or on the smaller side of `halves`. The remaining clients are on the
    /// other side. Write a list of names if `order` is set, and a share otherwise.
    ///
    /// Default: each client picks a side at random; no clients if `order` is set
    "clients": ValueKind::Parted;
};

const LINK_ENDS: &[Key] = keys! {
    /// The sending replicas.
    ///
    /// Default: `"all"`
    "from": ValueKind::Replicas;

    /// The receiving replicas.
    ///
    /// Default: `"all"`
    "to": ValueKind::Replicas;
};

const EXTRA_DELAY: &[Key] = keys! {
    /// The time that is added to the latency of each affected message.
    "by": TIME, required();
};

pub static CLOG: Table = Table::new("a key of `clog`", concat_keys![LINK_ENDS, CLUSTER_TRIGGER]);

pub static SLOW_LINK: Table = Table::new(
    "a key of `slow-link`",
    concat_keys![LINK_ENDS, EXTRA_DELAY, CLUSTER_TRIGGER],
);

const MESSAGE_FILTER: &[Key] = concat_keys![
    LINK_ENDS,
    keys! {
        /// The message kinds to match.
        ///
        /// Default: `"any"`
        "kind": ValueKind::SomeNamed(NameCategory::Message);

        /// Affects only the nth matching message, counted from 1 since the fault started.
        ///
        /// Default: every matching message
        "nth": COUNT, bounded(1, 1_000_000_000, "`nth` counts from 1: write nth = 1 for the first");
    }
];

const MESSAGE_RATE: &[Key] = keys! {
    /// The probability that a matching message is affected.
    ///
    /// Default: `"100%"`
    "rate": RATE;
};

pub static LOSE_OR_CORRUPT: Table = Table::new(
    "a key of this fault",
    concat_keys![MESSAGE_FILTER, MESSAGE_RATE, CLUSTER_TRIGGER],
);

pub static DUPLICATE: Table = Table::new(
    "a key of `duplicate`",
    concat_keys![
        MESSAGE_FILTER,
        MESSAGE_RATE,
        keys! {
            /// The longest time by which a duplicate arrives after the original message.
            ///
            /// Default: `"1ms..20ms"`
            "later": TIME;
        },
        CLUSTER_TRIGGER
    ],
);

pub static DELAY: Table = Table::new(
    "a key of `delay`",
    concat_keys![MESSAGE_FILTER, EXTRA_DELAY, CLUSTER_TRIGGER],
);

pub static HOLD_BACK: Table = Table::new(
    "a key of `hold-back`",
    concat_keys![
        MESSAGE_FILTER,
        keys! {
            /// The event that releases the withheld messages. The end of the fault always releases
            /// them.
            ///
            /// - `end`: The fault ends.
            /// - `leader-changed`: A different replica becomes the leader.
            /// - `rejoined`: The sender is ready again after a restart.
            /// - `campaigned`: The receiver starts an election with a new ballot.
            /// - `elected`: The receiver becomes the leader with a new ballot.
            /// - `healed`: A `partition`, `clog` or `slow-link` fault ends.
            ///
            /// Default: `"end"`
            "until": ValueKind::Words(keywords!(ReleaseEvent));
        },
        CLUSTER_TRIGGER
    ],
);

const REPLICAS: &[Key] = keys! {
    /// The affected replicas.
    "replicas": ValueKind::Replicas, required();
};

pub static TARGET: Table = Table::new("a key of this action", REPLICAS);

pub static FAULT_TARGET: Table = Table::new(
    "a key of this action",
    concat_keys![REPLICAS, REPLICA_TRIGGER],
);

pub static TRANSFER: Table = Table::new(
    "a key of `transfer`",
    concat_keys![REPLICAS, CLUSTER_TRIGGER],
);

pub static DISK_STALL: Table = Table::new(
    "a key of `disk-stall`",
    concat_keys![REPLICAS, FILES, REPLICA_TRIGGER],
);

pub static RECONFIGURE: Table = Table::new(
    "a key of `reconfigure`",
    concat_keys![RECONFIGURE_KEYS, CLUSTER_TRIGGER],
);

const RECONFIGURE_KEYS: &[Key] = keys! {
    /// The new voters.
    ///
    /// Default: the voters that the operator last asked for
    "voters": ValueKind::Replicas;
    /// The new learners, or `[]` for none. A voter that is selected here is demoted, unless
    /// `voters` or `add` selects it too.
    ///
    /// Default: none if `voters` is set, and otherwise the learners that the operator last
    /// asked for
    "learners": ValueKind::Replicas;
    /// Spares to add as voters, or learners to promote.
    "add": ValueKind::Replicas;
    /// Voters or learners to remove. A change that would leave no voter is skipped.
    "remove": ValueKind::Replicas;
    /// Whether the engine must make the change even if the new voters have no reachable quorum.
    ///
    /// Default: `false`
    "force": ValueKind::Flag;
    /// Whether the operator powers off the removed machines as soon as the engine reports the
    /// change as complete. They stay off, also after the heal, unless they are added again.
    ///
    /// Default: `false`
    "shut-down": ValueKind::Flag;
};

const CRASH_POINT: &[Key] = keys! {
    /// The point in the replica's execution at which it crashes. Cannot be combined with `when`.
    ///
    /// - `now`: Immediately, between two inputs.
    /// - `in-step`: While the replica handles its next input, after a random number of the
    ///   resulting sends and disk operations. The script waits up to 1s for the crash.
    /// - `in-recovery`: Immediately, and again during recovery after the restart, after a random
    ///   number of disk operations.
    ///
    /// Default: `"now"`
    "boundary": ValueKind::Words(keywords!(CrashTiming));

    /// The number of consecutive recoveries that crash. Requires `boundary = "in-recovery"`.
    ///
    /// Default: `1`
    "deaths": COUNT,
        bounded(1, 100, "a replica crashes in 1 to 100 recoveries: write 2 or \"1..4\"");

    /// Delays the crash of each selected replica until that replica fires this trigger. Cannot be
    /// combined with `boundary`.
    "when": ValueKind::Table(&WHEN);
};

pub static KILL: Table = Table::new("a key of `kill`", concat_keys![REPLICAS, CRASH_POINT]);

pub static POWER_LOSS: Table = Table::new(
    "a key of `power-loss`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The part of the unsynced data that survives.
            ///
            /// - `any`: A random subset of the unsynced sectors and directory entries.
            /// - `nothing`: No unsynced data.
            /// - `everything`: All unsynced data.
            ///
            /// Default: `"any"`
            "keep": ValueKind::Words(keywords!(UnsyncedSurvival));
        },
        CRASH_POINT
    ],
);

pub static PAUSE: Table = Table::new(
    "a key of `pause`",
    concat_keys![
        REPLICAS,
        keys! {
            /// Whether the replica's clocks stop too, as in a suspended virtual machine. Its timers
            /// and leases then last longer by the length of the pause.
            ///
            /// Default: `false`
            "suspended": ValueKind::Flag;
        },
        REPLICA_TRIGGER
    ],
);

pub static SLOW_CPU: Table = Table::new(
    "a key of `slow-cpu`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The time that the replica takes to handle each input.
            ///
            /// Default: `"1ms..20ms"`
            "by": TIME;
        },
        REPLICA_TRIGGER
    ],
);

pub static IO_FAILURE: Table = Table::new(
    "a key of this fault",
    concat_keys![
        REPLICAS,
        keys! {
            /// The probability that each operation fails.
            ///
            /// Default: `"100%"`
            "rate": RATE;
        },
        FILES,
        REPLICA_TRIGGER
    ],
);

pub static SLOW_DISK: Table = Table::new(
    "a key of `slow-disk`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The time that is added to each disk operation.
            ///
            /// Default: `"1ms..20ms"`
            "by": TIME;
        },
        FILES,
        REPLICA_TRIGGER
    ],
);

pub static LATE_WRITES: Table = Table::new(
    "a key of `late-writes`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The longest time from the kill until a write lands.
            ///
            /// Default: `"1ms..20ms"`
            "by": TIME;
        },
        REPLICA_TRIGGER
    ],
);

const BUDGETED_REPLICAS: &[Key] = keys! {
    /// The affected replicas. Unless `nemesis.budget` is `"none"`, write a count, names, `"any"`,
    /// `"acknowledgers"` or `"laggards"`, and name at most a minority in the whole scenario.
    "replicas": ValueKind::Replicas, required();
};

pub static BUDGETED_TARGET: Table = Table::new(
    "a key of this fault",
    concat_keys![BUDGETED_REPLICAS, REPLICA_TRIGGER],
);

pub static SECTORS: Table = Table::new(
    "a key of this fault",
    concat_keys![
        BUDGETED_REPLICAS,
        keys! {
            /// The number of affected sectors on each replica. A sector has 512 bytes.
            ///
            /// Default: `1`
            "sectors": COUNT,
                bounded(1, 255, "a fault affects 1 to 255 sectors: write sectors = 1 or \"1..4\"");

            /// Restricts the fault to files whose name starts with this prefix.
            ///
            /// Default: every file
            "files": ValueKind::FilePrefix;

            /// Whether to affect only the last written sectors of the last matching file in name
            /// order. In a log these hold the newest records.
            ///
            /// Default: `false`
            "tail": ValueKind::Flag;
        },
        REPLICA_TRIGGER
    ],
);

pub static CLOCK_JUMP: Table = Table::new(
    "a key of `clock-jump`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The size of the jump. A negative time sets the clock back.
            "by": quantity::<Offset>(), required();
        },
        REPLICA_TRIGGER
    ],
);

pub static CLOCK_DRIFT: Table = Table::new(
    "a key of `clock-drift`",
    concat_keys![
        REPLICAS,
        keys! {
            /// The rate error, which replaces `clock.drift`. A positive value makes the clocks run
            /// fast.
            "rate": quantity::<Drift>(), required();
        },
        REPLICA_TRIGGER
    ],
);
