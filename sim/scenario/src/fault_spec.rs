//! A drawn fault of any kind: one value for each of its keys.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;

use crate::fault::{CrashTiming, Partition, ReleaseEvent, ReplicaTarget, UnsyncedSurvival};
use crate::kinds::FaultKind;
use crate::units::{Unit, show_decimal};
use crate::value::{Keyword, name};

/// A fault without its trigger.
///
/// Invariant: two faults that print alike are equal, which the shrinker relies on when it reads a
/// candidate back. `values` is therefore in the order of the kind's table, and has none of the kind's
/// `unprinted_defaults`: `pause` with `suspended = false` has only the key `replicas`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultSpec {
    pub(crate) kind: &'static FaultKind,
    /// The keys that are set, in the order in which a reproducer has them.
    pub(crate) values: Vec<(&'static str, Value)>,
}

/// The value of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Value {
    /// A quantity in its smallest unit.
    Number(i128),
    Flag(bool),
    Word(&'static str),
    Text(String),
    /// Message kinds.
    Names(Vec<String>),
    Replicas(ReplicaTarget),
    /// All keys of a partition.
    Partition(Partition),
    /// The keys that set the point of a crash.
    Timing(CrashTiming),
}

/// A type as which the value of a key can be read and written.
pub trait Field: Sized {
    /// Returns the value, or `None` to leave the key out.
    fn to_value(&self) -> Option<Value>;

    /// Returns `None` if the key has another type, or is absent and the type has no empty value.
    fn from_value(value: Option<&Value>) -> Option<Self>;
}

macro_rules! fields {
    ($($type:ty: $variant:ident, $write:expr, $read:expr, $absent:expr;)+) => {$(
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                let write: fn(Self) -> _ = $write;
                Some(Value::$variant(write(self.clone())))
            }

            fn from_value(value: Option<&Value>) -> Option<Self> {
                match value {
                    Some(Value::$variant(value)) => ($read)(value.clone()),
                    Some(_) => None,
                    None => $absent,
                }
            }
        }
    )+};
}

fields! {
    u8: Number, i128::from, |it| Some(Self::try_from(it).unwrap_or(Self::MAX)), None;
    u32: Number, i128::from, |it| Some(Self::try_from(it).unwrap_or(Self::MAX)), None;
    i32: Number, i128::from, |it| Self::try_from(it).ok(), None;
    i64: Number, i128::from, |it| Some(Self::try_from(it).unwrap_or(Self::MAX)), None;
    Span: Number, |it| i128::from(it.0), |it| Some(Self(u64::try_from(it).unwrap_or(0))), None;
    bool: Flag, |it| it, Some, Some(false);
    &'static str: Word, |it| it, Some, None;
    UnsyncedSurvival: Word, name, |it| Self::named(it).ok(), None;
    ReleaseEvent: Word, name, |it| Self::named(it).ok(), None;
    String: Text, |it| it, Some, Some(Self::new());
    Vec<String>: Names, |it| it, Some, Some(Self::new());
    ReplicaTarget: Replicas, |it| it, Some, None;
    Partition: Partition, |it| it, Some, None;
    CrashTiming: Timing, |it| it, Some, None;
}

impl<T: Field> Field for Option<T> {
    fn to_value(&self) -> Option<Value> {
        self.as_ref()?.to_value()
    }

    fn from_value(value: Option<&Value>) -> Option<Self> {
        value.map_or(Some(None), |_| T::from_value(value).map(Some))
    }
}

/// Maps a list of replicas to the new numbers of those that remain in a smaller cluster.
pub type Renumber<'a> = dyn Fn(&[Node]) -> Vec<Node> + 'a;

impl FaultSpec {
    /// Returns whether the fault has only one key, which is `false`.
    pub(crate) fn is_switched_off(&self) -> bool {
        matches!(self.values[..], [(_, Value::Flag(false))])
    }

