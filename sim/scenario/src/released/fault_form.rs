//! The released tables of the faults, which programs may deserialize. The loader does not use them.

use std::fmt;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::form_keys::{FormKey, FormKeys};
use super::targets::{ReplicaSelection, SideMember};
use super::trigger::{CrashTiming, WhenForm};
use crate::fault_template::one;
use crate::internal::fault::{PartitionShape, ReleaseEvent, UnsyncedSurvival};
use crate::internal::form::form;
use crate::internal::{View, model as open};
use crate::message_kinds::MessageKinds;
use crate::partition_form::{self, ClientAssignment};
use crate::select::Replicas;
use crate::units::{Count, Drift, Offset, Rate, Time};
use crate::value::{Choice, Keyword, Ranged};

/// Declares tables whose fields are named after the keys of their faults.
macro_rules! tables {
    ($($name:ident { $($(#[$meta:meta])* $field:ident: $type:ty,)+ })+) => {$(
        form!($name { $($(#[$meta])* $field: $type,)+ });

        impl FormKeys for $name {
            fn take(fault: &mut open::FaultTemplate) -> Option<Self> {
                Some(Self { $($field: FormKey::take(fault, stringify!($field))?,)+ })
            }

            fn put(&self, fault: &mut open::FaultTemplate) {
                $(FormKey::put(&self.$field, fault, stringify!($field));)+
            }
        }
    )+};
}

tables! {
    KillForm {
        replicas: ReplicaSelection, #[serde(default)] boundary: Choice<CrashTiming>,
        #[serde(default = "one")] deaths: Ranged<Count>, when: Option<WhenForm>,
    }
    PowerLossForm {
        replicas: ReplicaSelection, #[serde(default)] keep: Choice<UnsyncedSurvival>,
        #[serde(default)] boundary: Choice<CrashTiming>,
        #[serde(default = "one")] deaths: Ranged<Count>, when: Option<WhenForm>,
    }
    TargetForm { replicas: ReplicaSelection, }
    ReconfigureForm {
        voters: Option<ReplicaSelection>, learners: Option<ReplicaSelection>,
        add: Option<ReplicaSelection>, remove: Option<ReplicaSelection>,
        #[serde(default = "disabled")] force: Choice<bool>,
        #[serde(default = "disabled")] shut_down: Choice<bool>,
        #[serde(skip)] added: Option<Box<FaultTemplate>>,
    }
    PauseForm { replicas: ReplicaSelection, #[serde(default)] suspended: Choice<bool>, }
    FailureForm { replicas: ReplicaSelection, #[serde(default = "always")] rate: Ranged<Rate>, }
    SlowForm {
        replicas: ReplicaSelection, #[serde(default = "default_delay")] by: Ranged<Time>,
    }
    BitRotForm {
        replicas: ReplicaSelection, #[serde(default = "one")] sectors: Ranged<Count>,
        #[serde(default)] files: String, #[serde(default = "disabled")] tail: Choice<bool>,
    }
    ClockJumpForm { replicas: ReplicaSelection, by: Ranged<Offset>, }
    ClockDriftForm { replicas: ReplicaSelection, rate: Ranged<Drift>, }
    BurstForm {
        operations: Ranged<Count>, #[serde(default = "one")] concurrency: Ranged<Count>,
        #[serde(default = "disabled")] hot: Choice<bool>,
    }
    ClogForm {
        #[serde(default = "all")] from: ReplicaSelection,
        #[serde(default = "all")] to: ReplicaSelection, when: Option<WhenForm>,
    }
    SlowLinkForm {
        #[serde(default = "all")] from: ReplicaSelection,
        #[serde(default = "all")] to: ReplicaSelection, by: Ranged<Time>, when: Option<WhenForm>,
    }
}

/// The value of [`ReconfigureForm::added`]: a fault or another action that no released form shows exactly.
/// The other fields of that table then change nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultTemplate(pub(super) open::Verb);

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

/// The keys with which a message fault selects messages.
#[derive(Clone, Copy, Debug)]
pub struct MessageFilterForm<'a> {
    /// The senders.
    pub from: &'a ReplicaSelection,
    /// The receivers.
    pub to: &'a ReplicaSelection,
    /// The message kinds.
    pub kind: &'a MessageKinds,
    /// The position of the only affected message among the matches, from 1. `None` affects all.
    pub nth: Option<&'a Ranged<Count>>,
}

macro_rules! message_tables {
    ($($name:ident { $($fields:tt)+ })+) => {$(
        tables!($name {
            #[serde(default = "all")] from: ReplicaSelection, #[serde(default = "all")] to: ReplicaSelection,
            #[serde(default)] kind: MessageKinds, nth: Option<Ranged<Count>>, $($fields)+
        });

        impl $name {
            /// Returns the keys that select messages.
            pub const fn aim(&self) -> MessageFilterForm<'_> {
                MessageFilterForm { from: &self.from, to: &self.to, kind: &self.kind, nth: self.nth.as_ref() }
            }
        }
    )+};
}

message_tables! {
    MessageRateForm { #[serde(default = "always")] rate: Ranged<Rate>, }
    DuplicateForm {
        #[serde(default = "always")] rate: Ranged<Rate>,
        #[serde(default = "default_delay")] later: Ranged<Time>,
    }
    DelayForm { by: Ranged<Time>, }
    HoldBackForm { #[serde(default)] until: Choice<ReleaseEvent>, }
}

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

macro_rules! of_select {
    ($($name:ident { $($field:ident: $default:expr),* })*) => {
        $(impl FromReplicas for $name {
            fn of(replicas: ReplicaSelection) -> Self {
                Self { replicas, $($field: $default,)* }
            }
        })*
    };
}

fn all() -> ReplicaSelection {
    ReplicaSelection::All
}

fn disabled() -> Choice<bool> {
    Choice(vec![false])
}

fn default_delay() -> Ranged<Time> {
    Ranged::between(1_000_000, 20_000_000)
}

fn always() -> Ranged<Rate> {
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

/// The value of `partition`: a table, or just the name of a shape.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionValue(pub PartitionForm);

impl PartitionValue {
    pub(super) fn new(open: partition_form::PartitionForm, when: Option<WhenForm>) -> Self {
        Self(PartitionForm {
            shape: open.shape,
            groups: View::from_open(&open.groups),
            order: open.order,
            clients: open.clients,
            when,
        })
    }
}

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
                let mut table = toml::Table::deserialize(MapAccessDeserializer::new(map))?;
                let when = table.remove("when").map(WhenForm::deserialize).transpose();
                let value = when.and_then(|when| Ok(PartitionValue::new(table.try_into()?, when)));
                value.map_err(|error| A::Error::custom(error.message()))
            }
        }

        deserializer.deserialize_any(Reader)
    }
}
