//! The sections of settings. Each has one file, with its keys, its type in the plan, its draw and its text in a
//! reproducer.
//!
//! A row of `section!` gives a key's entry in the key table, its field in the raw form and in the plan, its
//! draw, and its line in a reproducer:
//!
//! ```text
//! /// The text that users see.
//! "key" field: Form, bounded(..) => Type = DEFAULT, STREAM, PRINT;
//! ```
//!
//! A new key takes the stream `named` and prints with `if_changed`, so that each seed and each reproducer stays
//! as it is. The rows are in the order in which a reproducer has them, which must never change.
//!
//! A section whose keys depend on each other uses `section_form!`, and draws and prints them itself.

pub(crate) mod checks;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod disk;
pub(crate) mod engine;
pub(crate) mod network;
pub(crate) mod phases;
pub(crate) mod workload;

use std::fmt::{self, Write};

use synod_adapter::time::Span;

use crate::form::Maybe;
use crate::key_types::ValueKind;
use crate::plan::Distribution;
use crate::plan::reproducer_values::{distribution, unit};
use crate::plan::rng::{PlanKey, PlanRng, PlanStream};
use crate::units::{Count, Unit};
use crate::value::{Choice, DistributionForm, Ranged};

/// The way in which a file writes a setting whose value in a plan is a `T`.
pub(crate) trait Syntax<T> {
    /// The kind of the key.
    const KIND: ValueKind;

    /// Draws the value of one run.
    fn draw(&self, stream: &mut PlanStream<'_>) -> T;

    /// Formats `value` as TOML.
    fn show(value: &T) -> String;
}

/// A quantity in a plan.
trait Amount: Copy {
    fn of(amount: u64) -> Self;
    fn get(self) -> u64;
}

macro_rules! amounts {
    ($($integer:ty),+) => {$(
        impl Amount for $integer {
            fn of(amount: u64) -> Self {
                amount.try_into().expect("a validated value fits its field")
            }

            fn get(self) -> u64 {
                self.into()
            }
        }
    )+};
}
amounts!(u8, u16, u32, u64);

impl Amount for Span {
    fn of(amount: u64) -> Self {
        Self(amount)
    }

    fn get(self) -> u64 {
        self.0
    }
}

impl<U: Unit + 'static, T: Amount> Syntax<T> for Ranged<U> {
    const KIND: ValueKind = crate::keys::quantity::<U>();

    fn draw(&self, stream: &mut PlanStream<'_>) -> T {
        T::of(stream.unsigned(self))
    }

    fn show(value: &T) -> String {
        match std::any::TypeId::of::<U>() == std::any::TypeId::of::<Count>() {
            true => value.get().to_string(),
            false => unit::<U>(i64::try_from(value.get()).unwrap_or(i64::MAX)),
        }
    }
}

impl Syntax<Distribution> for DistributionForm {
    const KIND: ValueKind = ValueKind::Distribution;

    fn draw(&self, stream: &mut PlanStream<'_>) -> Distribution {
        stream.distribution(self)
    }

    fn show(value: &Distribution) -> String {
        distribution(*value)
    }
}

impl Syntax<bool> for Choice<bool> {
    const KIND: ValueKind = ValueKind::Flag;

    fn draw(&self, stream: &mut PlanStream<'_>) -> bool {
        stream.choice(self)
    }

    fn show(value: &bool) -> String {
        value.to_string()
    }
}

impl Syntax<bool> for bool {
    const KIND: ValueKind = ValueKind::Bool;

    fn draw(&self, _: &mut PlanStream<'_>) -> bool {
        *self
    }

    fn show(value: &bool) -> String {
        value.to_string()
    }
}

/// Draws a key that no `section!` declares, or returns `default` if the scenario omits it.
pub(crate) fn draw_or<T>(
    value: &Maybe<impl Syntax<T>>,
    place: PlanKey,
    default: T,
    dice: &mut PlanRng,
) -> T {
    let draw = |value: &toml::Spanned<_>| Syntax::draw(value.get_ref(), &mut dice.stream(place, 0));
    value.as_ref().map_or(default, draw)
}

/// A setting as a reproducer gets it.
struct Printed<'a, S, T> {
    key: &'static str,
    value: &'a T,
    default: &'a T,
    show: fn(&T) -> String,
    /// The section that has the setting.
    section: &'a S,
}

fn always<S, T>(out: &mut String, it: &Printed<'_, S, T>) -> fmt::Result {
    writeln!(out, "{} = {}", it.key, (it.show)(it.value))
}