    pub(crate) fn new(kind: &'static FaultKind, mut values: Vec<(&'static str, Value)>) -> Self {
        if !kind.unprinted_defaults.is_empty() {
            values.retain(|(key, value)| {
                let is_default =
                    *value == Value::Flag(false) || *value == Value::Text(String::new());
                !(is_default && kind.unprinted_defaults.contains(key))
            });
        }
        values.sort_by_key(|(name, _)| kind.keys().iter().position(|key| key.name == *name));
        Self { kind, values }
    }

    #[inline]
    pub(crate) fn value(&self, key: &str) -> Option<&Value> {
        let entry = self.values.iter().find(|(name, _)| *name == key);
        entry.map(|(_, value)| value)
    }

    /// Returns the value of `key`. Read a key that may be absent as an `Option`.
    ///
    /// # Panics
    /// Panics if the kind declares the key with another type.
    pub fn get<T: Field>(&self, key: &str) -> T {
        T::from_value(self.value(key)).unwrap_or_else(|| panic!("{self:?} has no such `{key}`"))
    }

    /// Returns a copy in which `key` has `value`.
    pub(crate) fn with(&self, key: &'static str, value: &impl Field) -> Self {
        let mut values = self.without(key).values;
        values.extend(value.to_value().map(|value| (key, value)));
        Self::new(self.kind, values)
    }

    pub(crate) fn without(&self, key: &str) -> Self {
        let mut copy = self.clone();
        copy.values.retain(|(name, _)| *name != key);
        copy
    }

    /// Describes the quantity of `key` after a preposition, as in ` by 1.5ms`.
    pub(crate) fn phrase<U: Unit>(&self, preposition: &str, key: &str) -> String {
        format!(" {preposition} {}", show_decimal::<U>(self.get(key)))
    }

    /// Returns every selection of replicas with its key.
    pub(crate) fn selections(&self) -> Vec<(&'static str, &ReplicaTarget)> {
        let mut all = Vec::new();
        for (key, value) in &self.values {
            match value {
                Value::Replicas(who) => all.push((*key, who)),
                Value::Partition(Partition::Groups { sides, .. }) => {
                    let members = sides.iter().flat_map(|side| &side.replicas);
                    all.extend(members.map(|who| (*key, who)));
                }
                _ => {}
            }
        }
        all
    }

    /// Returns every copy that lacks one replica of one list.
    pub(crate) fn with_fewer_replicas(&self) -> Vec<Self> {
        let mut all = Vec::new();
        for (key, value) in &self.values {
            if let Value::Replicas(who) = value {
                all.extend(fewer_of(who).iter().map(|who| self.with(key, who)));
            }
        }
        all
    }

    /// Restricts each selection to the remaining replicas. Returns `false` if one becomes empty.
    pub(crate) fn restrict_replicas(&mut self, renumber: &Renumber<'_>) -> bool {
        self.values.iter_mut().all(|(_, value)| match value {
            Value::Replicas(who) => who.restrict(renumber),
            _ => true,
        })
    }
}

impl ReplicaTarget {
    /// Restricts the target to the remaining replicas. Returns `false` if it selects none of them.
    pub fn restrict(&mut self, renumber: &Renumber<'_>) -> bool {
        let (Self::Nodes(nodes) | Self::Acknowledgers(nodes) | Self::Laggards(nodes)) = self else {
            return true;
        };
        *nodes = renumber(nodes);
        !nodes.is_empty()
    }
}

/// Returns every copy of `list` that lacks one element.
pub(crate) fn fewer<T: Clone>(list: &[T]) -> Vec<Vec<T>> {
    (0..list.len())
        .map(|gone| {
            let mut left = list.to_vec();
            left.remove(gone);
            left
        })
        .collect()
}

pub(crate) fn fewer_of(who: &ReplicaTarget) -> Vec<ReplicaTarget> {
    match who {
        ReplicaTarget::Nodes(nodes) if nodes.len() > 1 => {
            fewer(nodes).into_iter().map(ReplicaTarget::Nodes).collect()
        }
        _ => Vec::new(),
    }
}
