//! [`View`], and the macros that declare the frozen types and functions in terms of the open ones.
//!
//! In both macros, `name: Type` is a value whose type the two sides share, and `name => Type` is one that
//! [`View`] converts.

use toml::Spanned;

use crate::value::Choice;

/// A released type, which shows a value of an open type.
///
/// Invariant: for a scenario, a plan, a step and a fault, `from_open(x).to_open() == x`. The view of a
/// smaller part may lose something, and the whole then carries it.
pub trait View: Sized {
    /// The type on which the simulator runs.
    type Open;

    /// The names of the fields, for a struct that `frozen!` declares.
    const FIELDS: &[&str] = &[];

    /// Returns the view of `open`.
    fn from_open(open: &Self::Open) -> Self;

    /// Returns the value that the view shows.
    fn to_open(&self) -> Self::Open;

    /// Overwrites the fields of `open` that the view has, and keeps the later ones.
    fn write_to(&self, open: &mut Self::Open) {
        *open = self.to_open();
    }

    /// Applies `change` to the open value, and shows the result.
    fn edit_open<R>(&mut self, change: impl FnOnce(&mut Self::Open) -> R) -> R {
        let mut open = self.to_open();
        let result = change(&mut open);
        *self = Self::from_open(&open);
        result
    }

    /// Returns the view of `open`, unless that loses something.
    fn exactly(open: &Self::Open) -> Option<Self>
    where
        Self::Open: PartialEq,
    {
        Some(Self::from_open(open)).filter(|view| view.to_open() == *open)
    }
}

/// Implements [`View`] for containers. Each has an expression that applies `$f` to the items of `$it`.
macro_rules! containers {
    ($([$($generics:tt)*] $view:ty, $open:ty, |$it:ident, $f:ident| $map:expr; $({$($more:tt)+})?)+) => {$(
        impl<T: View, $($generics)*> View for $view {
            type Open = $open;
            fn from_open($it: &$open) -> Self {
                let $f = T::from_open;
                $map
            }
            fn to_open(&self) -> $open {
                let ($it, $f) = (self, T::to_open);
                $map
            }
            $($($more)+)?
        }
    )+};
}

containers! {
    [] Vec<T>, Vec<T::Open>, |list, f| list.iter().map(f).collect();
    [] Box<T>, Box<T::Open>, |inner, f| Box::new(f(inner));
    [] Choice<T>, Choice<T::Open>, |picks, f| Choice(picks.0.iter().map(f).collect());
    [] Spanned<T>, Spanned<T::Open>, |value, f| Spanned::new(value.span(), f(value.get_ref()));
    [U: Clone] (T, U), (T::Open, U), |pair, f| (f(&pair.0), pair.1.clone());
    [E: Clone] Result<T, E>, Result<T::Open, E>, |result, f| result.as_ref().map(f).map_err(E::clone);
    [] Option<T>, Option<T::Open>, |value, f| value.as_ref().map(f); {
        fn write_to(&self, open: &mut Self::Open) {
            match (self, open) {
                (Some(view), Some(open)) => view.write_to(open),
                (_, open) => *open = self.to_open(),
            }
        }
    }
}

