//! Lets a test wrap an engine, and write only the methods that it changes.

/// Defines methods of [`Subject`](crate::Subject) or [`Process`](crate::Process) that return the answer
/// of another engine, the answer of a field, or a constant.
///
/// A method that is not listed keeps the trait's default, and not the wrapped engine's answer. For
/// example, this engine has no reader, so the checkers treat it as a black box:
///
/// ```
/// use synod_adapter::{Subject, internal::test_methods};
///
/// struct Opaque(&'static dyn Subject);
///
/// impl Subject for Opaque {
///     test_methods!(self.0 => format, make, dialect);
///     test_methods! { name = "opaque", has_leader = false }
/// }
/// ```
#[doc(hidden)]
#[macro_export]
macro_rules! __test_methods {
    (self.$field:tt => $($name:ident),+) => { $($crate::__test_methods!(@$name [field $field]);)+ };
    ($engine:ident => $($name:ident),+) => { $($crate::__test_methods!(@$name [engine $engine]);)+ };
    ($($name:ident = $value:expr),+) => { $($crate::__test_methods!(@$name [value $value]);)+ };

    (@fn $body:tt $name:ident [$($borrow:tt)+] ($($input:ident: $type:ty),*) $(-> $output:ty)?) => {
        fn $name($($borrow)+ self, $($input: $type),*) $(-> $output)? {
            $crate::__test_methods!(@call $body self $name($($input),*))
        }
    };
    (@call [field $field:tt] $this:ident $($call:tt)+) => { $this.$field.$($call)+ };
    (@call [engine $engine:ident] $this:ident $($call:tt)+) => { $engine.$($call)+ };
    (@call [value $value:expr] $($call:tt)+) => { $value };

    // A copy of the field alone would lose the wrapper's behaviour. The other fields must be `Copy`.
    (@fork [field $field:tt]) => {
        #[allow(clippy::needless_update, reason = "a wrapper may have only this field")]
        fn fork(&self) -> Option<Box<dyn $crate::Process>> {
            Some(Box::new(Self { $field: self.$field.fork()?, ..*self }))
        }
    };

    // The signatures. Add a row when a test needs another method.
    (@campaigns_when_asked $body:tt) => { $crate::__test_methods!(@fn $body campaigns_when_asked [&]
        () -> bool); };
    (@command_result $body:tt) => { $crate::__test_methods!(@fn $body command_result [&]
        () -> Option<$crate::membership::CommandResult>); };
    (@deadline $body:tt) => { $crate::__test_methods!(@fn $body deadline [&] () -> Option<u64>); };
    (@dialect $body:tt) => { $crate::__test_methods!(@fn $body dialect [&]
        () -> &'static dyn $crate::ClientCodec); };
    (@facts $body:tt) => { $crate::__test_methods!(@fn $body facts [&mut]
        (_into: &mut Vec<$crate::Fact>)); };
    (@files $body:tt) => { $crate::__test_methods!(@fn $body files [&] () -> &'static [&'static str]); };
    (@first_version_with $body:tt) => { $crate::__test_methods!(@fn $body first_version_with [&]
        (_feature: $crate::membership::VersionedFeature) -> u32); };
    (@fork $body:tt) => { $crate::__test_methods!(@fn $body fork [&]
        () -> Option<Box<dyn $crate::Process>>); };
    (@format $body:tt) => { $crate::__test_methods!(@fn $body format [&]
        (_setup: &$crate::Setup, _node: $crate::Node) -> Vec<($crate::FileName, Vec<u8>)>); };
    (@format_founder $body:tt) => { $crate::__test_methods!(@fn $body format_founder [&]
        (_setup: &$crate::Setup, _node: $crate::Node, _deployment: &$crate::membership::Deployment)
        -> Vec<($crate::FileName, Vec<u8>)>); };
    (@format_new_member $body:tt) => { $crate::__test_methods!(@fn $body format_new_member [&]
        (_setup: &$crate::Setup, _node: $crate::Node, _deployment: &$crate::membership::Deployment)
        -> Vec<($crate::FileName, Vec<u8>)>); };
    (@has_leader $body:tt) => { $crate::__test_methods!(@fn $body has_leader [&] () -> bool); };
    (@leads $body:tt) => { $crate::__test_methods!(@fn $body leads [&]
        (_from: $crate::Node, _bytes: &[u8]) -> Option<(u64, u8)>); };
    (@make $body:tt) => { $crate::__test_methods!(@fn $body make [&]
        (_setup: &$crate::Setup, _node: $crate::Node) -> Box<dyn $crate::Process>); };
    (@make_deployed $body:tt) => { $crate::__test_methods!(@fn $body make_deployed [&]
        (_setup: &$crate::Setup, _node: $crate::Node, _deployment: &$crate::membership::Deployment)
        -> Box<dyn $crate::Process>); };
    (@membership $body:tt) => { $crate::__test_methods!(@fn $body membership [&]
        () -> Option<$crate::membership::MemberStatus>); };
    (@name $body:tt) => { $crate::__test_methods!(@fn $body name [&] () -> &'static str); };
    (@quorums $body:tt) => { $crate::__test_methods!(@fn $body quorums [&]
        (_setup: &$crate::Setup) -> Vec<Vec<$crate::Node>>); };
    (@reader $body:tt) => { $crate::__test_methods!(@fn $body reader [&]
        () -> Option<&'static dyn $crate::Reader>); };
    (@reconfigures $body:tt) => { $crate::__test_methods!(@fn $body reconfigures [&] () -> bool); };
    (@replicas $body:tt) => { $crate::__test_methods!(@fn $body replicas [&]
        () -> std::ops::RangeInclusive<u8>); };
    (@step $body:tt) => { $crate::__test_methods!(@fn $body step [&mut]
        (_now: $crate::Now, _input: $crate::Input<'_>, _out: &mut Vec<$crate::Output>)); };
    (@tells_facts $body:tt) => { $crate::__test_methods!(@fn $body tells_facts [&]
        () -> $crate::FactLevel); };
    (@versions $body:tt) => { $crate::__test_methods!(@fn $body versions [&]
        () -> std::ops::RangeInclusive<u32>); };
}
