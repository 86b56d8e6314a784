//! Moves the keys of a [`FaultTemplate`] into the fields of a released table, and back.

use super::fault_form::{self, PartitionValue, ShortForm};
use super::targets::ReplicaSelection;
use super::trigger::WhenForm;
use crate::fault_spec::Field;
use crate::fault_template::{CrashPointForm, FaultTemplate, Options, default_of};
use crate::internal::View;
use crate::message_kinds::MessageKinds;
use crate::partition_form::PartitionForm;
use crate::units::{Count, Unit};
use crate::value::{Choice, Ranged};

/// A released table. `take` removes its keys from a template, and `put` adds them.
pub(super) trait FormKeys: Sized {
    fn take(fault: &mut FaultTemplate) -> Option<Self>;
    fn put(&self, fault: &mut FaultTemplate);
}

/// As [`FormKeys`], for the one key after which `field` is named.
pub(super) trait FormKey: Sized {
    fn take(fault: &mut FaultTemplate, field: &str) -> Option<Self>;
    fn put(&self, fault: &mut FaultTemplate, field: &'static str);
}

fn key_of(field: &str) -> &str {
    if field == "shut_down" {
        "shut-down"
    } else {
        field
    }
}

fn remove(fault: &mut FaultTemplate, field: &str) -> Option<Options> {
    let index = fault.keys.iter().position(|it| it.0 == key_of(field))?;
    Some(fault.keys.remove(index).1)
}

/// Each row has a type, its value from the options of a key, and the reverse.
macro_rules! form_keys {
    ($([$($generics:tt)*] $type:ty: $options:pat => $value:expr, $it:ident => $reverse:expr;)+) => {$(
        impl<$($generics)*> FormKey for $type {
            fn take(fault: &mut FaultTemplate, field: &str) -> Option<Self> {
                let $options = remove(fault, field)? else { return None };
                Some($value)
            }

            fn put(&self, fault: &mut FaultTemplate, field: &'static str) {
                let $it = self;
                fault.keys.push((key_of(field), $reverse));
            }
        }
    )+};
}

fn values<T: Field>(picks: &[crate::fault_spec::Value]) -> Option<Vec<T>> {
    picks.iter().map(Some).map(T::from_value).collect()
}

form_keys! {
    [U: Unit] Ranged<U>: Options::Range { range, .. } => range.cast(), range => range.into();
    [T: Field] Choice<T>: Options::Pick(picks) => Self(values(&picks)?), picks => picks.into();
    [] MessageKinds: Options::Pick(picks) => Self(values(&picks)?), kinds => kinds.into();
    [] String: Options::Pick(picks) => values(&picks)?.pop()?, text => text.into();
    [] ReplicaSelection: Options::Replicas(open) => Self::from_open(&open), view => Options::Replicas(view.to_open());
    [] PartitionForm: Options::Partition(form) => form, form => Options::Partition(form.clone());
    [] CrashPointForm: Options::CrashPoint(form) => *form, form => Options::CrashPoint(form.clone().into());
}

impl<T: FormKey> FormKey for Option<T> {
    fn take(fault: &mut FaultTemplate, field: &str) -> Option<Self> {
        Some(T::take(fault, field))
    }

    fn put(&self, fault: &mut FaultTemplate, field: &'static str) {
        self.iter().for_each(|value| value.put(fault, field));
    }
}

impl FormKey for WhenForm {
    fn take(fault: &mut FaultTemplate, _: &str) -> Option<Self> {
        View::from_open(&fault.when.take())
    }

    fn put(&self, fault: &mut FaultTemplate, _: &'static str) {
        fault.when = Some(self.to_open());
    }
}

/// The field `added` is no key.
impl FormKey for Box<fault_form::FaultTemplate> {
    fn take(_: &mut FaultTemplate, _: &str) -> Option<Self> {
        None
    }

    fn put(&self, _: &mut FaultTemplate, _: &'static str) {}
}

/// The table of a crash has a field for each key of its [`CrashPointForm`].
impl<T: FormKeys> FormKeys for ShortForm<T> {
    fn take(fault: &mut FaultTemplate) -> Option<Self> {
        if let Some(crash) = CrashPointForm::take(fault, "boundary") {
            crash.boundary.put(fault, "boundary");
            FormKey::put(&crash.deaths, fault, "deaths");
            fault.when = crash.when;
        }
        T::take(fault).map(Self)
    }

    fn put(&self, fault: &mut FaultTemplate) {
        self.0.put(fault);
        let keys = Choice::take(fault, "boundary").zip(FormKey::take(fault, "deaths"));
        let crash = keys.map(|(boundary, deaths)| CrashPointForm {
            boundary,
            deaths,
            when: fault.when.take(),
        });
        crash.put(fault, "boundary");
    }
}

impl FormKeys for Ranged<Count> {
    fn take(fault: &mut FaultTemplate) -> Option<Self> {
        FormKey::take(fault, "version")
    }

    fn put(&self, fault: &mut FaultTemplate) {
        FormKey::put(self, fault, "version");
    }
}

impl FormKeys for PartitionValue {
    fn take(fault: &mut FaultTemplate) -> Option<Self> {
        let when = WhenForm::take(fault, "when");
        Some(Self::new(FormKey::take(fault, "partition")?, when))
    }

    fn put(&self, fault: &mut FaultTemplate) {
        let table = self.0.clone();
        let open = PartitionForm {
            shape: table.shape,
            groups: table.groups.to_open(),
            order: table.order,
            clients: table.clients,
        };
        open.put(fault, "partition");
        table.when.put(fault, "when");
    }
}

/// Adds the defaults of the keys that a released table lacks, and restores the order of the draws.
pub(super) fn complete(mut fault: FaultTemplate) -> FaultTemplate {
    let (kind, mut keys) = (fault.kind, Vec::new());
    for key in kind.keys().iter().filter(|key| !kind.joins(key.name)) {
        let options = remove(&mut fault, key.name).or_else(|| default_of(kind, key).cloned());
        keys.extend(options.map(|options| (key.name, options)));
    }
    keys.append(&mut fault.keys);
    FaultTemplate::new(kind, keys, fault.when)
}