/// Declares frozen structs or one frozen enum, each as the [`View`] of the type of the same name in the
/// module `open`. The attributes in brackets apply to every struct.
///
/// - After `..`, a struct has a value of the open type, which supplies the later fields.
/// - After `+`, a struct or a variant lists its later fields with their defaults.
/// - After `via`, a struct names the functions that make its view from that of its fields, and read it.
/// - After `else`, an enum has the view of any later variant. After `unless`, it has the match arms that
///   recognise such a view.
#[doc(hidden)]
#[macro_export]
macro_rules! __internal_frozen {
    (@$method:ident : $value:expr) => { Clone::clone($value) };
    (@$method:ident => $value:expr) => { $crate::internal::View::$method($value) };
    (@first $first:expr $(, $second:expr)?) => { $first };
    (@write $open:expr, : $value:expr) => { $open.clone_from($value) };
    (@write $open:expr, => $value:expr) => { $crate::internal::View::write_to($value, &mut $open) };
    (@struct [$($attributes:tt)*] $name:ident
        { $($(#[$meta:meta])* $field:ident $how:tt $type:ty),+ $(,)? } { $($rest:tt)* } $($pack:ident $unpack:ident)?
    ) => {
        $($attributes)*
        pub struct $name { $($(#[$meta])* pub $field: $type,)+ }

        impl $crate::internal::View for $name {
            type Open = open::$name;
            const FIELDS: &[&str] = &[$(stringify!($field)),+];
            fn from_open(open: &Self::Open) -> Self {
                let view = |open: &Self::Open| Self { $($field: frozen!(@from_open $how &open.$field),)+ };
                frozen!(@first $($pack(open, view),)? view(open))
            }
            #[allow(clippy::needless_update, reason = "the open type can gain fields")]
            fn to_open(&self) -> Self::Open {
                frozen!(@first $($unpack(self),)?
                    open::$name { $($field: frozen!(@to_open $how &self.$field),)+ $($rest)* })
            }
            fn write_to(&self, open: &mut Self::Open) {
                $(frozen!(@write open.$field, $how &self.$field);)+
            }
        }
    };
    ($(#[$meta:meta])* enum $name:ident {$(
        $(#[$variant_meta:meta])* $variant:ident
        $(($($item:ident $item_how:tt $item_type:ty),+))?
        $({$($field:ident $how:tt $type:ty),+} $(+ {$($later:tt)+})?)?,
    )+} $(else $other:pat => $placeholder:expr;)? $(unless $($arms:tt)+)?) => {
        $(#[$meta])*
        pub enum $name { $($(#[$variant_meta])* $variant $(($($item_type),+))? $({$($field: $type),+})?,)+ }

        impl $crate::internal::View for $name {
            type Open = open::$name;
            #[allow(unreachable_patterns, reason = "the open type can gain variants")]
            fn from_open(open: &Self::Open) -> Self {
                match open {
                    $(open::$name::$variant $(($($item),+))? $({$($field,)+ ..})? => Self::$variant
                        $(($(frozen!(@from_open $item_how $item)),+))?
                        $({$($field: frozen!(@from_open $how $field)),+})?,)+
                    $($other => $placeholder,)?
                }
            }
            fn to_open(&self) -> Self::Open {
                match self {
                    $($($arms)+)?
                    $(Self::$variant $(($($item),+))? $({$($field),+})? => open::$name::$variant
                        $(($(frozen!(@to_open $item_how $item)),+))?
                        $({$($field: frozen!(@to_open $how $field),)+ $($($later)+)?})?,)+
                }
            }
        }
    };
    ($attributes:tt $(struct $name:ident $fields:tt
        $(+ {$($later:tt)+})? $(..$base:expr;)? $(via $pack:ident, $unpack:ident;)?
    )+) => {
        $(frozen!(@struct $attributes $name $fields { $($($later)+)? $(..$base)? } $($pack $unpack)?);)+
    };
}

/// Declares released functions, each of which calls the function of the same name in a module, or released
/// methods, each of which calls that of the open value. A converted argument is a reference.
#[doc(hidden)]
#[macro_export]
macro_rules! __internal_facade {
    (@argument : $value:ident) => { $value };
    (@argument => $value:ident) => { &$crate::internal::View::to_open($value) };
    (@result -> $value:expr) => { $value };
    (@result => $value:expr) => { $crate::internal::View::from_open(&$value) };
    (impl $view:ty {$(
        fn $name:ident(&self $(, $argument:ident $how:tt $type:ty)*) $arrow:tt $result:ty;
    )+}) => {
        impl $view {$(
            pub fn $name(&self $(, $argument: $type)*) -> $result {
                facade!(@result $arrow self.to_open().$name($(facade!(@argument $how $argument)),*))
            }
        )+}
    };
    ($(in $module:path {$(
        fn $name:ident($($argument:ident $how:tt $type:ty),* $(,)?) $arrow:tt $result:ty;
    )+})+) => {$($(
        pub fn $name($($argument: $type),*) -> $result {
            use $module as module;
            facade!(@result $arrow module::$name($(facade!(@argument $how $argument)),*))
        }
    )+)+};
}
