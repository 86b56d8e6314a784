//! Keeps released paths working: [`modules!`] for items that were moved or renamed, and
//! [`forward!`] for methods, which `use` cannot name. Only Synod's own crates should depend on this.

#![no_std]

/// Defines a tree of public modules that only re-export items.
///
/// `mod NAME => PATH::{ITEMS};` is short for `mod NAME { use PATH::{ITEMS}; }`. In a module, each
/// `use` comes before the first `mod`.
///
/// ```
/// synod_forward::modules! {
///     mod clock {
///         use std::time::{Instant};
///         mod units => std::time::{Duration as Span};
///     }
/// }
///
/// assert!(clock::Instant::now().elapsed() < clock::units::Span::MAX);
/// ```
#[macro_export]
macro_rules! modules {
    (
        $(use $($path:ident::)+ {$($items:tt)+};)*
        $(mod $name:ident $(=> $($from:ident::)+ {$($only:tt)+};)? $({$($content:tt)*})?)*
    ) => {
        $(pub use $($path::)+ {$($items)+};)*
        $(pub mod $name {
            $(pub use $($from::)+ {$($only)+};)?
            $($crate::modules! { $($content)* })?
        })*
    };
}

/// Defines public, hidden methods that each pass their arguments to a method of the same type.
///
/// An entry is the released signature, `=>`, and the current name. The signature is written out
/// rather than derived, so that a change to the current method cannot change it unnoticed.
///
/// ```
/// struct Log<T>(Vec<T>);
///
/// impl<T: Clone> Log<T> {
///     const fn new() -> Self {
///         Self(Vec::new())
///     }
///
///     fn append(&mut self, entry: T) {
///         self.0.push(entry);
///     }
/// }
///
/// synod_forward::forward! {
///     impl<T: Clone> Log<T> {
///         const fn empty() -> Self => new;
///         fn add(&mut self, entry: T) => append;
///     }
/// }
///
/// let mut log = const { Log::empty() };
/// log.add(7);
/// assert_eq!(log.0, [7]);
/// ```
///
/// A bound must be an identifier, so import the trait.
#[macro_export]
macro_rules! forward {
    ($(
        impl $(<$($outer:tt $(: $outer_bound:ident $(+ $outer_more:ident)*)?),+>)?
        $($segment:ident)::+ $(<$($argument:tt),+>)? {$(
            // `fn NAME` or `const fn NAME`.
            $($head:ident)+ $(<$($inner:tt $(: $bound:ident $(+ $more:ident)*)?),+>)?
            ($($parameters:tt)*) $(-> $output:ty)? => $current:ident;
        )+}
    )+) => {$(
        impl $(<$($outer $(: $outer_bound $(+ $outer_more)*)?),+>)?
        $($segment)::+ $(<$($argument),+>)? {$(
            #[doc(hidden)]
            #[inline]
            pub $($head)+ $(<$($inner $(: $bound $(+ $more)*)?),+>)?
            ($($parameters)*) $(-> $output)? {
                $crate::forward!(@call $current($($parameters)*))
            }
        )+}
    )+};

    // The call passes each parameter by name, without the `&` or `&mut` of the receiver.
    (@call $current:ident(&mut $($rest:tt)+)) => { $crate::forward!(@call $current($($rest)+)) };
    (@call $current:ident(& $($rest:tt)+)) => { $crate::forward!(@call $current($($rest)+)) };
    (@call $current:ident($($name:tt $(: $kind:ty)?),* $(,)?)) => { Self::$current($($name),*) };
}
