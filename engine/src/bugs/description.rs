//! The description of an injected bug, and the macro that declares the bugs.

/// Declares the `Bug` enum, with a [`BugDescription`] for each variant.
macro_rules! bugs {
    ($(
        $variant:ident = $name:literal,
        $component:literal,
        $class:literal,
        $difficulty:literal,
        $behaviour:literal,
        $source:literal;
    )+) => {
        /// A bug that can be injected at run time.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[non_exhaustive]
        pub enum Bug {
            $(#[doc = $behaviour] $variant,)+
        }

        impl Bug {
            /// Every bug.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// Returns the description of the bug.
            #[must_use]
            pub const fn description(self) -> BugDescription {
                match self {
                    $(Self::$variant => BugDescription {
                        name: $name,
                        component: $component,
                        class: $class,
                        difficulty: $difficulty,
                        behaviour: $behaviour,
                        source: $source,
                    },)+
                }
            }
        }
    };
}

/// The description of an injected bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BugDescription {
    /// The bug's name on the command line.
    pub name: &'static str,
    /// The part of the engine that contains the bug.
    pub component: &'static str,
    /// The kind of failure that the bug causes: `safety-agreement`, `safety-linearizability`,
    /// `durability-loss`, `liveness`, `resource-leak` or `panic`.
    pub class: &'static str,
    /// How hard the bug is to detect: `easy`, `medium` or `hard`.
    pub difficulty: &'static str,
    /// A statement of the faulty behaviour.
    pub behaviour: &'static str,
    /// The real system or paper in which such a bug was reported, or `synthetic`.
    pub source: &'static str,
}