fn if_changed<S, T: PartialEq>(out: &mut String, it: &Printed<'_, S, T>) -> fmt::Result {
    match it.value == it.default {
        true => Ok(()),
        false => always(out, it),
    }
}

/// Declares the key table of a section, with any `added` keys, and the form in which a file has the section.
macro_rules! section_form {
    (
        $form:ident, $table:ident($title:literal $(, $added:expr)?);
        $(
            $(#[doc = $help:literal])+
            $key:literal $field:ident: $syntax:ty = $kind:expr $(, $option:ident($($argument:expr),*))*;
        )+
    ) => {
        pub(crate) static $table: $crate::key_types::Table = $crate::key_types::Table::new(
            concat!("a key of `[", $title, "]`"),
            $crate::key_types::concat_keys![
                $crate::key_types::keys! { $($(#[doc = $help])+ $key: $kind $(, $option($($argument),*))*;)+ }
                $(, $added)?
            ],
        );

        #[doc = concat!("The `[", $title, "]` section, as a file has it.")]
        #[derive(Clone, PartialEq, Eq, Debug, Default, serde::Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
        pub struct $form {
            $($(#[doc = $help])+ pub $field: $crate::form::Maybe<$syntax>,)+
        }
    };
}
use section_form;

/// Declares a section. The keys under `others` have no field of their own in the plan, and their section draws
/// and prints them. With `struct`, the macro also defines the plan's type, with any `fields` beyond the keys'.
macro_rules! section {
    (
        $(#[$doc:meta])* struct $plan:ident, $form:ident, $table:ident($title:literal);
        keys {$(
            $(#[doc = $help:literal])+
            $key:literal $field:ident: $syntax:ty $(, $option:ident($($argument:expr),*))*
                => $type:ty = $default:expr, $stream:ident, $print:expr;
        )+}
        $(others {$($others:tt)*})?
        $(fields {$($(#[$extra_doc:meta])* $extra:ident: $extra_type:ty,)+})?
    ) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct $plan {
            $($(#[doc = $help])+ pub $field: $type,)+
            $($($(#[$extra_doc])* pub $extra: $extra_type,)+)?
        }

        impl Default for $plan {
            fn default() -> Self {
                Self { $($field: $default,)+ $($($extra: Default::default(),)+)? }
            }
        }

        section! {
            $plan, $form, $table($title);
            keys {$(
                $(#[doc = $help])+
                $key $field: $syntax $(, $option($($argument),*))* => $type, $stream, $print;
            )+}
            others {$($($others)*)?}
        }
    };
    (
        $plan:ty, $form:ident, $table:ident($title:literal);
        keys {$(
            $(#[doc = $help:literal])+
            $key:literal $field:ident: $syntax:ty $(, $option:ident($($argument:expr),*))*
                => $type:ty, $stream:ident, $print:expr;
        )+}
        others {$($others:tt)*}
    ) => {
        super::section_form! {
            $form, $table($title);
            $($(#[doc = $help])+
            $key $field: $syntax = <$syntax as super::Syntax<$type>>::KIND $(, $option($($argument),*))*;)+
            $($others)*
        }

        impl $form {
            /// Draws each of the `keys` that the file has. The others keep their value in `section`.
            fn draw_keys(&self, mut section: $plan, dice: &mut $crate::plan::rng::PlanRng) -> $plan {
                $(if let Some(value) = &self.$field {
                    section.$field = super::Syntax::draw(value.get_ref(), &mut section!(@stream dice $key $stream));
                })+
                section
            }

            /// Writes the section into a reproducer.
            pub(crate) fn write(out: &mut String, section: &$plan) -> std::fmt::Result {
                out.push_str(concat!("\n[", $title, "]\n"));
                let defaults = <$plan>::default();
                $(
                    let print: fn(&mut String, &super::Printed<'_, $plan, $type>) -> _ = $print;
                    let (value, default) = (&section.$field, &defaults.$field);
                    let show = <$syntax as super::Syntax<$type>>::show;
                    print(out, &super::Printed { key: $key, value, default, show, section })?;
                )+
                Ok(())
            }
        }
    };
    (@stream $dice:ident $key:literal named) => {
        $dice.named($key).stream($crate::plan::rng::PlanKey::Capacity, 0)
    };
    (@stream $dice:ident $key:literal $stream:ident) => {
        $dice.stream($crate::plan::rng::PlanKey::$stream, 0)
    };
}
use section;
