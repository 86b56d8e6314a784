//! The raw tables of the partition, link, process, disk and clock faults.
//!
//! A fault whose only required key is `replicas` also has a short form: `pause = "leader"`.

use std::fmt;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::fault::{Boundary, Cut, DiskWork, Keep, Moment};
use crate::kinds::Kinds;
use crate::select::{Clients, Member, Replicas, Select};
use crate::units::{Count, Drift, Offset, Rate, Time};
use crate::value::{Choice, Ranged, Word};

/// A fault's table, which may be written as just the value of its `replicas` key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Short<T>(pub T);

/// A table whose only required key is `replicas`.
pub trait OfSelect: Sized {
    /// Returns the table with `replicas` set and every other key at its default.
    fn of(replicas: Select) -> Self;
}

impl<'de, T: OfSelect + Deserialize<'de>> Deserialize<'de> for Short<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader<T>(PhantomData<T>);

        impl<'de, T: OfSelect + Deserialize<'de>> Visitor<'de> for Reader<T> {
            type Value = Short<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "replicas such as \"leader\", \"r2\", [\"r1\", \"r3\"] or 1, or a table with \
                     `replicas`",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                Select::parse(text)
                    .map(|select| Short(T::of(select)))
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
                Select::names(&names)
                    .map(|select| Short(T::of(select)))
                    .map_err(A::Error::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(Short)
            }
        }

        deserializer.deserialize_any(Reader(PhantomData))
    }
}

/// The value of `partition.clients`: the clients on the leader's side, or on the smaller side.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Parted {
    /// A random share of the workload's clients.
    Share(Share),
    /// The named clients.
    Named(Clients),
}

/// A share of the workload's clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Share {
    /// Every client.
    All,
    /// Half of the clients, rounded up.
    Half,
    /// No client.
    None,
}

impl Word for Share {
    const WHAT: &'static str = "a share of the clients";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("half", Self::Half),
        ("none", Self::None),
    ];
}

impl<'de> Deserialize<'de> for Parted {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = Parted;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "\"half\", \"all\", \"none\", or a list of clients together with `order`",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Parted, E> {
                Share::named(text).map(Parted::Share).map_err(E::custom)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<Parted, A::Error> {
                Clients::deserialize(SeqAccessDeserializer::new(seq)).map(Parted::Named)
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
        $(impl OfSelect for $name {
            fn of(replicas: Select) -> Self {
                Self { replicas, $($field: $default,)* }
            }
        })*
    };
}

impl Word for Cut {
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

pub(super) fn all() -> Select {
    Select::All
}

fn disabled() -> Choice<bool> {
    Choice(vec![false])
}

fn one() -> Ranged<Count> {
    Ranged::fixed(1)
}

pub(super) fn some_delay() -> Ranged<Time> {
    Ranged::between(1_000_000, 20_000_000)
}

form!(
    /// The table of `partition`, with either `shape` or `groups`.
    PartitionForm {
        /// A named shape.
        shape: Option<Choice<Cut>>,
        /// The sides, which cannot reach each other.
        groups: Option<Vec<Vec<Member>>>,
        /// The replicas, in the order in which they fill the positions of the shape.
        order: Option<Replicas>,
        /// The clients on the leader's side, or on the smaller side of `halves`.
        clients: Option<Parted>,
        /// The trigger that starts the partition.
        when: Option<WhenForm>,
    }
);
form!(
    /// The table of `when`: a trigger that fires just before a replica performs an action.
    WhenForm {
        /// Fires before a message of one of these kinds is sent.
        sends: Option<Kinds>,
        /// Fires before the fsync of unsynced data. The only valid value is `["write", "sync"]`.
        between: Option<Vec<String>>,
        /// Fires before this disk operation.
        disk: Option<Choice<DiskWork>>,
        /// Restricts `between` and `disk` to files whose name has this prefix.
        file: Option<String>,
        /// Fires before this protocol event.
        moment: Option<Choice<Moment>>,
    }
);
form!(
    /// The table of `kill`.
    KillForm {
        /// The replicas to kill.
        replicas: Select,
        /// The point in a replica's execution at which it crashes.
        #[serde(default)]
        boundary: Choice<Boundary>,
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
        replicas: Select,
        /// The part of the unsynced data that survives.
        #[serde(default)]
        keep: Choice<Keep>,
        /// The point in a replica's execution at which it crashes.
        #[serde(default)]
        boundary: Choice<Boundary>,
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
        replicas: Select,
    }
);
form!(
    /// The table of `pause`.
    PauseForm {
        /// The replicas to pause.
        replicas: Select,
        /// Whether their clocks stop as well.
        #[serde(default)]
        suspended: Choice<bool>,
    }
);
form!(
    /// The table of `sync-failure`, `write-failure` and `read-failure`.
    FailureForm {
        /// The replicas whose disk operations fail.
        replicas: Select,
        /// The probability that an operation fails.
        #[serde(default = "certain")]
        rate: Ranged<Rate>,
    }
);
form!(
    /// The table of `slow-disk`, `slow-cpu` and `late-writes`.
    SlowForm {
        /// The affected replicas.
        replicas: Select,
        /// The extra time per disk operation or per input, or the longest delay of a late write.
        #[serde(default = "some_delay")]
        by: Ranged<Time>,
    }
);
form!(
    /// The table of `bit-rot` and `sector-error`.
    BitRotForm {
        /// The replicas whose disks are corrupted.
        replicas: Select,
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
        replicas: Select,
        /// The signed size of the jump.
        by: Ranged<Offset>,
    }
);
form!(
    /// The table of `clock-drift`.
    ClockDriftForm {
        /// The replicas whose clocks drift.
        replicas: Select,
        /// The new rate error.
        rate: Ranged<Drift>,
    }
);
form!(
    /// The table of `clog`.
    ClogForm {
        /// The senders.
        #[serde(default = "all")]
        from: Select,
        /// The receivers.
        #[serde(default = "all")]
        to: Select,
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
    }
);
form!(
    /// The table of `slow-link`.
    SlowLinkForm {
        /// The senders.
        #[serde(default = "all")]
        from: Select,
        /// The receivers.
        #[serde(default = "all")]
        to: Select,
        /// The extra delay of every message.
        by: Ranged<Time>,
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
    }
);
pub(super) fn certain() -> Ranged<Rate> {
    Ranged::fixed(1_000_000)
}

of_select! {
    KillForm { boundary: Choice::default(), deaths: one(), when: None }
    PowerLossForm {
        keep: Choice::default(), boundary: Choice::default(), deaths: one(), when: None
    }
    TargetForm {}
    PauseForm { suspended: Choice::default() }
    FailureForm { rate: certain() }
    SlowForm { by: some_delay() }
    BitRotForm { sectors: one(), files: String::new(), tail: disabled() }
}

/// The value of `partition`: a table, or just the name of a shape.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionVerb(pub PartitionForm);

impl<'de> Deserialize<'de> for PartitionVerb {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = PartitionVerb;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a partition shape, or a table with `shape` or `groups`")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<PartitionVerb, E> {
                Cut::named(text)
                    .map(|cut| {
                        PartitionVerb(PartitionForm {
                            shape: Some(Choice(vec![cut])),
                            groups: None,
                            order: None,
                            clients: None,
                            when: None,
                        })
                    })
                    .map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<PartitionVerb, A::Error> {
                PartitionForm::deserialize(MapAccessDeserializer::new(map)).map(PartitionVerb)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}
