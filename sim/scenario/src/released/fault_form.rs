//! The raw tables of the partition, link, process, disk and clock faults.
//!
//! A fault whose only required key is `replicas` also has a short form: `pause = "leader"`.

use std::fmt;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::fault::{CrashTiming, DiskTriggerOp, PartitionShape, Trigger, UnsyncedSurvival};
use crate::fault_template::FaultTemplate;
use crate::message_kinds::MessageKinds;
use crate::select::{Clients, ReplicaSelection, Replicas, SideMember};
use crate::units::{Count, Diagnostic, Drift, Offset, Rate, Time};
use crate::value::{Choice, Keyword, Ranged};

/// A fault's table, which may be written as just the value of its `replicas` key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShortForm<T>(pub T);

/// A table whose only required key is `replicas`.
pub trait FromReplicas: Sized {
    /// Returns the table with `replicas` set and every other key at its default.
    fn of(replicas: ReplicaSelection) -> Self;
}

impl<'de, T: FromReplicas + Deserialize<'de>> Deserialize<'de> for ShortForm<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader<T>(PhantomData<T>);

        impl<'de, T: FromReplicas + Deserialize<'de>> Visitor<'de> for Reader<T> {
            type Value = ShortForm<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "replicas such as \"leader\", \"r2\", [\"r1\", \"r3\"] or 1, or a table with \
                     `replicas`",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                ReplicaSelection::parse(text)
                    .map(|select| ShortForm(T::of(select)))
                    .map_err(E::custom)
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
                self.visit_str(&value.to_string())
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
                let mut names: Vec<String> = Vec::new();
                while let Some(name) = seq.next_element()? {
                    names.push(name);
                }
                ReplicaSelection::names(&names)
                    .map(|select| ShortForm(T::of(select)))
                    .map_err(A::Error::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(ShortForm)
            }
        }

        deserializer.deserialize_any(Reader(PhantomData))
    }
}

/// The value of `partition.clients`: the clients on the leader's side, or on the smaller side.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientAssignment {
    /// A random share of the workload's clients.
    Share(ClientShare),
    /// The named clients.
    Named(Clients),
}

/// A share of the workload's clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientShare {
    /// Every client.
    All,
    /// Half of the clients, rounded up.
    Half,
    /// No client.
    None,
}

impl Keyword for ClientShare {
    const WHAT: &'static str = "a share of the clients";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("half", Self::Half),
        ("none", Self::None),
    ];
}

impl<'de> Deserialize<'de> for ClientAssignment {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = ClientAssignment;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "\"half\", \"all\", \"none\", or a list of clients together with `order`",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<ClientAssignment, E> {
                ClientShare::named(text)
                    .map(ClientAssignment::Share)
                    .map_err(E::custom)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<ClientAssignment, A::Error> {
                Clients::deserialize(SeqAccessDeserializer::new(seq)).map(ClientAssignment::Named)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

macro_rules! form {
    ($(#[$doc:meta])* $name:ident { $($(#[$attribute:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        pub struct $name { $($(#[$attribute])* pub $field: $type,)* }
    };
}

pub(crate) use form;

macro_rules! of_select {
    ($($name:ident { $($field:ident: $default:expr),* })*) => {
        $(impl FromReplicas for $name {
            fn of(replicas: ReplicaSelection) -> Self {
                Self { replicas, $($field: $default,)* }
            }
        })*
    };
}

impl Keyword for PartitionShape {
    const WHAT: &'static str = "a partition shape";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("halves", Self::Halves),
        ("one-way", Self::OneWay),
        ("isolate-one", Self::IsolateOne),
        ("isolate-leader", Self::IsolateLeader),
        ("leader-in-minority", Self::LeaderInMinority),
        ("ring", Self::Ring),
        ("bridge", Self::Bridge),
        ("hub", Self::Hub),
        ("chain", Self::Chain),
        ("constrained", Self::Constrained),
    ];
}

pub(super) fn all() -> ReplicaSelection {
    ReplicaSelection::All
}

fn disabled() -> Choice<bool> {
    Choice(vec![false])
}

fn one() -> Ranged<Count> {
    Ranged::fixed(1)
}

pub(super) fn default_delay() -> Ranged<Time> {
    Ranged::between(1_000_000, 20_000_000)
}

form!(
    /// The table of `partition`. It has both `shape` and `groups` only if the shape is `one-way`.
    PartitionForm {
        /// A named shape.
        shape: Option<Choice<PartitionShape>>,
        /// The sides, which cannot reach each other.
        groups: Option<Vec<Vec<SideMember>>>,
        /// The replicas, in the order in which they fill the positions of the shape.
        order: Option<Replicas>,
        /// The clients on the leader's side, or on the smaller side of `halves`.
        clients: Option<ClientAssignment>,
        /// The trigger that starts the partition.
        when: Option<WhenForm>,
    }
);

impl PartitionForm {
    /// Returns whether only the messages from the first group to the second are lost.
    pub(crate) fn is_one_way(&self) -> bool {
        let shape = self.shape.as_ref();
        self.groups.is_some() && shape.is_some_and(|it| it.0 == [PartitionShape::OneWay])
    }
}

/// The table of `partition` as it is written. `from` and `to` are short for one-way groups.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartitionTable {
    shape: Option<Choice<PartitionShape>>,
    groups: Option<Vec<Vec<SideMember>>>,
    from: Option<ReplicaSelection>,
    to: Option<ReplicaSelection>,
    order: Option<Replicas>,
    clients: Option<ClientAssignment>,
    when: Option<WhenForm>,
}

impl TryFrom<PartitionTable> for PartitionForm {
    type Error = Diagnostic;

    fn try_from(table: PartitionTable) -> Result<Self, Diagnostic> {
        let (mut shape, mut groups) = (table.shape, table.groups);
        if table.from.is_some() || table.to.is_some() {
            let one_way = Choice(vec![PartitionShape::OneWay]);
            if groups.is_some() || shape.is_some_and(|it| it != one_way) {
                return Err(Diagnostic::new(
                    "`from` and `to` cannot be combined with `groups` or another shape",
                    "conflicting keys",
                    "write { from = \"leader\", to = \"follower\" }",
                ));
            }
            let ends = [table.from, table.to].map(|it| it.unwrap_or(ReplicaSelection::All));
            groups = Some(ends.map(|it| vec![SideMember::Replicas(it)]).into());
            shape = Some(one_way);
        }
        Ok(Self {
            shape,
            groups,
            order: table.order,
            clients: table.clients,
            when: table.when,
        })
    }
}

form!(
    /// The table of `when`: a trigger that fires just before a replica performs an action.
    WhenForm {
        /// Fires before a message of one of these kinds is sent.
        sends: Option<MessageKinds>,
        /// Fires before the fsync of unsynced data. The only valid value is `["write", "sync"]`.
        between: Option<Vec<String>>,
        /// Fires before this disk operation.
        disk: Option<Choice<DiskTriggerOp>>,
        /// Restricts `between` and `disk` to files whose name has this prefix.
        file: Option<String>,
        /// Fires before this protocol event.
        moment: Option<Choice<Trigger>>,
    }
);
form!(
    /// The table of `kill`.
    KillForm {
        /// The replicas to kill.
        replicas: ReplicaSelection,
        /// The point in a replica's execution at which it crashes.
        #[serde(default)]
        boundary: Choice<CrashTiming>,
        /// The number of consecutive recoveries that crash.
        #[serde(default = "one")]
        deaths: Ranged<Count>,
        /// The trigger of the crash.
        when: Option<WhenForm>,
    }
);
form!(
    /// The table of `power-loss`.
    PowerLossForm {
        /// The replicas that lose power.
        replicas: ReplicaSelection,
        /// The part of the unsynced data that survives.
        #[serde(default)]
        keep: Choice<UnsyncedSurvival>,
        /// The point in a replica's execution at which it crashes.
        #[serde(default)]
        boundary: Choice<CrashTiming>,
        /// The number of consecutive recoveries that crash.
        #[serde(default = "one")]
        deaths: Ranged<Count>,
        /// The trigger of the crash.
        when: Option<WhenForm>,
    }
);
form!(
    /// The table of an action whose only key is `replicas`.
    TargetForm {
        /// The affected replicas.
        replicas: ReplicaSelection,
    }
);
form!(
    /// The table of `reconfigure`.
    ReconfigureForm {
        /// The new voters.
        voters: Option<ReplicaSelection>,
        /// The new learners.
        learners: Option<ReplicaSelection>,
        /// The replicas that also become voters.
        add: Option<ReplicaSelection>,
        /// The replicas that leave the cluster.
        remove: Option<ReplicaSelection>,
        /// Whether to make the change even if the new voters have no reachable quorum.
        #[serde(default = "disabled")]
        force: Choice<bool>,
        /// Whether removed machines are powered off once the change is complete.
        #[serde(default = "disabled")]
        shut_down: Choice<bool>,
        /// A fault of a kind that has no form of its own. The other fields then change nothing.
        #[serde(skip)]
        added: Option<Box<FaultTemplate>>,
    }
);

impl From<FaultTemplate> for ReconfigureForm {
    fn from(added: FaultTemplate) -> Self {
        Self {
            voters: None,
            learners: None,
            add: None,
            remove: None,
            force: disabled(),
            shut_down: disabled(),
            added: Some(Box::new(added)),
        }
    }
}

form!(
    /// The table of `pause`.
    PauseForm {
        /// The replicas to pause.
        replicas: ReplicaSelection,
        /// Whether their clocks stop as well.
        #[serde(default)]
        suspended: Choice<bool>,
    }
);
form!(
    /// The table of `sync-failure`, `write-failure` and `read-failure`.
    FailureForm {
        /// The replicas whose disk operations fail.
        replicas: ReplicaSelection,
        /// The probability that an operation fails.
        #[serde(default = "always")]
        rate: Ranged<Rate>,
    }
);
form!(
    /// The table of `slow-disk`, `slow-cpu` and `late-writes`.
    SlowForm {
        /// The affected replicas.
        replicas: ReplicaSelection,
        /// The extra time per disk operation or per input, or the longest delay of a late write.
        #[serde(default = "default_delay")]
        by: Ranged<Time>,
    }
);
form!(
    /// The table of `bit-rot` and `sector-error`.
    BitRotForm {
        /// The replicas whose disks are corrupted.
        replicas: ReplicaSelection,
        /// The number of sectors per replica.
        #[serde(default = "one")]
        sectors: Ranged<Count>,
        /// Restricts the fault to files whose name has this prefix.
        #[serde(default)]
        files: String,
        /// Restricts the fault to the end of the last matching file.
        #[serde(default = "disabled")]
        tail: Choice<bool>,
    }
);
form!(
    /// The table of `clock-jump`.
    ClockJumpForm {
        /// The replicas whose wall clocks jump.
        replicas: ReplicaSelection,
        /// The signed size of the jump.
        by: Ranged<Offset>,
    }
);
form!(
    /// The table of `clock-drift`.
    ClockDriftForm {
        /// The replicas whose clocks drift.
        replicas: ReplicaSelection,
        /// The new rate error.
        rate: Ranged<Drift>,
    }
);
form!(
    /// The table of `burst`.
    BurstForm {
        /// The number of extra operations.
        operations: Ranged<Count>,
        /// The number of them that are open at a time.
        #[serde(default = "one")]
        concurrency: Ranged<Count>,
        /// Whether they all go to the hot key.
        #[serde(default = "disabled")]
        hot: Choice<bool>,
    }
);
form!(
    /// The table of `clog`.
    ClogForm {
        /// The senders.
        #[serde(default = "all")]
        from: ReplicaSelection,
        /// The receivers.
        #[serde(default = "all")]
        to: ReplicaSelection,
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
    }
);
form!(
    /// The table of `slow-link`.
    SlowLinkForm {
        /// The senders.
        #[serde(default = "all")]
        from: ReplicaSelection,
        /// The receivers.
        #[serde(default = "all")]
        to: ReplicaSelection,
        /// The extra delay of every message.
        by: Ranged<Time>,
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
    }
);
pub(super) fn always() -> Ranged<Rate> {
    Ranged::fixed(1_000_000)
}

of_select! {
    KillForm { boundary: Choice::default(), deaths: one(), when: None }
    PowerLossForm {
        keep: Choice::default(), boundary: Choice::default(), deaths: one(), when: None
    }
    TargetForm {}
    PauseForm { suspended: Choice::default() }
    FailureForm { rate: always() }
    SlowForm { by: default_delay() }
    BitRotForm { sectors: one(), files: String::new(), tail: disabled() }
}

/// The value of `partition`: a table, or just the name of a shape.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionValue(pub PartitionForm);

impl<'de> Deserialize<'de> for PartitionValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = PartitionValue;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a partition shape, or a table with `shape`, `groups` or `from`")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<PartitionValue, E> {
                PartitionShape::named(text)
                    .map(|cut| {
                        PartitionValue(PartitionForm {
                            shape: Some(Choice(vec![cut])),
                            groups: None,
                            order: None,
                            clients: None,
                            when: None,
                        })
                    })
                    .map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<PartitionValue, A::Error> {
                let table = PartitionTable::deserialize(MapAccessDeserializer::new(map))?;
                table
                    .try_into()
                    .map(PartitionValue)
                    .map_err(A::Error::custom)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}
